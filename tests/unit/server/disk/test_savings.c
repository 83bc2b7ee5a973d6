/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <ftw.h>

#include "base/bytes.h"
#include "base/hash.h"
#include "server/disk/savings.h"
#include "storage/keyspace.h"
#include "storage/packed_row.h"
#include "storage/rocks_space.h"
#include "storage/store_rocks.h"

enum {
	VALUE_SIZE = 64 << 10,
	KEY_SIZE = DATA_KEY_PREFIX_SIZE + 4,
	ROW_SIZE = KEY_SIZE + VALUE_SIZE,
	PARTITIONS = 16,
	LARGE = SAVINGS_COUNTED_SIZE / VALUE_SIZE * 5 / 4, /* so many plain rows are too much to count */
	MANY = 4096,
	ROWS_MAX = 4 * MANY,
};

/** A photo is stored as it is, text shrinks to a quarter, and a blank to almost nothing. */
enum kind { ABSENT, PHOTO, TEXT, BLANK, KINDS };
enum place { SPREAD, TAGGED };

static char root[256];
static struct buf values[KINDS];
static struct row {
	enum kind kind;
	struct keyspace_key key;
} rows[ROWS_MAX];
static unsigned samples;
static struct store *store;
static struct savings savings;

static void restart(void)
{
	savings_release(&savings);
	store_close(store);
	assert_int_equal(
		store_rocks_open(&(struct rocks_config){.path = root, .create_if_missing = true}, &store, NULL),
		KV_OK);
	savings_init(&savings, store);
}

static int set_up(void **state)
{
	const char *base = getenv("TMPDIR");
	snprintf(root, sizeof root, "%s/kvd-savings-XXXXXX", base ? base : "/tmp");
	assert_non_null(mkdtemp(root));
	memset(rows, 0, sizeof rows);
	samples = 0;

	static uint8_t bytes[VALUE_SIZE];
	for (uint32_t i = 0; i < VALUE_SIZE; i++)
		bytes[i] = (uint8_t)hash64(slice_of(&i, sizeof i));
	buf_append(&values[PHOTO], bytes, sizeof bytes);
	memset(bytes + VALUE_SIZE / 4, 0, VALUE_SIZE - VALUE_SIZE / 4);
	assert_true(packed_row_pack(slice_of(bytes, sizeof bytes), sizeof bytes, &values[TEXT]));
	memset(bytes, 0, sizeof bytes);
	assert_true(packed_row_pack(slice_of(bytes, sizeof bytes), sizeof bytes, &values[BLANK]));

	restart();
	return 0;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *ftw) { return remove(path); }

