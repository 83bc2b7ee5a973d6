/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The records that a node names by itself: those of groups, of upkeep, of reads, and of the Redis port, whose request IDs reach no client.
 *
 * Such a record gets the replicas of one of the transaction's keys, so the transaction depends on no others. Its ID is drawn until it fits.
 *
 * A record of its own would cost a transaction three ballots, and stay on the disk until it is purged. So a core keeps a pool of records,
 * and one attempt after the other is decided in each (ATTEMPT_REUSES). A decision replaces the one before, and carries the promise for the
 * next. A lock whose attempt is below that of the record counts as finished. So a record returns to the pool only if:
 *
 *   - a quorum has all writes that it holds, and
 *   - nobody was left in doubt about its attempt. The port then asks that record for the outcome (msg_local.doubt).
 *
 * Any other record is dropped, and its replicas finish it. One that is idle for a while is finished here, and expires like any other.
 *
 * The core owns all records. Nothing fails.
 */
#ifndef KV_REPLICATION_TXN_PRIVATE_RECORD_H
#define KV_REPLICATION_TXN_PRIVATE_RECORD_H

#include "replication/txn/call.h"
#include "replication/txn/steps.h"

struct reused_record {
	struct request_id rid;
	struct txn_name last; /* the last attempt that it has decided; none if it is new */

	/* private */
	struct ilink link;
	struct hmap_node node;
	uint16_t partition;
	usec_t idle_us;
	struct txn_call finish;
};

/** An ID that belongs to this node, and names no record. */
struct request_id private_id_new(struct node_core *core);

/** The ID of a new record with the replicas of one of KEYS. */
struct request_id private_record_new(struct node_core *core, const struct steps *keys);

/** The `id` of parts (model/txn_record.h) that all have the replicas of one of KEYS. */
uint64_t private_parts_id(struct node_core *core, const struct steps *keys);

/** A record with those replicas, from the pool or new. The caller returns or drops it, unless the core is freed first. */
struct reused_record *reused_record_take(struct node_core *core, const struct steps *keys);
void reused_record_return(struct node_core *core, struct reused_record *record);
void reused_record_drop(struct node_core *core, struct reused_record *record);

/** Finishes the records that have been idle. */
void reused_records_tick(struct node_core *core);

void reused_record_free_all(struct node_core *core);

#endif
