/* SPDX-License-Identifier: Apache-2.0 */
#include "server/script/script.h"

#include <stdarg.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/ilist.h"
#include "base/klog.h"
#include "base/rng.h"
#include "server/script/script_process.h"

enum run_state {
	RUN_QUEUED,  /* needs a process */
	RUN_BUNDLED, /* its next step was sent to a process with those of others */
	RUN_RUNNING, /* its process has the turn */
	RUN_ASKING,  /* the caller has the turn. Without a process, the run is parked or has an error */
	RUN_FAILED,  /* its error is delivered by the timer */
};

struct script_run {
	struct script_pool *pool;
	struct ilink link; /* in the pool's quick, queued, started or failed */
	enum run_state state;
	const struct script_events *events;
	void *data;
	struct worker *worker;
	struct script_run **place; /* RUN_BUNDLED: in the bundle */
	uint32_t answer_count;
	char sha[SCRIPT_SHA_SIZE];
	uint32_t slot;
	uint64_t seed;
	uint8_t flags; /* of RUN */
	bool read_only;
	bool replayable;                /* the journal is complete, and short enough */
	struct buf request;             /* holds the next three */
	struct slice user, lists, body; /* lists: KEYS and ARGV, encoded */
	struct buf journal;             /* the answered commands, as RUN carries them */
	struct buf asked;               /* the last COMMAND message */
	struct buf argv;                /* struct slice, pointing into asked */
	struct script_command command;
	struct buf error; /* the reply, if the run was stopped */
	enum script_outcome outcome;
	usec_t spent_us; /* RUNNING, before since_us */
	usec_t since_us;
};

/** A process, and what the pool knows of it. */
struct worker {
	struct script_process process;
	struct script_pool *pool;
	struct ilink link; /* in the pool's workers or dying */
	struct buf user;
	struct script_run *run; /* NULL: idle, unless it has a bundle */
	bool ready;             /* it has reported that it is confined */
	bool slow;              /* it was demoted, and ends with its run */
	usec_t first_cpu_us;    /* at the first check of its run; USEC_NEVER before that */
	usec_t start_cpu_us;    /* before its run, if that may show its script to be quick; otherwise USEC_NEVER */
	usec_t idle_since_us;
	struct script_run *bundle[SCRIPT_BUNDLE_RUNS]; /* NULL for a run that was cancelled */
	uint32_t bundle_next, bundle_count;            /* equal: it has no bundle */
	char slots[SCRIPT_SLOTS][SCRIPT_SHA_SIZE];     /* the scripts that it has compiled */
};

struct script_pool {
	struct loop *loop;
	struct server_stats *stats;
	char *program;
	uint32_t processes_max;
	usec_t time_max_us, quick_us;
	struct ilist workers; /* the most recently used first */
	uint32_t worker_count;
	struct ilist dying; /* killed, and not yet reaped */
	struct ilist queued, started, failed;
	struct ilist quick; /* queued runs that can be bundled */
	struct event bundle_event;
	struct loop_timer timer;
	usec_t due_us;
	struct rng rng;
	struct error refusal; /* why no process is started before retry_us */
	usec_t retry_us;
	usec_t logs_until_us;
	uint32_t logs;
	char diverged[SCRIPT_SLOTS][SCRIPT_SHA_SIZE]; /* scripts that are not parked again */
	struct quick_script {
		char sha[SCRIPT_SHA_SIZE];
		usec_t from_us; /* its runs are bundled */
	} quick_scripts[SCRIPT_SLOTS];
};

static void dispatch(struct script_pool *pool);

static struct worker *worker_of(struct ilink *link)
{
	return link ? container_of(link, struct worker, link) : NULL;
}

static struct worker *worker_first(struct script_pool *pool) { return worker_of(ilist_first(&pool->workers)); }

static struct worker *worker_next(struct worker *w) { return worker_of(ilist_next(&w->pool->workers, &w->link)); }

static struct script_run *run_first(struct ilist *list)
{
	struct ilink *link = ilist_first(list);
	return link ? container_of(link, struct script_run, link) : NULL;
}

static void check_by(struct script_pool *pool, usec_t due_us)
{
	if (due_us >= pool->due_us)
		return;
	pool->due_us = due_us;
	loop_timer_set(&pool->timer, due_us);
}

