/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the Redis ports of a cluster tell each other about scripts: their sources, and claims on hot keys.
 *
 * A load balancer sends SCRIPT LOAD and EVALSHA to different nodes, and some clients do not handle NOSCRIPT. So a loaded
 * script is pushed to every node that is up, and a node that lacks a script asks them all. For the shard's thread.
 */
#ifndef KV_SERVER_REDIS_SHARE_H
#define KV_SERVER_REDIS_SHARE_H

#include "server/shard/shard.h"

#define RESP_SHARE_US USEC_PER_SEC /* the longest wait for other nodes */

/** A request to all other nodes. Zeroed, it is not in flight. */
struct resp_ask {
	void (*done)(struct resp_ask *ask); /* private, and all below */
	struct ilink link;
	struct loop_timer timer;
	uint64_t id, user_id;
	uint32_t pending;
};

/**
 * Sends OPCODE: OP_SCRIPT_KEEP with a source, OP_SCRIPT_FIND with a SHA-1, or OP_SCRIPT_FLUSH. DONE is called later, when all
 * have replied, when the script that was asked for is in the cache, or after RESP_SHARE_US. It may not call a core. False,
 * and it is not called, if there is nobody to ask. With ASK NULL, nothing waits for the replies.
 * The script is cached for USER_ID, as by resp_scripts_keep.
 */
bool resp_share_ask(struct shard *s, struct resp_ask *ask, uint64_t user_id, uint16_t opcode, struct slice argument,
		    void (*done)(struct resp_ask *ask));

/** DONE is not called. ASK need not be in flight. */
void resp_share_cancel(struct resp_ask *ask);

/** Sends M to the other nodes that are up, and returns their number. */
uint32_t resp_share_send(struct shard *s, const struct msg *m);

static inline bool resp_share_takes(uint16_t opcode) { return opcode >= OP_SCRIPT_KEEP && opcode <= OP_KEY_CLAIM; }

/** Takes a request or a reply from the node FROM. This node need not have a Redis port. */
void resp_share_hear(struct shard *s, node_id from, const struct msg *m);

#endif
