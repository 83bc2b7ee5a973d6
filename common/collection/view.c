/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/view.h"

#include "base/decimal.h"
#include "collection/field_expiry.h"

enum {
	PASSES_MAX = 16, /* linear searches that cost about as much as building an index */
	UNINDEXED_ITEMS_MAX = 32,
	ROOT_HEADER_SIZE_MAX = 256,
};

struct coll_view *coll_view_new(enum value_type type)
{
	struct coll_view *view = xcalloc(1, sizeof *view);
	view->type = view->trees[TREE_ITEMS].type = view->trees[TREE_INDEX].type = type;
	view->tree_count = 1;
	view->trees[TREE_ITEMS].order = coll_order_of(type, /* paged= */ false);
	view->trees[TREE_INDEX].order = coll_index_order(type);
	view->arena = ARENA_INIT(SIZE_MAX);
	return view;
}

struct coll_view *coll_view_open(enum value_type type, struct slice value)
{
	COLL_TOP(top);
	bool paged = coll_is_root(type, value);
	if (!(paged ? coll_top_decode(type, value, &top) : coll_plain_decode(type, value, top.nodes)))
		return NULL;
	struct coll_view *view = coll_view_new(type);
	view->count = (uint32_t)top.nodes->count;
	view->paged = paged;
	view->has_expiry = coll_has_expiry(type, value);
	view->root = top.root;
	view->serial = paged ? top.serial : view->count;
	view->tree_count = paged ? top.tree_count : 1;
	view->trees[TREE_ITEMS].order = coll_order_of(type, paged);
	for (uint32_t i = 0; i < view->tree_count; i++) {
		view->trees[i].id = top.root.tree;
		view->trees[i].rope = coll_rope_of(&top.nodes[i], &view->arena);
		if (top.nodes[i].child_count > 0)
			view->trees[i].child = *top.nodes[i].children;
	}
	return view;
}

struct coll_view *coll_view_adopt(enum value_type type, struct buf *value)
{
	struct coll_view *view = coll_view_open(type, buf_slice(value));
	if (view)
		view->owned[TREE_ITEMS] = *value;
	else
		buf_release(value);
	*value = BUF_INIT;
	return view;
}

void coll_view_free(struct coll_view *view)
{
	if (!view)
		return;
	for (uint32_t i = 0; i < TREES_MAX; i++) {
		coll_tree_release(&view->trees[i]);
		buf_release(&view->owned[i]);
	}
	arena_release(&view->arena);
	free(view);
}

void coll_view_attach(struct coll_view *view, const struct coll_pages *pages, struct coll_effort *effort)
{
	for (uint32_t i = 0; i < TREES_MAX; i++) {
		coll_tree_forget(&view->trees[i]);
		view->trees[i].pages = pages;
		view->trees[i].effort = effort;
	}
}

static bool has_expiring_item(const struct coll_node *hash)
{
	for (uint32_t i = 0; i < hash->piece_count; i++) {
		struct reader in = coll_run_reader(&hash->pieces[i]);
		for (uint32_t left = hash->pieces[i].count; left > 0; left--) {
			if (coll_read_item(&in, VALUE_HASH).expires_ms != 0)
				return true;
		}
	}
	return false;
}

void coll_view_encode(const struct coll_view *view, struct buf *out)
{
	if (view->count == 0)
		return;
	CLEANUP(coll_top_release)
	struct coll_top top = {.root = view->root,
			       .serial = view->serial,
			       .tree_count = view->paged ? view->tree_count : 1,
			       .has_expiry = view->has_expiry};
	for (uint32_t i = 0; i < top.tree_count; i++) {
		if (view->trees[i].child.number != 0)
			coll_node_add_child(&top.nodes[i], &view->trees[i].child);
		coll_node_reserve(&top.nodes[i], (uint32_t)view->trees[i].rope.piece_count);
		coll_rope_list(&view->trees[i].rope, &top.nodes[i]);
	}
	KV_ASSERT(top.nodes->count == view->count);
	buf_reserve(out, coll_view_size(view));
	if (view->paged) {
		coll_top_encode(&top, out);
		return;
	}
	size_t start = out->size;
	coll_append_header(out, view->count);
	if (view->has_expiry && has_expiring_item(top.nodes))
		out->data[start] = COLL_FORMAT_EXPIRING;
	for (uint32_t i = 0; i < top.nodes->piece_count; i++)
		buf_append(out, top.nodes->pieces[i].data, top.nodes->pieces[i].size);
}

size_t coll_view_memory(const struct coll_view *view)
{
	size_t size = view ? sizeof *view + view->arena.used : 0;
	for (uint32_t i = 0; view && i < TREES_MAX; i++)
		size += view->owned[i].size;
	return size;
}

size_t coll_view_size(const struct coll_view *view)
{
	if (!view->paged)
		return COLL_HEADER_SIZE + view->trees->rope.run_size;
	size_t size = ROOT_HEADER_SIZE_MAX;
	for (uint32_t i = 0; i < view->tree_count; i++)
		size += view->trees[i].rope.run_size + view->trees[i].rope.piece_count * PIECE_SIZE_GUESS;
	return size;
}

