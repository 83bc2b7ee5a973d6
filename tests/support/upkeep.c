/* SPDX-License-Identifier: Apache-2.0 */
#include "tests/support/upkeep.h"

#include "replication/index/due.h"
#include "replication/index/lock_row.h"
#include "replication/index/unfinished_row.h"
#include "replication/model/intent.h"
#include "replication/tree/tree_inside.h"
#include "server/disk/diskkey.h"
#include "storage/store_mem.h"

enum { DUE_TIME_AT = DUE_KEY_PREFIX_SIZE + 1, DUE_BUCKET_AT = DUE_TIME_AT + 8, DATA_BUCKET_AT = 4 };

/** All rows of a table. They are read past any planned fault, and are valid until the next write. */
struct rows {
	struct store_row *items;
	size_t count;
};

static bool add_row(void *arg, struct slice key, struct slice value)
{
	struct rows *r = arg;
	if ((r->count & (r->count - 1)) == 0)
		r->items = xrealloc(r->items, MAX(r->count * 2, (size_t)1) * sizeof *r->items);
	r->items[r->count++] = (struct store_row){key, value};
	return true;
}

static struct rows rows_of(struct store *store, enum store_table table)
{
	struct rows r = {0};
	store_mem_foreach(store, table, add_row, &r);
	return r;
}

static void rows_release(struct rows *r) { free(r->items); }

/** Those of ALL whose keys begin with the SIZE bytes at PREFIX. */
static struct rows part_of(struct rows all, const uint8_t *prefix, size_t size)
{
	struct rows part = {0};
	for (size_t i = 0; i < all.count; i++) {
		if (all.items[i].key.size >= size && memcmp(all.items[i].key.data, prefix, size) == 0 &&
		    part.count++ == 0)
			part.items = &all.items[i];
	}
	return part;
}

/** The rows before the first of a lock journal. Those are no upkeep: nothing else has what they say. Few random numbers sort after them. */
static struct rows without_lock_journals(struct rows rows)
{
	for (size_t i = 0; i < rows.count; i++) {
		struct disk_key key;
		if (diskkey_decode(DISK_JOURNAL, rows.items[i].key, &key) &&
		    lock_journal_parse(&key, &(struct lock_place){0}))
			rows.count = i;
	}
	return rows;
}

void upkeep_harm(struct store *store, struct rng *rng)
{
	const uint8_t first = rng_below(rng, 3) > 0 ? KEYSPACE_JOURNAL : KEYSPACE_DUE;
	CLEANUP(rows_release) struct rows all = rows_of(store, STORE_TREE);
	CLEANUP(buf_release) struct buf key = BUF_INIT, value = BUF_INIT, end = BUF_INIT;
	struct rows part = without_lock_journals(part_of(all, &first, 1));
	uint64_t way = rng_below(rng, 3);
	if (part.count < 2)
		return;
	const struct store_row *row = &part.items[rng_below(rng, part.count - 1)];
	buf_append_slice(&key, row->key);
	buf_append_slice(&value, row->value);
	bool remove = false;
	if (first == KEYSPACE_JOURNAL && way == 1)
		remove = memcmp(row[0].key.data, row[1].key.data, JOURNAL_KEY_SHARED_SIZE) == 0;
	else if (first == KEYSPACE_JOURNAL)
		value.data[rng_below(rng, value.size)] ^= 1;
	else if (key.size > DUE_BUCKET_AT && way == 1)
		key.data[DUE_BUCKET_AT - 1] ^= 0x80;
	else
		key.size = MIN(key.size, (size_t)DUE_BUCKET_AT + 1);
	buf_append_slice(&end, part.items[part.count - 1].key);
	buf_append_u8(&end, 0);
	const struct store_op op = {STORE_TREE, remove, buf_slice(&key), buf_slice(&value)};
	enum kv_status status =
		way == 0 ? store_remove_range(store, STORE_TREE, slice_of(&first, 1), buf_slice(&end))
			 : store_write(store, &op, 1, /* sync= */ true);
	KV_ASSERT(status == KV_OK);
}

/** The record lives in BYTES. */
static struct record record_of(const struct store_row *row, struct buf *bytes, struct disk_key *ret_key)
{
	struct record rec;
	buf_clear(bytes);
	buf_append_slice(bytes, row->value);
	bool read = diskkey_decode(DISK_DATA, row->key, ret_key) && record_decode(buf_slice(bytes), &rec) == KV_OK;
	KV_ASSERT(read);
	return rec;
}

