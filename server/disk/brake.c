/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/brake.h"

#include <stdatomic.h>

#include "base/clock.h"
#include "base/klog.h"

#define LOOK_MIN_US  (20 * USEC_PER_MSEC)
#define INODE_ADVICE "the disk has almost no free inodes; remove other files from it, or grow it"

enum {
	WRITTEN_PER_US_MAX = 1000, /* bytes, by compactions */
	HARMLESS_PARTS = 16,       /* shared files below this part of the default reserve are not worth a pause */
};

/** The free space below which compactions pause, or 0. It leaves room for the step that is running then. */
static uint64_t pause_size(const struct brake *b, const struct disk_room *room)
{
	uint64_t shared_size = atomic_load(&b->backups.shared_size);
	if (shared_size <= room->default_reserve / HARMLESS_PARTS)
		return 0;
	return MIN(room->reserve, room->size) + MIN(shared_size, room->default_reserve / 2);
}

static bool must_pause(const struct brake *b, const struct disk_room *room)
{
	return room->free < pause_size(b, room) || disk_room_lacks_inodes(room);
}

static void log_state(const struct brake *b, const struct disk_room *room)
{
	if (b->paused)
		log_warn("compaction.paused", L_U64("free_bytes", room->free),
			 L_U64("shared_bytes", atomic_load(&b->backups.shared_size)),
			 L_STR("action", disk_room_lacks_inodes(room) ? INODE_ADVICE : RECLAIM_BACKUP_ADVICE));
	else
		log_info("compaction.resumed", L_U64("free_bytes", room->free));
}

void brake_init(struct brake *b, const char *data_dir, uint64_t configured_reserve)
{
	struct disk_room room;
	backup_space_init(&b->backups, data_dir);
	b->paused = disk_room_measure(data_dir, configured_reserve, &room) && must_pause(b, &room);
	if (b->paused)
		log_state(b, &room);
}

void brake_release(struct brake *b) { backup_space_release(&b->backups); }

usec_t brake_look(struct brake *b, struct store *store, const struct commit *commit, struct reclaim *reclaim)
{
	struct disk_room room;
	if (!commit_measure_room(commit, &room))
		return RECLAIM_LOOK_US;

	uint64_t limit = pause_size(b, &room);
	bool pauses = must_pause(b, &room);
	if (pauses && reclaim_is_outdated(reclaim, atomic_load(&b->backups.shared_size)))
		rocks_space_interrupt(store);
	if (pauses != b->paused) {
		/* RocksDB applies a setting before it stores it. So a pause that has failed must be ended too. */
		bool stored = rocks_space_pause(store, pauses);
		if (stored || pauses) {
			b->paused = pauses;
			log_state(b, &room);
		}
	}

	bool may_lose_space = reclaim_is_compacting(reclaim) || (limit > 0 && !b->paused);
	if (!may_lose_space)
		return RECLAIM_LOOK_US;

	uint64_t margin = room.free - MIN(room.free, MAX(limit, room.reserve));
	return MIN(MAX(margin / WRITTEN_PER_US_MAX, LOOK_MIN_US), RECLAIM_LOOK_US);
}

static void *brake_main(void *data)
{
	struct brake *b = data;
	while (!atomic_load(&b->stopping)) {
		usec_t until_us = clock_mono_us();
		until_us += brake_look(b, b->store, b->commit, b->reclaim);

		const struct timespec until = {(time_t)(until_us / USEC_PER_SEC),
					       (long)(until_us % USEC_PER_SEC) * 1000};
		(void)sem_clockwait(&b->wakes, CLOCK_MONOTONIC,
				    &until); /* whatever ends the wait, a look follows */
	}
	return NULL;
}

void brake_start(struct brake *b, struct store *store, const struct commit *commit, struct reclaim *reclaim)
{
	KV_ASSERT(!b->store);
	b->store = store;
	b->commit = commit;
	b->reclaim = reclaim;
	sem_init(&b->wakes, 0, 0);

	int failed = pthread_create(&b->thread, NULL, brake_main, b);
	KV_ASSERT(failed == 0);
	pthread_setname_np(b->thread, "kvd-brake");
}

void brake_wake(struct brake *b)
{
	KV_ASSERT(b->store);
	sem_post(&b->wakes);
}

void brake_stop(struct brake *b)
{
	if (!b->store)
		return;

	atomic_store(&b->stopping, true);
	brake_wake(b);
	pthread_join(b->thread, NULL);
	sem_destroy(&b->wakes);
	b->store = NULL;
}
