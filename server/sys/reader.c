/* SPDX-License-Identifier: Apache-2.0 */
#include "server/sys/reader.h"

#include <pthread.h>

#include "base/clock.h"

enum {
	SLOW_US = 80,   /* a job that takes this long has waited for the disk */
	BATCH_MAX = 32, /* results that are posted together */
};

struct reader {
	pthread_mutex_t mutex; /* of jobs and stopping */
	pthread_cond_t more;
	struct ilist jobs;
	bool stopping;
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

/** Waits for a job; NULL when stopping and none is left. HELP: the last job was slow. */
static struct reader_job *take(struct reader *r, bool help)
{
	pthread_mutex_lock(&r->mutex);
	while (ilist_is_empty(&r->jobs) && !r->stopping)
		pthread_cond_wait(&r->more, &r->mutex);
	struct ilink *link = ilist_pop_front(&r->jobs);
	struct reader_job *job = link ? container_of(link, struct reader_job, link) : NULL;
	if (job && (help || !job->brief) && !ilist_is_empty(&r->jobs))
		pthread_cond_signal(&r->more);
	pthread_mutex_unlock(&r->mutex);
	return job;
}

/** Does JOB and the brief ones that follow it, while they are fast. True if the last one was slow. */
static bool work_through(struct reader *r, struct reader_job *job)
{
	struct ilist done;
	ilist_init(&done);
	bool slow = false;
	usec_t since_us = clock_mono_us();
	for (unsigned count = 1; job; count++) {
		job->work(job);
		ilist_push_back(&done, &job->link);
		usec_t now_us = clock_mono_us();
		slow = now_us - since_us >= SLOW_US;
		since_us = now_us;
		job = slow || !job->brief || count == BATCH_MAX ? NULL : take_like(r, job->owner);
	}
	post_all(&done);
	return slow;
}

static void *reader_main(void *data)
{
	struct reader *r = data;
	bool slow = false;
	for (struct reader_job *job; (job = take(r, slow));)
		slow = work_through(r, job);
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
