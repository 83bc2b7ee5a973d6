/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/program/resp_run.h"

#include "base/clock.h"
#include "server/resp/commands/resp_commands.h"
#include "server/resp/engine/resp_batch.h"
#include "server/resp/session/resp_access.h"
#include "server/shard/throttle.h"

#define NO_SCRIPT_ERROR "NOSCRIPT No matching script. Please use EVAL."

static struct resp_scripts *scripts_of(const struct resp_call *call)
{
	return call->session->shard->server->resp->scripts;
}

void resp_run_free(struct resp_run *run)
{
	if (!run)
		return;
	resp_batch_leave(run);
	resp_program_reset(run);
	resp_share_cancel(&run->ask);
	for (uint32_t i = 0; i < run_item_count(run); i++) {
		resp_script_unref(run_item_at(run, i)->script);
		buf_release(&run_item_at(run, i)->reply);
	}
	buf_release(&run->items);
	free(run);
}

/* ---- Items ---- */

static void refuse_item(struct run_item *item, const char *error)
{
	item->refused = true;
	resp_reply_error(&item->reply, "%s", error);
}

static void parse_script(struct run_item *item)
{
	const struct resp_call *call = item->call;
	bool by_sha = call->command->flags & RESP_BY_SHA;
	int64_t count;
	struct script_source source;
	if (by_sha && call->argv[1].size != SCRIPT_SHA_SIZE)
		refuse_item(item, NO_SCRIPT_ERROR);
	else if (!decimal_parse(call->argv[2], &count))
		refuse_item(item, RESP_INTEGER_ERROR);
	else if (count > call->argc - 3)
		refuse_item(item, "ERR Number of keys can't be greater than number of args");
	else if (count < 0)
		refuse_item(item, "ERR Number of keys can't be negative");
	else if (!by_sha && !script_source_parse(call->argv[1], &item->reply, &source))
		item->refused = true;
	else
		item->key_count = (uint32_t)count;
	if (!item->refused)
		item->script = by_sha ? resp_scripts_find(scripts_of(call), call->argv[1])
				      : resp_scripts_get(scripts_of(call), call->argv[1]);
}

void resp_run_open(struct resp_call *call, void (*reply)(struct resp_call *call, bool changed))
{
	KV_ASSERT(!call->run);
	call->run = xcalloc(1, sizeof *call->run);
	call->run->call = call;
	call->run->reply = reply;
	call->run->is_first = true;
	resp_program_reset(call->run);
}

void resp_run_add(struct resp_call *call, struct resp_call *queued)
{
	struct run_item item = {.call = queued, .bucket = call->session->bucket};
	if (queued->command->flags & RESP_SCRIPT)
		parse_script(&item);
	buf_append(&call->run->items, &item, sizeof item);
}

/* ---- From its turn to its reply ---- */

static void find_scripts(struct resp_run *run, bool has_asked);

static void on_asked(struct resp_ask *ask) { find_scripts(container_of(ask, struct resp_run, ask), true); }

/** Asks the other nodes for the scripts that this one lacks, one at a time. Then the run enters a batch. */
static void find_scripts(struct resp_run *run, bool has_asked)
{
	for (; run->finding < run_item_count(run); run->finding++, has_asked = false) {
		struct run_item *item = run_item_at(run, run->finding);
		if (!(item->call->command->flags & RESP_SCRIPT) || item->refused || item->script)
			continue;
		item->script = resp_scripts_find(scripts_of(run->call), item->call->argv[1]);
		if (item->script)
			continue;
		if (!has_asked && clock_mono_us() < run->deadline_us &&
		    resp_share_ask(run->call->session->shard, &run->ask, OP_SCRIPT_FIND, item->call->argv[1],
				   on_asked))
			return;
		refuse_item(item, NO_SCRIPT_ERROR);
	}
	resp_batch_enter(run);
}

/** A run needs one token to start, so that no rate limit stops it halfway. False if the call has failed. */
static bool pass_rate_limits(struct resp_call *call)
{
	struct resp_session *s = call->session;
	const struct msg m = {.opcode = OP_GET, .request.bucket = run_item_at(call->run, 0)->bucket.number};
	struct error err;
	uint32_t wait_ms;
	if (throttle_admit(s->shard, &s->caller, node_core_catalog(s->shard->node.core), &m, &err, &wait_ms) !=
	    KV_OK)
		resp_call_fail(call, "TRYAGAIN %s", err.message);
	call->run->paid = 1;
	return !call->failed;
}

