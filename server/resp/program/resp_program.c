/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/program/resp_program.h"

#include "base/clock.h"
#include "server/access/check.h"
#include "server/resp/commands/resp_commands.h"
#include "server/resp/session/resp_channel.h"
#include "server/script/script.h"
#include "server/shard/gate.h"
#include "server/shard/throttle.h"

#define HLC_UNITS_PER_US (HLC_UNITS_PER_MS / USEC_PER_MSEC + 1)

static const struct catalog *catalog_of(const struct resp_run *run)
{
	return node_core_catalog(run->call->session->shard->node.core);
}

static struct run_item *item_of(const struct resp_run *run) { return run_item_at(run, run->program.at); }

struct script_pool *resp_program_pool(struct resp_session *s)
{
	if (!s->shared->interpreters)
		s->shared->interpreters = script_pool_new(&s->shard->loop, &s->shard->server->stats, NULL);
	return s->shared->interpreters;
}

bool resp_program_may_read(struct resp_run *run, uint32_t bucket, struct slice key)
{
	const struct catalog *catalog = catalog_of(run);
	if (key.size == 0 || key.size > KEY_SIZE_MAX || !catalog)
		return false;
	const struct catalog_user *user = caller_user(&run->call->session->caller, catalog);
	return !catalog->auth_enabled || (user && catalog_allows(catalog, user, bucket, key, ACCESS_READ));
}

static void drop_command(struct resp_program *p)
{
	if (p->command)
		resp_call_free(TAKE_PTR(p->command));
}

void resp_program_reset(struct resp_run *run)
{
	struct resp_program *p = &run->program;
	if (p->script)
		script_cancel(p->script);
	drop_command(p);
	buf_release(&p->stopped);
	*p = (struct resp_program){0};
	ilist_init(&p->commands);
	for (uint32_t i = 0; i < run_item_count(run); i++) {
		struct run_item *item = run_item_at(run, i);
		resp_call_drop_effects(item->call);
		if (!item->refused)
			buf_clear(&item->reply);
	}
}

/** Counts SIZE bytes that the attempt holds until its commit. The call keeps the charge of its largest attempt. */
static void hold(struct resp_run *run, size_t size)
{
	run->program.size += size;
	if (run->program.size > RESP_RUN_SIZE_MAX)
		resp_call_fail(run->call,
			       RESP_TOO_LARGE " the replies and messages of a transaction may have at most %u MiB",
			       RESP_RUN_SIZE_MAX >> 20);
	else if (run->program.size > run->charged)
		resp_call_charge(run->call, run->program.size - run->charged);
	run->charged = MAX(run->charged, run->program.size);
}

static void end_item(struct resp_run *run, struct slice reply)
{
	hold(run, reply.size);
	buf_append_slice(&item_of(run)->reply, reply);
	run->program.at++;
}

/* ---- One command ---- */

/** The settings of the connection, which a command sees differently inside a run. */
struct own_settings {
	struct resp_bucket bucket;
	bool resp3;
};

static struct own_settings enter(struct resp_run *run)
{
	struct resp_session *s = run->call->session;
	const struct own_settings own = {s->bucket, s->resp3};
	s->bucket = run->program.bucket;
	s->resp3 = run->program.resp3;
	s->frozen = run->program.now;
	return own;
}

static void leave(struct resp_run *run, struct own_settings own)
{
	struct resp_session *s = run->call->session;
	run->program.bucket = s->bucket;
	s->bucket = own.bucket;
	s->resp3 = own.resp3;
	s->frozen = 0;
}

/** Scripts use TIME as a unique name, so no two runs of a shard get the same microsecond. What the view holds is alive. */
static void stop_clock(struct resp_run *run, const struct resp_view *view)
{
	struct resp_session *s = run->call->session;
	if (run->program.now != 0)
		return;
	hlc_t now = s->shared->run_time = MAX(resp_session_clock(s), s->shared->run_time + HLC_UNITS_PER_US);
	run->program.now = view->expires_ms != 0 ? MIN(now, hlc_from_ms(view->expires_ms) - 1) : now;
}

/** The run was admitted as a whole, so what its commands cost becomes a debt. A second attempt is free. */
static void pay(struct resp_run *run, struct msg_txn steps)
{
	struct resp_session *s = run->call->session;
	struct msg m = {.opcode = OP_TXN, .request.txn = steps};
	struct msg_txn *txn = &m.request.txn;
	uint32_t free_count = MIN(run->paid - run->program.cost, txn->count);
	run->program.cost += txn->count;
	run->paid = MAX(run->paid, run->program.cost);
	if (txn->count == free_count)
		return;
	txn->steps += free_count;
	txn->count -= free_count;
	throttle_charge(s->shard, &s->caller, catalog_of(run), &m);
}

