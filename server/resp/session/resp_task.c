/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/session/resp_task.h"

#include "base/clock.h"
#include "base/hash.h"
#include "proto/msg_check.h"
#include "proto/request_facts.h"
#include "proto/retry.h"
#include "replication/replica/ahead.h"
#include "server/access/audit_event.h"
#include "server/access/check.h"
#include "server/resp/commands/resp_commands.h"
#include "server/resp/engine/resp_claims.h"
#include "server/resp/engine/resp_view.h"
#include "server/shard/gate.h"

static struct resp_task *task_of(struct ilink *link)
{
	return link ? container_of(link, struct resp_task, link) : NULL;
}

static void on_timer(void *data)
{
	struct resp_session *s = data;
	struct resp_tasks *tasks = &s->tasks;
	usec_t now_us = clock_mono_us();
	tasks->due_us = USEC_NEVER;
	tasks->throttled = false;
	for (struct resp_task *task = task_of(ilist_first(&tasks->paused)), *next; task; task = next) {
		next = task_of(ilist_next(&tasks->paused, &task->link));
		if (task->due_us > now_us) {
			tasks->due_us = MIN(tasks->due_us, task->due_us);
			continue;
		}
		ilist_remove(&task->link);
		ilist_push_back(&tasks->ready, &task->link);
	}
	loop_timer_set(&tasks->timer, tasks->due_us);
	conn_wake(s->conn);
}

static void on_admitted(struct admission_ticket *ticket, bool admitted)
{
	KV_ASSERT(admitted); /* it has no expiry */
	struct resp_session *s = container_of(ticket, struct resp_session, tasks.ticket);
	s->tasks.turn = ADMISSION_TURN;
	resp_tasks_send(s);
	s->tasks.turn = 0;
	resp_session_settle(s);
}

void resp_tasks_init(struct resp_session *s)
{
	s->tasks = (struct resp_tasks){.due_us = USEC_NEVER, .reply_size = RESP_REPLY_GUESS_FIRST};
	ilist_init(&s->tasks.ready);
	ilist_init(&s->tasks.paused);
	loop_timer_init(&s->tasks.timer, &s->shard->loop, on_timer, s);
}

void resp_tasks_release(struct resp_session *s)
{
	admission_cancel(&s->shard->intake.admission, &s->tasks.ticket);
	loop_timer_release(&s->tasks.timer);
	hmap_release(&s->tasks.last_on_key);
}

/* Keys with the same hash share a chain, which only costs concurrency. */
void resp_task_start(struct resp_call *call, struct resp_task *task)
{
	struct resp_tasks *tasks = &call->session->tasks;
	struct hmap_node *last = NULL;
	task->call = call;
	task->chained = task->key.size > 0;
	call->pending++;
	if (task->chained) {
		uint64_t hash = hash64(task->key);
		last = hmap_first_same(&tasks->last_on_key, hash);
		if (last)
			hmap_remove(&tasks->last_on_key, last);
		hmap_add(&tasks->last_on_key, &task->last_on_key, hash);
	}
	if (last)
		container_of(last, struct resp_task, last_on_key)->next_on_key = task;
	else
		ilist_push_back(&tasks->ready, &task->link);
}

/* A key that is named twice waits for its own first task, so only that one is awaited. */
void resp_tasks_start_together(struct resp_call *call)
{
	KV_ASSERT((call->txn.steps.size > 0 || call->txn.take_turn) && call->txn.awaited == 0);
	for (uint32_t i = 0; i < call->task_count; i++)
		resp_task_start(call, &call->tasks[i]);
	call->txn.awaited = call->task_count;
	for (uint32_t i = 0; i < call->task_count; i++)
		call->txn.awaited -= call->tasks[i].next_on_key != NULL;
}

static bool has_txn(const struct resp_call *call) { return call->txn.steps.size > 0; }

/** True if the call's tasks have nothing left to send. */
static bool is_over(const struct resp_call *call) { return call->failed || call->txn.ended; }

