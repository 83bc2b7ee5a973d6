/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The values that benchmarks write. A store compresses whole blocks, so one value under many keys would take almost no space.
 * Each of these is new, and looks like a piece of JSON with recurring names and random strings. LZ4 about halves a block of them.
 *
 * bench/sample_value.py makes the same kind. Any thread that owns the generator.
 */
#ifndef KV_BASE_SAMPLE_VALUE_H
#define KV_BASE_SAMPLE_VALUE_H

#include "base/rng.h"

enum {
	SAMPLE_RANDOM_SIZE = 10, /* the digits of six bits that one random number gives */
	SAMPLE_NAME_SIZE = 17,   /* with its punctuation */
};

/** Fills the SIZE bytes at RET. They begin with a random string, so that short values differ too. */
static inline void sample_value(struct rng *rng, size_t size, uint8_t *ret)
{
	static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
	static const char names[][SAMPLE_NAME_SIZE + 1] = {
		"\",\"customer_id\":\"",
		"\",\"session_key\":\"",
		"\",\"item_number\":\"",
		"\",\"description\":\"",
	};

	uint8_t field[SAMPLE_RANDOM_SIZE + SAMPLE_NAME_SIZE];
	for (size_t at = 0, index = 0; at < size; at += sizeof field, index++) {
		uint64_t bits = rng_next(rng);
		for (size_t i = 0; i < SAMPLE_RANDOM_SIZE; i++, bits /= 64)
			field[i] = (uint8_t)digits[bits % 64];

		memcpy(field + SAMPLE_RANDOM_SIZE, names[index % ARRAY_SIZE(names)], SAMPLE_NAME_SIZE);
		memcpy(ret + at, field, MIN(sizeof field, size - at));
	}
}

#endif
