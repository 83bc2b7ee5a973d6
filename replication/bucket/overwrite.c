/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/bucket/overwrite.h"

#include "replication/core/actions.h"
#include "replication/op/reservation.h"
#include "replication/peers/detector.h"

static void on_timer(struct node_core *core, struct op *op) { KV_UNREACHABLE("the disk answers in any case"); }

/* Without `restart`, a new map leaves the operation alone. */
static const struct op_class reading_class = {.timer = on_timer};

static void refuse(struct node_core *core, struct op *op, enum kv_status status, const char *text)
{
	op_fail(core, op, status, /* in_doubt= */ op->retry || op->sent_before, text);
	op_free(core, op);
}

static void on_read(struct node_core *core, void *owner, const struct disk_read *read)
{
	struct op *op = owner;
	struct record old = {0};
	KV_ASSERT(op->class == &reading_class);
	op->class = &op_put_class;
	if (read->found && record_peek(read->value, &old) != KV_OK) {
		core_stop(core, KV_CORRUPT, RECORD_CORRUPT_TEXT);
		refuse(core, op, KV_CORRUPT, RECORD_CORRUPT_TEXT);
		return;
	}
	int64_t before = op_key_bytes(op, !record_hidden(&old, detector_time(core)),
				      read->found ? record_value_size(read->value) : 0);
	if (cluster_map_row(core->map, op->partition).config_epoch != op->row.config_epoch)
		refuse(core, op, KV_STALE, "the replicas of the key have changed; refresh the map");
	else if (op_reserve(core, op, op_put_bytes(op) - before))
		op_put_start(core, op);
	else
		refuse(core, op, KV_NO_SPACE, QUOTA_FULL_TEXT);
}

void overwrite_start(struct node_core *core, struct op *op)
{
	KV_ASSERT(op->class == &op_put_class && op->opcode == OP_PUT);
	const struct disk_key key = {.table = DISK_DATA,
				     .partition = op->partition,
				     .leaf = op->leaf,
				     .bucket = op->bucket,
				     .key = blob_slice(op->key)};
	op->class = &reading_class;
	actions_hold(core->out, op->key);
	core_read(core, &key, on_read, op);
}
