/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/edit.h"

struct edit {
	struct coll_item item;
	struct coll_span span;
	bool inserts;
	enum { SPAN_KNOWN, SPAN_OF_PLACE, SPAN_OF_MEMBER } search;
};

static struct edit *edit_at(const struct coll_edit_list *list, uint32_t index)
{
	KV_ASSERT(index < list->sort.count);
	return container_of(list->sort.tuples[index].item, struct edit, item);
}

void coll_edits_release(struct coll_edits *edits)
{
	for (uint32_t i = 0; i < TREES_MAX; i++)
		coll_sort_release(&edits->lists[i].sort);
}

static void add(struct coll_edits *edits, uint32_t tree, bool by_item, const struct edit *edit)
{
	struct coll_edit_list *list = &edits->lists[tree];
	KV_ASSERT(tree < edits->view->tree_count);
	KV_ASSERT(list->sort.count == 0 || list->by_item == by_item);
	struct edit *copy = coll_alloc(edits->arena, sizeof *copy);
	*copy = *edit;
	coll_sort_add(&list->sort, &copy->item);
	list->by_item = by_item;
	list->removed += coll_span_count(edit->span);
	list->inserted += edit->inserts;
	list->size += edit->inserts ? coll_item_size(edits->view->type, &edit->item) : 0;
}

void coll_edits_splice(struct coll_edits *edits, uint32_t tree, struct coll_span span, const struct coll_item *item)
{
	struct edit edit = {.span = span, .inserts = item != NULL};
	if (item)
		edit.item = *item;
	add(edits, tree, /* by_item= */ false, &edit);
}

void coll_edits_place(struct coll_edits *edits, uint32_t tree, const struct coll_item *item, bool inserts)
{
	add(edits, tree, /* by_item= */ true, &(struct edit){*item, {0, !inserts}, inserts, SPAN_OF_PLACE});
}

void coll_edits_set(struct coll_edits *edits, const struct coll_item *item, bool exists)
{
	KV_ASSERT(edits->view->tree_count == 1);
	add(edits, TREE_ITEMS, /* by_item= */ true, &(struct edit){*item, {0, 0}, exists, SPAN_OF_MEMBER});
}

void coll_edits_cut(struct coll_edits *edits, struct slice member, struct coll_span span)
{
	KV_ASSERT(edits->view->tree_count == 1 && span.from < span.to && span.to <= edits->view->count);
	add(edits, TREE_ITEMS, /* by_item= */ true, &(struct edit){.item.member = member, .span = span});
	edits->freed_size += edits->view->root.size / edits->view->count * coll_span_count(span);
}

uint64_t coll_edits_count(const struct coll_edits *edits)
{
	return (uint64_t)edits->view->count + edits->lists->inserted - edits->lists->removed;
}

/** Removes from the index what a removal by position takes from a sorted set. */
static bool follow_removal(struct coll_edits *edits)
{
	struct coll_tree *tree = &edits->view->trees[TREE_ITEMS];
	const struct coll_edit_list *items = &edits->lists[TREE_ITEMS], *index = &edits->lists[TREE_INDEX];
	KV_ASSERT(items->sort.count == 1);
	for (struct coll_item item; index->removed < items->removed;) {
		if (items->removed > COLL_HELD_ITEMS_MAX || edits->arena->used > COLL_HELD_SIZE_MAX ||
		    !coll_tree_read(tree, edit_at(items, 0)->span, /* reverse= */ false, index->removed, &item))
			return false;
		coll_tree_keep(tree, edits->arena, &item);
		coll_edits_place(edits, TREE_INDEX, &item, /* inserts= */ false);
	}
	return true;
}

