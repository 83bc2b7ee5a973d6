/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Damage to the files of a store: it refuses, or it has everything. And what a power cut leaves: it opens.
 *
 * usage: test_damage [SEED]
 */
#include "tests/support/test.h"

#include <dirent.h>
#include <fcntl.h>
#include <ftw.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/rng.h"
#include "storage/rocks_space.h"
#include "storage/store_rocks.h"
#include "storage/sync_point.h"
#include "storage/wal_check.h"
#include "tests/storage/conformance.h"

enum { FILES_MAX = 128, PATH_SIZE = 512, BATCHES = 48, TRIALS = 8, TABLE_FILES_TRIED = 3 };

static uint64_t seed = 1;
static char root[PATH_SIZE];

/** The files of a store, in memory. */
struct image {
	size_t count;
	struct file {
		char name[64];
		struct buf bytes;
	} files[FILES_MAX];
};

static void image_release(struct image *image)
{
	for (size_t i = 0; i < image->count; i++)
		buf_release(&image->files[i].bytes);
	image->count = 0;
}

static int is_file(const struct dirent *entry) { return entry->d_name[0] != '.'; }

static void image_take(struct image *ret)
{
	struct dirent **entries;
	int count = scandir(root, &entries, is_file, alphasort), directory = open(root, O_RDONLY | O_CLOEXEC);
	assert_in_range(count, 1, FILES_MAX);
	image_release(ret);
	for (int i = 0; i < count; free(entries[i++])) {
		struct file *f = &ret->files[ret->count++];
		struct stat about;
		int fd = openat(directory, entries[i]->d_name, O_RDONLY | O_CLOEXEC);
		assert_int_equal(fstat(fd, &about), 0);
		snprintf(f->name, sizeof f->name, "%.60s", entries[i]->d_name);
		assert_int_equal(read(fd, buf_extend(&f->bytes, (size_t)about.st_size), (size_t)about.st_size),
				 about.st_size);
		close(fd);
	}
	free(entries);
	close(directory);
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *at) { return remove(path); }

static void remove_root(void) { assert_int_equal(nftw(root, remove_entry, 4, FTW_DEPTH | FTW_PHYS), 0); }

