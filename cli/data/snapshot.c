/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/snapshot.h"

#include <kv/archive.h>

#include "cli/ctl/rate_limit.h"
#include "cli/text/interrupt.h"
#include "collection/limits.h"
#include "collection/page_key.h"
#include "collection/page_place.h"

struct copy {
	struct kv_client *client;
	struct kv_options options;
	struct kv_slice key;
	struct page_spool *spool; /* a marked page has all its descendants there */
	struct buf wanted;        /* of struct coll_ref */
	bool torn;                /* a page of this round's root is gone */
	bool thorough;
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
	if (count > 0) { /* a strong read would wait for the flush that replaces them */
		options.level = KV_LEVEL_EVENTUAL;
		options.replies = KV_REPLIES_ONE;
	}
	KV_ASSERT(count <= ARRAY_SIZE(pages));
	for (size_t i = 0; i < count; i++)
		pages[i] = (struct kv_page_ref){refs[i].tree, refs[i].number,
						c->thorough ? COLL_STAMP_ANY : refs[i].stamp};
	for (int tries = 0; !interrupt_pending(); tries++) {
		kv_item_release(item);
		enum kv_status status = RATE_LIMIT_RETRY(
			&why, kv_archive_pages(c->client, &options, c->key, pages, count, item, &why));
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
	if (coll_page_stamp(parent) == 0 && !c->thorough)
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
			bool is_gone = page.member.size == 0 || coll_page_stamp(page.member) != refs[i].stamp;
			c->torn |= is_gone;
			if (is_gone)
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

/** Element INDEX of a reply with pages. */
static bool element_of(const struct kv_item *item, uint64_t index, struct coll_item *ret)
{
	struct coll_iter it = coll_iter_of(VALUE_LIST, ctl_bytes(item->value));
	bool found = index < it.left;
	for (uint64_t i = 0; found && i <= index; i++)
		found = coll_iter_next(&it, ret);
	return found;
}

/** Unless the anchor names the key, the sweeper will delete the pages. */
static enum kv_status check_anchor(struct copy *c, uint64_t tree, struct error *err)
{
	CLEANUP(kv_item_release) struct kv_item item = {0};
	struct coll_item owner;
	enum kv_status status = ask(c, &(struct coll_ref){tree, .number = PAGE_ANCHOR}, 1, &item, err);
	c->torn |= !element_of(&item, 0, &owner) || !slice_equal(owner.member, ctl_bytes(c->key));
	return status;
}

/** It gets its roots and pages one by one. */
static bool is_standby(struct kv_client *client)
{
	struct kv_archive_info info = {.size = sizeof info};
	return kv_archive_info(client, &info, NULL) == KV_OK && info.standby;
}

/** All zero unless ITEM is a root. */
static struct coll_root root_in(const struct kv_item *item)
{
	struct coll_root root;
	bool is_root = kv_item_type(item) != KV_TYPE_STRING && coll_root_read(ctl_bytes(item->value), &root);
	return is_root ? root : (struct coll_root){0};
}

static struct copy copy_of(struct snapshot *s, struct kv_client *client, const struct kv_options *options,
			   struct kv_slice key)
{
	struct copy c = {.client = client,
			 .options = *options,
			 .key = key,
			 .spool = &s->spool,
			 .torn = true,
			 .thorough = s->thorough};
	if (c.options.timeout_ms == 0)
		c.options.timeout_ms = SNAPSHOT_TIMEOUT_MS;
	return c;
}

enum kv_status snapshot_take(struct snapshot *s, struct kv_client *client, const struct kv_options *options,
			     struct kv_slice key, struct error *err)
{
	struct copy c = copy_of(s, client, options, key);
	enum kv_status status = KV_OK;
	struct coll_root root = {0};
	for (int round = 0; status == KV_OK && c.torn && round < SNAPSHOT_ROUNDS_MAX; round++) {
		uint64_t stamp_before = root.stamp;
		if ((status = ask(&c, NULL, 0, &s->item, err)) != KV_OK)
			break;
		s->parts = (struct coll_parts){(enum value_type)kv_item_type(&s->item), ctl_bytes(s->item.value),
					       .read = read_page};
		root = root_in(&s->item);
		c.torn = false;
		if (root.tree != 0)
			want_children(&c, s->parts.root, root.tree, /* depth= */ 0);
		while (status == KV_OK && c.wanted.size > 0)
			status = copy_level(&c, err);
		if (status == KV_OK && root.tree != 0 && c.thorough && !c.torn)
			status = check_anchor(&c, root.tree, err);
		if (status == KV_OK && c.torn && root.stamp == stamp_before && !is_standby(client))
			status = error_set(err, KV_CHECK_FAILED, "the collection " PAGE_LOST_TEXT);
		c.options.level = KV_LEVEL_STRONG; /* the marks hold only if no later root is an older one */
	}
	buf_release(&c.wanted);
	if (status == KV_OK && c.torn)
		return error_set(
			err, KV_CONFLICT,
			"the collection changes faster than it can be read; try again, or use kvctl backup");
	return status;
}

/* ---- Salvaging ---- */

struct snapshot_search {
	struct coll_parts parts;
	struct copy copy;
	struct kv_item batch; /* the pages that were asked for last */
	struct coll_ref asked[KV_ARCHIVE_PAGES_MAX];
	size_t asked_count;
	struct error error;
};

/** The search for strays tries one number after the other, so those are read ahead. */
static void read_any_page(struct coll_parts *parts, const struct coll_ref *ref, struct buf *out)
{
	struct snapshot_search *s = container_of(parts, struct snapshot_search, parts);
	struct coll_item page;
	page_spool_read(s->copy.spool, ref, out);
	if (out->size > 0 || s->error.status != KV_OK)
		return;

	size_t at = 0;
	while (at < s->asked_count && s->asked[at].number != ref->number)
		at++;
	if (!element_of(&s->batch, at, &page)) {
		s->asked_count = ref->stamp == COLL_STAMP_ANY ? ARRAY_SIZE(s->asked) : 1;
		s->asked[0] = (struct coll_ref){ref->tree, .number = ref->number};
		for (size_t i = 1; i < s->asked_count; i++)
			s->asked[i] = (struct coll_ref){
				ref->tree, .number = page_place_next(ref->tree, s->asked[i - 1].number + 1)};
		if (ask(&s->copy, s->asked, s->asked_count, &s->batch, &s->error) != KV_OK ||
		    !element_of(&s->batch, 0, &page))
			return;
	}
	buf_append_slice(out, page.member);
}

enum kv_status snapshot_salvage(struct snapshot *s, struct kv_client *client, const struct kv_options *options,
				struct kv_slice key, struct coll_salvage *ret, struct error *err)
{
	KV_ASSERT(s->thorough && options->level == KV_LEVEL_STRONG);
	struct snapshot_search search = {s->parts, .copy = copy_of(s, client, options, key)};
	search.parts.read = read_any_page;
	coll_salvage(&search.parts, ret);
	s->parts = search.parts;
	s->parts.read = read_page;
	if (search.error.status == KV_OK && ask(&search.copy, NULL, 0, &search.batch, &search.error) == KV_OK &&
	    root_in(&search.batch).stamp != root_in(&s->item).stamp)
		(void)error_set(&search.error, KV_CONFLICT, "the collection has changed while it was read");
	kv_item_release(&search.batch);
	*err = search.error;
	return err->status;
}

void snapshot_release(struct snapshot *s)
{
	kv_item_release(&s->item);
	coll_parts_release(&s->parts);
	page_spool_release(&s->spool);
}
