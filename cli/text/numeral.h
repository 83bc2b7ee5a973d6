/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Whole numbers as spreadsheets and data frames write them: 86400000, 86400000.0, 86,400,000 or 8.64E+07.
 *
 * The value is computed in integers, so it is exact. A point or comma before exactly three digits is a decimal sign in one
 * country and groups thousands in another, so "3.000" is refused. Pure.
 */
#ifndef KV_CLI_NUMERAL_H
#define KV_CLI_NUMERAL_H

#include "base/slice.h"

enum numeral_kind {
	NUMERAL_NONE,      /* not a whole number from 0 to 2^64 - 1 */
	NUMERAL_EXACT,     /* every digit is written */
	NUMERAL_SHORTENED, /* the exponent supplies the last digits, so the writer may have rounded them away */
};

/** Reads all of TEXT. *RET is written unless the result is NUMERAL_NONE. */
MUST_USE enum numeral_kind numeral_read(struct slice text, uint64_t *ret);

#endif
