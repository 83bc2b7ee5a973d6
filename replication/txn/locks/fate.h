/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds out what has become of the holder of this replica's locks, and ends them if its coordinator does not.
 *
 * The replica aborts the attempt at its record, which instead reveals the writes if it has committed. It needs no ballot on the keys, because
 * it has the base of each write that counts on its lock. Before that, it asks the holder's coordinator (txn/probe.h):
 *
 *   - at once if an older attempt waits. The holder yields, unless it has all its locks. This is wound-wait: there is no deadlock, and the
 *     oldest transaction always wins;
 *   - after LOCK_BLOCKED_US if a ballot waits. The holder yields if it waits for a rival itself, since that rival may need the ballot to
 *     read a page;
 *   - after TXN_PATIENCE_US if a younger attempt waits. The locks end only if the coordinator does not respond, or has given them up;
 *   - in the same way TXN_ORPHAN_US or up to twice that later if nothing waits.
 *
 * A *look* only reads the record, and aborts nobody. It is over when the holder was found undecided after the look began, or has no locks
 * left here. Either way, the replica's copies then lack nothing that the holder had committed when it began.
 *
 * If the record has no quorum, the locks are *stuck*. Whoever meets them is told so, and they are tried again.
 */
#ifndef KV_REPLICATION_TXN_LOCKS_FATE_H
#define KV_REPLICATION_TXN_LOCKS_FATE_H

#include "replication/txn/record_lookup.h"

struct hold;
struct lock_look;

enum hold_rival {
	RIVAL_NONE,
	RIVAL_YOUNGER,
	RIVAL_BALLOT,
	RIVAL_OLDER,
};

enum look_result { LOOK_SEEN, LOOK_FAILED, LOOK_STUCK };

/** Called once, never within fate_look. It may free LOOK. */
typedef void look_fn(struct node_core *core, struct lock_look *look, enum look_result result);

/** The caller embeds it zeroed. All private. */
struct lock_look {
	struct ilink link;
	look_fn *done;
};

/** Part of a hold. All private. */
struct fate {
	enum { FATE_IDLE, FATE_RESTING, FATE_PROBING, FATE_ABORTING, FATE_ENDING } stage;
	usec_t since_us;  /* when the coordinator was last known to be at work */
	usec_t probed_us; /* 0: never */
	usec_t stuck_until_us;
	struct core_timer timer; /* RESTING */
	struct core_timer check; /* of a coordinator on another node, while somebody waits */
	struct core_call probe;
	struct lookup_waiter abort, read;
	struct ilist served, waiting; /* of struct lock_look: by the running read, and by the next */
	uint32_t jobs;                /* ENDING */
};

void fate_init(struct fate *fate);

/** HOLD has a lock, for which RIVAL waits. */
void fate_note_rival(struct node_core *core, struct hold *hold, enum hold_rival rival);

/** Asks for all holders now, since an archive mark waits for their locks. */
void fate_hurry_all(struct node_core *core);

/** True while this core ends the locks of a holder whose coordinator has not. */
bool fate_is_ending_any(const struct node_core *core);

/** HOLD has no locks any more, so its looks are over. */
void fate_end(struct node_core *core, struct hold *hold);

/** HOLD has a lock. */
void fate_look(struct node_core *core, struct hold *hold, struct lock_look *look, look_fn *done);

static inline void fate_cancel_look(struct lock_look *look)
{
	if (ilink_is_linked(&look->link))
		ilist_remove(&look->link);
}

static inline bool fate_is_stuck(const struct node_core *core, const struct fate *fate)
{
	return core->now.mono_us < fate->stuck_until_us;
}

/** A job of apply_serve_record or late_copy_start for HOLDER is over, whether it has ended its locks or not. */
void fate_note_job(struct node_core *core, const struct txn_name *holder);

#endif
