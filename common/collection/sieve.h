/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Which leaves of a list hold the element that a command searches for.
 *
 * A long LREM or LINSERT has to start again if the list changes meanwhile. A page with a given stamp never changes, so the next
 * search passes over the leaves without the element, and does not even load them. A sieve is for one element. Zeroed, it is empty.
 */
#ifndef KV_COLLECTION_SIEVE_H
#define KV_COLLECTION_SIEVE_H

#include "base/arena.h"
#include "base/hmap.h"
#include "collection/page.h"

struct coll_sieve {
	struct hmap leaves; /* private */
	struct arena arena; /* read-only */
};

enum coll_sifted { SIFTED_UNKNOWN, SIFTED_LACKS, SIFTED_HAS };

enum coll_sifted coll_sieve_find(const struct coll_sieve *sieve, const struct coll_ref *leaf);

/** LEAF is unknown so far. */
void coll_sieve_add(struct coll_sieve *sieve, const struct coll_ref *leaf, enum coll_sifted sifted);

void coll_sieve_release(struct coll_sieve *sieve);

#endif
