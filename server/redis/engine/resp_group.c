/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_group.h"

#include "base/cover.h"
#include "proto/request_facts.h"
#include "proto/request_flags.h"
#include "replication/pages/flusher.h"
#include "server/redis/engine/resp_batch.h"
#include "server/redis/engine/resp_claims.h"
#include "server/redis/engine/resp_deletions.h"
#include "server/redis/engine/resp_local.h"
#include "server/redis/engine/resp_request.h"
#include "server/redis/engine/resp_view.h"
#include "server/redis/engine/resp_wait.h"

#define RESP_FLUSH_WAIT_US  (20 * USEC_PER_MSEC) /* the longest that an attempt lets flushes go first */
#define RESP_GROUP_WARY     8u  /* attempts that wait for each script to end, after one has not ended as usual */
#define RESP_SPARED_MAX     3u  /* commits lost to flushes that do not count as contention */
#define RESP_PROGRAM_COPIES 3u  /* of a value on its way to a script, before its process reports it */
#define RESP_GUESS_LOSSES   32u /* lost attempts after which a view presumes no key */
#define RESP_LONG_US (RESP_CLAIM_MAX_US / 2) /* an attempt that executes for so long has to renew its claims */

enum phase { PHASE_BEGIN, PHASE_EXECUTE, PHASE_STARVED, PHASE_DELAYED, PHASE_COMMIT, PHASE_DELETE, PHASE_OVER };

struct resp_group_attempt {
	enum phase phase;
	struct resp_op *current; /* the member that is being executed; NULL after the last */
	uint32_t count;          /* of members, with those that have been dropped since */
	uint32_t ended;          /* members that were executed */
	uint32_t commands;       /* that those have run */
	size_t reply_size;       /* of those */
	bool is_void;            /* a member that was presumed to have ended has not */
	bool takes_late; /* operations that have arrived since it began may join; its commit validates all reads */
	usec_t began_us; /* or its wait for memory */
	usec_t current_us;  /* since when the current member has had its turn; 0 before */
	usec_t executed_us; /* when its first member ended, and from its commit on, the last */
	struct msg commit;
	struct resp_local_commit local; /* in its place, if the group is local */
	hlc_t floor;
	enum view_verdict verdict;
	const struct view_key *conflict;
	bool has_lost_writer; /* its connection has closed, and its writes are still in the view */
	bool in_doubt;
	bool lacks_versions; /* a retry of its commit has learned the outcome, but not the results */
};

struct group {
	struct resp_engine *engine;
	struct ilink link;
	struct hmap_node line;
	bool has_line;
	bool is_local;                 /* as all its operations are */
	struct ilist members, waiting; /* of operations, oldest first; the members are older */
	uint32_t room;                 /* members of the next attempt */
	struct resp_timer timer, watchdog;
	uint32_t usual_answers;  /* of the last script that was followed to its end */
	uint32_t wary;           /* attempts that are to presume nothing */
	uint32_t losses;         /* attempts in a row that met a conflict or an older claim */
	uint32_t spared;         /* those of them that met a flush, which is no sign of contention */
	uint32_t conflicts;      /* those of them that were not lost_to_backlog */
	uint32_t long_losses;    /* those of them that took RESP_LONG_US to read large inputs */
	struct version outdated; /* of the last root that an attempt could not use */
	usec_t flushed_us;       /* when one was last seen to be working off a backlog of flushes */
	struct resp_claimant claimant;
	struct resp_view view;
	struct resp_room memory;
	struct resp_request *request; /* the commit */
	struct resp_deletions *deletions;
	struct resp_op *deleting; /* the only member while there are deletions; NULL once it has left */
	struct resp_group_attempt a;
};

static struct resp_op *op_at(struct ilink *link)
{
	return link ? container_of(link, struct resp_op, group_link) : NULL;
}

static struct resp_op *next_in(const struct ilist *list, const struct resp_op *after)
{
	return op_at(after ? ilist_next(list, &after->group_link) : ilist_first(list));
}

/* ---- Members ---- */

static void pass_turn(struct group *g, struct resp_op *to)
{
	g->a.current = to;
	g->a.current_us = 0;
}

/** Takes OP out of its group, with its writes if it is being executed. */
static struct resp_op *detach(struct resp_op *op)
{
	struct group *g = TAKE_PTR(op->runner);
	g->a.is_void |= op->presumed;
	if (op == g->deleting) {
		g->deleting = NULL;
		g->a.is_void = true;
	}
	if (op == g->a.current) {
		g->a.is_void |= !resp_view_undo(&g->view);
		pass_turn(g, next_in(&g->members, op));
	}
	ilist_remove(&op->group_link);
	return op;
}

