/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/intake.h"

#include "base/clock.h"
#include "proto/codec.h"
#include "proto/opcode.h"
#include "replication/op/op_limits.h"
#include "replication/replica/ahead.h"
#include "server/shard/gate.h"

/** A native request that waits. Without its body, for which there was no memory, it only waits to be refused. */
struct waiting {
	struct admission_ticket ticket;
	struct shard *shard;
	uint64_t conn;
	enum msg_level level;
	uint32_t taken; /* from the budget */
	bool glanced;   /* its key's memory was asked for */
	struct frame_header header;
	uint8_t body[];
};

/* The round that the timer causes does the work. */
static void on_timer(void *data) { (void)data; }

void intake_init(struct shard *s, uint32_t operations_max)
{
	admission_init(&s->intake.admission, OPS_MAX);
	intake_set_limit(s, operations_max);
	loop_timer_init(&s->intake.timer, &s->loop, on_timer, s);
}

/*
 * The core refuses at limits.operations, so requests start to wait a little below it: forwarded and internal
 * operations count there too. An operator who sets less than the default asks for refusals.
 */
void intake_set_limit(struct shard *s, uint32_t operations_max)
{
	s->intake.admission.count_max = MAX(operations_max, OPS_MAX) / 8 * 7;
}

void intake_release(struct shard *s)
{
	for (struct admission_ticket *ticket; (ticket = admission_expired(&s->intake.admission, USEC_NEVER));)
		ticket->call(ticket, /* admitted= */ false);
	admission_release(&s->intake.admission);
	loop_timer_release(&s->intake.timer);
}

static void refuse(struct shard *s, struct conn *c, const struct frame_header *header, enum msg_level level,
		   usec_t waited_us)
{
	static const char why[] = "the node is overloaded and did not start the request; slow down";
	const struct msg reply = {.opcode = header->opcode,
				  .reply = true,
				  .id = header->request_id,
				  .result = {.status = KV_OVERLOADED,
					     .message = slice_of(why, sizeof why - 1),
					     .retry_after_ms = OVERLOAD_RETRY_MS}};
	s->intake.refused++;
	opstats_answered(s->opstats, header->opcode, level, KV_OVERLOADED, waited_us);
	conn_send(c, &reply);
	if (c->state != CONN_DEAD)
		conn_request_ended(c);
}

/** Asks for the memory of what TICKET and its followers are about, as is done on arrival for requests that need not wait. */
static void glance_at_waiting(struct shard *s, struct admission_ticket *ticket)
{
	struct msg_glance glances[AHEAD_MANY];
	size_t count = 0;
	KV_ASSERT(ticket->lane != ADMISSION_STREAM);
	for (int i = 0; ticket && i < AHEAD_MANY; i++, ticket = admission_follower(&s->intake.admission, ticket)) {
		struct waiting *w = container_of(ticket, struct waiting, ticket);
		w->glanced = true;
		count += codec_glance(&w->header, slice_of(w->body, w->header.meta_size), &glances[count]);
	}
	ahead_many(s->node.core, glances, count);
}

static void start_waiting(struct shard *s, const struct conn *c, const struct waiting *w)
{
	struct slice meta = slice_of(w->body, w->header.meta_size);
	struct slice value = slice_of(w->body + meta.size, w->header.value_size);
	struct msg msg = {0};
	s->arena.limit = codec_arena_max(meta.size);
	enum kv_status status = codec_decode(&w->header, meta, value, &s->arena, &msg);
	KV_ASSERT(status == KV_OK); /* it was decoded once already */
	const struct node_origin origin = gate_enter(s, c, &msg, msg.opcode, clock_mono_us());
	shard_route_request(s, &origin, &w->header, meta, value, &msg, w->ticket.arrived_us);
	arena_reset(&s->arena);
}

static void on_called(struct admission_ticket *ticket, bool admitted)
{
	struct waiting *w = container_of(ticket, struct waiting, ticket);
	struct shard *s = w->shard;
	struct conn *c = conn_find(&s->conns, w->conn);
	if (admitted && !w->glanced)
		glance_at_waiting(s, ticket);
	if (c && admitted)
		start_waiting(s, c, w);
	else if (c)
		refuse(s, c, &w->header, w->level, clock_mono_us() - w->ticket.arrived_us);
	budget_give(&s->server->budget, w->taken);
	free(w);
}

/** Rounded down by up to an eighth of the wait, so that the refusals of a connection leave in one write. */
static usec_t expiry_us(usec_t now_us, usec_t patience_us)
{
	usec_t grain_us = 1;
	while (grain_us * 16 <= patience_us)
		grain_us *= 2;
	return (now_us + patience_us) / grain_us * grain_us;
}

/** Such a write takes one round trip until DIRECT_WINDOW_MS after its t0, and a full Paxos round from then on. */
static bool has_fast_round(const struct msg *msg)
{
	return (msg->opcode == OP_PUT || msg->opcode == OP_DEL) && request_level(msg) == LEVEL_STRONG;
}

