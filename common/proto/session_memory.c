/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/session_memory.h"

#include "base/mutant.h"
#include "proto/session_internal.h"

void session_memory_init(struct session_memory *m, uint32_t capacity, uint32_t reserve_max)
{
	KV_ASSERT(capacity >= 1 && capacity <= SESSION_MEMORY_KEYS);
	KV_ASSERT(reserve_max % SESSION_RESERVE_WAYS == 0);
	KV_ASSERT((reserve_max & (reserve_max - 1)) == 0);
	*m = (struct session_memory){.capacity = capacity, .reserve_max = reserve_max};
	for (uint32_t i = 0; i < SESSION_RECENT; i++)
		m->recent[i] = NODE_NONE;
}

void session_memory_release(struct session_memory *m)
{
	free(TAKE_PTR(m->reserve));
	m->reserve_capacity = 0;
}

/* ---- Forgetting ---- */

/** m->count if the key has no entry. */
static uint32_t find(const struct session_memory *m, uint64_t key_hash)
{
	uint32_t at = 0;
	while (at < m->count && m->copies[at].entry.key_hash != key_hash)
		at++;
	return at;
}

static void remove_at(struct session_memory *m, uint32_t at)
{
	KV_ASSERT(at < m->count);
	m->count--;
	memmove(&m->copies[at], &m->copies[at + 1], (m->count - at) * sizeof m->copies[0]);
}

size_t session_place_of(const struct session_memory *m, node_id node)
{
	for (uint32_t i = 0; i < m->past.count; i++) {
		if (m->past.nodes[i].node == node)
			return i;
	}
	KV_UNREACHABLE("session_copy_of gives every source a place");
}

/** True if COPY may be on its source alone, as far as the session has heard. */
static bool is_unreported(const struct session_memory *m, const struct session_copy *copy)
{
	return copy->spread == SPREAD_ALONE && copy->position >= m->on_quorum[session_place_of(m, copy->node)];
}

/** PAST is that of M, or a copy of it. */
static void summarise(const struct session_memory *m, struct session_past *past, const struct session_copy *copy)
{
	past->unknown |= copy->spread == SPREAD_UNKNOWN;
	past->unsourced |= copy->spread == SPREAD_UNSOURCED;
	if (!session_spread_has_node(copy->spread))
		return;

	struct session_node *source = &past->nodes[session_place_of(m, copy->node)];
	uint64_t *highest = copy->spread == SPREAD_ALONE ? &source->alone : &source->shared;
	if (!MUTANT(pastearly) || *highest == 0)
		*highest = MAX(*highest, copy->position);
	source->unreported |= is_unreported(m, copy) && !MUTANT(pastreported);
}

struct session_past session_past_of_all(const struct session_memory *m)
{
	struct session_past all = m->past;
	for (uint32_t i = 0; i < m->count; i++)
		summarise(m, &all, &m->copies[i]);
	for (uint32_t i = 0; i < m->reserve_capacity; i++) {
		if (session_is_reserved(&m->reserve[i]))
			summarise(m, &all, &m->reserve[i]);
	}
	return all;
}

void session_count_eviction(struct session_memory *m, struct version ver)
{
	if (session_is_newer(ver, m->evicted))
		m->evicted = ver;
	m->evictions++;
	m->overflowed = true;
}

void session_add_to_past(struct session_memory *m, const struct session_copy *copy)
{
	summarise(m, &m->past, copy);
	session_count_eviction(m, copy->entry.ver);
}

static void evict(struct session_memory *m, uint32_t at)
{
	session_add_to_past(m, &m->copies[at]);
	remove_at(m, at);
}

/* ---- The reserve ---- */

static struct session_copy *reserve_set_of(const struct session_memory *m, uint64_t key_hash)
{
	KV_ASSERT(m->reserve_capacity > 0);
	return &m->reserve[key_hash % (m->reserve_capacity / SESSION_RESERVE_WAYS) * SESSION_RESERVE_WAYS];
}

/** NULL if the key is not there. */
static struct session_copy *reserve_find(const struct session_memory *m, uint64_t key_hash)
{
	struct session_copy *set = m->reserve ? reserve_set_of(m, key_hash) : NULL;
	for (uint32_t i = 0; set && i < SESSION_RESERVE_WAYS; i++) {
		if (session_is_reserved(&set[i]) && set[i].entry.key_hash == key_hash)
			return &set[i];
	}
	return NULL;
}

