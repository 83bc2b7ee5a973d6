/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Outgoing links of one shard, one to each other node: everything said to a node, answers included, goes over them.
 *
 * A link carries messages one way; what the other node answers comes over its own link to us. So a link needs no state
 * about requests, and two nodes that dial each other at once need no rule about which connection wins. Messages may be
 * lost: the core's time-outs cover it. A link that cannot connect drops what waits for it with each failed attempt,
 * one whose node does not take messages fast enough drops the newest; both are counted. On a link that is backed up
 * urgent messages overtake the others (peerq.h).
 *
 * An attempt dials every address of the node's name in turn, beginning with the one that worked last, until the right node
 * answers HELLO.
 *
 * All calls on the loop's thread.
 */
#ifndef KV_SERVER_PEER_H
#define KV_SERVER_PEER_H

#include "base/ilist.h"
#include "base/rng.h"
#include "net/tls.h"
#include "proto/msg.h"
#include "server/sys/address.h"
#include "server/sys/budget.h"
#include "server/sys/loop.h"
#include "server/sys/stats.h"

#define PEER_BACKOFF_MIN_US     (50 * USEC_PER_MSEC)
#define PEER_BACKOFF_MAX_US     (1 * USEC_PER_SEC)
#define PEER_REFUSED_RETRY_US   (5 * USEC_PER_SEC) /* after an answer that a quick retry cannot change */
#define PEER_LOOKUP_US          (1 * USEC_PER_SEC) /* until the address that worked last is dialled instead */
#define PEER_LAST_ADDRESS_US    (1 * USEC_PER_SEC) /* for that address to accept the connection */
#define PEER_CONNECT_TIMEOUT_US (3 * USEC_PER_SEC) /* until HELLO is answered, for each address */
#define PEER_WAITING_MAX        ((size_t)1 << 20)  /* unsent bytes before the link is up */
#define PEER_KERNEL_UNSENT_MAX  (512 << 10)        /* bytes in the socket, where nothing can overtake them */

struct peer_events {
	/* FD is about to connect to TO, and may be bound first. NULL: nobody wants to. */
	void (*dialling)(void *owner, int fd, const struct address *to);
	/* Fills the HELLO to say to node TO, perhaps inside a call of this header; it is valid until the next one. */
	void (*hello)(void *owner, node_id to, struct msg_hello *ret);
	/* Whoever is at the address of node INDEX has replied to HELLO; nothing is judged yet. NULL: nobody wants to know. */
	void (*replied)(void *owner, node_id index, const struct msg_hello *reply);
	/* The right node has accepted HELLO, or refused it with progress marks. Unless this returns KV_OK the link fails, before it has sent anything else. */
	enum kv_status (*greeted)(void *owner, const struct msg_hello *reply, struct error *err);
	/* How the cluster calls node INDEX, whose certificate has to name it; empty: not known. Lives as long as the call. */
	struct slice (*name)(void *owner, node_id index);
	/* Node INDEX says that this node's identity may not be used: the process cannot go on. Never inside a call. */
	void (*rejected)(void *owner, node_id index, struct slice why);
	/* The link to node INDEX could not be made, or broke; it is tried again. No call of this header from inside. */
	void (*failed)(void *owner, node_id index, const char *why);
};

struct peer_config {
	struct loop *loop;
	struct tls *tls; /* NULL: links are not encrypted */
	struct budget *budget;
	struct server_stats *stats;
	const struct peer_events *events;
	void *owner;
	uint64_t seed; /* of the back-off's jitter */
};

struct peer_link;

#define PEER_LINKS (NODES_MAX + 1u) /* the nodes, and NODE_GUEST */

struct peer_set {
	struct peer_config config; /* private, all */
	struct rng rng;
	struct ilist dirty;
	int wake_fd; /* names have been looked up */
	bool has_wake;
	struct event wake_event;
	struct peer_link *links[PEER_LINKS];
};

void peer_set_init(struct peer_set *set, const struct peer_config *config);

/** Closes all links. Accepts a zeroed struct. */
void peer_set_release(struct peer_set *set);

/** Node INDEX is reached at ADDRESS from now on; an empty address ends the link. Copied. */
void peer_point(struct peer_set *set, node_id index, struct slice address);

/** Queues a message for node INDEX; it leaves with the next peer_set_flush, or is dropped and counted. */
void peer_send(struct peer_set *set, node_id index, const struct msg *msg);

/** True if the last attempt to connect to node INDEX was refused. The node may be alive, because a firewall can refuse too. */
bool peer_is_refused(const struct peer_set *set, node_id index);

/** End of a round: writes what is queued. */
void peer_set_flush(struct peer_set *set);

/** What HELLO said may have changed: links that said something else say it again on a new connection. */
void peer_set_greet_again(struct peer_set *set);

#endif
