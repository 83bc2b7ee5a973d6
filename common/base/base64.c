/* SPDX-License-Identifier: Apache-2.0 */
#include "base/base64.h"

static const char base64_digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

void base64_encode(struct buf *out, struct slice bytes)
{
	for (size_t i = 0; i < bytes.size; i += 3) {
		size_t left = MIN(bytes.size - i, (size_t)3);
		uint32_t group = (uint32_t)bytes.data[i] << 16;
		if (left > 1)
			group |= (uint32_t)bytes.data[i + 1] << 8;
		if (left > 2)
			group |= bytes.data[i + 2];
		uint8_t *at = buf_extend(out, 4);
		at[0] = (uint8_t)base64_digits[group >> 18];
		at[1] = (uint8_t)base64_digits[group >> 12 & 63];
		at[2] = left > 1 ? (uint8_t)base64_digits[group >> 6 & 63] : '=';
		at[3] = left > 2 ? (uint8_t)base64_digits[group & 63] : '=';
	}
}

/** Value of a digit, or 64. */
static uint32_t base64_value(uint8_t digit)
{
	const char *at = digit ? strchr(base64_digits, digit) : NULL;
	return at ? (uint32_t)(at - base64_digits) : 64;
}

/** One group of four digits. LAST: padding is allowed. */
static bool base64_group(const uint8_t *digits, bool last, struct buf *out)
{
	size_t bytes = 3;
	if (last && digits[3] == '=')
		bytes = digits[2] == '=' ? 1 : 2;
	uint32_t group = 0;
	for (size_t i = 0; i < 4; i++) {
		uint32_t value = i <= bytes ? base64_value(digits[i]) : 0;
		if (value > 63)
			return false;
		group = group << 6 | value;
	}
	uint32_t unused = bytes == 1 ? 0xFFFF : bytes == 2 ? 0xFF : 0;
	if (group & unused)
		return false;
	for (size_t i = 0; i < bytes; i++)
		buf_append_u8(out, (uint8_t)(group >> (16 - 8 * i)));
	return true;
}

bool base64_decode(struct buf *out, struct slice text)
{
	size_t before = out->size;
	bool good = text.size % 4 == 0;
	for (size_t i = 0; good && i < text.size; i += 4)
		good = base64_group(text.data + i, i + 4 == text.size, out);
	if (!good)
		out->size = before;
	return good;
}