static void run_move(struct script_run *run, enum run_state state, struct ilist *list)
{
	run->state = state;
	ilist_remove(&run->link);
	ilist_push_back(list, &run->link);
}

static bool run_is_quick(const struct script_run *run)
{
	return run->replayable && run->answer_count <= SCRIPT_QUICK_COMMANDS &&
	       run->lists.size + run->journal.size <= SCRIPT_QUICK_SIZE_MAX &&
	       !(run->flags & SCRIPT_FLAG_COMPILE_ONLY);
}

static bool run_has_been_quick(const struct script_run *run)
{
	return memcmp(run->pool->quick_scripts[run->slot].sha, run->sha, SCRIPT_SHA_SIZE) == 0;
}

/** RUN needs a process. */
static void run_enqueue(struct script_run *run)
{
	struct script_pool *pool = run->pool;
	const struct quick_script *script = &pool->quick_scripts[run->slot];
	bool bundles = run_is_quick(run) && run_has_been_quick(run) &&
		       (script->from_us == 0 || script->from_us <= clock_mono_us());
	run_move(run, RUN_QUEUED, bundles ? &pool->quick : &pool->queued);
}

static void run_free(struct script_run *run)
{
	KV_ASSERT(!run->worker);
	if (run->state == RUN_BUNDLED)
		*run->place = NULL;
	ilist_remove(&run->link);
	buf_release(&run->request);
	buf_release(&run->journal);
	buf_release(&run->asked);
	buf_release(&run->argv);
	buf_release(&run->error);
	free(run);
}

static void run_finish(struct script_run *run, enum script_outcome outcome, struct slice reply)
{
	KV_ASSERT(run);
	const struct script_events *events = run->events;
	void *data = run->data;
	run_free(run);
	events->done(data, outcome, reply);
}

/** The run has its error. The timer delivers it, though not before a command is answered. */
static void run_defer(struct script_run *run)
{
	KV_ASSERT(!run->worker);
	KV_ASSERT(run->error.size > 0);
	if (run->state == RUN_ASKING)
		return;
	run_move(run, RUN_FAILED, &run->pool->failed);
	check_by(run->pool, 0);
}

PRINTF_LIKE(2, 3) static void run_stop(struct script_run *run, const char *format, ...)
{
	char text[sizeof run->pool->refusal.message];
	va_list arguments;
	va_start(arguments, format);
	vsnprintf(text, sizeof text, format, arguments);
	va_end(arguments);
	for (char *at = text; (at = strpbrk(at, "\r\n"));)
		*at = ' ';
	buf_printf(&run->error, "-%s\r\n", text);
	run->outcome = SCRIPT_STOPPED;
	run_defer(run);
}

/** Makes W idle, and returns the run that it had, or NULL. */
static struct script_run *worker_detach(struct worker *w)
{
	struct script_run *run = TAKE_PTR(w->run);
	if (run)
		run->worker = NULL;
	w->idle_since_us = clock_mono_us();
	return run;
}

static bool worker_has_bundle(const struct worker *w) { return w->bundle_next < w->bundle_count; }

/** Any run of W's bundle may be at fault, so each starts its step again in a process of its own. */
static void worker_unbundle(struct worker *w)
{
	for (; worker_has_bundle(w); w->bundle_next++) {
		struct script_run *run = w->bundle[w->bundle_next];
		if (!run)
			continue;
		w->pool->quick_scripts[run->slot].from_us = clock_mono_us() + SCRIPT_BUNDLE_BAN_US;
		run_move(run, RUN_QUEUED, &w->pool->queued);
	}
}

/** Returns the run that W had, or NULL. W's memory, and so its last message, stays valid until the timer fires. */
static struct script_run *worker_kill(struct worker *w)
{
	struct script_pool *pool = w->pool;
	script_process_kill(&w->process);
	worker_unbundle(w);
	ilist_remove(&w->link);
	ilist_push_back(&pool->dying, &w->link);
	pool->worker_count--;
	stats_sub(&pool->stats->script_processes, 1);
	check_by(pool, clock_mono_us() + SCRIPT_CHECK_US);
	return worker_detach(w);
}

