/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A callback at a point in monotonic time. All timers of a core share one binary heap, whose first entry tells the host when to
 * send the next event. Timers that are due at the same time fire in the order in which they were set.
 *
 * The caller embeds a zeroed struct core_timer, and cancels it before freeing it. The callback runs at the end of a step, never within
 * timer_set. It may free the timer or set it again; a timer that is already due then fires in the same step.
 */
#ifndef KV_REPLICATION_CORE_TIMER_H
#define KV_REPLICATION_CORE_TIMER_H

#include "replication/core/core.h"

struct core_timer;

typedef void timer_fn(struct node_core *core, struct core_timer *timer);

/** All private. */
struct core_timer {
	struct iheap_item item;
	timer_fn *fire;
};

/** Replaces whatever TIMER was set to. */
static inline void timer_set(struct node_core *core, struct core_timer *timer, usec_t at_us, timer_fn *fire)
{
	timer->fire = fire;
	iheap_set(&core->timers, &timer->item, at_us);
}

/** The callback will not run. Accepts a timer that is not set. */
static inline void timer_cancel(struct node_core *core, struct core_timer *timer)
{
	if (iheap_contains(&timer->item))
		iheap_remove(&core->timers, &timer->item);
}

/** When TIMER, which is set, fires. */
static inline usec_t timer_due_us(const struct core_timer *timer) { return timer->item.key; }

/** When the first timer fires, or USEC_NEVER. */
static inline usec_t timers_next_us(const struct node_core *core)
{
	const struct iheap_item *first = iheap_first(&core->timers);
	return first ? first->key : USEC_NEVER;
}

/** Fires all timers that are due. */
static inline void timers_run(struct node_core *core)
{
	while (timers_next_us(core) <= core->now.mono_us) {
		struct core_timer *timer = container_of(iheap_first(&core->timers), struct core_timer, item);
		iheap_remove(&core->timers, &timer->item);
		timer->fire(core, timer);
	}
}

#endif
