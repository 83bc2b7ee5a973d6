/* SPDX-License-Identifier: Apache-2.0 */
/* A process of the pool: its start and end, and what its messages mean for its runs. */
#include "base/clock.h"
#include "base/klog.h"
#include "server/script/script_inside.h"

static void charge(struct worker *w) { budget_settle(w->pool->budget, BUDGET_KEPT, &w->charged, w->size); }

struct script_run *script_worker_detach(struct worker *w)
{
	struct script_run *run = TAKE_PTR(w->run);
	if (run)
		run->worker = NULL;
	w->idle_since_us = clock_mono_us();
	charge(w);
	return run;
}

/** Any run of W's bundle may be at fault, so each starts its step again in a process of its own. */
static void worker_unbundle(struct worker *w)
{
	for (; worker_has_bundle(w); w->bundle_next++) {
		struct script_run *run = w->bundle[w->bundle_next];
		if (!run)
			continue;
		w->pool->quick_scripts[run->slot].from_us = clock_mono_us() + SCRIPT_BUNDLE_BAN_US;
		script_run_move(run, RUN_QUEUED, &w->pool->queued);
	}
}

struct script_run *script_worker_kill(struct worker *w)
{
	struct script_pool *pool = w->pool;
	script_process_kill(&w->process);
	worker_unbundle(w);
	ilist_remove(&w->link);
	ilist_push_back(&pool->dying, &w->link);
	pool->worker_count--;
	w->size = 0;
	stats_sub(&pool->stats->script_processes, 1);
	check_by(pool, clock_mono_us() + SCRIPT_CHECK_US);
	return script_worker_detach(w);
}

void script_workers_reap(struct script_pool *pool, bool wait)
{
	for (struct ilink *link = ilist_first(&pool->dying), *next; link; link = next) {
		next = ilist_next(&pool->dying, link);
		struct worker *w = worker_of(link);
		if (!script_process_reap(&w->process, wait))
			continue;
		ilist_remove(link);
		buf_release(&w->user);
		free(w);
	}
}

struct script_run *script_worker_stop(struct worker *w, const char *limit, _Atomic uint64_t *counter)
{
	static struct log_limit repeats;
	uint64_t suppressed;
	stats_add(counter, 1);
	if (log_limit_pass(&repeats, clock_mono_us(), USEC_PER_SEC, &suppressed))
		log_warn("script.stopped", L_BYTES("sha", slice_of(w->run->sha, SCRIPT_SHA_SIZE)),
			 L_STR("limit", limit), L_U64("suppressed", suppressed));
	return script_worker_kill(w);
}

/** A process could not start, for the reason in pool->refusal. */
static void back_off(struct script_pool *pool)
{
	static struct log_limit repeats;
	uint64_t suppressed;
	usec_t now_us = clock_mono_us();
	pool->retry_us = now_us + SCRIPT_RETRY_US;
	if (log_limit_pass(&repeats, now_us, USEC_PER_MINUTE, &suppressed))
		log_error("script.unavailable", L_STR("reason", pool->refusal.message),
			  L_U64("suppressed", suppressed));
}

static void worker_refuse(struct worker *w, struct slice reason)
{
	(void)error_set(&w->pool->refusal, KV_UNAVAILABLE, "kvd-script did not start: %.*s", (int)reason.size,
			(const char *)reason.data);
	back_off(w->pool);
	struct script_run *run = script_worker_kill(w);
	if (run)
		script_run_refuse(run);
}

static void worker_fail(struct worker *w, const char *reason)
{
	static struct log_limit repeats;
	uint64_t suppressed;
	if (!w->ready) {
		worker_refuse(w, slice_str(reason));
		return;
	}
	stats_add(&w->pool->stats->scripts_crashed, 1);
	if (log_limit_pass(&repeats, clock_mono_us(), USEC_PER_SEC, &suppressed))
		log_warn("script.process_failed", L_U64("pid", w->process.pid),
			 L_BYTES("sha", slice_of(w->run ? w->run->sha : "", w->run ? SCRIPT_SHA_SIZE : 0)),
			 L_STR("reason", reason), L_U64("suppressed", suppressed));
	struct script_run *run = script_worker_kill(w);
	if (run && (run->state != RUN_ASKING || !run->replayable))
		script_run_stop(run, "CRASHED the script's process failed: %s; nothing was written", reason);
}

