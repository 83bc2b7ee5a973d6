/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The initial nodes form a cluster without an operator (decision 0203). Runs on shard 0 of a node without a map.
 *
 * A node cannot tell a first start from a lost disk, so a cluster may be formed only if no initial node has a map. Asking each
 * once is not enough: one could answer, then get a map from another, which is wiped before it answers in turn. So the first initial
 * node collects twice, as in a double-collect snapshot. Probes (OP_INIT_RESERVE without a cluster) learn every node's identity and
 * change nothing. Then form.h reserves those same identities. An identity never loses its map, so all were empty at the instant
 * between the two rounds. This needs no clock and no stored promise, and a crash at any point leaves either no map or the one.
 *
 * That proves nothing once all initial nodes are wiped, so a node takes part only if it has no reason to suspect a cluster:
 *   - it has listened for FORM_LISTEN_US, and has never heard from a member. An initial node keeps that on disk,
 *     because the members are stopped for a recovery. Hearsay is not kept, or wiped nodes would pass it back and forth for ever
 *   - each of its seeds has just answered that it is empty too
 *   - the operator has not barred it
 * None of this holds up an operator's `cluster init`.
 */
#ifndef KV_REPLICATION_FOUNDING_H
#define KV_REPLICATION_FOUNDING_H

#include "proto/msg.h"
#include "replication/core/core_limits.h"
#include "replication/core/step.h"

struct node_core;

struct founding {
	usec_t probe_us;        /* when the next round of probes is due; 0: the node has just started */
	usec_t listen_until_us; /* after a start, it waits until then to hear from an existing cluster */
	bool loaded, heard;     /* `heard` was read from disk; an existing cluster has made contact */
	usec_t seed_until_us[JOIN_SEEDS_MAX]; /* until then a seed counts as empty */
	struct uuid empty[JOIN_SEEDS_MAX];    /* the empty nodes that responded in this round, in list order */
};

/** True if M, an OP_INIT_RESERVE, is a probe or its answer. */
static inline bool founding_is_probe(const struct msg *m) { return uuid_is_zero(&m->init.cluster); }

/** A probe at the node asked, and its answer at the asker. */
void founding_probed(struct node_core *core, const struct msg *m);
void founding_answered(struct node_core *core, const struct msg *m);

/** A member of some cluster has sent a message to this node's address. */
void founding_heard_member(struct node_core *core);

/** Why this initial node forms no cluster, and what to do about it: static text. NULL if it has a map, or nothing of its own holds it up. */
const char *founding_obstacle(const struct node_core *core);

void founding_tick(struct node_core *core);

#endif
