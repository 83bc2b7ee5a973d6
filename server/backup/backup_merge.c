/* SPDX-License-Identifier: Apache-2.0 */
#include "server/backup/backup_merge.h"

#include "backup/backup_pieces.h"
#include "base/bytes.h"
#include "base/mutant.h"
#include "proto/keyhash.h"
#include "replication/model/cluster_map.h"
#include "replication/model/derived.h"
#include "replication/model/merge.h"
#include "replication/model/txn_record.h"
#include "replication/replica/partition.h"
#include "schema/stored.h"
#include "server/backup/backup_deletions.h"
#include "server/disk/map_store.h"
#include "storage/packed_row.h"

static enum kv_status unreadable(const struct backup_source *s, enum kv_status status, struct error *err)
{
	return error_set(err, status, "cannot read %.120s: %s", s->name, status_text(status));
}

/* ---- Opening ------------------------------------------------------------------------------------------------------ */

static enum kv_status load_map(struct backup_source *s, struct error *err)
{
	CLEANUP(arena_release) struct arena arena = {0};
	struct map_desc map;
	enum kv_status status = map_store_load(s->store, &arena, &map, err);
	if (status == KV_NOT_FOUND)
		return error_set(err, status, "%.120s comes from a node that was not in a cluster", s->name);
	if (status != KV_OK)
		return status;
	s->map = cluster_map_new(&map);
	const struct map_node *node = cluster_map_find(s->map, &s->node);
	if (!node)
		return error_set(err, KV_CORRUPT, "the cluster map in %.120s does not list the node it belongs to",
				 s->name);
	s->index = node->index;
	return KV_OK;
}

static enum kv_status load_floors(struct backup_source *s, struct error *err)
{
	struct store_row row;
	enum kv_status status = store_scan_open(s->store, STORE_META, slice_str(META_PREFIX(META_PARTITION)),
						slice_str(META_END(META_PARTITION)), &s->scan);
	if (status != KV_OK)
		return unreadable(s, status, err);
	s->drops = xcalloc(s->map->desc.partitions, sizeof *s->drops);
	while (store_scan_next(s->store, s->scan, &row, &status)) {
		uint16_t partition;
		struct version drop;
		if (!partition_row_read(row.key, row.value, &partition, &drop) ||
		    partition >= s->map->desc.partitions)
			return unreadable(s, KV_CORRUPT, err);
		s->drops[partition] = drop;
	}
	store_scan_close(s->store, s->scan);
	s->scan = NULL;
	return status == KV_OK ? KV_OK : unreadable(s, status, err);
}

enum kv_status backup_source_open(struct backup_source *s, struct error *err)
{
	KV_ASSERT(s->store && !s->map);
	enum kv_status status = load_map(s, err);
	if (status == KV_OK)
		status = load_floors(s, err);
	if (status != KV_OK)
		return status;

	status = backup_locks_load(&s->locks, s->store, s->map->desc.partitions);
	return status == KV_OK ? KV_OK : unreadable(s, status, err);
}

static void stop_reading(struct backup_source *s)
{
	store_scan_close(s->store, TAKE_PTR(s->scan));
	backup_waiting_release(&s->waiting);
	buf_release(&s->key);
	buf_release(&s->value);
	s->locks_ahead = (struct backup_lock_range){0};
}

void backup_source_release(struct backup_source *s)
{
	stop_reading(s);
	backup_locks_release(&s->locks);
	cluster_map_free(s->map);
	free(s->drops);
	s->map = NULL;
	s->drops = NULL;
}

/* ---- Who counts --------------------------------------------------------------------------------------------------- */

/** The store has all of the partition: it is no new member that still copies. */
static bool is_whole(const struct backup_source *s, uint16_t partition)
{
	struct row row = cluster_map_row(s->map, partition);
	int position = row_position(&row, s->index);
	return position >= 0 && row.old & 1u << position;
}

