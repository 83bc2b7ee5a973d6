/* SPDX-License-Identifier: Apache-2.0 */
#include "base/utf8.h"

size_t utf8_size(struct slice bytes)
{
	KV_ASSERT(bytes.size > 0);
	const uint8_t *at = bytes.data;
	uint8_t first = at[0];
	if (first < 0x80)
		return 1;
	size_t size = first < 0xC2 ? 0 : first < 0xE0 ? 2 : first < 0xF0 ? 3 : first < 0xF5 ? 4 : 0;
	if (size == 0 || bytes.size < size)
		return 0;
	for (size_t i = 1; i < size; i++) {
		if ((at[i] & 0xC0) != 0x80)
			return 0;
	}
	/* Overlong forms, surrogates, and beyond U+10FFFF. */
	bool bad = (first == 0xE0 && at[1] < 0xA0) || (first == 0xED && at[1] > 0x9F) ||
		   (first == 0xF0 && at[1] < 0x90) || (first == 0xF4 && at[1] > 0x8F);
	return bad ? 0 : size;
}

bool utf8_is_valid(struct slice bytes)
{
	for (size_t i = 0; i < bytes.size;) {
		size_t size = utf8_size(slice_of(bytes.data + i, bytes.size - i));
		if (size == 0)
			return false;
		i += size;
	}
	return true;
}
