/* SPDX-License-Identifier: Apache-2.0 */
/**
 * An iterator over the pages of a bucket: it says which page to request next, and owns the fallback from the index.
 *
 * With the key index, RANGE requests list the whole bucket in byte order. If a node responds that the bucket has no
 * usable index, the scan starts again with SCAN requests, partition by partition. The two orders have nothing in common,
 * so whoever has used keys already must forget them, skip them or accept them twice.
 *
 * The fields are public, so that a scan can be saved in a cursor and resumed. A zeroed pager starts in partition order.
 * No clock and no I/O. Inline, because replication/ links only base/.
 */
#ifndef KV_PROTO_SCAN_PAGER_H
#define KV_PROTO_SCAN_PAGER_H

#include "base/buf.h"
#include "proto/msg.h"

struct scan_pager {
	bool indexed;
	uint32_t partition; /* of the next page; 0 with the index. At the end it is the number of partitions. */
	struct buf cursor;  /* where that page begins; empty: at the start. The owner releases it. */
};

/** Moves to the page that begins after CURSOR, which must not point into the pager. */
static inline void scan_pager_seek(struct scan_pager *p, bool indexed, uint32_t partition, struct slice cursor)
{
	p->indexed = indexed;
	p->partition = partition;
	buf_clear(&p->cursor);
	buf_append_slice(&p->cursor, cursor);
}

/**
 * Makes M the request for the next page. The caller has set what it asks for; bounds are dropped without the index. The
 * partition ROUTE picks the shard that merges an ordered page. M borrows the pager's cursor.
 */
static inline void scan_pager_fill(const struct scan_pager *p, uint32_t route, struct msg *m)
{
	m->opcode = p->indexed ? OP_RANGE : OP_SCAN;
	m->request.partition = (uint16_t)(p->indexed ? route : p->partition);
	m->request.cursor = buf_slice(&p->cursor);
	if (!p->indexed)
		m->request.range = (struct msg_range){0};
}

/** Moves past a page that came with CURSOR. False if that was the last page of all PARTITIONS. */
static inline bool scan_pager_advance(struct scan_pager *p, struct slice cursor, uint32_t partitions)
{
	KV_ASSERT(p->partition < partitions);
	uint32_t after = p->indexed ? partitions : p->partition + 1;
	scan_pager_seek(p, p->indexed, cursor.size > 0 ? p->partition : after, cursor);
	return p->partition < partitions;
}

/** The request for the next page failed with STATUS. True if the scan therefore starts again without the index. */
MUST_USE static inline bool scan_pager_fall_back(struct scan_pager *p, enum kv_status status)
{
	if (!p->indexed || status != KV_UNSUPPORTED)
		return false;
	scan_pager_seek(p, /* indexed= */ false, 0, slice_of(NULL, 0));
	return true;
}

#endif
