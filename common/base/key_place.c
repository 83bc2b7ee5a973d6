/* SPDX-License-Identifier: Apache-2.0 */
#include "base/key_place.h"

static void count_up(uint8_t *digits, uint32_t count)
{
	while (count > 0 && digits[count - 1] == 'f')
		digits[--count] = '0';
	if (count > 0)
		digits[count - 1] = digits[count - 1] == '9' ? 'a' : (uint8_t)(digits[count - 1] + 1);
}

static uint64_t value_of(const uint8_t *digits, uint32_t count)
{
	uint64_t value = 0;
	for (uint32_t i = 0; i < count; i++)
		value = value << 4 | (uint64_t)(digits[i] <= '9' ? digits[i] - '0' : digits[i] - 'a' + 10);
	return value;
}

uint64_t key_place_steer(struct slice key, uint8_t *digits, uint32_t count, uint64_t target, uint32_t bits)
{
	KV_ASSERT(bits >= 1 && bits <= KEY_PLACE_BITS_MAX);
	KV_ASSERT(count >= KEY_PLACE_DIGITS_MIN && count <= 2 * sizeof(uint64_t));
	KV_ASSERT(digits >= key.data && digits + count <= key.data + key.size);

	const struct slice hashed = key_hashed_part(key);
	bool digits_matter = digits >= hashed.data && digits < hashed.data + hashed.size;
	while (digits_matter && !key_place_agrees(hash64(hashed), target, bits))
		count_up(digits, count);
	return value_of(digits, count);
}
