/* SPDX-License-Identifier: Apache-2.0 */
/*
 * kv_scan. It is a walk (client/api/scan_walk.h), unless byte order is wanted and the bucket has no usable index. Then the
 * items of a walk over all partitions are sorted here (client/api/scan_sort.h).
 */
#include <kv/types.h>

#include "base/rng.h"
#include "client/api/map_call.h"
#include "client/api/scan_sort.h"
#include "client/api/scan_walk.h"
#include "client/engine/session.h"
#include "proto/key_range.h"
#include "proto/keyhash.h"

/* The first byte of a cursor. A walk's position or the last key follows. */
enum { CURSOR_WALK = 1, CURSOR_ASCENDING = 2, CURSOR_DESCENDING = 3 };

struct kv_scan {
	struct kv_scan_options options; /* its slices are replaced by the buffers below */
	struct buf prefix, from, to;
	uint8_t token[SESSION_ASK_SIZE]; /* of options.session, when the scan was opened */
	struct scan_walk walk;
	struct key_range range;   /* the keys that a walk may still contribute */
	struct kv_error no_index; /* KV_OK, or why the last page did not come from an index */

	/* In byte order without the index. */
	enum { SORT_NONE, SORT_READING, SORT_DONE } stage;
	struct buf after; /* the key after which the sort starts; empty: the beginning */
	struct scan_sort sort;
	uint32_t next_item; /* of the sort */

	uint32_t bucket;   /* of the entry returned last */
	uint64_t fence;    /* of the same */
	enum kv_type type; /* of the same */
	uint64_t size;
	struct buf position; /* what kv_scan_cursor lends */
};

/* ---- Opening ---- */

static bool reads_one_replica(const struct kv_scan_options *o) { return o->raw || o->node != KV_NODE_NONE; }

static enum kv_status check_options(const struct kv_scan_options *o, struct kv_error *err)
{
	if (o->page_items > SCAN_ITEMS_MAX)
		return client_error(err, KV_INVALID, "page_items is %u; at most %u is allowed", o->page_items,
				    SCAN_ITEMS_MAX);
	if (o->prefix.size > KEY_SIZE_MAX)
		return client_error(err, KV_TOO_LARGE, "the prefix has %zu bytes: at most %u are allowed",
				    o->prefix.size, KEY_SIZE_MAX);
	if (MAX(o->from.size, o->to.size) > KEY_SIZE_MAX)
		return client_error(err, KV_TOO_LARGE, "a bound of the scan has %zu bytes: at most %u are allowed",
				    MAX(o->from.size, o->to.size), KEY_SIZE_MAX);
	if (o->to.size > 0 && slice_compare(slice_in(o->from), slice_in(o->to)) > 0)
		return client_error(err, KV_INVALID,
				    "\"from\" is above \"to\"; it is the lower bound, also in reverse order");
	if ((unsigned)o->order > KV_SCAN_ANY_ORDER)
		return client_error(err, KV_INVALID, "%u is not an order of a scan", (unsigned)o->order);
	if (o->all_buckets && (o->order == KV_SCAN_ASCENDING || o->order == KV_SCAN_DESCENDING))
		return client_error(err, KV_INVALID, "a scan in byte order reads one bucket; clear all_buckets");
	return KV_OK;
}

/** Before the level is settled. A scan that has to work on one replica takes no default. */
static enum kv_status settle_replies(const struct kv_config *config, struct kv_scan_options *o,
				     struct kv_error *err)
{
	enum kv_level level = o->level;
	if (level == KV_LEVEL_DEFAULT && (config->level == KV_LEVEL_STRONG || config->level == KV_LEVEL_AVAILABLE))
		level = (enum kv_level)config->level;

	enum kv_status status = options_check_replies(level, o->replies, err);
	if (status != KV_OK)
		return status;

	if (reads_one_replica(o) && o->replies > KV_REPLIES_ONE)
		return client_error(err, KV_INVALID, "node and raw read one replica; omit them, or omit replies");

	if (reads_one_replica(o) || level == KV_LEVEL_AVAILABLE)
		o->replies = KV_REPLIES_ONE;
	return KV_OK;
}