static void workers_reap(struct script_pool *pool, bool wait)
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

/** Kills W because of the limit named LIMIT, and returns its run. */
static struct script_run *worker_stop(struct worker *w, const char *limit, _Atomic uint64_t *counter)
{
	static struct log_limit repeats;
	uint64_t suppressed;
	stats_add(counter, 1);
	if (log_limit_pass(&repeats, clock_mono_us(), USEC_PER_SEC, &suppressed))
		log_warn("script.stopped", L_BYTES("sha", slice_of(w->run->sha, SCRIPT_SHA_SIZE)),
			 L_STR("limit", limit), L_U64("suppressed", suppressed));
	return worker_kill(w);
}

static void run_refuse(struct script_run *run)
{
	stats_add(&run->pool->stats->scripts_refused, 1);
	run_stop(run, "MISCONF this node cannot run scripts: %s", run->pool->refusal.message);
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
	error_set(&w->pool->refusal, KV_UNAVAILABLE, "kvd-script did not start: %.*s", (int)reason.size,
		  (const char *)reason.data);
	back_off(w->pool);
	struct script_run *run = worker_kill(w);
	if (run)
		run_refuse(run);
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
	struct script_run *run = worker_kill(w);
	if (run && (run->state != RUN_ASKING || !run->replayable))
		run_stop(run, "CRASHED the script's process failed: %s; nothing was written", reason);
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
	if (run_has_been_quick(run) || !run_is_quick(run) || w->start_cpu_us == USEC_NEVER)
		return;
	usec_t cpu_us =
		script_process_cpu_us(&w->process); /* it stands still while the process is on another CPU */
	if (cpu_us <= w->start_cpu_us || cpu_us - w->start_cpu_us > run->pool->quick_us)
		return;
	memcpy(script->sha, run->sha, SCRIPT_SHA_SIZE);
	script->from_us = 0;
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
	struct script_run *run = w->slow || (m->byte & SCRIPT_FLAG_RETIRE) ? worker_kill(w) : worker_detach(w);
	run_finish(run, SCRIPT_REPLIED, m->rest);
}

static void run_diverge(struct script_run *run)
{
	memcpy(run->pool->diverged[run->slot], run->sha, SCRIPT_SHA_SIZE);
	run_finish(run, SCRIPT_DIVERGED,
		   slice_str("-TRYAGAIN the script was interrupted; nothing was written\r\n"));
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
		worker_kill(w);
		return;
	}
	if (++w->bundle_next == w->bundle_count)
		worker_detach(w);
	if (run) {
		run->state = RUN_ASKING;
		run->since_us = clock_mono_us();
	}
	if (is_done && (m->byte & SCRIPT_FLAG_RETIRE))
		worker_kill(w);
	if (run && is_done)
		run_finish(run, SCRIPT_REPLIED, m->rest);
	else if (run && m->kind == SCRIPT_MSG_COMMAND)
		take_command(run, m);
	else if (run)
		run_diverge(run);
}

static void on_message(struct script_process *p, const struct script_message *m)
{
	struct worker *w = container_of(p, struct worker, process);
	struct script_pool *pool = w->pool;
	bool has_turn = w->run && w->run->state == RUN_RUNNING && p->out.size == 0;
	if (!w->ready)
		take_ready(w, m);
	else if (worker_has_bundle(w) && p->out.size == 0)
		take_bundled(w, m);
	else if (has_turn && m->kind == SCRIPT_MSG_COMMAND)
		take_command(w->run, m);
	else if (has_turn && m->kind == SCRIPT_MSG_DONE)
		take_done(w, m);
	else if (has_turn && m->kind == SCRIPT_MSG_LOG)
		take_log(w->run, m);
	else if (has_turn && m->kind == SCRIPT_MSG_DIVERGED && w->run->journal.size > 0)
		run_diverge(w->slow ? worker_kill(w) : worker_detach(w));
	else if (has_turn && m->kind == SCRIPT_MSG_EXHAUSTED)
		run_stop(worker_stop(w, "memory", &pool->stats->scripts_exhausted),
			 "OOM the script was stopped at its limit of %u MiB; nothing was written",
			 SCRIPT_HEAP_SIZE_MAX >> 20);
	else
		worker_fail(w, "it sent a message out of turn");
	dispatch(pool);
}

