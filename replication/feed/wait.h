/* SPDX-License-Identifier: Apache-2.0 */
/**
 * WAIT: a strong get that returns once the key's version is above the one that the client knows.
 *
 * A replica reads the key and parks the request. It reads again when its own copy changes, when the value's TTL ends,
 * and when a recheck (recheck.h), every WAIT_RECHECK_US, suggests that it has missed a write. Any other node passes the request
 * to a replica, a few seconds at a time. At the deadline the reply is the last result, whatever its version. If reads fail for
 * WATCH_IMPAIRED_US it is KV_UNAVAILABLE, so that the client moves on. A parked request is no operation and
 * needs no journal.
 */
#ifndef KV_REPLICATION_FEED_WAIT_H
#define KV_REPLICATION_FEED_WAIT_H

#include "replication/core/call.h"
#include "replication/feed/note.h"

/** All private, but for by_key.count and bytes. */
struct waits {
	struct hmap by_key;
	struct hmap values; /* that they would reply with, by their hash */
	struct ilist due;
	size_t bytes; /* of the waits and of those values */
};

void waits_init(struct node_core *core);
void waits_release(struct node_core *core);

/** WAIT from CLIENT, or if FROM is not NODE_NONE from that node. */
void wait_asked(struct node_core *core, uint64_t client, node_id from, const struct msg *m, usec_t arrived_us);

/** This node's copy of a key changes. */
void waits_stored(struct node_core *core, uint32_t bucket, const struct note *note);

void waits_run(struct node_core *core);

/** Ends every wait as if its deadline had come. */
void waits_answer_all(struct node_core *core);

#endif
