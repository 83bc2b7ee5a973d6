/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Names for writes. A client is a bundle of lanes, and each lane has at most one unanswered write: the next one in a lane tells
 * every replica that the one before is over, so that a key that is written again and again need not remember them all.
 *
 * That works only if the writes of a key use the same lane. So the key's hash picks one of LANES_KEYED lanes, and only a write
 * that finds it taken uses a spare one.
 *
 * A lane whose write ended in doubt is never used again: somebody may ask what became of it. One thread.
 */
#ifndef KV_PROTO_LANES_H
#define KV_PROTO_LANES_H

#include "proto/request_id.h"

#define LANES_KEYED    16384u
#define LANES_LOST_MAX (LANES_KEYED / 16) /* to doubt; then all keys get new lanes */

struct lanes {
	uint64_t client; /* name of lane 0; the others count up from it */
	uint64_t seq;    /* of the last write */
	uint64_t next;   /* lanes ever opened */
	uint64_t *free;  /* spare lanes that may be used again */
	size_t free_count, free_capacity;
	uint64_t keyed;                   /* the first of the lanes that keys pick */
	uint32_t lost;                    /* how many of them are in doubt */
	uint64_t taken[LANES_KEYED / 64]; /* a bit for each of them */
};

/** CLIENT is random and not 0. */
void lanes_init(struct lanes *l, uint64_t client);
void lanes_release(struct lanes *l);

/** A name that no other write has, in a lane of its own until lanes_end. Any KEY_HASH is safe. */
struct request_id lanes_take(struct lanes *l, uint64_t key_hash);

/** The write RID is over. */
void lanes_end(struct lanes *l, struct request_id rid, bool in_doubt);

/** What a write holds from before its first try until it is over. Zeroed, it is not held. */
struct lane {
	struct request_id plain;
	bool secret; /* of this write alone, and drawn at random */
};

static inline bool lane_is_held(const struct lane *lane) { return lane->plain.client != 0; }

/** SECRET is 0, or entropy for what may be a transaction: a node that knows no owners lets any user cancel it by name. */
struct lane lanes_enter(struct lanes *l, uint64_t key_hash, uint64_t secret);

/** These two do nothing unless LANE is held. The ID fits the level of M, so a write in doubt must keep the one it has. */
void lane_name(const struct lane *lane, uint64_t owner, struct msg_request *m);
void lanes_leave(struct lanes *l, struct lane *lane, bool in_doubt);

#endif