/** The earlier commands on its keys have ended. */
static void take_turn(struct resp_call *call)
{
	struct resp_run *run = call->run;
	if (run->is_first && !resp_call_is_first(call)) {
		resp_tasks_postpone(call);
	} else if (run->paid == 0 && !pass_rate_limits(call)) {
		resp_tasks_end_together(call);
	} else {
		run->since = resp_session_clock(call->session);
		run->deadline_us = clock_mono_us() + RESP_RUN_DEADLINE_US;
		find_scripts(run, /* has_asked= */ false);
	}
}

void resp_run_effects(struct resp_call *queued)
{
	for (struct ilink *link = ilist_first(&queued->effects); link; link = ilist_next(&queued->effects, link)) {
		struct resp_call *effect = container_of(link, struct resp_call, link);
		effect->command->run(effect);
	}
	resp_call_drop_effects(queued);
}

static void reply(struct resp_call *call)
{
	struct resp_run *run = call->run;
	if (run->program.state == PROGRAM_STOPPED && !run->changed) {
		resp_call_fail_as(call, buf_slice(&run->program.stopped));
	} else if (run->reply) {
		for (uint32_t i = 0; i < run_item_count(run); i++) {
			struct run_item *item = run_item_at(run, i);
			item->call->reply = item->reply;
			item->reply = BUF_INIT;
		}
		run->reply(call, run->changed);
	} else {
		struct slice only = buf_slice(&run_item_at(run, 0)->reply);
		resp_run_effects(call);
		if (only.data[0] == '-')
			resp_call_fail_as(call, only);
		else
			buf_append_slice(resp_out(call), only);
	}
}

void resp_run_submit(struct resp_call *call)
{
	call->txn.take_turn = take_turn;
	call->txn.finish = reply;
	call->task_count = MAX(call->task_count, 1u);
	resp_tasks_start_together(call);
}

/*
 * Commands are ordered by their keys, and a script's declared keys are all that is known beforehand. So a script overlaps
 * with the rest of a pipeline only if it has run before, and has never used another key.
 */
void resp_run_script(struct resp_call *call)
{
	struct resp_session *s = call->session;
	resp_run_open(call, NULL);
	resp_run_add(call, call);
	const struct run_item *item = run_item_at(call->run, 0);
	if (item->refused) {
		resp_call_fail_as(call, buf_slice(&item->reply));
		return;
	}
	call->run->is_first =
		!item->script || item->script->habit != HABIT_DECLARES || item->key_count > RESP_SCRIPT_KEYS;
	if (call->run->is_first && ilist_last(&s->calls) == &call->link)
		s->barrier = call;
	if (call->run->is_first && !resp_call_is_first(call)) {
		resp_run_free(TAKE_PTR(call->run));
		call->state = CALL_WAITING;
		return;
	}
	call->task_count = MIN(item->key_count, RESP_SCRIPT_KEYS);
	for (uint32_t i = 0; i < call->task_count; i++)
		call->tasks[i].key = call->argv[3 + i];
	resp_run_submit(call);
}

/* ---- Commands on several keys ---- */

void resp_run_writes(struct resp_call *call, struct slice key)
{
	KV_ASSERT(call->task_count < resp_command_key_count(call->command, call->argc));
	call->tasks[call->task_count++].key = key;
	resp_call_check_key(call, key);
}

void resp_run_reads(struct resp_call *call, struct slice key)
{
	resp_run_writes(call, key);
	resp_txn_add(call, key, (struct txn_step){.kind = STEP_READ});
}

void resp_run_start(struct resp_call *call, resp_take_fn *compute)
{
	KV_ASSERT(call->command->flags & RESP_RUNS);
	if (call->failed)
		return;
	if (call->queued) {
		call->txn.take = compute;
		return;
	}
	buf_release(&call->txn.steps);
	resp_run_open(call, NULL);
	resp_run_add(call, call);
	call->run->is_first = false;
	resp_run_submit(call);
}

static void add_store(struct resp_call *call, struct slice key, struct txn_step step)
{
	if (!call->failed && resp_access_check_ahead(call, OP_PUT, key))
		resp_txn_store(call, key, step);
}

void resp_run_store(struct resp_call *call, struct slice key, enum value_type type, struct slice value,
		    bool keeps_ttl)
{
	uint32_t size_max = call->session->conn->set->config.value_size_max;
	if (value.size > size_max)
		resp_call_fail(call, RESP_TOO_LARGE " the value has %zu bytes, but limits.value_size is %u",
			       value.size, size_max);
	add_store(call, key,
		  (struct txn_step){STEP_UPDATE, .value = value, .type = type,
				    .update = {.action = UPDATE_SET, .keep_ttl = keeps_ttl}});
}

void resp_run_delete(struct resp_call *call, struct slice key)
{
	add_store(call, key, (struct txn_step){STEP_UPDATE, .update.action = UPDATE_DELETE});
}
