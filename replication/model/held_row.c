/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/model/held_row.h"

#include "base/bytes.h"

enum {
	PARTITION_AT = sizeof HELD_ROW_PREFIX - 1,
	LEAF_AT = PARTITION_AT + 2,
	BUCKET_AT = LEAF_AT + 2,
	KEY_AT = BUCKET_AT + 4
};

void held_row_name(struct buf *out, const struct held_row *row)
{
	buf_append_str(out, HELD_ROW_PREFIX);
	buf_append_be16(out, row->partition);
	buf_append_be16(out, row->leaf);
	buf_append_be32(out, row->bucket);
	buf_append_slice(out, row->key);
}

bool held_row_parse(struct slice name, struct held_row *ret)
{
	if (name.size <= KEY_AT || memcmp(name.data, HELD_ROW_PREFIX, PARTITION_AT) != 0)
		return false;
	*ret = (struct held_row){.partition = load_be16(name.data + PARTITION_AT),
				 .leaf = load_be16(name.data + LEAF_AT),
				 .bucket = load_be32(name.data + BUCKET_AT),
				 .key = slice_of(name.data + KEY_AT, name.size - KEY_AT)};
	return true;
}
