/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_census.h"

#include <stdatomic.h>

#include "base/base.h"

enum {
	KEY_TRAILER_SIZE = 8,  /* sequence number and type, which RocksDB counts as part of each key */
	FILE_TAIL_SIZE = 2048, /* properties and footer, at most */
	FILES_FEW = 256,       /* are counted in a fraction of a millisecond */
	COUNTS_MAX = 3,
};

static uint64_t property(rocksdb_t *db, rocksdb_column_family_handle_t *table, const char *name)
{
	uint64_t value;
	return rocksdb_property_int_cf(db, table, name, &value) == 0 ? value : 0;
}

unsigned rocks_first_files(rocksdb_t *db, rocksdb_column_family_handle_t *table)
{
	char *text = rocksdb_property_value_cf(db, table, "rocksdb.num-files-at-level0");
	unsigned files = text ? (unsigned)strtoul(text, NULL, 10) : 0;
	rocksdb_free(text);
	return files;
}

/** The number behind the first "=" after LABEL in TEXT, which may be NULL; 0 if there is none. */
static uint64_t field(const char *text, const char *label)
{
	const char *at = text ? strstr(text, label) : NULL;
	at = at ? strchr(at, '=') : NULL;
	return at ? strtoull(at + 1, NULL, 10) : 0;
}

static struct rocks_contents count_level(rocksdb_t *db, rocksdb_column_family_handle_t *table, unsigned level,
					 uint64_t files)
{
	char name[64];
	snprintf(name, sizeof name, "rocksdb.aggregated-table-properties-at-level%u", level);
	char *text = files > 0 ? rocksdb_property_value_cf(db, table, name) : NULL;
	struct rocks_contents c = {.files = files,
				   .file_size = field(text, "data block size=") + field(text, "index block size") +
						field(text, "filter block size=") + files * FILE_TAIL_SIZE,
				   .size = field(text, "raw key size=") + field(text, "raw value size="),
				   .entries = field(text, "# entries="),
				   .deletions = field(text, "# deletions="),
				   .range_deletions = field(text, "# range deletions=")};
	c.size -= MIN(c.size, c.entries * KEY_TRAILER_SIZE);
	rocksdb_free(text);
	return c;
}

static void count_levels(struct rocks_census *c, rocksdb_t *db, rocksdb_column_family_handle_t *table)
{
	/* Below a line of dashes, each level has its number, its files and their size in MiB. */
	char *text = rocksdb_property_value_cf(db, table, "rocksdb.levelstats");
	char *at = text ? strstr(text, "-\n") : NULL;
	KV_ASSERT(at);
	at++;
	bool estimates = true;
	for (unsigned level = 0; level < ROCKS_LEVELS; level++) {
		(void)strtoull(at, &at, 10);
		uint64_t files = strtoull(at, &at, 10), mib = strtoull(at, &at, 10);
		if (files > FILES_FEW && files == c->levels[level].files && mib == c->level_mib[level]) {
			estimates = false;
			continue;
		}
		c->levels[level] = count_level(db, table, level, files);
		c->level_mib[level] = mib;
		estimates |= files > FILES_FEW; /* the estimate depends on the last level above all */
	}
	rocksdb_free(text);
	if (estimates)
		atomic_store_explicit(&c->live_size, property(db, table, "rocksdb.estimate-live-data-size"),
				      memory_order_relaxed);
}

static struct rocks_totals sum_levels(const struct rocks_census *c, uint64_t base_level, uint64_t file_size)
{
	struct rocks_totals t = {.all.file_size = file_size, .first = c->levels[0]};
	for (unsigned level = 0; level < ROCKS_LEVELS; level++) {
		const struct rocks_contents *l = &c->levels[level];
		t.all.files += l->files;
		t.all.size += l->size;
		t.all.entries += l->entries;
		t.all.deletions += l->deletions;
		t.all.range_deletions += l->range_deletions;
		if (level <= base_level)
			t.merge_size = MIN(t.merge_size + l->file_size, file_size);
	}
	return t;
}

struct rocks_totals rocks_census_take(struct rocks_census *c, rocksdb_t *db, rocksdb_column_family_handle_t *table)
{
	pthread_mutex_lock(&c->mutex);
	/* A compaction that ends during a count shows its rows in two levels. */
	for (int i = 0; i < COUNTS_MAX; i++) {
		uint64_t version = 1 + property(db, table, "rocksdb.current-super-version-number");
		if (version == c->version)
			break;
		c->version = version;
		count_levels(c, db, table);
		c->totals = sum_levels(c, property(db, table, "rocksdb.base-level"),
				       property(db, table, "rocksdb.live-sst-files-size"));
	}
	struct rocks_totals totals = c->totals;
	pthread_mutex_unlock(&c->mutex);
	return totals;
}
