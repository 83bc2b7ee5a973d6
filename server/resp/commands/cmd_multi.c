/* SPDX-License-Identifier: Apache-2.0 */
/* MULTI, EXEC, DISCARD, WATCH and UNWATCH; see resp_txn.h. */
#include "base/hash.h"
#include "server/resp/commands/resp_commands.h"
#include "server/resp/program/resp_run.h"

_Static_assert(TXN_SIZE_MAX + TXN_STEPS_MAX * (sizeof(struct resp_call) + sizeof(struct resp_task) + 256) <=
		       RESP_MULTI_SIZE_MAX,
	       "the largest transaction fits, with the names and options of its commands");

struct watched_key {
	struct hmap_node node;
	uint32_t bucket;
	struct slice key;       /* its bytes follow the struct */
	struct version version; /* of its value or its deletion */
	bool present;
	bool known; /* WATCH has read it */
};

struct resp_multi {
	struct resp_session *session;
	struct ilist queue; /* of calls */
	uint32_t queue_count;
	size_t queue_size;
	bool spoiled;
	struct hmap watched;
	size_t watched_size; /* charged to the session and to limits.memory */
};

static struct resp_call *call_at(struct ilink *link)
{
	return link ? container_of(link, struct resp_call, link) : NULL;
}

static struct resp_call *first_queued(struct resp_multi *m) { return call_at(ilist_first(&m->queue)); }

static struct resp_call *next_queued(struct resp_multi *m, struct resp_call *call)
{
	return call_at(ilist_next(&m->queue, &call->link));
}

static struct resp_multi *multi_of(struct resp_session *s)
{
	if (!s->multi) {
		s->multi = xcalloc(1, sizeof *s->multi);
		s->multi->session = s;
		ilist_init(&s->multi->queue);
	}
	return s->multi;
}

static void drop_queue(struct resp_multi *m)
{
	for (struct resp_call *call; (call = first_queued(m));)
		resp_call_free(call);
	m->queue_size = 0;
}

static void multi_free(void *work)
{
	struct resp_multi *m = work;
	drop_queue(m);
	for (struct hmap_node *node = hmap_first(&m->watched), *next; node; node = next) {
		next = hmap_next(&m->watched, node);
		hmap_remove(&m->watched, node);
		free(container_of(node, struct watched_key, node));
	}
	KV_ASSERT(m->session->size >= m->watched_size);
	m->session->size -= m->watched_size;
	budget_give(&m->session->shard->server->budget, m->watched_size);
	hmap_release(&m->watched);
	free(m);
}

size_t resp_multi_size(const struct resp_session *s)
{
	return s->multi ? s->multi->queue_size + s->multi->watched_size : 0;
}

void resp_multi_end(struct resp_session *s)
{
	if (s->multi)
		multi_free(TAKE_PTR(s->multi));
	s->watch_failed = false;
	s->in_multi = false;
}

void resp_multi_spoil(struct resp_session *s)
{
	KV_ASSERT(s->in_multi);
	multi_of(s)->spoiled = true;
	drop_queue(s->multi);
}

/* ---- WATCH ---- */

static struct watched_key *find_watched(struct resp_multi *m, uint32_t bucket, struct slice key)
{
	for (struct hmap_node *node = hmap_first_same(&m->watched, hash64_seeded(key, bucket)); node;
	     node = hmap_next_same(node)) {
		struct watched_key *w = container_of(node, struct watched_key, node);
		if (w->bucket == bucket && slice_equal(w->key, key))
			return w;
	}
	return NULL;
}

/* A key that is watched twice keeps its first version. */
static void note_version(struct resp_task *task, const struct msg_result *result)
{
	struct watched_key *w = find_watched(task->call->session->multi, task->call->request.bucket, task->key);
	KV_ASSERT(w);
	if (w->known)
		return;
	w->known = true;
	w->present = result->status == KV_OK;
	w->version = result->version;
}

static void reply_ok(struct resp_call *call) { resp_reply_status(resp_out(call), "OK"); }

static void watch_key(struct resp_call *call, struct slice key)
{
	struct resp_multi *m = multi_of(call->session);
	if (find_watched(m, call->request.bucket, key))
		return;
	size_t keys_size = m->watched_size - m->watched.count * sizeof(struct watched_key) + key.size;
	if (m->watched.count == TXN_KEYS_MAX || keys_size > TXN_KEYS_SIZE_MAX) {
		resp_call_fail(call, RESP_TOO_LARGE " a transaction may use at most %u keys, of %u MiB together",
			       TXN_KEYS_MAX, TXN_KEYS_SIZE_MAX >> 20);
		m->spoiled = true;
		return;
	}
	size_t size = sizeof(struct watched_key) + key.size;
	if (!resp_call_charge(call, size))
		return;
	call->size -= size; /* the key outlives the call */
	m->watched_size += size;
	struct watched_key *w = xmalloc(size);
	*w = (struct watched_key){.bucket = call->request.bucket,
				  .key = slice_of(memcpy(w + 1, key.data, key.size), key.size)};
	hmap_add(&m->watched, &w->node, hash64_seeded(key, w->bucket));
}

