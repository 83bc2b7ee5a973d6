/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Divides the keys of an attempt among the cores of their replicas, so that each core gets one message for each part (txn/parts.h).
 *
 * The caller adds keys in the order of the transaction, and then sends all open targets. A target that is sent stays until the fanout is
 * released. Nothing fails.
 */
#ifndef KV_REPLICATION_TXN_LOCKS_FANOUT_H
#define KV_REPLICATION_TXN_LOCKS_FANOUT_H

#include "replication/core/call.h"
#include "replication/model/lock_message.h"
#include "replication/txn/txn_limits.h"

struct fanout;

struct fanout_target {
	struct ilink link;
	struct fanout *fanout;
	struct core_call call;
	node_id node;
	uint16_t shard;
	uint32_t part;
	uint64_t epoch;     /* of the newest replica set among its keys */
	struct buf entries; /* the caller appends one for each key; empty once it is sent */
	bool is_marked;     /* for the caller */
	struct blob *sent;  /* the value of its request, if the caller keeps that */
	usec_t sent_us;
	uint32_t count;
	uint16_t indexes[TXN_RECORD_KEYS_MAX]; /* of its keys in the transaction */
};

struct fanout {
	struct txn_name name;
	struct txn_parts parts;
	struct ilist open, sent; /* of struct fanout_target */
};

void fanout_init(struct fanout *fanout, const struct txn_name *name, struct txn_parts parts);
void fanout_release(struct node_core *core, struct fanout *fanout);

/** The replicas in ROW that a message can be sent to, as bits. */
uint32_t fanout_reachable(const struct node_core *core, const struct row *row);

/** Adds the key at INDEX, which is in PART and PARTITION, to the open target for the replica at POSITION of ROW. That must be reachable. */
struct fanout_target *fanout_add(struct node_core *core, struct fanout *fanout, uint32_t index, uint32_t part,
				 uint16_t partition, const struct row *row, uint32_t position);

/** Takes the next open target, which counts as sent from now on. NULL if there is none. */
struct fanout_target *fanout_next_open(struct fanout *fanout);

/** The target after AFTER among those that were sent, or the first. NULL at the end. */
struct fanout_target *fanout_next_sent(const struct fanout *fanout, const struct fanout_target *after);

/** A new blob with HEAD, whose holder and epoch are those of TARGET, and then BODY. */
struct blob *fanout_encode(const struct fanout_target *target, struct lock_head head, struct slice body);

/** Sends VALUE, which is borrowed, to TARGET. Its receiver gives up after TIME_US. */
void fanout_send(struct node_core *core, const struct fanout_target *target, uint16_t opcode, uint64_t id,
		 struct blob *value, usec_t time_us);

#endif
