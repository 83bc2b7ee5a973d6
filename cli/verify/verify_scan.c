/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/verify/verify_scan.h"

#include "base/clock.h"
#include "cli/verify/verify_value.h"
#include "verify/check_range.h"
#include "verify/verify.h"

enum { GENERATION_STEPS = 100, WRITES_PER_STEP = 3, SHORT_PERCENT = 10, ITEMS_MAX = VERIFY_SCAN_KEYS + 1 };

/* What one scan returned. There is room for one entry too many, so that the checker sees it. */
struct verify_scan_listing {
	struct range_item items[ITEMS_MAX];
	struct buf keys[ITEMS_MAX];
	uint32_t count;
	struct buf cursor; /* the library's; empty: at the start, or complete */
	bool complete;
};

static uint32_t below(struct verify_scan *s, uint32_t bound) { return (uint32_t)rng_below(&s->rng, bound); }
static struct kv_slice public_slice(struct slice s) { return kv_slice_of(s.data, s.size); }
static struct kv_client *any_client(struct verify_scan *s)
{
	return verify_load_client(s->load, below(s, s->load->client_count));
}

/* Numbers without padding, so that byte order differs from theirs, and some keys are prefixes of others. */
static void name_keys(struct verify_scan *s, uint32_t generation)
{
	snprintf(s->prefix, sizeof s->prefix, "scan/%u/", generation);
	for (uint32_t key = 0; key < VERIFY_SCAN_KEYS; key++) {
		snprintf(s->texts[key], sizeof s->texts[key], "scan/%u/%u", generation, key);
		s->names[key] = slice_str(s->texts[key]);
	}
}

static void begin_generation(struct verify_scan *s)
{
	name_keys(s, ++s->generation);
	s->steps = 0;
	history_release(&s->history);
	history_init(&s->history, VERIFY_SCAN_KEYS, /* skew_us= */ 0);
	s->history.purges = true;
	s->history.stale_slack_us = s->history.clock_bound_us = USEC_NEVER;
}

static void check_generation(struct verify_scan *s)
{
	uint32_t undecided;
	if (!s->verdict.violated)
		verify_history(&s->history, &s->verdict, &undecided);
	if (!s->verdict.violated || s->verdict.key >= VERIFY_SCAN_KEYS)
		return;
	buf_printf(&s->detail, "key %s, with a get for each scan that covered it:\n", s->texts[s->verdict.key]);
	history_print(&s->history, s->verdict.key, &s->detail);
	s->verdict.key = UINT32_MAX;
}

static struct kv_options strong_options(const struct verify_scan *s)
{
	struct kv_options o = KV_OPTIONS_INIT;
	o.bucket = s->load->bucket;
	o.timeout_ms = s->load->timeout_ms;
	o.level = KV_LEVEL_STRONG;
	return o;
}

/* Returns false if the write failed although it had time. */
static bool write_key(struct verify_scan *s)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT;
	struct kv_options o = strong_options(s);
	struct kv_item item = {0};
	struct kv_error err;
	struct history_op *op = history_invoke(&s->history, clock_mono_us());
	bool hurried = below(s, 100) < SHORT_PERCENT;
	o.timeout_ms = hurried ? 1 : o.timeout_ms;
	op->key = below(s, VERIFY_SCAN_KEYS);
	op->level = HISTORY_STRONG;
	op->kind = below(s, 3) == 0 ? HISTORY_DELETE : HISTORY_PUT;
	op->attempts = 1;
	struct kv_slice key = public_slice(s->names[op->key]);
	if (op->kind == HISTORY_PUT) {
		op->value = ++s->values;
		verify_value_write(op->value, op->key, &value);
		(void)kv_put(any_client(s), &o, key, public_slice(buf_slice(&value)), &item, &err);
	} else {
		(void)kv_del(any_client(s), &o, key, &item, &err);
	}
	if (err.status == KV_OK)
		op->version = (struct stamp){.hi = item.version.hlc, .lo = item.version.id};
	enum history_outcome failure = err.in_doubt ? HISTORY_DOUBT : HISTORY_REFUSED;
	history_complete(&s->history, op->index, clock_mono_us(), err.status == KV_OK ? HISTORY_DONE : failure,
			 err.status);
	kv_item_release(&item);
	return err.status == KV_OK || hurried;
}

static void listing_add(struct verify_scan *s, struct verify_scan_listing *l, const struct kv_entry *entry)
{
	struct range_item *item = &l->items[l->count];
	struct buf *key = &l->keys[l->count++];
	buf_append_slice(key, slice_of(entry->key.data, entry->key.size));
	*item = (struct range_item){.key = buf_slice(key),
				    .content = CONTENT_FOREIGN,
				    .version = {.hi = entry->version.hlc, .lo = entry->version.id}};
	for (uint32_t i = 0; i < VERIFY_SCAN_KEYS; i++)
		if (slice_equal(item->key, s->names[i]))
			item->content = verify_value_content(&s->history,
							     slice_of(entry->value.data, entry->value.size), i);
}

