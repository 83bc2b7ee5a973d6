/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_pipeline.h"

#include "base/mutant.h"
#include "server/redis/engine/resp_batch.h"
#include "server/redis/engine/resp_direct.h"
#include "server/redis/engine/resp_group.h"
#include "server/redis/engine/resp_local.h"
#include "server/redis/engine/resp_locking.h"
#include "server/redis/engine/resp_request.h"

#define RESP_TURN_BATCHES 16u /* batches that a pipeline starts before others get a turn */

static void queue_init(struct resp_queue *q)
{
	*q = (struct resp_queue){.room = RESP_BATCH_STEPS};
	ilist_init(&q->ops);
}

static struct resp_queue *queue_at(struct hmap_node *node)
{
	return node ? container_of(node, struct resp_queue, node) : NULL;
}

/* ---- Starting ---- */

static bool is_ordered_by_key(const struct resp_op *op)
{
	if (!op->one_key || op->ordered)
		return false;

	/* A program may use other keys than it has named, so its client has to vouch for it. */
	if (op->events->run)
		return op->declares_one_key && (op->pipeline->order == RESP_ORDER_SCRIPT_KEY || MUTANT(portscript));

	return op->weak || op->pipeline->order != RESP_ORDER_CONNECTION || MUTANT(portorder);
}

/* Keys with the same hash share a queue, which only costs concurrency. */
static void move_to_key(struct resp_pipeline *p, struct resp_op *op)
{
	struct resp_queue *q = queue_at(hmap_first_same(&p->queues, op->hash));
	if (!q) {
		queue_init(q = xmalloc(sizeof *q));
		hmap_add(&p->queues, &q->node, op->hash);
		ilist_push_back(&p->ready, &q->ready_link);
	}
	ilist_remove(&op->link);
	ilist_push_back(&q->ops, &op->link);
	op->queue = q;
}

static void start_batch(struct resp_pipeline *p, struct resp_queue *q)
{
	KV_ASSERT(q->running == 0);
	const struct resp_batch batch = resp_batch_form(q);
	struct resp_op *first = resp_queue_next(q, NULL);
	for (struct resp_op *op = first; q->running < batch.count; op = resp_queue_next(q, op), q->running++) {
		KV_ASSERT(op->method == METHOD_NONE);
		op->method = batch.method;
		op->patience = batch.patience;
		p->engine->writers[op->hash % RESP_WRITER_SLOTS] += op->counted;
	}
	p->running += batch.count;
	if (batch.method == METHOD_DIRECT)
		resp_direct_start(first);
	else if (batch.method == METHOD_LOCKING)
		resp_locking_start(first, batch.count);
	else
		resp_group_enter(first, batch.count);
}

static bool has_work(const struct resp_pipeline *p)
{
	const struct resp_op *op = p->main.running == 0 ? resp_queue_next(&p->main, NULL) : NULL;
	return !ilist_is_empty(&p->ready) || (op && (p->queues.count == 0 || is_ordered_by_key(op)));
}

static void advance(struct resp_timer *timer)
{
	struct resp_pipeline *p = container_of(timer, struct resp_pipeline, timer);
	for (struct resp_op *op;
	     p->main.running == 0 && (op = resp_queue_next(&p->main, NULL)) && is_ordered_by_key(op);)
		move_to_key(p, op);
	for (uint32_t started = 0; has_work(p); started++) {
		if (p->unadmitted > 0 || p->running * p->reply_size >= RESP_WINDOW_SIZE || p->is_congested(p))
			return;
		if (started == RESP_TURN_BATCHES) { /* their requests show whether admission is open */
			resp_pipeline_wake(p);
			return;
		}
		struct ilink *link = ilist_pop_front(&p->ready);
		start_batch(p, link ? container_of(link, struct resp_queue, ready_link) : &p->main);
	}
}

static void advance_in_turn(struct resp_timer *timer)
{
	struct resp_engine *e = container_of(timer, struct resp_pipeline, timer)->engine;
	if (resp_engine_must_yield(e))
		resp_timer_yield(e, timer);
	else
		advance(timer);
}

void resp_pipeline_submit(struct resp_pipeline *p, struct resp_op *op)
{
	KV_ASSERT(!ilink_is_linked(&op->link));
	if (op->pipeline) /* it has run before */
		memset(&op->method, 0, sizeof *op - offsetof(struct resp_op, method));
	op->pipeline = p;
	op->queue = &p->main;
	p->count++;
	resp_op_examine(op);
	ilist_push_back(&p->main.ops, &op->link);
}

void resp_pipeline_run(struct resp_pipeline *p)
{
	if (!ilist_is_empty(&p->held_back) && !p->is_unread(p))
		resp_portions_wake(p->engine, &p->held_back);
	if (has_work(p))
		resp_timer_run(p->engine, &p->timer);
}

void resp_pipeline_wake(struct resp_pipeline *p)
{
	if (has_work(p))
		resp_timer_set(p->engine, &p->timer, 0);
}

