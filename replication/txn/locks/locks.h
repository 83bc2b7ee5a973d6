/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Journalled locks: a lock is a durable promise to store nothing, and no part of the key's record (docs/internals/transactions.md).
 *
 * The problem: a lock that is a ballot costs two rounds and a row for each key, and so does its end. Instead, a coordinator sends one LOCK
 * to each core in the nearest quorums of its keys, and after its decision one APPLY to each core of all their replicas.
 *
 * A key counts as locked when a quorum has granted the lock on equal, strong copies. That copy is the *base*. Safety rests on one invariant:
 * once the attempt has committed, each member of that quorum has either its lock or its write. Quorums overlap, so every later ballot, read
 * and lock meets one of the two. tests/model/locks.cc has the same rules:
 *
 *   1. A lock is durable before its reply, and a start restores it before the replica serves anything.
 *   2. A locked replica gives no promise and stores no copy (replica/lock_table.h).
 *   3. The write gets a version above all that its quorum has promised.
 *   4. A replica ends a lock only if the attempt can never commit, does not write the key, or has another base; or with the write, or a later one.
 *   5. A record drops its writes only when a quorum has each of them.
 *
 * At the coordinator:
 *   acquire.h      locks the keys
 *   apply.h        sends the writes, and ends the locks
 *   fanout.h       makes one message for each core
 *
 * At a replica:
 *   hold.h         grants and ends locks, oldest waiter first
 *   journal.h      makes them durable
 *   lock_serve.h   answers LOCK
 *   apply_serve.h  answers APPLY; debt.h then sees to the replicas that have missed it
 *   fate.h         ends the locks that their coordinator does not; late_copy.h does so once the record has dropped its writes
 *   look.h         lets reads and scans see through locks
 *   visit.h        reads the records for all these
 *
 * This header has a core's state for all of them.
 */
#ifndef KV_REPLICATION_TXN_LOCKS_LOCKS_H
#define KV_REPLICATION_TXN_LOCKS_LOCKS_H

#include "replication/replica/lock_table.h"
#include "replication/txn/txn_limits.h"

struct lock_journal {
	uint32_t closed;       /* earlier journals of this core since its start */
	uint32_t entries;      /* 0: it is not on the disk */
	uint32_t oldest_told;  /* the oldest_open of its last entry */
	bool has_open_entries; /* a start would restore some of its locks */
	size_t size;
	usec_t began_us;
	struct ilist open; /* of struct hold, by their first entries */
};

struct lock_visits {
	struct ilist waiting; /* of struct key_visit */
	uint32_t loading, limit;
	struct core_timer refill;
};

struct locks {
	struct hmap holds; /* of struct hold, by name */
	struct lock_journal journal;
	struct lock_visits visits;
	struct ilist replies;         /* that wait for the disk, by their tokens */
	struct ilist jobs;            /* of struct apply_job */
	struct ilist late_copies;     /* of struct late_copy */
	struct core_timer late_start; /* of the next of them */
	struct ilist reads;           /* of struct read_look */
	struct ilist scans;           /* of struct scan_look */
	uint64_t stored_token;        /* of the last committed write that was stored here */
	struct ilist applies;         /* of struct lock_apply */
	usec_t round_us; /* a moving average of the time that a LOCK of this core takes without a rival */
	uint64_t ended[LOCK_ENDED_KEPT]; /* hashes of attempts that have sent APPLY, each at its remainder */
};

/** Who has sent a request to this core. */
struct lock_asker {
	node_id node;
	uint32_t shard;
	uint16_t opcode;
	uint64_t id;
};

static inline struct lock_asker lock_asker_of(node_id from, const struct msg *m)
{
	return (struct lock_asker){.node = from, .shard = m->shard, .opcode = m->opcode, .id = m->id};
}

void locks_init(struct node_core *core);

/** After the commits and the operations are freed, and before the lookups of records are. */
void locks_release(struct node_core *core);

/** Replies once the write TOKEN is durable, which may be at once. It takes the bytes of VALUE, which may be NULL. */
void locks_reply(struct node_core *core, struct lock_asker to, enum kv_status status, struct buf *value,
		 uint64_t token);

/** Writes have become durable. */
void locks_written(struct node_core *core);

/** The value of the request M in memory that the caller owns. *RET_VALUE points into it. */
struct blob *locks_keep_value(const struct msg *m, struct slice *ret_value);

/** Where the record of KEY, which the result borrows, is on the disk. */
struct disk_key locks_key_of(const struct node_core *core, uint32_t bucket, struct slice key);

#endif
