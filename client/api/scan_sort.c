/* SPDX-License-Identifier: Apache-2.0 */
#include "client/api/scan_sort.h"

enum { ROOM_FIRST = 256 };

static int ascending(const void *left, const void *right)
{
	return slice_compare(((const struct scan_item *)left)->key, ((const struct scan_item *)right)->key);
}

static int descending(const void *one, const void *other) { return ascending(other, one); }

static size_t size_of(const struct scan_item *item) { return sizeof *item + item->key.size + item->value.size; }

/** The key and the value share one allocation. */
static void drop_last(struct scan_sort *sort)
{
	const struct scan_item *item = &sort->items[--sort->count];
	sort->size -= size_of(item);
	free((void *)(uintptr_t)item->key.data);
}

void scan_sort_finish(struct scan_sort *sort)
{
	if (sort->count > 1)
		qsort(sort->items, sort->count, sizeof *sort->items, sort->reverse ? descending : ascending);
}

bool scan_sort_add(struct scan_sort *sort, const struct scan_item *item)
{
	KV_ASSERT(item->key.size > 0);
	int order = slice_compare(item->key, sort->last);
	if (sort->last.size > 0 && (sort->reverse ? order < 0 : order > 0))
		return true;
	if (sort->count == sort->room) {
		uint32_t room = MAX(2 * sort->room, (uint32_t)ROOM_FIRST);
		struct scan_item *items = realloc(sort->items, room * sizeof *items);
		if (!items)
			return false;
		sort->items = items;
		sort->room = room;
	}
	uint8_t *bytes = malloc(item->key.size + item->value.size);
	if (!bytes)
		return false;
	struct scan_item *copy = &sort->items[sort->count++];
	*copy = *item;
	copy->key.data = memcpy(bytes, item->key.data, item->key.size);
	if (item->value.size > 0)
		copy->value.data = memcpy(bytes + item->key.size, item->value.data, item->value.size);
	else
		copy->value.data = NULL;
	sort->size += size_of(item);
	if (sort->size <= sort->budget)
		return true;
	scan_sort_finish(sort);
	while (sort->count > 1 && sort->size > sort->budget / 2)
		drop_last(sort);
	sort->last = sort->items[sort->count - 1].key;
	return true;
}

void scan_sort_clear(struct scan_sort *sort)
{
	while (sort->count > 0)
		drop_last(sort);
	KV_ASSERT(sort->size == 0);
	free(sort->items);
	*sort = (struct scan_sort){.budget = sort->budget, .reverse = sort->reverse};
}
