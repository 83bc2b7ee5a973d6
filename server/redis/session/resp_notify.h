/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The subscriptions of a connection. One to a channel is a member of a topic (channel_topics.h). One to keyspace
 * notifications is a member of a watch (resp_watch.h), whose events it writes as Redis's messages.
 * A pattern such as `__key*` is both.
 *
 * A wildcard is a pattern that matches notifications without naming them, such as `*`. Programs use those for ordinary messages, so
 * as in Redis a wildcard gets notifications only while they are switched on.
 *
 * A slow subscriber costs bounded memory. With too much unsent output its watches are not polled, which loses nothing
 * within the bucket's retention. Channels cannot wait, so at the output limit the connection is closed.
 * Redis has no way to report a gap or a revoked grant, so these close the connection.
 *
 * The session owns its subscriptions. The last member of a watch that is removed while the poll is parked stays until the core has answered.
 * For the shard's thread.
 */
#ifndef KV_SERVER_REDIS_NOTIFY_H
#define KV_SERVER_REDIS_NOTIFY_H

#include "base/buf.h"
#include "base/hmap.h"
#include "resp/resp_glob.h"
#include "server/redis/channels/channel_topics.h"
#include "server/redis/session/resp_watch.h"
#include "server/shard/node.h"

struct resp_session;

enum resp_subscription_state { SUBSCRIPTION_NEW, SUBSCRIPTION_ACTIVE, SUBSCRIPTION_REMOVED };

struct resp_subscription {
	struct ilink link; /* in resp_notify.listed, or .removed */
	enum resp_subscription_state state;
	enum topic_kind kind;
	struct resp_glob *glob; /* of a pattern */
	struct slice name;
	struct resp_scope scope;
	struct buf cursor; /* while it is NEW: a position from before its confirmation */
	struct resp_session *session;
	struct ilink sentinel_link; /* for resp_sentinel.h */

	/* private */
	struct hmap_node node; /* in resp_notify.by_name while it is listed */
	struct topic_member member;
	size_t size; /* taken from limits.memory */
	uint64_t id;
	struct resp_watcher watcher;
	uint8_t bytes[]; /* of the name */
};

/** The subscriptions of one session. */
struct resp_notify {
	struct ilist listed;  /* NEW and ACTIVE, oldest first */
	uint32_t active;      /* how many of them are ACTIVE */
	uint32_t sharded;     /* how many of those are to shard channels */
	uint32_t watches;     /* how many of the listed ones are watched */
	uint32_t cost;        /* the sum of resp_glob_cost over them */
	uint32_t own_classes; /* that its user has set without the right to set those of the node; otherwise 0 */

	/* private */
	uint32_t held; /* watched ones, listed or removed */
	struct hmap by_name;
	struct ilist removed;
	struct loop_timer timer;
	struct buf verdict; /* the error with which the timer closes the connection */
};

void resp_notify_init(struct resp_session *s);

/** S leaves its watches, which must not outlive the shard's engine. */
void resp_notify_stop(struct resp_session *s);
void resp_notify_release(struct resp_session *s);

/**
 * Lists a NEW subscription, copying NAME, into which SCOPE points. It takes over GLOB, also if it fails. NULL: a limit or
 * limits.memory is reached.
 */
struct resp_subscription *resp_notify_add(struct resp_session *s, enum topic_kind kind, struct slice name,
					  struct resp_glob *glob, const struct resp_scope *scope);

/** The listed subscription with that name, or NULL. */
struct resp_subscription *resp_notify_find(const struct resp_session *s, enum topic_kind kind, struct slice name);

/** Makes SUB a member of its topic. False if the node's patterns would exceed RESP_PATTERNS_COST_MAX. */
MUST_USE bool resp_notify_join(struct resp_subscription *sub);

/** True if only keyspace notifications may use CHANNEL. */
bool resp_notify_is_reserved(struct slice channel);

bool resp_notify_covers_wildcards(const struct server *server);

/** Any thread: what CONFIG SET notify-keyspace-events does with CLASSES on this node. Existing wildcards follow a moment later. */
void resp_notify_configure(struct server *server, uint32_t classes);

/** What CONFIG GET shows to S, as a set of resp_classes.h. */
uint32_t resp_notify_classes(const struct resp_session *s);

/** The request that establishes a watch for SUB. It borrows from SUB. */
struct msg_request resp_notify_request(const struct resp_subscription *sub);

/** Starts to deliver events: at least those of the writes that begin from now on. */
void resp_notify_activate(struct resp_subscription *sub);

/** Sends MESSAGE on CHANNEL to SUB, which is active. It checks no grant, and removes no subscription. */
void resp_notify_send(const struct resp_subscription *sub, struct slice channel, struct slice message);

/** Nothing more is delivered for SUB, which may be freed. */
void resp_notify_remove(struct resp_subscription *sub);
void resp_notify_remove_all(struct resp_session *s);

/** Appends the header of a message with COUNT elements, and KIND as the first. */
void resp_notify_begin(struct buf *out, bool resp3, size_t count, const char *kind);

#endif
