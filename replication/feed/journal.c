/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/feed/journal.h"

#include "replication/core/actions.h"
#include "replication/feed/feed.h"
#include "schema/stored.h"

/* Names: a prefix, bucket (4, big-endian), shards (1), shard (1), and for a note its stamp (8, big-endian). The journal
 * of all buckets has bucket 0, and ID_ALL_BUCKETS added to its shards. */
static const char note_prefix[] = META_PREFIX(META_FEED_NOTE), state_prefix[] = META_PREFIX(META_FEED_STATE),
		  state_end[] = META_END(META_FEED_STATE);

enum {
	JOURNAL_ID_SIZE = 6,
	ID_ALL_BUCKETS = 0x80,
	STATE_FORMAT = 1,
	STATE_SUM_AT = 34, /* format u8, active u8, since, floor, trimmed, bytes */
	STATE_SIZE = STATE_SUM_AT + 8,
	LOAD_ROWS = 256,
	/* Stamps pass the clock's durable limit by one unit a note at most, and only until the limit is raised. */
	STAMP_MARGIN_MS = 100,
};

_Static_assert(SHARDS_MAX < ID_ALL_BUCKETS, "the bit is free");

/** The name of J's state, or with STAMP of a note. */
static struct disk_key row_key(struct node_core *core, const struct journal *j, const hlc_t *stamp)
{
	struct slice prefix = slice_str(stamp ? note_prefix : state_prefix);
	size_t size = prefix.size + JOURNAL_ID_SIZE + (stamp ? sizeof *stamp : 0);
	uint8_t *name = actions_alloc(core->out, size), *id = name + prefix.size;
	memcpy(name, prefix.data, prefix.size);
	store_be32(id, (uint32_t)j->bucket);
	id[4] = j->shards | (j->bucket == FEED_ALL_BUCKETS ? ID_ALL_BUCKETS : 0);
	id[5] = j->shard;
	if (stamp)
		store_le64(id + JOURNAL_ID_SIZE, __builtin_bswap64(*stamp));
	return (struct disk_key){.table = DISK_META, .key = slice_of(name, size)};
}

struct disk_scan journal_rows(struct node_core *core, const struct journal *j, hlc_t after, uint32_t rows_max,
			      uint32_t bytes_max)
{
	const hlc_t end = HLC_NEVER;
	return (struct disk_scan){.table = DISK_META,
				  .has_after = true,
				  .after = row_key(core, j, &after),
				  .name_end = row_key(core, j, &end).key,
				  .rows_max = rows_max,
				  .bytes_max = bytes_max};
}

bool journal_row_read(struct node_core *core, const struct disk_row *row, struct note *ret)
{
	struct reader in = reader_of(row->value);
	if (note_take(&in, ret) && in.rest.size == 0)
		return true;
	core_stop(core, KV_CORRUPT, "a stored note of the change feed is damaged; replace this node");
	return false;
}

struct disk_put journal_state_put(struct node_core *core, struct journal *j, bool remove)
{
	uint8_t *row = actions_alloc(core->out, STATE_SIZE);
	row[0] = STATE_FORMAT;
	row[1] = j->active;
	store_le64(row + 2, j->since);
	store_le64(row + 10, j->floor);
	store_le64(row + 18, j->trimmed);
	store_le64(row + 26, j->bytes);
	store_le64(row + STATE_SUM_AT, hash64(slice_of(row, STATE_SUM_AT)));
	j->bytes_saved = j->bytes;
	return (struct disk_put){
		.key = row_key(core, j, NULL), .remove = remove, .value = slice_of(row, remove ? 0 : STATE_SIZE)};
}

/* Writes become durable in order, so no record outlives the state that it was noted, or not noted, under. */
void journal_save(struct node_core *core, struct journal *j)
{
	struct disk_put put = journal_state_put(core, j, /* remove= */ false);
	core_write(core, &put, 1);
	core_write_may_wait(core);
}

/* ---- life ---- */

void journals_init(struct node_core *core)
{
	ilist_init(&core->feed->journals.all);
	core->feed->journals.stamp = core->boot_limit + hlc_from_ms(STAMP_MARGIN_MS);
	core->feed->journals.ended = core->feed->journals.stamp;
}

