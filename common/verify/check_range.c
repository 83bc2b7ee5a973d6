/* SPDX-License-Identifier: Apache-2.0 */
#include "verify/check_range.h"

#define TEXT(slice) (int)(slice).size, (const char *)(slice).data

static bool comes_before(const struct range_page *page, struct slice a, struct slice b)
{
	return page->reverse ? slice_compare(b, a) < 0 : slice_compare(a, b) < 0;
}

static bool is_asked(const struct range_page *page, struct slice key)
{
	return key.size >= page->prefix.size && slice_equal(slice_of(key.data, page->prefix.size), page->prefix) &&
	       slice_compare(key, page->from) >= 0 && (page->to.size == 0 || slice_compare(key, page->to) < 0) &&
	       (page->cursor.size == 0 || comes_before(page, page->cursor, key));
}

void range_page_begin(struct range_page *page, struct history *h, usec_t now_us)
{
	page->first_op = h->count;
	for (uint32_t key = 0; key < h->key_count; key++) {
		if (!is_asked(page, page->names[key]))
			continue;
		struct history_op *op = history_invoke(h, now_us);
		op->kind = HISTORY_GET;
		op->key = key;
		op->level = page->level;
		op->replies = page->replies;
		op->region = page->region;
		op->client = page->client;
		op->node = page->node;
		op->attempts = 1;
	}
	page->op_count = h->count - page->first_op;
}

static bool is_known(const struct range_page *page, const struct history *h, struct slice name)
{
	for (uint32_t key = 0; key < h->key_count; key++) {
		if (slice_equal(page->names[key], name))
			return true;
	}
	return false;
}

static bool check_form(const struct range_page *page, const struct history *h, const struct range_item *items,
		       uint32_t count, struct slice cursor, struct verdict *v)
{
	if (page->limit != 0 && count > page->limit)
		return verdict_fail(v, "range", UINT32_MAX, "a page has %u keys, and at most %u were asked for",
				    count, page->limit);
	if (cursor.size > 0 && !is_asked(page, cursor))
		return verdict_fail(v, "range", UINT32_MAX, "the cursor '%.*s' is not in the rest of the range",
				    TEXT(cursor));
	for (uint32_t i = 0; i < count; i++) {
		struct slice key = items[i].key;
		const char *flaw = NULL;
		if (!is_asked(page, key))
			flaw = "is outside the range, or was on an earlier page";
		else if (i > 0 && !comes_before(page, items[i - 1].key, key))
			flaw = "is repeated or out of order";
		else if (cursor.size > 0 && comes_before(page, cursor, key))
			flaw = "lies beyond the page's cursor, so the next page would repeat it";
		else if (!is_known(page, h, key))
			flaw = "was never written";
		if (flaw)
			return verdict_fail(v, "range", UINT32_MAX, "the key '%.*s' %s", TEXT(key), flaw);
	}
	return true;
}

bool range_page_end(const struct range_page *page, struct history *h, const struct range_item *items,
		    uint32_t count, struct slice cursor, usec_t now_us, struct verdict *v)
{
	KV_ASSERT(page->first_op + page->op_count <= h->count);
	if (!check_form(page, h, items, count, cursor, v))
		return false;
	for (uint32_t index = page->first_op; index < page->first_op + page->op_count; index++) {
		struct history_op *op = &h->ops[index];
		struct slice name = page->names[op->key];
		if (cursor.size > 0 && comes_before(page, cursor, name))
			continue;
		uint32_t i = 0;
		while (i < count && !slice_equal(items[i].key, name))
			i++;
		if (i == count) {
			history_complete(h, index, now_us, HISTORY_ABSENT, KV_NOT_FOUND);
			continue;
		}
		op->value = items[i].content;
		op->version = items[i].version;
		op->ttl_ms = items[i].expires;
		history_complete(h, index, now_us, HISTORY_DONE, KV_OK);
	}
	return true;
}
