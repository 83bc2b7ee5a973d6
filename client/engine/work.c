/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/work.h"

#include <sys/eventfd.h>

#include "client/engine/fork.h"

struct work {
	struct request request; /* never sent; its `place` is in the engine's list of works */
	struct kv_client *client;
	kv_work_fn function;
	kv_callback callback;
	void *arg;
	pthread_t thread;
	bool returned; /* under the engine's lock */
	bool joined;
};

static struct work *work_of(struct ilink *link) { return container_of(link, struct work, request.place); }

static void *run(void *arg)
{
	struct work *w = arg;
	struct engine *e = w->request.engine;
	struct kv_error *error = &w->request.error;
	unsigned generation = fork_generation();
	enum kv_status status = w->function(w->client, w->arg, error);
	if (fork_generation() != generation)
		return NULL; /* the function has forked, and the work completes only in the parent */
	if (status == KV_OK)
		(void)client_ok(error);
	else if (status != error->status)
		(void)client_error(error, status, "%s", status_text(status));
	pthread_mutex_lock(&e->lock);
	w->returned = true;
	(void)eventfd_write(e->links.wake_fd, 1);
	pthread_mutex_unlock(&e->lock);
	return NULL;
}

static void join(struct work *w)
{
	if (!w->joined)
		pthread_join(w->thread, NULL);
	w->joined = true;
}

static void done(struct request *r)
{
	CLEANUP(free_ptr) struct work *w = container_of(r, struct work, request);
	KV_ASSERT(w->returned);
	join(w);
	w->callback(w->client, &r->error, &(struct kv_item){0}, w->arg);
}

/** The caller holds the engine's lock. */
static enum kv_status admit(struct engine *e, struct work *w, struct kv_error *err)
{
	if (e->closing)
		return client_error(err, KV_CLOSED, "the client is closed");
	if (e->work_count == KV_WORKS_MAX)
		return client_error(err, KV_OVERLOADED,
				    "the client runs %u functions already: wait for some to finish", KV_WORKS_MAX);
	enum kv_status status = engine_start_thread(&w->thread, run, w, err);
	if (status != KV_OK)
		return status;
	ilist_push_back(&e->works, &w->request.place);
	e->work_count++;
	e->submitted_count++;
	return client_ok(err);
}

enum kv_status work_start(struct engine *e, struct kv_client *client, kv_work_fn function, kv_callback callback,
			  void *arg, struct kv_error *err)
{
	enum kv_status status = fork_resume(e, err);
	if (status != KV_OK)
		return status;
	struct work *w = xmalloc(sizeof *w);
	*w = (struct work){.client = client, .function = function, .callback = callback, .arg = arg};
	request_init(&w->request, OP_PING, TARGET_ANY, RETRY_READ, done);
	w->request.engine = e;
	pthread_mutex_lock(&e->lock);
	status = admit(e, w, err);
	pthread_mutex_unlock(&e->lock);
	if (status != KV_OK)
		free(w);
	return status;
}

void work_collect(struct engine *e)
{
	if (e->work_count == 0)
		return;
	pthread_mutex_lock(&e->lock);
	for (struct ilink *l = ilist_first(&e->works), *next; l; l = next) {
		next = ilist_next(&e->works, l);
		if (!work_of(l)->returned)
			continue;
		ilist_remove(l);
		e->work_count--;
		ilist_push_back(&e->finished, l);
	}
	pthread_mutex_unlock(&e->lock);
}

void work_await(struct engine *e)
{
	KV_ASSERT(ilist_is_empty(&e->active));
	for (struct ilink *l = ilist_first(&e->works); l; l = ilist_next(&e->works, l))
		join(work_of(l));
}