/** Makes the store's directory hold IMAGE, without the file LOST. */
static void image_put(const struct image *image, const struct file *lost)
{
	remove_root();
	assert_int_equal(mkdir(root, 0700), 0);
	int directory = open(root, O_RDONLY | O_CLOEXEC);
	for (const struct file *f = image->files; f < image->files + image->count; f++) {
		if (f == lost)
			continue;
		int fd = openat(directory, f->name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
		assert_true(fd_write_all(fd, buf_slice(&f->bytes)));
		close(fd);
	}
	close(directory);
}

/** The last file whose name has PART in it. */
static struct file *image_find(struct image *image, const char *part)
{
	size_t i = image->count;
	while (i > 0 && !strstr(image->files[i - 1].name, part))
		i--;
	KV_ASSERT(i > 0);
	return &image->files[i - 1];
}

static enum kv_status open_store(struct store **ret, struct error *err)
{
	const struct rocks_config config = {.path = root, .cache_size = 1 << 20, .create_if_missing = true};
	return store_rocks_open(&config, ret, err);
}

/** A store from two starts, whose MANIFEST has flushes and compactions, and whose log has the last batches. Returns it open. */
static struct store *make_store(void)
{
	const char *base = getenv("TMPDIR");
	struct store *s = NULL;
	snprintf(root, sizeof root, "%s/kvd-damage-XXXXXX", base ? base : "/tmp");
	assert_non_null(mkdtemp(root));
	for (uint32_t number = 1; number <= BATCHES; number++) {
		if (number == 1 || number == 10) {
			store_close(s);
			assert_int_equal(open_store(&s, NULL), KV_OK);
		}
		if (number == 20 || number == 30)
			rocks_space_compact(s, STORE_DATA);
		assert_int_equal(numbered_write(s, number, /* sync= */ true), KV_OK);
	}
	return s;
}

static void make_image(struct image *ret)
{
	store_close(make_store());
	image_take(ret);
}

/** Damage in a table file shows when it is read. */
static enum kv_status read_everything(struct store *s)
{
	enum kv_status status = KV_OK;
	for (size_t table = 0; table < STORE_TABLE_COUNT && status == KV_OK; table++) {
		struct store_scan *scan = NULL;
		struct store_row row;
		status = store_scan_open(s, (enum store_table)table, (struct slice){0}, (struct slice){0}, &scan);
		while (status == KV_OK && store_scan_next(s, scan, &row, &status)) {
			/* A scan does not read the bloom filters. */
			CLEANUP(buf_release) struct buf value = BUF_INIT;
			status = store_get(s, (enum store_table)table, row.key, /* cache_only= */ false, &value);
			assert_int_not_equal(status, KV_NOT_FOUND);
		}
		store_scan_close(s, scan);
	}
	return status;
}

static void assert_files_unchanged(const struct image *image, const struct file *lost)
{
	CLEANUP(image_release) struct image now = {0};
	image_take(&now);
	for (const struct file *f = image->files; f < image->files + image->count; f++) {
		if (f != lost &&
		    (strstr(f->name, ".sst") || strstr(f->name, ".log") || strstr(f->name, "MANIFEST")))
			assert_slice_equal(buf_slice(&image_find(&now, f->name)->bytes), buf_slice(&f->bytes));
	}
}

/** True if the store refuses; else it has all batches. */
static bool is_refused(const struct image *image, const struct file *lost)
{
	struct store *s = NULL;
	image_put(image, lost);
	struct error err;
	enum kv_status status = open_store(&s, &err);
	if (status == KV_OK)
		status = read_everything(s);
	else if (!strstr(err.message, "read of the probe")) /* that comes after a complete recovery */
		assert_files_unchanged(image, lost);
	if (status == KV_OK)
		numbered_check(s, BATCHES, BATCHES);
	store_close(s);
	return status != KV_OK;
}

static unsigned flip_and_cut(struct image *image, struct file *f, struct rng *rng)
{
	unsigned refused = 0;
	size_t size = f->bytes.size;
	for (int trial = 0; trial < TRIALS && size > 0; trial++) {
		/* The end of a file is where damage is most easily taken for a crash. */
		size_t at = size - 1 - rng_below(rng, trial % 2 ? size : MIN(size, (size_t)64));
		uint8_t bit = (uint8_t)(1 << rng_below(rng, 8));
		f->bytes.data[at] ^= bit;
		refused += is_refused(image, NULL);
		f->bytes.data[at] ^= bit;
		f->bytes.size = trial == 0 ? 0 : at;
		refused += is_refused(image, NULL);
		f->bytes.size = size;
	}
	return refused;
}

static void any_flipped_cut_or_lost_file_is_refused_or_harmless(void **state)
{
	CLEANUP(image_release) struct image image = {0};
	struct rng rng;
	unsigned refused = 0, tables = 0;
	rng_init(&rng, seed);
	make_image(&image);
	assert_false(is_refused(&image, NULL));
	for (struct file *f = image.files + image.count; f-- > image.files;) {
		refused += is_refused(&image, f);
		if (!strstr(f->name, ".sst") || tables++ < TABLE_FILES_TRIED)
			refused += flip_and_cut(&image, f, &rng);
	}
	assert_true(refused > 6 * TRIALS);
	remove_root();
}

/** No checksum notices such a cut. */
static void a_cut_between_two_records_is_refused_or_harmless(void **state)
{
	static const char *const kinds[] = {"MANIFEST", ".log"};
	CLEANUP(image_release) struct image image = {0};
	make_image(&image);
	for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
		struct buf *bytes = &image_find(&image, kinds[i])->bytes;
		size_t size = bytes->size;
		while (bytes->size > 0) {
			bytes->size = wal_check(slice_of(bytes->data, bytes->size - 1), NULL, NULL).intact_size;
			(void)is_refused(&image, NULL);
		}
		assert_true(is_refused(&image, NULL));
		bytes->size = size;
	}
	remove_root();
}

