/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/hedge.h"

#include "client/engine/engine.h"
#include "client/engine/pick.h"
#include "proto/request_facts.h"

struct hedge {
	struct request request;
	struct request *read; /* NULL: it has ended */
};

usec_t hedge_due_us(const struct request *r, usec_t now_us)
{
	const struct kv_config *config = &r->engine->config;
	if (!request_is_get(r) || r->target != TARGET_KEY || r->hedged || r->tries_max == 1 ||
	    config->hedge_ms == 0)
		return USEC_NEVER;
	/* Connecting takes several round trips. */
	usec_t usual_us = link_is_open(r->at) ? latency_high_us(&r->at->latency) : link_patience_us(r->at);
	/* The usual time may be that of reads which stay in their region. */
	bool needs_several = r->msg.request.level == LEVEL_STRONG || replies_are_several(request_replies(&r->msg));
	if (needs_several && !locality_binds(r))
		usual_us = MAX(usual_us, 2 * r->engine->links.span_us);
	return now_us + MAX(usual_us, config->hedge_ms * USEC_PER_MSEC);
}

static void hedge_done(struct request *copy)
{
	struct hedge *h = container_of(copy, struct hedge, request);
	if (h->read) {
		KV_ASSERT(h->read->hedge == copy);
		h->read->hedge = NULL;
		if (status_class(copy->error.status) == STATUS_DONE)
			request_adopt(h->read, copy);
	}
	reply_unref(copy->reply);
	reply_unref(copy->timed);
	free(h);
}

void hedge_start(struct request *r)
{
	KV_ASSERT(!r->hedged);
	KV_ASSERT(!request_is_write(r));
	struct engine *e = r->engine;
	usec_t left_us = r->deadline_us - MIN(r->deadline_us, clock_mono_us());
	if (!retry_budget_allows(&e->hedge_budget) || left_us < USEC_PER_MSEC)
		return;
	struct hedge *h = xmalloc(sizeof *h);
	struct request *copy = &h->request;
	request_init(copy, r->msg.opcode, TARGET_KEY, RETRY_READ, hedge_done);
	copy->msg = r->msg;
	copy->key_hash = r->key_hash;
	copy->timeout_ms = (uint32_t)(left_us / USEC_PER_MSEC);
	copy->engine = e;
	copy->internal = copy->hedged = copy->mapless = true;
	memcpy(copy->tried, r->tried, sizeof copy->tried);
	request_mark_tried(copy, r->at);
	copy->prefer = pick_hedge(copy);
	if (!copy->prefer) {
		free(h);
		return;
	}
	retry_budget_failed(&e->hedge_budget);
	report_count(&e->links.counters.hedges, 1);
	h->read = r;
	r->hedge = copy;
	r->hedged = true;
	request_start(copy, e);
}

void hedge_cancel(struct request *r)
{
	struct request *copy = TAKE_PTR(r->hedge);
	if (!copy)
		return;
	container_of(copy, struct hedge, request)->read = NULL;
	if (copy->phase != REQUEST_DONE)
		request_fail(copy, KV_CLOSED, "the read has already completed");
}
