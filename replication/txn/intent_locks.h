/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Locks the keys of one attempt with intents (model/intent.h), as the release before does. Only a cluster that is not finalized needs
 * this, so the next release can delete it, together with the serving of REWRITE_LOCK.
 *
 * An intent lies in the record of its key, so it stores the value again. A request does not show how large those values are. So an attempt
 * first locks only values within an equal share of TXN_FOUND_MAX. A larger one declines, and reports its size. With all sizes known, the
 * attempt either ends, or locks those keys too, a few at a time.
 *
 * The caller owns the locks, and frees them.
 */
#ifndef KV_REPLICATION_TXN_INTENT_LOCKS_H
#define KV_REPLICATION_TXN_INTENT_LOCKS_H

#include "replication/txn/lock_order.h"

struct intent_locks;

/** ORDER, whose keys hold nothing, has to outlive the locks. They take over those of its dead attempts. */
struct intent_locks *intent_locks_start(struct node_core *core, struct lock_order *order);

/** Stops locking. Accepts locks that are all held. */
void intent_locks_cancel(struct node_core *core, struct intent_locks *locks);

/** The same, and unlocks the keys in the background. WON: the attempt is the decision. Otherwise it must never commit. */
void intent_locks_release(struct node_core *core, struct intent_locks *locks, bool won);

/** Accepts NULL. */
void intent_locks_free(struct node_core *core, struct intent_locks *locks);

#endif