/** KV_LEVEL_DEFAULT may remain. The node then decides (replication/bucket/policy.h). */
static enum kv_status settle_level(const struct kv_config *config, struct kv_scan_options *o, struct kv_error *err)
{
	bool one_replica = reads_one_replica(o);
	if (o->level == KV_LEVEL_DEFAULT && (one_replica || config->level == KV_LEVEL_STRONG))
		o->level = one_replica ? KV_LEVEL_EVENTUAL : KV_LEVEL_STRONG;
	if (o->level == KV_LEVEL_AVAILABLE || (o->level == KV_LEVEL_DEFAULT && config->level == KV_LEVEL_AVAILABLE))
		o->level = KV_LEVEL_EVENTUAL;
	if (o->level == KV_LEVEL_BOUNDED)
		o->level = KV_LEVEL_STRONG; /* a quorum read is what a bounded get falls back to */
	if ((unsigned)o->level > KV_LEVEL_STRONG)
		return client_error(err, KV_INVALID, "%u is not a consistency level", (unsigned)o->level);
	if (o->level != KV_LEVEL_EVENTUAL && one_replica)
		return client_error(err, KV_INVALID, "node and raw read one replica, so the scan must be eventual");
	return KV_OK;
}

/** Also decides KV_SCAN_ANY_ORDER: a scan continues in the order in which it began. */
static enum kv_status parse_cursor(struct kv_scan *scan, struct slice cursor, struct kv_error *err)
{
	static const enum kv_scan_order orders[] = {[CURSOR_WALK] = KV_SCAN_BY_PARTITION,
						    [CURSOR_ASCENDING] = KV_SCAN_ASCENDING,
						    [CURSOR_DESCENDING] = KV_SCAN_DESCENDING};
	struct kv_scan_options *o = &scan->options;
	uint8_t kind = cursor.data[0];
	struct slice rest = slice_of(cursor.data + 1, cursor.size - 1);
	bool is_key = (kind == CURSOR_ASCENDING || kind == CURSOR_DESCENDING) && rest.size <= KEY_SIZE_MAX;
	if (!is_key && !(kind == CURSOR_WALK && scan_walk_seek(&scan->walk, rest)))
		return client_error(err, KV_INVALID, "the scan cursor is not valid for this cluster");
	if (o->order == KV_SCAN_ANY_ORDER && kind != CURSOR_DESCENDING && !o->all_buckets)
		o->order = orders[kind];
	if (orders[kind] != (o->order == KV_SCAN_ANY_ORDER ? KV_SCAN_BY_PARTITION : o->order))
		return client_error(err, KV_INVALID,
				    "the cursor comes from a scan in another order; repeat that scan's options");
	if (is_key)
		buf_append_slice(&scan->after, rest);
	return KV_OK;
}

/** Sorts the keys after `after`. The walk is at the start of the first partition. */
static void begin_sort(struct kv_scan *scan)
{
	struct msg_request request = scan->walk.request;
	request.cursor = buf_slice(&scan->after);
	key_range_release(&scan->range);
	scan->range = key_range_of(&request);
	scan->walk.request.limit = 0;
	scan->stage = SORT_READING;
}

/** Continues in byte order after `after`. The index is tried each time, because its build may have ended. */
static void continue_in_order(struct kv_scan *scan)
{
	scan->walk.request.limit = scan->options.page_items;
	scan->stage = SORT_NONE;
	if (!reads_one_replica(&scan->options)) {
		scan_walk_restart(&scan->walk, /* indexed= */ true, buf_slice(&scan->after));
		return;
	}
	scan_walk_restart(&scan->walk, /* indexed= */ false, slice_of(NULL, 0));
	begin_sort(scan);
}

static enum kv_status scan_begin(struct kv_scan *scan, struct kv_error *err)
{
	struct kv_scan_options *o = &scan->options;
	CANCEL_POSTPONED;
	struct scan_walk *walk = &scan->walk;
	buf_append_slice(&scan->prefix, slice_in(o->prefix));
	buf_append_slice(&scan->from, slice_in(o->from));
	buf_append_slice(&scan->to, slice_in(o->to));
	walk->request = (struct msg_request){.bucket = o->bucket,
					     .all_buckets = o->all_buckets,
					     .prefix = buf_slice(&scan->prefix),
					     .limit = o->page_items,
					     .raw = o->raw,
					     .level = (enum msg_level)o->level,
					     .range = {.from = buf_slice(&scan->from),
						       .to = buf_slice(&scan->to),
						       .reverse = o->order == KV_SCAN_DESCENDING,
						       .keys_only = o->keys_only}};
	if (o->session && o->level == KV_LEVEL_SESSION)
		walk->request.session = slice_of(scan->token, session_scan_token(o->session, scan->token));
	options_set_replies(&walk->client->engine.config, o->replies, &walk->request);
	walk->request.replies_open = o->replies == KV_REPLIES_DEFAULT;
	/* A node takes any acks for a choice, and still applies the bucket's level and replies. */
	if (o->level == KV_LEVEL_DEFAULT && (o->session || options_config_has_choice(&walk->client->engine.config)))
		walk->request.acks = ACKS_ONE;
	walk->route_hash = rng_entropy();
	walk->node = o->node;
	enum kv_status status = map_get(walk->client, o->timeout_ms, &walk->map, err);
	if (status != KV_OK)
		return status;
	if (o->node != KV_NODE_NONE && o->node >= scan_walk_map(walk)->node_count)
		return client_error(err, KV_INVALID, "the cluster map has no node %u", o->node);
	status = o->cursor.size > 0 ? parse_cursor(scan, slice_in(o->cursor), err) : KV_OK;
	if (o->order == KV_SCAN_ANY_ORDER && (reads_one_replica(o) || o->all_buckets))
		o->order = KV_SCAN_BY_PARTITION;
	scan->sort = (struct scan_sort){.budget = SCAN_SORT_BUDGET, .reverse = o->order == KV_SCAN_DESCENDING};
	scan->range = key_range_of(&walk->request);
	if (o->order != KV_SCAN_BY_PARTITION)
		continue_in_order(scan);
	return status;
}

