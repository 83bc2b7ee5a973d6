/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Brings the records of many keys into memory, for LOCK and APPLY.
 *
 * A request does not show how large those records are, and the disk reads each one whole. So a core reads only a few at a time, and more
 * while they turn out to be small. The rest waits in order.
 *
 * The caller embeds a zeroed struct key_visit, and cancels it before freeing it. Nothing fails.
 */
#ifndef KV_REPLICATION_TXN_LOCKS_VISIT_H
#define KV_REPLICATION_TXN_LOCKS_VISIT_H

#include "replication/replica/replica.h"

struct key_visit;

/** SLOT is borrowed. False: it needs the value after all, and is called again with that. It must not free VISIT. */
typedef bool visit_fn(struct node_core *core, struct key_visit *visit, struct slot *slot);

struct key_visit {
	/* Set by the caller. The key is of a partition that this core serves. */
	struct disk_key key;
	bool wants_value;

	/* private */
	bool is_loading;
	visit_fn *done;
	struct ilink link;
	struct inspection load;
};

/** DONE is called within this call if the record is in memory. */
void visit_start(struct node_core *core, struct key_visit *visit, visit_fn *done);

/** Accepts one that is over, or has not begun. */
void visit_cancel(struct node_core *core, struct key_visit *visit);

#endif
