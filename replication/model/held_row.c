/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/held_row.h"

#include "base/bytes.h"
#include "base/mutant.h"

enum {
	PARTITION_AT = sizeof META_PREFIX(META_HELD) - 1,
	LEAF_AT = PARTITION_AT + 2,
	BUCKET_AT = LEAF_AT + 2,
	KEY_AT = BUCKET_AT + 4,
	RESULT_DERIVED = 1,
	RESULT_SHARED = 2,
	RESULT_DATED = 4,
};

void held_row_name(struct buf *out, const struct held_row *row)
{
	buf_append_str(out, META_PREFIX(META_HELD));
	buf_append_be16(out, row->partition);
	buf_append_be16(out, row->leaf);
	buf_append_be32(out, row->bucket);
	buf_append_slice(out, row->key);
}

bool held_row_parse(struct slice name, struct held_row *ret)
{
	if (name.size <= KEY_AT || memcmp(name.data, META_PREFIX(META_HELD), PARTITION_AT) != 0)
		return false;
	*ret = (struct held_row){.partition = load_be16(name.data + PARTITION_AT),
				 .leaf = load_be16(name.data + LEAF_AT),
				 .bucket = load_be32(name.data + BUCKET_AT),
				 .key = slice_of(name.data + KEY_AT, name.size - KEY_AT)};
	return true;
}

struct blob *held_row_encode(const struct held_write *w)
{
	struct record rec = w->rec;
	KV_ASSERT(w->derived ? version_less(w->base, rec.org) : version_equal(rec.ver, rec.org));
	bool is_shared = !version_is_none(w->shared);
	KV_ASSERT(!is_shared || held_write_is_timed(w));
	rec.result = (w->derived ? RESULT_DERIVED : 0u) | (is_shared ? RESULT_SHARED : 0u) |
		     (w->dated ? RESULT_DATED : 0u);
	rec.lin_floor = is_shared ? w->shared : w->derived ? w->base : VERSION_NONE;
	return record_encode(&rec);
}

static void take_base(struct held_write *w)
{
	uint64_t kind = version_is_of_request(w->rec.org) ? w->rec.result : 0;
	w->derived = kind & RESULT_DERIVED;
	w->dated = kind & RESULT_DATED;
	w->shared = kind & RESULT_SHARED ? w->rec.lin_floor : VERSION_NONE;
	w->base = !w->derived ? VERSION_NONE : kind & RESULT_SHARED ? w->rec.ver : w->rec.lin_floor;
	w->rec.result = 0;
	w->rec.lin_floor = VERSION_NONE;
}

bool held_row_decode(struct slice value, struct held_write *ret)
{
	if (record_decode(value, &ret->rec) != KV_OK)
		return false;
	take_base(ret);
	return true;
}

void held_row_reread(struct slice value, struct held_write *ret)
{
	record_reread(value, /* left_out= */ 0, &ret->rec);
	take_base(ret);
}

bool held_base_stands(struct version base, struct version origin, struct version found)
{
	KV_ASSERT(version_is_of_request(origin));
	bool is_base = found.hlc == base.hlc && version_id_is_raised(found, base) && !MUTANT(deriveexpiry);
	bool was_never_written = version_at_most(found, version_floor(1)); /* as a ballot leaves an absent key */
	return version_at_most(found, base) || is_base || was_never_written ||
	       version_id_is_raised(found, origin) || MUTANT(derivebase);
}

enum { SUM_SIZE = 24 }; /* without a lead */

struct slice held_sum_name(uint16_t partition, uint8_t bytes[HELD_SUM_NAME_SIZE])
{
	memcpy(bytes, META_PREFIX(META_HELD_SUM), HELD_SUM_NAME_SIZE - 2);
	store_be16(bytes + HELD_SUM_NAME_SIZE - 2, partition);
	return slice_of(bytes, HELD_SUM_NAME_SIZE);
}

struct slice held_sum_encode(const struct held_sum *sum, uint8_t bytes[HELD_SUM_SIZE_MAX])
{
	store_le64(bytes, sum->count);
	store_le64(bytes + 8, sum->bytes);
	store_le64(bytes + 16, sum->oldest);
	store_le64(bytes + 24, sum->lead.ms);
	store_le64(bytes + 32, sum->lead.since);
	store_le64(bytes + 40, sum->lead.until);
	return slice_of(bytes, sum->lead.ms == 0 ? SUM_SIZE : HELD_SUM_SIZE_MAX);
}

bool held_sum_decode(struct slice value, struct held_sum *ret)
{
	if (value.size != SUM_SIZE && value.size != HELD_SUM_SIZE_MAX)
		return false;
	const uint8_t *at = value.data;
	*ret = (struct held_sum){load_le64(at), load_le64(at + 8), .oldest = load_le64(at + 16)};
	if (value.size == HELD_SUM_SIZE_MAX)
		ret->lead = (struct held_lead){load_le64(at + 24), load_le64(at + 32), load_le64(at + 40)};
	return true;
}

bool held_write_has_base(const struct held_write *w, const struct held_lead *lead, struct version *ret_base)
{
	hlc_t made = w->rec.ver.hlc;
	bool was_ahead = lead->ms != 0 && held_write_is_timed(w) && made > lead->since && made <= lead->until;
	*ret_base = was_ahead ? version_floor(made - MIN(made, hlc_from_ms(lead->ms))) : w->base;
	return w->derived || was_ahead;
}
