/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Unlocks the keys of an attempt that is over, in the background, and then finishes its record.
 *
 * A release frees itself. It gives up after TXN_HELP_US, because the replicas that hold a lock or an unfinished record try again
 * (hold.h).
 */
#ifndef KV_REPLICATION_TXN_RELEASE_H
#define KV_REPLICATION_TXN_RELEASE_H

#include "replication/txn/call.h"

struct release;

/**
 * The caller adds exactly COUNT keys, at least one, within the same step. DEAD is as in struct rewrite. With FINISHES, the attempt
 * has committed, and the keys include all that it writes.
 */
struct release *release_new(struct node_core *core, const struct txn_name *name, struct version dead,
			    uint32_t count, bool finishes);

/** WRITE is what the attempt has committed to the key, or NULL. */
void release_add(struct node_core *core, struct release *release, uint32_t bucket, struct blob *key,
		 const struct txn_write *write);

/** Releases the keys that RECORD, which is TXN_DECIDED, writes. */
void release_record(struct node_core *core, const struct txn_record *record);

/** Has CALL unlock one key. */
void release_call(struct node_core *core, struct txn_call *call, struct rewrite cmd, uint32_t bucket,
		  struct blob *key, const struct txn_write *write, txn_call_fn *done);

/** True if the key is unlocked, or its bucket was dropped. */
static inline bool release_succeeded(const struct msg_result *result)
{
	return result->status == KV_OK || result->status == KV_REFUSED;
}

void release_free_all(struct node_core *core);

#endif
