/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The nodes of the tree, and their bytes in roots and pages (docs/internals/storage-format.md). Private to this folder.
 *
 * A node stands for a sequence of items, written as a piece table: each piece is either a range of the items of its children, taken
 * together, or a run of items of its own. So a buffered insertion is a run, a removal of any length is a gap between ranges, and
 * every count and rank is exact. Ranges ascend. A leaf has no children, and a root at most one for each of its trees.
 *
 * Decoded nodes borrow the bytes. Decoders check all but the items in runs, which are checked when they are read.
 */
#ifndef KV_COLLECTION_NODE_H
#define KV_COLLECTION_NODE_H

#include "collection/order.h"

enum { RUN_ITEMS_MAX = 16 };

/** The index of a sorted set has the same items in ORDER_HASH. That of a hash has the fields that expire, without their values. */
enum { TREE_ITEMS, TREE_INDEX, TREES_MAX };

struct coll_piece {
	const uint8_t *data; /* the items of a run; NULL for a range */
	uint32_t size;
	uint32_t count; /* at least 1 */
	uint64_t
		first; /* of a range, its position; of a run in a root, the serial number by which a flush knows the item */
};

/** What a flush that ran out of budget has left to do in a subtree. The numbers are stored. */
enum coll_debt {
	DEBT_NONE,
	DEBT_REMOVALS, /* removed items or sparse pages waste space */
	DEBT_OVERFULL, /* a buffer is over its size */
};

struct coll_child {
	uint64_t number, stamp;
	uint64_t size; /* an estimate of the bytes of its items */
	uint32_t count;
	uint8_t height; /* 0: a leaf */
	uint8_t width;  /* its own children */
	uint8_t debt;
	struct coll_place
		low; /* separates it from the child before, removed items included. Not used for the first */
};

/** Zero-initialised, it is empty. All is read-only. */
struct coll_node {
	struct coll_child *children;
	struct coll_piece *pieces;
	uint32_t child_count, child_capacity, piece_count, piece_capacity;
	uint64_t count;      /* items of the pieces */
	uint64_t below;      /* items of the children */
	uint64_t below_size; /* their bytes */
	uint64_t kept;       /* items of the ranges */
	uint64_t ranges, run_size;
};

#define COLL_NODE(name) CLEANUP(coll_node_release) struct coll_node name = {0}

/** A decoded root. */
struct coll_top {
	struct coll_root root;
	uint64_t serial; /* for the next item */
	uint32_t weight; /* as stored: of its nodes; UINT32_MAX if a child has a debt */
	uint32_t tree_count;
	bool has_expiry; /* its second tree is the index of a hash */
	struct coll_node nodes[TREES_MAX];
};

#define COLL_TOP(name) CLEANUP(coll_top_release) struct coll_top name = {0}

static inline struct coll_piece coll_range(uint64_t first, uint64_t count)
{
	return (struct coll_piece){.first = first, .count = (uint32_t)count};
}

static inline struct reader coll_run_reader(const struct coll_piece *run)
{
	return reader_of(slice_of(run->data, run->size));
}

/** Takes the first COUNT items off PIECE. The parts of a malformed run are malformed. */
struct coll_piece coll_piece_take(struct coll_piece *piece, enum value_type type, uint32_t count);

void coll_node_release(struct coll_node *node);
void coll_node_add_child(struct coll_node *node, const struct coll_child *child);

/** Makes room for so many pieces. */
void coll_node_reserve(struct coll_node *node, uint32_t count);

/** Joins adjacent ranges, and ignores an empty piece. */
void coll_node_add(struct coll_node *node, struct coll_piece piece);

/** What each item and gap counts beyond its bytes. This bounds the items of a page. */
enum { PIECE_WEIGHT = 8 };

/** About the bytes that the changes in NODE take; 0 if there are none. */
uint64_t coll_node_buffered(const struct coll_node *node);

/** How urgent it is to pass those changes down: their bytes, or those that removed items still take below. */
uint64_t coll_node_weight(const struct coll_node *node);

/** An estimate of the bytes of its items. */
uint64_t coll_node_size(const struct coll_node *node);

/* A decoder fills a zeroed node or top, which is released in any case, and returns false if the bytes are malformed. */

void coll_node_encode(const struct coll_node *node, bool serials, struct buf *out);
MUST_USE bool coll_node_decode(struct reader *in, bool serials, struct coll_node *node);

/** Does not check the order of the items: a wrong one gives wrong answers, and no other harm. */
MUST_USE bool coll_plain_decode(enum value_type type, struct slice value, struct coll_node *node);

void coll_page_encode(const struct coll_node *node, enum coll_order order, uint64_t stamp, struct buf *out);
MUST_USE bool coll_page_decode(struct slice page, struct coll_node *node);

/** Whether NODE, a page with STAMP, is what CHILD says. */
bool coll_page_is(const struct coll_child *child, uint64_t stamp, const struct coll_node *node);

/** Gets the page CHILD of TREE and decodes it, if it is what CHILD says. PAGES may be NULL. */
MUST_USE enum coll_status coll_page_load(const struct coll_pages *pages, uint64_t tree,
					 const struct coll_child *child, struct coll_node *node);

/** The same for PAGE, which the source has returned. */
enum coll_status coll_page_take(struct slice page, const struct coll_child *child, struct coll_node *node);

void coll_top_release(struct coll_top *top);

/** Computes the counts and weight, and the size if that is 0. Leaves out an index that has neither items nor pages. */
void coll_top_encode(const struct coll_top *top, struct buf *out);
MUST_USE bool coll_top_decode(enum value_type type, struct slice value, struct coll_top *top);

/** All but the nodes. */
MUST_USE bool coll_top_decode_header(struct reader *in, struct coll_top *top);

#endif
