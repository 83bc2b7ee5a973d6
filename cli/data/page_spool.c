/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/data/page_spool.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#include "base/fd.h"
#include "base/hash.h"
#include "cli/text/spool.h"

static uint64_t hash_of(const struct coll_ref *ref) { return hash_u64(hash_u64(ref->tree) + ref->number); }

static struct spooled_page *find_any(const struct page_spool *spool, const struct coll_ref *ref)
{
	for (struct hmap_node *node = hmap_first_same(&spool->pages, hash_of(ref)); node;
	     node = hmap_next_same(node)) {
		struct spooled_page *page = container_of(node, struct spooled_page, node);
		if (page->ref.tree == ref->tree && page->ref.number == ref->number)
			return page;
	}
	return NULL;
}

struct spooled_page *page_spool_find(const struct page_spool *spool, const struct coll_ref *ref)
{
	struct spooled_page *page = find_any(spool, ref);
	return page && page->ref.stamp == ref->stamp ? page : NULL;
}

enum kv_status page_spool_put(struct page_spool *spool, const struct coll_ref *ref, struct slice bytes,
			      struct error *err)
{
	KV_ASSERT(bytes.size > 0 && bytes.size <= UINT32_MAX / 2);
	if (spool->end == 0 && (spool->fd = spool_open_file()) < 0)
		return spool_fail("the collection", err);
	struct spooled_page *page = find_any(spool, ref);
	if (!page) {
		page = xcalloc(1, sizeof *page);
		hmap_add(&spool->pages, &page->node, hash_of(ref));
	}
	page->ref = *ref;
	page->marked = false;
	page->size = (uint32_t)bytes.size;
	if (page->size > page->room) {
		page->room = MAX(page->size, 2 * page->room);
		page->offset = spool->end;
		spool->end += page->room;
	}
	return lseek(spool->fd, (off_t)page->offset, SEEK_SET) >= 0 && fd_write_all(spool->fd, bytes)
		       ? KV_OK
		       : spool_fail("the collection", err);
}

void page_spool_read(const struct page_spool *spool, const struct coll_ref *ref, struct buf *out)
{
	const struct spooled_page *page = page_spool_find(spool, ref);
	if (page &&
	    pread(spool->fd, buf_extend(out, page->size), page->size, (off_t)page->offset) != (ssize_t)page->size)
		out->size -= page->size;
}

void page_spool_release(struct page_spool *spool)
{
	for (struct hmap_node *node = hmap_first(&spool->pages), *next; node; node = next) {
		next = hmap_next(&spool->pages, node);
		free(container_of(node, struct spooled_page, node));
	}
	hmap_release(&spool->pages);
	if (spool->end != 0)
		close(spool->fd);
	*spool = (struct page_spool){0};
}
