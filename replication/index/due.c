/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/index/due.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/index/expired_bytes.h"
#include "replication/index/index_limits.h"
#include "replication/model/intent.h"
#include "replication/tree/tree.h"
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
	if (d->of)
		return;
	d->count = core->map->desc.partitions;
	d->of = xcalloc(d->count, sizeof *d->of);
	for (uint32_t i = 0; i < d->count; i++)
		d->of[i].added_ms = DUE_NEVER;
	unfinished_init(&d->journal);
}

void due_release(struct node_core *core)
{
	struct due *d = core->due;
	for (uint32_t i = 0; i < d->count; i++)
		blob_unref(d->of[i].cursor);
	if (d->of)
		unfinished_release(&d->journal);
	free(d->of);
	expired_bytes_release(core);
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
						  .added_ms = DUE_NEVER,
						  .rows_added = d->of[partition].rows_added};
	free(TAKE_PTR(d->recent));
	unfinished_clear(&d->journal, partition);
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
	if (d->soonest_ms > now_ms)
		return false;
	d->soonest_ms = DUE_NEVER;
	for (uint32_t p = core->config.shard; p < d->count; p += core->config.shard_count) {
		if (due_is_complete(core, (uint16_t)p))
			d->soonest_ms = MIN(d->soonest_ms, d->of[p].first_ms[DUE_EXPIRY]);
	}
	return d->soonest_ms <= now_ms;
}

struct due_mortals due_mortals_of(const struct node_core *core, uint16_t partition)
{
	const struct tree_leaf *leaves = tree_leaves(core, partition);
	KV_ASSERT(leaves);

	struct due_mortals sum = {0};
	for (uint32_t i = 0; i < LEAVES_PER_PARTITION; i++) {
		sum.ttls += leaves[i].ending;
		sum.tombstones += leaves[i].tombstones;
	}
	return sum;
}

/* ---- the rows of shortened TTLs ---- */

static uint64_t recent_hash(const struct disk_key *key)
{
	return hash64_seeded(key->key, key->bucket + UINT64_C(1));
}

/** NULL if no row of KEY is remembered. */
static struct due_recent *recent_of(const struct due *d, const struct disk_key *key)
{
	if (!d->recent)
		return NULL;

	uint64_t hash = recent_hash(key);
	struct due_recent *recent = &d->recent[hash % DUE_RECENT_COUNT];
	return recent->hash == hash ? recent : NULL;
}

/** No later write may rely on a row that is removed. */
static void forget_recent(struct due *d, const struct disk_key *key, uint64_t ms)
{
	struct due_recent *recent = recent_of(d, key);
	if (recent && recent->ms == ms && !MUTANT(duerecent))
		*recent = (struct due_recent){0};
}

/* ---- names ---- */

static struct slice name_of(struct actions *memory, struct due_time at, const struct disk_key *key)
{
	size_t size = key ? KEY_AT + key->key.size : BUCKET_AT;
	uint8_t *name = actions_alloc(memory, size);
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

struct disk_key due_row_key(struct actions *memory, const struct disk_key *key, struct due_time at)
{
	KV_ASSERT(at.kind != DUE_MARK && at.ms != DUE_NEVER);
	return (struct disk_key){.table = DISK_DUE, .partition = key->partition, .key = name_of(memory, at, key)};
}

static void note_added(struct node_core *core, uint16_t partition, struct due_time at)
{
	struct due_partition *p = &core->due->of[partition];

	if (!MUTANT(dueuncounted))
		p->rows_added++;
	if (!MUTANT(duecursor))
		due_note_row(core, partition, at);
	if (at.kind == DUE_PURGE)
		p->added_ms = MIN(p->added_ms, at.ms);
}

struct disk_put due_row(struct node_core *core, const struct disk_key *key, struct due_time at, bool remove)
{
	KV_ASSERT(key->partition < core->due->count);

	if (!remove)
		note_added(core, key->partition, at);
	else if (at.kind == DUE_EXPIRY)
		forget_recent(core->due, key, at.ms);