/** OP has its reply. The time of those behind it begins now. */
static void finish(struct resp_op *op, const struct msg_result *failure)
{
	KV_ASSERT(op->pipeline && op->method == METHOD_OPTIMISTIC);
	op->pipeline->progress_us = resp_engine_now_us(op->pipeline->engine);
	resp_pipeline_expect(op->pipeline, op->reply_size);
	resp_pipeline_end(detach(op), failure);
}

/** FIRST, which may be NULL, and the members after it wait again. */
static void send_back(struct group *g, struct resp_op *first)
{
	pass_turn(g, NULL);
	for (struct resp_op *op = NULL; op != first; g->a.count--) {
		op = op_at(ilist_last(&g->members));
		ilist_remove(&op->group_link);
		ilist_push_front(&g->waiting, &op->group_link);
		resp_op_rewind(op);
	}
}

/** Returns the waiting operations of QUEUE, or all with NULL, to their pipelines. */
static void give_back(struct group *g, const struct resp_queue *queue)
{
	for (struct resp_op *op = next_in(&g->waiting, NULL), *next; op; op = next) {
		next = next_in(&g->waiting, op);
		if (!queue || op->queue == queue)
			resp_pipeline_give_back(detach(op));
	}
}

/** Makes waiting operations members while there is room. Their keys are read together, before any of them runs. */
static void admit_waiting(struct group *g)
{
	KV_ASSERT(!g->a.current);
	uint32_t programs = 0;
	for (struct resp_op *op;
	     g->a.count < g->room && programs < RESP_GROUP_PROGRAMS && (op = op_at(ilist_pop_front(&g->waiting)));
	     g->a.count++) {
		ilist_push_back(&g->members, &op->group_link);
		if (!g->deletions) /* what a program foresees may be the keys that it deletes */
			resp_view_want_op(&g->view, op);
		programs += op->events->run != NULL;
		if (!g->a.current)
			pass_turn(g, op);
		else if (op->events->warm_up)
			op->events->warm_up(op);
	}
}

/* ---- Executing ---- */

/** True if G has queued behind an older claim on a key of FIRST, a program that would otherwise run in vain. */
static bool wait_for_turn(struct group *g, struct resp_op *first)
{
	if (!g->has_line || !first->events->run || !first->writes || !resp_claims_exist(g->engine->claims))
		return false;
	resp_view_want_op(&g->view, first);
	const struct view_key *claimed = resp_claimant_obstacle(&g->claimant, &g->view, /* any_key= */ true);
	if (!claimed || g->view.failure.status != KV_OK)
		return false;
	resp_claimant_claim(&g->claimant, claimed);
	g->a.phase = PHASE_DELAYED;
	return true;
}

static void reset(struct group *g)
{
	send_back(g, next_in(&g->members, NULL));
	resp_view_release(&g->view);
	resp_view_init(&g->view, g->engine, &g->memory);
	g->view.local = g->is_local;
	g->view.presumes = !g->is_local && g->losses < RESP_GUESS_LOSSES;
	if (g->deleting)
		resp_deletions_begin(g->deletions);
	else
		resp_deletions_free(TAKE_PTR(g->deletions));
	g->view.deletions = g->deletions;
}

static void begin(struct group *g)
{
	reset(g);
	struct resp_op *first = next_in(&g->waiting, NULL);
	g->a = (struct resp_group_attempt){.phase = first ? PHASE_EXECUTE : PHASE_OVER,
					   .began_us = resp_engine_now_us(g->engine)};
	if (!first)
		return;
	for (uint32_t i = 0; i < first->watches.count; i++)
		resp_view_watch(&g->view, &first->watches.steps[i]);
	g->claimant.since = first->since;
	if (wait_for_turn(g, first))
		return;
	admit_waiting(g);
	g->wary -= g->wary > 0;
	/* One strong read is all that it costs to read one key. */
	g->view.strong = !g->is_local && (g->losses > 0 || (first->one_key && !first->writes));
	g->view.hurried = first->hurried || g->a.count > 1;
	g->view.available = first->policy.available;
	g->view.merges = g->is_local && core_merges(g->engine->core, first->bucket);
	g->a.takes_late = !g->view.strong;
	resp_timer_set(g->engine, &g->watchdog, g->a.began_us + RESP_SLOW_US);
}

/** The last commit may have started the flush of a collection. Programs that wrote it meanwhile would all have to run again. */
static bool awaits_flush(struct group *g)
{
	const struct resp_op *op = g->a.current;
	bool has_begun =
		g->a.current_us > 0 || g->a.ended > 0 || g->view.read_count > 0 || g->view.largest_size > 0;
	if (has_begun || !op || !op->events->run || !op->writes)
		return false;
	usec_t now_us = resp_engine_now_us(g->engine);
	for (const struct view_key *k = NULL;
	     now_us < g->a.began_us + RESP_FLUSH_WAIT_US && (k = resp_view_next(&g->view, k));) {
		if (flusher_is_at_work(g->engine->core, k->bucket, k->key)) {
			resp_timer_set(g->engine, &g->timer, now_us + RESP_POLL_US);
			return true;
		}
	}
	return false;
}

