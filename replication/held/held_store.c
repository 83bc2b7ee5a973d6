/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/held/held_store.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "replication/bucket/quota.h"
#include "replication/core/actions.h"
#include "replication/op/reservation.h"
#include "replication/peers/detector.h"
#include "schema/stored.h"

/* ---- rows ---- */

static struct disk_key row_key(struct node_core *core, const struct held_key *k)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT;
	held_row_name(&name, &(struct held_row){k->partition, k->leaf, k->bucket, blob_slice(k->key)});
	return (struct disk_key){.table = DISK_META, .key = actions_copy_slice(core->out, buf_slice(&name))};
}

static struct disk_put sum_put(struct node_core *core, uint16_t partition)
{
	const struct held_sum *sum = &core->held_store->sums[partition];
	struct slice charges = buf_slice(&core->held_store->charges[partition].entries);

	CLEANUP(buf_release) struct buf value = BUF_INIT;
	if (sum->count > 0)
		held_sum_append(sum, charges, &value);

	uint8_t *name = actions_alloc(core->out, HELD_SUM_NAME_SIZE);
	return (struct disk_put){.key = {.table = DISK_META, .key = held_sum_name(partition, name)},
				 .remove = sum->count == 0,
				 .value = actions_copy_slice(core->out, buf_slice(&value))};
}

static void write_sum(struct node_core *core, uint16_t partition)
{
	const struct disk_put put = sum_put(core, partition);
	core_write(core, &put, 1);
}

static void look_at_clock(struct node_core *core)
{
	struct held_store *store = core->held_store;
	const struct held_clock_news news = held_clock_look(core, &store->clock);
	if (!news.concerns_periods && news.window.ms == 0)
		return;

	for (uint32_t p = 0; p < store->partitions; p++) {
		struct held_sum *sum = &store->sums[p];
		if (sum->count > 0 && held_clock_apply(core, &store->clock, &news, &sum->lead))
			write_sum(core, (uint16_t)p);
	}
}

void held_store_watch_clock(struct node_core *core)
{
	if (held_store_is_empty(core))
		core->detector->set_back_ms = 0;
	else if (!core->held_store->loading)
		look_at_clock(core);
}

uint32_t held_store_quota_bytes(const struct held_key *k, const struct record *rec)
{
	return rec->has_value ? (uint32_t)k->key->size + rec->value_size : 0;
}

static int64_t charge_of(const struct held_key *k, const struct held_entry *e)
{
	return (int64_t)held_store_quota_bytes(k, &held_entry_last(e)->rec) - e->covered;
}

enum kv_status held_store_admit(struct node_core *core, const struct held_key *k, const struct held_entry *e,
				const char **ret_text)
{
	const struct record *rec = &held_entry_last(e)->rec;
	const struct map_node *self = cluster_map_node(core->map, core->self);
	uint32_t reserved = 0;
	*ret_text = "this node is leaving the cluster, and cannot reach the replicas of the key; use another node";
	if (!self || (self->state != NODE_NORMAL && self->state != NODE_JOINING))
		return KV_UNAVAILABLE;
	*ret_text = op_sealed_text;
	if (rec->org.hlc <= core_ago(core, core->config.gc_grace_ms) && version_equal(rec->ver, rec->org))
		return KV_INVALID;
	*ret_text =
		"this node cannot reach the replicas of the key, and its disk is too full to hold the write; free disk space";
	if (rec->tombstone ? core->disk.state.exhausted : core->disk.state.low)
		return KV_NO_SPACE;
	*ret_text = QUOTA_FULL_TEXT;
	int64_t counted = charge_of(k, &k->entry) - held_expiry_credit(core, k);
	bool fits = quota_reserve(core, k->bucket, charge_of(k, e) - counted, &reserved);
	return quota_reserve(core, k->bucket, 0, &reserved) && fits ? KV_OK : KV_NO_SPACE;
}

