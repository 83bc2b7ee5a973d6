/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/program/resp_program.h"

#include "base/clock.h"
#include "server/redis/engine/resp_group.h"
#include "server/redis/engine/resp_view.h"
#include "server/redis/program/resp_asked.h"
#include "server/redis/program/resp_listing.h"
#include "server/redis/program/resp_lookahead.h"
#include "server/redis/program/resp_series.h"
#include "server/redis/session/resp_audience.h"
#include "server/redis/session/resp_gate.h"
#include "server/redis/session/resp_naming.h"
#include "server/redis/session/resp_tracking.h"
#include "server/redis/shared/resp_scripts.h"
#include "server/redis/shared/resp_share.h"

#define NO_SCRIPT_ERROR "NOSCRIPT No matching script. Please use EVAL."

struct resp_program_item {
	struct resp_call *call;
	struct resp_bucket bucket;  /* that was selected */
	struct resp_script *script; /* a reference; NULL for another command, or if it is not found */
	uint32_t key_count;         /* that the script declares */
	bool is_invalid;            /* the script does not compile */
};

struct resp_program_attempt {
	uint32_t at;                         /* the item that is being executed */
	bool has_begun;                      /* that item */
	struct script_run *script;           /* while the interpreter runs it */
	enum script_outcome outcome;         /* of the last script */
	struct resp_bucket bucket;           /* selected within the item */
	const struct script_command *asked;  /* by the script, and not yet looked at */
	struct resp_call *command;           /* that is being evaluated, or NULL */
	bool resp3;                          /* its protocol */
	bool is_counted;                     /* it publishes, and resp_audience_count has been called for it */
	struct resp_listing listing;         /* of that command */
	uint32_t listed;                     /* keys of the longest one */
	usec_t extra_us;                     /* resp_view_extra_us, as of the last command */
	usec_t delay_us, earlier_delay_us;   /* script_delay_us of the present script, and of those before it */
	const struct script_command *called; /* what `asked` was when it came */
	struct resp_series series;
	struct resp_lookahead lookahead;
};

struct resp_program {
	struct resp_call *call;
	struct buf items;      /* of struct resp_program_item */
	struct ilist commands; /* holds the command of a script */
	struct resp_program_attempt a;
	struct resp_tab tab;
	usec_t started_us; /* its first script */
	uint32_t finding;  /* items whose scripts were looked for */
	uint32_t cached;   /* items that resp_program_cache has passed */
	struct resp_script_draft draft;
	struct resp_ask ask;
	struct resp_audience audience;
	struct resp_killable killable;
};

static uint32_t item_count(const struct resp_program *p)
{
	return (uint32_t)(p->items.size / sizeof(struct resp_program_item));
}

static struct resp_program_item *item_at(const struct resp_program *p, uint32_t index)
{
	KV_ASSERT(index < item_count(p));
	return (struct resp_program_item *)(void *)p->items.data + index;
}

static struct resp_scripts *scripts_of(const struct resp_call *call)
{
	return call->session->shard->server->resp->scripts;
}

struct script_pool *resp_program_pool(struct resp_session *s)
{
	if (!s->shared->interpreters)
		s->shared->interpreters =
			script_pool_new(&s->shard->loop, &s->shard->server->stats, &s->shard->server->budget, NULL);
	return s->shared->interpreters;
}

/* ---- Scripts ---- */

static void on_command(void *data, struct script_run *script, const struct script_command *asked)
{
	struct resp_program *p = data;
	KV_ASSERT(script == p->a.script && !p->a.command);
	p->a.asked = p->a.called = asked;
	resp_group_resume(&p->call->op);
}

static void on_grown(void *data, size_t size)
{
	struct resp_op *op = &((struct resp_program *)data)->call->op;
	op->program_memory = MAX(op->program_memory, size);
	resp_group_resume(op);
}

