/* SPDX-License-Identifier: Apache-2.0 */
/** Cuts a large collection into plain values (encoding.h), for files and for loading it. Pure. */
#ifndef KV_COLLECTION_PARTS_H
#define KV_COLLECTION_PARTS_H

#include "collection/page.h"

enum { COLL_PART_SIZE = 1 << 20 }; /* bytes; what the tools write */

/** The caller sets the first three fields and zeroes the rest. Only coll_salvage (salvage.h) makes it own memory. */
struct coll_parts {
	enum value_type type;
	struct slice root;
	/** Appends the stored value of the page with REF's number to OUT; nothing if there is none. Of several, the one with REF's stamp. */
	void (*read)(struct coll_parts *parts, const struct coll_ref *ref, struct buf *out);

	uint32_t number;       /* read-only: of the last part, from 1 */
	bool more;             /* read-only: another part follows it */
	uint32_t position;     /* private, and all below */
	struct buf salvaged;   /* a plain value that stands in for the root */
	struct coll_iter rest; /* of it */
};

/** Fits CLEANUP. */
static inline void coll_parts_release(struct coll_parts *parts) { buf_release(&parts->salvaged); }

/** Replaces OUT with the next part: at most SIZE_LIMIT bytes, or one item. False if a page is missing or malformed. */
MUST_USE bool coll_parts_next(struct coll_parts *parts, size_t size_limit, struct buf *out);

#endif
