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
	while (walk->pager.partition < map->partitions && !row_has(map, walk->pager.partition, walk->node))
		scan_pager_advance(&walk->pager, slice_of(NULL, 0), map->partitions);
}

static enum kv_status ask_node(struct scan_walk *walk, const struct msg *m, struct kv_error *err)
{
	struct kv_client *client = walk->cluster.client;
	const struct msg_request *request = &m->request;
	struct call call;
	bool one_node = walk->node != KV_NODE_NONE, indexed = walk->pager.indexed;
	call_init(client, &call, m->opcode,
		  indexed    ? TARGET_KEY
		  : one_node ? TARGET_NODE
			     : TARGET_ROW,
		  RETRY_READ, walk->cluster.timeout_ms);
	call.request.key_hash = walk->route_hash;
	call.request.partition = request->partition;
	call.request.node = walk->node;
	call.request.msg.request = *request;
	enum kv_status status = call_run(client, &call, err);
	if (status == KV_UNSUPPORTED && indexed && scan_walk_map(walk)->feature_level < FEATURE_RANGE)
		(void)client_error(err, status, FEATURE_REFUSAL("the key index needs", FEATURE_RANGE));
	if (status == KV_NOT_FOUND)
		status = client_error(err, KV_INTERNAL, "the node does not know partition %u", request->partition);
	if (status == KV_OK)
		status = scan_page_check(call.request.reply, request, err);
	if (status != KV_OK) {
		reply_unref(call.request.reply);
		return status;
	}
	const struct msg_result *result = &call.request.reply->msg.result;
	walk->page = (struct scan_page){
		.items = calloc(result->item_count + 1, sizeof *result->items),
		.item_count = result->item_count,
		.cursor = result->cursor,
		.reply = call.request.reply,
	};
	if (!walk->page.items) {
		scan_page_release(&walk->page);
		return client_no_memory(err);
	}
	for (uint32_t i = 0; i < result->item_count; i++)
		walk->page.items[i] = result->items[i];
	return KV_OK;
}

static enum kv_status fetch_page(struct scan_walk *walk, struct kv_error *err)
{
	struct msg m = {.request = walk->request};
	scan_pager_fill(&walk->pager, hash_partition(walk->route_hash, scan_walk_map(walk)->partitions), &m);
	if (!walk->pager.indexed && m.request.level != LEVEL_STRONG && m.request.level != LEVEL_SESSION)
		m.request.level = LEVEL_EVENTUAL;
	m.request.limit = walk->rows > 0 ? walk->rows : m.request.limit;
	/* Below this feature level a node may be of release 0.1.0, which reads one replica whatever the request says. */
	bool merges = !walk->pager.indexed && m.request.level == LEVEL_STRONG && !m.request.fences &&
		      scan_walk_map(walk)->feature_level < FEATURE_RANGE;
	enum kv_status status =
		merges ? scan_quorum_read(&walk->cluster, &m.request, &walk->page, err) : ask_node(walk, &m, err);
	walk->has_page = status == KV_OK;
	/* Nodes of earlier releases return an empty page for as few dead rows as the limit. */
	bool dead = walk->has_page && walk->page.item_count == 0 && walk->page.cursor.size > 0;
	walk->rows = dead ? scan_rows_after_dead(m.request.limit) : 0;
	walk->next_item = 0;
	return status;
}

/* The present page is used up: on to where the next one begins. */
static void leave_page(struct scan_walk *walk)
{
	scan_pager_advance(&walk->pager, walk->page.cursor, scan_walk_map(walk)->partitions);
	scan_page_release(&walk->page);
	walk->has_page = false;
}

enum kv_status scan_walk_next(struct scan_walk *walk, const struct scan_item **ret, struct kv_error *err)
{
	while (walk->next_item >= walk->page.item_count) {
		if (walk->has_page)
			leave_page(walk);
		skip_foreign(walk);
		if (walk->pager.partition >= scan_walk_map(walk)->partitions)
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
	struct slice start = walk->has_page ? walk->page.cursor : buf_slice(&walk->pager.cursor);
	bool used_up = walk->has_page && !inside_page && start.size == 0;
	uint32_t partition = walk->pager.partition + used_up;
	if (partition >= partitions || (walk->pager.indexed && used_up))
		return false;
	const struct scan_item *last =
		walk->has_page && walk->next_item > 0 ? &walk->page.items[walk->next_item - 1] : NULL;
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
	scan_page_release(&walk->page);
	walk->has_page = false;
	scan_pager_seek(&walk->pager, indexed, 0, after);
}

void scan_walk_release(struct scan_walk *walk)
{
	reply_unref(walk->cluster.map);
	scan_page_release(&walk->page);
	buf_release(&walk->pager.cursor);
}
