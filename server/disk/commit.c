/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/commit.h"

#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <time.h>

#include "base/clock.h"
#include "base/klog.h"
#include "proto/limits.h"
#include "replication/core/core_limits.h"
#include "server/disk/commit_group.h"
#include "server/disk/fatal.h"
#include "server/sys/server_limits.h"

/* Free space is looked at after either: a fast writer could use up a small reserve within a second. */
#define ROOM_LOOK_US   (1 * USEC_PER_SEC)
#define ROOM_LOOK_SIZE (256 << 10)

enum { OVERWRITE_PARTS = 8 };      /* overwrites may borrow this part of the reserve */
enum { BACKLOG_RESERVES_MAX = 3 }; /* default reserves that a backlog of compactions may add */
enum { CLIENT_ROOM_PART = 20 }; /* moves leave room for the store to grow by this part, or by a default reserve */

/*
 * A sync costs about the same for one write as for fifty. While many wait for each, the next one does not begin before
 * GATHER_CYCLE_US after the last did, nor before half as long as that one took has passed, so that more writes share it.
 */
enum { GATHER_FROM = 8 }; /* writes in a group: below it the next goes at once */
#define GATHER_CYCLE_US (1 * USEC_PER_MSEC)

struct commit {
	struct store *store;
	struct mpsc queue;
	_Atomic bool awaited; /* somebody waits for what was queued since the thread looked last */
	_Atomic bool taken;   /* the thread may have writes that are neither in the queue nor durable */
	_Atomic uint64_t store_size;
	sem_t wakes; /* no system call unless the thread waits for it */
	pthread_t thread;
	_Atomic bool stopping;
	struct commit_group group; /* being written */
	const char *directory;     /* whose room is looked at; NULL: none */
	usec_t room_us;            /* when to look again */
	size_t room_bytes;         /* written since the last look */
	_Atomic uint64_t keep_free;
	_Atomic uint64_t settled_size;            /* commit_note_settled */
	uint64_t (*backlog)(struct store *store); /* may be NULL */
	usec_t gather_us;                         /* how long to wait before the next group */
	struct commit_stats stats;
	struct hist sync_us;
};

static void count(_Atomic uint64_t *counter, uint64_t add)
{
	/* One writer: a plain load and store would do; relaxed keeps readers on other threads defined. */
	atomic_fetch_add_explicit(counter, add, memory_order_relaxed);
}

/** Tells who queued the writes from NODE up to END that they are durable; a loop is woken once for all in a row. Gives their number. */
static uint64_t give_back(struct mpsc_node *node, const struct mpsc_node *end, usec_t began_us)
{
	uint64_t writes = 0;
	for (bool asleep = false; node != end; writes++) {
		struct commit_write *write = container_of(node, struct commit_write, link);
		struct loop *owner = write->owner;
		node = node->next; /* its owner may free it as soon as it is queued */
		if (!owner) {
			write->done.run(&write->done, /* live: */ true);
			continue;
		}
		const struct commit_write *next =
			node != end ? container_of(node, struct commit_write, link) : NULL;
		bool followed = next && next->owner == owner && next->done.run == write->done.run;
		write->began_us = began_us;
		write->followed = followed;
		asleep |= loop_queue(owner, &write->done);
		if (asleep && !followed) {
			loop_wake(owner);
			asleep = false;
		}
	}
	return writes;
}

static enum kv_status look_for_rows(struct commit *c, const struct store_op *op, bool *ret_any)
{
	struct store_scan *scan = NULL;
	struct store_row row;
	enum kv_status status = store_scan_open(c->store, op->table, op->key, op->value, &scan);
	*ret_any = status == KV_OK && store_scan_next(c->store, scan, &row, &status);
	store_scan_close(c->store, scan);
	return status;
}

/**
 * Removes ranges: durable when this returns, and behind everything that was queued earlier. That is synced by now, so a range
 * without rows needs no tombstone and no sync: partitions move in empty by the hundred.
 */
