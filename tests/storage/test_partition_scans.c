/* SPDX-License-Identifier: Apache-2.0 */
/* Scans of one partition pass over the table files that have none of its rows, and still see every row. */
#include "tests/support/test.h"

#include <fcntl.h>
#include <ftw.h>
#include <glob.h>

#include "base/bytes.h"
#include "base/rng.h"
#include "storage/keyspace.h"
#include "storage/rocks_space.h"
#include "storage/store_mem.h"
#include "storage/store_rocks.h"

enum { PARTITIONS = 1024, LEAVES = 4, KEYS_IN_LEAF = 2, LARGE_SIZE = 1 << 20 };

/** The options with which 0.2.0 wrote its table files. */
#define WITHOUT_PARTITION_FILTER "prefix_extractor=nullptr"

static char root[256];
static struct rng rng;

static int set_up(void **state)
{
	const char *base = getenv("TMPDIR");
	snprintf(root, sizeof root, "%s/kvd-scans-XXXXXX", base ? base : "/tmp");
	rng_init(&rng, 1);
	return mkdtemp(root) ? 0 : -1;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *ftw) { return remove(path); }

static int tear_down(void **state) { return nftw(root, remove_entry, 16, FTW_DEPTH | FTW_PHYS); }

static struct store *open_with_cache(const char *changes, uint64_t cache_size)
{
	const struct rocks_config config = {.path = root,
					    .cache_size = cache_size,
					    .write_buffer_size = 4 << 20,
					    .create_if_missing = true,
					    .changes = changes};
	struct store *s = NULL;
	struct error err = {0};
	if (store_rocks_open(&config, &s, &err) != KV_OK)
		fail_msg("%s", err.message);
	return s;
}

static struct store *open_store(const char *changes) { return open_with_cache(changes, 4 << 20); }

static void append_random(struct buf *out, size_t size)
{
	while (out->size < size)
		buf_append_le64(out, rng_next(&rng));
}

static void append_random_key(struct buf *out, uint32_t partitions)
{
	uint8_t name = (uint8_t)rng_below(&rng, KEYS_IN_LEAF);
	keyspace_data_key(out, &(struct keyspace_key){.partition = (uint16_t)rng_below(&rng, partitions),
						      .leaf = (uint16_t)rng_below(&rng, LEAVES),
						      .key = slice_of(&name, 1)});
}

/** Writes a random row to S and to MODEL, or removes one if SIZE is 0. */
static void change_row(struct store *s, struct store *model, uint32_t partitions, size_t size)
{
	CLEANUP(buf_release) struct buf key = BUF_INIT, value = BUF_INIT;
	append_random_key(&key, partitions);
	append_random(&value, size);
	const struct store_op op = {
		.table = STORE_DATA, .remove = size == 0, .key = buf_slice(&key), .value = buf_slice(&value)};
	assert_int_equal(store_write(s, &op, 1, /* sync= */ false), KV_OK);
	assert_int_equal(store_write(model, &op, 1, /* sync= */ false), KV_OK);
}

static void assert_same_rows(struct store *s, struct store *model, const struct buf *first, const struct buf *end)
{
	struct store_scan *scan, *expected;
	assert_int_equal(store_scan_open(s, STORE_DATA, buf_slice(first), buf_slice(end), &scan), KV_OK);
	assert_int_equal(store_scan_open(model, STORE_DATA, buf_slice(first), buf_slice(end), &expected), KV_OK);
	struct store_row row, wanted;
	enum kv_status status;
	while (store_scan_next(model, expected, &wanted, &status)) {
		assert_true(store_scan_next(s, scan, &row, &status));
		assert_slice_equal(row.key, wanted.key);
		assert_slice_equal(row.value, wanted.value);
	}
	assert_false(store_scan_next(s, scan, &row, &status));
	assert_int_equal(status, KV_OK);
	store_scan_close(s, scan);
	store_scan_close(model, expected);
}

static void assert_same_partitions(struct store *s, struct store *model, uint32_t partitions)
{
	CLEANUP(buf_release) struct buf first = BUF_INIT, end = BUF_INIT;
	for (uint32_t p = 0; p < partitions; p++) {
		keyspace_data_range((uint16_t)p, &first, &end);
		assert_same_rows(s, model, &first, &end);
	}
}

/** What the read calls of this process have returned so far. */
static uint64_t bytes_read(void)
{
	FILE *f = fopen("/proc/self/io", "re");
	char line[64];
	assert_non_null(f);
	assert_non_null(fgets(line, sizeof line, f));
	fclose(f);
	assert_memory_equal(line, "rchar: ", strlen("rchar: "));
	return strtoull(line + strlen("rchar: "), NULL, 10);
}

