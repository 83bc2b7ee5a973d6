/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Keys with something in memory: a record, a promise, or a memory of overwritten copies.
 *
 * All handling of one key goes through its slot, in order of arrival. A write is applied to the slot at once and becomes
 * durable later; answers that depend on it wait for that. What an idle slot stands for besides its record goes after MEM_AGE_US,
 * or earlier when there are too many slots, by raising the partition's floors. Then the slot goes, and leaves its record in
 * the record cache.
 */
#ifndef KV_REPLICATION_SLOT_H
#define KV_REPLICATION_SLOT_H

#include "base/hmap.h"
#include "base/ilist.h"
#include "base/pool.h"
#include "replication/core/actions.h"
#include "replication/replica/acceptor.h"
#include "replication/replica/record_cache.h"

enum slot_state {
	SLOT_COLD,    /* the record is on disk only */
	SLOT_LOADING, /* asked for */
	SLOT_HEAD,    /* rec is what the disk has, but its value is there only */
	SLOT_READY,   /* rec is what the disk has or will have */
};

struct slot {
	struct ilink age_link;   /* in slots.by_age, least recently used first */
	struct ilink of_link;    /* in slots.of[partition] */
	struct ilink write_link; /* in slots.writing while a write is not durable */
	uint16_t partition;
	uint16_t leaf;
	uint32_t bucket;
	uint32_t borrowed;    /* see record_cache_borrow */
	struct cached *place; /* the key's, lent */
	enum slot_state state;
	bool dropped;         /* while LOADING: the key's range was removed meanwhile */
	bool copied;          /* last used by a move into an empty leaf: its record would only crowd the cache */
	bool write_may_wait;  /* the disk was told so of write_token's, and nobody has waited for it since */
	uint64_t write_token; /* last write of this key; durable once the core's written token reached it */
	struct key_state key_state;
	uint32_t memory_bytes; /* of its memories, as counted in slots */
	uint32_t waiting_count;
	struct blob *bytes;       /* the record as encoded, or its head; key_state.rec points into it */
	struct ilist inspections; /* of struct inspection, while LOADING */
	struct ilist waiting;     /* of struct parked, while LOADING */
	usec_t used_us;
	usec_t load_us;   /* while LOADING: since when */
	uint64_t offered; /* while LOADING: the fingerprint of a sampled offer (offer.h), or 0 */
};

/** A request that waits for its key's record. One allocation holds everything it points to, but for a value that lies in msg.value_in. */
struct parked {
	struct ilink link;
	node_id from;
	usec_t arrived_us, taken_us;
	size_t size; /* of the allocation, and of the value */
	struct msg msg;
};

struct slots {
	size_t count;
	struct ilist by_age;
	struct ilist writing; /* in order of write_token */
	uint32_t partitions;
	struct partition_floors *floors; /* one a partition */
	struct ilist *of;                /* the same: its slots */
	struct pool pool;                /* of struct slot */
	struct blob *replaced;           /* the last small record written over, to be reused; or NULL */
	uint64_t evicted;
	usec_t held_until_us; /* no transaction record is stored before then; see node_core_hold_transactions */
	size_t parked_bytes;  /* of all requests that wait */
	size_t memory_bytes;  /* of all memories of overwritten copies */
	struct record_cache cache; /* finds them by their keys, and has the records of keys without one */
};

/** CACHE_BYTES_MAX: memory for records of keys without a slot. */
void slots_init(struct slots *s, size_t cache_bytes_max);
void slots_release(struct slots *s);

/** Sets the number of partitions, once, with all volatile floors at BOOT. */
void slots_set_partitions(struct slots *s, uint32_t partitions, struct version boot);

struct partition_floors *slots_floors(struct slots *s, uint16_t partition);

/** The key's slot or NULL. */
struct slot *slots_find(const struct slots *s, uint32_t bucket, struct slice key);

/** A new slot with what the record cache had of the key; the key must not have one. Marks it used at NOW_US. */
struct slot *slots_add(struct slots *s, uint16_t partition, uint16_t leaf, uint32_t bucket, struct slice key,
		       usec_t now_us);

/** The slot's key: lives as long as the slot. */
static inline struct slice slot_key(const struct slot *slot)
{
	return slice_of(slot->place->key, slot->place->key_size);
}

/** Marks it used. */
void slots_touch(struct slots *s, struct slot *slot, usec_t now_us);

/** True if nothing is in progress on the key: it may be dropped with its floors raised. */
bool slot_is_idle(const struct slot *slot);

/** Called when the slot's memories have changed: counts them, and halves them if all together are too many. */
void slots_count_memory(struct slots *s, struct slot *slot);

/** Forgets the record of an idle slot, which is cold then. */
void slot_forget_record(struct slot *slot);

/** Forgets the records of all idle slots, and those in the cache. */
void slots_forget_records(struct slots *s);

/**
 * Called when a slot became idle: it goes if nothing volatile is left, and its record to the cache. Until then a large value
 * stays with it only if the cache has room.
 */
void slots_settle(struct slots *s, struct slot *slot);

/** The highest ballot that a slot of the partition has promised. */
struct version slots_promised(const struct slots *s, uint16_t partition);

/** Raises floors in place of slots that have been idle for MEM_AGE_US, and of the oldest idle ones of more than COUNT_MAX. */
void slots_sweep(struct slots *s, usec_t now_us, size_t count_max);

/**
 * Forgets all keys of PARTITION, whose range is being removed from the disk behind all writes so far. Floors stay: who is to
 * serve the partition again raises them first.
 */
void slots_drop(struct slots *s, uint16_t partition);

/** Deep copy of a replica message, without its offer; NULL when out of memory. Free with parked_free. */
struct parked *parked_new(node_id from, usec_t arrived_us, const struct msg *m);
void parked_free(struct parked *p);

/** Queues P, the slot's from now on, and takes the first one back, or NULL. */
void slots_park(struct slots *s, struct slot *slot, struct parked *p);
struct parked *slots_unpark(struct slots *s, struct slot *slot);

#endif
