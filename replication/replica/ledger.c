/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/ledger.h"

#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/peers/detector.h"
#include "replication/replica/acceptor.h"
#include "replication/replica/ledger_row.h"
#include "replication/replica/losers.h"
#include "replication/replica/memory.h"
#include "replication/replica/slot.h"

/** One row of the table. */
struct ledger_entry {
	struct hmap_node node;
	struct iheap_item end; /* key: milliseconds on the cluster's clock */
	uint16_t partition, leaf;
	uint32_t bucket;
	uint32_t size;       /* of the row: key and value */
	hlc_t loser, winner; /* the times of their origins */
	size_t key_size;
	uint8_t key[]; /* of the row: the user's key and the version that lost */
};

/** A delete that came before the entries of its partition were loaded. */
struct early_delete {
	struct hmap_node node;
	hlc_t at;
	uint32_t bucket;
	size_t key_size;
	uint8_t key[];
};

/** Changes of one write, in the actions' memory. */
struct put_list {
	struct disk_put *items;
	uint32_t count, capacity;
};

/* ---- what is a loss ---- */

static bool same_content(const struct record *a, const struct record *b)
{
	return a->tombstone == b->tombstone &&
	       (a->tombstone || (a->value_hash == b->value_hash && a->type == b->type));
}

/** One client's writes follow each other, in the order of the times it gave them. */
static bool is_sequel(const struct record *loser, const struct record *winner)
{
	return loser->rid.client == winner->rid.client && version_less(loser->org, winner->org);
}

/** An eventual value that a later write has displaced. One that lost to an older value is rescued (rescue.h). */
static bool is_lost(const struct record *loser, const struct record *winner)
{
	/* Whoever deletes a key wants none of its values to stay readable. */
	if (winner->tombstone)
		return false;

	/* It is the same write, less some fields that have expired. */
	if (loser->type == VALUE_HASH && loser->org.hlc == winner->org.hlc &&
	    version_id_is_raised(winner->org, loser->org))
		return false;

	return !version_is_none(loser->ver) && !loser->strong && version_less(loser->org, winner->org) &&
	       !same_content(loser, winner) && !is_sequel(loser, winner);
}

enum ledger_cause ledger_judge_overwrite(const struct record *before, const struct record *after)
{
	if (!is_lost(before, after) || record_expired(before, after->ver.hlc))
		return 0;
	/* A result is what an update of the value before made of it: nothing is lost. */
	if (after->result != 0 && record_has_ancestor(after, before->ver))
		return 0;
	if (after->org.hlc >= before->org.hlc + hlc_from_ms(LEDGER_WINDOW_MS))
		return 0;
	return after->strong ? LEDGER_STRONG : LEDGER_OVERWRITTEN;
}

enum ledger_cause ledger_judge_late(const struct record *late, const struct record *here, hlc_t now)
{
	bool lost = is_lost(late, here) && version_less(late->ver, here->ver) && !record_expired(late, now) &&
		    !record_has_ancestor(here, late->ver);
	return lost ? LEDGER_LATE : 0;
}

/* ---- the index ---- */

/** The user's key in the NAME of a row. */
static struct slice user_key(struct slice name)
{
	KV_ASSERT(name.size > LEDGER_KEY_SUFFIX_SIZE);
	return slice_of(name.data, name.size - LEDGER_KEY_SUFFIX_SIZE);
}

static hlc_t loser_time(struct slice name)
{
	struct slice key;
	struct version loser;
	bool is_whole = ledger_key_decode(name, &key, &loser);
	KV_ASSERT(is_whole);
	return loser.hlc;
}

/** All entries of one user's KEY have the same, so that a delete finds them. */
static uint64_t entry_hash(uint32_t bucket, struct slice key) { return hash64_seeded(key, bucket); }

