/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Digests: for each leaf, a number that two replicas share only if they have the same records in it.
 *
 * The problem: a read's result may depend on such a number (replica/offer.h), and the leaf's Merkle hash is not fit for that. It is an XOR of
 * public hashes, so a user can solve for some 64 writes that cancel the change of another user's key. It is also loaded from the disk, where it
 * can be older than the records (tree_journal.h).
 *
 * The algorithm: a digest is the XOR of the SipHash of each record under a key that only nodes know. Two different leaves therefore have
 * the same digest with a chance of 2^-64, whatever users write. Digests are never stored. They are built from the records, as a tree is
 * (tree_load.c), and then follow every change, so they are ahead of the disk by the writes in flight.
 *
 * A partition gets its digests once the reads that they could have saved have cost as much as the build. One is built at a time.
 */
#ifndef KV_REPLICATION_TREE_DIGEST_H
#define KV_REPLICATION_TREE_DIGEST_H

#include "base/siphash.h"
#include "replication/core/step.h"

struct node_core;

/** Forgets all digests if KEY is a new one. With a zero KEY none are built. */
void digests_set_key(struct node_core *core, struct siphash_key key);

/** A quorum request reads a record of PARTITION from the disk. This may start a build. */
void digests_note_read(struct node_core *core, uint16_t partition);

/** 0 if the partition has no digests. */
uint64_t digest_of_leaf(const struct node_core *core, uint16_t partition, uint16_t leaf);

/** A hash of all that a digest covers of REC, which may be absent or lack its value. It needs no key, and is never 0. */
uint64_t digest_fingerprint(const struct record *rec);

#endif
