/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/savings.h"

#include "base/clock.h"

#define UNBOUNDED (UINT64_MAX / 2)

enum {
	CHANGED_PART = 16,    /* of the live records, after which a sample is outdated */
	NEGLIGIBLE_PART = 64, /* of the live records */
	NEGLIGIBLE_SIZE = 8 << 20,
	REST_TIMES = 200, /* the CPU time of a sample, until the next */
};

void savings_init(struct savings *s, struct store *store)
{
	*s = (struct savings){.store = store, .bound_size = rocks_savings_exist(store) ? UNBOUNDED : 0};
}

/** The bound can then serve as the estimate: at worst it shows a little garbage that is none. */
static bool is_negligible(const struct savings *s)
{
	return s->bound_size < MAX(s->live_size / NEGLIGIBLE_PART, (uint64_t)NEGLIGIBLE_SIZE);
}

static void conclude(struct savings *s)
{
	s->most_size = MIN(s->bound_size, s->live_size);
	if (is_negligible(s))
		s->likely_size = s->most_size;
	else
		s->likely_size = MIN((uint64_t)(s->share * (double)s->live_size), s->most_size);
}

static void take_sample(struct savings *s, usec_t now_us)
{
	usec_t began_us = clock_thread_us();
	bool counts_all = s->live_size <= SAVINGS_SAMPLE_SIZE;
	struct rocks_savings found;
	enum kv_status status = counts_all ? rocks_savings_count(s->store, &found)
					   : rocks_savings_sample(s->store, SAVINGS_SAMPLE_SIZE, &found);
	if (status != KV_OK)
		return;

	s->share = (double)found.saved_size / (double)MAX(found.full_size, (uint64_t)1);
	if (counts_all)
		s->bound_size = found.saved_size;
	s->changed_size = 0;
	s->rest_until_us = now_us + REST_TIMES * (clock_thread_us() - began_us);
}

void savings_look(struct savings *s, uint64_t live_size, usec_t now_us)
{
	const struct rocks_savings before = s->written;
	s->written = rocks_savings_written(s->store);
	s->bound_size += s->written.saved_size - before.saved_size;

	s->changed_size += s->written.full_size - before.full_size;
	s->changed_size += MAX(live_size, s->live_size) - MIN(live_size, s->live_size);
	s->live_size = live_size;

	bool is_outdated = s->changed_size > live_size / CHANGED_PART;
	if (is_outdated && now_us >= s->rest_until_us && !is_negligible(s))
		take_sample(s, now_us);
	conclude(s);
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
	s->bound_size = full_size - MIN(full_size, stored_size);
	s->written.saved_size = written.saved_size; /* the bound includes them */
	conclude(s);
}
