/* SPDX-License-Identifier: Apache-2.0 */
#include "client/api/scan_walk.h"

#include "base/bytes.h"

static bool row_has(const struct map_desc *map, uint32_t partition, node_id node)
{
	node_id row[ROW_MAX];
	uint32_t count = route_row(map, (uint16_t)partition, row);
	for (uint32_t i = 0; i < count; i++) {
		if (row[i] == node)
			return true;
	}
	return false;
}

/* Steps over partitions of which the chosen node holds nothing. */
static void skip_foreign(struct scan_walk *walk)
{
	const struct map_desc *map = scan_walk_map(walk);
	if (walk->node == KV_NODE_NONE)
		return;
	while (walk->partition < map->partitions && !row_has(map, walk->partition, walk->node)) {
		walk->partition++;
		buf_clear(&walk->page_start);
	}
}

static enum kv_status read_one_replica(struct scan_walk *walk, const struct msg_request *request,
				       struct kv_error *err)
{
	struct kv_client *client = walk->cluster.client;
	struct call call;
	bool one_node = walk->node != KV_NODE_NONE;
	call_init(client, &call, OP_SCAN, one_node ? TARGET_NODE : TARGET_ROW, RETRY_READ,
		  walk->cluster.timeout_ms);
	call.request.partition = request->partition;
	call.request.node = walk->node;
	call.request.msg.request = *request;
	enum kv_status status = call_run(client, &call, err);
	if (status == KV_NOT_FOUND)
		status = client_error(err, KV_INTERNAL, "the node does not know partition %u", walk->partition);
	if (status == KV_OK)
		status = scan_page_check(call.request.reply, request, err);
	if (status != KV_OK) {
		reply_unref(call.request.reply);
		return status;
	}
	const struct msg_result *result = &call.request.reply->msg.result;
	walk->page = (struct scan_page){
		.items = xcalloc(result->item_count + 1, sizeof *result->items),
		.item_count = result->item_count,
		.cursor = result->cursor,
		.reply = call.request.reply,
	};
	for (uint32_t i = 0; i < result->item_count; i++)
		walk->page.items[i] = result->items[i];
	return KV_OK;
}

static enum kv_status fetch_page(struct scan_walk *walk, struct kv_error *err)
{
	struct msg_request request = walk->request;
	request.level = LEVEL_EVENTUAL;
	request.partition = (uint16_t)walk->partition;
	request.cursor = buf_slice(&walk->page_start);
	enum kv_status status = walk->strong ? scan_quorum_read(&walk->cluster, &request, &walk->page, err)
					     : read_one_replica(walk, &request, err);
	walk->has_page = status == KV_OK;
	walk->next_item = 0;
	return status;
}

/* The present page is used up: on to where the next one begins. */
static void leave_page(struct scan_walk *walk)
{
	buf_clear(&walk->page_start);
	if (walk->page.cursor.size > 0)
		buf_append_slice(&walk->page_start, walk->page.cursor);
	else
		walk->partition++;
	scan_page_release(&walk->page);
	walk->has_page = false;
}

enum kv_status scan_walk_next(struct scan_walk *walk, const struct scan_item **ret, struct kv_error *err)
{
	while (walk->next_item >= walk->page.item_count) {
		if (walk->has_page)
			leave_page(walk);
		skip_foreign(walk);
		if (walk->partition >= scan_walk_map(walk)->partitions)
			return KV_NOT_FOUND;
		enum kv_status status = fetch_page(walk, err);
		if (status != KV_OK)
			return status;
	}
	*ret = &walk->page.items[walk->next_item++];
	return KV_OK;
}

bool scan_walk_tell(const struct scan_walk *walk, struct buf *out)
{
	uint32_t partitions = scan_walk_map(walk)->partitions;
	bool inside_page = walk->next_item < walk->page.item_count;
	struct slice start = walk->has_page ? walk->page.cursor : buf_slice(&walk->page_start);
	uint32_t partition = walk->partition + (walk->has_page && !inside_page && start.size == 0);
	if (partition >= partitions)
		return false;
	buf_append_le16(out, (uint16_t)partition);
	if (inside_page) {
		KV_ASSERT(walk->next_item > 0); /* a page is fetched to return its first item */
		const struct scan_item *last = &walk->page.items[walk->next_item - 1];
		scan_position_append(out, scan_position_of(last, &walk->request, partitions));
	} else {
		buf_append_slice(out, start);
	}
	return true;
}

bool scan_walk_seek(struct scan_walk *walk, struct slice position)
{
	struct reader r = reader_of(position);
	walk->partition = reader_le16(&r);
	if (r.failed || r.rest.size > CURSOR_SIZE_MAX || walk->partition >= scan_walk_map(walk)->partitions)
		return false;
	buf_append_slice(&walk->page_start, r.rest);
	return true;
}

void scan_walk_rewind(struct scan_walk *walk)
{
	scan_page_release(&walk->page);
	buf_clear(&walk->page_start);
	walk->has_page = false;
	walk->partition = 0;
}

void scan_walk_release(struct scan_walk *walk)
{
	reply_unref(walk->cluster.map);
	scan_page_release(&walk->page);
	buf_release(&walk->page_start);
}
