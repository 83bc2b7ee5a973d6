/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/lock_message.h"
#include "replication/model/life.h"

enum {
	COPY_TOMBSTONE = 1,
	COPY_WEAK = 2,
	COPY_INTENT = 4,
	COPY_HAS_VALUE = 8,
	COPY_HAS_LIFE = 16,
	COPY_HAS_HISTORY = 32,
	COPY_HAS_LIMITS = 64 /* an expiry or a fence */
};
enum { WANTS_VALUE = 1, WANTS_HISTORY = 2 };

void lock_head_append(struct buf *out, const struct lock_head *head)
{
	txn_name_append(out, &head->holder);
	buf_append_le64(out, head->epoch);
	buf_append_u8(out, head->flags);
	version_append(out, head->replaces);
	buf_append_le32(out, head->value_max);
}

struct lock_head lock_head_take(struct reader *in)
{
	struct lock_head head = {.holder = txn_name_take(in)};

	head.epoch = reader_le64(in);
	head.flags = reader_u8(in);
	head.replaces = version_take(in);
	head.value_max = reader_le32(in);
	in->failed |= version_is_none(head.holder.attempt);
	return head;
}

void lock_key_append(struct buf *out, const struct lock_key *key)
{
	KV_ASSERT(key->key.size > 0 && key->key.size <= KEY_SIZE_MAX);

	buf_append_le32(out, key->bucket);
	buf_append_u8(out, (key->wants_value ? WANTS_VALUE : 0) | (key->wants_history ? WANTS_HISTORY : 0));
	buf_append_le16(out, (uint16_t)key->key.size);
	buf_append_slice(out, key->key);
}

struct lock_key lock_key_take(struct reader *in)
{
	struct lock_key key = {.bucket = reader_le32(in)};

	uint8_t wants = reader_u8(in);
	key.wants_value = wants & WANTS_VALUE;
	key.wants_history = wants & WANTS_HISTORY;

	size_t size = reader_le16(in);
	const uint8_t *data = reader_take(in, size);
	in->failed |= size == 0 || size > KEY_SIZE_MAX;
	if (!in->failed)
		key.key = slice_of(data, size);
	return key;
}

static uint8_t flags_of(const struct lock_copy *copy)
{
	const struct record *rec = &copy->rec;
	unsigned flags = 0;

	if (rec->tombstone)
		flags |= COPY_TOMBSTONE;
	if (rec->weak)
		flags |= COPY_WEAK;
	if (rec->intent)
		flags |= COPY_INTENT;
	if (rec->has_value)
		flags |= COPY_HAS_VALUE;
	if (copy->has_history)
		flags |= COPY_HAS_HISTORY;
	if (copy->has_history && rec->life.born != 0)
		flags |= COPY_HAS_LIFE;
	if (rec->expires_ms != 0 || copy->lapse_ms != 0 || rec->fence != 0)
		flags |= COPY_HAS_LIMITS;
	return (uint8_t)flags;
}

static void life_append(struct buf *out, const struct record_life *life)
{
	buf_append_le64(out, life->born);
	buf_append_le64(out, life->set);
	buf_append_le64(out, life->deleted);
	buf_append_le64(out, life->begun);
	sized_append(out, life->marks);
}

static struct record_life life_take(struct reader *in)
{
	struct record_life life = {.born = reader_le64(in)};

	life.set = reader_le64(in);
	life.deleted = reader_le64(in);
	life.begun = reader_le64(in);
	life.marks = sized_take(in);
	in->failed |= life.born == 0 || life.marks.size % LIFE_MARK_SIZE != 0;
	return life;
}

enum { HISTORY_HEAD_SIZE = 16, HISTORY_ENTRY_SIZE = 40 }; /* the floor; the record itself, and each ancestor */

static void entry_append(struct buf *out, const struct lineage *entry)
{
	version_append(out, entry->ver);
	buf_append_le64(out, entry->rid.client);
	buf_append_le64(out, entry->rid.seq);
	buf_append_le64(out, entry->result);
}

static struct lineage entry_take(struct reader *in)
{
	struct lineage entry = {.ver = version_take(in)};

	entry.rid.client = reader_le64(in);
	entry.rid.seq = reader_le64(in);
	entry.result = reader_le64(in);
	return entry;
}

