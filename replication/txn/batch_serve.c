/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/batch_serve.h"

#include "replication/replica/offer.h"
#include "replication/replica/read_many.h"
#include "replication/replica/replica.h"
#include "replication/txn/txns.h"

#define WAVE_KEYS_FIRST 16u
#define WAVE_KEYS_MAX   256u
#define WAVE_GROWTH     4u

struct batch_load_key {
	struct inspection inspection;
	struct batch_load *load;
	bool wants_value;
};

/** A request that waits for the disk. It stays until all its reads have ended, so that a slow disk gets no more than the limit. */
struct batch_load {
	struct ilink link;
	node_id from;
	struct msg request; /* its value lies in `names` */
	struct buf names;
	struct read_many_list rest; /* the names that no wave has reached */
	usec_t deadline_us;
	struct core_timer timer;
	bool has_read, is_answered;
	size_t size;                   /* of the wanted values that were read */
	uint32_t room, count, pending; /* of the last wave */
	struct batch_load_key *keys;
};

static unsigned wishes_of(const struct msg *m) { return (unsigned)m->request.delta; }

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

static enum kv_status answer(struct node_core *core, node_id from, const struct msg *m, unsigned wishes)
{
	CLEANUP(buf_release) struct buf copies = BUF_INIT;
	enum kv_status status = read_many_serve(core, from, m, wishes, &copies);

	send_reply(core, from, m, status, buf_slice(&copies));
	return status;
}

static void load_free(struct node_core *core, struct batch_load *load)
{
	KV_ASSERT(core->txns->batch_load_keys >= load->pending);

	for (uint32_t i = 0; i < load->count; i++)
		replica_inspect_cancel(&load->keys[i].inspection);
	core->txns->batch_load_keys -= load->pending;

	timer_cancel(core, &load->timer);
	ilist_remove(&load->link);
	buf_release(&load->names);
	free(load->keys);
	free(load);
}

void batch_serve_free_all(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->txns->batch_loads));)
		load_free(core, container_of(link, struct batch_load, link));
}

static timer_fn on_due;

static void on_key_read(struct node_core *core, struct inspection *inspection, const struct disk_key *key,
			const struct record *rec)
{
	const struct batch_load_key *read = container_of(inspection, struct batch_load_key, inspection);
	struct batch_load *load = read->load;
	KV_ASSERT(load->pending > 0);

	if (read->wants_value)
		load->size += rec->value_size;
	load->has_read = true;
	core->txns->batch_load_keys--;

	/* The replica may not be used from here. */
	if (--load->pending == 0)
		timer_set(core, &load->timer, core->now.mono_us, on_due);
}

/** Brings the next key into memory, or begins to. False if that cannot help. */
static bool load_key(struct node_core *core, struct batch_load *load)
{
	struct msg_replica name;
	if (!read_many_take_key(&load->rest, &name) || name.key.size > KEY_SIZE_MAX)
		return false;

	const struct place place = core_locate(core, name.key);
	if (place.partition % core->config.shard_count != core->config.shard ||
	    !replica_may_inspect(core, place.partition))
		return false;

	const struct disk_key key = {.table = DISK_DATA,
				     .partition = place.partition,
				     .leaf = place.leaf,
				     .bucket = name.bucket,
				     .key = name.key};
	struct batch_load_key *read = &load->keys[load->count];
	*read = (struct batch_load_key){.inspection.done = on_key_read,
					.load = load,
					.wants_value = name.want_value && !load->request.request.range.keys_only};

	if (replica_warm(core, &key, read->wants_value, &name.offer, &read->inspection)) {
		load->count++;
		load->pending++;
		core->txns->batch_load_keys++;
	}
	return true;
}

/** False if there is nothing to wait for. */
static bool begin_wave(struct node_core *core, struct batch_load *load)
{
	KV_ASSERT(load->pending == 0);
	if (load->rest.in.rest.size == 0 || load->size > BATCH_READ_SIZE_MAX)
		return false;

	load->room = load->room == 0 ? WAVE_KEYS_FIRST : MIN(load->room * WAVE_GROWTH, WAVE_KEYS_MAX);
	load->keys = xrealloc(load->keys, load->room * sizeof *load->keys);
	load->count = 0;

	while (load->count < load->room && load->rest.in.rest.size > 0 &&
	       core->txns->batch_load_keys < BATCH_READ_LOADS_MAX) {
		if (!load_key(core, load))
			load->rest.in.rest.size = 0;
	}

	if (load->pending > 0)
		timer_set(core, &load->timer, load->deadline_us, on_due);
	return load->pending > 0;
}

/** A wave has ended, or the deadline has passed. */
static void on_due(struct node_core *core, struct core_timer *timer)
{
	struct batch_load *load = container_of(timer, struct batch_load, timer);

	if (core->now.mono_us < load->deadline_us && begin_wave(core, load))
		return;

	if (!load->is_answered) {
		/* Keys that were in memory here probably are on the other replicas too. */
		unsigned wishes = wishes_of(&load->request);
		if (!load->has_read || !offers_are_useful(core))
			wishes &= ~(unsigned)READ_MANY_OFFERS;

		COVER_IF(answer(core, load->from, &load->request, wishes) == KV_OK && load->has_read,
			 batch_read_loaded);
		load->is_answered = true;
	}

	if (load->pending == 0)
		load_free(core, load);
}

static void load_start(struct node_core *core, node_id from, const struct msg *m)
{
	struct batch_load *load = xcalloc(1, sizeof *load);

	buf_append_slice(&load->names, m->request.value);
	load->rest = read_many_open(buf_slice(&load->names));
	load->from = from;
	load->deadline_us = core->now.mono_us + m->request.deadline_ms * USEC_PER_MSEC;
	load->request = (struct msg){.opcode = OP_READ_MANY,
				     .id = m->id,
				     .shard = m->shard,
				     .hlc = m->hlc,
				     .epoch = m->epoch,
				     .request = {.value = buf_slice(&load->names),
						 .delta = m->request.delta,
						 .range.keys_only = m->request.range.keys_only}};
	ilist_push_back(&core->txns->batch_loads, &load->link);

	on_due(core, &load->timer);
}

void batch_serve_asked(struct node_core *core, node_id from, const struct msg *m)
{
	if (m->request.deadline_ms == 0) {
		(void)answer(core, from, m, wishes_of(m) & READ_MANY_GAPS);
		return;
	}

	CLEANUP(buf_release) struct buf copies = BUF_INIT;
	if (read_many_serve(core, from, m, /* wishes= */ 0, &copies) == KV_OK)
		send_reply(core, from, m, KV_OK, buf_slice(&copies));
	else
		load_start(core, from, m);
}