static void a_large_value_is_not_read_for_other_partitions(void **state)
{
	enum { FILES = 8, SMALL_IN_FILE = 100, READS_OF_A_VALUE_MAX = 8 };
	struct store *s = open_store(NULL), *model = store_mem_new(1);
	for (int file = 0; file < FILES; file++) {
		for (int i = 0; i < SMALL_IN_FILE; i++)
			change_row(s, model, PARTITIONS, 64);
		change_row(s, model, PARTITIONS, LARGE_SIZE);
		assert_true(rocks_space_flush(s));
	}
	uint64_t before = bytes_read();
	assert_same_partitions(s, model, PARTITIONS);
	assert_in_range((bytes_read() - before) / LARGE_SIZE, FILES, FILES * READS_OF_A_VALUE_MAX);
	store_close(s);
	store_close(model);
}

/** Removes a partition, or a range that begins and ends inside partitions. */
static void remove_some(struct store *s, struct store *model, uint32_t partitions)
{
	CLEANUP(buf_release) struct buf first = BUF_INIT, end = BUF_INIT, unused = BUF_INIT;
	uint16_t p = (uint16_t)rng_below(&rng, partitions);
	keyspace_data_range(p, &first, &end);
	if (rng_below(&rng, 2) == 0) {
		keyspace_leaf_range(p, 1, &first, &unused);
		keyspace_leaf_range((uint16_t)(p + rng_below(&rng, 8)), 2, &unused, &end);
	}
	assert_int_equal(store_remove_range(s, STORE_DATA, buf_slice(&first), buf_slice(&end)), KV_OK);
	assert_int_equal(store_remove_range(model, STORE_DATA, buf_slice(&first), buf_slice(&end)), KV_OK);
}

/** Small files, so that a level has many and a partition spans some. Every other start writes them as 0.2.0 did. */
static void scans_agree_with_the_model_over_old_and_new_files(void **state)
{
	enum { STARTS = 6, ROUNDS = SANITIZED ? 3 : 10, FEW_PARTITIONS = 300 };
	struct store *model = store_mem_new(1);
	CLEANUP(buf_release) struct buf first = BUF_INIT, end = BUF_INIT;
	for (int start = 0; start < STARTS; start++) {
		struct store *s =
			open_store(start % 2 == 0 ? "target_file_size_base=16384;" WITHOUT_PARTITION_FILTER
						  : "target_file_size_base=16384");
		for (int round = 0; round < ROUNDS; round++) {
			for (uint64_t i = rng_below(&rng, 200); i > 0; i--)
				change_row(s, model, FEW_PARTITIONS, rng_below(&rng, 3) * 1000);
			remove_some(s, model, FEW_PARTITIONS);
			if (rng_below(&rng, 4) > 0)
				assert_true(rocks_space_flush(s));
			if (rng_below(&rng, 4) == 0)
				rocks_space_merge_first(s);
			assert_same_partitions(s, model, FEW_PARTITIONS);
			keyspace_leaf_range((uint16_t)rng_below(&rng, FEW_PARTITIONS), 1, &first, &end);
			assert_same_rows(s, model, &first, &end);
			buf_clear(&end);
			assert_same_rows(s, model, &first, &end);
		}
		store_close(s);
	}
	store_close(model);
}

static void flip_bit(const char *path, off_t offset)
{
	int fd = open(path, O_RDWR | O_CLOEXEC);
	uint8_t byte;
	assert_int_equal(pread(fd, &byte, 1, offset), 1);
	byte ^= 1;
	assert_int_equal(pwrite(fd, &byte, 1, offset), 1);
	close(fd);
}

static enum kv_status scan_partitions(struct store *s, uint32_t partitions)
{
	CLEANUP(buf_release) struct buf first = BUF_INIT, end = BUF_INIT;
	enum kv_status status = KV_OK;
	for (uint32_t p = 0; p < partitions && status == KV_OK; p++) {
		struct store_scan *scan = NULL;
		struct store_row row;
		keyspace_data_range((uint16_t)p, &first, &end);
		status = store_scan_open(s, STORE_DATA, buf_slice(&first), buf_slice(&end), &scan);
		while (status == KV_OK && store_scan_next(s, scan, &row, &status))
			continue;
		store_scan_close(s, scan);
	}
	return status;
}

