/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the first rows below some line of a table look like, as a reason to doubt that this line is a header, or that it is data.
 *
 * Above "bolt,5" and "nut,7", the row "item,count" has a word where the others have numbers, so it looks like a header. "washer,4"
 * looks like data. A look may get a file refused, but never decides what is stored. No call fails or takes anything from the input.
 */
#ifndef KV_CLI_TEXT_ROWS_PROFILE_H
#define KV_CLI_TEXT_ROWS_PROFILE_H

#include "cli/text/rows_table.h"

enum cell_kind {
	CELL_MISSING = 0, /* empty, or like "n/a" */
	CELL_YEAR = 1,
	CELL_NUMBER = 2,
	CELL_LABEL = 4, /* letters, and neither digits nor the punctuation of keys */
	CELL_OTHER = 8,
};

struct rows_profile {
	size_t rows, wide_rows;              /* all, and those with several cells */
	size_t usual_width, most_filled;     /* in cells */
	uint8_t kinds[ROWS_COLUMNS_MAX + 1]; /* that occur in each column, from 1 */
};

enum row_look {
	ROW_LOOK_UNCLEAR,
	ROW_LOOK_HEADER, /* it has words in numeric columns, and no numbers there but years */
	ROW_LOOK_DATA,   /* it has other numbers in them, and no words */
};

enum cell_kind rows_profile_kind(struct slice cell);

/** Profiles the rows below line AFTER. It overwrites table->record. */
struct rows_profile rows_profile_take(struct rows_table *table, const struct rows_input *input, uint64_t after);

enum row_look rows_profile_judge(const struct rows_profile *profile, const struct rows_record *record);

#endif
