/* SPDX-License-Identifier: Apache-2.0 */
#include "base/mutant.h"
#include "schema/stored.h"
#include "storage/keyspace.h"
#include "storage/store_mem.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/node/node_inside.h"
#include "tests/support/host.h"

/* --- writes --- */

static usec_t disk_delay_us(struct sim_node *n)
{
	const struct sim_options *o = &n->sim->options;
	if (n->sim->healed)
		return 1000;
	return rng_between(&n->sim->disk_rng, o->disk_min_us, o->disk_max_us) * n->disk_slowness;
}

static void gather_ends(struct sim *sim, struct sim_event *event)
{
	struct sim_node *n = &sim->nodes[event->node];
	if (!n->up || n->boot != event->boot)
		return;
	n->queue.gathering = false;
	node_hurry(n);
}

static void gather(struct sim_node *n)
{
	if (n->queue.gathering)
		return;
	n->queue.gathering = true;
	struct sim_event *event = sim_event_new(SIM_FAULT);
	event->fault = gather_ends;
	event->node = n->index;
	event->boot = n->boot;
	sim_at(n->sim, event, n->sim->now_us + UNSYNCED_WAIT_MS * USEC_PER_MSEC);
}

static void node_sync(struct sim_node *n)
{
	if (n->queue.syncing || !n->queue.count)
		return;
	if (!n->queue.awaited) {
		gather(n);
		return;
	}
	n->queue.awaited = false;
	/* Too early for what is written now: it is told at the end of this sync and durable with the next. */
	if (MUTANT(earlyreply))
		(void)!store_mem_sync(n->store);
	n->queue.syncing = n->queue.count;
	struct sim_event *event = sim_event_new(SIM_SYNC);
	event->node = n->index;
	event->boot = n->boot;
	usec_t delay_us = disk_delay_us(n);
	sim_at(n->sim, event, n->sim->now_us + delay_us);
	if (n->crash_in_sync)
		faults_crash_in_sync(n->sim, n, delay_us);
}

void node_hurry(struct sim_node *n)
{
	n->queue.awaited = true;
	node_sync(n);
}

static void queue_write(struct sim_node *n, struct disk_write write, bool may_wait)
{
	struct disk_queue *q = &n->queue;
	if (q->count == q->capacity) {
		q->capacity = MAX(q->capacity * 2, 16u);
		q->items = xrealloc(q->items, q->capacity * sizeof(q->items[0]));
	}
	write.cost = n->sim->costs.present;
	write.since_us = n->sim->now_us;
	q->items[q->count++] = write;
	q->given++;
	n->sim->cover.writes++;
	q->awaited |= !may_wait;
	node_sync(n);
}

/* A disk without room takes nothing, and the process stops as it does for any failed write. */
static bool disk_is_full(struct sim_node *n)
{
	if (n->full_until_us <= n->sim->now_us)
		return false;
	n->dying = true;
	return true;
}

void node_write(struct sim_node *n, uint32_t core, const struct action *a)
{
	if (disk_is_full(n))
		return;
	trace_add(&n->sim->trace, n->sim->now_us, TRACE_write, n->index, core, a->write.token, a->write.count);
	disk_apply(n->store, a->write.puts, a->write.count);
	n->sim->revert.nodes[n->index].stored |= a->write.puts[0].key.table == DISK_DATA;
	if (!a->write.may_wait)
		costs_write(&n->sim->costs, n->index);
	queue_write(n, (struct disk_write){.core = core, .token = a->write.token}, a->write.may_wait);
}

void node_write_progress(struct sim_node *n, struct slice row)
{
	if (disk_is_full(n))
		return;
	const struct disk_put put = {.key = {.table = DISK_META, .key = slice_str(META_PROGRESS)}, .value = row};
	disk_apply(n->store, &put, 1);
	queue_write(n, (struct disk_write){.progress = true}, /* may_wait: */ true);
}

