/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/workload/session.h"

#include "base/bytes.h"
#include "proto/keyhash.h"
#include "tests/sim/workload/value.h"

/* The token's bytes are in docs/reference/protocol.md; written and read here anew, so that a mistake of the core shows. */
#define TOKEN_FORMAT     1u
#define TOKEN_HEAD_SIZE  2u
#define TOKEN_ENTRY_SIZE 24u
#define TOKEN_ANNEX      UINT64_C(0x6B76616E6E6578)

static uint64_t hash_of(uint32_t key)
{
	char text[16];
	return key_hash(value_key(key, text));
}

void session_token(const struct sim_session *s, uint32_t key, bool without, struct buf *out)
{
	KV_ASSERT(key < ARRAY_SIZE(s->copies));
	const struct stamp *copy = &s->copies[key];
	buf_append_u8(out, TOKEN_FORMAT);
	buf_append_u8(out, without);
	if (without || stamp_is_none(*copy))
		return;
	buf_append_le64(out, hash_of(key));
	buf_append_le64(out, copy->hi);
	buf_append_le64(out, copy->lo);
}

uint64_t session_own_token(const struct sim_session *s, uint32_t key, bool is_bound, struct buf *out)
{
	uint8_t token[SESSION_ASK_SIZE];
	buf_append(out, token, session_memory_ask(&s->memory, hash_of(key), is_bound, token));
	return is_bound ? s->memory.evictions : SESSION_SINCE_EVER;
}

void session_move(struct sim_session *s, uint32_t capacity)
{
	uint8_t token[SESSION_TOKEN_SIZE_MAX];
	size_t size = session_memory_export(&s->memory, token);
	session_memory_init(&s->memory, capacity);
	bool is_token = session_memory_import(&s->memory, slice_of(token, size));
	KV_ASSERT(is_token);
}

bool session_take(struct sim_session *s, uint32_t key, struct slice token, struct stamp *ret)
{
	KV_ASSERT(key < ARRAY_SIZE(s->copies));
	*ret = (struct stamp){0, 0};
	if (token.size == 0)
		return true;
	if (token.size < TOKEN_HEAD_SIZE || token.data[0] != TOKEN_FORMAT ||
	    (token.size - TOKEN_HEAD_SIZE) % TOKEN_ENTRY_SIZE != 0)
		return false;
	for (size_t at = TOKEN_HEAD_SIZE; at < token.size; at += TOKEN_ENTRY_SIZE) {
		const uint8_t *entry = token.data + at;
		if (load_le64(entry) >> 8 == TOKEN_ANNEX)
			continue;
		if (load_le64(entry) != hash_of(key))
			return false;
		*ret = stamp_max(*ret, (struct stamp){.hi = load_le64(entry + 8), .lo = load_le64(entry + 16)});
	}
	s->copies[key] = stamp_max(s->copies[key], *ret);
	return true;
}
