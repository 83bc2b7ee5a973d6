/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/index/lock_row.h"

#include "replication/core/actions.h"
#include "schema/stored.h"

static const char row_prefix[] = META_PREFIX(META_LOCK);

/* The numbers of other journals begin with small bytes, or are drawn at random. */
static const uint8_t journal_mark[] = {0xff, 'l', 'c', 'k'};

enum {
	ROW_PREFIX_SIZE = sizeof row_prefix - 1,
	JOURNAL_NUMBER_AT = sizeof journal_mark + sizeof(uint32_t),
	JOURNAL_NAME_SIZE = JOURNAL_NUMBER_AT + sizeof(uint32_t) + 1,
	ENTRY_BODY_AT = 2 * sizeof(uint32_t), /* after its size and its checksum */
};

/* ---- rows ---- */

struct disk_put lock_row_put(struct actions *memory, const struct lock_row *lock, bool remove)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	buf_append(&bytes, row_prefix, ROW_PREFIX_SIZE);
	buf_append_le32(&bytes, lock->bucket);
	buf_append_slice(&bytes, lock->key);

	struct disk_put put = {.key = {.table = DISK_META, .key = actions_copy_slice(memory, buf_slice(&bytes))},
			       .remove = remove};
	if (remove)
		return put;

	buf_clear(&bytes);
	txn_name_append(&bytes, &lock->holder);
	buf_append_le64(&bytes, hash64_seeded(buf_slice(&bytes), hash64(put.key.key)));
	put.value = actions_copy_slice(memory, buf_slice(&bytes));
	return put;
}

bool lock_row_is(struct slice name)
{
	return name.size >= ROW_PREFIX_SIZE && memcmp(name.data, row_prefix, ROW_PREFIX_SIZE) == 0;
}

bool lock_row_read(struct slice name, struct slice value, struct lock_row *ret)
{
	KV_ASSERT(lock_row_is(name));

	struct reader in = reader_of(slice_of(name.data + ROW_PREFIX_SIZE, name.size - ROW_PREFIX_SIZE));
	struct lock_row lock = {.bucket = reader_le32(&in)};
	lock.key = in.rest;
	if (in.failed || lock.key.size == 0 || lock.key.size > KEY_SIZE_MAX)
		return false;

	in = reader_of(value);
	lock.holder = txn_name_take(&in);
	const struct slice checked = slice_of(value.data, value.size - in.rest.size);
	uint64_t checksum = reader_le64(&in);
	if (in.failed || in.rest.size > 0 || checksum != hash64_seeded(checked, hash64(name)))
		return false;

	*ret = lock;
	return true;
}

/* ---- journals ---- */

struct disk_key lock_journal_key(struct actions *memory, struct lock_place place)
{
	uint8_t *name = actions_alloc(memory, JOURNAL_NAME_SIZE);

	memcpy(name, journal_mark, sizeof journal_mark);
	store_be32(name + sizeof journal_mark, place.journal);
	store_be32(name + JOURNAL_NUMBER_AT, place.number);
	name[JOURNAL_NAME_SIZE - 1] = 0;
	return (struct disk_key){.table = DISK_JOURNAL, .key = slice_of(name, JOURNAL_NAME_SIZE)};
}

bool lock_journal_parse(const struct disk_key *row, struct lock_place *ret)
{
	KV_ASSERT(row->table == DISK_JOURNAL);
	if (row->key.size != JOURNAL_NAME_SIZE || memcmp(row->key.data, journal_mark, sizeof journal_mark) != 0)
		return false;

	*ret = (struct lock_place){.journal = load_be32(row->key.data + sizeof journal_mark),
				   .number = load_be32(row->key.data + JOURNAL_NUMBER_AT)};
	return true;
}

/** It depends on the place, so the entry behind a gap does not match. */
static uint32_t entry_checksum(struct lock_place place, struct slice body)
{
	return (uint32_t)hash64_seeded(body, (uint64_t)place.journal << 32 | place.number);
}

struct slice lock_entry_encode(struct actions *memory, struct lock_place place, uint32_t oldest_open,
			       const struct txn_name *holder, struct slice keys)
{
	KV_ASSERT((holder != NULL) == (keys.size > 0) && oldest_open <= place.number);
	CLEANUP(buf_release) struct buf entry = BUF_INIT;

	buf_reserve(&entry, ENTRY_BODY_AT + sizeof oldest_open + sizeof *holder + keys.size);
	buf_extend(&entry, ENTRY_BODY_AT);
	buf_append_le32(&entry, oldest_open);
	if (holder) {
		txn_name_append(&entry, holder);
		buf_append_slice(&entry, keys);
	}

	const struct slice body = slice_of(entry.data + ENTRY_BODY_AT, entry.size - ENTRY_BODY_AT);
	store_le32(entry.data, (uint32_t)body.size);
	store_le32(entry.data + sizeof(uint32_t), entry_checksum(place, body));
	return actions_copy_slice(memory, buf_slice(&entry));
}

/** Takes the entry at PLACE, and returns its oldest_open. TAKE, which may be NULL, gets its locks. */
static uint32_t take_entry(struct reader *in, struct lock_place place, lock_row_fn *take, void *owner)
{
	uint32_t size = reader_le32(in), checksum = reader_le32(in);
	const struct slice bytes = slice_of(reader_take(in, size), size);
	if (in->failed || checksum != entry_checksum(place, bytes)) {
		in->failed = true;
		return 0;
	}

	struct reader body = reader_of(bytes);
	uint32_t oldest_open = reader_le32(&body);
	struct lock_row lock = {0};
	if (body.rest.size > 0)
		lock.holder = txn_name_take(&body);

	while (body.rest.size > 0 && !body.failed) {
		const struct lock_key key = lock_key_take(&body);
		lock.bucket = key.bucket;
		lock.key = key.key;
		if (take && !body.failed)
			take(owner, &lock);
	}
	in->failed |= body.failed;
	return oldest_open;
}

bool lock_journal_replay(uint32_t journal, struct slice entries, lock_row_fn *take, void *owner)
{
	struct reader in = reader_of(entries);
	uint32_t oldest_open = 0;

	for (struct lock_place at = {journal, 0}; in.rest.size > 0 && !in.failed; at.number++)
		oldest_open = take_entry(&in, at, /* take= */ NULL, /* owner= */ NULL);
	if (in.failed)
		return false;

	in = reader_of(entries);
	for (struct lock_place at = {journal, 0}; in.rest.size > 0; at.number++)
		(void)take_entry(&in, at, at.number >= oldest_open ? take : NULL, owner);
	return true;
}
