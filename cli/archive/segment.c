/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/archive/segment.h"

#include "base/rng.h"
#include "cli/archive/key_set.h"

enum { DELETED = 1, EXPIRES = 2, FENCED = 4, ALL_FLAGS = 7 };

void segment_append(struct buf *segment, const struct segment_row *row)
{
	KV_ASSERT(row->key.size > 0 && row->key.size <= UINT16_MAX);
	KV_ASSERT(!row->deleted || row->value.size == 0);
	buf_append_u8(segment, (uint8_t)((row->deleted ? DELETED : 0) | (row->expires_ms ? EXPIRES : 0) |
					 (row->fence ? FENCED : 0)));
	buf_append_u8(segment, row->type);
	buf_append_le16(segment, (uint16_t)row->key.size);
	buf_append_le32(segment, (uint32_t)row->value.size);
	buf_append_le32(segment, row->bucket);
	if (row->expires_ms)
		buf_append_le64(segment, row->expires_ms);
	if (row->fence)
		buf_append_le64(segment, row->fence);
	buf_append_slice(segment, row->key);
	buf_append_slice(segment, row->value);
}

void segment_append_change(struct buf *segment, const struct kv_change *change)
{
	KV_ASSERT(change->kind == KV_CHANGE_PUT || change->kind == KV_CHANGE_DELETE);
	struct segment_row row = {.key = slice_of(change->key.data, change->key.size),
				  .fence = change->fence,
				  .bucket = change->bucket,
				  .deleted = change->kind == KV_CHANGE_DELETE};
	if (!row.deleted) {
		row.value = slice_of(change->value.data, change->value.size);
		row.type = (uint8_t)change->type;
		row.expires_ms = change->expires_ms;
	}
	segment_append(segment, &row);
}

bool segment_next(struct reader *r, struct segment_row *ret)
{
	if (r->rest.size == 0)
		return false;
	uint8_t flags = reader_u8(r);
	struct segment_row row = {.deleted = flags & DELETED, .type = reader_u8(r)};
	row.key.size = reader_le16(r);
	row.value.size = reader_le32(r);
	row.bucket = reader_le32(r);
	row.expires_ms = flags & EXPIRES ? reader_le64(r) : 0;
	row.fence = flags & FENCED ? reader_le64(r) : 0;
	row.key.data = reader_take(r, row.key.size);
	row.value.data = reader_take(r, row.value.size);
	r->failed |= (flags & ~ALL_FLAGS) || row.key.size == 0 || (row.deleted && row.value.size > 0);
	if (!r->failed)
		*ret = row;
	return !r->failed;
}

bool segment_count(struct slice segment, uint64_t *ret_rows)
{
	struct reader r = reader_of(segment);
	struct segment_row row;
	for (*ret_rows = 0; segment_next(&r, &row);)
		++*ret_rows;
	return !r.failed;
}

struct segment_place {
	uint32_t at, size; /* size 0: superseded */
};

uint64_t segment_compact(struct buf *segment)
{
	CLEANUP(key_set_release) struct key_set seen = {0};
	struct segment_row row;
	uint64_t count, seed = rng_entropy();
	bool well_formed = segment_count(buf_slice(segment), &count);
	KV_ASSERT(well_formed && segment->size <= UINT32_MAX);
	CLEANUP(free_ptr) struct segment_place *places = xcalloc(count + 1, sizeof *places);
	struct reader r = reader_of(buf_slice(segment));
	for (size_t i = 0, at = 0; segment_next(&r, &row); at += places[i++].size)
		places[i] = (struct segment_place){(uint32_t)at, (uint32_t)(segment->size - r.rest.size - at)};
	for (size_t i = count; i-- > 0;) {
		r = reader_of(slice_of(segment->data + places[i].at, places[i].size));
		if (segment_next(&r, &row) &&
		    !key_set_add(&seen, key_set_hash(seed, row.bucket, row.key), row.bucket, row.key))
			places[i].size = 0;
	}
	segment->size = 0;
	for (size_t i = 0; i < count; i++) {
		memmove(segment->data + segment->size, segment->data + places[i].at, places[i].size);
		segment->size += places[i].size;
	}
	return seen.map.count;
}
