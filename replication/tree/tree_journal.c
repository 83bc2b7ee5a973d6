/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/tree/tree_journal.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/tree/tree_inside.h"

enum { NAME_SIZE = 16, DELTA_SIZE_MAX = 48, FLAG_BITS = 4 };
enum { FLAG_TOMBSTONE = 1, FLAG_WEAK = 2, FLAG_ENDING = 4, FLAG_HIDDEN = 8 };

struct delta {
	uint16_t partition, leaf;
	struct tree_item out, in;
	struct slice checked;
	uint32_t checksum;
};

/* ---- bytes ---- */

static uint8_t *put_number(uint8_t *at, uint32_t number)
{
	for (; number >= 0x80; number >>= 7)
		*at++ = (uint8_t)(number | 0x80);
	*at = (uint8_t)number;
	return at + 1;
}

static uint32_t take_number(struct reader *in)
{
	uint32_t number = 0;
	for (uint32_t shift = 0; shift < 32; shift += 7) {
		uint8_t byte = reader_u8(in);
		number |= (byte & 0x7Fu) << shift;
		if (byte < 0x80)
			return number;
	}
	in->failed = true;
	return 0;
}

static uint32_t flags_of(const struct tree_item *item)
{
	return (uint32_t)(item->tombstone * FLAG_TOMBSTONE | item->weak * FLAG_WEAK | item->ending * FLAG_ENDING |
			  item->hidden * FLAG_HIDDEN);
}

static struct tree_item take_item(struct reader *in, uint32_t bucket, uint32_t flags)
{
	struct tree_item item = {.bucket = bucket,
				 .tombstone = flags & FLAG_TOMBSTONE,
				 .weak = flags & FLAG_WEAK,
				 .ending = flags & FLAG_ENDING,
				 .hidden = flags & FLAG_HIDDEN};
	item.size = take_number(in);
	item.live_size = take_number(in);
	return item;
}

static uint32_t checksum_at(struct journal_place place, struct slice bytes)
{
	return (uint32_t)hash64_seeded(bytes, place.journal + place.number);
}

static bool take_delta(struct reader *in, struct delta *ret)
{
	struct slice all = in->rest;
	if (all.size == 0)
		return false;
	ret->partition = reader_le16(in);
	ret->leaf = reader_le16(in);
	uint64_t hash = reader_le64(in);
	uint32_t flags = reader_u8(in), bucket = take_number(in);
	ret->out = take_item(in, bucket, flags);
	ret->in = take_item(in, bucket, flags >> FLAG_BITS);
	(ret->in.size > 0 ? &ret->in : &ret->out)->hash = hash;
	ret->checked = slice_of(all.data, all.size - in->rest.size);
	ret->checksum = reader_le32(in);
	in->failed |= ret->partition >= PARTITIONS_MAX || ret->leaf >= LEAVES_PER_PARTITION;
	return !in->failed;
}

static struct slice name_of(struct actions *out, uint64_t journal, uint64_t number)
{
	uint8_t *name = actions_alloc(out, NAME_SIZE);
	store_le64(name, journal);
	store_le64(name + sizeof journal, __builtin_bswap64(number));
	return slice_of(name, NAME_SIZE);
}

/* ---- writing ---- */

void tree_journal_put(struct node_core *core, struct tree *t, const struct disk_key *key,
		      const struct tree_item *out, const struct tree_item *in, struct disk_put *puts,
		      uint32_t *count)
{
	struct trees *trees = core->trees;
	const struct journal_place place = {trees->journal, trees->deltas++};
	KV_ASSERT(t->state == TREE_READY && t->marked != tree_is_open(t));
	if (t->marked && !MUTANT(treemarked)) {
		t->marked = false;
		t->opened = place;
		trees->unmarked++;
		ilist_push_back(&trees->open, &t->open_link);
		puts[(*count)++] = tree_open_mark(core, t);
	}
	uint8_t *bytes = actions_alloc(core->out, DELTA_SIZE_MAX);
	store_le16(bytes, key->partition);
	store_le16(bytes + 2, key->leaf);
	store_le64(bytes + 4, out->hash ^ in->hash);
	bytes[12] = (uint8_t)(flags_of(out) | flags_of(in) << FLAG_BITS);
	uint8_t *at = put_number(bytes + 13, key->bucket);
	at = put_number(put_number(at, (uint32_t)out->size), out->live_size);
	at = put_number(put_number(at, (uint32_t)in->size), in->live_size);
	size_t size = (size_t)(at - bytes);
	store_le32(at, checksum_at(place, slice_of(bytes, size)));
	puts[(*count)++] = (struct disk_put){
		.key = {.table = DISK_JOURNAL, .key = name_of(core->out, place.journal, place.number)},
		.value = slice_of(bytes, size + sizeof(uint32_t))};
}

static struct tree *longest_open(const struct trees *trees)
{
	struct ilink *link = ilist_first(&trees->open);
	return link ? container_of(link, struct tree, open_link) : NULL;
}