	return (struct disk_put){.key = due_row_key(core->out, key, at), .remove = remove};
}

struct disk_scan due_scan(struct node_core *core, uint16_t partition, struct due_time from, struct due_time end,
			  struct slice after, uint32_t rows_max)
{
	after = after.size > 0 ? actions_copy_slice(core->out, after) : name_of(core->out, from, NULL);
	return (struct disk_scan){.table = DISK_DUE,
				  .partition = partition,
				  .has_after = true,
				  .after = {.table = DISK_DUE, .partition = partition, .key = after},
				  .name_end = name_of(core->out, end, NULL),
				  .rows_max = rows_max,
				  .bytes_max = SCAN_SIZE_MAX};
}

bool due_parse(const struct node_core *core, const struct disk_key *row, struct due_time *ret_at,
	       struct disk_key *ret_key)
{
	if (row->key.size <= KEY_AT || row->key.size > KEY_AT + KEY_SIZE_MAX)
		return false;
	struct slice key = slice_of(row->key.data + KEY_AT, row->key.size - KEY_AT);
	struct place place = core_locate(core, key);
	if (place.partition != row->partition)
		return false;
	*ret_at = (struct due_time){row->key.data[0], __builtin_bswap64(load_le64(row->key.data + TIME_AT))};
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

uint64_t due_expiry_ms(const struct record *rec)
{
	uint64_t own_ms = rec->expires_ms != 0 ? rec->expires_ms : DUE_NEVER,
		 field_ms = record_field_expiry_ms(rec);
	return field_ms != 0 ? MIN(own_ms, field_ms) : own_ms;
}

struct due_time due_time_of(const struct disk_key *key, const struct record *rec)
{
	/* Nothing writes a tombstone for the record of a transaction. */
	if (rec->tombstone || txn_record_is(key->bucket, key->key))
		return due_purge_time(rec);
	if (!rec->intent)
		return (struct due_time){DUE_EXPIRY, due_expiry_ms(rec)};
	const struct record committed = record_committed(rec);
	return (struct due_time){DUE_EXPIRY, due_expiry_ms(&committed)};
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

/** No later row has been visited. */
static uint64_t present_ms(const struct node_core *core)
{
	return MAX(hlc_ms(core_clock(core)), core->due->visited_ms);
}

/** The time of the row that KEY needs when its TTL changes; DUE_NEVER if it has one that will do. */
static uint64_t changed_ttl_ms(struct node_core *core, const struct disk_key *key, uint64_t before_ms,
			       uint64_t after_ms)
{
	struct due *d = core->due;
	uint64_t now_ms = present_ms(core);
	if (before_ms <= now_ms)
		return after_ms;
	if (before_ms <= after_ms || MUTANT(dueshorten))
		return DUE_NEVER;
	if (!d->recent)
		d->recent = xcalloc(DUE_RECENT_COUNT, sizeof *d->recent);
	uint64_t hash = recent_hash(key);
	struct due_recent *r = &d->recent[hash % DUE_RECENT_COUNT];
	if (r->hash == hash && now_ms < r->ms && r->ms <= after_ms)
		return DUE_NEVER;
	*r = (struct due_recent){hash, round_down(after_ms, now_ms, hash)};
	return r->ms;
}

/** A write of one record, with the latest rows that would do before and after it. */
struct due_change {
	const struct disk_key *key;
	const struct record *before;
	struct due_time was, is;
	bool is_purged;
};

static const struct due_time no_row = {DUE_PURGE, DUE_NEVER};

static bool is_ttl(struct due_time at) { return at.kind == DUE_EXPIRY && at.ms != DUE_NEVER; }

/** The EXPIRY row of a value that has expired is the business of the walk, which may have put a PURGE row in its place. */
static struct due_time row_of_expired(const struct node_core *core, const struct due_change *c)
{
	if (c->is_purged)
		return due_purge_time(c->before);

	/* A large value gets its tombstone without such a row. */
	if (c->before->value_size >= EXPIRY_VALUE_MIN)
		return no_row;

	/* The walk has yet to come by. */
	if (core->due->of[c->key->partition].first_ms[DUE_EXPIRY] <= c->was.ms)
		return no_row;

	return due_purge_time(c->before);
}

/** The row that the write makes useless. It need not exist. */
static struct due_time row_to_remove(const struct node_core *core, const struct due_change *c)
{
	/* A PURGE row is exactly where its record says. */
	if (!is_ttl(c->was))
		return c->was;

	if (c->was.ms <= present_ms(core))
		return row_of_expired(core, c);

	/* The next TTL may rely on the row. */
	if (is_ttl(c->is))
		return no_row;

	/* The TTL ends early. Its row is at its end, unless it has changed. */
	const struct due_recent *shortened = recent_of(core->due, c->key);
	return shortened ? (struct due_time){DUE_EXPIRY, shortened->ms} : c->was;
}

static struct due_time row_to_add(struct node_core *core, const struct due_change *c)
{
	if (!is_ttl(c->is))
		return c->is;

	/* A lock whose value is not at hand may have had a TTL. */
	bool hides_ttl = c->before->intent && !c->before->has_value;
	if (!is_ttl(c->was) && !hides_ttl)
		return c->is;

	return (struct due_time){DUE_EXPIRY, changed_ttl_ms(core, c->key, c->was.ms, c->is.ms)};
}

static void put_times(struct node_core *core, const struct due_change *c, struct disk_put *puts, uint32_t *count)
{
	if (c->was.kind == DUE_PURGE && c->is.kind == DUE_PURGE && c->was.ms == c->is.ms)
		return;

	struct due_time removed = row_to_remove(core, c);
	if (removed.ms != DUE_NEVER)
		puts[(*count)++] = due_row(core, c->key, removed, /* remove= */ true);

	struct due_time added = row_to_add(core, c);
	if (added.ms != DUE_NEVER)
		puts[(*count)++] = due_row(core, c->key, added, /* remove= */ false);
}

/** True for a value without a TTL or a lock, and for an absent key. */
static bool is_timeless(const struct record *rec)
{
	return !rec->tombstone && !rec->intent && rec->expires_ms == 0 && !record_has_field_expiry(rec);
}

void due_put(struct node_core *core, const struct disk_key *key, const struct record *before,
	     const struct record *after, struct disk_put *puts, uint32_t *count)
{
	struct due_partition *p = &core->due->of[key->partition];
	if (p->state == DUE_EMPTY) {
		p->state = DUE_COMPLETE;
		puts[(*count)++] = (struct disk_put){.key = due_mark(key->partition)};
	}

	bool was_unfinished = due_is_unfinished(key, before);
	bool is_unfinished = after && due_is_unfinished(key, after);
	if (is_unfinished && !was_unfinished)
		unfinished_begin(core, key, puts, count);
	else if (was_unfinished && !is_unfinished)
		unfinished_end(core, key, puts, count);

	/* Most writes end here. */
	if (after && is_timeless(before) && is_timeless(after))
		return;

	const struct due_change change = {.key = key,
					  .before = before,
					  .was = due_time_of(key, before),
					  .is = after ? due_time_of(key, after) : no_row,
					  .is_purged = !after};
	put_times(core, &change, puts, count);
}
