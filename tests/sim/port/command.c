/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/sim/port/command.h"

#include "base/cover.h"
#include "collection/command.h"
#include "server/redis/engine/resp_group.h"
#include "server/redis/engine/resp_view.h"
#include "tests/sim/txn/request.h"

#define INTERPRETER_MAX_US 500u

static struct sim_command *command_of(struct resp_op *op) { return container_of(op, struct sim_command, op); }

static struct sim_action *action_at(struct sim_command *c, uint32_t index)
{
	KV_ASSERT(c->op.watches.count + index < c->count);
	return &c->actions[c->op.watches.count + index];
}

static bool shows_item(const struct sim_action *a)
{
	return a->value.size > 0 && memchr(a->value.data, '#', a->value.size);
}

bool sim_command_has_item(const struct sim_command *c)
{
	for (uint32_t i = 0; i < c->taken; i++)
		if (shows_item(&c->actions[c->op.watches.count + i]))
			return true;
	return false;
}

static bool has_all_results(const struct sim_command *c)
{
	return c->op.watches.count + c->taken == c->count || (c->stops_at_item && sim_command_has_item(c));
}

static struct txn_step read_of(const struct sim_action *a)
{
	return (struct txn_step){.kind = STEP_READ, .bucket = SIM_TXN_BUCKET, .key = a->step.key};
}

static struct txn_step step(struct resp_op *op, uint32_t index)
{
	struct sim_command *c = command_of(op);
	return c->is_script ? read_of(action_at(c, index)) : action_at(c, index)->step;
}

static bool next_peek(struct sim_command *c, struct coll_call *ret)
{
	static const struct slice argv[] = {{(const uint8_t *)"lrange", 6},
					    {(const uint8_t *)"k", 1},
					    {(const uint8_t *)"0", 1},
					    {(const uint8_t *)"-1", 2}};
	*ret = (struct coll_call){.command = coll_command_find(argv[0]), .argc = ARRAY_SIZE(argv), .argv = argv};
	return action_at(c, c->taken)->verb == VERB_PEEK;
}

static bool command(struct resp_op *op, struct coll_call *ret) { return next_peek(command_of(op), ret); }

static void keep_result(struct sim_command *c, bool is_evaluated, const struct msg_result *result)
{
	struct sim_action *a = action_at(c, c->taken);
	a->result = *result;
	buf_clear(&a->value);
	struct coll_call call;
	if (is_evaluated || !next_peek(c, &call)) {
		buf_append_slice(&a->value, result->value);
	} else {
		call.keys = &(struct coll_key){
			.exists = result->status == KV_OK, .type = result->type, .value = result->value};
		call.out = &a->value;
		if (coll_run(&call) != COLL_DONE)
			verdict_fail(c->record->verdict, "reply", UINT32_MAX, "T%u got a root without its pages",
				     c->txn);
	}
	c->op.reply_size += result->value.size;
}

static bool take(struct resp_op *op, uint32_t index, const struct msg_result *result)
{
	struct sim_command *c = command_of(op);
	KV_ASSERT(index == c->taken);
	keep_result(c, op->evaluated, result);
	c->taken++;
	return true;
}

static void rewind_command(struct resp_op *op)
{
	struct sim_command *c = command_of(op);
	sim_timer_cancel(&c->interpreter);
	for (uint32_t i = 0; i < c->count; i++)
		buf_clear(&c->actions[i].value);
	c->taken = 0;
	c->has_spoken = false;
}

/* --- scripts --- */

static void on_spoken(struct sim_timer *timer)
{
	struct sim_command *c = container_of(timer, struct sim_command, interpreter);
	c->has_spoken = true;
	resp_group_resume(&c->op);
}

static void interpret(struct resp_op *op)
{
	struct sim_command *c = command_of(op);
	KV_ASSERT(!c->interpreter.event && !c->has_spoken);
	usec_t most_us = c->slow_at == c->taken + 1 ? 3 * RESP_SLOW_US : INTERPRETER_MAX_US;
	c->interpreter.run = on_spoken;
	sim_timer_set(&c->interpreter, c->node, rng_below(&c->node->sim->rng, most_us));
}

static struct txn_step inner_step(struct resp_op *op, uint32_t index)
{
	struct sim_command *c = container_of(op, struct sim_command, inner);
	const struct sim_action *a = action_at(c, c->taken);
	return a->verb == VERB_APPEND ? read_of(a) : a->step;
}

