/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Runs with rollback detection (replication/peers/revert_detector.h), which every node hosts as a server does. No node may be accused
 * under the usual faults. In a cluster that does not change, one node's disk is also copied, and later reverted to that copy.
 * From then on it may exchange no message with another node. Once it has stopped, it counts as lost.
 *
 * The revert waits until it must be detectable: every other node has had the chance to store a later progress mark of the victim, first
 * or second hand. That is tracked here from deliveries and syncs, without a look at what the nodes really keep.
 */
#ifndef KV_SIM_REVERT_H
#define KV_SIM_REVERT_H

#include "proto/msg.h"
#include "tests/sim/run/options.h"

struct sim;
struct sim_node;
struct store;
struct revert_detector;

struct revert_node {
	struct revert_detector *witness; /* of its present or last process; NULL before the first */
	bool stored;                     /* records, since the last tick */
	/* News of the victim's progress beyond the snapshot: it has got them, is writing them, has them on its disk. */
	bool knows, saving, saved;
	uint64_t tells_from; /* its own count from which its messages pass them on */
};

struct sim_revert {
	struct sim_node *victim; /* NULL before the snapshot */
	struct sim_node *deaf;   /* gets no PROGRESS from the victim; NULL: all do */
	struct store *snapshot;  /* NULL once it is used */
	uint32_t boot;           /* the victim's starts before it was reverted; 0: it was not */
	struct revert_node nodes[SIM_NODES_MAX];
};

void revert_start(struct sim *sim);
void revert_release(struct sim *sim);

/** True if the process BOOT of N, or a later one, runs on a reverted disk. */
bool revert_has_hit(const struct sim_node *n, uint32_t boot);

/* The host's part. All do nothing in a run without options.reverts. */
void revert_node_starts(struct sim_node *n);
void revert_node_ticks(struct sim_node *n);
void revert_node_wrote(struct sim_node *n);

/** Both HELLOs of a connection from FROM to N. False if either node was found reverted; that one is stopping. */
bool revert_greet(struct sim_node *n, struct sim_node *from, const struct msg_hello *hello);

/** N has admitted M from the process BOOT of SENDER, which is node FROM of the map. True if M was for the witness. */
bool revert_takes(struct sim_node *n, const struct sim_node *sender, uint32_t boot, node_id from,
		  const struct msg *m);

#endif
