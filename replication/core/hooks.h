/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Notifications from a lower subsystem to higher ones, which it may not call by name. replication/node_core.c says
 * who is told.
 *
 * A hook runs within the step. Its arguments are valid only during the call.
 */
#ifndef KV_REPLICATION_CORE_HOOKS_H
#define KV_REPLICATION_CORE_HOOKS_H

#include "replication/core/step.h"
#include "replication/model/cluster_map.h"
#include "replication/model/record.h"

struct key_lock;
struct lock_row;
struct node_core;
struct op;
struct parked;
struct txn;

/** A record is replaced, or purged. */
struct stored_change {
	const struct disk_key *key;
	const struct record *before, *after; /* AFTER is NULL for a purge */
	bool transfer;                       /* a partition move or a tombstone purge has made the change */
	bool adopts; /* even with BEFORE's origin, AFTER may be what makes that value stable */
};

/** What an attempt of an update returns to its client. */
struct attempt_reply {
	struct version attempt;
	struct slice value;
};

enum { CHANGED_PUTS_MAX = 2 };

struct core_hooks {
	/** Returns how many puts it has added at PUT, which go into the write of the change. NULL: nobody is notified. */
	uint32_t (*changed)(struct node_core *core, const struct stored_change *change, struct disk_put *put);
	/** The replica stores a record. The write that makes it durable has not started yet. */
	void (*stored)(struct node_core *core, const struct stored_change *change);
	/** The same, for transactions. NULL: nobody is notified. */
	void (*stored_key)(struct node_core *core, uint32_t bucket, struct slice key, const struct record *rec);
	/** Takes over OP, which has found that a transaction has locked its key. REC is the record, with its value. */
	void (*locked)(struct node_core *core, struct op *op, const struct record *rec);
	/** The replica has found LOCK on its disk. */
	void (*lock_found)(struct node_core *core, const struct lock_row *lock);
	/** LOCK has refused a ballot of the node FROM. True if it is stuck. */
	bool (*lock_refused)(struct node_core *core, struct key_lock *lock, node_id from);
	/** Takes over READ, a read or a ballot's copy that has met LOCK, and gives it to replica_resume in a later call. */
	void (*lock_met)(struct node_core *core, struct key_lock *lock, struct parked *read);
	/** Takes over the strong write OP, and returns true, if its key is known to be locked, or to need a flush first. */
	bool (*held)(struct node_core *core, struct op *op);
	/** The same for a transaction and a flush. */
	bool (*txn_held)(struct node_core *core, struct txn *txn);
	/** OP, which has any.may_hold or any.shown, ends with M, which may be changed. True if the hook will answer the client. */
	bool (*answering)(struct node_core *core, const struct op *op, struct msg *m);
	/** Takes over the write OP, whose op->paxos.pages lacks pages of ROOT. */
	void (*lacks_pages)(struct node_core *core, struct op *op, const struct record *root);
	/** Takes over OP, whose ballot waits until the REPLIES of its attempts are durable. */
	void (*store_replies)(struct node_core *core, struct op *op, const struct attempt_reply *replies,
			      uint32_t count);
	/** Takes over OP, which needs the reply of ATTEMPT that was stored for BALLOT. */
	void (*recall_reply)(struct node_core *core, struct op *op, struct version ballot, struct version attempt);
	/** KEY probably holds a value of SIZE bytes for which core_flush_is_due. */
	void (*flush_due)(struct node_core *core, uint32_t bucket, struct blob *key, size_t size);
	/** The keys and values of BUCKET in PARTITION grow by BYTES on this node. NULL: nobody is notified. */
	void (*grown)(struct node_core *core, uint16_t partition, uint32_t bucket, int64_t bytes);
	/** Decides whether a write may make BUCKET grow by BYTES: quota_reserve (bucket/quota.h). NULL: there are no quotas. */
	bool (*reserve)(struct node_core *core, uint32_t bucket, int64_t bytes, uint32_t *held);
	/** Other replicas of ROW have a write that this node's own did not take in time. */
	void (*missed)(struct node_core *core, const struct row *row);
	/** The scrub has read COUNT intact records. */
	void (*scrubbed)(struct node_core *core, const struct disk_row *rows, uint32_t count);
	/** Anti-entropy found that another node holds the same of PARTITION as this one. */
	void (*equal)(struct node_core *core, uint16_t partition);
};

#endif
