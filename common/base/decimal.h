/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Numbers as decimal text, read and written as Valkey does, so that counters behave alike in both.
 *
 * The functions are pure as long as the program keeps the C locale and the default rounding mode. Floats are the
 * platform's long double, so the last digits of a sum can differ between architectures.
 */
#ifndef KV_BASE_DECIMAL_H
#define KV_BASE_DECIMAL_H

#include "base/slice.h"

/** The text of a float is shorter than this. The largest long double has 4,933 digits. */
#define DECIMAL_FLOAT_SIZE 5120u

/** Reads an integer in its canonical form: no plus sign, spaces, leading zeros or "-0". False for anything else. */
MUST_USE bool decimal_parse(struct slice text, int64_t *ret);

/** Reads what strtold reads, infinity included. False for leading spaces, trailing bytes, NaN, overflow and underflow to 0. */
MUST_USE bool decimal_parse_float(struct slice text, long double *ret);

/** Writes the finite VALUE into TEXT, with at most 17 decimal places and without exponent or trailing zeros. */
struct slice decimal_format_float(long double value, char text[DECIMAL_FLOAT_SIZE]);

/** The same as decimal_parse_float for what strtod reads. */
MUST_USE bool decimal_parse_double(struct slice text, double *ret);

/** As decimal_parse_double, but with leading spaces, overflow and underflow, and an empty text is 0: the end of a range. */
MUST_USE bool decimal_parse_bound(struct slice text, double *ret);

#define DECIMAL_DOUBLE_SIZE 32u

/** Writes VALUE, which is not NaN, into TEXT with the fewest digits that read back as VALUE, or as "inf" or "-inf". */
struct slice decimal_format_double(double value, char text[DECIMAL_DOUBLE_SIZE]);

#endif
