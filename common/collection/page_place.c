/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/page_place.h"

#include "base/key_place.h"
#include "collection/page_key.h"

enum { COUNTER_DIGITS = PAGE_KEY_DIGITS - 2, COUNTER_BITS = 4 * COUNTER_DIGITS };

uint64_t page_place_tree(uint64_t seed, struct slice owner, uint32_t bits)
{
	uint8_t bytes[PAGE_KEY_SIZE];
	const struct slice anchor = page_key_make(seed, PAGE_ANCHOR, bytes);
	uint64_t tree =
		key_place_steer(anchor, bytes + PAGE_KEY_PREFIX_SIZE, PAGE_KEY_DIGITS, key_hash(owner), bits);
	return MAX(tree, (uint64_t)1);
}

uint64_t page_place_start(uint32_t bits)
{
	KV_ASSERT(bits <= KEY_PLACE_BITS);
	return (uint64_t)bits << COUNTER_BITS | 1;
}

static uint32_t bits_of(uint64_t number)
{
	uint32_t bits = (uint32_t)(number >> COUNTER_BITS);
	return bits <= KEY_PLACE_BITS ? bits : 0;
}

uint64_t page_place_start_of(uint64_t number) { return page_place_start(bits_of(number)); }

uint64_t page_place_next(uint64_t tree, uint64_t from)
{
	uint32_t bits = bits_of(from);
	if (bits == 0)
		return from;

	uint8_t bytes[PAGE_KEY_SIZE];
	uint64_t target = key_hash(page_key_make(tree, PAGE_ANCHOR, bytes));
	const struct slice key = page_key_make(tree, from, bytes);
	uint64_t counter =
		key_place_steer(key, bytes + PAGE_KEY_SIZE - COUNTER_DIGITS, COUNTER_DIGITS, target, bits);

	/* Only a damaged root has a counter that wraps around. */
	uint64_t number = (uint64_t)bits << COUNTER_BITS | counter;
	return MAX(number, from);
}