/** True if another member may start. */
static bool may_go_on(struct group *g)
{
	/* Replies must not pile up. */
	if (g->a.reply_size >= RESP_WINDOW_SIZE)
		return false;

	/* The next member would see a value that has expired. */
	if (g->view.expires_ms != 0 && g->view.expires_ms <= hlc_ms(g->engine->host->clock(g->engine)))
		return false;

	/* The first members wait meanwhile. But by time alone, a busy machine would form small groups, and get busier from their commits. */
	usec_t waited_us = resp_engine_now_us(g->engine) - g->a.executed_us;
	return waited_us < (g->a.commands < RESP_GROUP_COMMANDS ? RESP_GROUP_MAX_US : RESP_GROUP_US);
}

static void go_to_next_member(struct group *g)
{
	resp_view_keep(&g->view);
	if (g->a.ended++ == 0)
		g->a.executed_us = resp_engine_now_us(g->engine);
	g->a.commands += MAX(g->a.current->answers, g->a.current->step_count);
	g->a.reply_size += g->a.current->reply_size;
	pass_turn(g, next_in(&g->members, g->a.current));
	if (g->a.current && !may_go_on(g))
		send_back(g, g->a.current);
}

/** The clients of the last commit have sent their next commands meanwhile. Otherwise they would commit apart for ever. */
static bool admit_late(struct group *g)
{
	if (g->a.takes_late && g->a.ended > 0 && !ilist_is_empty(&g->waiting) && may_go_on(g))
		admit_waiting(g);
	g->a.takes_late = false;
	return g->a.current != NULL;
}

/** The last member is always followed to its end, so the line keeps learning what is usual. */
static bool may_presume_end(const struct group *g, const struct resp_op *op)
{
	return g->wary == 0 && op->answers > 0 && op->answers == g->usual_answers && next_in(&g->members, op);
}

static struct resp_op *next_presumed(const struct group *g, struct resp_op *op)
{
	while ((op = next_in(&g->members, op)) && !op->presumed)
		continue;
	return op;
}

/** False while OP, which was presumed to have ended, is still running. */
static bool confirm_member(struct group *g, struct resp_op *op)
{
	enum resp_progress progress = op->events->run(op, NULL);
	if (progress == PROGRESS_ENDED) {
		op->presumed = false;
		pass_turn(g, next_presumed(g, op));
	} else if (progress != PROGRESS_WAITS) {
		g->a.is_void = true;
		g->wary = RESP_GROUP_WARY;
	}
	if (progress == PROGRESS_ABORTED)
		finish(op, NULL);
	return progress != PROGRESS_WAITS;
}

/** False while OP waits. */
static bool execute_member(struct group *g, struct resp_op *op)
{
	if (g->a.current_us == 0)
		g->a.current_us = resp_engine_now_us(g->engine);
	if (op->presumed)
		return confirm_member(g, op);
	if (op->now == 0 && op->events->run)
		resp_view_settle(&g->view);
	if (op->now == 0)
		op->now = resp_view_instant(&g->view);
	enum resp_progress progress = op->events->run ? op->events->run(op, &g->view) : resp_view_run(&g->view, op);
	switch (progress) {
	case PROGRESS_WAITS:
		if (resp_view_waits(&g->view))
			break;
		if (!may_presume_end(g, op))
			return false;
		op->presumed = true;
		go_to_next_member(g);
		break;
	case PROGRESS_YIELDS:
		break;
	case PROGRESS_UNDONE:
		if (g->deletions) {
			finish(op, NULL);
			break;
		}
		g->a.is_void |= !resp_view_undo(&g->view);
		go_to_next_member(g);
		break;
	case PROGRESS_ENDED:
		g->usual_answers = op->answers > 0 ? op->answers : g->usual_answers;
		go_to_next_member(g);
		break;
	case PROGRESS_ABORTED:
		finish(op, NULL);
		break;
	case PROGRESS_VOID:
		g->a.is_void = true;
		break;
	}
	return true;
}

/* ---- Committing ---- */

/** That of the worst member that writes. The time that a long script has computed does not count, but any wait for a read does. */
static enum presence presence_of_writers(const struct group *g)
{
	usec_t evaluated_us = g->a.executed_us - g->a.began_us;
	usec_t computed_us = evaluated_us - MIN(evaluated_us, g->view.waited_us);
	usec_t at_us = resp_engine_now_us(g->engine) - computed_us;
	enum presence worst = g->a.has_lost_writer ? PRESENCE_GONE : PRESENCE_SEEN;
	for (const struct resp_op *op = NULL; (op = next_in(&g->members, op));) {
		enum presence presence = op->writes ? resp_pipeline_presence(op->pipeline, at_us) : PRESENCE_SEEN;
		worst = MAX(worst, presence);
	}
	return worst;
}