static void take_ready(struct worker *w, const struct script_message *m)
{
	if (m->kind == SCRIPT_MSG_REFUSED) {
		worker_refuse(w, m->rest);
	} else if (m->kind != SCRIPT_MSG_READY || m->byte != SCRIPT_PROTOCOL) {
		worker_refuse(w, slice_str("it is from another release; restart the node"));
	} else {
		w->ready = true;
		if (w->run)
			w->run->since_us = clock_mono_us();
	}
}

static void take_command(struct script_run *run, const struct script_message *m)
{
	run->spent_us += clock_mono_us() - run->since_us;
	run->state = RUN_ASKING;
	if (run->spent_us > SCRIPT_REPLAY_MAX_US || run->journal.size + m->whole.size > SCRIPT_REPLAY_SIZE_MAX)
		run->replayable = false;
	buf_clear(&run->asked);
	buf_append_slice(&run->asked, m->whole);
	buf_clear(&run->argv);
	struct slice *argv = (void *)buf_extend(&run->argv, m->argc * sizeof *argv);
	script_message_arguments(buf_slice(&run->asked), argv);
	run->command = (struct script_command){.argv = argv,
					       .argc = m->argc,
					       .resp3 = m->byte & SCRIPT_FLAG_RESP3,
					       .read_only = run->read_only,
					       .is_series = m->byte & SCRIPT_FLAG_SERIES,
					       .check_only = m->byte & SCRIPT_FLAG_CHECK_ONLY};
	run->events->command(run->data, run, &run->command);
}

static void take_log(struct script_run *run, const struct script_message *m)
{
	struct script_pool *pool = run->pool;
	if (m->byte < SCRIPT_LOG_NOTICE && !log_enabled(LOG_DEBUG))
		return;
	usec_t now_us = clock_mono_us();
	if (now_us >= pool->logs_until_us) {
		pool->logs_until_us = now_us + USEC_PER_SEC;
		pool->logs = 0;
	}
	if (pool->logs == SCRIPT_LOGS_MAX)
		return;
	pool->logs++;
	static const char *const levels[] = {"debug", "verbose", "notice", "warning"};
	log_info("script.logged", L_BYTES("sha", slice_of(run->sha, SCRIPT_SHA_SIZE)),
		 L_STR("severity", levels[m->byte]), L_BYTES("message", m->rest));
}

static void note_if_quick(const struct worker *w)
{
	const struct script_run *run = w->run;
	struct quick_script *script = &run->pool->quick_scripts[run->slot];
	if (script_run_has_been_quick(run) || !script_run_is_quick(run) || w->start_cpu_us == USEC_NEVER)
		return;
	usec_t cpu_us =
		script_process_cpu_us(&w->process); /* it stands still while the process is on another CPU */
	if (cpu_us <= w->start_cpu_us || cpu_us - w->start_cpu_us > run->pool->quick_us)
		return;
	memcpy(script->sha, run->sha, SCRIPT_SHA_SIZE);
	script->from_us = 0;
}

static void take_growth(struct worker *w, const struct script_message *m)
{
	/* Up to one unit has not been reported, and the allocator adds about half. */
	size_t size = ((size_t)m->byte + 1) * SCRIPT_GROWTH_SIZE / 2 * 3;
	w->size = MAX(w->size, MIN(size, (size_t)SCRIPT_KEPT_SIZE_MAX));

	/* The run answers for what the process did not have before. */
	if (!w->run)
		charge(w);
	else if (size > w->charged && w->run->events->grown)
		w->run->events->grown(w->run->data, size - w->charged);
}

static bool retires(const struct worker *w, const struct script_message *done)
{
	if (w->slow || (done->byte & SCRIPT_FLAG_RETIRE))
		return true;

	return w->size > SCRIPT_PROCESS_SIZE && budget_is_full(w->pool->budget, /* size= */ 0);
}

