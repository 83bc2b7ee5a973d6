/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The part of a flush that makes pages. Private to this folder.
 *
 * Changes go into the top page. An inner page whose buffer is full passes on those for the child with the most, so that one write
 * of a page carries many changes. Pages split when they are full and join a neighbour when they are sparse. Once the budget is spent,
 * the rest stays in the buffers, and the references up to the root record that debt (node.h) for the next flush.
 */
#ifndef KV_COLLECTION_REWRITE_H
#define KV_COLLECTION_REWRITE_H

#include "collection/flush.h"
#include "collection/node.h"

struct coll_rewrite {
	struct coll_flush *flush; /* gets the writes */
	struct coll_root *root;   /* gives the page numbers */
	enum coll_order order;
	uint32_t budget;
	struct coll_effort effort; /* spends one for each page. If it halts, the results mean nothing */
};

/** NODE has at most one child. Replaces it by one with the same items, all in one child, or none if there is no page left. */
void coll_rewrite(struct coll_rewrite *r, struct coll_node *node);

#endif
