/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "base/sample_value.h"
#include "storage/packed_row.h"

enum { HEAD_SIZE = 48, VALUE_SIZE = PACKED_ROW_VALUE_MIN };

static struct rng rng;
static struct buf record, row, out;

static int set_up(void **state)
{
	rng_init(&rng, 1);
	sample_value(&rng, HEAD_SIZE + VALUE_SIZE, buf_extend(&record, HEAD_SIZE + VALUE_SIZE));
	assert_true(packed_row_pack(buf_slice(&record), VALUE_SIZE, &row));
	return 0;
}

static int tear_down(void **state)
{
	buf_release(&record);
	buf_release(&row);
	buf_release(&out);
	return 0;
}

static void assert_stays_as_it_is(struct slice stored)
{
	struct slice head;
	assert_false(packed_row_head(stored, &head));
	buf_clear(&out);
	packed_row_append_record(stored, &out);
	assert_true(slice_equal(buf_slice(&out), stored));
}

static void a_packed_row_gives_its_head_its_size_and_its_record(void **state)
{
	struct slice head;
	assert_true(row.size < record.size / 2);
	assert_int_equal(packed_row_full_size(buf_slice(&row)), record.size);
	assert_true(packed_row_head(buf_slice(&row), &head));
	assert_true(slice_equal(head, slice_of(record.data, HEAD_SIZE)));

	packed_row_unpack(&row);
	assert_true(slice_equal(buf_slice(&row), buf_slice(&record)));
}

static void other_rows_stay_as_they_are(void **state) { assert_stays_as_it_is(buf_slice(&record)); }

static void damage_anywhere_is_noticed_before_memory_is_taken(void **state)
{
	for (size_t i = 0; i < row.size; i++) {
		assert_stays_as_it_is(slice_of(row.data, i));
		row.data[i] ^= 0x40;
		assert_stays_as_it_is(buf_slice(&row));
		row.data[i] ^= 0x40;
	}
	assert_true(out.capacity <= 2 * row.size);
}

static void small_and_random_values_are_not_packed(void **state)
{
	assert_true(packed_row_is_promising(slice_of(record.data, VALUE_SIZE)));
	assert_false(packed_row_is_promising(slice_of(record.data, VALUE_SIZE - 1)));

	for (size_t i = 0; i < record.size; i++)
		record.data[i] = (uint8_t)rng_next(&rng);
	assert_false(packed_row_is_promising(buf_slice(&record)));
	assert_false(packed_row_pack(buf_slice(&record), VALUE_SIZE, &out));
	assert_int_equal(out.size, 0);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(a_packed_row_gives_its_head_its_size_and_its_record, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(other_rows_stay_as_they_are, set_up, tear_down),
		cmocka_unit_test_setup_teardown(damage_anywhere_is_noticed_before_memory_is_taken, set_up,
						tear_down),
		cmocka_unit_test_setup_teardown(small_and_random_values_are_not_packed, set_up, tear_down),
	};
	return test_run("packed_row", tests);
}
