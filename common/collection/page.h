/* SPDX-License-Identifier: Apache-2.0 */
/**
 * A large collection as its keepers see it: a root, which is the key's value, and the pages that it names.
 *
 * A value is either plain (encoding.h) or a root. Commands read pages and change only the root; flushes (flush.h) write pages.
 * A parent names each child by number and stamp, so any copy of a page with that stamp is the right one. A page is rewritten
 * whenever one below it is. All functions are pure and take untrusted bytes.
 */
#ifndef KV_COLLECTION_PAGE_H
#define KV_COLLECTION_PAGE_H

#include "collection/encoding.h"

/** The last two are the root of a hash with an index by expiry (field_expiry.h), and a page of that index. */
enum { COLL_FORMAT_ROOT = 2, COLL_FORMAT_PAGE = 3, COLL_FORMAT_EXPIRING_ROOT = 5, COLL_FORMAT_EXPIRY_PAGE = 6 };

/** No page has this stamp. A repair asks with it for whatever is stored under a number. */
enum { COLL_STAMP_ANY = 0 };

struct coll_ref {
	uint64_t tree;
	uint64_t number; /* from 1. A rewritten page keeps its number; that of a deleted page is never used again */
	uint64_t stamp;  /* of the flush that wrote it last */
};

/** Where pages come from. */
struct coll_pages {
	/**
	 * The page with REF's stamp, borrowed until the call into this library returns. If it is not at hand, this notes REF
	 * and returns an empty slice. One call may ask for many missing pages, and for the same one repeatedly.
	 */
	struct slice (*get)(void *context, const struct coll_ref *ref);
	void *context;
};

enum coll_status {
	COLL_DONE,
	COLL_MISSING,   /* load the pages that `get` lacked, keep those that it returned, and call again */
	COLL_PAUSED,    /* let others work, and call again */
	COLL_MALFORMED, /* a command replies with an error instead */
};

/** The fields of a hash that have an expiry, whether or not it has passed. Zeroed, there are none. */
struct coll_expiring {
	uint32_t count;
	uint64_t first_ms, last_ms;
};

struct coll_root {
	uint32_t count; /* of items */
	struct coll_expiring expiring;
	uint64_t tree;
	uint64_t stamp;     /* of the last flush */
	uint64_t next_page; /* above every page number so far */
	uint64_t
		size; /* an estimate of the bytes of the plain value. An overwrite changes it by the exact difference */
};

static inline bool coll_is_root(enum value_type type, struct slice value)
{
	return type != VALUE_STRING && value.size > 0 &&
	       (value.data[0] == COLL_FORMAT_ROOT || value.data[0] == COLL_FORMAT_EXPIRING_ROOT);
}

/** Reads the header, in constant time. False if VALUE is not a root. */
MUST_USE bool coll_root_read(struct slice value, struct coll_root *ret);

/** 0 if PAGE is not a page. */
uint64_t coll_page_stamp(struct slice page);

/**
 * Appends to REFS a struct coll_ref for each page that BYTES, a root or a page of TREE, names. False if it is malformed.
 * A root names at most two. coll_walk and coll_flatten read only below the first.
 */
MUST_USE bool coll_children(struct slice bytes, uint64_t tree, struct buf *refs);

#endif