static void check_access(struct resp_run *run, struct resp_call *command)
{
	struct resp_session *s = run->call->session;
	const struct msg m = {.opcode = OP_TXN, .request.txn = resp_txn_steps(&command->txn)};
	struct error err;
	uint32_t wait_ms;
	const char *why;
	enum kv_status status = msg_txn_check(&m.request.txn, &why);
	if (status != KV_OK)
		error_set(&err, status, "%s", why);
	else
		status = gate_check(s->shard, &s->caller, &m, /* paid= */ true, &err, &wait_ms);
	if (status != KV_OK)
		resp_call_fail_result(command,
				      &(struct msg_result){.status = status, .message = slice_str(err.message)},
				      /* in_doubt= */ false);
}

/** Calls the function of the program's command, which replies or yields steps. */
static void prepare_command(struct resp_run *run)
{
	struct resp_call *command = run->program.command;
	const struct own_settings own = enter(run);
	struct resp_session *s = command->session;
	if ((command->command->flags & (RESP_READ | RESP_WRITE)) && !resp_bucket_resolve(s))
		resp_call_fail(command, "TRYAGAIN database 0 does not exist yet; use it once outside a script");
	command->request = (struct msg_request){.bucket = s->bucket.number};
	command->begun = true; /* no rate limit refuses it */
	if (!command->failed && (command->command->flags & RESP_PUBLISHES))
		resp_publish_rehearse(command);
	else if (!command->failed)
		command->command->run(command);
	leave(run, own);
	if (!command->failed && command->txn.steps.size > 0)
		check_access(run, command);
}

/** False, with the command failed, if TXN was refused. */
static bool apply(struct resp_run *run, struct resp_view *view, const struct msg_txn *txn, resp_take_fn *take)
{
	struct resp_call *command = run->program.command;
	CLEANUP(buf_release) struct buf scratch = BUF_INIT;
	CLEANUP(free_ptr) struct step_result *results = xmalloc(MAX(txn->count, 1u) * sizeof *results);
	struct response response = {.status = KV_OK};
	if (txn->count > 0)
		response = resp_view_apply(view, txn, hlc_ms(run->program.now), &scratch, results);
	if (response.status != KV_OK)
		resp_call_fail_result(command,
				      &(struct msg_result){.status = response.status, .message = response.message},
				      /* in_doubt= */ false);
	else if (take)
		take(command, results);
	return !command->failed;
}

/** A script yields the thread after each command, and has a time limit. The other commands of a run follow without a pause. */
static bool may_walk(struct resp_run *run, struct resp_view *view, const struct msg_txn *txn)
{
	struct resp_program *p = &run->program;
	p->walked += p->script ? 0 : resp_view_collections_size(view, txn);
	if (p->walked > TXN_MADE_MAX)
		resp_call_fail(
			run->call,
			RESP_TOO_LARGE
			" a transaction may go through at most %u MiB of collections, counting each use; use fewer commands or keys",
			TXN_MADE_MAX >> 20);
	return !run->call->failed;
}

static void evaluate_command(struct resp_run *run, struct resp_view *view)
{
	struct resp_call *command = run->program.command;
	const struct msg_txn txn = resp_txn_steps(&command->txn);
	const struct own_settings own = enter(run);
	pay(run, txn);
	if (apply(run, view, &txn, command->txn.take) && command->plan && command->plan->finish)
		command->plan->finish(command);
	const struct msg_txn stores = resp_txn_of(&command->txn.stores);
	if (!command->failed && stores.count > 0)
		apply(run, view, &stores, NULL);
	leave(run, own);
}

/** True if COMMAND uses only keys that the script of ITEM has declared. A message must follow all earlier writes. */
static bool keeps_to_keys(const struct run_item *item, const struct resp_call *command)
{
	for (uint32_t i = 0; i < command->task_count; i++) {
		uint32_t k = 0;
		while (k < item->key_count && !slice_equal(item->call->argv[3 + k], command->tasks[i].key))
			k++;
		if (k == item->key_count)
			return false;
	}
	return command->failed || !(command->command->flags & RESP_PUBLISHES);
}

/* ---- Scripts ---- */

