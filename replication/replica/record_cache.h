/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Keys in memory. Each has one place, with what the disk has of it: the record, or that there is none. So the next request for
 * the key does not ask the disk.
 *
 * All handling of a key goes through its slot (replication/replica/slot.h). While there is one the place is lent to it, and what the slot
 * knows is nowhere else; when the slot goes the place takes that back. So nothing here is ever older than the disk, and
 * there is nothing to invalidate but the range that is removed as a whole.
 *
 * Where room is short a record first loses its value. What is left, its head, is all that a replica needs to accept a write,
 * or to confirm what another one answers. Whole records and heads share the room half and half; of lent places, only large values count.
 */
#ifndef KV_REPLICATION_RECORD_CACHE_H
#define KV_REPLICATION_RECORD_CACHE_H

#include "base/blob.h"
#include "base/hmap.h"
#include "base/ilist.h"

struct slot;

/** The place of one key; private but for what is said. */
struct cached {
	struct hmap_node node;
	struct ilink link; /* in record_cache.whole or .heads, unless it is lent */
	struct blob *
		record; /* read-only: as encoded, without its last `left_out` bytes; NULL: the key does not exist */
	struct slot *slot; /* read-only: whom the place is lent to, who has the record; NULL: nobody */
	uint32_t left_out; /* read-only: size of the value, if that is not here */
	uint32_t life;     /* of the partition, when this came here */
	uint32_t bucket;
	uint16_t partition;
	uint16_t key_size;
	bool used;    /* since it came here, or since others went in its place */
	bool written; /* public: this node has stored the record, and has not been short of room for it since */
	uint8_t key[];
};

struct record_cache {
	struct hmap map;
	struct ilist whole, heads; /* oldest first */
	size_t bytes, heads_bytes; /* read-only: memory of all, and of heads */
	size_t bytes_max;          /* read-only */
	size_t lent_bytes;         /* read-only: see record_cache_borrow */
	const size_t *other_bytes; /* the owner may point it to the size of a smaller cache that shares bytes_max */
	bool overflowed;           /* read-only: something has not fitted */
	uint32_t partitions;       /* private */
	uint32_t *lives;           /* private: one a partition, another after each removal of its range */
};

/** BYTES_MAX: for all that is kept; 0: nothing is, and places are only lent. */
void record_cache_init(struct record_cache *c, size_t bytes_max);
void record_cache_release(struct record_cache *c);

/** Sets the number of partitions, once, before anything is kept. */
void record_cache_set_partitions(struct record_cache *c, uint32_t partitions);

/** The place of the key, lent or not; NULL: it has none. */
struct cached *record_cache_find(const struct record_cache *c, uint32_t bucket, struct slice key);

/** What a slot gets with its key's place. */
struct loan {
	struct cached *place; /* valid until it is given back or forgotten */
	bool known;           /* what the disk has: */
	struct blob *record;  /* the slot's reference; NULL: nothing */
	uint32_t left_out;    /* size of the value, if that is not in RECORD */
};

/** Lends the key's place to SLOT, a new one if it has none. It must not be lent. */
struct loan record_cache_lend(struct record_cache *c, uint16_t partition, uint32_t bucket, struct slice key,
			      struct slot *slot);

/**
 * Takes PLACE back with what the disk has: RECORD, whose reference is taken over, but for a value of LEFT_OUT bytes; NULL: nothing.
 * Others go for it, oldest first, or it goes itself if it is too large.
 */
void record_cache_keep(struct record_cache *c, struct cached *place, struct blob *record, uint32_t left_out);

/** Changes *CLAIMED, the room that a slot takes for its value, to BYTES. If slots have their share, it becomes 0. */
void record_cache_borrow(struct record_cache *c, uint32_t *borrowed, size_t bytes);

/** Takes PLACE back from a slot that does not know what the disk has. */
void record_cache_forget(struct record_cache *c, struct cached *place);

/** For replication/replica/ahead.h: the memory in which record_cache_find starts; the place it looks at first, which may be another key's or NULL. */
void record_cache_fetch(const struct record_cache *c, uint32_t bucket, struct slice key);
const struct cached *record_cache_guess(const struct record_cache *c, uint32_t bucket, struct slice key);

/** What is here of the key, valid until the next change; NULL: nothing. Leaves no trace. */
const struct cached *record_cache_peek(const struct record_cache *c, uint32_t bucket, struct slice key);

/** The same for a request, which is a reason to keep it. With VALUE only if no value is left out. */
const struct cached *record_cache_use(struct record_cache *c, uint32_t bucket, struct slice key, bool value);

/** The same for E, which record_cache_find has returned. */
const struct cached *record_cache_use_place(const struct record_cache *c, struct cached *e, bool value);

/** Forgets all keys of PARTITION, whose range is being removed from the disk. */
void record_cache_drop(struct record_cache *c, uint16_t partition);

/** Memory that a place takes. */
size_t cached_bytes(const struct cached *e);

/** False for what is kept of a range that was removed since, and will go in its turn. */
static inline bool cached_holds(const struct record_cache *c, const struct cached *e)
{
	return e->life == c->lives[e->partition];
}

#endif