static bool build_commit(struct resp_request *r, struct msg *m)
{
	const struct group *g = r->owner;
	if (request_writes(&g->a.commit) && resp_request_awaits_presence(r, presence_of_writers(g)))
		return false;

	*m = g->a.commit;
	r->insists = g->view.returns && !ilist_is_empty(&g->members);
	/* Members that are refused together may each do without a transaction. */
	struct resp_op *lone = g->a.count == 1 ? next_in(&g->members, NULL) : NULL;
	return !lone || m->opcode != OP_TXN || !resp_pipeline_awaits_bucket(lone, r, &m->request.txn);
}

/** True if the attempt is void: a collection has grown large, and has other limits once its bucket can hold pages. */
static bool awaits_pages(struct group *g)
{
	struct resp_op *op = next_in(&g->members, NULL);
	for (const struct view_key *k = NULL;
	     op && !op->local && op->pipeline->awaits_bucket && (k = resp_view_next(&g->view, k));) {
		if (k->now.written && resp_engine_is_large(g->engine, k->hash) &&
		    op->pipeline->awaits_bucket(op, k->bucket, NEED_PAGES)) {
			g->a.is_void = true;
			g->view.retry_us = resp_engine_now_us(g->engine) + RESP_FLUSH_PAUSE_US;
			return true;
		}
	}
	return false;
}

static void on_committed(struct resp_request *r, const struct msg *reply)
{
	struct group *g = r->owner;
	g->request = NULL;
	g->a.in_doubt = r->in_doubt;
	g->a.lacks_versions = reply->opcode == OP_TXN && reply->result.update.lost;
	g->claimant.attempt_us = resp_engine_now_us(g->engine) - g->a.began_us;
	if (status_class(reply->result.status) == STATUS_DONE)
		g->a.verdict = resp_view_committed(&g->view, &g->a.commit, &reply->result, &g->a.conflict);
	else
		resp_view_fail(&g->view, reply->result.status, reply->result.message);
	resp_timer_set(g->engine, &g->timer, 0);
}

static bool has_large_value(const struct group *g) { return g->view.largest_size > TXN_RECORD_SIZE; }

static void commit(struct group *g)
{
	static const struct resp_request_events events = {.build = build_commit, .done = on_committed};
	const struct resp_op *first = next_in(&g->members, NULL);
	const struct view_key *claimed =
		first ? resp_claimant_obstacle(&g->claimant, &g->view, /* any_key= */ false) : NULL;
	g->a.executed_us = resp_engine_now_us(g->engine);
	g->a.phase = claimed ? PHASE_DELAYED : PHASE_COMMIT;
	resp_timer_set(g->engine, &g->watchdog, USEC_NEVER);
	if (claimed)
		resp_claimant_claim(&g->claimant, claimed);
	if (claimed || !first || (!g->is_local && !resp_view_commit(&g->view, &g->a.commit)))
		return;
	for (const struct resp_op *op = first; op; op = next_in(&g->members, op))
		g->a.floor = MAX(g->a.floor, op->pipeline->level.floor);
	if (g->is_local) {
		g->a.local = (struct resp_local_commit){.view = &g->view,
							.bucket = first->bucket,
							.user = first->pipeline->user,
							.floor = &g->a.floor,
							.began_us = g->a.began_us};
		return;
	}
	if (g->a.commit.opcode == OP_TXN) {
		request_set_validates(&g->a.commit, true);
		g->a.commit.request.local.wishes = WISH_PATIENT;
	}
	g->request = resp_request_start(g->engine, g->a.commit.opcode, &events, g);
	g->request->user = first->pipeline->user;
	g->request->floor = &g->a.floor;
	g->request->key_count = g->a.commit.request.txn.count;
	g->request->locked_size = g->a.commit.opcode == OP_TXN && has_large_value(g) ? g->view.size : 0;
	g->request->available = first->policy.available;
	g->request->retries = first->hurried || g->a.count > 1 ? RETRIES_IN_DOUBT : RETRIES_USUAL;
}