static void commit_drop(struct commit *c, struct commit_write *write)
{
	usec_t start_us = clock_mono_us();
	for (size_t i = 0; i < write->count; i++) {
		const struct store_op *op = &write->ops[i];
		bool any;
		atomic_store_explicit(&c->stats.writing_since_us, clock_mono_us(), memory_order_relaxed);
		enum kv_status status = look_for_rows(c, op, &any);
		if (status == KV_OK && any)
			status = store_remove_range(c->store, op->table, op->key, op->value);
		atomic_store_explicit(&c->stats.writing_since_us, 0, memory_order_relaxed);
		if (status != KV_OK)
			fatal_store("commit.failed", status);
	}
	count(&c->stats.writes, 1);
	give_back(&write->link, write->link.next, start_us);
}

static void log_room(bool low, const struct disk_room *room)
{
	const char *lacking = room->inodes_free < room->inodes_reserve ? "inodes" : "bytes";
	if (low)
		log_warn("disk.low", L_U64("free_bytes", room->free), L_STR("lacking", lacking),
			 L_STR("action",
			       "writes that need more space are refused; kvctl doctor shows what holds the space"));
	else
		log_info("disk.enough", L_U64("free_bytes", room->free));
}

uint64_t commit_default_reserve(const char *directory)
{
	struct disk_room room;
	return disk_room_measure(directory, /* configured_reserve= */ 0, &room) ? room.default_reserve : 0;
}

bool commit_measure_room(const struct commit *c, struct disk_room *ret)
{
	return c->directory && disk_room_measure(c->directory, atomic_load(&c->keep_free), ret);
}

/** An overwrite takes space until a compaction removes the old value, and that compaction needs the reserve too. */
static bool outruns_compaction(const struct commit *c, uint64_t free, uint64_t reserve)
{
	if (free >= reserve - reserve / OVERWRITE_PARTS)
		return false;

	uint64_t settled = atomic_load(&c->settled_size), written = atomic_load(&c->stats.bytes);
	KV_ASSERT(settled <= written);
	return written - settled > free / OVERWRITE_PARTS;
}

/** What WAS_LOW must recover by a tenth more, so that writes are not turned on and off all the time. */
static bool is_low(uint64_t free, uint64_t keep, bool was_low)
{
	return free < keep || (was_low && free - keep < keep / 10);
}

static void judge_room(struct commit *c, const struct disk_room *room)
{
	struct commit_stats *stats = &c->stats;
	uint64_t for_clients = MAX(room->default_reserve, atomic_load(&c->store_size) / CLIENT_ROOM_PART);
	atomic_store(&stats->free_pct, disk_room_free_pct(room));
	atomic_store(&stats->free_bytes, room->free);
	atomic_store(&stats->reserve, MIN(room->reserve, room->size));
	atomic_store(&stats->move_reserve, MIN(room->reserve, room->size) + for_clients);
	atomic_store(&stats->disk_bytes, room->size); /* says that the numbers above are known */

	uint64_t last_reserve = MIN(room->reserve, room->default_reserve);
	atomic_store(&stats->room_exhausted,
		     room->free < last_reserve / 2 || room->inodes_free < room->inodes_reserve / 2);
	atomic_store(&stats->room_frozen, outruns_compaction(c, room->free, last_reserve));

	uint64_t keep = room->reserve;
	if (c->backlog && room->free > keep)
		keep += MIN(c->backlog(c->store), BACKLOG_RESERVES_MAX * room->default_reserve);

	bool was_low = atomic_load(&stats->room_low);
	bool low = is_low(room->free, keep, was_low) || is_low(room->inodes_free, room->inodes_reserve, was_low);
	if (low != was_low)
		log_room(low, room);
	atomic_store(&stats->room_low, low);
	atomic_store(&stats->room_tight,
		     low || room->free - keep < for_clients || room->inodes_free < 2 * room->inodes_reserve);
}

