/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/engine/resp_errand.h"

#include "base/clock.h"
#include "proto/retry.h"
#include "server/shard/gate.h"

static struct resp_shard *shared_of(const struct resp_errand *e)
{
	return &e->shard->server->resp->shards[e->shard->index];
}

void resp_errand_abandon(struct resp_errand *errand)
{
	admission_cancel(&errand->shard->intake.admission, &errand->ticket);
	loop_timer_release(&errand->timer);
	lanes_leave(&shared_of(errand)->lanes, &errand->attempts.lane, errand->attempts.in_doubt);
}

static void on_answered(struct node_waiter *waiter, const struct msg *reply)
{
	struct resp_errand *e = container_of(waiter, struct resp_errand, waiter);
	const struct msg_result *result = &reply->result;
	resp_attempts_note(&e->attempts, result);
	e->floor = result->status == KV_CLOCK ? 0 : e->floor;
	if (status_class(result->status) != STATUS_DONE && resp_attempts_may_retry(&e->attempts, result)) {
		usec_t due_us = clock_mono_us() +
				retry_pause_us(&shared_of(e)->rng, e->attempts.count, result->retry_after_ms);
		if (due_us < e->attempts.deadline_us && !e->shard->draining) {
			loop_timer_set(&e->timer, due_us);
			return;
		}
	}
	resp_errand_abandon(e);
	e->done(e, result, e->attempts.in_doubt);
}

static void send_now(struct resp_errand *e)
{
	struct shard *s = e->shard;
	usec_t now_us = clock_mono_us();
	resp_attempts_begin(&e->attempts, &e->m.request, node_core_span_us(s->node.core), now_us);
	resp_attempts_stamp(&e->attempts, &e->m, &shared_of(e)->lanes, e->owner,
			    write_time(node_core_clock(s->node.core, clock_wall_us()), e->floor), now_us);
	const struct node_origin origin = {
		.shard = s->index,
		.id = e->m.id,
		.opcode = e->m.opcode,
		.waiter = &e->waiter,
		.pass = admission_enter(&s->intake.admission, gate_class(e->m.opcode), gate_size(&e->m), now_us)};
	shard_route_built(s, &origin, &e->m, now_us);
}

static void on_admitted(struct admission_ticket *ticket, bool admitted)
{
	KV_ASSERT(admitted); /* it has no expiry */
	send_now(container_of(ticket, struct resp_errand, ticket));
}

static void seek_admission(void *data)
{
	struct resp_errand *e = data;
	struct admission *a = &e->shard->intake.admission;
	enum admission_class class = gate_class(e->m.opcode);
	if (admission_is_open(a, class)) {
		send_now(e);
		return;
	}
	e->ticket = (struct admission_ticket){
		.class = class, .lane = ADMISSION_STREAM, .stale_us = USEC_NEVER, .call = on_admitted};
	admission_wait(a, &e->ticket);
}

void resp_errand_start(struct resp_errand *errand, struct shard *shard)
{
	KV_ASSERT(opcode_has(errand->m.opcode, IS_OPERATION) && errand->attempts.count == 0);
	errand->m.id = 1;
	errand->m.request.typed = true;
	errand->shard = shard;
	errand->waiter.answered = on_answered;
	loop_timer_init(&errand->timer, &shard->loop, seek_admission, errand);
	seek_admission(errand);
}
