/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a session saw: for each of the last keys the newest copy it wrote or read. A key that had to make room is forgotten,
 * and the session then says so in every token (overflowed), for ever.
 *
 * Any thread; counted, because requests under way hold it.
 */
#ifndef KV_CLIENT_SESSION_H
#define KV_CLIENT_SESSION_H

#include <pthread.h>
#include <stdatomic.h>

#include <kv/client.h>

#include "proto/session_token.h"

_Static_assert(KV_SESSION_TOKEN_SIZE_MAX == SESSION_TOKEN_SIZE_MAX, "the public header repeats this limit");

struct kv_session {
	atomic_uint refs;
	pthread_mutex_t *lock; /* shared with other sessions */
	bool overflowed;
	uint64_t evictions;
	struct version evicted; /* greatest of all that had to make room */
	uint32_t count;
	struct session_entry entries[SESSION_ENTRIES_MAX]; /* used longest ago first */
};

struct kv_session *session_ref(struct kv_session *session);

/** NULL is allowed. */
void session_unref(struct kv_session *session);

/** The token for a request about one key: its entry, if there is one. Returns its size. */
size_t session_key_token(struct kv_session *session, uint64_t key_hash, uint8_t token[SESSION_KEY_SIZE]);

/** When the copy was written that session_key_token names, on the cluster's clock; 0: none. */
hlc_t session_token_hlc(struct slice token);

/** Entries that had to make room so far. */
uint64_t session_evictions(struct kv_session *session);

#define SESSION_SINCE_EVER 0u /* evictions when there had been none */

/** The session saw that copy of that key, perhaps before others. Version 0 is nothing to see. */
void session_note(struct kv_session *session, uint64_t key_hash, struct version ver);

/**
 * The session has written that key, at a version that it does not know but which is not later than BEFORE. The key counts as
 * evicted.
 */
void session_forget(struct kv_session *session, uint64_t key_hash, hlc_t before);

/**
 * Notes all that TOKEN has, but for keys that were evicted since and may have been seen newer: it is no older than what the
 * session had seen when session_evictions gave SINCE. False, and nothing is noted, if it is none; an empty one is nothing.
 */
MUST_USE bool session_absorb(struct kv_session *session, struct slice token, uint64_t since);

#endif