/* If the reads fail, the keys stay watched without a version, and EXEC treats them as changed. */
void cmd_watch(struct resp_call *call)
{
	static const struct resp_plan plan = {.answered = note_version, .finish = reply_ok};
	if (call->session->in_multi) {
		resp_call_fail(call, "ERR WATCH inside MULTI is not allowed");
		return;
	}
	if (!resp_txn_check_bucket(call, RESP_UNSUPPORTED) || !resp_call_take_keys(call, OP_GET, &plan))
		return;
	for (uint32_t i = 0; i < call->task_count && !call->failed; i++)
		watch_key(call, call->tasks[i].key);
	call->request.range.keys_only = true;
	if (!call->failed)
		resp_call_ask(call, OP_GET, &plan);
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

static bool has_keys(const struct resp_call *call) { return call->command->key_step >= 0; }

void resp_multi_queue(struct resp_call *call)
{
	struct resp_multi *m = multi_of(call->session);
	if (!has_keys(call) && !(call->command->flags & RESP_QUEUES))
		resp_call_fail(call,
			       RESP_UNSUPPORTED " kvd cannot run '%s' in a transaction; send it outside MULTI",
			       call->command->name);
	else if (m->queue_count == TXN_STEPS_MAX)
		resp_call_fail(call, RESP_TOO_LARGE " a transaction may have at most %u commands", TXN_STEPS_MAX);
	else if (m->queue_size + call->size > RESP_MULTI_SIZE_MAX)
		resp_call_fail(call, RESP_TOO_LARGE " a transaction may have at most %u keys and %u MiB",
			       TXN_KEYS_MAX, TXN_SIZE_MAX >> 20);
	else if (!m->spoiled && !resp_call_copy(call, &m->queue))
		resp_call_fail(call, RESP_MEMORY_ERROR);
	if (call->failed)
		return;
	m->queue_count += !m->spoiled;
	m->queue_size += m->spoiled ? 0 : call_at(ilist_last(&m->queue))->size;
	resp_reply_status(resp_out(call), "QUEUED");
}

/* ---- EXEC ---- */

static void reply_changed(struct resp_call *call)
{
	buf_append_str(resp_out(call), call->session->resp3 ? "_\r\n" : "*-1\r\n");
}

/** The commands with keys have their replies. The others run now, so that they have no effect if the transaction aborts. */
static void reply_all(struct resp_call *call, bool changed)
{
	struct resp_multi *m = call->work;
	if (changed) {
		reply_changed(call);
		return;
	}
	for (struct resp_call *queued = first_queued(m); queued; queued = next_queued(m, queued)) {
		if (!has_keys(queued))
			queued->command->run(queued);
		resp_run_effects(queued);
	}
	struct buf *out = resp_out(call);
	resp_reply_array(out, m->queue_count);
	for (struct resp_call *queued = first_queued(m); queued; queued = next_queued(m, queued))
		buf_append_slice(out, buf_slice(&queued->reply));
}

static void take_results(struct resp_call *call, const struct step_result *results)
{
	struct resp_multi *m = call->work;
	size_t at = m->watched.count;
	for (struct resp_call *queued = first_queued(m); queued && results; queued = next_queued(m, queued)) {
		if (!queued->txn.take)
			continue;
		queued->txn.take(queued, results + at);
		at += resp_txn_steps(&queued->txn).count;
		if (!queued->failed && queued->plan->finish)
			queued->plan->finish(queued);
	}
	reply_all(call, /* changed= */ !results);
}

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
		buf_append(&call->txn.steps, &step, sizeof step);
	}
	return true;
}

static void add_steps_of(struct resp_call *call, struct resp_call *queued)
{
	struct resp_session *s = call->session;
	if (queued->command->run == cmd_select) { /* it replies when it runs again */
		cmd_select(queued);
		queued->failed = false;
		buf_clear(&queued->reply);
	} else if (has_keys(queued) && !resp_bucket_resolve(s)) {
		resp_call_fail(call, RESP_DISCARDED " database 0 does not exist yet; use it once outside MULTI");
	} else if (queued->command->run == cmd_script) {
		cmd_script_foresee(queued);
	} else if (!has_keys(queued) || !resp_txn_check_bucket(call, RESP_DISCARDED)) {
		return;
	} else if (call->run) {
		resp_run_add(call, queued);
	} else {
		queued->request = (struct msg_request){.bucket = s->bucket.number};
		queued->command->run(queued);
		buf_append_slice(&call->txn.steps, buf_slice(&queued->txn.steps));
	}
}

void cmd_exec(struct resp_call *call)
{
	static const struct resp_plan plan = {.release = multi_free};
	struct resp_session *s = call->session;
	if (!s->in_multi) {
		resp_call_fail(call, "ERR EXEC without MULTI");
		return;
	}
	struct resp_multi *m = multi_of(s);
	call->work = TAKE_PTR(s->multi);
	call->plan = &plan;
	call->opcode = OP_TXN;
	call->task_count = 1;
	bool watch_failed = s->watch_failed;
	resp_multi_end(s);
	if (m->spoiled) {
		resp_call_fail(call, RESP_SPOILED);
		return;
	}
	if (!add_conditions(call, m)) {
		reply_changed(call);
		return;
	}
	for (struct resp_call *queued = first_queued(m); queued && !call->run; queued = next_queued(m, queued)) {
		if (queued->command->flags & RESP_RUNS)
			resp_run_open(call, reply_all);
	}
	const struct resp_bucket selected = s->bucket;
	for (struct resp_call *queued = first_queued(m); queued && !call->failed; queued = next_queued(m, queued))
		add_steps_of(call, queued);
	s->bucket = selected;
	if (watch_failed)
		resp_call_fail(call, RESP_DISCARDED " an earlier WATCH failed");
	if (call->failed)
		return;
	if (call->run)
		resp_run_submit(call);
	else if (call->txn.steps.size == 0)
		reply_all(call, /* changed= */ false);
	else
		resp_txn_start(call, take_results);
}
