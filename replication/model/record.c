/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/record.h"

#include "base/bytes.h"
#include "base/cover.h"
#include "base/mutant.h"
#include "replication/model/model_limits.h"

enum record_flag {
	FLAG_WEAK = 1,
	FLAG_TOMBSTONE = 2,
	FLAG_STRONG = 4,
	FLAG_ORG = 8,
	FLAG_RESULT = 16,
	FLAG_LIN_FLOOR = 32,
	FLAG_EXPIRES = 64,
	FLAG_FENCE = 128,
};

enum { LINEAGE_SIZE = 40, LIFE_TIMES_SIZE = 32, SUM_OFFSET = 4, SUM_END = 8, INTENT_MASK = 15, TYPE_SHIFT = 4 };

_Static_assert(sizeof(struct lineage) == LINEAGE_SIZE, "lineage entries are read in place");
_Static_assert(RECORD_HEADER_SIZE % 8 == 0, "lineage entries stay aligned behind the header");
_Static_assert(LIN_MAX <= UINT8_MAX, "the count is one byte");

static uint8_t record_flags(const struct record *r)
{
	unsigned flags = 0;
	flags |= r->weak ? FLAG_WEAK : 0u;
	flags |= r->tombstone ? FLAG_TOMBSTONE : 0u;
	flags |= r->strong ? FLAG_STRONG : 0u;
	flags |= version_equal(r->org, r->ver) ? 0u : FLAG_ORG;
	flags |= r->result ? FLAG_RESULT : 0u;
	flags |= version_is_none(r->lin_floor) ? 0u : FLAG_LIN_FLOOR;
	flags |= r->expires_ms ? FLAG_EXPIRES : 0u;
	flags |= r->fence ? FLAG_FENCE : 0u;
	return (uint8_t)flags;
}

static uint8_t format_of(enum value_type type)
{
	return type == VALUE_STRING ? RECORD_FORMAT : RECORD_FORMAT_TYPED;
}

static enum value_type type_in(struct slice bytes) { return bytes.data[3] >> TYPE_SHIFT; }

static uint8_t format_with_life(const struct record *r, enum value_type type)
{
	if (r->life.born == 0)
		return format_of(type);
	return r->life.marks.size > 0 ? RECORD_FORMAT_MARKS : RECORD_FORMAT_LIFE;
}

static size_t life_size(uint8_t format, size_t marks_size)
{
	if (format < RECORD_FORMAT_LIFE)
		return 0;
	return LIFE_TIMES_SIZE + (format == RECORD_FORMAT_MARKS ? sizeof(uint64_t) + marks_size : 0);
}

static size_t flags_size(uint8_t flags)
{
	return (flags & FLAG_ORG ? 16u : 0u) + (flags & FLAG_RESULT ? 8u : 0u) +
	       (flags & FLAG_LIN_FLOOR ? 16u : 0u) + (flags & FLAG_EXPIRES ? 8u : 0u) +
	       (flags & FLAG_FENCE ? 8u : 0u);
}

static uint32_t record_sum(const uint8_t *bytes, size_t size)
{
	return (uint32_t)hash64_two(slice_of(bytes, SUM_OFFSET), slice_of(bytes + SUM_END, size - SUM_END));
}

static uint8_t *put_u64(uint8_t *at, uint64_t v)
{
	store_le64(at, v);
	return at + sizeof v;
}

static uint8_t *put_version(uint8_t *at, struct version v) { return put_u64(put_u64(at, v.hlc), v.id); }

static uint8_t *put_optional(uint8_t *at, uint8_t flags, const struct record *r)
{
	if (flags & FLAG_ORG)
		at = put_version(at, r->org);
	if (flags & FLAG_RESULT)
		at = put_u64(at, r->result);
	if (flags & FLAG_LIN_FLOOR)
		at = put_version(at, r->lin_floor);
	if (flags & FLAG_EXPIRES)
		at = put_u64(at, r->expires_ms);
	if (flags & FLAG_FENCE)
		at = put_u64(at, r->fence);
	if (r->life.born == 0)
		return at;
	at = put_u64(put_u64(at, r->life.born), r->life.set);
	at = put_u64(put_u64(at, r->life.deleted), r->life.begun);
	if (r->life.marks.size == 0)
		return at;
	at = put_u64(at, r->life.marks.size);
	memcpy(at, r->life.marks.data, r->life.marks.size);
	return at + r->life.marks.size;
}