static bool is_compile_error(struct slice reply)
{
	const struct slice start = slice_str("-ERR Error compiling script");
	return reply.size >= start.size && slice_equal(slice_of(reply.data, start.size), start);
}

static void end_item(struct resp_program *p)
{
	struct resp_call *call = item_at(p, p->a.at++)->call;
	p->a.has_begun = false;
	resp_steps_count_reply(p->call, call->reply.size);
	resp_call_charge_reply(call);
}

static void on_done(void *data, enum script_outcome outcome, struct slice reply)
{
	struct resp_program *p = data;
	struct resp_program_item *item = item_at(p, p->a.at);
	p->a.script = NULL;
	p->a.earlier_delay_us += p->a.delay_us;
	p->a.delay_us = 0;
	p->a.outcome = outcome;
	if (outcome == SCRIPT_STOPPED) {
		resp_call_fail_as(p->call, reply);
	} else if (outcome == SCRIPT_REPLIED) {
		item->is_invalid = is_compile_error(reply);
		buf_append_slice(&item->call->reply, reply);
		end_item(p);
	}
	resp_group_resume(&p->call->op);
}

static void start_script(struct resp_program *p, bool speculative)
{
	static const struct script_events events = {.command = on_command, .done = on_done, .grown = on_grown};
	const struct resp_program_item *item = item_at(p, p->a.at);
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
					       .resp3 = s->resp3,
					       .speculative = speculative};
	p->a.script = script_start(resp_program_pool(s), &request, &events, p);
}

/** What a script does up to its first command depends on no key, and the interpreter takes many starts in one exchange. */
static void warm_up(struct resp_op *op)
{
	struct resp_program *p = resp_call_of_op(op)->program;
	if (item_at(p, 0)->call == p->call)
		start_script(p, /* speculative= */ true);
}

/** The scripts of one EXEC count together. The time in which a busy machine does not run them is left out. */
static void watch_time(struct resp_program *p)
{
	usec_t took_us = p->started_us != 0 && p->a.at < item_count(p) ? clock_mono_us() - p->started_us : 0;
	usec_t limit_us =
		RESP_SCRIPT_US + MIN(p->a.extra_us + (usec_t)p->a.listed * RESP_LISTED_US, RESP_EXTRA_MAX_US);
	if (took_us < RESP_SLOW_US / 2)
		return;
	if (p->a.script)
		p->a.delay_us = script_delay_us(p->a.script);
	resp_scripts_list(scripts_of(p->call), &p->killable, p->call->session->caller.name);
	if (p->killable.killed)
		resp_call_fail(p->call, "ERR Script killed by user with SCRIPT KILL...");
	else if (took_us >= limit_us + p->a.earlier_delay_us + p->a.delay_us)
		resp_call_fail(p->call, RESP_REFUSED " the script did not end within %u s, so nothing was changed",
			       (unsigned)(limit_us / USEC_PER_SEC));
}

/* ---- One command ---- */

/** Inside a program a command sees other settings than those of its connection. A second call changes back. */
static void swap_settings(struct resp_program *p)
{
	struct resp_session *s = p->call->session;
	const struct resp_bucket bucket = s->bucket;
	bool resp3 = s->resp3;
	s->bucket = p->a.bucket;
	s->resp3 = p->a.resp3;
	s->frozen = s->frozen != 0 ? 0 : p->call->op.now;
	p->a.bucket = bucket;
	p->a.resp3 = resp3;
}

static void begin_command(struct resp_program *p, struct resp_call *command)
{
	p->a.command = command;
	p->a.is_counted = false;
	command->begun = true;
	command->op.now = p->call->op.now;
	command->op.scripted = p->a.script != NULL;
	if (!command->op.events)
		return;

	if (!resp_gate_admit_steps(command)) {
		if (!p->a.script) /* as without scripts, EXEC then runs none of its commands */
			resp_call_fail_as(p->call, buf_slice(&command->reply));
		return;
	}

	resp_gate_charge(p->call, &p->tab, command->bucket, command->op.step_count);
	if (command->session->tracking)
		resp_tracking_note(p->call, command);
}

