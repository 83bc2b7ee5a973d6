/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The orders of items, and a stable merge sort that can pause. Private to this folder.
 * Each order compares a 64-bit prefix and then the member, so that most comparisons and separators need only the number.
 */
#ifndef KV_COLLECTION_ORDER_H
#define KV_COLLECTION_ORDER_H

#include "collection/effort.h"

enum coll_order {
	ORDER_NONE,   /* a list */
	ORDER_MEMBER, /* a stream; a plain hash or set */
	ORDER_HASH, /* a paged one, and the index of a sorted set: hash64 of the member, which gives scans a cursor */
	ORDER_SCORE,
	ORDER_EXPIRY, /* the index of a hash */
};

/** A place in an order. */
struct coll_place {
	uint64_t prefix;
	struct slice member;
};

enum coll_order coll_order_of(enum value_type type, bool paged);

/** That of the second tree of a sorted set or a hash. */
static inline enum coll_order coll_index_order(enum value_type type)
{
	return type == VALUE_HASH ? ORDER_EXPIRY : ORDER_HASH;
}

struct coll_place coll_place_of(enum coll_order order, const struct coll_item *item);

static inline bool coll_place_before(struct coll_place a, struct coll_place b)
{
	return a.prefix != b.prefix ? a.prefix < b.prefix : slice_compare(a.member, b.member) < 0;
}

struct coll_tuple {
	uint64_t prefix;
	struct coll_item *item; /* borrowed; may be the start of a larger struct */
};

/** Zero-initialised, it is empty. Tuples are added, then sorted, then perhaps encoded. */
struct coll_sort {
	uint32_t count;
	struct coll_tuple *tuples;
	/* private */
	struct coll_tuple *spare;
	uint32_t capacity, placed, passes, left, right, merged, encoded;
};

void coll_sort_release(struct coll_sort *sort);
struct coll_tuple *coll_sort_add(struct coll_sort *sort, struct coll_item *item);

/** False if it has paused. With ORDER_NONE the caller has set the prefixes; if they are distinct, there need be no items. */
MUST_USE bool coll_sort_run(struct coll_sort *sort, enum coll_order order, struct coll_effort *effort);

/** Drops all tuples but the first COUNT. Those can then be sorted anew. */
void coll_sort_keep(struct coll_sort *sort, uint32_t count);

/** Sorts, and writes the items like a plain value to OUT, which is empty at first. False if it has paused. */
MUST_USE bool coll_sort_encode(struct coll_sort *sort, enum value_type type, enum coll_order order,
			       struct coll_effort *effort, struct buf *out);

/** A bucket sort of a plain value into ORDER_HASH, in linear time. Zero-initialised, it is at its start. */
struct coll_hash_sort {
	struct buf sorted; /* the result, like a plain value */
	/* private */
	uint32_t *offsets;
	size_t counted_size, spread_size;
	uint32_t finished; /* buckets */
};

void coll_hash_sort_release(struct coll_hash_sort *sort);

/** VALUE is well-formed, and the same in each run. False if it has paused. */
MUST_USE bool coll_hash_sort_run(struct coll_hash_sort *sort, enum value_type type, struct slice value,
				 struct coll_effort *effort);

#endif
