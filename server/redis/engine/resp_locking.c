/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_locking.h"

#include "server/redis/engine/resp_batch.h"
#include "server/redis/engine/resp_claims.h"
#include "server/redis/engine/resp_request.h"

/** The `runner` of the first operation. */
struct locking {
	struct resp_op *first;
	uint32_t count;
	bool writes;
	struct buf steps;
	struct resp_request *request;
	struct resp_room room;
};

void resp_locking_cancel(struct resp_op *op)
{
	struct locking *l = op->runner;
	if (!l)
		return;
	resp_request_cancel(l->request);
	resp_room_release(&l->room);
	buf_release(&l->steps);
	free(l);
}

/** They take much more memory than the commands, so they exist only from the first attempt on. */
static void gather_steps(struct locking *l)
{
	struct resp_op *op = l->first;
	for (uint32_t left = l->count; left > 0; left--, op = resp_queue_next(op->queue, op)) {
		resp_op_append_steps(op, &l->steps);
		struct txn_step *end = (struct txn_step *)(void *)(l->steps.data + l->steps.size);
		for (struct txn_step *s = end - op->step_count; s != end; s++)
			resp_step_cover_absent(op->pipeline->engine, op, s);
	}
}

static void drop_steps(struct resp_request *r) { buf_release(&((struct locking *)r->owner)->steps); }

static bool build(struct resp_request *r, struct msg *m)
{
	struct locking *l = r->owner;
	if (l->steps.size == 0)
		gather_steps(l);
	const struct msg_txn txn = resp_steps_of(&l->steps);
	for (uint32_t i = 0; r->attempts == 0 && i < txn.count && resp_claims_exist(r->engine->claims); i++) {
		const struct txn_step *s = &txn.steps[i];
		if (s->kind == STEP_UPDATE && resp_claims_delay(l->first, resp_key_hash(s->bucket, s->key))) {
			resp_request_postpone(r, RESP_POLL_US);
			return false;
		}
	}
	m->opcode = OP_TXN;
	m->request.level = LEVEL_STRONG;
	m->request.txn = txn;
	m->request.recallable = l->writes;
	m->request.local.wishes = WISH_PATIENT;
	return l->count > 1 || !resp_pipeline_awaits_bucket(l->first, r, &txn);
}

/** Gives OP the results from AT on. Those that were lost say so, which is all that the reply to a plain put needs. */
static void deliver(struct resp_op *op, const struct msg_txn *txn, const struct msg_result *all, uint32_t at)
{
	bool is_lost = all->update.lost || all->txn.count != txn->count, goes_on = true;
	if (is_lost)
		resp_level_note_many(&op->pipeline->level, &op->policy);
	for (uint32_t i = 0; i < op->step_count && goes_on; i++) {
		const struct txn_step *step = &txn->steps[at + i];
		const struct msg_result result = is_lost ? (struct msg_result){.update.lost = true}
							 : resp_step_result(&all->txn.results[at + i]);
		resp_level_note(&op->pipeline->level, &op->policy, step->bucket, step->key, result.version);
		goes_on = op->events->take(op, i, &result);
		resp_pipeline_expect(op->pipeline, MAX(result.value.size, op->reply_size / (i + 1)));
	}
}

/* Reads can be repeated, so those whose replies would hold up the thread or pile up are left for later. */
static void succeed(const struct locking *l, const struct msg_result *result)
{
	const struct msg_txn txn = resp_steps_of(&l->steps);
	struct resp_op *op = l->first;
	struct resp_pipeline *p = op->pipeline;
	usec_t until_us = resp_engine_now_us(p->engine) + RESP_SLICE_US;
	bool stops = false;
	for (uint32_t left = l->count, at = op->watches.count; left > 0; left--) {
		struct resp_op *next = resp_queue_next(op->queue, op);
		for (uint32_t i = at; !l->writes && !stops && i < MIN(at + op->step_count, result->txn.count); i++)
			stops = resp_op_meets_large(op, result->txn.results[i].type, result->txn.results[i].value);
		if (stops) {
			resp_pipeline_give_back(op);
		} else {
			bool computes = op->computes;
			deliver(op, &txn, result, at);
			at += op->step_count;
			resp_pipeline_end(op, NULL);
			stops = !l->writes && computes &&
				(p->is_congested(p) || resp_engine_now_us(p->engine) > until_us);
		}
		op = next;
	}
}

static void fail_several(const struct locking *l, const struct msg_result *failure)
{
	struct resp_op *op = l->first;
	op->queue->room = l->count / 2;
	for (uint32_t left = l->count; left > 0; left--) {
		struct resp_op *next = resp_queue_next(op->queue, op);
		if (failure->status == KV_TOO_LARGE && (op->returns || op->computes))
			op->refused |= METHOD_LOCKING;
		if (failure->in_doubt)
			resp_pipeline_end(op, failure);
		else
			resp_pipeline_give_back(op);
		op = next;
	}
}

static void on_done(struct resp_request *r, const struct msg *reply)
{
	struct locking *l = r->owner;
	struct msg_result result = reply->result;
	result.in_doubt = r->in_doubt;
	if (result.status == KV_OK)
		succeed(l, &result);
	else if (l->count > 1)
		fail_several(l, &result);
	else
		resp_pipeline_refuse(l->first, &result);
	resp_room_release(&l->room);
	buf_release(&l->steps);
	free(l);
}

void resp_locking_start(struct resp_op *first, uint32_t count)
{
	static const struct resp_request_events events = {.build = build, .done = on_done, .rest = drop_steps};
	struct locking *l = first->runner = xcalloc(1, sizeof *l);
	bool returns = false;
	uint32_t step_count = 0;
	l->first = first;
	for (struct resp_op *op = first; l->count < count; op = resp_queue_next(op->queue, op), l->count++) {
		KV_ASSERT(!op->events->run && (count == 1 || op->watches.count == 0));
		step_count += op->watches.count + op->step_count;
		l->writes |= op->writes;
		returns |= op->returns;
	}
	l->request = resp_pipeline_request(first->pipeline, l->writes ? OP_TXN : OP_GET, &events, l);
	l->request->retries = count > 1 || first->hurried ? RETRIES_IN_DOUBT : RETRIES_USUAL;
	resp_room_init(&l->room, first->pipeline->engine);
	l->request->memory.room = &l->room;
	l->request->key_count = step_count;
	l->request->is_divisible = count > 1;
	l->request->insists = returns;
	l->request->available = first->policy.available;
}
