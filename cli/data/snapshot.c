/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/snapshot.h"

#include <kv/archive.h>

#include "cli/text/interrupt.h"
#include "collection/limits.h"

struct copy {
	struct kv_client *client;
	struct kv_options options;
	struct kv_slice key;
	struct page_spool *spool; /* a marked page has all its descendants there */
	struct buf wanted;        /* of struct coll_ref */
	bool torn;                /* a page of this round's root is gone */
};

static const struct coll_ref *refs_in(const struct buf *refs, size_t *ret_count)
{
	*ret_count = refs->size / sizeof(struct coll_ref);
	return (const struct coll_ref *)(const void *)refs->data;
}

static enum kv_status ask(const struct copy *c, const struct coll_ref *refs, size_t count, struct kv_item *item,
			  struct error *err)
{
	struct kv_page_ref pages[KV_ARCHIVE_PAGES_MAX] = {0};
	struct kv_error why;
	struct kv_options options = c->options;
	if (count > 0) /* a strong read would wait for the flush that replaces them */
		options.level = KV_LEVEL_EVENTUAL;
	KV_ASSERT(count <= ARRAY_SIZE(pages));
	for (size_t i = 0; i < count; i++)
		pages[i] = (struct kv_page_ref){refs[i].tree, refs[i].number, refs[i].stamp};
	for (int tries = 0; !interrupt_pending(); tries++) {
		kv_item_release(item);
		enum kv_status status = kv_archive_pages(c->client, &options, c->key, pages, count, item, &why);
		if (status == KV_OK)
			return KV_OK;
		if (tries == SNAPSHOT_RETRIES || (status_class(status) != STATUS_RETRY && status != KV_DEADLINE))
			return error_set(err, status, "%s", why.message);
	}
	return error_set(err, KV_CLOSED, "interrupted");
}

/** Adds the topmost pages below PARENT that the spool lacks to those wanted. False if there are any, or PARENT is malformed. */
static bool want_children(struct copy *c, struct slice parent, uint64_t tree, unsigned depth)
{
	CLEANUP(buf_release) struct buf children = BUF_INIT, bytes = BUF_INIT;
	bool whole = depth <= COLL_HEIGHT_MAX && coll_children(parent, tree, &children);
	size_t count;
	const struct coll_ref *refs = refs_in(&children, &count);
	if (coll_page_stamp(parent) == 0)
		count = MIN(count, (size_t)1); /* the second tree of a sorted set has the same items */
	for (size_t i = 0; i < count; i++) {
		struct spooled_page *page = page_spool_find(c->spool, &refs[i]);
		if (!page) {
			buf_append(&c->wanted, &refs[i], sizeof *refs);
		} else if (!page->marked) {
			buf_clear(&bytes);
			page_spool_read(c->spool, &refs[i], &bytes);
			page->marked = want_children(c, buf_slice(&bytes), tree, depth + 1);
		}
		whole &= page && page->marked;
	}
	return whole;
}

/** Fetches the pages that are wanted, whose children are wanted afterwards. Upper levels change most often, so they go first. */
static enum kv_status copy_level(struct copy *c, struct error *err)
{
	CLEANUP(buf_release) struct buf level = c->wanted;
	CLEANUP(kv_item_release) struct kv_item item = {0};
	size_t count;
	const struct coll_ref *refs = refs_in(&level, &count);
	c->wanted = BUF_INIT;
	for (size_t i = 0; i < count;) {
		enum kv_status status = ask(c, refs + i, MIN(count - i, (size_t)KV_ARCHIVE_PAGES_MAX), &item, err);
		if (status != KV_OK)
			return status;
		struct coll_item page;
		for (struct coll_iter it = coll_iter_of(VALUE_LIST, ctl_bytes(item.value));
		     i < count && coll_iter_next(&it, &page); i++) {
			c->torn |= page.member.size == 0;
			if (page.member.size == 0)
				continue;
			if (page_spool_put(c->spool, &refs[i], page.member, err) != KV_OK)
				return KV_IO;
			page_spool_find(c->spool, &refs[i])->marked =
				want_children(c, page.member, refs[i].tree, /* depth= */ 0);
		}
	}
	return KV_OK;
}

static void read_page(struct coll_parts *parts, const struct coll_ref *ref, struct buf *out)
{
	page_spool_read(&container_of(parts, struct snapshot, parts)->spool, ref, out);
}

enum kv_status snapshot_take(struct snapshot *s, struct kv_client *client, const struct kv_options *options,
			     struct kv_slice key, struct error *err)
{
	struct copy c = {.client = client, .options = *options, .key = key, .spool = &s->spool, .torn = true};
	enum kv_status status = KV_OK;
	if (c.options.timeout_ms == 0)
		c.options.timeout_ms = SNAPSHOT_TIMEOUT_MS;
	for (int round = 0; status == KV_OK && c.torn && round < SNAPSHOT_ROUNDS_MAX; round++) {
		struct coll_root root;
		status = ask(&c, NULL, 0, &s->item, err);
		s->parts = (struct coll_parts){(enum value_type)kv_item_type(&s->item), ctl_bytes(s->item.value),
					       .read = read_page};
		c.torn = false;
		if (status == KV_OK && s->parts.type != VALUE_STRING && coll_root_read(s->parts.root, &root))
			want_children(&c, s->parts.root, root.tree, /* depth= */ 0);
		while (status == KV_OK && c.wanted.size > 0)
			status = copy_level(&c, err);
		c.options.level = KV_LEVEL_STRONG; /* the marks hold only if no later root is an older one */
	}
	buf_release(&c.wanted);
	if (status == KV_OK && c.torn)
		return error_set(
			err, KV_CONFLICT,
			"the collection changes faster than it can be read, or lacks a page; try again, or use kvctl backup");
	return status;
}

void snapshot_release(struct snapshot *s)
{
	kv_item_release(&s->item);
	page_spool_release(&s->spool);
}
