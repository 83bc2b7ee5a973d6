/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Session tokens: what a session has read or written, in bytes that any node and client can carry on with.
 *
 *    0  u8   format, 1
 *    1  u8   flags: 1 overflowed: the session forgot entries
 *   then entries of 24 bytes, at most SESSION_ENTRIES_MAX:
 *    0  u64  session_key_hash (proto/keyhash.h)     8 u64 ver.hlc     16 u64 ver.id
 *
 * All little-endian. A server looks at the entry of the request's key and answers a token with that entry alone; the client
 * merges it into what it has.
 *
 * Entries with the hashes SESSION_ANNEX_HASH + 0, 1, ... are about no key. They carry the annex (proto/session_past.h), which
 * software that does not know it takes for keys that nobody asks about.
 */
#ifndef KV_PROTO_SESSION_TOKEN_H
#define KV_PROTO_SESSION_TOKEN_H

#include "base/bytes.h"
#include "proto/msg.h"

#define SESSION_FORMAT      1u
#define SESSION_OVERFLOWED  1u
#define SESSION_HEAD_SIZE   2u
#define SESSION_ENTRY_SIZE  24u
#define SESSION_ENTRIES_MAX 170u
#define SESSION_KEY_SIZE    (SESSION_HEAD_SIZE + SESSION_ENTRY_SIZE) /* most that session_encode writes */
#define SESSION_ANNEX_HASH  UINT64_C(0x6B76616E6E657800)

_Static_assert(SESSION_HEAD_SIZE + SESSION_ENTRIES_MAX * SESSION_ENTRY_SIZE <= SESSION_TOKEN_SIZE_MAX,
	       "a full token can be sent");

/** What a token says about one key. */
struct session {
	struct version seen; /* greatest version the session has read or written; none: it has no entry */
	bool overflowed;     /* and then it may have forgotten the entry */
};

struct session_entry {
	uint64_t key_hash;
	struct version ver;
};

static inline bool session_is_newer(struct version a, struct version b)
{
	return a.hlc != b.hlc ? a.hlc > b.hlc : a.id > b.id;
}

static inline bool session_is_annex(struct session_entry entry)
{
	return entry.key_hash - SESSION_ANNEX_HASH < SESSION_ENTRIES_MAX;
}

/** Why TOKEN is none (static text), or NULL. An empty token is valid, and says nothing. */
static inline const char *session_flaw(struct slice token)
{
	if (token.size >= SESSION_HEAD_SIZE &&
	    (token.data[0] != SESSION_FORMAT || (token.data[1] & ~SESSION_OVERFLOWED) != 0))
		return "this version does not support the session token's format; start a new session";
	if (token.size > 0 && token.size % SESSION_ENTRY_SIZE != SESSION_HEAD_SIZE)
		return "the session token is truncated";
	return token.size / SESSION_ENTRY_SIZE > SESSION_ENTRIES_MAX ? "the session token has more than 170 entries"
								     : NULL;
}

/* These three are for a token without a flaw. */
static inline bool session_is_overflowed(struct slice token) { return token.size > 0 && token.data[1] != 0; }
static inline size_t session_entry_count(struct slice token) { return token.size / SESSION_ENTRY_SIZE; }

static inline struct session_entry session_entry_at(struct slice token, size_t index)
{
	KV_ASSERT(index < session_entry_count(token));
	const uint8_t *at = token.data + SESSION_HEAD_SIZE + index * SESSION_ENTRY_SIZE;
	return (struct session_entry){load_le64(at), {.hlc = load_le64(at + 8), .id = load_le64(at + 16)}};
}

static inline void session_entry_store(struct session_entry entry, uint8_t at[SESSION_ENTRY_SIZE])
{
	store_le64(at, entry.key_hash);
	store_le64(at + 8, entry.ver.hlc);
	store_le64(at + 16, entry.ver.id);
}

/** Writes a token with COUNT entries, and returns its size. */
static inline size_t session_write(bool overflowed, const struct session_entry *entries, size_t count,
				   uint8_t *token)
{
	token[0] = SESSION_FORMAT;
	token[1] = overflowed ? SESSION_OVERFLOWED : 0;
	for (size_t i = 0; i < count; i++)
		session_entry_store(entries[i], token + SESSION_HEAD_SIZE + i * SESSION_ENTRY_SIZE);
	return SESSION_HEAD_SIZE + count * SESSION_ENTRY_SIZE;
}

/**
 * Reads what TOKEN says about the key with KEY_HASH. Of several entries the greatest counts. KV_INVALID with the reason in
 * *RET_WHY (static) if it is no token.
 */
static inline enum kv_status session_decode(struct slice token, uint64_t key_hash, struct session *ret,
					    const char **ret_why)
{
	const char *flaw = session_flaw(token);
	if (flaw) {
		*ret_why = flaw;
		return KV_INVALID;
	}
	*ret = (struct session){.overflowed = session_is_overflowed(token)};
	for (size_t i = 0; i < session_entry_count(token); i++) {
		struct session_entry entry = session_entry_at(token, i);
		if (entry.key_hash == key_hash && session_is_newer(entry.ver, ret->seen))
			ret->seen = entry.ver;
	}
	return KV_OK;
}

/** Writes the token of one key; without an entry if nothing was seen. Returns its size. */
MUST_USE static inline size_t session_encode(uint64_t key_hash, struct session known,
					     uint8_t token[SESSION_KEY_SIZE])
{
	const struct session_entry entry = {key_hash, known.seen};
	return session_write(known.overflowed, &entry, session_is_newer(known.seen, (struct version){0}), token);
}

#endif
