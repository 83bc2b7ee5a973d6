/* SPDX-License-Identifier: Apache-2.0 */
/* The calls of <kv/archive.h> that read keys: changes are a watch of all buckets, and a base is a strong scan of them. */
#include <kv/archive.h>

#include "client/api/call.h"
#include "client/api/map_call.h"
#include "client/api/scan_walk.h"
#include "client/api/watch.h"

struct kv_changes {
	struct kv_client *client; /* the watch keeps it */
	struct kv_watch *watch;
	struct kv_change change;
};

struct kv_base {
	struct scan_walk walk;
	struct buf position; /* the floor (u64), then that of the walk */
	bool begun;
	struct kv_change change;
};

static struct kv_change change_of_key(const struct scan_item *item, bool deleted)
{
	struct kv_change change = {.kind = deleted ? KV_CHANGE_DELETE : KV_CHANGE_PUT,
				   .bucket = item->bucket,
				   .key = slice_out(item->key),
				   .fence = item->fence,
				   .version = {.hlc = item->org.hlc, .id = item->org.id}};
	if (!deleted) {
		change.value = item->value.size > 0 ? slice_out(item->value) : kv_slice_str("");
		change.type = (enum kv_type)item->type;
		change.expires_ms = item->expires_ms;
	}
	return change;
}

/* ---- Changes ---- */

enum kv_status kv_changes_open(struct kv_client *client, struct kv_slice cursor, struct kv_changes **ret_changes,
			       struct kv_error *err)
{
	struct kv_watch *watch = NULL;
	enum kv_status status = watch_open_all(client, cursor, &watch, err);
	if (status != KV_OK)
		return status;
	*ret_changes = xcalloc(1, sizeof **ret_changes);
	(*ret_changes)->client = client;
	(*ret_changes)->watch = watch;
	return KV_OK;
}

uint64_t kv_changes_mark(struct kv_changes *changes) { return watch_want_mark(changes->watch); }

/** NULL unless VALUE ends with a zero byte. */
static const char *text_in(struct slice value)
{
	return value.size > 0 && value.data[value.size - 1] == 0 ? (const char *)value.data : NULL;
}

/** False if ITEM is no change. WATCH_RESYNC is always followed by WATCH_SYNCED, and only then may a base begin. */
static bool change_of_event(const struct scan_item *item, struct kv_change *ret)
{
	if (watch_event_has_key(item->event))
		*ret = change_of_key(item, item->event != WATCH_PUT);
	else if (item->event == WATCH_SYNCED)
		*ret = (struct kv_change){.kind = KV_CHANGE_RESYNC};
	else if (item->event == WATCH_MARK)
		*ret = (struct kv_change){.kind = KV_CHANGE_MARK,
					  .mark = item->org.id,
					  .began_ms = hlc_ms(item->org.hlc),
					  .ended_ms = item->expires_ms,
					  .lacks = text_in(item->value)};
	else
		return false;
	return true;
}

enum kv_status kv_changes_next(struct kv_changes *changes, uint32_t wait_ms, const struct kv_change **ret_change,
			       struct kv_error *err)
{
	struct kv_event event;
	enum kv_status status;
	do
		status = kv_watch_next(changes->watch, wait_ms, &event, err);
	while (status == KV_OK && !change_of_event(watch_last_item(changes->watch), &changes->change));
	if (status != KV_OK)
		return status;
	if (changes->change.kind == KV_CHANGE_RESYNC)
		changes->client->base_floor = watch_last_item(changes->watch)->org.hlc;
	changes->change.cursor = event.cursor;
	*ret_change = &changes->change;
	return KV_OK;
}

void kv_changes_close(struct kv_changes *changes)
{
	if (changes)
		kv_watch_close(changes->watch);
	free(changes);
}

/* ---- A base ---- */

enum kv_status kv_base_open(struct kv_client *client, struct kv_base **ret_base, struct kv_error *err)
{
	struct reply *map = NULL;
	enum kv_status status = map_get(client, CHANGE_DEADLINE_MS, &map, err);
	if (status != KV_OK)
		return status;
	*ret_base = xcalloc(1, sizeof **ret_base);
	struct scan_walk *walk = &(*ret_base)->walk;
	walk->client = client;
	walk->map = map;
	walk->timeout_ms = CHANGE_DEADLINE_MS;
	walk->request = (struct msg_request){.level = LEVEL_STRONG,
					     .all_buckets = true,
					     .fences = true,
					     .typed = true,
					     .after = client->base_floor};
	walk->node = KV_NODE_NONE;
	return client_ok(err);
}

enum kv_status kv_base_next(struct kv_base *base, const struct kv_change **ret_change, struct kv_error *err)
{
	const struct scan_item *item;
	base->begun = true;
	enum kv_status status = scan_walk_next(&base->walk, &item, err);
	if (status != KV_OK)
		return status == KV_NOT_FOUND ? client_error(err, status, "the base is complete") : status;
	base->change = change_of_key(item, item->tombstone);
	*ret_change = &base->change;
	return client_ok(err);
}

struct kv_slice kv_base_tell(struct kv_base *base)
{
	buf_clear(&base->position);
	buf_append_le64(&base->position, base->walk.request.after);
	return scan_walk_tell(&base->walk, &base->position) ? slice_out(buf_slice(&base->position))
							    : kv_slice_of(NULL, 0);
}

enum kv_status kv_base_seek(struct kv_base *base, struct kv_slice position, struct kv_error *err)
{
	struct reader in = reader_of(slice_in(position));
	hlc_t floor = reader_le64(&in);
	if (base->begun || in.failed || !scan_walk_seek(&base->walk, in.rest))
		return client_error(err, KV_INVALID,
				    "kv_base_seek needs a new base, and a position from kv_base_tell");
	base->walk.request.after = floor;
	return client_ok(err);
}

void kv_base_close(struct kv_base *base)
{
	if (!base)
		return;
	scan_walk_release(&base->walk);
	buf_release(&base->position);
	free(base);
}

/* ---- Pages ---- */

_Static_assert(KV_ARCHIVE_PAGES_MAX == LARGE_REFS_MAX, "the public header repeats this limit");

enum kv_status kv_archive_pages(struct kv_client *client, const struct kv_options *options, struct kv_slice key,
				const struct kv_page_ref *pages, size_t count, struct kv_item *ret_item,
				struct kv_error *err)
{
	CLEANUP(buf_release) struct buf refs = BUF_INIT;
	for (size_t i = 0; i < MIN(count, (size_t)LARGE_REFS_MAX); i++) {
		buf_append_le64(&refs, pages[i].tree);
		buf_append_le64(&refs, pages[i].number);
		buf_append_le64(&refs, pages[i].stamp);
	}
	const struct call_what what = {
		.opcode = OP_GET, .key = slice_in(key), .value = buf_slice(&refs), .large = LARGE_PAGES};
	return call_one(client, &what, options, ret_item, err);
}