static void reserve_evict(struct session_memory *m, struct session_copy *place)
{
	if (session_is_reserved(place))
		session_add_to_past(m, place);
	*place = (struct session_copy){0};
}

/** Stores COPY in a place that is free or has a reported copy. False if its set has none. */
static bool reserve_store(struct session_memory *m, const struct session_copy *copy)
{
	struct session_copy *set = m->reserve ? reserve_set_of(m, copy->entry.key_hash) : NULL;
	for (uint32_t i = 0; set && i < SESSION_RESERVE_WAYS; i++) {
		if (is_unreported(m, &set[i]))
			continue;
		reserve_evict(m, &set[i]);
		set[i] = *copy;
		return true;
	}
	return false;
}

/** Doubles the reserve, which splits each set in two. False at its limit, or without memory. */
static bool reserve_grow(struct session_memory *m)
{
	struct session_copy *old = m->reserve;
	uint32_t old_capacity = m->reserve_capacity, capacity = MAX(2 * old_capacity, SESSION_RESERVE_WAYS);
	struct session_copy *grown = capacity <= m->reserve_max ? calloc(capacity, sizeof *grown) : NULL;
	if (!grown)
		return false;

	m->reserve = grown;
	m->reserve_capacity = capacity;
	for (uint32_t i = 0; i < old_capacity; i++) {
		if (session_is_reserved(&old[i]))
			reserve_set_of(m, old[i].entry.key_hash)[i % SESSION_RESERVE_WAYS] = old[i];
	}
	free(old);
	return true;
}

/** False if the reserve has no room for COPY. */
static bool reserve_add(struct session_memory *m, const struct session_copy *copy)
{
	while (!reserve_store(m, copy)) {
		if (!reserve_grow(m))
			return false;
	}
	return true;
}

/* ---- Choosing what to forget ---- */

/** True if forgetting COPY may make the reads of all forgotten keys depend on a node that is down. */
static bool is_costly_to_forget(const struct session_memory *m, const struct session_copy *copy)
{
	if (!is_unreported(m, copy))
		return copy->spread == SPREAD_UNKNOWN;

	/* A source that still serves the session will report on the copy. One that has crashed never reports on its last ones. */
	for (uint32_t i = 0; i < SESSION_RECENT; i++) {
		if (m->recent[i] == copy->node)
			return false;
	}
	return true;
}

static uint32_t next_to_leave(const struct session_memory *m)
{
	for (uint32_t at = 0; at < m->count / 3; at++) {
		if (!is_costly_to_forget(m, &m->copies[at]))
			return at;
	}
	return 0;
}

void session_make_room(struct session_memory *m)
{
	uint32_t at = next_to_leave(m);
	if (is_unreported(m, &m->copies[at]) && reserve_add(m, &m->copies[at]))
		remove_at(m, at);
	else
		evict(m, at);
}

void session_evict_if(struct session_memory *m, session_entry_fn *is_chosen, const void *data)
{
	for (uint32_t at = m->count; at-- > 0;) {
		if (is_chosen(&m->copies[at].entry, data))
			evict(m, at);
	}
	for (uint32_t i = 0; i < m->reserve_capacity; i++) {
		if (session_is_reserved(&m->reserve[i]) && is_chosen(&m->reserve[i].entry, data))
			reserve_evict(m, &m->reserve[i]);
	}
}

void session_memory_forget(struct session_memory *m, uint64_t key_hash, hlc_t before)
{
	uint32_t at = find(m, key_hash);
	struct session_copy *reserved = reserve_find(m, key_hash);
	if (at < m->count)
		evict(m, at);
	else if (reserved)
		reserve_evict(m, reserved);

	m->past.unsourced = true;
	session_count_eviction(m, (struct version){.hlc = before, .id = UINT64_MAX});
}

static bool is_any(const struct session_entry *entry, const void *data) { return true; }

void session_memory_forget_all(struct session_memory *m)
{
	session_evict_if(m, is_any, NULL);
	m->past.unsourced = true;
	session_count_eviction(m, (struct version){0});
}

/* ---- Remembering ---- */

struct session_copy session_copy_of(struct session_memory *m, struct session_entry entry,
				    struct session_source source)
{
	if (!session_spread_has_node(source.spread))
		return (struct session_copy){.entry = entry, .spread = source.spread};

	if (!session_past_node(&m->past, source.node))
		return (struct session_copy){.entry = entry,
					     .spread = source.spread == SPREAD_SHARED ? SPREAD_UNSOURCED
										      : SPREAD_UNKNOWN};

