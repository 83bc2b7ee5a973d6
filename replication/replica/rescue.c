/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/replica/rescue.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/core/core.h"
#include "replication/core/room.h"
#include "replication/replica/slot.h"
#include "schema/stored.h"

static const char prefix[] = META_PREFIX(META_RESCUE);
enum { PREFIX_SIZE = sizeof prefix - 1, BUCKET_AT = PREFIX_SIZE + 16, KEY_AT = BUCKET_AT + 4 };

/* ---- what may be lost ---- */

static size_t cell_of(uint16_t partition, uint16_t leaf)
{
	return hash_u64((uint64_t)partition << 16 | leaf) % RESCUE_CELLS;
}

void rescue_guard(struct node_core *core, uint16_t partition, uint16_t leaf)
{
	core->rescues->guards[cell_of(partition, leaf)]++;
}

void rescue_doubt(struct node_core *core, uint16_t partition, uint16_t leaf)
{
	core->rescues->doubt_us[cell_of(partition, leaf)] = core->now.mono_us;
}

void rescue_unguard(struct node_core *core, uint16_t partition, uint16_t leaf, bool settled)
{
	uint32_t *guards = &core->rescues->guards[cell_of(partition, leaf)];
	KV_ASSERT(*guards > 0);
	(*guards)--;
	if (COVER_IF(!settled, write_unsettled))
		rescue_doubt(core, partition, leaf);
}

void rescue_note_common(struct node_core *core, uint16_t partition, usec_t at_us)
{
	usec_t *common_us = &core->rescues->common_us[partition];
	*common_us = MAX(*common_us, at_us);
}

static bool is_unsure(const struct node_core *core, const struct slot *slot)
{
	const struct rescues *all = core->rescues;
	size_t cell = cell_of(slot->partition, slot->leaf);
	bool is_on_quorum = all->guards[cell] == 0 && all->doubt_us[cell] < all->common_us[slot->partition];

	/* The copies of that quorum may be weak. They would then be rescued, but perhaps in no replica that a local read asks. */
	if (is_on_quorum && core->map->desc.region_count == 0)
		return false;

	/* What the only replica stores has taken effect. */
	return cluster_map_row(core->map, slot->partition).count > 1 && !MUTANT(noguard);
}

bool rescue_is_needed(const struct node_core *core, const struct slot *slot, const struct record *next)
{
	const struct record *here = &slot->key_state.rec;
	if (!next->strong || here->strong || version_is_none(here->ver) || version_at_most(next->ver, here->ver))
		return false;
	return version_less(next->org, here->org) || here->weak || is_unsure(core, slot);
}

/* ---- saved writes ---- */

static struct rescue *find(const struct rescues *all, uint32_t bucket, struct slice key)
{
	struct hmap_node *node = hmap_first_same(&all->entries, hash64_seeded(key, bucket));
	for (; node; node = hmap_next_same(node)) {
		struct rescue *r = container_of(node, struct rescue, node);
		if (r->bucket == bucket && slice_equal(blob_slice(r->key), key))
			return r;
	}
	return NULL;
}

const struct rescue *rescue_find(const struct node_core *core, uint32_t bucket, struct slice key)
{
	return core->rescues->entries.count > 0 ? find(core->rescues, bucket, key) : NULL;
}

static usec_t *ended_us_of(const struct rescues *all, uint32_t bucket, struct slice key)
{
	return &all->ended_us[hash64_seeded(key, bucket) % RESCUE_ENDINGS];
}

bool rescue_may_be_hidden(const struct node_core *core, uint32_t bucket, struct slice key, usec_t since_us)
{
	const struct rescues *all = core->rescues;
	if (!all->loaded || rescue_find(core, bucket, key))
		return true;

	/* The write may have been finished after the record was read. */
	return all->last_ended_us >= since_us && *ended_us_of(all, bucket, key) >= since_us;
}

static struct rescue *add(struct node_core *core, uint16_t partition, uint32_t bucket, struct slice key)
{
	struct rescue *r = xcalloc(1, sizeof *r);
	r->partition = partition;
	r->bucket = bucket;
	r->key = blob_new(key);
	KV_ASSERT(r->key);
	hmap_add(&core->rescues->entries, &r->node, hash64_seeded(key, bucket));
	ilist_push_back(&core->rescues->waiting, &r->link);
	return r;
}

/** Takes over BYTES, an intact record or NULL. */
static void set_record(struct rescues *all, struct rescue *r, struct blob *bytes)
{
	KV_ASSERT(all->bytes >= blob_slice(r->bytes).size);
	all->bytes += blob_slice(bytes).size - blob_slice(r->bytes).size;
	blob_unref(r->bytes);
	r->bytes = bytes;
	if (bytes)
		record_reread(blob_slice(bytes), /* left_out: */ 0, &r->rec);
}

