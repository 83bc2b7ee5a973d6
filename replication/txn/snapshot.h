/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Reads the keys of a transaction that only reads, without locks, by a double collect.
 *
 * All keys are read strongly, and then again. If nothing has changed, they all held these values in between, and nothing is locked or
 * stored. Otherwise the transaction locks them (commit_queue.h), or, where a bucket is not confirmed yet, reads on until two rounds agree.
 *
 * The first round asks only for versions and sizes. So a transaction whose values are too large ends before any has travelled, and
 * any other asks for its memory (core/room.h) before the second round fetches them.
 *
 * A batch read (batch_read.h) is tried first, and usually makes all that unnecessary. If it leaves keys unsettled, only those are read
 * strongly. It stands for the first round of the others, and one more batch read confirms them in each later round.
 */
#ifndef KV_REPLICATION_TXN_SNAPSHOT_H
#define KV_REPLICATION_TXN_SNAPSHOT_H

#include "replication/txn/txn.h"

/** Takes over TXN. */
void snapshot_start(struct node_core *core, struct txn *txn);

/** Cancels the reads of TXN, if it has any. */
void snapshot_free(struct node_core *core, struct txn *txn);

#endif