/** As an earlier release left it. */
static void without_a_mark_damage_to_the_manifest_is_still_refused(void **state)
{
	CLEANUP(image_release) struct image image = {0};
	struct rng rng;
	rng_init(&rng, seed);
	make_image(&image);
	const struct file *mark = image_find(&image, SYNC_POINT_FILE);
	struct buf *bytes = &image_find(&image, "MANIFEST")->bytes;
	assert_false(is_refused(&image, mark));
	for (size_t size = bytes->size; bytes->size > 0;) {
		size_t end = bytes->size - 1, start = wal_check(slice_of(bytes->data, end), NULL, NULL).intact_size;
		bytes->size = end;
		(void)is_refused(&image, mark);
		bytes->size = size;
		bytes->data[start + 5] ^= 0x40; /* a length that points past the end of the file */
		assert_true(is_refused(&image, mark));
		bytes->data[start + 5] ^= 0x40;
		bytes->size = start;
	}
	remove_root();
}

static void a_scan_reports_a_damaged_first_block_of_any_table_file(void **state)
{
	CLEANUP(image_release) struct image image = {0};
	unsigned tried = 0;
	make_image(&image);
	for (struct file *f = image.files; f < image.files + image.count; f++) {
		if (!strstr(f->name, ".sst"))
			continue;
		f->bytes.data[10] ^= 1;
		assert_true(is_refused(&image, NULL));
		f->bytes.data[10] ^= 1;
		tried++;
	}
	assert_true(tried > STORE_TABLE_COUNT);
	remove_root();
}

/** Makes a store whose last level has several files of two small blocks. */
static void make_image_of_small_files(struct image *ret, uint32_t rows)
{
	const struct rocks_config config = {
		.path = root, .changes = "target_file_size_base=1;block_based_table_factory={block_size=512}"};
	struct store *s = NULL;
	store_close(make_store());
	assert_int_equal(store_rocks_open(&config, &s, NULL), KV_OK);
	for (uint32_t i = 0; i < 2 * rows; i++) {
		char key[16];
		snprintf(key, sizeof key, "~%04u", i % rows);
		const struct store_op op = {
			.table = STORE_DATA, .key = slice_str(key), .value = slice_str("a value")};
		assert_int_equal(store_write(s, &op, 1, /* sync= */ false), KV_OK);
		if (i % rows == rows - 1)
			rocks_space_compact(s, STORE_DATA);
	}
	store_close(s);
	image_take(ret);
}

/** True if a reverse scan of that store reports damage; else it has returned all ROWS. */
static bool reverse_scan_fails(const struct image *image, uint32_t rows)
{
	struct store *s = NULL;
	struct store_scan *scan = NULL;
	struct store_row row;
	uint32_t count = 0;
	image_put(image, NULL);
	if (open_store(&s, NULL) != KV_OK)
		return false;
	enum kv_status status =
		store_seek_open(s, STORE_DATA, slice_str("~"), slice_str("~~"), /* reverse= */ true, &scan);
	while (status == KV_OK && store_scan_next(s, scan, &row, &status))
		count++;
	store_scan_close(s, scan);
	store_close(s);
	if (status == KV_OK)
		assert_int_equal(count, rows);
	return status == KV_CORRUPT;
}

static void a_reverse_scan_reports_a_damaged_last_block_of_any_table_file(void **state)
{
	enum { ROWS = 100, BLOCK_SIZE_MIN = 30, BLOCKS_SIZE = 330 };
	CLEANUP(image_release) struct image image = {0};
	unsigned reported = 0;
	make_image_of_small_files(&image, ROWS);
	for (struct file *f = image.files; f < image.files + image.count; f++) {
		for (size_t at = 0;
		     at < BLOCKS_SIZE && memmem(f->bytes.data, f->bytes.size, "~00", 3) && strstr(f->name, ".sst");
		     at += BLOCK_SIZE_MIN) {
			f->bytes.data[at] ^= 1;
			reported += reverse_scan_fails(&image, ROWS);
			f->bytes.data[at] ^= 1;
		}
	}
	assert_true(reported > 0);
	remove_root();
}

