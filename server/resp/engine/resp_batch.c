/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/engine/resp_batch.h"

#include "base/clock.h"
#include "proto/request_facts.h"
#include "server/resp/commands/resp_commands.h"
#include "server/resp/engine/resp_contest.h"
#include "server/resp/engine/resp_errand.h"

/** Of one shard. */
struct resp_batches {
	struct shard *shard;
	struct hmap lines; /* of the batches that have a line, by the hash of its key */
	struct ilist all, due;
	struct event due_event;
};

enum phase { PHASE_BEGIN, PHASE_DELAYED, PHASE_EXECUTE, PHASE_COMMIT, PHASE_OVER };

struct batch_request {
	struct resp_errand errand;
	struct ilink link;
	struct resp_batch *batch;
	struct view_key *key; /* of a read; NULL for the commit */
};

struct resp_batch {
	struct resp_batches *batches;
	struct ilink link, due_link;
	struct hmap_node line;
	bool has_line, advancing;
	struct ilist waiting; /* of runs, oldest first */
	uint32_t singly;      /* of them, are to run one at a time */
	struct loop_timer timer;
	uint32_t usual_count; /* of commands in the last script that was followed to its end */
	uint32_t wary;        /* attempts that are to presume nothing */

	/* The attempt. */
	enum phase phase;
	struct ilist members;     /* of runs, in the order of execution */
	struct resp_run *current; /* the member that is being executed; NULL after the last */
	bool has_results;         /* an earlier member was executed */
	bool is_void;             /* a member that was presumed to have ended has not */
	bool was_left;            /* the view has the writes of a member whose client has gone */
	bool takes_late; /* runs that have arrived since it began may still join; its commit validates all reads */
	bool strong;     /* the level of its reads */
	usec_t began_us,
		executed_us; /* the latter: when its first member ended, and from its commit on, the last */
	struct resp_view view;
	struct ilist requests;
	uint32_t request_count;
	size_t largest_size; /* 1 + that of the values that were read; 0 before the first */
	enum view_verdict verdict;
	struct error failure; /* of a request */
	bool in_doubt;

	/* Until a commit succeeds. */
	struct resp_contest contest;
};

static void advance(struct resp_batch *b);

static struct resp_run *run_at(struct ilink *link)
{
	return link ? container_of(link, struct resp_run, link) : NULL;
}

static struct resp_run *first_member(const struct resp_batch *b) { return run_at(ilist_first(&b->members)); }

static struct resp_run *next_member(const struct resp_batch *b, const struct resp_run *run)
{
	return run_at(ilist_next(&b->members, &run->link));
}

static struct resp_port *port_of(const struct resp_batch *b) { return b->batches->shard->server->resp; }

/** Has B advance soon, outside any reply of a core. */
static void schedule(struct resp_batch *b)
{
	if (b->advancing || ilink_is_linked(&b->due_link))
		return;
	ilist_push_back(&b->batches->due, &b->due_link);
	event_active(&b->batches->due_event, 0, 0);
}

static void on_due(evutil_socket_t fd, short what, void *data)
{
	struct resp_batches *batches = data;
	for (struct ilink *link; (link = ilist_pop_front(&batches->due));)
		advance(container_of(link, struct resp_batch, due_link));
}

/* ---- Members ---- */

/** Takes RUN out of its batch, with its writes if it is being executed. */
static void detach(struct resp_run *run)
{
	struct resp_batch *b = TAKE_PTR(run->batch);
	b->is_void |= run->program.is_presumed;
	if (run == b->current) {
		resp_view_undo(&b->view);
		b->current = next_member(b, run);
	}
	ilist_remove(&run->link);
	resp_scripts_unlist(port_of(b)->scripts, &run->killable);
}

static void finish(struct resp_run *run)
{
	detach(run);
	if (run->call->failed)
		resp_program_reset(run);
	resp_tasks_end_together(run->call);
}

