/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/feed/expiry.h"

#include "base/hash.h"
#include "base/mutant.h"
#include "collection/page.h"
#include "replication/core/actions.h"
#include "replication/feed/feed.h"
#include "replication/feed/lazy_tombstones.h"
#include "replication/index/expired_bytes.h"
#include "replication/index/index_limits.h"
#include "replication/model/intent.h"
#include "replication/op/op.h"
#include "replication/op/op_rescue.h"
#include "replication/peers/detector.h"
#include "replication/peers/isolation.h"
#include "replication/replica/due_walk.h"
#include "replication/replica/replica.h"
#include "replication/tree/tree.h"
#include "replication/tree/tree_limits.h"

#define NOT_DUE UINT64_MAX

struct expiry_partition {
	struct iheap_item item; /* no later than the earliest leaf */
	uint16_t number;
	uint64_t due_ms[LEAVES_PER_PARTITION];
};

struct expiry_key {
	struct hmap_node node;
	struct iheap_item item;
	uint64_t expires_ms; /* of the key, or when its fields are to be reaped */
	uint32_t bucket, value_size;
	uint16_t partition, leaf, size;
	bool tried;
	bool for_fields;
	bool is_reaping; /* a read of it is in flight */
	uint8_t bytes[];
};

static void forget_key(struct expiry_schedule *e, struct expiry_key *k)
{
	KV_ASSERT(e->keys_size >= sizeof *k + k->size);
	hmap_remove(&e->keys, &k->node);
	iheap_remove(&e->keys_due, &k->item);
	e->keys_size -= sizeof *k + k->size;
	free(k);
}

static uint64_t hash_of(const struct disk_key *key) { return hash_u64(hash64(key->key) + key->bucket); }

static struct expiry_key *find_key(const struct expiry_schedule *e, const struct disk_key *key)
{
	struct hmap_node *node = e->keys.count > 0 ? hmap_first_same(&e->keys, hash_of(key)) : NULL;
	for (; node; node = hmap_next_same(node)) {
		struct expiry_key *k = container_of(node, struct expiry_key, node);
		if (k->bucket == key->bucket && slice_equal(slice_of(k->bytes, k->size), key->key))
			return k;
	}
	return NULL;
}

static void forget(struct expiry_schedule *e, struct expiry_partition *p)
{
	iheap_remove(&e->due, &p->item);
	e->of[p->number] = NULL;
	free(p);
}

void expiry_release(struct node_core *core)
{
	struct expiry_schedule *e = &core->feed->expiry;
	for (struct iheap_item *item; (item = iheap_first(&e->due));)
		forget(e, container_of(item, struct expiry_partition, item));
	iheap_release(&e->due);
	for (uint32_t i = 0; i < EXPIRY_WALKS_MAX; i++)
		due_walk_end(core, TAKE_PTR(e->walks[i].walk));
	for (struct iheap_item *item; (item = iheap_first(&e->keys_due));)
		forget_key(e, container_of(item, struct expiry_key, item));
	iheap_release(&e->keys_due);
	hmap_release(&e->keys);
	free(TAKE_PTR(e->of));
	lazy_tombstones_free(TAKE_PTR(e->lapsed));
}

static void set_due(struct node_core *core, uint16_t partition, uint16_t leaf, uint64_t due_ms)
{
	struct expiry_schedule *e = &core->feed->expiry;
	struct expiry_partition *p = e->of[partition];
	if (due_is_complete(core, partition))
		return;
	if (!p) {
		p = e->of[partition] = xcalloc(1, sizeof *p);
		p->number = partition;
		memset(p->due_ms, 0xFF, sizeof p->due_ms);
		iheap_add(&e->due, &p->item, due_ms);
	}
	p->due_ms[leaf] = MIN(p->due_ms[leaf], due_ms);
	if (due_ms < p->item.key)
		iheap_set(&e->due, &p->item, due_ms);
}

/** This replica's position among those of PARTITION; -1 if it is none. */
static int position_in(const struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	return row_position(&row, core->self);
}

/** When this replica reads a key that expires at EXPIRES_MS. */
static uint64_t turn_ms(const struct node_core *core, uint16_t partition, uint64_t expires_ms)
{
	return expires_ms + (uint64_t)MAX(position_in(core, partition), 0) * EXPIRY_TURN_MS;
}

static bool has_quota(const struct node_core *core, uint32_t number)
{
	const struct catalog_bucket *bucket =
		core->feed->expiry.quotas != 0 ? catalog_bucket_numbered(core->catalog, number) : NULL;
	return bucket && bucket->policy.quota_bytes != 0;
}

