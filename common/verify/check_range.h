/* SPDX-License-Identifier: Apache-2.0 */
/**
 * Checks the promise of an ordered scan, page by page.
 *
 * The form of a page is checked at once: its keys were asked for, are in order and are not too many, and its cursor
 * lies at or beyond the last of them. So a scan that follows the cursors neither repeats a key nor stands still.
 *
 * The content is left to the checkers of single keys (verify.h). A page covers the keys from its start to its cursor,
 * and enters the history as a get of each of them at the scan's level: one that it does not list was read as absent. A
 * key that is skipped, or listed after its deletion, therefore fails as a get would.
 */
#ifndef KV_VERIFY_CHECK_RANGE_H
#define KV_VERIFY_CHECK_RANGE_H

#include "verify/history.h"

/** A request for one page. An empty slice is no bound. All slices are borrowed until range_page_end. */
struct range_page {
	struct slice prefix;
	struct slice from, to; /* `to` is excluded */
	struct slice cursor;   /* of the page before */
	bool reverse;
	uint32_t limit; /* 0: none */
	enum history_level level;
	enum history_replies replies;
	uint32_t region; /* as in struct history_op */
	uint32_t client;
	uint16_t node;
	const struct slice
		*names; /* of each key of the history, by number; the bucket has no others in the range */

	uint32_t first_op, op_count; /* private: its gets in the history */
};

struct range_item {
	struct slice key;
	uint64_t content;
	struct stamp version;
	bool expires;
};

/** Call before the request is sent. If no page comes, nothing more is needed: its gets stay unanswered. */
void range_page_begin(struct range_page *page, struct history *h, usec_t now_us);

/** The page has come, with CURSOR, which is empty at the end. Returns false and fills V if its form is wrong. */
bool range_page_end(const struct range_page *page, struct history *h, const struct range_item *items,
		    uint32_t count, struct slice cursor, usec_t now_us, struct verdict *v);

#endif
