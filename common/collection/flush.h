/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Moves the changes that a root has buffered into pages, as a B-epsilon tree does, and converts a plain value to a root.
 *
 * A flush is planned from one version of a root, and applied to that or any later one, so that it cannot starve on a busy key.
 * The caller commits the pages and the step on the root in one transaction. A flush never changes the items. Its size is bounded,
 * so a large command takes several: flush until none is due. All functions are pure and take untrusted bytes.
 */
#ifndef KV_COLLECTION_FLUSH_H
#define KV_COLLECTION_FLUSH_H

#include "collection/limits.h"
#include "collection/page.h"

struct coll_page_write {
	uint64_t number;
	struct buf bytes; /* empty: delete the page */
};

struct coll_flush {
	/* The caller sets these and zeroes the rest. */
	enum value_type type;
	struct slice value; /* a committed version */
	const struct coll_pages *pages;
	uint32_t page_size;  /* at least COLL_PAGE_SIZE_MIN. It may differ from one flush to the next */
	uint32_t budget;     /* pages to write or delete. Finishing what was begun can take about twice as many */
	uint64_t stamp;      /* unique to this attempt, not 0 */
	uint64_t tree;       /* the ID that a plain value gets, not 0 */
	uint32_t place_bits; /* for a tree that has had no page yet, as in page_place_start */
	uint32_t effort;     /* work after which a conversion pauses, such as COLL_EFFORT; 0: never */

	struct buf step; /* for coll_flush_apply. Empty: there is nothing to do */
	uint32_t write_count;
	struct coll_page_write *writes;     /* each number once */
	struct coll_conversion *conversion; /* private */
};

/** Whether VALUE should be converted or flushed. Constant time. */
bool coll_flush_is_due(enum value_type type, struct slice value, uint32_t page_size);

/** The size up to which a plain value of any type can be converted. */
uint32_t coll_flush_room(uint32_t page_size);

/** Replaces the results in FLUSH, which count only after COLL_DONE. After COLL_PAUSED, `value` must stay as it is. */
MUST_USE enum coll_status coll_flush_plan(struct coll_flush *flush);

/** Frees the results. Fits CLEANUP. */
void coll_flush_release(struct coll_flush *flush);

/** Appends what STEP makes of VALUE. Reads no page. False if another flush came first, or the key holds something else now. */
MUST_USE bool coll_flush_apply(struct slice step, enum value_type type, struct slice value, struct buf *out);

#endif
