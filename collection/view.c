/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/view.h"

bool coll_view_init(struct coll_view *view, enum value_type type, struct slice value)
{
	KV_ASSERT(value.size <= UINT32_MAX);
	struct coll_iter it = coll_iter_of(type, value);
	*view = (struct coll_view){.type = type,
				   .data = value.data,
				   .offsets = xmalloc(((size_t)it.left + 1) * sizeof *view->offsets)};
	view->offsets[0] = COLL_HEADER_SIZE;
	for (struct coll_item item; coll_iter_next(&it, &item);) {
		if (__builtin_isnan(item.score))
			return false;
		view->offsets[++view->count] = (uint32_t)(value.size - it.in.rest.size);
	}
	return !it.in.failed && it.in.rest.size == 0 && view->count > 0;
}

void coll_view_release(struct coll_view *view) { free(TAKE_PTR(view->offsets)); }

struct slice coll_view_bytes(const struct coll_view *view, struct coll_span span)
{
	KV_ASSERT(span.from <= span.to);
	KV_ASSERT(span.to <= view->count);
	if (span.from == span.to)
		return slice_of(NULL, 0);
	return slice_of(view->data + view->offsets[span.from], view->offsets[span.to] - view->offsets[span.from]);
}

struct coll_item coll_view_at(const struct coll_view *view, uint32_t position)
{
	struct reader in = reader_of(coll_view_bytes(view, (struct coll_span){position, position + 1}));
	return coll_read_item(&in, view->type);
}

uint32_t coll_view_search(const struct coll_view *view, const struct coll_item *item)
{
	KV_ASSERT(view->type != VALUE_LIST);
	uint32_t low = 0, high = view->count;
	while (low < high) {
		uint32_t middle = low + (high - low) / 2;
		struct coll_item there = coll_view_at(view, middle);
		if (coll_compare(view->type, &there, item) < 0)
			low = middle + 1;
		else
			high = middle;
	}
	return low;
}

bool coll_view_find(const struct coll_view *view, struct slice member, uint32_t *ret)
{
	bool sorted = view->type == VALUE_HASH || view->type == VALUE_SET;
	uint32_t at = sorted ? coll_view_search(view, &(struct coll_item){.member = member}) : 0;
	for (uint32_t end = sorted ? MIN(at + 1, view->count) : view->count; at < end; at++) {
		if (slice_equal(coll_view_at(view, at).member, member)) {
			*ret = at;
			return true;
		}
	}
	return false;
}

struct coll_span coll_view_end(const struct coll_view *view, bool last, int64_t count)
{
	KV_ASSERT(count >= 0);
	uint32_t taken = (uint32_t)MIN(count, (int64_t)view->count);
	return last ? (struct coll_span){view->count - taken, view->count} : (struct coll_span){0, taken};
}

struct coll_span coll_view_ranks(const struct coll_view *view, int64_t first, int64_t last)
{
	int64_t count = view->count;
	first = first < 0 ? MAX(first + count, 0) : first;
	last = last < 0 ? last + count : MIN(last, count - 1);
	return first > last ? (struct coll_span){0, 0} : (struct coll_span){(uint32_t)first, (uint32_t)last + 1};
}