void tree_journal_tick(struct node_core *core)
{
	struct trees *trees = core->trees;
	if (trees->deltas == trees->trimmed)
		return;
	uint64_t stride = BUGGIFY(core, tree_saves_often) ? 1 : TREE_SAVE_CHANGES;
	uint64_t worth = BUGGIFY(core, tree_trims_often) ? 1 : TREE_TRIM_CHANGES;
	struct tree *t = longest_open(trees);
	for (; t && trees->deltas - trees->paid >= stride; t = longest_open(trees)) {
		trees->paid += stride;
		tree_save(core, t);
	}
	if (!t)
		trees->paid = trees->deltas;
	uint64_t needed = t && !MUTANT(treetrim) ? t->opened.number : trees->deltas;
	KV_ASSERT(needed >= trees->trimmed);
	if (!COVER_IF(needed - trees->trimmed >= worth, tree_journal_trimmed))
		return;
	core_trim(core, name_of(core->out, trees->journal, trees->trimmed),
		  name_of(core->out, trees->journal, needed));
	trees->trimmed = needed;
}

/* ---- replaying ---- */

struct tree_replay {
	struct tree_replay_disk disk;
	struct journal_place next; /* of the delta that has to come next */
	bool looked[PARTITIONS_MAX];
	struct tree *of[PARTITIONS_MAX]; /* those with an open mark */
	struct ilist begun;              /* of them: those that have every delta from their first up to `next` */
};

struct tree_replay *tree_replay_new(struct tree_replay_disk disk)
{
	struct tree_replay *r = xcalloc(1, sizeof *r);
	r->disk = disk;
	ilist_init(&r->begun);
	return r;
}

static void let_go(struct tree_replay *r, struct tree *t)
{
	r->of[t->partition] = NULL;
	tree_free(t);
}

static void end_begun(struct tree_replay *r, bool save)
{
	struct actions memory;
	actions_init(&memory);
	for (struct ilink *link; (link = ilist_pop_front(&r->begun));) {
		struct tree *t = container_of(link, struct tree, open_link);
		struct disk_put puts[TREE_ROWS_MAX];
		if (COVER_IF(save, tree_replayed))
			r->disk.write(r->disk.owner, puts, tree_rows(&memory, t, !t->uncounted, puts));
		actions_reset(&memory);
		let_go(r, t);
	}
	actions_release(&memory);
}

static struct tree *find_open(struct tree_replay *r, uint16_t partition)
{
	if (r->looked[partition])
		return r->of[partition];
	r->looked[partition] = true;
	const struct disk_row *rows = NULL;
	uint32_t count = r->disk.read(r->disk.owner, partition, &rows);
	struct tree *t = r->of[partition] = xcalloc(1, sizeof *t);
	t->partition = partition;
	if (!tree_take_rows(t, rows, count, /* open= */ true))
		let_go(r, t);
	return r->of[partition];
}

static void apply(struct tree_replay *r, const struct delta *d)
{
	struct tree *t = find_open(r, d->partition);
	if (!t)
		return;
	bool is_first = t->opened.journal == r->next.journal && t->opened.number == r->next.number;
	if (!tree_is_open(t) && (is_first || MUTANT(treestale)))
		ilist_push_back(&r->begun, &t->open_link);
	if (!tree_is_open(t))
		return;
	/* Only the catalog tells which further buckets are counted. */
	if (t->usage.count < USAGE_BUCKETS_MAX && tree_take(t, d->leaf, &d->out))
		tree_add(t, d->leaf, &d->in, /* known= */ NULL);
	else
		let_go(r, t);
}

void tree_replay_take(struct tree_replay *r, struct slice name, struct slice value)
{
	struct delta d;
	struct reader in = reader_of(value);
	uint64_t count = 0;
	while (take_delta(&in, &d))
		count++;
	if (name.size != NAME_SIZE || in.failed || count == 0) {
		end_begun(r, /* save= */ false);
		return;
	}
	uint64_t last = __builtin_bswap64(load_le64(name.data + sizeof(uint64_t)));
	const struct journal_place first = {load_le64(name.data), last - (count - 1)};
	if (first.journal != r->next.journal)
		end_begun(r, /* save= */ true);
	else if (first.number != r->next.number && !MUTANT(treegap))
		end_begun(r, /* save= */ false);
	in = reader_of(value);
	for (r->next = first; take_delta(&in, &d); r->next.number++) {
		if (d.checksum == checksum_at(r->next, d.checked) || MUTANT(treedamaged))
			apply(r, &d);
		else
			end_begun(r, /* save= */ false);
	}
}

void tree_replay_end(struct tree_replay *r, bool complete)
{
	end_begun(r, complete);
	for (uint32_t i = 0; i < PARTITIONS_MAX; i++) {
		if (r->of[i])
			tree_free(r->of[i]);
	}
	free(r);
}