static struct ledger_entry *find_entry(const struct ledger *l, const struct disk_key *key)
{
	hlc_t loser = loser_time(key->key);
	struct hmap_node *node = hmap_first_same(&l->entries, entry_hash(key->bucket, user_key(key->key)));
	for (; node; node = hmap_next_same(node)) {
		struct ledger_entry *e = container_of(node, struct ledger_entry, node);
		if (e->loser == loser && e->bucket == key->bucket &&
		    slice_equal(slice_of(e->key, e->key_size), key->key))
			return e;
	}
	return NULL;
}

static struct ledger_entry *remember_entry(struct ledger *l, const struct disk_key *key,
					   const struct ledger_row *row)
{
	uint32_t size = (uint32_t)(key->key.size + ledger_row_size(row));
	struct ledger_entry *e = xmalloc(sizeof *e + key->key.size);
	*e = (struct ledger_entry){.partition = key->partition,
				   .leaf = key->leaf,
				   .bucket = key->bucket,
				   .size = size,
				   .loser = loser_time(key->key),
				   .winner = row->winner.hlc,
				   .key_size = key->key.size};
	memcpy(e->key, key->key.data, key->key.size);
	hmap_add(&l->entries, &e->node, entry_hash(key->bucket, user_key(key->key)));
	iheap_add(&l->by_end, &e->end, row->ends_ms);
	l->bytes += size;
	KV_ASSERT(l->entries.count == l->by_end.count);
	return e;
}

static void forget_entry(struct ledger *l, struct ledger_entry *e)
{
	KV_ASSERT(l->bytes >= e->size);
	hmap_remove(&l->entries, &e->node);
	iheap_remove(&l->by_end, &e->end);
	l->bytes -= e->size;
	free(e);
}

static struct ledger_entry *first_to_end(const struct ledger *l)
{
	struct iheap_item *item = iheap_first(&l->by_end);
	return item ? container_of(item, struct ledger_entry, end) : NULL;
}

void ledger_forget(struct node_core *core, const struct disk_key *row)
{
	struct ledger_entry *e = find_entry(core->ledger, row);
	if (e)
		forget_entry(core->ledger, e);
}

/** True if the bucket of E is dropped, or this node would no longer hear of a delete of its key. */
static bool is_orphan(const struct node_core *core, const struct ledger_entry *e)
{
	const struct row row = cluster_map_row(core->map, e->partition);
	return core_is_dropped(core, e->bucket) || row_position(&row, core->self) < 0;
}

void ledger_end_orphans(struct node_core *core)
{
	struct ledger *l = core->ledger;
	for (struct hmap_node *node = hmap_first(&l->entries); node; node = hmap_next(&l->entries, node)) {
		struct ledger_entry *e = container_of(node, struct ledger_entry, node);
		if (is_orphan(core, e))
			iheap_set(&l->by_end, &e->end, 0);
	}
}

static void forget_early_deletes(struct ledger *l)
{
	for (struct hmap_node *node = hmap_first(&l->early_deletes), *next; node; node = next) {
		next = hmap_next(&l->early_deletes, node);
		free(container_of(node, struct early_delete, node));
	}
	hmap_release(&l->early_deletes);
}

void ledger_release(struct node_core *core)
{
	struct ledger *l = core->ledger;
	struct ledger_entry *e;
	while ((e = first_to_end(l)))
		forget_entry(l, e);
	hmap_release(&l->entries);
	iheap_release(&l->by_end);
	forget_early_deletes(l);
	blob_unref(l->after_key);
	l->after_key = NULL;
}

/* ---- writing ---- */

static struct disk_put *add_put(struct node_core *core, struct put_list *list)
{
	if (list->count == list->capacity) {
		uint32_t capacity = MAX(list->capacity * 2, 4u);
		struct disk_put *items = actions_alloc(core->out, capacity * sizeof *items);
		if (list->count > 0)
			memcpy(items, list->items, list->count * sizeof *items);
		list->items = items;
		list->capacity = capacity;
	}
	return &list->items[list->count++];
}

