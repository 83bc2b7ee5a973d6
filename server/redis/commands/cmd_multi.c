/* SPDX-License-Identifier: Apache-2.0 */
/* MULTI, EXEC, DISCARD, WATCH and UNWATCH. EXEC is one operation, made of those of its commands. */
#include "base/clock.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/program/resp_program.h"
#include "server/redis/session/resp_gate.h"
#include "server/redis/session/resp_multi.h"
#include "server/redis/session/resp_naming.h"

/* ---- WATCH ---- */

/* A key that is watched twice keeps its first version. */
static void note_version(struct resp_call *call, const struct msg_result *result)
{
	struct watched_key *w = resp_multi_watched(call->session->multi, call->bucket, call->argv[++call->tally]);
	KV_ASSERT(w);
	if (w->known)
		return;
	w->known = true;
	w->present = result->status == KV_OK;
	w->version = result->version;
}

static void reply_ok(struct resp_call *call) { resp_reply_status(resp_out(call), "OK"); }

/* If the reads fail, the keys stay watched without a version, and EXEC treats them as changed. */
void cmd_watch(struct resp_call *call)
{
	static const struct resp_plan plan = {.take = note_version, .finish = reply_ok};
	if (call->session->in_multi) {
		resp_call_fail(call, "ERR WATCH inside MULTI is not allowed");
		return;
	}
	if (!resp_bucket_check_transactions(call, RESP_UNSUPPORTED))
		return;
	call->op.keys_only = call->op.strong = true;
	resp_steps_for_keys(call, STEP_READ, &plan);
	call->op.policy.available = false;
	if (call->argc > 2 && !call->failed)
		resp_gate_permits(call);
	for (uint32_t i = 1; i < call->argc && !call->failed; i++)
		resp_multi_watch(call, call->argv[i]);
}

void cmd_unwatch(struct resp_call *call)
{
	if (!call->queued)
		resp_multi_end(call->session);
	reply_ok(call);
}

/* ---- MULTI ---- */

void cmd_multi(struct resp_call *call)
{
	if (call->session->in_multi)
		resp_call_fail(call, "ERR MULTI calls can not be nested");
	else
		reply_ok(call);
	if (!call->session->in_multi)
		call->session->before_multi = call->session->bucket;
	call->session->in_multi = true;
}

void cmd_discard(struct resp_call *call)
{
	if (!call->session->in_multi) {
		resp_call_fail(call, "ERR DISCARD without MULTI");
		return;
	}
	resp_multi_end(call->session);
	reply_ok(call);
}

/* ---- EXEC ---- */

struct exec {
	struct resp_call *call;
	struct resp_multi *multi;
	struct resp_call *taker;   /* of the last result; NULL before the first */
	uint32_t taken;            /* by it */
	struct resp_call *replier; /* the last whose reply was appended */
};

static void release_exec(void *work)
{
	struct exec *x = work;
	resp_program_free(x->call);
	resp_multi_free(x->multi);
	free(x);
}

static void append_reply(struct resp_call *call, const struct resp_call *queued)
{
	resp_session_count_error(call->session, &queued->reply);
	buf_append_slice(&call->reply, buf_slice(&queued->reply));
}

/** The commands with keys have their replies. The others run now, so that they have no effect if the transaction aborts. */
static void reply_rest(struct resp_call *call)
{
	struct exec *x = call->work;
	usec_t until_us = clock_mono_us() + RESP_SLICE_US;
	for (struct resp_call *queued; (queued = resp_multi_next(x->multi, x->replier)); x->replier = queued) {
		if (!resp_command_has_keys(queued->command) && clock_mono_us() > until_us &&
		    resp_call_pause(call, reply_rest))
			return;
		if (!resp_command_has_keys(queued->command) && call->reply.size > RESP_REPLIES_SIZE_MAX)
			resp_call_fail(queued,
				       RESP_TOO_LARGE " the replies of a transaction may have at most %u MiB",
				       RESP_REPLIES_SIZE_MAX >> 20);
		else if (!resp_command_has_keys(queued->command))
			queued->command->run(queued);
		else
			resp_program_cache(call);
		resp_program_publish(queued);
		for (size_t i = 1; queued->failed && i < queued->parts.size; i++) {
			if (queued->parts.data[i - 1]) /* each of the merged commands has that error */
				append_reply(call, queued);
		}
		append_reply(call, queued);
		buf_release(&queued->reply);
		resp_call_charge_reply(queued);
		resp_call_charge_reply(call);
	}
}

static void reply_all(struct resp_call *call, bool changed)
{
	if (changed) {
		buf_append_str(&call->reply, call->session->resp3 ? "_\r\n" : "*-1\r\n");
		return;
	}
	resp_reply_array(&call->reply, ((struct exec *)call->work)->multi->queue_count);
	reply_rest(call);
}

/** The operation that the next result is for. */
static struct resp_op *next_taker(struct exec *x)
{
	while (!x->taker || !x->taker->op.events || x->taken == x->taker->op.step_count) {
		x->taker = resp_multi_next(x->multi, x->taker);
		x->taken = 0;
	}
	return &x->taker->op;
}

static bool next_command(struct resp_call *call, struct coll_call *ret)
{
	return resp_op_command(next_taker(call->work), ret);
}