struct resp_request *resp_pipeline_request(struct resp_pipeline *p, uint16_t opcode,
					   const struct resp_request_events *events, void *owner)
{
	struct resp_request *r = resp_request_start(p->engine, opcode, events, owner);
	r->pipeline = p;
	r->user = p->user;
	r->floor = &p->level.floor;
	return r;
}

bool resp_pipeline_awaits_bucket(struct resp_op *op, struct resp_request *r, const struct msg_txn *txn)
{
	enum resp_need need = r->attempts < RESP_PATIENCE ? NEED_SNAPSHOT : NEED_READ_LOCKS;
	if (txn_writes(txn))
		need = NEED_WRITE_LOCKS;
	for (uint32_t i = 0; op->pipeline->awaits_bucket && i < txn->count; i++) {
		uint32_t bucket = txn->steps[i].bucket;
		if ((i == 0 || bucket != txn->steps[i - 1].bucket) &&
		    op->pipeline->awaits_bucket(op, bucket, need)) {
			resp_request_postpone(r, RESP_PAUSE_US);
			return true;
		}
	}
	return false;
}

/* ---- Ending ---- */

static void uncount(struct resp_op *op)
{
	KV_ASSERT(op->method != METHOD_NONE && op->queue->running > 0);
	op->pipeline->engine->writers[op->hash % RESP_WRITER_SLOTS] -= op->counted;
	op->pipeline->running--;
	op->queue->running--;
	op->runner = NULL;
}

/* A queue that has run goes first, because the replies of newer ones wait for it. */
static void settle_queue(struct resp_pipeline *p, struct resp_queue *q)
{
	if (q != &p->main && ilist_is_empty(&q->ops)) {
		hmap_remove(&p->queues, &q->node);
		free(q);
	} else if (q != &p->main && q->running == 0) {
		ilist_push_front(&p->ready, &q->ready_link);
	}
	resp_pipeline_wake(p);
}

static void hurry(struct resp_queue *q)
{
	for (struct resp_op *op = NULL; (op = resp_queue_next(q, op));)
		op->hurried = true;
}

bool resp_failure_is_outage(const struct msg_result *failure)
{
	return failure->in_doubt || failure->status == KV_DEADLINE ||
	       (status_class(failure->status) == STATUS_RETRY && failure->status != KV_NO_SPACE);
}

void resp_pipeline_end(struct resp_op *op, const struct msg_result *failure)
{
	struct resp_queue *q = op->queue;
	uncount(op);
	ilist_remove(&op->link);
	op->pipeline->count--;
	if (!failure)
		q->room = MIN(q->room + 1, RESP_BATCH_STEPS);
	else if (!op->hurried && resp_failure_is_outage(failure))
		hurry(q);
	settle_queue(op->pipeline, q);
	op->events->done(op, failure);
}

void resp_pipeline_give_back(struct resp_op *op)
{
	uncount(op);
	resp_op_rewind(op);
	op->method = METHOD_NONE;
	if (MUTANT(portback)) {
		ilist_remove(&op->link);
		ilist_push_back(&op->queue->ops, &op->link);
	}
	settle_queue(op->pipeline, op->queue);
}

void resp_pipeline_refuse(struct resp_op *op, const struct msg_result *failure)
{
	if (!resp_batch_has_fallback(op, failure)) {
		resp_pipeline_end(op, failure);
		return;
	}
	if (resp_local_takes_over(op, failure)) {
		if (op->outage_us == 0)
			op->outage_us = resp_engine_now_us(op->pipeline->engine);
		op->met_quorum = false;
	} else {
		op->refused |= op->method;
		op->queue->room = 1;
	}
	resp_pipeline_give_back(op);
}

/* ---- The pipeline ---- */

void resp_pipeline_init(struct resp_pipeline *p, struct resp_engine *e,
			bool (*is_congested)(const struct resp_pipeline *p))
{
	*p = (struct resp_pipeline){.engine = e,
				    .is_congested = is_congested,
				    .timer.run = advance_in_turn,
				    .reply_size = RESP_REPLY_GUESS_FIRST};
	queue_init(&p->main);
	ilist_init(&p->ready);
	ilist_init(&p->held_back);
}

static void drop_ops(struct resp_queue *q)
{
	for (struct resp_op *op; (op = resp_queue_next(q, NULL));) {
		if (op->method == METHOD_DIRECT)
			resp_direct_cancel(op);
		else if (op->method == METHOD_LOCKING)
			resp_locking_cancel(op);
		else if (op->method == METHOD_OPTIMISTIC)
			resp_group_leave(op);
		if (op->method != METHOD_NONE)
			uncount(op);
		ilist_remove(&op->link);
		resp_op_rewind(op);
	}
}

void resp_pipeline_release(struct resp_pipeline *p)
{
	drop_ops(&p->main);
	while (ilist_pop_front(&p->ready))
		continue;
	for (struct hmap_node *node = hmap_first(&p->queues), *next; node; node = next) {
		next = hmap_next(&p->queues, node);
		drop_ops(queue_at(node));
		hmap_remove(&p->queues, node);
		free(queue_at(node));
	}
	KV_ASSERT(p->running == 0);
	resp_timer_set(p->engine, &p->timer, USEC_NEVER);
	hmap_release(&p->queues);
	resp_level_release(&p->level);
}