static bool tree_is_of(struct tree *t, struct rows records)
{
	static const struct tree_leaf none[LEAVES_PER_PARTITION];
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	for (size_t i = 0; i < records.count; i++) {
		struct disk_key key;
		struct record rec = record_of(&records.items[i], &bytes, &key);
		struct tree_leaf *l = &t->leaves[key.leaf];
		l->hash ^= tree_hash(key.bucket, key.key, rec.ver, rec.tombstone);
		l->bytes -= key.key.size + bytes.size;
		l->keys--;
		l->tombstones -= rec.tombstone;
		l->weak -= tree_is_weak(&rec);
		l->ending -= !rec.tombstone && rec.expires_ms != 0;
	}
	return memcmp(t->leaves, none, sizeof none) == 0;
}

static const char *broken_in_tree(struct rows saved, struct rows records, bool replayed)
{
	struct disk_row rows[TREE_ROWS_MAX];
	KV_ASSERT(saved.count <= TREE_ROWS_MAX);
	for (size_t i = 0; i < saved.count; i++) {
		bool read = diskkey_decode(DISK_TREE, saved.items[i].key, &rows[i].key);
		KV_ASSERT(read);
		rows[i].value = saved.items[i].value;
	}
	struct tree *t = xcalloc(1, sizeof *t);
	const char *broken = replayed ? "an intact journal closes every mark" : NULL;
	if (tree_take_rows(t, rows, (uint32_t)saved.count, /* open= */ false))
		broken = tree_is_of(t, records) ? NULL : "a tree with a closed mark is that of its records";
	tree_free(t);
	return broken;
}

static struct slice from(struct slice s, size_t at) { return slice_of(s.data + at, s.size - at); }

/** UNFINISHED selects the kind of row. True also if the record needs none. */
static bool has_due_row(struct rows index, const struct store_row *record, bool unfinished)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	struct disk_key key;
	struct record rec = record_of(record, &bytes, &key);
	if (unfinished ? !due_is_unfinished(&key, &rec) : rec.fence != 0 || (!rec.tombstone && rec.expires_ms == 0))
		return true;
	for (size_t i = 0; i < index.count; i++) {
		struct slice name = index.items[i].key;
		if (name.size <= DUE_BUCKET_AT ||
		    unfinished != (name.data[DUE_KEY_PREFIX_SIZE] == DUE_UNFINISHED) ||
		    !slice_equal(from(name, DUE_BUCKET_AT), from(record->key, DATA_BUCKET_AT)))
			continue;
		uint64_t ms = __builtin_bswap64(load_le64(name.data + DUE_TIME_AT));
		bool postponed = index.items[i].value.size > 0;
		if (unfinished)
			return ms == 0;
		if (name.data[DUE_KEY_PREFIX_SIZE] == DUE_PURGE
			    ? ms <= MAX(hlc_ms(rec.ver.hlc), rec.expires_ms)
			    : !rec.tombstone && (ms <= rec.expires_ms || postponed))
			return true;
	}
	return false;
}

/** A running node may have an entry in place of a row. After a replay there are none. */
static bool is_in_journal(struct rows all, const struct store_row *record)
{
	const struct slice name = from(record->key, DATA_KEY_PREFIX_SIZE);
	for (size_t i = 0; i < all.count; i++) {
		const struct store_row *row = &all.items[i];
		struct disk_key key;
		if (diskkey_decode(DISK_JOURNAL, row->key, &key) && unfinished_row_is(&key) &&
		    memmem(row->value.data, row->value.size, name.data, name.size))
			return true;
	}
	return false;
}

static const char *broken_in_index(struct rows all, struct rows index, struct rows records)
{
	for (size_t i = 0; i < records.count; i++) {
		if (!has_due_row(index, &records.items[i], /* unfinished= */ true) &&
		    !is_in_journal(all, &records.items[i]))
			return "a complete due index names each lock and unfinished transaction";
		if (!has_due_row(index, &records.items[i], /* unfinished= */ false))
			return "a complete due index has a row at or before the end of each record";
	}
	return NULL;
}

const char *upkeep_broken(struct store *store, bool replayed)
{
	CLEANUP(rows_release) struct rows all = rows_of(store, STORE_TREE), data = rows_of(store, STORE_DATA);
	const char *broken = NULL;
	for (size_t i = 0; !broken && i < all.count; i++) {
		const uint8_t *name = all.items[i].key.data;
		size_t size = all.items[i].key.size;
		if (name[0] == KEYSPACE_DUE && size == DUE_TIME_AT && all.items[i].value.size == 0)
			broken = broken_in_index(all, part_of(all, name, DUE_KEY_PREFIX_SIZE),
						 part_of(data, name + 1, PARTITION_KEY_SIZE));
		else if (name[0] < KEYSPACE_DUE && load_be16(name + PARTITION_KEY_SIZE) == TREE_MARK_LEAF)
			broken = broken_in_tree(part_of(all, name, PARTITION_KEY_SIZE),
						part_of(data, name, PARTITION_KEY_SIZE), replayed);
	}
	return broken;
}
