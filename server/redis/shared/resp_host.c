/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/shared/resp_host.h"

#include "base/clock.h"
#include "server/redis/engine/resp_pipeline.h"
#include "server/redis/engine/resp_request.h"
#include "server/redis/shared/resp_share.h"
#include "server/shard/gate.h"

/** resp_request.host */
struct hosted {
	struct node_waiter waiter;
	struct admission_ticket ticket;
	struct audit_line *audit;
};

static struct hosted *hosted_of(struct resp_request *r) { return (struct hosted *)(void *)r->host; }

static struct resp_request *request_of(struct hosted *h)
{
	return (struct resp_request *)(void *)((uint8_t *)h - offsetof(struct resp_request, host));
}

static struct resp_shard *shared_of(struct resp_engine *e) { return container_of(e, struct resp_shard, engine); }

static usec_t now_us(struct resp_engine *e) { return clock_mono_us(); }

static hlc_t cluster_clock(struct resp_engine *e)
{
	return node_core_clock(shared_of(e)->shard->node.core, clock_wall_us());
}

static uint64_t secret(struct resp_engine *e) { return rng_entropy(); }

static bool is_stopping(struct resp_engine *e) { return shared_of(e)->shard->draining; }

static bool is_stranded(struct resp_engine *e) { return shared_of(e)->shard->stranded != NULL; }

static void on_tick_timer(void *engine) { resp_engine_tick(engine); }

static void on_tick_event(evutil_socket_t fd, short what, void *engine) { resp_engine_tick(engine); }

static void wake(struct resp_engine *e, usec_t due_us)
{
	if (due_us == 0)
		event_active(&shared_of(e)->tick_event, 0, 0);
	else
		loop_timer_set(&shared_of(e)->tick_timer, due_us);
}

static void on_admitted(struct admission_ticket *ticket, bool admitted)
{
	KV_ASSERT(admitted); /* it has no expiry */
	resp_request_admitted(request_of(container_of(ticket, struct hosted, ticket)));
}

static bool admit(struct resp_request *r)
{
	struct admission *a = &shared_of(r->engine)->shard->intake.admission;
	enum admission_class class = gate_class(r->opcode, r->key_count);
	if (admission_is_open(a, class))
		return true;
	hosted_of(r)->ticket = (struct admission_ticket){.class = class,
							 .key_count = r->key_count,
							 .arrived_us = clock_mono_us(),
							 .lane = ADMISSION_STREAM,
							 .stale_us = USEC_NEVER,
							 .call = on_admitted};
	admission_wait(a, &hosted_of(r)->ticket);
	shared_of(r->engine)->shard->conns.clients_wait = true;
	return false;
}

static void withdraw(struct resp_request *r)
{
	struct admission *a = &shared_of(r->engine)->shard->intake.admission;

	/* The requests of a pipeline are withdrawn when its client has gone. The others also end for reasons of their own. */
	if (r->pipeline)
		admission_desert(a, &hosted_of(r)->ticket, clock_mono_us());
	else
		admission_cancel(a, &hosted_of(r)->ticket);
}

static void on_answered(struct node_waiter *waiter, const struct msg *reply)
{
	resp_request_answered(request_of(container_of(waiter, struct hosted, waiter)), reply);
}

static void send_request(struct resp_request *r, const struct msg *m)
{
	struct shard *s = shared_of(r->engine)->shard;
	struct hosted *h = hosted_of(r);
	usec_t sent_us = clock_mono_us();
	bool is_admitted = r->retries != RETRIES_NONE && opcode_has(r->opcode, IS_OPERATION);
	enum admission_class class = is_admitted ? gate_class(r->opcode, r->key_count) : GATE_UNADMITTED;
	struct node_origin origin = gate_enter(s, NULL, m, class, sent_us);
	h->waiter.answered = on_answered;
	origin.waiter = &h->waiter;
	origin.client = r->pipeline ? r->pipeline->client : 0;
	origin.audit = TAKE_PTR(h->audit);
	shard_route_built(s, &origin, m, sent_us);
}

static void broadcast(struct resp_engine *e, const struct msg *m) { resp_share_send(shared_of(e)->shard, m); }

void resp_host_audit(struct resp_request *r, struct audit_line *line) { hosted_of(r)->audit = line; }

void resp_host_init(struct resp_shard *shared, struct resp_claims *claims)
{
	static const struct resp_host host = {.now_us = now_us,
					      .clock = cluster_clock,
					      .secret = secret,
					      .is_stopping = is_stopping,
					      .is_stranded = is_stranded,
					      .wake = wake,
					      .admit = admit,
					      .withdraw = withdraw,
					      .send = send_request,
					      .broadcast = broadcast,
					      .request_size = sizeof(struct hosted)};
	struct shard *s = shared->shard;
	struct resp_engine *e = &shared->engine;
	e->host = &host;
	e->core = s->node.core;
	e->desk = &s->desk;
	e->claims = claims;
	resp_engine_init(e, rng_entropy());
	event_assign(&shared->tick_event, s->loop.base, -1, 0, on_tick_event, e);
	loop_timer_init(&shared->tick_timer, &s->loop, on_tick_timer, e);
}

void resp_host_release(struct resp_shard *shared)
{
	resp_engine_release(&shared->engine);
	event_del(&shared->tick_event);
	loop_timer_release(&shared->tick_timer);
}
