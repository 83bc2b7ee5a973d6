/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include "base/hash.h"
#include "storage/cache_admission.h"

enum { BLOCKS = 16384, READS = 1000, LEAVES = 64 * 1024 };

static struct cache_admission admission;

/** Reads COUNT keys from FIRST on, which are spread over so many leaves. Returns how many were admitted. */
static unsigned read_keys(uint32_t first, uint32_t count, uint32_t leaves)
{
	unsigned admitted = 0;
	for (uint32_t i = first; i < first + count; i++) {
		const uint32_t key[] = {(uint32_t)(hash_u64(i) % leaves), 0, i};
		admitted += cache_admission_admits(&admission, slice_of(key, sizeof key));
	}
	return admitted;
}

/** Fills the cache. */
static int set_up(void **state)
{
	cache_admission_init(&admission, BLOCKS);
	assert_int_equal(read_keys(0, BLOCKS, LEAVES), BLOCKS);
	return 0;
}

static int tear_down(void **state)
{
	cache_admission_release(&admission);
	return 0;
}

static void few_random_reads_are_admitted(void **state)
{
	assert_in_range(read_keys(BLOCKS, 100 * READS, LEAVES), 11 * READS, 14 * READS);
}

static void reads_under_a_few_hash_tags_are_admitted(void **state)
{
	assert_in_range(read_keys(BLOCKS, READS, 4), READS - 4, READS);
}

static void scattered_keys_are_admitted_at_their_second_read(void **state)
{
	assert_in_range(read_keys(BLOCKS, READS, LEAVES), 0, READS / 5);
	assert_in_range(read_keys(BLOCKS, READS, LEAVES), READS * 95 / 100, READS);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test_setup_teardown(few_random_reads_are_admitted, set_up, tear_down),
		cmocka_unit_test_setup_teardown(reads_under_a_few_hash_tags_are_admitted, set_up, tear_down),
		cmocka_unit_test_setup_teardown(scattered_keys_are_admitted_at_their_second_read, set_up,
						tear_down),
	};
	return test_run("cache_admission", tests);
}