/** False while the commit waits. If the quorum is back, all operations leave to run as usual. */
static bool commit_locally(struct group *g)
{
	const struct resp_local_commit *c = &g->a.local;
	enum presence presence = c->phase == LOCAL_BEGIN ? presence_of_writers(g) : PRESENCE_SEEN;
	if (presence == PRESENCE_GONE) {
		resp_view_fail(&g->view, KV_REFUSED, slice_str(PRESENCE_GONE_TEXT));
		return true;
	}

	if (presence == PRESENCE_UNSURE) {
		resp_timer_set(g->engine, &g->timer, resp_engine_now_us(g->engine) + PRESENCE_PAUSE_US);
		return false;
	}

	if (!resp_local_commit(&g->a.local))
		return false;
	g->claimant.attempt_us = resp_engine_now_us(g->engine) - g->a.began_us;
	g->a.verdict = c->verdict;
	g->a.conflict = c->conflict;
	g->a.in_doubt = c->in_doubt;
	if (c->has_quorum && g->view.failure.status == KV_OK) {
		send_back(g, next_in(&g->members, NULL));
		for (struct resp_op *op = NULL; (op = next_in(&g->waiting, op));)
			op->met_quorum = true;
		give_back(g, NULL);
	}
	return true;
}

static void succeed(struct group *g)
{
	static const struct msg_result changed = {.status = KV_CONDITION_FAILED};
	const struct resp_pipeline *noted = NULL;
	enum msg_level noted_level = LEVEL_DEFAULT;
	for (struct resp_op *op; (op = next_in(&g->members, NULL));) {
		bool is_noted = op->pipeline == noted && op->policy.level == noted_level;
		for (const struct view_key *k = NULL; !is_noted && (k = resp_view_next(&g->view, k));)
			resp_level_note(&op->pipeline->level, &op->policy, k->bucket, k->key, k->version);
		if (op == g->deleting || g->a.lacks_versions)
			resp_level_note_many(&op->pipeline->level, &op->policy);
		noted = op->pipeline;
		noted_level = op->policy.level;
		finish(op, g->a.verdict == VIEW_WATCH_CHANGED ? &changed : NULL);
	}
	g->room = MIN(2 * g->room, RESP_BATCH_STEPS);
	if (g->a.reply_size >= RESP_WINDOW_SIZE)
		give_back(g, NULL); /* pipelines know whether their clients keep up */
}

static void isolate(struct group *g);

/** OP was alone, and has failed. True if it starts again with a deletion list. One that has not begun may yet delete. */
static bool defer_deletions(struct group *g, struct resp_op *op, struct msg_result *failure)
{
	bool may_delete = g->view.deleted_count > 0 || (op->writes && op->events->run && op->now == 0);
	if (failure->status != KV_TOO_LARGE || failure->in_doubt || g->deletions || !may_delete || op->local)
		return false;
	if (!g->engine->core->map)
		return false;
	g->deletions = resp_deletions_new(&g->view, op->pipeline->user);
	g->deleting = op;
	op->patience = 0;
	pass_turn(g, op);
	isolate(g);
	return true;
}

static void fail(struct group *g)
{
	struct msg_result failure = {.status = g->view.failure.status,
				     .message = slice_str(g->view.failure.message),
				     .in_doubt = g->a.in_doubt};
	struct resp_op *op = next_in(&g->members, NULL);
	bool began_with_others = op && g->view.hurried && !op->hurried; /* so its reads were not retried */
	if ((g->a.count > 1 || began_with_others) && !failure.in_doubt) {
		g->room = resp_failure_is_outage(&failure) ? 1 : MAX(g->a.count / 2, 1u);
	} else if (op && resp_batch_has_fallback(op, &failure)) {
		give_back(g, op->queue);
		resp_pipeline_refuse(detach(op), &failure);
	} else if (!op || !defer_deletions(g, op, &failure)) {
		while ((op = next_in(&g->members, NULL)))
			finish(op, &failure);
		/* The line has waited out this deadline too. */
		while (resp_failure_is_outage(&failure) && (op = next_in(&g->waiting, op)))
			op->hurried = true;
	}
}

/**
 * True if the attempt has lost only to the flushes that follow a large write. They replace pages faster than a long operation reads
 * them, but they come to an end, so they use up none of its time. Further writes, or a flush that is stuck, do.
 */
static bool lost_to_backlog(struct group *g)
{
	const struct view_key *root = g->view.outdated;
	if (!root)
		return false;
	const struct version before = g->outdated;
	g->outdated = root->version;
	return version_is_none(before) ||
	       (version_same_write(before, root->version) && version_less(before, root->version));
}

/** True if the time of the attempt goes into its data, and not just into a loop of a script. */
static bool has_large_inputs(const struct group *g)
{
	return g->view.largest_count > 0 || g->view.size > TXN_RECORD_SIZE;
}

static bool was_long(const struct group *g) { return g->a.executed_us >= g->a.began_us + RESP_LONG_US; }

static void count_loss(struct group *g, usec_t now_us)
{
	g->losses++;

	if (lost_to_backlog(g))
		g->flushed_us = now_us;
	else
		g->conflicts++;

	bool met_flush = COVER_IF(g->view.met_flush, port_met_flush) || g->view.outdated;
	if (met_flush && g->spared < RESP_SPARED_MAX)
		g->spared++;
}

