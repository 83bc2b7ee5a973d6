/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/index/unfinished_row.h"

#include "base/mutant.h"
#include "replication/core/actions.h"
#include "replication/index/due.h"

enum {
	ANCHOR_PARTITION = UINT16_MAX, /* no move removes its rows */
	ANCHOR_SIZE = 1 + sizeof(uint64_t),
	ROW_NAME_SIZE = sizeof(uint64_t) + sizeof(uint32_t),
};

enum { ENTRY_LEAF_AT = 2, ENTRY_BUCKET_AT = 4, ENTRY_OLDEST_AT = 8, ENTRY_KEY_SIZE_AT = 12, ENTRY_KEY_AT = 14 };

_Static_assert(PARTITIONS_MAX < ANCHOR_PARTITION, "the anchors belong to no partition");
_Static_assert(KEY_SIZE_MAX <= UINT16_MAX, "the size of a key takes two bytes");

struct disk_key unfinished_anchor(struct actions *memory, uint64_t journal)
{
	uint8_t *name = actions_alloc(memory, ANCHOR_SIZE);
	name[0] = DUE_ANCHOR;
	store_le64(name + 1, __builtin_bswap64(journal));
	return (struct disk_key){
		.table = DISK_DUE, .partition = ANCHOR_PARTITION, .key = slice_of(name, ANCHOR_SIZE)};
}

bool unfinished_anchor_parse(const struct disk_key *row, uint64_t *ret_journal)
{
	KV_ASSERT(row->table == DISK_DUE);
	if (row->partition != ANCHOR_PARTITION || row->key.size != ANCHOR_SIZE || row->key.data[0] != DUE_ANCHOR)
		return false;

	*ret_journal = __builtin_bswap64(load_le64(row->key.data + 1));
	return true;
}

struct disk_key unfinished_row_key(struct actions *memory, struct unfinished_place place)
{
	uint8_t *name = actions_alloc(memory, ROW_NAME_SIZE);
	store_le64(name, __builtin_bswap64(place.journal));
	store_be32(name + sizeof place.journal, place.number);
	return (struct disk_key){.table = DISK_JOURNAL, .key = slice_of(name, ROW_NAME_SIZE)};
}

bool unfinished_row_is(const struct disk_key *row)
{
	KV_ASSERT(row->table == DISK_JOURNAL);
	return row->key.size == ROW_NAME_SIZE;
}

/** It depends on the place, so the entry behind a gap does not match. */
static uint32_t entry_checksum(struct unfinished_place place, struct slice bytes)
{
	if (MUTANT(lockgap))
		place.number = 0;
	return (uint32_t)hash64_seeded(bytes, place.journal << 32 | place.number);
}

struct slice unfinished_entry_encode(struct actions *memory, struct unfinished_place place,
				     const struct unfinished_entry *entry)
{
	const struct disk_key *key = &entry->key;
	KV_ASSERT(key->key.size > 0 && key->key.size <= KEY_SIZE_MAX);
	KV_ASSERT(entry->oldest_open <= place.number);

	size_t checked_size = ENTRY_KEY_AT + key->key.size;
	uint8_t *bytes = actions_alloc(memory, checked_size + sizeof(uint32_t));
	store_le16(bytes, key->partition);
	store_le16(bytes + ENTRY_LEAF_AT, key->leaf);
	store_le32(bytes + ENTRY_BUCKET_AT, key->bucket);
	store_le32(bytes + ENTRY_OLDEST_AT, entry->oldest_open);
	store_le16(bytes + ENTRY_KEY_SIZE_AT, (uint16_t)key->key.size);
	memcpy(bytes + ENTRY_KEY_AT, key->key.data, key->key.size);
	store_le32(bytes + checked_size, entry_checksum(place, slice_of(bytes, checked_size)));
	return slice_of(bytes, checked_size + sizeof(uint32_t));
}

bool unfinished_entry_take(struct reader *in, struct unfinished_place place, struct unfinished_entry *ret)
{
	const uint8_t *start = in->rest.data;
	struct unfinished_entry entry = {.key.table = DISK_DATA};

	entry.key.partition = reader_le16(in);
	entry.key.leaf = reader_le16(in);
	entry.key.bucket = reader_le32(in);
	entry.oldest_open = reader_le32(in);
	size_t key_size = reader_le16(in);
	const uint8_t *key = reader_take(in, key_size);
	uint32_t checksum = reader_le32(in);

	if (in->failed || key_size == 0 || key_size > KEY_SIZE_MAX)
		return false;
	if (checksum != entry_checksum(place, slice_of(start, ENTRY_KEY_AT + key_size)))
		return false;

	entry.key.key = slice_of(key, key_size);
	*ret = entry;
	return true;
}
