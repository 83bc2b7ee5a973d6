/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Whether a shard's thread takes the processor from whoever wakes it (docs/internals/performance.md).
 *
 * With little to do it should: the request is answered at once. When many ask at the same time it should not: it would serve one
 * request, sleep, and be woken for the next. Then it is in the scheduler's class SCHED_BATCH, which has the same share of the processors
 * but waits its turn, and finds several requests each time. Where a processor is idle there is no difference.
 *
 * A thread that was started in another class than the usual one stays there, and so does one that may not change. For the shard's thread.
 */
#ifndef KV_SERVER_SHARD_SCHED_H
#define KV_SERVER_SHARD_SCHED_H

#include "base/types.h"

/** Zeroed at first. */
struct shard_sched {
	uint64_t messages, rounds; /* public: the shard counts what it receives, and the rounds of its loop */
	usec_t since_us;           /* private, and below */
	bool batched;
};

/** Chooses the calling thread's class by what was counted since the last call. Every 100 ms or so. */
void shard_sched_choose(struct shard_sched *s, usec_t now_us);

#endif
