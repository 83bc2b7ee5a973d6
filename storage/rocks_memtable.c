/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_memtable.h"

#include <stdatomic.h>

#include "storage/rocks_inside.h"

enum {
	JUDGED_FILES_MIN = 8, /* a few may come from flushes that were asked for */
	GROW_ROW_SIZE = 1024, /* the least average of the rows in level 0 */
	KEEP_ROW_SIZE = 512,
	GROW_LEFT_PERCENT = 50, /* the most that a flush leaves of a memtable */
	KEEP_LEFT_PERCENT = 75,
	RISE_TIMES = 2, /* the number of files rises by no less, except to its most */
	RETURN_MEMORY_PARTS =
		2, /* small files return once they fit one of so many parts of a compaction's memory */
};

bool rocks_memtable_should_be_large(const struct rocks_space *data, uint64_t size, bool large)
{
	KV_ASSERT(size > 0);
	if (data->first_files < (large ? 1 : JUDGED_FILES_MIN) || data->first_entries == 0)
		return large;
	uint64_t row_size = data->first_stored_size / data->first_entries;
	uint64_t left_percent = 100 * data->first_stored_size / (data->first_files * size);
	if (large)
		return row_size >= KEEP_ROW_SIZE && left_percent <= KEEP_LEFT_PERCENT;
	return row_size >= GROW_ROW_SIZE && left_percent <= GROW_LEFT_PERCENT;
}

void rocks_sizing_init(struct rocks_sizing *z, const struct rocks_config *config)
{
	*z = (struct rocks_sizing){.small = rocks_small_memtables(config),
				   .large = rocks_large_memtables(config),
				   .merge_memory = config->merge_memory ? config->merge_memory : UINT64_MAX,
				   .mutex = PTHREAD_MUTEX_INITIALIZER};
	if (z->large.size <= z->small.size)
		z->large = z->small;
	z->present = z->small;
	merge_width_init(&z->width, z->small.size, z->small.files);
}

static bool resize(struct store_rocks *r, struct rocks_memtables to)
{
	char size[24], count[24], files[24], *message = NULL;
	snprintf(size, sizeof size, "%ju", (uintmax_t)to.size);
	snprintf(count, sizeof count, "%u", to.count);
	snprintf(files, sizeof files, "%u", to.files);

	const char *const names[] = {"write_buffer_size", "max_write_buffer_number",
				     "level0_file_num_compaction_trigger"};
	const char *const values[] = {size, count, files};
	rocksdb_set_options_cf(r->db, r->tables[STORE_DATA], ARRAY_SIZE(names), names, values, &message);

	bool resized = !message;
	rocksdb_free(message); /* after a disk error, the next write fails too */
	return resized;
}

/** Makes the memtables what the two loads ask for. The caller holds the mutex. */
static void apply(struct store_rocks *r)
{
	struct rocks_sizing *z = &r->sizing;
	struct rocks_memtables wanted = z->has_overwritten_rows || z->fitting_files > 0 ? z->large : z->small;
	if (z->fitting_files > 0)
		wanted.files = z->fitting_files;

	bool is_unchanged = wanted.size == z->present.size && wanted.files == z->present.files;
	if (is_unchanged || !resize(r, wanted))
		return;

	z->present = wanted;
	atomic_store(&r->pace.compacted, wanted.files);
}

uint64_t rocks_memtable_fit(struct store *s, const struct rocks_space *data)
{
	struct store_rocks *r = store_rocks_of(s);
	struct rocks_sizing *z = &r->sizing;

	pthread_mutex_lock(&z->mutex);
	z->has_overwritten_rows = rocks_memtable_should_be_large(data, z->present.size, z->has_overwritten_rows);
	apply(r);
	uint64_t size = z->present.size;
	pthread_mutex_unlock(&z->mutex);
	return size;
}

/** The next value of z->fitting_files. */
static unsigned count_fitting_files(const struct rocks_sizing *z)
{
	uint64_t memory_size = z->fitting_files > 0 ? z->merge_memory / RETURN_MEMORY_PARTS : z->merge_memory;
	if (merge_width_files(&z->width, z->small.size, z->small.files, memory_size) == z->small.files)
		return 0;

	/* Level 0 takes no more of the disk than with small files. */
	unsigned most = (unsigned)MAX(z->small.files * z->small.size / z->large.size, (uint64_t)1);
	unsigned fitting = merge_width_files(&z->width, z->large.size, most, z->merge_memory);
	bool is_small_rise = fitting > z->fitting_files && fitting < MIN(RISE_TIMES * z->fitting_files, most);
	return is_small_rise ? z->fitting_files : fitting;
}

void rocks_memtable_note(struct store_rocks *r, struct merge_window batch)
{
	struct rocks_sizing *z = &r->sizing;
	if (!merge_width_note(&z->width, batch))
		return;

	/* On a full disk there is no compaction to fit, and no room for a change. */
	if (atomic_load(&r->throttle.paused))
		return;

	pthread_mutex_lock(&z->mutex);
	z->fitting_files = count_fitting_files(z);
	apply(r);
	pthread_mutex_unlock(&z->mutex);
}
