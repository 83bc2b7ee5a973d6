/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/txn_record.h"

#include "base/cover.h"
#include "replication/model/life.h"
#include "replication/model/value_delta.h"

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

/** Takes the place of the state in a DECIDED record that has parts. */
enum { DECIDED_IN_PARTS = 5 };

static bool is_sound(const struct txn_record *r)
{
	bool may_write = r->state == TXN_DECIDED ? r->parts.count == 0 : r->state == TXN_LINKED && !r->member;
	bool may_have_parts = r->state == TXN_DECIDED && r->parts.count <= TXN_KEYS_MAX;
	return r->state >= TXN_ABORTED && r->state <= TXN_LINKED && (may_write || r->writes.size == 0) &&
	       (may_have_parts || r->parts.count == 0);
}

void txn_record_append(struct buf *out, const struct txn_record *record)
{
	KV_ASSERT(is_sound(record));
	buf_append_u8(out, record->parts.count > 0 ? DECIDED_IN_PARTS : (uint8_t)record->state);
	txn_name_append(out, &record->name);
	sized_append(out, record->response);
	if (record->parts.count > 0) {
		buf_append_le64(out, record->parts.id);
		buf_append_le32(out, record->parts.count);
	} else if (record->state == TXN_LINKED) {
		txn_name_append(out, &record->parent);
		buf_append_u8(out, record->member);
	}
	buf_append_slice(out, record->writes);
}

struct txn_record txn_record_decode(struct slice value)
{
	struct reader in = reader_of(value);
	uint8_t tag = reader_u8(&in);
	struct txn_record record = {.state = tag == DECIDED_IN_PARTS ? TXN_DECIDED : tag};
	record.name = txn_name_take(&in);
	record.response = sized_take(&in);
	if (tag == DECIDED_IN_PARTS) {
		record.parts.id = reader_le64(&in);
		record.parts.count = reader_le32(&in);
	} else if (tag == TXN_LINKED) {
		record.parent = txn_name_take(&in);
		record.member = reader_u8(&in) != 0;
	}
	record.writes = in.rest;
	return !in.failed && is_sound(&record) ? record : (struct txn_record){.state = TXN_ABSENT};
}

void txn_member_append(struct buf *out, struct request_id rid, struct slice response)
{
	buf_append_le64(out, rid.client);
	buf_append_le64(out, rid.seq);
	sized_append(out, response);
}

/** False if RID left the group before it was decided. */
static bool find_member(struct slice members, struct request_id rid, struct slice *ret_response)
{
	for (struct reader in = reader_of(members); in.rest.size > 0 && !in.failed;) {
		uint64_t client = reader_le64(&in), seq = reader_le64(&in);
		struct slice response = sized_take(&in);
		if (!in.failed && client == rid.client && seq == rid.seq) {
			*ret_response = response;
			return true;
		}
	}
	return false;
}

struct txn_record txn_record_follow(const struct txn_record *child, const struct txn_record *parent)
{
	KV_ASSERT(child->state == TXN_LINKED);
	struct txn_record record = {.state = TXN_ABORTED, .name = child->name};
	if (!txn_record_names(parent, &child->parent) ||
	    (child->member && !find_member(parent->response, child->name.rid, &record.response)))
		return record;
	record.state = child->writes.size > 0 ? TXN_DECIDED : TXN_FINISHED;
	record.writes = child->writes;
	return record;
}

/**
 * One byte holds the type, in its lowest bit whether the write deletes, and in its highest whether the value is a delta. The manner lies
 * between them.
 */
enum { WRITE_MANNER_SHIFT = 1, WRITE_TYPE_SHIFT = 4, WRITE_DELTA = 0x80 };

void txn_write_append(struct buf *out, const struct txn_write *write)
{
	KV_ASSERT(write->type << WRITE_TYPE_SHIFT < WRITE_DELTA);
	buf_append_le32(out, write->bucket);
	sized_append(out, write->key);
	version_append(out, write->version);
	buf_append_u8(out, (uint8_t)(write->tombstone | write->manner << WRITE_MANNER_SHIFT |
				     write->type << WRITE_TYPE_SHIFT | (write->is_delta ? WRITE_DELTA : 0)));
	buf_append_le64(out, write->expires_ms);
	buf_append_le64(out, write->fence);
	sized_append(out, write->value);
}

bool txn_write_take(struct reader *in, struct txn_write *ret)
{
	ret->bucket = reader_le32(in);
	ret->key = sized_take(in);
	ret->version = version_take(in);
	uint8_t form = reader_u8(in);
	ret->tombstone = form & 1;
	ret->manner = form >> WRITE_MANNER_SHIFT & MANNER_ALL;
	ret->is_delta = form & WRITE_DELTA;
	ret->type = (form & ~WRITE_DELTA) >> WRITE_TYPE_SHIFT;
	ret->expires_ms = reader_le64(in);
	ret->fence = reader_le64(in);
	ret->value = sized_take(in);
	return !in->failed && ret->key.size > 0 && ret->key.size <= KEY_SIZE_MAX &&
	       value_type_is_known(ret->type) &&
	       !(ret->tombstone && (ret->value.size > 0 || ret->type != VALUE_STRING));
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

bool record_unlock(struct record *rec, const struct txn_write *write, struct buf *made)
{
	KV_ASSERT(made->size == 0);
	*rec = record_committed(rec);
	/* A request for a lock can arrive after its transaction has finished. */
	if (!write || !version_less(rec->org, write->version))
		return true;
	if (COVER_IF(write->is_delta, txn_delta_applied) && !value_delta_apply(rec->value, write->value, made))
		return false;
	enum life_found found = life_found_in(rec);
	bool is_flush = rec->org.hlc == write->version.hlc;
	rec->org = write->version;
	rec->tombstone = write->tombstone;
	rec->has_value = !write->tombstone;
	rec->value = write->is_delta ? buf_slice(made) : write->value;
	rec->type = write->type;
	rec->value_size = (uint32_t)rec->value.size;
	rec->value_hash = write->tombstone ? 0 : hash64(rec->value);
	rec->expires_ms = write->expires_ms;
	rec->fence = MAX(rec->fence, write->fence);
	if (!is_flush)
		life_note(rec, found, write->manner);
	return true;
}

bool txn_settle(struct record *rec, uint32_t bucket, struct slice key, const struct txn_record *record,
		struct buf *made)
{
	if (!rec->intent)
		return true;
	struct intent intent = intent_decode(rec->value);
	struct txn_write write;
	return record_unlock(rec, txn_record_find(record, &intent.holder, bucket, key, &write) ? &write : NULL,
			     made);
}