static void on_broken(struct script_process *p, const char *reason)
{
	struct worker *w = container_of(p, struct worker, process);
	worker_fail(w, reason);
	dispatch(w->pool);
}

static bool may_start(const struct script_pool *pool) { return clock_mono_us() >= pool->retry_us; }

static struct worker *worker_start(struct script_pool *pool, struct slice user)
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
	stats_add(&pool->stats->script_processes, 1);
	stats_add(&pool->stats->script_process_starts, 1);
	return w;
}

static bool worker_can_park(const struct worker *w)
{
	return w->run && w->run->state == RUN_ASKING && w->run->replayable && !w->slow;
}

/**
 * An idle process for USER, or NULL. In order of cost: one that is idle, a new one, one whose run is parked for it, and
 * a new one in the place of another user's.
 */
static struct worker *worker_find(struct script_pool *pool, struct slice user)
{
	struct worker *waiting = NULL, *foreign = NULL;
	for (struct worker *w = worker_first(pool); w; w = worker_next(w)) {
		if (worker_has_bundle(w))
			continue;
		bool own = slice_equal(buf_slice(&w->user), user);
		if (own && !w->run)
			return w;
		if (own && !waiting && worker_can_park(w))
			waiting = w;
		if (!own && (!w->run || (worker_can_park(w) && (!foreign || foreign->run))))
			foreign = w;
	}
	if (pool->worker_count < pool->processes_max && may_start(pool)) {
		struct worker *w = worker_start(pool, user);
		if (w)
			return w;
	}
	if (waiting) {
		worker_detach(waiting);
		return waiting;
	}
	if (!foreign || !may_start(pool))
		return NULL;
	worker_kill(foreign);
	return worker_start(pool, user);
}

/** Sends what was appended for the run's process, which thereby has the turn. */
static void run_resume(struct script_run *run)
{
	run->state = RUN_RUNNING;
	run->since_us = clock_mono_us();
	check_by(run->pool, run->since_us + SCRIPT_CHECK_US);
	script_process_flush(&run->worker->process);
}

static void worker_engage(struct worker *w)
{
	KV_ASSERT(!w->run && !worker_has_bundle(w));
	w->first_cpu_us = USEC_NEVER;
	ilist_remove(&w->link);
	ilist_push_front(&w->pool->workers, &w->link);
}

static void worker_put_run(struct worker *w, const struct script_run *run)
{
	bool cached = memcmp(w->slots[run->slot], run->sha, SCRIPT_SHA_SIZE) == 0;
	memcpy(w->slots[run->slot], run->sha, SCRIPT_SHA_SIZE);
	struct buf *out = &w->process.out;
	size_t offset = script_message_begin(out, SCRIPT_MSG_RUN, run->flags | (cached ? SCRIPT_FLAG_CACHED : 0));
	buf_append_le32(out, run->slot);
	buf_append_le64(out, run->seed);
	buf_append(out, run->sha, SCRIPT_SHA_SIZE);
	buf_append_slice(out, run->lists);
	script_put_string(out, cached ? slice_str("") : run->body);
	buf_append_slice(out, buf_slice(&run->journal));
	script_message_end(out, offset);
}

static void run_begin(struct script_run *run, struct worker *w)
{
	worker_engage(w);
	w->run = run;
	run->worker = w;
	w->start_cpu_us = run_has_been_quick(run) ? USEC_NEVER : script_process_cpu_us(&w->process);
	run_move(run, RUN_RUNNING, &run->pool->started);
	if (run->journal.size > 0)
		stats_add(&run->pool->stats->script_replays, 1);
	worker_put_run(w, run);
	run_resume(run);
}

/** Gives processes to the queued runs, in order. */
static void start_queued(struct script_pool *pool)
{
	for (struct script_run *run; (run = run_first(&pool->queued));) {
		struct worker *w = worker_find(pool, run->user);
		if (w) {
			run_begin(run, w);
		} else if (pool->worker_count == 0) {
			run_refuse(run);
		} else {
			check_by(pool, clock_mono_us() + SCRIPT_CHECK_US);
			return;
		}
	}
}

