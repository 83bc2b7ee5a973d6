/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reads the rows of a file in any format that `load` takes: JSON (cli/text/rows_json.h), TSV and CSV (cli/text/rows_table.h), possibly
 * compressed or in another encoding (cli/text/rows_input.h).
 *
 * A file in the wrong format would store junk before its first error, and the row that shows a second reading may be its last. Opening
 * therefore makes a dry run over the whole input (cli/text/spool.h), and refuses such a file before any row is returned. Over a pipe
 * that run ends early only if no later row can be ambiguous: in JSON lines, and in a table of which the options leave nothing open.
 */
#ifndef KV_CLI_ROWS_READER_H
#define KV_CLI_ROWS_READER_H

#include "cli/text/rows_json.h"
#include "cli/text/rows_table.h"

/** What is to be read. The strings are borrowed for the life of the reader. */
struct rows_file {
	int fd;
	const char *name;        /* its ending hints at the format; NULL: none */
	enum rows_format format; /* may be ROWS_GUESS */
	struct rows_options options;

	/** Optional. Sees each good row of the dry run, and may refuse the file with KV_REFUSED. */
	enum kv_status (*check)(void *arg, const struct row *row, uint64_t line, struct error *err);
	void *arg;
};

/** It does not move while it is open. */
struct rows_reader {
	/* Read-only. */
	struct rows_input input; /* row_line is where the latest row or error is (0: unknown), size the progress */
	enum rows_format format; /* never ROWS_GUESS once open */
	uint64_t bad_count;      /* bad rows that the dry run saw */
	char notice[96];         /* the layout or the header that it found; may be empty */

	/* Private. */
	struct rows_options options;
	struct spool spool;
	struct rows_json json;
	struct rows_table table;
};

/**
 * KV_IO: the file cannot be read. KV_CLOSED: Ctrl-C. Any other error: it is refused, and ERR says why. READER is to be released in
 * any case.
 */
enum kv_status rows_reader_open(struct rows_reader *reader, const struct rows_file *file, struct error *err);

/** Fits CLEANUP. */
void rows_reader_release(struct rows_reader *reader);

/**
 * The next row; empty lines are skipped. KV_NOT_FOUND: there are no more. KV_INVALID: this row is bad, and the next call
 * continues after it. Any other error: reading cannot continue.
 */
enum kv_status rows_read(struct rows_reader *reader, struct row *row, struct error *err);

#endif