static size_t head_size(uint8_t flags, uint32_t lin_count)
{
	return RECORD_HEADER_SIZE + flags_size(flags) + lin_count * (size_t)LINEAGE_SIZE;
}

size_t record_size(const struct record *r)
{
	size_t value_size = r->has_value ? r->value.size : r->value_size;
	return head_size(record_flags(r), r->lin_count) +
	       life_size(format_with_life(r, r->type), r->life.marks.size) + (r->tombstone ? 0 : value_size);
}

uint32_t record_value_size(struct slice bytes)
{
	size_t marks_at = head_size(bytes.data[1], /* lin_count= */ 0) + LIFE_TIMES_SIZE;
	size_t marks_size = bytes.data[0] == RECORD_FORMAT_MARKS ? load_le64(bytes.data + marks_at) : 0;
	size_t head = head_size(bytes.data[1], bytes.data[2]) + life_size(bytes.data[0], marks_size);
	KV_ASSERT(bytes.size >= head);
	return (uint32_t)(bytes.size - head);
}

bool record_bytes_have_field_expiry(struct slice bytes)
{
	if (type_in(bytes) != VALUE_HASH)
		return false;
	uint32_t size = record_value_size(bytes);
	return coll_has_expiry(VALUE_HASH, slice_of(bytes.data + bytes.size - size, size));
}

struct blob *record_head(const struct blob *record, uint32_t value_size)
{
	KV_ASSERT(record->size >= RECORD_HEADER_SIZE + value_size);
	struct blob *head = blob_new(slice_of(record->data, record->size - value_size));
	KV_ASSERT(head);
	return head;
}

void record_seal_head(uint8_t *head, size_t size)
{
	KV_ASSERT(size >= RECORD_HEADER_SIZE);
	store_le32(head + SUM_OFFSET, record_sum(head, size));
}

struct blob *record_encode(const struct record *r) { return record_encode_over(r, NULL); }

struct blob *record_encode_over(const struct record *r, struct blob *old)
{
	KV_ASSERT(!version_is_none(r->ver));
	KV_ASSERT(r->tombstone || r->has_value);
	KV_ASSERT(r->lin_count <= LIN_MAX && !r->lacks_lineage && value_type_is_known(r->type));
	enum value_type type = r->tombstone ? VALUE_STRING : r->type;
	uint8_t flags = record_flags(r);
	size_t value_size = r->tombstone ? 0 : r->value.size;
	size_t lin_size = r->lin_count * (size_t)LINEAGE_SIZE;
	struct blob *bytes = blob_renew(old, record_size(r));
	if (!bytes)
		return NULL;
	uint8_t *at = bytes->data;
	at[0] = format_with_life(r, type);
	at[1] = flags;
	at[2] = (uint8_t)r->lin_count;
	at[3] = (uint8_t)(r->intent | type << TYPE_SHIFT);
	at = put_version(at + SUM_END, r->ver);
	at = put_u64(put_u64(at, r->rid.client), r->rid.seq);
	at = put_u64(at, r->value_hash);
	at = put_optional(at, flags, r);
	if (lin_size > 0)
		memcpy(at, r->lin, lin_size);
	if (value_size > 0)
		memcpy(at + lin_size, r->value.data, value_size);
	KV_ASSERT(at + lin_size + value_size == bytes->data + bytes->size);
	store_le32(bytes->data + SUM_OFFSET, record_sum(bytes->data, bytes->size));
	return bytes;
}

static struct version read_version(struct reader *in)
{
	struct version v;
	v.hlc = reader_le64(in);
	v.id = reader_le64(in);
	return v;
}

static void read_optional(struct reader *in, uint8_t flags, struct record *r)
{
	r->org = flags & FLAG_ORG ? read_version(in) : r->ver;
	r->result = flags & FLAG_RESULT ? reader_le64(in) : 0;
	r->lin_floor = flags & FLAG_LIN_FLOOR ? read_version(in) : VERSION_NONE;
	r->expires_ms = flags & FLAG_EXPIRES ? reader_le64(in) : 0;
	r->fence = flags & FLAG_FENCE ? reader_le64(in) : 0;
}

static void read_header(struct reader *in, uint8_t flags, struct record *r)
{
	r->weak = flags & FLAG_WEAK;
	r->tombstone = flags & FLAG_TOMBSTONE;
	r->strong = flags & FLAG_STRONG;
	r->ver = read_version(in);
	r->rid.client = reader_le64(in);
	r->rid.seq = reader_le64(in);
	r->value_hash = reader_le64(in);
	read_optional(in, flags, r);
}

