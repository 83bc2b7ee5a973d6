/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "base/rng.h"
#include "proto/key_range.h"

enum { LONGEST = 3, ROUNDS = 20000 };

/** A short string of the bytes at which bounds go wrong. */
static struct slice any_key(struct rng *rng, uint8_t room[LONGEST], size_t shortest)
{
	static const uint8_t alphabet[] = {0, 1, 0xFE, 0xFF};
	size_t size = shortest + rng_below(rng, LONGEST + 1 - shortest);
	for (size_t i = 0; i < size; i++)
		room[i] = alphabet[rng_below(rng, sizeof alphabet)];
	return slice_of(room, size);
}

static bool is_asked_for(const struct msg_request *r, struct slice key)
{
	int from_cursor = slice_compare(key, r->cursor);
	return key.size >= r->prefix.size && slice_equal(slice_of(key.data, r->prefix.size), r->prefix) &&
	       slice_compare(key, r->range.from) >= 0 &&
	       (r->range.to.size == 0 || slice_compare(key, r->range.to) < 0) &&
	       (r->cursor.size == 0 || (r->range.reverse ? from_cursor < 0 : from_cursor > 0));
}

static void the_interval_holds_exactly_the_keys_that_meet_every_bound(void **state)
{
	struct rng rng;
	rng_init(&rng, 1);
	unsigned inside = 0;
	for (unsigned i = 0; i < ROUNDS; i++) {
		uint8_t room[5][LONGEST];
		struct msg_request r = {.range.reverse = i % 2};
		r.prefix = any_key(&rng, room[0], 0);
		r.range.from = any_key(&rng, room[1], 0);
		r.range.to = any_key(&rng, room[2], 0);
		r.cursor = any_key(&rng, room[3], 0);
		struct slice key = any_key(&rng, room[4], 1);
		struct key_range range = key_range_of(&r);
		bool has = key_range_has(&range, key);
		assert_int_equal(has, is_asked_for(&r, key));
		assert_false(has && key_range_is_empty(&range));
		inside += has;
		key_range_release(&range);
	}
	assert_true(inside > ROUNDS / 100);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_interval_holds_exactly_the_keys_that_meet_every_bound),
	};
	return test_run("key_range", tests);
}