static int tear_down(void **state)
{
	store_close(TAKE_PTR(store));
	savings_release(&savings);
	for (size_t i = 0; i < KINDS; i++)
		buf_release(&values[i]);
	return nftw(root, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
}

/** Rows with higher numbers come later in their leaves. */
static void write_rows(uint32_t first, uint32_t end, enum kind kind, enum place place)
{
	for (uint32_t i = first; i < end; i++) {
		uint8_t name[4];
		store_be32(name, i);
		uint64_t hash = place == TAGGED ? 12345 : hash64(slice_of(name, sizeof name));
		rows[i] = (struct row){kind,
				       {.partition = (uint16_t)(hash % PARTITIONS),
					.leaf = (uint16_t)(hash / PARTITIONS % LEAVES_PER_PARTITION)}};

		CLEANUP(buf_release) struct buf bytes = BUF_INIT;
		struct keyspace_key key = rows[i].key;
		key.key = slice_of(name, sizeof name);
		keyspace_data_key(&bytes, &key);
		const struct store_op op = {.table = STORE_DATA,
					    .remove = kind == ABSENT,
					    .key = buf_slice(&bytes),
					    .value = buf_slice(&values[kind])};
		assert_int_equal(store_write(store, &op, 1, /* sync= */ false), KV_OK);
	}
}

static struct rocks_savings truth(void)
{
	struct rocks_savings sum = {0};
	for (size_t i = 0; i < ROWS_MAX; i++) {
		if (rows[i].kind == ABSENT)
			continue;
		sum.full_size += ROW_SIZE;
		sum.saved_size += VALUE_SIZE - values[rows[i].kind].size;
	}
	return sum;
}

static void offer_partition(uint16_t partition)
{
	static struct tree_leaf leaves[LEAVES_PER_PARTITION];
	const uint64_t row_bytes = ROW_SIZE - DATA_KEY_PREFIX_SIZE;
	uint64_t keys = 0;
	memset(leaves, 0, sizeof leaves);
	for (size_t i = 0; i < ROWS_MAX; i++) {
		if (rows[i].kind == ABSENT || rows[i].key.partition != partition)
			continue;
		leaves[rows[i].key.leaf].keys++;
		leaves[rows[i].key.leaf].bytes += row_bytes;
		keys++;
	}
	leaf_sample_offer(&savings.sample, partition, leaves, keys, keys * row_bytes);
}

/** True if it has filled a sample. */
static bool look_once(void)
{
	static usec_t now_us;
	now_us += 60 * USEC_PER_MINUTE;
	if (!savings_look(&savings, truth().full_size, now_us))
		return false;

	for (uint16_t partition = 0; partition < PARTITIONS; partition++)
		offer_partition(partition);
	leaf_sample_finish(&savings.sample);
	samples++;
	return true;
}

static void look(void)
{
	if (look_once())
		assert_false(look_once());
}

/** The error is at most one of so many PARTS of what the live rows take. */
static void assert_estimate(unsigned parts)
{
	const struct rocks_savings live = truth();
	uint64_t size = live.full_size - live.saved_size;
	assert_in_range(live.full_size - savings.likely_size, size - size / parts, size + size / parts);
	assert_true(savings.most_size >= live.saved_size);
}

static void assert_estimate_after_restart(unsigned parts)
{
	restart();
	look();
	assert_int_equal(samples, 1);
	assert_estimate(parts);
}

static void a_store_without_packed_rows_has_no_doubt(void **state)
{
	write_rows(0, 10, PHOTO, SPREAD);
	restart();
	write_rows(0, 100, PHOTO, SPREAD);
	look();
	assert_int_equal(savings.most_size, 0);
}

static void a_small_store_is_counted_exactly(void **state)
{
	write_rows(0, MANY, BLANK, SPREAD);
	write_rows(0, 30, PHOTO, SPREAD);
	restart();
	look();
	assert_int_equal(savings.most_size, truth().saved_size);
	assert_int_equal(savings.likely_size, truth().saved_size);
}

static void photos_under_one_tag_do_not_look_like_garbage(void **state)
{
	write_rows(0, LARGE, PHOTO, TAGGED);
	write_rows(LARGE, 2 * LARGE, TEXT, SPREAD);
	assert_estimate_after_restart(32);
}

static void blanks_under_one_tag_hide_no_garbage(void **state)
{
	write_rows(0, LARGE, PHOTO, SPREAD);
	write_rows(LARGE, ROWS_MAX, BLANK, TAGGED);
	assert_estimate_after_restart(32);
}

static void photos_among_many_blanks_are_found(void **state)
{
	write_rows(0, LARGE, PHOTO, SPREAD);
	write_rows(LARGE, ROWS_MAX, BLANK, SPREAD);
	assert_estimate_after_restart(8);
}

static void text_does_not_stand_for_the_photos_behind_it(void **state)
{
	write_rows(0, LARGE, TEXT, TAGGED);
	write_rows(LARGE, 2 * LARGE, PHOTO, TAGGED);
	assert_estimate_after_restart(16);
}

static void photos_do_not_stand_for_the_text_behind_them(void **state)
{
	write_rows(0, LARGE, PHOTO, TAGGED);
	write_rows(LARGE, 2 * LARGE, TEXT, TAGGED);
	assert_estimate_after_restart(16);
}

static void a_uniform_tag_is_not_read_to_its_end(void **state)
{
	write_rows(0, LARGE, PHOTO, TAGGED);
	write_rows(LARGE, LARGE + 1, BLANK, TAGGED);
	restart();

	const struct rocks_leaf leaf = {rows[0].key.partition, rows[0].key.leaf, LARGE + 1, truth().full_size};
	uint64_t size;
	assert_int_equal(rocks_savings_measure(store, &leaf, &size), KV_OK);
	assert_int_equal(size, leaf.full_size);

	rocks_space_cancel(store);
	assert_int_equal(rocks_savings_measure(store, &leaf, &size), KV_AGAIN);
}

static void inserts_need_no_sample_and_removals_make_no_false_garbage(void **state)
{
	look();
	write_rows(0, MANY, BLANK, SPREAD);
	look();
	write_rows(MANY, MANY + LARGE, PHOTO, TAGGED);
	look();
	assert_int_equal(samples, 0);
	assert_int_equal(savings.likely_size, truth().saved_size);

	write_rows(0, MANY / 2, ABSENT, SPREAD);
	write_rows(MANY, MANY + LARGE / 2, ABSENT, TAGGED);
	assert_true(look_once());
	assert_true(savings.likely_size <= truth().saved_size);
	look();
	assert_estimate(32);
}

static void a_sample_that_lacks_trees_is_taken_again(void **state)
{
	write_rows(0, LARGE, PHOTO, SPREAD);
	write_rows(LARGE, MANY, BLANK, TAGGED);
	restart();
	assert_true(savings_look(&savings, truth().full_size, 0));
	leaf_sample_finish(&savings.sample);
	assert_false(look_once()); /* it rests */
	look();
	assert_estimate(32);
}

static void a_compaction_makes_the_bound_exact(void **state)
{
	write_rows(0, MANY, BLANK, SPREAD);
	write_rows(0, LARGE, PHOTO, SPREAD);
	restart();
	look();
	assert_true(savings.most_size > truth().saved_size);

	struct rocks_space space;
	assert_true(rocks_space_compact(store, STORE_DATA));
	rocks_space_measure(store, STORE_DATA, &space);
	savings_note_compacted(&savings, space.stored_size - space.memory_size);
	assert_int_equal(savings.most_size, truth().saved_size);

	write_rows(MANY, MANY + 1, BLANK, SPREAD);
	look();
	assert_int_equal(savings.most_size, truth().saved_size);
}

static void inserts_around_a_compaction_do_not_look_like_garbage(void **state)
{
	write_rows(0, 10, BLANK, SPREAD);
	look();
	write_rows(10, 20, BLANK, SPREAD);
	savings_note_compacted(&savings, 20 * (KEY_SIZE + values[BLANK].size));
	look();
	assert_int_equal(savings.most_size, truth().saved_size);
}

#define STORE_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
	static const struct CMUnitTest tests[] = {
		STORE_TEST(a_store_without_packed_rows_has_no_doubt),
		STORE_TEST(a_small_store_is_counted_exactly),
		STORE_TEST(photos_under_one_tag_do_not_look_like_garbage),
		STORE_TEST(blanks_under_one_tag_hide_no_garbage),
		STORE_TEST(photos_among_many_blanks_are_found),
		STORE_TEST(text_does_not_stand_for_the_photos_behind_it),
		STORE_TEST(photos_do_not_stand_for_the_text_behind_them),
		STORE_TEST(a_uniform_tag_is_not_read_to_its_end),
		STORE_TEST(inserts_need_no_sample_and_removals_make_no_false_garbage),
		STORE_TEST(a_sample_that_lacks_trees_is_taken_again),
		STORE_TEST(a_compaction_makes_the_bound_exact),
		STORE_TEST(inserts_around_a_compaction_do_not_look_like_garbage),
	};
	return test_run("savings", tests);
}
