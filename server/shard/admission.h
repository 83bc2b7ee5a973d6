/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Admission control: decides which client requests a shard starts now, which wait, and which are refused.
 *
 * A node that starts every request it receives finishes all of them late, so its work is wasted and its writes end in
 * doubt. Here the excess waits before any work is spent on it, where refusing it is cheap and its outcome is certain.
 *
 * The window. Reads and writes each have a limit on the bytes in flight. It follows the queueing delay of admitted
 * requests, measured as in CoDel: the lowest latency of an interval, compared with the latency without load. A hot key
 * or a partition without quorum delays some requests; only a standing queue delays all of them. A new window starts
 * small, so that a node which starts into a flood does not take its own queue for the latency without load.
 *
 * A request costs its bytes, and a fixed amount for each key. A wide one works on ADMISSION_ROUND_KEYS keys at a time, so it counts with
 * those, and its latency is that of one such round. Wide requests have windows of their own, or small ones would wait for each to end.
 *
 * One request at a time may be larger than the smallest window without filling the window, or it would shut all small ones out.
 *
 * The queues. Waiting requests start in order of arrival. Once the oldest has gone stale and the backlog is more than
 * a burst, the newest starts first (adaptive LIFO), so that the requests which do start still have their time.
 *
 * Nor does a request start while others queue if its time is short for what they take, since a write would only end in doubt.
 *
 * A stream's requests have no deadline, so only its clients can tell that they go stale: by closing their connections. While they do,
 * the newest starts first there too. The oldest gets one turn in ADMISSION_TURN, or a patient client would starve among them.
 *
 * No clock, no I/O and no errors. The caller owns the tickets. For one thread.
 */
#ifndef KV_SERVER_ADMISSION_H
#define KV_SERVER_ADMISSION_H

#include "base/iheap.h"
#include "base/ilist.h"
#include "base/types.h"

/* The window, in bytes. */
#define ADMISSION_REQUEST_COST   1024u /* the work for one key, apart from its bytes */
#define ADMISSION_WINDOW_MIN     (256u << 10)
#define ADMISSION_WINDOW_IDLE    (2u << 20) /* a new window grows to this even if it is never full */
#define ADMISSION_WINDOW_MAX     (16u << 20)
#define ADMISSION_TXN_SIZE_MAX   (ADMISSION_WINDOW_MIN / 2) /* of its bytes, that a transaction counts with */
#define ADMISSION_WIDE_KEYS      64u                        /* make a request wide */
#define ADMISSION_ROUND_KEYS     128u
#define ADMISSION_COUNT_MIN      4u /* requests that may be in flight whatever their size, */
#define ADMISSION_WIDE_COUNT_MIN 2u /* unless they are wide */

#define ADMISSION_INTERVAL_US (100 * USEC_PER_MSEC) /* between two adjustments of a window */
#define ADMISSION_DELAY_US    (50 * USEC_PER_MSEC)  /* queueing delay that admitted requests may have */
#define ADMISSION_BASE_MAX_US (200 * USEC_PER_MSEC) /* no higher latency is attributed to network and disk */
#define ADMISSION_BASE_TRIPS  3u                    /* apart from so many round trips between regions */
#define ADMISSION_BURST_US    (200 * USEC_PER_MSEC) /* a backlog that clears in this time is served in order */
#define ADMISSION_WARN_US     (50 * USEC_PER_MSEC)  /* clients hear of a longer wait, so that they send less */
#define ADMISSION_MEMORY_US   (3 * USEC_PER_SEC) /* for which a long wait, or a client that gave up, still counts */
#define ADMISSION_MARGIN      3u    /* times the usual latency, which a request must have left under overload */
#define ADMISSION_ROUND_MAX   2048u /* requests started in one round of the loop */
#define ADMISSION_TURN        16u   /* requests started from one queue before the next one's turn */

enum admission_class {
	ADMISSION_READ,
	ADMISSION_WRITE,
	ADMISSION_WIDE_READ,
	ADMISSION_WIDE_WRITE,
	ADMISSION_CLASSES
};

/** The queues of a class. They take turns, so a flood in one does not starve the others. */
enum admission_lane {
	ADMISSION_LIGHT,     /* the only request of its connection */
	ADMISSION_PIPELINED, /* any other native request */
	ADMISSION_LATE, /* one of those that is old on arrival; yields to them while either goes newest first */
	ADMISSION_CHAINED, /* a write that is refused if it overtakes another (replication/op/chain.h); never newest first */
	ADMISSION_RETRY,  /* of a write that may have been applied; never newest first */
	ADMISSION_STREAM, /* a whole connection that is not read while it waits */
	ADMISSION_LANES,
};

/** What an admitted request holds until admission_leave. Zeroed: the request did not go through admission. */
struct admission_pass {
	usec_t entered_us;
	uint32_t cost;
	uint32_t backlog_ms; /* how long the oldest request of its class had waited; 0 if that was short */
	enum admission_class class;
	uint16_t round_count; /* in which it works through its keys */
	bool is_outsize;
};