enum kv_status kv_scan_open(struct kv_client *client, const struct kv_scan_options *options,
			    struct kv_scan **ret_scan, struct kv_error *err)
{
	struct kv_scan_options o = KV_SCAN_OPTIONS_INIT;
	enum kv_status status = options ? options_copy(options, &o, sizeof o, err) : KV_OK;
	if (status == KV_OK)
		status = check_options(&o, err);
	if (status == KV_OK)
		status = settle_replies(&client->engine.config, &o, err);
	if (status == KV_OK)
		status = settle_level(&client->engine.config, &o, err);
	if (status == KV_OK)
		status = options_check_timeout(o.timeout_ms, err);
	if (status != KV_OK)
		return status;
	struct kv_scan *scan = xcalloc(1, sizeof *scan);
	scan->walk.client = client;
	scan->options = o;
	scan->walk.timeout_ms = o.timeout_ms;
	status = scan_begin(scan, err);
	if (status != KV_OK) {
		kv_scan_close(scan);
		return status;
	}
	*ret_scan = scan;
	return client_ok(err);
}

/* ---- Entries ---- */

/** The next item of the walk that lies in the range. */
static enum kv_status walk_next(struct kv_scan *scan, struct scan_item *ret, struct kv_error *err)
{
	const struct scan_item *item;
	enum kv_status status;
	do
		status = scan_walk_next(&scan->walk, &item, err);
	while (status == KV_OK && !key_range_has(&scan->range, item->key));
	if (status != KV_OK)
		return status;
	*ret = *item;
	if (scan->options.keys_only) {
		ret->full_size = item->full_size > 0 ? item->full_size : item->value.size;
		ret->value = slice_of(NULL, 0);
	}
	return KV_OK;
}

/** One pass over all partitions. After an error the next call continues it. */
static enum kv_status finish_sort(struct kv_scan *scan, struct kv_error *err)
{
	struct scan_item item;
	enum kv_status status;
	while ((status = walk_next(scan, &item, err)) == KV_OK) {
		if (!scan_sort_add(&scan->sort, &item)) {
			scan->walk.next_item--; /* the next call offers it again */
			return client_no_memory(err);
		}
	}
	if (status != KV_NOT_FOUND)
		return status;
	scan_sort_finish(&scan->sort);
	scan->stage = SORT_DONE;
	return KV_OK;
}

/** True if the scan goes on without the index, after the error WHY. That decides KV_SCAN_ANY_ORDER. */
static bool leave_index(struct kv_scan *scan, const struct kv_error *why)
{
	struct kv_scan_options *o = &scan->options;
	buf_clear(&scan->after);
	buf_append_slice(&scan->after, buf_slice(&scan->walk.pager.cursor));

	if (!scan_pager_fall_back(&scan->walk.pager, why->status))
		return false;

	scan->no_index = *why;
	if (o->order == KV_SCAN_ANY_ORDER)
		o->order = KV_SCAN_BY_PARTITION;
	else
		begin_sort(scan);
	return true;
}

/** The result counts only if the walk is still in the index afterwards. */
static enum kv_status next_indexed(struct kv_scan *scan, struct scan_item *ret, struct kv_error *err)
{
	struct kv_error why = {0};
	enum kv_status status = walk_next(scan, ret, &why);
	if (status == KV_OK || status == KV_NOT_FOUND) {
		scan->no_index.status = KV_OK;
		if (scan->options.order == KV_SCAN_ANY_ORDER)
			scan->options.order = KV_SCAN_ASCENDING;
	} else if (!leave_index(scan, &why) && err) {
		*err = why;
	}
	return status;
}

