/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/locks/fanout.h"

#include "replication/peers/detector.h"

_Static_assert(TXN_KEYS_MAX <= UINT16_MAX, "a target keeps indexes of 16 bits");

static struct fanout_target *target_at(struct ilink *link)
{
	return link ? container_of(link, struct fanout_target, link) : NULL;
}

void fanout_init(struct fanout *fanout, const struct txn_name *name, struct txn_parts parts)
{
	*fanout = (struct fanout){.name = *name, .parts = parts};
	ilist_init(&fanout->open);
	ilist_init(&fanout->sent);
}

void fanout_release(struct node_core *core, struct fanout *fanout)
{
	while (fanout_next_open(fanout))
		continue;

	for (struct fanout_target *target; (target = target_at(ilist_pop_front(&fanout->sent)));) {
		call_cancel(core, &target->call);
		buf_release(&target->entries);
		blob_unref(target->sent);
		free(target);
	}
}

/** 0 until a peer's first heartbeat. */
static uint32_t shards_of(const struct node_core *core, node_id node)
{
	return node == core->self ? core->config.shard_count : core->detector->peers[node].shards;
}

uint32_t fanout_reachable(const struct node_core *core, const struct row *row)
{
	uint32_t bits = 0;

	for (uint32_t i = 0; i < row->count; i++) {
		if (detector_is_reachable(core, row->nodes[i]) && shards_of(core, row->nodes[i]) > 0)
			bits |= 1u << i;
	}
	return bits;
}

static struct fanout_target *target_for(struct fanout *fanout, uint32_t part, node_id node, uint16_t shard)
{
	/* The keys of a part follow each other. */
	for (struct fanout_target *target = target_at(ilist_last(&fanout->open)); target && target->part == part;
	     target = target_at(ilist_prev(&fanout->open, &target->link))) {
		if (target->node == node && target->shard == shard)
			return target;
	}

	struct fanout_target *target = xmalloc(sizeof *target);
	memset(target, 0, offsetof(struct fanout_target, indexes));
	target->fanout = fanout;
	target->node = node;
	target->shard = shard;
	target->part = part;
	ilist_push_back(&fanout->open, &target->link);
	return target;
}

struct fanout_target *fanout_add(struct node_core *core, struct fanout *fanout, uint32_t index, uint32_t part,
				 uint16_t partition, const struct row *row, uint32_t position)
{
	node_id node = row->nodes[position];
	struct fanout_target *target =
		target_for(fanout, part, node, (uint16_t)(partition % shards_of(core, node)));
	KV_ASSERT(target->count < TXN_RECORD_KEYS_MAX);

	target->indexes[target->count++] = (uint16_t)index;
	target->epoch = MAX(target->epoch, row->config_epoch);
	return target;
}

struct fanout_target *fanout_next_open(struct fanout *fanout)
{
	struct fanout_target *target = target_at(ilist_pop_front(&fanout->open));

	if (target)
		ilist_push_back(&fanout->sent, &target->link);
	return target;
}

struct fanout_target *fanout_next_sent(const struct fanout *fanout, const struct fanout_target *after)
{
	return target_at(after ? ilist_next(&fanout->sent, &after->link) : ilist_first(&fanout->sent));
}

struct blob *fanout_encode(const struct fanout_target *target, struct lock_head head, struct slice body)
{
	const struct fanout *fanout = target->fanout;
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;

	head.holder =
		fanout->parts.count > 0 ? txn_part_name(&fanout->name, fanout->parts, target->part) : fanout->name;
	head.epoch = target->epoch;
	buf_reserve(&bytes, sizeof head);
	lock_head_append(&bytes, &head);

	struct blob *value = blob_new_uninit(bytes.size + body.size);
	KV_ASSERT(value);
	memcpy(value->data, bytes.data, bytes.size);
	if (body.size > 0)
		memcpy(value->data + bytes.size, body.data, body.size);
	return value;
}

void fanout_send(struct node_core *core, const struct fanout_target *target, uint16_t opcode, uint64_t id,
		 struct blob *value, usec_t time_us)
{
	struct msg *m = core_msg(core, opcode, id, /* reply= */ false);

	m->request.partition = target->shard; /* a node routes by the partition modulo its number of shards */
	m->request.value = blob_slice(value);
	m->request.deadline_ms = (uint32_t)MIN(time_us / USEC_PER_MSEC + 1, (usec_t)DEADLINE_MAX_MS);
	core_lend_value(core, m, value);
	core_send_shard(core, target->node, target->shard, m);
}
