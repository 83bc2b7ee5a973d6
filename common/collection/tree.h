/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A cursor on one sequence of items: a plain value, or one tree of a root with its pages (node.h). Private to this folder.
 *
 * It keeps the last page of each level and the last run decoded, so nearby reads are cheap. A few earlier pages stay decoded too,
 * even between runs, because a command on a consumer group goes back and forth between several leaves. A read that meets a missing or
 * malformed page says so in the effort, and returns a harmless result. Items from pages are borrowed until the run ends.
 */
#ifndef KV_COLLECTION_TREE_H
#define KV_COLLECTION_TREE_H

#include "collection/rope.h"
#include "collection/sieve.h"

struct coll_tree {
	enum value_type type;
	enum coll_order order;
	struct coll_rope rope;   /* of the root */
	struct coll_child child; /* of the root; its number is 0 if there is none */
	uint64_t id;
	const struct coll_pages *pages;
	struct coll_effort *effort;

	/* private */
	struct coll_level *levels; /* by height */
	struct coll_shelf *shelf;  /* pages that have left those; may be NULL */
	struct coll_span window;   /* positions in the last run */
	uint32_t next;             /* one of those, at which `rest` begins */
	struct slice start, rest;  /* the bytes from the window's first item on, and from that one */
};

/** Gives up its place and its pages. Due before each run, and when the rope changes. */
void coll_tree_forget(struct coll_tree *tree);
void coll_tree_release(struct coll_tree *tree);

struct coll_item coll_tree_at(struct coll_tree *tree, uint32_t position);

/** One step (effort.h) of a loop over SPAN: its item number INDEX. False if the run halts; it has then asked for the pages ahead. */
MUST_USE bool coll_tree_read(struct coll_tree *tree, struct coll_span span, bool reverse, uint32_t index,
			     struct coll_item *ret);

/**
 * Before that step of a search for ELEMENT: how many items from there on lie in a leaf without it, also beyond SPAN.
 * It notes the leaf in SIEVE. 0 if the run halts; it has then asked for the pages ahead that SIEVE does not rule out.
 */
uint32_t coll_tree_skip(struct coll_tree *tree, struct coll_span span, bool reverse, uint32_t index,
			struct slice element, struct coll_sieve *sieve);

/** How many items are before PLACE. Not for a list. */
uint32_t coll_tree_rank(struct coll_tree *tree, struct coll_place place);

/** Likewise into *RANK, and whether an item is at PLACE. It reads the same pages. */
bool coll_tree_find(struct coll_tree *tree, struct coll_place place, uint32_t *rank, struct coll_item *ret);

/** Makes an ITEM of TREE outlast the run, by a copy in ARENA if it may lie in a page. */
void coll_tree_keep(const struct coll_tree *tree, struct arena *arena, struct coll_item *item);

#endif