static void remove_entry(struct node_core *core, struct ledger_entry *e, struct put_list *puts)
{
	*add_put(core, puts) = (struct disk_put){
		.key = {.table = DISK_LEDGER,
			.partition = e->partition,
			.leaf = e->leaf,
			.bucket = e->bucket,
			.key = actions_copy_slice(core->out, slice_of(e->key, e->key_size))},
		.remove = true,
	};
	forget_entry(core->ledger, e);
}

/** Drops entries until another of SIZE bytes, if not 0, has room. */
static void make_room(struct node_core *core, uint32_t size, struct put_list *puts)
{
	const struct ledger *l = core->ledger;
	while (l->entries.count + (size > 0) > LEDGER_ENTRIES_MAX || l->bytes + size > LEDGER_BYTES_MAX) {
		remove_entry(core, first_to_end(l), puts);
		core->stats.ledger_dropped++;
	}
}

static void count_added(struct node_core *core, enum ledger_cause cause)
{
	core->stats.ledger_added++;
	core->stats.ledger_late += cause == LEDGER_LATE;
	core->stats.ledger_overwritten += cause == LEDGER_OVERWRITTEN;
	core->stats.ledger_strong += cause == LEDGER_STRONG;
	core->stats.ledger_base_changed += cause == LEDGER_BASE_CHANGED;
}

static uint64_t end_of(const struct node_core *core, const struct record *loser)
{
	uint64_t ends_ms = hlc_ms(detector_time(core)) + LEDGER_AGE_MS;
	return loser->expires_ms ? MIN(ends_ms, loser->expires_ms) : ends_ms;
}

struct disk_key ledger_row_key(struct node_core *core, const struct disk_key *key, struct version loser)
{
	struct disk_key row = *key;
	uint8_t *name = actions_alloc(core->out, key->key.size + LEDGER_KEY_SUFFIX_SIZE);
	ledger_key_encode(key->key, loser, name);
	row.table = DISK_LEDGER;
	row.key = slice_of(name, key->key.size + LEDGER_KEY_SUFFIX_SIZE);
	return row;
}

/** Adds the entry of LOSER's value, which is WINNER's loss, to PUTS, with the removals that make room for it. */
static void add_entry(struct node_core *core, const struct disk_key *of, const struct record *loser,
		      const struct record *winner, enum ledger_cause cause, struct put_list *puts)
{
	const struct disk_key key = ledger_row_key(core, of, loser->org);
	if (find_entry(core->ledger, &key))
		return;
	struct ledger_row row = {
		.cause = cause,
		.tombstone = loser->tombstone,
		.has_value = loser->has_value && loser->value.size <= LEDGER_VALUE_MAX,
		.winner = winner->org,
		.ends_ms = end_of(core, loser),
		.value_hash = loser->value_hash,
		.type = loser->type,
		.value_size = loser->value_size,
	};
	if (row.has_value)
		row.value = loser->value;
	uint8_t *value = actions_alloc(core->out, ledger_row_size(&row));
	ledger_row_encode(&row, value);
	uint32_t size = (uint32_t)(key.key.size + ledger_row_size(&row));
	make_room(core, size, puts);
	*add_put(core, puts) = (struct disk_put){.key = key, .value = slice_of(value, ledger_row_size(&row))};
	remember_entry(core->ledger, &key, &row);
	count_added(core, cause);
}

static struct disk_key key_of(const struct slot *slot)
{
	return (struct disk_key){
		.partition = slot->partition, .leaf = slot->leaf, .bucket = slot->bucket, .key = slot_key(slot)};
}

/* ---- deletes ---- */

/** True if TOMBSTONE stands for the expiry of BEFORE. A conflict may have caused that, so the key's entries outlive it. */
static bool is_expiry(const struct record *before, const struct record *tombstone)
{
	return before->org.hlc == tombstone->org.hlc;
}

/**
 * The latest time at which the key of SLOT may have been deleted, as REC shows; 0: none. IS_DELAYED: REC comes by a hint or a repair.
 * BEFORE is what the replica had.
 */
