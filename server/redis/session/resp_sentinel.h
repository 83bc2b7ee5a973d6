/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Which node a Sentinel names as the master, and the messages on +switch-master (decision 0231).
 *
 * Some clients ask once, and then move only when a Sentinel tells them to. No node knows which one they use. So when a peer is
 * lost, each node that can serve tells its own listeners what it would now reply. Nothing passes between nodes. A shard looks at
 * its failure detector only while it has listeners. For the shard's thread.
 */
#ifndef KV_SERVER_REDIS_SENTINEL_H
#define KV_SERVER_REDIS_SENTINEL_H

#include "server/redis/session/resp_notify.h"
#include "server/shard/shard.h"
#include "server/sys/address.h"

#define RESP_SWITCH_MASTER "+switch-master"

/** A client chooses by a suffix of redis.master_name. */
enum resp_master {
	MASTER_STRONG,   /* this node, unless it is stranded */
	MASTER_EVENTUAL, /* this node, even then */
	MASTER_SINGLE,   /* the first member that serves, for clients that need all Sentinels to agree */
	MASTER_LOCAL,    /* the same among the members of this node's region, even if that region is alone */
	MASTER_KINDS,
};

struct resp_endpoint {
	char host[ADDRESS_SIZE_MAX], port[sizeof "65535"];
};

/** False if NAME is that of no master. */
MUST_USE bool resp_sentinel_parse(const struct shard *shard, struct slice name, enum resp_master *ret);

/** The Redis port of NODE, which may be this one. False if it is not known. */
MUST_USE bool resp_sentinel_endpoint(const struct shard *shard, node_id node, struct resp_endpoint *ret);

/** True if NODE is a member, and one of the Sentinels of KIND. */
bool resp_sentinel_includes(const struct shard *shard, enum resp_master kind, node_id node);

/** True if the process of NODE has ended: it closed its connections, and its port refuses new ones. Any other node may be alive. */
bool resp_sentinel_is_dead(const struct shard *shard, node_id node);

/** Finds the master of KIND. Returns NULL, or in static storage why there is none. */
const char *resp_sentinel_master(const struct shard *shard, enum resp_master kind, struct resp_endpoint *ret);

/** SUB has become active, or is being removed. Both do nothing unless it covers RESP_SWITCH_MASTER. */
void resp_sentinel_add(struct resp_subscription *sub);
void resp_sentinel_remove(struct resp_subscription *sub);

#endif
