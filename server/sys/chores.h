/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The threads that do a node's background scans, and the one budget that these share.
 *
 * A priority cannot interrupt a scan that is running, so background scans never enter the pool that reads for clients (reader.h). They
 * still compete with it for the disk. The budget is therefore the time that they take, which also covers the rows that a scan skips:
 *
 * - While memory answers that pool's reads, all threads work.
 * - While those reads wait for the disk, one job runs at a time, for half of the time.
 * - While they also queue for a thread, for a quarter of the time. That is the minimum, so all work finishes.
 *
 * Each kind of work has a queue, and the queues take turns (round robin). A page that a peer waits for thus follows at most one page of
 * each other kind. Any thread; no call fails.
 */
#ifndef KV_SERVER_SYS_CHORES_H
#define KV_SERVER_SYS_CHORES_H

#include "server/sys/reader.h"

enum { CHORE_KINDS_MAX = 16, READERS_PER_CHORE_THREAD = 4 };

struct chores;

/** Starts COUNT threads, 1 or more, that yield to CLIENTS, which outlives them. Never NULL. */
struct chores *chores_new(unsigned count, const struct reader *clients);

/** Ends the threads. Jobs that have not begun are posted back undone, so their loops must have stopped. NULL is allowed. */
void chores_free(struct chores *c);

/** Queues JOB behind the others of its KIND, which is below CHORE_KINDS_MAX. It comes back as from reader_submit. */
void chores_submit(struct chores *c, unsigned kind, struct reader_job *job);

/** The pause after a job that took TOOK_US. Pure. */
usec_t chores_rest_us(enum reader_load load, usec_t took_us);

struct chores_stats {
	usec_t busy_us;    /* of all jobs so far */
	usec_t waiting_us; /* of the job that has been queued longest */
};

struct chores_stats chores_stats(struct chores *c);

#endif
