/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/op/hints.h"

#include "base/bytes.h"
#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/model/quorum.h"
#include "replication/peers/detector.h"

enum { HINT_VALUE_SIZE = 33, HINT_FLAG_STRONG = 2, HINT_FLAG_TOMBSTONE = 4 };

struct hint_target *hints_target(struct node_core *core, node_id node)
{
	KV_ASSERT(node < NODES_MAX);
	struct hint_target **at = &core->hints->targets[node];
	if (!*at) {
		*at = xcalloc(1, sizeof **at);
		(*at)->node = node;
		ilist_init(&(*at)->rows);
		ilist_init(&(*at)->pushes);
		core->hints->targets_end = MAX(core->hints->targets_end, (node_id)(node + 1));
	}
	return *at;
}

/* ---- two sets of partitions ---- */

static bool bit_is_set(const uint8_t *bits, uint32_t at) { return bits[at / 8] & 1u << at % 8; }

static void bit_flip(uint8_t *bits, uint32_t *count, uint32_t at)
{
	bits[at / 8] = (uint8_t)(bits[at / 8] ^ 1u << at % 8);
	*count = bit_is_set(bits, at) ? *count + 1 : *count - 1;
}

bool hints_is_dirty(const struct hint_target *t, uint32_t partition) { return bit_is_set(t->dirty, partition); }

bool hints_is_keyed(const struct hint_target *t, uint32_t partition) { return bit_is_set(t->keyed, partition); }

void hints_set_keyed(struct hint_target *t, uint32_t partition, bool keyed)
{
	KV_ASSERT(partition < PARTITIONS_MAX);
	if (hints_is_keyed(t, partition) != keyed)
		bit_flip(t->keyed, &t->keyed_count, partition);
}

static void write_mark(struct node_core *core, const struct hint_target *t, uint32_t partition, bool dirty)
{
	struct disk_put put = {
		.key = {.table = DISK_HINT,
			.target = t->node,
			.partition = (uint16_t)partition,
			.leaf = HINT_MARK_LEAF,
			.key = slice_str("dirty")},
		.remove = !dirty,
	};
	core_write(core, &put, 1);
}

void hints_found_mark(struct hint_target *t, uint32_t partition)
{
	if (!hints_is_dirty(t, partition))
		bit_flip(t->dirty, &t->dirty_count, partition);
}

void hints_set_dirty(struct node_core *core, struct hint_target *t, uint32_t partition, bool dirty)
{
	KV_ASSERT(partition < PARTITIONS_MAX);
	/* What is missed while the partition's records are pushed may lie behind the scan. */
	if (dirty && t->whole && t->partition == partition)
		t->whole_failed = true;
	if (hints_is_dirty(t, partition) == dirty)
		return;
	bit_flip(t->dirty, &t->dirty_count, partition);
	write_mark(core, t, partition, dirty);
}

/* ---- what is owed ---- */

uint64_t hints_pending(const struct node_core *core, node_id target)
{
	return core->hints->targets[target] ? core->hints->targets[target]->pending : 0;
}

uint32_t hints_dirty(const struct node_core *core, node_id target)
{
	return core->hints->targets[target] ? core->hints->targets[target]->dirty_count : 0;
}

uint64_t hints_age_ms(const struct node_core *core, node_id target)
{
	const struct hint_target *t = core->hints->targets[target];
	uint64_t now_ms = core->now.wall_us / USEC_PER_MSEC;
	return t && t->owed_since_ms != 0 ? now_ms - MIN(t->owed_since_ms, now_ms) : 0;
}

bool hints_are_counted(const struct node_core *core, node_id target)
{
	const struct hint_target *t = core->hints->targets[target];
	return t && t->phase != HINT_COUNTING;
}

bool hints_are_delivered(const struct node_core *core, node_id target)
{
	const struct hint_target *t = core->hints->targets[target];
	return t && t->phase == HINT_IDLE && t->pending == 0 && t->keyed_count == 0 && t->dirty_count == 0 &&
	       t->in_flight == 0;
}

bool hints_have_backlog(const struct node_core *core, node_id target)
{
	const struct hint_target *t = core->hints->targets[target];
	return t && t->has_backlog && !hints_are_delivered(core, target);
}

bool hints_owe_node(const struct node_core *core, node_id node, uint32_t partition)
{
	const struct hint_target *t = core->hints->targets[node];
	if (!t)
		return false;
	bool under_way = t->phase != HINT_IDLE && t->phase != HINT_COUNTING && t->partition == partition;
	bool unknown = t->phase == HINT_COUNTING && t->partition <= partition;
	return under_way || unknown || t->pushing[partition] > 0 || hints_is_keyed(t, partition) ||
	       hints_is_dirty(t, partition);
}

bool hints_owe_quorum(const struct node_core *core)
{
	for (uint32_t p = core->config.shard; p < core->map->desc.partitions; p += core->config.shard_count) {
		const struct row row = cluster_map_row(core->map, (uint16_t)p);
		uint32_t served = 0;
		for (uint32_t i = 0; i < row.count; i++)
			served |= (uint32_t)!hints_owe_node(core, row.nodes[i], p) << i;
		if (quorum_count(served & row.old) < quorum_majority(quorum_count(row.old)))
			return !MUTANT(markhints);
	}
	return false;
}

