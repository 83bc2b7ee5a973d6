/* SPDX-License-Identifier: Apache-2.0 */
/** Private to the pool of script.h: the state and the functions that its runs, its workers and its scheduling share. */
#ifndef KV_SERVER_SCRIPT_INSIDE_H
#define KV_SERVER_SCRIPT_INSIDE_H

#include "base/ilist.h"
#include "base/rng.h"
#include "server/script/script.h"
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
	usec_t time_max_us;
	const struct script_events *events;
	void *data;
	struct worker *worker;
	struct script_run **place; /* RUN_BUNDLED: in the bundle */
	uint32_t answer_count;
	char sha[SCRIPT_SHA_SIZE];
	uint32_t slot;
	uint64_t seed;
	uint8_t flags; /* of RUN */
	bool read_only, speculative;
	bool replayable;                /* the journal is complete, and short enough */
	struct buf request;             /* holds the next three */
	struct slice user, lists, body; /* lists: KEYS and ARGV, encoded */
	struct buf journal;             /* the answered commands, as RUN carries them */
	struct buf expected;            /* the same of script_expect, until the next answer */
	struct buf asked;               /* the last COMMAND message */
	struct buf argv;                /* struct slice, pointing into asked */
	struct script_command command;
	struct buf error; /* the reply, if the run was stopped */
	enum script_outcome outcome;
	usec_t spent_us; /* RUNNING, before since_us */
	usec_t since_us;
	usec_t delay_us; /* script_delay_us */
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
	size_t size, charged; /* what it keeps between runs; how much of that it had before its run */
	struct script_run *bundle[SCRIPT_BUNDLE_RUNS]; /* NULL for a run that was cancelled */
	uint32_t bundle_next, bundle_count;            /* equal: it has no bundle */
	char slots[SCRIPT_SLOTS][SCRIPT_SHA_SIZE];     /* the scripts that it has compiled */
};

struct script_pool {
	struct loop *loop;
	struct server_stats *stats;
	struct budget *budget;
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

static inline struct worker *worker_of(struct ilink *link)
{
	return link ? container_of(link, struct worker, link) : NULL;
}

static inline struct worker *worker_first(struct script_pool *pool)
{
	return worker_of(ilist_first(&pool->workers));
}

static inline struct worker *worker_next(struct worker *w)
{
	return worker_of(ilist_next(&w->pool->workers, &w->link));
}

static inline struct script_run *run_first(struct ilist *list)
{
	struct ilink *link = ilist_first(list);
	return link ? container_of(link, struct script_run, link) : NULL;
}

static inline void check_by(struct script_pool *pool, usec_t due_us)
{
	if (due_us >= pool->due_us)
		return;
	pool->due_us = due_us;
	loop_timer_set(&pool->timer, due_us);
}

static inline bool worker_has_bundle(const struct worker *w) { return w->bundle_next < w->bundle_count; }

/* ---- script_run.c ---- */

void script_run_move(struct script_run *run, enum run_state state, struct ilist *list);

bool script_run_is_quick(const struct script_run *run);

bool script_run_has_been_quick(const struct script_run *run);

void script_run_free(struct script_run *run);

void script_run_finish(struct script_run *run, enum script_outcome outcome, struct slice reply);

PRINTF_LIKE(2, 3) void script_run_stop(struct script_run *run, const char *format, ...);

void script_run_refuse(struct script_run *run);

void script_run_diverge(struct script_run *run);

/** Sends what was appended for the run's process, which thereby has the turn. */
void script_run_resume(struct script_run *run);

/* ---- script_worker.c ---- */

/** Makes W idle, and returns the run that it had, or NULL. */
struct script_run *script_worker_detach(struct worker *w);

/** Returns the run that W had, or NULL. W's memory, and so its last message, stays valid until the timer fires. */
struct script_run *script_worker_kill(struct worker *w);

void script_workers_reap(struct script_pool *pool, bool wait);

/** Kills W because of the limit named LIMIT, and returns its run. */
struct script_run *script_worker_stop(struct worker *w, const char *limit, _Atomic uint64_t *counter);

struct worker *script_worker_start(struct script_pool *pool, struct slice user);

/* ---- script_pool.c ---- */

/** The quick runs wait for the end of the present callback, which may add more. */
void script_pool_dispatch(struct script_pool *pool);

#endif