/** The transaction has ended, or has been split. */
static void release_held(struct resp_call *call)
{
	for (struct resp_task *task = call->tasks; task != call->tasks + call->task_count; task++) {
		if (task->held)
			ilist_push_back(&call->session->tasks.ready, &task->link);
		task->held = false;
	}
}

static void end_request(struct resp_task *task)
{
	lanes_leave(&task->call->session->shared->lanes, &task->attempts.lane, task->attempts.in_doubt);
	task->attempts = (struct resp_attempts){0};
}

static void end_task(struct resp_task *task)
{
	struct resp_tasks *tasks = &task->call->session->tasks;
	end_request(task);
	if (task->next_on_key)
		ilist_push_back(&tasks->ready, &task->next_on_key->link);
	else if (task->chained)
		hmap_remove(&tasks->last_on_key, &task->last_on_key);
	resp_call_task_ended(task->call);
}

static void pause_task(struct resp_session *s, struct resp_task *task)
{
	ilist_push_back(&s->tasks.paused, &task->link);
	s->tasks.due_us = MIN(s->tasks.due_us, task->due_us);
	loop_timer_set(&s->tasks.timer, s->tasks.due_us);
}

bool resp_task_retry(struct resp_task *task, uint32_t at_least_ms)
{
	struct resp_session *s = task->call->session;
	task->due_us = clock_mono_us() + retry_pause_us(&s->shared->rng, task->attempts.count, at_least_ms);
	if (task->due_us >= task->attempts.deadline_us || s->shard->draining)
		return false;
	pause_task(s, task);
	return true;
}

void resp_tasks_end_together(struct resp_call *call)
{
	call->txn.ended = true;
	for (struct resp_task *task = call->tasks; task != call->tasks + call->task_count; task++) {
		if (task->held)
			end_task(task);
		task->held = false;
	}
	resp_session_settle(call->session);
}

/* The first task of a key is held. */
void resp_tasks_postpone(struct resp_call *call)
{
	struct resp_task *task = &call->tasks[0];
	KV_ASSERT(task->held && call->txn.awaited == 0);
	task->held = false;
	task->due_us = clock_mono_us() + RESP_POLL_US;
	pause_task(call->session, task);
}

void resp_attempts_begin(struct resp_attempts *a, const struct msg_request *r, usec_t span_us, usec_t now_us)
{
	a->span_us = span_us;
	if (a->count++ == 0)
		a->deadline_us = now_us + RESP_DEADLINE_US + 2 * USEC_PER_MSEC * request_extra_ms(r);
}

void resp_attempts_note(struct resp_attempts *a, const struct msg_result *result)
{
	a->in_doubt = !retry_is_decided(result) && a->rid.client != 0 && (a->in_doubt || result->in_doubt);
	if (result->status == KV_CLOCK && !a->in_doubt)
		a->t0 = 0;
}

bool resp_attempts_may_retry(const struct resp_attempts *a, const struct msg_result *result)
{
	enum retry_safety safety = a->rid.client == 0 ? RETRY_READ : retry_safety_of_write(a->level);
	return result->status == KV_DEADLINE || retry_answer(safety, result->status, result->in_doubt);
}

static void take_txn_result(struct resp_task *task, const struct msg_result *result)
{
	struct resp_call *call = task->call;
	struct resp_attempts *a = &task->attempts;
	if (status_class(result->status) == STATUS_DONE) {
		resp_txn_answered(call, result);
	} else if (!a->in_doubt && resp_txn_splits(call, result->status)) {
		buf_release(&call->txn.steps);
		task->again = true;
	} else if (resp_attempts_may_retry(a, result) && resp_task_retry(task, result->retry_after_ms)) {
		return;
	} else {
		resp_call_fail_result(call, result, a->in_doubt);
	}
	call->txn.ended = !task->again;
	release_held(call);
}