const struct cluster_map *backup_merge_newest_map(const struct backup_source *sources, size_t count)
{
	KV_ASSERT(count > 0);
	const struct cluster_map *newest = sources[0].map;
	for (size_t i = 1; i < count; i++)
		newest = sources[i].map->desc.epoch > newest->desc.epoch ? sources[i].map : newest;
	return newest;
}

/**
 * Enough of the replicas that MAP gives the partition to meet every quorum had all of it, and with SAME_CONFIG by that very
 * configuration. Of an even number, half are enough.
 */
static bool has_quorum(const struct backup_source *sources, size_t count, const struct cluster_map *map,
		       uint16_t partition, bool same_config)
{
	struct row row = cluster_map_row(map, partition);
	uint32_t has = 0;
	for (const struct backup_source *s = sources; s != sources + count; s++) {
		int position = row_position(&row, s->index);
		has += position >= 0 && row.old & 1u << position && is_whole(s, partition) &&
		       (!same_config ||
			s->map->desc.config_epochs[partition] == map->desc.config_epochs[partition]);
	}
	return 2 * has >= map_row_size(&map->desc, partition);
}

/*
 * A quorum with the newest configuration is enough. If a move began or ended between the checkpoints, a write was acknowledged by a
 * quorum of any of the replica sets that the sources know, so each of them needs a quorum.
 */
uint32_t backup_merge_lacks(const struct backup_source *sources, size_t count, uint32_t *ret_partitions)
{
	const struct cluster_map *newest = backup_merge_newest_map(sources, count);
	uint32_t lacks = 0;
	for (uint32_t p = 0; p < newest->desc.partitions; p++) {
		if (has_quorum(sources, count, newest, (uint16_t)p, /* same_config= */ true))
			continue;
		bool all = true;
		for (size_t i = 0; i < count && all; i++)
			all = has_quorum(sources, count, sources[i].map, (uint16_t)p, /* same_config= */ false);
		lacks += !all;
	}
	*ret_partitions = newest->desc.partitions;
	return lacks;
}

uint32_t backup_merge_lacks_locally(const struct backup_source *sources, size_t count, struct slice region)
{
	const struct cluster_map *newest = backup_merge_newest_map(sources, count);
	const struct map_desc *map = &newest->desc;
	uint32_t lacks = 0;
	for (uint32_t p = 0; p < map->partitions; p++) {
		uint32_t replicas = 0, has = 0;
		for (uint32_t i = 0; i < map_row_size(map, p); i++) {
			node_id node = map_row(map, p)[i];
			if (!slice_equal(map->nodes[node].region, region))
				continue;
			replicas++;
			for (const struct backup_source *s = sources; s != sources + count; s++)
				has += s->index == node && is_whole(s, (uint16_t)p);
		}
		lacks += 2 * has < replicas;
	}
	return lacks;
}

/* ---- Merging ------------------------------------------------------------------------------------------------------ */

/** Goes to the next row that counts; KEY is empty behind the last. */
static enum kv_status next_row(struct backup_source *s, struct error *err)
{
	struct store_row row;
	enum kv_status status;
	buf_clear(&s->key);
	while (store_scan_next(s->store, s->scan, &row, &status)) {
		struct keyspace_key key;
		if (!keyspace_data_parse(row.key, &key) || key.partition >= s->map->desc.partitions)
			return unreadable(s, KV_CORRUPT, err);
		struct row replicas = cluster_map_row(s->map, key.partition);
		if (row_position(&replicas, s->index) < 0)
			continue;
		buf_clear(&s->value);
		packed_row_append_record(row.value, &s->value); /* aligned, as a record is read */
		if (record_decode(buf_slice(&s->value), &s->record) != KV_OK)
			return unreadable(s, KV_CORRUPT, err);
		buf_append_slice(&s->key, row.key);
		return KV_OK;
	}
	return status == KV_OK ? KV_OK : unreadable(s, status, err);
}

static struct slice lesser(struct slice a, struct slice b)
{
	return a.size == 0 || (b.size > 0 && slice_compare(b, a) < 0) ? b : a;
}

