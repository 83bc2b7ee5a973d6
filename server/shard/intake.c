/* SPDX-License-Identifier: Apache-2.0 */
#include "server/shard/intake.h"

#include "base/clock.h"
#include "proto/codec.h"
#include "proto/opcode.h"
#include "replication/core/room.h"
#include "replication/op/op_limits.h"
#include "replication/replica/ahead.h"
#include "server/shard/gate.h"

enum {
	WAITING_SHARE = 4
}; /* in eighths of limits.memory: beyond so much input, small requests wait without their bodies */

/** A native request that waits, or may have to. Without its body, for which there was no memory, it only waits to be refused. */
struct intake_kept {
	struct ilink link;
	struct admission_ticket ticket;
	struct workspace space;
	struct workspace_deadline space_deadline;
	struct shard *shard;
	uint64_t conn;
	enum msg_level level;
	usec_t time_us; /* until its deadline */
	size_t charged;
	bool writes;
	bool is_retry;    /* an earlier try may have been applied */
	bool glanced;     /* its key's memory was asked for */
	bool is_borrowed; /* by the step of the core that starts it (replication/core/step.h) */
	bool is_answered; /* within that step */
	struct frame_header header;
	uint8_t body[];
};

static void kept_free(struct intake_kept *w)
{
	admission_cancel(&w->shard->intake.admission, &w->ticket);
	workspace_release(&w->space);
	budget_settle(&w->shard->server->budget, BUDGET_INPUT, &w->charged, 0);
	ilist_remove(&w->link);
	free(w);
}

/* The round that the timer causes does the work. */
static void on_timer(void *data) { (void)data; }

void intake_init(struct shard *s, uint32_t operations_max)
{
	admission_init(&s->intake.admission, OPS_MAX);
	ilist_init(&s->intake.kept);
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
	for (struct ilink *link; (link = ilist_first(&s->intake.kept));)
		kept_free(container_of(link, struct intake_kept, link));
	admission_release(&s->intake.admission);
	loop_timer_release(&s->intake.timer);
}

static void refuse(const struct intake_kept *w, struct conn *c)
{
	struct shard *s = w->shard;
	const char *why = w->space.waits ? ROOM_LACKING_TEXT
					 : "the node is overloaded and did not start the request; slow down";
	const struct msg reply = {.opcode = w->header.opcode,
				  .reply = true,
				  .id = w->header.request_id,
				  .result = {.status = KV_OVERLOADED,
					     .message = slice_str(why),
					     .retry_after_ms = OVERLOAD_RETRY_MS}};
	s->intake.refused++;
	opstats_answered(s->opstats, w->header.opcode, w->level, KV_OVERLOADED,
			 clock_mono_us() - w->ticket.arrived_us);
	conn_send(c, &reply);
	conn_request_ended(c);
}