static void history_append(struct buf *out, const struct lock_copy *copy)
{
	const struct record *rec = &copy->rec;
	if (copy->history.size > 0) {
		sized_append(out, copy->history);
		return;
	}

	buf_append_le32(out, HISTORY_HEAD_SIZE + (rec->lin_count + 1) * HISTORY_ENTRY_SIZE);
	version_append(out, rec->lin_floor);
	entry_append(out, &(struct lineage){.ver = rec->ver, .rid = rec->rid, .result = rec->result});
	for (uint32_t i = 0; i < rec->lin_count; i++)
		entry_append(out, &rec->lin[i]);
}

bool lock_copy_take_history(struct lock_copy *copy, struct lineage entries[LIN_MAX])
{
	struct reader in = reader_of(copy->history);
	struct record *rec = &copy->rec;

	rec->lin_floor = version_take(&in);
	const struct lineage own = entry_take(&in);
	rec->rid = own.rid;
	rec->result = own.result;
	rec->lin = entries;

	for (rec->lin_count = 0; in.rest.size > 0 && !in.failed && rec->lin_count < LIN_MAX; rec->lin_count++)
		entries[rec->lin_count] = entry_take(&in);
	return !in.failed && in.rest.size == 0;
}

void lock_copy_append(struct buf *out, const struct lock_copy *copy)
{
	const struct record *rec = &copy->rec;
	KV_ASSERT(!rec->has_value || rec->value.size == rec->value_size);

	buf_append_le16(out, copy->index);
	buf_append_u8(out, (uint8_t)copy->answer);
	if (copy->answer != LOCK_GRANTED)
		return;

	buf_append_le64(out, copy->promised);
	version_append(out, rec->ver);
	if (version_is_none(rec->ver)) {
		version_append(out, copy->floor);
		return;
	}

	version_append(out, rec->org);
	buf_append_u8(out, (uint8_t)rec->type);
	buf_append_le32(out, rec->value_size);

	uint8_t flags = flags_of(copy);
	buf_append_u8(out, flags);
	if (flags & COPY_HAS_LIMITS) {
		buf_append_le64(out, rec->expires_ms);
		buf_append_le64(out, copy->lapse_ms);
		buf_append_le64(out, rec->fence);
	}
	if (flags & COPY_HAS_HISTORY) {
		buf_append_le64(out, rec->value_hash);
		history_append(out, copy);
	}
	if (flags & COPY_HAS_LIFE)
		life_append(out, &rec->life);
	if (rec->has_value)
		buf_append_slice(out, rec->value);
}

struct lock_copy lock_copy_take(struct reader *in)
{
	struct lock_copy copy = {.index = reader_le16(in)};
	struct record *rec = &copy.rec;

	copy.answer = reader_u8(in);
	in->failed |= copy.answer > LOCK_DROPPED;
	if (copy.answer != LOCK_GRANTED)
		return copy;

	copy.promised = reader_le64(in);
	rec->ver = version_take(in);
	if (version_is_none(rec->ver)) {
		copy.floor = version_take(in);
		return copy;
	}

	rec->org = version_take(in);
	rec->type = reader_u8(in);
	rec->value_size = reader_le32(in);

	uint8_t flags = reader_u8(in);
	rec->tombstone = flags & COPY_TOMBSTONE;
	rec->weak = flags & COPY_WEAK;
	rec->intent = flags & COPY_INTENT ? INTENT_ON_VALUE : INTENT_NONE;
	rec->has_value = flags & COPY_HAS_VALUE;
	copy.has_history = flags & COPY_HAS_HISTORY;

	if (flags & COPY_HAS_LIMITS) {
		rec->expires_ms = reader_le64(in);
		copy.lapse_ms = reader_le64(in);
		rec->fence = reader_le64(in);
	}
	if (copy.has_history) {
		rec->value_hash = reader_le64(in);
		copy.history = sized_take(in);
	}
	if (flags & COPY_HAS_LIFE)
		rec->life = life_take(in);
	if (rec->has_value)
		rec->value = slice_of(reader_take(in, rec->value_size), rec->value_size);

	in->failed |= !value_type_is_known(rec->type) || rec->value_size > VALUE_SIZE_MAX;
	return copy;
}

struct apply_entry apply_entry_take(struct reader *in)
{
	struct apply_entry entry = {.kind = reader_u8(in)};

	if (entry.kind == APPLY_RELEASE) {
		const struct lock_key key = lock_key_take(in);
		entry.write = (struct txn_write){.bucket = key.bucket, .key = key.key};
		return entry;
	}

	if (entry.kind == APPLY_WRITE_BASED)
		entry.base = sized_take(in);

	bool is_sound = txn_write_take(in, &entry.write) && txn_write_is_journalled(&entry.write);
	in->failed |= !is_sound || entry.kind > APPLY_WRITE_BASED;
	return entry;
}
