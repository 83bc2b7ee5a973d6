/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_direct.h"

#include "collection/operand.h"
#include "proto/retry.h"
#include "replication/peers/detector.h"
#include "server/redis/engine/resp_claims.h"
#include "server/redis/engine/resp_local.h"
#include "server/redis/engine/resp_pipeline.h"
#include "server/redis/engine/resp_request.h"

enum {
	FEW_REQUESTS = 8,    /* that an operation may have whatever the load */
	REQUEST_SIZE = 1024, /* about what each takes, here and in a core */
};

struct resp_direct_slot {
	uint32_t index;
	uint64_t hash;
	struct msg_result *result;   /* a copy, while an earlier step has none */
	bool peeks;                  /* see must_peek */
	bool has_peeked, was_absent; /* according to that read */
	struct version held;         /* the origin of its delete, if that is held and the read follows it */
};

struct direct {
	struct resp_op *op;
	struct ilist requests;
	struct resp_timer timer;
	uint32_t sent, taken, width;
	size_t kept_size;         /* of the values in the slots, which the budget counts */
	size_t kept_strings_size; /* of those that the reply will contain */
	size_t requests_size;     /* charged for those beyond a few */
	struct resp_room room;
	bool stopped;
	struct buf operand;         /* of a read that this node completes with the pages (server/shard/unfold.h) */
	struct msg_result *failure; /* a copy */
	struct resp_direct_slot slots[]; /* a ring, with the steps from `taken` up to `sent` */
};

static void direct_free(struct direct *d)
{
	resp_request_cancel_all(&d->requests);
	resp_timer_set(d->op->pipeline->engine, &d->timer, USEC_NEVER);
	for (uint32_t i = d->taken; i < d->sent; i++)
		free(d->slots[i % d->width].result);
	if (d->kept_size > 0)
		budget_refund(resp_engine_budget(d->op->pipeline->engine), BUDGET_KEPT, d->kept_size);
	budget_settle(resp_engine_budget(d->op->pipeline->engine), BUDGET_OPERATIONS, &d->requests_size, 0);
	resp_room_release(&d->room);
	free_ptr(&d->failure);
	buf_release(&d->operand);
	free(d);
}

void resp_direct_cancel(struct resp_op *op) { direct_free(op->runner); }

/** One allocation, in which only the value and the message are valid slices. */
static struct msg_result *copy_result(const struct msg_result *result)
{
	struct msg_result *copy = xmalloc(sizeof *copy + result->value.size + result->message.size);
	uint8_t *bytes = (uint8_t *)(copy + 1);
	*copy = *result;
	if (result->value.size > 0)
		copy->value.data = memcpy(bytes, result->value.data, result->value.size);
	if (result->message.size > 0)
		copy->message.data = memcpy(bytes + result->value.size, result->message.data, result->message.size);
	return copy;
}

/** A command or its reply is too large for a message, or it takes too long for one attempt. */
static void leave_to_view(struct direct *d)
{
	struct resp_op *op = d->op;
	op->refused |= METHOD_DIRECT;
	direct_free(d);
	resp_pipeline_give_back(op);
}

/** Such a step is sent without its condition, as an OP_DEL that a node can hold. */
static bool deletes_blindly(const struct resp_op *op, const struct txn_step *step)
{
	return op->weak && step->update.action == UPDATE_DELETE;
}

/** Only a delete under a ballot learns whether the key existed. Before any other, one attempt to read the key does that. */
static bool must_peek(struct resp_op *op, uint32_t index)
{
	if (op->policy.acks != ACKS_ANY)
		return false;
	const struct txn_step step = op->events->step(op, index);
	return deletes_blindly(op, &step) &&
	       (!op->policy.strong_writes || detector_first_unreachable(op->pipeline->engine->core) != NODE_NONE);
}

static bool build(struct resp_request *r, struct msg *m)
{
	struct direct *d = r->owner;
	struct resp_op *op = d->op;
	struct coll_call call;
	const struct resp_direct_slot *slot = r->data;
	if (r->attempts == 0 && op->writes && resp_claims_delay(op, slot->hash)) {
		resp_request_postpone(r, RESP_POLL_US);
		return false;
	}
	struct txn_step step = op->events->step(op, slot->index);
	resp_step_cover_absent(r->engine, op, &step);
	if (deletes_blindly(op, &step))
		*m = (struct msg){.opcode = slot->peeks ? OP_GET : OP_DEL,
				  .id = m->id,
				  .request = {.bucket = step.bucket, .key = step.key}};
	else
		resp_step_request(&step, m);
	if (op->weak && m->opcode == OP_UPDATE)
		m->opcode = OP_PUT; /* resp_request.c converts its time of expiry */
	m->request.range.keys_only |= op->keys_only || slot->peeks;
	m->request.local.skips_held = !version_is_none(slot->held);
	if (op->is_large && d->operand.size == 0 && resp_op_command(op, &call))
		coll_operand_encode(&call, &d->operand);
	op->evaluated = d->operand.size > 0;
	/* Each attempt would start from nothing, with a short deadline, so in a crowd none might end. */
	bool is_slow = r->attempts > 0 && !op->weak;
	if (op->evaluated && (d->operand.size > VALUE_SIZE_MAX || is_slow)) {
		leave_to_view(d);
		return false;
	}
	if (op->evaluated) {
		m->request.value = buf_slice(&d->operand);
		m->request.update.action = UPDATE_COLLECTION;
	}
	if (r->attempts > 0)
		resp_level_refresh(&op->policy, r->engine->core, step.bucket);
	if (op->strong)
		m->request.level = LEVEL_STRONG;
	r->session_since = resp_level_apply(&op->pipeline->level, &op->policy, m);
	if (slot->peeks) /* the delete that follows needs no quorum either */
		m->request.replies = REPLIES_DEFAULT;

	/* The connection's later replies must not wait for a replica to return. */
	if (m->opcode == OP_GET && m->request.available && resp_local_lacks_replica(r->engine, step.key))
		r->retries = RETRIES_IN_DOUBT;
	return true;
}

