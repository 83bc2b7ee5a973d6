/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_request.h"

#include "proto/request_facts.h"
#include "proto/retry.h"
#include "replication/core/room.h"
#include "replication/peers/isolation.h"
#include "server/redis/engine/resp_local.h"
#include "server/redis/engine/resp_pipeline.h"

static void unshare_latches(struct resp_request *r)
{
	if (!r->latches)
		return;

	while (r->latch_count > 0)
		resp_claims_unshare(r->engine->claims, r->latches[--r->latch_count]);
	free(TAKE_PTR(r->latches));
}

/** False if the attempt M has to wait, because a derived write of one of its keys is just being held. */
static bool share_latches(struct resp_request *r, const struct msg *m)
{
	KV_ASSERT(r->available && !r->latches);
	uint32_t count = request_key_count(m);
	if (count == 0 || !request_writes(m) || request_level(m) != LEVEL_STRONG)
		return true;

	/* A held write that merges loses nothing by being overtaken. */
	if (core_merges(r->engine->core, request_key_at(m, 0).bucket))
		return true;

	r->latches = xmalloc(count * sizeof *r->latches);
	for (uint32_t i = 0; i < count; i++) {
		const struct request_key key = request_key_at(m, i);
		uint32_t latch = resp_key_hash(key.bucket, key.key) % RESP_LATCHES;
		if (!resp_claims_share(r->engine->claims, latch)) {
			unshare_latches(r);
			return false;
		}
		r->latches[r->latch_count++] = latch;
	}
	return true;
}

static void request_free(struct resp_request *r)
{
	KV_ASSERT(r->state != REQUEST_QUEUED && !ilink_is_linked(&r->link));
	resp_timer_set(r->engine, &r->timer, USEC_NEVER);
	unshare_latches(r);
	lanes_leave(&r->engine->lanes, &r->lane, r->in_doubt);
	ilist_remove(&r->engine_link);
	free(r);
}

void resp_request_free_all(struct resp_engine *e)
{
	for (struct ilink *link; (link = ilist_first(&e->requests));)
		request_free(container_of(link, struct resp_request, engine_link));
}

static void end(struct resp_request *r, const struct msg *reply)
{
	if (ilink_is_linked(&r->link))
		ilist_remove(&r->link);
	if (r->events)
		r->events->done(r, reply);
	request_free(r);
}

/** True if R may have removed an item that only its reply can deliver. */
static bool owes_reply(const struct resp_request *r) { return r->in_doubt && r->insists; }

/** True if R takes its memory without asking: it may hold locks, or an item that is kept for seconds only. */
static bool cannot_wait(const struct resp_request *r)
{
	return owes_reply(r) || (r->in_doubt && r->opcode == OP_TXN);
}

static usec_t deadline_of(const struct resp_request *r)
{
	return r->deadline_us + (owes_reply(r) ? RESP_DOUBT_US - RESP_DEADLINE_US : 0);
}

/** Gives M the request ID and the time that all attempts of a write share. */
static void name_write(struct resp_request *r, struct msg *m)
{
	struct resp_engine *e = r->engine;
	struct msg_request *body = &m->request;
	KV_ASSERT(r->floor);
	/* Only tries of one kind recognize each other, whatever has become of the bucket's policy. */
	if (r->in_doubt && (r->level == LEVEL_STRONG) != (body->level == LEVEL_STRONG)) {
		body->level = r->level;
		body->acks = ACKS_DEFAULT;
	}
	if (!lane_is_held(&r->lane))
		r->lane = lanes_enter(&e->lanes, hash64(body->key), m->opcode == OP_TXN ? e->host->secret(e) : 0);
	body->rid = r->rid;
	if (!r->in_doubt)
		lane_name(&r->lane, r->user, body);
	if (m->opcode == OP_TXN) {
		body->local.wishes |= WISH_PRIVATE;
		body->local.doubt = r->in_doubt ? r->doubt : (struct msg_doubt){0};
	}
	/* The node's clock may have been the reason for a refusal. A transaction keeps its age. */
	if (!r->in_doubt && (m->opcode != OP_TXN || r->t0 == 0))
		r->t0 = *r->floor = write_time(e->host->clock(e), *r->floor);
	r->level = body->level;
	r->rid = body->rid;
	body->t0 = r->t0;
	body->attempt = r->in_doubt ? r->attempts - 1 : 0;
}

