/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Flushes the roots that this core has written, and converts the plain values that have outgrown a page.
 *
 * A flush reads the root strongly, loads pages and plans (collection/flush.h) without any lock. One transaction then writes the pages
 * and edits whichever version of the root it finds, unless another flush came first. The loser of such a race only watches the root
 * for as long as the winner makes progress. No node enters a race for a large root that it knows to be locked.
 * A flush that fails loses nothing: the next write or the sweeper starts another.
 *
 * Back-pressure: while a root is full, this core's writes to it wait, but only for half of their time.
 */
#ifndef KV_REPLICATION_PAGES_FLUSHER_H
#define KV_REPLICATION_PAGES_FLUSHER_H

#include "replication/op/op.h"
#include "replication/txn/txn.h"

/** All private. */
struct flusher {
	struct hmap by_key;
	struct ilist queue;
	uint32_t running;
};

void flusher_init(struct node_core *core);

/** Before txns_release. */
void flusher_release(struct node_core *core);

/** The hook `flush_due` (core/hooks.h). */
void flusher_note(struct node_core *core, uint32_t bucket, struct blob *key, size_t size);

/** True if this core is flushing KEY, so that a root which is read now is about to be outdated. */
bool flusher_is_at_work(const struct node_core *core, uint32_t bucket, struct slice key);

/** Each takes over the write, and returns true, if it has to wait for a flush. */
bool flusher_holds_op(struct node_core *core, struct op *op);
bool flusher_holds_txn(struct node_core *core, struct txn *txn);

#endif