static bool is_out_of_time(const struct group *g, const struct resp_op *op, usec_t now_us)
{
	/* However long it took, a first attempt may have met only a stale copy or a flush. */
	if (g->losses == 1)
		return false;

	/* It has another method left. */
	if (op->patience != 0)
		return false;

	if (g->deletions && g->conflicts < RESP_DELETION_LOSSES)
		return false;

	usec_t since_us = MAX(op->started_us, op->pipeline->progress_us);
	usec_t flushed_us = MIN(g->flushed_us, since_us + RESP_EXTRA_MAX_US);
	return now_us >= MAX(since_us, flushed_us) + RESP_DEADLINE_US;
}

static bool claim_pays(const struct group *g)
{
	/* It keeps its place among the claims, or its attempts are too costly to lose. */
	if (g->a.phase == PHASE_DELAYED || g->deleting)
		return true;

	/* A script that is slow by itself delays nobody. */
	if (was_long(g))
		return has_large_inputs(g);

	/* A first loss may be due to a stale copy. */
	return g->losses > 1;
}

/** A conflict names one key, and finding each further busy input would take another long attempt. */
static void claim_inputs(struct group *g)
{
	resp_claimant_claim(&g->claimant, g->a.conflict);
	if (resp_view_key_count(&g->view) > RESP_CLAIM_KEYS)
		return;

	for (const struct view_key *k = NULL; (k = resp_view_next(&g->view, k));) {
		if (k->matters)
			resp_claimant_claim(&g->claimant, k);
	}
}

/** After a conflict. Whole batches leave for locks, and operations that are out of time fail. */
static void lose(struct group *g)
{
	static const char text[] = "the keys kept changing or were unavailable, so nothing was changed";
	const struct msg_result late = {.status = KV_CONFLICT, .message = slice_str(text)};
	usec_t now_us = resp_engine_now_us(g->engine);

	if (g->a.conflict && g->a.conflict->is_presumed)
		resp_wait_doubt(g->engine, g->a.conflict);
	count_loss(g, now_us);

	/* Beside a steady writer, a long attempt can succeed only under claims. It gets that chance whatever the time. */
	if (was_long(g) && has_large_inputs(g) && ++g->long_losses < RESP_LONG_LOSSES) {
		send_back(g, next_in(&g->members, NULL));
		claim_inputs(g);
		return;
	}

	/* Claims have not helped, so the next attempt uses fewer keys. */
	if (g->losses > RESP_CLAIM_KEYS && resp_view_key_count(&g->view) > RESP_CLAIM_KEYS)
		g->room = MAX(g->a.count / 2, 1u);

	for (struct resp_op *op = next_in(&g->members, NULL), *next; op; op = next) {
		next = next_in(&g->members, op);
		if (is_out_of_time(g, op, now_us))
			resp_pipeline_end(detach(op), &late);
	}

	send_back(g, next_in(&g->members, NULL));
	for (struct resp_op *op = next_in(&g->waiting, NULL), *next; op; op = next) {
		next = next_in(&g->waiting, op);
		if (op->patience == 0 || g->losses < op->patience + g->spared)
			continue;
		resp_batch_note_contention(op);
		resp_pipeline_give_back(detach(op));
	}

	if (!ilist_is_empty(&g->waiting) && claim_pays(g))
		resp_claimant_claim(&g->claimant, g->a.conflict);
}

/** No request is in flight. */
static void end_attempt(struct group *g)
{
	bool has_failed = g->view.failure.status != KV_OK;
	resp_room_release(&g->memory);
	if (g->view.outdated) {
		g->a.verdict = VIEW_CONFLICT;
		g->a.conflict = g->view.outdated;
		g->a.executed_us = resp_engine_now_us(g->engine);
		g->claimant.attempt_us = MAX(g->claimant.attempt_us, g->a.executed_us - g->a.began_us);
	}
	if (!has_failed && (g->a.verdict == VIEW_CONFLICT || g->a.phase == PHASE_DELAYED)) {
		lose(g);
	} else {
		g->losses = g->spared = g->conflicts = g->long_losses = 0;
		g->outdated = VERSION_NONE;
		resp_claimant_end(&g->claimant);
		(has_failed ? fail : succeed)(g);
	}
	g->a.phase = PHASE_BEGIN;
}

/* ---- The group ---- */

static void group_free(struct group *g)
{
	KV_ASSERT(ilist_is_empty(&g->members) && ilist_is_empty(&g->waiting));
	if (g->has_line)
		hmap_remove(&g->engine->lines, &g->line);
	resp_request_cancel(g->request);
	resp_local_release(&g->a.local);
	resp_claimant_end(&g->claimant);
	resp_timer_set(g->engine, &g->timer, USEC_NEVER);
	resp_timer_set(g->engine, &g->watchdog, USEC_NEVER);
	resp_deletions_free(g->deletions);
	resp_view_release(&g->view);
	resp_room_release(&g->memory);
	ilist_remove(&g->link);
	free(g);
}