/** A put has only a TTL. Below level strong that counts from t0, so every attempt names the same time of expiry. */
static void convert_expiry(struct msg *m)
{
	struct msg_request *body = &m->request;
	uint64_t expires_ms = body->update.expires_ms;
	KV_ASSERT(m->opcode == OP_PUT && body->t0 != 0 && body->ttl_ms == 0);
	body->update = (struct msg_update){0};
	if (expires_ms > hlc_ms(body->t0)) {
		body->ttl_ms = expires_ms - hlc_ms(body->t0);
	} else {
		m->opcode = OP_DEL;
		body->value = slice_of(NULL, 0);
		body->type = VALUE_STRING;
	}
}

static bool needs_certain_replicas(const struct resp_engine *e, const struct msg *m)
{
	if (request_replies(m) == REPLIES_ALL)
		return true;

	bool has_regions = e->core->map && e->core->map->desc.region_count > 0;
	return has_regions && (request_is_local(m) || m->request.acks == ACKS_EACH);
}

/** True if M is a strong write at level `available` whose doubt cannot end, because the node knows that a key has no quorum. */
static bool doubts_through_outage(const struct resp_request *r, const struct msg *m)
{
	struct resp_engine *e = r->engine;
	if (!r->in_doubt || !r->available || r->is_weak || !resp_local_is_possible(e, r->bucket))
		return false;

	for (uint32_t i = 0; i < request_key_count(m); i++) {
		if (!isolation_has_quorum(e->core, core_locate(e->core, request_key_at(m, i).key).partition))
			return true;
	}
	return false;
}

/** Only the start of a command depends on its client. A request in doubt, and the rest of a long command, go on. */
static bool needs_client(const struct resp_request *r) { return r->pipeline && !r->in_doubt && !r->is_sequel; }

static void send_attempt(struct resp_request *r)
{
	struct resp_engine *e = r->engine;
	struct msg m = {.opcode = r->opcode, .id = 1};
	if (!r->events->build(r, &m))
		return;

	if (needs_client(r) && request_writes(&m) &&
	    resp_request_awaits_presence(r, resp_pipeline_presence(r->pipeline, resp_engine_now_us(e))))
		return;

	if (r->available && !share_latches(r, &m)) {
		resp_request_postpone(r, RESP_POLL_US);
		return;
	}

	usec_t now_us = resp_engine_now_us(e);
	bool is_operation = opcode_has(m.opcode, IS_OPERATION);
	uint64_t extra_ms =
		is_operation ? request_extra_ms(&m.request) + r->locked_size / TXN_BYTES_PER_SEC * 1000 : 0;
	if (r->attempts++ == 0)
		r->deadline_us = now_us + RESP_DEADLINE_US + 2 * USEC_PER_MSEC * extra_ms;
	if (is_operation && r->retries != RETRIES_NONE) {
		uint64_t left_ms = (deadline_of(r) - MIN(deadline_of(r), now_us)) / USEC_PER_MSEC;
		uint64_t wanted_ms = (DEADLINE_DEFAULT_AT_MS(node_core_span_us(e->core)) + extra_ms) * r->attempts;
		left_ms = MIN(left_ms, (uint64_t)DEADLINE_MAX_MS);
		m.request.deadline_ms = (uint32_t)MAX(MIN(left_ms, wanted_ms), (uint64_t)1);
	}
	if (is_operation && request_writes(&m))
		name_write(r, &m);
	if (m.opcode == OP_PUT && m.request.update.expires_ms != 0)
		convert_expiry(&m);
	if (opcode_is_client(m.opcode))
		m.request.typed = true;
	r->is_weak = is_operation && request_level(&m) != LEVEL_STRONG && !m.request.local.awaits_held;
	/* The port has applied the bucket's default to the client's reads. Its own are meant for one replica. */
	if (r->is_weak && m.request.replies == REPLIES_DEFAULT && request_takes_replies(&m))
		m.request.replies = REPLIES_ONE;
	r->is_particular = r->is_weak && needs_certain_replicas(e, &m);
	r->bucket = r->available && request_key_count(&m) > 0 ? request_key_at(&m, 0).bucket : 0;

	/* This is the last attempt. The connection's later commands need no quorum, and must not wait for one. */
	if (doubts_through_outage(r, &m))
		r->deadline_us = MIN(r->deadline_us, now_us);

	if (r->available && is_operation && request_level(&m) == LEVEL_STRONG)
		m.request.available = true; /* so it overtakes no held write when an outage ends (held_gate.h) */
	if (is_operation)
		r->room = m.request.local.room = cannot_wait(r) ? ROOM_ANY : resp_portion_size(&r->memory);
	r->state = REQUEST_SENT;
	e->host->send(r, &m);
}