static bool is_sort_used_up(const struct kv_scan *scan)
{
	return scan->stage == SORT_DONE && scan->next_item == scan->sort.count;
}

static enum kv_status next_item(struct kv_scan *scan, struct scan_item *ret, struct kv_error *err)
{
	if (is_sort_used_up(scan) && scan->sort.last.size > 0) {
		buf_clear(&scan->after);
		buf_append_slice(&scan->after, scan->sort.last);
		scan_sort_clear(&scan->sort);
		scan->next_item = 0;
		continue_in_order(scan);
	}
	enum kv_status status = KV_OK;
	if (scan->walk.pager.indexed)
		status = next_indexed(scan, ret, err);
	if (scan->walk.pager.indexed)
		return status;
	if (scan->stage == SORT_NONE)
		return walk_next(scan, ret, err);
	if (scan->stage == SORT_READING && (status = finish_sort(scan, err)) != KV_OK)
		return status;
	if (is_sort_used_up(scan))
		return KV_NOT_FOUND;
	*ret = scan->sort.items[scan->next_item++];
	return KV_OK;
}

/** A node of 0.11.0 does not tell the size of what it leaves out. Only the hash shows whether that was empty. */
static uint64_t size_of(const struct scan_item *item)
{
	uint64_t size = item->full_size > 0 ? item->full_size : item->value.size;
	bool is_empty = item->tombstone || item->value_hash == hash64(slice_str(""));
	return size > 0 || is_empty ? size : KV_SIZE_UNKNOWN;
}

enum kv_status kv_scan_next(struct kv_scan *scan, struct kv_entry *ret_entry, struct kv_error *err)
{
	struct scan_item item;
	enum kv_status status = next_item(scan, &item, err);
	if (status == KV_NOT_FOUND)
		return client_error(err, KV_NOT_FOUND, "the scan has no more entries");
	if (status != KV_OK)
		return status;
	*ret_entry = (struct kv_entry){
		.key = slice_out(item.key),
		.value = slice_out(item.value),
		.version = {.hlc = item.org.hlc, .id = item.org.id},
		.copy = {.hlc = item.ver.hlc, .id = item.ver.id},
		.expires_ms = item.expires_ms,
		.value_hash = item.value_hash,
		.partition = scan->options.order == KV_SCAN_BY_PARTITION
				     ? (uint16_t)scan->walk.pager.partition
				     : hash_partition(key_hash(item.key), scan_walk_map(&scan->walk)->partitions),
		.tombstone = item.tombstone,
		.weak = item.weak,
		.strong = item.strong,
	};
	scan->bucket = scan->options.all_buckets ? item.bucket : scan->options.bucket;
	scan->fence = item.fence;
	scan->type = (enum kv_type)item.type;
	scan->size = size_of(&item);
	return client_ok(err);
}

uint32_t kv_scan_bucket(const struct kv_scan *scan) { return scan->bucket; }

uint64_t kv_scan_fence(const struct kv_scan *scan) { return scan->fence; }

enum kv_type kv_scan_type(const struct kv_scan *scan) { return scan->type; }

uint64_t kv_scan_size(const struct kv_scan *scan) { return scan->size; }

const char *kv_scan_no_index(const struct kv_scan *scan)
{
	return scan->no_index.status == KV_OK ? NULL : scan->no_index.message;
}

struct kv_slice kv_scan_cursor(struct kv_scan *scan)
{
	struct buf *out = &scan->position;
	buf_clear(out);
	uint8_t in_order = scan->options.order == KV_SCAN_DESCENDING ? CURSOR_DESCENDING : CURSOR_ASCENDING;
	buf_append_u8(out, scan->options.order == KV_SCAN_BY_PARTITION ? CURSOR_WALK : in_order);
	if (scan->stage == SORT_NONE)
		return scan_walk_tell(&scan->walk, out) ? slice_out(buf_slice(out)) : (struct kv_slice){0};
	if (is_sort_used_up(scan) && scan->sort.last.size == 0)
		return (struct kv_slice){0};
	buf_append_slice(out,
			 scan->next_item > 0 ? scan->sort.items[scan->next_item - 1].key : buf_slice(&scan->after));
	return slice_out(buf_slice(out));
}

void kv_scan_close(struct kv_scan *scan)
{
	if (!scan)
		return;
	scan_walk_release(&scan->walk);
	scan_sort_clear(&scan->sort);
	key_range_release(&scan->range);
	buf_release(&scan->prefix);
	buf_release(&scan->from);
	buf_release(&scan->to);
	buf_release(&scan->after);
	buf_release(&scan->position);
	free(scan);
}
