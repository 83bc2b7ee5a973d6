/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Stores a stream of rows, for `load` and for restores, and reports what became of them.
 *
 * One thread sends, and the client's thread counts the responses. A window bounds the requests in flight, in number (--inflight)
 * and in bytes. A row waits while an earlier row of its key is in flight, so the last one wins. A row that a rate limit has held up
 * is sent again (cli/ctl/rate_limit.h), and the window shrinks.
 *
 * The parts of a collection are joined. One that is too large for a put is stored through staging.h, by the sending thread.
 */
#ifndef KV_CLI_DATA_ROW_WRITER_H
#define KV_CLI_DATA_ROW_WRITER_H

#include <jansson.h>

#include "cli/ctl/ctl.h"

enum row_writer_mode {
	ROW_WRITER_LOAD,
	ROW_WRITER_FOLLOW, /* the same without a summary */
	/* A tombstone only sets its fencing token, and a key that has seen a higher token than its row still gets the value.
	 * A tombstone with an expiry time stands for an expired value. */
	ROW_WRITER_RESTORE,
	ROW_WRITER_DRY_RUN, /* counts what ROW_WRITER_RESTORE would do, with a read in place of each write */
	/* For a standby. A tombstone or an expired row deletes, a higher token stops no row, and no summary is printed. */
	ROW_WRITER_MIRROR,
};

/** The requests in flight, unless --inflight is given. More of them make larger batches, and delay other clients. */
enum row_writer_window { ROW_WRITER_WINDOW_NORMAL = 256, ROW_WRITER_WINDOW_WIDE = 1024 };

struct row_writer;

/**
 * OPTIONS apply to each row. With if_absent, a key that has a value keeps it, which is counted and is no failure. The client is
 * open. Ctrl-C is deferred from here on.
 */
struct row_writer *row_writer_new(struct ctl *ctl, const struct kv_options *options, enum row_writer_mode mode,
				  enum row_writer_window window);

/** The rows' expiry times were computed from TTLs with this machine's clock, as with ROW_WRITER_FOLLOW. Otherwise the nodes' clocks count. */
void row_writer_use_local_times(struct row_writer *w);

/** For a dry run, which sends no values: a string above SIZE_MAX fails as its write would. */
void row_writer_foresee_limit(struct row_writer *w, uint64_t size_max);

/** Copies ROW, whose bucket is a number, and waits for room in the window. LINE is its place in a file, or 0. */
void row_writer_send(struct row_writer *w, const struct row *row, uint64_t line);

/** PART of WHOLE of the source has been read, in any measure. WHOLE 0: not known. */
void row_writer_progress(struct row_writer *w, uint64_t part, uint64_t whole);

/** Reports a line that gave no row, and OUTCOME, its consequence. It stands for COUNT bad lines. */
void row_writer_reject(struct row_writer *w, uint64_t line, uint64_t count, const char *outcome,
		       const struct error *why);

/** Prints MESSAGE without disturbing the progress bar. */
void row_writer_notice(struct row_writer *w, const char *message);

/** True after Ctrl-C, or once a row was not stored. */
bool row_writer_has_failed(struct row_writer *w);

/** The rows that were not stored so far. */
uint64_t row_writer_failures(struct row_writer *w);

/** Waits for all responses, and takes the progress bar away. Returns the status of a failure that was not its row's fault, or KV_OK. */
enum kv_status row_writer_drain(struct row_writer *w);

/** After row_writer_drain: the rows that were left out because they have expired, and the exit code. */
uint64_t row_writer_expired(const struct row_writer *w);
int row_writer_exit_code(const struct row_writer *w);

/** Adds the fields of the object FIELDS (borrowed; may be NULL) to the summary. */
void row_writer_describe(struct row_writer *w, json_t *fields);

/** Waits for all responses, prints the summary, frees W and returns the exit code. */
int row_writer_finish(struct row_writer *w);

#endif