/** The quick runs wait for the end of the present callback, which may add more. */
static void dispatch(struct script_pool *pool)
{
	start_queued(pool);
	if (!ilist_is_empty(&pool->quick))
		event_active(&pool->bundle_event, 0, 0);
}

static bool user_has_bundle(struct script_pool *pool, struct slice user)
{
	struct worker *w = worker_first(pool);
	while (w && !(worker_has_bundle(w) && slice_equal(buf_slice(&w->user), user)))
		w = worker_next(w);
	return w != NULL;
}

static struct script_run *next_quick(struct script_run *run, struct slice user)
{
	for (struct ilink *link = &run->link; (link = ilist_next(&run->pool->quick, link));) {
		struct script_run *next = container_of(link, struct script_run, link);
		if (slice_equal(next->user, user))
			return next;
	}
	return NULL;
}

/** Sends the quick runs of one user, from FIRST on. */
static void worker_send_bundle(struct worker *w, struct script_run *first)
{
	struct script_pool *pool = w->pool;
	worker_engage(w);
	w->bundle_next = w->bundle_count = 0;
	size_t offset = script_message_begin(&w->process.out, SCRIPT_MSG_BUNDLE, 0);
	for (struct script_run *run = first, *next;
	     run && w->bundle_count < SCRIPT_BUNDLE_RUNS && w->process.out.size < SCRIPT_REPLAY_SIZE_MAX;
	     run = next) {
		next = next_quick(run, run->user);
		run->place = &w->bundle[w->bundle_count++];
		*run->place = run;
		run_move(run, RUN_BUNDLED, &pool->started);
		worker_put_run(w, run);
	}
	script_message_end(&w->process.out, offset);
	w->idle_since_us = clock_mono_us();
	check_by(pool, w->idle_since_us + SCRIPT_CHECK_US);
	script_process_flush(&w->process);
}

/** A user has one bundle in flight, so the next one grows with the load. A run that is alone keeps its process. */
static void on_bundle_due(evutil_socket_t fd, short what, void *data)
{
	struct script_pool *pool = data;
	struct ilink *passed = NULL; /* the last run that has to wait */
	for (struct ilink *link; (link = passed ? ilist_next(&pool->quick, passed) : ilist_first(&pool->quick));) {
		struct script_run *run = container_of(link, struct script_run, link);
		if (user_has_bundle(pool, run->user)) {
			passed = link;
			continue;
		}
		bool may_bundle = ilist_is_empty(&pool->queued) && next_quick(run, run->user);
		struct worker *w = may_bundle ? worker_find(pool, run->user) : NULL;
		if (w) {
			worker_send_bundle(w, run);
			continue;
		}
		run_move(run, RUN_QUEUED, &pool->queued);
		start_queued(pool);
	}
}

/** As worker_check. Only CPU time counts, so that a busy machine is not taken for a slow script. */
static usec_t bundle_check(struct worker *w, usec_t now_us)
{
	usec_t cpu_us = script_process_cpu_us(&w->process);
	w->first_cpu_us = MIN(w->first_cpu_us, cpu_us);
	if (cpu_us - w->first_cpu_us < SCRIPT_BUNDLE_CPU_US && now_us < w->idle_since_us + w->pool->time_max_us)
		return now_us + SCRIPT_CHECK_US;
	worker_kill(w);
	return USEC_NEVER;
}

/** Applies the time limits to W. Returns when it has to be checked again. */
static usec_t worker_check(struct worker *w, usec_t now_us)
{
	struct script_pool *pool = w->pool;
	struct script_run *run = w->run;
	if (!run && now_us >= w->idle_since_us + SCRIPT_IDLE_US) {
		worker_kill(w);
		return USEC_NEVER;
	}
	if (!run || run->state != RUN_RUNNING)
		return (run ? now_us : w->idle_since_us) + SCRIPT_IDLE_US;
	if (run->spent_us + (now_us - run->since_us) >= pool->time_max_us) {
		run_stop(worker_stop(w, "time", &pool->stats->scripts_timed_out),
			 "BUSY the script was stopped at its limit of %llu ms; nothing was written",
			 (unsigned long long)(pool->time_max_us / USEC_PER_MSEC));
		return USEC_NEVER;
	}
	usec_t cpu_us = script_process_cpu_us(&w->process);
	w->first_cpu_us = MIN(w->first_cpu_us, cpu_us);
	if (!w->slow && cpu_us - w->first_cpu_us >= SCRIPT_SLOW_US) {
		w->slow = true;
		script_process_demote(&w->process);
	}
	return now_us + SCRIPT_CHECK_US;
}

