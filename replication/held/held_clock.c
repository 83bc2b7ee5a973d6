/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/held/held_clock.h"

#include "base/mutant.h"
#include "replication/core/setback.h"
#include "replication/peers/detector.h"

#define CONFIRMED_US (60 * USEC_PER_MINUTE) /* after so long, a poor crystal may be off by MAX_DRIFT_MS */

enum {
	JUMP_MIN_MS = MAX_DRIFT_MS / 5, /* smaller ones add up */

	/* In units of the clock. A time that is made to lie just beside another, such as a birth after a delete, keeps its place. */
	BESIDE_MAX = 2,
	ARRIVALS_APART = 4 * BESIDE_MAX,
};

/* ---- The window, for rows without arrivals ---- */

/** What the other nodes or a step back show now. The clock was right until its last step forward, if that explains it. */
static struct held_window window_now(const struct node_core *core)
{
	uint64_t wall_ms = core->now.wall_us / USEC_PER_MSEC, true_ms = hlc_ms(detector_time(core));
	const struct detector *d = core->detector;
	uint64_t ms = MAX(MAX(wall_ms - MIN(wall_ms, true_ms), setback_wait_ms(core)), d->set_back_ms);
	if (ms <= MAX_DRIFT_MS || MUTANT(heldclock))
		return (struct held_window){0};

	hlc_t until = MAX(core_clock(core), hlc_from_ms(wall_ms + d->set_back_ms));
	return (struct held_window){ms, d->jumped_ms + MAX_DRIFT_MS >= ms ? d->jumped_from : 0, until};
}

static void widen(struct held_window *w, struct held_window by)
{
	if (w->ms == 0)
		*w = by;
	else if (by.ms != 0)
		*w = (struct held_window){MAX(w->ms, by.ms), MIN(w->since, by.since), MAX(w->until, by.until)};
}

/* ---- The belief ---- */

static bool peers_know_better(const struct node_core *core) { return detector_time(core) != core_clock(core); }

static usec_t believed_us(const struct node_core *core)
{
	return peers_know_better(core) ? hlc_ms(detector_time(core)) * USEC_PER_MSEC : core->now.wall_us;
}

/** True if the clocks of a majority of the nodes have shown the believed time after SINCE_US. */
static bool majority_agrees(const struct node_core *core, usec_t since_us)
{
	int64_t believed_ms = (int64_t)(believed_us(core) / USEC_PER_MSEC);
	uint32_t nodes = 1, agree = peers_know_better(core) ? 0 : 1;

	for (node_id i = 0; i < core->detector->peers_end; i++) {
		const struct peer *p = &core->detector->peers[i];
		if (!p->known)
			continue;

		/* A slow response fits many clocks, so even the earliest one that it allows has to agree. */
		uint64_t earliest_ms = hlc_ms(p->clock_read) + (core->now.mono_us - p->clock_us) / USEC_PER_MSEC;
		nodes++;
		if (p->clock_us > since_us && llabs((int64_t)earliest_ms - believed_ms) <= MAX_DRIFT_MS)
			agree++;
	}
	return agree > nodes / 2;
}

static void note_for_next_start(const struct node_core *core, const struct held_clock *clock,
				struct clock_periods *p)
{
	p->knew_better = clock->knows_better;

	/* A start would find a setback, even if this life has issued no such time. */
	hlc_t limit = MAX(core->clock.limit, core->limit_next);
	if (limit > hlc_from_wall_us(core->now.wall_us) + hlc_from_ms(CLOCK_SETBACK_MS))
		p->setback_limit = limit;
}

void held_clock_start(const struct node_core *core, struct held_clock *clock)
{
	*clock = (struct held_clock){.belief_us = (int64_t)(core->now.wall_us - core->now.mono_us),
				     .moved_us = core->now.mono_us,
				     .awaits_peers = true};
}

bool held_clock_resume(const struct node_core *core, struct held_lead *lead)
{
	struct clock_periods *p = &lead->periods;

	/* The errors owe nothing to the wall clock, so it does not matter whether that was corrected since. */
	if (p->knew_better)
		clock_periods_settle(p);
	clock_periods_settle_confirmed(p);

	bool was_set_back_since = setback_wait_ms(core) > 0 && core->boot_limit > p->setback_limit;
	if (!was_set_back_since || clock_periods_are_settled(p))
		return false;

	clock_periods_shift(p, (int64_t)setback_wait_ms(core));
	p->setback_limit = core->boot_limit;
	return true;
}

