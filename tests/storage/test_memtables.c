/* SPDX-License-Identifier: Apache-2.0 */
/* Memtables grow for large rows that are overwritten and for very large rows, and shrink again. Their files are compacted unless that is stopped. */
#include "tests/support/test.h"

#include <ftw.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>

#include "base/clock.h"
#include "base/rng.h"
#include "storage/rocks_memtable.h"
#include "storage/store_rocks.h"

#define MIB         ((uint64_t)1 << 20)
#define PATIENCE_US (60 * USEC_PER_SEC)

enum { PAGE_SIZE = 16 << 10, SMALL_SIZE = 100 };

static char root[256];
static struct rng rng;

static int set_up(void **state)
{
	const char *base = getenv("TMPDIR");
	snprintf(root, sizeof root, "%s/kvd-memtables-XXXXXX", base ? base : "/tmp");
	rng_init(&rng, 1);
	return mkdtemp(root) ? 0 : -1;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *ftw) { return remove(path); }

static int tear_down(void **state) { return nftw(root, remove_entry, 16, FTW_DEPTH | FTW_PHYS); }

/** With memtables of 1 MiB, and 8 MiB for all of them. */
static struct store *open_store(uint64_t headroom)
{
	const struct rocks_config config = {
		.path = root, .write_buffer_size = MIB, .headroom = headroom, .create_if_missing = true};
	struct store *s = NULL;
	struct error err = {0};
	if (store_rocks_open(&config, &s, &err) != KV_OK)
		fail_msg("%s", err.message);
	return s;
}

/** Writes TOTAL bytes as rows of SIZE, each of them TIMES in a row. */
static void write_rows(struct store *s, uint64_t total, size_t size, unsigned times)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	while (value.size < size)
		buf_append_le64(&value, rng_next(&rng));
	for (uint64_t i = 0, key = 0; i < total / size; i++) {
		key = i % times == 0 ? rng_next(&rng) : key;
		const struct store_op op = {
			.table = STORE_DATA, .key = slice_of(&key, sizeof key), .value = buf_slice(&value)};
		assert_int_equal(store_write(s, &op, 1, /* sync= */ false), KV_OK);
	}
}

static struct rocks_space measure(struct store *s)
{
	struct rocks_space space;
	rocks_space_measure(s, STORE_DATA, &space);
	return space;
}

/** Flushes, and returns the size that is then chosen. */
static uint64_t fit(struct store *s)
{
	assert_true(rocks_space_flush(s));
	struct rocks_space space = measure(s);
	return rocks_memtable_fit(s, &space);
}

static void overwritten_pages_stay_in_memory_for_longer_until_small_rows_follow(void **state)
{
	struct store *s = open_store(0);
	/* The change is at the eighth file, and applies from the next memtable on. */
	for (unsigned files = 1; files <= 9; files++) {
		write_rows(s, MIB / 2, PAGE_SIZE, 3);
		assert_int_equal(fit(s), files < 8 ? MIB : 6 * MIB);
	}
	write_rows(s, 4 * MIB, PAGE_SIZE, 3);
	assert_int_equal(measure(s).first_files, 9);
	assert_true(measure(s).flush_size >= 4 * MIB);

	write_rows(s, 2 * MIB, SMALL_SIZE, 1);
	assert_int_equal(fit(s), MIB);
	uint64_t files = measure(s).first_files;
	write_rows(s, 3 * MIB, PAGE_SIZE, 3);
	for (usec_t end_us = clock_mono_us() + PATIENCE_US; measure(s).first_files == files; sched_yield())
		assert_true(clock_mono_us() < end_us);
	store_close(s);
}

static void a_small_disk_keeps_small_memtables(void **state)
{
	const struct rocks_space pages = {.first_files = 20, .first_entries = 400, .first_stored_size = 6 * MIB};
	struct store *s = open_store(16 * MIB);
	assert_int_equal(rocks_memtable_fit(s, &pages), MIB);
	store_close(s);
}

/** Of memtables of 1,000 KiB, which left FILES with PERCENT of them in rows of ROW_SIZE. */
static bool should_be_large(bool large, uint64_t files, uint64_t percent, uint64_t row_size)
{
	const uint64_t size = 1000 << 10, stored_size = files * size * percent / 100;
	const struct rocks_space data = {
		.first_files = files, .first_stored_size = stored_size, .first_entries = stored_size / row_size};
	return rocks_memtable_should_be_large(&data, size, large);
}

static void only_a_lasting_load_of_large_overwritten_rows_makes_them_grow(void **state)
{
	assert_true(should_be_large(false, 8, 25, PAGE_SIZE));
	assert_false(should_be_large(false, 7, 25, PAGE_SIZE));
	assert_false(should_be_large(false, 8, 95, PAGE_SIZE));
	assert_false(should_be_large(false, 8, 25, SMALL_SIZE));
	assert_false(should_be_large(true, 1, 95, PAGE_SIZE));
}

static void a_compaction_or_a_load_between_the_thresholds_changes_nothing(void **state)
{
	for (int large = 0; large < 2; large++) {
		assert_int_equal(should_be_large(large, 0, 25, PAGE_SIZE), large);
		assert_int_equal(should_be_large(large, 8, 60, PAGE_SIZE), large);
		assert_int_equal(should_be_large(large, 8, 25, 700), large);
	}
}

/** The files that fit 128 MiB after 192 MiB of rows of ROW_SIZE, of which one in every ONE_IN has LARGE_SIZE instead. */
static unsigned fitting_files(uint64_t memtable_size, uint64_t row_size, uint64_t large_size, unsigned one_in)
{
	struct merge_width width;
	merge_width_init(&width, 4 * MIB, 48);
	for (uint64_t total = 0, i = 1; total < 192 * MIB; i++) {
		uint64_t size = i % one_in == 0 ? large_size : row_size;
		merge_width_note(&width, (struct merge_window){.size = size, .largest_row = size});
		total += size;
	}
	return merge_width_files(&width, memtable_size, (unsigned)(192 * MIB / memtable_size), 128 * MIB);
}