/** Empty if there is none. */
static struct slice next_locked_key(const struct backup_source *s)
{
	return s->locks_ahead.first == s->locks_ahead.end ? slice_of(NULL, 0) : s->locks_ahead.first->row_key;
}

/** Empty when all sources are at their end. */
static struct slice least_key(const struct backup_source *sources, size_t count)
{
	struct slice least = slice_of(NULL, 0);
	for (const struct backup_source *s = sources; s != sources + count; s++) {
		least = lesser(least, lesser(buf_slice(&s->key), buf_slice(&s->waiting.key)));
		least = lesser(least, next_locked_key(s));
	}
	return least;
}

/** What the sources have of one key. */
struct copies {
	struct record newest;  /* a tombstone without a version if they have no record */
	struct record waiting; /* the latest write that is or would be rescued; it has no origin if there is none */
	struct version drop;   /* the highest drop floor of the replicas that have everything but this key */
	struct version purged; /* and that of all replicas */
	uint64_t fence;        /* the highest, which the replica with the newest record need not have seen */
};

static struct copies copies_of(const struct backup_source *sources, size_t count, struct slice key,
			       uint16_t partition)
{
	struct copies c = {.newest.tombstone = true};
	KV_ASSERT(key.size > 0); /* an empty one would match the sources that are at their end */
	for (const struct backup_source *s = sources; s != sources + count; s++) {
		c.purged = version_max(c.purged, s->drops[partition]);
		const struct backup_waiting *w = &s->waiting;
		bool waits = slice_equal(buf_slice(&w->key), key);
		if (waits && version_less(c.waiting.org, w->rescued.org))
			c.waiting = w->rescued;
		if (slice_equal(buf_slice(&s->key), key)) {
			c.fence = MAX(c.fence, s->record.fence);
			if (version_less(c.newest.ver, s->record.ver))
				c.newest = s->record;
		} else if (is_whole(s, partition)) {
			c.drop = version_max(c.drop, s->drops[partition]);
		}
	}
	return c;
}

/** A replica rescues its eventual write as soon as it hears of the newest record. No rescue stays below a drop floor. */
static void add_rescues(const struct backup_source *sources, size_t count, struct slice key, struct copies *c)
{
	for (const struct backup_source *s = sources; s != sources + count; s++) {
		const struct record *copy = &s->record;
		if (slice_equal(buf_slice(&s->key), key) && !copy->strong &&
		    version_less(copy->ver, c->newest.ver) &&
		    version_less(version_max(c->waiting.org, c->purged), copy->org))
			c->waiting = *copy;
	}
}

/** Appends the key of the row of NAME to ROW_KEY, and returns its partition. */
static uint16_t locate(const struct backup_source *sources, uint32_t bucket, struct slice name, struct buf *row_key)
{
	uint32_t partitions = sources[0].map->desc.partitions;
	struct keyspace_key key = {.bucket = bucket, .key = name};
	key.partition = hash_partition(key_hash(name), partitions);
	key.leaf = hash_leaf(key_hash(name), partitions);
	keyspace_data_key(row_key, &key);
	return key.partition;
}

/**
 * Gives RET the newest record of KEY, or a zeroed one. With ONLY, no other version counts. Its value lies in VALUE, which is empty. Its
 * expiry does not matter.
 */
static enum kv_status read_newest(const struct backup_source *sources, size_t count, uint32_t bucket,
				  struct slice key, const struct version *only, struct buf *value,
				  struct record *ret, struct error *err)
{
	CLEANUP(buf_release) struct buf row_key = BUF_INIT, row = BUF_INIT;
	uint16_t partition = locate(sources, bucket, key, &row_key);
	KV_ASSERT(value->size == 0);
	*ret = (struct record){0};
	for (const struct backup_source *s = sources; s != sources + count; s++) {
		struct row replicas = cluster_map_row(s->map, partition);
		struct record record;
		if (row_position(&replicas, s->index) < 0)
			continue;
		buf_clear(&row);
		enum kv_status status =
			store_get(s->store, STORE_DATA, buf_slice(&row_key), /* cache_only= */ false, &row);
		if (status == KV_NOT_FOUND)
			continue;
		packed_row_unpack(&row);
		if (status != KV_OK || record_decode(buf_slice(&row), &record) != KV_OK)
			return unreadable(s, status == KV_OK ? KV_CORRUPT : status, err);
		if (only ? version_equal(record.ver, *only) : version_less(ret->ver, record.ver)) {
			buf_clear(value);
			buf_append_slice(value, record.value);
			*ret = record;
			ret->value = buf_slice(value);
			ret->lin_count = 0;
			ret->life = (struct record_life){0};
		}
	}
	return KV_OK;
}

