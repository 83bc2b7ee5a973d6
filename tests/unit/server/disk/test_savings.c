/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <ftw.h>

#include "server/disk/savings.h"
#include "storage/packed_row.h"
#include "storage/rocks_space.h"
#include "storage/store_rocks.h"

enum { VALUE_SIZE = 64 << 10, KEY_SIZE = 4, ROW_SIZE = KEY_SIZE + VALUE_SIZE, PARTITIONS = 64, MANY = 4096 };

static char root[256];
static uint8_t zeros[VALUE_SIZE];
static struct buf packed;
static struct store *store;
static struct savings savings;

static void restart(void)
{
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
	assert_true(packed_row_pack(slice_of(zeros, sizeof zeros), sizeof zeros, &packed));
	restart();
	return 0;
}

static int remove_entry(const char *path, const struct stat *st, int type, struct FTW *ftw) { return remove(path); }

static int tear_down(void **state)
{
	store_close(TAKE_PTR(store));
	buf_release(&packed);
	return nftw(root, remove_entry, 16, FTW_DEPTH | FTW_PHYS);
}

/** Rows with higher numbers come later in their partitions. */
static void write_rows(unsigned first, unsigned end, struct slice value)
{
	for (unsigned i = first; i < end; i++) {
		const uint8_t key[KEY_SIZE] = {0, i % PARTITIONS, 0, (uint8_t)(i / PARTITIONS)};
		const struct store_op op = {.table = STORE_DATA, .key = slice_of(key, sizeof key), .value = value};
		assert_int_equal(store_write(store, &op, 1, /* sync= */ false), KV_OK);
	}
}

static void look(uint64_t rows)
{
	static usec_t now_us;
	now_us += 60 * USEC_PER_MINUTE;
	savings_look(&savings, rows * ROW_SIZE, now_us);
}

static uint64_t saved_by(uint64_t rows) { return rows * (VALUE_SIZE - packed.size); }

static void a_store_without_packed_rows_has_no_doubt(void **state)
{
	write_rows(0, 10, slice_of(zeros, sizeof zeros));
	restart();
	look(MANY);
	assert_int_equal(savings.most_size, 0);
}

static void a_small_store_is_counted_exactly(void **state)
{
	write_rows(0, 100, buf_slice(&packed));
	write_rows(0, 30, slice_of(zeros, sizeof zeros));
	restart();
	look(100);
	assert_int_equal(savings.most_size, saved_by(70));
	assert_in_range(savings.likely_size, saved_by(70) - 1, saved_by(70));
}

static void the_bound_holds_where_the_sample_is_wrong_and_a_compaction_makes_it_exact(void **state)
{
	write_rows(0, MANY, buf_slice(&packed));
	look(MANY);
	assert_int_equal(savings.most_size, saved_by(MANY));
	assert_in_range(savings.likely_size, saved_by(MANY) - 1, saved_by(MANY));

	write_rows(0, PARTITIONS, slice_of(zeros, sizeof zeros));
	restart();
	look(MANY);
	assert_true(savings.likely_size < saved_by(MANY - PARTITIONS));
	assert_true(savings.most_size > saved_by(MANY - PARTITIONS));

	struct rocks_space space;
	assert_true(rocks_space_compact(store, STORE_DATA));
	rocks_space_measure(store, STORE_DATA, &space);
	savings_note_compacted(&savings, space.stored_size - space.memory_size);
	assert_int_equal(savings.most_size, saved_by(MANY - PARTITIONS));

	write_rows(MANY, MANY + 1, buf_slice(&packed));
	look(MANY + 1);
	assert_int_equal(savings.most_size, saved_by(MANY - PARTITIONS + 1));
}

static void inserts_around_a_compaction_do_not_look_like_garbage(void **state)
{
	write_rows(0, 10, buf_slice(&packed));
	look(10);
	write_rows(10, 20, buf_slice(&packed));
	savings_note_compacted(&savings, 20 * (KEY_SIZE + packed.size));
	look(20);
	assert_int_equal(savings.most_size, saved_by(20));
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_store_without_packed_rows_has_no_doubt, set_up, tear_down),
		cmocka_unit_test_setup_teardown(inserts_around_a_compaction_do_not_look_like_garbage, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(a_small_store_is_counted_exactly, set_up, tear_down),
		cmocka_unit_test_setup_teardown(
			the_bound_holds_where_the_sample_is_wrong_and_a_compaction_makes_it_exact, set_up,
			tear_down),
	};
	return test_run("savings", tests);
}
