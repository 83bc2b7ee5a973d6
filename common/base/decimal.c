/* SPDX-License-Identifier: Apache-2.0 */
#include "base/decimal.h"

#include <ctype.h>
#include <errno.h>
#include <math.h>

bool decimal_parse(struct slice text, int64_t *ret)
{
	bool negative = text.size > 0 && text.data[0] == '-';
	size_t at = negative ? 1 : 0;
	if (at == text.size || (text.data[at] == '0' && text.size > 1))
		return false;
	int64_t sum = 0;
	for (; at < text.size; at++) {
		if (text.data[at] < '0' || text.data[at] > '9')
			return false;
		int64_t digit = text.data[at] - '0';
		if (__builtin_mul_overflow(sum, 10, &sum) ||
		    __builtin_add_overflow(sum, negative ? -digit : digit, &sum))
			return false;
	}
	*ret = sum;
	return true;
}

bool decimal_parse_float(struct slice text, long double *ret)
{
	char copy[DECIMAL_FLOAT_SIZE], *end;
	if (text.size == 0 || text.size >= sizeof copy || isspace(text.data[0]))
		return false;
	memcpy(copy, text.data, text.size);
	copy[text.size] = '\0';
	errno = 0;
	long double value = strtold(copy, &end);
	bool out_of_range = errno == ERANGE && (isinf(value) || fpclassify(value) == FP_ZERO);
	if (end != copy + text.size || out_of_range || isnan(value))
		return false;
	*ret = value;
	return true;
}

struct slice decimal_format_float(long double value, char text[DECIMAL_FLOAT_SIZE])
{
	KV_ASSERT(isfinite(value));
	int size = snprintf(text, DECIMAL_FLOAT_SIZE, "%.17Lf", value);
	KV_ASSERT(size > 0 && (uint32_t)size < DECIMAL_FLOAT_SIZE);
	while (text[size - 1] == '0')
		size--;
	size -= text[size - 1] == '.';
	bool negative_zero = size == 2 && text[0] == '-' && text[1] == '0';
	return negative_zero ? slice_of(text + 1, 1) : slice_of(text, (size_t)size);
}

static bool read_double(struct slice text, double *ret, bool *ret_out_of_range)
{
	char copy[DECIMAL_FLOAT_SIZE], *end;
	if (text.size >= sizeof copy)
		return false;
	if (text.size > 0)
		memcpy(copy, text.data, text.size);
	copy[text.size] = '\0';
	errno = 0;
	*ret = strtod(copy, &end);
	*ret_out_of_range = errno == ERANGE && (isinf(*ret) || fpclassify(*ret) == FP_ZERO);
	return end == copy + text.size && !isnan(*ret);
}

bool decimal_parse_double(struct slice text, double *ret)
{
	bool out_of_range;
	return text.size > 0 && !isspace(text.data[0]) && read_double(text, ret, &out_of_range) && !out_of_range;
}

bool decimal_parse_bound(struct slice text, double *ret)
{
	bool out_of_range;
	return read_double(text, ret, &out_of_range);
}

struct slice decimal_format_double(double value, char text[DECIMAL_DOUBLE_SIZE])
{
	KV_ASSERT(!isnan(value));
	int size = snprintf(text, DECIMAL_DOUBLE_SIZE, "%.17g", value);
	KV_ASSERT(size > 0 && (uint32_t)size < DECIMAL_DOUBLE_SIZE);
	return slice_of(text, (size_t)size);
}
