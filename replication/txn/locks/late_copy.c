/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/locks/late_copy.h"

#include "replication/core/actions.h"
#include "replication/op/op.h"

struct late_copy {
	struct ilink link;
	struct txn_name holder;
	uint32_t bucket;
	struct blob *key;
	struct version highest; /* of the quorum's copies */
	struct core_call push;
	bool is_running;
};

static timer_fn start_waiting;

static void late_copy_free(struct node_core *core, struct late_copy *job)
{
	call_cancel(core, &job->push);
	ilist_remove(&job->link);
	blob_unref(job->key);
	free(job);
}

void late_copy_free_all(struct node_core *core)
{
	timer_cancel(core, &core->locks->late_start);
	for (struct ilink *link; (link = ilist_first(&core->locks->late_copies));)
		late_copy_free(core, container_of(link, struct late_copy, link));
}

static void finish(struct node_core *core, struct late_copy *job, bool has_caught_up)
{
	if (COVER_IF(has_caught_up, lock_ends_by_quorum))
		hold_end_lock(core, &job->holder, job->bucket, blob_slice(job->key));

	fate_note_job(core, &job->holder);
	late_copy_free(core, job);
	timer_set(core, &core->locks->late_start, core->now.mono_us, start_waiting);
}

static void on_pushed(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct late_copy *job = container_of(call, struct late_copy, push);
	bool is_taken = m && (m->answer.answer == ANSWER_STORED || m->answer.answer == ANSWER_OLD);

	/* What the seal refuses is older than the holder. */
	finish(core, job,
	       is_taken && version_at_most(job->highest, version_max(m->answer.stored, m->answer.promise)));
}

static void on_read(struct node_core *core, const struct op *op, bool complete)
{
	struct late_copy *job = op->task.owner;
	job->highest = op->best.rec.ver;

	if (!complete || version_at_most(job->highest, op->drop_max)) {
		finish(core, job, complete);
		return;
	}

	struct msg *m = core_msg(core, OP_PUSH, 0, /* reply= */ false);
	m->epoch = op->row.config_epoch;
	m->replica = (struct msg_replica){.partition = op->partition,
					  .bucket = job->bucket,
					  .key = actions_copy_slice(core->out, blob_slice(job->key)),
					  .record = op->best.rec,
					  .read_epoch = op->row.config_epoch,
					  .holder = job->holder.attempt};
	m->replica.record.weak = false;
	m->replica.record.fence = op->fence_max;
	actions_copy_history(core->out, &m->replica.record);
	core_lend_value(core, m, op->best.value);
	call_start(core, &job->push, core->self, core->config.shard, m, TXN_HELP_US, on_pushed);
}

/** Only the first few run, since each may read a large value. */
static void start_waiting(struct node_core *core, struct core_timer *timer)
{
	const struct ilist *jobs = &core->locks->late_copies;
	struct ilink *link = ilist_first(jobs);

	for (uint32_t i = 0; link && i < LOCK_LATE_COPIES_MAX; i++) {
		struct late_copy *job = container_of(link, struct late_copy, link);
		link = ilist_next(jobs, link);
		if (job->is_running)
			continue;

		job->is_running = op_read_past_locks(core, job->bucket, blob_slice(job->key), on_read, job);
		if (!job->is_running)
			finish(core, job, /* has_caught_up= */ false);
	}
}

uint32_t late_copy_start(struct node_core *core, struct hold *hold)
{
	uint32_t count = 0;

	for (const struct key_lock *lock = NULL; (lock = hold_next_lock(hold, lock));) {
		struct late_copy *job = xmalloc(sizeof *job);
		*job = (struct late_copy){
			.holder = hold->holder.name, .bucket = lock->key.bucket, .key = blob_new(lock->key.key)};
		KV_ASSERT(job->key);
		ilist_push_back(&core->locks->late_copies, &job->link);
		count++;
	}

	timer_set(core, &core->locks->late_start, core->now.mono_us, start_waiting);
	return count;
}
