/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the first rows below some line of a table look like, as evidence of whether that line is a header or data.
 *
 * Above "bolt,5" and "nut,7", the row "item,count" has a word where the others have numbers, so it looks like a header. "washer,4"
 * looks like data. A table without a column of numbers gives no such evidence. No call fails, and none takes anything from the input.
 */
#ifndef KV_CLI_TEXT_ROWS_PROFILE_H
#define KV_CLI_TEXT_ROWS_PROFILE_H

#include "cli/text/rows_table.h"

struct rows_profile {
	size_t rows;
	size_t wider;                      /* than the width that was asked for */
	bool is_numeric[ROWS_COLUMNS_MAX]; /* by column, from 0: it has numbers and no words */
};

enum row_look {
	ROW_LOOK_UNCLEAR,
	ROW_LOOK_HEADER, /* it has words in numeric columns, and no numbers there but years */
	ROW_LOOK_DATA,   /* it has other numbers in them, and no words */
};

/** Profiles the rows below line AFTER, in the dialect of TABLE. WIDTH is in filled cells. */
struct rows_profile rows_profile_take(const struct rows_table *table, const struct rows_input *input,
				      uint64_t after, size_t width);

enum row_look rows_profile_judge(const struct rows_profile *profile, const struct rows_record *record);

/** How many rows above line BEFORE look like data. */
size_t rows_profile_count_data(const struct rows_profile *profile, const struct rows_table *table,
			       const struct rows_input *input, uint64_t before);

/** What lies above a line, without comments. */
struct rows_above {
	size_t rows;
	size_t wide_rows;   /* those with several cells */
	bool has_wide_pair; /* two of them have no empty line between them */
};

struct rows_above rows_profile_above(const struct rows_table *table, const struct rows_input *input,
				     uint64_t before);

#endif