/** Puts the value of the record of transaction RID into the empty RET, if there is one. */
static enum kv_status read_transaction(const struct backup_source *sources, size_t count, struct request_id rid,
				       struct buf *ret, struct error *err)
{
	uint8_t bytes[TXN_RECORD_KEY_SIZE];
	return read_newest(sources, count, TXN_BUCKET, txn_record_key(rid, bytes), /* only= */ NULL, ret,
			   &(struct record){0}, err);
}

/** Gives *RET the record of the transaction RID, followed if it is linked. It lies in BYTES, which is empty. */
static enum kv_status read_decision(const struct backup_source *sources, size_t count, struct request_id rid,
				    struct buf *bytes, struct txn_record *ret, struct error *err)
{
	CLEANUP(buf_release) struct buf parents = BUF_INIT;
	enum kv_status status = read_transaction(sources, count, rid, bytes, err);
	*ret = txn_record_decode(buf_slice(bytes));
	if (status != KV_OK || ret->state != TXN_LINKED)
		return status;

	status = read_transaction(sources, count, ret->parent.rid, &parents, err);
	const struct txn_record parent = txn_record_decode(buf_slice(&parents));
	*ret = txn_record_follow(ret, &parent);
	ret->response = slice_of(NULL, 0); /* which may be the parent's */
	return status;
}

/** What transactions have made of a key's record. */
struct settled {
	struct buf decision, base; /* the record may point into these, */
	struct txn_made made;      /* and into this */
	bool lost;                 /* see backup_lose */
};

static void settled_release(struct settled *settled)
{
	buf_release(&settled->decision);
	buf_release(&settled->made.value);
	buf_release(&settled->base);
}

/** Gives RECORD the WRITE of a journalled lock. It is newer. */
static enum kv_status settle_write(const struct backup_source *sources, size_t count, struct txn_write write,
				   struct settled *settled, struct record *record, struct error *err)
{
	struct record base = *record;
	enum kv_status status = KV_OK;

	/* The newest copy may come from a ballot that failed. */
	if (!txn_write_fits(&write, &base))
		status = read_newest(sources, count, write.bucket, write.key, &write.base, &settled->base, &base,
				     err);
	if (status != KV_OK)
		return status;

	/* Sources lack the base if they are no quorum, or after an unsafe recovery. Only a delta needs it. */
	write.is_first |= !write.is_delta && !txn_write_fits(&write, &base);
	const struct record_life life = life_of(&base);
	settled->lost = !txn_write_fits(&write, &base) ||
			!txn_write_make(&write, &base, write.is_first ? NULL : &life, &settled->made, record);
	return KV_OK;
}

/** Resolves the journalled locks of the key. The last write counts, because a quorum had each of them before the next was made. */
static enum kv_status settle_locks(const struct backup_source *sources, size_t count, struct slice row_key,
				   struct settled *settled, struct record *record, struct error *err)
{
	struct txn_write last = {.stored = record->ver};
	struct keyspace_key key;

	for (const struct backup_source *s = sources; s != sources + count; s++) {
		const struct backup_lock_range locks = backup_locks_of(&s->locks, row_key);

		for (const struct backup_lock *lock = locks.first; lock != locks.end; lock++) {
			CLEANUP(buf_release) struct buf bytes = BUF_INIT;
			struct txn_record decision;
			struct txn_write write;

			enum kv_status status =
				read_decision(sources, count, lock->holder.rid, &bytes, &decision, err);
			if (status != KV_OK)
				return status;

			if (keyspace_data_parse(row_key, &key) &&
			    txn_record_find(&decision, &lock->holder, key.bucket, key.key, &write) &&
			    version_less(last.stored, write.stored)) {
				last = write;
				buf_release(&settled->decision);
				settled->decision = bytes;
				bytes = BUF_INIT;
			}
		}
	}

