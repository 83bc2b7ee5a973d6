/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/locks/apply_serve.h"

#include "replication/replica/committed.h"
#include "replication/txn/locks/debt.h"
#include "replication/txn/locks/lock_serve.h"
#include "replication/txn/locks/visit.h"

struct apply_key {
	struct key_visit visit;
	struct apply_job *job;
	struct apply_entry entry;
	bool is_here;
};

struct apply_job {
	struct ilink link;
	struct lock_asker asker; /* its node is NODE_NONE for a record */
	struct lock_head head;
	struct blob *bytes; /* of the entries */
	uint64_t token;     /* of the last write that the reply depends on */
	struct core_timer timer;
	uint32_t count, pending;
	struct apply_key keys[];
};

static void job_free(struct node_core *core, struct apply_job *job)
{
	for (uint32_t i = 0; i < job->count; i++)
		visit_cancel(core, &job->keys[i].visit);

	core->txns->bytes -= job->bytes->size;
	timer_cancel(core, &job->timer);
	ilist_remove(&job->link);
	blob_unref(job->bytes);
	free(job);
}

void apply_serve_free_all(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->locks->jobs));)
		job_free(core, container_of(link, struct apply_job, link));
}

static void on_over(struct node_core *core, struct core_timer *timer)
{
	struct apply_job *job = container_of(timer, struct apply_job, timer);
	struct buf reply = BUF_INIT;
	bool has_write = false;

	for (uint32_t i = 0; i < job->count; i++) {
		buf_append_u8(&reply, job->keys[i].is_here);
		has_write |= job->keys[i].entry.kind != APPLY_RELEASE;
	}

	if (job->asker.node == NODE_NONE)
		fate_note_job(core, &job->head.holder);
	else if (has_write)
		locks_reply(core, job->asker, KV_OK, &reply, job->token);

	buf_release(&reply);
	job_free(core, job);
}

static void end_key(struct node_core *core, struct apply_job *job)
{
	KV_ASSERT(job->pending > 0);

	if (--job->pending == 0)
		timer_set(core, &job->timer, core->now.mono_us, on_over);
}

static bool store(struct node_core *core, struct key_visit *visit, struct slot *slot)
{
	struct apply_key *key = container_of(visit, struct apply_key, visit);
	struct apply_job *job = key->job;
	const struct txn_write *write = &key->entry.write;
	const struct lock_holder *holder = lock_table_holder(core, write->bucket, write->key);
	bool has_lock = holder && txn_name_equal(&holder->name, &job->head.holder);

	enum committed_result result = committed_store(core, slot, write, key->entry.base, has_lock);
	if (result == COMMITTED_NEEDS_VALUE)
		return false;

	if (result == COMMITTED_HERE) {
		/* The copies of two epochs make no quorum together. */
		key->is_here = cluster_map_row(core->map, slot->partition).config_epoch <= job->head.epoch;
		job->token = MAX(job->token, slot->write_token);
		core->locks->stored_token = MAX(core->locks->stored_token, slot->write_token);
	}

	COVER_IF(result == COMMITTED_NO_BASE, apply_lacks_base);
	if (has_lock && result != COMMITTED_LATER)
		hold_end_lock(core, &job->head.holder, write->bucket, write->key);

	end_key(core, job);
	return true;
}

static bool is_served_here(struct node_core *core, uint16_t partition)
{
	return partition % core->config.shard_count == core->config.shard && replica_may_inspect(core, partition);
}

/** Takes the reference to BYTES, in which the ENTRIES lie. NULL if they are malformed. */
static struct apply_job *job_new(struct node_core *core, const struct lock_head *head, struct blob *bytes,
				 struct slice entries)
{
	struct apply_entry taken[TXN_RECORD_KEYS_MAX];
	struct reader in = reader_of(entries);
	uint32_t count = 0;

	while (in.rest.size > 0 && !in.failed && count < TXN_RECORD_KEYS_MAX)
		taken[count++] = apply_entry_take(&in);
	if (in.failed || in.rest.size > 0) {
		blob_unref(bytes);
		return NULL;
	}

	struct apply_job *job = xmalloc(sizeof *job + count * sizeof job->keys[0]);
	*job = (struct apply_job){.asker.node = NODE_NONE, .head = *head, .bytes = bytes, .count = count};
	for (uint32_t i = 0; i < count; i++)
		job->keys[i] = (struct apply_key){.job = job, .entry = taken[i]};

