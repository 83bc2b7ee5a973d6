/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/index/unfinished.h"

#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/index/due.h"
#include "replication/index/index_limits.h"
#include "replication/index/unfinished_row.h"

struct open_key {
	struct hmap_node node;
	struct ilink link;
	uint32_t number;     /* of its entry */
	struct disk_key key; /* points to `bytes` */
	uint8_t bytes[];
};

static struct disk_put row_of(struct node_core *core, const struct disk_key *key, bool remove)
{
	return due_row(core, key, (struct due_time){DUE_UNFINISHED, 0}, remove);
}

/** A start removes all journals, so this need not differ from the IDs of earlier lives. */
static uint64_t journal_id(const struct node_core *core)
{
	return core->due->journal.closed * core->config.shard_count + core->config.shard;
}

/* ---- the open keys ---- */

static uint64_t open_hash(const struct disk_key *key) { return hash_u64(hash64(key->key) + key->bucket); }

static struct open_key *find_open(const struct unfinished_journal *j, const struct disk_key *key)
{
	if (j->open.count == 0)
		return NULL;

	for (struct hmap_node *node = hmap_first_same(&j->open, open_hash(key)); node;
	     node = hmap_next_same(node)) {
		struct open_key *k = container_of(node, struct open_key, node);
		if (k->key.bucket == key->bucket && slice_equal(k->key.key, key->key))
			return k;
	}
	return NULL;
}

static struct open_key *oldest_open(const struct unfinished_journal *j)
{
	struct ilink *link = ilist_first(&j->by_number);
	return link ? container_of(link, struct open_key, link) : NULL;
}

static void add_open(struct unfinished_journal *j, const struct disk_key *key, uint32_t number)
{
	KV_VERIFY_ASSERT(!find_open(j, key));

	struct open_key *k = xmalloc(sizeof *k + key->key.size);
	*k = (struct open_key){.number = number, .key = *key};
	k->key.key.data = memcpy(k->bytes, key->key.data, key->key.size);
	hmap_add(&j->open, &k->node, open_hash(key));
	ilist_push_back(&j->by_number, &k->link);
}

static void remove_open(struct unfinished_journal *j, struct open_key *k)
{
	hmap_remove(&j->open, &k->node);
	ilist_remove(&k->link);
	free(k);
}

void unfinished_init(struct unfinished_journal *j)
{
	*j = (struct unfinished_journal){0};
	ilist_init(&j->by_number);
}

void unfinished_release(struct unfinished_journal *j)
{
	for (struct open_key *k; (k = oldest_open(j));)
		remove_open(j, k);
	hmap_release(&j->open);
}

void unfinished_clear(struct unfinished_journal *j, uint16_t partition)
{
	struct ilink *link = ilist_first(&j->by_number);
	while (link) {
		struct open_key *k = container_of(link, struct open_key, link);
		link = ilist_next(&j->by_number, link);
		if (k->key.partition == partition)
			remove_open(j, k);
	}
}

/* ---- writing ---- */

void unfinished_begin(struct node_core *core, const struct disk_key *key, struct disk_put *puts, uint32_t *count)
{
	struct unfinished_journal *j = &core->due->journal;

	const struct unfinished_place place = {journal_id(core), j->entries++};
	if (place.number == 0) {
		j->began_us = core->now.mono_us;
		puts[(*count)++] = (struct disk_put){.key = unfinished_anchor(core->out, place.journal)};
	}

	/* Writes are durable in order, so this entry never outlives the write that finished an earlier key. */
	add_open(j, key, place.number);
	const struct unfinished_entry entry = {
		.key = *key, .oldest_open = MUTANT(lockoldest) ? place.number : oldest_open(j)->number};
	const struct disk_put put = {.key = unfinished_row_key(core->out, place),
				     .value = unfinished_entry_encode(core->out, place, &entry)};
	j->size += put.value.size;
	puts[(*count)++] = put;
}

void unfinished_end(struct node_core *core, const struct disk_key *key, struct disk_put *puts, uint32_t *count)
{
	struct unfinished_journal *j = &core->due->journal;
	struct open_key *k = find_open(j, key);

	if (k)
		remove_open(j, k);
	else
		puts[(*count)++] = row_of(core, key, /* remove= */ true);
}

/* ---- checkpoints ---- */

static void give_rows_to_open_keys(struct node_core *core, struct unfinished_journal *j)
{
	while (COVER_IF(j->open.count > 0, lock_outlives_journal)) {
		uint32_t count = (uint32_t)MIN(j->open.count, (size_t)INDEX_BATCH_ROWS);
		struct disk_put *puts = actions_alloc(core->out, count * sizeof *puts);
		for (uint32_t i = 0; i < count; i++) {
			struct open_key *k = oldest_open(j);
			puts[i] = row_of(core, &k->key, /* remove= */ MUTANT(locktrim));
			remove_open(j, k);
		}
		core_write(core, puts, count);
	}
}

/** A crash keeps a prefix of these writes, and each prefix keeps the invariant. */
static void close_journal(struct node_core *core, struct unfinished_journal *j)
{
	const uint64_t id = journal_id(core);
	const struct disk_key first = unfinished_row_key(core->out, (struct unfinished_place){id, 0});
	const struct disk_key end = unfinished_row_key(core->out, (struct unfinished_place){id, j->entries});

	give_rows_to_open_keys(core, j);
	core_write(core, &(struct disk_put){.key = unfinished_anchor(core->out, id), .remove = true}, 1);
	core_trim(core, first.key, end.key);

	KV_ASSERT(ilist_is_empty(&j->by_number));
	j->closed++;
	j->entries = 0;
	j->size = 0;
}

void unfinished_tick(struct node_core *core)
{
	struct unfinished_journal *j = &core->due->journal;
	if (j->entries == 0)
		return;

	/* It keeps the name of a deleted key no longer than the tombstone does. */
	bool is_old = core->now.mono_us >= j->began_us + core->config.gc_grace_ms * USEC_PER_MSEC;
	if (is_old || j->size >= UNFINISHED_JOURNAL_SIZE || BUGGIFY(core, unfinished_closes_often))
		close_journal(core, j);
}
