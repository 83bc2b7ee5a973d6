/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_salvage.h"

#include <errno.h>
#include <ftw.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/bytes.h"
#include "storage/rocks_dir.h"
#include "storage/rocks_view.h"
#include "storage/sync_point.h"
#include "storage/wal_check.h"

/* A write batch is a header and changes: a tag, the column family's number where the tag says so, and one or two strings. */
enum {
	BATCH_HEADER_SIZE = 12,
	TAG_DEFAULT_PUT = 0x1,
	TAG_DELETE = 0x4,
	TAG_PUT = 0x5,
	TAG_DELETE_RANGE = 0xE,
};

#define PREFIX_END ((uint64_t)UINT32_MAX + 1) /* behind all values of a key's first four bytes */

static const enum store_table wanted[] = {STORE_META, STORE_DATA};

struct rocks_salvage {
	int directory;
	const char *path; /* absolute */
	const char *scratch;
	rocks_salvage_fn *take;
	void *arg;
	struct rocks_view whole; /* db is NULL if the MANIFEST is of no use */
	rocksdb_readoptions_t *read;
	struct rocks_losses losses;
};

/* ---- table files ---- */

static bool has_failed(rocksdb_iterator_t *iterator)
{
	char *message = NULL;
	rocksdb_iter_get_error(iterator, &message);
	bool failed = message != NULL;
	rocksdb_free(message);
	return failed;
}

/** An iterator at the first key from PREFIX on. Always a new one, because an iterator keeps its error. */
static rocksdb_iterator_t *seek(const struct rocks_salvage *s, const struct rocks_view *view,
				enum store_table table, uint64_t prefix)
{
	char key[4];
	store_be32(key, (uint32_t)prefix);
	rocksdb_iterator_t *iterator = rocksdb_create_iterator_cf(view->db, s->read, view->tables[table]);
	rocksdb_iter_seek(iterator, key, sizeof key);
	return iterator;
}

static bool is_readable(const struct rocks_salvage *s, const struct rocks_view *view, enum store_table table,
			uint64_t prefix)
{
	rocksdb_iterator_t *iterator = seek(s, view, table, prefix);
	bool readable = !has_failed(iterator);
	rocksdb_iter_destroy(iterator);
	return readable;
}

/** Finds the first readable key prefix behind BAD by exponential search. PREFIX_END if there is none. */
static uint64_t skip_damage(const struct rocks_salvage *s, const struct rocks_view *view, enum store_table table,
			    uint64_t bad)
{
	uint64_t good = bad + 1;
	for (uint64_t step = 2; good < PREFIX_END && !is_readable(s, view, table, good); step *= 2) {
		bad = good;
		good = MIN(bad + step, PREFIX_END);
	}
	while (good - bad > 1) {
		uint64_t middle = bad + (good - bad) / 2;
		if (is_readable(s, view, table, middle))
			good = middle;
		else
			bad = middle;
	}
	return good;
}

/** Hands all readable rows of a table of VIEW to TAKE. Returns the number of key ranges that were skipped. */
static uint64_t read_table(const struct rocks_salvage *s, const struct rocks_view *view, enum store_table table,
			   rocks_salvage_fn *take, void *arg)
{
	uint64_t skipped = 0;
	for (uint64_t prefix = 0; view->tables[table] && prefix < PREFIX_END;) {
		rocksdb_iterator_t *iterator = seek(s, view, table, prefix);
		for (; rocksdb_iter_valid(iterator); rocksdb_iter_next(iterator)) {
			struct store_row row;
			row.key.data = (const uint8_t *)rocksdb_iter_key(iterator, &row.key.size);
			row.value.data = (const uint8_t *)rocksdb_iter_value(iterator, &row.value.size);
			if (row.key.size >= sizeof(uint32_t))
				prefix = load_be32(row.key.data);
			take(arg, table, row);
		}
		bool failed = has_failed(iterator);
		rocksdb_iter_destroy(iterator);
		skipped += failed;
		prefix = failed ? skip_damage(s, view, table, prefix) : PREFIX_END;
	}
	return skipped;
}

/** For a row of a file that the MANIFEST names: where the whole store can answer, it knows of later writes and removals. */
static void take_unless_known(void *arg, enum store_table table, struct store_row row)
{
	struct rocks_salvage *s = arg;
	char *message = NULL;
	size_t size = 0;
	char *value = rocksdb_get_cf(s->whole.db, s->read, s->whole.tables[table], (const char *)row.key.data,
				     row.key.size, &size, &message);
	if (value)
		row.value = slice_of(value, size);
	if (value || message)
		s->take(s->arg, table, row);
	rocksdb_free(value);
	rocksdb_free(message);
}

