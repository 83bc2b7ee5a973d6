/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/unfinished_replay.h"

#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/index/due.h"
#include "replication/index/unfinished_row.h"
#include "replication/model/record.h"
#include "server/disk/diskkey.h"
#include "storage/packed_row.h"

struct journal_replay {
	struct store *store;
	enum kv_status status; /* the first failure, after which the store is left alone */
	struct actions memory; /* of all keys */
	struct buf ops;        /* of struct store_op: the one write */
	bool is_damaged;
};

static struct slice encoded(struct journal_replay *r, struct disk_key key)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	diskkey_encode(&bytes, &key);
	return actions_copy_slice(&r->memory, buf_slice(&bytes));
}

static void add_op(struct journal_replay *r, struct disk_key key, bool remove)
{
	const struct store_op op = {.table = diskkey_table(key.table), .remove = remove, .key = encoded(r, key)};
	buf_append_slice(&r->ops, slice_of(&op, sizeof op));
}

static struct store_scan *open_scan(struct journal_replay *r, struct disk_key first, struct disk_key end)
{
	struct store_scan *scan = NULL;
	KV_ASSERT(r->status == KV_OK);
	r->status = store_scan_open(r->store, STORE_TREE, encoded(r, first), encoded(r, end), &scan);
	return scan;
}

static bool next_row(struct journal_replay *r, struct store_scan *scan, struct store_row *ret)
{
	return r->status == KV_OK && store_scan_next(r->store, scan, ret, &r->status);
}

static void read_journal(struct journal_replay *r, uint64_t journal, struct buf *entries)
{
	const struct unfinished_place first = {journal, 0}, end = {journal, UINT32_MAX};
	struct store_scan *scan =
		open_scan(r, unfinished_row_key(&r->memory, first), unfinished_row_key(&r->memory, end));

	for (struct store_row row; next_row(r, scan, &row);)
		buf_append_slice(entries, row.value);
	store_scan_close(r->store, scan);
}

/** False unless ENTRIES are all of JOURNAL from its first one on. */
static bool find_oldest_open(uint64_t journal, struct slice entries, uint32_t *ret)
{
	struct reader in = reader_of(entries);
	struct unfinished_entry last = {0};

	/* The anchor was written with the first entry. */
	if (entries.size == 0 && !MUTANT(locklost))
		return false;

	for (struct unfinished_place at = {journal, 0}; in.rest.size > 0; at.number++) {
		if (!unfinished_entry_take(&in, at, &last))
			return false;
	}
	*ret = last.oldest_open;
	return true;
}

static bool needs_row(struct journal_replay *r, const struct disk_key *key)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	enum kv_status status = store_get(r->store, STORE_DATA, encoded(r, *key), /* cache_only= */ false, &bytes);
	if (status == KV_NOT_FOUND)
		return false;

	r->status = status;
	if (status != KV_OK)
		return false;

	/* The core that visits the row reports a damaged record. */
	struct record rec;
	packed_row_unpack(&bytes);
	return record_peek(buf_slice(&bytes), &rec) != KV_OK || due_is_unfinished(key, &rec);
}

static void replay_journal(struct journal_replay *r, uint64_t journal)
{
	CLEANUP(buf_release) struct buf entries = BUF_INIT;
	read_journal(r, journal, &entries);

	uint32_t oldest_open;
	if (!find_oldest_open(journal, buf_slice(&entries), &oldest_open)) {
		r->is_damaged = true;
		return;
	}

	struct reader in = reader_of(buf_slice(&entries));
	for (struct unfinished_place at = {journal, 0}; in.rest.size > 0 && r->status == KV_OK; at.number++) {
		struct unfinished_entry entry;
		bool is_whole = unfinished_entry_take(&in, at, &entry);
		KV_ASSERT(is_whole);

		if (at.number >= oldest_open && needs_row(r, &entry.key))
			add_op(r, due_row_key(&r->memory, &entry.key, (struct due_time){DUE_UNFINISHED, 0}),
			       /* remove= */ false);
	}
}

/** The anchors tell which journals there are, whatever the number of cores was. */
static void replay_anchored(struct journal_replay *r)
{
	uint64_t end = MUTANT(lockshards) ? 1 : UINT64_MAX;
	struct store_scan *scan =
		open_scan(r, unfinished_anchor(&r->memory, 0), unfinished_anchor(&r->memory, end));

	for (struct store_row row; next_row(r, scan, &row);) {
		struct disk_key anchor;
		bool is_due_row = diskkey_decode(DISK_DUE, row.key, &anchor);
		KV_ASSERT(is_due_row); /* every key of the range is one */
		add_op(r, anchor, /* remove= */ true);

		uint64_t journal;
		if (unfinished_anchor_parse(&anchor, &journal))
			replay_journal(r, journal);
		else
			r->is_damaged = true;
	}
	store_scan_close(r->store, scan);
}

enum kv_status unfinished_replay(struct store *store)
{
	struct journal_replay r = {.store = store};
	actions_init(&r.memory);
	replay_anchored(&r);

	if (r.is_damaged && !MUTANT(lockdamaged)) {
		for (uint32_t partition = 0; partition < PARTITIONS_MAX; partition++)
			add_op(&r, due_mark((uint16_t)partition), /* remove= */ true);
	}

	const struct store_op *ops = (const void *)r.ops.data;
	if (r.status == KV_OK && r.ops.size > 0)
		r.status = store_write(store, ops, r.ops.size / sizeof *ops, /* sync= */ true);

	buf_release(&r.ops);
	actions_release(&r.memory);
	return r.status;
}