static bool is_for_scripts(const struct resp_command *row)
{
	if (row->key_step >= 0)
		return row->run != cmd_watch && !(row->flags & RESP_SCRIPT);
	return row->run == cmd_select || ((row->flags & RESP_QUEUES) && !(row->flags & RESP_ALONE) &&
					  row->run != cmd_config && row->run != cmd_script);
}

/** Fails COMMAND, with the words of Redis, unless a script may call it. */
static void check_for_script(struct resp_call *command, bool read_only)
{
	const struct resp_command *row = command->command;
	const char *why = row ? NULL : resp_command_why_missing(command->argv[0]);
	if (why)
		resp_call_fail(command,
			       RESP_UNSUPPORTED
			       " This Redis command is not allowed from script: kvd lacks '%.*s'; %s",
			       RESP_QUOTE(command->argv[0]), why);
	else if (!row)
		resp_call_fail(command, "ERR Unknown Redis command called from script");
	else if (row->arity > 0 ? command->argc != (uint32_t)row->arity : command->argc < (uint32_t)-row->arity)
		resp_call_fail(command, "ERR Wrong number of args calling Redis command from script");
	else if (!is_for_scripts(row) && row->key_step < 0 && (row->flags & (RESP_READ | RESP_WRITE)) &&
		 !(row->flags & RESP_SUBSCRIBED))
		resp_call_fail(command,
			       RESP_UNSUPPORTED " kvd cannot run '%s' in a script, because it uses all keys",
			       row->name);
	else if (!is_for_scripts(row))
		resp_call_fail(command, "ERR This Redis command is not allowed from script");
	else if (read_only && (row->flags & RESP_WRITE))
		resp_call_fail(command, "ERR Write commands are not allowed from read-only scripts.");
}

/** redis.acl_check_cmd */
static void answer_check(struct resp_run *run)
{
	struct resp_program *p = &run->program;
	struct resp_call *command = p->command;
	if (command->command && !command->failed)
		prepare_command(run);
	const char *reply = resp_call_is_denied(command) ? ":0\r\n" : ":1\r\n";
	script_answer(
		p->script,
		slice_str(command->command ? reply : "-ERR Invalid command passed to redis.acl_check_cmd()\r\n"));
	drop_command(p);
}

static void on_command(void *data, struct script_run *script, const struct script_command *asked)
{
	struct resp_run *run = data;
	KV_ASSERT(script == run->program.script && !run->program.command);
	run->program.asked = asked;
	run->wake(run);
}

static void take_asked(struct resp_run *run)
{
	struct resp_program *p = &run->program;
	const struct script_command *asked = TAKE_PTR(p->asked);
	p->command = resp_call_of(run->call->session, asked->argv, asked->argc, &p->commands);
	p->resp3 = asked->resp3;
	check_for_script(p->command, asked->read_only && !asked->check_only);
	if (asked->check_only) {
		answer_check(run);
		return;
	}
	if (!p->command->failed)
		prepare_command(run);
	struct run_item *item = item_of(run);
	if (item->key_count <= RESP_SCRIPT_KEYS && item->script->habit != HABIT_STRAYS &&
	    !keeps_to_keys(item, p->command))
		item->script->habit = HABIT_STRAYS;
	if (!run->is_first && !keeps_to_keys(item, p->command))
		p->state = PROGRAM_STRAYED;
}

static bool is_compile_error(struct slice reply)
{
	const struct slice start = slice_str("-ERR Error compiling script");
	return reply.size >= start.size && slice_equal(slice_of(reply.data, start.size), start);
}

static void on_done(void *data, enum script_outcome outcome, struct slice reply)
{
	struct resp_run *run = data;
	struct resp_program *p = &run->program;
	struct run_item *item = item_of(run);
	enum script_habit unknown = HABIT_UNKNOWN;
	p->script = NULL;
	p->started_us = 0;
	if (outcome == SCRIPT_DIVERGED) {
		p->state = PROGRAM_AGAIN;
	} else if (outcome == SCRIPT_STOPPED) {
		p->state = PROGRAM_STOPPED;
		buf_append_slice(&p->stopped, reply);
	} else {
		atomic_compare_exchange_strong(&item->script->habit, &unknown, HABIT_DECLARES);
		if (!(item->call->command->flags & RESP_BY_SHA) && !is_compile_error(reply))
			resp_scripts_keep(run->call->session->shard->server->resp->scripts, item->script,
					  /* loaded= */ false);
		end_item(run, reply);
	}
	run->wake(run);
}

