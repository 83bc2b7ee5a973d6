/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_multi.h"

#include "server/redis/shared/resp_scripts.h"

#define RESP_DELETION_RUN 256u /* deletes in a row after MULTI that are stored as one command */

_Static_assert(TXN_SIZE_MAX + TXN_STEPS_MAX * (sizeof(struct resp_call) + 256) <= RESP_MULTI_SIZE_MAX,
	       "the largest transaction fits, with the names and options of its commands");

struct resp_multi *resp_multi_of(struct resp_session *s)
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
	resp_audience_cancel(&m->audience);
	resp_call_free_all(&m->queue);
	m->queue_size = m->delete_size = 0;
}

void resp_multi_free(struct resp_multi *m)
{
	drop_queue(m);
	for (struct hmap_node *node = hmap_first(&m->watched), *next; node; node = next) {
		next = hmap_next(&m->watched, node);
		hmap_remove(&m->watched, node);
		free(container_of(node, struct watched_key, node));
	}
	KV_ASSERT(m->session->size >= m->watched_size);
	m->session->size -= m->watched_size;
	budget_refund(conn_budget(m->session->conn), BUDGET_INPUT, m->watched_size);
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
		resp_multi_free(TAKE_PTR(s->multi));
	if (s->in_multi)
		s->bucket = s->before_multi;
	s->watch_failed = false;
	s->in_multi = false;
}

static bool lacks_script(const struct resp_call *queued)
{
	if (!(queued->command->flags & RESP_BY_SHA))
		return false;
	struct resp_script *script =
		resp_scripts_find(queued->session->shard->server->resp->scripts, queued->argv[1]);
	bool lacks = !script;
	resp_script_unref(script);
	return lacks;
}

bool resp_multi_needs_barrier(const struct resp_session *s)
{
	for (const struct resp_call *queued = NULL; s->multi && (queued = resp_multi_next(s->multi, queued));) {
		if (!resp_command_has_keys(queued->command) || lacks_script(queued))
			return true;
	}
	return !s->bucket.policy.strong_writes || s->bucket.absent;
}

void resp_multi_spoil(struct resp_session *s)
{
	KV_ASSERT(s->in_multi);
	resp_multi_of(s)->spoiled = true;
	drop_queue(s->multi);
}

struct watched_key *resp_multi_watched(struct resp_multi *m, uint32_t bucket, struct slice key)
{
	for (struct hmap_node *node = hmap_first_same(&m->watched, hash64_seeded(key, bucket)); node;
	     node = hmap_next_same(node)) {
		struct watched_key *w = container_of(node, struct watched_key, node);
		if (w->bucket == bucket && slice_equal(w->key, key))
			return w;
	}
	return NULL;
}

void resp_multi_watch(struct resp_call *call, struct slice key)
{
	struct resp_multi *m = resp_multi_of(call->session);
	if (resp_multi_watched(m, call->bucket, key))
		return;
	size_t keys_size = m->watched_size - m->watched.count * sizeof(struct watched_key) + key.size;
	if (m->watched.count == TXN_KEYS_MAX || keys_size > TXN_KEYS_SIZE_MAX) {
		resp_call_fail(call, RESP_TOO_LARGE " a transaction may use at most %u keys, of %u MiB together",
			       TXN_KEYS_MAX, TXN_KEYS_SIZE_MAX >> 20);
		m->spoiled = true;
		return;
	}
	size_t size = sizeof(struct watched_key) + key.size;
	resp_call_charge(call, size);
	call->size -= size; /* the key outlives the call */
	m->watched_size += size;
	struct watched_key *w = xmalloc(size);
	*w = (struct watched_key){.bucket = call->bucket,
				  .key = slice_of(memcpy(w + 1, key.data, key.size), key.size)};
	hmap_add(&m->watched, &w->node, hash64_seeded(key, w->bucket));
}

void resp_multi_rehearse(struct resp_call *queued, struct resp_call *blamed)
{
	queued->rehearsal = true;
	queued->command->run(queued);
	if (queued->failed && blamed)
		resp_call_fail_as(blamed, buf_slice(&queued->reply));
	queued->rehearsal = queued->failed = false;
	buf_clear(&queued->reply);
}

/** True for a delete that cannot fail by itself. */
static bool is_valid_delete(const struct resp_call *call)
{
	bool is_valid = (call->command->flags & RESP_DELETES) != 0;
	for (uint32_t i = 1; is_valid && i < call->argc; i++)
		is_valid = call->argv[i].size > 0 && call->argv[i].size <= KEY_SIZE_MAX;
	return is_valid;
}

