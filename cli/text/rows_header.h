/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds the header of a table (cli/text/rows_table.h), and the columns of key and value.
 *
 * The header is the first row with the names that the user has chosen, or else with "key" and "value". If the user only says that there
 * is one, it is the first row with two cells. A table is refused if rows above its header may be data, or if a row of data may be a header.
 */
#ifndef KV_CLI_TEXT_ROWS_HEADER_H
#define KV_CLI_TEXT_ROWS_HEADER_H

#include "cli/text/rows_table.h"

#define ROWS_PICK_ADVICE "choose with --key-column and --value-column, or keep all with --row-as-json"

/**
 * Sets the header, the places and the width of TABLE, whose delimiter and quotes are set. It takes nothing from INPUT.
 * Errors as for rows_table_init.
 */
enum kv_status rows_header_read(struct rows_table *table, struct rows_input *input, struct error *err);

#endif
