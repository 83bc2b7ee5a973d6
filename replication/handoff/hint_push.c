/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/handoff/hint_push.h"

#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/handoff/hint_replay.h"
#include "replication/op/op.h"
#include "replication/peers/detector.h"
#include "replication/peers/transfer.h"
#include "replication/repair/repair_limits.h"

_Static_assert(WINDOW_SIZE_MAX / WINDOW_ITEM_SIZE <= UINT16_MAX, "hint_target.pushing counts a whole window");

static void push_free(struct node_core *core, struct hint_push *p)
{
	struct hint_target *t = p->target;
	KV_ASSERT(t->in_flight > 0 && t->pushing[p->partition] > 0);
	KV_ASSERT(t->in_flight_bytes >= p->size);
	t->in_flight--;
	t->pushing[p->partition]--;
	t->unsent -= version_is_none(p->sent);
	t->in_flight_bytes -= p->size;
	ilist_remove(&p->link);
	call_cancel(core, &p->call);
	blob_unref(p->key);
	free(p);
}

void hint_push_release(struct node_core *core, struct hint_target *t)
{
	struct ilink *link;
	while ((link = ilist_first(&t->pushes)))
		push_free(core, container_of(link, struct hint_push, link));
}

static struct disk_key push_key(const struct hint_push *p)
{
	return (struct disk_key){
		.partition = p->partition, .leaf = p->leaf, .bucket = p->bucket, .key = blob_slice(p->key)};
}

bool hint_push_has_room(struct node_core *core, const struct hint_target *t)
{
	uint64_t count_max = BUGGIFY(core, hint_window_short) ? 1 : window_count(core, &t->window, t->nearby_count);
	if (t->in_flight >= count_max || t->in_flight_bytes >= window_size(core, &t->window, HINT_WINDOW_SIZE))
		return false;

	uint32_t reads_max = t->last_size ? HINT_READS_MAX : 1; /* the first record tells how large they are */
	return t->unsent < reads_max && pace_allows(core, PACE_OUT);
}

/** Accounts for the push as SIZE bytes from now on. */
static void set_size(struct node_core *core, struct hint_push *p, uint32_t size)
{
	pace_correct(core, PACE_OUT, p->size, size);
	p->target->in_flight_bytes = p->target->in_flight_bytes - p->size + size;
	p->size = size;
}

static disk_read_fn hint_push_read_done;

void hint_push_start(struct node_core *core, struct hint_target *t, const struct hint_row *row)
{
	struct hint_push *p = xcalloc(1, sizeof *p);
	p->target = t;
	p->partition = row->partition;
	p->leaf = row->leaf;
	p->bucket = row->bucket;
	p->key = blob_new(slice_of(row->key, row->key_size));
	KV_ASSERT(p->key);
	p->ver = row->ver;
	ilist_push_back(&t->pushes, &p->link);
	t->in_flight++;
	t->pushing[p->partition]++;
	t->unsent++;
	set_size(core, p, t->last_size);
	struct disk_key key = push_key(p);
	key.table = DISK_DATA;
	actions_hold(core->out, p->key);
	p->epoch = cluster_map_row(core->map, p->partition).config_epoch;
	core_read(core, &key, hint_push_read_done, p);
}

/** The hint of P needs no more telling. */
static void settle(struct node_core *core, struct hint_push *p)
{
	struct hint_target *t = p->target;
	struct disk_key key = push_key(p);
	core->stats.hints_replayed++;
	/* Hinted anew meanwhile: that hint is on disk still, and may not have been counted as another. */
	if (p->renewed)
		return;
	t->left -= t->left > 0;
	t->pending -= t->pending > 0;
	hints_remove(core, t, &key);
}

static void end_push(struct node_core *core, struct hint_push *p, bool delivered)
{
	struct hint_target *t = p->target;
	bool of_hint = !version_is_none(p->ver);
	if (delivered && of_hint)
		settle(core, p);
	else if (of_hint)
		hints_set_keyed(t, p->partition, true);
	t->whole_failed |= !delivered;
	push_free(core, p);
}

static call_fn hint_push_answered;
static void hint_push_probed(struct node_core *core, const struct op *op, bool complete);