static void answer_script(struct resp_program *p, struct resp_view *view, struct resp_call *command)
{
	struct resp_call *item = item_at(p, p->a.at)->call;
	const struct lookahead_script script = {p->a.script, p->a.called, item->argv + 3,
						item_at(p, p->a.at)->key_count};
	uint32_t bucket = command->bucket;
	struct slice reply;
	p->a.asked = resp_lookahead_take(&p->a.lookahead, &script, view, command, &reply);
	if (!p->a.asked) {
		p->a.asked = resp_series_answer(&p->a.series, p->a.script, view->deletions, reply);
		p->call->op.answers += item == p->call;
	}
	if (command->failed || !command->rehearsal) {
		resp_call_free(command);
		return;
	}
	if (!resp_bucket_of_database_0(command->session, &bucket))
		bucket = command->bucket;
	resp_gate_charge(p->call, &p->tab, bucket, 1);
	resp_steps_count_reply(p->call, command->size);
	ilist_remove(&command->link);
	ilist_push_back(&item->effects, &command->link);
}

/** A script can catch only a missing grant. It could not do without the keys that a limit has kept from it. */
static enum resp_progress list_keys(struct resp_program *p, struct resp_view *view)
{
	struct resp_call *command = p->a.command;
	bool has_ended = resp_listing_run(&p->a.listing, command, view);
	p->a.listed = MAX(p->a.listed, p->a.listing.key_count);
	p->call->op.program_memory = MAX(p->call->op.program_memory, command->size);
	p->call->op.answers = 0; /* so that its group does not presume that it has ended */
	if (!has_ended)
		return PROGRESS_WAITS;
	if (p->a.listing.page_count > 0)
		resp_gate_charge(p->call, &p->tab, command->bucket, p->a.listing.page_count);
	resp_call_charge_reply(command);
	return command->failed && !resp_call_is_denied(command) ? PROGRESS_ABORTED : PROGRESS_ENDED;
}

static void on_counted(struct resp_audience *audience)
{
	resp_group_resume(&container_of(audience, struct resp_program, audience)->call->op);
}

/** Rehearses a PUBLISH again, once the subscriptions on other nodes are counted. */
static enum resp_progress count_audience(struct resp_program *p)
{
	struct resp_call *command = p->a.command;
	bool is_known =
		p->a.is_counted ? !resp_audience_waits(&p->audience) : resp_audience_count(&p->audience, command);
	p->a.is_counted = true;
	if (!is_known) {
		p->call->op.answers = 0; /* as for a listing */
		return PROGRESS_WAITS;
	}
	if (command->numbers[0] > 0) {
		buf_clear(&command->reply);
		command->command->run(command);
	}
	return PROGRESS_ENDED;
}

static void extend_time(struct resp_program *p, const struct resp_view *view)
{
	usec_t extra_us = MAX(p->a.extra_us, resp_view_extra_us(view));
	if (p->a.script)
		script_extend(p->a.script, extra_us - p->a.extra_us);
	p->a.extra_us = extra_us;
}

/** A deletion list takes only keys of named buckets, so the naming of a database cannot wait for the commit. */
static bool awaits_name(struct resp_program *p, struct resp_view *view)
{
	const struct resp_call *command = p->a.command;
	if (!view->deletions || !command->op.events || command->failed || !(command->command->flags & RESP_WRITE) ||
	    !resp_naming_delays(p->call, command->bucket, NEED_WRITE_LOCKS))
		return false;
	view->retry_us = resp_engine_now_us(view->engine) + RESP_FLUSH_PAUSE_US;
	return true;
}

