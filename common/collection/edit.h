/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The changes of one command to one view. The command only lists them, in terms of the unchanged items. They are then resolved,
 * which reads pages and may fail, and at last applied, which does neither. So a command takes effect wholly or not at all.
 * Private to this folder.
 */
#ifndef KV_COLLECTION_EDIT_H
#define KV_COLLECTION_EDIT_H

#include "collection/view.h"

/** Those of one tree: either all by ascending position, or all by item in any order. */
struct coll_edit_list {
	struct coll_sort sort;
	bool by_item;
	uint32_t resolved, applied;
	uint32_t inserted, removed; /* items */
	uint32_t shift;             /* of positions by the edits applied so far, modulo 2^32 */
	size_t size;                /* of the inserted items */
};

/** The caller sets the first two and zeroes the rest. */
struct coll_edits {
	struct coll_view *view;
	struct arena *arena;
	struct coll_edit_list lists[TREES_MAX];
	size_t freed_size; /* of all items that are removed or replaced, if the command has read them; otherwise 0 */
	struct coll_expiring expiring; /* private: what the resolved edits leave in the index of a hash */
	bool applied;
};

void coll_edits_release(struct coll_edits *edits);

/* Items are borrowed until the edits are applied. */

/** Puts ITEM, which may be NULL, in the place of SPAN. If all edits of a sorted set are one removal, its index follows by itself. */
void coll_edits_splice(struct coll_edits *edits, uint32_t tree, struct coll_span span,
		       const struct coll_item *item);

/** Inserts ITEM at its place in the order, or removes the item there. At one place, the insertion is listed first. */
void coll_edits_place(struct coll_edits *edits, uint32_t tree, const struct coll_item *item, bool inserts);

/**
 * These are by item too, for a view with one tree. The first replaces or removes whatever has the member of ITEM, without a lookup
 * by the command; of several for one member, the last counts. The second removes SPAN, which begins at the place of MEMBER.
 */
void coll_edits_set(struct coll_edits *edits, const struct coll_item *item, bool exists);
void coll_edits_cut(struct coll_edits *edits, struct slice member, struct coll_span span);

/** How many items the view will have; at most, until they are resolved. Only before the edits are applied, as is the next. */
uint64_t coll_edits_count(const struct coll_edits *edits);

/** Whether the resolved edits leave coll_view_size within LIMIT. */
bool coll_edits_fit(const struct coll_edits *edits, size_t limit);

/** False if the run has halted, or else if it would hold more than limits.h allows. */
MUST_USE bool coll_edits_resolve(struct coll_edits *edits);

/** False if the run has paused. */
MUST_USE bool coll_edits_apply(struct coll_edits *edits);

#endif