static bool is_wanted(const struct node_core *core, const struct disk_key *key, const struct record *rec)
{
	if (record_has_field_expiry(rec))
		return true;
	if (rec->tombstone || rec->expires_ms == 0 || txn_record_is(key->bucket, key->key))
		return false;
	if (rec->value_size >= EXPIRY_VALUE_MIN || coll_is_root(rec->type, rec->value) ||
	    has_quota(core, key->bucket))
		return true;
	const struct journal *j = journal_find(core, key->bucket);
	return j && journal_covers_expiry(j, rec->expires_ms);
}

/** The sooner a key is due, the more of the memory it may use. So keys that are due always find some. */
static size_t room_for(uint64_t due_ms, uint64_t now_ms)
{
	size_t quarters = due_ms <= now_ms ? 4 : due_ms <= now_ms + EXPIRY_NEAR_MS ? 3 : 2;
	return EXPIRY_KEYS_SIZE_MAX / 4 * quarters;
}

/** Gives K the time and the size of REC. */
static void describe(struct expiry_key *k, const struct record *rec)
{
	uint64_t field_ms = record_field_expiry_ms(rec), reap_ms = field_ms + EXPIRY_GATHER_MS;
	k->for_fields = field_ms != 0 && (rec->expires_ms == 0 || reap_ms < rec->expires_ms);
	k->expires_ms = k->for_fields ? reap_ms : rec->expires_ms;
	k->value_size = rec->value_size;
}

static bool has_earlier_replica(const struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	for (int i = row_position(&row, core->self); i-- > 0;) {
		if (detector_is_reachable(core, row.nodes[i]))
			return true;
	}
	return false;
}

/** When this replica reads K. Many fields take many ballots, which it leaves to an earlier replica while new values arrive. */
static uint64_t due_ms_of(const struct node_core *core, const struct expiry_key *k, uint64_t now_ms)
{
	bool yields = k->for_fields && k->expires_ms < now_ms && has_earlier_replica(core, k->partition);
	return turn_ms(core, k->partition, yields ? now_ms : k->expires_ms);
}

static void schedule(struct node_core *core, const struct disk_key *key, const struct record *rec)
{
	struct expiry_schedule *e = &core->feed->expiry;
	struct expiry_key head = {.bucket = key->bucket,
				  .partition = key->partition,
				  .leaf = key->leaf,
				  .size = (uint16_t)key->key.size};
	describe(&head, rec);
	uint64_t now_ms = hlc_ms(detector_time(core)), due_ms = due_ms_of(core, &head, now_ms);
	if (e->keys_size >= room_for(due_ms, now_ms)) {
		set_due(core, key->partition, key->leaf, MAX(due_ms, now_ms + EXPIRY_AGAIN_MS));
		return;
	}
	struct expiry_key *k = xmalloc(sizeof *k + key->key.size);
	*k = head;
	memcpy(k->bytes, key->key.data, k->size);
	e->keys_size += sizeof *k + k->size;
	hmap_add(&e->keys, &k->node, hash_of(key));
	iheap_add(&e->keys_due, &k->item, due_ms);
}

void expiry_stored(struct node_core *core, const struct stored_change *change)
{
	struct expiry_schedule *e = &core->feed->expiry;
	expired_bytes_stored(core, change);

	struct expiry_key *known = find_key(e, change->key);
	if (known && known->is_reaping) {
		known->tried = !is_wanted(core, change->key, change->after);
		if (!known->tried)
			describe(known, change->after);
		return;
	}

	if (known)
		forget_key(e, known);
	if (e->of && is_wanted(core, change->key, change->after))
		schedule(core, change->key, change->after);
}

static void begin_survey(struct node_core *core, uint64_t review_ms)
{
	struct expiry_schedule *e = &core->feed->expiry;
	if (!e->of)
		e->of = xcalloc(core->map->desc.partitions, sizeof(struct expiry_partition *));
	if (!e->surveys || e->review_ms == 0 || (review_ms != 0 && review_ms < e->review_ms))
		e->review_ms = review_ms;
	e->surveys = !MUTANT(feedoldttl);
	e->survey_next = core->config.shard;
	e->surveyed = 0;
}