/** Asks for the memory of what TICKET and its followers are about, as is done on arrival for requests that need not wait. */
static void glance_at_waiting(struct shard *s, struct admission_ticket *ticket)
{
	struct msg_glance glances[AHEAD_MANY];
	size_t count = 0;
	KV_ASSERT(ticket->lane != ADMISSION_STREAM);
	for (int i = 0; ticket && i < AHEAD_MANY; i++, ticket = admission_follower(&s->intake.admission, ticket)) {
		struct intake_kept *w = container_of(ticket, struct intake_kept, ticket);
		w->glanced = true;
		count += codec_glance(&w->header, slice_of(w->body, w->header.meta_size), &glances[count]);
	}
	ahead_many(s->node.core, glances, count);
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

/* ---- Requests that are kept ---- */

static void expire_after(struct intake_kept *w, usec_t patience_us)
{
	admission_expire_at(&w->shard->intake.admission, &w->ticket, expiry_us(w->ticket.arrived_us, patience_us));
}

/** A read may use more of its time, since it cannot end in doubt. */
static void wait_for_memory(struct intake_kept *w, size_t size)
{
	usec_t patience_us = w->writes ? w->time_us / 3 : w->time_us / 4 * 3;
	w->space_deadline.at_us = w->ticket.arrived_us + patience_us;
	workspace_wait(&w->space, workspace_plenty(size));
	expire_after(w, patience_us);
}

static void on_memory(struct workspace *space)
{
	struct intake_kept *w = container_of(space, struct intake_kept, space);
	w->ticket.lane = ADMISSION_RETRY; /* it has had its place in a queue */
	admission_wait(&w->shard->intake.admission, &w->ticket);
}

bool intake_takes_back(struct intake_kept *w, size_t lacked_size)
{
	/* If it had that memory here, another node has lacked it. */
	bool waits = lacked_size > workspace_room(&w->space) && !w->shard->draining;
	if (waits)
		wait_for_memory(w, lacked_size);
	else if (w->is_borrowed)
		w->is_answered = true;
	else
		kept_free(w);
	return waits;
}

static void start_kept(struct shard *s, const struct conn *c, struct intake_kept *w)
{
	if (workspace_room(&w->space) == 0 && !workspace_fits(&s->server->budget, WORKSPACE_WORK, w->ticket.size)) {
		wait_for_memory(w, w->ticket.size);
		return;
	}

	struct slice meta = slice_of(w->body, w->header.meta_size);
	struct slice value = slice_of(w->body + meta.size, w->header.value_size);
	struct msg msg = {0};
	s->arena.limit = codec_arena_max(meta.size);
	enum kv_status status = codec_decode(&w->header, meta, value, &s->arena, &msg);
	KV_ASSERT(status == KV_OK); /* it was decoded once already */
	msg.request.local.room = workspace_room(&w->space);

	struct node_origin origin = gate_enter(s, c, &msg, w->ticket.class, clock_mono_us());
	origin.kept = w;
	w->is_borrowed = true;
	shard_route_request(s, &origin, &w->header, meta, value, &msg, w->ticket.arrived_us);
	w->is_borrowed = false;

	arena_reset(&s->arena);
	if (w->is_answered)
		kept_free(w);
}

/** A connection that is not read does not see its end. */
static bool closes_for_absence(struct conn *c, usec_t now_us)
{
	bool is_gone = conn_presence(c, now_us) == PRESENCE_GONE;
	if (is_gone)
		conn_close(c);
	return is_gone;
}

/** A retry is in doubt already, and a write of a chain would take its successors with it. */
static bool is_too_late(const struct intake_kept *w, usec_t now_us)
{
	if (w->is_retry || w->ticket.lane == ADMISSION_CHAINED || workspace_room(&w->space) > 0)
		return false;

	usec_t end_us = w->ticket.arrived_us + w->time_us;
	return admission_is_too_late(&w->shard->intake.admission, w->ticket.class, w->ticket.key_count,
				     end_us - MIN(end_us, now_us), now_us);
}

static void on_called(struct admission_ticket *ticket, bool admitted)
{
	struct intake_kept *w = container_of(ticket, struct intake_kept, ticket);
	struct shard *s = w->shard;
	struct conn *c = conn_find(&s->conns, w->conn);

	usec_t now_us = clock_mono_us();
	if (c && admitted && closes_for_absence(c, now_us))
		c = NULL;

	if (admitted && !w->glanced)
		glance_at_waiting(s, ticket);
	if (c && admitted && !is_too_late(w, now_us)) {
		start_kept(s, c, w);
		return;
	}

	if (c)
		refuse(w, c);
	kept_free(w);
}

static usec_t time_of(const struct msg *msg)
{
	uint32_t deadline_ms = msg->request.deadline_ms ? msg->request.deadline_ms
							: DEADLINE_DEFAULT_MS + request_extra_ms(&msg->request);
	return MIN(deadline_ms, DEADLINE_MAX_MS) * USEC_PER_MSEC;
}

static struct intake_kept *keep(struct shard *s, const struct conn *c, const struct frame_header *header,
				struct slice meta, struct slice value, const struct msg *msg, usec_t now_us)
{
	size_t size = meta.size + value.size;

	struct intake_kept *w = xmalloc(sizeof *w + size);
	*w = (struct intake_kept){.ticket = {.class = gate_class_of(msg),
					     .key_count = request_key_count(msg),
					     .size = (uint32_t)size,
					     .arrived_us = now_us,
					     .call = on_called},
				  .space = {.desk = &s->desk, .resume = on_memory, .deadline = &w->space_deadline},
				  .shard = s,
				  .conn = c->handle,
				  .level = request_level(msg),
				  .time_us = time_of(msg),
				  .writes = request_writes(msg),
				  .is_retry = msg->request.attempt > 0,
				  .header = *header};
	ilist_push_back(&s->intake.kept, &w->link);

	if (meta.size > 0)
		memcpy(w->body, meta.data, meta.size);
	if (value.size > 0)
		memcpy(w->body + meta.size, value.data, value.size);
	if (size > MEMORY_TRIFLE_SIZE)
		budget_settle(&s->server->budget, BUDGET_INPUT, &w->charged, size);
	return w;
}

static void queue(struct shard *s, struct conn *c, const struct frame_header *header, struct slice meta,
		  struct slice value, const struct msg *msg, usec_t now_us)
{
	struct budget *budget = &s->server->budget;
	const struct slice none = slice_of(NULL, 0);
	size_t size = meta.size + value.size;

	/* A large one has asked for its memory before it was read. */
	bool is_whole = size <= MEMORY_TRIFLE_SIZE
				? budget_use_is_within(budget, BUDGET_INPUT, size, 2 * WAITING_SHARE)
				: size > WORKSPACE_SMALL_SIZE ||
					  budget_use_is_within(budget, BUDGET_INPUT, size, WAITING_SHARE);

	struct intake_kept *w = keep(s, c, header, is_whole ? meta : none, is_whole ? value : none, msg, now_us);
	budget_settle(budget, BUDGET_INPUT, &w->charged, sizeof *w + w->ticket.size);
	w->ticket.lane = intake_lane_of(msg, c->inflight == 1, node_core_clock(s->node.core, clock_wall_us()));
	w->ticket.stale_us = now_us + stale_after_us(msg, w->time_us / 3);
	expire_after(w, w->time_us / 3);
	if (is_whole)
		admission_wait(&s->intake.admission, &w->ticket);
	s->conns.clients_wait = true;
}

/** True if the operation MSG, of SIZE bytes, may start without waiting. */
static bool may_start(const struct shard *s, const struct msg *msg, size_t size, usec_t now_us)
{
	const struct admission *a = &s->intake.admission;
	enum admission_class class = gate_class_of(msg);
	return admission_is_open(a, class) &&
	       !admission_is_too_late(a, class, request_key_count(msg), time_of(msg), now_us) &&
	       (size <= MEMORY_TRIFLE_SIZE || workspace_fits(&s->server->budget, WORKSPACE_WORK, size));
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
	bool is_operation = opcode_has(msg->opcode, IS_OPERATION);
	if (closes_for_absence(c, now_us))
		return;

	if (is_operation && !may_start(s, msg, meta.size + value.size, now_us)) {
		queue(s, c, header, meta, value, msg, now_us);
		return;
	}

	struct node_origin origin = gate_enter(s, c, msg, gate_class_of(msg), now_us);

	/* A put or a delete never comes back for memory. */
	if (is_operation && msg->opcode != OP_PUT && msg->opcode != OP_DEL)
		origin.kept = keep(s, c, header, meta, value, msg, now_us);
	shard_route_request(s, &origin, header, meta, value, msg, now_us);
}

void intake_run(struct shard *s)
{
	struct admission *a = &s->intake.admission;
	if (admission_due_us(a) == USEC_NEVER)
		return;
	usec_t now_us = clock_mono_us();
	uint64_t delayed_count = 0;
	for (struct admission_ticket *ticket; (ticket = admission_expired(a, now_us)); delayed_count++)
		ticket->call(ticket, /* admitted= */ false);

	for (struct admission_ticket *ticket; (ticket = admission_next(a, now_us));) {
		if (now_us >= ticket->arrived_us + ADMISSION_WARN_US)
			delayed_count++;
		ticket->call(ticket, /* admitted= */ true);
	}

	if (delayed_count > 0) {
		stats_add(&s->server->stats.requests_delayed, delayed_count);
		atomic_store_explicit(&s->server->stats.delayed_us, now_us, memory_order_relaxed);
	}
}

bool intake_is_overloaded(const struct shard *s)
{
	usec_t delayed_us = stats_get(&s->server->stats.delayed_us);
	bool has_delayed = delayed_us != 0 && clock_mono_us() < delayed_us + INTAKE_OVERLOAD_US;
	return has_delayed || admission_has_waiting(&s->intake.admission) ||
	       workspace_waiting_count(&s->server->budget) > 0;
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
