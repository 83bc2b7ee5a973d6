/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Adds offers (replica/offer.h) to an operation's requests.
 *
 * If this node's record is not in memory, the requests to the other replicas wait until it is read. To the protocol that is a delay
 * of the network, or a loss if the phase ends first. They do not wait where that would make the operation slower: if this node's disk is
 * slow, or if the replicas have lately read theirs all the same. After one_read_patience_us they leave without an offer.
 */
#ifndef KV_REPLICATION_OP_OP_OFFER_H
#define KV_REPLICATION_OP_OP_OFFER_H

#include "replication/op/op.h"

/** Private. */
struct op_offers {
	uint8_t misses[PARTITIONS_MAX]; /* offers in a row that were waited for in vain */
};

/** Sends M, which is borrowed and wants no value, to those of the one or more replicas in BITS that get an offer, now or later. Returns them. */
uint32_t op_offer_send(struct node_core *core, struct op *op, uint32_t bits, const struct msg *m);

/** Drops the requests that wait; op->offer.wait must be set. */
void op_offer_cancel(struct node_core *core, struct op *op);

/** Another replica has served a request that had waited for its offer. */
void op_offer_answered(struct node_core *core, const struct op *op, const struct msg_replica_reply *answer);

/** The least time before OP hedges. Replicas that take offers respond faster than any disk, so their times do not allow for a read. */
usec_t op_offer_patience_us(const struct node_core *core, const struct op *op);

#endif
