/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Cuts the lines of a table (cli/text/rows_table.h) into cells, in the dialect that the table has so far. Slices are borrowed from
 * the argument.
 */
#ifndef KV_CLI_TEXT_CELLS_H
#define KV_CLI_TEXT_CELLS_H

#include "cli/text/rows_table.h"

/**
 * Reads the next record that has anything in it into table->record. Results as for rows_read. While nobody has said whether the table
 * has quotes, a record is `quoted` if it can be read so, and has only its first line.
 */
enum kv_status cells_read(struct rows_table *table, struct rows_input *input, struct error *err);

/** The same for the next good record of SAMPLE below line AFTER. False if there is none. */
bool cells_next(struct rows_table *table, struct rows_input *sample, uint64_t after);

/** The cell at PLACE, from 1; empty if there is none. */
struct slice cells_at(const struct rows_record *record, size_t place);

/** The last place whose cell is not empty. */
static inline size_t cells_filled(const struct rows_record *record)
{
	return MIN(record->filled, (size_t)ROWS_COLUMNS_MAX);
}

/** True if CELL is WORD, in any case and between any spaces. */
bool cells_is_named(struct slice cell, const char *word);

/** The first place of a cell that is so named, or 0. */
size_t cells_place_of(const struct rows_record *record, const char *name);

struct slice cells_trim(struct slice text);
struct slice cells_without_return(struct slice line);

bool cells_is_comment(struct slice line);
bool cells_contain(struct slice text, uint8_t byte);
size_t cells_count_byte(struct slice text, uint8_t byte);

#endif
