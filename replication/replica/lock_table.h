/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The journalled locks of this core's replica. txn/locks/locks.h grants and ends them, and says why they are safe.
 *
 * This is what the layers below must know of them:
 *
 *   - The copy of a locked key is frozen. The replica gives no promise and stores nothing, except for the holder, and except a committed write.
 *   - A committed write may be on no replica yet. So a read that must not miss one waits until the holder's fate is known.
 *   - Moves and purges wait for the locks that they could make void.
 *
 * Everything here is read-only outside txn/locks/, which owns the memory. Nothing fails.
 */
#ifndef KV_REPLICATION_REPLICA_LOCK_TABLE_H
#define KV_REPLICATION_REPLICA_LOCK_TABLE_H

#include "replication/core/timer.h"
#include "replication/model/intent.h"

/** An attempt that holds locks here, or waits for them. */
struct lock_holder {
	struct ilink link;
	struct txn_name name;
	usec_t since_us;
	bool is_upkeep;
	bool is_abandoned;  /* its coordinator is gone, and the last lookup of its record has failed */
	struct ilist locks; /* of struct key_lock */
};

struct key_lock {
	struct hmap_node node;
	struct lock_holder *
		holder; /* NULL: the key is free, but no lock is granted for a moment, so that a ballot gets through */
	struct ilink link; /* in the holder's locks */
	uint64_t epoch;    /* of the replica set under which it was granted; 0: in an earlier life */
	bool has_row;      /* on the disk, besides any entry in the journal */
	bool is_journalled;

	struct ilist waiters;    /* of struct lock_wish, oldest first */
	bool is_wanted;          /* by a ballot; the replica sets it too */
	uint32_t refused;        /* bits: the replicas whose ballots it has refused */
	uint32_t pauses;         /* that no ballot has used */
	struct core_timer pause; /* set while there is no holder */

	struct disk_key key; /* points to `bytes` */
	uint8_t bytes[];
};

/** Committed writes that this replica has stored, and that the others may lack. */
struct lock_debt {
	struct ilink link;
	usec_t since_us;
};

struct lock_table {
	struct hmap keys;     /* of struct key_lock */
	struct ilist holders; /* oldest first */
	struct ilist debts;
	size_t bytes; /* of all locks */
};

static inline uint64_t lock_table_hash(uint32_t bucket, struct slice key) { return hash64_seeded(key, bucket); }

/** The entry of a key, which may have no holder; or NULL. */
static inline struct key_lock *lock_table_find(const struct node_core *core, uint32_t bucket, struct slice key)
{
	const struct hmap *keys = &core->lock_table->keys;
	if (keys->count == 0)
		return NULL;

	for (struct hmap_node *node = hmap_first_same(keys, lock_table_hash(bucket, key)); node;
	     node = hmap_next_same(node)) {
		struct key_lock *lock = container_of(node, struct key_lock, node);
		if (lock->key.bucket == bucket && slice_equal(lock->key.key, key))
			return lock;
	}
	return NULL;
}

/** The holder of a key's lock, or NULL. */
static inline struct lock_holder *lock_table_holder(const struct node_core *core, uint32_t bucket, struct slice key)
{
	const struct key_lock *lock = lock_table_find(core, bucket, key);
	return lock ? lock->holder : NULL;
}

/** True if any attempt holds a lock, or waits for one. */
static inline bool lock_table_has_holder(const struct node_core *core)
{
	return !ilist_is_empty(&core->lock_table->holders);
}

/** True if PARTITION has a lock of which the members of its new replica set know nothing. */
bool lock_table_blocks_move(const struct node_core *core, uint16_t partition);

/** True if the holder of a lock in PARTITION might write a version up to SEAL. */
bool lock_table_blocks_seal(const struct node_core *core, uint16_t partition, struct version seal);

/** Sets txn_locks_stuck and stuck_key. */
void lock_table_count_stuck(const struct node_core *core, struct core_stats *ret);

/** The age of the oldest lock or debt, rounded up; 0: there is none. Other replicas may lack what has been committed since. */
uint32_t lock_table_age_ms(const struct node_core *core);

#endif