static void on_done(struct resp_request *r, const struct msg *reply);

static void send_step(struct direct *d, struct resp_direct_slot *slot)
{
	static const struct resp_request_events events = {.build = build, .done = on_done};
	struct resp_request *r =
		resp_pipeline_request(d->op->pipeline, d->op->writes && !slot->peeks ? OP_PUT : OP_GET, &events, d);
	r->data = slot;
	r->memory.room = &d->room;
	r->is_sequel = d->taken > 0;
	r->insists = d->op->returns;
	r->available = d->op->policy.available;
	r->retries = d->op->hurried || slot->peeks ? RETRIES_IN_DOUBT : RETRIES_USUAL;
	ilist_push_back(&d->requests, &r->link);
}

/** False if D, with OPEN steps in flight, must not have more. Under load, the width of a command gives it no greater share. */
static bool may_widen(struct direct *d, uint32_t open)
{
	struct resp_pipeline *p = d->op->pipeline;
	struct budget *budget = resp_engine_budget(p->engine);
	if (open == d->width || open * p->reply_size >= RESP_WINDOW_SIZE)
		return false;

	if (open < FEW_REQUESTS)
		return true;

	budget_settle(budget, BUDGET_OPERATIONS, &d->requests_size, (size_t)open * REQUEST_SIZE);
	return p->unadmitted == 0 && !budget_is_full(budget, /* size= */ 0);
}

/** False if the next step has to wait, for a response or for the timer. */
static bool send_next(struct direct *d)
{
	struct resp_op *op = d->op;
	struct resp_engine *e = op->pipeline->engine;
	if (d->sent == op->step_count || !may_widen(d, d->sent - d->taken))
		return false;
	const struct txn_step step = op->events->step(op, d->sent);
	uint64_t hash = resp_key_hash(step.bucket, step.key);
	for (uint32_t i = d->taken; op->writes && i < d->sent; i++) {
		if (d->slots[i % d->width].hash == hash)
			return false;
	}
	usec_t wait_us = resp_engine_must_yield(e) ? RESP_YIELD_US : 0;
	if (wait_us == 0 && op->atomicity == ATOMIC_NEVER && op->events->pace)
		wait_us = op->events->pace(op, d->sent);
	d->stopped = wait_us == USEC_NEVER;
	if (wait_us > 0) {
		if (!d->stopped)
			resp_timer_set(e, &d->timer, resp_engine_now_us(e) + wait_us);
		return false;
	}
	struct resp_direct_slot *slot = &d->slots[d->sent % d->width];
	*slot = (struct resp_direct_slot){.index = d->sent++, .hash = hash};
	slot->peeks = must_peek(op, slot->index);
	send_step(d, slot);
	return true;
}

static void advance(struct direct *d)
{
	struct resp_op *op = d->op;
	while (!d->stopped && send_next(d))
		continue;
	if (!ilist_is_empty(&d->requests) || (!d->stopped && d->taken < op->step_count))
		return;
	CLEANUP(free_ptr) struct msg_result *failure = TAKE_PTR(d->failure);
	direct_free(d);
	if (failure && resp_local_takes_over(op, failure))
		resp_pipeline_refuse(op, failure);
	else
		resp_pipeline_end(op, failure);
}

static void on_timer(struct resp_timer *timer) { advance(container_of(timer, struct direct, timer)); }

static void take(struct direct *d, const struct msg_result *result)
{
	struct resp_op *op = d->op;
	size_t before = op->reply_size;
	if (d->taken == 0)
		resp_request_continue_all(&d->requests);
	d->stopped = !op->events->take(op, d->taken++, result);
	d->room.held = op->reply_size + d->kept_size;
	resp_pipeline_expect(op->pipeline, MAX(result->value.size, op->reply_size - MIN(before, op->reply_size)));
}

