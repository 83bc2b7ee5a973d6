/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/explain.h"

#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/model/held_row.h"
#include "replication/model/intent.h"
#include "replication/op/hints.h"
#include "replication/peers/reply_clock.h"
#include "replication/repair/repair.h"
#include "replication/replica/acceptor.h"
#include "replication/replica/lock_table.h"
#include "replication/replica/partition.h"
#include "replication/replica/record_cache.h"
#include "replication/replica/slot.h"
#include "replication/tree/tree.h"
#include "replication/tree/tree_inside.h"

/** One look at the disk: at the key's record (target NODE_NONE), at a hint of it, or at its held write (this node). */
struct explain_read {
	struct explain *of;
	node_id target;
};

struct explain {
	struct ilink link;
	uint64_t client, id;
	uint32_t bucket;
	struct blob *key;
	uint16_t partition, leaf;
	uint32_t reads_out;
	struct explain_read reads[2 + EXPLAIN_HINTS_MAX];
	enum explain_disk disk;
	uint32_t stored_size;
	struct record stored; /* without value and lineage */
	uint32_t stored_lineage;
	uint32_t hint_count;
	bool more_hints;
	struct explain_hint hints[EXPLAIN_HINTS_MAX];
};

void explains_init(struct node_core *core) { ilist_init(&core->explains->list); }

static void explain_free(struct node_core *core, struct explain *e)
{
	KV_ASSERT(core->explains->count > 0);
	core->explains->count--;
	ilist_remove(&e->link);
	blob_unref(e->key);
	free(e);
}

void explains_release(struct node_core *core)
{
	struct ilink *link;
	while ((link = ilist_first(&core->explains->list)))
		explain_free(core, container_of(link, struct explain, link));
}

/* ---- the answer ---- */

static struct record without_bytes(const struct record *r)
{
	struct record copy = record_committed(r);
	copy.has_value = false;
	copy.value = slice_of(NULL, 0);
	copy.lin = NULL;
	copy.life = (struct record_life){0};
	copy.lin_count = 0;
	return copy;
}

/** The record that memory has of the key, if any; false: it knows nothing of the disk. */
static bool remembered(const struct node_core *core, const struct explain *e, const struct slot *slot,
		       struct record *ret)
{
	*ret = (struct record){0};
	if (slot) {
		*ret = slot->key_state.rec;
		return slot->state == SLOT_READY || slot->state == SLOT_HEAD;
	}
	const struct cached *cached = record_cache_peek(&core->slots->cache, e->bucket, blob_slice(e->key));
	if (cached && cached->record)
		record_reread(blob_slice(cached->record), cached->left_out, ret);
	return cached;
}

static void tell_key(struct node_core *core, const struct explain *e, struct msg_explanation *ret)
{
	const struct slot *slot = slots_find(core->slots, e->bucket, blob_slice(e->key));
	const struct partition_floors *f = slots_floors(core->slots, e->partition);
	struct key_state cold = {.rec = e->stored};
	const struct key_state *k = slot ? &slot->key_state : &cold;
	struct record here;
	ret->in_memory = remembered(core, e, slot, &here);
	ret->record = ret->in_memory ? without_bytes(&here) : e->stored;
	ret->lineage = ret->in_memory ? here.lin_count : e->stored_lineage;
	ret->writing = slot && slot->write_token > core->write_done;
	const struct lock_holder *holder = lock_table_holder(core, e->bucket, blob_slice(e->key));
	ret->is_stuck = holder && holder->is_abandoned;
	ret->memories = k->mem.count;
	ret->promised = k->promised;
	ret->promise = version_max(f->promise, f->fence);
	ret->memory = acceptor_memory_floor(k, f);
	ret->seal = f->seal;
	ret->drop = f->drop;
}

static uint32_t tree_state(const struct node_core *core, uint16_t partition)
{
	if (!tree_is_ready(core, partition))
		return 1;
	return tree_at(core, partition)->marked ? 3 : 2;
}