struct held_clock_news held_clock_look(struct node_core *core, struct held_clock *clock)
{
	struct held_clock_news news = {.window = window_now(core)};
	core->detector->set_back_ms = 0;

	int64_t belief_us = (int64_t)(believed_us(core) - core->now.mono_us);
	int64_t back_ms = (clock->belief_us - belief_us) / (int64_t)USEC_PER_MSEC;
	if (llabs(back_ms) >= JUMP_MIN_MS || clock->knows_better != peers_know_better(core)) {
		news.back_ms = back_ms;
		news.concerns_periods = true;
		clock->belief_us = belief_us;
		clock->moved_us = core->now.mono_us;
		clock->arrived = 0;
		clock->knows_better = peers_know_better(core);
	}

	if (clock->awaits_peers && majority_agrees(core, clock->moved_us)) {
		news.settles = news.concerns_periods = true;
		clock->awaits_peers = false;
	}
	return news;
}

bool held_clock_apply(const struct node_core *core, const struct held_clock *clock,
		      const struct held_clock_news *news, struct held_lead *lead)
{
	bool widens = news->window.ms > lead->window.ms + MAX_DRIFT_MS / 2;
	if (widens)
		widen(&lead->window, news->window);

	if (!news->concerns_periods || clock_periods_are_settled(&lead->periods))
		return widens;

	clock_periods_shift(&lead->periods, news->back_ms);
	if (news->settles)
		clock_periods_settle(&lead->periods);
	note_for_next_start(core, clock, &lead->periods);
	return true;
}

/* ---- Arrivals ---- */

/** False unless one of the COUNT WRITES has TIME, or one beside it. */
static bool inherit(const struct held_write *writes, uint32_t count, hlc_t time, struct held_arrival *ret)
{
	for (const struct held_write *w = writes; w != writes + count; w++) {
		for (const struct held_arrival *a = w->arrivals; a != w->arrivals + w->arrival_count; a++) {
			if (MAX(time, a->time) - MIN(time, a->time) > BESIDE_MAX)
				continue;

			*ret = (struct held_arrival){time, a->at + (time - a->time), a->period};
			return true;
		}
	}
	return false;
}

static struct held_arrival arrive(const struct node_core *core, struct held_clock *clock, hlc_t time,
				  struct clock_periods *periods)
{
	hlc_t now = hlc_from_wall_us(core->now.mono_us + (usec_t)clock->belief_us);
	clock->arrived = MAX(now, clock->arrived + ARRIVALS_APART);
	clock->moved_us = core->now.mono_us;
	clock->awaits_peers = true;

	note_for_next_start(core, clock, periods);
	uint32_t period = clock_periods_enter(periods);
	if (majority_agrees(core, core->now.mono_us - MIN(core->now.mono_us, CONFIRMED_US)))
		periods->confirmed = period;
	return (struct held_arrival){time, clock->arrived, period};
}

void held_clock_date(const struct node_core *core, struct held_clock *clock, const struct held_entry *before,
		     struct held_entry *e, struct held_lead *lead)
{
	KV_ASSERT(e->count > 0 && e != before);
	widen(&lead->window, window_now(core));

	/* Nobody knows when the times of such a row arrived. */
	bool lacks_arrivals = before->count > 0 && before->writes[0].arrival_count == 0;
	if (lacks_arrivals || MUTANT(heldclock))
		return;

	for (struct held_write *w = e->writes; w != e->writes + e->count; w++) {
		hlc_t *times[HELD_TIMES_MAX];
		uint32_t count = held_write_times(w, times);
		w->arrival_count = 0;

		for (uint32_t i = 0; i < count; i++) {
			hlc_t time = *times[i];
			if (time == 0 || held_write_arrival(w, time))
				continue;

			struct held_arrival a;
			if (!inherit(before->writes, before->count, time, &a) && !inherit(w, 1, time, &a))
				a = arrive(core, clock, time, &lead->periods);
			w->arrivals[w->arrival_count++] = a;
		}
	}
}
