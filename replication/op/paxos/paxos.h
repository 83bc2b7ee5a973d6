/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The proposer of per-key Paxos, in the form of CASPaxos: a key's record is the state, and there is no log and no leader.
 * replica/acceptor.h is the other half, and tests/model/coordinator.cc has the same rules.
 *
 * The problem: any replica may coordinate a read-modify-write, and may fail at any point. Writes must be linearizable and take effect
 * at most once, although a write that only some replicas accepted may later be finished by someone else, or never.
 *
 * Terms:
 *
 *   ballot    a version that a proposer draws from its clock, and the two rounds that it runs under it
 *   strong    a copy that a replica stored while it had promised no higher ballot; any other copy is weak
 *   stable    a record that a quorum holds strongly, so that every higher ballot meets it or a descendant
 *   attempt   one ACCEPT that carries the operation's own effect
 *   lineage   the attempts that a record was built on, which the record lists
 *   fate      whether an attempt took effect, never will, or is still open (fate.h)
 *   turn      the queue of this core's writes on one key (turn.h)
 *
 * Steps, and the rule that each keeps:
 *
 *   1. PREPARE (ballot.c). A quorum promises to refuse lower ballots, and returns its records. The greatest of them is the base.
 *      Rule: the base is, or descends from, every record that was stable before.
 *   2. Settle the past (fate.c). An earlier attempt that took effect is the result. If one is open, ask again.
 *      Rule: a new attempt is made only when all earlier ones are dead, so a request takes effect at most once.
 *   3. Evaluate (decide.c, model/write.h). The write is applied to the base, and waiting writes to its result (combine.h).
 *      Rule: a read or a failed condition is reported only from a stable record, and an expiry only once it is a tombstone.
 *   4. ACCEPT (ballot.c). The replicas store the new record, with the base in its lineage.
 *      A reply that the record cannot keep is stored first (txn/stored_reply.h).
 *      Rule: success is reported only when a quorum has made it durable. Any other end is in doubt while an attempt is open.
 *
 * Two shortcuts save the first round. A blind write depends on no base, so it begins with ACCEPT (direct.c). On a busy key, each ACCEPT
 * also asks for the promise of the next ballot (turn.h). If either is refused, the write goes on with step 1.
 *
 * An operation belongs to the proposer from op_direct_start, op_update_start or op_update_identity (op.h) until it is answered and freed.
 * This header is for the files of this folder.
 */
#ifndef KV_REPLICATION_OP_PAXOS_PAXOS_H
#define KV_REPLICATION_OP_PAXOS_PAXOS_H

#include "replication/op/op.h"
#include "replication/op/reservation.h"

/** A strong read that needs a ballot: it writes no value of its own. */
static inline bool update_is_read(const struct op *op) { return op->opcode == OP_GET; }

/**
 * write_apply with this node's limits and the bucket's quota; the new value then lies in op->paxos.made. A time to live starts now, since the ballot may have
 * been promised long ago.
 */
MUST_USE bool update_change(struct node_core *core, struct op *op, const struct record *m, bool visible,
			    uint64_t fence, struct write_effect *ret);

/** What OP reads the pages of the root M through, for one evaluation. NULL if M is no root. */
const struct coll_pages *update_pages(struct node_core *core, struct op *op, const struct record *m);

static inline void update_note_failure(struct op *op, const struct write_effect *e)
{
	KV_ASSERT(e->status != KV_OK);
	op->paxos.failure = (struct paxos_failure){.status = e->status, .text = e->text, .update = e->update};
}

/** True if the refusal E of OP is stored as its result, because another try may be running, or later writes of its chain may follow. */
bool update_records_refusal(const struct op *op, const struct write_effect *e);

/** The ballots of a retry lie above this time, and so above all that its first try can do without looking for it. 0: OP has no such limit. */
hlc_t update_window_end(const struct node_core *core, const struct op *op);

/** The effect by which OUTCOME rules its request out. */
extern const struct write_effect update_cancellation;

/** True if the strong write OP begins without a ballot (direct.c). */
bool direct_applies(const struct node_core *core, const struct op *op);

/** OP has come up in its turn before its predecessor in a chain. It queues again later in this step. */
void update_step_back(struct node_core *core, struct op *op);

/** Next ballot after a while, unless no majority can be reached or time is up. */
void update_again(struct node_core *core, struct op *op);

/** Sends the present PREPARE to the replicas that it has spared. False if there are none. */
bool update_ask_spared(struct node_core *core, struct op *op);

/** M's life ends before the ballot: whoever says so must first make it so, for a lower ballot may have seen it alive. */
bool update_is_expired(const struct op *op, const struct record *m);

/** Gives R the content of M, for the ballot; a tombstone if M is absent or its life has ended. */
void update_fill_same(const struct op *op, const struct record *m, struct record *r);

/** The record that is to be written anew must be whole; asks for it, and returns false, if not. */
MUST_USE bool update_has_value(struct node_core *core, struct op *op, const struct record *m);

/** True if M is absent, or a majority holds it strongly. */
bool update_is_stable(const struct op *op, const struct record *m);

/** C is about to be sent as OP's attempt under VERSION. */
void update_note_attempt(struct node_core *core, struct op *op, const struct write_effect *c,
			 struct version version);

/** Has a majority accept, on top of M: with C the operation's own attempt (a failed C: M and that outcome), else M itself. */
void update_accept(struct node_core *core, struct op *op, const struct record *m, enum accept_kind kind,
		   const struct write_effect *c);

/** A majority has promised: decides what follows. */
void update_evaluate(struct node_core *core, struct op *op);

/** Answers a read from what a majority holds at the ballot, or asks again if time decides otherwise. */
void update_answer_read(struct node_core *core, struct op *op);

/** Answers that the condition does not hold, with what is there instead. */
void update_answer_failed(struct node_core *core, struct op *op);

#endif
