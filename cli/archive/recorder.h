/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Turns what an archiver has read into objects, in a thread of its own: segments of changes, new bases, catalogs and archive marks.
 *
 * A base is usable from the first mark that is requested after its end, together with the changes since it began. While a new base is
 * copied, changes therefore belong to two generations, and marks go on with the old one. A mark's object is written last.
 * A draft (manifest.h) after each mark, or in place of it, lets the next archiver continue the base.
 *
 * One thread submits. It waits while an earlier batch waits, which bounds the memory when the storage is slow.
 */
#ifndef KV_CLI_ARCHIVE_RECORDER_H
#define KV_CLI_ARCHIVE_RECORDER_H

#include "cli/archive/term.h"

enum batch_end {
	BATCH_CHANGES,
	BATCH_MARK,   /* a mark follows its rows */
	BATCH_DRAFT,  /* its cursor follows its rows, and there are no marks yet */
	BATCH_RESYNC, /* it has no rows, and changes before it were lost */
};

/** Zero-initialised is empty. */
struct recorder_batch {
	enum batch_end end;
	struct buf rows; /* a segment, in which a key may repeat */
	/* Of a mark. A resync has only the time. */
	uint64_t time_ms;
	uint64_t base; /* what recorder_may_mark returned when it was requested */
	struct buf cursor, catalog;
	struct mark_lacks lacks;
};

/** Fits CLEANUP. */
void batch_release(struct recorder_batch *batch);

struct recorder;

/** NEWEST is the archive's newest mark, or NULL. RESUMED is its content if the changes continue from it, and otherwise NULL.
 * DRAFT is the base to continue, or NULL. */
struct recorder *recorder_new(struct term *t, const struct mark_id *newest, const struct archive_mark *resumed,
			      const struct archive_draft *draft);

/** Takes the content of BATCH over, and leaves it empty. */
void recorder_submit(struct recorder *r, struct recorder_batch *batch);

/** True if the last mark is stored, and another could be restored. *RET_BASE is not 0 if a new base waits for it. */
bool recorder_may_mark(struct recorder *r, uint64_t *ret_base);

/** True if a base has made progress that no mark would lead to a draft of. */
bool recorder_wants_draft(struct recorder *r);

/** The term is over. */
void recorder_free(struct recorder *r);

#endif
