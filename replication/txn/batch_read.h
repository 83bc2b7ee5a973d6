/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The fast path of snapshot.h: a double collect of the replicas' copies, with one READ_MANY for each core and round.
 *
 * A *source* is a core in the nearest quorum of some of the keys. If all copies of a key have one version in both rounds, a quorum held it
 * strongly in between, so it was the key's value then. A source reads its keys at one instant. Therefore the only source besides this core
 * needs no second round: this core reads its own copies before it asks and after the reply.
 *
 * Sources read from their disks if they have to (batch_serve.h). Beyond the caches this node's go first, and the others get their offers
 * (replica/offer.h), so that a key costs one disk read, as it does in a get.
 *
 * Nothing is repaired. Whatever is unusual leaves a key *unsettled*, for a strong read. For any other key, one round in which its copies
 * agree is as good as a strong read, which would have found nothing to write back.
 */
#ifndef KV_REPLICATION_TXN_BATCH_READ_H
#define KV_REPLICATION_TXN_BATCH_READ_H

#include "replication/txn/txn.h"

/** SUCCEEDED: no key that was asked for is unsettled. */
typedef void batch_read_fn(struct node_core *core, struct txn *txn, bool succeeded);

/** False if a batch read should not be tried now. */
bool batch_read_is_promising(struct node_core *core);

/**
 * Reads all keys of TXN. They hold what was found, or nothing if they are unsettled. Only if it
 * succeeds is that of one instant. DONE is called once, perhaps within this call, unless batch_read_free comes first.
 */
void batch_read_start(struct node_core *core, struct txn *txn, batch_read_fn *done);

/** One further round for the settled keys of TXN, which holds no locks. Those that may have changed become unsettled, but keep what they hold. */
void batch_read_confirm(struct node_core *core, struct txn *txn, batch_read_fn *done);

/** Cancels the batch read of TXN, if it has one. */
void batch_read_free(struct node_core *core, struct txn *txn);

#endif
