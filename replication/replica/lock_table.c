/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/lock_table.h"

#include "base/mutant.h"
#include "replication/replica/partition.h"

/** The next lock in PARTITION that has a holder, after AFTER or from the start; NULL at the end. */
static const struct key_lock *next_in(const struct node_core *core, uint16_t partition,
				      const struct key_lock *after)
{
	const struct hmap *keys = &core->lock_table->keys;

	for (const struct hmap_node *node = after ? hmap_next(keys, &after->node) : hmap_first(keys); node;
	     node = hmap_next(keys, node)) {
		const struct key_lock *lock = container_of(node, struct key_lock, node);
		if (lock->holder && lock->key.partition == partition)
			return lock;
	}
	return NULL;
}

bool lock_table_blocks_move(const struct node_core *core, uint16_t partition)
{
	const struct row row = cluster_map_row(core->map, partition);
	if (!row.move || MUTANT(lockmoved))
		return false;

	/* The disk may have locks from before the start. */
	if (!partitions_are_loaded(core))
		return true;

	/* A lock of the joint epoch counts only with a quorum of the new set too. */
	for (const struct key_lock *lock = NULL; (lock = next_in(core, partition, lock));) {
		if (COVER_IF(lock->epoch < row.config_epoch, lock_blocks_move))
			return true;
	}
	return false;
}

bool lock_table_blocks_seal(const struct node_core *core, uint16_t partition, struct version seal)
{
	KV_ASSERT(partitions_are_loaded(core));

	/* No write is older than its attempt. */
	for (const struct key_lock *lock = NULL; (lock = next_in(core, partition, lock));) {
		if (lock->holder->name.attempt.hlc <= seal.hlc && !MUTANT(locksealed))
			return true;
	}
	return false;
}

uint32_t lock_table_age_ms(const struct node_core *core)
{
	const struct lock_table *table = core->lock_table;
	const struct ilink *oldest = ilist_first(&table->holders);
	usec_t since_us = oldest ? container_of(oldest, struct lock_holder, link)->since_us : USEC_NEVER;

	for (const struct ilink *l = ilist_first(&table->debts); l; l = ilist_next(&table->debts, l))
		since_us = MIN(since_us, container_of(l, struct lock_debt, link)->since_us);

	if (since_us == USEC_NEVER || MUTANT(lockunowed))
		return 0;
	return (uint32_t)MIN((core->now.mono_us - since_us) / USEC_PER_MSEC + 1, (usec_t)UINT32_MAX);
}

void lock_table_count_stuck(const struct node_core *core, struct core_stats *ret)
{
	const struct ilist *holders = &core->lock_table->holders;
	ret->txn_locks_stuck = 0;

	for (struct ilink *link = ilist_first(holders); link; link = ilist_next(holders, link)) {
		const struct lock_holder *holder = container_of(link, struct lock_holder, link);
		if (!holder->is_abandoned)
			continue;

		for (struct ilink *at = ilist_first(&holder->locks); at; at = ilist_next(&holder->locks, at)) {
			const struct key_lock *lock = container_of(at, struct key_lock, link);
			ret->stuck_key = told_key_of(lock->key.bucket, lock->key.key);
			ret->txn_locks_stuck++;
		}
	}
}
