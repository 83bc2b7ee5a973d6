/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/redis/delta.h"

#include <kv/types.h>

#include "base/hash.h"
#include "cli/ctl/rate_limit.h"
#include "cli/data/item_sender.h"
#include "collection/stream_control.h"

static size_t count_of(const struct delta_side *side) { return side->hashes.size / sizeof(uint64_t); }

static uint64_t *hashes_of(const struct delta_side *side) { return (uint64_t *)(void *)side->hashes.data; }

static uint64_t hash_item(const struct coll_item *item)
{
	uint64_t score = 0; /* also for -0 */
	if (item->score != 0)
		memcpy(&score, &item->score, sizeof score);
	return hash64_seeded(item->value, hash64(item->member) + hash_u64(score ^ item->expires_ms));
}

static int compare_hashes(const void *a, const void *b)
{
	uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
	return (x > y) - (x < y);
}

static bool has(const struct delta_side *side, uint64_t hash)
{
	return bsearch(&hash, hashes_of(side), count_of(side), sizeof hash, compare_hashes) != NULL;
}

/* ---- The two sides ---- */

static enum kv_status add_part(struct delta *d, struct delta_side *side, struct slice part, struct error *err)
{
	struct coll_item item;
	for (struct coll_iter it = coll_iter_of(d->type, part); coll_iter_next(&it, &item);) {
		side->last = hash_item(&item);
		buf_append(&side->hashes, &side->last, sizeof side->last);
		d->has_last_id |= d->type == VALUE_STREAM && item.value.size == 0;
		d->has_state |= d->type == VALUE_STREAM && stream_item_has_state(item);
	}
	return page_spool_put(&side->parts, &(struct coll_ref){.number = side->part_count++}, part, err);
}

static enum kv_status read_part(const struct delta_side *side, uint32_t index, struct buf *out, struct error *err)
{
	KV_ASSERT(index < side->part_count);
	buf_clear(out);
	page_spool_read(&side->parts, &(struct coll_ref){.number = index}, out);
	return out->size > 0 ? KV_OK : error_set(err, KV_IO, "cannot read a temporary file");
}

enum kv_status delta_add(struct delta *d, struct slice part, struct error *err)
{
	return add_part(d, &d->wanted, part, err);
}

enum kv_status delta_next_part(const struct delta *d, struct row *row, struct error *err)
{
	row->more = ++row->part < d->wanted.part_count;
	return read_part(&d->wanted, row->part - 1, &row->value, err);
}

static enum kv_status read_present(struct delta *d, struct error *err)
{
	CLEANUP(snapshot_release) struct snapshot s = {0};
	CLEANUP(buf_release) struct buf part = BUF_INIT;
	enum kv_status status = snapshot_take(&s, d->client, d->options, ctl_slice(d->key), err);
	if (status != KV_OK || s.parts.type != d->type)
		return status == KV_NOT_FOUND || status == KV_CHECK_FAILED ? KV_OK : status; /* it is replaced */
	d->expires_ms = s.item.expires_ms;
	do {
		if (!coll_parts_next(&s.parts, COLL_PART_SIZE, &part))
			return error_set(err, KV_CORRUPT, "a page of the collection is malformed");
		status = add_part(d, &d->present, buf_slice(&part), err);
	} while (status == KV_OK && s.parts.more);
	return status;
}

/* ---- Comparing ---- */

/** Looks in B for a longer run that begins with item START of A. */
static void align(struct delta *d, struct delta_side *a, size_t start, struct delta_side *b)
{
	const uint64_t *x = hashes_of(a) + start, *y = hashes_of(b);
	for (size_t at = 0, tries = 0; at < count_of(b) && tries < DELTA_ALIGNMENTS_MAX; at++) {
		size_t length = 0, most = MIN(count_of(a) - start, count_of(b) - at);
		while (most > d->kept && length < most && x[length] == y[at + length])
			length++;
		tries += length > 0;
		if (length > d->kept) {
			d->kept = length;
			a->first_kept = start;
			b->first_kept = at;
		}
	}
}

static void match_lists(struct delta *d)
{
	struct delta_side *a = &d->wanted, *b = &d->present;
	align(d, a, 0, b);
	align(d, b, 0, a);
	align(d, a, count_of(a) / 2, b); /* both heads may be new */
	while (a->first_kept > 0 && b->first_kept > 0 &&
	       hashes_of(a)[a->first_kept - 1] == hashes_of(b)[b->first_kept - 1]) {
		a->first_kept--;
		b->first_kept--;
		d->kept++;
	}
}

