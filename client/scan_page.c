/* SPDX-License-Identifier: Apache-2.0 */
#include "client/scan_page.h"

#include "base/bytes.h"
#include "client/options.h"
#include "proto/keyhash.h"

struct scan_position scan_position_of(const struct scan_item *item, const struct msg_request *request,
				      uint32_t partitions)
{
	return (struct scan_position){
		.leaf = hash_leaf(key_hash(item->key), partitions),
		.bucket = request->all_buckets ? item->bucket : request->bucket,
		.key = item->key,
	};
}

int scan_position_compare(struct scan_position a, struct scan_position b)
{
	if (a.leaf != b.leaf)
		return a.leaf < b.leaf ? -1 : 1;
	if (a.bucket != b.bucket)
		return a.bucket < b.bucket ? -1 : 1;
	return slice_compare(a.key, b.key);
}

bool scan_position_parse(struct slice cursor, struct scan_position *ret)
{
	struct reader in = reader_of(cursor);
	uint16_t leaf = reader_le16(&in);
	uint32_t bucket = reader_le32(&in);
	if (in.failed || in.rest.size == 0 || in.rest.size > KEY_SIZE_MAX)
		return false;
	*ret = (struct scan_position){.leaf = leaf, .bucket = bucket, .key = in.rest};
	return true;
}

void scan_position_append(struct buf *out, struct scan_position position)
{
	KV_ASSERT(position.key.size > 0);
	buf_append_le16(out, position.leaf);
	buf_append_le32(out, position.bucket);
	buf_append_slice(out, position.key);
}

void scan_page_release(struct scan_page *page)
{
	for (uint32_t i = 0; i < page->reply_count; i++)
		reply_unref(page->replies[i]);
	for (uint32_t i = 0; i < page->read_count; i++)
		kv_item_release(&page->reads[i]);
	free(page->items);
	free(page->reads);
	*page = (struct scan_page){0};
}

enum kv_status scan_page_check(const struct reply *reply, const struct msg_request *request, struct kv_error *err)
{
	if (!request->all_buckets || reply->msg.result.all_buckets)
		return KV_OK;
	return client_error(err, KV_UNSUPPORTED,
			    "a replica of partition %u runs an older release, which cannot list all buckets; "
			    "upgrade it, or scan one bucket at a time",
			    request->partition);
}