	session_past_add_epochs(&m->past, source.epoch, source.epoch);
	m->recent[m->recent_next++ % SESSION_RECENT] = source.node;
	return (struct session_copy){
		.entry = entry, .position = source.position, .node = source.node, .spread = source.spread};
}

static bool replaces(const struct session_copy *copy, const struct session_copy *known)
{
	if (session_is_newer(known->entry.ver, copy->entry.ver))
		return false;
	return session_is_newer(copy->entry.ver, known->entry.ver) || known->spread == SPREAD_UNKNOWN;
}

/** The key has no entry, but may have had a newer one. An entry would hide that from the next read. */
static bool may_be_outdated(const struct session_memory *m, struct version ver, uint64_t since)
{
	return m->evictions != since && !session_is_newer(ver, m->evicted);
}

void session_note_copy(struct session_memory *m, struct session_copy copy, uint64_t since)
{
	uint32_t at = find(m, copy.entry.key_hash);
	struct session_copy *known = at < m->count ? &m->copies[at] : reserve_find(m, copy.entry.key_hash);
	if (!known && may_be_outdated(m, copy.entry.ver, since)) {
		summarise(m, &m->past, &copy);
		return;
	}

	if (known && !replaces(&copy, known))
		copy = *known;
	if (at < m->count)
		remove_at(m, at);
	else if (known)
		*known = (struct session_copy){0};

	if (m->count == m->capacity)
		session_make_room(m);
	KV_ASSERT(m->count < m->capacity);
	m->copies[m->count++] = copy;
}

/** The last watermark counts and not the highest, because a node's index can pass to a new node with lower positions. */
static void hear_watermark(struct session_memory *m, const struct session_source *source)
{
	struct session_node *node =
		session_spread_has_node(source->spread) ? session_past_node(&m->past, source->node) : NULL;
	if (!node)
		return;

	m->on_quorum[session_place_of(m, source->node)] = source->on_quorum;
	node->unreported &= node->alone >= source->on_quorum;
}

void session_memory_note(struct session_memory *m, uint64_t key_hash, struct version ver)
{
	if (session_is_newer(ver, (struct version){0}))
		session_note_copy(m, (struct session_copy){.entry = {key_hash, ver}, .spread = SPREAD_UNSOURCED},
				  SESSION_SINCE_EVER);
}

bool session_memory_absorb(struct session_memory *m, struct slice token, uint64_t since)
{
	if (session_flaw(token))
		return false;

	m->overflowed |= session_is_overflowed(token);
	m->past.unknown |= session_is_overflowed(token);

	const struct session_source source = session_source_decode(token);
	hear_watermark(m, &source);
	for (size_t i = 0; i < session_entry_count(token); i++) {
		struct session_entry entry = session_entry_at(token, i);
		if (!session_is_annex(entry))
			session_note_copy(m, session_copy_of(m, entry, source), since);
	}
	return true;
}

/* ---- Requests ---- */

size_t session_memory_ask(const struct session_memory *m, uint64_t key_hash, bool is_bound,
			  uint8_t token[SESSION_ASK_SIZE])
{
	return session_memory_ask_in_batch(m, key_hash, is_bound, /* batch_size= */ 1, token);
}

size_t session_memory_ask_in_batch(const struct session_memory *m, uint64_t key_hash, bool is_bound,
				   size_t batch_size, uint8_t token[SESSION_ASK_SIZE])
{
	uint32_t at = find(m, key_hash);
	const struct session_copy *copy = at < m->count ? &m->copies[at] : reserve_find(m, key_hash);
	size_t size = session_write(m->overflowed, copy ? &copy->entry : NULL, copy != NULL, token);

	/* Forgotten keys need all replicas in any case, so sources would be of no use. */
	if (m->past.unknown)
		return size;

	const struct session_ask ask = {.wants_source = true,
					.has_source = copy && copy->spread != SPREAD_UNKNOWN,
					.prefers_quorum = batch_size > SESSION_BATCH_LARGE,
					.has_past = is_bound && m->overflowed && !copy};
	return session_ask_append(ask, &m->past, token, size);
}

size_t session_memory_ask_all(const struct session_memory *m, uint8_t token[SESSION_ASK_SIZE])
{
	const struct session_past all = session_past_of_all(m);
	size_t size = session_write(/* overflowed= */ true, NULL, 0, token);
	return session_ask_append((struct session_ask){.has_past = true}, &all, token, size);
}
