/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Completes the reads that need the pages of a collection. The core returns only the root (collection/page.h).
 *
 * A native get, scan, watch or read-only transaction gets whole values in place of roots. A read with a command gets the command's
 * reply, and one with LARGE_PAGES the pages that it names. The result is that of the root which the core returned, so the read keeps
 * its level. If a flush has replaced one of its pages meanwhile, the core gets the same request again, until the deadline.
 *
 * From the second failure on, a strong read of the root finds the cause. Another stamp means that a flush came between or the replica lags, so a
 * get then asks a majority. The same stamp means that the page is lost (replication/core/page_loss.h). Without a quorum, the read fails at once.
 *
 * A local read looks for pages in its region, and goes beyond it only from that second failure on: a ballot may have left the root there
 * without them.
 *
 * Long work pauses every few milliseconds. A request that finds no memory drops its work, and waits on the shard of its client
 * (replication/core/room.h).
 * For the thread of the shard whose core serves the request.
 */
#ifndef KV_SERVER_SHARD_UNFOLD_H
#define KV_SERVER_SHARD_UNFOLD_H

#include "server/shard/node.h"

enum {
	UNFOLD_GATHER_SIZE = 64 << 20, /* bytes of pages that a request may hold in order to outrun the flushes */
	UNFOLD_POLL_MS = 10000,        /* what a poll gets beyond its deadline */
	UNFOLD_PAUSE_MS_MAX = 50,      /* before the core is asked again */
};

struct shard;

/** Gives the request M to the core. */
void unfold_request(struct shard *s, const struct node_origin *origin, const struct msg *m, usec_t arrived_us);

/** Takes the core's REPLY, and passes it to shard_reply, now or later. */
void unfold_reply(struct shard *s, const struct node_origin *origin, const struct msg *reply);

/** Forgets all requests, when the loop has ended. */
void unfolds_release(struct shard *s);

#endif