/** Completes edit number INDEX, of coll_edits_set, which has found THERE or NULL. */
static void settle_member(struct coll_edits *edits, uint32_t index, const struct coll_item *there)
{
	struct coll_edit_list *list = edits->lists;
	struct edit *edit = edit_at(list, index);
	edit->span.to = edit->span.from;
	if (index + 1 < list->sort.count && slice_equal(edit_at(list, index + 1)->item.member, edit->item.member)) {
		list->inserted -= edit->inserts;
		list->size -= edit->inserts ? coll_item_size(edits->view->type, &edit->item) : 0;
		edit->inserts = false;
	} else if (there) {
		edit->span.to++;
		list->removed++;
		edits->freed_size += coll_item_size(edits->view->type, there);
	}
}

static bool resolve(struct coll_edits *edits, struct coll_edit_list *list, struct coll_tree *tree)
{
	struct coll_effort *effort = tree->effort;
	if (list->by_item && !coll_sort_run(&list->sort, tree->order, effort))
		return false;
	for (uint32_t i = list->resolved; i < list->sort.count && coll_step(effort, COST_ITEM); i++) {
		struct edit *edit = edit_at(list, i);
		bool sound = true;
		if (edit->search != SPAN_KNOWN) {
			struct coll_place place = {list->sort.tuples[i].prefix, edit->item.member};
			struct coll_item there;
			bool found = coll_tree_find(tree, place, &edit->span.from, &there);
			sound = found || edit->inserts || edit->search == SPAN_OF_MEMBER;
			edit->span.to = edit->span.from + !edit->inserts;
			if (edit->search == SPAN_OF_MEMBER && !effort->missing)
				settle_member(edits, i, found ? &there : NULL);
		}
		if (effort->missing)
			continue;
		effort->malformed |= !sound || (i > 0 && edit->span.from < edit_at(list, i - 1)->span.to);
		list->resolved++;
	}
	return !coll_halted(effort);
}

static void widen(struct coll_expiring *e, uint64_t expires_ms)
{
	e->first_ms = e->first_ms != 0 ? MIN(e->first_ms, expires_ms) : expires_ms;
	e->last_ms = MAX(e->last_ms, expires_ms);
}

/** Finds the ends that the index of a hash will have. It reads a page only for an end that is removed. */
static bool resolve_expiring(struct coll_edits *edits)
{
	const struct coll_edit_list *list = &edits->lists[TREE_INDEX];
	const struct coll_expiring *old = &edits->view->root.expiring;
	struct coll_tree *index = &edits->view->trees[TREE_INDEX];
	struct coll_expiring *e = &edits->expiring;
	struct coll_span kept = {0, old->count};
	*e = (struct coll_expiring){.count = old->count + list->inserted - list->removed};

	for (uint32_t i = 0; i < list->sort.count; i++) {
		const struct edit *edit = edit_at(list, i), *mirrored = edit_at(list, list->sort.count - 1 - i);
		if (edit->inserts)
			widen(e, edit->item.expires_ms);
		if (edit->span.from == kept.from)
			kept.from = edit->span.to;
		if (mirrored->span.to == kept.to)
			kept.to = mirrored->span.from;
	}
	if (kept.from < kept.to) {
		widen(e, kept.from == 0 ? old->first_ms : coll_tree_at(index, kept.from).expires_ms);
		widen(e, kept.to == old->count ? old->last_ms : coll_tree_at(index, kept.to - 1).expires_ms);
	}

	/* An index that does not match its hash must not spoil the root. */
	if (!coll_halted(index->effort))
		index->effort->malformed = e->count > coll_edits_count(edits) || (e->count > 0 && e->first_ms == 0);
	return !coll_halted(index->effort);
}

bool coll_edits_resolve(struct coll_edits *edits)
{
	struct coll_view *view = edits->view;
	bool is_indexed = view->tree_count > TREE_INDEX;
	if (is_indexed && view->type == VALUE_ZSET && !edits->lists[TREE_ITEMS].by_item && !follow_removal(edits))
		return false;
	for (uint32_t i = 0; i < view->tree_count; i++) {
		if (!resolve(edits, &edits->lists[i], &view->trees[i]))
			return false;
	}
	return !is_indexed || view->type == VALUE_ZSET || resolve_expiring(edits);
}

