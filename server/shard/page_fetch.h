/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Loads the pages that a command on a large collection has missed, for the code outside the core.
 *
 * Any copy with the right stamp will do, so each page is read from one replica or one region first, and strongly only if that differs.
 * The reads pass no guard: the request that read the root has. For the shard's thread.
 */
#ifndef KV_SERVER_SHARD_PAGE_FETCH_H
#define KV_SERVER_SHARD_PAGE_FETCH_H

#include "base/status.h"
#include "base/types.h"
#include "replication/model/page_set.h"
#include "server/shard/node.h"

enum { PAGE_FETCH_READS_MAX = 32 }; /* in flight for one fetch */

struct shard;
struct page_fetch;

/** Who is asked for a page. */
enum page_step { PAGE_STEP_NONE, PAGE_STEP_ONE, PAGE_STEP_REGION, PAGE_STEP_QUORUM };

struct page_reach {
	bool asks_region;     /* first, in place of one replica */
	bool stays_in_region; /* it ends after that step, so KV_STALE proves nothing */
	uint32_t region;      /* as in msg_request */
};

/**
 * KV_OK: the set has all that it missed. KV_STALE: it has those that still exist; read the root again. Anything else is the
 * error of a read. Unless it is KV_OK, TREE is that of a page which failed so.
 * Runs from the loop, so it may call the core. The fetch is gone by then.
 */
typedef void page_fetch_fn(void *owner, enum kv_status status, uint64_t tree);

/** SET must live until DONE or page_fetch_cancel. May be called from inside a reply. DEADLINE_US is of clock_mono_us. */
struct page_fetch *page_fetch_start(struct shard *s, struct page_set *set, struct page_reach reach,
				    usec_t deadline_us, page_fetch_fn *done, void *owner);

/** A strong read of a root. WAITER may get the reply within this call, which must not come from inside a reply. */
void page_fetch_root(struct shard *s, struct node_waiter *waiter, uint32_t bucket, struct slice key,
		     usec_t deadline_us);

/** DONE will not run. NULL is allowed. */
void page_fetch_cancel(struct page_fetch *fetch);

/** Frees the fetches that are left when the loop has ended. Their owners have cancelled them, or never will. */
void page_fetches_release(struct shard *s);

#endif
