/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Loads the pages that a set lacks (model/page_set.h), and runs its pending command to the end (model/evaluation.h).
 *
 * Any copy with the right stamp will do, so one replica is asked first. If it has another, the page is read strongly. If that
 * differs too, the root that named it is outdated, or the page is lost (core/page_loss.h).
 *
 * The caller embeds a zeroed struct page_load, and cancels it before freeing it or the set.
 */
#ifndef KV_REPLICATION_TXN_PAGE_LOAD_H
#define KV_REPLICATION_TXN_PAGE_LOAD_H

#include "replication/model/page_set.h"
#include "replication/txn/call.h"

struct page_load;

/**
 * Called once, never within page_load_start. STATUS is KV_OK, KV_NOT_FOUND for an outdated root, or an error that TEXT (static)
 * explains.
 */
typedef void page_load_fn(struct node_core *core, struct page_load *load, enum kv_status status, const char *text);

struct page_load {
	uint64_t missed_tree; /* read-only: with KV_NOT_FOUND. The rest is private */
	struct page_set *set;
	page_load_fn *done;
	struct page_read *reads;
	uint32_t read_count, begun, loaded;
	size_t counted; /* in txns->page_bytes */
	usec_t deadline_us;
	struct ilink sliced_link;
};

void page_load_start(struct node_core *core, struct page_load *load, struct page_set *set, usec_t deadline_us,
		     page_load_fn *done);
void page_load_cancel(struct node_core *core, struct page_load *load);

static inline bool page_load_is_running(const struct page_load *load) { return load->done != NULL; }

/** Runs one slice. Only a tick does so, because the host serves its connections between two ticks, but not between any two steps. */
void page_loads_tick(struct node_core *core);

/** When the next tick is due for that. */
usec_t page_loads_due_us(const struct node_core *core);

#endif