static void take_result(struct resp_task *task, const struct msg_result *result)
{
	struct resp_call *call = task->call;
	struct resp_attempts *a = &task->attempts;
	struct resp_stats *stats = &call->session->shared->stats;
	bool done = status_class(result->status) == STATUS_DONE;
	resp_attempts_note(a, result);
	resp_level_learn(call->session, task, result);
	if (done && call->opcode == OP_GET && !has_txn(call))
		resp_stats_add(result->status == KV_OK ? &stats->hits : &stats->misses, 1);
	if (has_txn(call) && !call->failed)
		take_txn_result(task, result);
	else if (has_txn(call))
		release_held(call);
	else if (task->pager && !call->failed && scan_pager_fall_back(task->pager, result->status))
		call->plan->no_index(task);
	else if (!done && (call->failed || !resp_attempts_may_retry(a, result) ||
			   !resp_task_retry(task, result->retry_after_ms)))
		resp_call_fail_result(call, result, a->in_doubt);
	else if (done && !call->failed)
		call->plan->answered(task, result);
	if (ilink_is_linked(&task->link))
		return; /* it is paused */
	if (!task->again) {
		end_task(task);
		return;
	}
	task->again = false;
	end_request(task);
	ilist_push_back(&call->session->tasks.ready, &task->link);
}

static void on_answered(struct node_waiter *waiter, const struct msg *reply)
{
	struct resp_task *task = container_of(waiter, struct resp_task, waiter);
	struct resp_session *s = task->call->session;
	KV_ASSERT(s->tasks.in_flight > 0);
	s->tasks.in_flight--;
	size_t size = reply->result.value.size;
	for (uint32_t i = 0; i < reply->result.txn.count; i++)
		size += reply->result.txn.results[i].value.size;
	for (uint32_t i = 0; i < reply->result.item_count; i++)
		size += reply->result.items[i].key.size + reply->result.items[i].value.size;
	s->tasks.reply_size = MAX(s->tasks.reply_size - s->tasks.reply_size / 8, size);
	take_result(task, &reply->result);
	resp_session_settle(s);
}

void resp_attempts_stamp(struct resp_attempts *a, struct msg *m, struct lanes *lanes, uint64_t owner, hlc_t now,
			 usec_t now_us)
{
	struct msg_request *r = &m->request;
	uint64_t left_ms = (a->deadline_us - MIN(a->deadline_us, now_us)) / USEC_PER_MSEC;
	uint64_t first_ms = DEADLINE_DEFAULT_AT_MS(a->span_us) + request_extra_ms(r);
	r->deadline_ms = (uint32_t)MAX(MIN(left_ms, first_ms * a->count), (uint64_t)1);
	if (!request_writes(m))
		return;
	/* Only tries of one kind recognize each other, whatever has become of the bucket's policy. */
	if (a->in_doubt && (a->level == LEVEL_STRONG) != (r->level == LEVEL_STRONG)) {
		r->level = a->level;
		r->acks = ACKS_DEFAULT;
	}
	if (!lane_is_held(&a->lane))
		a->lane = lanes_enter(lanes, hash64(r->key), m->opcode == OP_TXN ? rng_entropy() : 0);
	r->rid = a->rid;
	if (!a->in_doubt)
		lane_name(&a->lane, owner, r);
	if (!a->in_doubt && (m->opcode != OP_TXN || a->t0 == 0)) /* a transaction keeps its age */
		a->t0 = now; /* the node's clock may have been the reason for a refusal */
	a->level = r->level;
	a->rid = r->rid;
	r->t0 = a->t0;
	r->attempt = a->in_doubt ? a->count - 1 : 0;
}