void expiry_set_catalog(struct node_core *core)
{
	const struct catalog *c = core->catalog;
	uint64_t before = core->feed->expiry.quotas, quotas = 0;
	for (uint32_t i = 0; i < c->bucket_count; i++) {
		if (c->buckets[i].policy.quota_bytes != 0)
			quotas = hash_u64(quotas + c->buckets[i].number) | 1;
	}
	core->feed->expiry.quotas = quotas;
	if (quotas != 0 && quotas != before)
		begin_survey(core, /* review_ms= */ core->feed->expiry.has_catalog ? 1 : 0);
	core->feed->expiry.has_catalog = true;
}

void expiry_survey(struct node_core *core)
{
	begin_survey(core, MAX(hlc_ms(core_ago(core, (uint64_t)2 * MAX_DRIFT_MS + EXPIRY_AGAIN_MS)), UINT64_C(1)));
}

static void start_due(struct node_core *core);

static uint64_t backoff_ms(uint64_t expires_ms, uint64_t now_ms)
{
	uint64_t overdue_ms = now_ms - MIN(now_ms, expires_ms);
	return MIN(overdue_ms / 8, (uint64_t)EXPIRY_AGAIN_MAX_MS);
}

/** Later than any row that has been visited. */
static uint64_t visit_time_ms(const struct node_core *core)
{
	return MAX(hlc_ms(core_clock(core)), core->due->visited_ms);
}

/** Takes the value of V out of its bucket's size, and leaves it to the next round. */
static void count_expired(struct node_core *core, const struct due_visit *v)
{
	uint16_t partition = v->key->partition;
	uint64_t now_ms = visit_time_ms(core);
	if (!expired_bytes_round(core, partition))
		expired_bytes_begin_round(core, partition, now_ms, now_ms + EXPIRY_AGAIN_MS);

	expired_bytes_add(core, v->key, v->rec, /* is_first= */ !v->postponed);
	due_walk_add(core, v, (struct due_time){DUE_EXPIRY, expired_bytes_round(core, partition)->end_ms + 1});
}

static bool is_walked(const struct expiry_schedule *e, uint16_t partition)
{
	for (uint32_t i = 0; i < EXPIRY_WALKS_MAX; i++) {
		if (e->walks[i].walk && e->walks[i].partition == partition)
			return true;
	}
	return false;
}

/** A round is over once all rows up to its end have been visited. */
static void renew_rounds(struct node_core *core)
{
	uint64_t now_ms = visit_time_ms(core);
	for (uint32_t p = core->config.shard; core->due->round_count > 0 && p < core->due->count;
	     p += core->config.shard_count) {
		const struct expired_bytes *round = expired_bytes_round(core, (uint16_t)p);
		if (!round || now_ms <= round->end_ms)
			continue;

		KV_ASSERT(core->due->of);
		if (core->due->of[p].first_ms[DUE_EXPIRY] <= round->end_ms ||
		    is_walked(&core->feed->expiry, (uint16_t)p))
			continue;

		expired_bytes_begin_round(core, (uint16_t)p, now_ms,
					  now_ms + EXPIRY_AGAIN_MS + backoff_ms(round->since_ms, now_ms));
	}
}

static void on_expired(struct node_core *core, void *owner, const struct due_visit *v)
{
	bool wanted = is_wanted(core, v->key, v->rec) && !MUTANT(feedoldttl);
	/* A purge may succeed where writing a tombstone does not. */
	bool has_ended = v->rec->expires_ms != 0 && v->rec->expires_ms <= visit_time_ms(core);
	if (has_ended && (!wanted || v->postponed))
		due_walk_add(core, v, due_purge_time(v->rec));
	if (!wanted) {
		lazy_tombstones_note(core->feed->expiry.lapsed, v->key->partition, due_purge_time(v->rec).ms);
		return;
	}

	if (has_ended && has_quota(core, v->key->bucket) && !isolation_has_quorum(core, v->key->partition)) {
		count_expired(core, v);
		return;
	}

	uint64_t now_ms = visit_time_ms(core);
	due_walk_add(core, v,
		     (struct due_time){DUE_EXPIRY,
				       now_ms + EXPIRY_AGAIN_MS + backoff_ms(due_expiry_ms(v->rec), now_ms)});
	if (!find_key(&core->feed->expiry, v->key))
		schedule(core, v->key, v->rec);
}

static void on_reviewed(struct node_core *core, void *owner, const struct due_visit *v)
{
	if (is_wanted(core, v->key, v->rec))
		due_walk_add(core, v, due_time_of(v->key, v->rec));
}

