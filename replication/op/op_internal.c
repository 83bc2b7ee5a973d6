/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Reads for nobody in particular: they bring replicas in step, or make a record stable.
 */
#include "replication/op/op.h"

static struct op *internal_new(struct node_core *core, uint32_t bucket, struct slice key, enum msg_level level)
{
	if (core->op_count >= core->config.ops_max || core->op_bytes >= OP_BYTES_MAX)
		return NULL;
	struct msg m = {.opcode = OP_GET};
	m.request = (struct msg_request){.bucket = bucket, .key = key, .level = level, .acks = ACKS_ALL};
	struct op *op = op_new(core, &op_get_class, &m, core->now.mono_us);
	if (op)
		op->internal = true;
	return op;
}

bool op_repair(struct node_core *core, uint32_t bucket, struct slice key, op_probed_fn probed, uint64_t probe_id)
{
	struct op *op = internal_new(core, bucket, key, LEVEL_EVENTUAL);
	if (!op)
		return false;
	op->probed = probed;
	op->probe_id = probe_id;
	op_get_start(core, op);
	return true;
}

bool op_probe_strongly(struct node_core *core, uint32_t bucket, struct slice key, op_probed_fn probed)
{
	struct op *op = internal_new(core, bucket, key, LEVEL_STRONG);
	if (!op)
		return false;
	op->probed = probed;
	op_get_start(core, op);
	return true;
}

bool op_stabilize(struct node_core *core, uint32_t bucket, struct slice key, bool every, op_done_fn done,
		  void *owner)
{
	struct op *op = internal_new(core, bucket, key, LEVEL_STRONG);
	if (!op)
		return false;
	op->stabilizes = true;
	op->every = every;
	op->done = done;
	op->done_owner = owner;
	op_pause(core, op, PHASE_BACKOFF, core->now.mono_us);
	return true;
}

/** A strong read that begins in a moment, with a copy of REC in *RET_COPY. NULL if too much is in flight. */
static struct op *start_with_record(struct node_core *core, uint32_t bucket, struct slice key,
				    const struct record *rec, struct blob *value_in, struct record_copy **ret_copy)
{
	struct record_copy *copy = xcalloc(1, sizeof *copy);
	struct op *op = record_copy_set(copy, rec, value_in) ? internal_new(core, bucket, key, LEVEL_STRONG) : NULL;
	if (!op) {
		record_copy_release(copy);
		free(copy);
		return NULL;
	}
	*ret_copy = copy;
	op_pause(core, op, PHASE_BACKOFF, core->now.mono_us);
	return op;
}

struct op *op_finish_eventual(struct node_core *core, uint32_t bucket, struct slice key, const struct record *rec,
			      struct blob *value_in, op_done_fn done, void *owner)
{
	KV_ASSERT(!rec->strong && !version_is_none(rec->org));
	struct record_copy *copy;
	struct op *op = start_with_record(core, bucket, key, rec, value_in, &copy);
	if (!op)
		return NULL;
	core_observe(core, rec->org.hlc);
	op->eventual = copy;
	op->done = done;
	op->done_owner = owner;
	return op;
}

bool op_finishes_newer(const struct node_core *core, const struct op *op)
{
	if (!op->eventual)
		return false;
	struct version org = op->eventual->rec.org;
	/* A replica holds back the purge while it has such a write. Without one, a later deletion may have left no trace. */
	if (row_position(&op->row, core->self) < 0 && org.hlc <= core_gc_horizon(core))
		return false;
	return version_less(version_max(op->best.rec.org, op->drop_max), org);
}

bool op_hand_over(struct node_core *core, uint32_t bucket, struct slice key, const struct record *rec,
		  op_done_fn done, void *owner)
{
	KV_ASSERT(rec->strong && !version_is_none(rec->ver));
	struct record_copy *handed;
	struct op *op = start_with_record(core, bucket, key, rec, /* value_in= */ NULL, &handed);
	if (!op)
		return false;
	op->handed = handed;
	op->attempts[op->attempt_count++] = rec->ver; /* asked about: see op_hands_over_newer */
	op->done = done;
	op->done_owner = owner;
	return true;
}

bool op_hands_over_newer(const struct op *op)
{
	if (!op->handed || op->handed_late)
		return false;
	struct version ver = op->handed->rec.ver, held = VERSION_NONE;
	for (uint32_t i = 0; i < op->row.count; i++) {
		if (op->row.old & 1u << i && op->replies[i].valid)
			held = version_max(held, op->replies[i].ver);
	}
	return version_less(held, ver) && !version_at_most(ver, op->drop_max);
}

void op_handed_over(struct node_core *core, struct op *op)
{
	KV_ASSERT(op->handed && !op_hands_over_newer(op));
	op_answer(core, op, op_result(core, op, KV_OK));
	op_free(core, op);
}

void op_stabilize_forget(struct node_core *core, const void *owner)
{
	struct hmap_node *node = hmap_first(&core->ops);
	for (; node; node = hmap_next(&core->ops, node)) {
		struct op *op = container_of(node, struct op, node);
		if (op->done && op->done_owner == owner)
			op->done = NULL;
	}
}
