/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Chooses the ID of a tree and the numbers of its pages so that all their keys (page_key.h) are in the partition of the collection.
 *
 * The ID puts the anchor there. A *placed* tree then uses only the numbers whose keys are in the anchor's partition, and skips the others.
 * Their highest byte says in how many bits the hashes agree, so any number of a tree gives the next. In a *spread* tree that byte is 0,
 * and every number is used. Release 0.11.0 makes only those. Stored data depends on this format. Pure, and for untrusted numbers.
 */
#ifndef KV_COLLECTION_PAGE_PLACE_H
#define KV_COLLECTION_PAGE_PLACE_H

#include "base/slice.h"

/** An ID, made from a random SEED, for a tree of the key OWNER in a cluster of 2^BITS partitions. Never 0. */
uint64_t page_place_tree(uint64_t seed, struct slice owner, uint32_t bits);

/** Where the numbers of a tree begin: a placed one for 2^BITS partitions, or a spread one for 0. */
uint64_t page_place_start(uint32_t bits);

/** The same for the tree that has NUMBER. */
uint64_t page_place_start_of(uint64_t number);

/** The lowest number from FROM on that TREE may use. */
uint64_t page_place_next(uint64_t tree, uint64_t from);

#endif
