/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Cuts the lines of a table (cli/text/rows_table.h) into cells, in the dialect that the table has so far. Slices are borrowed from
 * the argument.
 */
#ifndef KV_CLI_TEXT_CELLS_H
#define KV_CLI_TEXT_CELLS_H

#include "cli/text/rows_table.h"

#define CELLS_ESCAPES_ADVICE "--escapes yes reads \\\" as a quote, as Cassandra writes it"

/** Reads the next record that has anything in it into table->record. Results as for rows_read. */
enum kv_status cells_read(struct rows_table *table, struct rows_input *input, struct error *err);

/** The cell at PLACE, from 1; empty if there is none. */
struct slice cells_at(const struct rows_record *record, size_t place);

/** True if CELL is WORD, in any case and between any spaces. */
bool cells_is_named(struct slice cell, const char *word);

/** The first place of a cell that is so named, or 0. */
size_t cells_place_of(const struct rows_record *record, const char *name);

struct slice cells_trim(struct slice text);
struct slice cells_without_return(struct slice line);

/** The position of the first quote in TEXT that a backslash escapes; the size of TEXT if there is none. */
size_t cells_find_escaped_quote(struct slice text);

bool cells_is_comment(struct slice line);
bool cells_contain(struct slice text, uint8_t byte);
size_t cells_count_byte(struct slice text, uint8_t byte);

#endif
