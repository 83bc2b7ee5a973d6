/* SPDX-License-Identifier: Apache-2.0 */
/* The headers of roots and pages, around their nodes. */
#include "collection/page.h"

#include "collection/node.h"

enum { REMOVED_SHARE = 4 }; /* removals do not make a root larger, so they can wait longer */

void coll_page_encode(const struct coll_node *node, enum coll_order order, uint64_t stamp, struct buf *out)
{
	KV_ASSERT(stamp != 0);
	buf_append_u8(out, order == ORDER_EXPIRY ? COLL_FORMAT_EXPIRY_PAGE : COLL_FORMAT_PAGE);
	buf_append_le64(out, stamp);
	coll_node_encode(node, /* serials= */ false, out);
}

static uint64_t read_stamp(struct reader *in)
{
	uint8_t format = reader_u8(in);
	return format == COLL_FORMAT_PAGE || format == COLL_FORMAT_EXPIRY_PAGE ? reader_le64(in) : 0;
}

uint64_t coll_page_stamp(struct slice page)
{
	struct reader in = reader_of(page);
	return read_stamp(&in);
}

bool coll_page_decode(struct slice page, struct coll_node *node)
{
	struct reader in = reader_of(page);
	return read_stamp(&in) != 0 && coll_node_decode(&in, /* serials= */ false, node) && in.rest.size == 0;
}

bool coll_page_is(const struct coll_child *child, uint64_t stamp, const struct coll_node *node)
{
	bool is = stamp == child->stamp && node->count == child->count &&
		  (node->child_count == 0) == (child->height == 0);
	for (uint32_t i = 0; is && i < node->child_count; i++)
		is = node->children[i].height + 1 == child->height;
	return is;
}

enum coll_status coll_page_load(const struct coll_pages *pages, uint64_t tree, const struct coll_child *child,
				struct coll_node *node)
{
	const struct coll_ref ref = {tree, child->number, child->stamp};
	return coll_page_take(pages ? pages->get(pages->context, &ref) : slice_of(NULL, 0), child, node);
}

enum coll_status coll_page_take(struct slice page, const struct coll_child *child, struct coll_node *node)
{
	if (page.size == 0)
		return COLL_MISSING;
	bool sound = coll_page_decode(page, node) && coll_page_is(child, coll_page_stamp(page), node);
	return sound ? COLL_DONE : COLL_MALFORMED;
}

void coll_top_release(struct coll_top *top)
{
	for (uint32_t i = 0; i < TREES_MAX; i++)
		coll_node_release(&top->nodes[i]);
}

void coll_top_encode(const struct coll_top *top, struct buf *out)
{
	const struct coll_node *index = &top->nodes[TREE_INDEX];
	bool has_expiry = top->has_expiry && (index->count > 0 || index->child_count > 0);
	uint32_t tree_count = top->has_expiry && !has_expiry ? 1 : top->tree_count;
	uint64_t weight = 0;
	for (const struct coll_node *node = top->nodes; node != top->nodes + tree_count; node++) {
		KV_ASSERT(node->child_count <= 1);
		KV_ASSERT(has_expiry || node->count == top->nodes->count);
		uint64_t own = MAX(coll_node_buffered(node), coll_node_weight(node) / REMOVED_SHARE);
		weight += node->child_count && node->children->debt ? UINT32_MAX : own;
	}
	buf_append_u8(out, has_expiry ? COLL_FORMAT_EXPIRING_ROOT : COLL_FORMAT_ROOT);
	buf_append_le32(out, (uint32_t)top->nodes->count);
	buf_append_le64(out, top->root.tree);
	buf_append_le64(out, top->root.stamp);
	coll_append_number(out, top->root.next_page);
	coll_append_number(out, top->root.size ? top->root.size : COLL_HEADER_SIZE + coll_node_size(top->nodes));
	coll_append_number(out, top->serial);
	buf_append_le32(out, (uint32_t)MIN(weight, UINT32_MAX));
	buf_append_u8(out, (uint8_t)tree_count);
	if (has_expiry) {
		coll_append_number(out, index->count);
		coll_append_number(out, top->root.expiring.first_ms);
		coll_append_number(out, top->root.expiring.last_ms);
	}
	for (uint32_t i = 0; i < tree_count; i++)
		coll_node_encode(&top->nodes[i], /* serials= */ true, out);
}

static bool decode_expiring(struct reader *in, struct coll_top *top)
{
	struct coll_expiring *e = &top->root.expiring;
	uint64_t count = coll_read_number(in);
	e->count = (uint32_t)count;
	e->first_ms = coll_read_number(in);
	e->last_ms = coll_read_number(in);
	if (top->tree_count != TREES_MAX || count > top->root.count)
		return false;
	return count == 0 ? e->first_ms == 0 && e->last_ms == 0 : e->first_ms != 0 && e->first_ms <= e->last_ms;
}

bool coll_top_decode_header(struct reader *in, struct coll_top *top)
{
	uint8_t format = reader_u8(in);
	if (format != COLL_FORMAT_ROOT && format != COLL_FORMAT_EXPIRING_ROOT)
		return false;
	top->has_expiry = format == COLL_FORMAT_EXPIRING_ROOT;
	top->root.expiring = (struct coll_expiring){0};
	top->root.count = reader_le32(in);
	top->root.tree = reader_le64(in);
	top->root.stamp = reader_le64(in);
	top->root.next_page = coll_read_number(in);
	top->root.size = coll_read_number(in);
	top->serial = coll_read_number(in);
	top->weight = reader_le32(in);
	top->tree_count = reader_u8(in);
	if (top->has_expiry && !decode_expiring(in, top))
		return false;
	return !in->failed && top->root.count > 0 && top->root.next_page > 0 && top->tree_count >= 1 &&
	       top->tree_count <= TREES_MAX;
}

static bool decode_top(struct slice value, struct coll_top *top)
{
	struct reader in = reader_of(value);
	if (!coll_top_decode_header(&in, top))
		return false;
	for (struct coll_node *node = top->nodes; node != top->nodes + top->tree_count; node++) {
		uint32_t count = top->has_expiry && node != top->nodes ? top->root.expiring.count : top->root.count;
		if (!coll_node_decode(&in, /* serials= */ true, node) || node->child_count > 1 ||
		    node->count != count)
			return false;
	}
	return in.rest.size == 0;
}

bool coll_top_decode(enum value_type type, struct slice value, struct coll_top *top)
{
	if (!decode_top(value, top))
		return false;
	return top->has_expiry ? type == VALUE_HASH : top->tree_count == (type == VALUE_ZSET ? TREES_MAX : 1);
}

bool coll_root_read(struct slice value, struct coll_root *ret)
{
	struct reader in = reader_of(value);
	struct coll_top top;
	if (!coll_top_decode_header(&in, &top))
		return false;
	*ret = top.root;
	return true;
}

bool coll_children(struct slice bytes, uint64_t tree, struct buf *refs)
{
	COLL_TOP(top);
	if (!(coll_page_stamp(bytes) ? coll_page_decode(bytes, top.nodes) : decode_top(bytes, &top)))
		return false;
	for (const struct coll_node *node = top.nodes; node != top.nodes + TREES_MAX; node++) {
		for (uint32_t i = 0; i < node->child_count; i++) {
			const struct coll_ref ref = {tree, node->children[i].number, node->children[i].stamp};
			buf_append(refs, &ref, sizeof ref);
		}
	}
	return true;
}
