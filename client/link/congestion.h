/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The congestion window of a link: how many operations may be in flight to one node.
 *
 * What an overloaded node cannot serve is better not sent: refusing it costs both sides time, and a write whose refusal
 * comes late is in doubt. The window works like TCP's with explicit congestion notification. It starts small and doubles
 * each round trip while it is what holds requests back. A reply that reports a backlog, or KV_OVERLOADED, shrinks it by
 * a quarter, once a round trip. After that it grows by an eighth each round trip.
 *
 * That is too slow for hundreds of clients that start at once. So each request that the node had no time for also takes its own place
 * out of the window, which after one round trip holds only what was served.
 *
 * A request counts as one unit, and a large one as several. No clock and no errors. One thread.
 */
#ifndef KV_CLIENT_CONGESTION_H
#define KV_CLIENT_CONGESTION_H

#include "base/base.h"
#include "base/types.h"

#define CONGESTION_WINDOW_FIRST 16u                /* units */
#define CONGESTION_UNIT_SIZE    (8u << 10)         /* bytes of a value that count as one more unit */
#define CONGESTION_COST_MAX     8u                 /* units of one request */
#define CONGESTION_MEMORY_US    (2 * USEC_PER_SEC) /* a node counts as overloaded so long after it last said so */

/** Zeroed, it is that of a new connection. Only warned_us may be read. */
struct congestion {
	uint32_t eighths; /* the window; 0: CONGESTION_WINDOW_FIRST */
	uint32_t used;
	usec_t shrunk_us, warned_us; /* 0: never */
};

bool congestion_has_room(const struct congestion *c);

/** An operation with a value of SIZE bytes is sent; it is no longer in flight, for whatever reason. */
void congestion_sent(struct congestion *c, size_t size);
void congestion_ended(struct congestion *c, size_t size);

/** Such an operation was answered without a warning, while others waited for room. */
void congestion_grow(struct congestion *c, size_t size, usec_t now_us);

/** The reply to an operation sent at SENT_US says that the node has a backlog. */
void congestion_warn(struct congestion *c, usec_t sent_us, usec_t now_us);

/** The node has had no time for an operation with a value of SIZE bytes. */
void congestion_refuse(struct congestion *c, size_t size);

/**
 * Requests still grow too old while they wait for the window. The node then counts as overloaded although it reports
 * nothing: the windows of its clients are what keeps its backlog short.
 */
static inline void congestion_prolong(struct congestion *c, usec_t now_us) { c->warned_us = now_us; }

/** True if the node has said so lately. */
static inline bool congestion_is_recent(const struct congestion *c, usec_t now_us)
{
	return c->warned_us != 0 && now_us < c->warned_us + CONGESTION_MEMORY_US;
}

#endif
