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

bool txn_member_find(struct slice members, struct request_id rid, struct slice *ret_response)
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
	    (child->member && !txn_member_find(parent->response, child->name.rid, &record.response)))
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

/** In the size of the key. A journalled write has its base after its version, and then `stored` if that differs. */
enum {
	KEY_JOURNALLED = 1u << 16,
	KEY_FIRST = 1u << 17,
	KEY_STORED_APART = 1u << 18,
	KEY_KEEPS_LIFE = 1u << 19,
	KEY_FLAGS = 15u << 16
};

static uint32_t key_flags_of(const struct txn_write *write)
{
	if (!txn_write_is_journalled(write))
		return 0;

	uint32_t flags = KEY_JOURNALLED;
	if (write->is_first)
		flags |= KEY_FIRST;
	if (write->keeps_life)
		flags |= KEY_KEEPS_LIFE;
	if (!version_equal(write->stored, write->version))
		flags |= KEY_STORED_APART;
	return flags;
}

void txn_write_append(struct buf *out, const struct txn_write *write)
{
	KV_ASSERT(write->type << WRITE_TYPE_SHIFT < WRITE_DELTA);
	uint32_t flags = key_flags_of(write);
	buf_append_le32(out, write->bucket);
	buf_append_le32(out, (uint32_t)write->key.size | flags);
	buf_append_slice(out, write->key);
	version_append(out, write->version);
	if (flags & KEY_JOURNALLED)
		version_append(out, write->base);
	if (flags & KEY_STORED_APART)
		version_append(out, write->stored);
	buf_append_u8(out, (uint8_t)(write->tombstone | write->manner << WRITE_MANNER_SHIFT |
				     write->type << WRITE_TYPE_SHIFT | (write->is_delta ? WRITE_DELTA : 0)));
	buf_append_le64(out, write->expires_ms);
	buf_append_le64(out, write->fence);
	sized_append(out, write->value);
}

bool txn_write_take(struct reader *in, struct txn_write *ret)
{
	ret->bucket = reader_le32(in);
	uint32_t flags = reader_le32(in), key_size = flags & ~(uint32_t)KEY_FLAGS;
	ret->key = slice_of(reader_take(in, key_size), key_size);
	ret->version = version_take(in);
	ret->base = ret->stored = VERSION_NONE;
	ret->is_first = flags & KEY_FIRST;
	ret->keeps_life = flags & KEY_KEEPS_LIFE;
	if (flags & KEY_JOURNALLED) {
		ret->base = version_take(in);
		ret->stored = flags & KEY_STORED_APART ? version_take(in) : ret->version;
		in->failed |= !version_less(ret->base, ret->stored) || version_less(ret->stored, ret->version);
	}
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

bool txn_write_fits(const struct txn_write *write, const struct record *here)
{
	KV_ASSERT(txn_write_is_journalled(write));

	/* A copy that the lock's quorum did not have belongs to an attempt that came to nothing. */
	if (write->is_first)
		return version_less(here->ver, write->stored);

	return version_equal(here->ver, write->base) && !here->intent;
}

bool txn_write_make(const struct txn_write *write, const struct record *here, const struct record_life *life,
		    struct txn_made *made, struct record *ret)
{
	KV_ASSERT(txn_write_fits(write, here));

	/* As in a ballot that finds no record, the floor tells that what was dropped may have been an ancestor. */
	const struct record absent = {.lin_floor = version_max(write->base, VERSION_LEAST)};
	const struct record *base = write->is_first ? &absent : here;

	struct record r = *base;
	if (!write->is_delta && record_hidden(base, write->stored.hlc))
		r = (struct record){.tombstone = true, .fence = base->fence};
	r.life = life ? *life : (struct record_life){0};

	bool only_expires =
		!base->tombstone && r.tombstone && version_equal(write->version, version_of_expiry(base->org));
	if (only_expires)
		r.org = write->version;
	else if (!record_unlock(&r, write, &made->value))
		return false;

	r.ver = write->stored;
	r.rid = txn_lineage_id(r.ver);
	r.result = 0;
	r.strong = true;
	r.weak = false;
	r.lin_floor = VERSION_NONE;
	record_lineage(base, r.ver.hlc, made->lin, &r);
	if (r.life.born != 0) {
		life_note_touch(&r, base);
		life_shorten(&r);
	}
	*ret = r;
	return true;
}

enum txn_fate txn_record_fate(const struct txn_record *record, const struct txn_name *holder)
{
	if (record->state == TXN_ABSENT)
		return TXN_FATE_UNKNOWN;

	if (txn_record_names(record, holder))
		return record->state == TXN_DECIDED ? TXN_FATE_COMMITTED : TXN_FATE_OVER;

	/* Its coordinator has gone on to a later attempt. */
	if (attempt_reuses(holder->attempt) && version_less(holder->attempt, record->name.attempt))
		return TXN_FATE_OVER;

	return TXN_FATE_OPEN;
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
