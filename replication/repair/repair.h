/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Anti-entropy: finds replicas that differ, without being told, and brings them in step.
 *
 * Once an interval each core asks each core of each other node whether all that they share is the same: one number. If it
 * is not, it sends its root of each shared partition, and the other tells which of them differ; these are gone through by exchanges
 * (exchange.h), a few at a time. Of two nodes the one with the lower index asks, mostly. Partitions that hints left a mark for come
 * first.
 *
 * It knows since when each pair of this node and another replica was last known to hold the same: `repair status`.
 */
#ifndef KV_REPLICATION_REPAIR_H
#define KV_REPLICATION_REPAIR_H

#include "replication/core/step.h"

struct node_core;
struct repair_peer;
struct repair_known;
struct row;

struct repair {
	struct repair_peer *peers[NODES_MAX]; /* private: NULL until needed; and all below */
	struct repair_known *known;           /* ROW_MAX a partition; NULL before the first map */
	uint32_t count;                       /* partitions */
	uint32_t first;                       /* where the next tick begins */
	bool has_checked_past;                /* repair_check_past has succeeded */
};

void repair_release(struct node_core *core);
void repair_set_map(struct node_core *core);
void repair_tick(struct node_core *core);

/**
 * Others of the row have a write that this node's own replica did not take in time. Nobody keeps a hint of that, so all is compared with
 * them soon, but not while this node's disk is degraded, and again until all that differed was gone through.
 */
void repair_missed(struct node_core *core, const struct row *row);

/**
 * True if every write that an earlier life of this node acknowledged has reached the other replicas. A crash loses the hints that were
 * not yet stored, so only a comparison with each of them shows that. Asks for those that are missing. The core has a map.
 */
bool repair_check_past(struct node_core *core);

/** The answer to TREE_ROOTS. */
void repair_roots_told(struct node_core *core, node_id from, const struct msg *m);

/** This node and NODE held the same of the partition at AT_US, AT on this core's clock; of all they share, NODE's core SHARD of SHARDS, now. */
void repair_note_equal(struct node_core *core, uint16_t partition, node_id node, usec_t at_us, hlc_t at);
void repair_note_all_equal(struct node_core *core, node_id node, uint32_t shard, uint32_t shards);

/** When, on this core's clock, this node and NODE were last known to hold the same of the partition; 0: never in this life. */
hlc_t repair_equal_at(const struct node_core *core, uint16_t partition, node_id node);

/** How long ago this node and NODE were last known to hold the same of the partition; UINT64_MAX: never in this life. */
uint64_t repair_equal_age_ms(const struct node_core *core, uint16_t partition, node_id node);

/** OP_REPAIR of a client: compares everything now if it says so; returns the reply, for the caller to send. */
MUST_USE struct msg *repair_asked(struct node_core *core, const struct msg *m);

/** NODE's index has passed to another node. */
void repair_forget(struct node_core *core, node_id node);

#endif
