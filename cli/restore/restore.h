/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The rules of a restore, whatever holds the data: what is selected, which bucket it goes to, and in which order.
 *
 * A full restore fills a new cluster (restore_target.h). It checks the source and the bucket names before it changes anything. Then it restores the
 * settings, the buckets and the access rules, and only then the keys, so an interruption never leaves keys without the login that
 * guarded them. Quotas, rate limits and default TTLs come last, so that they do not get in the way.
 *
 * A partial restore (--bucket, --prefix, --into) writes to one bucket of any cluster, and creates that bucket if it is missing.
 *
 * Every step can be repeated, and a key that has a value keeps it unless --overwrite is given. So running a restore again completes it.
 * Writes are therefore conditional, except into a bucket that --into has just created under another name.
 * With --dry-run, the same steps report what they would do.
 */
#ifndef KV_CLI_RESTORE_RESTORE_H
#define KV_CLI_RESTORE_RESTORE_H

#include <jansson.h>

#include "cli/ctl/ctl.h"

/** Where the data comes from. Functions that return an exit code have reported their error. */
struct restore_source {
	const char *cluster; /* the ID of the cluster whose data it holds */
	const char *state;   /* which of that cluster's states it is, in words, like "the mark of TIME" */
	bool archived;       /* that cluster was, whatever the entries say */
	uint32_t pieces;     /* that its rows are divided into (restore_progress.h) */
	uint64_t variant;    /* tells apart sources of one state that may differ in their rows */
	uint64_t
		time_ms; /* of the state, by its cluster's clock; 0: values that had expired by then come as tombstones */
	void *arg;
	/** NULL, or takes a selected ROW whose value is a root. `read` returns its items later. */
	enum kv_status (*put_aside)(void *arg, const struct row *row, struct error *why);
	json_t *summary; /* fields to add to the result; NULL: none */

	/** Checks the source, and appends its settings and catalog to the array ENTRIES (restore_catalog.h). It may omit pieces that are not WANTED. */
	int (*open)(void *arg, const char *wanted, json_t *entries);

	/** The next row, with its bucket as a number. KV_NOT_FOUND: there are no more. Any other error ends the restore. */
	enum kv_status (*read)(void *arg, struct row *row, struct error *why);

	/** So many pieces, from the first on, had no row left before the last `read`. */
	uint32_t (*pieces_read)(void *arg);

	/** How much of the source is read, in any measure. May be NULL. */
	void (*measure)(void *arg, uint64_t *ret_part, uint64_t *ret_whole);

	/** Called once after a successful open. AT_END: `read` has returned its last row, so 0 confirms that none was missing. */
	int (*close)(void *arg, bool at_end);
};

/** Restores what CTL's flags select, and returns the exit code. */
int restore_run(struct ctl *ctl, const struct restore_source *source);

#endif