static void keep_early(struct direct *d, struct resp_direct_slot *slot, const struct msg_result *result)
{
	KV_ASSERT(!slot->result);
	slot->result = copy_result(result);

	budget_charge(resp_engine_budget(d->op->pipeline->engine), BUDGET_KEPT, result->value.size);
	d->kept_size += result->value.size;
	d->kept_strings_size += result->type == VALUE_STRING ? result->value.size : 0;
	d->room.held += result->value.size;
}

/** A step has to wait for its turn, and with RESULT those that do would exceed any reply. */
static bool outgrows_reply(const struct direct *d, const struct resp_direct_slot *slot,
			   const struct msg_result *result)
{
	bool is_early = !d->stopped && slot->index != d->taken;
	return is_early && !d->op->writes && result->type == VALUE_STRING &&
	       d->kept_strings_size + result->value.size > RESP_LIST_SIZE_MAX;
}

static void take_kept(struct direct *d)
{
	while (!d->stopped && d->slots[d->taken % d->width].result) {
		CLEANUP(free_ptr) struct msg_result *kept = TAKE_PTR(d->slots[d->taken % d->width].result);
		d->kept_size -= kept->value.size;
		d->kept_strings_size -= kept->type == VALUE_STRING ? kept->value.size : 0;
		budget_refund(resp_engine_budget(d->op->pipeline->engine), BUDGET_KEPT, kept->value.size);
		take(d, kept);
	}
}

/** A retry may learn only that the first attempt changed nothing, but not why. Then the step can safely run again. */
static bool lacks_reason(const struct txn_step *step, const struct msg_result *result)
{
	return result->status != KV_OK && result->update.refusal == REFUSAL_UNKNOWN && result->value.size == 0 &&
	       !update_can_return_old(step->update.action);
}

/** What RESULT, of a blind delete or its read, means for DEL. NULL if the other of the two has to be sent. */
static const struct msg_result *count_delete(const struct resp_op *op, struct resp_direct_slot *slot,
					     const struct msg_result *result)
{
	static const struct msg_result absent = {.status = KV_NOT_FOUND}, existed = {.update.existed = true};
	if (slot->peeks) {
		slot->peeks = false;
		slot->has_peeked = true;
		slot->was_absent = result->status == KV_NOT_FOUND;
		if (version_is_none(slot->held))
			return NULL;
		return slot->was_absent && !version_equal(result->version, slot->held) ? &absent : &existed;
	}
	if (result->status != KV_OK)
		return result;
	if (result->held ? result->local.read_held && !slot->has_peeked : op->policy.strong_writes)
		return result->update.existed ? &existed : &absent;
	if (slot->has_peeked || !result->held)
		return slot->was_absent ? &absent : &existed;
	/* The quorum was lost before this node knew it. */
	slot->held = result->version;
	slot->peeks = true;
	return NULL;
}

static void on_done(struct resp_request *r, const struct msg *reply)
{
	struct direct *d = r->owner;
	struct resp_direct_slot *slot = r->data;
	const struct msg_result *result = &reply->result;
	const struct txn_step step = d->op->events->step(d->op, slot->index);
	resp_level_learn(&d->op->pipeline->level, step.bucket, step.key, result->session, r->session_since);
	if (deletes_blindly(d->op, &step) && !(result = count_delete(d->op, slot, result))) {
		send_step(d, slot);
		return;
	}
	if (d->op->evaluated && result->status == KV_TOO_LARGE) {
		leave_to_view(d);
		return;
	}
	const struct msg_result too_large = {.status = KV_TOO_LARGE,
					     .message = slice_str(RESP_LIST_TOO_LARGE_TEXT)};
	if (outgrows_reply(d, slot, result))
		result = &too_large;
	if (!retry_is_decided(result) || result == &too_large) {
		d->failure = d->failure ? d->failure : copy_result(result);
		d->failure->in_doubt = r->in_doubt || (d->stopped && d->failure->in_doubt);
		d->stopped = true;
	} else if (!d->stopped &&
		   (lacks_reason(&step, result) ||
		    (!d->op->evaluated && resp_op_meets_large(d->op, result->type, result->value)))) {
		send_step(d, slot);
	} else if (!d->stopped && slot->index == d->taken) {
		take(d, result);
	} else if (!d->stopped) {
		keep_early(d, slot, result);
	}
	take_kept(d);
	advance(d);
}

void resp_direct_start(struct resp_op *op)
{
	KV_ASSERT(op->step_count == 1 || (op->step_count > 1 && op->atomicity != ATOMIC_ALWAYS));
	uint32_t width = MIN(op->step_count, RESP_DIRECT_WINDOW);
	struct direct *d = op->runner = xcalloc(1, sizeof *d + width * sizeof d->slots[0]);
	d->op = op;
	d->width = width;
	d->timer.run = on_timer;
	d->sent = 1;
	d->slots[0].hash = op->hash;
	d->slots[0].peeks = must_peek(op, 0);
	ilist_init(&d->requests);
	resp_room_init(&d->room, op->pipeline->engine);
	send_step(d, &d->slots[0]);
	while (send_next(d))
		continue;
}
