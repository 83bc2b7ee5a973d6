/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds the header of a table (cli/text/rows_table.h), and the columns of key and value.
 *
 * The header is usually the first row with two cells. Published tables also have notes above it, or put it behind a #. Such a header
 * is looked for only if the usual one cannot be what the user means, since everything above a header is skipped. If what would be skipped
 * looks like data (rows_profile.h), the file is refused.
 */
#ifndef KV_CLI_TEXT_ROWS_HEADER_H
#define KV_CLI_TEXT_ROWS_HEADER_H

#include "cli/text/rows_table.h"

#define ROWS_PICK_ADVICE "choose with --key-column and --value-column, or keep all with --row-as-json"

/**
 * Sets the header, the places and the width of TABLE, whose delimiter and quotes are set. It takes nothing from INPUT.
 * KV_INVALID: a column is missing, or it or the header is ambiguous.
 */
enum kv_status rows_header_read(struct rows_table *table, struct rows_input *input, struct error *err);

#endif
