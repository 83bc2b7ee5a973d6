/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A small pool of threads for what a loop must not wait for: reads that memory cannot answer, clients' scans, name look-ups.
 *
 * A job's work function runs on one of the threads, then the job is posted to its owner's loop. Jobs are taken in the
 * order in which they were queued and may finish in any. How many are queued is bounded by who queues them: the core
 * limits its operations.
 *
 * Waking a thread costs as much as a read from the page cache. So a loop submits the point reads of a round together, one thread
 * works through them, and posts them back together. Once a read has had to wait for the disk, all threads take part and each
 * result is posted at once. A result thus waits for one slow read at most.
 */
#ifndef KV_SERVER_READER_H
#define KV_SERVER_READER_H

#include "base/ilist.h"
#include "server/sys/loop.h"

/** Embedded in the caller's struct. */
struct reader_job {
	struct loop_item done;                /* public: run is called on OWNER's loop after the work */
	struct ilink link;                    /* private */
	usec_t queued_us;                     /* private to chores.h */
	struct loop *owner;                   /* public */
	void (*work)(struct reader_job *job); /* public: may wait; touches nothing but the job and the engine */
	bool brief;                           /* public: takes microseconds unless it waits for the disk */
};

struct reader;

/** Starts COUNT threads, 1 or more. Never NULL. */
struct reader *reader_new(unsigned count);

/** Ends the threads after all queued jobs are done and posted back. NULL is allowed. */
void reader_free(struct reader *r);

/** Queues JOB. Any thread. */
void reader_submit(struct reader *r, struct reader_job *job);

/** Queues JOB, which is brief, and wakes no thread: call reader_wake after the last one. Any thread. */
void reader_queue(struct reader *r, struct reader_job *job);
void reader_wake(struct reader *r);

enum reader_load {
	READER_EASY,
	READER_ON_DISK,  /* many brief jobs have waited for the disk */
	READER_QUEUEING, /* and others for a thread meanwhile */
};

/** How the pool has fared in the last second. Any thread. */
enum reader_load reader_load(const struct reader *r);

#endif
