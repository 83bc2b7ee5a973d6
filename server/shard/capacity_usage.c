/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/capacity_usage.h"

#include "base/machine.h"
#include "server/meter/process.h"
#include "server/shard/shard.h"

#define LOOK_US (10 * USEC_PER_SEC)

static void set(struct capacity_usage *o, enum capacity_kind kind, uint64_t used, uint64_t max)
{
	atomic_store(&o->used[kind], used);
	atomic_store(&o->max[kind], max);
}

static void measure_node(struct capacity_usage *o, struct server *s)
{
	uint64_t files_max = atomic_load(&s->open_files_max);
	uint64_t files = process_open_files();
	set(o, CAPACITY_OPEN_FILES, MIN(files, files_max), files_max);
	set(o, CAPACITY_MEMORY, process_resident_size(), machine_memory());
	set(o, CAPACITY_BUFFERS, budget_used(&s->budget), budget_limit(&s->budget));
	set(o, CAPACITY_BACKUPS, atomic_load(&s->upkeep.brake.backups.count), BACKUPS_MAX);

	struct disk_room room;
	if (commit_measure_room(s->commit, &room))
		set(o, CAPACITY_INODES, room.inodes - room.inodes_free, room.inodes);
}

static void measure_map(struct capacity_usage *o, struct server *s)
{
	struct shard_status status;
	shard_status_copy(s->shards[0], &status);
	if (status.epoch != 0 && status.epoch == o->map_epoch)
		return;
	o->map_epoch = status.epoch;

	CLEANUP(arena_release) struct arena arena = ARENA_INIT(SIZE_MAX / 2);
	const struct map_desc *map = shard_map_copy(s->shards[0], &arena);
	uint64_t nodes = 0;
	for (uint32_t i = 0; map && i < map->node_count; i++) {
		if (map->nodes[i].state != NODE_REMOVED)
			nodes++;
	}
	set(o, CAPACITY_NODES, nodes, NODES_MAX);
}

static void measure_catalog(struct capacity_usage *o, struct server *s)
{
	const struct catalog *c = shard_catalog(s->shards[0]);
	if (!c)
		return;

	uint32_t grants = 0;
	for (uint32_t i = 0; i < c->role_count; i++)
		grants = MAX(grants, c->roles[i].grant_count);

	set(o, CAPACITY_BUCKETS, c->bucket_count, BUCKETS_MAX);
	set(o, CAPACITY_BUCKET_NUMBERS, c->bucket_count + c->dropped_count, BUCKET_NUMBERS_MAX);
	set(o, CAPACITY_USERS, c->user_count, USERS_MAX);
	set(o, CAPACITY_ROLES, c->role_count, ROLES_MAX);
	set(o, CAPACITY_GRANTS, grants, ROLE_GRANTS_MAX);
	set(o, CAPACITY_CATALOG, c->image.size, CATALOG_SIZE_MAX);
	catalog_unref(c);
}

void capacity_usage_measure(struct capacity_usage *o, struct server *s, usec_t now_us)
{
	if (now_us < o->next_us)
		return;
	o->next_us = now_us + LOOK_US;

	measure_node(o, s);
	measure_map(o, s);
	measure_catalog(o, s);
}

struct capacity capacity_usage_get(const struct capacity_usage *o, enum capacity_kind kind)
{
	KV_ASSERT(kind < CAPACITY_COUNT);
	return (struct capacity){.used = atomic_load(&o->used[kind]), .max = atomic_load(&o->max[kind])};
}