static void look_at_room(struct commit *c, usec_t now_us, size_t written)
{
	c->room_bytes += written;
	if (now_us < c->room_us && c->room_bytes < ROOM_LOOK_SIZE)
		return;
	c->room_bytes = 0;
	c->room_us = now_us + ROOM_LOOK_US;

	struct disk_room room;
	if (commit_measure_room(c, &room))
		judge_room(c, &room);
}

static usec_t gather_time(uint64_t writes, usec_t took_us)
{
	if (writes < GATHER_FROM)
		return 0;
	usec_t rest_us = GATHER_CYCLE_US - MIN(took_us, GATHER_CYCLE_US);
	return MIN(MAX(rest_us, took_us / 2), GATHER_CYCLE_US);
}

static void commit_group(struct commit *c, struct mpsc_node **pending)
{
	struct commit_write *first = container_of(*pending, struct commit_write, link);
	if (first->drops) {
		*pending = (*pending)->next;
		commit_drop(c, first);
		return;
	}

	while (first->ready && sem_wait(first->ready) != 0)
		KV_ASSERT(errno == EINTR);
	first->ready = NULL;

	struct commit_group *g = &c->group;
	struct mpsc_node *end = commit_group_gather(g, *pending);
	count(&c->stats.writes, g->writes);
	usec_t start_us = clock_mono_us();
	atomic_store_explicit(&c->stats.writing_since_us, start_us, memory_order_relaxed);
	enum kv_status status = g->part_count > 1 ? store_write_parts(c->store, g->parts, g->part_count)
						  : store_write(c->store, g->ops, g->count, /* sync: */ true);
	atomic_store_explicit(&c->stats.writing_since_us, 0, memory_order_relaxed);
	if (status != KV_OK)
		fatal_store("commit.failed", status);
	look_at_room(c, start_us, g->bytes);
	usec_t took_us = clock_mono_us() - start_us;
	commit_group_took(g, took_us);
	count(&c->stats.groups, 1);
	count(&c->stats.data_groups, g->has_data);
	count(&c->stats.split_groups, g->part_count > 1);
	count(&c->stats.records, g->count);
	count(&c->stats.bytes, g->bytes);
	count(&c->stats.busy_us, took_us);
	hist_add(&c->sync_us, took_us);
	if (took_us > atomic_load_explicit(&c->stats.group_us_max, memory_order_relaxed))
		atomic_store_explicit(&c->stats.group_us_max, took_us, memory_order_relaxed);
	uint64_t writes = give_back(*pending, end, start_us);
	*pending = end;
	c->gather_us = gather_time(writes, took_us);
}

/** Lets writes come together, if the last group says that many do. */
static void gather_more(struct commit *c)
{
	struct timespec wait = {.tv_nsec = (long)c->gather_us * 1000};
	if (c->gather_us > 0)
		nanosleep(&wait, NULL);
	c->gather_us = 0;
}

/** Waits for a write and, while nobody waits for any, for more of them, but not for long. */
static void wait_for_work(struct commit *c)
{
	while (sem_wait(&c->wakes) != 0)
		KV_ASSERT(errno == EINTR);
	while (sem_trywait(&c->wakes) == 0)
		;
	if (atomic_load(&c->awaited) || atomic_load(&c->stopping))
		return;
	usec_t until_us = clock_mono_us() + UNSYNCED_WAIT_MS * USEC_PER_MSEC;
	const struct timespec until = {(time_t)(until_us / USEC_PER_SEC), (long)(until_us % USEC_PER_SEC) * 1000};
	if (sem_clockwait(&c->wakes, CLOCK_MONOTONIC, &until) != 0)
		c->gather_us = 0; /* they had their time */
}