static void a_compaction_drops_the_markers_of_a_file_that_overlaps_no_other(void **state)
{
	struct store *s = make_store();
	struct rocks_space space;
	rocks_space_compact(s, STORE_TREE);
	const struct store_op op = {.table = STORE_TREE, .key = slice_str("~"), .remove = true};
	assert_int_equal(store_write(s, &op, 1, /* sync= */ false), KV_OK);
	rocks_space_compact(s, STORE_TREE);
	rocks_space_measure(s, STORE_TREE, &space);
	assert_int_equal(space.deletions, 0);
	store_close(s);
	remove_root();
}

/** The bug that hides such a block from scans must not make a compaction drop the rest of the level. */
static void a_compaction_loses_nothing_behind_a_damaged_first_block(void **state)
{
	CLEANUP(image_release) struct image image = {0};
	make_image(&image);
	for (struct file *f = image.files; f < image.files + image.count; f++) {
		struct store *s = NULL;
		if (!strstr(f->name, ".sst"))
			continue;
		f->bytes.data[10] ^= 1;
		image_put(&image, NULL);
		f->bytes.data[10] ^= 1;
		if (open_store(&s, NULL) != KV_OK)
			continue;
		/* Rows on both sides of all files, so that the compaction takes them all. */
		const struct store_op ops[] = {{.table = STORE_DATA, .key = slice_str("a")},
					       {.table = STORE_DATA, .key = slice_str("z")}};
		if (store_write(s, ops, ARRAY_SIZE(ops), /* sync= */ true) == KV_OK)
			rocks_space_compact(s, STORE_DATA);
		assert_int_equal(read_everything(s), KV_CORRUPT);
		store_close(s);
	}
	remove_root();
}

/** The checks rest on how RocksDB numbers changes and logs: removals and a new MANIFEST must raise no false alarm. */
static void an_undamaged_store_opens_whatever_its_last_change_was(void **state)
{
	struct rng rng;
	rng_init(&rng, seed);
	struct store *s = make_store();
	const struct rocks_config config = {.path = root, .changes = "max_manifest_file_size=1"};
	for (int round = 0; round < 4 * TRIALS; round++) {
		enum store_table table = (enum store_table)rng_below(&rng, STORE_TABLE_COUNT);
		const struct store_op op = {.table = table, .key = slice_str("x"), .remove = round % 2};
		assert_int_equal(store_write(s, &op, 1, /* sync= */ true), KV_OK);
		if (rng_below(&rng, 2))
			assert_int_equal(store_remove_range(s, table, slice_str("x"), slice_str("y")), KV_OK);
		if (rng_below(&rng, 2))
			rocks_space_compact(s, table);
		for (uint64_t starts = rng_below(&rng, 3); starts > 0; starts--) {
			store_close(s);
			assert_int_equal(round % 4 ? open_store(&s, NULL) : store_rocks_open(&config, &s, NULL),
					 KV_OK);
		}
	}
	numbered_check(s, BATCHES, BATCHES);
	store_close(s);
	remove_root();
}

static void assert_opens_torn(const struct image *image, const struct file *lost, bool unacknowledged)
{
	struct store *s;
	struct rocks_torn torn;
	image_put(image, lost);
	assert_int_equal(open_store(&s, NULL), KV_OK);
	assert_true(store_rocks_torn(s, &torn));
	assert_int_equal(torn.unacknowledged, unacknowledged);
	numbered_check(s, BATCHES, BATCHES);
	assert_int_equal(numbered_write(s, BATCHES + 1, /* sync= */ true), KV_OK);
	store_close(s);
	assert_int_equal(open_store(&s, NULL), KV_OK);
	assert_false(store_rocks_torn(s, &torn));
	numbered_check(s, BATCHES + 1, BATCHES + 1);
	store_close(s);
}

/** The files of a store that crashed with one more batch in its log, which was never synced. Returns the log. */
static struct buf *make_crashed_image(struct image *ret)
{
	struct store *s = make_store();
	assert_int_equal(numbered_write(s, BATCHES + 1, /* sync= */ false), KV_OK);
	image_take(ret);
	store_close(s);
	return &image_find(ret, ".log")->bytes;
}

