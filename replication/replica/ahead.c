/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/ahead.h"

#include "base/fetch.h"
#include "proto/keyhash.h"
#include "replication/index/due.h"
#include "replication/replica/record_cache.h"
#include "replication/replica/slot.h"
#include "replication/tree/tree_inside.h"

/* Bytes of a key, and of a record with the blob's own: small ones as a whole, since the next record is written over them. */
enum { KEY_FETCHED = 16, RECORD_FETCHED = 192 };

static bool writes(const struct msg_glance *g) { return g->opcode != OP_GET && g->opcode != OP_READ; }

/** All addresses first, then all fetches in a row: the processor looks up several pages at a time, but goes no further until it has them. */
static const struct tree *ahead_write(const struct node_core *core, uint32_t bucket, struct slice key)
{
	const struct slots *slots = core->slots;
	uint64_t hash = key_hash(key);
	uint32_t partitions = core->map->desc.partitions;
	uint16_t partition = hash_partition(hash, partitions), leaf = hash_leaf(hash, partitions);
	const struct tree *t = tree_at(core, partition);
	if (!t)
		return NULL; /* this node is no replica */
	const struct ilink *last_slot = slots->of[partition].head.prev;
	record_cache_fetch(&slots->cache, bucket, key);
	fetch(t, offsetof(struct tree, leaves));
	fetch(&t->leaves[leaf], sizeof t->leaves[0]);
	fetch(&slots->floors[partition], sizeof slots->floors[0]);
	fetch(last_slot, 1);
	fetch(&core->due->of[partition].state, sizeof(enum due_state));
	return t;
}

/** Where the table of keys begins to look for it. Returns the tree that a write changes, or NULL. */
static const struct tree *ahead_bucket(const struct node_core *core, const struct msg_glance *g)
{
	if (writes(g))
		return ahead_write(core, g->bucket, g->key);
	record_cache_fetch(&core->slots->cache, g->bucket, g->key);
	return NULL;
}

/** The record, or the slot that has it. */
static void ahead_record(const struct cached *place, const struct msg_glance *g)
{
	fetch(place->record, RECORD_FETCHED);
	fetch(place->slot, sizeof *place->slot);
	if (place->slot || !writes(g))
		return;
	/* Its neighbours are told when it is lent. */
	fetch(place->link.prev, 1);
	fetch(place->link.next, 1);
}

/** What a slot points to. */
static void ahead_slot(const struct slot *slot)
{
	fetch(slot->bytes, RECORD_FETCHED);
	memories_fetch(&slot->key_state.mem);
	fetch(slot->age_link.prev, 1);
	fetch(slot->age_link.next, 1);
}

static bool is_of_this_shard(const struct node_core *core, struct slice key)
{
	uint32_t shards = core->config.shard_count;
	return shards == 1 ||
	       hash_partition(key_hash(key), core->map->desc.partitions) % shards == core->config.shard;
}

void ahead_many(const struct node_core *core, const struct msg_glance *glances, size_t count)
{
	KV_ASSERT(count <= AHEAD_MANY);
	const struct record_cache *cache = &core->slots->cache;
	const struct msg_glance *own[AHEAD_MANY];
	const struct cached *places[AHEAD_MANY];
	const struct tree *trees[AHEAD_MANY];
	size_t own_count = 0;
	for (size_t i = 0; core->map && i < count; i++) {
		if (is_of_this_shard(core, glances[i].key))
			own[own_count++] = &glances[i];
	}
	for (size_t i = 0; i < own_count; i++)
		trees[i] = ahead_bucket(core, own[i]);
	for (size_t i = 0; i < own_count; i++) {
		fetch(record_cache_guess(cache, own[i]->bucket, own[i]->key), sizeof(struct cached) + KEY_FETCHED);
		if (trees[i])
			fetch(trees[i]->usage.entries, sizeof(struct usage_entry));
	}
	for (size_t i = 0; i < own_count; i++) {
		places[i] = record_cache_find(cache, own[i]->bucket, own[i]->key);
		if (places[i])
			ahead_record(places[i], own[i]);
	}
	for (size_t i = 0; i < own_count; i++) {
		if (places[i] && places[i]->slot)
			ahead_slot(places[i]->slot);
	}
}
