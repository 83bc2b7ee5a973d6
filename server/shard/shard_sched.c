/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/shard_sched.h"

#include <sched.h>

enum {
	CROWD_PER_SECOND = 5000,    /* messages */
	CROWD_PER_100_ROUNDS = 125, /* one client that waits for each answer never has more than one a round */
};

static bool is_crowded(const struct shard_sched *s, usec_t now_us)
{
	return s->messages * USEC_PER_SEC > CROWD_PER_SECOND * (now_us - s->since_us) &&
	       s->messages * 100 > CROWD_PER_100_ROUNDS * s->rounds;
}

static bool change_class(int from, int to)
{
	return sched_getscheduler(0) == from && sched_setscheduler(0, to, &(struct sched_param){0}) == 0;
}

void shard_sched_choose(struct shard_sched *s, usec_t now_us)
{
	KV_ASSERT(now_us >= s->since_us);
	bool batched = is_crowded(s, now_us);
	if (batched && !s->batched)
		batched = change_class(SCHED_OTHER, SCHED_BATCH);
	else if (!batched && s->batched)
		change_class(SCHED_BATCH, SCHED_OTHER);
	*s = (struct shard_sched){.since_us = now_us, .batched = batched};
}