/** See storage/rocks_starts.h. */
static void a_damaged_first_block_of_any_file_is_reported(void **state)
{
	enum { FEW_PARTITIONS = 40, FLIPPED_OFFSET = 10 };
	struct store *s = open_store("target_file_size_base=16384"), *model = store_mem_new(1);
	for (int i = 0; i < 200; i++) {
		change_row(s, model, FEW_PARTITIONS, 1000);
		if (i % 100 == 99)
			assert_true(rocks_space_flush(s));
	}
	rocks_space_merge_first(s);
	store_close(s);
	store_close(model);
	char pattern[sizeof root + sizeof "/*.sst"];
	snprintf(pattern, sizeof pattern, "%s/*.sst", root);
	glob_t files;
	assert_int_equal(glob(pattern, 0, NULL, &files), 0);
	size_t reported = 0;
	for (size_t i = 0; i < files.gl_pathc; i++) {
		s = open_store(NULL);
		flip_bit(files.gl_pathv[i], FLIPPED_OFFSET);
		reported += scan_partitions(s, FEW_PARTITIONS) == KV_CORRUPT;
		flip_bit(files.gl_pathv[i], FLIPPED_OFFSET);
		store_close(s);
	}
	assert_true(files.gl_pathc > 4);
	assert_int_equal(reported, files.gl_pathc - 1); /* one file has the row "probe" and no data */
	globfree(&files);
}

static void a_scan_passes_deletion_markers_once_however_many_files_hold_them(void **state)
{
	enum { FILES = 3, MARKERS = 3000 };
	struct store *s = open_store("disable_auto_compactions=true");
	for (int file = 0; file < FILES; file++) {
		for (int i = file; i < MARKERS; i += FILES) {
			char key[16];
			snprintf(key, sizeof key, "k%06d", i);
			const struct store_op op = {.table = STORE_TREE, .remove = true, .key = slice_str(key)};
			assert_int_equal(store_write(s, &op, 1, /* sync= */ false), KV_OK);
		}
		assert_true(rocks_space_flush(s));
	}
	struct store_scan *scan;
	struct store_row row;
	struct store_stats stats;
	enum kv_status status;
	assert_int_equal(
		store_seek_open(s, STORE_TREE, slice_str("k"), slice_str("l"), /* reverse= */ false, &scan), KV_OK);
	assert_false(store_scan_next(s, scan, &row, &status));
	assert_int_equal(status, KV_OK);
	store_scan_close(s, scan);
	store_stats(s, &stats);
	assert_in_range(stats.markers_passed, MARKERS, MARKERS + 10 * FILES);
	store_close(s);
}

enum { NUMBERED_ROWS = 20000, NUMBERED_PARTITIONS = 200 };

static struct slice numbered_key(uint32_t i, struct buf *key)
{
	buf_clear(key);
	keyspace_data_key(key, &(struct keyspace_key){.partition = (uint16_t)(i % NUMBERED_PARTITIONS),
						      .key = slice_of(&i, sizeof i)});
	return buf_slice(key);
}

static void write_numbered(struct store *s, struct store *model, uint32_t count)
{
	CLEANUP(buf_release) struct buf key = BUF_INIT, value = BUF_INIT;
	for (uint32_t i = 0; i < count; i++) {
		buf_clear(&value);
		append_random(&value, 64);
		const struct store_op op = {
			.table = STORE_DATA, .key = numbered_key(i, &key), .value = buf_slice(&value)};
		assert_int_equal(store_write(s, &op, 1, /* sync= */ false), KV_OK);
		assert_int_equal(store_write(model, &op, 1, /* sync= */ false), KV_OK);
	}
	assert_true(rocks_space_flush(s));
}

/** Also asks for absent keys. */
static void assert_same_values(struct store *s, struct store *model, bool cache_only)
{
	for (uint32_t i = 0; i < 2 * NUMBERED_ROWS; i += 37) {
		CLEANUP(buf_release) struct buf key = BUF_INIT, value = BUF_INIT, wanted = BUF_INIT;
		enum kv_status status = store_get(s, STORE_DATA, numbered_key(i, &key), cache_only, &value);
		if (cache_only && status == KV_AGAIN)
			continue;
		assert_int_equal(status,
				 store_get(model, STORE_DATA, buf_slice(&key), /* cache_only= */ false, &wanted));
		assert_slice_equal(buf_slice(&value), buf_slice(&wanted));
	}
}

