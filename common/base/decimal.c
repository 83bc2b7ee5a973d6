/* SPDX-License-Identifier: Apache-2.0 */
#include "base/decimal.h"

#include <ctype.h>
#include <errno.h>
#include <float.h>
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

/** The number is DIGITS times ten to the power of SCALE. The last digit is not 0. */
struct short_decimal {
	char digits[DECIMAL_DOUBLE_SIZE];
	int count, scale;
};

/** Any decimal of DBL_DIG digits survives the trip through a normal double, so shorter ones need no trials of their own. */
static struct short_decimal shorten(double magnitude)
{
	char text[DECIMAL_DOUBLE_SIZE];
	int count = isnormal(magnitude) ? DBL_DIG : 1;
	for (;; count++) {
		snprintf(text, sizeof text, "%#.*e", count - 1, magnitude);
		if (count == DBL_DECIMAL_DIG || !islessgreater(strtod(text, NULL), magnitude))
			break;
	}

	struct short_decimal d = {.digits = {text[0]}, .count = count};
	memcpy(d.digits + 1, text + 2, (size_t)count - 1);
	while (d.digits[d.count - 1] == '0')
		d.digits[--d.count] = '\0';
	d.scale = (int)strtol(strchr(text, 'e') + 1, NULL, 10) - (d.count - 1);
	return d;
}

/** Chooses between the plain form and an exponent as Valkey does. */
static int format_decimal(const struct short_decimal *d, char *text, size_t size)
{
	enum { ZEROS_MAX = 7, PLACES_MAX = 6, SMALL_EXPONENT_MAX = 3 };
	static const char zeros[] = "0000000";
	int whole = d->count + d->scale, exponent = whole - 1;
	bool has_point = d->scale < 0 && (-d->scale <= PLACES_MAX || abs(exponent) <= SMALL_EXPONENT_MAX);

	if (d->scale >= 0 && d->scale <= ZEROS_MAX)
		return snprintf(text, size, "%s%.*s", d->digits, d->scale, zeros);
	if (has_point && whole > 0)
		return snprintf(text, size, "%.*s.%s", whole, d->digits, d->digits + whole);
	if (has_point)
		return snprintf(text, size, "0.%.*s%s", -whole, zeros, d->digits);
	return snprintf(text, size, "%c%s%se%+d", d->digits[0], d->count > 1 ? "." : "", d->digits + 1, exponent);
}

struct slice decimal_format_double(double value, char text[DECIMAL_DOUBLE_SIZE])
{
	constexpr double INTEGER_MAX = 0x1p62; /* beyond it, Valkey prints only the digits that matter */
	KV_ASSERT(!isnan(value));
	double magnitude = fabs(value);
	size_t size = 0;
	if (signbit(value))
		text[size++] = '-';

	size_t room = DECIMAL_DOUBLE_SIZE - size;
	if (isinf(value)) {
		size += (size_t)snprintf(text + size, room, "inf");
	} else if (magnitude <= INTEGER_MAX && !islessgreater((double)(int64_t)magnitude, magnitude)) {
		size += (size_t)snprintf(text + size, room, "%lld", (long long)magnitude);
	} else {
		const struct short_decimal d = shorten(magnitude);
		size += (size_t)format_decimal(&d, text + size, room);
	}
	KV_ASSERT(size < DECIMAL_DOUBLE_SIZE);
	return slice_of(text, size);
}
