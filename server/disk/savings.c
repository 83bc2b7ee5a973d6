/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/savings.h"

#include "base/clock.h"
#include "storage/rocks_space.h"

#define UNBOUNDED (UINT64_MAX / 2)

enum {
	HIDDEN_PART = 32, /* of the live rows: so much garbage may be hidden until the next count */
	HIDDEN_SIZE_MIN = 1 << 20,
	REST_TIMES = 200, /* the CPU time of a count, until the next */
};

void savings_init(struct savings *s, struct store *store)
{
	*s = (struct savings){.store = store, .bound_size = rocks_savings_exist(store) ? UNBOUNDED : 0};
}

void savings_release(struct savings *s) { leaf_sample_release(&s->sample); }

/** The base, and the rows that were written since. */
static struct rocks_savings without_removals(const struct savings *s)
{
	const struct savings_base *b = &s->base;
	return (struct rocks_savings){.full_size = b->live.full_size + s->written.full_size - b->written.full_size,
				      .saved_size =
					      b->live.saved_size + s->written.saved_size - b->written.saved_size};
}

/** The full size of the records that were replaced or dropped since the base. */
static uint64_t removed_size(const struct savings *s)
{
	uint64_t full_size = without_removals(s).full_size;
	return full_size - MIN(full_size, s->live_size);
}

static void conclude(struct savings *s)
{
	uint64_t saved_size = without_removals(s).saved_size;
	s->most_size = MIN(s->bound_size, s->live_size);
	s->likely_size = MIN(saved_size - MIN(saved_size, removed_size(s)), s->most_size);
}

static bool may_hide_garbage(const struct savings *s)
{
	/* The live records can also be more than expected, if a tree was being built during the sample. */
	uint64_t expected_size = without_removals(s).full_size;
	uint64_t unknown_size = MAX(expected_size, s->live_size) - MIN(expected_size, s->live_size);

	uint64_t hidden_size = MIN(s->base.unsure_size + unknown_size, s->most_size - s->likely_size);
	return hidden_size > MAX((s->live_size - s->likely_size) / HIDDEN_PART, (uint64_t)HIDDEN_SIZE_MIN);
}

static void rest(struct savings *s, usec_t began_us, usec_t now_us)
{
	s->rest_until_us = now_us + REST_TIMES * (clock_thread_us() - began_us);
}

static void count_all(struct savings *s, usec_t now_us)
{
	usec_t began_us = clock_thread_us();
	struct rocks_savings found;
	if (rocks_savings_count(s->store, &found) != KV_OK)
		return;

	uint64_t late_size = rocks_savings_written(s->store).full_size - s->written.full_size;
	s->base = (struct savings_base){.live = found, .written = s->written, .unsure_size = late_size};
	s->bound_size = found.saved_size;
	rest(s, began_us, now_us);
}

static void read_sample(struct savings *s, usec_t now_us)
{
	usec_t began_us = clock_thread_us();
	struct rocks_savings found;
	s->awaits_sample = false;
	if (leaf_sample_read(&s->sample, s->store, &found) != KV_OK)
		return;

	/* What was written since the sample began may count both in its leaves and as a later write. */
	uint64_t late_size = rocks_savings_written(s->store).full_size - s->written_at_sample.full_size;
	s->base = (struct savings_base){.live = found, .written = s->written_at_sample, .unsure_size = late_size};
	rest(s, began_us, now_us);
}

bool savings_look(struct savings *s, uint64_t live_size, usec_t now_us)
{
	const struct rocks_savings before = s->written;
	s->written = rocks_savings_written(s->store);
	s->bound_size += s->written.saved_size - before.saved_size;
	s->live_size = live_size;

	/* Until the first count, all records are assumed to take their full size. */
	if (!s->has_base)
		s->base = (struct savings_base){
			.live.full_size = live_size, .written = s->written, .unsure_size = s->bound_size};
	s->has_base = true;

	if (s->awaits_sample && leaf_sample_is_finished(&s->sample))
		read_sample(s, now_us);
	conclude(s);
	if (s->awaits_sample || now_us < s->rest_until_us || !may_hide_garbage(s))
		return false;

	struct rocks_space space;
	rocks_space_measure(s->store, STORE_DATA, &space);
	uint64_t stored_size = MIN(space.stored_size, live_size);
	if (stored_size <= SAVINGS_COUNTED_SIZE) {
		count_all(s, now_us);
		conclude(s);
		return false;
	}

	leaf_sample_begin(&s->sample, s->store, stored_size);
	s->written_at_sample = s->written;
	s->awaits_sample = true;
	return true;
}

void savings_note_compacted(struct savings *s, uint64_t stored_size)
{
	if (!rocks_savings_exist(s->store))
		return;

	/*
	 * The table holds the records of the last look, and those written since. The trees' count lags a moment behind, which may hide as much
	 * garbage as was inserted in that moment. A margin for that would make each compaction of a filling disk cause another.
	 */
	struct rocks_savings written = rocks_savings_written(s->store);
	uint64_t full_size = s->live_size + (written.full_size - s->written.full_size);
	uint64_t saved_size = full_size - MIN(full_size, stored_size);

	/* The next look adds what those writes save. */
	s->bound_size = saved_size - MIN(saved_size, written.saved_size - s->written.saved_size);
	conclude(s);
}