/** While runs wait for a process, slow ones keep at most half of the pool. Those that began last are stopped. */
static void shed_slow(struct script_pool *pool)
{
	uint32_t slow = 0;
	for (struct worker *w = worker_first(pool); w; w = worker_next(w))
		slow += w->slow;
	for (; slow > pool->processes_max / 2 && !ilist_is_empty(&pool->queued); slow--) {
		struct worker *w = worker_first(pool);
		while (!w->slow)
			w = worker_next(w);
		run_stop(
			worker_stop(w, "processes", &pool->stats->scripts_shed),
			"BUSY the script was stopped because too many slow scripts are running; nothing was written");
		dispatch(pool);
	}
}

static void on_timer(void *data)
{
	struct script_pool *pool = data;
	usec_t now_us = clock_mono_us();
	pool->due_us = USEC_NEVER;
	workers_reap(pool, /* wait: */ false);
	if (!ilist_is_empty(&pool->dying))
		check_by(pool, now_us + SCRIPT_CHECK_US);
	for (struct worker *w = worker_first(pool), *next; w; w = next) {
		next = worker_next(w);
		check_by(pool, worker_has_bundle(w) ? bundle_check(w, now_us) : worker_check(w, now_us));
	}
	dispatch(pool);
	shed_slow(pool);
	for (struct script_run *run; (run = run_first(&pool->failed));) {
		CLEANUP(buf_release) struct buf error = run->error;
		run->error = BUF_INIT;
		run_finish(run, run->outcome, buf_slice(&error));
	}
}

struct script_pool *script_pool_new(struct loop *loop, struct server_stats *stats,
				    const struct script_pool_options *options)
{
	struct script_pool_options given = options ? *options : (struct script_pool_options){0};
	struct script_pool *pool = xcalloc(1, sizeof *pool);
	pool->loop = loop;
	pool->stats = stats;
	pool->program = given.program ? xstrdup(given.program) : script_process_find_program();
	pool->processes_max = given.processes_max ? given.processes_max : SCRIPT_PROCESSES_MAX;
	pool->time_max_us = given.time_max_us ? given.time_max_us : SCRIPT_TIME_MAX_US;
	pool->quick_us = given.quick_us ? given.quick_us : SCRIPT_QUICK_US;
	ilist_init(&pool->workers);
	ilist_init(&pool->dying);
	ilist_init(&pool->queued);
	ilist_init(&pool->started);
	ilist_init(&pool->failed);
	ilist_init(&pool->quick);
	event_assign(&pool->bundle_event, loop->base, -1, 0, on_bundle_due, pool);
	loop_timer_init(&pool->timer, loop, on_timer, pool);
	pool->due_us = USEC_NEVER;
	rng_init(&pool->rng, rng_entropy());
	return pool;
}

void script_pool_free(struct script_pool *pool)
{
	if (!pool)
		return;
	for (struct worker *w; (w = worker_first(pool));)
		worker_kill(w);
	workers_reap(pool, /* wait: */ true);
	struct ilist *lists[] = {&pool->quick, &pool->queued, &pool->started, &pool->failed};
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		for (struct script_run *run; (run = run_first(lists[i]));)
			run_free(run);
	event_del(&pool->bundle_event);
	loop_timer_release(&pool->timer);
	free(pool->program);
	free(pool);
}

static size_t list_size(const struct slice *items, uint32_t count)
{
	size_t size = sizeof(uint32_t);
	for (uint32_t i = 0; i < count; i++)
		size += sizeof(uint32_t) + items[i].size;
	return size;
}

static void put_list(struct buf *out, const struct slice *items, uint32_t count)
{
	buf_append_le32(out, count);
	for (uint32_t i = 0; i < count; i++)
		script_put_string(out, items[i]);
}