static void send_push(struct node_core *core, struct hint_push *p, const struct record *rec)
{
	struct msg *m = core_msg(core, OP_PUSH, 0, /* reply= */ false);
	KV_ASSERT(version_is_none(p->sent) && !version_is_none(rec->ver));
	p->sent = rec->ver;
	p->target->unsent--;
	set_size(core, p, p->target->last_size);
	m->replica.record = *rec;
	m->replica.partition = p->partition;
	m->replica.bucket = p->bucket;
	m->replica.key = blob_slice(p->key);
	m->replica.hinted = true;
	m->replica.read_epoch = p->epoch;
	m->epoch = cluster_map_row(core->map, p->partition).config_epoch;
	m->replica.deadline_ms = (uint32_t)(detector_timeout_us(core) / USEC_PER_MSEC);
	actions_hold(core->out, p->key);
	call_start(core, &p->call, p->target->node, core->config.shard, m, detector_timeout_us(core),
		   hint_push_answered);
	call_wait_while(&p->call, transfer_delays_call);
}

static void hint_push_read_done(struct node_core *core, void *owner, const struct disk_read *read)
{
	struct hint_push *p = owner;
	struct hint_target *t = p->target;
	struct record rec = {0};
	if (read->found && record_decode(actions_copy_slice(core->out, read->value), &rec) != KV_OK) {
		core_stop(core, KV_CORRUPT, "a stored record does not match its checksum; replace this node");
		return;
	}
	/* Whom the row no longer names has no need of it, and who has left the row may not push what strong operations wrote. */
	struct row row = cluster_map_row(core->map, p->partition);
	bool left = read->found && rec.strong && row_position(&row, core->self) < 0;
	if (row_position(&row, t->node) < 0 || COVER_IF(left, hint_of_left)) {
		end_push(core, p, /* delivered= */ true);
		hint_replay_continue(core, t);
		return;
	}
	if (!version_less(rec.ver, p->ver) && !version_is_none(rec.ver)) {
		t->last_size = (uint32_t)(p->key->size + record_size(&rec));
		if (t->node == core->self)
			end_push(core, p, /* delivered= */ true);
		else
			send_push(core, p, &rec);
		hint_replay_continue(core, t);
		return;
	}
	/* This node missed the write itself. Whoever has it brings all replicas in step; the hint stays until that is seen. */
	if (!op_repair(core, p->bucket, blob_slice(p->key), hint_push_probed, p)) {
		end_push(core, p, /* delivered= */ false);
		hint_replay_continue(core, t);
	}
}

/** The target itself told that it has what the hint names, or the newest there is if nobody has that. */
static bool target_has(const struct hint_push *p, const struct op *op, bool complete)
{
	int at = row_position(&op->row, p->target->node);
	if (at < 0 || !op->replies[at].valid)
		return false;
	const struct op_reply *r = &op->replies[at];
	struct version newest = op->best.rec.ver, wanted = p->ver;
	if (version_is_none(wanted) || (complete && version_less(newest, wanted)))
		wanted = newest;
	return version_at_most(wanted, r->ver) || version_at_most(wanted, r->drop);
}

static void hint_push_probed(struct node_core *core, const struct op *op, bool complete)
{
	struct hint_push *p = op->task.owner;
	struct hint_target *t = p->target;
	/* No replica has it: it was refused everywhere, or lost with a crash before anyone answered, or its tombstone dropped. */
	bool nowhere = complete && version_is_none(op->best.rec.ver);
	/* Who has left the row may not push what a strong operation wrote: the members that have it bring the target in step. */
	bool theirs = complete && row_position(&op->row, core->self) < 0;
	bool delivered = nowhere || theirs || COVER_IF(target_has(p, op, complete), hint_was_repaired);

	/* A repair needs every replica. An exchange brings this node up to date without those that are down. */
	if (!delivered && !complete && t->node == core->self) {
		hints_set_dirty(core, t, p->partition, true);
		delivered = true;
	}

	end_push(core, p, delivered);
	hint_replay_continue(core, t);
}

static void hint_push_answered(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct hint_push *p = container_of(call, struct hint_push, call);
	if (COVER_IF(!m, hint_push_expires)) {
		end_push(core, p, /* delivered= */ false);
		return;
	}
	struct hint_target *t = p->target;
	bool has = m->answer.answer == ANSWER_STORED || m->answer.answer == ANSWER_OLD;
	/* Sealed off: whoever collects the partition's tombstones brings all in step. Until that is seen the target is owed the partition. */
	bool told = has && version_at_most(p->sent, m->answer.stored);
	bool sealed = m->answer.answer == ANSWER_OLD && version_at_most(p->sent, m->answer.promise);
	if (COVER_IF(sealed && !told, hint_sealed))
		hints_set_dirty(core, t, p->partition, true);
	bool delivered = told || sealed;
	if (delivered)
		window_note(core, &t->window, distance_us(core, t->node), p->size);
	end_push(core, p, delivered);
	hint_replay_continue(core, t);
}
