/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_engine.h"

#include "server/redis/engine/resp_group.h"
#include "server/redis/engine/resp_request.h"
#include "server/redis/engine/resp_wait.h"

void resp_engine_init(struct resp_engine *e, uint64_t seed)
{
	KV_ASSERT(e->host && e->core && e->desk && e->claims);
	rng_init(&e->rng, seed);
	e->keys_max = TXN_KEYS_MAX;
	lanes_init(&e->lanes, e->host->secret(e) | 1);
	ilist_init(&e->soon);
	ilist_init(&e->requests);
	ilist_init(&e->groups);
	e->wake_us = USEC_NEVER;
}

void resp_engine_release(struct resp_engine *e)
{
	resp_wait_free_all(e);
	resp_group_free_all(e);
	resp_request_free_all(e);
	KV_ASSERT(ilist_is_empty(&e->soon) && e->timers.count == 0);
	hmap_release(&e->lines);
	iheap_release(&e->timers);
	lanes_release(&e->lanes);
}

static void ask_for_tick(struct resp_engine *e)
{
	const struct iheap_item *first = iheap_first(&e->timers);
	if (e->running || !first || first->key >= e->wake_us)
		return;
	e->wake_us = first->key;
	e->host->wake(e, MAX(first->key, resp_engine_now_us(e) + RESP_YIELD_US));
}

void resp_timer_set(struct resp_engine *e, struct resp_timer *timer, usec_t due_us)
{
	if (ilink_is_linked(&timer->link))
		ilist_remove(&timer->link);
	if (iheap_contains(&timer->item))
		iheap_remove(&e->timers, &timer->item);
	if (due_us == 0) {
		if (!e->running && ilist_is_empty(&e->soon))
			e->host->wake(e, 0);
		ilist_push_back(&e->soon, &timer->link);
	} else if (due_us != USEC_NEVER) {
		iheap_add(&e->timers, &timer->item, due_us);
		ask_for_tick(e);
	}
}

void resp_timer_yield(struct resp_engine *e, struct resp_timer *timer)
{
	resp_timer_set(e, timer, resp_engine_now_us(e) + RESP_YIELD_US);
}

bool resp_engine_must_yield(struct resp_engine *e)
{
	return e->running && resp_engine_now_us(e) >= e->slice_end_us;
}

static void run_soon(struct resp_engine *e)
{
	for (struct ilink *link; (link = ilist_pop_front(&e->soon));) {
		struct resp_timer *timer = container_of(link, struct resp_timer, link);
		timer->run(timer);
	}
}

void resp_timer_run(struct resp_engine *e, struct resp_timer *timer)
{
	bool is_nested = e->running;
	e->running = true;
	resp_timer_set(e, timer, 0);
	if (is_nested)
		return;
	e->slice_end_us = resp_engine_now_us(e) + RESP_SLICE_US;
	run_soon(e);
	e->running = false;
	ask_for_tick(e);
}

void resp_engine_tick(struct resp_engine *e)
{
	KV_ASSERT(!e->running);
	usec_t now_us = resp_engine_now_us(e);
	e->running = true;
	e->slice_end_us = now_us + RESP_SLICE_US;
	if (e->wake_us <= now_us)
		e->wake_us = USEC_NEVER;
	run_soon(e);
	for (struct iheap_item *first; (first = iheap_first(&e->timers)) && first->key <= now_us;) {
		resp_timer_set(e, container_of(first, struct resp_timer, item), 0);
		run_soon(e);
		if (resp_engine_must_yield(e))
			break;
	}
	e->running = false;
	ask_for_tick(e);
}
