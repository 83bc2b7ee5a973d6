/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Locks the keys of one attempt (locks.h), and finds what they hold.
 *
 * Each key is asked for at its nearest quorum, or at all replicas if it is contended, and its value at one replica.
 * The other replicas are asked when one of those refuses or is
 * late. A key is *held* once a quorum has granted it on equal, strong copies, none of which has an intent.
 *
 * Copies differ if a replica has missed a write, or a ballot was under way. The replicas that are behind are asked once more, since their
 * APPLY may have been on its way. If that does not help, a ballot that passes this attempt's locks renews the key (REWRITE_RENEW), and the
 * next attempt takes the locks over. No rival can get in between, so a busy key cannot keep a transaction from ever finding equal copies.
 *
 * A request does not show how large the values are. So the first replies leave out those beyond an equal share of TXN_FOUND_MAX.
 *
 * The writes get one version, just above all that the quorums have promised. It needs no clock to be unique: any ballot with the same
 * version would have had a promise from one of those replicas. A value that has expired by that version counts as absent.
 *
 * The caller owns the acquire, and frees it.
 */
#ifndef KV_REPLICATION_TXN_LOCKS_ACQUIRE_H
#define KV_REPLICATION_TXN_LOCKS_ACQUIRE_H

#include "replication/txn/lock_order.h"

struct acquire;

/** Where one key is locked. The bits are positions in its replica set. */
struct key_claim {
	uint16_t partition;
	uint64_t epoch; /* of that set */
	uint32_t asked;
	uint32_t agreed; /* have granted it on the base */
};

/** ORDER, whose keys hold nothing, has to outlive the acquire. */
struct acquire *acquire_start(struct node_core *core, struct lock_order *order);

/** Stops it, and leaves its locks. Accepts one that is over. */
void acquire_cancel(struct node_core *core, struct acquire *acquire);

/** The same, and ends its locks. Its attempt must never commit. */
void acquire_abort(struct node_core *core, struct acquire *acquire);

/** True if it has waited for a rival for a while, and still does. */
bool acquire_is_blocked(const struct node_core *core, const struct acquire *acquire);

/** Of the key at INDEX, once all are held. */
const struct key_claim *acquire_claim(const struct acquire *acquire, uint32_t index);

/** The same key's lock_copy, encoded without its value. Empty if there is no record. It lives as long as ACQUIRE. */
struct slice acquire_base(const struct acquire *acquire, uint32_t index);

/** Accepts NULL. */
void acquire_free(struct node_core *core, struct acquire *acquire);

#endif
