/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Whole sessions as tokens. The summary travels in one of two ways, and a checksum ties it to the keys: a library that does not know
 * it goes on forgetting without updating it, and its token then counts as one without a summary.
 *
 * Normally an annex comes before the keys. After its kind it has:
 *
 *   u64 checksum of the whole token, in which this field counts as 0
 *   u64 hlc that no forgotten version exceeds
 *   the past, and for each of its nodes v, the highest position among the keys
 *   for each key: u8 spread * SESSION_NODES_MAX + place of its source, u8 its age: by how many steps its position is lower
 *
 * An older library keeps the annex as keys, and holds SESSION_ENTRIES_MAX of those. So a token with an annex is shorter than that: it
 * must not be able to displace all that the library has seen, and come back unchanged.
 *
 * If an annex would displace keys of a session that has forgotten none, the order of the keys carries the summary (session_order.h):
 *
 *   u64 checksum of the sorted keys and the past
 *   a past that covers all keys
 */
#include "base/hash.h"
#include "proto/session_internal.h"
#include "proto/session_order.h"

enum { CHECKSUM_AT = 1, AGE_MAX = UINT8_MAX, AGE_STEP = 64 /* positions */ };

/** What an exported token says. */
struct exported {
	struct version evicted;
	struct session_past past;
	size_t count;
	struct session_entry keys[SESSION_ENTRIES_MAX];
	struct session_source sources[SESSION_ENTRIES_MAX];
};

/* ---- A summary in the annex ---- */

/** The checksum of TOKEN, whose ANNEX has 0 in the place of it. */
static uint64_t checksum_of(struct slice token, const struct session_annex *annex)
{
	size_t keys_at = SESSION_HEAD_SIZE + SESSION_CHUNKS(annex->size) * SESSION_ENTRY_SIZE;
	KV_ASSERT(keys_at <= token.size);

	uint64_t sum = hash64_seeded(slice_of(annex->bytes, annex->size), session_is_overflowed(token));
	return hash64_seeded(slice_of(token.data + keys_at, token.size - keys_at), sum);
}

/** Returns the number of entries that ANNEX takes. */
static size_t fill_annex(const struct session_memory *m, struct session_annex *annex)
{
	uint64_t highest[SESSION_NODES_MAX] = {0};
	for (const struct session_copy *copy = m->copies; copy < m->copies + m->count; copy++) {
		if (!session_spread_has_node(copy->spread))
			continue;
		size_t place = session_place_of(m, copy->node);
		highest[place] = MAX(highest[place], copy->position);
	}

	session_annex_begin(annex, ANNEX_EXPORT);
	session_annex_put(annex, /* checksum */ 0, 8);
	session_annex_put(annex, m->evicted.hlc, 8);
	session_annex_put_past(annex, &m->past);
	for (uint32_t i = 0; i < m->past.count; i++)
		session_annex_put_varint(annex, highest[i]);

	for (const struct session_copy *copy = m->copies; copy < m->copies + m->count; copy++) {
		bool has_node = session_spread_has_node(copy->spread);
		size_t place = has_node ? session_place_of(m, copy->node) : 0;
		uint64_t age = has_node ? highest[place] / AGE_STEP - copy->position / AGE_STEP : 0;
		session_annex_put(annex, (size_t)copy->spread * SESSION_NODES_MAX + place, 1);
		session_annex_put(annex, MIN(age, (uint64_t)AGE_MAX), 1);
	}
	return SESSION_CHUNKS(annex->size);
}

/** Forgets keys until the rest fit into a token with ANNEX. */
static void fit_with_annex(struct session_memory *m, struct session_annex *annex)
{
	for (size_t size; (size = m->count + fill_annex(m, annex)) >= SESSION_ENTRIES_MAX;) {
		/* A key that leaves also shortens the annex, by much less than an entry. */
		for (size_t i = 0; i <= (size - SESSION_ENTRIES_MAX) / 2; i++)
			session_make_room(m);
	}
}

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
	if (place >= past->count || highest[place] == 0 || age > highest[place] / AGE_STEP)
		return (struct session_source){.spread = SPREAD_UNKNOWN};

	/* A position that comes back too high only asks for more. The end of its step stays the same in the next export. */
	source.node = past->nodes[place].node;
	source.position = MIN((highest[place] / AGE_STEP - age) * AGE_STEP + (AGE_STEP - 1), highest[place]);
	return source;
}