static void forget(struct rescues *all, struct rescue *r)
{
	if (ilink_is_linked(&r->link))
		ilist_remove(&r->link);
	hmap_remove(&all->entries, &r->node);
	set_record(all, r, NULL);
	blob_unref(r->key);
	free(r);
}

static struct disk_key row_key(struct node_core *core, const struct rescue *r)
{
	uint8_t *name = actions_alloc(core->out, KEY_AT + r->key->size);
	memcpy(name, prefix, PREFIX_SIZE);
	store_le64(name + PREFIX_SIZE, r->rec.org.hlc);
	store_le64(name + PREFIX_SIZE + 8, r->rec.org.id);
	store_le32(name + BUCKET_AT, r->bucket);
	memcpy(name + KEY_AT, r->key->data, r->key->size);
	return (struct disk_key){.table = DISK_META, .key = slice_of(name, KEY_AT + r->key->size)};
}

bool rescue_row_parse(struct slice name, uint32_t *ret_bucket, struct slice *ret_key)
{
	if (name.size <= KEY_AT || memcmp(name.data, prefix, PREFIX_SIZE) != 0)
		return false;
	*ret_bucket = load_le32(name.data + BUCKET_AT);
	*ret_key = slice_of(name.data + KEY_AT, name.size - KEY_AT);
	return true;
}

static void remove_row(struct node_core *core, struct disk_key key)
{
	struct disk_put put = {.key = key, .remove = true};
	core_write(core, &put, 1);
	core_write_may_wait(core);
}

bool rescue_has_room(const struct node_core *core, const struct slot *slot)
{
	const struct rescues *all = core->rescues;
	bool has_memory = all->bytes < RESCUE_BYTES_MIN || core_has_room(core, USE_HISTORY, /* size= */ 0);
	return (all->entries.count < RESCUE_ENTRIES_MAX && has_memory) || find(all, slot->bucket, slot_key(slot));
}

uint32_t rescue_save(struct node_core *core, const struct slot *slot, const struct record *rec,
		     struct disk_put ret_puts[RESCUE_PUTS_MAX])
{
	KV_ASSERT(!rec->strong && !version_is_none(rec->ver));
	KV_ASSERT(rec->tombstone || rec->has_value);
	struct rescue *r = find(core->rescues, slot->bucket, slot_key(slot));
	if ((r && version_at_most(rec->org, r->rec.org)) || MUTANT(norescue))
		return 0;
	uint32_t count = 0;
	if (r) {
		ret_puts[count++] = (struct disk_put){.key = row_key(core, r), .remove = true};
	} else {
		r = add(core, slot->partition, slot->bucket, slot_key(slot));
		r->oldest = rec->org;
	}
	struct blob *bytes = record_encode(rec);
	KV_ASSERT(bytes);
	set_record(core->rescues, r, bytes);
	COVER(write_rescued);
	core->stats.rescues++;
	actions_hold(core->out, bytes);
	ret_puts[count++] =
		(struct disk_put){.key = row_key(core, r), .value = blob_slice(bytes), .value_in = bytes};
	return count;
}

bool rescue_blocks_purge(const struct node_core *core, uint16_t partition, struct version floor)
{
	const struct rescues *all = core->rescues;
	for (struct hmap_node *node = hmap_first(&all->entries); node; node = hmap_next(&all->entries, node)) {
		const struct rescue *r = container_of(node, struct rescue, node);
		if (r->partition == partition && version_at_most(r->rec.org, floor))
			return true;
	}
	return !all->loaded;
}

bool rescue_blocks_move(const struct node_core *core, uint16_t partition, struct version floor)
{
	const struct rescues *all = core->rescues;
	for (struct hmap_node *node = hmap_first(&all->entries); node; node = hmap_next(&all->entries, node)) {
		const struct rescue *r = container_of(node, struct rescue, node);
		if (r->partition == partition && version_at_most(r->oldest, floor))
			return true;
	}
	return !all->loaded;
}

bool rescues_are_done(const struct node_core *core)
{
	return core->rescues->loaded && core->rescues->entries.count == 0;
}

/* ---- finishing them ---- */

struct rescue *rescue_next(struct node_core *core)
{
	struct ilink *link = ilist_first(&core->rescues->waiting);
	if (!link)
		return NULL;
	struct rescue *r = container_of(link, struct rescue, link);
	return core->now.mono_us < r->due_us ? NULL : r;
}

