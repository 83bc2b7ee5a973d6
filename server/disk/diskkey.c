/* SPDX-License-Identifier: Apache-2.0 */
#include "server/disk/diskkey.h"
#include "base/bytes.h"

enum store_table diskkey_table(enum disk_table table)
{
	switch (table) {
	case DISK_DATA:
		return STORE_DATA;
	case DISK_HINT:
		return STORE_HINT;
	case DISK_META:
		return STORE_META;
	case DISK_LEDGER:
		return STORE_LEDGER;
	case DISK_INDEX:
	case DISK_JOURNAL:
	case DISK_DUE:
	case DISK_TREE:
		return STORE_TREE;
	}
	KV_UNREACHABLE("disk table");
}

void diskkey_encode(struct buf *out, const struct disk_key *key)
{
	struct keyspace_key parts = {.target = key->target,
				     .partition = key->partition,
				     .leaf = key->leaf,
				     .bucket = key->bucket,
				     .key = key->key};
	switch (key->table) {
	case DISK_DATA:
	case DISK_LEDGER:
		keyspace_data_key(out, &parts);
		return;
	case DISK_HINT:
		keyspace_hint_key(out, &parts);
		return;
	case DISK_TREE:
		keyspace_tree_key(out, &parts);
		return;
	case DISK_INDEX:
		keyspace_index_key(out, &parts);
		return;
	case DISK_JOURNAL:
		buf_append_u8(out, KEYSPACE_JOURNAL);
		buf_append_slice(out, key->key);
		return;
	case DISK_DUE:
		buf_append_u8(out, KEYSPACE_DUE);
		buf_append_be16(out, key->partition);
		buf_append_slice(out, key->key);
		return;
	case DISK_META:
		buf_append_slice(out, key->key);
		return;
	}
	KV_UNREACHABLE("disk table");
}

bool diskkey_decode(enum disk_table table, struct slice bytes, struct disk_key *ret)
{
	struct keyspace_key parts = {0};
	switch (table) {
	case DISK_DATA:
	case DISK_LEDGER:
		if (!keyspace_data_parse(bytes, &parts))
			return false;
		break;
	case DISK_HINT:
		if (!keyspace_hint_parse(bytes, &parts))
			return false;
		break;
	case DISK_TREE:
		if (!keyspace_tree_parse(bytes, &parts))
			return false;
		break;
	case DISK_INDEX:
		return false; /* a scan of it returns DATA rows */
	case DISK_JOURNAL:
		if (bytes.size == 0 || bytes.data[0] != KEYSPACE_JOURNAL)
			return false;
		parts.key = slice_of(bytes.data + 1, bytes.size - 1);
		break;
	case DISK_DUE:
		if (bytes.size < DUE_KEY_PREFIX_SIZE || bytes.data[0] != KEYSPACE_DUE)
			return false;
		parts.partition = load_be16(bytes.data + 1);
		parts.key = slice_of(bytes.data + DUE_KEY_PREFIX_SIZE, bytes.size - DUE_KEY_PREFIX_SIZE);
		break;
	case DISK_META:
		parts.key = bytes;
		break;
	}
	*ret = (struct disk_key){.table = table,
				 .target = parts.target,
				 .partition = parts.partition,
				 .leaf = parts.leaf,
				 .bucket = parts.bucket,
				 .key = parts.key};
	return true;
}

void diskkey_range(const struct disk_scan *scan, struct buf *ret_first, struct buf *ret_end)
{
	switch (scan->table) {
	case DISK_DATA:
	case DISK_LEDGER:
	case DISK_TREE:
		if (scan->one_leaf)
			keyspace_leaf_range(scan->partition, scan->leaf, ret_first, ret_end);
		else
			keyspace_data_range(scan->partition, ret_first, ret_end);
		if (scan->onward || scan->filter.leaf_end > 0)
			buf_clear(ret_end);
		if (scan->filter.leaf_end > 0)
			keyspace_tree_key(ret_end, &(struct keyspace_key){.partition = scan->partition,
									  .leaf = scan->filter.leaf_end});
		break;
	case DISK_INDEX:
		keyspace_index_range(scan->index.bucket, scan->index.first, scan->index.end, ret_first, ret_end);
		break;
	case DISK_HINT:
		if (scan->onward)
			keyspace_hint_onward_range(scan->target, scan->partition, ret_first, ret_end);
		else
			keyspace_hint_partition_range(scan->target, scan->partition, ret_first, ret_end);
		break;
	case DISK_JOURNAL:
		buf_append_u8(ret_first, KEYSPACE_JOURNAL);
		buf_append_u8(ret_end, KEYSPACE_JOURNAL + 1);
		break;
	case DISK_DUE:
		KV_ASSERT(scan->has_after && scan->name_end.size > 0);
		diskkey_encode(
			ret_end,
			&(struct disk_key){.table = DISK_DUE, .partition = scan->partition, .key = scan->name_end});
		break;
	case DISK_META:
		buf_append_u8(ret_first, 0);
		buf_append_slice(ret_end, scan->name_end);
		break;
	}
	if (!scan->has_after)
		return;
	KV_ASSERT(scan->after.table == scan->table);
	buf_clear(ret_first);
	diskkey_encode(ret_first, &scan->after);
	buf_append_u8(ret_first, 0); /* the smallest key behind it */
}

static struct slice append_key(struct buf *bytes, const struct disk_key *key)
{
	size_t start = bytes->size;
	if (key->table == DISK_DATA || key->table == DISK_TREE)
		buf_append_be16(bytes, key->partition);
	else
		diskkey_encode(bytes, key);
	return slice_of(bytes->data + start, bytes->size - start);
}

uint32_t diskkey_drop(const struct action *drop, struct buf *bytes, struct store_op ret[DISKKEY_DROPS_MAX])
{
	static const enum disk_table tables[DISKKEY_DROPS_MAX] = {DISK_DUE, DISK_TREE, DISK_DATA};
	KV_ASSERT(drop->kind == ACT_DROP && drop->drop.partition < PARTITIONS_MAX && bytes->size == 0);
	buf_reserve(bytes, DISKKEY_DROP_SIZE_MAX);
	bool trims = drop->drop.end.size > 0;
	uint32_t count = trims ? 1 : DISKKEY_DROPS_MAX;
	for (uint32_t i = 0; i < count; i++) {
		struct disk_key key = {.table = trims ? DISK_JOURNAL : tables[i],
				       .partition = drop->drop.partition,
				       .key = drop->drop.first};
		ret[i] = (struct store_op){.table = diskkey_table(key.table), .key = append_key(bytes, &key)};
		key.partition++;
		key.key = drop->drop.end;
		ret[i].value = append_key(bytes, &key);
	}
	KV_ASSERT(bytes->size <= DISKKEY_DROP_SIZE_MAX);
	return count;
}

struct row_filter diskkey_filter(const struct disk_filter *f)
{
	if (!f->on)
		return (struct row_filter){0};
	struct row_filter filter = row_filter_of(f->all_buckets, f->bucket, f->prefix, f->tail_size);
	filter.hides = f->hides;
	return filter;
}