static hlc_t deletion_time(const struct node_core *core, const struct slot *slot, const struct record *before,
			   const struct record *rec, bool is_delayed)
{
	if (rec->tombstone && !is_expiry(before, rec))
		return rec->org.hlc;

	/* Only where held writes merge does a record remember the delete before it. */
	if (core_merges(core, slot->bucket))
		return rec->life.deleted;

	/* This replica has missed writes of the key, and one of them may have been a delete. */
	return is_delayed && !rec->tombstone ? rec->org.hlc : 0;
}

/** A held write can leave both a tombstone and an entry for the value that it has emptied. That entry stays. */
static bool is_erased_at(const struct ledger_entry *e, hlc_t deleted)
{
	return e->loser < deleted && e->winner != deleted;
}

static void note_early_delete(struct ledger *l, const struct slot *slot, hlc_t at)
{
	struct slice key = slot_key(slot);
	struct early_delete *d = xmalloc(sizeof *d + key.size);
	*d = (struct early_delete){.at = at, .bucket = slot->bucket, .key_size = key.size};
	memcpy(d->key, key.data, key.size);
	hmap_add(&l->early_deletes, &d->node, entry_hash(slot->bucket, key));
}

static bool was_erased_early(const struct ledger *l, const struct ledger_entry *e)
{
	struct slice key = user_key(slice_of(e->key, e->key_size));
	for (struct hmap_node *node = hmap_first_same(&l->early_deletes, e->node.hash); node;
	     node = hmap_next_same(node)) {
		const struct early_delete *d = container_of(node, struct early_delete, node);
		if (d->bucket == e->bucket && slice_equal(slice_of(d->key, d->key_size), key) &&
		    is_erased_at(e, d->at))
			return true;
	}
	return false;
}

/** Adds to PUTS the removal of the entries that a delete of SLOT's key at the time DELETED ends. */
static void erase(struct node_core *core, const struct slot *slot, hlc_t deleted, struct put_list *puts)
{
	struct ledger *l = core->ledger;
	if (deleted == 0)
		return;

	if (slot->partition >= l->load_partition)
		note_early_delete(l, slot, deleted);
	if (l->entries.count == 0)
		return;

	struct hmap_node *node = hmap_first_same(&l->entries, entry_hash(slot->bucket, slot_key(slot)));
	for (struct hmap_node *next; node; node = next) {
		next = hmap_next_same(node);
		struct ledger_entry *e = container_of(node, struct ledger_entry, node);
		bool is_of_key = e->bucket == slot->bucket &&
				 slice_equal(user_key(slice_of(e->key, e->key_size)), slot_key(slot));
		if (is_of_key && is_erased_at(e, deleted))
			remove_entry(core, e, puts);
	}
}

/* ---- a replica's writes ---- */

uint64_t ledger_write_over(struct node_core *core, const struct slot *slot, const struct record *before,
			   const struct record *after, bool is_delayed, const struct disk_put *puts, uint32_t count)
{
	struct put_list list = {0};
	erase(core, slot, deletion_time(core, slot, before, after, is_delayed), &list);

	enum ledger_cause cause = ledger_judge_overwrite(before, after);
	const struct disk_key key = key_of(slot);
	if (cause)
		add_entry(core, &key, before, after, cause, &list);
	if (list.count == 0)
		return core_write(core, puts, count);

	struct disk_put *all = actions_alloc(core->out, (count + list.count) * sizeof *all);
	memcpy(all, puts, count * sizeof *all);
	memcpy(all + count, list.items, list.count * sizeof *all);
	return core_write(core, all, count + list.count);
}

