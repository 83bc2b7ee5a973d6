/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <lz4.h>

#include "base/sample_value.h"

enum { BLOCK_SIZE = 8000 };

static void lz4_about_halves_a_block_of_values(void **state)
{
	struct rng rng;
	rng_init(&rng, 1);

	static const size_t sizes[] = {100, 1000, BLOCK_SIZE};
	for (size_t i = 0; i < ARRAY_SIZE(sizes); i++) {
		uint8_t block[BLOCK_SIZE];
		for (size_t at = 0; at < BLOCK_SIZE; at += sizes[i])
			sample_value(&rng, sizes[i], block + at);

		char packed[BLOCK_SIZE];
		int size = LZ4_compress_default((const char *)block, packed, BLOCK_SIZE, BLOCK_SIZE);
		assert_in_range(size, BLOCK_SIZE * 45 / 100, BLOCK_SIZE * 58 / 100);
	}
}

static void short_values_differ_and_keep_to_their_size(void **state)
{
	struct rng rng;
	rng_init(&rng, 1);

	for (size_t size = 4; size < 60; size++) {
		uint8_t first[64] = {0}, second[64] = {0};
		sample_value(&rng, size, first);
		sample_value(&rng, size, second);

		assert_int_equal(strlen((const char *)first), size);
		assert_memory_not_equal(first, second, size);
	}
}

int main(void)
{
	const struct CMUnitTest tests[] = {
		cmocka_unit_test(lz4_about_halves_a_block_of_values),
		cmocka_unit_test(short_values_differ_and_keep_to_their_size),
	};
	return test_run("sample_value", tests);
}
