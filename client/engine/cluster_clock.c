/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/cluster_clock.h"

#include "proto/retry.h"

static hlc_t estimate(const struct cluster_clock *c, usec_t now_us)
{
	return c->seen + hlc_from_wall_us(now_us - c->seen_at_us);
}

void cluster_clock_observe(struct cluster_clock *c, hlc_t reading, usec_t now_us)
{
	if (reading == 0)
		return;
	/* A node may run ahead for a moment, after a restart for example, and its lead must not stay with us. One far
	 * behind has a wrong clock, and values made by it would lie under what others wrote long ago. */
	if (c->seen != 0 && reading + hlc_from_ms(2 * MAX_DRIFT_MS) < estimate(c, now_us))
		return;
	if (c->seen == 0)
		c->eventual = reading;
	c->seen = reading;
	c->seen_at_us = now_us;
}

void cluster_clock_observe_late(struct cluster_clock *c, hlc_t reading, usec_t now_us)
{
	if (c->seen == 0 || reading > estimate(c, now_us))
		cluster_clock_observe(c, reading, now_us);
}

void cluster_clock_observe_aged(struct cluster_clock *c, hlc_t reading, usec_t age_us, usec_t now_us)
{
	if (reading != 0 && c->seen != 0 && reading < estimate(c, now_us))
		reading = MIN(estimate(c, now_us), reading + hlc_from_wall_us(age_us));
	cluster_clock_observe(c, reading, now_us);
}

void cluster_clock_correct(struct cluster_clock *c, hlc_t reading, usec_t now_us)
{
	if (reading == 0 || reading >= estimate(c, now_us))
		return;
	c->seen = reading;
	c->seen_at_us = now_us;
	c->floor = c->written;
	c->eventual = MAX(reading, c->written);
}

void cluster_clock_observe_version(struct cluster_clock *c, hlc_t version_hlc)
{
	c->floor = MAX(c->floor, version_hlc);
}

hlc_t cluster_clock_issue(struct cluster_clock *c, usec_t now_us)
{
	KV_ASSERT(cluster_clock_is_set(c));
	KV_ASSERT(now_us >= c->seen_at_us);
	c->floor = write_time(estimate(c, now_us), c->floor);
	return c->floor;
}