/** Adds the key's held write to the sums if SIGN is 1, or takes it out if SIGN is -1. */
static void account(struct node_core *core, const struct held_key *k, int64_t sign)
{
	struct held_sum *sum = &core->held_store->sums[k->partition];
	if (!k->bytes || (sign < 0 && sum->count == 0))
		return;
	const struct held_write *w = &k->entry.writes[0];
	hlc_t made = w->merges ? MIN(w->first, w->rec.ver.hlc) : w->rec.ver.hlc;
	sum->oldest = sum->count == 0 ? made : MIN(sum->oldest, made);
	sum->count += sign;
	sum->bytes += sign * (int64_t)(k->key->size + k->bytes->size);
	core->held_store->count += sign;
	struct tally *charges = &core->held_store->charges[k->partition];
	if (sum->count == 0) { /* also what is left because the quota was set or removed meanwhile */
		tally_add_all(&core->unlanded, buf_slice(&charges->entries), -1);
		tally_release(charges);
	} else if (quota_is_set(core, k->bucket)) {
		tally_add(charges, k->bucket, sign * charge_of(k, &k->entry));
		tally_add(&core->unlanded, k->bucket, sign * charge_of(k, &k->entry));
	}
	held_expiry_account(core, k, sign);
}

static void pin(struct held_store *store, struct held_key *k)
{
	if (!store->scanning || ilink_is_linked(&k->pin))
		return;
	k->users++;
	ilist_push_back(&store->pinned, &k->pin);
}

/** The row that E makes, which is to replace that of K. */
static struct blob *dated_row(struct node_core *core, const struct held_key *k, struct held_entry e)
{
	struct held_store *store = core->held_store;
	look_at_clock(core);
	held_clock_date(core, &store->clock, &k->entry, &e, &store->sums[k->partition].lead);
	return held_entry_encode(&e);
}

void held_store_set(struct node_core *core, struct held_key *k, const struct held_entry *e)
{
	struct blob *bytes = e->count > 0 ? dated_row(core, k, *e) : NULL;
	KV_ASSERT(k->loaded && k->users > 0);
	pin(core->held_store, k);
	account(core, k, -1);
	blob_unref(k->bytes);
	k->bytes = bytes;
	k->entry = (struct held_entry){0};
	bool is_whole = !bytes || held_entry_decode(blob_slice(bytes), &k->entry);
	KV_ASSERT(is_whole);
	account(core, k, 1);
	struct held_sum *sum = &core->held_store->sums[k->partition];
	if (!bytes)
		core->held_store->removed_us = core->now.mono_us;
	if (sum->count == 0)
		sum->lead = (struct held_lead){0};
	actions_hold(core->out, bytes);
	const struct disk_put puts[] = {
		{.key = row_key(core, k), .remove = !bytes, .value = blob_slice(bytes), .value_in = bytes},
		sum_put(core, k->partition)};
	k->token = core_write(core, puts, ARRAY_SIZE(puts));
	if (!bytes)
		core_write_may_wait(core);
}

void held_store_set_first(struct node_core *core, struct held_key *k, const struct held_write *w)
{
	struct held_entry e = k->entry;
	KV_ASSERT(e.count > 0);
	if (w)
		e.writes[0] = *w;
	else
		e = (struct held_entry){
			e.count - 1, {e.writes[1]}, .covered = held_store_quota_bytes(k, &e.writes[0].rec)};
	held_store_set(core, k, &e);
}

/* ---- keys in use ---- */

static struct held_key *find(const struct held_store *store, uint32_t bucket, struct slice key)
{
	struct hmap_node *node = hmap_first_same(&store->keys, hash64_seeded(key, bucket));
	for (; node; node = hmap_next_same(node)) {
		struct held_key *k = container_of(node, struct held_key, node);
		if (k->bucket == bucket && slice_equal(blob_slice(k->key), key))
			return k;
	}
	return NULL;
}

static void key_unref(struct held_store *store, struct held_key *k)
{
	KV_ASSERT(k->users > 0);
	if (--k->users > 0)
		return;
	hmap_remove(&store->keys, &k->node);
	blob_unref(k->key);
	blob_unref(k->bytes);
	free(k);
}

