/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/locks/hold.h"

#include "replication/core/actions.h"
#include "replication/txn/locks/journal.h"
#include "replication/txn/txns.h"

/* ---- holds ---- */

static uint64_t name_hash(const struct txn_name *name) { return hash_u64(name->attempt.hlc + name->rid.seq); }

struct hold *hold_find(const struct node_core *core, const struct txn_name *name)
{
	const struct hmap *holds = &core->locks->holds;
	if (holds->count == 0)
		return NULL;

	for (struct hmap_node *node = hmap_first_same(holds, name_hash(name)); node; node = hmap_next_same(node)) {
		struct hold *hold = container_of(node, struct hold, node);
		if (txn_name_equal(&hold->holder.name, name))
			return hold;
	}
	return NULL;
}

struct hold *hold_open(struct node_core *core, const struct txn_name *name)
{
	struct hold *hold = hold_find(core, name);
	if (hold)
		return hold;

	hold = xmalloc(sizeof *hold);
	*hold = (struct hold){.holder = {.name = *name, .since_us = core->now.mono_us}};
	ilist_init(&hold->holder.locks);
	ilist_init(&hold->requests);
	fate_init(&hold->fate);

	ilist_push_back(&core->lock_table->holders, &hold->holder.link);
	hmap_add(&core->locks->holds, &hold->node, name_hash(name));
	core->lock_table->bytes += sizeof *hold;
	return hold;
}

static void hold_free(struct node_core *core, struct hold *hold)
{
	KV_ASSERT(ilist_is_empty(&hold->holder.locks) && ilist_is_empty(&hold->requests));

	timer_cancel(core, &hold->review);
	ilist_remove(&hold->holder.link);
	hmap_remove(&core->locks->holds, &hold->node);
	core->lock_table->bytes -= sizeof *hold;
	free(hold);
}

static void on_review(struct node_core *core, struct core_timer *timer)
{
	struct hold *hold = container_of(timer, struct hold, review);
	if (!ilist_is_empty(&hold->holder.locks))
		return;

	lock_journal_forget(hold);
	fate_end(core, hold);
	if (ilist_is_empty(&hold->requests))
		hold_free(core, hold);
}

void hold_review(struct node_core *core, struct hold *hold)
{
	if (ilist_is_empty(&hold->holder.locks))
		timer_set(core, &hold->review, core->now.mono_us, on_review);
}

/* ---- granting ---- */

static struct key_lock *lock_new(struct node_core *core, const struct disk_key *key)
{
	struct key_lock *lock = xmalloc(sizeof *lock + key->key.size);

	*lock = (struct key_lock){.key = *key};
	lock->key.key.data = memcpy(lock->bytes, key->key.data, key->key.size);
	ilist_init(&lock->waiters);
	hmap_add(&core->lock_table->keys, &lock->node, lock_table_hash(key->bucket, key->key));
	core->lock_table->bytes += sizeof *lock + key->key.size;
	return lock;
}

static void lock_free(struct node_core *core, struct key_lock *lock)
{
	KV_ASSERT(!lock->holder && ilist_is_empty(&lock->waiters));

	timer_cancel(core, &lock->pause);
	hmap_remove(&core->lock_table->keys, &lock->node);
	core->lock_table->bytes -= sizeof *lock + lock->key.key.size;
	free(lock);
}

static struct lock_wish *wish_at(struct ilink *link)
{
	return link ? container_of(link, struct lock_wish, link) : NULL;
}

static bool is_older(const struct hold *a, const struct hold *b)
{
	const struct txn_name *first = &a->holder.name, *second = &b->holder.name;

	if (first->t0 != second->t0)
		return first->t0 < second->t0;
	return version_less(first->attempt, second->attempt);
}

static enum hold_rival rival_for(const struct key_lock *lock)
{
	const struct lock_wish *oldest = wish_at(ilist_first(&lock->waiters));

	if (oldest && is_older(oldest->hold, hold_of(lock->holder)))
		return RIVAL_OLDER;
	if (lock->is_wanted)
		return RIVAL_BALLOT;
	return oldest ? RIVAL_YOUNGER : RIVAL_NONE;
}

enum hold_rival hold_rival(const struct hold *hold)
{
	enum hold_rival rival = RIVAL_NONE;

