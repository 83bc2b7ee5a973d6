/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/parts.h"

#include "base/arena.h"
#include "collection/builder.h"
#include "collection/walk.h"

struct cut {
	struct coll_parts *parts;
	size_t size_limit;
	struct coll_builder builder;
	struct arena pages;
	struct buf page;
};

static struct slice get_page(void *context, const struct coll_ref *ref)
{
	struct cut *c = context;
	buf_clear(&c->page);
	c->parts->read(c->parts, ref, &c->page);
	struct slice page = buf_slice(&c->page);
	return coll_page_stamp(page) == ref->stamp ? arena_copy(&c->pages, page) : slice_of(NULL, 0);
}

static bool add_item(void *context, const struct coll_item *item)
{
	struct cut *c = context;
	size_t size = COLL_HEADER_SIZE + c->builder.items.size + coll_item_size(c->builder.type, item);
	c->parts->more = c->builder.count > 0 && size > c->size_limit;
	if (!c->parts->more)
		coll_builder_add(&c->builder, item);
	return !c->parts->more;
}

static enum coll_status add_salvaged(struct cut *c)
{
	struct coll_item item;
	for (struct coll_iter it = c->parts->rest; coll_iter_next(&it, &item) && add_item(c, &item);)
		c->parts->rest = it;
	return COLL_DONE;
}

bool coll_parts_next(struct coll_parts *parts, size_t size_limit, struct buf *out)
{
	KV_ASSERT(parts->number == 0 || parts->more);
	struct cut c = {parts, size_limit, coll_builder_of(parts->type), ARENA_INIT(SIZE_MAX), BUF_INIT};
	const struct coll_pages pages = {.get = get_page, .context = &c};
	struct coll_walk walk = {.type = parts->type,
				 .value = parts->root,
				 .pages = &pages,
				 .visit = add_item,
				 .context = &c,
				 .position = parts->position};
	enum coll_status status = parts->salvaged.size > 0 ? add_salvaged(&c) : coll_walk(&walk);
	parts->position += c.builder.count;
	parts->number++;
	buf_clear(out);
	bool whole = (status == COLL_DONE || parts->more) && coll_builder_finish(&c.builder, out) > 0;
	parts->more &= whole;
	coll_builder_release(&c.builder);
	arena_release(&c.pages);
	buf_release(&c.page);
	return whole;
}
