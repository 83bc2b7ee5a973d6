/* SPDX-License-Identifier: Apache-2.0 */
#include "server/sys/chores.h"

#include <pthread.h>

#include "base/clock.h"

#define REST_MAX_US (250 * USEC_PER_MSEC) /* a turn of all kinds stays well within the timeouts of peers */

struct chores {
	const struct reader *clients;
	pthread_mutex_t mutex; /* of all below but the threads */
	pthread_cond_t changed;
	struct ilist queues[CHORE_KINDS_MAX];
	unsigned turn; /* the kind that was served last */
	unsigned queued, running;
	usec_t rest_until_us, busy_us;
	bool stopping;
	unsigned thread_count;
	pthread_t threads[];
};

usec_t chores_rest_us(enum reader_load load, usec_t took_us)
{
	static const unsigned times[] = {[READER_EASY] = 0, [READER_ON_DISK] = 1, [READER_QUEUEING] = 3};
	return MIN(times[load] * took_us, REST_MAX_US);
}

static struct reader_job *take_in_turn(struct chores *c)
{
	KV_ASSERT(c->queued > 0);
	c->queued--;
	do
		c->turn = (c->turn + 1) % CHORE_KINDS_MAX;
	while (ilist_is_empty(&c->queues[c->turn]));
	return container_of(ilist_pop_front(&c->queues[c->turn]), struct reader_job, link);
}

static void post(struct reader_job *job) { loop_post(job->owner, &job->done); }

/** Called with the mutex, which it gives up meanwhile. */
static void run_next(struct chores *c)
{
	struct reader_job *job = take_in_turn(c);
	c->running++;
	if (c->queued > 0)
		pthread_cond_signal(&c->changed);
	pthread_mutex_unlock(&c->mutex);
	usec_t began_us = clock_mono_us();
	job->work(job);
	usec_t now_us = clock_mono_us();
	post(job);
	pthread_mutex_lock(&c->mutex);
	c->running--;
	c->busy_us += now_us - began_us;
	c->rest_until_us = now_us + chores_rest_us(reader_load(c->clients), now_us - began_us);
}

static void *chores_main(void *data)
{
	struct chores *c = data;
	pthread_mutex_lock(&c->mutex);
	while (!c->stopping) {
		const struct timespec rested = {.tv_sec = (time_t)(c->rest_until_us / USEC_PER_SEC),
						.tv_nsec = (long)(c->rest_until_us % USEC_PER_SEC * 1000)};
		if (c->queued == 0 || (c->running > 0 && reader_load(c->clients) != READER_EASY))
			pthread_cond_wait(&c->changed, &c->mutex);
		else if (clock_mono_us() < c->rest_until_us)
			pthread_cond_timedwait(&c->changed, &c->mutex, &rested);
		else
			run_next(c);
	}
	pthread_mutex_unlock(&c->mutex);
	return NULL;
}

struct chores *chores_new(unsigned count, const struct reader *clients)
{
	KV_ASSERT(count > 0);
	struct chores *c = xcalloc(1, sizeof *c + count * sizeof c->threads[0]);
	c->clients = clients;
	pthread_mutex_init(&c->mutex, NULL);
	pthread_condattr_t monotonic;
	pthread_condattr_init(&monotonic);
	pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
	pthread_cond_init(&c->changed, &monotonic);
	pthread_condattr_destroy(&monotonic);
	for (size_t i = 0; i < CHORE_KINDS_MAX; i++)
		ilist_init(&c->queues[i]);
	for (; c->thread_count < count; c->thread_count++) {
		int failed = pthread_create(&c->threads[c->thread_count], NULL, chores_main, c);
		KV_ASSERT(failed == 0);
		pthread_setname_np(c->threads[c->thread_count], "kvd-chores");
	}
	return c;
}

void chores_free(struct chores *c)
{
	if (!c)
		return;
	pthread_mutex_lock(&c->mutex);
	c->stopping = true;
	pthread_cond_broadcast(&c->changed);
	pthread_mutex_unlock(&c->mutex);
	for (unsigned i = 0; i < c->thread_count; i++)
		pthread_join(c->threads[i], NULL);
	while (c->queued > 0)
		post(take_in_turn(c));
	pthread_cond_destroy(&c->changed);
	pthread_mutex_destroy(&c->mutex);
	free(c);
}

void chores_submit(struct chores *c, unsigned kind, struct reader_job *job)
{
	KV_ASSERT(kind < CHORE_KINDS_MAX);
	KV_ASSERT(job->owner && job->work);
	job->queued_us = clock_mono_us();
	pthread_mutex_lock(&c->mutex);
	ilist_push_back(&c->queues[kind], &job->link);
	c->queued++;
	pthread_mutex_unlock(&c->mutex);
	pthread_cond_signal(&c->changed);
}

struct chores_stats chores_stats(struct chores *c)
{
	pthread_mutex_lock(&c->mutex);
	struct chores_stats stats = {.busy_us = c->busy_us};
	usec_t now_us = clock_mono_us();
	for (size_t i = 0; i < CHORE_KINDS_MAX; i++) {
		struct ilink *first = ilist_first(&c->queues[i]);
		if (first)
			stats.waiting_us = MAX(stats.waiting_us,
					       now_us - container_of(first, struct reader_job, link)->queued_us);
	}
	pthread_mutex_unlock(&c->mutex);
	return stats;
}
