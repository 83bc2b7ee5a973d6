/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "base/pool.h"

enum { SIZE = 200, COUNT = 10, KEPT = 4 };

static void pieces_do_not_overlap(void **state)
{
	CLEANUP(pool_release) struct pool p = POOL_INIT(SIZE, KEPT);
	uint8_t *pieces[COUNT];
	for (int round = 0; round < 3; round++) {
		for (int i = 0; i < COUNT; i++) {
			pieces[i] = pool_take(&p);
			assert_int_equal((uintptr_t)pieces[i] % _Alignof(max_align_t), 0);
			memset(pieces[i], i, SIZE);
		}
		for (int i = 0; i < COUNT; i++) {
			for (int j = 0; j < SIZE; j++)
				assert_int_equal(pieces[i][j], i);
			pool_give(&p, pieces[i]);
		}
	}
}

static void no_more_is_kept_than_was_said(void **state)
{
	CLEANUP(pool_release) struct pool p = POOL_INIT(SIZE, KEPT);
	void *pieces[COUNT];
	for (int i = 0; i < COUNT; i++)
		pieces[i] = pool_take(&p);
	for (int i = 0; i < COUNT; i++) {
		pool_give(&p, pieces[i]);
		assert_true(p.spares <= KEPT);
	}
	uint32_t kept = p.spares;
	for (uint32_t i = 0; i < kept; i++)
		pieces[i] = pool_take(&p);
	assert_int_equal(p.spares, 0);
	for (uint32_t i = 0; i < kept; i++)
		pool_give(&p, pieces[i]);
	pool_give(&p, NULL);
	assert_int_equal(p.spares, kept);
}

static void the_newest_is_used_again_first(void **state)
{
	CLEANUP(pool_release) struct pool p = POOL_INIT(SIZE, KEPT);
	void *first = pool_take(&p), *second = pool_take(&p);
	pool_give(&p, first);
	pool_give(&p, second);
	bool kept = p.spares == 2; /* not while the address sanitizer watches */
	void *next = pool_take(&p), *last = pool_take(&p);
	assert_true(!kept || (next == second && last == first));
	pool_give(&p, last);
	pool_give(&p, next);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(pieces_do_not_overlap),
		cmocka_unit_test(no_more_is_kept_than_was_said),
		cmocka_unit_test(the_newest_is_used_again_first),
	};
	return test_run("pool", tests);
}
