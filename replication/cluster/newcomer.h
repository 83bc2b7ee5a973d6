/* SPDX-License-Identifier: Apache-2.0 */
/**
 * An empty node that was given a join token asks one seed after the other to be admitted.
 *
 * Runs on shard 0 of a node without a map. membership_admit is the other side.
 */
#ifndef KV_REPLICATION_NEWCOMER_H
#define KV_REPLICATION_NEWCOMER_H

#include "proto/msg.h"
#include "replication/core/step.h"

struct node_core;

struct newcomer {
	usec_t ask_us;  /* when it asks again */
	uint32_t seeds; /* that it has asked */
};

/** The answer to OP_JOIN: a refusal that is final stops the node. */
void newcomer_answered(struct node_core *core, const struct msg *m);

/** A map came into force; time passes. */
void newcomer_map_changed(struct node_core *core);
void newcomer_tick(struct node_core *core);

#endif
