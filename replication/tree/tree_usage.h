/* SPDX-License-Identifier: Apache-2.0 */
/**
 * How much of one partition each bucket holds: a sorted array that changes with the partition's hash tree.
 *
 * Keys on disk are ordered by hash, so without these counts the size of a bucket could be learned only by reading the
 * whole store. They are stored in the tree mark and checked by every scrub. Expired values count until they are
 * replaced with a tombstone or purged.
 *
 * Any number can be a bucket, so the array admits only USAGE_BUCKETS_MAX buckets besides those that the catalog knows.
 * A bucket that was left out is counted too low until the next scrub. The tree owns the memory; a zeroed array is empty.
 */
#ifndef KV_REPLICATION_TREE_USAGE_H
#define KV_REPLICATION_TREE_USAGE_H

#include "replication/model/catalog.h"

struct usage_entry {
	uint32_t bucket;
	uint32_t records; /* tombstones included; never 0 */
	uint32_t keys;    /* without them, and without hidden keys (schema/hidden_key.h) */
	uint64_t bytes;   /* of all keys that have a value, and of the values */
};

struct tree_usage {
	struct usage_entry *entries; /* read-only; in order of bucket */
	uint32_t count, capacity;
};

/** Frees the memory and leaves U empty. */
void tree_usage_clear(struct tree_usage *u);

/** Adds a record, or takes it away. BYTES is 0 exactly for a tombstone. KNOWN is the node's catalog, or NULL. */
void tree_usage_add(struct tree_usage *u, uint32_t bucket, uint32_t bytes, bool hidden,
		    const struct catalog *known);
void tree_usage_take(struct tree_usage *u, uint32_t bucket, uint32_t bytes, bool hidden);

/** How many of the partition's LIVE records U does not count as keys. 0 if it may have left buckets out. */
uint64_t tree_usage_hidden(const struct tree_usage *u, uint64_t live);

/** True if U counts a record of a bucket that KNOWN has dropped. False if either is NULL. */
bool tree_usage_has_dropped(const struct tree_usage *u, const struct catalog *known);

bool tree_usage_equal(const struct tree_usage *a, const struct tree_usage *b);

/** The stored form: tree_usage_size bytes at AT. Decoding fills an empty U; false if BYTES are malformed. */
size_t tree_usage_size(const struct tree_usage *u);
void tree_usage_encode(const struct tree_usage *u, uint8_t *at);
MUST_USE bool tree_usage_decode(struct tree_usage *u, struct slice bytes);

#endif
