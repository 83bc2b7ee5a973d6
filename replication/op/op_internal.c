/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads for nobody in particular: they bring replicas in step, or make a record stable.
 */
#include "collection/operand.h"
#include "replication/core/room.h"
#include "replication/op/op.h"

/** NULL if too much is in flight. */
static struct op *internal_new(struct node_core *core, uint32_t bucket, struct slice key, enum msg_level level,
			       struct op_task task)
{
	KV_ASSERT(task.purpose != FOR_CLIENT);
	bool holds_values = core->op_bytes > (size_t)core->op_count * MEMORY_TRIFLE_SIZE;
	if (core->op_count >= core->config.ops_max ||
	    (holds_values && !core_has_room(core, USE_OPERATION, /* size= */ 0)))
		return NULL;
	struct msg m = {.opcode = OP_GET};
	m.request = (struct msg_request){.bucket = bucket, .key = key, .level = level, .acks = ACKS_ALL};
	struct op *op = op_new(core, &op_get_class, &m, core->now.mono_us);
	if (op)
		op->task = task;
	return op;
}

static bool start_now(struct node_core *core, uint32_t bucket, struct slice key, enum msg_level level,
		      op_done_fn done, void *owner)
{
	struct op *op = internal_new(core, bucket, key, level,
				     (struct op_task){.purpose = FOR_REPAIR, .done = done, .owner = owner});
	if (op)
		op_get_start(core, op);
	return op != NULL;
}

bool op_repair(struct node_core *core, uint32_t bucket, struct slice key, op_done_fn done, void *owner)
{
	return start_now(core, bucket, key, LEVEL_EVENTUAL, done, owner);
}

bool op_probe_strongly(struct node_core *core, uint32_t bucket, struct slice key, op_done_fn done)
{
	return start_now(core, bucket, key, LEVEL_STRONG, done, /* owner= */ NULL);
}

/** A strong read that begins in a moment. The task gets a copy of REC, unless that is NULL. */
static struct op *start_soon(struct node_core *core, uint32_t bucket, struct slice key, struct op_task task,
			     const struct record *rec, struct blob *value_in)
{
	task.record = rec ? xcalloc(1, sizeof *task.record) : NULL;
	bool copied = !rec || record_copy_set(task.record, rec, value_in);
	struct op *op = copied ? internal_new(core, bucket, key, LEVEL_STRONG, task) : NULL;
	if (op) {
		op_pause(core, op, PHASE_BACKOFF, core->now.mono_us);
	} else if (task.record) {
		record_copy_release(task.record);
		free(task.record);
	}
	return op;
}

bool op_read_past_locks(struct node_core *core, uint32_t bucket, struct slice key, op_done_fn done, void *owner)
{
	const struct op_task task = {.purpose = FOR_LOCK, .done = done, .owner = owner};
	struct op *op = internal_new(core, bucket, key, LEVEL_EVENTUAL, task);
	if (op)
		op_pause(core, op, PHASE_BACKOFF, core->now.mono_us);
	return op != NULL;
}

bool op_stabilize(struct node_core *core, uint32_t bucket, struct slice key, bool every, op_done_fn done,
		  void *owner)
{
	struct op_task task = {.purpose = every ? FOR_RENEWAL : FOR_STABILITY, .done = done, .owner = owner};
	return start_soon(core, bucket, key, task, /* rec= */ NULL, /* value_in= */ NULL) != NULL;
}

bool op_stabilize_for_region(struct node_core *core, uint32_t bucket, struct slice key, uint32_t witnesses,
			     op_done_fn done, void *owner)
{
	struct op_task task = {
		.purpose = FOR_STABILITY, .done = done, .owner = owner, .for_region = true, .witnesses = witnesses};
	return start_soon(core, bucket, key, task, /* rec= */ NULL, /* value_in= */ NULL) != NULL;
}

