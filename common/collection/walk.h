/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Streams the items of a plain value or a root, in memory that does not grow with the number of pages.
 * Lists and sorted sets come in their order, and paged hashes and sets by the hash of the member.
 */
#ifndef KV_COLLECTION_WALK_H
#define KV_COLLECTION_WALK_H

#include "collection/page.h"

struct coll_walk {
	enum value_type type;
	struct slice value;
	const struct coll_pages *pages;
	/** ITEM is borrowed for the call. Returning false pauses the walk after it. */
	bool (*visit)(void *context, const struct coll_item *item);
	void *context;
	uint32_t position; /* items visited so far */
};

/** Goes on from `position`. At a missing page it asks for the following ones too. WALK owns nothing. */
MUST_USE enum coll_status coll_walk(struct coll_walk *walk);

#endif
