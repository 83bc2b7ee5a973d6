/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/index/due.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/index/index_limits.h"
#include "replication/model/intent.h"
#include "schema/stored.h"

enum { TIME_AT = 1, BUCKET_AT = 9, KEY_AT = 13 };

/** An EXPIRY row that exists, unless it has been due. */
struct due_recent {
	uint64_t hash, ms;
};

void due_set_map(struct node_core *core)
{
	struct due *d = core->due;
	d->settled = false;
	if (d->of || core->map->desc.feature_level < FEATURE_DUE)
		return;
	d->count = core->map->desc.partitions;
	d->of = xcalloc(d->count, sizeof *d->of);
	for (uint32_t i = 0; i < d->count; i++)
		d->of[i].added_ms = DUE_NEVER;
}

void due_release(struct node_core *core)
{
	struct due *d = core->due;
	for (uint32_t i = 0; i < d->count; i++)
		blob_unref(d->of[i].cursor);
	free(d->of);
	free(d->recent);
	*d = (struct due){0};
}

void due_clear(struct node_core *core, uint16_t partition)
{
	struct due *d = core->due;
	if (!d->of)
		return;
	blob_unref(d->of[partition].cursor);
	d->of[partition] = (struct due_partition){.state = DUE_EMPTY,
						  .first_ms = {[DUE_EXPIRY] = DUE_NEVER, [DUE_PURGE] = DUE_NEVER},
						  .added_ms = DUE_NEVER};
	free(TAKE_PTR(d->recent));
}

void due_note_row(struct node_core *core, uint16_t partition, struct due_time at)
{
	struct due *d = core->due;
	d->of[partition].first_ms[at.kind] = MIN(d->of[partition].first_ms[at.kind], at.ms);
	if (at.kind == DUE_EXPIRY)
		d->soonest_ms = MIN(d->soonest_ms, at.ms);
}

bool due_may_expire(struct node_core *core, uint64_t now_ms)
{
	struct due *d = core->due;
	if (!d->of || d->soonest_ms > now_ms)
		return false;
	d->soonest_ms = DUE_NEVER;
	for (uint32_t p = core->config.shard; p < d->count; p += core->config.shard_count) {
		if (due_is_complete(core, (uint16_t)p))
			d->soonest_ms = MIN(d->soonest_ms, d->of[p].first_ms[DUE_EXPIRY]);
	}
	return d->soonest_ms <= now_ms;
}

/* ---- names ---- */

static struct slice name_of(struct node_core *core, struct due_time at, const struct disk_key *key)
{
	size_t size = key ? KEY_AT + key->key.size : BUCKET_AT;
	uint8_t *name = actions_alloc(core->out, size);
	name[0] = (uint8_t)at.kind;
	store_le64(name + TIME_AT, __builtin_bswap64(at.ms));
	if (key) {
		store_be32(name + BUCKET_AT, key->bucket);
		memcpy(name + KEY_AT, key->key.data, key->key.size);
	}
	return slice_of(name, size);
}

struct disk_key due_mark(uint16_t partition)
{
	static const uint8_t name[] = {DUE_MARK};
	return (struct disk_key){.table = DISK_DUE, .partition = partition, .key = slice_of(name, sizeof name)};
}

struct disk_put due_row(struct node_core *core, const struct disk_key *key, struct due_time at, bool remove)
{
	KV_ASSERT(at.kind != DUE_MARK && at.ms != DUE_NEVER && key->partition < core->due->count);
	struct due_partition *p = &core->due->of[key->partition];
	if (!remove && !MUTANT(duecursor))
		due_note_row(core, key->partition, at);
	if (!remove && at.kind == DUE_PURGE)
		p->added_ms = MIN(p->added_ms, at.ms);
	return (struct disk_put){
		.key = {.table = DISK_DUE, .partition = key->partition, .key = name_of(core, at, key)},
		.remove = remove};
}

struct disk_scan due_scan(struct node_core *core, uint16_t partition, struct due_time from, struct slice after,
			  uint32_t rows_max)
{
	after = after.size > 0 ? actions_copy_slice(core->out, after) : name_of(core, from, NULL);
	return (struct disk_scan){.table = DISK_DUE,
				  .partition = partition,
				  .has_after = true,
				  .after = {.table = DISK_DUE, .partition = partition, .key = after},
				  .name_end = name_of(core, (struct due_time){from.kind, DUE_NEVER}, NULL),
				  .rows_max = rows_max,
				  .bytes_max = SCAN_SIZE_MAX};
}

bool due_parse(const struct node_core *core, const struct disk_key *row, uint64_t *ret_ms, struct disk_key *ret_key)
{
	if (row->key.size <= KEY_AT || row->key.size > KEY_AT + KEY_SIZE_MAX)
		return false;
	struct slice key = slice_of(row->key.data + KEY_AT, row->key.size - KEY_AT);
	struct place place = core_locate(core, key);
	if (place.partition != row->partition)
		return false;
	*ret_ms = __builtin_bswap64(load_le64(row->key.data + TIME_AT));
	*ret_key = (struct disk_key){.table = DISK_DATA,
				     .partition = place.partition,
				     .leaf = place.leaf,
				     .bucket = load_be32(row->key.data + BUCKET_AT),
				     .key = key};
	return true;
}

