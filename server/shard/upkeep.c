/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/upkeep.h"

#include "base/clock.h"
#include "base/klog.h"
#include "server/disk/fatal.h"
#include "server/disk/reclaim.h"
#include "server/shard/leaf_tour.h"
#include "server/shard/server_state.h"
#include "server/shard/shard.h"
#include "storage/rocks_savings.h"
#include "storage/store_rocks.h"

enum { REST_TIMES = 200 }; /* as long as a look at the files took */

void upkeep_init(struct upkeep *u, struct server *s)
{
	struct rocks_torn torn;
	u->reclaim = reclaim_new(s->store, leaf_tour_start, s);
	u->repair_due = store_rocks_torn(s->store, &torn);
	if (u->repair_due)
		log_warn(
			"store.torn_write", L_STR("file", torn.file), L_U64("dropped_bytes", torn.size),
			L_STR("acknowledged", torn.unacknowledged ? "no" : "unknown"),
			L_STR("action",
			      "the incomplete last record was dropped; anti-entropy repair with the other replicas "
			      "follows"));
}

/** Has each shard compare all its partitions with the other replicas, as kvctl repair run does. One that is down is compared on its return. */
static void start_repair(struct server *s)
{
	for (uint32_t i = 0; i < s->shard_count; i++) {
		const struct msg msg = {.opcode = OP_REPAIR, .id = 1, .repair = {.shard = i, .run = true}};
		shard_post_request(s->shards[i],
				   &(struct node_origin){.shard = i, .id = msg.id, .opcode = msg.opcode}, &msg);
	}
	log_info("repair.started", L_STR("reason", "torn write"));
}

static void log_obstacle(struct upkeep *u, const char *obstacle)
{
	if (obstacle && obstacle != u->obstacle)
		log_warn("join.not_forming", L_STR("reason", obstacle));
	u->obstacle = obstacle;
}

/** LIVE_SIZE is of the rows that RocksDB was given, and UINT64_MAX if it is not known. Garbage is assumed to compress as well as the rest. */
static void measure_disk(struct upkeep *u, struct server *s, uint64_t live_size)
{
	struct rocks_space data, index;
	rocks_space_measure(s->store, STORE_DATA, &data);
	rocks_space_measure(s->store, STORE_TREE, &index);
	uint64_t size = data.file_size + data.memory_size, live = size;
	if (live_size < data.stored_size)
		live = (uint64_t)((double)size * (double)live_size / (double)data.stored_size);
	atomic_store_explicit(&u->live_size, live + index.file_size, memory_order_relaxed);
	atomic_store_explicit(&u->garbage_size, size - MIN(size, live), memory_order_relaxed);
	u->replay_size = data.flush_size;
	commit_note_store_size(s->commit, size + index.file_size);
}

/** Closing the store would write to whatever is at its path now, so the process ends at once. */
static void check_files(struct upkeep *u, struct server *s)
{
	struct error err;
	if (rocks_presence_check(&u->presence, s->store, &err) == KV_OK)
		return;
	fatal_begin();
	log_error(
		"store.gone", L_STR("reason", err.message),
		L_STR("action",
		      "stopping because writes would not survive a restart; if the files were moved or unmounted, bring them back, and otherwise see 'kvctl help node replace'"));
	fatal_end();
}

static void look(struct upkeep *u, struct server *s, usec_t now_us)
{
	u->next_us = now_us + (u->repair_due ? SHARD_PUBLISH_US : RECLAIM_LOOK_US);
	const struct commit_stats *commit = commit_stats(s->commit);
	struct reclaim_facts facts = {
		.written_size = atomic_load_explicit(&commit->bytes, memory_order_relaxed),
		.free_size = atomic_load_explicit(&commit->free_bytes, memory_order_relaxed),
		.reserve_size = atomic_load_explicit(&commit->reserve, memory_order_relaxed),
		.keep_size = atomic_load_explicit(&commit->move_reserve, memory_order_relaxed),
		.disk_tight = atomic_load_explicit(&commit->room_tight, memory_order_relaxed),
		.disk_low = atomic_load_explicit(&commit->room_low, memory_order_relaxed),
	};
	rocks_space_hurry(s->store, facts.disk_low); /* writes wait for the space that compactions free */
	uint64_t row_overhead = rocks_savings_row_overhead(s->store);
	bool loaded = true;
	for (uint32_t i = 0; i < s->shard_count; i++) {
		struct shard_status status;
		shard_status_copy(s->shards[i], &status);
		if (i == 0)
			log_obstacle(u, status.core.form_obstacle);
		handoff_log_count(&u->handoffs, &status.core);
		loaded &= status.ready && status.core.trees_building == 0;
		facts.live_size += status.core.record_bytes + status.core.record_count * row_overhead;
		/* A partition that moved away has no tree until it is dropped. */
		facts.undercounted |= status.core.ranges_left > 0;
		facts.moved_size += status.core.move_bytes_out;
		facts.disk_low |= facts.disk_tight && status.core.move_bytes_left > 0;
	}
	handoff_log_write(&u->handoffs, s, now_us);
	capacity_usage_measure(&u->outlook, s, now_us);
	restart_check_look(&u->restart, s, u->replay_size, now_us);
	if (now_us < u->rest_until_us && !facts.disk_tight && !facts.disk_low)
		return;
	backup_space_follow_backups(&u->brake.backups);
	usec_t began_us = clock_thread_us();
	check_files(u, s);
	backup_space_follow_store(&u->brake.backups);
	facts.shared_size = atomic_load(&u->brake.backups.shared_size);
	measure_disk(u, s, loaded ? reclaim_stored_size(u->reclaim, facts.live_size) : UINT64_MAX);
	u->rest_until_us = now_us + REST_TIMES * (clock_thread_us() - began_us);
	if (!loaded)
		return;
	if (u->repair_due)
		start_repair(s);
	u->repair_due = false;

	/* A compaction that cannot create its file stops the node. */
	struct disk_room room;
	if (!commit_measure_room(s->commit, &room) || !disk_room_lacks_inodes(&room))
		reclaim_look(u->reclaim, &facts);
}

usec_t upkeep_tick(struct upkeep *u, struct server *s)
{
	usec_t now_us = clock_mono_us();
	if (now_us >= u->next_us)
		look(u, s, now_us);

	commit_note_settled(s->commit, reclaim_settled_size(u->reclaim));
	backup_space_follow_backups(&u->brake.backups);
	brake_wake(&u->brake);
	return u->next_us;
}

void upkeep_release(struct upkeep *u)
{
	restart_check_release(&u->restart);
	reclaim_free(u->reclaim);
	brake_release(&u->brake);
	*u = (struct upkeep){0};
}