void resp_group_free_all(struct resp_engine *e)
{
	for (struct ilink *link; (link = ilist_first(&e->groups));)
		group_free(container_of(link, struct group, link));
}

/** One step towards the commit. The view waits in between. */
static void commit_deletions(struct group *g)
{
	enum deletions_state state = resp_deletions_prepare(g->deletions);
	if (state == DELETIONS_READY) {
		commit(g);
	} else if (state == DELETIONS_WRONG) {
		g->a.verdict = VIEW_CONFLICT;
		end_attempt(g);
	}
}

static bool lacks_memory(struct group *g)
{
	const struct resp_op *op = g->a.current;
	g->view.owner_memory = g->a.reply_size + (op ? op->reply_size : 0);
	if (op && op->events->run)
		g->view.owner_memory += op->program_memory + RESP_PROGRAM_COPIES * g->view.largest_size;
	return !resp_view_charge(&g->view);
}

static void starve(struct group *g)
{
	COVER(port_starved);
	if (g->a.current)
		isolate(g);
	resp_claimant_end(&g->claimant);
	if (g->deleting) {
		resp_deletions_free(g->deletions);
		g->deletions = resp_deletions_new(&g->view, g->deleting->pipeline->user);
	}
	reset(g);

	g->memory.held = 0;
	resp_room_wait(&g->memory);
	g->a.began_us = resp_engine_now_us(g->engine);
	g->a.phase = PHASE_STARVED;
}

/** False while G waits for memory, which uses up none of its operations' time. */
static bool end_starving(struct group *g)
{
	if (g->memory.space.waits && !ilist_is_empty(&g->waiting))
		return false;

	if (g->memory.space.waits)
		resp_room_release(&g->memory);
	for (struct resp_op *op = NULL; (op = next_in(&g->waiting, op));)
		op->started_us = resp_engine_now_us(g->engine);

	const struct resp_op *first = next_in(&g->waiting, NULL);
	bool gives_up = first && resp_pipeline_is_deserted(first->pipeline);
	begin(g);
	if (gives_up)
		resp_view_fail(&g->view, KV_REFUSED, slice_str(PRESENCE_GONE_TEXT));
	return g->a.phase != PHASE_OVER;
}

/** False if G has to wait. */
static bool take_step(struct group *g)
{
	switch (g->a.phase) {
	case PHASE_BEGIN:
		begin(g);
		return g->a.phase != PHASE_OVER;
	case PHASE_EXECUTE:
		if (lacks_memory(g)) {
			starve(g);
			return true;
		}
		if (awaits_flush(g) || !resp_view_load(&g->view))
			return false;
		if (g->view.retry_us > 0 && g->view.retry_us > resp_engine_now_us(g->engine)) {
			resp_timer_set(g->engine, &g->timer, g->view.retry_us);
			return false;
		}
		if (g->view.failure.status != KV_OK || g->view.outdated)
			end_attempt(g);
		else if (g->a.is_void)
			g->a.phase = PHASE_BEGIN;
		else if (g->a.current)
			return execute_member(g, g->a.current);
		else if (next_presumed(g, NULL))
			pass_turn(g, next_presumed(g, NULL));
		else if (g->deletions)
			commit_deletions(g);
		else if (!admit_late(g) && !awaits_pages(g))
			commit(g);
		return true;
	case PHASE_STARVED:
		return end_starving(g);
	case PHASE_DELAYED:
		resp_room_yield(&g->memory);
		if (resp_claimant_obstacle(&g->claimant, &g->view, /* any_key= */ g->a.count == 0)) {
			resp_timer_set(g->engine, &g->timer, resp_engine_now_us(g->engine) + RESP_POLL_US);
			return false;
		}
		end_attempt(g);
		return true;
	case PHASE_COMMIT:
		resp_room_yield(&g->memory); /* an outage may keep it waiting for long */
		if (g->request || (g->a.local.view && !commit_locally(g)))
			return false;
		if (g->deleting && g->a.verdict == VIEW_COMMITTED && g->view.failure.status == KV_OK) {
			resp_claimant_end(&g->claimant);
			g->a.phase = PHASE_DELETE;
			g->a.in_doubt = true; /* no failure may claim that nothing was changed */
		} else {
			end_attempt(g);
		}
		return true;
	case PHASE_DELETE:
		if (g->deleting && !resp_deletions_finish(g->deletions))
			return false;
		end_attempt(g);
		return true;
	case PHASE_OVER:
		break;
	}
	KV_UNREACHABLE("a group that is over has been freed");
}

/** True if the last step has made values that the account does not cover. They are freed before another group can do the same. */
static bool is_overdrawn(const struct group *g) { return g->a.phase == PHASE_EXECUTE && g->memory.lacked_size > 0; }