static void tell_partition(struct node_core *core, const struct explain *e, struct msg_explanation *ret)
{
	struct row row = cluster_map_row(core->map, e->partition);
	int position = row_position(&row, core->self);
	ret->config_epoch = row.config_epoch;
	if (position >= 0) {
		ret->member |= row.old & 1u << position ? (unsigned)EXPLAIN_PRESENT : 0u;
		ret->member |= row.next & 1u << position ? (unsigned)EXPLAIN_TO_BE : 0u;
		ret->tree = tree_state(core, e->partition);
	}
	ret->serves = partition_serves(core, e->partition);
	ret->stage = partition_at(core, e->partition)->stage;
	struct repair_pair *pairs = actions_alloc(core->out, ROW_MAX * sizeof pairs[0]);
	for (uint32_t i = 0; position >= 0 && i < row.count; i++) {
		if (row.nodes[i] == core->self)
			continue;
		pairs[ret->pair_count++] = (struct repair_pair){
			.partition = e->partition,
			.peer = row.nodes[i],
			.equal_age_ms = repair_equal_age_ms(core, e->partition, row.nodes[i]),
		};
	}
	ret->pairs = pairs;
}

static void answer(struct node_core *core, struct explain *e)
{
	struct msg *m = core_msg(core, OP_EXPLAIN, e->id, /* reply= */ true);
	struct msg_explanation *ret = &m->explanation;
	*ret = (struct msg_explanation){
		.status = KV_OK,
		.partition = e->partition,
		.leaf = e->leaf,
		.disk = e->disk,
		.stored_size = e->stored_size,
		.hint_count = e->hint_count,
		.hints = actions_copy(core->out, e->hints, e->hint_count * sizeof e->hints[0]),
		.more_hints = e->more_hints,
	};
	tell_key(core, e, ret);
	tell_partition(core, e, ret);
	core_reply(core, e->client, m);
	explain_free(core, e);
}

/* ---- what the disk says ---- */

/** Whoever needs the record stops; a look goes on, and the damage is counted. */
static void count_damage(struct node_core *core, const struct explain *e)
{
	core->stats.records_corrupt += e->disk == EXPLAIN_UNREADABLE || e->disk == EXPLAIN_DAMAGED;
}

static void record_read(struct explain *e, bool found, bool unreadable, struct slice bytes)
{
	e->disk = unreadable ? EXPLAIN_UNREADABLE : found ? EXPLAIN_DAMAGED : EXPLAIN_ABSENT;
	e->stored_size = (uint32_t)bytes.size;
	if (!found)
		return;
	struct blob *aligned = blob_new(bytes);
	KV_ASSERT(aligned);
	struct record rec;
	if (record_decode(blob_slice(aligned), &rec) == KV_OK) {
		e->disk = EXPLAIN_WHOLE;
		e->stored = without_bytes(&rec);
		e->stored_lineage = rec.lin_count;
	}
	blob_unref(aligned);
}

/** The hint of TARGET's place in the list, added if there is none. */
static struct explain_hint *hint_of(struct explain *e, node_id target)
{
	for (uint32_t i = 0; i < e->hint_count; i++) {
		if (e->hints[i].target == target)
			return &e->hints[i];
	}
	if (e->hint_count == EXPLAIN_HINTS_MAX) {
		e->more_hints = true;
		return NULL;
	}
	struct explain_hint *hint = &e->hints[e->hint_count++];
	*hint = (struct explain_hint){.target = target};
	return hint;
}

static void hint_read(struct explain *e, node_id target, bool found, struct slice bytes)
{
	struct version ver;
	hlc_t created;
	if (!found || !hints_parse(bytes, &ver, &created))
		return;
	struct explain_hint *hint = hint_of(e, target);
	if (!hint)
		return;
	hint->key = true;
	hint->ver = ver;
	hint->created = created;
}

/** A held write is reported as a hint for the node itself, which has no other. */
static void held_read(struct explain *e, node_id self, bool found, struct slice bytes)
{
	struct record rec;
	struct explain_hint *hint = found && held_row_peek(bytes, &rec) ? hint_of(e, self) : NULL;
	if (hint)
		*hint = (struct explain_hint){.target = self, .key = true, .ver = rec.org, .created = rec.ver.hlc};
}