/* ---- rows ---- */

bool hints_parse(struct slice value, struct version *ret_ver, hlc_t *ret_created)
{
	if (value.size < HINT_VALUE_SIZE)
		return false;
	*ret_ver = (struct version){load_le64(value.data), load_le64(value.data + 8)};
	*ret_created = load_le64(value.data + 16);
	return true;
}

static uint64_t recent_hash(uint32_t bucket, struct slice key) { return hash64_seeded(key, bucket) | 1; }

static struct hint_recent *recent_place(struct hint_target *t, uint32_t bucket, struct slice key)
{
	return &t->recent[(recent_hash(bucket, key) >> 1) % HINT_RECENT_COUNT];
}

static bool is_removed(const struct node_core *core, node_id node)
{
	const struct map_node *n = cluster_map_node(core->map, node);
	return !n || n->state == NODE_REMOVED;
}

/** A hint of the key is written anew: one that is on its way must not be deleted for an older version's sake. */
static void renew_pushes(const struct hint_target *t, uint32_t bucket, struct slice key)
{
	for (struct ilink *link = ilist_first(&t->pushes); link; link = ilist_next(&t->pushes, link)) {
		struct hint_push *p = container_of(link, struct hint_push, link);
		if (p->bucket == bucket && slice_equal(blob_slice(p->key), key))
			p->renewed = true;
	}
}

/** A hint of the key is written anew: one that is being replayed must not be deleted for an older version's sake. */
static void renew_replay(struct node_core *core, struct hint_target *t, uint16_t partition, uint32_t bucket,
			 struct slice key, struct version ver)
{
	t->scan_outdated |= t->phase == HINT_SCANNING && t->partition == partition;
	struct ilink *l = t->partition == partition ? ilist_first(&t->rows) : NULL;
	for (; l; l = ilist_next(&t->rows, l)) {
		struct hint_row *row = container_of(l, struct hint_row, link);
		if (row->bucket == bucket && slice_equal(slice_of(row->key, row->key_size), key))
			row->ver = version_max(row->ver, ver);
	}
	if (t->pushing[partition] > 0)
		renew_pushes(t, bucket, key);
}

bool hints_disk_is_unfit(const struct node_core *core) { return core->disk.state.low || core->disk.state.stalled; }

void hints_add(struct node_core *core, node_id target, uint16_t partition, uint16_t leaf, uint32_t bucket,
	       struct slice key, struct version ver, bool strong, bool tombstone)
{
	if (is_removed(core, target))
		return; /* rows may still name it; it never comes back */
	struct hint_target *t = hints_target(core, target);
	if (target == core->self && hints_disk_is_unfit(core)) {
		hints_set_dirty(core, t, partition, true);
		return;
	}
	if (t->pending >= core->config.hints_max) {
		core->stats.hints_overflowed++;
		hints_set_dirty(core, t, partition, true);
		return;
	}
	struct hint_recent *recent = recent_place(t, bucket, key);
	uint64_t hash = recent_hash(bucket, key);
	if (recent->hash == hash)
		ver = version_max(ver,
				  recent->ver); /* writes may come in another order than that of their versions */
	renew_replay(core, t, partition, bucket, key, ver);
	uint8_t *value = actions_alloc(core->out, HINT_VALUE_SIZE);
	store_le64(value, ver.hlc);
	store_le64(value + 8, ver.id);
	store_le64(value + 16, detector_time(core));
	value[24] = (uint8_t)((strong ? HINT_FLAG_STRONG : 0) | (tombstone ? HINT_FLAG_TOMBSTONE : 0));
	store_le64(value + 25, core->map->desc.epoch);
	struct disk_put put = {
		.key = {.table = DISK_HINT,
			.target = target,
			.partition = partition,
			.leaf = leaf,
			.bucket = bucket,
			.key = actions_copy_slice(core->out, key)},
		.value = slice_of(value, HINT_VALUE_SIZE),
	};
	core_write(core, &put, 1);
	core_write_may_wait(core);
	core->stats.hints_written++;
	hints_set_keyed(t, partition, true);
	bool again = recent->hash == hash;
	*recent = (struct hint_recent){.hash = hash, .ver = ver};
	if (again)
		return; /* the same row */
	t->pending++;
	t->added++;
}

void hints_remove(struct node_core *core, struct hint_target *t, const struct disk_key *key)
{
	struct hint_recent *recent = recent_place(t, key->bucket, key->key);
	if (recent->hash == recent_hash(key->bucket, key->key))
		recent->hash = 0;
	struct disk_put put = {.key = *key, .remove = true};
	put.key.table = DISK_HINT;
	put.key.target = t->node;
	put.key.key = actions_copy_slice(core->out, key->key);
	core_write(core, &put, 1);
	core_write_may_wait(core); /* a hint that survives a crash is only delivered twice */
}