/** A reply that would only lie unread takes nobody's turn. */
static bool awaits_client(struct resp_request *r)
{
	struct resp_pipeline *p = r->pipeline;
	if (r->memory.lacked_size == 0 || r->in_doubt || !p || !p->is_unread || !p->is_unread(p))
		return false;

	return resp_portion_set_aside(&r->memory, &p->held_back);
}

/** The wait uses up none of the request's time. */
static bool awaits_memory(struct resp_request *r)
{
	if (r->parked_us != 0)
		r->deadline_us += resp_engine_now_us(r->engine) - r->parked_us;

	/* A retry first tries the reserve that the core has for it. */
	bool skips_queue = cannot_wait(r) || (r->in_doubt && r->memory.lacked_size == 0);
	bool waits = !skips_queue && (awaits_client(r) || !resp_portion_take(&r->memory));
	r->parked_us = waits ? resp_engine_now_us(r->engine) : 0;
	return waits;
}

static void leave_queue(struct resp_request *r)
{
	KV_ASSERT(r->state == REQUEST_QUEUED);
	r->state = REQUEST_PAUSED;
	resp_timer_set(r->engine, &r->timer, USEC_NEVER);
	if (r->pipeline && --r->pipeline->unadmitted == 0)
		resp_pipeline_wake(r->pipeline);
}

static void end_deserted(struct resp_request *r)
{
	resp_portion_return(&r->memory);
	end(r, &(struct msg){.result = {.status = KV_REFUSED, .message = slice_str(PRESENCE_GONE_TEXT)}});
}

/** The clients that time out would otherwise fill the queue, and hold their memory. */
static void watch_client(struct resp_request *r)
{
	if (needs_client(r) && r->pipeline->presence)
		resp_timer_set(r->engine, &r->timer, resp_engine_now_us(r->engine) + PRESENCE_CHECK_US);
}

static void check_queued(struct resp_request *r)
{
	if (!needs_client(r) || !resp_pipeline_is_deserted(r->pipeline)) {
		watch_client(r);
		return;
	}

	r->engine->host->withdraw(r);
	leave_queue(r);
	end_deserted(r);
}

