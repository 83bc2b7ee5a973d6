/* SPDX-License-Identifier: Apache-2.0 */
/**
 * An empty node that has a join token, or joins automatically, asks the initial nodes and the seeds in turn to admit it.
 *
 * Runs on shard 0 of a node without a map. membership_admit is the other side.
 */
#ifndef KV_REPLICATION_NEWCOMER_H
#define KV_REPLICATION_NEWCOMER_H

#include "proto/msg.h"
#include "replication/core/step.h"

struct core_config;
struct node_core;

struct newcomer {
	usec_t ask_us;  /* when the node next asks to join */
	uint32_t seeds; /* counts the contacts tried, and so selects the next one */
	bool settled;   /* it has had a map since its start */
};

/** The links of a node without a map, and the address of each: first the initial nodes, then the seeds. */
uint32_t newcomer_contact_count(const struct core_config *config);
struct slice newcomer_contact(const struct core_config *config, node_id index);

/** The answer to OP_JOIN: a final refusal of a token stops the node. Without a token it keeps asking. */
void newcomer_answered(struct node_core *core, const struct msg *m);

/** A map came into force; time passes. */
void newcomer_map_changed(struct node_core *core);
void newcomer_tick(struct node_core *core);

#endif
