/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/tree/tree.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/model/intent.h"
#include "replication/tree/tree_inside.h"

uint64_t tree_hash(uint32_t bucket, struct slice key, struct version ver, bool tombstone)
{
	uint64_t seed = hash_u64(ver.hlc ^ hash_u64(ver.id ^ hash_u64((uint64_t)bucket << 1 | tombstone)));
	return hash64_seeded(key, seed);
}

static bool is_ready(const struct tree *t)
{
	return t && (t->state == TREE_READY || (MUTANT(treeunready) && t->state == TREE_BUILDING));
}

/* ---- leaves ---- */

void tree_note_change(struct tree *t, uint16_t leaf)
{
	KV_ASSERT(leaf < LEAVES_PER_PARTITION);
	t->changed |= 1u << leaf / LEAVES_PER_BRANCH;
	t->root_known = false;
}

void tree_add(struct tree *t, uint16_t leaf, const struct tree_item *item, const struct catalog *known)
{
	KV_ASSERT(leaf < LEAVES_PER_PARTITION);
	if (item->size == 0)
		return;
	struct tree_leaf *l = &t->leaves[leaf];
	l->hash ^= item->hash;
	l->bytes += item->size;
	l->keys++;
	l->tombstones += item->tombstone;
	l->weak += item->weak;
	l->ending += item->ending;
	t->keys++;
	t->bytes += item->size;
	t->tombstones += item->tombstone;
	if (!t->uncounted)
		tree_usage_add(&t->usage, item->bucket, item->live_size, item->hidden, known);
	tree_note_change(t, leaf);
}

static bool can_have(const struct tree_leaf *l, const struct tree_item *item)
{
	return l->keys > 0 && l->bytes >= item->size && l->tombstones >= item->tombstone && l->weak >= item->weak &&
	       l->ending >= item->ending;
}

bool tree_take(struct tree *t, uint16_t leaf, const struct tree_item *item)
{
	KV_ASSERT(leaf < LEAVES_PER_PARTITION);
	if (item->size == 0 || MUTANT(treehalf))
		return true;
	struct tree_leaf *l = &t->leaves[leaf];
	if (!can_have(l, item))
		return false;
	l->hash ^= item->hash;
	l->bytes -= item->size;
	l->keys--;
	l->tombstones -= item->tombstone;
	l->weak -= item->weak;
	l->ending -= item->ending;
	t->keys--;
	t->bytes -= item->size;
	t->tombstones -= item->tombstone;
	tree_usage_take(&t->usage, item->bucket, item->live_size, item->hidden);
	tree_note_change(t, leaf);
	return true;
}

/* ---- changes ---- */

static struct tree_item item_of(const struct disk_key *key, const struct record *rec)
{
	if (!rec || version_is_none(rec->ver))
		return (struct tree_item){0};
	return (struct tree_item){
		.hash = tree_hash(key->bucket, key->key, rec->ver, rec->tombstone),
		.size = key->key.size + record_size(rec),
		.bucket = key->bucket,
		.live_size = record_is_deleted(rec)
				     ? 0
				     : (uint32_t)key->key.size + record_committed_size(rec, rec->value_size),
		.hidden = stored_rules_of_key(key->bucket, key->key)->quota != ON_QUOTA_KEY,
		.tombstone = rec->tombstone,
		.weak = tree_is_weak(rec),
		.ending = !rec->tombstone && rec->expires_ms != 0,
	};
}

static bool is_known(const struct tree *t) { return t && (t->state == TREE_BUILDING || t->state == TREE_READY); }

bool tree_takes(struct node_core *core, uint16_t partition)
{
	struct tree *t = tree_at(core, partition);
	if (!t)
		return false;
	tree_load_now(core, t);
	return is_known(t);
}

static void forget(struct node_core *core, struct tree *t, enum tree_state state);

