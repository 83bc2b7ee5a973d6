/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Results on standard output. A command tells each row once, as a JSON object, and a list of columns; from these come the
 * table, the JSON document, the JSON lines and the raw text (columns, tab-separated, escaped as in TSV).
 *
 * A list of any length takes little memory. Rows are written as they come, except that a table needs its rows to choose the widths of its
 * columns. So a long table is written in parts, each with widths of its own.
 */
#ifndef KV_CLI_OUTPUT_H
#define KV_CLI_OUTPUT_H

#include <jansson.h>

#include "base/buf.h"
#include "cli/ctl/args.h"

enum {
	COLUMN_RIGHT = 1, /* aligned right: numbers */
	COLUMN_RAW = 2,   /* part of the raw text */
};

struct output_column {
	const char *title;
	const char *field; /* of the row; absent or null shows as "-" */
	unsigned style;    /* set of COLUMN_x */
};

struct libscols_table;

struct output {
	enum output_format format;
	const struct output_column *columns; /* borrowed */
	size_t column_count;
	bool no_wrap; /* may be set after output_begin: on a terminal, columns that do not fit are left out */

	/* Private. */
	struct libscols_table *part; /* the rows of a table that are not written yet */
	size_t part_size;            /* the bytes of their cells */
	bool has_begun;              /* the header or the opening bracket is written */
};

/** Rows of a list: table with a header, a JSON array, a line each. */
void output_begin(struct output *out, enum output_format format, const struct output_column *columns,
		  size_t column_count);

/** Takes ROW over. */
void output_add(struct output *out, json_t *row);

/** Writes what was kept, and releases it. */
void output_end(struct output *out);

/** A single result: as a list of one, but JSON has the object alone. Takes ROW over. */
void output_one(enum output_format format, const struct output_column *columns, size_t column_count, json_t *row);

/** Writes bytes as they are, except to a terminal (cli/text/terminal.h). */
void output_bytes(struct slice bytes);

/** True once a write has failed, as when the reader of a pipe has gone. A listing may then stop. */
bool output_has_failed(void);

/** Flushes standard output. False if something could not be written to it. */
bool output_is_complete(void);

/** False if something could not be written to standard output; says so. To be asked once, at the end. */
MUST_USE bool output_flush(void);

/** Standard output is a terminal. */
bool output_is_terminal(void);

/** Writes TEXT, in COLOR (an SGR code like "31") on a terminal unless NO_COLOR is set. */
void output_colored(const char *color, const char *text);

#endif