void node_drop(struct sim_node *n, uint32_t core, const struct action *a)
{
	if (disk_is_full(n))
		return;
	trace_add(&n->sim->trace, n->sim->now_us, TRACE_drop, n->index, core, a->drop.token, a->drop.partition);
	struct disk_work *work = disk_work_new(a);
	disk_work_carry_out(work, n->store);
	if (work->status == KV_OK)
		queue_write(n, (struct disk_write){.core = core, .token = work->token}, /* may_wait: */ false);
	else
		n->dying = true;
	disk_work_free(work);
}

static void save_now(struct sim_node *n, uint32_t core, struct disk_work *work)
{
	disk_work_carry_out(work, n->store);
	queue_write(n, (struct disk_write){.core = core, .map = work}, /* may_wait: */ false);
}

/* The map is given to the disk at last, if the process is still the one that wanted it. */
static void save_late(struct sim *sim, struct sim_event *event)
{
	struct sim_node *n = &sim->nodes[event->node];
	if (n->up && n->boot == event->boot && !disk_is_full(n))
		save_now(n, event->core, TAKE_PTR(event->work));
	if (n->dying)
		node_die(n);
}

void node_save_map(struct sim_node *n, uint32_t core, const struct action *a)
{
	const struct sim_options *o = &n->sim->options;
	if (disk_is_full(n))
		return;
	bool late = o->late_max_us && !n->sim->healed && rng_below(&n->sim->change_rng, 100) < o->late_pct;
	usec_t late_us = late ? rng_between(&n->sim->change_rng, 1, o->late_max_us) : 0;
	usec_t aimed_us = aim_at_map(n->sim, n, a->save_map.map);
	if (late_us == 0 && aimed_us == 0) {
		save_now(n, core, disk_work_new(a));
		return;
	}
	struct sim_event *event = sim_event_new(SIM_FAULT);
	event->fault = save_late;
	event->node = n->index;
	event->core = core;
	event->boot = n->boot;
	event->work = disk_work_new(a);
	n->sim->cover.late_maps += late;
	n->sim->cover.late_rows += aimed_us > 0;
	sim_at(n->sim, event, n->sim->now_us + MAX(late_us, aimed_us));
}

static void on_map_saved(struct sim_node *n, struct disk_work *work)
{
	trace_add(&n->sim->trace, n->sim->now_us, TRACE_map, n->index, work->map.epoch, 0, 0);
	maps_saw(n->sim, n, &work->map);
	struct node_event ev = disk_work_finish(work, n->store);
	for (uint32_t i = 0; i < n->sim->options.core_count; i++)
		node_step(n, i, &ev);
}

static void tell_written(struct sim_node *n, const struct disk_write *write)
{
	struct sim *sim = n->sim;
	trace_add(&sim->trace, sim->now_us, TRACE_durable, n->index, write->core, write->token, 0);
	struct node_event ev = {.kind = EV_WRITE_DONE, .write.token = write->token};
	costs_begin(&sim->costs, write->cost, n->index, 0);
	if (write->map)
		on_map_saved(n, write->map);
	else if (write->progress)
		revert_node_wrote(n);
	else
		node_step(n, write->core, &ev);
	costs_end(&sim->costs);
}

/** As in kvd, one event may stand for a core's writes in a row. Every other sync tells each, and so does who counts what each costs. */
static bool is_told_with(const struct sim *sim, const struct disk_write *write, const struct disk_write *next)
{
	return sim->cover.syncs % 2 == 0 && !sim->costs.counting && write->core == next->core && !write->map &&
	       !next->map && !write->progress && !next->progress;
}

/* True if the sync went well. After one that failed nobody knows what is on the disk: the process stops. */
static bool sync_ends(struct sim_node *n)
{
	bool fails = n->fail_in_sync && faults_may_crash(n->sim, n);
	n->fail_in_sync = false;
	if (fails) {
		n->sim->cover.syncs_failed++;
		trace_add(&n->sim->trace, n->sim->now_us, TRACE_sync_failed, n->index, n->queue.syncing, 0, 0);
		n->ignores_sync = MUTANT(syncignored);
		if (n->ignores_sync)
			return true;
		store_mem_fail_next_sync(n->store);
	}
	if (MUTANT(earlyreply) || n->ignores_sync)
		return true;
	enum kv_status status = store_mem_sync(n->store);
	KV_ASSERT((status == KV_OK) == !fails);
	return status == KV_OK;
}