void tree_put(struct node_core *core, const struct disk_key *key, const struct record *before,
	      const struct record *after, struct disk_put *puts, uint32_t *count)
{
	struct tree *t = tree_at(core, key->partition);
	struct tree_item out = item_of(key, before), in = item_of(key, after);
	if (t && t->state == TREE_READY && out.size > 0 && !can_have(&t->leaves[key->leaf], &out)) {
		core->stats.tree_leaves_mended++;
		forget(core, t, TREE_WAITING);
	}
	if (!is_known(t)) {
		/* What is on disk, if anything, is wrong from this write on. */
		if (t)
			t->spoiled = true;
		puts[(*count)++] = tree_mark_removal(key->partition);
		return;
	}
	if (t->state == TREE_BUILDING) {
		tree_build_change(core, t, key, &out, &in);
		return;
	}
	if (t->digests && (after || !MUTANT(digestpurge)))
		digests_put(core, t, key, before, after, in.size);
	if (t->digester && !MUTANT(digestbuild)) {
		struct tree_item was = out, is = in;
		was.digest = digest_of_record(core, key, before, out.size);
		is.digest = digest_of_record(core, key, after, in.size);
		tree_build_change(core, t->digester, key, &was, &is);
	}
	if (t->shadow)
		tree_build_change(core, t->shadow, key, &out, &in);
	if (t->marked || tree_is_open(t))
		tree_journal_put(core, t, key, &out, &in, puts, count);
	tree_take(t, key->leaf, &out);
	tree_add(t, key->leaf, &in, core->catalog_stored);
	if (in.live_size != out.live_size && core->hooks.grown)
		core->hooks.grown(core, key->partition, key->bucket, (int64_t)in.live_size - out.live_size);
	t->changed_us = core->now.mono_us;
}

/* ---- what it says ---- */

bool tree_is_ready(const struct node_core *core, uint16_t partition) { return is_ready(tree_at(core, partition)); }

const struct tree_leaf *tree_leaves(const struct node_core *core, uint16_t partition)
{
	const struct tree *t = tree_at(core, partition);
	return is_ready(t) ? t->leaves : NULL;
}

const struct tree_usage *tree_usage_of(const struct node_core *core, uint16_t partition)
{
	const struct tree *t = tree_at(core, partition);
	return is_ready(t) && !t->uncounted ? &t->usage : NULL;
}

uint64_t tree_root(struct node_core *core, uint16_t partition)
{
	struct tree *t = tree_at(core, partition);
	KV_ASSERT(is_ready(t));
	if (t->root_known)
		return t->root;
	uint8_t *hashes = actions_alloc(core->out, LEAVES_PER_PARTITION * sizeof(uint64_t));
	for (uint32_t i = 0; i < LEAVES_PER_PARTITION; i++)
		store_le64(hashes + i * sizeof(uint64_t), t->leaves[i].hash);
	t->root = hash64(slice_of(hashes, LEAVES_PER_PARTITION * sizeof(uint64_t)));
	t->root_known = true;
	return t->root;
}

bool tree_totals(const struct node_core *core, uint16_t partition, uint64_t *ret_keys, uint64_t *ret_bytes,
		 uint64_t *ret_tombstones)
{
	const struct tree *t = tree_at(core, partition);
	if (!is_ready(t))
		return false;
	if (ret_keys)
		*ret_keys = t->keys;
	if (ret_bytes)
		*ret_bytes = t->bytes;
	if (ret_tombstones)
		*ret_tombstones = t->tombstones;
	return true;
}

uint32_t trees_building(const struct node_core *core)
{
	uint32_t building = 0;
	for (uint32_t p = core->config.shard; p < core->trees->count; p += core->config.shard_count)
		building += core->trees->of[p] && core->trees->of[p]->state != TREE_READY;
	return building;
}

/* ---- life ---- */

void tree_free(struct tree *t)
{
	if (tree_is_open(t))
		ilist_remove(&t->open_link);
	tree_build_free(t);
	tree_usage_clear(&t->usage);
	free(t->digests);
	free(t);
}

