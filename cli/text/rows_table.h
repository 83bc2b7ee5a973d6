/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Rows in TSV and CSV. Quoted cells follow RFC 4180 and are parsed by libcsv.
 *
 * TSV has two dialects. `export` writes backslash escapes, arbitrary bytes and a TTL in the third column; spreadsheets write quotes and
 * text. Most rows are the same in both. The first one that is not ends the reading with KV_REFUSED, unless an option decides.
 */
#ifndef KV_CLI_ROWS_TABLE_H
#define KV_CLI_ROWS_TABLE_H

#include "cli/text/rows_input.h"

/** Columns beyond this many must be empty. */
#define ROWS_COLUMNS_MAX 256

/** So many rows may precede the header, and any number of comments. */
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

struct rows_table {
	/* Read-only. */
	uint64_t header_line;             /* rows begin below it; 0: at the top */
	bool has_title;                   /* rows above it are skipped */
	struct rows_record header;        /* without cells if there is none */
	size_t places[ROWS_COLUMN_COUNT]; /* of each column, from 1; 0: there is none */

	/* Private. */
	struct rows_options options; /* `quotes` is ROWS_YES also where the file settles that */
	uint8_t delimiter;
	uint64_t declared_line; /* of "sep=;"; 0: none */
	bool is_csv, is_called_csv;
	bool padded; /* spaces around cells are layout, as in the header "key, value" */
	struct rows_record record;
	bool reads_comments; /* as records, while the header is looked for */
	size_t usual_width;  /* in cells; 0 unless columns are chosen */
	bool has_short_rows; /* so far */
};

/** ROWS_TSV or ROWS_CSV, whichever the sample looks like. */
enum rows_format rows_table_recognize(const struct rows_input *input, bool skip_comments);

/**
 * Finds the delimiter and the columns in the sample; takes nothing from INPUT. KV_INVALID: a chosen column is missing. KV_REFUSED: the
 * table can be read in two ways, or would lose a column. TABLE is to be released in any case.
 */
enum kv_status rows_table_init(struct rows_table *table, struct rows_input *input, enum rows_format format,
			       bool is_called_csv, const struct rows_options *options, struct error *err);

void rows_table_release(struct rows_table *table);

/** Fills ROW, which is empty. Results as for rows_read. */
enum kv_status rows_table_read(struct rows_table *table, struct rows_input *input, struct row *row,
			       struct error *err);

#endif