static void read_life(struct reader *in, uint8_t format, struct record_life *life)
{
	life->born = reader_le64(in);
	life->set = reader_le64(in);
	life->deleted = reader_le64(in);
	life->begun = reader_le64(in);
	uint64_t size = format == RECORD_FORMAT_MARKS ? reader_le64(in) : 0;
	if (size > 0)
		life->marks = slice_of(reader_take(in, size), size);
	in->failed |= life->born == 0 || size % LIFE_MARK_SIZE != 0 || size > LIFE_MARKS_SIZE_MAX ||
		      (size == 0 && format == RECORD_FORMAT_MARKS);
}

static bool has_known_format(struct slice bytes)
{
	return bytes.size >= RECORD_HEADER_SIZE && value_type_is_known(type_in(bytes)) &&
	       (bytes.data[0] == format_of(type_in(bytes)) || bytes.data[0] == RECORD_FORMAT_LIFE ||
		bytes.data[0] == RECORD_FORMAT_MARKS);
}

static bool has_right_sum(struct slice bytes)
{
	return load_le32(bytes.data + SUM_OFFSET) == record_sum(bytes.data, bytes.size);
}

static bool is_whole(struct slice bytes) { return has_known_format(bytes) && has_right_sum(bytes); }

bool record_is_of_later_format(struct slice bytes)
{
	return bytes.size >= SUM_END && !has_known_format(bytes) && has_right_sum(bytes);
}

enum kv_status record_peek(struct slice bytes, struct record *ret)
{
	if (!is_whole(bytes))
		return KV_CORRUPT;
	uint8_t flags = bytes.data[1];
	struct reader in = reader_of(slice_of(bytes.data + SUM_END, bytes.size - SUM_END));
	*ret = (struct record){0};
	read_header(&in, flags, ret);
	ret->intent = bytes.data[3] & INTENT_MASK;
	ret->type = type_in(bytes);
	return in.failed || version_is_none(ret->ver) ? KV_CORRUPT : KV_OK;
}

/** All of RET, but for what a value that is left out would change. */
static bool read_body(struct slice bytes, struct record *ret)
{
	struct record r = {0};
	uint8_t flags = bytes.data[1];
	struct reader in = reader_of(slice_of(bytes.data + SUM_END, bytes.size - SUM_END));
	read_header(&in, flags, &r);
	if (bytes.data[0] >= RECORD_FORMAT_LIFE)
		read_life(&in, bytes.data[0], &r.life);
	r.lin_count = bytes.data[2];
	r.intent = bytes.data[3] & INTENT_MASK;
	r.type = type_in(bytes);
	const uint8_t *lin = reader_take(&in, r.lin_count * (size_t)LINEAGE_SIZE);
	if (in.failed || r.lin_count > LIN_MAX || version_is_none(r.ver) || r.intent > INTENT_ON_ABSENT)
		return false;
	if (in.rest.size > UINT32_MAX || (r.tombstone && (in.rest.size != 0 || r.type != VALUE_STRING)))
		return false;
	r.lin = r.lin_count ? (const struct lineage *)(const void *)lin : NULL;
	r.has_value = !r.tombstone;
	r.value = in.rest;
	r.value_size = (uint32_t)in.rest.size;
	*ret = r;
	return true;
}

enum kv_status record_decode(struct slice bytes, struct record *ret)
{
	KV_ASSERT((uintptr_t)bytes.data % 8 == 0);
	bool sound = is_whole(bytes) && read_body(bytes, ret);
	return sound && (!ret->intent || ret->value_size >= INTENT_SIZE) ? KV_OK : KV_CORRUPT;
}

bool record_is_head(struct slice head, uint32_t value_size)
{
	KV_ASSERT((uintptr_t)head.data % 8 == 0);
	struct record r;
	if (!has_known_format(head) || !read_body(head, &r) || r.value_size != 0)
		return false;

	if (r.intent && value_size < INTENT_SIZE)
		return false;

	return r.tombstone ? value_size == 0 : value_size <= VALUE_SIZE_MAX;
}

void record_reread(struct slice bytes, uint32_t left_out, struct record *ret)
{
	KV_ASSERT((uintptr_t)bytes.data % 8 == 0 && bytes.size >= RECORD_HEADER_SIZE);
	bool read = read_body(bytes, ret);
	KV_ASSERT(read);
	if (left_out == 0)
		return;
	KV_ASSERT(ret->value_size == 0 && !ret->tombstone);
	ret->has_value = false;
	ret->value = slice_of(NULL, 0);
	ret->value_size = left_out;
}