static void take_result(struct resp_call *call, const struct msg_result *result)
{
	struct exec *x = call->work;
	struct resp_op *op = next_taker(x);
	size_t before = op->reply_size;
	op->evaluated = call->op.evaluated;
	op->writes = !resp_op_is_tentative(&call->op);
	if (op->events->take(op, x->taken++, result))
		resp_steps_count_reply(call, op->reply_size - before);
	else
		resp_call_fail_as(call, buf_slice(&x->taker->reply));
}

static void rewind_exec(struct resp_call *call)
{
	struct exec *x = call->work;
	x->taker = NULL;
	for (struct resp_call *queued = NULL; (queued = resp_multi_next(x->multi, queued));) {
		if (queued->op.events)
			resp_op_rewind(&queued->op);
	}
}

static const struct resp_plan exec_plan = {.take = take_result,
					   .command = next_command,
					   .rewind = rewind_exec,
					   .committed = reply_all,
					   .release = release_exec};

/** False if a key could not be read when it was watched. */
static bool add_conditions(struct resp_call *call, const struct resp_multi *m)
{
	for (struct hmap_node *node = hmap_first(&m->watched); node; node = hmap_next(&m->watched, node)) {
		const struct watched_key *w = container_of(node, struct watched_key, node);
		const struct txn_step step = {STEP_CHECK,
					      w->bucket,
					      w->key,
					      .has_expected = true,
					      .expected = w->version,
					      .still_absent = !w->present};
		if (!w->known)
			return false;
		buf_append(&call->steps, &step, sizeof step);
	}
	call->op.watches.count = resp_steps_of(&call->steps).count;
	return true;
}

/** Adds QUEUED both to the steps and to the program of CALL. False if its steps are not known beforehand. */
static bool add_command(struct resp_call *call, struct resp_call *queued)
{
	/* It may put the connection at level session, whose reads have to see what the rest of the block writes. */
	if (queued->command->flags & RESP_SETS) {
		call->has_choice = true;
		call->choice.level = LEVEL_SESSION;
	}
	if (queued->command->flags & RESP_REHEARSES)
		resp_multi_rehearse(queued, NULL);
	if (!resp_command_has_keys(queued->command))
		return true;
	if (!resp_bucket_resolve(call->session))
		resp_call_fail(call, RESP_DISCARDED " the bucket of database 0 was dropped meanwhile");
	bool only_reads = !(queued->command->flags & RESP_WRITE) &&
			  resp_naming_allows_reads(call->session, call->session->bucket.number);
	if (call->failed || (!only_reads && !resp_bucket_check_transactions(call, RESP_DISCARDED)))
		return true;
	resp_program_add(call, queued);
	if (queued->command->flags & RESP_SCRIPT)
		return false;
	if (!resp_steps_describe(queued))
		return true;
	call->op.prefers_view |= queued->op.prefers_view;
	call->op.computes |= queued->op.computes;
	for (uint32_t i = 0; i < queued->op.step_count && resp_steps_of(&call->steps).count <= TXN_STEPS_MAX; i++) {
		const struct txn_step step = resp_steps_at(&queued->op, i);
		buf_append(&call->steps, &step, sizeof step);
	}
	return !queued->plan->compute;
}

/** A view combines the steps on one key and has a deletion list, so it may take what a transaction cannot. */
static void start_exec(struct resp_call *call, bool is_fixed)
{
	const struct msg_txn txn = resp_steps_of(&call->steps);
	const char *why = is_fixed && txn.count > 0 ? resp_steps_flaw(&call->steps) : NULL;
	uint32_t key_count = why ? txn_count_keys(&txn, NULL) : 0;
	bool deletes = ((struct exec *)call->work)->multi->delete_count > 0;
	if (why && !deletes && (key_count == txn.count || key_count > TXN_KEYS_MAX)) {
		resp_call_fail(call, RESP_DISCARDED " %s", why);
	} else if (why || !is_fixed) {
		call->steps.size = call->op.watches.count * sizeof(struct txn_step);
		resp_program_start(call);
	} else if (txn.count == 0) {
		reply_all(call, /* changed= */ false);
	} else {
		call->op.watches.steps = txn.steps;
		call->op.ordered = true;
		resp_steps_end(call, &exec_plan);
		call->op.policy.strong_writes =
			true; /* in the buckets of its steps, which need not be the selected one */
		call->op.policy.promotes = true;
	}
}

void cmd_exec(struct resp_call *call)
{
	struct resp_session *s = call->session;
	if (!s->in_multi) {
		resp_call_fail(call, "ERR EXEC without MULTI");
		return;
	}
	struct resp_multi *m = resp_multi_of(s);
	struct exec *x = call->work = xmalloc(sizeof *x);
	*x = (struct exec){.call = call, .multi = TAKE_PTR(s->multi)};
	call->plan = &exec_plan;
	bool watch_failed = s->watch_failed, is_fixed = true;
	resp_multi_end(s);
	if (m->spoiled) {
		resp_call_fail(call, RESP_SPOILED);
		return;
	}
	if (!add_conditions(call, m)) {
		reply_all(call, /* changed= */ true);
		return;
	}
	const struct resp_bucket selected = s->bucket;
	for (struct resp_call *queued = NULL; !call->failed && (queued = resp_multi_next(m, queued));)
		is_fixed &= add_command(call, queued);
	s->bucket = selected;
	if (!resp_bucket_resolve(s)) /* the block has not used database 0 */
		s->bucket.policy = (struct bucket_policy){0};
	if (watch_failed)
		resp_call_fail(call, RESP_DISCARDED " an earlier WATCH failed");
	if (!call->failed)
		start_exec(call, is_fixed);
}
