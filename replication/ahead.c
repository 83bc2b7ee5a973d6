/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/ahead.h"

#include "base/fetch.h"
#include "proto/keyhash.h"
#include "replication/request.h"
#include "replication/tree_inside.h"

enum { RECORD_HEAD = 128 }; /* bytes of a record that are looked at in any case, with the blob's own */

/** All addresses first, then all fetches in a row: the processor looks up several pages at a time, but goes no further until it has them. */
static void ahead_write(const struct node_core *core, uint32_t bucket, struct slice key)
{
	const struct slots *slots = &core->slots;
	uint64_t hash = key_hash(key);
	uint32_t partitions = core->map->desc.partitions;
	uint16_t partition = hash_partition(hash, partitions), leaf = hash_leaf(hash, partitions);
	const struct tree *t = tree_at(core, partition);
	if (!t)
		return; /* this node is no replica */
	const struct ilink *last_slot = slots->of[partition].head.prev;
	record_cache_fetch(&slots->cache, bucket, key);
	fetch(t, offsetof(struct tree, leaves));
	fetch(&t->leaves[leaf], sizeof t->leaves[0]);
	fetch(&slots->floors[partition], sizeof slots->floors[0]);
	fetch(last_slot, 1);
}

void ahead_message(const struct node_core *core, const struct msg *m)
{
	bool asks_replica = opcode_is_replica(m->opcode);
	if (!core->map || m->reply || !(asks_replica || request_is_forwardable(m->opcode)))
		return;
	struct slice key = asks_replica ? m->replica.key : m->request.key;
	uint32_t bucket = asks_replica ? m->replica.bucket : m->request.bucket;
	if (m->opcode == OP_GET || m->opcode == OP_READ)
		record_cache_fetch(&core->slots.cache, bucket, key);
	else
		ahead_write(core, bucket, key);
}

void ahead_key(const struct node_core *core, uint32_t bucket, struct slice key)
{
	const struct cached *place = record_cache_guess(&core->slots.cache, bucket, key);
	if (place)
		fetch(place, sizeof *place + key.size);
}

void ahead_record(const struct node_core *core, uint32_t bucket, struct slice key)
{
	const struct cached *place = record_cache_guess(&core->slots.cache, bucket, key);
	if (!place)
		return;
	fetch(place->record, RECORD_HEAD);
	if (place->slot) {
		fetch(place->slot, sizeof *place->slot);
		return;
	}
	/* Its neighbours are told when it is lent. */
	fetch(place->link.prev, 1);
	fetch(place->link.next, 1);
}

void ahead_slot(const struct slot *slot)
{
	fetch(slot->bytes, 1);
	fetch(slot->key_state.mem.items, 1);
}