void record_copy_release(struct record_copy *copy)
{
	blob_unref(copy->value);
	free(copy->lin);
	*copy = (struct record_copy){0};
}

bool record_copy_set(struct record_copy *copy, const struct record *src, struct blob *value_in)
{
	KV_ASSERT(src->lin_count <= LIN_MAX);
	size_t lin_size = src->lin_count * sizeof src->lin[0];
	struct record_copy made = {.rec = *src};
	bool shares = blob_has(value_in, src->value);
	if (src->has_value)
		made.value = shares ? blob_ref(value_in) : blob_new(src->value);
	size_t own_size = lin_size + src->life.marks.size;
	made.lin = own_size ? malloc(own_size) : NULL;
	if ((src->has_value && !made.value) || (own_size && !made.lin)) {
		record_copy_release(&made);
		record_copy_release(copy);
		return false;
	}
	if (lin_size)
		memcpy(made.lin, src->lin, lin_size);
	if (own_size > lin_size)
		made.rec.life.marks.data =
			memcpy(made.lin + src->lin_count, src->life.marks.data, src->life.marks.size);
	made.rec.lin = made.lin;
	if (!shares)
		made.rec.value = blob_slice(made.value);
	record_copy_release(copy);
	*copy = made;
	return true;
}

static bool lineage_is_young(struct version ver, hlc_t now) { return ver.hlc + hlc_from_ms(LIN_AGE_MS) > now; }

/** True if a later request of the same lane is in the lineage, or is what the record is written for. */
static bool lineage_is_over(const struct record *r, struct request_id rid)
{
	if (request_id_is_later(r->rid, rid))
		return true;
	for (uint32_t i = 0; i < r->lin_count; i++) {
		if (request_id_is_later(r->lin[i].rid, rid))
			return true;
	}
	return false;
}

/** True if the lineage would have a gap, or an end, without entry I: how far it reaches back is told by what is in it. */
static bool lineage_is_anchor(const struct record *base, uint32_t i)
{
	if (i + 1 == base->lin_count)
		return true;
	return base->lin[i].ver.hlc - base->lin[i + 1].ver.hlc > hlc_from_ms(LIN_ANCHOR_MS);
}

static void lineage_add(struct record *r, struct lineage entries[LIN_MAX], const struct lineage *entry, hlc_t now)
{
	if (r->lin_count < LIN_MAX && lineage_is_young(entry->ver, now))
		entries[r->lin_count++] = *entry;
	else
		r->lin_floor = version_max(r->lin_floor, entry->ver);
	if (!version_is_none(r->lin_floor))
		COVER(lineage_floor);
}

void record_lineage(const struct record *base, hlc_t now, struct lineage entries[LIN_MAX], struct record *ret)
{
	record_lineage_after(base, now, entries, /* count= */ 0, ret);
}

void record_lineage_after(const struct record *base, hlc_t now, struct lineage entries[LIN_MAX], uint32_t count,
			  struct record *ret)
{
	KV_ASSERT(base != ret && count < LIN_MAX);
	ret->lin_count = count;
	ret->lin = entries;
	ret->lin_floor = base->lin_floor;
	if (version_is_none(base->ver) || MUTANT(nolin))
		return;
	struct lineage own = {.ver = base->ver, .rid = base->rid, .result = base->result};
	lineage_add(ret, entries, &own, now);
	for (uint32_t i = 0; i < base->lin_count; i++) {
		KV_ASSERT(base->lin != entries);
		if (lineage_is_anchor(base, i) || !lineage_is_over(ret, base->lin[i].rid))
			lineage_add(ret, entries, &base->lin[i], now);
	}
}

uint32_t record_combined_count(const struct record *r)
{
	uint32_t count = 0;
	while (count < r->lin_count && r->lin[count].ver.id == r->ver.id &&
	       r->lin[count].ver.hlc + count + 1 == r->ver.hlc)
		count++;
	return count;
}

void record_lineage_shorten(struct record *r, uint32_t kept)
{
	while (r->lin_count > kept)
		r->lin_floor = version_max(r->lin_floor, r->lin[--r->lin_count].ver);
}

bool record_has_ancestor(const struct record *r, struct version ver)
{
	if (version_equal(r->ver, ver))
		return true;
	for (uint32_t i = 0; i < r->lin_count; i++) {
		if (version_equal(r->lin[i].ver, ver))
			return true;
	}
	return false;
}
