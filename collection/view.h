/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Random access to the items of an encoded collection. One pass notes where each item starts, which takes four bytes an item.
 * Searches are then binary, and a command copies the items that it keeps in runs. The value must outlive the view.
 */
#ifndef KV_COLLECTION_VIEW_H
#define KV_COLLECTION_VIEW_H

#include "collection/encoding.h"

/** Zero-initialised but for its type, it is an empty collection. */
struct coll_view {
	enum value_type type;
	uint32_t count;
	const uint8_t *data; /* private */
	uint32_t *offsets;   /* private: count + 1 */
};

/** Declares an empty view that is released at the end of its scope. */
#define COLL_VIEW(name) CLEANUP(coll_view_release) struct coll_view name = {0}

/** The items at the positions from `from` up to, but without, `to`. */
struct coll_span {
	uint32_t from, to;
};

static inline uint32_t coll_span_count(struct coll_span span) { return span.to - span.from; }

/** False if VALUE is malformed. The order of the items is not checked: a wrong one gives wrong answers, and no other harm. */
MUST_USE bool coll_view_init(struct coll_view *view, enum value_type type, struct slice value);
void coll_view_release(struct coll_view *view);

struct coll_item coll_view_at(const struct coll_view *view, uint32_t position);

/** The encoded items of SPAN. */
struct slice coll_view_bytes(const struct coll_view *view, struct coll_span span);

/** The position of the first item that is not before ITEM. Not for a list. */
uint32_t coll_view_search(const struct coll_view *view, const struct coll_item *item);

/** The first position of MEMBER. A binary search in a hash or a set, and a linear one otherwise. */
MUST_USE bool coll_view_find(const struct coll_view *view, struct slice member, uint32_t *ret);

static inline struct coll_span coll_view_all(const struct coll_view *view)
{
	return (struct coll_span){0, view->count};
}

/** At most COUNT items, which is not negative, at one end. */
struct coll_span coll_view_end(const struct coll_view *view, bool last, int64_t count);

/** The items from FIRST to LAST, both included. A negative index counts from the end. */
struct coll_span coll_view_ranks(const struct coll_view *view, int64_t first, int64_t last);

#endif