static void the_largest_row_of_each_file_decides_how_many_are_merged(void **state)
{
	assert_int_equal(fitting_files(4 * MIB, 0, PAGE_SIZE, 1), 48);
	assert_int_equal(fitting_files(4 * MIB, 0, MIB, 1), 16);
	assert_int_equal(fitting_files(24 * MIB, 0, MIB, 1), 8);
	assert_int_equal(fitting_files(24 * MIB, 0, 4 * MIB, 1), 4);
	assert_int_equal(fitting_files(24 * MIB, 0, 32 * MIB, 1), 1);

	/* The average row is small in both. */
	assert_int_equal(fitting_files(24 * MIB, SMALL_SIZE, 4 * MIB, 1000), 4);
	assert_int_equal(fitting_files(4 * MIB, PAGE_SIZE, 8 * MIB, 10000), 48);
}

static void very_large_rows_are_compacted_few_files_at_a_time_until_small_rows_follow(void **state)
{
	const struct rocks_config config = {
		.path = root, .write_buffer_size = MIB, .merge_memory = 16 * MIB, .create_if_missing = true};
	struct store *s = NULL;
	assert_int_equal(store_rocks_open(&config, &s, NULL), KV_OK);

	/* These are too few to start a compaction of small rows. */
	write_rows(s, 40 * MIB, MIB, 1);
	assert_true(rocks_space_flush(s));
	for (usec_t end_us = clock_mono_us() + PATIENCE_US; measure(s).first_files > 2; sched_yield())
		assert_true(clock_mono_us() < end_us);
	assert_int_equal(fit(s), 6 * MIB);

	write_rows(s, 50 * MIB, PAGE_SIZE, 1);
	assert_int_equal(fit(s), MIB);
	store_close(s);
}

struct compaction {
	struct store *store;
	atomic_bool interrupted;
};

static void *compact_until_interrupted(void *arg)
{
	struct compaction *c = arg;
	while (rocks_space_compact(c->store, STORE_DATA))
		sched_yield();
	atomic_store(&c->interrupted, true);
	return NULL;
}

static void compactions_can_be_paused_and_interrupted_without_harm(void **state)
{
	struct store *s = open_store(4 * MIB);
	assert_true(rocks_space_pause(s, true));
	write_rows(s, 10 * MIB, PAGE_SIZE, 1); /* enough files to stall writes otherwise */
	assert_true(rocks_space_flush(s));
	assert_int_equal(measure(s).first_entries, 10 * MIB / PAGE_SIZE);

	struct compaction c = {.store = s};
	pthread_t thread;
	assert_int_equal(pthread_create(&thread, NULL, compact_until_interrupted, &c), 0);
	while (!atomic_load(&c.interrupted)) {
		rocks_space_interrupt(s);
		sched_yield();
	}
	pthread_join(thread, NULL);

	assert_true(rocks_space_pause(s, false));
	write_rows(s, MIB, PAGE_SIZE, 1);
	assert_true(rocks_space_compact(s, STORE_DATA));
	assert_int_equal(measure(s).first_files, 0);
	assert_int_equal(measure(s).entries, 11 * MIB / PAGE_SIZE);
	store_close(s);
}

static void files_from_a_pause_hold_up_no_write(void **state)
{
	struct store *s = open_store(4 * MIB);
	assert_true(rocks_space_pause(s, true));
	write_rows(s, 16 * MIB, PAGE_SIZE, 1);
	assert_true(rocks_space_flush(s));
	write_rows(s, MIB / 8, PAGE_SIZE, 1);
	assert_true(rocks_space_pause(s, false));

	struct store_stats stats;
	store_stats(s, &stats);
	assert_false(stats.write_stopped || stats.write_slowed);
	write_rows(s, MIB / 2, PAGE_SIZE, 1);
	assert_int_equal(rocks_space_delays(s).total_us, 0);
	store_close(s);
}

static void writes_wait_once_compactions_are_behind(void **state)
{
	const struct rocks_config config = {.path = root,
					    .headroom = 4 * MIB,
					    .changes = "disable_auto_compactions=true",
					    .create_if_missing = true};
	struct store *s = NULL;
	assert_int_equal(store_rocks_open(&config, &s, NULL), KV_OK);
	while (rocks_space_delays(s).total_us == 0 && measure(s).first_files < 100)
		write_rows(s, PAGE_SIZE, PAGE_SIZE, 1);

	assert_in_range(measure(s).first_files, 12, 99); /* 4 start a compaction */
	store_close(s);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(overwritten_pages_stay_in_memory_for_longer_until_small_rows_follow,
						set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_small_disk_keeps_small_memtables, set_up, tear_down),
		cmocka_unit_test_setup_teardown(compactions_can_be_paused_and_interrupted_without_harm, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(files_from_a_pause_hold_up_no_write, set_up, tear_down),
		cmocka_unit_test_setup_teardown(writes_wait_once_compactions_are_behind, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			very_large_rows_are_compacted_few_files_at_a_time_until_small_rows_follow, set_up,
			tear_down),
		cmocka_unit_test(the_largest_row_of_each_file_decides_how_many_are_merged),
		cmocka_unit_test(only_a_lasting_load_of_large_overwritten_rows_makes_them_grow),
		cmocka_unit_test(a_compaction_or_a_load_between_the_thresholds_changes_nothing),
	};
	return test_run("memtables", tests);
}