	core->txns->bytes += bytes->size;
	ilist_push_back(&core->locks->jobs, &job->link);
	return job;
}

/** HOLD has its locks, or is NULL. The others get hints for what it owes them at OWED_US. */
static void job_run(struct node_core *core, struct apply_job *job, const struct hold *hold, usec_t owed_us)
{
	struct debt *debt = NULL;
	job->pending = 1;

	for (struct apply_key *key = job->keys; key != job->keys + job->count; key++) {
		const struct txn_write *write = &key->entry.write;
		if (key->entry.kind == APPLY_RELEASE) {
			hold_end_lock(core, &job->head.holder, write->bucket, write->key);
			continue;
		}

		key->visit.key = locks_key_of(core, write->bucket, write->key);
		if (!is_served_here(core, key->visit.key.partition))
			continue;

		/* Without the lock, it has had the write from the record, and owes it since then. */
		if (key->entry.kind == APPLY_WRITE_OWED && hold) {
			debt = debt ? debt : debt_open(core, hold, owed_us);
			debt_add(debt, &key->visit.key, write);
		}

		job->pending++;
		key->visit.wants_value = write->is_delta;
		visit_start(core, &key->visit, store);
	}
	end_key(core, job);
}

static bool owes_any(const struct apply_job *job)
{
	for (uint32_t i = 0; i < job->count; i++) {
		if (job->keys[i].entry.kind == APPLY_WRITE_OWED)
			return true;
	}
	return false;
}

void apply_serve_asked(struct node_core *core, node_id from, const struct msg *m)
{
	struct reader in = reader_of(m->request.value);
	const struct lock_head head = lock_head_take(&in);
	if (in.failed)
		return;

	/* The attempt is over, so a lock for it would only be left behind. */
	lock_serve_note_end(core, &head.holder);
	struct hold *hold = hold_find(core, &head.holder);
	if (hold)
		lock_serve_drop_all(core, hold);

	if (head.flags & LOCK_ABORTED) {
		if (hold)
			hold_end_locks(core, hold);
		return;
	}

	struct slice value;
	struct blob *bytes = locks_keep_value(m, &value);
	struct apply_job *job =
		job_new(core, &head, bytes, slice_of(value.data + value.size - in.rest.size, in.rest.size));
	if (!job)
		return;

	/* No APPLIED would come for a debt that a look at the record has left. */
	bool has_looked = !hold || hold->fate.stage == FATE_ENDING || ilist_is_empty(&hold->holder.locks);
	if (has_looked && !owes_any(job))
		debt_forgive(core, &head.holder);

	job->asker = lock_asker_of(from, m);
	job_run(core, job, hold, core->now.mono_us + m->request.deadline_ms * USEC_PER_MSEC + TXN_HELP_US);
}

void apply_serve_record(struct node_core *core, struct hold *hold, const struct txn_record *record)
{
	const struct lock_head head = {.holder = hold->holder.name};
	CLEANUP(buf_release) struct buf entries = BUF_INIT;
	uint32_t count = 0;

	/* One part has no more keys, whatever a peer has sent. */
	for (const struct key_lock *lock = NULL; count < TXN_RECORD_KEYS_MAX && (lock = hold_next_lock(hold, lock));
	     count++) {
		struct txn_write write;
		if (txn_record_find(record, &head.holder, lock->key.bucket, lock->key.key, &write) &&
		    txn_write_is_journalled(&write)) {
			buf_append_u8(&entries, APPLY_WRITE_OWED);
			txn_write_append(&entries, &write);
		} else {
			buf_append_u8(&entries, APPLY_RELEASE);
			lock_key_append(&entries,
					&(struct lock_key){.bucket = lock->key.bucket, .key = lock->key.key});
		}
	}

	struct blob *bytes = blob_new(buf_slice(&entries));
	KV_ASSERT(bytes);
	struct apply_job *job = job_new(core, &head, bytes, blob_slice(bytes));
	KV_ASSERT(job);

	/* The coordinator may still be at work, and send APPLIED. */
	job_run(core, job, hold, core->now.mono_us + core->config.replica_timeout_us);
}
