/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/objstore/backoff.h"

#include <poll.h>

#include "base/clock.h"
#include "base/rng.h"
#include "cli/objstore/limits.h"
#include "cli/text/interrupt.h"

enum { WAKE_MS = 100, DOUBLINGS_MAX = 16 };

bool backoff_sleep(uint64_t ms)
{
	usec_t until_us = clock_mono_us() + ms * USEC_PER_MSEC;
	for (usec_t now_us; !interrupt_pending() && (now_us = clock_mono_us()) < until_us;)
		poll(NULL, 0, (int)MIN((until_us - now_us) / USEC_PER_MSEC + 1, (uint64_t)WAKE_MS));
	return !interrupt_pending();
}

uint64_t backoff_ms(unsigned failures)
{
	KV_ASSERT(failures > 0);
	uint64_t ms = (uint64_t)BACKOFF_MS_FIRST << MIN(failures - 1, (unsigned)DOUBLINGS_MAX);
	ms = MIN(ms, (uint64_t)BACKOFF_MS_MAX);
	return ms / 2 + rng_entropy() % (ms / 2 + 1);
}
