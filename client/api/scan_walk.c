/* SPDX-License-Identifier: Apache-2.0 */
#include "client/api/scan_walk.h"

#include "base/bytes.h"
#include "proto/scan_position.h"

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
	while (walk->pager.partition < map->partitions && !row_has(map, walk->pager.partition, walk->node))
		scan_pager_advance(&walk->pager, slice_of(NULL, 0), map->partitions);
}

static enum kv_status fetch_page(struct scan_walk *walk, struct kv_error *err)
{
	KV_ASSERT(!walk->page);
	struct msg m = {.request = walk->request};
	scan_pager_fill(&walk->pager, hash_partition(walk->route_hash, scan_walk_map(walk)->partitions), &m);

	enum request_target target = walk->node != KV_NODE_NONE ? TARGET_NODE : TARGET_ROW;
	struct call call;
	call_init(walk->client, &call, m.opcode, walk->pager.indexed ? TARGET_KEY : target, RETRY_READ,
		  walk->timeout_ms);
	call.request.key_hash = walk->route_hash;
	call.request.partition = m.request.partition;
	call.request.node = walk->node;
	call.request.msg.request = m.request;
	enum kv_status status = call_run(walk->client, &call, err);
	if (status == KV_NOT_FOUND)
		status = client_error(err, KV_INTERNAL, "the node does not know partition %u", m.request.partition);
	if (status != KV_OK) {
		reply_unref(call.request.reply);
		return status;
	}

	walk->page = call.request.reply;
	walk->next_item = 0;
	return KV_OK;
}

static bool is_inside_page(const struct scan_walk *walk)
{
	return walk->page && walk->next_item < walk->page->msg.result.item_count;
}

/* The present page is used up: on to where the next one begins. */
static void leave_page(struct scan_walk *walk)
{
	scan_pager_advance(&walk->pager, walk->page->msg.result.cursor, scan_walk_map(walk)->partitions);
	reply_unref(TAKE_PTR(walk->page));
}

enum kv_status scan_walk_next(struct scan_walk *walk, const struct scan_item **ret, struct kv_error *err)
{
	while (!is_inside_page(walk)) {
		if (walk->page)
			leave_page(walk);
		skip_foreign(walk);
		if (walk->pager.partition >= scan_walk_map(walk)->partitions)
			return KV_NOT_FOUND;
		enum kv_status status = fetch_page(walk, err);
		if (status != KV_OK)
			return status;
	}
	*ret = &walk->page->msg.result.items[walk->next_item++];
	return KV_OK;
}

bool scan_walk_tell(const struct scan_walk *walk, struct buf *out)
{
	uint32_t partitions = scan_walk_map(walk)->partitions;
	bool inside_page = is_inside_page(walk);
	struct slice start = walk->page ? walk->page->msg.result.cursor : buf_slice(&walk->pager.cursor);
	bool used_up = walk->page && !inside_page && start.size == 0;
	uint32_t partition = walk->pager.partition + used_up;
	if (partition >= partitions || (walk->pager.indexed && used_up))
		return false;
	const struct scan_item *last =
		walk->page && walk->next_item > 0 ? &walk->page->msg.result.items[walk->next_item - 1] : NULL;
	KV_ASSERT(last || !inside_page); /* a page is fetched to return its first item */
	if (walk->pager.indexed) {
		buf_append_slice(out, last ? last->key : start);
		return true;
	}
	buf_append_le16(out, (uint16_t)partition);
	if (inside_page)
		scan_position_append(out, scan_position_of(last, &walk->request, partitions));
	else
		buf_append_slice(out, start);
	return true;
}

bool scan_walk_seek(struct scan_walk *walk, struct slice position)
{
	struct reader r = reader_of(position);
	uint16_t partition = reader_le16(&r);
	if (r.failed || r.rest.size > CURSOR_SIZE_MAX || partition >= scan_walk_map(walk)->partitions)
		return false;
	scan_pager_seek(&walk->pager, /* indexed= */ false, partition, r.rest);
	return true;
}

void scan_walk_restart(struct scan_walk *walk, bool indexed, struct slice after)
{
	KV_ASSERT(indexed || after.size == 0);
	reply_unref(TAKE_PTR(walk->page));
	scan_pager_seek(&walk->pager, indexed, 0, after);
}

void scan_walk_release(struct scan_walk *walk)
{
	reply_unref(walk->map);
	reply_unref(walk->page);
	buf_release(&walk->pager.cursor);
}
