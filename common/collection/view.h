/* SPDX-License-Identifier: Apache-2.0 */
/**
 * An opened collection, plain or paged: its trees (tree.h), which commands read alike. Opening takes one pass over the value, which
 * must outlive the view. edit.h changes it. Private to this folder.
 */
#ifndef KV_COLLECTION_VIEW_H
#define KV_COLLECTION_VIEW_H

#include "collection/tree.h"

struct coll_view {
	enum value_type type;
	uint32_t count;
	bool paged;
	bool has_expiry;       /* false: no field of it expires */
	struct coll_root root; /* if paged */
	uint64_t serial;       /* of the next item that is inserted */
	uint32_t tree_count;   /* a plain sorted set gets its index only once that pays */
	struct coll_tree trees[TREES_MAX];
	struct arena arena;          /* for the ropes and inserted items */
	struct buf owned[TREES_MAX]; /* bytes that the trees borrow, if they are not the caller's */
	uint32_t passes;             /* private: linear searches for a member so far */
};

/** An empty, plain collection. */
struct coll_view *coll_view_new(enum value_type type);

/** NULL if VALUE is malformed. */
struct coll_view *coll_view_open(enum value_type type, struct slice value);

/** Likewise, and takes the bytes of VALUE over. */
struct coll_view *coll_view_adopt(enum value_type type, struct buf *value);

/** NULL is allowed. */
void coll_view_free(struct coll_view *view);

/** Begins a run in which the view is read. */
void coll_view_attach(struct coll_view *view, const struct coll_pages *pages, struct coll_effort *effort);

/** Appends the value or root; nothing if there are no items. */
void coll_view_encode(const struct coll_view *view, struct buf *out);

/** As coll_draft_size. */
size_t coll_view_size(const struct coll_view *view);

/** The bytes that VIEW, which may be NULL, has allocated. */
size_t coll_view_memory(const struct coll_view *view);

/** What a piece of a root counts in that, beyond its items. */
enum { PIECE_SIZE_GUESS = 12 };

/** Prepares for so many calls of coll_view_find. False if the run has paused. */
MUST_USE bool coll_view_expect(struct coll_view *view, uint32_t lookups);

/** The tree in which members are looked up. */
static inline struct coll_tree *coll_view_members(struct coll_view *view)
{
	return &view->trees[view->type == VALUE_ZSET ? view->tree_count - 1 : TREE_ITEMS];
}

/** Looks for MEMBER in that tree. Even if it is absent, *POSITION is its place, unless the tree is ordered by score. */
MUST_USE bool coll_view_find(struct coll_view *view, struct slice member, uint32_t *position,
			     struct coll_item *ret);

enum coll_compactness { COMPACT_NOT, COMPACT_INTEGERS, COMPACT_SMALL };

/** Why Valkey, with its default limits, would give this hash, set or sorted set a compact encoding. With pages it never counts as compact. */
enum coll_compactness coll_view_compactness(struct coll_view *view);

static inline struct coll_span coll_view_all(const struct coll_view *view)
{
	return (struct coll_span){0, view->count};
}

/** Prepares a hash for a field that expires. One with pages then has an index. */
void coll_view_allow_expiry(struct coll_view *view);

/** How many of its items have expired at NOW_MS. It may read a page of the index, and so halt the run. */
uint32_t coll_view_expired(struct coll_view *view, uint64_t now_ms);

/** False if it is empty or has lapsed. Reads no page. */
bool coll_view_is_alive(struct coll_view *view, uint64_t now_ms);

/** At most COUNT items, which is not negative, at one end. */
struct coll_span coll_view_end(const struct coll_view *view, bool last, int64_t count);

/** The items from FIRST to LAST, both included. A negative index counts from the end. */
struct coll_span coll_view_ranks(const struct coll_view *view, int64_t first, int64_t last);

#endif
