/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Checks that no write is dated too early. A held write lands on whatever has an earlier origin, so a stale origin loses a later write.
 *
 * The origin of an acknowledged write lies at most 50 ms before the first arrival of its request at any node, by the slowest clock that
 * the run has had. If it is made from the request, it may instead be the client's t0. That covers single writes and the steps of
 * transactions, from clients and from the Redis port. A derived write is dated by its base, and is not judged.
 *
 * Nor is anything dated too late, for it would win against writes that follow it. The clock that a node reports to a client, and the version
 * of a write, lie at most 1 ms ahead of the fastest clock that the run has had.
 */
#ifndef KV_SIM_CHECK_ORIGINS_H
#define KV_SIM_CHECK_ORIGINS_H

#include "base/arena.h"
#include "base/hmap.h"
#include "proto/msg.h"
#include "verify/history.h"

/** Zero is empty. Times are those of an exact wall clock. */
struct origins {
	struct hmap by_id, by_token; /* private */
	struct arena arena;          /* private */
	usec_t lag_us;               /* the most that a node's clock has been behind */
	usec_t lead_us;              /* and ahead */
	usec_t offset_us;            /* the highest clock.offset, by which the operator sets them all ahead */
};

void origins_release(struct origins *o);

/** Some machine's clock, which may be a client's, is LEAD_US ahead. */
static inline void origins_allow_lead(struct origins *o, usec_t lead_us) { o->lead_us = MAX(o->lead_us, lead_us); }

/** M reaches a node. TOKEN names it until its response, and may then be used again. */
void origins_asked(struct origins *o, uint64_t token, const struct msg *m, usec_t now_us);

/** Fills V on a violation. */
void origins_answered(const struct origins *o, uint64_t token, const struct msg *reply, usec_t now_us,
		      struct verdict *v);

#endif