/** False if M may not go. Then the task has its answer, or it waits for a rate limit because its command has begun. */
static bool pass_gate(struct resp_session *s, struct resp_task *task, const struct msg *m)
{
	struct resp_call *call = task->call;
	bool paid = task->attempts.count > 1 || (call->begun && s->shard->draining);
	uint32_t wait_ms = 0;
	struct error err;
	err.message[0] = '\0';
	enum kv_status status = msg_check(m);
	if (status == KV_OK && call->plan->for_the_node)
		status = access_require(&s->caller, node_core_catalog(s->shard->node.core), PERMIT_USER,
					call->command->name, &err);
	else if (status == KV_OK && (status = gate_check(s->shard, &s->caller, m, paid, &err, &wait_ms)) == KV_OK)
		call->begun = true;
	if (status == KV_THROTTLED && call->begun) {
		end_request(task);
		task->due_us = clock_mono_us() + wait_ms * USEC_PER_MSEC;
		pause_task(s, task);
		s->tasks.in_flight--;
		s->tasks.throttled = true;
	} else if (status != KV_OK) {
		if (status == KV_THROTTLED)
			resp_call_fail(call, "TRYAGAIN %s", err.message);
		else if (status == KV_REFUSED) /* by a standby */
			resp_call_fail(call, "READONLY %s", err.message);
		on_answered(&task->waiter,
			    &(struct msg){.result = {.status = status, .message = slice_str(err.message)}});
	}
	return status == KV_OK;
}

static void send_request(struct resp_session *s, struct resp_task *task)
{
	struct resp_call *call = task->call;
	struct msg m = {.opcode = call->opcode, .id = 1, .request = call->request};
	uint8_t token[SESSION_KEY_SIZE];
	usec_t now_us = clock_mono_us();
	const struct msg_txn txn = resp_txn_steps(&call->txn);
	m.request.key = task->key;
	m.request.value = task->value;
	if (has_txn(call))
		m = (struct msg){.opcode = OP_TXN, .id = 1, .request = {.level = LEVEL_STRONG, .txn = txn}};
	resp_attempts_begin(&task->attempts, &m.request, node_core_span_us(s->shard->node.core), now_us);
	if (!has_txn(call) && call->plan->prepare)
		call->plan->prepare(task, &m);
	if (opcode_has(m.opcode, IS_OPERATION)) {
		resp_level_apply(s, &m, token);
		bool writes = request_writes(&m);
		resp_attempts_stamp(&task->attempts, &m, &s->shared->lanes,
				    writes ? request_owner(slice_str(s->caller.name)) : 0,
				    writes ? resp_level_issue_time(s) : 0, now_us);
	}
	if (opcode_is_client(m.opcode))
		m.request.typed = true;
	task->waiter.answered = on_answered;
	s->tasks.in_flight++;
	if (call->plan->awaits_catalog) {
		const struct msg_result none = {.status = KV_NOT_READY, .message = slice_str(CATALOG_UNKNOWN_TEXT)};
		bool known = node_core_catalog(s->shard->node.core);
		on_answered(&task->waiter, known ? &(struct msg){0} : &(struct msg){.result = none});
		return;
	}
	if (!pass_gate(s, task, &m))
		return;
	struct node_origin origin = gate_enter(s->shard, s->conn, &m, call->opcode, now_us);
	origin.waiter = &task->waiter;
	if (call->plan->for_the_node)
		origin.audit = audit_act_of_user(&s->caller, node_core_catalog(s->shard->node.core), &m);
	shard_route_built(s->shard, &origin, &m, now_us);
}

/** True if TASK would write a key that a run has claimed earlier. It is paused then. */
static bool yields_to_claim(struct resp_session *s, struct resp_task *task)
{
	struct resp_claims *claims = s->shard->server->resp->claims;
	const struct resp_call *call = task->call;
	if (!resp_claims_exist(claims) || task->attempts.count > 0)
		return false;
	const struct msg_txn txn = resp_txn_steps(&call->txn);
	usec_t now_us = clock_mono_us();
	task->since = task->since != 0 ? task->since : resp_session_clock(s);
	bool yields =
		txn.count == 0 && task->chained && opcode_has(call->opcode, IS_WRITE) &&
		resp_claims_delay(claims, resp_view_hash(call->request.bucket, task->key), task->since, 0, now_us);
	for (uint32_t i = 0; i < txn.count && !yields; i++)
		yields = txn.steps[i].kind == STEP_UPDATE &&
			 resp_claims_delay(claims, resp_view_hash(txn.steps[i].bucket, txn.steps[i].key),
					   task->since, 0, now_us);
	task->due_us = now_us + RESP_POLL_US;
	if (yields)
		pause_task(s, task);
	return yields;
}