/** Puts FIRST, which may be NULL, and the members after it back at the head of the line of TO. */
static void send_back(struct resp_batch *b, struct resp_run *first, struct resp_batch *to)
{
	for (struct resp_run *run = NULL; run != first;) {
		run = run_at(ilist_last(&b->members));
		ilist_remove(&run->link);
		ilist_push_front(&to->waiting, &run->link);
		run->batch = to;
		resp_scripts_unlist(port_of(b)->scripts, &run->killable);
		resp_program_reset(run);
	}
}

static uint32_t member_count(const struct resp_batch *b)
{
	uint32_t count = 0;
	for (const struct resp_run *run = first_member(b); run; run = next_member(b, run))
		count++;
	return count;
}

/* ---- Requests ---- */

static void on_result(struct resp_errand *errand, const struct msg_result *result, bool in_doubt)
{
	struct batch_request *r = container_of(errand, struct batch_request, errand);
	struct resp_batch *b = r->batch;
	if (status_class(result->status) != STATUS_DONE) {
		error_set(&b->failure, result->status, "%.*s", (int)result->message.size,
			  result->message.size > 0 ? (const char *)result->message.data : "");
		b->in_doubt = in_doubt;
	} else if (r->key) {
		b->largest_size = MAX(b->largest_size, result->value.size + 1);
		resp_view_found(&b->view, r->key, result, errand->m.request.level == LEVEL_STRONG);
	} else {
		const struct view_key *key;
		b->verdict = resp_view_committed(&b->view, &errand->m, result, &key);
		b->contest.attempt_us = clock_mono_us() - b->began_us;
		/* A first loss may be due to a stale copy. A claim of a slow script would delay the others for long. */
		if (b->verdict == VIEW_CONFLICT && b->contest.losses++ > 0 &&
		    b->executed_us - b->began_us < RESP_CLAIM_MAX_US / 2)
			resp_contest_claim(&b->contest, key);
	}
	ilist_remove(&r->link);
	b->request_count--;
	free(r);
	schedule(b);
}

static struct batch_request *request_new(struct resp_batch *b, const struct msg *m)
{
	struct batch_request *r = xmalloc(sizeof *r);
	*r = (struct batch_request){.errand = {.m = *m, .done = on_result}, .batch = b};
	ilist_push_back(&b->requests, &r->link);
	b->request_count++;
	return r;
}

static size_t read_window(const struct resp_batch *b)
{
	size_t size = b->largest_size > 0 ? b->largest_size : RESP_REPLY_GUESS_FIRST;
	return MIN(MAX(RESP_WINDOW_SIZE / size, (size_t)1), (size_t)RESP_BATCH_READS);
}

/** True if the view has all that it wanted, or B has failed. False while reads are in flight. */
static bool read_keys(struct resp_batch *b)
{
	for (;;) {
		const char *why;
		enum kv_status status = resp_view_check(&b->view, &why);
		if (status != KV_OK && b->failure.status == KV_OK)
			error_set(&b->failure, status, "%s", why);
		struct view_key *key = b->failure.status == KV_OK && b->request_count < read_window(b)
					       ? resp_view_take_wanted(&b->view)
					       : NULL;
		if (!key)
			return b->request_count == 0;
		struct batch_request *r = request_new(
			b, &(struct msg){.opcode = OP_GET,
					 .request = {.bucket = key->bucket,
						     .key = key->key,
						     .level = b->strong ? LEVEL_STRONG : LEVEL_EVENTUAL}});
		r->key = key;
		resp_errand_start(&r->errand, b->batches->shard);
	}
}

