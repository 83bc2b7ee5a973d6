/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/private_record.h"

#include "proto/keyhash.h"
#include "replication/txn/release.h"

/* A key with a tag lies where the tag does (proto/keyhash.h). So these bytes of an ID put all its parts into one partition. */
#define PARTS_TAG_BITS  UINT64_C(0x00ffffffffffff00)
#define PARTS_TAG_MARKS ((uint64_t)'}' << 56 | '{')

/* ---- placement ---- */

/** The partition whose replicas the record gets. One of this node saves a hop. */
static uint16_t home_of(const struct node_core *core, const struct steps *keys)
{
	for (uint32_t i = 0; i < MIN(keys->key_count, TXN_HOME_KEYS_MAX); i++) {
		const struct place place = core_locate(core, blob_slice(keys->keys[i].key));
		if (row_position(&place.row, core->self) >= 0)
			return place.partition;
	}
	return core_locate(core, blob_slice(keys->keys[0].key)).partition;
}

static uint64_t replicas_hash(const struct node_core *core, uint16_t partition)
{
	const struct row row = cluster_map_row(core->map, partition);
	uint64_t hash = 0;

	for (uint32_t i = 0; i < row.count; i++)
		hash += hash_u64(row.nodes[i] + 1u);
	return hash;
}

static bool has_replicas_of(const struct node_core *core, uint16_t partition, uint16_t home)
{
	if (partition == home)
		return true;

	const struct row row = cluster_map_row(core->map, partition), wanted = cluster_map_row(core->map, home);
	if (row.move || wanted.move || row.count != wanted.count)
		return false;

	for (uint32_t i = 0; i < row.count; i++) {
		if (row_position(&wanted, row.nodes[i]) < 0)
			return false;
	}
	return true;
}

static uint16_t partition_of(const struct node_core *core, struct request_id rid)
{
	uint8_t bytes[TXN_RECORD_KEY_SIZE];
	return hash_partition(key_hash(txn_record_key(rid, bytes)), core->map->desc.partitions);
}

struct request_id private_id_new(struct node_core *core)
{
	uint64_t coordinator =
		hash_u64(core->config.boot_nonce ^ hash_u64(core->self * SHARDS_MAX + core->config.shard));
	const struct request_id plain = {.client = coordinator | 1, .seq = core_next_id(core)};

	return request_id_make(plain, OWNER_NODE, REQUEST_STRONG);
}

/** With at most a few thousand partitions, that many draws cost less than one ballot. */
static struct request_id draw(struct node_core *core, uint16_t home)
{
	for (;;) {
		const struct request_id plain = {.client = rng_next(&core->rng), .seq = core_next_id(core)};
		const struct request_id rid = request_id_make(plain, OWNER_NODE, REQUEST_STRONG);
		uint16_t partition = partition_of(core, rid);

		/* A record of this core saves a message to another. */
		bool is_own = partition % core->config.shard_count == core->config.shard;
		if (partition == home || (is_own && has_replicas_of(core, partition, home)))
			return rid;
	}
}

struct request_id private_record_new(struct node_core *core, const struct steps *keys)
{
	return draw(core, home_of(core, keys));
}

static bool is_tag(uint64_t id)
{
	for (uint32_t shift = 8; shift < 56; shift += 8) {
		if ((uint8_t)(id >> shift) == '}')
			return false;
	}
	return true;
}

uint64_t private_parts_id(struct node_core *core, const struct steps *keys)
{
	uint16_t home = home_of(core, keys);

	for (;;) {
		uint64_t id = (rng_next(&core->rng) & PARTS_TAG_BITS) | PARTS_TAG_MARKS;
		if (is_tag(id) &&
		    has_replicas_of(core, partition_of(core, (struct request_id){.client = id}), home))
			return id;
	}
}

/* ---- the pool ---- */

static struct reused_record *record_at(struct ilink *link)
{
	return link ? container_of(link, struct reused_record, link) : NULL;
}

static void leave_pool(struct node_core *core, struct reused_record *record)
{
	struct reused_records *all = &core->txns->records;

	hmap_remove(&all->by_replicas, &record->node);
	ilist_remove(&record->link);
	ilist_push_back(&all->busy, &record->link);
}

struct reused_record *reused_record_take(struct node_core *core, const struct steps *keys)
{
	struct reused_records *all = &core->txns->records;
	uint16_t home = home_of(core, keys);

	struct hmap_node *node =
		all->by_replicas.count > 0 ? hmap_first_same(&all->by_replicas, replicas_hash(core, home)) : NULL;
	for (; node; node = hmap_next_same(node)) {
		struct reused_record *record = container_of(node, struct reused_record, node);
		if (COVER_IF(has_replicas_of(core, record->partition, home), txn_record_reused)) {
			leave_pool(core, record);
			return record;
		}
	}

	struct reused_record *record = xcalloc(1, sizeof *record);
	record->rid = draw(core, home);
	record->partition = partition_of(core, record->rid);
	ilist_push_back(&all->busy, &record->link);
	return record;
}

void reused_record_drop(struct node_core *core, struct reused_record *record)
{
	txn_call_cancel(core, &record->finish);
	ilist_remove(&record->link);
	free(record);
}

void reused_record_return(struct node_core *core, struct reused_record *record)
{
	struct reused_records *all = &core->txns->records;

	record->idle_us = core->now.mono_us;
	ilist_remove(&record->link);
	ilist_push_back(&all->idle, &record->link);
	hmap_add(&all->by_replicas, &record->node, replicas_hash(core, record->partition));
}

static void on_finished(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	reused_record_drop(core, container_of(call, struct reused_record, finish));
}

void reused_records_tick(struct node_core *core)
{
	struct reused_records *all = &core->txns->records;

	for (struct reused_record *record; (record = record_at(ilist_first(&all->idle)));) {
		if (core->now.mono_us < record->idle_us + TXN_RECORD_IDLE_US)
			return;

		leave_pool(core, record);
		if (version_is_none(record->last.attempt)) {
			reused_record_drop(core, record);
			continue;
		}

		record->finish = (struct txn_call){.window = core->txns->help, .lenient = true};
		txn_call_record(core, &record->finish,
				&(struct rewrite){.kind = REWRITE_FINISH, .name = record->last},
				release_deadline_us(core), on_finished);
	}
}

void reused_record_free_all(struct node_core *core)
{
	struct reused_records *all = &core->txns->records;

	for (struct reused_record *record; (record = record_at(ilist_first(&all->idle)));)
		leave_pool(core, record);
	for (struct reused_record *record; (record = record_at(ilist_first(&all->busy)));)
		reused_record_drop(core, record);
	hmap_release(&all->by_replicas);
}
