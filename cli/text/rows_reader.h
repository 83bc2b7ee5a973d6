/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reads the rows of a file in any format that `load` takes: JSON (cli/text/rows_json.h), TSV and CSV (cli/text/rows_table.h), possibly
 * compressed or in another encoding (cli/text/rows_input.h).
 *
 * A file in the wrong format would store junk keys before its first error. Opening therefore makes a dry run and refuses such a
 * file before any row is returned. The dry run covers all of a regular file, and the first MiB of a pipe.
 */
#ifndef KV_CLI_ROWS_READER_H
#define KV_CLI_ROWS_READER_H

#include "cli/text/rows_json.h"
#include "cli/text/rows_table.h"

/** What is to be read. All pointers are borrowed for the life of the reader. */
struct rows_file {
	int fd;
	const char *name;        /* its ending hints at the format; NULL: none */
	enum rows_format format; /* may be ROWS_GUESS */
	struct rows_options options;
	rows_notice_fn *on_notice; /* hears what had to be guessed; may be NULL */
	void *notice_arg;
};

struct rows_reader {
	struct rows_input
		input; /* read-only: row_line is where the latest row or error is (0: unknown), size the progress */
	enum rows_format format; /* read-only; never ROWS_GUESS once open */
	uint64_t bad_count;      /* read-only: bad rows that the dry run saw */
	struct rows_json json;   /* private */
	struct rows_table table; /* private */
};

/** KV_IO: the file cannot be read. Any other error: it is refused, and ERR says why. READER is to be released in any case. */
enum kv_status rows_reader_open(struct rows_reader *reader, const struct rows_file *file, struct error *err);

/** Fits CLEANUP. */
void rows_reader_release(struct rows_reader *reader);

/**
 * The next row; empty lines are skipped. KV_NOT_FOUND: there are no more. KV_INVALID: this row is bad, and the next call
 * continues after it. Any other error: reading cannot continue.
 */
enum kv_status rows_read(struct rows_reader *reader, struct row *row, struct error *err);

#endif
