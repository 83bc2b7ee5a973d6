/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Makes a collection (encoding.h) from items in any order. If a field or member is added twice, the later item counts.
 * A list keeps the order of its items. One owner, no locking.
 */
#ifndef KV_COLLECTION_BUILDER_H
#define KV_COLLECTION_BUILDER_H

#include "collection/encoding.h"

/* A stream's entries never replace each other, so callers refuse one that has fewer items than were added. */
#define COLL_REPEATED_ID_TEXT "two entries of the stream have the same ID; give each its own"

struct coll_builder {
	enum value_type type;
	uint32_t count;   /* read-only: items added, repeats included */
	struct buf items; /* read-only: encoded, as added. The caller bounds its size */
};

/** TYPE is not VALUE_STRING. */
struct coll_builder coll_builder_of(enum value_type type);

/** Fits CLEANUP. */
void coll_builder_release(struct coll_builder *b);

/** Copies ITEM, whose score must not be NaN. */
void coll_builder_add(struct coll_builder *b, const struct coll_item *item);

/** Appends the value to OUT and returns the number of its items. With no items it appends nothing. */
uint32_t coll_builder_finish(const struct coll_builder *b, struct buf *out);

/** The same in the caller's memory: ITEMS has room for b->count, unless B is a list. */
uint32_t coll_builder_finish_in(const struct coll_builder *b, struct coll_item *items, struct buf *out);

#endif
