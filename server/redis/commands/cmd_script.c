/* SPDX-License-Identifier: Apache-2.0 */
/* EVAL, EVALSHA, their read-only forms, and SCRIPT; see resp_program.h. After MULTI, SCRIPT waits for no other node. */
#include "base/clock.h"
#include "server/access/audit_event.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/program/resp_program.h"
#include "server/redis/session/resp_gate.h"
#include "server/redis/shared/resp_scripts.h"
#include "server/redis/shared/resp_share.h"
#include "server/script/script.h"

static void on_committed(struct resp_call *call, bool changed)
{
	resp_program_cache(call);
	resp_program_publish(call);
	call->failed = call->reply.data[0] == '-';
}

static void release_program(void *call) { resp_program_free(call); }

/* An earlier command of the connection may bring the script that it names. */
void cmd_eval(struct resp_call *call)
{
	static const struct resp_plan plan = {.committed = on_committed, .release = release_program};
	resp_program_add(call, call);
	if (resp_program_lacks_script(call))
		call->session->barrier = call;
	if (resp_program_lacks_script(call) && !resp_call_is_first(call)) {
		resp_program_free(call);
		call->state = CALL_WAITING;
		return;
	}
	call->plan = &plan;
	call->work = call;
	resp_program_start(call);
}

/** What a SCRIPT command waits for. */
struct script_work {
	struct resp_call *call;
	struct resp_script *script; /* LOAD */
	struct script_run *compiler;
	struct resp_ask ask;
	uint32_t next; /* EXISTS: the argument to look for */
	usec_t deadline_us;
	void (*reply)(struct resp_call *call);
};

static void work_free(void *data)
{
	struct script_work *w = data;
	if (w->compiler)
		script_cancel(w->compiler);
	resp_share_cancel(&w->ask);
	resp_script_unref(w->script);
	free(w);
}

static struct resp_scripts *scripts_of(const struct resp_call *call)
{
	return call->session->shard->server->resp->scripts;
}

static void finish(struct resp_call *call) { ((struct script_work *)call->work)->reply(call); }

/** REPLY follows once START, and whatever it has suspended the call for, is done. */
static void wait_for(struct resp_call *call, void (*start)(struct resp_call *call),
		     void (*reply)(struct resp_call *call))
{
	static const struct resp_plan plan = {.finish = finish, .release = work_free};
	struct script_work *w = xcalloc(1, sizeof *w);
	w->call = call;
	call->work = w;
	call->plan = &plan;
	w->reply = reply;
	start(call);
	if (call->pending == 0)
		reply(call);
}

static void on_shared(struct resp_ask *ask) { resp_call_resume(container_of(ask, struct script_work, ask)->call); }

static void share(struct script_work *w, uint16_t opcode, struct slice argument)
{
	if (resp_share_ask(w->call->session->shard, &w->ask, resp_call_user(w->call), opcode, argument, on_shared))
		resp_call_suspend(w->call);
}

/* ---- LOAD ---- */

static void reply_sha(struct resp_call *call)
{
	const struct script_work *w = call->work;
	resp_reply_text(resp_out(call), w->script->sha);
}

/** False, with the call failed, if the cache does not take SCRIPT. */
static bool keep(struct resp_call *call, struct resp_script *script)
{
	if (!resp_scripts_keep(scripts_of(call), script, resp_call_user(call), /* loaded= */ true))
		resp_call_fail(
			call,
			"OOM the script exceeds this user's share of the script cache; raise limits.memory, or have an admin run SCRIPT FLUSH");
	return !call->failed;
}

static void on_compiled(void *data, enum script_outcome outcome, struct slice reply)
{
	struct script_work *w = data;
	w->compiler = NULL;
	if (reply.data[0] == '-')
		resp_call_fail_as(w->call, reply);
	else if (keep(w->call, w->script))
		share(w, OP_SCRIPT_KEEP, w->script->source);
	resp_call_resume(w->call);
}

/** Nothing runs while a script is compiled, so only a damaged interpreter gets here. */
static void on_command(void *data, struct script_run *run, const struct script_command *command)
{
	script_answer(run, slice_str("-ERR SCRIPT LOAD runs no commands\r\n"));
}

static void compile(struct resp_call *call)
{
	static const struct script_events events = {.command = on_command, .done = on_compiled};
	struct script_work *w = call->work;
	w->script = resp_scripts_get(scripts_of(call), call->argv[2]);
	const struct script_request request = {.user = slice_str(call->session->caller.name),
					       .sha = w->script->sha,
					       .source = w->script->source,
					       .compile_only = true};
	w->compiler = script_start(resp_program_pool(call->session), &request, &events, w);
	resp_call_suspend(call);
}

/** That of the EXEC which rehearses CALL. */
static struct resp_script_draft *draft_of(const struct resp_call *call)
{
	KV_ASSERT(call->rehearsal);
	return resp_program_draft(call->session->barrier);
}