/** Gives a plain sorted set its second tree. */
static void build_index(struct coll_view *view)
{
	KV_ASSERT(!view->paged && view->owned[TREE_INDEX].size == 0);
	COLL_NODE(node);
	CLEANUP(buf_release) struct buf plain = BUF_INIT;
	CLEANUP(coll_hash_sort_release) struct coll_hash_sort sort = {0};
	coll_view_encode(view, &plain);
	bool sound = coll_hash_sort_run(&sort, view->type, buf_slice(&plain), &(struct coll_effort){0}) &&
		     coll_plain_decode(view->type, buf_slice(&sort.sorted), &node);
	KV_ASSERT(sound);
	view->owned[TREE_INDEX] = sort.sorted;
	sort.sorted = BUF_INIT;
	coll_tree_forget(&view->trees[TREE_INDEX]);
	view->trees[TREE_INDEX].rope = coll_rope_of(&node, &view->arena);
	view->tree_count = TREES_MAX;
}

bool coll_view_expect(struct coll_view *view, uint32_t lookups)
{
	if (coll_view_members(view)->order != ORDER_SCORE || view->count <= UNINDEXED_ITEMS_MAX ||
	    (uint64_t)view->passes + lookups <= PASSES_MAX)
		return true;
	if (!coll_step(view->trees->effort, view->count))
		return false;
	build_index(view);
	return true;
}

bool coll_view_find(struct coll_view *view, struct slice member, uint32_t *position, struct coll_item *ret)
{
	struct coll_tree *tree = coll_view_members(view);
	if (tree->order != ORDER_SCORE)
		return coll_tree_find(tree, coll_place_of(tree->order, &(struct coll_item){.member = member}),
				      position, ret);
	view->passes++;
	tree->effort->spent += view->count;
	for (*position = 0; *position < view->count; ++*position) {
		struct coll_item item = coll_tree_at(tree, *position);
		if (slice_equal(item.member, member)) {
			*ret = item;
			return true;
		}
	}
	return false;
}

enum coll_compactness coll_view_compactness(struct coll_view *view)
{
	enum { FIELDS_MAX = 512, INTEGERS_MAX = 512, MEMBERS_MAX = 128, STRING_SIZE_MAX = 64 };
	if (view->paged || view->has_expiry)
		return COMPACT_NOT;

	bool is_small = view->count <= (view->type == VALUE_HASH ? FIELDS_MAX : MEMBERS_MAX);
	bool has_only_integers = view->type == VALUE_SET && view->count <= INTEGERS_MAX;
	for (uint32_t i = 0; (is_small || has_only_integers) && i < view->count; i++) {
		const struct coll_item item = coll_tree_at(view->trees, i);
		is_small &= MAX(item.member.size, item.value.size) <= STRING_SIZE_MAX;
		has_only_integers = has_only_integers && decimal_parse(item.member, &(int64_t){0});
	}
	if (has_only_integers)
		return COMPACT_INTEGERS;
	return is_small ? COMPACT_SMALL : COMPACT_NOT;
}

void coll_view_allow_expiry(struct coll_view *view)
{
	KV_ASSERT(view->type == VALUE_HASH);
	view->has_expiry = true;
	if (view->paged)
		view->tree_count = TREES_MAX;
}

uint32_t coll_view_expired(struct coll_view *view, uint64_t now_ms)
{
	const struct coll_expiring *e = &view->root.expiring;
	if (!view->has_expiry || (view->paged && now_ms < e->first_ms))
		return 0;
	if (view->paged && now_ms >= e->last_ms)
		return e->count;
	if (view->paged)
		return coll_tree_rank(&view->trees[TREE_INDEX], (struct coll_place){.prefix = now_ms + 1});

	uint32_t count = 0;
	for (uint32_t i = 0; i < view->count; i++) {
		const struct coll_item item = coll_tree_at(view->trees, i);
		if (coll_item_has_expired(&item, now_ms))
			count++;
	}
	return count;
}

bool coll_view_is_alive(struct coll_view *view, uint64_t now_ms)
{
	if (!view->has_expiry)
		return view->count > 0;
	if (view->paged)
		return view->root.expiring.count < view->count || view->root.expiring.last_ms > now_ms;

	for (uint32_t i = 0; i < view->count; i++) {
		const struct coll_item item = coll_tree_at(view->trees, i);
		if (!coll_item_has_expired(&item, now_ms))
			return true;
	}
	return false;
}

struct coll_span coll_view_end(const struct coll_view *view, bool last, int64_t count)
{
	KV_ASSERT(count >= 0);
	uint32_t taken = (uint32_t)MIN(count, (int64_t)view->count);
	return last ? (struct coll_span){view->count - taken, view->count} : (struct coll_span){0, taken};
}

struct coll_span coll_view_ranks(const struct coll_view *view, int64_t first, int64_t last)
{
	int64_t count = view->count;
	first = first < 0 ? MAX(first + count, 0) : first;
	last = last < 0 ? last + count : MIN(last, count - 1);
	return first > last ? (struct coll_span){0, 0} : (struct coll_span){(uint32_t)first, (uint32_t)last + 1};
}