static struct journal *journal_new(struct node_core *core, uint64_t bucket, uint32_t shards, uint32_t shard)
{
	struct journal *j = xmalloc(sizeof *j);
	*j = (struct journal){.bucket = bucket, .shards = (uint8_t)shards, .shard = (uint8_t)shard};
	ilist_init(&j->tail);
	ilist_init(&j->askers);
	ilist_push_back(&core->feed->journals.all, &j->link);
	return j;
}

static void drop_from_tail(struct journal *j)
{
	struct tail_note *first = container_of(ilist_pop_front(&j->tail), struct tail_note, link);
	j->tail_floor = first->stamp;
	j->tail_bytes -= sizeof *first + first->size;
	free(first);
}

void journal_free(struct journal *j)
{
	KV_ASSERT(ilist_is_empty(&j->askers));
	while (!ilist_is_empty(&j->tail))
		drop_from_tail(j);
	ilist_remove(&j->link);
	free(j);
}

void journals_release(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->feed->journals.all));)
		journal_free(container_of(link, struct journal, link));
	hmap_release(&core->feed->journals.active);
}

struct journal *journal_find(const struct node_core *core, uint64_t bucket)
{
	struct hmap_node *node = hmap_first_same(&core->feed->journals.active, hash_u64(bucket));
	return node ? container_of(node, struct journal, node) : NULL;
}

static bool is_own(const struct node_core *core, const struct journal *j)
{
	return j->shards == core->config.shard_count && j->shard == core->config.shard;
}

static void activate(struct node_core *core, struct journal *j)
{
	KV_ASSERT(is_own(core, j));
	j->active = true;
	j->tail_floor = core->feed->journals.stamp;
	hmap_add(&core->feed->journals.active, &j->node, hash_u64(j->bucket));
	feed_update_hook(core);
	if (j->bucket != FEED_ALL_BUCKETS) /* an archive keeps the times of expiry */
		expiry_survey(core);
}

void journal_deactivate(struct node_core *core, struct journal *j)
{
	KV_ASSERT(j->active && ilist_is_empty(&j->askers));
	j->active = false;
	j->floor = core->feed->journals.ended = ++core->feed->journals.stamp;
	while (!ilist_is_empty(&j->tail))
		drop_from_tail(j);
	hmap_remove(&core->feed->journals.active, &j->node);
	feed_update_hook(core);
	journal_save(core, j);
}

/** A node that is joining has missed nothing until its first move is done: the old replicas note every write. */
static bool is_newcomer(const struct node_core *core)
{
	enum node_state state = cluster_map_node(core->map, core->self)->state;
	if (state != NODE_STAGED && state != NODE_JOINING)
		return false;
	for (uint32_t p = 0; p < core->map->desc.partitions; p++) {
		if (core_holds_whole(core, (uint16_t)p))
			return false;
	}
	return true;
}

struct journal *journal_open(struct node_core *core, uint64_t bucket)
{
	struct journals *all = &core->feed->journals;
	KV_ASSERT(all->loaded);
	struct journal *j = journal_find(core, bucket);
	if (j || all->active.count >= FEED_JOURNALS_MAX)
		return j;
	for (struct ilink *link = ilist_first(&all->all); link && !j; link = ilist_next(&all->all, link)) {
		struct journal *old = container_of(link, struct journal, link);
		j = old->bucket == bucket && is_own(core, old) ? old : NULL;
	}
	bool whole = !j && is_newcomer(core);
	if (!j) {
		j = journal_new(core, bucket, core->config.shard_count, core->config.shard);
		j->oldest = HLC_NEVER;
	}
	/* Not the present: a cursor has one position for all cores of a node, which activate one after another. */
	j->floor = whole ? 0 : all->ended;
	j->since = whole ? 0 : journal_position(core);
	activate(core, j);
	journal_save(core, j);
	return j;
}

void journals_set_catalog(struct node_core *core)
{
	for (uint32_t i = 0; core->feed->journals.loaded && core->catalog && i < core->catalog->bucket_count; i++) {
		const struct catalog_bucket *b = &core->catalog->buckets[i];
		if (b->policy.retention_ms != 0 || b->policy.retention_bytes != 0)
			journal_open(core, b->number);
	}
	if (core->feed->journals.loaded && core->catalog && core->catalog->archive.active)
		journal_open(core, FEED_ALL_BUCKETS);
}

/* ---- loading ---- */

