/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A striped counter, for what many threads count on every request. With one atomic, its cache line would move between their
 * processors each time. Here a thread adds to a stripe of its own, and folds that into the total when it passes STRIPE_FOLD.
 *
 * The total alone is cheap to read, and off by at most STRIPED_ERROR_MAX. The sum with the stripes is exact, except that it may
 * miss, or count twice, what is being added or folded meanwhile. A counter that only grows is never folded, so its sum never falls.
 *
 * Zero-initialised is 0. Any thread; nothing fails.
 */
#ifndef KV_BASE_STRIPED_H
#define KV_BASE_STRIPED_H

#include <stdatomic.h>

#include "base/base.h"

enum {
	STRIPES = 32, /* further threads share them */
	STRIPE_SIZE = 64,
	STRIPE_FOLD = 32 << 10,
	STRIPED_ERROR_MAX = STRIPES * STRIPE_FOLD,
};

struct striped {
	struct {
		uint8_t gap[STRIPE_SIZE - sizeof(int64_t)];
		_Atomic int64_t value;
	} stripes[STRIPES], total; /* private */
};

/** For a counter that only grows. */
void striped_count(struct striped *c, uint64_t count);

/** For a gauge. One thread may subtract what another has added; more than that is asserted. */
void striped_add(struct striped *c, int64_t delta);

uint64_t striped_sum(const struct striped *c);

/** The sum of a gauge is no higher. Reads no stripe. */
static inline uint64_t striped_bound(const struct striped *c)
{
	int64_t total = atomic_load_explicit(&c->total.value, memory_order_relaxed);
	return (uint64_t)MAX(total, (int64_t)0) + STRIPED_ERROR_MAX;
}

#endif
