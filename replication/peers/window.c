/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/peers/window.h"

#include "replication/core/room.h"

enum {
	GAIN = 2,
	FADE_DIVISOR =
		4,      /* a slower round takes this fraction off the peak, so a flow may pause for a round trip */
	IDLE_TRIPS = 8, /* without a complete item, until the peak is forgotten */
};

static bool is_current(const struct node_core *core, const struct window *w)
{
	return core->now.mono_us < w->began_us + IDLE_TRIPS * w->trip_us;
}

static uint64_t next_peak(uint64_t peak, uint64_t done, usec_t trip_us, usec_t took_us)
{
	KV_ASSERT(trip_us <= took_us);
	return MAX(done * trip_us / took_us, peak - peak / FADE_DIVISOR);
}

void window_note(const struct node_core *core, struct window *w, usec_t trip_us, uint64_t size)
{
	/* A flow may serve near and distant nodes at once. The near items say nothing about the link. */
	if (trip_us == 0)
		return;

	if (!is_current(core, w))
		*w = (struct window){.began_us = core->now.mono_us};
	w->trip_us = trip_us;

	usec_t took_us = core->now.mono_us - w->began_us;
	if (took_us >= trip_us) {
		w->peak.count = next_peak(w->peak.count, w->done.count, trip_us, took_us);
		w->peak.size = next_peak(w->peak.size, w->done.size, trip_us, took_us);
		w->done = (struct window_amount){0};
		w->began_us = core->now.mono_us;
	}

	w->done.count++;
	w->done.size += size;
}

static uint64_t limit_of(const struct node_core *core, const struct window *w, uint64_t per_trip, uint64_t nearby,
			 uint64_t most)
{
	if (!is_current(core, w) || core_yields(core))
		return nearby;

	/* Upkeep takes only memory that a client's request would get at once. */
	if (!core_has_room(core, USE_CLIENT, WINDOW_SIZE_MAX))
		return nearby;

	return MAX(nearby, MIN(GAIN * per_trip, most));
}

uint64_t window_count(const struct node_core *core, const struct window *w, uint64_t nearby)
{
	return limit_of(core, w, MAX(w->peak.count, w->done.count), nearby, WINDOW_SIZE_MAX / WINDOW_ITEM_SIZE);
}

uint64_t window_size(const struct node_core *core, const struct window *w, uint64_t nearby)
{
	return limit_of(core, w, MAX(w->peak.size, w->done.size), nearby, WINDOW_SIZE_MAX);
}
