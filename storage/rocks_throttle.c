/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/rocks_throttle.h"

#include <stdatomic.h>
#include <unistd.h>

#include "base/clock.h"
#include "storage/rocks_inside.h"

#define HURRY_US (10 * USEC_PER_SEC) /* after a write has waited for them, compactions do not rest */

void rocks_throttle_init(struct rocks_throttle *t, const struct rocks_config *config,
			 const struct rocks_options *options)
{
	*t = (struct rocks_throttle){.paused = config->paused};
	for (size_t i = 0; i < STORE_TABLE_COUNT; i++) {
		int trigger = rocksdb_options_get_level0_file_num_compaction_trigger(options->tables[i]);
		t->levels[i].trigger = (unsigned)MAX(trigger, 1);
	}
	throttle_policy_init(&t->policy, t->levels[STORE_DATA].trigger * config->write_buffer_size,
			     clock_mono_us());
}

/** Notes that LEVEL has FILES now, and returns its backlog. */
static double note_files(struct rocks_first_level *level, unsigned files, bool excuses)
{
	unsigned compacted = level->files - MIN(level->files, files);
	level->files = files;

	/* Compactions take the oldest files first. */
	level->excused -= MIN(level->excused, compacted);
	if (excuses)
		level->excused = files - MIN(files, level->trigger);

	KV_ASSERT(level->excused <= files);
	return (double)(files - level->excused) / level->trigger;
}

/** From now on, TRIGGER files start a compaction. That alone changes no backlog: the older files have other rows. */
static void note_trigger(struct rocks_first_level *level, unsigned trigger)
{
	KV_ASSERT(trigger > 0);
	unsigned counted = ((level->files - level->excused) * trigger + level->trigger - 1) / level->trigger;
	level->excused = level->files - MIN(level->files, counted);
	level->trigger = trigger;
}

static double measure_backlog(struct store_rocks *r)
{
	struct rocks_throttle *t = &r->throttle;
	note_trigger(&t->levels[STORE_DATA], atomic_load(&r->pace.compacted));

	bool excuses = !t->has_looked || atomic_load(&t->paused);
	t->has_looked = true;

	double highest = 0;
	for (size_t i = 0; i < STORE_TABLE_COUNT; i++) {
		double backlog = note_files(&t->levels[i], rocks_first_files(r->db, r->tables[i]), excuses);
		highest = MAX(highest, backlog);
	}
	return highest;
}

void rocks_throttle_wait(struct store_rocks *r, uint64_t size)
{
	struct rocks_throttle *t = &r->throttle;
	usec_t now_us = clock_mono_us();
	if (throttle_policy_wants_look(&t->policy, now_us))
		throttle_policy_look(&t->policy, measure_backlog(r), now_us);

	usec_t wait_us = throttle_policy_admit(&t->policy, size, now_us);
	if (wait_us == 0)
		return;

	atomic_fetch_add(&t->delayed_us, wait_us);
	atomic_store(&t->last_delay_us, now_us);
	atomic_store(&r->pace.hurried_until_us, now_us + HURRY_US);
	usleep((useconds_t)wait_us);
}