/** A place in a queue. Zeroed, it is in none. */
struct admission_ticket {
	enum admission_class class;
	enum admission_lane lane;
	uint32_t size; /* bytes of the request */
	uint32_t key_count;
	usec_t arrived_us;
	usec_t stale_us; /* from then on it is better to start newer ones; USEC_NEVER: keep the order */
	/* For the caller, to whom admission_next (ADMITTED) or admission_expired returns the ticket. */
	void (*call)(struct admission_ticket *ticket, bool admitted);
	struct ilink link; /* private, and below */
	struct iheap_item expiry;
};

struct admission_queue {
	struct ilist tickets; /* oldest first */
	uint64_t cost;
	uint32_t passed_count; /* newer tickets that have started since the oldest had a turn */
	bool newest_first;
};

struct admission_window {
	uint64_t limit, used; /* bytes */
	uint32_t outsize;     /* the part of `used` that is the one request which does not fill the window */
	uint32_t count, count_min, waiting;
	uint32_t reply_size;                       /* smoothed: a read's bytes are in its reply */
	usec_t base_us;                            /* latency without load; USEC_NEVER: not known yet */
	uint64_t burst;                            /* cost that was completed in ADMISSION_BURST_US lately */
	bool starting;                             /* it has neither shrunk nor reached ADMISSION_WINDOW_IDLE yet */
	usec_t usual_us;                           /* smoothed latency */
	usec_t queued_until_us, deserted_until_us; /* see ADMISSION_MEMORY_US */
	/* The present interval. */
	usec_t since_us, until_us, least_us;
	uint64_t completed;
	bool limiting; /* the window was full */
	struct admission_queue queues[ADMISSION_LANES];
	uint32_t turn, turn_count; /* the lane whose turn it is; requests started in that turn */
};

struct admission {
	uint32_t count_max;                                 /* public: requests in flight, of all classes */
	usec_t span_us;                                     /* public: the round trip to the farthest region */
	struct admission_window windows[ADMISSION_CLASSES]; /* read-only */
	uint32_t count, waiting;                            /* read-only: the sums of the windows */
	struct iheap expiries;                              /* private, and below */
	uint32_t round_count;
	enum admission_class last; /* of the last ticket that was called */
};

void admission_init(struct admission *a, uint32_t count_max);

/** No ticket may be left. Accepts a zeroed struct. */
void admission_release(struct admission *a);

/** A new round of the loop begins. */
static inline void admission_round(struct admission *a) { a->round_count = 0; }

/** True if one more request of CLASS may start, provided that it is its turn. */
bool admission_has_room(const struct admission *a, enum admission_class class);

/** True if a request that has just arrived may start without waiting. */
static inline bool admission_is_open(const struct admission *a, enum admission_class class)
{
	return a->windows[class].waiting == 0 && admission_has_room(a, class);
}

static inline bool admission_has_waiting(const struct admission *a) { return a->waiting > 0; }

/** True if a request on KEY_COUNT keys that has LEFT_US is better refused, because it is unlikely to end in time, and others will. */
bool admission_is_too_late(const struct admission *a, enum admission_class class, uint32_t key_count,
			   usec_t left_us, usec_t now_us);

/** A request of SIZE bytes on KEY_COUNT keys starts. There must be room. */
struct admission_pass admission_enter(struct admission *a, enum admission_class class, size_t size,
				      uint32_t key_count, usec_t now_us);

/** The request of PASS has ended. SERVED: with a result, rather than an error. */
void admission_leave(struct admission *a, const struct admission_pass *pass, bool served, size_t reply_size,
		     usec_t now_us);

/** Queues TICKET, whose public fields are set. */
void admission_wait(struct admission *a, struct admission_ticket *ticket);

/** admission_expired returns TICKET from AT_US on. It need not be queued. */
void admission_expire_at(struct admission *a, struct admission_ticket *ticket, usec_t at_us);

static inline bool admission_is_waiting(const struct admission_ticket *ticket)
{
	return ilink_is_linked(&ticket->link);
}

/** Forgets TICKET, if it is known. */
void admission_cancel(struct admission *a, struct admission_ticket *ticket);

/** The same for a ticket whose client has given up. */
void admission_desert(struct admission *a, struct admission_ticket *ticket, usec_t now_us);

/** Removes and returns the ticket whose request may start now, or NULL. */
struct admission_ticket *admission_next(struct admission *a, usec_t now_us);

/**
 * The ticket that is likely to start after TICKET, of those in its queue; or NULL. TICKET waits, or admission_next has just
 * returned it.
 */
struct admission_ticket *admission_follower(const struct admission *a, const struct admission_ticket *ticket);

/** Removes and returns a ticket that has expired, or NULL. */
struct admission_ticket *admission_expired(struct admission *a, usec_t now_us);

/** When one of the last two returns a ticket if no request ends before: 0 for now, or USEC_NEVER. */
usec_t admission_due_us(const struct admission *a);

#endif
