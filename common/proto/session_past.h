/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a session has forgotten, as a version vector, and the annex of a token, which carries that.
 *
 * The problem: a token holds few keys. A read of any other key must still find the copy that the session may have seen, without
 * knowing its version, and without asking a replica that is down.
 *
 * The algorithm: each response names the source of its copy, which is the node that served it and that node's position (a logical
 * time). When the session forgets the key, it keeps only the highest position of each node. Nodes report up to which position their
 * copies have reached a quorum (replication/op/watermark.h), so a coordinator can tell which replicas it has to hear.
 *
 * An annex is a string of bytes, 14 to an entry: the low 6 bytes of the entry's hlc, and its id. The last entry is padded with zeros.
 * Numbers are little-endian, and v is a varint as in Protocol Buffers. The first byte is the kind:
 *
 *   ASK     u8 flags (1 wants a source, 2 has one for the entry, 4 a past follows, 8 prefers a quorum)
 *   SOURCE  u8 spread, u8 node, u64 position, u64 map epoch, u64 watermark
 *   EXPORT  see session_export.c
 *   a past: u8 flags (1 unknown, 2 unsourced), v first epoch, v last epoch, u8 count, and for each: u8 node, u8 unreported, v alone, v shared
 *
 * An annex that is absent or malformed says nothing, and is no error. A read of a forgotten key then asks all replicas.
 */
#ifndef KV_PROTO_SESSION_PAST_H
#define KV_PROTO_SESSION_PAST_H

#include "proto/session_token.h"
#include "proto/wire.h"

#define SESSION_NODES_MAX        32u /* sources that a session tells apart */
#define SESSION_CHUNK_SIZE       14u /* bytes of an annex in one entry */
#define SESSION_ANNEX_SIZE_MAX   (SESSION_ENTRIES_MAX * SESSION_CHUNK_SIZE)
#define SESSION_PAST_SIZE(nodes) ((2u + 2u * WIRE_VARINT_MAX) * (1u + (nodes))) /* at most */
#define SESSION_CHUNKS(size)     (((size) + SESSION_CHUNK_SIZE - 1) / SESSION_CHUNK_SIZE)

/* The most that the token of a response takes, and that of a request. */
#define SESSION_REPLY_SIZE (SESSION_KEY_SIZE + 2 * SESSION_ENTRY_SIZE)
#define SESSION_ASK_SIZE                                                                                           \
	(SESSION_KEY_SIZE + SESSION_CHUNKS(2 + SESSION_PAST_SIZE(SESSION_NODES_MAX)) * SESSION_ENTRY_SIZE)

enum { SESSION_HLC_PART_SIZE = SESSION_CHUNK_SIZE - sizeof(uint64_t) };
enum { SESSION_PAST_UNKNOWN = 1, SESSION_PAST_UNSOURCED = 2 };
enum {
	SESSION_ASK_WANTS_SOURCE = 1,
	SESSION_ASK_HAS_SOURCE = 2,
	SESSION_ASK_HAS_PAST = 4,
	SESSION_ASK_PREFERS_QUORUM = 8
};

_Static_assert(NODES_MAX <= UINT8_MAX + 1, "a node takes one byte");
_Static_assert(SESSION_ASK_SIZE <= SESSION_TOKEN_SIZE_MAX, "a request with a full past can be sent");

enum session_annex_kind { ANNEX_ASK = 1, ANNEX_SOURCE = 2, ANNEX_EXPORT = 3 };

/** Where a copy was when the session saw it. The numbers are on the wire. */
enum session_spread {
	SPREAD_UNKNOWN = 0,   /* anywhere: its token did not say, or it was a held write */
	SPREAD_ALONE = 1,     /* on its source, and perhaps nowhere else */
	SPREAD_SHARED = 2,    /* on a quorum, and its source reports when all replicas have it */
	SPREAD_UNSOURCED = 3, /* on a quorum */
	SPREAD_REPEATED = 4,  /* the session has seen it before, and its entry or its past says where */
};