static void start_script(struct resp_run *run)
{
	static const struct script_events events = {.command = on_command, .done = on_done};
	const struct run_item *item = item_of(run);
	const struct resp_call *call = item->call;
	struct resp_session *s = call->session;
	const struct slice *keys = call->argv + 3;
	const struct script_request request = {.user = slice_str(s->caller.name),
					       .sha = item->script->sha,
					       .source = item->script->source,
					       .keys = keys,
					       .key_count = item->key_count,
					       .args = keys + item->key_count,
					       .arg_count = call->argc - 3 - item->key_count,
					       .read_only = !(call->command->flags & RESP_WRITE),
					       .resp3 = s->resp3};
	run->program.script = script_start(resp_program_pool(s), &request, &events, run);
}

void resp_program_start_early(struct resp_run *run)
{
	const struct run_item *item = item_of(run);
	if (item->script && !item->refused && item->script->habit == HABIT_DECLARES)
		start_script(run);
}

/** The declared keys are read together and beforehand, so that no interpreter is idle meanwhile. False while they are. */
static bool begin_script(struct resp_run *run, struct resp_view *view)
{
	const struct run_item *item = item_of(run);
	const struct slice *keys = item->call->argv + 3;
	bool lacks = false;
	for (uint32_t i = 0; i < MIN(item->key_count, RESP_PREFETCH_KEYS); i++)
		lacks |= resp_program_may_read(run, item->bucket.number, keys[i]) &&
			 resp_view_want(view, item->bucket.number, keys[i]);
	if (lacks)
		return false;
	stop_clock(run, view);
	run->program.started_us = clock_mono_us();
	if (run->program.first_started_us == 0)
		run->program.first_started_us = run->program.started_us;
	if (!run->program.script)
		start_script(run);
	return true;
}

/* ---- The program ---- */

static void start_command(struct resp_run *run)
{
	struct resp_program *p = &run->program;
	const struct resp_call *call = item_of(run)->call;
	p->command = resp_call_of(call->session, call->argv, call->argc, &p->commands);
	p->resp3 = call->session->resp3;
	if (!p->command->failed)
		prepare_command(run);
}

static void end_command(struct resp_run *run)
{
	struct resp_program *p = &run->program;
	struct resp_call *command = p->command;
	if (p->script) {
		script_answer(p->script, buf_slice(&command->reply));
		p->answer_count++;
	} else if (resp_call_is_denied(command)) { /* as without scripts, EXEC then runs none of its commands */
		resp_call_fail_as(run->call, buf_slice(&command->reply));
	} else {
		end_item(run, buf_slice(&command->reply));
	}
	if (p->script && !command->failed && (command->command->flags & RESP_PUBLISHES)) {
		pay(run, (struct msg_txn){1, &(struct txn_step){.bucket = command->request.bucket}});
		hold(run, command->size);
		ilist_remove(&command->link);
		ilist_push_back(&item_of(run)->call->effects, &TAKE_PTR(p->command)->link);
	}
	drop_command(p);
}

/** False while it waits. */
static bool take_step(struct resp_run *run, struct resp_view *view)
{
	struct resp_program *p = &run->program;
	if (p->command) {
		const struct msg_txn txn = resp_txn_steps(&p->command->txn);
		bool has_steps = !p->command->failed && p->command->txn.take;
		if (has_steps && resp_view_want_steps(view, &txn))
			return false;
		stop_clock(run, view);
		if (has_steps && !may_walk(run, view, &txn))
			return false;
		if (has_steps)
			evaluate_command(run, view);
		end_command(run);
		return true;
	}
	if (p->started_us != 0 && !p->asked)
		return false;
	if (p->started_us != 0) {
		take_asked(run);
		return true;
	}
	const struct run_item *item = item_of(run);
	p->bucket = item->bucket;
	if (item->refused)
		p->at++;
	else if (item->script)
		return begin_script(run, view);
	else
		start_command(run);
	return true;
}

enum program_state resp_program_advance(struct resp_run *run, struct resp_view *view)
{
	struct resp_program *p = &run->program;
	while (p->state == PROGRAM_RUNS && !run->call->failed) {
		const char *why;
		if (resp_view_check(view, &why) != KV_OK)
			break;
		if (p->at == run_item_count(run))
			p->state = PROGRAM_ENDED;
		else if (!take_step(run, view))
			break;
	}
	return run->call->failed ? PROGRAM_FAILED : p->state;
}