static bool load_state(struct node_core *core, const struct disk_row *row)
{
	const uint8_t *state = row->value.data;
	if (row->key.key.size != sizeof state_prefix - 1 + JOURNAL_ID_SIZE || row->value.size != STATE_SIZE ||
	    state[0] != STATE_FORMAT || load_le64(state + STATE_SUM_AT) != hash64(slice_of(state, STATE_SUM_AT)))
		return false;
	const uint8_t *id = row->key.key.data + sizeof state_prefix - 1;
	if (id[5] % core->config.shard_count != core->config.shard)
		return true;
	struct journal *j = journal_new(core, id[4] & ID_ALL_BUCKETS ? FEED_ALL_BUCKETS : load_be32(id),
					id[4] & ~ID_ALL_BUCKETS, id[5]);
	j->since = load_le64(state + 2);
	j->floor = load_le64(state + 10);
	j->trimmed = load_le64(state + 18);
	j->bytes = j->bytes_saved = load_le64(state + 26);
	j->asked_us = MAX(core->now.mono_us, (usec_t)1);
	if (state[1] && is_own(core, j))
		activate(core, j);
	else if (state[1])
		journal_save(core, j);
	return true;
}

static disk_scan_fn on_loaded;

static void load_page(struct node_core *core, struct slice after)
{
	struct disk_scan scan = {.table = DISK_META,
				 .has_after = true,
				 .after = {.table = DISK_META, .key = actions_copy_slice(core->out, after)},
				 .name_end = slice_str(state_end),
				 .rows_max = LOAD_ROWS,
				 .bytes_max = SCAN_SIZE_MAX};
	core_scan(core, &scan, on_loaded, NULL);
}

static void on_loaded(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count, bool done)
{
	for (uint32_t i = 0; i < count; i++) {
		if (load_state(core, &rows[i]))
			continue;
		core_stop(core, KV_CORRUPT, "the stored state of the change feed is damaged; replace this node");
		return;
	}
	if (!done && count > 0) {
		load_page(core, rows[count - 1].key.key);
		return;
	}
	core->feed->journals.loaded = true;
	core->feed_loading = false;
	journals_set_catalog(core);
}

void journals_set_map(struct node_core *core)
{
	struct journals *all = &core->feed->journals;
	if (all->began)
		return;
	all->began = true;
	all->began_us = core->now.mono_us;
	/* Only a node that has run before can have rows. */
	core->feed_loading = core->boot_map && core->boot_limit != 0;
	all->loaded = !core->feed_loading;
	if (core->feed_loading)
		load_page(core, slice_str(state_prefix));
}

/* ---- notes ---- */

hlc_t journal_position(struct node_core *core)
{
	struct journals *all = &core->feed->journals;
	all->stamp = MAX(all->stamp, MIN(core_clock(core), core->clock.limit));
	return all->stamp;
}

hlc_t journal_noted(const struct node_core *core, uint64_t bucket)
{
	const struct journal *j = journal_find(core, bucket);
	if (!j)
		return 0;
	return ilist_is_empty(&j->tail) ? j->tail_floor
					: container_of(ilist_last(&j->tail), struct tail_note, link)->stamp;
}

bool journal_covers_expiry(const struct journal *j, uint64_t expires_ms)
{
	return expires_ms + (uint64_t)2 * MAX_DRIFT_MS >= hlc_ms(j->since);
}

void journal_append(struct node_core *core, struct journal *j, struct note *note, struct disk_put *put)
{
	struct journals *all = &core->feed->journals;
	KV_ASSERT(j->active);
	note->stamp = all->stamp = journal_position(core) + 1;
	size_t size = note_size(note);
	struct tail_note *kept = xmalloc(sizeof *kept + size);
	*kept = (struct tail_note){.stamp = note->stamp, .size = (uint32_t)size};
	note_put(kept->bytes, note);
	*put = (struct disk_put){.key = row_key(core, j, &note->stamp),
				 .value = actions_copy_slice(core->out, slice_of(kept->bytes, size))};
	j->bytes += put->key.key.size + size;
	if (j->oldest == HLC_NEVER)
		j->oldest = note->stamp;
	core->stats.feed_notes++;

	ilist_push_back(&j->tail, &kept->link);
	j->tail_bytes += sizeof *kept + size;
	size_t tail_max = MIN((size_t)FEED_TAIL_SIZE, FEED_TAILS_SIZE / all->active.count);
	if (BUGGIFY(core, feed_tail_short))
		tail_max = 0;
	while (j->tail_bytes > tail_max)
		drop_from_tail(j);
}