static void advance(struct resp_timer *timer)
{
	struct group *g = container_of(timer, struct group, timer);
	while (take_step(g) || is_overdrawn(g)) {
		if (resp_engine_must_yield(g->engine) && !is_overdrawn(g)) {
			resp_timer_yield(g->engine, timer);
			return;
		}
	}
	if (g->a.phase == PHASE_OVER)
		group_free(g);
}

/** The current member keeps G, with its batch. If it has seen the writes of others, it starts again, alone. */
static void isolate(struct group *g)
{
	struct resp_op *slow = g->a.current;
	if (g->has_line)
		hmap_remove(&g->engine->lines, &g->line);
	g->has_line = g->a.takes_late = false;
	g->room = 1;
	resp_claimant_end(&g->claimant);
	g->a.is_void |= g->a.ended > 0;
	send_back(g, g->a.is_void ? next_in(&g->members, NULL) : next_in(&g->members, slow));
	pass_turn(g, g->a.is_void ? NULL : slow);
	for (struct resp_op *op = next_in(&g->waiting, NULL), *next; op; op = next) {
		next = next_in(&g->waiting, op);
		if (op->queue != slow->queue)
			resp_pipeline_give_back(detach(op));
	}
}

/* It also lets a program look at its time limit. */
static void on_watchdog(struct resp_timer *timer)
{
	struct group *g = container_of(timer, struct group, watchdog);
	usec_t now_us = resp_engine_now_us(g->engine);
	usec_t slow_us = (g->a.current_us != 0 ? g->a.current_us : now_us) + RESP_SLOW_US;
	if (g->a.phase != PHASE_EXECUTE)
		return;
	resp_timer_set(g->engine, timer, slow_us > now_us ? slow_us : now_us + RESP_SLOW_US);
	if (g->deleting || has_large_inputs(g))
		resp_claimant_claim(&g->claimant, NULL);
	usec_t limit_us = RESP_EVALUATION_US + resp_view_extra_us(&g->view);
	if (now_us >= slow_us + limit_us && g->view.failure.status == KV_OK)
		(void)error_set(&g->view.failure, KV_REFUSED,
				"the transaction did not end within %u s, so nothing was changed",
				(unsigned)(limit_us / USEC_PER_SEC));
	/* Reads at a distance are slow for every member, so they are no reason to start again. */
	if (slow_us <= now_us && (g->has_line || g->a.ended > 0) && (g->a.ended == 0 || !resp_view_waits(&g->view)))
		isolate(g);
	resp_timer_set(g->engine, &g->timer, 0);
}

static struct group *group_new(struct resp_engine *e)
{
	struct group *g = xcalloc(1, sizeof *g);
	g->engine = e;
	g->room = RESP_BATCH_STEPS;
	g->timer.run = advance;
	g->watchdog.run = on_watchdog;
	resp_claimant_init(&g->claimant, e);
	ilist_init(&g->waiting);
	ilist_init(&g->members);
	resp_room_init(&g->memory, e);
	g->memory.starved = &g->timer;
	resp_view_init(&g->view, e, &g->memory);
	ilist_push_back(&e->groups, &g->link);
	resp_timer_set(e, &g->timer, 0);
	return g;
}

void resp_group_enter(struct resp_op *first, uint32_t count)
{
	struct resp_engine *e = first->pipeline->engine;
	bool lines_up = first->step_count > 0 && first->watches.count == 0;
	uint64_t hash = first->local ? ~first->hash : first->hash;
	struct hmap_node *line = lines_up ? hmap_first_same(&e->lines, hash) : NULL;
	struct group *g = line ? container_of(line, struct group, line) : group_new(e);
	if (lines_up && !line) {
		g->has_line = true;
		hmap_add(&e->lines, &g->line, hash);
	}
	g->is_local = first->local;
	usec_t now_us = resp_engine_now_us(e);
	hlc_t now = e->host->clock(e);
	for (struct resp_op *op = first; count > 0; op = resp_queue_next(op->queue, op), count--) {
		op->runner = g;
		op->since = op->since != 0 ? op->since : now;
		op->started_us = op->started_us != 0 ? op->started_us : now_us;
		ilist_push_back(&g->waiting, &op->group_link);
	}
}

void resp_group_resume(struct resp_op *op)
{
	struct group *g = op->runner;
	KV_ASSERT(op->method == METHOD_OPTIMISTIC);
	if (op == g->a.current)
		resp_timer_run(g->engine, &g->timer);
}

void resp_group_leave(struct resp_op *op)
{
	struct group *g = op->runner;
	resp_timer_set(g->engine, &g->timer, 0);
	g->a.has_lost_writer |= op->writes && op != g->a.current && op->now != 0;
	detach(op);
}
