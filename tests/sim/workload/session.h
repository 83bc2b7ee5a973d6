/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Session tokens as clients keep them: the newest copy of each key that the session was answered with. Clients that share a
 * session take answers into the same one, as if they passed the token on at once.
 *
 * A session also runs the clients' own code, with room for only a key or two, so that it forgets all the time.
 */
#ifndef KV_SIM_SESSION_H
#define KV_SIM_SESSION_H

#include "proto/session_memory.h"
#include "verify/history.h"

#define SESSIONS_MAX 4u

struct sim_session {
	struct stamp copies[8];           /* by key */
	struct session_source sources[8]; /* of those copies, as the first response that knew one has named it */
	uint64_t on_quorum[NODES_MAX];    /* the highest watermark in each node's responses */
	struct session_memory memory;
	struct session_memory
		forgetful; /* gets the same responses, and forgets each at once; few runs fill `memory` */
};

/** Appends the token that the session's memory gives a request for KEY. Returns the SINCE for session_memory_absorb. */
uint64_t session_own_token(const struct sim_session *s, uint32_t key, bool is_bound, size_t batch_size,
			   struct buf *out);

/** The session moves to another client, which knows only the exported token. No request of it may be in flight. */
void session_move(struct sim_session *s, uint32_t capacity, uint32_t reserve_max);

/**
 * What the token that MEMORY would give a session get of KEY fails to demand (static text); NULL if it covers what S has
 * seen. A wrong summary makes a read go back only if a replica also lags and its source fails, which few runs bring about.
 */
const char *session_token_gap(const struct sim_session *s, const struct session_memory *memory, uint32_t key);

/** Appends the token to send with a request for KEY. WITHOUT: leave the key's entry out and mark the token overflowed. */
void session_token(const struct sim_session *s, uint32_t key, bool without, struct buf *out);

/** Takes an answer's token into the session; *ret is what it holds for KEY. False if it is malformed or of another key. */
bool session_take(struct sim_session *s, uint32_t key, struct slice token, struct stamp *ret);

#endif
