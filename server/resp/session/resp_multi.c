/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/session/resp_multi.h"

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
	resp_call_free_all(&m->queue);
	m->queue_size = 0;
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
		resp_multi_free(TAKE_PTR(s->multi));
	if (s->in_multi)
		s->bucket = s->before_multi;
	s->watch_failed = false;
	s->in_multi = false;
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
	if (!resp_call_charge(call, size))
		return;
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

void resp_multi_queue(struct resp_call *call)
{
	struct resp_multi *m = resp_multi_of(call->session);
	if (!resp_command_has_keys(call->command) && !(call->command->flags & RESP_QUEUES))
		resp_call_fail(call,
			       RESP_UNSUPPORTED " kvd cannot run '%s' in a transaction; send it outside MULTI",
			       call->command->name);
	else if (m->queue_count == TXN_STEPS_MAX)
		resp_call_fail(call, RESP_TOO_LARGE " a transaction may have at most %u commands", TXN_STEPS_MAX);
	else if (m->queue_size + call->size > RESP_MULTI_SIZE_MAX)
		resp_call_fail(call,
			       RESP_TOO_LARGE " the commands of a transaction may take at most %u MiB of memory",
			       RESP_MULTI_SIZE_MAX >> 20);
	else if (!m->spoiled && resp_call_of(call->session, call->argv, call->argc, &m->queue)->failed)
		resp_call_fail(call, RESP_MEMORY_ERROR);
	else if (!m->spoiled && (call->command->flags & RESP_PUBLISHES))
		resp_multi_rehearse(resp_call_at(ilist_last(&m->queue)), call);
	else if (!m->spoiled && (call->command->flags & RESP_SETS) && (call->command->flags & RESP_REHEARSES))
		resp_multi_rehearse(resp_call_at(ilist_last(&m->queue)), NULL);
	if (call->failed)
		return;
	m->queue_count += !m->spoiled;
	m->queue_size += m->spoiled ? 0 : resp_call_at(ilist_last(&m->queue))->size;
	resp_reply_status(resp_out(call), "QUEUED");
}