	if (settled->decision.size == 0 || MUTANT(lockunsaved))
		return KV_OK;
	return settle_write(sources, count, last, settled, record, err);
}

/** Makes RECORD, the newest copy of the key at ROW_KEY, what the key holds by the transactions that have locked it. */
static enum kv_status settle(const struct backup_source *sources, size_t count, struct slice row_key,
			     struct settled *settled, struct record *record, struct error *err)
{
	enum kv_status status = settle_locks(sources, count, row_key, settled, record, err);
	struct keyspace_key key;
	if (status != KV_OK || !record->intent || !keyspace_data_parse(row_key, &key))
		return status;

	struct txn_record decision;
	buf_clear(&settled->decision);
	buf_clear(&settled->made.value);
	status = read_decision(sources, count, intent_decode(record->value).holder.rid, &settled->decision,
			       &decision, err);

	/* Sources lack the lock that a delta fits if they are no quorum, or after an unsafe recovery. They give the old value. */
	settled->lost |=
		status == KV_OK && !txn_settle(record, key.bucket, key.key, &decision, &settled->made.value);
	return status;
}

enum kv_status backup_merge_read(const struct backup_source *sources, size_t count, uint32_t bucket,
				 struct slice key, struct buf *out, struct error *err)
{
	CLEANUP(buf_release) struct buf value = BUF_INIT, row_key = BUF_INIT;
	CLEANUP(settled_release) struct settled settled = {0};
	struct record record;

	locate(sources, bucket, key, &row_key);
	enum kv_status status = read_newest(sources, count, bucket, key, /* only= */ NULL, &value, &record, err);
	if (status == KV_OK)
		status = settle(sources, count, buf_slice(&row_key), &settled, &record, err);
	if (status == KV_OK && !record.tombstone)
		buf_append_slice(out, record.value);
	return status;
}

static bool is_page(const struct record *record, const struct coll_ref *ref)
{
	return ref->stamp != COLL_STAMP_ANY && coll_page_stamp(record->value) == ref->stamp;
}

void backup_merge_read_page(const struct backup_source *sources, size_t count, uint32_t bucket,
			    const struct coll_ref *ref, struct buf *out)
{
	CLEANUP(buf_release) struct buf row_key = BUF_INIT;
	uint8_t bytes[PAGE_KEY_SIZE];
	struct slice key = page_key_make(ref->tree, ref->number, bytes);
	struct version newest = VERSION_NONE;
	size_t start = out->size;
	locate(sources, bucket, key, &row_key);
	for (const struct backup_source *s = sources; s != sources + count; s++) {
		CLEANUP(buf_release) struct buf row = BUF_INIT;
		CLEANUP(settled_release) struct settled settled = {0};
		struct record record = {.tombstone = true};
		enum kv_status status =
			store_get(s->store, STORE_DATA, buf_slice(&row_key), /* cache_only= */ false, &row);
		packed_row_unpack(&row);
		if (status == KV_OK)
			status = record_decode(buf_slice(&row), &record);
		if ((status == KV_OK || status == KV_NOT_FOUND) &&
		    settle(sources, count, buf_slice(&row_key), &settled, &record, NULL) == KV_OK &&
		    (is_page(&record, ref) || version_less(newest, record.ver))) {
			newest = record.ver;
			out->size = start;
			buf_append_slice(out, record.value);
			if (is_page(&record, ref))
				return;
		}
	}
}

/** A key on which held writes land. */
struct backup_landing {
	const struct keyspace_key *key;
	struct record *record;
	struct merge merge; /* the last one, which the record may point into */
	struct buf value;
	struct merge_context context;
	backup_lose *lose;
	void *arg;
};