static void send_commit(struct resp_batch *b, const struct msg *m)
{
	struct shard *shard = b->batches->shard;
	const char *why;
	enum kv_status status = m->opcode == OP_TXN ? msg_txn_check(&m->request.txn, &why) : KV_OK;
	if (status != KV_OK) {
		error_set(&b->failure, status, "%s", why);
		return;
	}
	struct resp_errand *e = &request_new(b, m)->errand;
	const struct catalog_bucket *bucket =
		catalog_bucket_numbered(node_core_catalog(shard->node.core), m->request.bucket);
	if (opcode_has(m->opcode, IS_WRITE) && bucket && bucket->policy.strong_writes && !bucket->policy.promotes)
		e->m.request.after = 1; /* there is no earlier eventual write to order it after */
	e->owner = request_owner(slice_str(first_member(b)->call->session->caller.name));
	for (const struct resp_run *run = first_member(b); run; run = next_member(b, run))
		e->floor = MAX(e->floor, run->call->session->level.floor);
	resp_errand_start(e, shard);
}

/* ---- An attempt ---- */

/** One strong read is all that a run costs if it only reads one key. */
static bool reads_one_key(const struct resp_run *run)
{
	const struct resp_call *call = run->call;
	return (call->command->flags & RESP_READ) && call->task_count == 1;
}

/** Makes up to ROOM of the waiting runs members, and the first of them the current one. */
static void admit_waiting(struct resp_batch *b, uint32_t room)
{
	KV_ASSERT(!b->current);
	for (struct resp_run *run; room > 0 && (run = run_at(ilist_pop_front(&b->waiting))); room--) {
		ilist_push_back(&b->members, &run->link);
		if (b->current)
			resp_program_start_early(run);
		else
			b->current = run;
	}
}

static void begin(struct resp_batch *b)
{
	b->began_us = clock_mono_us();
	b->current = NULL;
	send_back(b, first_member(b), b);
	resp_view_release(&b->view);
	resp_view_init(&b->view, b->batches->shard);
	struct resp_run *run;
	while ((run = run_at(ilist_first(&b->waiting))) && run->deadline_us <= b->began_us) {
		resp_call_fail(run->call,
			       "TRYAGAIN the keys kept changing or were unavailable, so nothing was changed");
		finish(run);
	}
	if (!run) {
		b->phase = PHASE_OVER;
		return;
	}
	admit_waiting(b, b->singly > 0 ? 1 : RESP_BATCH_RUNS);
	const struct msg_txn watches = resp_txn_steps(&run->call->txn);
	for (uint32_t i = 0; run->call->opcode == OP_TXN && i < watches.count; i++)
		resp_view_watch(&b->view, &watches.steps[i]);
	b->phase = PHASE_EXECUTE;
	b->contest.since = run->since;
	b->has_results = b->in_doubt = b->is_void = b->was_left = false;
	b->wary -= b->wary > 0;
	b->strong = b->contest.losses > 0 || reads_one_key(run);
	b->takes_late = !b->strong && b->singly == 0;
	b->verdict = VIEW_COMMITTED;
	b->failure.status = KV_OK;
	loop_timer_set(&b->timer, b->began_us + RESP_RUN_SLOW_US);
}

/** A view ends before one of its values expires, and before its first members have waited for long. */
static bool has_time(const struct resp_batch *b)
{
	hlc_t now = node_core_clock(b->batches->shard->node.core, clock_wall_us());
	return clock_mono_us() - b->executed_us < RESP_BATCH_US &&
	       (b->view.expires_ms == 0 || b->view.expires_ms > hlc_ms(now));
}

static void go_to_next_member(struct resp_batch *b)
{
	resp_scripts_unlist(port_of(b)->scripts, &b->current->killable);
	resp_view_keep(&b->view);
	b->executed_us = b->has_results ? b->executed_us : clock_mono_us();
	b->has_results = true;
	b->current = next_member(b, b->current);
	if (b->current && !has_time(b))
		send_back(b, TAKE_PTR(b->current), b);
}

