/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Write coalescing: how a holder adds a command to the row of its key (held_row.h). merge.h says how that row lands.
 *
 * The problem: a log of commands would grow with the traffic. So the commands are summed up in one held write, which has their result,
 * what they read, what they changed (held_change.h) and when. A second write begins only once the first is frozen.
 *
 * For example, a node that is cut off has `views` = 7, and gets two INCRs. Its row has one write, which read 7, only added, and left 9.
 *
 * The functions are pure, and nothing fails.
 */
#ifndef KV_REPLICATION_MODEL_HELD_COALESCING_H
#define KV_REPLICATION_MODEL_HELD_COALESCING_H

#include "replication/model/held_row.h"

/** The holder at the time of a command. */
struct held_coalescing_context {
	const struct record *copy; /* its replica's, without a lock. NULL if it has none, or the key has a row */
	hlc_t seal;                /* of its replica; 0 if it has none */
	bool has_unsure_ttl;       /* the copy has got its first TTL from a write that ended in doubt */
};

/** Memory for one held_coalescing_add. Zero it before use. */
struct held_coalescing_room {
	struct buf notes, removal, cleared;
};

void held_coalescing_room_release(struct held_coalescing_room *room);

/**
 * Adds CHANGE to E, which is zeroed if the key has no row. RESULT is what it leaves: its origin has the time of the command, and its
 * version names the holder. E then points into CHANGE, RESULT and ROOM.
 */
void held_coalescing_add(struct held_entry *e, const struct held_coalescing_context *context,
			 const struct held_change *change, const struct record *result,
			 struct held_coalescing_room *room);

/** When the key last got a held put or delete; 0: it has none. */
hlc_t held_coalescing_replaced_at(const struct held_entry *e);

/** True if the put or delete REC must not be added to E, because it is a repeat or a later write has replaced it. */
bool held_coalescing_is_obsolete(const struct held_entry *e, const struct record *rec);

#endif