/** False unless TOKEN has an annex that was written for exactly its keys, which are in X. */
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
		highest[i] = session_varint_read(&in);
	for (size_t i = 0; i < x->count; i++)
		x->sources[i] = read_source(&in, &x->past, highest);
	return !in.failed;
}

/* ---- A summary in the order of the keys ---- */

/** Returns what the order of KEYS, which are sorted, has to carry for PAST. It lies in BYTES. */
static struct slice summary_of(const struct session_entry *keys, size_t count, const struct session_past *past,
			       struct session_annex *bytes)
{
	uint8_t token[SESSION_TOKEN_SIZE_MAX];
	uint64_t sum = hash64(slice_of(token, session_write(/* overflowed= */ false, keys, count, token)));

	bytes->size = 0;
	session_annex_put(bytes, sum, 8);
	session_annex_put_past(bytes, past);
	store_le64(bytes->bytes, hash64(slice_of(bytes->bytes, bytes->size)));
	return slice_of(bytes->bytes, bytes->size);
}

/** Keeps only what a read with a quorum needs. The last node can then serve no forgotten key. */
static void shorten(struct session_past *past)
{
	uint32_t count = 0;
	for (uint32_t i = 0; i < past->count; i++) {
		past->nodes[i].shared = 0;
		if (past->nodes[i].unreported)
			past->nodes[count++] = past->nodes[i];
	}
	past->count = count;
	past->unsourced = true;
}

/** Leaves KEYS as they are if the past of M does not fit even when it is shortened. */
static void put_summary_in_order(const struct session_memory *m, struct session_entry *keys)
{
	struct session_past past = session_past_of_all(m);
	if (past.unknown)
		return;

	struct session_annex bytes;
	size_t capacity = session_order_capacity(m->count);
	if (summary_of(keys, m->count, &past, &bytes).size > capacity)
		shorten(&past);
	if (summary_of(keys, m->count, &past, &bytes).size > capacity)
		return;

	session_order_sort(keys, m->count);
	session_order_encode(keys, m->count, summary_of(keys, m->count, &past, &bytes));
}

/** False unless the order of the keys in X carries a summary of exactly those. If it does, they end up sorted. */
static bool read_order(struct exported *x)
{
	uint8_t carried[SESSION_ORDER_SIZE_MAX];
	struct reader in = reader_of(slice_of(carried, session_order_decode(x->keys, x->count, carried)));
	uint64_t checksum = reader_le64(&in);
	session_past_read(&in, &x->past);
	if (in.failed)
		return false;

	struct session_entry sorted[SESSION_ENTRIES_MAX];
	struct session_annex bytes;
	memcpy(sorted, x->keys, sizeof sorted);
	session_order_sort(sorted, x->count);
	if (checksum != load_le64(summary_of(sorted, x->count, &x->past, &bytes).data))
		return false;

	memcpy(x->keys, sorted, sizeof sorted);
	for (size_t i = 0; i < x->count; i++)
		x->sources[i] = (struct session_source){.spread = SPREAD_REPEATED};
	return true;
}

/* ---- Export ---- */

enum summary_place { SUMMARY_NOWHERE, SUMMARY_IN_ANNEX, SUMMARY_IN_ORDER };

static enum summary_place place_of_summary(const struct session_memory *m)
{
	/* Forgotten keys need all replicas in any case. */
	if (m->past.unknown)
		return SUMMARY_NOWHERE;

	/* A token without a summary passes through as it is. */
	bool knows_a_source = m->overflowed || m->past.count > 0;
	for (uint32_t i = 0; i < m->count; i++)
		knows_a_source |= m->copies[i].spread != SPREAD_UNKNOWN;
	if (!knows_a_source)
		return SUMMARY_NOWHERE;