/** The bytes of the items of SPAN that the rope holds itself. */
static size_t size_within(struct coll_tree *tree, struct coll_span span)
{
	size_t size = 0;
	for (uint32_t start; span.from < span.to;) {
		struct coll_piece rest = *coll_rope_at(&tree->rope, span.from, &start);
		coll_piece_take(&rest, tree->type, span.from - start);
		struct coll_piece part = coll_piece_take(&rest, tree->type, MIN(rest.count, coll_span_count(span)));
		size += part.size;
		span.from += part.count;
	}
	return size;
}

bool coll_edits_fit(const struct coll_edits *edits, size_t limit)
{
	struct coll_view *view = edits->view;
	uint32_t stored = view->paged ? view->tree_count : 1;
	size_t size = coll_view_size(view);
	for (const struct coll_edit_list *list = edits->lists; list != edits->lists + stored; list++)
		size += list->size +
			(view->paged ? ((size_t)list->sort.count + list->inserted) * PIECE_SIZE_GUESS : 0);
	for (uint32_t tree = 0; tree < stored; tree++) {
		for (uint32_t i = 0; size > limit && i < edits->lists[tree].sort.count; i++)
			size -= size_within(&view->trees[tree], edit_at(&edits->lists[tree], i)->span);
	}
	return size <= limit;
}

/** Applies the next edit, and as one run with it those that adjoin it. */
static void apply_next(struct coll_view *view, struct coll_tree *tree, struct coll_edit_list *list,
		       struct buf *scratch)
{
	uint32_t from = edit_at(list, list->applied)->span.from, to = from;
	uint32_t end = MIN(list->applied + RUN_ITEMS_MAX, list->sort.count);
	struct coll_piece run = {.first = view->serial};
	buf_clear(scratch);
	while (list->applied < end && edit_at(list, list->applied)->span.from == to) {
		const struct edit *edit = edit_at(list, list->applied++);
		if (edit->inserts)
			coll_append_item(scratch, view->type, &edit->item);
		run.count += edit->inserts;
		to = edit->span.to;
	}
	run.data = arena_copy(&view->arena, buf_slice(scratch)).data;
	run.size = (uint32_t)scratch->size;
	KV_ASSERT(run.data);
	coll_rope_splice(&tree->rope, view->type, (struct coll_span){from + list->shift, to + list->shift}, run,
			 &view->arena);
	list->shift += run.count - (to - from);
	view->serial += run.count;
	tree->effort->spent += run.count + run.size / BYTES_PER_COST;
}

/** An estimate takes a replaced item for one of average size, so a quota could not tell whether the collection has grown. */
static uint64_t size_after(const struct coll_edits *edits)
{
	uint64_t before = edits->view->root.size, sum = before + edits->lists->size;
	if (before == 0 || (edits->lists->removed > 0 && edits->freed_size == 0))
		return 0;
	return sum - MIN(sum, (uint64_t)edits->freed_size);
}

bool coll_edits_apply(struct coll_edits *edits)
{
	CLEANUP(buf_release) struct buf scratch = BUF_INIT;
	struct coll_view *view = edits->view;
	if (edits->applied)
		return true;
	for (uint32_t i = 0; i < view->tree_count; i++) {
		struct coll_edit_list *list = &edits->lists[i];
		KV_ASSERT(list->resolved == list->sort.count);
		coll_tree_forget(&view->trees[i]);
		while (list->applied < list->sort.count) {
			if (!coll_step(view->trees[i].effort, COST_SEARCH))
				return false;
			apply_next(view, &view->trees[i], list, &scratch);
		}
		KV_ASSERT(view->has_expiry || view->trees[i].rope.count == view->trees->rope.count);
	}
	view->count = view->trees->rope.count;
	view->root.size = size_after(edits);
	view->root.expiring = edits->expiring;
	edits->applied = true;
	return true;
}
