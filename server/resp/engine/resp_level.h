/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The consistency level of a connection, and the causal state that a client library would keep for it: a clock floor
 * that orders its writes after everything it has seen, and at level session the versions of the keys it used.
 *
 * The level is that of KV.CONSISTENCY, else that of the bucket's policy, else strong.
 */
#ifndef KV_SERVER_RESP_LEVEL_H
#define KV_SERVER_RESP_LEVEL_H

#include "proto/msg.h"
#include "proto/session_token.h"

struct resp_session;
struct resp_task;
struct resp_seen;

/** Zero-initialised is valid. */
struct resp_level {
	enum msg_level level; /* these three are set by KV.CONSISTENCY */
	uint32_t staleness_ms;
	enum msg_acks acks;
	enum msg_acks least_acks; /* of the writes so far; ACKS_DEFAULT before the first */
	hlc_t floor;              /* private */
	struct resp_seen *seen;   /* private */
};

void resp_level_release(struct resp_level *level);

/** The policy of the bucket, with the level, bound and acks that apply to this connection. */
struct bucket_policy resp_level_in_force(const struct resp_session *s);

/** Sets the level of M and what goes with it. M may point into TOKEN afterwards. */
void resp_level_apply(struct resp_session *s, struct msg *m, uint8_t token[SESSION_KEY_SIZE]);

/** The time of a new write. */
hlc_t resp_level_issue_time(struct resp_session *s);

/** The connection has read or written VERSION of KEY. */
void resp_level_note(struct resp_session *s, uint32_t bucket, struct slice key, struct version version);

/** Takes note of the result of TASK's request. */
void resp_level_learn(struct resp_session *s, const struct resp_task *task, const struct msg_result *result);

#endif
