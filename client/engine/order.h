/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The order of one client's writes of a key. Two that are in flight together can overtake each other: one needs more rounds, learns
 * its bucket's defaults, or is retried elsewhere. So each key with a write in flight has a line, and a write begins when those before it
 * have ended. A transaction stands in the lines of all its keys. All lines follow the order of submission, so there is no deadlock.
 *
 * Neighbours in a line run together if their order cannot matter, or is fixed by other means:
 *  - increments without a condition, which commute, and steps that only read;
 *  - calls that each block a thread, which have no order;
 *  - eventual writes, which last-write-wins orders by their t0. Only a reply shows that the bucket leaves them eventual, so the
 *    first of a line runs alone;
 *  - strong writes that join a chain (chain.h), whose order the nodes keep.
 *
 * A write does not wait for the asynchronous reads of its key, but it takes their lane, so that it does not pass them in a backlog.
 *
 * Keys are known by a hash; a collision only makes a write wait. The engine owns the lines. I/O thread only.
 */
#ifndef KV_CLIENT_ENGINE_ORDER_H
#define KV_CLIENT_ENGINE_ORDER_H

#include "base/ilist.h"
#include "base/pool.h"
#include "base/types.h"
#include "client/engine/progress.h"
#include "client/link/send_queue.h"

struct crowd;
struct order_line;
struct request;

/** The place of a write in one line. Private. */
struct order_ticket {
	struct ilink waiting;
	struct order_line *line;
	struct request *request;
	unsigned traits;
};

/** Part of a request. Zeroed, it is in no line. */
struct order_places {
	struct order_ticket *tickets, only; /* private */
	size_t size;                        /* private: of the request */
	struct order_line *readers;         /* private: the reads of its key, if it is one of them */
	uint32_t count;                     /* private */
	uint32_t blocked;                   /* read-only: the lines in which it waits */
};

/** An empty pool for an engine's lines, most of which last for one write. The engine releases it. */
struct pool order_line_pool(void);

/** Puts R, if it writes keys, into their lines. If it is blocked or has joined a chain, it gets request_take_turn. False: out of memory. */
MUST_USE bool order_enter(struct request *r);

/** R has ended. */
void order_leave(struct request *r);

/** True if R, which is not submitted yet, writes a key of CROWD. Any thread. */
bool order_is_crowded(const struct crowd *crowd, const struct request *r);

/** The lane for the operation R. While its key has writes in flight, that is theirs, so that R does not pass them. */
enum send_lane order_lane(const struct request *r);

/** True if the write R could pass another request of its key, if it went on through another connection. */
bool order_binds_to_link(const struct request *r);

/** R has made progress, or has got its result. */
void order_note_credit(const struct request *r, struct progress_credit credit);

static inline void order_note_progress(const struct request *r, usec_t at_us)
{
	order_note_credit(r, (struct progress_credit){at_us, at_us});
}

/** The latest such credit of the writes that have run in the lines of R; zero: there is none. */
struct progress_credit order_credit(const struct request *r);

/** True if a write with a timeout of the caller's runs in one of the lines of R. That one may stay for long without progress. */
bool order_awaits_fixed_timeout(const struct request *r);

#endif