static bool inner_take(struct resp_op *op, uint32_t index, const struct msg_result *result)
{
	keep_result(container_of(op, struct sim_command, inner), op->evaluated, result);
	return true;
}

static bool inner_command(struct resp_op *op, struct coll_call *ret)
{
	return next_peek(container_of(op, struct sim_command, inner), ret);
}

/** Of the present action. */
static enum resp_progress evaluate(struct sim_command *c, struct resp_view *view)
{
	static const struct resp_op_events events = {
		.step = inner_step, .take = inner_take, .command = inner_command};
	struct sim_action *a = action_at(c, c->taken);
	c->inner = (struct resp_op){.events = &events, .step_count = 1, .computes = true, .now = c->op.now};
	enum resp_progress progress = resp_view_run(view, &c->inner);
	if (progress != PROGRESS_ENDED)
		return progress;
	if (a->verb == VERB_APPEND) {
		struct txn_step put = a->step;
		buf_append_slice(&a->value, put.value);
		put.value = buf_slice(&a->value);
		put.update.action = UPDATE_SET;
		resp_view_write(view, &put, c->op.now);
		a->result.status = KV_OK;
	}
	return resp_view_waits(view) ? PROGRESS_WAITS : PROGRESS_ENDED;
}

static enum resp_progress run(struct resp_op *op, struct resp_view *view)
{
	struct sim_command *c = command_of(op);
	COVER_IF(!view, port_presumed);
	if (c->has_spoken && has_all_results(c)) {
		enum resp_progress ending = c->ending;
		c->ending = ending == PROGRESS_VOID ? PROGRESS_ENDED : ending;
		return ending;
	}
	if (c->has_spoken) {
		COVER_IF(!view, port_presumed_wrongly);
		enum resp_progress progress = view ? evaluate(c, view) : PROGRESS_VOID;
		if (progress != PROGRESS_ENDED)
			return progress;
		c->has_spoken = false;
		c->taken++;
		op->answers++;
	}
	if (!c->interpreter.event)
		interpret(op);
	return PROGRESS_WAITS;
}

/* --- replies --- */

/* A view knows that a pop has found nothing, and then no item is at stake. */
static bool pops(const struct sim_command *c)
{
	for (uint32_t i = 0; i < c->count; i++)
		if (c->actions[i].verb == VERB_POP &&
		    (c->op.method != METHOD_OPTIMISTIC || shows_item(&c->actions[i])))
			return true;
	return false;
}

static enum history_outcome judge_failure(struct sim_command *c, const struct msg_result *failure)
{
	struct sim *sim = c->node->sim;
	enum kv_status status = failure->status;
	bool is_own = c->is_doomed || (status == KV_CONDITION_FAILED && c->op.watches.count > 0);
	bool is_fault = failure->in_doubt || status_class(status) == STATUS_RETRY || status == KV_DEADLINE ||
			status == KV_CLOCK;
	bool is_lost = failure->in_doubt && pops(c) && sim->now_us - c->submitted_us < RESP_DOUBT_US / 2;
	if (!is_own && (is_lost || !is_fault || c->must_succeed))
		verdict_fail(&sim->verdict,
			     is_lost    ? "reply"
			     : is_fault ? "liveness"
					: "neighbour",
			     UINT32_MAX, "T%u failed%s with %s: %.*s", c->txn, failure->in_doubt ? " in doubt" : "",
			     status_name(status), (int)failure->message.size,
			     failure->message.size > 0 ? (const char *)failure->message.data : "");
	bool is_in_parts = c->op.method == METHOD_DIRECT && c->op.atomicity != ATOMIC_ALWAYS;
	return failure->in_doubt || is_in_parts ? HISTORY_DOUBT : HISTORY_REFUSED;
}

/* The manual's exception: only a request of its own can pop from a full disk. */
static bool is_lost_for_space(const struct sim_command *c)
{
	return c->op.method == METHOD_DIRECT && c->op.refused != 0 && pops(c) && c->actions[0].result.update.lost &&
	       sim_host_has_lacked_space(c->node);
}