	for (const struct key_lock *lock = NULL; (lock = hold_next_lock(hold, lock));)
		rival = MAX(rival, rival_for(lock));
	return rival;
}

static void grant(struct node_core *core, struct key_lock *lock, struct hold *hold)
{
	KV_ASSERT(!lock->holder && !lock->has_row);

	lock->holder = &hold->holder;
	lock->epoch = cluster_map_row(core->map, lock->key.partition).config_epoch;
	ilist_push_back(&hold->holder.locks, &lock->link);
	core->txns->pause.locks_stored++;

	/* Several requests of one attempt may have waited. */
	for (struct lock_wish *wish = wish_at(ilist_first(&lock->waiters)), *next; wish; wish = next) {
		next = wish_at(ilist_next(&lock->waiters, &wish->link));
		if (wish->hold == hold) {
			ilist_remove(&wish->link);
			wish->done(core, wish, LOCK_GRANTED);
		}
	}
	fate_note_rival(core, hold, rival_for(lock));
}

static void take_away(struct node_core *core, struct key_lock *lock)
{
	struct hold *hold = hold_of(lock->holder);

	lock_journal_note_end(core, lock);
	ilist_remove(&lock->link);
	lock->holder = NULL;
	hold_review(core, hold);
}

const struct key_lock *hold_ask(struct node_core *core, struct hold *hold, const struct disk_key *key,
				struct version replaces, struct lock_wish *wish, wish_fn *done)
{
	struct key_lock *lock = lock_table_find(core, key->bucket, key->key);
	if (!lock) {
		grant(core, lock_new(core, key), hold);
		return NULL;
	}

	if (lock->holder == &hold->holder)
		return NULL;

	const struct txn_name replaced = {.rid = hold->holder.name.rid, .attempt = replaces};
	if (COVER_IF(lock->holder && txn_name_equal(&lock->holder->name, &replaced), lock_taken_over)) {
		take_away(core, lock);
		grant(core, lock, hold);
		return NULL;
	}

	struct ilink *before = lock->waiters.head.prev;
	while (before != &lock->waiters.head && is_older(hold, wish_at(before)->hold))
		before = before->prev;

	COVER(lock_awaited);
	*wish = (struct lock_wish){.hold = hold, .done = done};
	ilist_insert_after(before, &wish->link);
	if (lock->holder)
		fate_note_rival(core, hold_of(lock->holder), rival_for(lock));
	return lock;
}

/* ---- ending ---- */

static bool is_replica(const struct node_core *core, uint16_t partition)
{
	const struct row row = cluster_map_row(core->map, partition);
	return row_position(&row, core->self) >= 0;
}

static void turn_away(struct node_core *core, struct key_lock *lock, enum lock_answer answer)
{
	for (struct lock_wish *wish; (wish = wish_at(ilist_pop_front(&lock->waiters)));)
		wish->done(core, wish, answer);
}

static void pass_on(struct node_core *core, struct key_lock *lock)
{
	/* No APPLY would come to a node that has left the partition. */
	if (!ilist_is_empty(&lock->waiters) && !is_replica(core, lock->key.partition))
		turn_away(core, lock, LOCK_BUSY);

	const struct lock_wish *oldest = wish_at(ilist_first(&lock->waiters));
	if (oldest)
		grant(core, lock, oldest->hold);
	else
		lock_free(core, lock);
}

static void on_pause_end(struct node_core *core, struct core_timer *timer)
{
	struct key_lock *lock = container_of(timer, struct key_lock, pause);

	/* The ballot has not even come, so the next pause is longer. */
	if (lock->refused != 0 && !lock->is_wanted)
		lock->pauses = MIN(lock->pauses + 1, LOCK_PAUSE_DOUBLINGS);
	if (!lock->is_wanted)
		lock->refused = 0;

	pass_on(core, lock);
}

