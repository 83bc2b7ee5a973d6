/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Byte order without an index: selects the first items of an unordered stream in bounded memory.
 *
 * Items are copied until they exceed the budget. Then they are sorted and the later half is dropped, as is every later
 * item from then on. What remains is a gapless start of the sorted stream; another pass finds what follows it.
 *
 * The sort owns its copies.
 */
#ifndef KV_CLIENT_SCAN_SORT_H
#define KV_CLIENT_SCAN_SORT_H

#include "proto/msg.h"

#define SCAN_SORT_BUDGET ((size_t)64 << 20) /* bytes */

/** Set `budget` and `reverse`, and zero the rest. */
struct scan_sort {
	size_t budget;
	bool reverse;

	struct scan_item *items; /* in order after scan_sort_finish */
	uint32_t count;
	struct slice last; /* empty: nothing was dropped. Otherwise the key of the last item in order. */

	uint32_t room; /* private */
	size_t size;   /* private */
};

/** Offers ITEM, whose key was not offered before. False: out of memory, and it was not taken. */
bool scan_sort_add(struct scan_sort *sort, const struct scan_item *item);

void scan_sort_finish(struct scan_sort *sort);

/** Frees the items. The sort can be used for another pass. */
void scan_sort_clear(struct scan_sort *sort);

#endif