static void on_paused(struct node_core *core, void *owner, bool more, uint64_t next_ms)
{
	struct expiry_walk *w = owner;
	w->paused = more;
	if (!more)
		due_walk_end(core, TAKE_PTR(w->walk));
	start_due(core);
}

/** Begins W in the next partition that has rows which are due, if there is one. */
static void walk_due(struct node_core *core, struct expiry_walk *w)
{
	struct expiry_schedule *e = &core->feed->expiry;
	uint64_t now_ms = hlc_ms(core_clock(core));
	for (; !w->walk && e->walk_looks > 0 && core->config.shard < core->due->count; e->walk_looks--) {
		e->walk_last += core->config.shard_count;
		if (e->walk_last + core->config.shard >= core->due->count)
			e->walk_last = 0;
		uint16_t partition = (uint16_t)(e->walk_last + core->config.shard);
		uint64_t first_ms = core->due->of[partition].first_ms[DUE_EXPIRY];
		if (first_ms > now_ms || !due_is_complete(core, partition) || !replica_may_inspect(core, partition))
			continue;
		uint64_t until_ms = now_ms - MIN(now_ms, turn_ms(core, partition, EXPIRY_LAG_MS));

		/* A round must not meet the rows that it has postponed. */
		const struct expired_bytes *round = expired_bytes_round(core, partition);
		if (round)
			until_ms = MIN(until_ms, round->end_ms);

		w->partition = partition;
		if (first_ms <= until_ms)
			w->walk = due_walk_start(core, &(struct due_walk_plan){.partition = partition,
									       .kind = DUE_EXPIRY,
									       .until_ms = until_ms,
									       .visit = on_expired,
									       .paused = on_paused,
									       .owner = w});
	}
}

static bool may_have_ttls(const struct node_core *core, uint16_t partition)
{
	if (!tree_leaves(core, partition))
		return position_in(core, partition) >= 0;
	return due_mortals_of(core, partition).ttls > 0;
}

/** Values that were left to the purge may need a tombstone now. False if that has to wait. Half of the walks stay free for expiry. */
static bool review(struct node_core *core, uint16_t partition)
{
	struct expiry_schedule *e = &core->feed->expiry;
	if (e->review_ms == 0 || !may_have_ttls(core, partition))
		return true;
	for (uint32_t i = 0; i < EXPIRY_WALKS_MAX / 2; i++) {
		struct expiry_walk *w = &e->walks[i];
		if (w->walk)
			continue;
		w->partition = partition;
		w->walk = due_walk_start(core, &(struct due_walk_plan){.partition = partition,
								       .kind = DUE_PURGE,
								       .until_ms = hlc_ms(core_clock(core)),
								       .reviews = true,
								       .review_ms = e->review_ms,
								       .visit = on_reviewed,
								       .paused = on_paused,
								       .owner = w});
		return true;
	}
	return false;
}

/** When the next leaf of a survey is read. Unless something waits for that, a node that has just started catches up first. */
static uint64_t survey_due_ms(struct node_core *core)
{
	struct expiry_schedule *e = &core->feed->expiry;
	uint64_t now_ms = hlc_ms(core_clock(core));
	if (core->feed->journals.active.count > 0 || e->quotas != 0 || core->disk.state.low)
		return now_ms; /* not 0: a TTL that has just ended must not wait for all of these */
	return now_ms + GC_INTERVAL_US / USEC_PER_MSEC + e->surveyed++ / EXPIRY_SURVEY_PER_MS;
}

static void survey_some(struct node_core *core)
{
	struct expiry_schedule *e = &core->feed->expiry;
	for (uint32_t looked = 0; e->surveys && looked < EXPIRY_SURVEY_MAX; looked++) {
		e->surveys = e->survey_next < core->map->desc.partitions;
		uint16_t partition = (uint16_t)e->survey_next;
		if (e->surveys && due_is_complete(core, partition)) {
			if (!review(core, partition))
				return;
		} else if (e->surveys && position_in(core, partition) >= 0) {
			const struct tree_leaf *leaves = tree_leaves(core, partition);
			if (!leaves || due_is_loading(core, partition))
				return; /* it is being loaded */
			for (uint32_t leaf = 0; leaf < LEAVES_PER_PARTITION; leaf++) {
				if (leaves[leaf].ending > 0)
					set_due(core, partition, (uint16_t)leaf, survey_due_ms(core));
			}
		}
		e->survey_next += core->config.shard_count;
	}
}

