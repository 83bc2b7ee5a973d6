/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The client's side of a session, for the library and the Redis port: the newest copy of each of its last keys, and a summary of
 * all that it has forgotten (proto/session_past.h).
 *
 * Invariant: every copy that the session has seen is covered by its key's entry, or the key has no entry and the past covers it.
 *
 * Entries leave roughly in the order of their last use. Which one leaves decides only whether later reads need a certain replica.
 *
 * To forget a copy that its source has not reported on a quorum would tie all forgotten keys to that node, if it crashed now. Such an entry
 * moves to the reserve instead, a set-associative table that grows on demand. Nothing else allocates, and no call locks.
 */
#ifndef KV_PROTO_SESSION_MEMORY_H
#define KV_PROTO_SESSION_MEMORY_H

#include "proto/session_past.h"

#define SESSION_MEMORY_KEYS  256u /* the oldest third leaves out of order, so the last 170 keys are always there */
#define SESSION_RECENT       16u  /* responses whose sources count as alive */
#define SESSION_RESERVE_WAYS 16u  /* entries in a set of the reserve */
#define SESSION_BATCH_LARGE  128u /* keys; a token with an annex lists that many */
#define SESSION_SINCE_EVER   0u   /* `evictions` when there had been none */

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
	uint64_t on_quorum[SESSION_NODES_MAX]; /* the watermark that each node of the past has sent last */
	struct session_copy *reserve;          /* owned; a place is free if its spread is not SPREAD_ALONE */
	uint32_t reserve_capacity, reserve_max;
	node_id recent[SESSION_RECENT];
	uint32_t recent_next;
	uint64_t imported;                               /* hash of the token that was imported last */
	struct session_copy copies[SESSION_MEMORY_KEYS]; /* used longest ago first */
};

/** CAPACITY is from 1 to SESSION_MEMORY_KEYS. RESERVE_MAX is 0, or a power of two from SESSION_RESERVE_WAYS up. */
void session_memory_init(struct session_memory *m, uint32_t capacity, uint32_t reserve_max);

/** Frees the reserve. A zeroed M is allowed. */
void session_memory_release(struct session_memory *m);

/** Writes the token for a request about one key, and returns its size. IS_BOUND: the request is a get at level session. */
size_t session_memory_ask(const struct session_memory *m, uint64_t key_hash, bool is_bound,
			  uint8_t token[SESSION_ASK_SIZE]);

/**
 * The same for one of BATCH_SIZE requests that are sent together. A large batch prefers copies that are on a quorum: its responses
 * come before any report on them, and a token that is exported right after it has no room for them all.
 */
size_t session_memory_ask_in_batch(const struct session_memory *m, uint64_t key_hash, bool is_bound,
				   size_t batch_size, uint8_t token[SESSION_ASK_SIZE]);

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

/** Writes the whole session as a token, and returns its size. It lists every key of a session that has at most SESSION_ENTRIES_MAX. */
size_t session_memory_export(const struct session_memory *m, uint8_t token[SESSION_TOKEN_SIZE_MAX]);

/** Merges an exported session into M. False as for session_memory_absorb. */
MUST_USE bool session_memory_import(struct session_memory *m, struct slice token);

#endif