static void done(struct resp_op *op, const struct msg_result *failure)
{
	struct sim_command *c = command_of(op);
	struct sim *sim = c->node->sim;
	enum history_outcome outcome = failure        ? judge_failure(c, failure)
				       : c->is_doomed ? HISTORY_REFUSED
						      : HISTORY_DONE;
	if (op->hurried && sim->now_us < RESP_DEADLINE_US / 2 && sim->cover.ops_doubt == 0)
		verdict_fail(&sim->verdict, "neighbour", UINT32_MAX,
			     "T%u lost its retries before any deadline had passed", c->txn);
	if (outcome == HISTORY_DONE && is_lost_for_space(c))
		outcome = HISTORY_DOUBT;
	trace_add(&sim->trace, sim->now_us, TRACE_answer, c->record->history.txns[c->txn].client, c->txn,
		  failure ? failure->status : KV_OK, outcome == HISTORY_DOUBT);
	if (outcome == HISTORY_DONE) {
		KV_ASSERT(has_all_results(c));
		COVER_IF(op->method == METHOD_DIRECT, port_direct);
		COVER_IF(op->method == METHOD_LOCKING, port_locking);
		COVER_IF(op->method == METHOD_OPTIMISTIC, port_optimistic);
		COVER_IF(op->watches.count > 0, port_watch_held);
		for (uint32_t i = 0; i < c->taken; i++)
			sim_record_result(c->record, action_at(c, i), op->method == METHOD_DIRECT);
	}
	sim->cover.ops_done += outcome == HISTORY_DONE;
	sim->cover.ops_doubt += outcome == HISTORY_DOUBT;
	sim->cover.ops_refused += outcome == HISTORY_REFUSED;
	serial_complete(&c->record->history, c->txn, outcome);
	c->ended(c);
}

void sim_command_submit(struct sim_command *c, struct resp_pipeline *p, uint32_t connection)
{
	static const struct resp_op_events fixed = {
		.step = step, .take = take, .command = command, .rewind = rewind_command, .done = done};
	static const struct resp_op_events script = {
		.step = step, .run = run, .warm_up = interpret, .rewind = rewind_command, .done = done};
	struct serial_history *h = &c->record->history;
	struct sim *sim = c->node->sim;
	struct resp_op *op = &c->op;
	c->txn = serial_invoke(h, connection);
	c->submitted_us = sim->now_us;
	c->is_doomed = c->is_script && (c->ending == PROGRESS_UNDONE || c->ending == PROGRESS_ABORTED);
	op->watches = (struct msg_txn){.count = c->actions[0].verb == VERB_WATCH, .steps = &c->actions[0].step};
	h->txns[c->txn].pipelined = true;
	bool has_one_key = op->watches.count == 0;
	for (struct sim_action *a = c->actions; a < c->actions + c->count; a++) {
		sim_record_add(c->record, a);
		has_one_key &= a->key == c->actions[0].key;
		c->is_doomed |= a->verb == VERB_FAIL || a->verb == VERB_STRAY;
		op->computes |= !c->is_script && a->verb == VERB_PEEK;
		op->writes |= c->is_script && a->step.kind == STEP_UPDATE;
	}
	op->declares_one_key = c->is_script && has_one_key && c->declared > 0;
	if (c->is_script)
		h->txns[c->txn].by_key = op->declares_one_key && p->order == RESP_ORDER_SCRIPT_KEY;
	else
		h->txns[c->txn].by_key = has_one_key && p->order != RESP_ORDER_CONNECTION;
	if (c->is_doomed)
		serial_tell(h, c->txn, /* committed= */ false);
	op->events = c->is_script ? &script : &fixed;
	op->step_count = MIN(c->count - op->watches.count, c->is_script ? c->declared : UINT32_MAX);
	op->policy = resp_level_in_force(&p->level.choice, (struct bucket_policy){0});
	resp_level_refresh(&op->policy, p->engine->core, SIM_TXN_BUCKET);
	trace_add(&sim->trace, sim->now_us, TRACE_invoke, connection, c->node->index, c->txn, 1);
	resp_pipeline_submit(p, op);
}

void sim_command_free(struct sim_command *c)
{
	sim_timer_cancel(&c->interpreter);
	for (uint32_t i = 0; i < c->count; i++) {
		buf_release(&c->actions[i].operand);
		buf_release(&c->actions[i].value);
	}
	free(c);
}
