/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/expired.h"

/* The sort compares the items of equal positions, which only a malformed index has. */
static struct coll_item no_item;

static bool find_by_pass(struct coll_progress *p, struct coll_view *view, uint64_t now_ms)
{
	for (struct coll_item item; p->searched < view->count; p->searched++) {
		if (!coll_tree_read(view->trees, coll_view_all(view), /* reverse= */ false, p->searched, &item))
			return false;
		if (coll_item_has_expired(&item, now_ms))
			coll_sort_add(&p->expired, NULL)->prefix = p->searched;
	}
	return true;
}

/** Once a page of the hash is missing, this only goes on to ask for others. */
static bool find_by_index(struct coll_progress *p, struct coll_view *view, uint32_t count)
{
	struct coll_effort *effort = &p->effort;
	for (uint32_t i = p->expired.count; i < count && coll_step(effort, COST_ITEM); i++) {
		const struct coll_item entry = coll_tree_at(&view->trees[TREE_INDEX], i);
		if (entry.expires_ms == 0) {
			effort->malformed |= !effort->missing;
			return false;
		}

		uint32_t position;
		struct coll_item field;
		bool found = coll_view_find(view, entry.member, &position, &field);
		if (effort->missing)
			continue;
		effort->malformed |= !found || field.expires_ms != entry.expires_ms;
		coll_sort_add(&p->expired, &no_item)->prefix = position;
	}
	return !coll_halted(effort) && coll_sort_run(&p->expired, ORDER_NONE, effort);
}

bool coll_find_expired(struct coll_call *call, struct coll_view *view, uint64_t now_ms, uint32_t count)
{
	struct coll_progress *p = call->progress;
	if (!coll_goes_on(call) || count == 0)
		return coll_goes_on(call);
	if (count > COLL_HELD_ITEMS_MAX)
		return coll_fail_as(call, FAILURE_TOO_LARGE,
				    "too many fields of the hash have just expired; try again shortly");

	if (!(view->paged ? find_by_index(p, view, count) : find_by_pass(p, view, now_ms)))
		return false;
	KV_ASSERT(p->expired.count == count);

	for (uint32_t i = 1; i < count; i++)
		p->effort.malformed |= p->expired.tuples[i - 1].prefix == p->expired.tuples[i].prefix;
	return coll_goes_on(call);
}

uint32_t coll_position_of_live(const struct coll_call *call, uint32_t rank)
{
	const struct coll_sort *expired = &call->progress->expired;
	uint32_t before = 0;
	for (uint32_t high = expired->count; before < high;) {
		uint32_t middle = before + (high - before) / 2;
		if (expired->tuples[middle].prefix - middle <= rank)
			before = middle + 1;
		else
			high = middle;
	}
	return rank + before;
}