static void *commit_main(void *data)
{
	struct commit *c = data;
	for (;;) {
		bool stopping = atomic_load_explicit(&c->stopping, memory_order_acquire);
		if (!stopping)
			gather_more(c);
		/* Before the queue is taken: who found it set woke nobody, and what he queued is taken now. */
		atomic_exchange_explicit(&c->awaited, false, memory_order_acq_rel);
		atomic_store(&c->taken, true);
		struct mpsc_node *pending = mpsc_take_all(&c->queue);
		if (!pending && stopping)
			return NULL;
		while (pending)
			commit_group(c, &pending);
		atomic_store(&c->taken, false);
		if (!stopping)
			wait_for_work(c);
	}
}

static void wake(struct commit *c)
{
	int failed = sem_post(&c->wakes);
	KV_ASSERT(failed == 0);
}

struct commit *commit_new(struct store *store)
{
	struct commit *c = xcalloc(1, sizeof *c);
	c->store = store;
	hist_init(&c->sync_us);
	sem_init(&c->wakes, 0, 0);
	int failed = pthread_create(&c->thread, NULL, commit_main, c);
	KV_ASSERT(failed == 0);
	pthread_setname_np(c->thread, "kvd-commit");
	return c;
}

void commit_watch_room(struct commit *c, const char *directory) { c->directory = directory; }

void commit_note_store_size(struct commit *c, uint64_t bytes)
{
	atomic_store_explicit(&c->store_size, bytes, memory_order_relaxed);
}

void commit_note_settled(struct commit *c, uint64_t bytes) { atomic_store(&c->settled_size, bytes); }

void commit_watch_backlog(struct commit *c, uint64_t (*backlog)(struct store *store)) { c->backlog = backlog; }

void commit_keep_free(struct commit *c, uint64_t bytes)
{
	atomic_store_explicit(&c->keep_free, bytes, memory_order_relaxed);
}

void commit_free(struct commit *c)
{
	if (!c)
		return;
	atomic_store_explicit(&c->stopping, true, memory_order_release);
	wake(c);
	pthread_join(c->thread, NULL);
	sem_destroy(&c->wakes);
	commit_group_release(&c->group);
	free(c);
}

bool commit_queue(struct commit *c, struct commit_write *write)
{
	KV_ASSERT(write->count > 0);
	KV_ASSERT(write->owner);
	bool may_wait = write->may_wait; /* it may be gone once it is queued */
	if (mpsc_push(&c->queue, &write->link) && may_wait)
		wake(c);
	return !may_wait;
}

void commit_submit(struct commit *c, struct commit_write *write)
{
	if (commit_queue(c, write))
		commit_hurry(c);
}

void commit_hurry(struct commit *c)
{
	if (!atomic_exchange_explicit(&c->awaited, true, memory_order_acq_rel))
		wake(c);
}

struct barrier {
	struct commit_write write; /* of nothing, without an owner */
	sem_t reached;
};

static void barrier_reached(struct loop_item *item, bool live)
{
	struct barrier *b = container_of(item, struct barrier, write.done);
	KV_ASSERT(live);
	sem_post(&b->reached);
}

void commit_wait(struct commit *c)
{
	struct barrier b = {.write.done.run = barrier_reached};
	sem_init(&b.reached, 0, 0);
	(void)mpsc_push(&c->queue, &b.write.link);
	commit_hurry(c);
	while (sem_wait(&b.reached) != 0)
		KV_ASSERT(errno == EINTR);
	sem_destroy(&b.reached);
}

bool commit_queue_barrier(struct commit *c, struct commit_write *barrier)
{
	KV_ASSERT(barrier->count == 0 && barrier->owner);
	if (mpsc_is_empty(&c->queue) && !atomic_load(&c->taken))
		return false;
	(void)mpsc_push(&c->queue, &barrier->link);
	commit_hurry(c);
	return true;
}

bool commit_is_held_back(const struct commit *c)
{
	struct store_stats store;
	store_stats(c->store, &store);
	return store.write_stopped || store.write_slowed;
}

const struct commit_stats *commit_stats(const struct commit *c) { return &c->stats; }

const struct hist *commit_sync_us(const struct commit *c) { return &c->sync_us; }