static void landing_release(struct backup_landing *l)
{
	merge_release(&l->merge);
	buf_release(&l->value);
}

/** Replaces RECORD with the put or delete REC, if that is later. */
static void land_by_time(struct record *record, const struct record *rec)
{
	const struct record_life life = life_of(record);
	enum life_found found = life_found_in(record_expired(record, rec->org.hlc) ? NULL : record);
	if (!version_less(record->org, rec->org))
		return;
	*record = *rec;
	record->life = life;
	life_note(record, found, /* manner= */ 0);
}

static void land(struct backup_landing *l, struct held_write w, const struct held_lead *lead)
{
	if (!w.merges) {
		const struct derived_condition condition = derived_condition_of(&w, lead);
		if (derived_conflicts(&condition, &w.rec, l->record, l->context.purged))
			l->lose(l->arg, l->key, &w.rec);
		else
			land_by_time(l->record, &w.rec);
		return;
	}
	struct merge merge = {0};
	struct buf value = BUF_INIT;
	held_write_correct(&w, lead);
	merge_decide(l->record, &w, &l->context, &merge);
	if (merge.ends_later)
		l->lose(l->arg, l->key, l->record);
	if (merge.lost) {
		const struct record loser = merge_loser(&w, l->context.now);
		l->lose(l->arg, l->key, &loser);
	}
	if (merge.repeats) {
		merge_release(&merge);
		return;
	}
	buf_append_slice(&value, merge.rec.value);
	landing_release(l);
	l->merge = merge;
	l->value = value;
	*l->record = merge.rec;
	l->record->value = buf_slice(&l->value);
}

static uint64_t cluster_ms(const struct backup_source *sources, size_t count, uint64_t now_ms)
{
	return now_ms + backup_merge_newest_map(sources, count)->desc.settings.clock_offset_ms;
}

static enum kv_status take_key(struct backup_source *sources, size_t count,
			       const struct backup_deletions *deletions, struct slice row_key, backup_clock *now_ms,
			       backup_take *take, backup_lose *lose, void *arg, struct error *err)
{
	struct keyspace_key key;
	if (!keyspace_data_parse(row_key, &key) || key.partition >= sources[0].map->desc.partitions)
		return error_set(err, KV_CORRUPT, "the key of a held write is damaged; use another backup");
	if (stored_rules_of_key(key.bucket, key.key)->restore != ON_RESTORE_WRITE)
		return KV_OK;
	struct copies copies = copies_of(sources, count, row_key, key.partition);
	CLEANUP(settled_release) struct settled settled = {0};
	enum kv_status status = settle(sources, count, row_key, &settled, &copies.newest, err);
	if (status != KV_OK)
		return status;
	if (settled.lost)
		lose(arg, &key, /* held= */ NULL);
	add_rescues(sources, count, row_key, &copies);
	struct record record = copies.newest;
	KV_ASSERT(!record.intent); /* a lock would be restored as part of the value */
	uint64_t fence = MAX(record.fence, copies.fence);
	if (version_at_most(copies.newest.ver, copies.drop))
		record = (struct record){.tombstone = true, .org = copies.drop};
	land_by_time(&record, &copies.waiting);
	if (!record.tombstone && backup_deletions_cover(deletions, key.bucket, key.key, record.org))
		land_by_time(&record, &(struct record){.tombstone = true, .org.hlc = record.org.hlc + 1});
	CLEANUP(landing_release) struct backup_landing landing = {&key, &record, .lose = lose, .arg = arg};
	for (const struct backup_source *s = sources; s != sources + count; s++) {
		const struct backup_waiting *w = &s->waiting;
		for (uint32_t i = 0; i < w->held.count && slice_equal(buf_slice(&w->key), row_key); i++) {
			landing.context =
				(struct merge_context){hlc_from_ms(cluster_ms(sources, count, now_ms(arg))),
						       copies.purged.hlc, VALUE_SIZE_MAX};
			land(&landing, w->held.writes[i], &w->lead);
		}
	}
	bool expires = record.expires_ms != 0;
	uint64_t at_ms = expires ? cluster_ms(sources, count, now_ms(arg)) : 0;
	record.fence = fence;
	record.tombstone |= backup_deletions_cover(deletions, key.bucket, key.key, record.org);
	if (record.tombstone && fence == 0)
		return KV_OK;
	if (record.tombstone)
		record = (struct record){.tombstone = true, .fence = fence};
	else if (expires && record.expires_ms <= at_ms)
		record = (struct record){.tombstone = true, .fence = fence, .expires_ms = record.expires_ms};
	uint64_t ttl_ms = record.tombstone ? 0 : record.expires_ms - at_ms;
	KV_ASSERT(record.tombstone || (ttl_ms != 0) == expires); /* 0 would keep the value for ever */
	return take(arg, &key, &record, ttl_ms) ? KV_OK : error_set(err, KV_CLOSED, "interrupted");
}

