/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A TXN with `apart`: strong gets of many keys that share their messages, and nothing else. It is no snapshot.
 *
 * It is one round of a batch read (batch_read.h), which is as good as a strong read for each key that it settles. Every other key, and
 * every collection, gets a skipped result, and the client sends a get for it. So this takes no locks, works in any bucket, and a key
 * that is slow or has no quorum fails no other.
 */
#ifndef KV_REPLICATION_TXN_READ_APART_H
#define KV_REPLICATION_TXN_READ_APART_H

#include "replication/txn/txn.h"

/** Takes over TXN, whose steps are all plain reads. */
void read_apart_start(struct node_core *core, struct txn *txn);

#endif
