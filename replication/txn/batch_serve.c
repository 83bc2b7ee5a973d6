/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/batch_serve.h"

#include "replication/replica/read_many.h"
#include "replication/replica/replica.h"
#include "replication/txn/txns.h"

struct batch_load_key {
	struct inspection inspection;
	struct batch_load *load;
};

/** A request that waits for the disk. It stays until all its reads have ended, so that a slow disk gets no more than the limit. */
struct batch_load {
	struct ilink link;
	node_id from;
	struct msg request; /* its value lies in `names` */
	struct buf names;
	struct core_timer timer;
	bool is_answered;
	uint32_t count, pending;
	struct batch_load_key keys[];
};

static void send_reply(struct node_core *core, node_id from, const struct msg *m, enum kv_status status,
		       struct slice copies)
{
	struct msg *reply = core_msg(core, OP_READ_MANY, m->id, /* reply= */ true);

	reply->shard = m->shard;
	reply->result.status = status;
	if (status == KV_OK)
		reply->result.value = actions_copy_slice(core->out, copies);
	core_send_shard(core, from, m->shard, reply);
}

static void load_free(struct node_core *core, struct batch_load *load)
{
	KV_ASSERT(core->txns->batch_load_keys >= load->count);

	for (uint32_t i = 0; i < load->count; i++)
		replica_inspect_cancel(&load->keys[i].inspection);
	core->txns->batch_load_keys -= load->count;

	timer_cancel(core, &load->timer);
	ilist_remove(&load->link);
	buf_release(&load->names);
	free(load);
}

void batch_serve_free_all(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->txns->batch_loads));)
		load_free(core, container_of(link, struct batch_load, link));
}

/** All keys are read, or the deadline has passed. */
static void on_due(struct node_core *core, struct core_timer *timer)
{
	struct batch_load *load = container_of(timer, struct batch_load, timer);

	if (!load->is_answered) {
		CLEANUP(buf_release) struct buf copies = BUF_INIT;
		enum kv_status status = read_many_serve(core, load->from, &load->request, &copies);
		COVER_IF(status == KV_OK, batch_read_loaded);
		send_reply(core, load->from, &load->request, status, buf_slice(&copies));
		load->is_answered = true;
	}

	if (load->pending == 0)
		load_free(core, load);
}

static void on_key_read(struct node_core *core, struct inspection *inspection, const struct disk_key *key,
			const struct record *rec)
{
	struct batch_load *load = container_of(inspection, struct batch_load_key, inspection)->load;
	KV_ASSERT(load->pending > 0);

	/* The replica may not be used from here. */
	if (--load->pending == 0)
		timer_set(core, &load->timer, core->now.mono_us, on_due);
}

static bool is_cold(struct node_core *core, uint32_t bucket, struct slice key)
{
	const struct slot *slot = slots_find(core->slots, bucket, key);
	if (slot)
		return slot->state == SLOT_COLD || slot->state == SLOT_LOADING;

	struct record rec;
	return !replica_recall(core, bucket, key, /* want_value= */ false, &rec);
}

/** Appends a struct disk_key to COLD for each of NAMES that only the disk has. False if reading them cannot help, or is too much. */
static bool find_cold(struct node_core *core, struct slice names, struct buf *cold)
{
	uint32_t room = BATCH_READ_LOADS_MAX - core->txns->batch_load_keys;

	for (struct reader in = reader_of(names); in.rest.size > 0;) {
		struct msg_replica name;
		if (!read_many_take_key(&in, &name) || name.key.size > KEY_SIZE_MAX)
			return false;

		const struct place place = core_locate(core, name.key);
		if (place.partition % core->config.shard_count != core->config.shard ||
		    !replica_may_inspect(core, place.partition))
			return false;

		if (!is_cold(core, name.bucket, name.key))
			continue;
		if (room-- == 0)
			return false;

		const struct disk_key key = {.table = DISK_DATA,
					     .partition = place.partition,
					     .leaf = place.leaf,
					     .bucket = name.bucket,
					     .key = name.key};
		buf_append(cold, &key, sizeof key);
	}
	return cold->size > 0;
}

/** False if M is to be answered now. */
static bool load_start(struct node_core *core, node_id from, const struct msg *m)
{
	CLEANUP(buf_release) struct buf cold = BUF_INIT;
	if (m->request.deadline_ms == 0 || !find_cold(core, m->request.value, &cold))
		return false;

	const struct disk_key *keys = (const struct disk_key *)(const void *)cold.data;
	uint32_t count = (uint32_t)(cold.size / sizeof *keys);
	struct batch_load *load = xcalloc(1, sizeof *load + count * sizeof load->keys[0]);

	buf_append_slice(&load->names, m->request.value);
	load->from = from;
	load->request = (struct msg){
		.opcode = OP_READ_MANY,
		.id = m->id,
		.shard = m->shard,
		.hlc = m->hlc,
		.epoch = m->epoch,
		.request = {.value = buf_slice(&load->names), .range.keys_only = m->request.range.keys_only}};
	load->count = load->pending = count;
	core->txns->batch_load_keys += count;
	ilist_push_back(&core->txns->batch_loads, &load->link);
	timer_set(core, &load->timer, core->now.mono_us + m->request.deadline_ms * USEC_PER_MSEC, on_due);

	for (uint32_t i = 0; i < count; i++) {
		load->keys[i] = (struct batch_load_key){.inspection.done = on_key_read, .load = load};
		replica_inspect(core, &keys[i], &load->keys[i].inspection);
	}
	return true;
}

void batch_serve_asked(struct node_core *core, node_id from, const struct msg *m)
{
	CLEANUP(buf_release) struct buf copies = BUF_INIT;
	enum kv_status status = read_many_serve(core, from, m, &copies);

	if (status == KV_OK || !load_start(core, from, m))
		send_reply(core, from, m, status, buf_slice(&copies));
}
