/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds the nodes that respond, for a request that any one node can serve.
 *
 * A write with acks=any must succeed if the client reaches one node. Behind a network partition the others are silent, and trying
 * them in turn would use up the timeout. So once such a request has waited for longer than usual, the client pings or connects to
 * all nodes at once, and the next try goes to one that has responded. The lookup of a bucket, which comes before such a write,
 * does the same. I/O thread only.
 */
#ifndef KV_CLIENT_ROLL_CALL_H
#define KV_CLIENT_ROLL_CALL_H

#include "client/engine/request.h"

bool roll_call_applies(const struct request *r);

/** When to start one for R, which waits on its link from NOW_US until its attempt_end_us. */
usec_t roll_call_due_us(const struct request *r, usec_t now_us);

void roll_call_start(struct request *r);

/** True if R has had a roll call, and the node of LINK has been silent since. */
static inline bool roll_call_missed(const struct request *r, const struct link *link)
{
	return link_heard_us(link) < r->roll_call_us;
}

/** True if R has had a roll call, and only the node that it waits for has responded. */
bool roll_call_found_no_other(const struct request *r);

#endif
