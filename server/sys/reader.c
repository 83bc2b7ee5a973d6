/* SPDX-License-Identifier: Apache-2.0 */
#include "server/sys/reader.h"

#include <pthread.h>
#include <stdatomic.h>

#include "base/clock.h"

#define LOAD_LASTS_US USEC_PER_SEC

enum {
	SLOW_US = 80,   /* a job that takes this long has waited for the disk */
	BATCH_MAX = 32, /* results that are posted together */
	/* A thread that loses its CPU makes a job slow too. So each slow job scores, and each fast one takes a point off. */
	SLOW_POINTS = 4,
	ON_DISK_POINTS = 16,
	POINTS_MAX = 32,
};

struct reader {
	pthread_mutex_t mutex; /* of the next five */
	pthread_cond_t more;
	struct ilist jobs;
	bool stopping;
	unsigned idle_count; /* threads that wait for a job */
	unsigned points;
	_Atomic usec_t on_disk_until_us, queueing_until_us;
	unsigned thread_count;
	pthread_t threads[];
};

/** Posts the finished jobs in DONE, which have one owner, with one wake-up. */
static void post_all(struct ilist *done)
{
	struct loop *sleeper = NULL;
	for (struct ilink *link; (link = ilist_pop_front(done));) {
		struct reader_job *job = container_of(link, struct reader_job, link);
		struct loop *owner = job->owner; /* the job may be gone once it is queued */
		if (loop_queue(owner, &job->done))
			sleeper = owner;
	}
	if (sleeper)
		loop_wake(sleeper);
}

/** The next job if it is brief and for OWNER, else NULL. Does not wait. */
static struct reader_job *take_like(struct reader *r, const struct loop *owner)
{
	pthread_mutex_lock(&r->mutex);
	struct ilink *link = ilist_first(&r->jobs);
	struct reader_job *job = link ? container_of(link, struct reader_job, link) : NULL;
	if (job && job->brief && job->owner == owner)
		ilist_remove(link);
	else
		job = NULL;
	pthread_mutex_unlock(&r->mutex);
	return job;
}

/** The jobs that a thread has done in one go. */
struct batch {
	unsigned brief_count;
	bool slow; /* the last one was */
	usec_t ended_us;
};

static void note_load(struct reader *r, struct batch b)
{
	if (b.brief_count == 0)
		return;
	r->points -= MIN(r->points, b.brief_count - b.slow);
	if (!b.slow)
		return;
	r->points = MIN(r->points + SLOW_POINTS, (unsigned)POINTS_MAX);
	if (r->points < ON_DISK_POINTS)
		return;
	atomic_store_explicit(&r->on_disk_until_us, b.ended_us + LOAD_LASTS_US, memory_order_relaxed);
	if (r->idle_count == 0 && !ilist_is_empty(&r->jobs))
		atomic_store_explicit(&r->queueing_until_us, b.ended_us + LOAD_LASTS_US, memory_order_relaxed);
}

enum reader_load reader_load(const struct reader *r)
{
	usec_t now_us = clock_mono_us();
	if (now_us < atomic_load_explicit(&r->queueing_until_us, memory_order_relaxed))
		return READER_QUEUEING;
	return now_us < atomic_load_explicit(&r->on_disk_until_us, memory_order_relaxed) ? READER_ON_DISK
											 : READER_EASY;
}

/** Waits for a job; NULL when stopping and none is left. */
static struct reader_job *take(struct reader *r, struct batch last)
{
	pthread_mutex_lock(&r->mutex);
	note_load(r, last);
	r->idle_count++;
	while (ilist_is_empty(&r->jobs) && !r->stopping)
		pthread_cond_wait(&r->more, &r->mutex);
	r->idle_count--;
	struct ilink *link = ilist_pop_front(&r->jobs);
	struct reader_job *job = link ? container_of(link, struct reader_job, link) : NULL;
	if (job && (last.slow || !job->brief) && !ilist_is_empty(&r->jobs))
		pthread_cond_signal(&r->more);
	pthread_mutex_unlock(&r->mutex);
	return job;
}

/** Does JOB and the brief ones that follow it, while they are fast. */
static struct batch work_through(struct reader *r, struct reader_job *job)
{
	struct ilist done;
	ilist_init(&done);
	struct batch b = {.ended_us = clock_mono_us()};
	while (job) {
		job->work(job);
		ilist_push_back(&done, &job->link);
		usec_t now_us = clock_mono_us();
		b.slow = now_us - b.ended_us >= SLOW_US;
		b.ended_us = now_us;
		b.brief_count += job->brief;
		job = b.slow || !job->brief || b.brief_count == BATCH_MAX ? NULL : take_like(r, job->owner);
	}
	post_all(&done);
	return b;
}

static void *reader_main(void *data)
{
	struct reader *r = data;
	struct batch last = {0};
	for (struct reader_job *job; (job = take(r, last));)
		last = work_through(r, job);
	return NULL;
}

struct reader *reader_new(unsigned count)
{
	KV_ASSERT(count > 0);
	struct reader *r = xcalloc(1, sizeof *r + count * sizeof r->threads[0]);
	pthread_mutex_init(&r->mutex, NULL);
	pthread_cond_init(&r->more, NULL);
	ilist_init(&r->jobs);
	for (; r->thread_count < count; r->thread_count++) {
		int failed = pthread_create(&r->threads[r->thread_count], NULL, reader_main, r);
		KV_ASSERT(failed == 0);
		pthread_setname_np(r->threads[r->thread_count], "kvd-reader");
	}
	return r;
}

void reader_free(struct reader *r)
{
	if (!r)
		return;
	pthread_mutex_lock(&r->mutex);
	r->stopping = true;
	pthread_cond_broadcast(&r->more);
	pthread_mutex_unlock(&r->mutex);
	for (unsigned i = 0; i < r->thread_count; i++)
		pthread_join(r->threads[i], NULL);
	pthread_cond_destroy(&r->more);
	pthread_mutex_destroy(&r->mutex);
	free(r);
}

static void append(struct reader *r, struct reader_job *job)
{
	KV_ASSERT(job->owner);
	KV_ASSERT(job->work);
	pthread_mutex_lock(&r->mutex);
	ilist_push_back(&r->jobs, &job->link);
	pthread_mutex_unlock(&r->mutex);
}

void reader_queue(struct reader *r, struct reader_job *job)
{
	KV_ASSERT(job->brief);
	append(r, job);
}

void reader_wake(struct reader *r) { pthread_cond_signal(&r->more); }

void reader_submit(struct reader *r, struct reader_job *job)
{
	append(r, job);
	reader_wake(r);
}
