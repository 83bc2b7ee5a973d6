/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What the levels session and bounded add to an operation: what the request demands, and what the answer tells.
 */
#ifndef KV_REPLICATION_LEVEL_H
#define KV_REPLICATION_LEVEL_H

#include "replication/op/op.h"

/** Whether the request's level, token and bound fit each other and its opcode; KV_INVALID with the reason if not. */
enum kv_status level_check(const struct msg_request *r, uint16_t opcode, const char **ret_text);

/** Takes token and bound over from a request that level_check let pass. */
void level_take(struct op *op, const struct msg_request *r);

/** OP, which has a session, is about to be freed. */
void level_release(struct node_core *core, struct op *op);

/** True if the session saw more keys than its token remembers, and OP's may be one of them. */
bool level_session_has_forgotten(const struct op *op);

/** True if the session that reads by OP wants the source of the best record told, and this node could name none. */
bool level_lacks_source(const struct node_core *core, const struct op *op);

/** True if the best record told is no older than what the session has seen. */
bool level_session_is_met(const struct op *op);

/**
 * True if the session's read OP has heard all replicas but those that are down, and its client retries by itself until they return.
 * A read that waited here would keep the client's other reads out of its congestion window.
 */
bool level_client_can_wait(const struct node_core *core, const struct op *op);

/** Answers the session's read OP with KV_UNAVAILABLE and the reason. */
void level_fail_session(struct node_core *core, struct op *op);

/** Says that a session's read needs NODE although a quorum is up. The text lives as long as the actions. */
const char *level_lone_copy_text(struct node_core *core, node_id node);

/**
 * Until when OP, which needs no quorum, waits for one because its session prefers that. 0 if it does not, or if no quorum is both
 * near and prompt.
 */
usec_t level_quorum_wait_us(const struct node_core *core, const struct op *op);

/** Adds token and staleness to an answer. */
void level_answer(struct node_core *core, struct op *op, struct msg_result *result);

/** The token of a session that has seen SEEN of the key. It lives as long as the actions. */
struct slice level_token(struct node_core *core, uint32_t bucket, struct slice key, struct version seen);

#endif
