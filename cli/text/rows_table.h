/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Rows in TSV and CSV. Quoted cells follow RFC 4180 and are parsed by libcsv.
 *
 * TSV has two dialects that cannot always be told apart. `export` writes backslash escapes, arbitrary bytes and a TTL in the
 * third column; spreadsheets write quotes and text. An export never has a header, a byte order mark or a carriage return. A
 * file without any of these is therefore read as an export, with a notice wherever the other dialect would give another result.
 */
#ifndef KV_CLI_ROWS_TABLE_H
#define KV_CLI_ROWS_TABLE_H

#include "cli/text/rows_input.h"

/** Columns beyond this many must be empty. */
#define ROWS_COLUMNS_MAX 256

/** A header is looked for among so many rows; a title may precede it. */
#define ROWS_TITLE_ROWS_MAX 10

/** With chosen columns, so many rows of notes may precede it, and any number of comments. */
#define ROWS_NOTES_MAX 100

/** The numeric columns come first, as in enum row_number. */
enum rows_column {
	ROWS_COLUMN_KEY = ROW_NUMBER_COUNT,
	ROWS_COLUMN_VALUE,
	ROWS_COLUMN_BASE64,
	ROWS_COLUMN_TYPE,
	ROWS_COLUMN_COUNT
};

/** The cells of one record. */
struct rows_record {
	struct buf bytes;
	size_t ends[ROWS_COLUMNS_MAX]; /* of each cell in bytes */
	size_t count;
	size_t filled;   /* the count without empty cells at the end; may exceed ROWS_COLUMNS_MAX */
	bool quoted;     /* some cell begins with a quote */
	bool is_comment; /* its line begins with # */
};

/** How many cells the first rows have. It is measured only if columns are chosen. */
struct rows_width {
	size_t usual;    /* 0: not known */
	bool is_regular; /* wider rows are exceptions */
};

struct rows_table {
	/* Read-only. */
	uint64_t header_line;     /* 0: there is no header */
	uint64_t decoded_line;    /* the first in which an escape was decoded; 0: none yet */
	uint64_t bad_escape_line; /* the first with a backslash that begins no escape; 0: none yet */

	/* Private. */
	struct rows_options options;
	uint8_t delimiter;
	bool is_csv, quotes, escapes;
	bool padded;                      /* spaces around cells are layout, as in the header "key, value" */
	bool foreign;                     /* `export` cannot have written it as TSV */
	size_t places[ROWS_COLUMN_COUNT]; /* of each column, from 1; 0: there is none */
	struct rows_record header, record;
	bool reads_comments; /* as records, while the header is looked for */
	struct rows_width width;
	bool has_short_rows;  /* so far */
	uint64_t uneven_rows; /* that were returned with a notice */
};

/** ROWS_TSV or ROWS_CSV, whichever the sample looks like. */
enum rows_format rows_table_recognize(const struct rows_input *input);

/**
 * Infers the dialect and the columns from the sample; takes nothing from INPUT. KV_INVALID: the header cannot be followed.
 * TABLE is to be released in any case.
 */
enum kv_status rows_table_init(struct rows_table *table, struct rows_input *input, enum rows_format format,
			       const struct rows_options *options, struct error *err);

void rows_table_release(struct rows_table *table);

/** Fills ROW, which is empty. Results as for rows_read. */
enum kv_status rows_table_read(struct rows_table *table, struct rows_input *input, struct row *row,
			       struct error *err);

#endif
