/* SPDX-License-Identifier: Apache-2.0 */
#include "base/striped.h"

static _Atomic int64_t *own_stripe(struct striped *c)
{
	static _Atomic unsigned threads;
	static _Thread_local unsigned thread;
	if (thread == 0)
		thread = atomic_fetch_add_explicit(&threads, 1, memory_order_relaxed) + 1;
	return &c->stripes[thread % STRIPES].value;
}

void striped_count(struct striped *c, uint64_t count)
{
	atomic_fetch_add_explicit(own_stripe(c), (int64_t)count, memory_order_relaxed);
}

void striped_add(struct striped *c, int64_t delta)
{
	_Atomic int64_t *stripe = own_stripe(c);
	int64_t held = atomic_load_explicit(stripe, memory_order_relaxed), kept;
	do
		kept = held + delta > STRIPE_FOLD || held + delta < -STRIPE_FOLD ? 0 : held + delta;
	while (!atomic_compare_exchange_weak_explicit(stripe, &held, kept, memory_order_relaxed,
						      memory_order_relaxed));
	int64_t folded = held + delta - kept;
	if (folded == 0)
		return;
	int64_t total = atomic_fetch_add_explicit(&c->total.value, folded, memory_order_relaxed) + folded;
	KV_ASSERT(total >= -4 * (int64_t)STRIPED_ERROR_MAX); /* other threads may be folding too */
}

uint64_t striped_sum(const struct striped *c)
{
	int64_t sum = atomic_load_explicit(&c->total.value, memory_order_relaxed);
	for (size_t i = 0; i < STRIPES; i++)
		sum += atomic_load_explicit(&c->stripes[i].value, memory_order_relaxed);
	return sum > 0 ? (uint64_t)sum : 0;
}
