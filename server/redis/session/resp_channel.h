/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the commands on channels share: the guards, and waiting for the hub (channel_hub.h).
 *
 * Channels belong to no database. For grants and rate limits a channel counts as the key of that name in database 0.
 * For the shard's thread.
 */
#ifndef KV_SERVER_REDIS_CHANNEL_H
#define KV_SERVER_REDIS_CHANNEL_H

#include "server/redis/channels/channel_hub.h"
#include "server/redis/session/resp_call.h"

/** Whether the connection may receive from NAME, a channel or the literal start of a pattern. As access_check. */
enum kv_status resp_channel_check(struct resp_session *s, struct slice name, struct error *err);

/**
 * Fails the call and returns false unless it may publish to NAME (OP_PUT) or receive from it (OP_GET). A call counts
 * once in the rate limits.
 */
MUST_USE bool resp_channel_admit(struct resp_call *call, uint16_t opcode, struct slice name);

/** Keeps CALL running until DONE, which gets it as `asker.owner` and ends with resp_channel_end. Fails it without memory. */
void resp_channel_ask(struct resp_call *call, uint16_t opcode, const struct msg_channel *body,
		      void (*done)(struct channel_request *r));

/** The `done` of a call whose plan writes the reply. A request that failed fails the call. */
void resp_channel_end(struct channel_request *r);

/** What CALL, a PUBLISH or SPUBLISH, sends. It borrows from CALL. */
struct msg_channel resp_channel_message(const struct resp_call *call);

/** Whether the user may publish to every channel. Nothing is logged. */
bool resp_channel_allows_all(struct resp_session *s);

#endif