static void on_due(struct resp_timer *timer)
{
	struct resp_request *r = container_of(timer, struct resp_request, timer);
	if (r->state == REQUEST_QUEUED) {
		check_queued(r);
		return;
	}

	KV_ASSERT(r->state == REQUEST_PAUSED);
	bool has_waited = r->parked_us != 0 && r->memory.lacked_size > 0;
	if (r->is_deserted || (has_waited && needs_client(r) && resp_pipeline_is_deserted(r->pipeline))) {
		end_deserted(r);
		return;
	}

	if (awaits_memory(r))
		return;

	if (r->retries == RETRIES_NONE || !opcode_has(r->opcode, IS_OPERATION) || r->engine->host->admit(r)) {
		send_attempt(r);
		return;
	}

	r->state = REQUEST_QUEUED;
	if (r->pipeline)
		r->pipeline->unadmitted++;
	watch_client(r);
}

void resp_request_admitted(struct resp_request *r)
{
	leave_queue(r);
	send_attempt(r);
}

struct resp_request *resp_request_start(struct resp_engine *e, uint16_t opcode,
					const struct resp_request_events *events, void *owner)
{
	struct resp_request *r = xcalloc(1, sizeof *r + e->host->request_size);
	r->owner = owner;
	r->engine = e;
	r->opcode = opcode;
	r->events = events;
	r->timer.run = on_due;
	r->memory.timer = &r->timer;
	r->room = ROOM_ANY;
	ilist_push_back(&e->requests, &r->engine_link);
	resp_timer_set(e, &r->timer, 0);
	return r;
}

void resp_request_postpone(struct resp_request *r, usec_t delay_us)
{
	KV_ASSERT(r->state == REQUEST_PAUSED);
	resp_timer_set(r->engine, &r->timer, resp_engine_now_us(r->engine) + delay_us);
}

bool resp_request_awaits_presence(struct resp_request *r, enum presence presence)
{
	if (presence == PRESENCE_SEEN || r->in_doubt)
		return false;

	r->is_deserted = presence == PRESENCE_GONE;
	resp_request_postpone(r, r->is_deserted ? 0 : PRESENCE_PAUSE_US);
	return true;
}

void resp_request_cancel(struct resp_request *r)
{
	if (!r)
		return;
	KV_ASSERT(r->events);
	r->events = NULL;
	resp_portion_return(&r->memory);
	if (ilink_is_linked(&r->link))
		ilist_remove(&r->link);
	if (r->state == REQUEST_QUEUED) {
		r->engine->host->withdraw(r);
		leave_queue(r);
	}
	if (r->state != REQUEST_SENT)
		request_free(r);
}

void resp_request_cancel_all(struct ilist *requests)
{
	for (struct ilink *link; (link = ilist_pop_front(requests));)
		resp_request_cancel(container_of(link, struct resp_request, link));
}

void resp_request_continue_all(const struct ilist *requests)
{
	for (struct ilink *link = ilist_first(requests); link; link = ilist_next(requests, link))
		container_of(link, struct resp_request, link)->is_sequel = true;
}

/* ---- After an attempt ---- */

enum { PARTICULAR_ATTEMPTS = 3 }; /* of a request that needs certain replicas, as in the library */

/** A doubt about a write lasts until some attempt learns its outcome. */
static void note_doubt(struct resp_request *r, const struct msg_result *result)
{
	bool is_write = r->rid.client != 0;

	if (!is_write || retry_is_decided(result))
		r->in_doubt = false;
	else if (result->in_doubt)
		r->in_doubt = true;

	if (!request_id_is_none(result->local.doubt.record))
		r->doubt = result->local.doubt;
}

static void note_time(struct resp_request *r, const struct msg_result *result)
{
	if (result->status != KV_CLOCK) {
		if (r->floor)
			*r->floor = MAX(*r->floor, result->version.hlc);
		return;
	}

	/* A floor that came from a wrong clock would have every later write refused. */
	if (r->floor)
		*r->floor = 0;

	/* An attempt in doubt can be found only by the time that it had. */
	if (!r->in_doubt)
		r->t0 = 0;
}