void node_on_sync(struct sim_node *n)
{
	if (!sync_ends(n)) {
		n->dying = true;
		return;
	}
	n->sim->cover.syncs++;
	/* The handlers queue further writes: take out what this sync covered first. */
	struct disk_queue *q = &n->queue;
	uint32_t count = q->syncing;
	struct disk_write *done = xcalloc(count, sizeof(done[0]));
	memcpy(done, q->items, count * sizeof(done[0]));
	memmove(q->items, q->items + count, (q->count - count) * sizeof(q->items[0]));
	q->count -= count;
	q->syncing = 0;
	node_sync(n);
	for (uint32_t i = 0; i < count && !node_dies_here(n); i++) {
		if (i + 1 == count || !is_told_with(n->sim, &done[i], &done[i + 1]))
			tell_written(n, &done[i]);
	}
	if (n->lose_after_sync)
		faults_lose_after_sync(n->sim, n);
	for (uint32_t i = 0; i < count; i++)
		disk_work_free(done[i].map);
	free(done);
}

/* --- reads --- */

/* False if a record's checksum is wrong: the process stops, and the node is lost, if so many may be. Otherwise the damage
 * was on the way from the disk. */
static bool carry_out(struct sim_node *n, struct sim_event *event)
{
	struct disk_work *work = event->work;
	if (!work->done)
		event->shown = n->queue.given;
	disk_work_carry_out(work, n->store);
	if (work->status == KV_OK)
		return true;
	KV_ASSERT(work->status == KV_CORRUPT);
	n->sim->cover.corrupt_records++;
	n->dying = true;
	n->damaged = faults_may_lose(n->sim);
	return false;
}

void node_read(struct sim_node *n, uint32_t core, const struct action *a)
{
	struct sim *sim = n->sim;
	struct sim_event *event = sim_event_new(SIM_DISK);
	event->node = n->index;
	event->core = core;
	event->boot = n->boot;
	event->work = disk_work_new(a);
	event->cost = sim->costs.present;
	/* What is found is what was there at some moment between asking and answering. */
	if (rng_chance(&sim->disk_rng, 500000) && !carry_out(n, event)) {
		sim_event_free(event);
		return;
	}
	bool cached = rng_chance(&sim->disk_rng, 700000);
	usec_t end_us = sim->now_us + (cached ? rng_between(&sim->disk_rng, 1, 50) : disk_delay_us(n));
	if (n->disk_slowness > 1)
		n->slowed_until_us = MAX(n->slowed_until_us, end_us);
	sim_at(sim, event, end_us);
}

/**
 * RocksDB shows a write only once it is synced, and the engine in memory at once. The rows of a client's scan do not go
 * through the slots, which know what is durable. So such a scan ends only when all that it may have seen is synced.
 */
static bool waits_for_sync(struct sim_node *n, struct sim_event *event)
{
	const struct disk_scan *scan = &event->work->scan;
	bool is_for_client = scan->table == DISK_INDEX || (scan->table == DISK_DATA && scan->filter.on);
	if (!is_for_client || event->shown + n->queue.count <= n->queue.given)
		return false;
	struct sim_event *again = sim_event_new(SIM_DISK);
	again->node = event->node;
	again->core = event->core;
	again->boot = event->boot;
	again->shown = event->shown;
	again->cost = event->cost;
	again->work = TAKE_PTR(event->work);
	sim_at(n->sim, again, n->sim->now_us + MAX(disk_delay_us(n), (usec_t)1));
	return true;
}

void node_on_disk(struct sim_node *n, struct sim_event *event)
{
	struct disk_work *work = event->work;
	if (!carry_out(n, event) || waits_for_sync(n, event))
		return;
	bool scans = work->kind == ACT_SCAN;
	trace_add(&n->sim->trace, n->sim->now_us, scans ? TRACE_scan : TRACE_read, n->index, event->core,
		  work->token, scans ? work->count : work->found);
	struct node_event ev = disk_work_finish(work, n->store);
	node_step(n, event->core, &ev);
}