static enum resp_progress evaluate_command(struct resp_program *p, struct resp_view *view)
{
	struct resp_call *command = p->a.command;
	enum resp_progress progress = PROGRESS_ENDED;
	if (awaits_name(p, view))
		return PROGRESS_VOID;
	if (command->op.events && !command->failed) {
		swap_settings(p);
		progress = resp_steps_run(&command->op, view);
		swap_settings(p);
		extend_time(p, view);
	} else if (p->a.script && (p->a.listing.command || command->parts.size > 0)) {
		progress = list_keys(p, view);
	} else if (command->rehearsal && !command->failed) {
		progress = count_audience(p);
	}
	if (progress == PROGRESS_ABORTED)
		resp_call_fail_as(p->call, buf_slice(&command->reply));
	if (progress != PROGRESS_ENDED || resp_view_waits(view))
		return progress == PROGRESS_ENDED ? PROGRESS_WAITS : progress;
	p->a.command = NULL;
	if (p->a.script)
		answer_script(p, view, command);
	else
		end_item(p);
	return PROGRESS_ENDED;
}

/* ---- An attempt ---- */

static void begin_item(struct resp_program *p)
{
	const struct resp_program_item *item = item_at(p, p->a.at);
	p->a.has_begun = true;
	p->a.lookahead.streak = p->a.lookahead.fetched = 0;
	p->a.bucket = item->bucket;
	p->a.resp3 = p->call->session->resp3;
	if (!item->script) {
		begin_command(p, item->call);
		return;
	}
	p->started_us = p->started_us != 0 ? p->started_us : clock_mono_us();
	if (!p->a.script)
		start_script(p, /* speculative= */ false);
}

/** PROGRESS_ENDED if another step can follow. */
static enum resp_progress take_step(struct resp_program *p, struct resp_view *view)
{
	if (p->a.command)
		return evaluate_command(p, view);
	if (!p->a.has_begun) {
		begin_item(p);
		return PROGRESS_ENDED;
	}
	if (!p->a.asked)
		return PROGRESS_WAITS;
	if (!view)
		return PROGRESS_VOID;
	const struct script_command asked = resp_series_next(&p->a.series, TAKE_PTR(p->a.asked));
	p->a.resp3 = asked.resp3;
	swap_settings(p);
	struct resp_call *command = resp_asked_call(p->call->session, &asked, &p->commands);
	swap_settings(p);
	begin_command(p, command);
	return PROGRESS_ENDED;
}

static enum resp_progress run(struct resp_op *op, struct resp_view *view)
{
	struct resp_call *call = resp_call_of_op(op);
	struct resp_program *p = call->program;
	enum resp_progress progress = PROGRESS_ENDED;
	if (p->a.outcome != SCRIPT_REPLIED) /* a stale read may be why it was stopped, so that is validated too */
		return p->a.outcome == SCRIPT_STOPPED ? PROGRESS_UNDONE : PROGRESS_VOID;
	watch_time(p);
	while (progress == PROGRESS_ENDED && !call->failed && p->a.at < item_count(p)) {
		progress = take_step(p, view);
		if (progress == PROGRESS_ENDED && (!p->a.has_begun || p->a.lookahead.is_ahead) &&
		    resp_engine_must_yield(&call->session->shared->engine))
			progress = PROGRESS_YIELDS;
	}
	if (progress == PROGRESS_ENDED)
		resp_scripts_unlist(scripts_of(call), &p->killable);
	return call->failed ? PROGRESS_ABORTED : progress;
}

static void end_attempt(struct resp_program *p)
{
	if (p->a.script)
		script_cancel(p->a.script);
	resp_listing_end(&p->a.listing);
	resp_audience_cancel(&p->audience);
	resp_call_free_all(&p->commands);
	resp_scripts_unlist(scripts_of(p->call), &p->killable);
	resp_lookahead_release(&p->a.lookahead);
	p->a = (struct resp_program_attempt){0};
	p->tab.used = 0;
	p->started_us = 0;
}

