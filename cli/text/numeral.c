/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/text/numeral.h"

enum { GROUP_DIGITS = 3, EXPONENT_MAX = 99 };

/** A number while it is read: its value is `digits` times 10 to the power of `exponent`. */
struct numeral_reader {
	struct slice rest;
	uint64_t digits;
	int64_t exponent;
	bool overflowed;
};

/** Takes WORD if the text continues with it. */
static bool take(struct numeral_reader *r, const char *word)
{
	size_t size = strlen(word);
	if (r->rest.size < size || memcmp(r->rest.data, word, size) != 0)
		return false;
	r->rest = slice_of(r->rest.data + size, r->rest.size - size);
	return true;
}

static void append_digit(struct numeral_reader *r, unsigned digit)
{
	r->overflowed |= __builtin_mul_overflow(r->digits, 10u, &r->digits);
	r->overflowed |= __builtin_add_overflow(r->digits, digit, &r->digits);
}

/** Takes a run of digits and returns its length. */
static size_t take_digits(struct numeral_reader *r)
{
	size_t count = 0;
	for (; r->rest.size > 0 && r->rest.data[0] >= '0' && r->rest.data[0] <= '9'; count++) {
		append_digit(r, (unsigned)(r->rest.data[0] - '0'));
		r->rest = slice_of(r->rest.data + 1, r->rest.size - 1);
	}
	return count;
}

/** Takes the groups of three digits that follow the first group, if they cannot be a fraction. */
static void take_groups(struct numeral_reader *r)
{
	/* After the ASCII ones come the apostrophe and the two no-break spaces of Unicode. */
	static const char *const separators[] = {",",        ".",           " ", "'", "_", "\xE2\x80\x99",
						 "\xC2\xA0", "\xE2\x80\xAF"};
	for (size_t i = 0; i < ARRAY_SIZE(separators); i++) {
		struct numeral_reader taken = *r, next = *r;
		size_t groups = 0;
		for (; take(&next, separators[i]) && take_digits(&next) == GROUP_DIGITS; groups++)
			taken = next;
		if (groups > (strchr(",.", separators[i][0]) ? 1 : 0)) {
			*r = taken;
			return;
		}
	}
}

/** Takes the digits after the decimal sign and returns their number. Zeros at the end are left out of the value. */
static size_t take_fraction(struct numeral_reader *r)
{
	struct numeral_reader end = *r;
	size_t count = take_digits(&end), significant = count;
	while (significant > 0 && r->rest.data[significant - 1] == '0')
		significant--;
	r->rest.size = significant;
	r->exponent = -(int64_t)take_digits(r);
	r->rest = end.rest;
	return count;
}

static bool take_exponent(struct numeral_reader *r)
{
	bool negative = !take(r, "+") && take(r, "-");
	struct numeral_reader power = {.rest = r->rest};
	if (take_digits(&power) == 0 || power.overflowed || power.digits > EXPONENT_MAX)
		return false;
	r->rest = power.rest;
	r->exponent += negative ? -(int64_t)power.digits : (int64_t)power.digits;
	return true;
}

enum numeral_kind numeral_read(struct slice text, uint64_t *ret)
{
	struct numeral_reader r = {.rest = text};
	(void)take(&r, "+");
	size_t first = take_digits(&r);
	if (first == 0)
		return NUMERAL_NONE;
	if (first <= GROUP_DIGITS && r.digits > 0)
		take_groups(&r);
	bool has_fraction = take(&r, ".") || take(&r, ",");
	size_t decimals = has_fraction ? take_fraction(&r) : 0;
	bool has_exponent = take(&r, "e") || take(&r, "E");
	bool ambiguous = !has_exponent && decimals == GROUP_DIGITS && first <= GROUP_DIGITS;
	int64_t zeros = (int64_t)decimals + r.exponent; /* at the end of the fraction */
	if (ambiguous || (has_fraction && decimals == 0) || (has_exponent && !take_exponent(&r)))
		return NUMERAL_NONE;
	enum numeral_kind kind = r.exponent > zeros && r.digits > 0 ? NUMERAL_SHORTENED : NUMERAL_EXACT;
	for (; r.exponent > 0; r.exponent--)
		append_digit(&r, 0);
	for (; r.exponent < 0 && r.digits % 10 == 0; r.exponent++)
		r.digits /= 10;
	if (r.rest.size > 0 || r.exponent != 0 || r.overflowed)
		return NUMERAL_NONE;
	*ret = r.digits;
	return kind;
}
