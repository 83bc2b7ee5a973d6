/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/held_row.h"

#include "base/bytes.h"
#include "base/mutant.h"
#include "schema/stored.h"

enum {
	PARTITION_AT = sizeof META_PREFIX(META_HELD) - 1,
	LEAF_AT = PARTITION_AT + 2,
	BUCKET_AT = LEAF_AT + 2,
	KEY_AT = BUCKET_AT + 4,
	RESULT_DERIVED = 1,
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
	rec.result = w->derived ? RESULT_DERIVED : 0;
	rec.lin_floor = w->derived ? w->base : VERSION_NONE;
	return record_encode(&rec);
}

static void take_base(struct held_write *w)
{
	w->derived = w->rec.result == RESULT_DERIVED && version_is_of_request(w->rec.org);
	w->base = w->rec.lin_floor;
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
