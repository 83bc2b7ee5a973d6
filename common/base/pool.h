/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Memory for things of one size that come and go with each request. What is given back is kept for the next one, up to a number:
 * the newest first, which is still in the processor's caches.
 *
 * One owner, no locking. Under the address sanitizer nothing is kept, so that it sees every use after the end.
 */
#ifndef KV_BASE_POOL_H
#define KV_BASE_POOL_H

#include "base/base.h"

struct pool {
	size_t size;               /* of each piece */
	uint32_t spares_max;       /* kept at most */
	uint32_t spares;           /* read-only: kept now */
	struct pool_piece *newest; /* private */
};

#define POOL_INIT(size_, spares_max_) ((struct pool){.size = (size_), .spares_max = (spares_max_)})

/** One piece, uninitialised and aligned for anything. NULL when out of memory. */
MUST_USE void *pool_take(struct pool *p);

/** Gives back a piece of this pool; NULL is allowed. */
void pool_give(struct pool *p, void *piece);

/** Frees what is kept; pieces that are still in use stay, and must not be given back. Fits CLEANUP. */
void pool_release(struct pool *p);

#endif