static void rewind_program(struct resp_op *op)
{
	struct resp_program *p = resp_call_of_op(op)->program;
	end_attempt(p);
	for (uint32_t i = 0; i < item_count(p); i++) {
		const struct resp_program_item *item = item_at(p, i);
		resp_call_free_all(&item->call->effects);
		if (item->script)
			buf_clear(&item->call->reply);
	}
	resp_steps_rewind(op);
}

static void on_op_done(struct resp_op *op, const struct msg_result *failure)
{
	end_attempt(resp_call_of_op(op)->program);
	resp_steps_done(op, failure);
}

void resp_program_publish(struct resp_call *item)
{
	for (struct resp_call *effect; (effect = resp_call_at(ilist_first(&item->effects)));
	     resp_call_free(effect)) {
		effect->rehearsal = false;
		effect->command->run(effect);
	}
}

/* ---- Making a program ---- */

static void parse_script(struct resp_program *p, struct resp_program_item *item)
{
	struct resp_call *call = item->call;
	bool by_sha = call->command->flags & RESP_BY_SHA;
	int64_t count = 0;
	struct script_source source;
	if (by_sha && call->argv[1].size != SCRIPT_SHA_SIZE)
		resp_call_fail(call, NO_SCRIPT_ERROR);
	else if (!decimal_parse(call->argv[2], &count))
		resp_call_fail(call, RESP_INTEGER_ERROR);
	else if (count > call->argc - 3)
		resp_call_fail(call, "ERR Number of keys can't be greater than number of args");
	else if (count < 0)
		resp_call_fail(call, "ERR Number of keys can't be negative");
	else if (!by_sha && !script_source_parse(call->argv[1], &call->reply, &source))
		call->failed = true;
	if (call->failed)
		return;
	item->key_count = (uint32_t)count;
	item->script = by_sha ? resp_script_draft_find(&p->draft, scripts_of(call), call->argv[1])
			      : resp_scripts_get(scripts_of(call), call->argv[1]);
	if (!by_sha && call->queued)
		resp_script_draft_apply(&p->draft, item->script);
	else if (!item->script && p->draft.flushed)
		resp_call_fail(call, NO_SCRIPT_ERROR);
}

static struct resp_program *program_of(struct resp_call *call)
{
	if (!call->program) {
		call->program = xcalloc(1, sizeof *call->program);
		call->program->call = call;
		call->program->audience = (struct resp_audience){.done = on_counted, .since_us = call->arrived_us};
		ilist_init(&call->program->commands);
	}
	return call->program;
}

void resp_program_add(struct resp_call *call, struct resp_call *item)
{
	struct resp_program *p = program_of(call);
	struct resp_program_item added = {.call = item, .bucket = call->session->bucket};
	if (item->command->flags & RESP_SCRIPT)
		parse_script(p, &added);
	buf_append(&p->items, &added, sizeof added);
}

struct resp_script_draft *resp_program_draft(struct resp_call *call) { return &program_of(call)->draft; }

void resp_program_cache(struct resp_call *call)
{
	const struct resp_program_item *item = item_at(call->program, call->program->cached++);
	if (item->script && !(item->call->command->flags & RESP_BY_SHA) && !item->is_invalid)
		resp_scripts_keep(scripts_of(call), item->script, resp_call_user(call), /* loaded= */ false);
}

void resp_program_free(struct resp_call *call)
{
	while (call->program && call->program->cached < item_count(call->program))
		resp_program_cache(call);
	struct resp_program *p = TAKE_PTR(call->program);
	if (!p)
		return;
	resp_script_draft_apply(&p->draft, NULL);
	end_attempt(p);
	resp_share_cancel(&p->ask);
	for (uint32_t i = 0; i < item_count(p); i++)
		resp_script_unref(item_at(p, i)->script);
	buf_release(&p->items);
	buf_release(&p->tab.buckets);
	free(p);
}

/** A user who may not read a key could only delay those who may. */
static void foresee_read(struct resp_call *call, uint32_t bucket, struct slice key)
{
	const struct txn_step step = {.kind = STEP_READ, .bucket = bucket, .key = key};
	if (!resp_lookahead_may_read(call, bucket, key))
		return;
	buf_append(&call->steps, &step, sizeof step);
	call->op.step_count++;
}