struct session_source {
	enum session_spread spread;
	node_id node;       /* this and the rest: only if session_spread_has_node */
	uint64_t position;  /* never 0 */
	uint64_t epoch;     /* of that node's map */
	uint64_t on_quorum; /* its watermark: the copies that it has shown below this position are on a quorum */
};

static inline bool session_spread_has_node(enum session_spread spread)
{
	return spread == SPREAD_ALONE || spread == SPREAD_SHARED;
}

/** Zeroed, nothing is forgotten. */
struct session_past {
	bool unknown;                     /* a forgotten copy may be anywhere */
	bool unsourced;                   /* one has SPREAD_UNSOURCED */
	uint64_t first_epoch, last_epoch; /* of the maps of all sources so far; 0 without any */
	uint32_t count;
	struct session_node {
		node_id node;
		bool unreported; /* the session has not heard that the copies up to `alone` are on a quorum */
		uint64_t alone, shared; /* its highest forgotten position with that spread; 0: none */
	} nodes[SESSION_NODES_MAX];
};

/** The place of NODE in PAST, which is added if it is new. NULL if there is no room. */
static inline struct session_node *session_past_node(struct session_past *past, node_id node)
{
	KV_ASSERT(node < NODES_MAX);
	for (uint32_t i = 0; i < past->count; i++) {
		if (past->nodes[i].node == node)
			return &past->nodes[i];
	}
	if (past->count == SESSION_NODES_MAX)
		return NULL;

	past->nodes[past->count] = (struct session_node){.node = node};
	return &past->nodes[past->count++];
}

/** PAST covers the maps from FIRST to LAST too. 0: none. */
static inline void session_past_add_epochs(struct session_past *past, uint64_t first, uint64_t last)
{
	if (first != 0 && (past->first_epoch == 0 || first < past->first_epoch))
		past->first_epoch = first;
	past->last_epoch = MAX(past->last_epoch, last);
}

static inline void session_past_merge(struct session_past *past, const struct session_past *other)
{
	past->unknown |= other->unknown;
	past->unsourced |= other->unsourced;
	session_past_add_epochs(past, other->first_epoch, other->last_epoch);

	for (uint32_t i = 0; i < other->count; i++) {
		const struct session_node *from = &other->nodes[i];
		struct session_node *to = session_past_node(past, from->node);
		if (to) {
			to->unreported |= from->unreported;
			to->alone = MAX(to->alone, from->alone);
			to->shared = MAX(to->shared, from->shared);
		} else {
			past->unknown |= from->unreported;
			past->unsourced |= from->alone != 0 || from->shared != 0;
		}
	}
}

/* ---- Annexes ---- */

/** An annex that is being written or read. */
struct session_annex {
	size_t size;
	uint8_t bytes[SESSION_ANNEX_SIZE_MAX];
};

/** Appends the SIZE low bytes of NUMBER. */
static inline void session_annex_put(struct session_annex *annex, uint64_t number, size_t size)
{
	uint8_t bytes[sizeof number];
	KV_ASSERT(size <= sizeof bytes);
	KV_ASSERT(annex->size + size <= sizeof annex->bytes);

	store_le64(bytes, number);
	memcpy(annex->bytes + annex->size, bytes, size);
	annex->size += size;
}

static inline void session_annex_put_varint(struct session_annex *annex, uint64_t number)
{
	KV_ASSERT(annex->size + WIRE_VARINT_MAX <= sizeof annex->bytes);
	annex->size = (size_t)(wire_put_varint(annex->bytes + annex->size, number) - annex->bytes);
}

static inline uint64_t session_varint_read(struct reader *in)
{
	uint64_t number = 0;
	for (unsigned shift = 0; shift < 64; shift += 7) {
		uint8_t byte = reader_u8(in);
		number |= (uint64_t)(byte & 0x7F) << shift;
		if (byte < 0x80)
			return number;
	}
	in->failed = true;
	return 0;
}

