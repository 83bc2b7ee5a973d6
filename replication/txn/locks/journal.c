/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/locks/journal.h"

#include "base/mutant.h"
#include "replication/core/actions.h"

/** A start removes all journals, so this need not differ from those of earlier lives. */
static uint32_t journal_id(const struct node_core *core)
{
	return core->locks->journal.closed * core->config.shard_count + core->config.shard;
}

static struct hold *oldest_open(const struct lock_journal *journal)
{
	struct ilink *link = ilist_first(&journal->open);
	return link ? container_of(link, struct hold, journal_link) : NULL;
}

static uint32_t oldest_entry(const struct lock_journal *journal)
{
	const struct hold *oldest = oldest_open(journal);
	return oldest ? oldest->first_entry : journal->entries;
}

static uint64_t append(struct node_core *core, const struct txn_name *holder, struct slice keys)
{
	struct lock_journal *journal = &core->locks->journal;
	const struct lock_place place = {journal_id(core), journal->entries};
	const struct disk_put put = {
		.key = lock_journal_key(core->out, place),
		.value = lock_entry_encode(core->out, place, oldest_entry(journal), holder, keys)};

	if (journal->entries == 0)
		journal->began_us = core->now.mono_us;
	journal->oldest_told = oldest_entry(journal);
	journal->has_open_entries = oldest_open(journal) != NULL;
	journal->entries++;
	journal->size += put.value.size;
	return core_write(core, &put, 1);
}

bool lock_journal_add(struct node_core *core, struct hold *hold)
{
	struct lock_journal *journal = &core->locks->journal;
	CLEANUP(buf_release) struct buf keys = BUF_INIT;

	for (struct key_lock *lock = NULL; (lock = hold_next_lock(hold, lock));) {
		if (!lock->is_journalled)
			lock_key_append(&keys,
					&(struct lock_key){.bucket = lock->key.bucket, .key = lock->key.key});
		lock->is_journalled = true;
	}
	if (keys.size == 0 || MUTANT(lockvolatile))
		return false;

	if (!ilink_is_linked(&hold->journal_link)) {
		hold->first_entry = journal->entries;
		hold->first_entry_us = core->now.mono_us;
		ilist_push_back(&journal->open, &hold->journal_link);
	}
	hold->token = append(core, &hold->holder.name, buf_slice(&keys));
	return true;
}

static struct disk_put row_of(struct node_core *core, const struct key_lock *lock, bool remove)
{
	const struct lock_row row = {
		.bucket = lock->key.bucket, .key = lock->key.key, .holder = lock->holder->name};
	return lock_row_put(core->out, &row, remove);
}

void lock_journal_note_end(struct node_core *core, struct key_lock *lock)
{
	if (lock->has_row) {
		const struct disk_put put = row_of(core, lock, /* remove= */ true);
		core_write(core, &put, 1);
		core_write_may_wait(core);
	}
	lock->has_row = lock->is_journalled = false;
}

void lock_journal_forget(struct hold *hold)
{
	KV_ASSERT(ilist_is_empty(&hold->holder.locks));

	if (ilink_is_linked(&hold->journal_link))
		ilist_remove(&hold->journal_link);
}

/** The locks of HOLD, which is open, no longer depend on the journal afterwards. */
static void give_rows(struct node_core *core, struct hold *hold)
{
	CLEANUP(buf_release) struct buf puts = BUF_INIT;

	for (struct key_lock *lock = NULL; (lock = hold_next_lock(hold, lock));) {
		if (!lock->is_journalled || lock->has_row)
			continue;

		const struct disk_put put = row_of(core, lock, /* remove= */ false);
		buf_append(&puts, &put, sizeof put);
		lock->has_row = true;
	}

	if (COVER_IF(puts.size > 0, lock_gets_row))
		core_write(core, (const void *)puts.data, (uint32_t)(puts.size / sizeof(struct disk_put)));
	ilist_remove(&hold->journal_link);
}

/** A crash keeps a prefix of these writes, and each prefix keeps the invariant. */
static void close_journal(struct node_core *core, struct lock_journal *journal)
{
	const uint32_t id = journal_id(core);
	const struct disk_key first = lock_journal_key(core->out, (struct lock_place){id, 0});
	const struct disk_key mark = lock_journal_key(core->out, (struct lock_place){id, LOCK_JOURNAL_CLOSED});

	for (struct hold *hold; (hold = oldest_open(journal));)
		give_rows(core, hold);

	/* A crash may leave any part of the rows that are being removed. */
	core_write(core, &(struct disk_put){.key = mark, .value = slice_str("closed")}, 1);
	core_trim(core, first.key, mark.key);
	core_write(core, &(struct disk_put){.key = mark, .remove = true}, 1);
	core_write_may_wait(core);

	*journal = (struct lock_journal){.closed = journal->closed + 1};
	ilist_init(&journal->open);
}

static bool is_due(struct node_core *core, const struct lock_journal *journal)
{
	if (journal->size >= LOCK_JOURNAL_SIZE || BUGGIFY(core, lock_journal_closes_often))
		return true;

	/* It keeps the name of a deleted key no longer than the tombstone does. */
	return core->now.mono_us >= journal->began_us + core->config.gc_grace_ms * USEC_PER_MSEC;
}

void lock_journal_tick(struct node_core *core)
{
	struct lock_journal *journal = &core->locks->journal;
	if (journal->entries == 0)
		return;

	if (is_due(core, journal)) {
		close_journal(core, journal);
		return;
	}

	/* A start would restore all locks since one that stays. Closing the journal would cost several syncs in a row. */
	for (struct hold *hold;
	     (hold = oldest_open(journal)) && core->now.mono_us >= hold->first_entry_us + LOCK_JOURNAL_OPEN_US;)
		give_rows(core, hold);

	/* A lock that returns after a restart would need the quorum of its record to end again. */
	if (journal->has_open_entries && oldest_entry(journal) > journal->oldest_told) {
		append(core, /* holder= */ NULL, slice_of(NULL, 0));
		core_write_may_wait(core);
	}
}
