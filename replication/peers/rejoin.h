/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Does a node that has just started count in its quorums yet? Until its peers can reach it and their failure detectors have it
 * up, they leave it out, and stopping one of them takes the quorum away (decision 0205).
 *
 * For example, a rolling restart has just started n1. If it stopped n2 at once, n3 would still have n1 down and find no quorum.
 * So n1 is not ready until n3 has it up.
 *
 * A peer's core has this node up after PING_UP_COUNT answers. So once the links work in both directions, the next heartbeat
 * after that many shows it. This needs nothing of the peer but its ordinary heartbeats. A core is welcomed when that holds for a
 * majority of the members, and a probe has shown of each other member that nobody hears it. It then stays so.
 * A majority of the node's own region is enough too, because a region serves local requests while the others are gone.
 * They count as gone if they respond to none of its nodes.
 */
#ifndef KV_REPLICATION_PEERS_REJOIN_H
#define KV_REPLICATION_PEERS_REJOIN_H

#include "proto/msg.h"
#include "replication/peers/peers_limits.h"

struct node_core;
struct peer;

/** About one life of one peer. */
struct rejoin {
	bool answers;                      /* it has answered a heartbeat */
	uint64_t asked[PING_UP_COUNT + 1]; /* bits of its cores that have sent more than I heartbeats since */
};

/** P has sent the heartbeat M. */
void rejoin_asked(struct peer *p, const struct msg *m);

/** Sets detector.welcomed when it is time. */
void rejoin_tick(struct node_core *core);

/** A member that this core waits for; NODE_NONE once it is welcomed, and without a map. */
node_id rejoin_awaited(const struct node_core *core);

#endif
