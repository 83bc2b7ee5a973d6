/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The messages between nodes that carry the channels of the Redis port. server/redis/channels/channel_hub.h has the protocol. The
 * server takes them before any core. Included by proto/msg.h.
 */
#ifndef KV_PROTO_MSG_CHANNEL_H
#define KV_PROTO_MSG_CHANNEL_H

#include "proto/msg_types.h"

/** The three name spaces of subscriptions. Numbers never change. */
enum topic_kind { TOPIC_CHANNEL = 0, TOPIC_PATTERN = 1, TOPIC_SHARD_CHANNEL = 2, TOPIC_KINDS };

/**
 * OP_PUBLISH, OP_LISTEN, OP_TOPICS and their replies.
 *
 * Also OP_REDIS_CLIENTS. Its `value` has a row for each word of a CLIENT LIST, CLIENT KILL or CONFIG SET. Its `name`, if any, limits that
 * to the connections of one user. The reply has the lines in `value`, unless they are `truncated`, or the `count` of those closed.
 */
struct msg_channel {
	uint32_t kind;      /* PUBLISH, TOPICS: enum topic_kind */
	struct slice name;  /* PUBLISH: the channel. TOPICS without a value: a pattern for the names */
	struct slice value; /* PUBLISH: the message. TOPICS and its reply: rows of names and counts */
	uint64_t run;       /* PUBLISH, reply to LISTEN: identifies the sending process */
	uint64_t sequence;  /* with `run`: how many messages that process has published */
	uint64_t
		count; /* reply to PUBLISH: the subscriptions that get the message. TOPICS: not 0 if patterns count too */
	bool truncated; /* reply to TOPICS: not all rows fit */
};

#endif