void ledger_push_refused(struct node_core *core, const struct slot *slot, const struct msg_replica *push)
{
	const struct key_state *k = &slot->key_state;
	struct put_list puts = {0};
	erase(core, slot, deletion_time(core, slot, &k->rec, &push->record, /* is_delayed= */ push->hinted), &puts);
	if (puts.count > 0)
		core_write(core, puts.items, puts.count);

	/* Replays and repairs bring what some replica has: it judges when it loses it. */
	if (ledger_is_delayed(push))
		return;

	enum ledger_cause cause = ledger_judge_late(&push->record, &k->rec, detector_time(core));
	/* What was stored here lately is the same message, or the same write, once more. */
	if (!cause || memories_have(&k->mem, push->record.ver))
		return;
	const struct disk_key key = key_of(slot);
	ledger_add_late(core, &key, &push->record, &k->rec, LEDGER_LATE);
}

void ledger_add_late(struct node_core *core, const struct disk_key *key, const struct record *late,
		     const struct record *winner, enum ledger_cause cause)
{
	struct put_list puts = {0};
	add_entry(core, key, late, winner, cause, &puts);
	if (puts.count == 0)
		return;
	core_write(core, puts.items, puts.count);
	core_write_may_wait(core);
}

void ledger_tick(struct node_core *core)
{
	uint64_t now_ms = hlc_ms(detector_time(core));
	struct put_list puts = {0};
	struct ledger_entry *e;
	while (puts.count < LEDGER_SWEEP_ITEMS && (e = first_to_end(core->ledger)) && e->end.key <= now_ms) {
		remove_entry(core, e, &puts);
		core->stats.ledger_expired++;
	}
	if (puts.count > 0)
		core_write(core, puts.items, puts.count);
}

/* ---- loading ---- */

static disk_scan_fn ledger_loaded;

static void load_page(struct node_core *core)
{
	struct ledger *l = core->ledger;
	struct disk_scan scan = {.table = DISK_LEDGER,
				 .partition = (uint16_t)l->load_partition,
				 .has_after = l->has_after,
				 .after = l->after,
				 .rows_max = LEDGER_LOAD_ITEMS,
				 .bytes_max = SCAN_SIZE_MAX};
	actions_hold(core->out, l->after_key);
	core_scan(core, &scan, ledger_loaded, NULL);
}

void ledger_set_map(struct node_core *core)
{
	struct ledger *l = core->ledger;
	ledger_end_orphans(core);
	if (l->load_begun)
		return;
	l->load_begun = true;
	l->load_partition = core->config.shard;
	if (l->load_partition < core->map->desc.partitions)
		load_page(core);
}

static bool load_row(struct node_core *core, const struct disk_row *in, struct put_list *puts)
{
	struct ledger_row row;
	struct slice key;
	struct version loser;
	if (!ledger_key_decode(in->key.key, &key, &loser) || ledger_row_decode(in->value, &row) != KV_OK)
		return false;
	if (row.kept) {
		losers_recount(core, in->key.partition);
	} else if (!find_entry(core->ledger, &in->key)) {
		struct ledger_entry *e = remember_entry(core->ledger, &in->key, &row);
		if (is_orphan(core, e) || was_erased_early(core->ledger, e))
			remove_entry(core, e, puts);
	}
	return true;
}

static void remember_after(struct ledger *l, const struct disk_key *key)
{
	struct blob *name = blob_new(key->key);
	KV_ASSERT(name);
	blob_unref(l->after_key);
	l->after_key = name;
	l->after = *key;
	l->after.key = blob_slice(name);
	l->has_after = true;
}

static void ledger_loaded(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
			  bool done)
{
	struct ledger *l = core->ledger;
	struct put_list puts = {0};
	for (uint32_t i = 0; i < count; i++) {
		if (load_row(core, &rows[i], &puts))
			continue;
		core_stop(core, KV_CORRUPT, "a stored ledger entry does not match its checksum; replace this node");
		return;
	}
	make_room(core, /* size= */ 0, &puts);
	if (puts.count > 0)
		core_write(core, puts.items, puts.count);
	if (count > 0)
		remember_after(l, &rows[count - 1].key);
	if (done) {
		l->load_partition += core->config.shard_count;
		l->has_after = false;
	}
	if (l->load_partition < core->map->desc.partitions)
		load_page(core);
	else
		forget_early_deletes(l);
}
