/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A HyperLogLog estimates how many distinct elements it has seen, with a standard error of 0.81%, in at most 12 KiB.
 *
 * An element's hash selects one of 16,384 registers, which keeps the highest rank of its elements: one more than the trailing zeros
 * of the rest of the hash. The count is Ertl's improved estimator ("New cardinality estimation algorithms for HyperLogLog sketches", 2017).
 * The hash and the string are those of Redis, so a counter can move between the two:
 *
 *   "HYLL", u8 encoding, 3 unused bytes, u64 cached count (little-endian), whose highest bit says that it is stale
 *   encoding 0, dense:  6 bits for each register, lowest bits first
 *   encoding 1, sparse: runs that add up to all registers
 *     00llllll            l + 1 registers are 0
 *     01llllll llllllll   the same with 14 bits
 *     1rrrrrll            l + 1 registers have the rank r + 1
 *
 * kvd never trusts the cached count, and writes it as stale. All functions are pure.
 */
#ifndef KV_COLLECTION_HYPERLOGLOG_H
#define KV_COLLECTION_HYPERLOGLOG_H

#include "base/buf.h"

enum {
	HYPERLOGLOG_INDEX_BITS = 14,
	HYPERLOGLOG_REGISTERS = 1 << HYPERLOGLOG_INDEX_BITS,
	HYPERLOGLOG_RANK_MAX = 64 - HYPERLOGLOG_INDEX_BITS + 1,
	HYPERLOGLOG_SPARSE_SIZE_MAX = 3000, /* bytes, with the header; as in Redis by default */
};

/** Zero-initialised, it is empty. */
struct hyperloglog {
	bool is_dense; /* it has been, so it stays dense */
	uint8_t ranks[HYPERLOGLOG_REGISTERS];
};

enum hyperloglog_flaw {
	HYPERLOGLOG_SOUND,
	HYPERLOGLOG_FOREIGN, /* the string is something else */
	HYPERLOGLOG_DAMAGED,
};

/** Adds the elements that the untrusted STRING has seen to H. After a flaw, H may have some of them. */
MUST_USE enum hyperloglog_flaw hyperloglog_merge(struct hyperloglog *h, struct slice string);

/** True if a register has changed. */
bool hyperloglog_add(struct hyperloglog *h, struct slice element);

/** At most INT64_MAX. */
int64_t hyperloglog_count(const struct hyperloglog *h);

/** Writes the string to OUT, which is empty. */
void hyperloglog_encode(const struct hyperloglog *h, struct buf *out);

#endif