static usec_t stale_after_us(const struct msg *msg, usec_t patience_us)
{
	return has_fast_round(msg) ? MIN(patience_us * 3 / 4, INTAKE_STALE_US) : patience_us * 3 / 4;
}

enum admission_lane intake_lane_of(const struct msg *msg, bool is_alone, hlc_t now)
{
	const struct msg_request *r = &msg->request;
	if (r->chain.id != 0)
		return ADMISSION_CHAINED;

	/* Replicas can tell what became of its earlier try only for seconds. */
	if (r->attempt > 0)
		return ADMISSION_RETRY;

	if (is_alone)
		return ADMISSION_LIGHT;

	bool has_lost_fast_round = has_fast_round(msg) && r->t0 != 0 && now > r->t0 + hlc_from_ms(DIRECT_WINDOW_MS);
	return has_lost_fast_round ? ADMISSION_LATE : ADMISSION_PIPELINED;
}

static void queue(struct shard *s, struct conn *c, const struct frame_header *header, struct slice meta,
		  struct slice value, const struct msg *msg, usec_t now_us)
{
	struct budget *budget = &s->server->budget;
	size_t size = meta.size + value.size;
	bool whole = budget_take_waiting(budget, sizeof(struct waiting) + size);
	if (!whole && !budget_take_client(budget, sizeof(struct waiting))) {
		refuse(s, c, header, request_level(msg), 0);
		return;
	}
	uint32_t deadline_ms = msg->request.deadline_ms ? msg->request.deadline_ms : DEADLINE_DEFAULT_MS;
	usec_t patience_us = MIN(deadline_ms, DEADLINE_MAX_MS) * USEC_PER_MSEC / 3;
	size_t taken = sizeof(struct waiting) + (whole ? size : 0);
	hlc_t now = node_core_clock(s->node.core, clock_wall_us());
	struct waiting *w = xmalloc(taken);
	*w = (struct waiting){.ticket = {.class = gate_class(msg->opcode),
					 .lane = intake_lane_of(msg, c->inflight == 1, now),
					 .size = (uint32_t)size,
					 .arrived_us = now_us,
					 .stale_us = now_us + stale_after_us(msg, patience_us),
					 .call = on_called},
			      .shard = s,
			      .conn = c->handle,
			      .level = request_level(msg),
			      .taken = (uint32_t)taken,
			      .header = *header};
	admission_expire_at(&s->intake.admission, &w->ticket, expiry_us(now_us, patience_us));
	if (!whole)
		return;
	memcpy(w->body, meta.data, meta.size);
	if (value.size > 0)
		memcpy(w->body + meta.size, value.data, value.size);
	admission_wait(&s->intake.admission, &w->ticket);
}

/* A parked poll is no load: it takes no place in the window or in admission, and does not delay a shutdown. */
void intake_request(struct shard *s, struct conn *c, const struct frame_header *header, struct slice meta,
		    struct slice value, const struct msg *msg)
{
	if (!opcode_has(msg->opcode, IS_POLL)) {
		conn_request_began(c);
	} else if (c->polls < CONN_POLLS_MAX) {
		c->polls++;
	} else {
		conn_send_error(c, msg->opcode, msg->id, KV_OVERLOADED,
				"a connection may have at most %u watches and waits; open another client",
				CONN_POLLS_MAX);
		return;
	}
	usec_t now_us = clock_mono_us();
	if (opcode_has(msg->opcode, IS_OPERATION) &&
	    !admission_is_open(&s->intake.admission, gate_class(msg->opcode))) {
		queue(s, c, header, meta, value, msg, now_us);
		return;
	}
	const struct node_origin origin = gate_enter(s, c, msg, msg->opcode, now_us);
	shard_route_request(s, &origin, header, meta, value, msg, now_us);
}

void intake_run(struct shard *s)
{
	struct admission *a = &s->intake.admission;
	if (admission_due_us(a) == USEC_NEVER)
		return;
	usec_t now_us = clock_mono_us();
	for (struct admission_ticket *ticket; (ticket = admission_expired(a, now_us));)
		ticket->call(ticket, /* admitted= */ false);
	for (struct admission_ticket *ticket; (ticket = admission_next(a, now_us));)
		ticket->call(ticket, /* admitted= */ true);
}

bool intake_traces_slow(struct shard *s, usec_t now_us)
{
	if (admission_has_waiting(&s->intake.admission) && now_us < s->intake.traced_us + INTAKE_TRACE_US)
		return false;
	s->intake.traced_us = now_us;
	return true;
}

void intake_flush(struct shard *s)
{
	admission_round(&s->intake.admission);
	s->conns.clients_wait = admission_has_waiting(&s->intake.admission);
	loop_timer_set(&s->intake.timer, admission_due_us(&s->intake.admission));
}