static void match_sets(struct delta *d)
{
	qsort(hashes_of(&d->wanted), count_of(&d->wanted), sizeof(uint64_t), compare_hashes);
	qsort(hashes_of(&d->present), count_of(&d->present), sizeof(uint64_t), compare_hashes);
	for (size_t i = 0; i < count_of(&d->wanted); i++)
		d->kept += has(&d->present, hashes_of(&d->wanted)[i]);
}

enum kv_status delta_compare(struct delta *d, struct error *err)
{
	KV_ASSERT(count_of(&d->wanted) > 0 && d->present.part_count == 0);
	enum kv_status status = read_present(d, err);
	if (status != KV_OK || count_of(&d->present) == 0)
		return status;
	if (d->type == VALUE_LIST)
		match_lists(d);
	else
		match_sets(d);
	d->same = d->kept == count_of(&d->wanted) && d->kept == count_of(&d->present);
	/* XDEL of a stream's newest entry would leave its ID behind. */
	d->can_patch =
		d->kept > count_of(&d->present) / 2 &&
		(d->type != VALUE_STREAM || d->has_state || (!d->has_last_id && has(&d->wanted, d->present.last)));
	return KV_OK;
}

/* ---- Patching ---- */

static bool is_sent(const struct delta *d, enum item_action action, size_t position, const struct coll_item *item)
{
	if (d->type != VALUE_LIST)
		return !has(action == ITEM_REMOVE ? &d->wanted : &d->present, hash_item(item));
	return action == ITEM_PREPEND ? position < d->wanted.first_kept
				      : position >= d->wanted.first_kept + d->kept;
}

/** Sends the items that need ACTION. Those for the head of a list go last to first. */
static enum kv_status send_items(const struct delta *d, struct item_sender *sender, enum item_action action,
				 struct error *err)
{
	CLEANUP(buf_release) struct buf part = BUF_INIT, chosen = BUF_INIT;
	const struct delta_side *side = action == ITEM_REMOVE ? &d->present : &d->wanted;
	bool backwards = action == ITEM_PREPEND;
	size_t done = 0;
	for (uint32_t i = 0; i < side->part_count; i++) {
		if (read_part(side, backwards ? side->part_count - 1 - i : i, &part, err) != KV_OK)
			return KV_IO;
		struct coll_iter it = coll_iter_of(d->type, buf_slice(&part));
		CLEANUP(free_ptr) struct coll_item *items = xcalloc((size_t)it.left + 1, sizeof *items);
		size_t count = 0;
		while (coll_iter_next(&it, &items[count]))
			count++;
		buf_clear(&chosen);
		for (size_t k = 0; k < count; k++, done++) {
			const struct coll_item *item = &items[backwards ? count - 1 - k : k];
			if (is_sent(d, action, backwards ? count_of(side) - 1 - done : done, item))
				coll_append_item(&chosen, d->type, item);
		}
		struct kv_error why;
		if (item_sender_send(sender, action, buf_slice(&chosen), &why) != KV_OK)
			return error_set(err, why.status, "%s", why.message);
	}
	return KV_OK;
}

static enum kv_status trim_list(const struct delta *d, const struct kv_options *options, struct error *err)
{
	CLEANUP(buf_release) struct buf first = BUF_INIT, last = BUF_INIT;
	struct kv_error why;
	buf_printf(&first, "%zu", d->present.first_kept);
	buf_printf(&last, "%zu", d->present.first_kept + d->kept - 1);
	const struct kv_slice words[] = {kv_slice_str("LTRIM"), ctl_slice(d->key), ctl_slice(buf_slice(&first)),
					 ctl_slice(buf_slice(&last))};
	enum kv_status status =
		RATE_LIMIT_RETRY(&why, kv_command(d->client, options, words, ARRAY_SIZE(words), NULL, &why));
	return status == KV_OK ? KV_OK : error_set(err, status, "%s", why.message);
}

enum kv_status delta_patch(struct delta *d, struct error *err)
{
	KV_ASSERT(d->can_patch && d->kept > 0); /* so the key never becomes empty */
	struct item_sender sender = {.client = d->client, .options = *d->options, .key = d->key, .type = d->type};
	sender.has_state = d->has_state;
	sender.options.if_present = true;
	enum kv_status status = KV_OK;
	if (d->kept < count_of(&d->present))
		status = d->type == VALUE_LIST ? trim_list(d, &sender.options, err)
					       : send_items(d, &sender, ITEM_REMOVE, err);
	if (status == KV_OK && d->wanted.first_kept > 0)
		status = send_items(d, &sender, ITEM_PREPEND, err);
	return status == KV_OK && d->kept < count_of(&d->wanted) ? send_items(d, &sender, ITEM_ADD, err) : status;
}

void delta_release(struct delta *d)
{
	page_spool_release(&d->wanted.parts);
	page_spool_release(&d->present.parts);
	buf_release(&d->wanted.hashes);
	buf_release(&d->present.hashes);
}
