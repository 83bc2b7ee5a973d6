/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/range/listing.h"

#include "base/mutant.h"
#include "proto/key_range.h"
#include "replication/core/actions.h"
#include "replication/core/call.h"
#include "replication/index/index.h"
#include "replication/index/index_build.h"
#include "replication/model/intent.h"
#include "replication/model/page_set.h"
#include "replication/peers/map_spread.h"
#include "replication/range/index_cleanup.h"
#include "replication/range/range_plan.h"
#include "replication/replica/ahead.h"
#include "replication/replica/replica.h"
#include "replication/replica/rescue.h"
#include "schema/stored.h"

/** Asks one core of this node to store what the holders of its locks have committed. */
struct listing_look {
	struct core_call call;
	struct listing *listing;
};

struct listing {
	struct ilink link;
	node_id from;
	uint64_t id, epoch;
	usec_t started_us;
	uint32_t shard; /* the asker's */
	uint32_t bucket;
	bool keys_only, strong, reverse;
	bool cached; /* the disk is asked for the keys only */
	uint32_t rows_max;
	struct key_range range;
	struct partition_set partitions;
	struct listing_look *looks; /* one for each core, or NULL */
	uint32_t pending;           /* of those */
};

void listings_init(struct node_core *core) { ilist_init(&core->listings->all); }

static void listing_free(struct node_core *core, struct listing *l)
{
	KV_ASSERT(core->listings->count > 0);
	core->listings->count--;
	for (uint32_t i = 0; l->looks && i < core->config.shard_count; i++)
		call_cancel(core, &l->looks[i].call);
	free(l->looks);
	ilist_remove(&l->link);
	key_range_release(&l->range);
	free(l);
}

void listings_release(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->listings->all));)
		listing_free(core, container_of(link, struct listing, link));
}

static enum kv_status judge(struct node_core *core, const struct listing *l)
{
	if (l->epoch > core_epoch(core)) {
		map_spread_pull(core, l->from);
		return KV_STALE;
	}
	for (uint32_t p = 0; p < core->map->desc.partitions && !MUTANT(listnoepoch); p++) {
		if (!partition_set_has(&l->partitions, p))
			continue;
		struct row row = cluster_map_row(core->map, (uint16_t)p);
		if (row.config_epoch > l->epoch || row_position(&row, core->self) < 0)
			return KV_STALE;
	}
	if (!core->catalog)
		return KV_OVERLOADED; /* it has just started */
	if (core_is_dropped(core, l->bucket))
		return KV_REFUSED;
	if (!index_is_complete(core))
		return KV_NOT_READY;
	return index_covers(core, l->bucket) ? KV_OK : KV_UNSUPPORTED;
}

static void reply(struct node_core *core, struct listing *l, const struct msg_result *result)
{
	struct msg *m = core_msg(core, OP_LIST, l->id, /* reply= */ true);
	m->shard = l->shard;
	m->result = *result;
	core_send(core, l->from, m);
	listing_free(core, l);
}

static disk_scan_fn listing_scan_done;

static void read_rows(struct node_core *core, struct listing *l)
{
	struct listings *all = core->listings;
	l->cached = core->config.shard_count == 1 && core->config.record_cache_bytes > 0 && all->uncached == 0;
	all->uncached -= all->uncached > 0;
	struct disk_scan scan = {
		.table = DISK_INDEX,
		.heads = l->keys_only,
		.keeps_collections = true,
		.index = {.bucket = l->bucket,
			  .first = actions_copy_slice(core->out, buf_slice(&l->range.first)),
			  .end = actions_copy_slice(core->out, buf_slice(&l->range.end)),
			  .reverse = l->reverse,
			  .keys_only = l->cached,
			  .partitions = actions_copy_slice(
				  core->out, slice_of(l->partitions.bits, sizeof l->partitions.bits))},
		.rows_max = l->rows_max,
		.bytes_max = SCAN_SIZE_MAX,
	};
	core_scan(core, &scan, listing_scan_done, l);
}

static void on_looked(struct node_core *core, struct core_call *call, const struct msg *m)
{
	struct listing *l = container_of(call, struct listing_look, call)->listing;
	KV_ASSERT(l->pending > 0);

	if (!m || m->result.status != KV_OK)
		reply(core, l, &(struct msg_result){.status = KV_UNAVAILABLE});
	else if (--l->pending == 0)
		read_rows(core, l);
}

