/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Unlocks the keys of an attempt that is over, in the background, and then finishes its records: first the parts, then their parent.
 *
 * A release frees itself. Each of its requests gives up after a while, because the replicas that hold a lock or an unfinished record
 * try again (lock_queue.h).
 */
#ifndef KV_REPLICATION_TXN_RELEASE_H
#define KV_REPLICATION_TXN_RELEASE_H

#include "replication/txn/call.h"
#include "replication/txn/steps.h"

struct acquire;
struct lock_order;
struct reused_record;
struct txn_release;

/**
 * Applies the attempt of ORDER, which is the decision and has the journalled locks of ACQUIRE. WRITES is as in lock_apply_start. It takes
 * over its record if that is REUSED, which may be NULL.
 */
void release_committed(struct node_core *core, const struct lock_order *order, const struct acquire *acquire,
		       struct slice writes, struct reused_record *reused);

/** For the intents of the attempt NAME of this core: up to KEY_COUNT of release_unlock, and then release_close. WON: it is the decision. */
struct txn_release *release_open(struct node_core *core, const struct txn_name *name, struct txn_parts parts,
				 uint32_t key_count, bool won);
void release_unlock(struct node_core *core, struct txn_release *release, struct rewrite cmd,
		    const struct step_key *key, const struct txn_write *write, uint32_t stored_size);
void release_close(struct node_core *core, struct txn_release *release);

/**
 * Releases the keys that RECORD, which is TXN_DECIDED, writes. If it has parts, it resolves those, which then do the same. A journalled
 * write needs only a strong read: its replicas then store it by themselves, and the read leaves it on a quorum.
 */
void release_record(struct node_core *core, const struct txn_record *record);

/** Has CALL unlock one key. WRITE is what the attempt has committed to it, or NULL. */
void release_call(struct node_core *core, struct txn_call *call, struct rewrite cmd, uint32_t bucket,
		  struct blob *key, const struct txn_write *write, txn_call_fn *done);

/** The deadline of a request that cleans up. */
static inline usec_t release_deadline_us(const struct node_core *core)
{
	return core->now.mono_us + TXN_HELP_US + 2 * txns_lock_us(core);
}

/** True if the key is unlocked, or its bucket was dropped. */
static inline bool release_succeeded(const struct msg_result *result)
{
	return result->status == KV_OK || result->status == KV_REFUSED;
}

void release_free_all(struct node_core *core);

#endif
