/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Counts the subscriptions on other nodes for a PUBLISH in a script or a transaction.
 *
 * Such a message is sent after the commit, but a script needs the reply before that, and may act on a 0. So the nodes that
 * have subscribers are asked beforehand. A shard remembers their answers, and one serves every command that had arrived when
 * the question was sent: the scripts of a group commit share a round trip. Without subscribers elsewhere nobody is asked.
 *
 * A script or transaction waits RESP_AUDIENCE_US in all. After that a channel counts as having one subscription elsewhere,
 * because a 0 would say that nobody listens. For the shard's thread.
 */
#ifndef KV_SERVER_REDIS_AUDIENCE_H
#define KV_SERVER_REDIS_AUDIENCE_H

#include "server/redis/session/resp_call.h"

#define RESP_AUDIENCE_US USEC_PER_SEC

/** Belongs to one script or transaction. */
struct resp_audience {
	/* The owner sets these and zeroes the rest. */
	void (*done)(struct resp_audience *a);
	usec_t since_us; /* when its first command arrived */

	/* private */
	struct ilink link; /* in resp_shard.audiences while it waits */
	struct loop_timer timer;
	struct resp_call *publish;
	uint64_t id;
	usec_t asked_us, waited_us;
};

/**
 * Sets numbers[0] of PUBLISH, which has passed its rehearsal, to the count. False if that happens later, just before `done` is
 * called. PUBLISH has to last until then, or until resp_audience_cancel.
 */
MUST_USE bool resp_audience_count(struct resp_audience *a, struct resp_call *publish);

static inline bool resp_audience_waits(const struct resp_audience *a) { return ilink_is_linked(&a->link); }

/** `done` is not called. A need not be waiting. */
void resp_audience_cancel(struct resp_audience *a);

#endif
