/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Carries the messages of channels between nodes: best-effort FIFO broadcast with gap detection (decision 0195).
 *
 * Leases. A node with subscribers sends LISTEN to every other node once a second. That entitles it to all their messages
 * for RESP_LISTEN_LEASE_US, whatever the channel, and so does a new link. A subscription is confirmed only after every
 * reachable node has answered a LISTEN, so it gets every message that is published afterwards.
 *
 * Order and gaps. Shard 0 numbers the node's messages and sends them over its one link to each node. A reply to LISTEN
 * takes the same way and carries the last number. A receiver that sees a number skipped disconnects its subscribers. So
 * does a node that cannot reach half of the cluster, or a node that others still hear. Nothing is sent twice.
 *
 * Flow control. A PUBLISH ends when the reachable listeners have replied with their counts, and only
 * RESP_PUBLISH_WINDOW_SIZE bytes are unanswered at a time.
 *
 * TOPICS and REDIS_CLIENTS are questions to the other nodes. They end in the same way, without the nodes that are down.
 *
 * The hub's state belongs to the thread of shard 0, and other shards post to it. The port owns the hub.
 */
#ifndef KV_SERVER_REDIS_CHANNEL_HUB_H
#define KV_SERVER_REDIS_CHANNEL_HUB_H

#include "base/hmap.h"
#include "server/redis/channels/channel_topics.h"

struct channel_hub;

struct channel_request;

/** Who asks, on whose thread `done` is called. It is not called if the connection has been closed. */
struct channel_asker {
	struct shard *shard;
	uint64_t conn;                           /* its handle */
	void (*done)(struct channel_request *r); /* NULL: nobody waits */
	void *owner;
};

/** What a shard asks of the cluster. The hub frees it after `done`. */
struct channel_request {
	struct channel_asker asker;

	/* For `done`. */
	const char *failure; /* why nothing was done, or NULL */
	uint64_t count;  /* PUBLISH: the subscriptions that were reached. REDIS_CLIENTS: the sum of the replies */
	struct buf rows; /* TOPICS: those of each node, one after the other. REDIS_CLIENTS: of each other node */
	bool truncated;

	/* private */
	struct loop_item item;
	struct channel_hub *hub;
	struct msg msg;
	node_id from; /* if this only carries the message of another node to shard 0 */
	size_t size;  /* taken from limits.memory */
	struct ilink link;
	struct hmap_node by_id;
	usec_t due_us;
	uint64_t awaited[NODES_MAX / 64]; /* a bit for each node */
	uint8_t bytes[];
};

/** On the thread of S: takes M, a borrowed REDIS_CLIENTS, and sends node FROM its reply later. */
typedef void channel_clients_fn(struct shard *s, node_id from, const struct msg *m);

/** Before the shards run. Never NULL. */
struct channel_hub *channel_hub_new(struct server *server, channel_clients_fn *serve_clients);

/** After the shards' threads have ended, and before the shards are freed. */
void channel_hub_stop(struct channel_hub *hub);

/** After the shards are freed. */
void channel_hub_free(struct channel_hub *hub);

struct topics *channel_hub_topics(struct channel_hub *hub);

/** On the thread of S. True if a subscription may be confirmed at once; otherwise ask with OP_LISTEN first. */
bool channel_hub_is_listening(const struct channel_hub *hub, const struct shard *s);

/** On any thread. False if no other node has a subscriber. */
bool channel_hub_has_listeners(const struct channel_hub *hub);

/**
 * On the asker's thread: starts OPCODE, one of proto/msg_channel.h, with a copy of BODY. The messages of one shard keep
 * their order. `done` never runs inside this call.
 */
void channel_hub_ask(struct channel_hub *hub, const struct channel_asker *asker, uint16_t opcode,
		     const struct msg_channel *body);

/* For server/api, on the thread of S, also on a node without the Redis port. */

/** Takes M, a message with BODY_CHANNEL, from node FROM. */
void channel_hub_hear(struct shard *s, node_id from, const struct msg *m);

/** The link of S to NODE is up. */
void channel_hub_link_up(struct shard *s, node_id node);
void channel_hub_link_failed(struct shard *s, node_id node);

#endif
