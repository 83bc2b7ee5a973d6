/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How a held write merges with what others wrote meanwhile. Landings, restores and salvage all decide here.
 *
 * The problem: while a key has no quorum on one side, both sides acknowledge writes. Keeping only one side loses increments and items.
 * Keeping both, as an add-wins CRDT does, revives sessions that were ended.
 *
 * The algorithm: a three-way merge (held_change.h) in which deletes win over the values that were born before them (life.h).
 *
 *   1. If the record has the write's landing mark, the earlier verdict stands. So the write takes effect exactly once.
 *   2. Its delete ends a value that was born before it. The write itself loses if it was born before any delete.
 *   3. Its result is stored if the key is unchanged, or if it has a put that is the latest write or follows a delete.
 *   4. It ends if it has expired, unless the others have kept its value alive. It loses to a later put, and if the key has changed and then expired.
 *   5. Its result is stored if the value is still what it read. Otherwise its fields and increments merge. The later expiry wins.
 *
 * The origin rises as little as it can, so that a merge does not displace the put of another holder. tests/model/merge.cc has
 * the same rules, and test_merge.c is their decision table. The functions are pure.
 */
#ifndef KV_REPLICATION_MODEL_MERGE_H
#define KV_REPLICATION_MODEL_MERGE_H

#include "replication/model/held_row.h"
#include "replication/model/life.h"

struct merge_context {
	hlc_t now;
	hlc_t purged; /* deletes and landing marks up to this time may be forgotten */
	uint32_t value_size_max;
};

/** Zero it before use. */
struct merge {
	struct record
		rec;  /* the content, origin and life that the key gets; it points into the arguments and below */
	bool repeats; /* the write has landed before, and `rec` is what was found */
	bool lost;    /* the write is a loser: all or a part of it has had no effect */
	bool ends_later; /* it has ended a value that was written after it, which is a loser too */
	/* Private. */
	struct held_replay replay;
	struct buf marks;
};

/** Merges W into FOUND, which has no lock, and has its value unless that has expired. FOUND may be absent. */
void merge_decide(const struct record *found, const struct held_write *w, const struct merge_context *context,
		  struct merge *ret);
void merge_release(struct merge *m);

/** True if a put or delete at time AT replaces FOUND, even where that has been touched since. False once it has taken effect. */
bool merge_is_replaced(const struct record *found, hlc_t at, bool deletes);

/** A write that has changed nothing yet, after the key showed SHOWN at NOW. SHOWN is NULL if the node has no copy. */
struct held_write merge_begin(const struct record *shown, hlc_t now);

/** Adds CHANGE to W at the time of the origin of RESULT. W then points into both, and into ROOM, which is empty. */
void merge_extend(struct held_write *w, const struct held_change *change, const struct record *result,
		  struct buf *room);

#endif
