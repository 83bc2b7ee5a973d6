/* SPDX-License-Identifier: Apache-2.0 */
/* Which run gets which process, alone or in a bundle, and the limits on their time. */
#include "base/clock.h"
#include "server/script/script_inside.h"

static bool may_start(const struct script_pool *pool) { return clock_mono_us() >= pool->retry_us; }

static bool may_grow(const struct script_pool *pool)
{
	if (pool->worker_count >= pool->processes_max)
		return false;

	return pool->worker_count < SCRIPT_PROCESSES_MIN || !budget_is_full(pool->budget, SCRIPT_PROCESS_SIZE);
}

/** A speculative run may be waiting for the run that needs the process, so it is parked whatever its replay costs. */
static bool worker_can_park(const struct worker *w)
{
	const struct script_run *run = w->run;
	return run && run->state == RUN_ASKING && !w->slow &&
	       (run->replayable || (run->speculative && run->answer_count == 0));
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
	if (may_grow(pool) && may_start(pool)) {
		struct worker *w = script_worker_start(pool, user);
		if (w)
			return w;
	}
	if (waiting) {
		script_worker_detach(waiting);
		return waiting;
	}
	if (!foreign || !may_start(pool))
		return NULL;
	script_worker_kill(foreign);
	return script_worker_start(pool, user);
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

	/* The runs of a bundle are quick, and are stopped soon if they are not. */
	uint8_t flags = run->flags | (cached ? SCRIPT_FLAG_CACHED : 0) | (w->run ? SCRIPT_FLAG_GROWTH : 0);
	size_t offset = script_message_begin(out, SCRIPT_MSG_RUN, flags);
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
	w->start_cpu_us = script_run_has_been_quick(run) ? USEC_NEVER : script_process_cpu_us(&w->process);
	script_run_move(run, RUN_RUNNING, &run->pool->started);
	if (run->journal.size > 0)
		stats_add(&run->pool->stats->script_replays, 1);
	worker_put_run(w, run);
	script_run_resume(run);
}

/** Gives processes to the queued runs, in order. */
static void start_queued(struct script_pool *pool)
{
	for (struct script_run *run; (run = run_first(&pool->queued));) {
		struct worker *w = worker_find(pool, run->user);
		if (w) {
			run_begin(run, w);
		} else if (pool->worker_count == 0) {
			script_run_refuse(run);
		} else {
			check_by(pool, clock_mono_us() + SCRIPT_CHECK_US);
			return;
		}
	}
}

void script_pool_dispatch(struct script_pool *pool)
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
		script_run_move(run, RUN_BUNDLED, &pool->started);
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
		script_run_move(run, RUN_QUEUED, &pool->queued);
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
	script_worker_kill(w);
	return USEC_NEVER;
}

/** Applies the time limits to W. Returns when it has to be checked again. */
static usec_t worker_check(struct worker *w, usec_t now_us)
{
	struct script_pool *pool = w->pool;
	struct script_run *run = w->run;
	usec_t idle_max_us = budget_is_full(pool->budget, /* size= */ 0) ? SCRIPT_IDLE_FULL_US : SCRIPT_IDLE_US;
	if (!run && now_us >= w->idle_since_us + idle_max_us) {
		script_worker_kill(w);
		return USEC_NEVER;
	}
	if (!run || run->state != RUN_RUNNING)
		return now_us + SCRIPT_IDLE_FULL_US;
	usec_t cpu_us = script_process_cpu_us(&w->process), turn_us = run->spent_us + (now_us - run->since_us);
	w->first_cpu_us = MIN(w->first_cpu_us, cpu_us);
	cpu_us -= w->first_cpu_us;
	run->delay_us = turn_us - MIN(turn_us, cpu_us);
	if (cpu_us >= run->time_max_us || turn_us >= run->time_max_us + SCRIPT_DELAY_MAX_US) {
		usec_t limit_us = run->time_max_us;
		script_run_stop(script_worker_stop(w, "time", &pool->stats->scripts_timed_out),
				"BUSY the script was stopped at its limit of %llu ms; nothing was written",
				(unsigned long long)(limit_us / USEC_PER_MSEC));
		return USEC_NEVER;
	}
	/* A run that was given more time has work to show for it. */
	if (!w->slow && cpu_us >= SCRIPT_SLOW_US * run->time_max_us / pool->time_max_us) {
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
		script_run_stop(
			script_worker_stop(w, "processes", &pool->stats->scripts_shed),
			"BUSY the script was stopped because too many slow scripts are running; nothing was written");
		script_pool_dispatch(pool);
	}
}

static void on_timer(void *data)
{
	struct script_pool *pool = data;
	usec_t now_us = clock_mono_us();
	pool->due_us = USEC_NEVER;
	script_workers_reap(pool, /* wait: */ false);
	if (!ilist_is_empty(&pool->dying))
		check_by(pool, now_us + SCRIPT_CHECK_US);
	for (struct worker *w = worker_first(pool), *next; w; w = next) {
		next = worker_next(w);
		check_by(pool, worker_has_bundle(w) ? bundle_check(w, now_us) : worker_check(w, now_us));
	}
	script_pool_dispatch(pool);
	shed_slow(pool);
	for (struct script_run *run; (run = run_first(&pool->failed));) {
		CLEANUP(buf_release) struct buf error = run->error;
		run->error = BUF_INIT;
		script_run_finish(run, run->outcome, buf_slice(&error));
	}
}

struct script_pool *script_pool_new(struct loop *loop, struct server_stats *stats, struct budget *budget,
				    const struct script_pool_options *options)
{
	struct script_pool_options given = options ? *options : (struct script_pool_options){0};
	struct script_pool *pool = xcalloc(1, sizeof *pool);
	pool->loop = loop;
	pool->stats = stats;
	pool->budget = budget;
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
		script_worker_kill(w);
	script_workers_reap(pool, /* wait: */ true);
	struct ilist *lists[] = {&pool->quick, &pool->queued, &pool->started, &pool->failed};
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++)
		for (struct script_run *run; (run = run_first(lists[i]));)
			script_run_free(run);
	event_del(&pool->bundle_event);
	loop_timer_release(&pool->timer);
	free(pool->program);
	free(pool);
}
