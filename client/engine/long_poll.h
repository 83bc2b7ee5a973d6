/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Long polls: requests with the trait IS_POLL, which a node may leave unanswered for seconds.
 *
 * Silence is normal for a poll, so it must not be taken for load or for a failure. A poll takes no place in a link's
 * window, is not hedged, does not touch the retry budget, and does not delay kv_close or a node's GOAWAY. Instead of
 * a share of the deadline it has the link's keep-alive (link_keep_alive), and moves on when that fails.
 *
 * One poll is an ordinary struct request. Its owner submits the next one until poll_is_final.
 */
#ifndef KV_CLIENT_LONG_POLL_H
#define KV_CLIENT_LONG_POLL_H

#include "client/engine/request.h"

enum {
	POLL_PARK_MS = 10000, /* how long a node may keep a poll */
	POLL_READ_MS = 100,   /* the least that is worth sending a WAIT for */
	POLL_JUDGED_MS =
		1200, /* and a WATCH: a node reports a missing quorum only after it has kept the poll for a second */
	POLL_GRACE_MS = 5000,    /* further time, for connecting and the reply */
	POLL_TRIES = 8,          /* until the owner hears of a failure */
	POLL_CHECK_MS = 250,     /* between two looks at the link of a parked poll */
	POLL_RETRY_MIN_MS = 100, /* pause after a poll that failed */
};

/** request_init for a poll that may be parked for PARK_MS. */
void poll_init(struct request *r, uint16_t opcode, uint32_t park_ms, bool after_failure,
	       void (*done)(struct request *r));

/** True if R's last reply says that some watched keys have no quorum. After a refusal, no other node would do better. */
bool poll_reports_outage(const struct request *r);

/** In `done`: true if R failed in a way that another poll cannot fix. */
bool poll_is_final(const struct request *r);

#endif