/** The index is that of the whole node, but each core knows only its own locks. */
static void look_at_locks(struct node_core *core, struct listing *l)
{
	l->pending = core->config.shard_count;
	l->looks = xcalloc(l->pending, sizeof *l->looks);

	for (uint32_t shard = 0; shard < core->config.shard_count; shard++) {
		struct msg *m = core_msg(core, OP_LOOK, 0, /* reply= */ false);
		m->request = (struct msg_request){.bucket = l->bucket, .partition = (uint16_t)shard};

		/* A bound may be one byte longer than any key. Cutting the lower one, or leaving out the upper one, only widens the range. */
		const struct slice first = buf_slice(&l->range.first), end = buf_slice(&l->range.end);
		m->request.range.from =
			actions_copy_slice(core->out, slice_of(first.data, MIN(first.size, (size_t)KEY_SIZE_MAX)));
		if (end.size <= KEY_SIZE_MAX)
			m->request.range.to = actions_copy_slice(core->out, end);

		l->looks[shard].listing = l;
		call_start(core, &l->looks[shard].call, core->self, shard, m, DEADLINE_DEFAULT_MS * USEC_PER_MSEC,
			   on_looked);
	}
}

void listing_asked(struct node_core *core, node_id from, const struct msg *m)
{
	const struct msg_request *r = &m->request;
	KV_ASSERT(m->opcode == OP_LIST);
	if (m->reply)
		return; /* too late for its scan */
	struct listing *l = xmalloc(sizeof *l);
	*l = (struct listing){.from = from,
			      .id = m->id,
			      .epoch = m->epoch,
			      .started_us = core->now.mono_us,
			      .shard = m->shard,
			      .bucket = r->bucket,
			      .keys_only = r->range.keys_only,
			      .reverse = r->range.reverse,
			      .rows_max = r->limit ? r->limit : SCAN_ITEMS_MAX,
			      .range = key_range_of(r),
			      .strong = r->level == LEVEL_STRONG};
	if (r->range.partitions.size > 0)
		memcpy(l->partitions.bits, r->range.partitions.data,
		       MIN(r->range.partitions.size, sizeof l->partitions.bits));
	ilist_push_back(&core->listings->all, &l->link);
	enum kv_status status = ++core->listings->count > LISTINGS_MAX ? KV_OVERLOADED : judge(core, l);
	if (status != KV_OK)
		reply(core, l, &(struct msg_result){.status = status});
	else if ((l->strong || r->minds_locks) && core_may_have_locks(core, l->bucket))
		look_at_locks(core, l);
	else
		read_rows(core, l);
}

/**
 * The UNLIST of a recent deletion is probably on its way. An expired value gets one from the get of a strong scan, with
 * whose ballot a second read would only compete.
 */
static bool is_litter(const struct node_core *core, const struct listing *l, const struct record *rec)
{
	hlc_t ago = core_ago(core, INDEX_CLEANUP_AGE_MS);
	if (rec->tombstone)
		return rec->ver.hlc <= ago;
	return version_is_none(rec->ver) || (!l->strong && record_expired(rec, ago));
}

static struct scan_item item_of(const struct listing *l, struct slice key, const struct record *rec,
				uint32_t left_out)
{
	return (struct scan_item){.key = key,
				  .value = l->keys_only ? slice_of(NULL, 0) : rec->value,
				  .type = rec->type,
				  .ver = rec->ver,
				  .org = rec->org,
				  .expires_ms = rec->expires_ms,
				  .value_hash = rec->value_hash,
				  .tombstone = rec->tombstone,
				  .weak = rec->weak,
				  .strong = rec->strong,
				  .fence = rec->fence,
				  .full_size = listed_size(rec->type, rec->value, left_out, l->keys_only)};
}

/** Starts to load the records of the first ROWS into the processor's cache. */
static void prefetch(const struct node_core *core, const struct disk_row *rows, uint32_t count)
{
	struct msg_glance glances[AHEAD_MANY];
	count = MIN(count, (uint32_t)AHEAD_MANY);
	for (uint32_t i = 0; i < count; i++)
		glances[i] = (struct msg_glance){
			.opcode = OP_READ, .bucket = rows[i].key.bucket, .key = rows[i].key.key};
	ahead_many(core, glances, count);
}

