/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Intrusive chained hash map: the node lives inside the element, the caller computes the hash and compares keys.
 *
 * It grows by one bucket at a time: no insertion moves more than one bucket's nodes, and few nodes lie together however many there is room for.
 *
 * Iteration follows bucket order, which depends only on hashes and the order of insertion, never on addresses;
 * code whose behaviour depends on the order sorts first.
 */
#ifndef KV_BASE_HMAP_H
#define KV_BASE_HMAP_H

#include "base/base.h"

struct hmap_node {
	struct hmap_node *next; /* private */
	uint64_t hash;          /* read-only */
};

/* All but `count` is private. */
struct hmap {
	struct hmap_node **buckets; /* NULL until first insertion */
	size_t bucket_count;        /* in use */
	size_t capacity;            /* of `buckets`; those not in use are NULL */
	size_t mask;                /* the least 2^n - 1 that is no less than any bucket's number */
	size_t count;               /* read-only */
};

/** Frees the buckets and leaves an empty map; the elements are the caller's. */
void hmap_release(struct hmap *map);

/** Allocates what COUNT nodes will need, so that no later insertion has to copy the buckets. They are used as nodes come. */
void hmap_reserve(struct hmap *map, size_t count);

/** Adds NODE under HASH. The caller has checked that an equal element is not there. */
void hmap_add(struct hmap *map, struct hmap_node *node, uint64_t hash);

/** Removes NODE, which must be in the map. */
void hmap_remove(struct hmap *map, struct hmap_node *node);

/** First node with exactly this hash, or NULL; the caller compares keys and goes on with hmap_next_same. */
struct hmap_node *hmap_first_same(const struct hmap *map, uint64_t hash);
struct hmap_node *hmap_next_same(const struct hmap_node *node);

/** Begins to fetch the memory in which a search for HASH starts. Some hundred instructions later it is there. */
void hmap_fetch(const struct hmap *map, uint64_t hash);

/** The node that a search for HASH looks at first: most likely the one, if there is one. NULL: there is none. */
struct hmap_node *hmap_guess(const struct hmap *map, uint64_t hash);

/** Any first node and the one after NODE, or NULL. NODE may not be removed before hmap_next was called for it. */
struct hmap_node *hmap_first(const struct hmap *map);
struct hmap_node *hmap_next(const struct hmap *map, const struct hmap_node *node);

#endif
