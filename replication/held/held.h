/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Held writes: hinted handoff for puts and deletes with ACKS_ANY (docs/internals/held-writes.md).
 *
 * The problem: such a write has to succeed on any node that is up. But that node may be no replica of the key, and in a bucket with
 * transactions only a ballot may change a record, which needs a quorum.
 *
 * The algorithm: the node that the client asks fixes the write's origin, and tries it as usual for one phase time-out at most. If
 * that fails, the node stores the write beside the data, answers after the fsync, and hands it over later.
 *
 *   held.h             the first try, holding, and what reads are shown
 *   holder.h           level available: who serves a key without a quorum; holder_write.h evaluates
 *   model/merge.h      how those writes land; model/derived.h has the rules where they do not merge
 *   held_store.h       the rows on disk
 *   landing.h          handing over; op/paxos/op_land.h is the replica's half
 *   held_gate.h        requests on keys that this node may hold
 *
 * tests/model/held.cc has the same rules. The core owns all memory here.
 */
#ifndef KV_REPLICATION_HELD_HELD_H
#define KV_REPLICATION_HELD_HELD_H

#include "replication/op/op.h"

/** All private. */
struct held_takes {
	struct ilist list; /* writes that are being stored */
};

void held_init(struct node_core *core);
void held_release(struct node_core *core);

/**
 * Gives OP, a write with ACKS_ANY and a request ID, its origin. If a client sent it, it will be held unless this try ends soon.
 * R is its request, which is changed so that any other node finds the same origin. On failure *RET_TEXT says why.
 */
enum kv_status held_prepare(struct node_core *core, struct op *op, struct msg_request *r, const char **ret_text);

/**
 * Takes over OP, the put or delete R with msg_local.derived, and answers it without a try. KV_CONDITION_FAILED has `try_other` if the key has
 * a quorum again, and `held` if it has another held write than the one that was read. Such a request must not be repeated in doubt.
 */
void held_take_derived(struct node_core *core, struct op *op, const struct msg_request *r);

/** True if M is a get, put or delete at level available. It prefers a quorum, and the key's holder serves it otherwise. */
bool held_is_available(const struct node_core *core, const struct msg *m);

/** OP, such a get, reads a quorum if there is one. */
void held_prepare_get(struct node_core *core, struct op *op);

/** True if STATUS says that the replicas could not do the work now, and not that they refuse it or ask to slow down. */
bool held_is_out_of_reach(enum kv_status status);

/** Gives RESULT the status, version and value of a get that has found REC. It points into REC. */
void held_fill_read(const struct node_core *core, const struct record *rec, bool no_value,
		    struct msg_result *result);

/** Gives RESULT the receipt of a request at LEVEL that no replica has acknowledged. */
void held_add_receipt(struct node_core *core, struct msg_result *result, enum msg_level level, bool available);

/** The read OP returns the write in the row HELD, which is borrowed, unless it soon finds a later write. */
void held_show(struct node_core *core, struct op *op, struct blob *held);

/** The hook `answering` (core/hooks.h). */
bool held_answering(struct node_core *core, const struct op *op, struct msg *m);

#endif
