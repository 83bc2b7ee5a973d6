/* SPDX-License-Identifier: Apache-2.0 */
#include "storage/throttle_policy.h"

#include <math.h>

#define LOOK_US    (250 * USEC_PER_MSEC)
#define ENGAGED_US USEC_PER_MINUTE      /* below the aim, until the limit is lifted */
#define CREDIT_US  (50 * USEC_PER_MSEC) /* of unused time that a burst may spend */

enum {
	LOOKS_PER_LEVEL = 16,
	AVERAGED_LEVELS = 6, /* the recent rate spans several compactions of level 0 */
	BACKLOG_MAX = 16,    /* every write waits the longest by then */
};

void throttle_policy_init(struct throttle_policy *p, uint64_t level_size, usec_t now_us)
{
	KV_ASSERT(level_size >= LOOKS_PER_LEVEL);
	*p = (struct throttle_policy){.level_size = level_size, .rate = THROTTLE_RATE_MIN, .looked_us = now_us};
}

bool throttle_policy_wants_look(const struct throttle_policy *p, usec_t now_us)
{
	return p->recent_size >= p->level_size / LOOKS_PER_LEVEL || now_us >= p->looked_us + LOOK_US;
}

static void update_rate(struct throttle_policy *p, usec_t now_us)
{
	KV_ASSERT(now_us >= p->looked_us);
	double seen = MAX((double)p->recent_size / (double)(now_us - p->looked_us + 1), THROTTLE_RATE_MIN);

	/* Without a limit it follows quickly, so that the first limit fits the load that has caused the backlog. */
	uint64_t span = now_us < p->engaged_until_us ? AVERAGED_LEVELS * p->level_size : p->level_size / 2;
	double weight = MIN((double)p->recent_size / (double)span, 1.0);

	/* A geometric mean, which a short burst hardly moves. */
	p->rate *= pow(seen / p->rate, weight);
}

/** The limit at BACKLOG, as a multiple of the recent rate. */
static double allowed_share(double backlog)
{
	KV_ASSERT(backlog > 0);
	double share = THROTTLE_AIM * THROTTLE_AIM / (backlog * backlog);
	if (backlog <= THROTTLE_STEEP)
		return share;

	return share / exp2(MIN(backlog, (double)BACKLOG_MAX) - THROTTLE_STEEP);
}

void throttle_policy_look(struct throttle_policy *p, double backlog, usec_t now_us)
{
	update_rate(p, now_us);

	double threshold = now_us < p->engaged_until_us ? THROTTLE_AIM : THROTTLE_FROM;
	if (backlog >= threshold)
		p->engaged_until_us = now_us + ENGAGED_US;

	/* Below 1 no compaction is due, so waiting would gain nothing. */
	bool limits = now_us < p->engaged_until_us && backlog >= 1;
	p->limit = limits ? p->rate * allowed_share(backlog) : 0;
	p->recent_size = 0;
	p->looked_us = now_us;
}

usec_t throttle_policy_admit(struct throttle_policy *p, uint64_t size, usec_t now_us)
{
	p->recent_size += size;
	if (p->limit <= 0)
		return 0;

	usec_t cost_us = (usec_t)MIN((double)size / p->limit, (double)THROTTLE_WAIT_MAX_US);
	p->paid_until_us = MAX(p->paid_until_us, now_us - MIN(now_us, CREDIT_US)) + cost_us;
	return p->paid_until_us - MIN(p->paid_until_us, now_us);
}