static void begin_pause(struct node_core *core, struct key_lock *lock)
{
	const struct row row = cluster_map_row(core->map, lock->key.partition);

	for (uint32_t i = 0; i < row.count; i++) {
		if (!(lock->refused & 1u << i))
			continue;

		struct msg *m = core_msg(core, OP_UNLOCKED, core_next_id(core), /* reply= */ false);
		m->request = (struct msg_request){.bucket = lock->key.bucket,
						  .key = actions_copy_slice(core->out, lock->key.key),
						  .partition = lock->key.partition};
		core_send(core, row.nodes[i], m);
	}

	usec_t pause_us = (LOCK_PAUSE_US << lock->pauses) + MIN(standing_own_delay_us(core), LOCK_BLOCKED_US) +
			  LOCK_PAUSE_TRIPS * core->detector->farthest_us;
	lock->is_wanted = false;
	timer_set(core, &lock->pause, core->now.mono_us + pause_us, on_pause_end);
}

static void end_lock(struct node_core *core, struct key_lock *lock)
{
	take_away(core, lock);

	if (COVER_IF(lock->is_wanted, lock_pauses))
		begin_pause(core, lock);
	else
		pass_on(core, lock);
}

void hold_end_lock(struct node_core *core, const struct txn_name *holder, uint32_t bucket, struct slice key)
{
	struct key_lock *lock = lock_table_find(core, bucket, key);

	if (lock && lock->holder && txn_name_equal(&lock->holder->name, holder))
		end_lock(core, lock);
}

void hold_end_locks(struct node_core *core, struct hold *hold)
{
	for (struct key_lock *lock; (lock = hold_next_lock(hold, NULL));)
		end_lock(core, lock);
}

void hold_turn_away(struct node_core *core, struct hold *hold)
{
	for (struct key_lock *lock = NULL; (lock = hold_next_lock(hold, lock));) {
		lock->is_wanted = false;
		turn_away(core, lock, LOCK_STUCK);
	}
}

/* ---- what the replica tells ---- */

void hold_restore(struct node_core *core, const struct lock_row *row)
{
	const struct disk_key key = locks_key_of(core, row->bucket, row->key);
	if (key.partition % core->config.shard_count != core->config.shard)
		return;

	COVER(lock_restored);
	KV_ASSERT(!lock_table_find(core, key.bucket, key.key));
	struct key_lock *lock = lock_new(core, &key);
	grant(core, lock, hold_open(core, &row->holder));
	lock->epoch = 0;
	lock->has_row = lock->is_journalled = true;

	if (!is_replica(core, key.partition))
		end_lock(core, lock);
}

bool hold_note_refusal(struct node_core *core, struct key_lock *lock, node_id from)
{
	const struct row row = cluster_map_row(core->map, lock->key.partition);
	int position = row_position(&row, from);
	struct hold *hold = hold_of(lock->holder);

	lock->is_wanted = true;
	if (position >= 0)
		lock->refused |= 1u << position;

	fate_note_rival(core, hold, RIVAL_BALLOT);
	return fate_is_stuck(core, &hold->fate);
}

void hold_note_stored(struct node_core *core, const struct disk_key *key)
{
	struct key_lock *lock = lock_table_find(core, key->bucket, key->key);
	if (!lock || lock->holder)
		return;

	lock->is_wanted = false;
	lock->refused = lock->pauses = 0;
	timer_set(core, &lock->pause, core->now.mono_us, on_pause_end);
}

void holds_set_map(struct node_core *core)
{
	const struct ilist *holders = &core->lock_table->holders;

	for (struct ilink *link = ilist_first(holders); link; link = ilist_next(holders, link)) {
		const struct hold *hold = container_of(link, struct hold, holder.link);

		for (struct key_lock *lock = hold_next_lock(hold, NULL), *next; lock; lock = next) {
			next = hold_next_lock(hold, lock);
			if (COVER_IF(!is_replica(core, lock->key.partition), lock_left_behind))
				end_lock(core, lock);
		}
	}
}

void hold_free_all(struct node_core *core)
{
	struct lock_table *table = core->lock_table;

	for (struct hmap_node *node; (node = hmap_first(&table->keys));) {
		struct key_lock *lock = container_of(node, struct key_lock, node);
		if (TAKE_PTR(lock->holder))
			ilist_remove(&lock->link);
		lock_free(core, lock);
	}

	for (struct ilink *link; (link = ilist_first(&table->holders));) {
		struct hold *hold = container_of(link, struct hold, holder.link);
		lock_journal_forget(hold);
		fate_end(core, hold);
		hold_free(core, hold);
	}

	KV_ASSERT(table->bytes == 0);
	hmap_release(&table->keys);
	hmap_release(&core->locks->holds);
}
