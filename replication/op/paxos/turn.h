/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Turns: the strong writes of this core that need a ballot on one key, one after the other, so that they do not overtake
 * each other; and what the last one left for the next.
 *
 * On a key that is written again and again, an accept also asks for the promise of the ballot after it. Where a majority gives
 * it, the next write needs no prepare of its own: it knows what is there and may accept at once. Any other ballot, a put above
 * it or a restart takes the promise back; the accept is then refused and the write starts over as usual.
 *
 * The writes that wait may share the ballot of the one that runs (combine.h).
 */
#ifndef KV_REPLICATION_TURN_H
#define KV_REPLICATION_TURN_H

#include "base/hmap.h"
#include "base/ilist.h"
#include "replication/model/record.h"
#include "replication/op/paxos/in_doubt_changes.h"

struct node_core;
struct op;

struct turn {
	struct hmap_node node;
	uint32_t bucket;
	struct blob *key;
	struct op *running;   /* NULL: idle */
	struct ilist waiting; /* of struct op */
	bool hot;             /* written before within PROMISE_AGE_US */
	usec_t used_us;       /* when the last one ended */
	struct ilink idle_link;
	struct version next;     /* promised ahead; none if not */
	uint64_t config_epoch;   /* of the row that promised */
	struct record_copy base; /* what a majority then held strongly */

	struct version reserving; /* the last ballot that has versions reserved below it (combine.h) */
	usec_t contended_us;      /* until then other nodes are taken to run ballots on the key too */
	usec_t reads_wait_us; /* until then no further read of this core starts a ballot on the key (fairness.h) */

	struct doubt_draft draft;
};

/** Notes of retry_response.h that have outlived their operations, oldest first. All private; zeroed, there is none. */
struct kept_responses {
	struct retry_response_note *first, *last;
	uint32_t count;
	size_t bytes;
};

struct turns {
	struct hmap map;
	struct ilist idle; /* longest idle first */
	uint32_t idle_count;
	size_t bytes;       /* of the bases of all turns */
	struct ilist ready; /* of struct op: their turn has come */
	struct doubts doubts;
	struct kept_responses responses;
	usec_t completed_us; /* when this core last completed a write, a strong read or a transaction */
};

void turns_init(struct turns *t);

/** Frees what is idle; no operation has a turn any more. */
void turns_release(struct turns *t);

/** Queues OP for its key. True if its turn is now; otherwise op_update_run is called when it comes. */
MUST_USE bool turn_take(struct node_core *core, struct op *op);

/** OP, which may have no turn, is done: the next one's has come. */
void turn_leave(struct node_core *core, struct op *op);

/** The first write that waits behind LEADER, which has the turn, and the one behind the waiting OP. NULL at the end. */
struct op *turn_first_waiting(const struct op *leader);
struct op *turn_next_waiting(const struct op *op);

/** Runs those whose turn has come. */
void turns_run(struct node_core *core);

/** True if it pays to ask for the next ballot's promise. */
bool turn_wants_promise(const struct op *op);

/** A majority is about to be asked to store REC and promise the next ballot; REC is kept as by record_copy_set. False if it is too large. */
MUST_USE bool turn_plan(struct node_core *core, struct op *op, const struct record *rec, struct blob *value_in);

/** A majority holds it and has promised NEXT. */
void turn_keep(struct op *op, struct version next);

/** Takes the promise out, if there is one that is recent enough for OP: *ret_base lives as long as OP's turn. */
MUST_USE bool turn_use(const struct node_core *core, struct op *op, struct version *ret_ballot,
		       const struct record **ret_base);

/** True if OP may write at HLC under a ballot that was issued before OP arrived. */
bool turn_is_recent(const struct node_core *core, const struct op *op, hlc_t hlc);

/** A ballot of OP, which may have no turn, was preempted. */
void turn_note_contention(const struct node_core *core, struct op *op);

/** The write that runs its ballots on a key, or NULL. */
struct op *turn_running(const struct node_core *core, uint32_t bucket, struct slice key);

/** True if a write of this core holds the turn on OP's key. */
bool turn_is_taken(const struct node_core *core, const struct op *op);

/** The same, or a ballot on the key was preempted within CONTENTION_US. */
bool turn_is_busy(const struct node_core *core, const struct op *op);

/** True if OTHER holds or awaits the turn on OP's key. */
bool turn_is_shared(const struct op *other, const struct op *op);

/** A direct write of OP, which has no turn, was refused. */
void turn_note_collision(struct node_core *core, const struct op *op);

/** True if a ballot on OP's key was preempted within CONTENTION_US, and the key was not idle since. OP counts as a use of it. */
bool turn_is_contended(struct node_core *core, const struct op *op);
void turn_end_contention(struct node_core *core, const struct op *op);

/** No further read of OP's key is to start a ballot for US; whether that holds now. */
void turn_hold_reads(struct node_core *core, const struct op *op, usec_t us);
bool turn_holds_reads(const struct node_core *core, const struct op *op);

/** Drops what has been idle too long. */
void turns_sweep(struct node_core *core);

#endif
