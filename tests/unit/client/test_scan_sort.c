/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "base/bytes.h"
#include "client/api/scan_sort.h"

enum { KEYS = 1009, STRIDE = 389 }; /* coprime, so the stride visits every key once */

/** Offers the keys that were not returned yet, in a scrambled order. Each is its own value. */
static void pass(struct scan_sort *sort, uint32_t returned)
{
	for (uint32_t i = 0; i < KEYS; i++) {
		uint32_t rank = i * STRIDE % KEYS;
		uint8_t key[4];
		store_be32(key, sort->reverse ? KEYS - rank : rank);
		const struct scan_item item = {.key = slice_of(key, sizeof key),
					       .value = slice_of(key, sizeof key)};
		if (rank >= returned)
			scan_sort_add(sort, &item);
	}
	scan_sort_finish(sort);
}

static uint32_t count_passes(size_t budget, bool reverse)
{
	struct scan_sort sort = {.budget = budget, .reverse = reverse};
	uint32_t returned = 0, passes = 0;
	for (bool more = true; more; passes++) {
		pass(&sort, returned);
		assert_true(sort.count <= 1 || sort.count * sizeof *sort.items <= budget);
		for (uint32_t i = 0; i < sort.count; i++, returned++) {
			assert_int_equal(load_be32(sort.items[i].key.data), reverse ? KEYS - returned : returned);
			assert_true(slice_equal(sort.items[i].key, sort.items[i].value));
		}
		more = sort.last.size > 0;
		assert_true(!more || slice_equal(sort.last, sort.items[sort.count - 1].key));
		scan_sort_clear(&sort);
	}
	assert_int_equal(returned, KEYS);
	return passes;
}

static void what_fits_the_budget_takes_one_pass(void **state)
{
	assert_int_equal(count_passes(SCAN_SORT_BUDGET, /* reverse= */ false), 1);
	assert_int_equal(count_passes(SCAN_SORT_BUDGET, /* reverse= */ true), 1);
}

static void several_passes_return_every_key_once_and_in_order(void **state)
{
	const size_t budget = 100 * sizeof(struct scan_item);
	assert_in_range(count_passes(budget, /* reverse= */ false), 10, 25);
	assert_in_range(count_passes(budget, /* reverse= */ true), 10, 25);
}

static void an_item_above_the_budget_is_still_returned(void **state)
{
	assert_true(count_passes(1, /* reverse= */ false) >= KEYS);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(what_fits_the_budget_takes_one_pass),
		cmocka_unit_test(several_passes_return_every_key_once_and_in_order),
		cmocka_unit_test(an_item_above_the_budget_is_still_returned),
	};
	return test_run("scan_sort", tests);
}