/** False if VALUE is damaged. */
static bool take_record(struct held_key *k, struct slice value)
{
	k->bytes = blob_new(value);
	KV_ASSERT(k->bytes);
	return held_entry_decode(blob_slice(k->bytes), &k->entry);
}

static void on_read(struct node_core *core, void *owner, const struct disk_read *read)
{
	struct held_key *k = owner;
	if (read->found && !take_record(k, read->value)) {
		core_stop(core, KV_CORRUPT, RECORD_CORRUPT_TEXT);
		return;
	}
	k->loaded = true;
	for (struct ilink *link; (link = ilist_pop_front(&k->loading));) {
		struct held_use *use = container_of(link, struct held_use, link);
		use->ready(core, use);
	}
	key_unref(core->held_store, k);
}

static struct held_key *key_new(struct node_core *core, uint32_t bucket, struct slice key)
{
	struct place place = core_locate(core, key);
	struct held_key *k = xmalloc(sizeof *k);
	*k = (struct held_key){.partition = place.partition,
			       .leaf = place.leaf,
			       .bucket = bucket,
			       .key = blob_new(key),
			       .loaded = core->held_store->sums[place.partition].count == 0};
	KV_ASSERT(k->key);
	ilist_init(&k->loading);
	hmap_add(&core->held_store->keys, &k->node, hash64_seeded(key, bucket));
	return k;
}

void held_store_open(struct node_core *core, struct held_use *use, uint32_t bucket, struct slice key,
		     held_use_fn *ready)
{
	KV_ASSERT(!use->of && !core->held_store->loading);
	struct held_key *known = find(core->held_store, bucket, key);
	use->of = known ? known : key_new(core, bucket, key);
	use->of->users++;
	if (!known && !use->of->loaded) {
		const struct disk_key row = row_key(core, use->of);
		use->of->users++;
		core_read(core, &row, on_read, use->of);
	}
	use->ready = ready;
	if (use->of->loaded)
		ready(core, use);
	else
		ilist_push_back(&use->of->loading, &use->link);
}

void held_store_begin_scan(struct node_core *core) { core->held_store->scanning = true; }

struct held_key *held_store_take_row(struct node_core *core, const struct disk_row *row)
{
	struct held_row name;
	KV_ASSERT(core->held_store->scanning);
	if (!held_row_parse(row->key.key, &name))
		return NULL;
	struct held_key *k = find(core->held_store, name.bucket, name.key);
	if (k)
		return k;
	k = key_new(core, name.bucket, name.key);
	pin(core->held_store, k);
	k->loaded = take_record(k, row->value);
	return k->loaded ? k : NULL;
}

void held_store_end_scan(struct node_core *core)
{
	struct held_store *store = core->held_store;
	store->scanning = false;
	for (struct ilink *link; (link = ilist_pop_front(&store->pinned));)
		key_unref(store, container_of(link, struct held_key, pin));
}

void held_store_sync(struct node_core *core, struct held_use *use, held_use_fn *ready)
{
	KV_ASSERT(use->of->loaded && !ilink_is_linked(&use->link));
	use->ready = ready;
	use->token = core->write_issued;
	if (use->of->token <= core->write_done || MUTANT(heldearly))
		ready(core, use);
	else
		ilist_push_back(&core->held_store->syncing, &use->link);
}

void held_store_written(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->held_store->syncing));) {
		struct held_use *use = container_of(link, struct held_use, link);
		if (use->token > core->write_done)
			return;
		ilist_remove(link);
		use->ready(core, use);
	}
}

void held_store_close(struct node_core *core, struct held_use *use)
{
	if (ilink_is_linked(&use->link))
		ilist_remove(&use->link);
	if (use->of)
		key_unref(core->held_store, TAKE_PTR(use->of));
}

/* ---- the sums ---- */

bool held_store_blocks_purge(const struct node_core *core, uint16_t partition, struct version floor)
{
	const struct held_sum *sum = &core->held_store->sums[partition];
	bool may_merge = !MUTANT(mergepurge);
	return core->held_store->loading ||
	       (sum->count > 0 && (may_merge || sum->oldest <= floor.hlc) && !MUTANT(heldpurge));
}

