/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/patch.h"

_Static_assert(offsetof(struct coll_entry, item.member) == 0, "by_member compares entries and slices");

static int by_member(const void *a, const void *b)
{
	return slice_compare(*(const struct slice *)a, *(const struct slice *)b);
}

static struct coll_entry *lookup(const struct coll_patch *patch, struct slice member)
{
	return bsearch(&member, patch->entries, patch->count, sizeof *patch->entries, by_member);
}

static void note_stored(const struct coll_patch *patch, struct coll_entry *entry, uint32_t position)
{
	*entry = (struct coll_entry){.item = coll_view_at(&patch->view, position),
				     .present = true,
				     .stored = true,
				     .position = position};
}

/** A sorted set is not ordered by member, so its items look for their entries. */
static void find_stored(const struct coll_patch *patch)
{
	const struct coll_view *view = &patch->view;
	if (view->type == VALUE_ZSET) {
		for (uint32_t i = 0; i < view->count; i++) {
			struct coll_entry *entry = lookup(patch, coll_view_at(view, i).member);
			if (entry)
				note_stored(patch, entry, i);
		}
		return;
	}
	for (uint32_t i = 0, position; i < patch->count; i++) {
		if (coll_view_find(view, patch->entries[i].item.member, &position))
			note_stored(patch, &patch->entries[i], position);
	}
}

bool coll_patch_open(struct coll_patch *patch, struct coll_call *call, uint32_t index, enum value_type type,
		     uint32_t first, uint32_t step)
{
	KV_ASSERT(first < call->argc);
	if (!coll_open(call, index, type, &patch->view))
		return false;
	uint32_t named = (call->argc - first + step - 1) / step;
	struct coll_entry *entries = xmalloc(named * sizeof *entries);
	for (uint32_t i = 0; i < named; i++)
		entries[i] = (struct coll_entry){.item.member = call->argv[first + i * step]};
	qsort(entries, named, sizeof *entries, by_member);
	patch->key = &call->keys[index];
	patch->entries = entries;
	for (uint32_t i = 0; i < named; i++) {
		if (patch->count == 0 || by_member(&entries[patch->count - 1], &entries[i]) != 0)
			entries[patch->count++] = entries[i];
	}
	find_stored(patch);
	return true;
}

void coll_patch_release(struct coll_patch *patch)
{
	coll_view_release(&patch->view);
	free(TAKE_PTR(patch->entries));
}

struct coll_entry *coll_patch_entry(const struct coll_patch *patch, struct slice member)
{
	struct coll_entry *entry = lookup(patch, member);
	KV_ASSERT(entry);
	return entry;
}

bool coll_entry_set(struct coll_entry *entry, struct slice value, double score)
{
	KV_ASSERT(!__builtin_isnan(score));
	bool is_new = !entry->present;
	entry->item.value = value;
	entry->item.score = score;
	entry->present = entry->changed = true;
	return is_new;
}

bool coll_entry_remove(struct coll_entry *entry)
{
	bool was_there = entry->present;
	entry->changed |= was_there;
	entry->present = false;
	return was_there;
}

/** Inserts ITEM before the stored item at POSITION. Without ITEM, it drops that stored item. */
struct edit {
	uint32_t position;
	const struct coll_item *item;
};

/* The scores of a hash or a set are all 0, so the order of a sorted set serves them too. */
static int by_position(const void *left, const void *right)
{
	const struct edit *a = left, *b = right;
	if (a->position != b->position)
		return a->position < b->position ? -1 : 1;
	return a->item && b->item ? coll_compare(VALUE_ZSET, a->item, b->item) : !a->item - !b->item;
}

void coll_patch_store(const struct coll_patch *patch)
{
	const struct coll_view *view = &patch->view;
	CLEANUP(free_ptr) struct edit *edits = xmalloc(2 * sizeof *edits * patch->count);
	uint32_t count = 0, kept = 0;
	for (const struct coll_entry *e = patch->entries; e != patch->entries + patch->count; e++) {
		if (e->changed && e->stored)
			edits[count++] = (struct edit){.position = e->position};
		if (e->changed && e->present)
			edits[count++] = (struct edit){coll_view_search(view, &e->item), &e->item};
	}
	if (count == 0)
		return;
	qsort(edits, count, sizeof *edits, by_position);
	coll_begin(patch->key, view->type, COLL_CHANGED);
	for (const struct edit *edit = edits; edit != edits + count; edit++) {
		coll_put_span(patch->key, view, (struct coll_span){kept, edit->position});
		if (edit->item)
			coll_put(patch->key, edit->item);
		kept = edit->position + !edit->item;
	}
	coll_put_span(patch->key, view, (struct coll_span){kept, view->count});
}

void coll_remove_members(struct coll_call *call, enum value_type type)
{
	COLL_PATCH(patch);
	if (!coll_patch_open(&patch, call, 0, type, /* first= */ 2, /* step= */ 1))
		return;
	int64_t removed = 0;
	for (uint32_t i = 0; i < patch.count; i++)
		removed += coll_entry_remove(&patch.entries[i]);
	coll_patch_store(&patch);
	resp_reply_integer(call->out, removed);
}
