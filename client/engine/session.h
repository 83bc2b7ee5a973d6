/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A session of the library: a struct session_memory (proto/session_memory.h) under a lock.
 *
 * Any thread; counted, because requests under way hold it.
 */
#ifndef KV_CLIENT_SESSION_H
#define KV_CLIENT_SESSION_H

#include <pthread.h>
#include <stdatomic.h>

#include <kv/client.h>

#include "proto/session_memory.h"

_Static_assert(KV_SESSION_TOKEN_SIZE_MAX == SESSION_TOKEN_SIZE_MAX, "the public header repeats this limit");

struct kv_session {
	atomic_uint refs;
	pthread_mutex_t *lock; /* shared with other sessions */
	bool is_private;       /* a client's own, which cannot be exported */
	struct session_memory memory;
};

struct kv_session *session_ref(struct kv_session *session);

/** NULL is allowed. */
void session_unref(struct kv_session *session);

/** session_memory_ask_in_batch. A private session keeps any batch in its reserve, so its size does not matter. *RET_SINCE is for session_absorb with the response. */
size_t session_key_token(struct kv_session *session, uint64_t key_hash, bool is_bound, size_t batch_size,
			 uint8_t token[SESSION_ASK_SIZE], uint64_t *ret_since);

/** session_memory_ask_all. */
size_t session_scan_token(struct kv_session *session, uint8_t token[SESSION_ASK_SIZE]);

/** When the copy was written that session_key_token names, on the cluster's clock; 0: none. */
hlc_t session_token_hlc(struct slice token);

/* These are the functions of session_memory.h with the same names. */
void session_note(struct kv_session *session, uint64_t key_hash, struct version ver);
void session_forget(struct kv_session *session, uint64_t key_hash, hlc_t before);
MUST_USE bool session_absorb(struct kv_session *session, struct slice token, uint64_t since);

#endif
