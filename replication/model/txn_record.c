/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/txn_record.h"

void sized_append(struct buf *out, struct slice bytes)
{
	buf_append_le32(out, (uint32_t)bytes.size);
	buf_append_slice(out, bytes);
}

struct slice sized_take(struct reader *in)
{
	uint32_t size = reader_le32(in);
	const uint8_t *data = reader_take(in, size);
	return slice_of(data, in->failed ? 0 : size);
}

void txn_record_append(struct buf *out, const struct txn_record *record)
{
	KV_ASSERT(record->state != TXN_ABSENT && (record->state == TXN_DECIDED || record->writes.size == 0));
	buf_append_u8(out, (uint8_t)record->state);
	txn_name_append(out, &record->name);
	sized_append(out, record->response);
	buf_append_slice(out, record->writes);
}

struct txn_record txn_record_decode(struct slice value)
{
	struct reader in = reader_of(value);
	struct txn_record record;
	record.state = reader_u8(&in);
	record.name = txn_name_take(&in);
	record.response = sized_take(&in);
	record.writes = in.rest;
	bool sound = !in.failed && record.state >= TXN_ABORTED && record.state <= TXN_FINISHED &&
		     (record.state == TXN_DECIDED || record.writes.size == 0);
	return sound ? record : (struct txn_record){.state = TXN_ABSENT};
}

void txn_write_append(struct buf *out, const struct txn_write *write)
{
	buf_append_le32(out, write->bucket);
	sized_append(out, write->key);
	version_append(out, write->version);
	buf_append_u8(out, write->tombstone);
	buf_append_le64(out, write->expires_ms);
	buf_append_le64(out, write->fence);
	sized_append(out, write->value);
}

bool txn_write_take(struct reader *in, struct txn_write *ret)
{
	ret->bucket = reader_le32(in);
	ret->key = sized_take(in);
	ret->version = version_take(in);
	ret->tombstone = reader_u8(in) != 0;
	ret->expires_ms = reader_le64(in);
	ret->fence = reader_le64(in);
	ret->value = sized_take(in);
	return !in->failed && ret->key.size > 0 && ret->key.size <= KEY_SIZE_MAX &&
	       !(ret->tombstone && ret->value.size > 0);
}

bool txn_record_find(const struct txn_record *record, const struct txn_name *holder, uint32_t bucket,
		     struct slice key, struct txn_write *ret)
{
	struct reader in = reader_of(record->writes);
	while (txn_record_names(record, holder) && txn_write_take(&in, ret)) {
		if (ret->bucket == bucket && slice_equal(ret->key, key))
			return true;
	}
	return false;
}

struct record record_unlocked(const struct record *rec, const struct txn_write *write)
{
	struct record r = record_committed(rec);
	/* A request for a lock can arrive after its transaction has finished. */
	if (!write || !version_less(r.org, write->version))
		return r;
	r.org = write->version;
	r.tombstone = write->tombstone;
	r.has_value = !write->tombstone;
	r.value = write->value;
	r.value_size = (uint32_t)write->value.size;
	r.value_hash = write->tombstone ? 0 : hash64(write->value);
	r.expires_ms = write->expires_ms;
	r.fence = MAX(r.fence, write->fence);
	return r;
}

struct record txn_settle(const struct record *rec, uint32_t bucket, struct slice key, struct slice record)
{
	if (!rec->intent)
		return *rec;
	struct intent intent = intent_decode(rec->value);
	struct txn_record decoded = txn_record_decode(record);
	struct txn_write write;
	return record_unlocked(rec, txn_record_find(&decoded, &intent.holder, bucket, key, &write) ? &write : NULL);
}