static void load(struct resp_call *call)
{
	if (!resp_gate_admit_user(call))
		return;
	if (!call->queued) {
		wait_for(call, compile, reply_sha);
		return;
	}
	struct resp_script *script = resp_scripts_get(scripts_of(call), call->argv[2]);
	if (call->rehearsal) {
		resp_script_draft_apply(draft_of(call), script);
	} else if (keep(call, script)) {
		resp_share_ask(call->session->shard, NULL, resp_call_user(call), OP_SCRIPT_KEEP, script->source,
			       NULL);
		resp_reply_text(resp_out(call), script->sha);
	}
	resp_script_unref(script);
}

/* ---- EXISTS ---- */

static bool is_cached(const struct resp_call *call, struct slice sha)
{
	struct resp_script *script = resp_scripts_find(scripts_of(call), sha);
	bool found = script != NULL;
	resp_script_unref(script);
	return found;
}

static void reply_cached(struct resp_call *call)
{
	struct buf *out = resp_out(call);
	resp_reply_array(out, call->argc - 2);
	for (uint32_t i = 2; i < call->argc; i++)
		resp_reply_integer(out, is_cached(call, call->argv[i]));
}

static void find_next(struct script_work *w);

static void on_found(struct resp_ask *ask)
{
	struct script_work *w = container_of(ask, struct script_work, ask);
	find_next(w);
	resp_call_resume(w->call);
}

static void find_next(struct script_work *w)
{
	struct resp_call *call = w->call;
	while (w->next < call->argc && clock_mono_us() < w->deadline_us) {
		struct slice sha = call->argv[w->next++];
		if (sha.size == SCRIPT_SHA_SIZE && !is_cached(call, sha) &&
		    resp_share_ask(call->session->shard, &w->ask, resp_call_user(call), OP_SCRIPT_FIND, sha,
				   on_found)) {
			resp_call_suspend(call);
			return;
		}
	}
}

static void find_all(struct resp_call *call)
{
	struct script_work *w = call->work;
	w->next = 2;
	w->deadline_us = clock_mono_us() + RESP_SHARE_US;
	find_next(w);
}

/* ---- FLUSH and KILL ---- */

static void reply_ok(struct resp_call *call) { resp_reply_status(resp_out(call), "OK"); }

static void flush_others(struct resp_call *call) { share(call->work, OP_SCRIPT_FLUSH, slice_of(NULL, 0)); }

static bool is_admin(struct resp_session *s)
{
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	const struct catalog_user *user = caller_user(&s->caller, catalog);
	return catalog && (!catalog->auth_enabled || (user && user->admin));
}

/** All users share the cache, and some clients do not recover from NOSCRIPT, so this is for admins. */
static void flush(struct resp_call *call)
{
	struct resp_session *s = call->session;
	const struct catalog *catalog = node_core_catalog(s->shard->node.core);
	if (call->argc > 3 ||
	    (call->argc == 3 && !resp_is(call->argv[2], "sync") && !resp_is(call->argv[2], "async"))) {
		resp_call_fail(call, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
		return;
	}
	if (call->rehearsal && is_admin(s))
		resp_script_draft_apply(draft_of(call), NULL);
	if (call->rehearsal || !resp_gate_admit_act(call))
		return;
	struct audit_line *line = audit_act_on_bucket(&s->caller, catalog, "script.flush", s->bucket.number);
	resp_scripts_flush(scripts_of(call));
	if (line)
		audit_end(line, KV_OK, slice_of(NULL, 0));
	if (!call->queued) {
		wait_for(call, flush_others, reply_ok);
		return;
	}
	resp_share_ask(s->shard, NULL, resp_call_user(call), OP_SCRIPT_FLUSH, slice_of(NULL, 0), NULL);
	reply_ok(call);
}

/** Writes are buffered, so unlike in Redis a script that has written can be killed too. */
static void kill_slow(struct resp_call *call)
{
	struct resp_session *s = call->session;
	if (resp_scripts_kill(scripts_of(call), is_admin(s) ? NULL : s->caller.name))
		reply_ok(call);
	else
		resp_call_fail(call, "NOTBUSY No scripts in execution right now.");
}

void cmd_script(struct resp_call *call)
{
	static const struct resp_subcommand subcommands[] = {
		{"load", 3, 3}, {"exists", 3, UINT32_MAX}, {"flush", 2, UINT32_MAX}, {"kill", 2, 2}, {NULL, 0, 0}};
	if (!resp_command_check_sub(call, subcommands))
		return;
	struct slice sub = call->argv[1];
	if (resp_is(sub, "load"))
		load(call);
	else if (resp_is(sub, "flush"))
		flush(call);
	else if (call->rehearsal)
		return;
	else if (resp_is(sub, "kill"))
		kill_slow(call);
	else if (call->queued)
		reply_cached(call);
	else
		wait_for(call, find_all, reply_cached);
}