/** If it has succeeded, the tombstone takes the key out of the schedule. */
static void on_read(struct node_core *core, const struct op *op, bool complete)
{
	struct expiry_schedule *e = &core->feed->expiry;
	KV_ASSERT(e->reads > 0);
	e->read_size -= e->read_size / e->reads;
	e->reads--;
	if (complete)
		start_due(core);
}

/** If the key has been stored meanwhile, it is due again as that value says. */
static void on_reaped(struct node_core *core, const struct op *op, bool complete)
{
	struct expiry_schedule *e = &core->feed->expiry;
	struct expiry_key *k = find_key(e, &(struct disk_key){.bucket = op->bucket, .key = blob_slice(op->key)});
	if (k && k->is_reaping) {
		k->is_reaping = false;
		if (!k->tried)
			iheap_set(&e->keys_due, &k->item, due_ms_of(core, k, hlc_ms(core_clock(core))));
	}
	on_read(core, op, complete);
}

/** False if no read has started. A standby gets the removal of fields from its source. */
static bool start_read(struct node_core *core, struct expiry_key *k)
{
	struct expiry_schedule *e = &core->feed->expiry;
	const struct slice key = slice_of(k->bytes, k->size);
	if (!k->for_fields)
		return op_stabilize(core, k->bucket, key, /* every= */ false, on_read, e);

	k->is_reaping = !core->catalog->standby.active && op_reap(core, k->bucket, key, on_reaped, e);
	return k->is_reaping;
}

/** If this replica is behind with its own keys, so is the first one of K, most likely. Reading K too would make their ballots collide. */
static bool leaves_to_first(const struct node_core *core, const struct expiry_key *k, uint64_t now_ms)
{
	node_id first = cluster_map_row(core->map, k->partition).nodes[0];
	return first != core->self && now_ms < turn_ms(core, k->partition, core->feed->expiry.behind_ms) &&
	       now_ms < k->expires_ms + EXPIRY_AGAIN_MAX_MS && detector_is_reachable(core, first);
}

/** Reads K. If that has left no tombstone here, K goes back to its row or leaf, for longer each time. */
static void expire(struct node_core *core, struct expiry_key *k, uint64_t now_ms)
{
	struct expiry_schedule *e = &core->feed->expiry;
	if (k->is_reaping) {
		iheap_set(&e->keys_due, &k->item, now_ms + EXPIRY_AGAIN_MS);
		return;
	}
	if (k->tried || position_in(core, k->partition) < 0) {
		set_due(core, k->partition, k->leaf, now_ms + backoff_ms(k->expires_ms, now_ms));
		forget_key(e, k);
		return;
	}
	if (leaves_to_first(core, k, now_ms)) {
		iheap_set(&e->keys_due, &k->item, turn_ms(core, k->partition, now_ms));
		return;
	}
	if (position_in(core, k->partition) == 0 && now_ms > k->expires_ms + EXPIRY_TURN_MS / 2)
		e->behind_ms = now_ms;
	e->paced_ms = MIN(MAX(e->paced_ms, now_ms - core->config.tick_us / USEC_PER_MSEC), now_ms) + EXPIRY_PACE_MS;
	k->tried = true;
	iheap_set(&e->keys_due, &k->item, now_ms + EXPIRY_AGAIN_MS);
	if (start_read(core, k)) {
		e->reads++;
		e->read_size += k->value_size;
	}
}

static disk_scan_fn on_leaf;

static void scan_leaf(struct node_core *core, struct expiry_scan *s, const struct disk_key *after)
{
	struct disk_scan scan = {.table = DISK_DATA,
				 .chore = CHORE_EXPIRY,
				 .partition = s->partition,
				 .one_leaf = true,
				 .leaf = s->leaf,
				 .has_after = after != NULL,
				 .rows_max = TREE_BUILD_ROWS,
				 .bytes_max = SCAN_SIZE_MAX};
	if (after) {
		scan.after = *after;
		scan.after.key = actions_copy_slice(core->out, after->key);
	}
	s->running = true;
	core_scan(core, &scan, on_leaf, s);
}

static void on_leaf(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count, bool done)
{
	struct expiry_scan *s = owner;
	s->running = false;
	for (uint32_t i = 0; i < count; i++) {
		struct record rec;
		if (record_peek(rows[i].value, &rec) != KV_OK) {
			core_stop(core, KV_CORRUPT, RECORD_CORRUPT_TEXT);
			return;
		}
		rec.value_size = record_value_size(rows[i].value);
		rec.value = slice_of(rows[i].value.data + rows[i].value.size - rec.value_size, rec.value_size);
		if (is_wanted(core, &rows[i].key, &rec) && !find_key(&core->feed->expiry, &rows[i].key))
			schedule(core, &rows[i].key, &rec);
	}
	if (!done && count > 0)
		scan_leaf(core, s, &rows[count - 1].key);
	else
		start_due(core);
}

