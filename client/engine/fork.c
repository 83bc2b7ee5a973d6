/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/fork.h"

#include "base/cancel.h"

static pthread_once_t once = PTHREAD_ONCE_INIT;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* of the list; also held while a client restarts */
static struct ilist engines;
static unsigned generation; /* changes only while the process has one thread */

static void for_each_engine(void (*visit)(struct engine *e))
{
	for (struct ilink *l = ilist_first(&engines); l; l = ilist_next(&engines, l))
		visit(container_of(l, struct engine, watched));
}

static void hold_engine(struct engine *e)
{
	pthread_mutex_lock(&e->turn_lock);
	pthread_mutex_lock(&e->lock);
}

static void release_engine(struct engine *e)
{
	pthread_mutex_unlock(&e->lock);
	pthread_mutex_unlock(&e->turn_lock);
}

static void before_fork(void)
{
	pthread_mutex_lock(&lock);
	for_each_engine(hold_engine);
}

static void after_fork(void)
{
	for_each_engine(release_engine);
	pthread_mutex_unlock(&lock);
}

static void after_fork_in_child(void)
{
	CANCEL_POSTPONED;
	generation++;
	for_each_engine(engine_disown);
	after_fork();
}

/* An engine has a session by now. Its handlers were installed first, so fork() takes the locks of sessions last. */
static void install(void)
{
	ilist_init(&engines);
	int failed = pthread_atfork(before_fork, after_fork, after_fork_in_child);
	KV_ASSERT(!failed);
}

void fork_watch(struct engine *e)
{
	pthread_once(&once, install);
	pthread_mutex_lock(&lock);
	ilist_push_back(&engines, &e->watched);
	pthread_mutex_unlock(&lock);
}

void fork_unwatch(struct engine *e)
{
	pthread_mutex_lock(&lock);
	ilist_remove(&e->watched);
	pthread_mutex_unlock(&lock);
}

unsigned fork_generation(void) { return generation; }

static enum kv_status restart(struct engine *e, struct kv_error *err)
{
	engine_forget(e);
	/* Harmless if the program has done it. Without it the new sockets would be added to the parent's epoll instance. */
	if (e->config.base && !client_loop_reinit(e->config.base))
		return client_error(err, KV_INVALID,
				    "the event loop cannot be used after fork(): event_reinit failed; "
				    "open a new client in a new loop");
	return engine_start(e, err);
}

enum kv_status fork_resume(struct engine *e, struct kv_error *err)
{
	if (!e->inherited)
		return KV_OK;
	CANCEL_POSTPONED;
	pthread_mutex_lock(&lock);
	enum kv_status status = e->inherited ? restart(e, err) : KV_OK;
	if (status == KV_OK)
		e->inherited = false;
	pthread_mutex_unlock(&lock);
	return status;
}
