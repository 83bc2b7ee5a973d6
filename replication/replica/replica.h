/* SPDX-License-Identifier: Apache-2.0 */
/** The node as a replica: serves READ, PREPARE, ACCEPT, COPY and PUSH through the keys' slots. replication/replica/answer.h says when it answers. */
#ifndef KV_REPLICATION_REPLICA_H
#define KV_REPLICATION_REPLICA_H

#include "replication/core/core.h"
#include "replication/replica/slot.h"

/** Handles a request from FROM (the own node included). M is borrowed. */
void replica_request(struct node_core *core, node_id from, const struct msg *m, usec_t arrived_us);

/** Serves and frees READ, which the hook lock_met has taken over. */
void replica_resume(struct node_core *core, struct parked *read);

/** The key's record, if this core has it in memory and it is durable. It is valid until the next change of the replica. */
MUST_USE bool replica_recall(struct node_core *core, uint32_t bucket, struct slice key, bool want_value,
			     struct record *ret);

/** The same for M, a READ of a key of this core. Also false if M would be refused, or the key is locked. */
MUST_USE bool replica_peek(struct node_core *core, node_id from, const struct msg *m, struct record *ret);

/**
 * Handles M, a PUSH that a move of this core makes. With ABSENT the caller knows that the disk has no record of the key, apart
 * from what was stored in this step, so none is read.
 */
void replica_transfer(struct node_core *core, const struct msg *m, bool absent);

/** From now on no version up to HLC becomes a strong copy in PARTITION. False, and nothing changes, if HLC is too far ahead. */
MUST_USE bool replica_raise_floor(struct node_core *core, uint16_t partition, hlc_t hlc);

/** Writes up to core->write_done became durable: lets answers go and settles slots. */
void replica_written(struct node_core *core);

/** A look at a key's record as the next write would find it, durable or not. The caller owns it. */
struct inspection {
	struct ilink link; /* private */
	bool early;        /* private */
	/** The arguments are borrowed. A string that is not unfinished (due.h) may lack its value. It must not use the replica directly. */
	void (*done)(struct node_core *core, struct inspection *inspection, const struct disk_key *key,
		     const struct record *rec);
};

/** True if this node serves the partition. */
bool replica_may_inspect(struct node_core *core, uint16_t partition);

/** Calls `done` once, within this call if the record is in memory. */
void replica_inspect(struct node_core *core, const struct disk_key *key, struct inspection *inspection);

/** For a key whose record is not in memory. Calls `done` in a later step, before the requests that wait for the record can change it. */
void replica_inspect_early(struct node_core *core, const struct disk_key *key, struct inspection *inspection);

/**
 * Brings the key's record into memory, from another node's OFFER if that fits. True if it has to be read, and `done` is called in a later
 * step. The value may stay on the disk without WANT_VALUE, or if no reply to READ_MANY could hold it.
 */
MUST_USE bool replica_warm(struct node_core *core, const struct disk_key *key, bool want_value,
			   const struct msg_offer *offer, struct inspection *inspection);

/** `done` will not be called. INSPECTION may also be zeroed, or over. */
void replica_inspect_cancel(struct inspection *inspection);

#endif
