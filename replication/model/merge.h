/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How a held write (held_coalescing.h) merges with what others wrote meanwhile. Landings, restores and salvage all decide here.
 *
 * The problem: while a key has no quorum on one side, both sides acknowledge writes. Keeping only one side loses increments and items.
 * Keeping both, as an add-wins CRDT does, revives sessions that were ended.
 *
 * The promise: the key's value and TTL are what some order of both sides' commands gives, or the ledger has what was lost.
 * test_merge_histories.c checks that for every short history, and names the exceptions.
 *
 * The algorithm: a three-way merge (held_change.h) in which deletes win over the values that were born before them (life.h). A held write
 * is a delete, a put, updates and a choice of the expiry, in that order, and may lack any of them. Each part has one function that
 * returns its fate, in the order of the table in docs/guide/availability.md. "Ours" is the held write, and "theirs" the record.
 *
 * The record gets a landing mark with the verdict, so the write takes effect exactly once (tests/model/merge.cc). Its origin rises as
 * little as it can, so that a merge does not displace the put of another holder.
 *
 * The functions are pure. They accept any write that held_write_take does, and nothing fails.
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
	/* The content, origin and life that the key gets. It points into the arguments, and into this struct. */
	struct record rec;

	bool repeats;    /* the write has landed before, and `rec` is what was found */
	bool lost;       /* all or a part of the write has had no effect, so merge_loser is to be kept */
	bool ends_later; /* it has ended a value that was changed after it, which is a loser too */

	/* It has removed a field or added a TTL, which a later write may have opposed. What was found is a conflict, but no loser. */
	bool may_undo_later;

	/* Its TTL has yielded to a PERSIST that they may never have sent. The write is a conflict, but no loser. */
	bool may_miss_ttl;

	/* Private. */
	struct held_replay cleared, replay;
	struct buf marks;
};

/** Merges W into FOUND, which has no lock, and has its value unless that has expired. FOUND may be absent. */
void merge_decide(const struct record *found, const struct held_write *w, const struct merge_context *context,
		  struct merge *ret);
void merge_release(struct merge *m);

/** What the ledger keeps of W if that has lost at NOW. It points into W. */
struct record merge_loser(const struct held_write *w, hlc_t now);

/** True if a put or delete at time AT replaces FOUND, even where that has been touched since. False once it has taken effect. */
bool merge_is_replaced(const struct record *found, hlc_t at, bool deletes);

#endif
