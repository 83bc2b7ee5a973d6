/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A redo log for the large collections of a standby.
 *
 * Pages are rewritten in place, so a collection is unreadable while only some of a step's roots and pages are written. They can exceed
 * any transaction, and the archive may be lost before the step ends. So they go into a log in the standby itself, and are applied only once
 * it is complete. redo_log.h has the protocol.
 *
 * The log is a segment (segment.h), cut into the pages 1 to N of tree 0 in bucket 0.
 * The client is the standby's writer. Functions that return an exit code have reported their error. One owner.
 */
#ifndef KV_CLI_ARCHIVE_TREE_LOG_H
#define KV_CLI_ARCHIVE_TREE_LOG_H

#include "cli/archive/redo_log.h"
#include "cli/data/row_writer.h"

/** All private. */
struct tree_log {
	struct ctl *ctl;
	bool skips_pages;
	struct redo_log redo;
	struct buf unsent;
	uint64_t chunk_size;
	struct kv_error error; /* of the last request */
	int code;              /* of applying the log */
};

/** The standby has no other log. SKIPS_PAGES: it is empty, so no root depends on them yet. */
struct tree_log tree_log_of(struct ctl *ctl, bool skips_pages);

/** True if ROW belongs in the log, and not to the writer. An error is kept for the commit. */
MUST_USE bool tree_log_take(struct tree_log *log, const struct row *row);

/** Commits and settles the log. All other rows of the step are stored, so no root is left that needs a page which this deletes. */
int tree_log_commit(struct tree_log *log);

/** Applies the standby's log if it is committed, and then removes it. */
int tree_log_settle(struct ctl *ctl);

/** Frees the memory. Fits CLEANUP. */
void tree_log_release(struct tree_log *log);

#endif
