/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Should clients take their strong requests to another node? A node that is cut off, or whose clock is wrong, looks alive to a load
 * balancer and fails them.
 *
 * For example, n3 of three nodes loses its links to n1 and n2. It still accepts connections, but reports that it is cut off, so a
 * load balancer sends its clients to the others.
 *
 * A node is cut off if it reaches a quorum of no partition, or a minority of the members and quorums of fewer than half of the
 * partitions. So the three survivors of five nodes are not, although some keys fail: they fail everywhere. The failure detector
 * says who is reached. The verdict is a hint for routing, and no guarantee depends on it.
 */
#ifndef KV_REPLICATION_PEERS_ISOLATION_H
#define KV_REPLICATION_PEERS_ISOLATION_H

#include "proto/msg.h"

struct node_core;

/** What keeps CORE from serving strong requests now, as a sentence in static storage. NULL if nothing does, and without a map. */
const char *isolation_find(const struct node_core *core);

/** True if CORE, which has a map, reaches a quorum of PARTITION or is about to. */
bool isolation_has_quorum(const struct node_core *core, uint16_t partition);

/** True if the core reaches any replica that has all of PARTITION. */
bool isolation_has_replica(const struct node_core *core, uint16_t partition);

/** The number of partitions of which CORE, which has a map, reaches no quorum. */
uint32_t isolation_count(const struct node_core *core);

/** True if the links of CORE lead to a quorum of each of its keys at this moment. */
bool isolation_hears_all_quorums(const struct node_core *core);

/** What is wrong with any other shard of the node. Each has its own links, so this one would not notice. */
struct sibling_trouble {
	bool hangs;
	bool lacks_quorum;
};

/**
 * Tells a client what to expect of a strong request that is late here. `try_other`: it may be better off at another node. `busy`: only
 * because this one writes slowly or a shard hangs, for it does hear a quorum of every key.
 */
void isolation_fill_pong(const struct node_core *core, struct sibling_trouble siblings, struct msg_result *pong);

#endif
