/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A ballot that changes little of a large value does not send it between nodes.
 *
 * The problem: a lock, an expiry or a SETBIT changes a few bytes, but PREPARE would fetch the whole value from each replica, and ACCEPT
 * would send it back.
 *
 * The algorithm: PREPARE takes a large value only from the coordinator's own replica. If that is outdated, the next ballot asks all of
 * them. ACCEPT is spliced (model/splice.h), and sent again whole to a replica that lacks its base. What is promised and accepted is the
 * same either way, so the model has no such rules. The operation owns a copy of the record for that purpose.
 */
#ifndef KV_REPLICATION_OP_PAXOS_LARGE_VALUE_H
#define KV_REPLICATION_OP_PAXOS_LARGE_VALUE_H

#include "replication/op/op.h"

/**
 * How much longer than usual the write OP may take, because it changes a part of a very large value. Its request does not show that, so
 * this asks the memory of the own replica. A write that is given up too early comes back as a retry, which shares no ballot (combine.h).
 */
usec_t large_value_extra_us(struct node_core *core, const struct op *op);

/** Sends PREPARE to the replicas in TO. */
void large_value_ask(struct node_core *core, struct op *op, uint32_t to, struct msg *prepare);

/** True if the others were faster than the own replica, and have left out the value of M. Its response evaluates OP again. */
MUST_USE bool large_value_is_awaited(const struct node_core *core, struct op *op, const struct record *m);

/** What an ACCEPT of NEXT on top of BASE may leave out. */
struct msg_splice large_value_splice(struct node_core *core, const struct op *op, const struct record *base,
				     const struct record *next);

/** Sends ACCEPT to the replicas in TO, spliced for those that may hold its base. */
void large_value_send(struct node_core *core, struct op *op, uint32_t to, struct msg *accept,
		      struct msg_splice splice);

/** Keeps the record of ACCEPT, which is not spliced, in op->paxos.whole. False when out of memory. */
MUST_USE bool large_value_keep_whole(struct node_core *core, struct op *op, const struct msg *accept);

/** That ACCEPT again, in the actions' memory. */
struct msg *large_value_whole_accept(struct node_core *core, struct op *op);

/** The replica at POSITION could not make a spliced ACCEPT whole. */
void large_value_send_whole(struct node_core *core, struct op *op, uint32_t position);

#endif