/** Moves all sources on that stand at KEY. */
static enum kv_status pass(struct backup_source *sources, size_t count, struct slice key, struct error *err)
{
	enum kv_status status = KV_OK;
	for (size_t i = 0; i < count && status == KV_OK; i++) {
		struct backup_source *s = &sources[i];
		while (slice_equal(next_locked_key(s), key))
			s->locks_ahead.first++;
		if (slice_equal(buf_slice(&s->waiting.key), key))
			status = backup_waiting_next(&s->waiting);
		if (status != KV_OK)
			return unreadable(s, status, err);
		if (slice_equal(buf_slice(&s->key), key))
			status = next_row(s, err);
	}
	return status;
}

/** The arguments of a merge. */
struct backup_merging {
	size_t count; /* of sources */
	backup_clock *now_ms;
	backup_take *take;
	backup_lose *lose;
	void *arg;
	struct backup_deletions deletions;
	struct buf key; /* that is being taken */
};

static void merging_release(struct backup_merging *m)
{
	backup_deletions_release(&m->deletions);
	buf_release(&m->key);
}

/** Goes to the first data key from FIRST up to END. Empty ones are no bounds. */
static enum kv_status start_reading(struct backup_source *sources, size_t count, struct slice first,
				    struct slice end, struct error *err)
{
	enum kv_status status = KV_OK;
	for (size_t i = 0; i < count && status == KV_OK; i++) {
		struct backup_source *s = &sources[i];
		KV_ASSERT(s->map && s->drops);
		stop_reading(s);
		s->locks_ahead = backup_locks_between(&s->locks, first, end);
		status = store_scan_open(s->store, STORE_DATA, first, end, &s->scan);
		if (status == KV_OK)
			status = backup_waiting_open(&s->waiting, s->store, s->map->desc.partitions, first, end);
		status = status == KV_OK ? next_row(s, err) : unreadable(s, status, err);
	}
	return status;
}

/** Takes the least key, which exists. */
static enum kv_status take_next(struct backup_merging *m, struct backup_source *sources, struct error *err)
{
	buf_clear(&m->key);
	buf_append_slice(&m->key, least_key(sources, m->count));
	const struct slice key = buf_slice(&m->key);
	enum kv_status status =
		take_key(sources, m->count, &m->deletions, key, m->now_ms, m->take, m->lose, m->arg, err);
	if (status == KV_OK)
		status = pass(sources, m->count, key, err);
	/* Otherwise the copies of one key would be judged apart. */
	const struct slice next = least_key(sources, m->count);
	KV_ASSERT(status != KV_OK || next.size == 0 || slice_compare(key, next) < 0);
	return status;
}

enum kv_status backup_merge(struct backup_source *sources, size_t count, backup_clock *now_ms, backup_take *take,
			    backup_lose *lose, void *arg, struct error *err)
{
	CLEANUP(merging_release)
	struct backup_merging m = {.count = count, .now_ms = now_ms, .take = take, .lose = lose, .arg = arg};
	enum kv_status status = backup_deletions_load(&m.deletions, sources, count, err);
	if (status == KV_OK)
		status = start_reading(sources, count, slice_of(NULL, 0), slice_of(NULL, 0), err);
	while (status == KV_OK && least_key(sources, count).size > 0)
		status = take_next(&m, sources, err);
	return status;
}