static inline void session_annex_put_past(struct session_annex *annex, const struct session_past *past)
{
	session_annex_put(
		annex, (past->unknown ? SESSION_PAST_UNKNOWN : 0) | (past->unsourced ? SESSION_PAST_UNSOURCED : 0),
		1);
	session_annex_put_varint(annex, past->first_epoch);
	session_annex_put_varint(annex, past->last_epoch);
	session_annex_put(annex, past->count, 1);
	for (uint32_t i = 0; i < past->count; i++) {
		session_annex_put(annex, past->nodes[i].node, 1);
		session_annex_put(annex, past->nodes[i].unreported, 1);
		session_annex_put_varint(annex, past->nodes[i].alone);
		session_annex_put_varint(annex, past->nodes[i].shared);
	}
}

/**
 * Writes ANNEX as COUNT entries at AT, padded with zeros. Returns their size. The top of each hlc stays 0, because a client that takes the
 * entry for a key would otherwise believe that it has seen the far future.
 */
static inline size_t session_annex_write(struct session_annex *annex, size_t count, uint8_t *at)
{
	KV_ASSERT(SESSION_CHUNKS(annex->size) <= count);
	KV_ASSERT(count <= SESSION_ENTRIES_MAX);
	memset(annex->bytes + annex->size, 0, count * SESSION_CHUNK_SIZE - annex->size);

	for (size_t i = 0; i < count; i++) {
		const uint8_t *chunk = annex->bytes + i * SESSION_CHUNK_SIZE;
		uint8_t *entry = at + i * SESSION_ENTRY_SIZE;
		store_le64(entry, SESSION_ANNEX_HASH + i);
		store_le64(entry + 8, 0);
		memcpy(entry + 8, chunk, SESSION_HLC_PART_SIZE);
		memcpy(entry + 16, chunk + SESSION_HLC_PART_SIZE, sizeof(uint64_t));
	}
	return count * SESSION_ENTRY_SIZE;
}

/** Reads the annex of a TOKEN without a flaw into ANNEX. The reader is behind the kind, and has failed unless that is KIND. */
static inline struct reader session_annex_read(struct slice token, enum session_annex_kind kind,
					       struct session_annex *annex)
{
	KV_ASSERT(session_entry_count(token) <= SESSION_ENTRIES_MAX);
	annex->size = 0;
	for (size_t i = 0; i < session_entry_count(token); i++) {
		struct session_entry entry = session_entry_at(token, i);
		if (entry.key_hash != SESSION_ANNEX_HASH + annex->size / SESSION_CHUNK_SIZE)
			continue;
		session_annex_put(annex, entry.ver.hlc, SESSION_HLC_PART_SIZE);
		session_annex_put(annex, entry.ver.id, sizeof(uint64_t));
	}

	struct reader in = reader_of(slice_of(annex->bytes, annex->size));
	bool is_other = reader_u8(&in) != kind;
	in.failed |= is_other;
	return in;
}

/** A past that is malformed fails the reader. */
static inline void session_past_read(struct reader *in, struct session_past *past)
{
	uint8_t flags = reader_u8(in);
	past->unknown = flags & SESSION_PAST_UNKNOWN;
	past->unsourced = flags & SESSION_PAST_UNSOURCED;
	past->first_epoch = session_varint_read(in);
	past->last_epoch = session_varint_read(in);

	uint32_t count = reader_u8(in);
	in->failed |= count > SESSION_NODES_MAX || (flags & ~(SESSION_PAST_UNKNOWN | SESSION_PAST_UNSOURCED)) != 0;
	past->count = in->failed ? 0 : count;
	for (uint32_t i = 0; i < past->count; i++) {
		past->nodes[i].node = reader_u8(in);
		past->nodes[i].unreported = reader_u8(in) != 0;
		past->nodes[i].alone = session_varint_read(in);
		past->nodes[i].shared = session_varint_read(in);
	}
}