/* Goes on until L has COUNT entries or is complete. Returns false on an error, which is in s->error. */
static bool listing_extend(struct verify_scan *s, const struct range_page *page, uint32_t count,
			   struct verify_scan_listing *l)
{
	struct kv_scan_options o = KV_SCAN_OPTIONS_INIT;
	struct kv_scan *scan;
	struct kv_entry entry;
	o.bucket = s->load->bucket;
	o.timeout_ms = s->load->timeout_ms;
	o.page_items = 1 + below(s, VERIFY_SCAN_KEYS / 2);
	o.prefix = public_slice(page->prefix);
	o.from = public_slice(page->from);
	o.to = public_slice(page->to);
	o.cursor = public_slice(buf_slice(&l->cursor));
	o.order = page->reverse ? KV_SCAN_DESCENDING : KV_SCAN_ASCENDING;
	o.level = page->level == HISTORY_STRONG ? KV_LEVEL_STRONG : KV_LEVEL_EVENTUAL;
	if (kv_scan_open(any_client(s), &o, &scan, &s->error) != KV_OK)
		return false;
	enum kv_status status = KV_OK;
	while (l->count < count && (status = kv_scan_next(scan, &entry, &s->error)) == KV_OK)
		listing_add(s, l, &entry);
	struct kv_slice cursor = kv_scan_cursor(scan);
	buf_clear(&l->cursor);
	buf_append_slice(&l->cursor, slice_of(cursor.data, cursor.size));
	l->complete = status == KV_NOT_FOUND || cursor.size == 0;
	s->error.status = status == KV_NOT_FOUND ? KV_OK : status;
	/* Without the index each scan reads the whole store, which is too much to ask of a live cluster again and again. */
	s->lacks_index = kv_scan_no_index(scan) != NULL;
	if (s->lacks_index) {
		s->error = (struct kv_error){.status = KV_UNSUPPORTED};
		snprintf(s->error.message, sizeof s->error.message, "%s", kv_scan_no_index(scan));
	}
	kv_scan_close(scan);
	return s->error.status == KV_OK;
}

static void scan_range(struct verify_scan *s, struct range_page *page, uint32_t writes)
{
	struct verify_scan_listing l = {0};
	page->prefix = slice_str(s->prefix);
	page->names = s->names;
	range_page_begin(page, &s->history, clock_mono_us());
	bool works = listing_extend(s, page, 1 + below(s, VERIFY_SCAN_KEYS / 2), &l);
	while (works && writes > 0 && write_key(s))
		writes--;
	if (works && (l.complete || listing_extend(s, page, ITEMS_MAX, &l))) {
		range_page_end(page, &s->history, l.items, l.count, slice_of(NULL, 0), clock_mono_us(),
			       &s->verdict);
		s->count++;
	}
	for (uint32_t i = 0; i < l.count; i++)
		buf_release(&l.keys[i]);
	buf_release(&l.cursor);
}

enum kv_status verify_scan_open(struct verify_scan *s, const struct verify_load *load, uint64_t seed,
				struct kv_error *err)
{
	*s = (struct verify_scan){.load = load};
	rng_init(&s->rng, seed);
	begin_generation(s);
	scan_range(s, &(struct range_page){.level = HISTORY_EVENTUAL}, /* writes= */ 0);
	*err = s->error;
	return s->lacks_index || err->status == KV_DENIED ? err->status : KV_OK;
}

void verify_scan_step(struct verify_scan *s)
{
	if (s->steps++ == GENERATION_STEPS && !s->verdict.violated) {
		check_generation(s);
		if (!s->verdict.violated)
			begin_generation(s);
	}
	if (s->verdict.violated || s->lacks_index)
		return;
	struct range_page page = {.reverse = below(s, 2), .level = below(s, 5) ? HISTORY_STRONG : HISTORY_EVENTUAL};
	if (below(s, 2))
		page.from = s->names[below(s, VERIFY_SCAN_KEYS)];
	struct slice to = s->names[below(s, VERIFY_SCAN_KEYS)];
	if (below(s, 2) && slice_compare(page.from, to) < 0)
		page.to = to;
	scan_range(s, &page, WRITES_PER_STEP);
}

enum kv_status verify_scan_check(struct verify_scan *s, struct verdict *v, struct kv_error *err)
{
	s->error.status = KV_OK;
	if (!s->verdict.violated && !s->lacks_index)
		scan_range(s, &(struct range_page){.level = HISTORY_STRONG}, /* writes= */ 0);
	check_generation(s);
	if (s->verdict.violated)
		verdict_fail(v, "range", UINT32_MAX, "%s", s->verdict.message);
	*err = s->error;
	return s->lacks_index ? KV_OK : err->status;
}

enum kv_status verify_scan_clean(struct verify_scan *s, struct kv_client *client, struct kv_error *err)
{
	enum kv_status status = KV_OK;
	for (uint32_t generation = 1; s->values > 0 && generation <= s->generation; generation++) {
		struct kv_options o = strong_options(s);
		name_keys(s, generation);
		for (uint32_t key = 0; key < VERIFY_SCAN_KEYS && status == KV_OK; key++)
			status = kv_del(client, &o, public_slice(s->names[key]), NULL, err);
	}
	return status;
}

void verify_scan_release(struct verify_scan *s)
{
	history_release(&s->history);
	buf_release(&s->detail);
}