void held_store_stats(const struct node_core *core, struct core_stats *ret)
{
	const struct held_store *store = core->held_store;
	hlc_t now = core_clock(core), oldest = now;
	ret->held_writes = store->count;
	ret->held_bytes = ret->held_lead_ms = 0;
	for (uint32_t p = 0; store->count > 0 && p < core->map->desc.partitions; p++) {
		ret->held_bytes += store->sums[p].bytes;
		ret->held_lead_ms = MAX(ret->held_lead_ms, store->sums[p].lead.window.ms);
		oldest = store->sums[p].count > 0 ? MIN(oldest, store->sums[p].oldest) : oldest;
	}
	ret->held_age_ms = hlc_ms(now) - hlc_ms(oldest);
}

/** False if the row is damaged. */
static bool take_sum(struct node_core *core, const struct disk_row *row)
{
	struct held_sum sum;
	struct slice charges;
	if (row->key.key.size != HELD_SUM_NAME_SIZE || !held_sum_decode(row->value, &sum, &charges))
		return false;
	uint16_t partition = load_be16(row->key.key.data + HELD_SUM_NAME_SIZE - 2);
	if (partition >= core->map->desc.partitions)
		return false;
	if (partition % core->config.shard_count == core->config.shard) {
		core->held_store->sums[partition] = sum;
		core->held_store->count += sum.count;
		tally_add_all(&core->held_store->charges[partition], charges, 1);
		tally_add_all(&core->unlanded, charges, 1);
	}
	return true;
}

static void end_loading(struct node_core *core)
{
	struct held_store *store = core->held_store;
	store->loading = false;
	held_clock_start(core, &store->clock);

	for (uint32_t p = 0; store->count > 0 && p < store->partitions; p++) {
		if (held_clock_resume(core, &store->sums[p].lead))
			write_sum(core, (uint16_t)p);
	}
}

static disk_scan_fn on_sums;

static void load_sums(struct node_core *core, struct slice after)
{
	const struct disk_scan scan = {.table = DISK_META,
				       .has_after = true,
				       .after = {.table = DISK_META, .key = actions_copy_slice(core->out, after)},
				       .name_end = slice_str(META_END(META_HELD_SUM)),
				       .rows_max = SCAN_ITEMS_MAX,
				       .bytes_max = SCAN_SIZE_MAX};
	core_scan(core, &scan, on_sums, NULL);
}

static void on_sums(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count, bool done)
{
	for (uint32_t i = 0; i < count; i++) {
		if (!take_sum(core, &rows[i])) {
			core_stop(core, KV_CORRUPT, RECORD_CORRUPT_TEXT);
			return;
		}
	}
	if (done || count == 0)
		end_loading(core);
	else
		load_sums(core, rows[count - 1].key.key);
}

/* ---- life ---- */

void held_store_init(struct node_core *core)
{
	ilist_init(&core->held_store->syncing);
	ilist_init(&core->held_store->pinned);
	core->held_store->loading = core->boot_map != NULL;
}

void held_store_set_map(struct node_core *core)
{
	struct held_store *store = core->held_store;
	if (store->sums)
		return;
	store->partitions = core->map->desc.partitions;
	store->sums = xcalloc(store->partitions, sizeof *store->sums);
	store->charges = xcalloc(store->partitions, sizeof *store->charges);
	if (store->loading)
		load_sums(core, slice_str(META_PREFIX(META_HELD_SUM)));
}

void held_store_release(struct node_core *core)
{
	struct held_store *store = core->held_store;
	held_store_end_scan(core);
	for (struct hmap_node *node; (node = hmap_first(&store->keys));)
		key_unref(store, container_of(node, struct held_key, node)); /* for its read */
	hmap_release(&store->keys);
	held_expiry_release(core);
	for (uint32_t p = 0; p < store->partitions; p++)
		tally_release(&store->charges[p]);
	free(store->charges);
	free(store->sums);
}
