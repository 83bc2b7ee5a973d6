/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Which pieces of its source (backup/backup_pieces.h) a full restore has stored, so that it can resume, and machines can share it.
 *
 * The record is a hidden key in the target, named after the source, and changed by compare-and-set. A piece is recorded only once all
 * its writes are acknowledged. Writing a piece twice is harmless, so a lost record costs only time. With --share K/N, a run takes every
 * Nth piece, and the run that records the last one finishes the restore.
 *
 * Functions that return an exit code have reported their error. The client is open.
 */
#ifndef KV_CLI_ADMIN_RESTORE_PROGRESS_H
#define KV_CLI_ADMIN_RESTORE_PROGRESS_H

#include "backup/backup_pieces.h"
#include "base/types.h"
#include "cli/admin/restore.h"
#include "cli/admin/restore_buckets.h"
#include "cli/data/row_writer.h"
#include "schema/hidden_key.h"

/** It owns nothing. */
struct restore_progress {
	char wanted[BACKUP_PIECES_MAX + 1]; /* read-only: the pieces of this run. The rest is private */
	char done[BACKUP_PIECES_MAX + 1];
	char key[STAGING_KEY_TAIL_SIZE + 2];
	uint32_t pieces;
	bool enabled, recorded;
	uint32_t seen, judged; /* pieces that the source has ended, and those of them whose outcome is known */
	uint64_t flaws;        /* when the last was judged */
	usec_t due_us;
};

/** Chooses the pieces of this run. Unless it is ENABLED, those are all, and nothing is ever recorded. */
int restore_progress_open(struct restore_progress *p, struct ctl *ctl, const struct restore_source *source,
			  bool enabled);

/** Before the planned BUCKETS are created. If one is missing, so are the keys of earlier runs: it discards the record, and refuses. */
int restore_progress_check(struct restore_progress *p, struct ctl *ctl, const struct restore_buckets *buckets);

/** Before the first key. */
int restore_progress_begin(struct restore_progress *p, struct ctl *ctl);

/**
 * WRITER has been given all rows of the first PIECES, which had so many VALUES and DAMAGED collections. Every few seconds this waits
 * for the responses, and records the pieces since the last time unless something was wrong with them.
 */
void restore_progress_reach(struct restore_progress *p, struct ctl *ctl, struct row_writer *writer, uint32_t pieces,
			    uint64_t values, uint64_t damaged);

/** All pieces of this run are stored, with so many VALUES. *RET_COMPLETE: so are those of the other shares. */
int restore_progress_end(struct restore_progress *p, struct ctl *ctl, uint64_t values, bool *ret_complete);

#endif
