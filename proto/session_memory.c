/* SPDX-License-Identifier: Apache-2.0 */
#include "proto/session_memory.h"

#include "base/hash.h"

void session_memory_init(struct session_memory *m, uint32_t capacity)
{
	KV_ASSERT(capacity >= 1 && capacity <= SESSION_MEMORY_KEYS);
	*m = (struct session_memory){.capacity = capacity};
	for (uint32_t i = 0; i < SESSION_RECENT; i++)
		m->recent[i] = NODE_NONE;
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

/** PAST has a place for the source of COPY. */
static void summarise(struct session_past *past, const struct session_copy *copy)
{
	past->unknown |= copy->spread == SPREAD_UNKNOWN;
	past->unsourced |= copy->spread == SPREAD_UNSOURCED;
	if (!session_spread_has_node(copy->spread))
		return;

	struct session_node *source = session_past_node(past, copy->node);
	KV_ASSERT(source);
	uint64_t *highest = copy->spread == SPREAD_ALONE ? &source->alone : &source->shared;
	*highest = MAX(*highest, copy->position);
}

static void count_eviction(struct session_memory *m, struct version ver)
{
	if (session_is_newer(ver, m->evicted))
		m->evicted = ver;
	m->evictions++;
	m->overflowed = true;
}

static void evict(struct session_memory *m, uint32_t at)
{
	summarise(&m->past, &m->copies[at]);
	count_eviction(m, m->copies[at].entry.ver);
	remove_at(m, at);
}

/** True if forgetting COPY may make the reads of all forgotten keys depend on a node that is down. */
static bool is_costly_to_forget(const struct session_memory *m, const struct session_copy *copy)
{
	if (copy->spread != SPREAD_ALONE)
		return copy->spread == SPREAD_UNKNOWN;

	/* A source that still serves the session will report on the copy. One that has crashed never reports on its last ones. */
	for (uint32_t i = 0; i < SESSION_RECENT; i++) {
		if (m->recent[i] == copy->node)
			return false;
	}
	return true;
}

static void make_room(struct session_memory *m)
{
	for (uint32_t at = 0; at < m->count / 3; at++) {
		if (!is_costly_to_forget(m, &m->copies[at])) {
			evict(m, at);
			return;
		}
	}
	evict(m, 0);
}

void session_memory_forget(struct session_memory *m, uint64_t key_hash, hlc_t before)
{
	uint32_t at = find(m, key_hash);
	if (at < m->count)
		evict(m, at);

	m->past.unsourced = true;
	count_eviction(m, (struct version){.hlc = before, .id = UINT64_MAX});
}

void session_memory_forget_all(struct session_memory *m)
{
	while (m->count > 0)
		evict(m, m->count - 1);

	m->past.unsourced = true;
	count_eviction(m, (struct version){0});
}

/* ---- Remembering ---- */

/** Gives the source a place in the past. If there is none left, the copy loses its source. */
static struct session_copy copy_of(struct session_memory *m, struct session_entry entry,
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

static void note(struct session_memory *m, struct session_copy copy, uint64_t since)
{
	uint32_t at = find(m, copy.entry.key_hash);
	if (at < m->count) {
		if (!replaces(&copy, &m->copies[at]))
			copy = m->copies[at];
		remove_at(m, at);
	} else if (may_be_outdated(m, copy.entry.ver, since)) {
		summarise(&m->past, &copy);
		return;
	} else if (m->count == m->capacity) {
		make_room(m);
	}

	KV_ASSERT(m->count < m->capacity);
	m->copies[m->count++] = copy;
}

void session_memory_note(struct session_memory *m, uint64_t key_hash, struct version ver)
{
	if (session_is_newer(ver, (struct version){0}))
		note(m, (struct session_copy){.entry = {key_hash, ver}, .spread = SPREAD_UNSOURCED},
		     SESSION_SINCE_EVER);
}

bool session_memory_absorb(struct session_memory *m, struct slice token, uint64_t since)
{
	if (session_flaw(token))
		return false;

	m->overflowed |= session_is_overflowed(token);
	m->past.unknown |= session_is_overflowed(token);

	const struct session_source source = session_source_decode(token);
	for (size_t i = 0; i < session_entry_count(token); i++) {
		struct session_entry entry = session_entry_at(token, i);
		if (!session_is_annex(entry))
			note(m, copy_of(m, entry, source), since);
	}
	return true;
}

/* ---- Requests ---- */

size_t session_memory_ask(const struct session_memory *m, uint64_t key_hash, bool is_bound,
			  uint8_t token[SESSION_ASK_SIZE])
{
	uint32_t at = find(m, key_hash);
	const struct session_copy *copy = at < m->count ? &m->copies[at] : NULL;
	size_t size = session_write(m->overflowed, copy ? &copy->entry : NULL, copy != NULL, token);

	/* Forgotten keys need all replicas in any case, so sources would be of no use. */
	if (m->past.unknown)
		return size;

	const struct session_ask ask = {.wants_source = true,
					.has_source = copy && copy->spread != SPREAD_UNKNOWN,
					.has_past = is_bound && m->overflowed && !copy};
	return session_ask_append(ask, &m->past, token, size);
}

size_t session_memory_ask_all(const struct session_memory *m, uint8_t token[SESSION_ASK_SIZE])
{
	struct session_past all = m->past;
	for (uint32_t i = 0; i < m->count; i++)
		summarise(&all, &m->copies[i]);

	size_t size = session_write(/* overflowed= */ true, NULL, 0, token);
	return session_ask_append((struct session_ask){.has_past = true}, &all, token, size);
}

/*
 * ---- Whole sessions ----
 *
 * The annex of an exported token comes before the keys. After its kind it has:
 *
 *   u64 checksum of the whole token, in which this field counts as 0
 *   u64 hlc that no forgotten version exceeds
 *   the past, and for each of its nodes the u64 highest position among the keys
 *   for each key: u8 spread * SESSION_NODES_MAX + place of its source, u8 by how much its position is lower, at most AGE_MAX
 *
 * A library that does not know the annex keeps it as keys, and goes on forgetting without updating it. The checksum then fails, and the
 * token counts as one without an annex. Such a library holds SESSION_ENTRIES_MAX keys, so a token with an annex is shorter than that:
 * it must not be able to displace all that the library has seen, and come back unchanged.
 */

enum { CHECKSUM_AT = 1, AGE_MAX = UINT8_MAX };

static size_t annex_chunks(const struct session_memory *m)
{
	return SESSION_CHUNKS(17 + SESSION_PAST_SIZE(m->past.count) + 8 * m->past.count + 2 * m->count);
}

static bool needs_annex(const struct session_memory *m)
{
	if (m->past.unknown || m->exported_min == SESSION_ENTRIES_MAX)
		return false;

	uint32_t known_count = 0;
	for (uint32_t i = 0; i < m->count; i++)
		known_count += m->copies[i].spread != SPREAD_UNKNOWN;

	/* To make room it would forget keys that it cannot sum up, in a session that has forgotten none. */
	bool fits_alone = !m->overflowed && m->count <= SESSION_ENTRIES_MAX;
	if (fits_alone && known_count < m->count && m->count + annex_chunks(m) >= SESSION_ENTRIES_MAX)
		return false;

	return known_count > 0 || m->overflowed;
}

/** The checksum of TOKEN, whose ANNEX has 0 in the place of it. */
static uint64_t checksum_of(struct slice token, const struct session_annex *annex)
{
	size_t keys_at = SESSION_HEAD_SIZE + SESSION_CHUNKS(annex->size) * SESSION_ENTRY_SIZE;
	KV_ASSERT(keys_at <= token.size);

	uint64_t sum = hash64_seeded(slice_of(annex->bytes, annex->size), session_is_overflowed(token));
	return hash64_seeded(slice_of(token.data + keys_at, token.size - keys_at), sum);
}

static size_t place_of(struct session_memory *m, node_id node)
{
	const struct session_node *source = session_past_node(&m->past, node);
	KV_ASSERT(source);
	return (size_t)(source - m->past.nodes);
}

static void fill_annex(struct session_memory *m, struct session_annex *annex)
{
	uint64_t highest[SESSION_NODES_MAX] = {0};
	for (const struct session_copy *copy = m->copies; copy < m->copies + m->count; copy++) {
		if (!session_spread_has_node(copy->spread))
			continue;
		size_t place = place_of(m, copy->node);
		highest[place] = MAX(highest[place], copy->position);
	}

	session_annex_put(annex, ANNEX_EXPORT, 1);
	session_annex_put(annex, /* checksum */ 0, 8);
	session_annex_put(annex, m->evicted.hlc, 8);
	session_annex_put_past(annex, &m->past);
	for (uint32_t i = 0; i < m->past.count; i++)
		session_annex_put(annex, highest[i], 8);

	/* A position that comes back too high only asks for more. */
	for (const struct session_copy *copy = m->copies; copy < m->copies + m->count; copy++) {
		bool has_node = session_spread_has_node(copy->spread);
		size_t place = has_node ? place_of(m, copy->node) : 0;
		session_annex_put(annex, (size_t)copy->spread * SESSION_NODES_MAX + place, 1);
		session_annex_put(annex, has_node ? MIN(highest[place] - copy->position, (uint64_t)AGE_MAX) : 0, 1);
	}
	KV_ASSERT(SESSION_CHUNKS(annex->size) == annex_chunks(m));
}

size_t session_memory_export(struct session_memory *m, uint8_t token[SESSION_TOKEN_SIZE_MAX])
{
	struct session_memory part = *m;
	struct session_annex annex = {0};
	bool has_annex = needs_annex(m);
	while (has_annex ? part.count + annex_chunks(&part) >= SESSION_ENTRIES_MAX
			 : part.count > SESSION_ENTRIES_MAX)
		make_room(&part);
	if (has_annex)
		fill_annex(&part, &annex);

	/* Programs write a token over the one before, so it is padded rather than shorter. */
	m->exported_min = MAX(m->exported_min, part.count + (uint32_t)SESSION_CHUNKS(annex.size));
	size_t chunks = m->exported_min - part.count;
	annex.size = chunks * SESSION_CHUNK_SIZE;

	size_t size = session_write(part.overflowed, NULL, 0, token) + chunks * SESSION_ENTRY_SIZE;
	for (uint32_t i = 0; i < part.count; i++, size += SESSION_ENTRY_SIZE)
		session_entry_store(part.copies[i].entry, token + size);

	if (has_annex)
		store_le64(annex.bytes + CHECKSUM_AT, checksum_of(slice_of(token, size), &annex));
	session_annex_write(&annex, chunks, token + SESSION_HEAD_SIZE);
	return size;
}

/** What an exported token says besides its keys. */
struct exported {
	struct version evicted;
	struct session_past past;
	struct session_source sources[SESSION_ENTRIES_MAX]; /* by the place of the entry in the token */
};

static struct session_source read_source(struct reader *in, const struct session_past *past,
					 const uint64_t *highest)
{
	uint8_t code = reader_u8(in), age = reader_u8(in);
	uint32_t spread = code / SESSION_NODES_MAX, place = code % SESSION_NODES_MAX;
	if (spread > SPREAD_REPEATED)
		return (struct session_source){.spread = SPREAD_UNKNOWN};

	struct session_source source = {.spread = (enum session_spread)spread};
	if (!session_spread_has_node(source.spread))
		return source;
	if (place >= past->count || age >= highest[place])
		return (struct session_source){.spread = SPREAD_UNKNOWN};

	source.node = past->nodes[place].node;
	source.position = highest[place] - age;
	return source;
}

/** False unless TOKEN has an annex that was written for exactly these keys. */
static bool read_annex(struct slice token, struct exported *x)
{
	struct session_annex annex;
	struct reader in = session_annex_read(token, ANNEX_EXPORT, &annex);
	uint64_t checksum = reader_le64(&in);
	if (in.failed)
		return false;

	store_le64(annex.bytes + CHECKSUM_AT, 0);
	if (checksum != checksum_of(token, &annex))
		return false;

	uint64_t highest[SESSION_NODES_MAX] = {0};
	x->evicted = (struct version){.hlc = reader_le64(&in), .id = UINT64_MAX};
	session_past_read(&in, &x->past);
	for (uint32_t i = 0; i < x->past.count; i++)
		highest[i] = reader_le64(&in);
	for (size_t i = SESSION_CHUNKS(annex.size); i < session_entry_count(token); i++)
		x->sources[i] = read_source(&in, &x->past, highest);
	return !in.failed;
}

static bool has_key(struct slice token, uint64_t key_hash)
{
	for (size_t i = 0; i < session_entry_count(token); i++) {
		if (session_entry_at(token, i).key_hash == key_hash)
			return true;
	}
	return false;
}

/** The session of TOKEN may have seen and forgotten newer copies of these keys, with versions up to EVICTED. */
static void evict_outdated(struct session_memory *m, struct slice token, struct version evicted)
{
	for (uint32_t at = m->count; at-- > 0;) {
		const struct session_entry *entry = &m->copies[at].entry;
		if (!session_is_newer(entry->ver, evicted) && !has_key(token, entry->key_hash))
			evict(m, at);
	}
}

bool session_memory_import(struct session_memory *m, struct slice token)
{
	if (session_flaw(token))
		return false;

	/* Importing a token again adds nothing, and must not evict what the session has read since. */
	uint64_t hash = hash64(token);
	if (token.size == 0 || hash == m->imported)
		return true;
	m->imported = hash;
	m->exported_min = MAX(m->exported_min, (uint32_t)session_entry_count(token));

	struct exported x = {0};
	bool has_annex = read_annex(token, &x);
	if (!has_annex)
		x = (struct exported){.evicted = {UINT64_MAX, UINT64_MAX},
				      .past.unknown = session_is_overflowed(token)};
	session_past_merge(&m->past, &x.past);

	for (size_t i = 0; i < session_entry_count(token); i++) {
		struct session_entry entry = session_entry_at(token, i);
		if (!session_is_annex(entry))
			note(m, copy_of(m, entry, x.sources[i]), SESSION_SINCE_EVER);
	}

	if (session_is_overflowed(token)) {
		evict_outdated(m, token, x.evicted);
		count_eviction(m, has_annex ? x.evicted : (struct version){0});
	}
	return true;
}
