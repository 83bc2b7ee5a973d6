/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reads one state of a large collection while it is being written, without a lock.
 *
 * Pages are rewritten in place, so those of a root may be gone before they are read. The algorithm is iterative pre-copy, as in
 * the live migration of virtual machines: copy what the root names, read the root again, and copy only the subtrees whose stamps
 * have changed. Each round is shorter than the last as long as pages are read faster than they are written.
 * If the same root lacks a page in two rounds, the page is lost. One owner.
 */
#ifndef KV_CLI_DATA_SNAPSHOT_H
#define KV_CLI_DATA_SNAPSHOT_H

#include "cli/ctl/ctl.h"
#include "cli/data/page_spool.h"
#include "collection/salvage.h"

enum {
	SNAPSHOT_ROUNDS_MAX = 1000,
	SNAPSHOT_RETRIES = 5,        /* of one request */
	SNAPSHOT_TIMEOUT_MS = 10000, /* of one request, unless the user gives one */
};

/** Zero-initialised is valid. */
struct snapshot {
	bool thorough;           /* public: reads strongly, and also the anchor and the index of a sorted set */
	struct kv_item item;     /* read-only: the key as it is stored. It may no longer be a root */
	struct coll_parts parts; /* public: reads the items of a root */
	struct page_spool spool; /* private */
};

/**
 * The errors of kv_get. KV_CONFLICT: no round was complete. KV_CHECK_FAILED: a page is lost. KV_CLOSED: Ctrl-C. KV_IO.
 * S is to be released in any case.
 */
enum kv_status snapshot_take(struct snapshot *s, struct kv_client *client, const struct kv_options *options,
			     struct kv_slice key, struct error *err);

/** After KV_CHECK_FAILED from a thorough snapshot: makes `parts` read the items that are left. KV_CONFLICT: the pages have changed. */
enum kv_status snapshot_salvage(struct snapshot *s, struct kv_client *client, const struct kv_options *options,
				struct kv_slice key, struct coll_salvage *ret, struct error *err);

/** Fits CLEANUP. */
void snapshot_release(struct snapshot *s);

#endif