/** The clients of the last commit have sent their next scripts meanwhile. Otherwise they would form a batch of their own for ever. */
static bool admit_late(struct resp_batch *b)
{
	if (b->takes_late && b->has_results && !ilist_is_empty(&b->waiting) && has_time(b))
		admit_waiting(b, RESP_BATCH_RUNS - member_count(b));
	b->takes_late = false;
	return b->current != NULL;
}

/** The last member is always followed to its end, so the line keeps learning what is usual. */
static bool may_presume_end(const struct resp_batch *b, const struct resp_run *run)
{
	const struct resp_program *p = &run->program;
	return b->wary == 0 && p->script && !p->command && p->answer_count > 0 &&
	       p->answer_count == b->usual_count && next_member(b, run);
}

static struct resp_run *first_presumed(const struct resp_batch *b)
{
	struct resp_run *run = first_member(b);
	while (run && !run->program.is_presumed)
		run = next_member(b, run);
	return run;
}

/** False while the script of the current member, which was presumed to have ended, is still running. */
static bool confirm_member(struct resp_batch *b)
{
	struct resp_program *p = &b->current->program;
	b->is_void = p->asked || p->state != PROGRAM_RUNS || b->current->call->failed;
	if (b->is_void) {
		b->wary = RESP_BATCH_WARY;
	} else if (!p->script) {
		p->is_presumed = false;
		resp_scripts_unlist(port_of(b)->scripts, &TAKE_PTR(b->current)->killable);
	}
	return b->is_void || !p->script;
}

/** False while the member waits. */
static bool execute_member(struct resp_batch *b)
{
	struct resp_run *run = b->current;
	switch (resp_program_advance(run, &b->view)) {
	case PROGRAM_RUNS:
		if (!may_presume_end(b, run))
			return resp_view_waits(&b->view);
		run->program.is_presumed = true;
		go_to_next_member(b);
		break;
	case PROGRAM_STOPPED:
		resp_view_undo(&b->view);
		go_to_next_member(b);
		break;
	case PROGRAM_ENDED:
		b->usual_count = run->program.answer_count;
		go_to_next_member(b);
		break;
	case PROGRAM_FAILED:
		finish(run);
		break;
	case PROGRAM_STRAYED:
		detach(run);
		resp_program_reset(run);
		run->is_first = true;
		resp_tasks_postpone(run->call);
		break;
	case PROGRAM_AGAIN:
		b->phase = PHASE_BEGIN;
		break;
	}
	return true;
}

static void commit(struct resp_batch *b)
{
	struct msg m;
	const struct view_key *claimed = resp_contest_obstacle(&b->contest, &b->view);
	b->executed_us = clock_mono_us();
	b->phase = claimed ? PHASE_DELAYED : PHASE_COMMIT;
	loop_timer_set(&b->timer, claimed ? b->executed_us + RESP_POLL_US : USEC_NEVER);
	if (claimed) {
		b->contest.losses++;
		resp_contest_claim(&b->contest, claimed);
	} else if (first_member(b) && resp_view_commit(&b->view, &m)) {
		send_commit(b, &m);
	}
}

static void fail(struct resp_batch *b)
{
	uint32_t count = member_count(b);
	enum kv_status status = b->failure.status;
	bool is_outage = status == KV_DEADLINE || (status_class(status) == STATUS_RETRY && status != KV_NO_SPACE);
	if ((count > 1 || b->was_left) && !b->in_doubt && !is_outage) {
		b->singly = count;
		return;
	}
	const struct msg_result result = {.status = status, .message = slice_str(b->failure.message)};
	for (struct resp_run *run; (run = first_member(b));) {
		resp_call_fail_result(run->call, &result, b->in_doubt);
		finish(run);
	}
	b->singly -= b->singly > 0;
}

static void succeed(struct resp_batch *b)
{
	for (struct resp_run *run; (run = first_member(b));) {
		run->changed = b->verdict == VIEW_WATCH_CHANGED;
		for (const struct view_key *k = NULL; (k = resp_view_next(&b->view, k));)
			resp_level_note(run->call->session, k->bucket, k->key, k->version);
		finish(run);
	}
	b->singly -= b->singly > 0;
}

