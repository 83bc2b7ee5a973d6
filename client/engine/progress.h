/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The rule of timeouts: a default timeout limits the time without progress, and one that the caller has set limits the whole call.
 *
 * The problem: the last of 6,000 writes waits for seconds on a healthy cluster, yet without a quorum it should fail as soon as the first.
 * So its second begins again whenever what it waits for moves. For example, it is submitted at 0 s, and the writes ahead of it get their
 * results until the quorum is lost at 4.2 s. It then fails at 5.2 s.
 *
 * Only so many requests are ahead of another, so their results may count for ever. The other signs need not end, so each accounts for a limited time.
 *
 * While a node lacks a quorum, the results of other keys say little. A write that goes from node to node would find one ahead of it at each, and
 * never end. So there the time for which it waits behind them does not count, but of the time that it has lost elsewhere, only one timeout is excused.
 *
 * A try at a node lasts for one timeout at most. If the work takes longer and begins anew with each try, no number of tries completes it.
 * So a default timeout backs off exponentially: a transaction that needs 3 s for its locks gets tries of 1, 2 and 4 s.
 *
 * Pure: times are arguments. Nothing is owned, and nothing fails.
 */
#ifndef KV_CLIENT_ENGINE_PROGRESS_H
#define KV_CLIENT_ENGINE_PROGRESS_H

#include "base/types.h"

enum progress_sign {
	PROGRESS_AHEAD, /* an earlier write of its keys, or an earlier request on its connection, has got on */
	PROGRESS_BYTES, /* a large value is crossing its connection */
	PROGRESS_LOGIN, /* its node has greeted the client, and is checking the password */
	PROGRESS_BUSY,  /* a node that serves others has had no time for it */
	PROGRESS_SIGNS,
};

enum timeout_kind {
	TIMEOUT_FIXED,
	TIMEOUT_FIXED_BUT_FOR_BYTES, /* the setting wait_transfers */
	TIMEOUT_DEFAULT,
};

/** How far a request, or a line of writes, has got. The times differ only where a node has lacked a quorum. */
struct progress_credit {
	usec_t moved_us;  /* the timeout counts from here */
	usec_t earned_us; /* the same, less the lost time that was excused */
};

static inline struct progress_credit progress_credit_max(struct progress_credit a, struct progress_credit b)
{
	return (struct progress_credit){MAX(a.moved_us, b.moved_us), MAX(a.earned_us, b.earned_us)};
}

/** Of one request. Read-only. */
struct progress {
	enum timeout_kind kind;
	uint32_t doublings; /* of the timeout */
	usec_t moved_us;    /* its start, or the last sign */
	usec_t earned_us;   /* as in progress_credit */
	usec_t lost_us;     /* without progress, before it came to its present node */
	usec_t spent_us
		[PROGRESS_SIGNS]; /* the waits that each sign has ended; in all, they last from the start to moved_us */
};

static inline void progress_init(struct progress *p, enum timeout_kind kind, usec_t start_us)
{
	*p = (struct progress){.kind = kind, .moved_us = start_us, .earned_us = start_us};
}

/** The request joins the queue of a node. */
static inline void progress_note_arrival(struct progress *p, usec_t now_us)
{
	p->lost_us = now_us - MIN(now_us, p->earned_us);
}

/** SIGN was seen at AT_US, which may be long ago, or 0. True if the timeout starts again at moved_us. */
MUST_USE bool progress_note(struct progress *p, enum progress_sign sign, usec_t at_us);

/** What a result ahead of the request is worth at a node that lacks a quorum. */
struct progress_credit progress_credit_without_quorum(const struct progress *p, usec_t at_us, usec_t timeout_us);

/** As PROGRESS_AHEAD, but what CREDIT has only excused does not become earned. */
MUST_USE bool progress_note_credit(struct progress *p, struct progress_credit credit);

/** A busy node has ended a try after TOOK_US, and has undone its work. True if the timeout, which is TIMEOUT_US, doubles. */
MUST_USE bool progress_note_wasted_try(struct progress *p, usec_t took_us, usec_t timeout_us);

#endif
