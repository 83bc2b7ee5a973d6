/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The client's side of a session, for the library and the Redis port: the newest copy of each of its last keys, and a summary of
 * all that it has forgotten (proto/session_past.h).
 *
 * Invariant: every copy that the session has seen is covered by its key's entry, or the key has no entry and the past covers it.
 *
 * Entries leave roughly in the order of their last use. Which one leaves decides only whether later reads need a certain replica.
 * No call allocates or locks.
 */
#ifndef KV_PROTO_SESSION_MEMORY_H
#define KV_PROTO_SESSION_MEMORY_H

#include "proto/session_past.h"

#define SESSION_MEMORY_KEYS 256u /* the oldest third leaves out of order, so the last 170 keys are always there */
#define SESSION_RECENT      16u  /* responses whose sources count as alive */
#define SESSION_SINCE_EVER  0u   /* `evictions` when there had been none */

struct session_copy {
	struct session_entry entry;
	uint64_t position; /* this and the node: as in struct session_source */
	node_id node;
	enum session_spread spread;
};

struct session_memory {
	/* read-only */
	bool overflowed;
	uint64_t evictions;
	uint32_t count;

	/* private */
	uint32_t capacity;
	struct version evicted; /* no forgotten version is higher, as far as is known */
	struct session_past past;
	node_id recent[SESSION_RECENT];
	uint32_t recent_next;
	uint32_t exported_min;                           /* entries of the longest token so far */
	uint64_t imported;                               /* hash of the token that was imported last */
	struct session_copy copies[SESSION_MEMORY_KEYS]; /* used longest ago first */
};

/** CAPACITY is from 1 to SESSION_MEMORY_KEYS. */
void session_memory_init(struct session_memory *m, uint32_t capacity);

/** Writes the token for a request about one key, and returns its size. IS_BOUND: the request is a get at level session. */
size_t session_memory_ask(const struct session_memory *m, uint64_t key_hash, bool is_bound,
			  uint8_t token[SESSION_ASK_SIZE]);

/** The same for a scan. Its past covers all that the session has seen. */
size_t session_memory_ask_all(const struct session_memory *m, uint8_t token[SESSION_ASK_SIZE]);

/**
 * Takes the TOKEN of a response, which is no older than what the session had seen when `evictions` was SINCE. False, and nothing
 * changes, if it is no token; an empty one says nothing.
 */
MUST_USE bool session_memory_absorb(struct session_memory *m, struct slice token, uint64_t since);

/** The session has seen a copy that is on a quorum. Version 0 is nothing to see. */
void session_memory_note(struct session_memory *m, uint64_t key_hash, struct version ver);

/** The session has written the key to a quorum, at a version that it does not know but which is not later than BEFORE. */
void session_memory_forget(struct session_memory *m, uint64_t key_hash, hlc_t before);

/** The same for keys that it cannot list. */
void session_memory_forget_all(struct session_memory *m);

/** Writes the whole session as a token, and returns its size. No token is shorter than one that M has exported or imported. */
size_t session_memory_export(struct session_memory *m, uint8_t token[SESSION_TOKEN_SIZE_MAX]);

/** Merges an exported session into M. False as for session_memory_absorb. */
MUST_USE bool session_memory_import(struct session_memory *m, struct slice token);

#endif