	if (m->overflowed || m->count > SESSION_ENTRIES_MAX)
		return SUMMARY_IN_ANNEX;

	struct session_annex annex;
	return m->count + fill_annex(m, &annex) < SESSION_ENTRIES_MAX ? SUMMARY_IN_ANNEX : SUMMARY_IN_ORDER;
}

/** Makes PART a copy of M that has forgotten its reserve. */
static void copy_without_reserve(const struct session_memory *m, struct session_memory *part)
{
	*part = *m;
	part->reserve = NULL;
	part->reserve_capacity = part->reserve_max = 0;
	for (uint32_t i = 0; i < m->reserve_capacity; i++) {
		if (session_is_reserved(&m->reserve[i]))
			session_add_to_past(part, &m->reserve[i]);
	}
}

size_t session_memory_export(const struct session_memory *m, uint8_t token[SESSION_TOKEN_SIZE_MAX])
{
	struct session_memory part;
	struct session_annex annex = {0};
	copy_without_reserve(m, &part);

	enum summary_place place = place_of_summary(&part);
	if (place == SUMMARY_IN_ANNEX)
		fit_with_annex(&part, &annex);

	/* It has had to forget a key without a source, so the keys make better use of the room. */
	if (part.past.unknown) {
		copy_without_reserve(m, &part);
		place = SUMMARY_NOWHERE;
		annex.size = 0;
	}
	while (part.count > SESSION_ENTRIES_MAX)
		session_make_room(&part);

	struct session_entry keys[SESSION_ENTRIES_MAX];
	for (uint32_t i = 0; i < part.count; i++)
		keys[i] = part.copies[i].entry;
	if (place == SUMMARY_IN_ORDER)
		put_summary_in_order(&part, keys);

	size_t chunks = SESSION_CHUNKS(annex.size);
	memset(annex.bytes + annex.size, 0,
	       chunks * SESSION_CHUNK_SIZE - annex.size); /* the checksum covers these */
	annex.size = chunks * SESSION_CHUNK_SIZE;

	size_t size = session_write(part.overflowed, NULL, 0, token) + chunks * SESSION_ENTRY_SIZE;
	for (uint32_t i = 0; i < part.count; i++, size += SESSION_ENTRY_SIZE)
		session_entry_store(keys[i], token + size);

	if (place == SUMMARY_IN_ANNEX)
		store_le64(annex.bytes + CHECKSUM_AT, checksum_of(slice_of(token, size), &annex));
	session_annex_write(&annex, chunks, token + SESSION_HEAD_SIZE);
	return size;
}

/* ---- Import ---- */

/** Fills X, and returns whether TOKEN has a summary. */
static bool read_token(struct slice token, struct exported *x)
{
	*x = (struct exported){0};
	for (size_t i = 0; i < session_entry_count(token); i++) {
		if (!session_is_annex(session_entry_at(token, i)))
			x->keys[x->count++] = session_entry_at(token, i);
	}
	if (read_annex(token, x) || (!session_is_overflowed(token) && read_order(x)))
		return true;

	x->evicted = (struct version){UINT64_MAX, UINT64_MAX};
	x->past = (struct session_past){.unknown = session_is_overflowed(token)};
	memset(x->sources, 0, sizeof x->sources);
	return false;
}

/** True if the exported session DATA may have seen and forgotten a newer copy than ENTRY. */
static bool may_be_overtaken(const struct session_entry *entry, const void *data)
{
	const struct exported *x = data;
	for (size_t i = 0; i < x->count; i++) {
		if (x->keys[i].key_hash == entry->key_hash)
			return false;
	}
	return !session_is_newer(entry->ver, x->evicted);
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

	struct exported x;
	bool has_summary = read_token(token, &x);
	session_past_merge(&m->past, &x.past);
	for (size_t i = 0; i < x.count; i++)
		session_note_copy(m, session_copy_of(m, x.keys[i], x.sources[i]), SESSION_SINCE_EVER);

	if (session_is_overflowed(token)) {
		session_evict_if(m, may_be_overtaken, &x);
		session_count_eviction(m, has_summary ? x.evicted : (struct version){0});
	}
	return true;
}
