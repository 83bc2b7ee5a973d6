/* SPDX-License-Identifier: Apache-2.0 */
/**
 * HELLO on a shard's connections: who connects, whether they may, and what is told of this node.
 *
 * A peer that only a map can judge which this node has yet to get is let in as nobody; what it said is kept (conn.claim) and judged once
 * the map is there. One that has not proved to be a node (server/access/peer_gate.h) has an anonymous conn.caller, and is
 * served only while users are disabled.
 */
#ifndef KV_SERVER_GREETING_H
#define KV_SERVER_GREETING_H

#include "server/shard/shard.h"

/** The signed HELLO with which this node opens a link. Valid until the next call on this thread. */
void greeting_fill(struct shard *s, struct msg_hello *ret);

/** Judges HELLO and writes the answer. */
void greeting_take(struct shard *s, struct conn *c, const struct msg_hello *hello, struct msg *ret_reply);

/** Judges a peer again where the map or the catalog requires it. False: the connection is closed. */
bool greeting_is_settled(struct shard *s, struct conn *c);

/**
 * Judges MSG, an OP_JOIN or OP_INIT_RESERVE: without a token, only a node that has proved its name may ask to join. False: it was
 * refused. Logs the refusals that keep this node out of a cluster.
 */
bool greeting_allows_join(struct shard *s, struct conn *c, const struct msg *msg);

#endif
