/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/core/pace.h"

#include "replication/core/core.h"

#define WINDOW_MIN_US (100 * USEC_PER_MSEC)
#define WINDOW_MAX_US (1 * USEC_PER_SEC)
#define ACTIVE_US     (1 * USEC_PER_SEC)  /* a shorter pause is part of the transfer */
#define SLOW_MIN_US   (2 * USEC_PER_MSEC) /* a p99 below it is never too slow */
#define WARY_US       (6 * USEC_PER_SEC)  /* after a slow window, the rate grows in small steps for so long */
#define STEP_US       (2 * USEC_PER_MSEC) /* between ticks while a transfer waits: a burst delays clients too */

enum {
	WINDOW_SAMPLES = 50, /* a window with fewer lasts longer */
	IDLE_SAMPLES = 10,   /* fewer in the longest window: there are no clients to protect, only probes */
	SURE_SAMPLES = 2 * WINDOW_SAMPLES,
	STRAY_SAMPLES = 2, /* the slowest of a window never count: among a few, the p99 is a matter of chance */
	SLOW_FACTOR = 2,
	RESTING_WEIGHT = 8, /* a window moves the baseline by this fraction of the difference */
	ACTIVE_WEIGHT =
		32, /* the same, of the shortest window, during a transfer, which may be the cause of the difference */
	CEILING_MIN = 64 << 10 /* of one shard among many */
};

uint64_t pace_ceiling(const struct node_core *core)
{
	return MAX(core->config.transfer_rate / core->config.shard_count, (uint64_t)CEILING_MIN);
}

uint64_t pace_minimum(const struct node_core *core) { return MIN(pace_ceiling(core), (uint64_t)TRANSFER_RATE_MIN); }

void pace_init(struct node_core *core)
{
	core->pace.rate = pace_minimum(core);
	core->pace.left[PACE_IN] = core->pace.left[PACE_OUT] = 1;
	hist_init(&core->pace.latency_us);
}

static void learn(struct pace *p, usec_t p99_us, usec_t weight)
{
	if (p->baseline_us == 0)
		p->baseline_us = p99_us;
	/* One stall must not make the baseline lenient. */
	usec_t sample_us = MIN(p99_us, p->baseline_us * SLOW_FACTOR);
	p->baseline_us = (p->baseline_us * (weight - 1) + sample_us + weight - 1) / weight;
}

/** The rate after a window of TOOK_US in which USED bytes a second were transferred. */
static uint64_t next_rate(struct node_core *core, usec_t took_us, uint64_t used)
{
	struct pace *p = &core->pace;
	if (p->latency_us.count < IDLE_SAMPLES) {
		p->baseline_us = 0; /* the next clients may be of another kind */
		return pace_ceiling(core);
	}
	uint64_t per_mille = 1000 * (p->latency_us.count - STRAY_SAMPLES) / p->latency_us.count;
	usec_t p99_us = MAX(hist_quantile(&p->latency_us, (uint32_t)MIN(per_mille, (uint64_t)990)), (usec_t)1);
	bool active = core->now.mono_us < p->active_until_us;
	/* A baseline left by a heavier load would let the transfer take all the capacity that has become free. */
	p->baseline_us = MIN(p->baseline_us, p99_us * SLOW_FACTOR);
	/* Latency at the minimum rate is as good as it gets. This follows a load that grows during a transfer. */
	if (!active || p->rate <= pace_minimum(core))
		learn(p, p99_us, active ? MAX(ACTIVE_WEIGHT * WINDOW_MIN_US / took_us, (usec_t)2) : RESTING_WEIGHT);
	if (!active || p->baseline_us == 0)
		return pace_minimum(core);
	bool slow = p99_us > MAX(p->baseline_us * SLOW_FACTOR, SLOW_MIN_US);
	/* A small window that is not far off must be confirmed by the next. */
	p->doubted = slow && !p->doubted && p->latency_us.count < SURE_SAMPLES &&
		     p99_us <= p->baseline_us * SLOW_FACTOR * 2;
	if (p->doubted && !core_yields(core))
		return p->rate;
	/* Both steps consider what was used: a rate far above that has not been tried. */
	if (COVER_IF(slow || core_yields(core), pace_slows)) {
		p->wary_until_us = core->now.mono_us + WARY_US;
		return MIN(p->rate, MAX(used, p->rate / 8)) / 2;
	}
	if (used < p->rate / 2)
		return p->rate;
	/* A light load makes long windows, and must not also make the rate grow slowly. */
	usec_t step_us = core->now.mono_us < p->wary_until_us ? 0 : MIN(took_us, WINDOW_MAX_US);
	return p->rate + MAX(p->rate / 4, p->rate * step_us / WINDOW_MAX_US);
}

static void end_window(struct node_core *core)
{
	struct pace *p = &core->pace;
	usec_t took_us = core->now.mono_us - p->window_us;
	if (took_us < (p->latency_us.count >= WINDOW_SAMPLES ? WINDOW_MIN_US : WINDOW_MAX_US))
		return;
	uint64_t spent = (uint64_t)MAX(MAX(p->spent[PACE_IN], p->spent[PACE_OUT]), (int64_t)0);
	p->rate = next_rate(core, took_us, spent * USEC_PER_SEC / took_us);
	p->spent[PACE_IN] = p->spent[PACE_OUT] = 0;
	p->window_us = core->now.mono_us;
	hist_init(&p->latency_us);
}

usec_t pace_tick_us(const struct node_core *core)
{
	bool waits = !pace_allows(core, PACE_IN) || !pace_allows(core, PACE_OUT);
	return waits ? MIN(core->config.tick_us, STEP_US) : core->config.tick_us;
}

static void fill(struct node_core *core)
{
	struct pace *p = &core->pace;
	usec_t passed_us = MIN(core->now.mono_us - p->filled_us, USEC_PER_SEC);
	p->filled_us = core->now.mono_us;
	int64_t fresh = (int64_t)(passed_us * p->rate / USEC_PER_SEC);
	for (size_t way = 0; way < PACE_WAYS; way++) {
		/* Unused budget is lost, but a transfer that waits for a late tick keeps its rate. */
		usec_t kept_us = MIN(MAX(p->left[way] > 0 ? 0 : passed_us, 2 * STEP_US), 2 * core->config.tick_us);
		int64_t most = BUGGIFY(core, pace_short) ? 1 : (int64_t)(kept_us * p->rate / USEC_PER_SEC);
		p->left[way] = MIN(p->left[way] + fresh, most);
	}
}

void pace_tick(struct node_core *core)
{
	struct pace *p = &core->pace;
	end_window(core);
	p->rate = MIN(MAX(p->rate, pace_minimum(core)), pace_ceiling(core)); /* the setting may have changed */
	KV_ASSERT(p->rate > 0 && p->rate <= TRANSFER_RATE_MAX);
	fill(core);
}

bool pace_allows(const struct node_core *core, enum pace_way way)
{
	KV_ASSERT(way < PACE_WAYS);
	return core->pace.left[way] > 0;
}

void pace_correct(struct node_core *core, enum pace_way way, uint64_t spent, uint64_t actual)
{
	KV_ASSERT(way < PACE_WAYS);
	KV_ASSERT(spent <= UINT32_MAX && actual <= UINT32_MAX);
	int64_t more = (int64_t)actual - (int64_t)spent;
	core->pace.left[way] -= more;
	core->pace.spent[way] += more;
	core->pace.active_until_us = core->now.mono_us + ACTIVE_US;
}

void pace_spend(struct node_core *core, enum pace_way way, uint64_t bytes) { pace_correct(core, way, 0, bytes); }
