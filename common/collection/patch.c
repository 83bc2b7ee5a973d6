/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/patch.h"

#include "collection/field_expiry.h"

static struct coll_entry *sorted_at(const struct coll_patch *patch, uint32_t index)
{
	return container_of(patch->sort.tuples[index].item, struct coll_entry, item);
}

static bool sort_members(struct coll_call *call, struct coll_patch *patch)
{
	struct coll_effort *effort = &call->progress->effort;
	uint32_t named = (call->argc - patch->first + patch->step - 1) / patch->step;
	if (!patch->entries) {
		if (!coll_view_expect(patch->view, named))
			return false;
		patch->entries = coll_alloc(&call->progress->arena, named * sizeof *patch->entries);
	}
	for (uint32_t i = patch->sort.count; i < named; i++) {
		if (!coll_step(effort, COST_ITEM))
			return false;
		patch->entries[i] =
			(struct coll_entry){.item.member = call->argv[patch->first + i * patch->step], .same = i};
		coll_sort_add(&patch->sort, &patch->entries[i].item);
	}
	return coll_sort_run(&patch->sort, coll_view_members(patch->view)->order, effort);
}

static void find_member(struct coll_call *call, const struct coll_patch *patch, struct coll_entry *entry)
{
	struct coll_item item = {0};
	entry->present = entry->stored = coll_view_find(patch->view, entry->item.member, &entry->position, &item);
	entry->item.score = entry->stored_score = item.score;
	if (entry->stored && patch->view->paged)
		entry->stored_size = (uint32_t)coll_item_size(patch->view->type, &item);
	entry->stored_expires_ms = item.expires_ms;
	if (coll_item_has_expired(&item, call->now_ms)) {
		entry->present = false;
		return;
	}
	entry->item.expires_ms = item.expires_ms;

	bool is_blind = (call->command->flags & COLL_WRITES) && patch->sort.count > 1 && !patch->keeps_values;
	if (!coll_goes_on(call) || is_blind)
		return;
	item.member = slice_of(NULL, 0);
	coll_tree_keep(coll_view_members(patch->view), &call->progress->arena, &item);
	entry->item.value = item.value;
}

bool coll_patch_open(struct coll_patch **ret, struct coll_call *call, uint32_t index, enum value_type type,
		     uint32_t first, uint32_t step)
{
	KV_ASSERT(first < call->argc);
	KV_ASSERT(index < PATCHED_KEYS_MAX);
	struct coll_effort *effort = &call->progress->effort;
	struct coll_patch *patch = &call->progress->patches[index];
	patch->key = index;
	patch->first = first;
	patch->step = step;
	if (!coll_open(call, index, type, &patch->view) || !sort_members(call, patch))
		return false;
	for (uint32_t i = patch->found;
	     i < patch->sort.count && coll_may_hold(call) && coll_step(effort, COST_ITEM); i++) {
		struct coll_entry *entry = sorted_at(patch, i);
		if (i > 0 && slice_equal(sorted_at(patch, i - 1)->item.member, entry->item.member))
			entry->same = sorted_at(patch, i - 1)->same;
		else
			find_member(call, patch, entry);
		patch->found += !effort->missing;
	}
	*ret = patch;
	return coll_goes_on(call);
}

struct coll_entry *coll_patch_entry(const struct coll_patch *patch, uint32_t argument)
{
	uint32_t index = (argument - patch->first) / patch->step;
	KV_ASSERT(index < patch->sort.count);
	return &patch->entries[patch->entries[index].same];
}

bool coll_entry_set(struct coll_entry *entry, struct slice value, double score)
{
	KV_ASSERT(!__builtin_isnan(score));
	bool is_new = !entry->present;
	entry->item.value = value;
	entry->item.score = score;
	entry->item.expires_ms = 0;
	entry->present = entry->changed = true;
	return is_new;
}

bool coll_entry_set_field(struct coll_entry *entry, struct slice value, uint64_t expires_ms)
{
	bool is_new = coll_entry_set(entry, value, 0);
	entry->item.expires_ms = expires_ms;
	return is_new;
}

bool coll_entry_remove(struct coll_entry *entry)
{
	bool was_there = entry->present;
	entry->changed |= was_there;
	entry->present = false;
	return was_there;
}

/** Moves the changed field E in the index of its hash. */
static void store_expiry(struct coll_edits *edits, const struct coll_entry *e)
{
	const struct coll_item old = coll_expiry_entry(e->item.member, e->stored_expires_ms);
	const struct coll_item next = coll_expiry_entry(e->item.member, e->present ? e->item.expires_ms : 0);
	if (old.expires_ms == next.expires_ms)
		return;

	coll_view_allow_expiry(edits->view);
	if (edits->view->paged && next.expires_ms != 0)
		coll_edits_place(edits, TREE_INDEX, &next, /* inserts= */ true);
	if (edits->view->paged && old.expires_ms != 0)
		coll_edits_place(edits, TREE_INDEX, &old, /* inserts= */ false);
}

void coll_patch_store(struct coll_call *call, struct coll_patch *patch)
{
	for (; patch->listed < patch->sort.count && coll_step(&call->progress->effort, COST_ITEM);
	     patch->listed++) {
		const struct coll_entry *e = sorted_at(patch, patch->listed);
		if (!e->changed)
			continue;
		struct coll_view *view = patch->view;
		struct coll_edits *edits = coll_edits_of(call, patch->key);
		const struct coll_item old = {.member = e->item.member, .score = e->stored_score};
		edits->freed_size += e->stored ? e->stored_size : 0;
		if (coll_view_members(view)->order != ORDER_SCORE)
			coll_edits_splice(edits, (uint32_t)(coll_view_members(view) - view->trees),
					  (struct coll_span){e->position, e->position + e->stored},
					  e->present ? &e->item : NULL);
		store_expiry(edits, e);
		if (view->type == VALUE_ZSET && e->present)
			coll_edits_place(edits, TREE_ITEMS, &e->item, /* inserts= */ true);
		if (view->type == VALUE_ZSET && e->stored)
			coll_edits_place(edits, TREE_ITEMS, &old, /* inserts= */ false);
	}
}

void coll_remove_members(struct coll_call *call, enum value_type type)
{
	struct coll_patch *patch;
	if (!coll_patch_open(&patch, call, 0, type, /* first= */ 2, /* step= */ 1))
		return;
	int64_t removed = 0;
	for (uint32_t i = 2; i < call->argc; i++)
		removed += coll_entry_remove(coll_patch_entry(patch, i));
	resp_reply_integer(call->out, removed);
}
