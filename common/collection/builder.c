/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/builder.h"

struct coll_builder coll_builder_of(enum value_type type)
{
	KV_ASSERT(type != VALUE_STRING);
	return (struct coll_builder){.type = type};
}

void coll_builder_release(struct coll_builder *b) { buf_release(&b->items); }

void coll_builder_add(struct coll_builder *b, const struct coll_item *item)
{
	KV_ASSERT(b->count < UINT32_MAX);
	KV_ASSERT(!__builtin_isnan(item->score));
	coll_append_item(&b->items, b->type, item);
	b->count++;
}

/** The items lie in one buffer, so their addresses give the order in which they were added. */
static int by_member_then_age(const void *left, const void *right)
{
	const struct coll_item *a = left, *b = right;
	int order = slice_compare(a->member, b->member);
	return order ? order : (a->member.data > b->member.data) - (a->member.data < b->member.data);
}

static int by_score(const void *a, const void *b) { return coll_compare(VALUE_ZSET, a, b); }

uint32_t coll_builder_finish(const struct coll_builder *b, struct buf *out)
{
	CLEANUP(free_ptr)
	struct coll_item *items = b->type == VALUE_LIST || b->count == 0 ? NULL : xmalloc(b->count * sizeof *items);
	return coll_builder_finish_in(b, items, out);
}

uint32_t coll_builder_finish_in(const struct coll_builder *b, struct coll_item *items, struct buf *out)
{
	if (b->count == 0)
		return 0;
	if (b->type == VALUE_LIST) {
		coll_append_header(out, b->count);
		buf_append_slice(out, buf_slice(&b->items));
		return b->count;
	}
	struct reader in = reader_of(buf_slice(&b->items));
	for (uint32_t i = 0; i < b->count; i++)
		items[i] = coll_read_item(&in, b->type);
	KV_ASSERT(!in.failed);
	qsort(items, b->count, sizeof *items, by_member_then_age);
	uint32_t count = 0;
	for (uint32_t i = 0; i < b->count; i++)
		if (i + 1 == b->count || !slice_equal(items[i].member, items[i + 1].member))
			items[count++] = items[i];
	if (b->type == VALUE_ZSET)
		qsort(items, count, sizeof *items, by_score);
	size_t start = out->size;
	coll_append_header(out, count);
	for (uint32_t i = 0; i < count; i++)
		coll_append_to_value(out, start, b->type, &items[i]);
	return count;
}