static void explain_read_done(struct node_core *core, void *owner, const struct disk_read *result)
{
	struct explain_read *read = owner;
	struct explain *e = read->of;
	KV_ASSERT(e->reads_out > 0);
	if (read->target == NODE_NONE) {
		record_read(e, result->found, result->unreadable, result->value);
		count_damage(core, e);
	} else if (read->target == core->self) {
		held_read(e, core->self, result->found, result->value);
	} else {
		hint_read(e, read->target, result->found, result->value);
	}
	if (--e->reads_out == 0)
		answer(core, e);
}

/* ---- asking ---- */

static void look(struct node_core *core, struct explain *e, enum disk_table table, node_id target)
{
	struct explain_read *read = &e->reads[e->reads_out++];
	*read = (struct explain_read){.of = e, .target = target};
	const struct disk_key key = {
		.table = table,
		.target = table == DISK_HINT ? target : 0,
		.partition = e->partition,
		.leaf = e->leaf,
		.bucket = e->bucket,
		.key = blob_slice(e->key),
	};
	core_look(core, &key, explain_read_done, read);
}

static void look_for_held(struct node_core *core, struct explain *e)
{
	if (core->self == NODE_NONE)
		return;
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	struct explain_read *read = &e->reads[e->reads_out++];
	*read = (struct explain_read){.of = e, .target = core->self};
	held_row_name(&name, &(struct held_row){e->partition, e->leaf, e->bucket, blob_slice(e->key)});
	const struct disk_key key = {.table = DISK_META, .key = actions_copy_slice(core->out, buf_slice(&name))};
	core_look(core, &key, explain_read_done, read);
}

static void look_for_hints(struct node_core *core, struct explain *e)
{
	for (node_id i = 0; i < core->hints->targets_end; i++) {
		const struct hint_target *t = core->hints->targets[i];
		if (!t)
			continue;
		struct explain_hint *hint = hints_is_dirty(t, e->partition) ? hint_of(e, i) : NULL;
		if (hint)
			hint->partition = true;
		bool may_have_hint = hints_is_keyed(t, e->partition) || t->phase == HINT_COUNTING;
		if (may_have_hint && e->reads_out == ARRAY_SIZE(e->reads))
			e->more_hints = true;
		else if (may_have_hint)
			look(core, e, DISK_HINT, i);
	}
}

static void refuse(struct node_core *core, uint64_t client, const struct msg *m, enum kv_status status,
		   const char *why)
{
	struct msg *reply = core_msg(core, OP_EXPLAIN, m->id, /* reply= */ true);
	reply->explanation.status = status;
	reply->explanation.message = slice_str(why);
	core_reply(core, client, reply);
}

void explain_asked(struct node_core *core, uint64_t client, const struct msg *m, usec_t arrived_us)
{
	if (!core->map) {
		refuse(core, client, m, KV_NOT_READY, "the node is not part of a cluster yet");
		return;
	}
	if (!partitions_are_loaded(core)) {
		refuse(core, client, m, KV_NOT_READY,
		       "the node has just started and is loading its partitions; retry shortly");
		return;
	}
	if (core->explains->count == EXPLAINS_MAX) {
		refuse(core, client, m, KV_OVERLOADED,
		       "too many requests of this kind are in flight on this node; retry shortly");
		return;
	}
	struct place place = core_locate(core, m->explain.key);
	struct explain *e = xcalloc(1, sizeof *e);
	e->client = client;
	e->id = m->id;
	e->bucket = m->explain.bucket;
	e->partition = place.partition;
	e->leaf = place.leaf;
	e->key = blob_new(m->explain.key);
	KV_ASSERT(e->key);
	ilist_push_back(&core->explains->list, &e->link);
	core->explains->count++;
	look(core, e, DISK_DATA, NODE_NONE);
	look_for_held(core, e);
	look_for_hints(core, e);
	actions_hold(core->out, e->key);
}