static int remove_entry(const char *path, const struct stat *about, int kind, struct FTW *at)
{
	(void)about, (void)kind, (void)at;
	return remove(path);
}

static void remove_tree(const char *path) { (void)nftw(path, remove_entry, 4, FTW_DEPTH | FTW_PHYS); }

/** RocksDB's C API reads no single table file. So its repair makes a store out of a link to that file. */
static enum kv_status read_file(struct rocks_salvage *s, const char *name, bool in_manifest, struct error *err)
{
	CLEANUP(buf_release) struct buf store = BUF_INIT, target = BUF_INIT, link = BUF_INIT;
	buf_printf(&store, "%s/single", s->scratch);
	buf_printf(&target, "%s/%s", s->path, name);
	buf_printf(&link, "%s/%s", buf_cstr(&store), name);
	if (mkdir(buf_cstr(&store), 0700) != 0 || symlink(buf_cstr(&target), buf_cstr(&link)) != 0)
		return error_set(err, KV_IO, "cannot create %.150s: %s", buf_cstr(&link), strerror(errno));
	char *message = NULL;
	struct rocks_view single = {0};
	rocksdb_options_t *options = rocksdb_options_create();
	rocksdb_repair_db(options, buf_cstr(&store), &message);
	rocksdb_options_destroy(options);
	/* The repair moves a file that it cannot read away. */
	bool readable = !message && access(buf_cstr(&link), R_OK) == 0 &&
			rocks_view_open(&single, buf_cstr(&store), s->scratch, NULL) == KV_OK;
	rocksdb_free(message);
	s->losses.table_files += !readable;
	for (size_t i = 0; i < ARRAY_SIZE(wanted); i++)
		s->losses.key_ranges += in_manifest ? read_table(s, &single, wanted[i], take_unless_known, s)
						    : read_table(s, &single, wanted[i], s->take, s->arg);
	rocks_view_close(&single);
	remove_tree(buf_cstr(&store));
	return KV_OK;
}

static bool is_listed(const rocksdb_livefiles_t *live, const char *name)
{
	for (int i = 0; live && i < rocksdb_livefiles_count(live); i++) {
		if (strcmp(rocksdb_livefiles_name(live, i) + strlen("/"), name) == 0)
			return true;
	}
	return false;
}

/** RocksDB opens what is left of such a MANIFEST without a complaint. */
static bool manifest_is_truncated(int directory)
{
	struct sync_point point;
	struct wal_report report;
	char name[ROCKS_NAME_SIZE];
	uint64_t number;
	return sync_point_read(directory, &point) && rocks_dir_manifest(directory, &number, name) == KV_OK &&
	       number == point.manifest && wal_check_file(directory, name, NULL, NULL, &report) == KV_OK &&
	       report.intact_size < point.manifest_size;
}

static enum kv_status read_table_files(struct rocks_salvage *s, const struct rocks_files *files, struct error *err)
{
	s->losses.manifest = rocks_view_open(&s->whole, s->path, s->scratch, NULL) != KV_OK ||
			     manifest_is_truncated(s->directory);
	for (size_t i = 0; i < ARRAY_SIZE(wanted); i++)
		s->losses.key_ranges += read_table(s, &s->whole, wanted[i], s->take, s->arg);
	bool complete = s->losses.key_ranges == 0;
	const rocksdb_livefiles_t *live = s->whole.db ? rocksdb_livefiles(s->whole.db) : NULL;
	enum kv_status status = KV_OK;
	for (size_t i = 0; i < files->count && status == KV_OK; i++) {
		char name[ROCKS_NAME_SIZE];
		rocks_file_name(files->numbers[i], ".sst", name);
		bool in_manifest = is_listed(live, name);
		if (!in_manifest || !complete)
			status = read_file(s, name, in_manifest, err);
	}
	if (live)
		rocksdb_livefiles_destroy(live);
	rocks_view_close(&s->whole);
	return status;
}

/* ---- logs ---- */

static uint32_t take_varint(struct reader *in)
{
	uint32_t value = 0;
	for (unsigned shift = 0; shift < 32; shift += 7) {
		uint8_t byte = reader_u8(in);
		value |= (uint32_t)(byte & 0x7F) << shift;
		if (!(byte & 0x80))
			return value;
	}
	in->failed = true;
	return 0;
}

