/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The requests that wait for one connection. They leave in order until a backlog has formed, and then their lanes take turns (round-robin).
 *
 * The problem: a program submits 60,000 writes, which take a minute. In one queue, the renewal of its lock would wait behind them, and the lock
 * would be lost. In a lane of its own it waits for one of them, and the burst still gets every second place. That place goes to
 * the oldest request of any lane, so a patient burst does not slow down a hurried one that came before it.
 *
 * A place is not a fair share if requests differ in size: 16 threads that put 1 MB each would leave a burst of small puts 1% of the connection.
 * So a request that has passed older ones pays back the time that its bytes have taken. If the 16 MB take 0.2 s, the queue is in order for the
 * next 0.2 s. Neither side then takes more than about twice as long as if it had been sent first. But nobody
 * waits for that for more than a small part of their timeout. One response can outlast the whole burst, whose writes then move to a second
 * connection (link_bypass.c).
 *
 * A blocking call shares its lane with those of other threads, however large. So while other lanes pass it, its wait can double. Once that
 * has used half of its timeout, a small call passes the large ones. A large call does not, since its bytes would make others late.
 *
 * Requests of one key share a lane (client/engine/order.h). Nothing is owned, and nothing fails.
 */
#ifndef KV_CLIENT_LINK_SEND_QUEUE_H
#define KV_CLIENT_LINK_SEND_QUEUE_H

#include "base/ilist.h"
#include "base/types.h"

enum {
	SEND_HURRIED_MS_MAX = 5000,
	SEND_BACKLOG_MS = 50,       /* for which requests have been left in the queue, until it has a backlog */
	SEND_SMALL_SIZE = 2 << 10,  /* a blocking call of at most so many bytes may pass */
	SEND_LARGE_SIZE = 32 << 10, /* one of at least so many */
	SEND_PAYING_SHARE =
		8, /* a request waits for at most this fraction of its timeout while the queue pays back */
	SEND_BYTE_US_MAX =
		8, /* 1 Mbit/s; a request that takes longer has waited for something else than its bytes */
};

enum send_lane {
	SEND_PATIENT,  /* all others, and every pipelined write of a key */
	SEND_HURRIED,  /* its caller has set a timeout of at most SEND_HURRIED_MS_MAX */
	SEND_BLOCKING, /* a thread waits for it, as for the renewal of a lease */
	SEND_CONTROL,  /* it is no operation on keys, so the congestion window is not for it */
	SEND_LANES,
};

/** Whoever takes an entry out of a lane calls send_queue_remove. */
struct send_queue {
	struct ilist lanes[SEND_LANES];
	uint32_t count;
	uint32_t in_flight[SEND_LANES]; /* of the requests that have left each lane */
	uint64_t entered_count;
	uint64_t passed_below; /* a request with a lower number has been passed by another lane */
	size_t usual_size;     /* a moving average, of a request with its response */
	bool takes_turns;      /* it has a backlog, and nothing to pay back */
	bool pays_back;
	struct ilink *tightest[SEND_LANES]; /* the last entry with the shortest timeout; NULL: unknown */
	enum send_lane turn;
};

static inline void send_queue_init(struct send_queue *q)
{
	*q = (struct send_queue){0};
	for (enum send_lane lane = 0; lane < SEND_LANES; lane++)
		ilist_init(&q->lanes[lane]);
}

static inline void send_queue_remove(struct send_queue *q, struct ilink *entry)
{
	KV_ASSERT(q->count > 0);
	ilist_remove(entry);
	q->count--;

	/* Only these limit the paying back. */
	for (enum send_lane lane = SEND_HURRIED; lane <= SEND_BLOCKING; lane++) {
		if (q->tightest[lane] == entry)
			q->tightest[lane] = NULL;
	}
}

/** The oldest entry of the first lane that has one; NULL if none has. */
static inline struct ilink *send_queue_first(const struct send_queue *q)
{
	struct ilink *first = NULL;
	for (enum send_lane lane = 0; lane < SEND_LANES && !first; lane++)
		first = ilist_first(&q->lanes[lane]);
	return first;
}

static inline struct ilink *send_queue_pop(struct send_queue *q)
{
	struct ilink *first = send_queue_first(q);
	if (first)
		send_queue_remove(q, first);
	return first;
}

#endif