/** Back to nothing known, in STATE. */
static void forget(struct node_core *core, struct tree *t, enum tree_state state)
{
	core->trees->waiting -= t->state == TREE_WAITING;
	core->trees->building -= t->state == TREE_BUILDING;
	core->trees->unmarked -= t->state == TREE_READY && !t->marked;
	core->trees->waiting += state == TREE_WAITING;
	if (tree_is_open(t))
		ilist_remove(&t->open_link);
	tree_build_free(t);
	if (t->shadow) {
		t->shadow->state = TREE_AWAY;
		t->shadow = NULL;
	}
	if (!MUTANT(digestdrop))
		digests_forget(core, t);
	memset(t->leaves, 0, sizeof t->leaves);
	tree_usage_clear(&t->usage);
	t->uncounted = false;
	t->changed = 0;
	t->marked = false;
	t->keys = t->bytes = t->tombstones = 0;
	t->root_known = false;
	t->spoiled = false;
	t->scan_outdated = t->scanning;
	t->state = state;
}

static void leave(struct node_core *core, struct tree *t)
{
	forget(core, t, TREE_AWAY);
	if (t->scanning)
		return;
	core->trees->of[t->partition] = NULL;
	tree_free(t);
}

static bool is_member(const struct node_core *core, uint16_t partition)
{
	struct row row = cluster_map_row(core->map, partition);
	return row_position(&row, core->self) >= 0;
}

void tree_clear(struct node_core *core, uint16_t partition)
{
	/* A crash may leave any part of the rows. */
	const struct disk_put put = tree_mark_removal(partition);
	core_write(core, &put, 1);
	struct tree *t = tree_at(core, partition);
	if (!t)
		return;
	if (!is_member(core, partition)) {
		leave(core, t);
		return;
	}
	COVER(tree_cleared);
	forget(core, t, TREE_AWAY);
	tree_set_ready(core, t, /* marked= */ false);
}

void tree_set_ready(struct node_core *core, struct tree *t, bool marked)
{
	KV_ASSERT(!t->build && t->state != TREE_READY && t->state != TREE_WAITING);
	t->state = TREE_READY;
	t->marked = marked;
	t->changed_us = core->now.mono_us;
	core->trees->unmarked += !marked;
}

void trees_set_map(struct node_core *core)
{
	struct trees *trees = core->trees;
	uint32_t partitions = core->map->desc.partitions;
	KV_ASSERT(!trees->of || trees->count == partitions);
	if (!trees->of)
		trees->of = xcalloc(partitions, sizeof trees->of[0]);
	if (trees->count == 0) {
		trees->next = core->config.shard;
		trees->journal = hash_u64(hash_u64(core->config.boot_nonce) +
					  core->config.incarnation * SHARDS_MAX + core->config.shard);
		ilist_init(&trees->open);
		ilist_init(&trees->digests_due);
	}
	trees->count = partitions;
	for (uint32_t p = core->config.shard; p < partitions; p += core->config.shard_count) {
		if ((trees->of[p] && trees->of[p]->state != TREE_AWAY) || !is_member(core, (uint16_t)p))
			continue;
		if (!trees->of[p])
			trees->of[p] = xcalloc(1, sizeof *trees->of[p]);
		trees->of[p]->partition = (uint16_t)p;
		trees->of[p]->state = TREE_AWAY;
		forget(core, trees->of[p], TREE_WAITING);
	}
	trees_tick(core);
}

void trees_release(struct node_core *core)
{
	for (uint32_t p = 0; p < core->trees->count; p++) {
		struct tree *t = core->trees->of[p];
		if (t)
			tree_free(t);
	}
	if (core->trees->digester)
		tree_free(core->trees->digester);
	free(core->trees->recent);
	free(core->trees->of);
	*core->trees = (struct trees){0};
}
