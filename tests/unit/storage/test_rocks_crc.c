/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/test.h"

#include <sys/mman.h>
#include <unistd.h>

#include "base/rng.h"
#include "storage/rocks_crc.h"

static uint32_t crc_by_bits(uint32_t crc, const char *data, size_t size)
{
	crc = ~crc;
	for (size_t i = 0; i < size; i++) {
		crc ^= (uint8_t)data[i];
		for (int bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ (0x82F63B78u & -(crc & 1));
	}
	return ~crc;
}

static void the_check_value_is_that_of_crc32c(void **state)
{
	assert_int_equal(rocks_crc_extend(0, "123456789", 9), 0xE3069283);
	assert_int_equal(rocks_crc_extend(rocks_crc_extend(0, "1234", 4), "56789", 5), 0xE3069283);
	assert_int_equal(rocks_crc_extend(7, NULL, 0), 7);
}

/** Sanitizers do not see what assembly code reads, so the bytes touch a page that cannot be read. */
static void every_size_agrees_and_reads_only_its_bytes(void **state)
{
	size_t page = (size_t)sysconf(_SC_PAGESIZE);
	char *pages = mmap(NULL, 3 * page, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0), *bytes = pages + page;
	assert_true(pages != MAP_FAILED);
	assert_int_equal(mprotect(bytes, page, PROT_READ | PROT_WRITE), 0);
	struct rng rng;
	rng_init(&rng, 1);
	for (size_t i = 0; i < page; i++)
		bytes[i] = (char)rng_below(&rng, 256);
	for (size_t size = 0; size <= MIN(page, (size_t)4096); size++) {
		uint32_t crc = (uint32_t)rng_below(&rng, UINT32_MAX);
		const char *last = bytes + page - size;
		assert_int_equal(rocks_crc_extend(crc, bytes, size), crc_by_bits(crc, bytes, size));
		assert_int_equal(rocks_crc_extend(crc, last, size), crc_by_bits(crc, last, size));
	}
	munmap(pages, 3 * page);
}

int main(void)
{
	static const struct CMUnitTest tests[] = {
		cmocka_unit_test(the_check_value_is_that_of_crc32c),
		cmocka_unit_test(every_size_agrees_and_reads_only_its_bytes),
	};
	return test_run("rocks_crc", tests);
}
