/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Tells a collection that has lost a page from one that a flush has changed while it was read.
 *
 * In both cases a strong read does not find a page that the root names. But a flush also gives the root a new stamp. So the page is lost
 * if a strong read of the root that began after the miss returns the same stamp. That does not hold on a standby, which receives roots and
 * pages one by one. Only an unsafe recovery or a forced promotion loses pages.
 *
 * The request then fails with KV_CHECK_FAILED. Clients would repeat it after KV_CORRUPT, which is the failure of one node.
 */
#ifndef KV_REPLICATION_CORE_PAGE_LOSS_H
#define KV_REPLICATION_CORE_PAGE_LOSS_H

#include "replication/core/core.h"
#include "replication/model/page_set.h"

static inline bool page_loss_is_provable(const struct node_core *core)
{
	return core->catalog && !core->catalog->standby.active;
}

/** The number of misses that this core has noted. */
static inline uint64_t page_loss_misses(const struct node_core *core) { return core->page_cache->misses.count; }

/**
 * Notes that a strong read has missed a page of ROOT. MISSES_BEFORE is page_loss_misses from before ROOT was read strongly or locked, or
 * else 0. True if the page is lost. Otherwise the caller starts again, and can tell after its next miss.
 */
MUST_USE bool page_loss_note(const struct node_core *core, struct coll_root root, uint64_t misses_before);

/** The error for the client, with the key and the cure. */
struct error page_loss_error(enum value_type type, struct slice key);

/** Appends words like: the hash "user:7". */
void page_loss_name(struct buf *out, enum value_type type, struct slice key);

#endif