static void a_torn_last_record_is_dropped_and_reported(void **state)
{
	CLEANUP(image_release) struct image image = {0};
	struct buf *log = make_crashed_image(&image);
	size_t sector = (log->size - 1) / WAL_SECTOR_SIZE * WAL_SECTOR_SIZE;
	memset(log->data + sector, 0, log->size - sector);
	assert_opens_torn(&image, NULL, /* unacknowledged= */ true);
	assert_opens_torn(&image, image_find(&image, SYNC_POINT_FILE), /* unacknowledged= */ false);
	memset(buf_extend(&image_find(&image, "MANIFEST")->bytes, 100), 0, 100);
	assert_opens_torn(&image, NULL, /* unacknowledged= */ true);
	remove_root();
}

static void a_garbled_last_record_is_dropped_only_if_the_mark_proves_it_unacknowledged(void **state)
{
	CLEANUP(image_release) struct image image = {0};
	struct buf *log = make_crashed_image(&image);
	memset(log->data + log->size - 3, 0xAA, 3);
	assert_opens_torn(&image, NULL, /* unacknowledged= */ true);
	assert_true(is_refused(&image, image_find(&image, SYNC_POINT_FILE)));
	remove_root();
}

static void an_acknowledged_record_that_looks_torn_is_refused(void **state)
{
	CLEANUP(image_release) struct image image = {0};
	struct store *s = make_store();
	image_take(&image);
	store_close(s);
	struct buf *log = &image_find(&image, ".log")->bytes;
	memset(log->data + log->size - 2 * WAL_SECTOR_SIZE, 0, 2 * WAL_SECTOR_SIZE);
	assert_true(is_refused(&image, NULL));
	remove_root();
}

static void assert_says(const struct error *err, const char *part)
{
	if (!strstr(err->message, part))
		fail_msg("'%s' is not in '%s'", part, err->message);
}

static void a_long_path_does_not_crowd_out_the_cause_of_an_error(void **state)
{
	CLEANUP(image_release) struct image image = {0};
	CLEANUP(buf_release) struct buf path = BUF_INIT;
	struct error err;
	struct store *s = make_store();
	buf_printf(&path, "%s/CURRENT/%0150d", root, 0);
	assert_int_equal(store_rocks_checkpoint(s, buf_cstr(&path), &err), KV_IO);
	assert_says(&err, "Not a directory");
	store_close(s);

	image_take(&image);
	remove_root();
	snprintf(root + strlen(root), sizeof root - strlen(root), " %0150d", 0);
	assert_int_equal(mkdir(root, 0700), 0);
	image_put(&image, image_find(&image, "LOCK"));
	buf_clear(&path);
	buf_printf(&path, "%s/LOCK", root);
	assert_int_equal(mkdir(buf_cstr(&path), 0700), 0);
	assert_int_equal(open_store(&s, &err), KV_IO);
	assert_says(&err, "LOCK: Is a directory");
	remove_root();
}

int main(int argc, char **argv)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(any_flipped_cut_or_lost_file_is_refused_or_harmless),
		cmocka_unit_test(a_cut_between_two_records_is_refused_or_harmless),
		cmocka_unit_test(without_a_mark_damage_to_the_manifest_is_still_refused),
		cmocka_unit_test(a_scan_reports_a_damaged_first_block_of_any_table_file),
		cmocka_unit_test(a_reverse_scan_reports_a_damaged_last_block_of_any_table_file),
		cmocka_unit_test(a_compaction_drops_the_markers_of_a_file_that_overlaps_no_other),
		cmocka_unit_test(a_compaction_loses_nothing_behind_a_damaged_first_block),
		cmocka_unit_test(an_undamaged_store_opens_whatever_its_last_change_was),
		cmocka_unit_test(a_torn_last_record_is_dropped_and_reported),
		cmocka_unit_test(a_garbled_last_record_is_dropped_only_if_the_mark_proves_it_unacknowledged),
		cmocka_unit_test(an_acknowledged_record_that_looks_torn_is_refused),
		cmocka_unit_test(a_long_path_does_not_crowd_out_the_cause_of_an_error),
	};
	if (argc > 1)
		seed = strtoull(argv[1], NULL, 10);
	return test_run("damage", tests);
}