bool op_expire(struct node_core *core, uint32_t bucket, struct slice key, op_done_fn done, void *owner)
{
	struct op_task task = {.purpose = FOR_REPAIR, .done = done, .owner = owner};
	struct op *op = internal_new(core, bucket, key, LEVEL_STRONG, task);
	if (op)
		op_update_identity(core, op);
	return op != NULL;
}

bool op_reap(struct node_core *core, uint32_t bucket, struct slice key, op_done_fn done, void *owner)
{
	struct op_task task = {.purpose = FOR_REAPING, .done = done, .owner = owner};
	struct op *op = start_soon(core, bucket, key, task, /* rec= */ NULL, /* value_in= */ NULL);
	if (!op)
		return false;

	/* The time is fixed, so that it needs the same pages after it has loaded them. */
	CLEANUP(buf_release) struct buf operand = BUF_INIT;
	const struct coll_call call = {
		.command = coll_command_find(slice_str("hreap")), .argc = 2, .seed = hlc_ms(core_clock(core))};
	coll_operand_encode(&call, &operand);
	op->write = (struct write){.update = {.action = UPDATE_COLLECTION, .keep_ttl = true},
				   .value = blob_new(buf_slice(&operand))};
	KV_ASSERT(op->write.value);
	return true;
}

struct op *op_finish_eventual(struct node_core *core, uint32_t bucket, struct slice key, const struct record *rec,
			      struct blob *value_in, op_done_fn done, void *owner)
{
	KV_ASSERT(!rec->strong && !version_is_none(rec->org));
	struct op_task task = {.purpose = FOR_EVENTUAL_WRITE, .done = done, .owner = owner};
	struct op *op = start_soon(core, bucket, key, task, rec, value_in);
	if (op)
		core_observe(core, rec->org.hlc);
	return op;
}

bool op_finishes_newer(const struct node_core *core, const struct op *op)
{
	if (!op_is_for(op, FOR_EVENTUAL_WRITE))
		return false;
	struct version org = op->task.record->rec.org;
	/* A replica holds back the purge while it has such a write. Without one, a later deletion may have left no trace. */
	if (row_position(&op->row, core->self) < 0 && org.hlc <= core_gc_horizon(core))
		return false;
	return version_less(version_max(op->best.rec.org, op->drop_max), org);
}

bool op_hand_over(struct node_core *core, uint32_t bucket, struct slice key, const struct record *rec,
		  op_done_fn done, void *owner)
{
	KV_ASSERT(rec->strong && !version_is_none(rec->ver));
	struct op_task task = {.purpose = FOR_HAND_OVER, .done = done, .owner = owner};
	struct op *op = start_soon(core, bucket, key, task, rec, /* value_in= */ NULL);
	if (op)
		op->paxos.attempts[op->paxos.attempt_count++] = rec->ver; /* asked about: see op_hands_over_newer */
	return op != NULL;
}

bool op_hands_over_newer(const struct op *op)
{
	if (!op_is_for(op, FOR_HAND_OVER) || op->task.sealed)
		return false;
	struct version ver = op->task.record->rec.ver, held = VERSION_NONE;
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (op->row.old & 1u << i && op->replies[i].valid)
			held = version_max(held, op->replies[i].ver);
	}
	return version_less(held, ver) && !version_at_most(ver, op->drop_max);
}

void op_handed_over(struct node_core *core, struct op *op)
{
	KV_ASSERT(op_is_for(op, FOR_HAND_OVER) && !op_hands_over_newer(op));
	op_answer(core, op, op_result(core, op, KV_OK));
	op_free(core, op);
}

void op_stabilize_forget(struct node_core *core, const void *owner)
{
	struct hmap_node *node = hmap_first(&core->ops);
	for (; node; node = hmap_next(&core->ops, node)) {
		struct op *op = container_of(node, struct op, node);
		if (op->task.owner == owner)
			op->task.done = NULL;
	}
}