/** What a request's annex says besides the past. */
struct session_ask {
	bool wants_source; /* the response is to name one */
	bool has_source;   /* the session knows that of the token's entry */
	bool has_past;
	bool prefers_quorum; /* the session may forget the copy at once, so a short wait for a quorum is worth it */
};

static inline void session_annex_begin(struct session_annex *annex, enum session_annex_kind kind)
{
	annex->size = 0;
	session_annex_put(annex, kind, 1);
}

/** Appends the annex of a request to TOKEN, which has SIZE bytes and room for SESSION_ASK_SIZE. Returns the new size. */
static inline size_t session_ask_append(struct session_ask ask, const struct session_past *past, uint8_t *token,
					size_t size)
{
	KV_ASSERT(size <= SESSION_KEY_SIZE);
	unsigned flags = ask.wants_source ? SESSION_ASK_WANTS_SOURCE : 0;
	flags |= ask.has_source ? SESSION_ASK_HAS_SOURCE : 0;
	flags |= ask.has_past ? SESSION_ASK_HAS_PAST : 0;
	flags |= ask.prefers_quorum ? SESSION_ASK_PREFERS_QUORUM : 0;

	struct session_annex annex;
	session_annex_begin(&annex, ANNEX_ASK);
	session_annex_put(&annex, flags, 1);
	if (ask.has_past)
		session_annex_put_past(&annex, past);
	return size + session_annex_write(&annex, SESSION_CHUNKS(annex.size), token + size);
}

/** Of a TOKEN without a flaw. PAST is valid afterwards if the result has_past. */
static inline struct session_ask session_ask_decode(struct slice token, struct session_past *past)
{
	struct session_annex annex;
	struct reader in = session_annex_read(token, ANNEX_ASK, &annex);
	uint8_t flags = reader_u8(&in);
	if (flags & SESSION_ASK_HAS_PAST)
		session_past_read(&in, past);
	if (in.failed)
		return (struct session_ask){0};

	return (struct session_ask){.wants_source = flags & SESSION_ASK_WANTS_SOURCE,
				    .has_source = flags & SESSION_ASK_HAS_SOURCE,
				    .prefers_quorum = flags & SESSION_ASK_PREFERS_QUORUM,
				    .has_past = (flags & SESSION_ASK_HAS_PAST) && !past->unknown};
}

/** The same for a response, with room for SESSION_REPLY_SIZE. */
static inline size_t session_source_append(struct session_source source, uint8_t *token, size_t size)
{
	struct session_annex annex;
	session_annex_begin(&annex, ANNEX_SOURCE);
	session_annex_put(&annex, source.spread, 1);
	if (session_spread_has_node(source.spread)) {
		session_annex_put(&annex, source.node, 1);
		session_annex_put(&annex, source.position, 8);
		session_annex_put(&annex, source.epoch, 8);
		session_annex_put(&annex, source.on_quorum, 8);
	}

	KV_ASSERT(size + SESSION_CHUNKS(annex.size) * SESSION_ENTRY_SIZE <= SESSION_REPLY_SIZE);
	return size + session_annex_write(&annex, SESSION_CHUNKS(annex.size), token + size);
}

static inline struct session_source session_source_decode(struct slice token)
{
	struct session_annex annex;
	struct reader in = session_annex_read(token, ANNEX_SOURCE, &annex);
	uint8_t spread = reader_u8(&in);
	if (in.failed || spread > SPREAD_REPEATED)
		return (struct session_source){.spread = SPREAD_UNKNOWN};

	struct session_source source = {.spread = (enum session_spread)spread};
	if (!session_spread_has_node(source.spread))
		return source;

	source.node = reader_u8(&in);
	source.position = reader_le64(&in);
	source.epoch = reader_le64(&in);
	source.on_quorum = reader_le64(&in);
	if (in.failed || source.position == 0 || source.epoch == 0)
		return (struct session_source){.spread = SPREAD_UNKNOWN};
	return source;
}

#endif
