/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Lands a put or delete with ACKS_ANY: last-write-wins under a Paxos ballot.
 *
 * The problem: an eventual write that is pushed to the replicas could replace a transaction's lock. A strong write cannot take its
 * place, because it has the ballot as its origin, and would take effect again when the holder repeats it hours later.
 *
 * The algorithm: the write takes its turn, waits for any lock, and prepares a ballot as a strong write does. If the key's origin is
 * older, the write is accepted under the ballot with its own origin. Otherwise the ballot only makes the later write stable. Origins
 * only rise, so any number of tries take effect at most once, and none has to trace another. Of the writes that wait in one turn
 * only the latest is stored, and all are answered with it.
 *
 * A put below the seal of a key without a value may be older than a purged deletion. It ends with KV_INVALID and OUTCOME_EXPIRED.
 * A LAND has a merging write, and its ballot stores what model/merge.h decides. A put or delete may have the condition of
 * model/derived.h. Either ends with KV_CONDITION_FAILED if it loses, and its holder keeps it. A plain write that a later one has displaced
 * goes into the coordinator's conflict ledger.
 */
#ifndef KV_REPLICATION_OP_PAXOS_OP_LAND_H
#define KV_REPLICATION_OP_PAXOS_OP_LAND_H

#include "replication/op/op.h"

/** Takes over OP, which has its origin, and answers it. M is its request. This node is a replica of the key. */
void op_land_start(struct node_core *core, struct op *op, const struct msg *m);

/** The same for a LAND. */
void op_land_start_merging(struct node_core *core, struct op *op, const struct msg *m);

/** A quorum has promised, and M is the greatest record. */
void op_land_evaluate(struct node_core *core, struct op *op, const struct record *m);

/** Gives the record in ACCEPT the content of OP, or of a later write that waits behind it, in place of M. */
void op_land_fill(struct node_core *core, struct op *op, const struct record *m, struct msg *accept);

/** A quorum has accepted the ballot. */
void op_land_accepted(struct node_core *core, struct op *op);

#endif
