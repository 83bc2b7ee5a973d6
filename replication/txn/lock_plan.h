/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Which locks of a transaction are worth their cost.
 *
 * The problem: a lock lies in the record of its key, so it stores the value again, and so does an unlock without a write. A request does
 * not show how large those values are. One that found out by locking them could fill the memory, only to fail for their size.
 *
 * So an attempt first locks only values within an equal share of TXN_LOCKED_SIZE. A larger one declines, and reports its size. With all
 * sizes known, the attempt either ends, or locks those keys too, a few at a time. A key that declines is unchanged, as if its LOCK were lost.
 *
 * Keys that a transaction only checks, and the quiet keys of a snapshot, may need no lock at all, if it validates them (commit.h).
 *
 * These functions only decide, and commit.h acts. Nothing here fails or owns memory.
 */
#ifndef KV_REPLICATION_TXN_LOCK_PLAN_H
#define KV_REPLICATION_TXN_LOCK_PLAN_H

#include "replication/txn/txn.h"

/** True if a validation may stand in for the lock of KEY, which is one of TXN. */
bool lock_plan_spares(const struct txn *txn, const struct step_key *key);

/** True if TXN, which commits alone, is to validate those keys. */
bool lock_plan_validates(struct node_core *core, const struct txn *txn);

/** rewrite.value_max for the first locks of KEYS. LONE is their transaction, or NULL for a group. */
uint32_t lock_plan_value_max(struct node_core *core, const struct steps *keys, const struct txn *lone);

enum large_fate {
	LARGE_LOCKED,       /* the keys that have declined get their locks */
	LARGE_BEYOND_LIMIT, /* the steps would look at more than TXN_FOUND_MAX */
	LARGE_DIVIDED,      /* the sender had better run the steps one by one */
};

/** Each of KEYS has responded to a lock with VALUE_MAX, and some have declined. */
enum large_fate lock_plan_large_fate(const struct node_core *core, const struct steps *keys, const struct txn *lone,
				     uint32_t value_max);

/** What locking those adds to the deadline. */
usec_t lock_plan_extra_us(const struct steps *keys, const struct txn *lone);

#endif