static void take_done(struct worker *w, const struct script_message *m)
{
	if (!script_reply_is_valid(m->rest, w->run->flags & SCRIPT_FLAG_RESP3)) {
		worker_fail(w, "it sent a malformed reply");
		return;
	}
	if (!(m->byte & SCRIPT_FLAG_CACHED))
		memset(w->slots[w->run->slot], 0, SCRIPT_SHA_SIZE);
	else
		note_if_quick(w);
	struct script_run *run = retires(w, m) ? script_worker_kill(w) : script_worker_detach(w);
	script_run_finish(run, SCRIPT_REPLIED, m->rest);
}

/** M is from the next run of W's bundle. A run that asks for a command is parked. */
static void take_bundled(struct worker *w, const struct script_message *m)
{
	struct script_run *run = w->bundle[w->bundle_next];
	bool is_done = m->kind == SCRIPT_MSG_DONE;
	if (m->kind == SCRIPT_MSG_LOG) {
		if (run)
			take_log(run, m);
		return;
	}
	if (is_done ? run && !script_reply_is_valid(m->rest, run->flags & SCRIPT_FLAG_RESP3)
		    : m->kind != SCRIPT_MSG_COMMAND && m->kind != SCRIPT_MSG_DIVERGED) {
		script_worker_kill(w);
		return;
	}
	if (++w->bundle_next == w->bundle_count)
		script_worker_detach(w);
	if (run) {
		run->state = RUN_ASKING;
		run->since_us = clock_mono_us();
	}
	if (is_done && (m->byte & SCRIPT_FLAG_RETIRE))
		script_worker_kill(w);
	if (run && is_done)
		script_run_finish(run, SCRIPT_REPLIED, m->rest);
	else if (run && m->kind == SCRIPT_MSG_COMMAND)
		take_command(run, m);
	else if (run)
		script_run_diverge(run);
}

static void on_message(struct script_process *p, const struct script_message *m)
{
	struct worker *w = container_of(p, struct worker, process);
	struct script_pool *pool = w->pool;
	bool has_turn = w->run && w->run->state == RUN_RUNNING && p->out.size == 0;
	if (!w->ready)
		take_ready(w, m);
	else if (m->kind == SCRIPT_MSG_GROWN)
		take_growth(w, m);
	else if (worker_has_bundle(w) && p->out.size == 0)
		take_bundled(w, m);
	else if (has_turn && m->kind == SCRIPT_MSG_COMMAND)
		take_command(w->run, m);
	else if (has_turn && m->kind == SCRIPT_MSG_DONE)
		take_done(w, m);
	else if (has_turn && m->kind == SCRIPT_MSG_LOG)
		take_log(w->run, m);
	else if (has_turn && m->kind == SCRIPT_MSG_DIVERGED && w->run->journal.size > 0)
		script_run_diverge(w->slow ? script_worker_kill(w) : script_worker_detach(w));
	else if (has_turn && m->kind == SCRIPT_MSG_EXHAUSTED)
		script_run_stop(script_worker_stop(w, "memory", &pool->stats->scripts_exhausted),
				"OOM the script was stopped at its limit of %u MiB; nothing was written",
				SCRIPT_HEAP_SIZE_MAX >> 20);
	else
		worker_fail(w, "it sent a message out of turn");
	script_pool_dispatch(pool);
}

static void on_broken(struct script_process *p, const char *reason)
{
	struct worker *w = container_of(p, struct worker, process);
	worker_fail(w, reason);
	script_pool_dispatch(w->pool);
}

struct worker *script_worker_start(struct script_pool *pool, struct slice user)
{
	static const struct script_process_events events = {.message = on_message, .broken = on_broken};
	KV_ASSERT(pool->worker_count < pool->processes_max);
	struct worker *w = xcalloc(1, sizeof *w);
	if (script_process_start(&w->process, pool->loop, pool->program, &events, &pool->refusal) != KV_OK) {
		free(w);
		back_off(pool);
		return NULL;
	}
	w->pool = pool;
	buf_append_slice(&w->user, user);
	ilist_push_front(&pool->workers, &w->link);
	pool->worker_count++;
	w->size = SCRIPT_PROCESS_SIZE;
	charge(w);
	stats_add(&pool->stats->script_processes, 1);
	stats_add(&pool->stats->script_process_starts, 1);
	return w;
}