/** Copies REQUEST into RUN. False, with the run's error, if the request is wrong. */
static bool run_copy(struct script_run *run, const struct script_request *request)
{
	struct script_source source;
	if (!script_source_parse(request->source, &run->error, &source))
		return false;
	if (request->read_only && source.has_shebang && !source.no_writes) {
		buf_append_str(&run->error,
			       "-ERR Can not execute a script with write flag using *_ro command.\r\n");
		return false;
	}
	size_t size = list_size(request->keys, request->key_count) + list_size(request->args, request->arg_count);
	if (size + source.body.size > SCRIPT_MESSAGE_SIZE_MAX) {
		buf_printf(&run->error, "-ERR the script and its arguments exceed %u MiB\r\n",
			   SCRIPT_MESSAGE_SIZE_MAX >> 20);
		return false;
	}
	run->read_only = request->read_only || source.no_writes;
	buf_reserve(&run->request, size + source.body.size + request->user.size);
	put_list(&run->request, request->keys, request->key_count);
	put_list(&run->request, request->args, request->arg_count);
	buf_append_slice(&run->request, source.body);
	buf_append_slice(&run->request, request->user);
	run->lists = slice_of(run->request.data, size);
	run->body = slice_of(run->request.data + size, source.body.size);
	run->user = slice_of(run->body.data + run->body.size, request->user.size);
	return true;
}

struct script_run *script_start(struct script_pool *pool, const struct script_request *request,
				const struct script_events *events, void *data)
{
	KV_ASSERT(request->sha);
	KV_ASSERT(request->sha[0] != '\0');
	struct script_run *run = xcalloc(1, sizeof *run);
	run->pool = pool;
	run->events = events;
	run->data = data;
	memcpy(run->sha, request->sha, SCRIPT_SHA_SIZE);
	run->slot = (uint32_t)(hash64(slice_of(run->sha, SCRIPT_SHA_SIZE)) % SCRIPT_SLOTS);
	run->seed = rng_next(&pool->rng);
	run->flags = (uint8_t)((request->resp3 ? SCRIPT_FLAG_RESP3 : 0) |
			       (request->compile_only ? SCRIPT_FLAG_COMPILE_ONLY : 0));
	run->replayable = memcmp(pool->diverged[run->slot], run->sha, SCRIPT_SHA_SIZE) != 0;
	ilist_push_back(&pool->queued, &run->link);
	stats_add(&pool->stats->script_runs, 1);
	if (!run_copy(run, request)) {
		run_defer(run);
		return run;
	}
	run_enqueue(run);
	dispatch(pool);
	return run;
}

void script_answer(struct script_run *run, struct slice reply)
{
	KV_ASSERT(run->state == RUN_ASKING);
	if (reply.size > SCRIPT_MESSAGE_SIZE_MAX)
		reply = slice_str("-ERR the command's reply is too large for a script\r\n");
	/* A parked run needs this answer for its replay, whatever its size. */
	bool fits = run->journal.size + run->asked.size + reply.size <= SCRIPT_REPLAY_SIZE_MAX;
	run->replayable = run->replayable && fits;
	run->answer_count++;
	if (run->replayable || !run->worker) {
		script_put_string(&run->journal, buf_slice(&run->asked));
		script_put_string(&run->journal, reply);
	}
	if (run->worker) {
		struct buf *out = &run->worker->process.out;
		size_t offset = script_message_begin(out, SCRIPT_MSG_ANSWER, 0);
		buf_append_slice(out, reply);
		script_message_end(out, offset);
		run_resume(run);
		return;
	}
	run_enqueue(run);
	if (run->error.size > 0)
		run_defer(run);
	else
		dispatch(run->pool);
}

void script_cancel(struct script_run *run)
{
	struct script_pool *pool = run->pool;
	struct worker *w = run->worker;
	if (w && run->state == RUN_ASKING && !w->slow)
		worker_detach(w);
	else if (w)
		worker_kill(w);
	run_free(run);
	/* Not here: a caller that cancels many runs would start a process for each. */
	if (!ilist_is_empty(&pool->queued))
		check_by(pool, 0);
}