/** The second start finds the store large for its cache, and so writes partitioned filters. */
static void a_starved_cache_gives_right_answers_and_unpins_the_filters(void **state)
{
	enum { CACHE_SIZE = 16 << 10, PROC_FILE_SIZE = 512 };
	struct store *model = store_mem_new(1);
	for (int start = 0; start < 2; start++) {
		struct store *s = open_with_cache(NULL, CACHE_SIZE);
		write_numbered(s, model, NUMBERED_ROWS);
		rocks_space_compact(s, STORE_DATA);
		store_close(s);
		s = open_with_cache(NULL, CACHE_SIZE);
		assert_int_equal(rocks_space_cache(s).pinned < CACHE_SIZE, start == 1);
		assert_same_values(s, model, /* cache_only= */ false);
		uint64_t before = bytes_read();
		assert_same_values(s, model, /* cache_only= */ true);
		assert_in_range(bytes_read() - before, 0, PROC_FILE_SIZE);
		assert_same_partitions(s, model, NUMBERED_PARTITIONS);
		store_close(s);
	}
	store_close(model);
}

static void pinned_filters_leave_room_for_blocks(void **state)
{
	enum { CACHE_SIZE = 96 << 10, FILES = 4 };
	CLEANUP(buf_release) struct buf key = BUF_INIT, value = BUF_INIT;
	struct store *model = store_mem_new(1), *s = open_with_cache(NULL, CACHE_SIZE);
	for (int i = 0; i < FILES; i++)
		write_numbered(s, model, NUMBERED_ROWS);
	assert_true(rocks_space_cache(s).pinned > CACHE_SIZE);
	rocks_space_fit_cache(s);
	const struct slice name = numbered_key(0, &key);
	assert_int_equal(store_get(s, STORE_DATA, name, /* cache_only= */ false, &value), KV_OK);
	assert_int_equal(store_get(s, STORE_DATA, name, /* cache_only= */ true, &value), KV_OK);
	assert_int_equal(rocks_space_cache(s).limit, CACHE_SIZE);
	store_close(s);
	store_close(model);
}

static void a_full_cache_admits_a_block_after_a_few_reads(void **state)
{
	enum { CACHE_SIZE = 256 << 10, KEYS = 100, READS_MAX = 2 };
	CLEANUP(buf_release) struct buf key = BUF_INIT, value = BUF_INIT;
	struct store *model = store_mem_new(1), *s = open_with_cache(NULL, CACHE_SIZE);
	write_numbered(s, model, NUMBERED_ROWS);
	assert_same_values(s, model, /* cache_only= */ false);

	uint32_t total = 0;
	for (int i = 0; i < KEYS; i++) {
		const struct slice name = numbered_key((uint32_t)rng_below(&rng, NUMBERED_ROWS), &key);
		for (int reads = 0; store_get(s, STORE_DATA, name, /* cache_only= */ true, &value) == KV_AGAIN;
		     reads++) {
			assert_true(reads < READS_MAX);
			assert_int_equal(store_get(s, STORE_DATA, name, /* cache_only= */ false, &value), KV_OK);
			total++;
		}
	}
	assert_in_range(total, KEYS / 2, READS_MAX * KEYS);
	store_close(s);
	store_close(model);
}

static void the_sums_of_many_files_follow_flushes_and_compactions(void **state)
{
	enum { ROWS = 2000, AGAIN = 100 };
	struct store *s = open_store("target_file_size_base=1;block_based_table_factory={block_size=512}"),
		     *model = store_mem_new(1);
	struct rocks_space space;
	write_numbered(s, model, ROWS);
	for (int round = 0; round < 2; round++) {
		write_numbered(s, model, AGAIN);
		rocks_space_measure(s, STORE_DATA, &space);
		assert_int_equal(space.entries, ROWS + AGAIN);
		assert_int_equal(space.first_files, 2 - round);
		assert_in_range(space.first_size, space.file_size * 9 / 10, space.file_size);
		rocks_space_compact(s, STORE_DATA);
		rocks_space_measure(s, STORE_DATA, &space);
		assert_int_equal(space.entries, ROWS);
		assert_int_equal(space.first_files, 0);
	}
	store_close(s);
	store_close(model);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_starved_cache_gives_right_answers_and_unpins_the_filters, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(pinned_filters_leave_room_for_blocks, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_full_cache_admits_a_block_after_a_few_reads, set_up, tear_down),
		cmocka_unit_test_setup_teardown(the_sums_of_many_files_follow_flushes_and_compactions, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_large_value_is_not_read_for_other_partitions, set_up, tear_down),
		cmocka_unit_test_setup_teardown(scans_agree_with_the_model_over_old_and_new_files, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_damaged_first_block_of_any_file_is_reported, set_up, tear_down),
		cmocka_unit_test_setup_teardown(a_scan_passes_deletion_markers_once_however_many_files_hold_them,
						set_up, tear_down),
	};
	return test_run("partition_scans", tests);
}
