/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Pages of large collections in a nameless file in $TMPDIR, by default /var/tmp. Tools get pages in another order than that of
 * the items, and a collection need not fit into memory. The index takes about 80 bytes a page. One owner.
 */
#ifndef KV_CLI_DATA_PAGE_SPOOL_H
#define KV_CLI_DATA_PAGE_SPOOL_H

#include "base/hmap.h"
#include "base/status.h"
#include "collection/page.h"

struct spooled_page {
	struct coll_ref ref;   /* read-only */
	bool marked;           /* public; cleared when the page is replaced */
	struct hmap_node node; /* private, and all below */
	uint64_t offset;
	uint32_t size, room;
};

/** Zero-initialised is valid. */
struct page_spool {
	struct hmap pages;
	int fd; /* valid if `end` is not 0 */
	uint64_t end;
};

/** Leaves an empty spool. Fits CLEANUP. */
void page_spool_release(struct page_spool *spool);

/** Stores BYTES, which are not empty, in place of any page with REF's tree and number. KV_IO. */
enum kv_status page_spool_put(struct page_spool *spool, const struct coll_ref *ref, struct slice bytes,
			      struct error *err);

/** The page with REF's tree, number and stamp, or NULL. */
struct spooled_page *page_spool_find(const struct page_spool *spool, const struct coll_ref *ref);

/** Appends the bytes of that page; nothing if there is none, or if they cannot be read. */
void page_spool_read(const struct page_spool *spool, const struct coll_ref *ref, struct buf *out);

#endif
