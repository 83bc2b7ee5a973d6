/* SPDX-License-Identifier: Apache-2.0 */
/*
 * How a tree lies on disk: a row for each branch that has keys, and the mark that they hold (docs/internals/storage-format.md, "Tree rows").
 */
#include "base/bytes.h"
#include "replication/core/actions.h"
#include "replication/tree/tree.h"
#include "replication/tree/tree_inside.h"

#define MARK_FORMAT         3u
#define MARK_FORMAT_COUNTED 4u /* followed by the usage of buckets */
#define MARK_FORMAT_OPEN    5u /* followed by a place in the journal, and one of the other marks */

enum { LEAF_SIZE = 32, OPENING_SIZE = 17 };

static struct disk_key row_key(uint16_t partition, uint32_t leaf)
{
	return (struct disk_key){.table = DISK_TREE, .partition = partition, .leaf = (uint16_t)leaf};
}

/* ---- the mark ---- */

struct disk_put tree_mark_removal(uint16_t partition)
{
	return (struct disk_put){.key = row_key(partition, TREE_MARK_LEAF), .remove = true};
}

/** The value lives in OUT. */
static struct disk_put mark_put(struct actions *out, const struct tree *t, bool counted, bool open)
{
	size_t at = open ? OPENING_SIZE : 0, size = at + 1 + (counted ? tree_usage_size(&t->usage) : 0);
	uint8_t *bytes = actions_alloc(out, size);
	if (open) {
		bytes[0] = MARK_FORMAT_OPEN;
		store_le64(bytes + 1, t->opened.journal);
		store_le64(bytes + 9, t->opened.number);
	}
	bytes[at] = counted ? MARK_FORMAT_COUNTED : MARK_FORMAT;
	if (counted)
		tree_usage_encode(&t->usage, bytes + at + 1);
	return (struct disk_put){.key = row_key(t->partition, TREE_MARK_LEAF), .value = slice_of(bytes, size)};
}

struct disk_put tree_open_mark(struct node_core *core, const struct tree *t)
{
	KV_ASSERT(t->changed == 0);
	return mark_put(core->out, t, !t->uncounted, /* open= */ true);
}

/** The mark comes after all branches. False if it is not of a known format. */
static bool take_mark(struct tree *t, struct slice mark, bool open)
{
	if (open) {
		if (mark.size < OPENING_SIZE || mark.data[0] != MARK_FORMAT_OPEN)
			return false;
		t->opened = (struct journal_place){load_le64(mark.data + 1), load_le64(mark.data + 9)};
		mark = slice_of(mark.data + OPENING_SIZE, mark.size - OPENING_SIZE);
	}
	if (mark.size == 1 && mark.data[0] == MARK_FORMAT) {
		t->uncounted = t->keys > 0 || open;
		return true;
	}
	return mark.size > 0 && mark.data[0] == MARK_FORMAT_COUNTED &&
	       tree_usage_decode(&t->usage, slice_of(mark.data + 1, mark.size - 1));
}

/* ---- branches ---- */

static void store_leaf(uint8_t *bytes, const struct tree_leaf *l)
{
	store_le64(bytes, l->hash);
	store_le64(bytes + 8, l->bytes);
	store_le32(bytes + 16, l->keys);
	store_le32(bytes + 20, l->tombstones);
	store_le32(bytes + 24, l->weak);
	store_le32(bytes + 28, l->ending);
}

static struct tree_leaf read_leaf(struct reader *in)
{
	struct tree_leaf l;
	l.hash = reader_le64(in);
	l.bytes = reader_le64(in);
	l.keys = reader_le32(in);
	l.tombstones = reader_le32(in);
	l.weak = reader_le32(in);
	l.ending = reader_le32(in);
	return l;
}

/** The row of a branch as it is now: a removal if it has no keys. The value lives in the actions' memory. */
static struct disk_put branch_put(struct actions *out, const struct tree *t, uint32_t branch)
{
	const struct tree_leaf *leaves = &t->leaves[branch * LEAVES_PER_BRANCH];
	uint32_t present = 0, count = 0;
	for (uint32_t i = 0; i < LEAVES_PER_BRANCH; i++) {
		present |= (uint32_t)(leaves[i].keys > 0) << i;
		count += leaves[i].keys > 0;
	}
	struct disk_put put = {.key = row_key(t->partition, branch * LEAVES_PER_BRANCH), .remove = present == 0};
	if (put.remove)
		return put;
	size_t size = sizeof present + count * LEAF_SIZE;
	uint8_t *bytes = actions_alloc(out, size), *to = bytes + sizeof present;
	store_le32(bytes, present);
	for (uint32_t i = 0; i < LEAVES_PER_BRANCH; i++) {
		if (leaves[i].keys == 0)
			continue;
		store_leaf(to, &leaves[i]);
		to += LEAF_SIZE;
	}
	KV_ASSERT(to == bytes + size);
	put.value = slice_of(bytes, size);
	return put;
}

/** Takes a branch into T; false if the row is none. */
static bool take_branch(struct tree *t, const struct disk_row *row)
{
	if (row->key.leaf >= LEAVES_PER_PARTITION || row->key.leaf % LEAVES_PER_BRANCH != 0)
		return false;
	struct reader in = reader_of(row->value);
	uint32_t present = reader_le32(&in);
	for (uint32_t i = 0; i < LEAVES_PER_BRANCH; i++) {
		if (!(present & 1u << i))
			continue;
		struct tree_leaf l = read_leaf(&in);
		if (in.failed || l.keys == 0 || l.tombstones > l.keys || l.weak > l.keys || l.ending > l.keys)
			return false;
		t->leaves[row->key.leaf + i] = l;
		t->keys += l.keys;
		t->bytes += l.bytes;
		t->tombstones += l.tombstones;
	}
	return !in.failed && in.rest.size == 0;
}

/* ---- all of a tree ---- */

uint32_t tree_rows(struct actions *out, const struct tree *t, bool counted, struct disk_put puts[TREE_ROWS_MAX])
{
	uint32_t count = 0;
	for (uint32_t branch = 0; branch < BRANCHES_PER_PARTITION; branch++) {
		if (t->changed & 1u << branch)
			puts[count++] = branch_put(out, t, branch);
	}
	puts[count++] = mark_put(out, t, counted && t->keys > 0, /* open= */ false);
	return count;
}

void tree_save(struct node_core *core, struct tree *t)
{
	KV_ASSERT(t->state == TREE_READY);
	struct disk_put puts[TREE_ROWS_MAX];
	core_write(core, puts, tree_rows(core->out, t, !t->uncounted, puts));
	if (tree_is_open(t))
		ilist_remove(&t->open_link);
	core->trees->unmarked -= !t->marked;
	t->marked = true;
	t->changed = 0;
}

bool tree_take_rows(struct tree *t, const struct disk_row *rows, uint32_t count, bool open)
{
	bool marked = false, good = true;
	for (uint32_t i = 0; i < count; i++) {
		if (rows[i].key.leaf == TREE_MARK_LEAF)
			marked = take_mark(t, rows[i].value, open);
		else
			good &= take_branch(t, &rows[i]);
	}
	return marked && good;
}

void tree_remove_rows(struct node_core *core, const struct disk_row *rows, uint32_t count)
{
	if (count == 0)
		return;
	struct disk_put *puts = actions_alloc(core->out, count * sizeof puts[0]);
	for (uint32_t i = 0; i < count; i++)
		puts[i] = (struct disk_put){.key = rows[i].key, .remove = true};
	core_write(core, puts, count);
}