/** The record of ROW. Its value lives as long as the actions. KV_AGAIN if memory lacks it, or it exceeds ROOM. */
static enum kv_status record_of(struct node_core *core, const struct listing *l, const struct disk_row *row,
				size_t room, struct record *ret)
{
	if (!l->cached) {
		struct slice bytes = actions_copy_slice(core->out, row->value); /* aligned */
		*ret = (struct record){0};
		return bytes.size == 0 || record_decode(bytes, ret) == KV_OK ? KV_OK : KV_CORRUPT;
	}
	if (!replica_recall(core, row->key.bucket, row->key.key, /* want_value= */ true, ret) ||
	    ret->value.size > room)
		return KV_AGAIN;
	COVER(list_from_cache);
	ret->value = actions_copy_slice(core->out, ret->value);
	return KV_OK;
}

/** Fails as record_of does. */
static enum kv_status fill_page(struct node_core *core, const struct listing *l, const struct disk_row *rows,
				uint32_t count, struct msg_result *page)
{
	struct scan_item *items = actions_alloc(core->out, MAX(count, 1u) * sizeof *items);
	size_t room = SCAN_SIZE_MAX;
	page->items = items;
	for (uint32_t i = 0; i < count; i++) {
		const struct disk_key *key = &rows[i].key;
		if (l->cached && i % AHEAD_MANY == 0)
			prefetch(core, rows + i, count - i);
		enum stored_show show = stored_rules_of_key(key->bucket, key->key)->show;
		if (!partition_set_has(&l->partitions, key->partition) || show == SHOW_NEVER)
			continue;
		struct record rec;
		enum kv_status status = record_of(core, l, &rows[i], room, &rec);
		if (status != KV_OK)
			return status;
		room -= MIN(room, key->key.size + rec.value.size);
		if (is_litter(core, l, &rec))
			index_cleanup_report(core, key);
		/* The holder of a lock may have committed, which the get that settles a weak copy finds out. */
		rec.weak |= rec.intent != INTENT_NONE;
		/* So does the get find a write that this record hides. */
		rec.weak |= rescue_may_be_hidden(core, key->bucket, key->key, l->started_us);
		rec = record_committed(&rec);
		rec.expires_ms = record_expiry_ms(&rec, core_clock(core));
		if (!version_is_none(rec.ver) && show == SHOW_LISTED)
			items[page->item_count++] = item_of(l, actions_copy_slice(core->out, key->key), &rec,
							    l->cached ? 0 : rows[i].left_out);
	}
	return KV_OK;
}

/** The disk stops after the row that fills a page. If that row is very large, no frame holds it and those before it. */
static bool overflows_frame(const struct disk_row *rows, uint32_t count)
{
	size_t size = 0;
	for (uint32_t i = 0; i < count; i++)
		size += rows[i].value.size;
	return count > 1 && size > VALUE_SIZE_MAX;
}

/** The pages of collections are adjacent in the index, so a listing that has reached them skips them all. */
static struct slice cursor_after(const struct listing *l, struct slice key)
{
	return page_key_is(key) ? slice_str(l->reverse ? PAGE_KEY_PREFIX "0" : PAGE_KEY_PREFIX "g") : key;
}

static void listing_scan_done(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
			      bool done)
{
	struct listing *l = owner;
	KV_ASSERT(done || count > 0);
	if (overflows_frame(rows, count)) {
		count--;
		done = false;
	}
	/* A partition or the bucket may have been removed while the disk was read. */
	struct msg_result page = {.status = judge(core, l)};
	if (page.status == KV_OK)
		page.status = fill_page(core, l, rows, count, &page);
	if (COVER_IF(page.status == KV_AGAIN, list_misses_cache)) {
		core->listings->uncached = LISTINGS_AFTER_MISS;
		read_rows(core, l);
		return;
	}
	if (page.status == KV_CORRUPT) {
		core->stats.records_corrupt++;
		core_stop(core, KV_CORRUPT, RECORD_CORRUPT_TEXT);
		page = (struct msg_result){.status = KV_CORRUPT};
	}
	if (page.status == KV_OK && !done)
		page.cursor = actions_copy_slice(core->out, cursor_after(l, rows[count - 1].key.key));
	core->stats.index_rows_read += count;
	reply(core, l, &page);
}