/** Moves the ready tasks of the session's first call to the front, all in one pass. Returns the first, or NULL. */
static struct resp_task *prefer_first_call(struct resp_session *s)
{
	struct ilist *ready = &s->tasks.ready;
	struct ilink *last = NULL;
	for (struct ilink *link = ilist_first(ready), *next; link; link = next) {
		next = ilist_next(ready, link);
		if (&task_of(link)->call->link != ilist_first(&s->calls))
			continue;
		ilist_remove(link);
		if (last)
			ilist_insert_after(last, link);
		else
			ilist_push_front(ready, link);
		last = link;
	}
	return last ? task_of(ilist_first(ready)) : NULL;
}

/** The task that may run next, or NULL. */
static struct resp_task *next_task(struct resp_session *s)
{
	struct resp_tasks *tasks = &s->tasks;
	if (ilist_is_empty(&tasks->ready) || tasks->throttled || !resp_session_is_open(s) ||
	    conn_is_backlogged(s->conn) || tasks->in_flight >= s->conn->set->config.inflight_max ||
	    tasks->in_flight * tasks->reply_size >= RESP_WINDOW_SIZE)
		return NULL;
	struct resp_task *task = task_of(ilist_first(&tasks->ready));
	bool must_yield = s->size >= RESP_QUEUE_SIZE_MAX && &task->call->link != ilist_first(&s->calls);
	return must_yield ? prefer_first_call(s) : task;
}

/** Fetches the memory of the first keys that are about to be sent. */
static void look_ahead(struct resp_session *s)
{
	struct msg_glance glances[AHEAD_MANY];
	size_t count = 0;
	for (struct resp_task *task = task_of(ilist_first(&s->tasks.ready));
	     task && task->chained && count < AHEAD_MANY; task = task_of(ilist_next(&s->tasks.ready, &task->link)))
		glances[count++] = (struct msg_glance){
			.key = task->key, .bucket = task->call->request.bucket, .opcode = task->call->opcode};
	if (count > 1)
		ahead_many(s->shard->node.core, glances, count);
}

/** False if TASK may not start yet. Then the session has a place in the queue. */
static bool is_admitted(struct resp_session *s, const struct resp_task *task)
{
	struct admission *a = &s->shard->intake.admission;
	struct resp_tasks *tasks = &s->tasks;
	if (admission_is_waiting(&tasks->ticket))
		return false;
	if (is_over(task->call) || task->call->txn.awaited > 1 || !opcode_has(task->call->opcode, IS_OPERATION))
		return true;
	enum admission_class class = gate_class(task->call->opcode);
	if (tasks->turn > 0 ? admission_has_room(a, class) : admission_is_open(a, class)) {
		tasks->turn -= tasks->turn > 0;
		return true;
	}
	tasks->ticket = (struct admission_ticket){
		.class = class, .lane = ADMISSION_STREAM, .stale_us = USEC_NEVER, .call = on_admitted};
	admission_wait(a, &tasks->ticket);
	return false;
}

void resp_tasks_send(struct resp_session *s)
{
	uint32_t sent = 0;
	for (struct resp_task *task; (task = next_task(s)) && is_admitted(s, task); sent++) {
		if (sent % AHEAD_MANY == 0)
			look_ahead(s);
		ilist_remove(&task->link);
		if (task->call->txn.awaited > 0 && --task->call->txn.awaited > 0) {
			task->held = true;
			continue;
		}
		if (is_over(task->call)) {
			end_task(task);
			resp_session_settle(s);
		} else if (task->call->txn.take_turn) {
			task->held = true;
			task->call->txn.take_turn(task->call);
		} else if (!yields_to_claim(s, task)) {
			send_request(s, task);
		}
	}
}