void rescue_begun(struct node_core *core, struct rescue *r)
{
	KV_ASSERT(ilink_is_linked(&r->link));
	ilist_remove(&r->link);
	r->started = r->rec.org;
	core->rescues->running++;
}

bool rescue_ended(struct node_core *core, struct rescue *r, bool complete)
{
	struct rescues *all = core->rescues;
	KV_ASSERT(all->running > 0 && !ilink_is_linked(&r->link));
	all->running--;
	/* During a backup the row stays: the other replicas may have taken their checkpoints before they got the write. */
	complete &= core->now.mono_us >= core->slots->held_until_us;
	if (!complete || !version_equal(r->started, r->rec.org)) {
		r->oldest = complete ? r->started : r->oldest;
		r->due_us = complete ? 0 : core->now.mono_us + RESCUE_RETRY_US;
		ilist_push_back(&all->waiting, &r->link);
		return false;
	}
	all->last_ended_us = *ended_us_of(all, r->bucket, blob_slice(r->key)) = core->now.mono_us;
	remove_row(core, row_key(core, r));
	forget(all, r);
	return true;
}

/* ---- life ---- */

static disk_scan_fn rescues_scanned;

static void load_page(struct node_core *core, struct slice after)
{
	struct disk_scan scan = {.table = DISK_META,
				 .has_after = true,
				 .after = {.table = DISK_META, .key = actions_copy_slice(core->out, after)},
				 .rows_max = RESCUE_RUNNING_MAX,
				 .bytes_max = SCAN_SIZE_MAX};
	core_scan(core, &scan, rescues_scanned, NULL);
}

/** False if the row is damaged. Of two writes of a key the later one stays. */
static bool load_row(struct node_core *core, const struct disk_row *row)
{
	struct slice name = row->key.key, key;
	struct record rec;
	uint32_t bucket;
	if (!rescue_row_parse(name, &bucket, &key) || record_peek(row->value, &rec) != KV_OK)
		return false;
	uint16_t partition = core_locate(core, key).partition;
	if (partition % core->config.shard_count != core->config.shard)
		return true;
	struct rescue *r = find(core->rescues, bucket, key);
	if (r && version_equal(rec.org, r->rec.org))
		return true;
	if (r && version_less(rec.org, r->rec.org)) {
		remove_row(core, (struct disk_key){.table = DISK_META, .key = actions_copy_slice(core->out, name)});
		return true;
	}
	if (r)
		remove_row(core, row_key(core, r));
	struct blob *bytes = blob_new(row->value);
	KV_ASSERT(bytes);
	COVER(rescue_loaded);
	set_record(core->rescues, r ? r : add(core, partition, bucket, key), bytes);
	return true;
}

static void rescues_scanned(struct node_core *core, void *owner, const struct disk_row *rows, uint32_t count,
			    bool done)
{
	KV_ASSERT(!core->rescues->loaded);
	for (uint32_t i = 0; i < count; i++) {
		struct slice name = rows[i].key.key;
		if (name.size < PREFIX_SIZE || memcmp(name.data, prefix, PREFIX_SIZE) != 0) {
			done = true;
			break;
		}
		if (!load_row(core, &rows[i])) {
			core_stop(core, KV_CORRUPT, RECORD_CORRUPT_TEXT);
			return;
		}
	}
	if (done || count == 0)
		core->rescues->loaded = true;
	else
		load_page(core, rows[count - 1].key.key);
}

void rescues_set_map(struct node_core *core)
{
	struct rescues *all = core->rescues;
	if (all->common_us)
		return;
	all->common_us = xcalloc(core->map->desc.partitions, sizeof all->common_us[0]);
	/* In its first life a node has forgotten nothing. */
	for (uint32_t p = 0; core->config.incarnation == 1 && p < core->map->desc.partitions; p++)
		all->common_us[p] = 1;
	load_page(core, slice_of(prefix, PREFIX_SIZE));
}

void rescues_init(struct node_core *core)
{
	struct rescues *all = core->rescues;
	ilist_init(&all->waiting);
	all->guards = xcalloc(RESCUE_CELLS, sizeof all->guards[0]);
	all->doubt_us = xcalloc(RESCUE_CELLS, sizeof all->doubt_us[0]);
	all->ended_us = xcalloc(RESCUE_ENDINGS, sizeof all->ended_us[0]);
}

void rescues_release(struct node_core *core)
{
	struct rescues *all = core->rescues;
	struct hmap_node *node;
	while ((node = hmap_first(&all->entries)))
		forget(all, container_of(node, struct rescue, node));
	hmap_release(&all->entries);
	free(all->guards);
	free(all->doubt_us);
	free(all->ended_us);
	free(all->common_us);
}