/** The keys that are known are read together and beforehand, so that no interpreter is idle meanwhile. */
static void foresee_item(struct resp_call *call, const struct resp_program_item *item)
{
	struct resp_op *op = &item->call->op;
	call->op.writes |= (item->call->command->flags & RESP_WRITE) != 0;
	for (uint32_t i = 0; i < item->key_count && call->op.step_count < RESP_PREFETCH_KEYS; i++)
		foresee_read(call, item->bucket.number, item->call->argv[3 + i]);
	for (uint32_t i = 0; op->events && i < op->step_count && call->op.step_count < TXN_STEPS_MAX; i++) {
		const struct txn_step step = resp_steps_at(op, i);
		if (!txn_step_is_blind(&step))
			foresee_read(call, step.bucket, step.key);
	}
}

static void submit(struct resp_program *p)
{
	static const struct resp_op_events events = {.step = resp_steps_at,
						     .run = run,
						     .warm_up = warm_up,
						     .rewind = rewind_program,
						     .done = on_op_done};
	struct resp_call *call = p->call;
	for (uint32_t i = 0; i < item_count(p); i++)
		foresee_item(call, item_at(p, i));
	if (call->failed)
		return;
	resp_call_charge(call, call->steps.size);
	call->op.events = &events;
	call->op.declares_one_key = item_at(p, 0)->call == call && item_at(p, 0)->key_count == 1;
	call->op.watches.steps = resp_steps_of(&call->steps).steps;
	call->op.policy = resp_call_policy(call);
	resp_steps_submit(call);
}

static bool lacks_script(const struct resp_program_item *item)
{
	return (item->call->command->flags & RESP_SCRIPT) && !item->call->failed && !item->script;
}

bool resp_program_lacks_script(const struct resp_call *call) { return lacks_script(item_at(call->program, 0)); }

static void find_scripts(struct resp_program *p, bool has_asked);

static void on_asked(struct resp_ask *ask)
{
	struct resp_program *p = container_of(ask, struct resp_program, ask);
	find_scripts(p, /* has_asked= */ true);
	resp_pipeline_wake(&p->call->session->pipeline);
	resp_call_resume(p->call);
}

static void find_scripts(struct resp_program *p, bool has_asked)
{
	struct resp_call *call = p->call;
	for (; p->finding < item_count(p); p->finding++, has_asked = false) {
		struct resp_program_item *item = item_at(p, p->finding);
		if (!lacks_script(item) ||
		    (item->script = resp_scripts_find(scripts_of(call), item->call->argv[1])))
			continue;
		call->session->barrier =
			call; /* an EXEC is not yet one if another shard has just evicted the script */
		if (!has_asked && resp_call_has_time(call) &&
		    resp_share_ask(call->session->shard, &p->ask, resp_call_user(call), OP_SCRIPT_FIND,
				   item->call->argv[1], on_asked)) {
			resp_call_suspend(call);
			return;
		}
		resp_call_fail(item->call, NO_SCRIPT_ERROR);
	}
	submit(p);
}

/* A user without a grant there must not use up the rate of the bucket. */
void resp_program_start(struct resp_call *call)
{
	struct resp_program *p = call->program;
	const struct catalog *catalog = node_core_catalog(call->session->shard->node.core);
	const struct catalog_user *user = caller_user(&call->session->caller, catalog);
	uint32_t bucket = item_at(p, 0)->bucket.number;
	bool may_use = catalog && (!catalog->auth_enabled ||
				   (user && catalog_allows_some(catalog, user, bucket, ACCESS_READ)));
	if (!call->failed && resp_gate_charge(call, &p->tab, may_use ? bucket : UINT32_MAX, 0))
		find_scripts(p, /* has_asked= */ false);
}
