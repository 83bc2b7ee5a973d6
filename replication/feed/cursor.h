/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The cursor of a watch: how far it has read the journals of each node, and how far it has listed the present state.
 * Clients treat it as opaque bytes and may store it, so a format never changes. Little-endian:
 *
 *   format u8 (1 to 3) | listing u8 | unreplicated u8 | node count u16 | cluster u32 | scope u32 | ticket u64 | partition u16
 *   for each node index: state u8, and a position u64 unless the state is UNHEARD or DONE
 *   a count u8, and for each core that is ahead of its node: node u8, core u8, position u64
 *   in format 2: floor u64 | others' floor u64 | node u8 | from u64 | until u64
 *   in format 3, for all buckets: marked epoch u64
 *   if 128 is added to the format: tenure u32
 *   where the listing continues: the remaining bytes | checksum u32
 *
 * Pure functions. Decoding trusts nothing.
 */
#ifndef KV_REPLICATION_FEED_CURSOR_H
#define KV_REPLICATION_FEED_CURSOR_H

#include "base/buf.h"
#include "proto/msg.h"

/** What a watch knows of one node's journals. Numbers never change. */
enum cursor_state {
	CURSOR_READING = 0, /* every note up to the position is dealt with */
	CURSOR_UNHEARD = 1, /* the node has not answered since the watch began */
	CURSOR_HOLE = 2,    /* as READING, but some notes were missed */
	CURSOR_GONE = 3,    /* removed with unread notes, which the other nodes have too, up to the position */
	CURSOR_DONE = 4,    /* removed, and nothing is owed */
};

/** Numbers never change. */
enum cursor_listing { LISTING_NONE = 0, LISTING_BY_KEY = 1, LISTING_BY_PARTITION = 2 };

struct cursor_node {
	hlc_t position;
	uint8_t state; /* enum cursor_state */
};

/**
 * A node's position is that of its slowest core, and an idle core moves on only once a second. These keep a watch that
 * resumes from repeating its last events. Leaving one out is safe.
 */
struct cursor_ahead {
	hlc_t position;
	uint8_t node, core;
};

enum { CURSOR_AHEAD_MAX = 48 };

/** Which late notes a watch has skipped, and which it may skip (watch_late.c). */
struct cursor_late {
	hlc_t floor; /* no version up to it is skipped; 0: the cursor has format 1, and nothing here is set */
	hlc_t others_floor; /* the same for the nodes other than `node` */
	hlc_t from;         /* notes of `node` above it were skipped, */
	hlc_t until;        /* which the other nodes' notes up to this make up for; 0: none are owed */
	uint8_t node;
};

struct cursor {
	uint32_t cluster;  /* a hash of its ID */
	uint32_t scope;    /* a hash of what is watched */
	uint64_t ticket;   /* names the page that it came with */
	bool unreplicated; /* the watch has seen a replication factor of 1, so it needs the notes of every node */
	enum cursor_listing listing;
	uint16_t partition; /* LISTING_BY_PARTITION */
	struct slice after; /* the cursor of the scan; borrowed */
	uint32_t tenure;    /* the newest that the watch knew (model/tenure.h) */
	uint32_t node_count;
	struct cursor_node nodes[NODES_MAX];
	uint32_t ahead_count;
	struct cursor_ahead ahead[CURSOR_AHEAD_MAX];
	struct cursor_late late;
	uint64_t marked_epoch; /* of the map at the last archive mark, or at the start; 0: it follows one bucket */
};

void cursor_encode(const struct cursor *c, struct buf *out);

/** False if BYTES are no cursor. RET points into them. */
MUST_USE bool cursor_decode(struct slice bytes, struct cursor *ret);

#endif
