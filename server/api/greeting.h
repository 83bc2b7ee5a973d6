/* SPDX-License-Identifier: Apache-2.0 */
/**
 * HELLO on a shard's connections: who connects, whether they may, and what is told of this node.
 *
 * A peer that only a map can judge which this node has yet to get is let in as nobody; what it said is kept (conn.claim) and judged once
 * the map is there.
 */
#ifndef KV_SERVER_GREETING_H
#define KV_SERVER_GREETING_H

#include "server/shard/shard.h"

/** What this node says of itself. */
void greeting_fill(struct shard *s, struct msg_hello *ret);

/** Judges HELLO and writes the answer. */
void greeting_take(struct shard *s, struct conn *c, const struct msg_hello *hello, struct msg *ret_reply);

/** Judges who was let in as nobody, if that can be done by now. False: the connection is closed. */
bool greeting_is_settled(struct shard *s, struct conn *c);

#endif