/** Takes a leaf that is due into S. False if there is none. */
static bool take_due(struct node_core *core, struct expiry_scan *s)
{
	struct expiry_schedule *e = &core->feed->expiry;
	uint64_t now_ms = hlc_ms(core_clock(core));
	struct iheap_item *item;
	while ((item = iheap_first(&e->due)) && item->key <= now_ms) {
		struct expiry_partition *p = container_of(item, struct expiry_partition, item);
		uint32_t first = 0;
		for (uint32_t leaf = 1; leaf < LEAVES_PER_PARTITION; leaf++)
			first = p->due_ms[leaf] < p->due_ms[first] ? leaf : first;
		if (p->due_ms[first] == NOT_DUE || position_in(core, p->number) < 0 ||
		    due_is_complete(core, p->number)) {
			forget(e, p);
		} else if (p->due_ms[first] > item->key) {
			iheap_set(&e->due, item, p->due_ms[first]);
		} else {
			p->due_ms[first] = NOT_DUE;
			s->partition = p->number;
			s->leaf = (uint16_t)first;
			return true;
		}
	}
	return false;
}

/** A clock that has jumped stays above its durable limit until the peers have confirmed it. */
static bool trusts_clock(const struct node_core *core)
{
	return core_is_ready(core) && core_clock(core) <= core->clock.limit && !detector_clock_is_off(core);
}

/** How many reads may be in flight when K is next. Clients keep most of the core's operations. */
static uint32_t reads_allowed(const struct node_core *core, const struct expiry_key *k, uint64_t now_ms)
{
	/* The tombstone of an eventual write may need a rescue. */
	if (op_rescue_spare_count(core) == 0)
		return 0;

	uint32_t most = MIN(EXPIRY_READS_MAX, core->config.ops_max / 4 + 1), allowed = EXPIRY_READS_MIN;
	if (core->feed->expiry.paced_ms <= now_ms)
		return most;
	for (uint64_t at_ms = k->expires_ms + EXPIRY_HASTE_MS; at_ms <= now_ms && allowed < most;
	     at_ms += EXPIRY_HASTE_MS)
		allowed *= 2;
	return MIN(allowed, most);
}

/** False if keys that are due have to wait. */
static bool read_due(struct node_core *core)
{
	struct expiry_schedule *e = &core->feed->expiry;
	uint64_t now_ms = hlc_ms(core_clock(core));
	for (uint32_t taken = 0; taken < EXPIRY_READS_MAX; taken++) {
		struct iheap_item *item = iheap_first(&e->keys_due);
		if (!item || item->key > now_ms)
			return true;
		struct expiry_key *k = container_of(item, struct expiry_key, item);
		if (e->reads >= reads_allowed(core, k, now_ms) || e->read_size >= EXPIRY_READ_SIZE_MAX)
			break;
		expire(core, k, now_ms);
	}
	return false;
}

static void start_due(struct node_core *core)
{
	struct expiry_schedule *e = &core->feed->expiry;
	if (!trusts_clock(core) || !read_due(core))
		return;
	for (uint32_t i = 0; i < EXPIRY_WALKS_MAX && !core->feed_loading; i++) {
		struct expiry_walk *w = &e->walks[i];
		if (w->paused)
			due_walk_on(core, w->walk);
		else
			walk_due(core, w);
		w->paused = false;
	}
	for (uint32_t i = 0; i < EXPIRY_SCANS_MAX; i++) {
		if (e->scans[i].running)
			continue;
		if (!take_due(core, &e->scans[i]))
			return;
		scan_leaf(core, &e->scans[i], NULL);
	}
}

void expiry_tick(struct node_core *core)
{
	if (!core->catalog || !trusts_clock(core))
		return;
	if (!core->feed->expiry.of)
		begin_survey(core, /* review_ms= */ 0);
	if (!core->feed->expiry.lapsed)
		core->feed->expiry.lapsed = lazy_tombstones_new(core);
	renew_rounds(core);
	if (due_may_expire(core, hlc_ms(core_clock(core))))
		core->feed->expiry.walk_looks = core->due->count / core->config.shard_count + 1;
	survey_some(core);
	start_due(core);
	lazy_tombstones_tick(core, core->feed->expiry.lapsed);
}