/** Replaces the run of deletes by one call. */
static void merge_run(struct resp_multi *m)
{
	CLEANUP(buf_release) struct buf argv = BUF_INIT;
	struct buf parts = BUF_INIT;
	struct ilist run;
	size_t size = 0;
	ilist_init(&run);
	for (; m->run > 0; m->run--) {
		struct ilink *last = ilist_last(&m->queue);
		ilist_remove(last);
		ilist_push_front(&run, last);
	}
	buf_append(&argv, &(struct slice){(const uint8_t *)"del", strlen("del")}, sizeof(struct slice));
	for (struct ilink *link = ilist_first(&run); link; link = ilist_next(&run, link)) {
		const struct resp_call *call = resp_call_at(link);
		buf_append(&argv, call->argv + 1, (call->argc - 1) * sizeof *call->argv);
		for (uint32_t i = 1; i < call->argc; i++)
			buf_append_u8(&parts, i + 1 == call->argc);
		size += call->size;
	}
	struct resp_call *merged =
		resp_call_of(m->session, (const void *)argv.data, (uint32_t)parts.size + 1, &m->queue);
	merged->parts = parts;
	resp_call_free_all(&run);
	m->queue_size -= size - merged->size;
	m->delete_size -= size - merged->size;
}

/** Accounts for the last call of the queue. */
static void count_last(struct resp_multi *m, bool deletes)
{
	const struct resp_call *last = resp_call_at(ilist_last(&m->queue));
	m->queue_count++;
	m->queue_size += last->size;
	m->run = deletes && last->argc <= RESP_DELETION_RUN ? m->run + 1 : 0;
	if (deletes) {
		m->delete_count++;
		m->deleted_keys += last->argc - 1;
		m->delete_size += last->size;
	}
	if (m->run >= RESP_DELETION_RUN)
		merge_run(m);
}

static void reply_queued(struct resp_call *call) { resp_reply_status(resp_out(call), "QUEUED"); }

static void on_counted(struct resp_audience *audience)
{
	resp_call_resume(container_of(audience, struct resp_multi, audience)->session->barrier);
}

/** False if CALL, whose copy is the last of the queue, has been suspended. As the barrier it keeps the queue as it is. */
static bool count_audience(struct resp_multi *m, struct resp_call *call)
{
	static const struct resp_plan plan = {.finish = reply_queued};
	if (!m->audience.done)
		m->audience = (struct resp_audience){.done = on_counted, .since_us = call->arrived_us};
	if (resp_audience_count(&m->audience, resp_call_at(ilist_last(&m->queue))))
		return true;
	call->session->barrier = call;
	call->plan = &plan;
	resp_call_suspend(call);
	return false;
}

static void append_copy(struct resp_multi *m, struct resp_call *call, bool deletes)
{
	struct resp_call *copy = resp_call_of(call->session, call->argv, call->argc, &m->queue);
	uint32_t flags = call->command->flags;

	if (flags & RESP_PUBLISHES)
		resp_multi_rehearse(copy, call);
	else if ((flags & RESP_SETS) && (flags & RESP_REHEARSES))
		resp_multi_rehearse(copy, NULL);

	if (!call->failed)
		count_last(m, deletes);
}

void resp_multi_queue(struct resp_call *call)
{
	struct resp_multi *m = resp_multi_of(call->session);
	bool deletes = is_valid_delete(call);
	if (!resp_command_has_keys(call->command) && !(call->command->flags & RESP_QUEUES))
		resp_call_fail(call,
			       RESP_UNSUPPORTED " kvd cannot run '%s' in a transaction; send it outside MULTI",
			       call->command->name);
	else if (deletes && m->deleted_keys + call->argc - 1 > RESP_DELETIONS_MAX)
		resp_call_fail(call, RESP_TOO_LARGE " a transaction may delete at most %u keys",
			       RESP_DELETIONS_MAX);
	else if (!deletes && m->queue_count - m->delete_count == TXN_STEPS_MAX)
		resp_call_fail(call, RESP_TOO_LARGE " a transaction may have at most %u commands", TXN_STEPS_MAX);
	else if (!deletes && m->queue_size - m->delete_size + call->size > RESP_MULTI_SIZE_MAX)
		resp_call_fail(call,
			       RESP_TOO_LARGE " the commands of a transaction may take at most %u MiB of memory",
			       RESP_MULTI_SIZE_MAX >> 20);
	else if (!m->spoiled)
		append_copy(m, call, deletes);
	if (!call->failed && (m->spoiled || !(call->command->flags & RESP_PUBLISHES) || count_audience(m, call)))
		reply_queued(call);
}
