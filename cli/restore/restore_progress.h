/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Which pieces of its source (backup/backup_pieces.h) a full restore has stored, so that it can resume, and machines can share it.
 *
 * The record is a hidden key in the target, named after the source, and changed by compare-and-set. A piece is recorded only once all
 * its writes are acknowledged. Writing a piece twice is harmless, so a lost record costs only time. With --share K/N, a run takes every
 * Nth piece, and the run that records the last one finishes the restore. A run starts over if it finds a complete record, or if
 * keys of the record's sample (restore_sample.h) were deleted.
 * Each new record gets a random generation, so that a run cannot carry pieces over from a discarded one.
 *
 * Functions that return an exit code have reported their error. The client is open.
 */
#ifndef KV_CLI_RESTORE_RESTORE_PROGRESS_H
#define KV_CLI_RESTORE_RESTORE_PROGRESS_H

#include "backup/backup_pieces.h"
#include "base/types.h"
#include "cli/data/row_writer.h"
#include "cli/restore/restore.h"
#include "cli/restore/restore_buckets.h"
#include "cli/restore/restore_sample.h"
#include "schema/hidden_key.h"

struct restore_progress {
	struct restore_sample sample;       /* public: gets each value that is sent */
	bool repeats;                       /* read-only: this run found a complete record */
	char wanted[BACKUP_PIECES_MAX + 1]; /* read-only: the pieces of this run. The rest is private */
	char done[BACKUP_PIECES_MAX + 1];
	char key[STAGING_KEY_TAIL_SIZE + 2];
	uint32_t pieces;
	bool enabled, recorded;
	uint32_t seen;       /* pieces that the source has ended */
	uint64_t generation; /* of the record; 0: this run knows none */
	size_t sample_room;  /* in the record */
	usec_t due_us;
};

/** Chooses the pieces of this run. Unless it is ENABLED, those are all, and nothing is ever recorded. */
int restore_progress_open(struct restore_progress *p, struct ctl *ctl, const struct restore_source *source,
			  bool enabled);

/** Accepts a zeroed struct. */
void restore_progress_release(struct restore_progress *p);

/** Before the planned BUCKETS are created. If one is missing, so are the keys of earlier runs: it discards the record, and refuses. */
int restore_progress_check(struct restore_progress *p, struct ctl *ctl, const struct restore_buckets *buckets);

/** Before the first key. */
int restore_progress_begin(struct restore_progress *p, struct ctl *ctl);

/**
 * WRITER has been given all rows of the first PIECES, which had so many DAMAGED collections. Every few seconds this waits
 * for the responses, and records those pieces. After a failed write or damage, it records nothing more.
 */
void restore_progress_reach(struct restore_progress *p, struct ctl *ctl, struct row_writer *writer, uint32_t pieces,
			    uint64_t damaged);

/**
 * All rows of this run are stored, with so many DAMAGED collections. *RET_LEFT: the pieces that other runs have yet to store.
 * It fails if the run depends on a record that was discarded.
 */
int restore_progress_end(struct restore_progress *p, struct ctl *ctl, uint64_t damaged, uint32_t *ret_left);

#endif
