/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Collects the items of a large collection that has lost pages, or whose pages are of different ages.
 *
 * A parent knows how many items each child has. So the pages that the root still reaches give exactly their items, with **holes** between them.
 * The other pages of the tree are **strays**: those below a lost page, and those with another stamp. They are found by trying page numbers,
 * and their items fill the holes. Those items are uncertain, because the changes that were buffered above them are unknown: one may have
 * been removed or overwritten since. A list has no order but that of its pages, so there they may also be repeated or out of place.
 *
 * A sorted set has each item in two trees, and loses only those that both have lost. Pure, and for untrusted bytes.
 */
#ifndef KV_COLLECTION_SALVAGE_H
#define KV_COLLECTION_SALVAGE_H

#include "collection/parts.h"

/** Numbers of items. */
struct coll_salvage {
	uint32_t expected; /* by the root */
	uint32_t kept;
	uint32_t uncertain; /* of those kept */
};

/**
 * Checks the pages that PARTS will read, before its first part. True if one is lacking. PARTS then returns what was salvaged, and has no
 * part if nothing is kept. That takes memory of about four times the size of the collection. RET is always written.
 */
bool coll_salvage(struct coll_parts *parts, struct coll_salvage *ret);

/** Appends the result in words that follow the name of the collection. */
void coll_salvage_describe(const struct coll_salvage *salvage, struct buf *out);

#endif