/* ---- In pieces ---------------------------------------------------------------------------------------------------- */

enum { LANES = 32 }; /* ranges that are read at a time */

_Static_assert(LANES *BACKUP_PIECES_MAX <= PARTITIONS_MIN * LEAVES_PER_PARTITION,
	       "no range is smaller than a leaf");

/** Where number I of RANGES equal ranges begins. The outer bounds are empty, so that no row is left out, however damaged. */
static struct slice range_bound(uint32_t i, uint32_t ranges, uint32_t partitions, uint8_t bytes[static 4])
{
	uint32_t leaf = i * (partitions * LEAVES_PER_PARTITION / ranges);
	store_be16(bytes, (uint16_t)(leaf / LEAVES_PER_PARTITION));
	store_be16(bytes + PARTITION_KEY_SIZE, (uint16_t)(leaf % LEAVES_PER_PARTITION));
	if (i == 0 || i == ranges)
		return slice_of(NULL, 0);
	return slice_of(bytes, leaf % LEAVES_PER_PARTITION == 0 ? PARTITION_KEY_SIZE : 4);
}

/** LANES has that many copies of the sources. Of every PIECES ranges in a row, a piece has one; a hash varies which. */
static enum kv_status merge_piece(struct backup_merging *m, struct backup_source *lanes, uint32_t piece,
				  uint32_t pieces, struct error *err)
{
	uint32_t partitions = lanes->map->desc.partitions, ranges = MAX(partitions, LANES * pieces), begun = 0;
	enum kv_status status = KV_OK;
	for (uint32_t turn = 0, idle = 0; status == KV_OK && idle < LANES; turn++) {
		struct backup_source *sources = lanes + turn % LANES * m->count;
		bool has_key = least_key(sources, m->count).size > 0;
		idle = has_key || begun < ranges ? 0 : idle + 1;
		if (has_key) {
			status = take_next(m, sources, err);
		} else if (begun < ranges) {
			uint8_t first[4], end[4];
			uint32_t i = begun + (uint32_t)((hash_u64(begun) + piece) % pieces);
			status = start_reading(sources, m->count, range_bound(i, ranges, partitions, first),
					       range_bound(i + 1, ranges, partitions, end), err);
			begun += pieces;
		}
	}
	return status;
}

enum kv_status backup_merge_pieces(struct backup_source *sources, size_t count, const char *wanted,
				   backup_begin *begin, backup_clock *now_ms, backup_take *take, backup_lose *lose,
				   void *arg, struct error *err)
{
	uint32_t pieces = (uint32_t)strlen(wanted);
	KV_ASSERT(pieces <= BACKUP_PIECES_MAX && __builtin_popcount(pieces) == 1);
	CLEANUP(merging_release)
	struct backup_merging m = {.count = count, .now_ms = now_ms, .take = take, .lose = lose, .arg = arg};
	CLEANUP(free_ptr) struct backup_source *lanes = xcalloc(LANES * count, sizeof *lanes);
	for (size_t i = 0; i < LANES * count; i++) {
		const struct backup_source *s = &sources[i % count];
		lanes[i] = (struct backup_source){.name = s->name,
						  .store = s->store,
						  .node = s->node,
						  .map = s->map,
						  .drops = s->drops,
						  .locks = s->locks,
						  .index = s->index};
	}
	enum kv_status status = backup_deletions_load(&m.deletions, sources, count, err);
	for (uint32_t piece = 0; status == KV_OK && piece < pieces && begin(arg, piece); piece++) {
		if (wanted[piece] == BACKUP_PIECE_WANTED)
			status = merge_piece(&m, lanes, piece, pieces, err);
	}
	for (size_t i = 0; i < LANES * count; i++)
		stop_reading(&lanes[i]);
	return status;
}
