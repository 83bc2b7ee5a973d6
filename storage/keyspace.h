/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Keys as bytes on disk. Big-endian, so that byte order is (partition, leaf, bucket, key) order and a partition, a
 * leaf and a scan page are contiguous ranges. Layouts are in docs/internals/storage-format.md and never change.
 *
 *   data: partition u16 | leaf u16 | bucket u32 | user key
 *   hint: target u16 | partition u16 | leaf u16 | bucket u32 | user key
 *   tree: partition u16 | leaf u16
 *   index, in the tree table behind all partitions: 0xFF00 + target u16 | bucket u32 | user key
 *   due index, in the tree table: 0xFD | partition u16 | name (replication/index/due.h)
 *   journals of the trees and of unfinished keys, in the tree table: 0xFE | journal (8) | position
 *   meta: name bytes (schema/stored.h)
 *   ledger: as data; the user key is followed by a version (replication/replica/ledger_row.h)
 */
#ifndef KV_STORAGE_KEYSPACE_H
#define KV_STORAGE_KEYSPACE_H

#include "base/buf.h"

#define PARTITION_KEY_SIZE      2u /* the part of a data key that is its partition */
#define DATA_KEY_PREFIX_SIZE    8u
#define HINT_KEY_PREFIX_SIZE    10u
#define TREE_KEY_SIZE           4u
#define INDEX_KEY_PREFIX_SIZE   6u
#define DUE_KEY_PREFIX_SIZE     3u
#define JOURNAL_KEY_SHARED_SIZE 9u /* the part that all rows of one journal have in common */

/** First bytes in the tree table. */
enum { KEYSPACE_DUE = 0xFD, KEYSPACE_JOURNAL = 0xFE };

/** The parts of a data, ledger or hint key. `key` borrows from the encoded bytes when decoded. */
struct keyspace_key {
	uint16_t target; /* of a hint; in the index, 0 for the row of a key and 1 for a mark */
	uint16_t partition;
	uint16_t leaf;
	uint32_t bucket;
	struct slice key;
};

/** Appends the encoded key. */
void keyspace_data_key(struct buf *out, const struct keyspace_key *key);
void keyspace_hint_key(struct buf *out, const struct keyspace_key *key);
void keyspace_tree_key(struct buf *out, const struct keyspace_key *key);
void keyspace_index_key(struct buf *out, const struct keyspace_key *key);

/** Takes an encoded key apart; false if it has no size that one can have. */
MUST_USE bool keyspace_data_parse(struct slice bytes, struct keyspace_key *ret);
MUST_USE bool keyspace_hint_parse(struct slice bytes, struct keyspace_key *ret);
MUST_USE bool keyspace_tree_parse(struct slice bytes, struct keyspace_key *ret);

/** Takes the index row of a key apart. Its VALUE has the partition and the leaf of the record. */
MUST_USE bool keyspace_index_parse(struct slice bytes, struct slice value, struct keyspace_key *ret);

/** The index rows of BUCKET's keys from FIRST up to END, which is excluded. An empty END is no bound. */
void keyspace_index_range(uint32_t bucket, struct slice first, struct slice end, struct buf *ret_first,
			  struct buf *ret_end);

/** First key of a partition's data (or ledger, or tree), and the first key behind it (empty: the table's end). */
void keyspace_data_range(uint16_t partition, struct buf *ret_first, struct buf *ret_end);

/** The same for one leaf of a partition's data. */
void keyspace_leaf_range(uint16_t partition, uint16_t leaf, struct buf *ret_first, struct buf *ret_end);

/** The same for all hints of a target, for those of a partition and all later ones, and for those of one partition. */
void keyspace_hint_range(uint16_t target, struct buf *ret_first, struct buf *ret_end);
void keyspace_hint_onward_range(uint16_t target, uint16_t partition, struct buf *ret_first, struct buf *ret_end);
void keyspace_hint_partition_range(uint16_t target, uint16_t partition, struct buf *ret_first, struct buf *ret_end);

#endif