static struct slice take_string(struct reader *in)
{
	uint32_t size = take_varint(in);
	const uint8_t *bytes = reader_take(in, size);
	return slice_of(bytes, bytes ? size : 0);
}

static void read_batch(void *arg, struct slice record)
{
	struct rocks_salvage *s = arg;
	struct reader in = reader_of(record);
	(void)reader_take(&in, BATCH_HEADER_SIZE);
	while (!in.failed && in.rest.size > 0) {
		uint8_t tag = reader_u8(&in);
		if (tag != TAG_DEFAULT_PUT && tag != TAG_DELETE && tag != TAG_PUT && tag != TAG_DELETE_RANGE)
			return; /* the store writes no others */
		uint32_t family = tag == TAG_DEFAULT_PUT ? 0 : take_varint(&in);
		struct store_row row = {.key = take_string(&in)};
		if (tag != TAG_DELETE)
			row.value = take_string(&in);
		/* Column families are numbered as they were created: "default", then the tables in their order. */
		if (!in.failed && tag == TAG_PUT && (family == STORE_DATA + 1 || family == STORE_META + 1))
			s->take(s->arg, (enum store_table)(family - 1), row);
	}
}

static void read_logs(struct rocks_salvage *s, const struct rocks_files *logs)
{
	for (size_t i = 0; i < logs->count; i++) {
		char name[ROCKS_NAME_SIZE];
		struct wal_report report;
		rocks_file_name(logs->numbers[i], ".log", name);
		s->losses.logs += wal_check_file(s->directory, name, read_batch, s, &report) != KV_OK ||
				  report.tail != WAL_CLEAN;
	}
}

static enum kv_status read_all(struct rocks_salvage *s, const char *path, struct error *err)
{
	CLEANUP(rocks_files_release) struct rocks_files files = {0}, logs = {0};
	CLEANUP(free_ptr) char *absolute = realpath(path, NULL);
	if (!absolute || !rocks_dir_list(s->directory, ".sst", &files) ||
	    !rocks_dir_list(s->directory, ".log", &logs))
		return error_set(err, KV_IO, "cannot read %.150s: %s", path, strerror(errno));
	if (mkdir(s->scratch, 0700) != 0)
		return error_set(err, KV_IO, "cannot create %.150s: %s", s->scratch, strerror(errno));
	s->path = absolute;
	s->read = rocksdb_readoptions_create();
	/* Iterators then report all errors (storage/rocks_starts.h). Range deletions are of partitions that the node gave away. */
	rocksdb_readoptions_set_ignore_range_deletions(s->read, 1);
	enum kv_status status = read_table_files(s, &files, err);
	if (status == KV_OK)
		read_logs(s, &logs);
	rocksdb_readoptions_destroy(s->read);
	remove_tree(s->scratch);
	return status;
}

static bool is_known_family(const char *name)
{
	for (size_t table = 0; table < STORE_TABLE_COUNT; table++) {
		if (strcmp(name, rocks_table_name((enum store_table)table)) == 0)
			return true;
	}
	return strcmp(name, "default") == 0 || strcmp(name, ROCKS_GUARD_FAMILY) == 0;
}

/** A MANIFEST that cannot be read names no column family. */
static enum kv_status refuse_unknown_families(const char *path, struct error *err)
{
	rocksdb_options_t *options = rocksdb_options_create();
	char *message = NULL;
	size_t count = 0;
	char **names = rocksdb_list_column_families(options, path, &count, &message);

	enum kv_status status = KV_OK;
	for (size_t i = 0; i < count && status == KV_OK; i++) {
		if (!is_known_family(names[i]))
			status = error_set(
				err, KV_REFUSED,
				"the store has the table \"%.40s\" of a later release; salvage it with the "
				"version that this node ran before",
				names[i]);
	}

	rocksdb_list_column_families_destroy(names, count);
	rocksdb_free(message);
	rocksdb_options_destroy(options);
	return status;
}

enum kv_status rocks_salvage(const char *path, const char *scratch, rocks_salvage_fn *take, void *arg,
			     struct rocks_losses *ret, struct error *err)
{
	struct rocks_salvage s = {.scratch = scratch, .take = take, .arg = arg};
	enum kv_status status =
		rocks_dir_open(path, /* create_if_missing= */ false, /* lock= */ true, &s.directory, err);
	if (status != KV_OK)
		return status;
	status = refuse_unknown_families(path, err);
	if (status == KV_OK)
		status = read_all(&s, path, err);
	close(s.directory);
	if (status == KV_OK)
		*ret = s.losses;
	return status;
}
