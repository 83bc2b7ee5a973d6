/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Finds out what the holder of a lock has committed, for all on this core who meet its locks.
 *
 * For example, 500 gets meet locks of one transaction. The first fetches its record, and the other 499 need at most one more
 * fetch.
 *
 * A record holds the writes of many keys, so a fetch for each key would be quadratic. Waiters are therefore served in batches: those
 * who arrive during a fetch share the next one, because an earlier fetch may miss a commit that they must see. A commit is final, so a
 * record with committed writes serves everybody for TXN_LOOKUP_KEEP_US.
 */
#ifndef KV_REPLICATION_TXN_RECORD_LOOKUP_H
#define KV_REPLICATION_TXN_RECORD_LOOKUP_H

#include "replication/txn/call.h"

struct lookup_waiter;

/** RECORD is borrowed, and NULL if the fetch has failed. A link has been followed; it is absent if the parent is. */
typedef void record_lookup_fn(struct node_core *core, struct lookup_waiter *lookup_waiter,
			      const struct txn_record *record);

/** The caller embeds it zeroed, and cancels it before freeing it. All private. */
struct lookup_waiter {
	struct ilink link;
	record_lookup_fn *done;
};

/** With ABORTS, HOLDER is aborted unless it has committed. DONE is called once, never within this call. */
void record_lookup_start(struct node_core *core, struct lookup_waiter *lookup_waiter, const struct txn_name *holder,
			 bool aborts, record_lookup_fn *done);

/** Accepts one that is not waiting. */
static inline void record_lookup_cancel(struct lookup_waiter *lookup_waiter)
{
	if (ilink_is_linked(&lookup_waiter->link))
		ilist_remove(&lookup_waiter->link);
}

/** All waiters have been cancelled. */
void record_lookup_free_all(struct node_core *core);

#endif
