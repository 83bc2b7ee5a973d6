/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The subscriptions of one node, by topic: a channel, a pattern or a shard channel.
 *
 * All shards share the table, under one lock, so that a message is matched and counted once. It is then posted to the
 * shards that have members, and each walks its own lists without the lock. A topic lives while it has members or
 * messages on their way. Messages that one thread posts arrive in that order.
 *
 * Any thread, unless a function says otherwise. Arguments are borrowed.
 */
#ifndef KV_SERVER_REDIS_CHANNEL_TOPICS_H
#define KV_SERVER_REDIS_CHANNEL_TOPICS_H

#include "base/bytes.h"
#include "server/link/outq.h"
#include "server/shard/shard.h"

struct topics;
struct topic;
struct topic_member;

/** Called on the member's shard. They may not remove any member. */
struct topic_events {
	void (*message)(struct topic_member *m, struct slice channel, struct slice message,
			struct outq_share *owner);             /* of MESSAGE */
	void (*lost)(struct topic_member *m, const char *why); /* it may have missed messages */
};

/** One subscription, in the memory of its owner. Private; zeroed while it is in no topic. */
struct topic_member {
	struct topic *topic;
	const struct topic_events *events;
	struct ilink in_topic, in_shard;
};

/** Never NULL. */
struct topics *topics_new(struct server *server);

/** All members have left, and the shards' inboxes are empty. */
void topics_free(struct topics *t);

/** On the thread of S. False if a new pattern would exceed RESP_PATTERNS_COST_MAX. */
MUST_USE bool topics_join(struct topics *t, struct shard *s, enum topic_kind kind, struct slice name,
			  const struct topic_events *events, struct topic_member *m);

/** On the thread of S. M may be in no topic. */
void topics_leave(struct topics *t, struct shard *s, struct topic_member *m);

/** The memory of a topic besides its name and pattern. */
size_t topics_overhead(const struct topics *t);

/** How many topics of KIND have members. */
size_t topics_of_kind(struct topics *t, enum topic_kind kind);

bool topics_is_empty(struct topics *t);

/** The members that a message on the channel of M would reach. */
uint64_t topics_count(struct topics *t, const struct msg_channel *m);

/** Posts M to them and returns their number. */
uint64_t topics_deliver(struct topics *t, const struct msg_channel *m);

/** On the thread of S: calls `lost` for all of its members. */
void topics_lose(struct topics *t, struct shard *s, const char *why);

/**
 * Appends the rows that answer QUERY: one for each of its rows, or without any, one for each topic that its pattern
 * matches. With `count`, a row has topics_count. False if they were cut off at RESP_TOPIC_ROWS_SIZE_MAX.
 */
MUST_USE bool topics_list(struct topics *t, const struct msg_channel *query, struct buf *rows);

struct topic_row {
	struct slice name;
	uint64_t count;
};

void topic_row_put(struct buf *rows, struct slice name, uint32_t count);

/** False at the end, or at a malformed row. */
MUST_USE bool topic_row_take(struct reader *in, struct topic_row *ret);

#endif