/** No request is in flight. */
static void end_attempt(struct resp_batch *b)
{
	b->phase = PHASE_BEGIN;
	if (b->failure.status == KV_OK && b->verdict == VIEW_CONFLICT)
		return;
	resp_contest_end(&b->contest);
	if (b->failure.status == KV_OK)
		succeed(b);
	else
		fail(b);
}

static void batch_free(struct resp_batch *b)
{
	KV_ASSERT(ilist_is_empty(&b->members) && ilist_is_empty(&b->waiting) && b->request_count == 0);
	if (b->has_line)
		hmap_remove(&b->batches->lines, &b->line);
	if (ilink_is_linked(&b->due_link))
		ilist_remove(&b->due_link);
	resp_contest_end(&b->contest);
	ilist_remove(&b->link);
	loop_timer_release(&b->timer);
	resp_view_release(&b->view);
	free(b);
}

/** False if B has to wait. */
static bool take_step(struct resp_batch *b)
{
	switch (b->phase) {
	case PHASE_BEGIN:
		begin(b);
		return true;
	case PHASE_EXECUTE:
		if (!read_keys(b))
			return false;
		if (b->failure.status != KV_OK)
			end_attempt(b);
		else if (b->is_void)
			b->phase = PHASE_BEGIN;
		else if (b->current)
			return b->current->program.is_presumed ? confirm_member(b) : execute_member(b);
		else if (first_presumed(b))
			b->current = first_presumed(b);
		else if (!admit_late(b))
			commit(b);
		return true;
	case PHASE_COMMIT:
		if (b->request_count > 0)
			return false;
		end_attempt(b);
		return true;
	case PHASE_DELAYED:
	case PHASE_OVER:
		break;
	}
	return false;
}

static void advance(struct resp_batch *b)
{
	KV_ASSERT(!b->advancing);
	b->advancing = true;
	while (take_step(b))
		continue;
	b->advancing = false;
	if (b->phase == PHASE_OVER)
		batch_free(b);
}

/* ---- Lines ---- */

static void on_timer(void *data);

static struct resp_batch *batch_new(struct resp_batches *batches)
{
	struct shard *shard = batches->shard;
	struct resp_batch *b = xcalloc(1, sizeof *b);
	b->batches = batches;
	resp_contest_init(&b->contest, shard);
	ilist_init(&b->waiting);
	ilist_init(&b->members);
	ilist_init(&b->requests);
	resp_view_init(&b->view, shard);
	loop_timer_init(&b->timer, &shard->loop, on_timer, b);
	ilist_push_back(&batches->all, &b->link);
	schedule(b);
	return b;
}

/** The current member keeps B, and all others get a new batch. If it has seen their writes, it starts again. */
static void leave_line(struct resp_batch *b)
{
	struct resp_run *slow = b->current;
	struct resp_batch *heir = batch_new(b->batches);
	uint64_t hash = b->line.hash;
	hmap_remove(&b->batches->lines, &b->line);
	hmap_add(&b->batches->lines, &heir->line, hash);
	b->has_line = false;
	heir->has_line = true;
	for (struct resp_run *run; (run = run_at(ilist_pop_front(&b->waiting))); run->batch = heir)
		ilist_push_back(&heir->waiting, &run->link);
	ilist_remove(&slow->link);
	send_back(b, first_member(b), heir);
	ilist_push_back(&b->members, &slow->link);
	resp_contest_end(&b->contest);
	if (b->has_results)
		b->phase = PHASE_BEGIN;
}

