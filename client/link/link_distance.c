/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How far away a link's node is: the fastest response on its connection, because load can only make a response slower. A slow
 * first response is confirmed by PINGs before it is believed, unless nodes report that the cluster spans regions.
 */
#include "client/link/link_inside.h"

enum {
	MEASURE_AGAIN_MS = 10000, /* between two PINGs to a distant node that requests pass by */
	STRETCH_MIN_MS = 100,     /* a faster response does not lengthen the default timeout */
};

usec_t link_distance_us(const struct link *link)
{
	const struct link_distance *d = &link->distance;
	if (d->fastest_us == 0)
		return DISTANCE_UNKNOWN;
	bool believed = d->pings >= DISTANCE_SAMPLES || link->set->span_us > 0;
	return believed && d->fastest_us >= FAR_US ? d->fastest_us : 0;
}

static void survey(struct link_set *set)
{
	usec_t longest_us = 0;
	set->span_us = 0;
	for (uint32_t i = 0; i < set->count; i++)
		set->span_us = MAX(set->span_us, set->all[i]->distance.span_us);
	set->spread = set->span_us > 0;
	for (uint32_t i = 0; i < set->count; i++) {
		/* A full wire is no distance. */
		if (set->all[i]->is_bypass)
			continue;

		const struct link_distance *d = &set->all[i]->distance;
		longest_us = MAX(longest_us, d->fastest_us ? d->fastest_us : d->reached_us);
		set->spread |= d->fastest_us != 0 && link_distance_us(set->all[i]) > 0;
	}
	longest_us = MIN(MAX(longest_us >= STRETCH_MIN_MS * USEC_PER_MSEC ? longest_us : 0, set->span_us),
			 ROUND_TRIP_MAX_US);
	set->stretch_ms = (uint32_t)DEADLINE_DEFAULT_AT_MS(longest_us) - DEADLINE_DEFAULT_MS;
}

void link_note_reached(struct link *link)
{
	link->distance.reached_us = clock_mono_us() - link->dialled_us;
	survey(link->set);
}

void link_note_hello(struct link *link, const struct msg_hello *hello, usec_t took_us)
{
	link->distance = (struct link_distance){.fastest_us = MAX(took_us, (usec_t)1),
						.span_us = MIN((usec_t)hello->span_us, ROUND_TRIP_MAX_US)};
	link->snitch = (struct snitch){0};
	survey(link->set);
}

void link_note_response(struct link *link, usec_t took_us)
{
	struct link_distance *d = &link->distance;
	if (d->fastest_us < FAR_US || took_us >= d->fastest_us)
		return;
	d->fastest_us = MAX(took_us, (usec_t)1);
	survey(link->set);
}

void link_note_pong(struct link *link, uint64_t id)
{
	struct link_distance *d = &link->distance;
	if (id != d->ping_id)
		return;
	d->pings = MIN(d->pings + 1, DISTANCE_SAMPLES);
	d->unanswered = false;
	usec_t took_us = MAX(clock_mono_us() - d->pinged_us, (usec_t)1);
	d->ponged_us = d->pinged_us + took_us;
	d->pong_took_us = took_us;
	d->fastest_us = MIN(d->fastest_us, took_us);
	survey(link->set);
	if (snitch_survey_runs(&link->set->survey))
		snitch_add(&link->snitch, took_us, link_distance_us(link));
	if (d->measuring)
		link_measure(link, clock_mono_us());
}

void link_check(struct link *link)
{
	if (!link_is_open(link) || link->pinged_us != 0)
		return;
	link->probe_wanted = true;
	link_mark_dirty(link);
}

void link_reach(struct link *link, usec_t now_us)
{
	link->witness = false;
	link_check(link);
	if (link->state == LINK_IDLE && now_us >= link->probe_at_us) {
		link->probe_wanted = true;
		link_mark_dirty(link);
	}
}

void link_measure(struct link *link, usec_t now_us)
{
	struct link_distance *d = &link->distance;
	if (d->fastest_us == 0 && link->state == LINK_IDLE)
		link_reach(link, now_us);
	d->measuring = d->fastest_us >= FAR_US &&
		       (d->pings < DISTANCE_SAMPLES || now_us > d->pinged_us + MEASURE_AGAIN_MS * USEC_PER_MSEC);
	if (d->measuring)
		link_check(link);
}