/** True if the owner of R has something better to do about the failure STATUS than to wait for another attempt. */
static bool owner_takes_over(const struct resp_request *r, enum kv_status status)
{
	struct resp_engine *e = r->engine;

	/* Only a retry can end a doubt. But a held write must not be sent twice. */
	if (r->in_doubt)
		return r->retries == RETRIES_LOCAL;

	/* The owner splits its batch, or has waited out a deadline before. */
	if (r->retries == RETRIES_IN_DOUBT)
		return true;

	/* A local view waits neither for a replica that is out of reach, nor for a rival. */
	if (r->retries == RETRIES_LOCAL && (status == KV_UNAVAILABLE || status == KV_CONFLICT))
		return true;

	/* The remaining reasons are about a quorum, which a weak request does not need. */
	if (r->is_weak)
		return false;

	/* At level `available` the operation goes on without one. */
	if (r->available && resp_local_is_possible(e, r->bucket)) {
		if (status == KV_UNAVAILABLE || resp_local_is_alone(e))
			return true;
	}

	/* The client of a stranded node is better served by another node. */
	return e->host->is_stranded && e->host->is_stranded(e);
}

/** True if another attempt is safe, and may end otherwise than with RESULT. */
static bool failure_may_pass(const struct resp_request *r, const struct msg_result *result)
{
	/* That was the deadline of one attempt, and the next has a longer one. */
	if (result->status == KV_DEADLINE)
		return true;

	/* A quorum returns within seconds, but a node or a region that is down may stay so. */
	if (r->is_particular && r->attempts >= PARTICULAR_ATTEMPTS && result->status == KV_UNAVAILABLE)
		return false;

	/* The item is worth waiting until the disk has space again. */
	if (result->status == KV_NO_SPACE && owes_reply(r))
		return true;

	enum retry_safety safety = r->rid.client == 0 ? RETRY_READ : retry_safety_of_write(r->level);
	return retry_answer(safety, result->status, result->in_doubt);
}

/** Takes note of RESULT. True if another attempt follows. */
static bool retry(struct resp_request *r, const struct msg_result *result)
{
	struct resp_engine *e = r->engine;
	KV_ASSERT(r->attempts > 0);
	KV_ASSERT(r->retries != RETRIES_NONE);

	/* Its lane has to learn of a doubt even if it is cancelled. The owner's floor may be gone then. */
	note_doubt(r, result);
	if (!r->events)
		return false;
	note_time(r, result);

	if (retry_is_decided(result))
		return false;

	/* That was no attempt. But if it had the memory here, another node has lacked it. */
	if (result_lacked_size(result) > r->room && !r->is_divisible) {
		r->attempts--;
		r->memory.lacked_size = result_lacked_size(result);
		if (r->pipeline)
			resp_pipeline_expect(r->pipeline, r->memory.lacked_size);
		if (r->events->rest && !r->in_doubt)
			r->events->rest(r);
		resp_timer_set(e, &r->timer, 0);
		return true;
	}

	if (owner_takes_over(r, result->status))
		return false;

	if (!failure_may_pass(r, result))
		return false;

	usec_t due_us = resp_engine_now_us(e) + retry_pause_us(&e->rng, r->attempts, result->retry_after_ms);
	if (due_us >= deadline_of(r))
		return false;

	/* A node that shuts down stays only to deliver what it has popped. */
	if (e->host->is_stopping(e) && !owes_reply(r))
		return false;

	resp_timer_set(e, &r->timer, due_us);
	return true;
}

void resp_request_answered(struct resp_request *r, const struct msg *reply)
{
	KV_ASSERT(r->state == REQUEST_SENT);
	r->state = REQUEST_PAUSED;

	for (uint32_t i = 0; i < r->latch_count && reply->result.status == KV_OK; i++)
		resp_claims_note_commit(r->engine->claims, r->latches[i], resp_engine_now_us(r->engine));
	unshare_latches(r);
	resp_portion_return(&r->memory);

	if (r->retries != RETRIES_NONE && retry(r, &reply->result))
		return;
	end(r, reply);
}