/** Looks after a script that has run for RESP_RUN_SLOW_US. The scripts of one MULTI count together. */
static void watch_script(struct resp_batch *b, usec_t now_us)
{
	struct resp_run *run = b->current;
	resp_scripts_list(port_of(b)->scripts, &run->killable, run->call->session->caller.name);
	if (run->killable.killed)
		resp_call_fail(run->call, "ERR Script killed by user with SCRIPT KILL...");
	else if (now_us >= run->deadline_us)
		resp_call_fail(run->call,
			       RESP_REFUSED " the script did not end within %u s, so nothing was changed",
			       (unsigned)(RESP_RUN_DEADLINE_US / USEC_PER_SEC));
	else if (b->has_line && (b->request_count == 0 || !b->has_results))
		leave_line(b);
}

static void on_timer(void *data)
{
	struct resp_batch *b = data;
	usec_t now_us = clock_mono_us();
	if (b->phase == PHASE_DELAYED && resp_contest_obstacle(&b->contest, &b->view)) {
		loop_timer_set(&b->timer, now_us + RESP_POLL_US);
	} else if (b->phase == PHASE_DELAYED) {
		resp_contest_claim(&b->contest, NULL);
		b->phase = PHASE_BEGIN;
	} else if (b->phase == PHASE_EXECUTE) {
		const struct resp_program *p = b->current ? &b->current->program : NULL;
		usec_t slow_us = (p && p->first_started_us != 0 ? p->first_started_us : now_us) + RESP_RUN_SLOW_US;
		loop_timer_set(&b->timer, slow_us > now_us ? slow_us : now_us + RESP_RUN_SLOW_US);
		if (slow_us <= now_us)
			watch_script(b, now_us);
	}
	advance(b);
}

static void wake(struct resp_run *run)
{
	if (run == run->batch->current)
		advance(run->batch);
}

static struct resp_batches *batches_of(struct resp_session *s)
{
	if (s->shared->batches)
		return s->shared->batches;
	struct resp_batches *batches = xcalloc(1, sizeof *batches);
	batches->shard = s->shard;
	ilist_init(&batches->all);
	ilist_init(&batches->due);
	event_assign(&batches->due_event, s->shard->loop.base, -1, 0, on_due, batches);
	return s->shared->batches = batches;
}

/* A user who may not read the key could only delay those who may. */
void resp_batch_enter(struct resp_run *run)
{
	const struct resp_call *call = run->call;
	struct resp_batches *batches = batches_of(call->session);
	struct slice key = call->tasks[0].key;
	bool lines_up = resp_program_may_read(run, call->request.bucket, key);
	uint64_t hash = lines_up ? resp_view_hash(call->request.bucket, key) : 0;
	struct hmap_node *line = lines_up ? hmap_first_same(&batches->lines, hash) : NULL;
	KV_ASSERT(!run->batch);
	run->batch = line ? container_of(line, struct resp_batch, line) : batch_new(batches);
	run->wake = wake;
	ilist_push_back(&run->batch->waiting, &run->link);
	if (lines_up && !line) {
		run->batch->has_line = true;
		hmap_add(&batches->lines, &run->batch->line, hash);
	}
}

void resp_batch_leave(struct resp_run *run)
{
	if (!run->batch)
		return;
	run->batch->was_left |= run->program.now != 0; /* it has had its turn */
	schedule(run->batch);
	detach(run);
}

void resp_batches_free(struct resp_batches *batches)
{
	if (!batches)
		return;
	for (struct ilink *link; (link = ilist_first(&batches->all));) {
		struct resp_batch *b = container_of(link, struct resp_batch, link);
		b->current = NULL;
		send_back(b, first_member(b), b);
		while (!ilist_is_empty(&b->waiting))
			detach(run_at(ilist_first(&b->waiting)));
		for (; (link = ilist_pop_front(&b->requests)); b->request_count--) {
			struct batch_request *r = container_of(link, struct batch_request, link);
			resp_errand_abandon(&r->errand);
			free(r);
		}
		batch_free(b);
	}
	event_del(&batches->due_event);
	hmap_release(&batches->lines);
	free(batches);
}
