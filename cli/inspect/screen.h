/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The full-screen view of `kvctl top`: a heading and tables that fit the terminal, and the key that quits.
 *
 * The first table gets all the lines it needs. The others share the remaining lines round-robin, and a footer counts
 * the hidden rows. When standard output is not a terminal, everything is printed. All arguments are borrowed. Write
 * errors show in output_flush.
 */
#ifndef KV_CLI_INSPECT_SCREEN_H
#define KV_CLI_INSPECT_SCREEN_H

#include "cli/ctl/output.h"

struct screen_table {
	const json_t *rows; /* an array; an empty table is left out */
	const struct output_column *columns;
	size_t column_count;
};

/** On a terminal, replaces what is on the screen and leaves the cursor in the footer. */
void screen_draw(const char *heading, const struct screen_table *tables, size_t count);

/** Waits for WAIT_MS. Returns false as soon as the user presses q or Ctrl-C. The terminal's modes are restored. */
bool screen_wait(unsigned wait_ms);

#endif
