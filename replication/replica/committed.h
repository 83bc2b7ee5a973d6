/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The replica's part in LOCK and APPLY (txn/locks/locks.h): it shows the copies under locks, and stores committed writes.
 *
 * A committed write is chosen before any replica has it, because the quorum of its lock shows every later ballot either the lock or the
 * write. So it needs no ballot, and is stored as a strong copy whatever the replica has promised.
 *
 * A slot is borrowed until the caller settles it (slots_settle), or until the inspection that has found it returns.
 */
#ifndef KV_REPLICATION_REPLICA_COMMITTED_H
#define KV_REPLICATION_REPLICA_COMMITTED_H

#include "replication/model/lock_message.h"
#include "replication/replica/replica.h"

/** Whether HEAD, from the node FROM, may have a lock on KEY, as far as that can be told without its record or its lock. */
enum lock_answer committed_admit_lock(struct node_core *core, node_id from, const struct lock_head *head,
				      const struct disk_key *key);

/**
 * The slot of KEY, if its record is in memory, with the value if that is wanted. Otherwise NULL, and unless LOAD is NULL, the
 * record is read, and LOAD is called in a later step.
 */
struct slot *committed_open(struct node_core *core, const struct disk_key *key, bool wants_value,
			    struct inspection *load);

/** What the holder of the slot's lock is told. It points into the slot, and has a value that is at hand and within VALUE_MAX. */
struct lock_copy committed_copy(struct node_core *core, const struct slot *slot, uint32_t value_max);

enum committed_result {
	COMMITTED_HERE,        /* the replica has the write or a later one, once its writes so far are durable */
	COMMITTED_NO_BASE,     /* its copy is not the one under the lock, so it was not of the lock's quorum */
	COMMITTED_LATER,       /* it cannot store anything now */
	COMMITTED_NEEDS_VALUE, /* of the record that is replaced */
};

/**
 * Stores WRITE, which has committed. With HAS_LOCK, its lock is here, and a nearly full disk uses its reserve to end that.
 *
 * BASE is empty, or the lock_copy under the lock. It stands in if this replica has missed that record, or else it would miss all later
 * writes of a busy key too. A delta needs the real record.
 */
enum committed_result committed_store(struct node_core *core, struct slot *slot, const struct txn_write *write,
				      struct slice base, bool has_lock);

#endif