/* ---- which rows a record has ---- */

hlc_t due_end_of(const struct record *rec)
{
	if (rec->fence != 0 || (!rec->tombstone && rec->expires_ms == 0))
		return DUE_NEVER;
	return rec->tombstone ? rec->ver.hlc : MAX(rec->ver.hlc, hlc_from_ms(rec->expires_ms));
}

struct due_time due_purge_time(const struct record *rec)
{
	hlc_t end = due_end_of(rec);
	return (struct due_time){DUE_PURGE, end == DUE_NEVER ? DUE_NEVER : hlc_ms(end)};
}

struct due_time due_time_of(const struct disk_key *key, const struct record *rec)
{
	/* Nothing writes a tombstone for the record of a transaction. */
	if (rec->tombstone || txn_record_is(key->bucket, key->key))
		return due_purge_time(rec);
	uint64_t expires_ms = rec->intent ? record_committed(rec).expires_ms : rec->expires_ms;
	return (struct due_time){DUE_EXPIRY, expires_ms != 0 ? expires_ms : DUE_NEVER};
}

bool due_is_unfinished(const struct disk_key *key, const struct record *rec)
{
	return rec->intent || (!version_is_none(rec->ver) && !rec->tombstone && rec->expires_ms == 0 &&
			       stored_rules_of_key(key->bucket, key->key)->mark == ON_MARK_AWAIT);
}

/** Each key has a grid of its own, so that their rows are not all due together. */
static uint64_t round_down(uint64_t ms, uint64_t now_ms, uint64_t hash)
{
	uint64_t most_ms = (ms - MIN(ms, now_ms)) / DUE_EARLY_PARTS;
	uint64_t step_ms = UINT64_C(1) << (63 - __builtin_clzll(most_ms | 1));
	return ms - (ms + hash) % step_ms;
}

/** The time of the row that KEY needs when its TTL changes; DUE_NEVER if it has one that will do. */
static uint64_t changed_ttl_ms(struct node_core *core, const struct disk_key *key, uint64_t before_ms,
			       uint64_t after_ms)
{
	struct due *d = core->due;
	uint64_t now_ms = MAX(hlc_ms(core_clock(core)), d->visited_ms);
	if (before_ms <= now_ms)
		return after_ms;
	if (before_ms <= after_ms || MUTANT(dueshorten))
		return DUE_NEVER;
	if (!d->recent)
		d->recent = xcalloc(DUE_RECENT_COUNT, sizeof *d->recent);
	uint64_t hash = hash64_seeded(key->key, key->bucket + UINT64_C(1));
	struct due_recent *r = &d->recent[hash % DUE_RECENT_COUNT];
	if (r->hash == hash && now_ms < r->ms && r->ms <= after_ms)
		return DUE_NEVER;
	*r = (struct due_recent){hash, round_down(after_ms, now_ms, hash)};
	return r->ms;
}

void due_put(struct node_core *core, const struct disk_key *key, const struct record *before,
	     const struct record *after, struct disk_put *puts, uint32_t *count)
{
	if (!core->due->of)
		return;
	struct due_partition *p = &core->due->of[key->partition];
	if (p->state == DUE_EMPTY) {
		p->state = DUE_COMPLETE;
		puts[(*count)++] = (struct disk_put){.key = due_mark(key->partition)};
	}
	bool was_unfinished = due_is_unfinished(key, before);
	if (was_unfinished != (after && due_is_unfinished(key, after)))
		puts[(*count)++] = due_row(core, key, (struct due_time){DUE_UNFINISHED, 0}, was_unfinished);
	struct due_time was = after ? due_time_of(key, before) : due_purge_time(before);
	struct due_time is = after ? due_time_of(key, after) : (struct due_time){DUE_PURGE, DUE_NEVER};
	if (was.kind == is.kind && is.kind == DUE_PURGE && was.ms == is.ms)
		return;
	if (was.kind == DUE_PURGE && was.ms != DUE_NEVER)
		puts[(*count)++] = due_row(core, key, was, /* remove= */ true);
	/* A lock whose value is not at hand may have had a TTL. */
	bool had_ttl = was.kind == DUE_EXPIRY && (was.ms != DUE_NEVER || (before->intent && !before->has_value));
	if (had_ttl && is.kind == DUE_EXPIRY && is.ms != DUE_NEVER)
		is.ms = changed_ttl_ms(core, key, was.ms, is.ms);
	if (is.ms != DUE_NEVER)
		puts[(*count)++] = due_row(core, key, is, /* remove= */ false);
}
