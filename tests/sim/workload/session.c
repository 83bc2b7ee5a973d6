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

uint64_t session_own_token(const struct sim_session *s, uint32_t key, bool is_bound, size_t batch_size,
			   struct buf *out)
{
	uint8_t token[SESSION_ASK_SIZE];
	buf_append(out, token, session_memory_ask_in_batch(&s->memory, hash_of(key), is_bound, batch_size, token));
	return is_bound ? s->memory.evictions : SESSION_SINCE_EVER;
}

void session_move(struct sim_session *s, uint32_t capacity, uint32_t reserve_max)
{
	uint8_t token[SESSION_TOKEN_SIZE_MAX];
	size_t size = session_memory_export(&s->memory, token);
	session_memory_release(&s->memory);
	session_memory_init(&s->memory, capacity, reserve_max);
	bool is_token = session_memory_import(&s->memory, slice_of(token, size));
	KV_ASSERT(is_token);
}

static const char *summary_gap(const struct sim_session *s, const struct session_source *source,
			       const struct session_past *past)
{
	if (source->spread == SPREAD_UNKNOWN)
		return "has a summary, although the key's copy may be anywhere";
	if (!session_spread_has_node(source->spread))
		return source->spread == SPREAD_UNSOURCED && !past->unsourced ? "lets one replica answer" : NULL;

	struct session_node told = {0};
	for (uint32_t i = 0; i < past->count; i++) {
		if (past->nodes[i].node == source->node)
			told = past->nodes[i];
	}

	bool is_alone = source->spread == SPREAD_ALONE;
	if ((is_alone ? told.alone : told.shared) < source->position)
		return "has a position below that of the key's copy";
	if (is_alone && !told.unreported && source->position >= s->on_quorum[source->node])
		return "says that the key's copy is on a quorum, which no node has reported";
	if (source->epoch < past->first_epoch || source->epoch > past->last_epoch)
		return "leaves out the map under which the key's copy was shown";
	return NULL;
}

const char *session_token_gap(const struct sim_session *s, const struct session_memory *memory, uint32_t key)
{
	KV_ASSERT(key < ARRAY_SIZE(s->copies));
	uint8_t bytes[SESSION_ASK_SIZE];
	const struct slice token =
		slice_of(bytes, session_memory_ask(memory, hash_of(key), /* is_bound= */ true, bytes));

	struct session told;
	const char *flaw;
	if (session_decode(token, hash_of(key), &told, &flaw) != KV_OK)
		return flaw;
	if (!stamp_less((struct stamp){.hi = told.seen.hlc, .lo = told.seen.id}, s->copies[key]))
		return NULL;
	if (told.seen.hlc != 0 || !told.overflowed)
		return "has an older entry than the session has seen";

	/* Without a summary, the read asks all replicas. */
	struct session_past past;
	return session_ask_decode(token, &past).has_past ? summary_gap(s, &s->sources[key], &past) : NULL;
}

static void take_source(struct sim_session *s, uint32_t key, struct stamp copy, struct session_source source)
{
	if (session_spread_has_node(source.spread))
		s->on_quorum[source.node] = MAX(s->on_quorum[source.node], source.on_quorum);

	if (stamp_less(copy, s->copies[key]))
		return;
	if (stamp_less(s->copies[key], copy) || s->sources[key].spread == SPREAD_UNKNOWN)
		s->sources[key] = source;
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
	take_source(s, key, *ret, session_source_decode(token));
	s->copies[key] = stamp_max(s->copies[key], *ret);
	return true;
}
