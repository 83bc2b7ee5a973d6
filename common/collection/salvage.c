/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/salvage.h"

#include "base/arena.h"
#include "base/hash.h"
#include "base/hmap.h"
#include "collection/builder.h"
#include "collection/limits.h"
#include "collection/node.h"
#include "collection/page_place.h"
#include "collection/stream_control.h"
#include "collection/stream_mend.h"

enum { NUMBERS_BEYOND = 4096 }; /* tried after the last known page: the root may be older than the pages */

struct salvage_page {
	struct hmap_node by_number;
	uint64_t number, stamp;
	struct coll_node node;
	uint8_t height;
	bool used;  /* its items are accounted for */
	bool named; /* by another page */
};

/** Consecutive items: a run, or a hole if the piece has no data. */
struct salvage_stretch {
	struct coll_piece piece;
	uint64_t number; /* of the page that has them, or should */
	uint8_t height;  /* of that page; COLL_HEIGHT_MAX for the root */
	bool uncertain;
};

struct stretches {
	struct salvage_stretch *at;
	size_t count;
};

/** A stray that no page names. A list that grew at its tail has its leaves in the order of their numbers. */
struct orphan {
	uint64_t first_leaf;
	struct salvage_page *page;
};

/** The places between which a tree has a hole. */
struct gap {
	struct coll_place after, before;
	bool is_first, is_last;
};

struct salvage_work {
	struct coll_parts *parts;
	struct coll_top top;
	struct arena bytes;
	struct hmap pages;
	bool has_strays;
	bool has_two_ages; /* the strays may be newer than the root, and then have items outside its holes */
	struct orphan *orphans;
	size_t orphan_count, orphans_placed;
	struct stretches found;
	struct buf gaps[TREES_MAX]; /* of struct gap, ascending */
};

static void stretches_release(struct stretches *s) { free(s->at); }

#define STRETCHES(name) CLEANUP(stretches_release) struct stretches name = {0}

static void add(struct stretches *s, struct salvage_stretch stretch)
{
	if ((s->count & (s->count + 1)) == 0)
		s->at = xrealloc(s->at, 2 * (s->count + 1) * sizeof *s->at);
	s->at[s->count++] = stretch;
}

/* ---- pages ---- */

static bool has_sound_items(enum value_type type, const struct coll_node *node)
{
	for (uint32_t i = 0; i < node->piece_count; i++) {
		struct reader in = coll_run_reader(&node->pieces[i]);
		for (uint32_t n = 0; node->pieces[i].data && n < node->pieces[i].count; n++) {
			if (__builtin_isnan(coll_read_item(&in, type).score) || in.failed)
				return false;
		}
	}
	return true;
}

static bool decode(const struct salvage_work *w, struct slice bytes, struct coll_node *node)
{
	return coll_page_decode(bytes, node) && has_sound_items(w->parts->type, node);
}

static struct salvage_page *find(const struct salvage_work *w, uint64_t number)
{
	struct hmap_node *node = hmap_first_same(&w->pages, hash_u64(number));
	while (node && container_of(node, struct salvage_page, by_number)->number != number)
		node = hmap_next_same(node);
	return node ? container_of(node, struct salvage_page, by_number) : NULL;
}

/** NULL if the page is absent or malformed. It may have another stamp. */
static struct salvage_page *load(struct salvage_work *w, uint64_t number, uint64_t stamp)
{
	CLEANUP(buf_release) struct buf bytes = BUF_INIT;
	struct salvage_page *page = find(w, number);
	if (!page)
		w->parts->read(w->parts, &(struct coll_ref){w->top.root.tree, number, stamp}, &bytes);
	if (bytes.size == 0 || bytes.data[0] == COLL_FORMAT_EXPIRY_PAGE)
		return page;
	struct coll_node node = {0};
	if (!decode(w, arena_copy(&w->bytes, buf_slice(&bytes)), &node)) {
		coll_node_release(&node);
		return NULL;
	}
	page = xmalloc(sizeof *page);
	*page = (struct salvage_page){.number = number, .stamp = coll_page_stamp(buf_slice(&bytes)), .node = node};
	page->height = node.child_count > 0 ? (uint8_t)(node.children->height + 1) : 0;
	hmap_add(&w->pages, &page->by_number, hash_u64(number));
	return page;
}

/* NOLINTBEGIN(misc-no-recursion): each level is one lower, from at most COLL_HEIGHT_MAX */

/** Whether all pages below NODE are there. It keeps none of them. */
static bool is_whole(const struct salvage_work *w, const struct coll_node *node)
{
	for (uint32_t i = 0; i < node->child_count; i++) {
		CLEANUP(buf_release) struct buf bytes = BUF_INIT;
		COLL_NODE(page);
		const struct coll_child *child = &node->children[i];
		w->parts->read(w->parts, &(struct coll_ref){w->top.root.tree, child->number, child->stamp}, &bytes);
		if (!decode(w, buf_slice(&bytes), &page) ||
		    !coll_page_is(child, coll_page_stamp(buf_slice(&bytes)), &page) || !is_whole(w, &page))
			return false;
	}
	return true;
}

/** Appends the items of PAGE, with a hole for each page below it that is not the one that its parent names. */
static void expand(struct salvage_work *w, struct salvage_page *page, struct stretches *out)
{
	STRETCHES(below);
	page->used = true;
	for (uint32_t i = 0; i < page->node.child_count; i++) {
		const struct coll_child *child = &page->node.children[i];
		struct salvage_page *stored = load(w, child->number, child->stamp);
		if (stored && !stored->used && coll_page_is(child, stored->stamp, &stored->node)) {
			expand(w, stored, &below);
			continue;
		}
		w->has_strays |= stored || child->height > 0;
		w->has_two_ages |= stored != NULL;
		add(&below,
		    (struct salvage_stretch){coll_range(0, child->count), child->number, .height = child->height});
	}
	uint64_t at = 0;
	for (size_t i = 0, next = 0; i < page->node.piece_count; i++) {
		const struct coll_piece *piece = &page->node.pieces[i];
		if (piece->data)
			add(out, (struct salvage_stretch){*piece, page->number, .height = page->height});
		while (!piece->data && at < piece->first + piece->count) {
			KV_ASSERT(next < below.count);
			bool keeps = at >= piece->first;
			uint64_t wanted = piece->first + (keeps ? piece->count : 0) - at;
			struct salvage_stretch part = below.at[next];
			part.piece = coll_piece_take(&below.at[next].piece, w->parts->type,
						     (uint32_t)MIN(wanted, part.piece.count));
			if (keeps)
				add(out, part);
			at += part.piece.count;
			next += below.at[next].piece.count == 0;
		}
	}
}

/* ---- strays ---- */

static void fill(struct salvage_work *w, const struct stretches *items, uint64_t leaf_limit, uint32_t depth);

static void adopt(struct salvage_work *w, struct salvage_page *stray, uint64_t leaf_limit, uint32_t depth)
{
	STRETCHES(items);
	if (!stray || stray->used || depth > COLL_HEIGHT_MAX)
		return;
	expand(w, stray, &items);
	fill(w, &items, leaf_limit, depth + 1);
}

static void adopt_orphans(struct salvage_work *w, uint64_t leaf_limit, uint32_t depth)
{
	while (depth < COLL_HEIGHT_MAX / 2 && w->orphans_placed < w->orphan_count &&
	       w->orphans[w->orphans_placed].first_leaf < leaf_limit)
		adopt(w, w->orphans[w->orphans_placed++].page, leaf_limit, depth);
}

/** Adds ITEMS to those found, with strays in their holes. LEAF_LIMIT is the number of the leaf that follows them. */
static void fill(struct salvage_work *w, const struct stretches *items, uint64_t leaf_limit, uint32_t depth)
{
	for (size_t i = 0, leaf = 0; i < items->count; i++) {
		struct salvage_stretch s = items->at[i];
		s.uncertain = depth > 0;
		if (s.piece.data) {
			add(&w->found, s);
			continue;
		}
		while (leaf < items->count && (leaf <= i || items->at[leaf].height > 0))
			leaf++;
		uint64_t limit = leaf < items->count ? items->at[leaf].number : leaf_limit;
		struct salvage_page *stray = find(w, s.number);
		adopt(w, stray, limit, depth);
		if (stray || s.height > 0)
			adopt_orphans(w, limit, depth);
	}
}

/* NOLINTEND(misc-no-recursion) */

static uint64_t first_leaf(const struct salvage_work *w, const struct salvage_page *page)
{
	for (const struct salvage_page *below; page->height > 0; page = below) {
		below = NULL;
		for (uint32_t i = 0; !below && i < page->node.child_count; i++)
			below = find(w, page->node.children[i].number);
		if (!below || below->height >= page->height)
			break;
	}
	return page->number;
}

static int by_first_leaf(const void *left, const void *right)
{
	const struct orphan *a = left, *b = right;
	return (a->first_leaf > b->first_leaf) - (a->first_leaf < b->first_leaf);
}

static void name_children(const struct salvage_work *w, const struct coll_node *node)
{
	for (uint32_t i = 0; i < node->child_count; i++) {
		struct salvage_page *child = find(w, node->children[i].number);
		if (child)
			child->named = true;
	}
}

static void load_all(struct salvage_work *w)
{
	const struct coll_root *root = &w->top.root;
	uint64_t number = page_place_start_of(root->next_page);
	for (uint32_t missed = 0; missed < NUMBERS_BEYOND; number++) {
		number = page_place_next(root->tree, number);
		if (load(w, number, COLL_STAMP_ANY))
			missed = 0;
		else if (number >= root->next_page)
			missed++;
	}
}

static void find_orphans(struct salvage_work *w)
{
	load_all(w);
	for (struct hmap_node *node = hmap_first(&w->pages); node; node = hmap_next(&w->pages, node))
		name_children(w, &container_of(node, struct salvage_page, by_number)->node);
	w->orphans = xcalloc(w->pages.count + 1, sizeof *w->orphans);
	for (struct hmap_node *node = hmap_first(&w->pages); node; node = hmap_next(&w->pages, node)) {
		struct salvage_page *page = container_of(node, struct salvage_page, by_number);
		if (!page->named && !page->used)
			w->orphans[w->orphan_count++] = (struct orphan){first_leaf(w, page), page};
	}
	qsort(w->orphans, w->orphan_count, sizeof *w->orphans, by_first_leaf);
}

/* ---- items ---- */

static struct coll_place place_in(const struct salvage_work *w, uint32_t tree, const struct coll_item *item)
{
	return coll_place_of(tree == TREE_INDEX ? ORDER_HASH : coll_order_of(w->parts->type, /* paged= */ true),
			     item);
}

static struct coll_place place_at(const struct salvage_work *w, uint32_t tree, struct coll_piece run, bool last)
{
	coll_piece_take(&run, w->parts->type, last ? run.count - 1 : 0);
	struct reader in = coll_run_reader(&run);
	const struct coll_item item = coll_read_item(&in, w->parts->type);
	return place_in(w, tree, &item);
}

static void note_gaps(struct salvage_work *w, uint32_t tree, const struct stretches *items)
{
	for (size_t from = 0, to = 0; from < items->count; from = ++to) {
		while (to < items->count && !items->at[to].piece.data)
			to++;
		if (to == from)
			continue;
		struct gap gap = {.is_first = from == 0, .is_last = to == items->count};
		if (!gap.is_first)
			gap.after = place_at(w, tree, items->at[from - 1].piece, /* last= */ true);
		if (!gap.is_last)
			gap.before = place_at(w, tree, items->at[to].piece, /* last= */ false);
		buf_append(&w->gaps[tree], &gap, sizeof gap);
	}
}

static int compare_with_gap(const void *key, const void *element)
{
	const struct coll_place *place = key;
	const struct gap *gap = element;
	if (!gap->is_first && !coll_place_before(gap->after, *place))
		return -1;
	return !gap->is_last && !coll_place_before(*place, gap->before);
}

/** Outside its holes a tree is exact, so an uncertain item there has been removed or overwritten. */
static bool may_exist(const struct salvage_work *w, const struct coll_item *item)
{
	for (uint32_t tree = 0; w->parts->type != VALUE_LIST && !w->has_two_ages && tree < w->top.tree_count;
	     tree++) {
		const struct coll_place place = place_in(w, tree, item);
		const struct buf *gaps = &w->gaps[tree];
		if (gaps->size == 0 || !bsearch(&place, gaps->data, gaps->size / sizeof(struct gap),
						sizeof(struct gap), compare_with_gap))
			return false;
	}
	return true;
}

/** Changes move down a tree, so the higher of two uncertain items is the newer. The builder keeps the last. */
static int by_trust(const void *left, const void *right)
{
	const struct salvage_stretch *a = left, *b = right;
	return a->uncertain != b->uncertain ? b->uncertain - a->uncertain : a->height - b->height;
}

static bool is_entry(const struct salvage_work *w, const struct coll_item *item)
{
	return w->parts->type == VALUE_STREAM && item->member.size == STREAM_ID_SIZE;
}

/** Replaces OUT with a plain value, and returns the number of its items. */
static uint32_t build(const struct salvage_work *w, bool with_uncertain, struct buf *out)
{
	CLEANUP(coll_builder_release) struct coll_builder builder = coll_builder_of(w->parts->type);
	struct coll_item last = {0}; /* only the last entry of a stream may be a removed one (stream.h) */
	for (size_t i = 0; i < w->found.count; i++) {
		const struct salvage_stretch *s = &w->found.at[i];
		struct reader in = coll_run_reader(&s->piece);
		for (uint32_t n = 0; n < s->piece.count && (with_uncertain || !s->uncertain); n++) {
			const struct coll_item item = coll_read_item(&in, builder.type);
			if (s->uncertain && !may_exist(w, &item))
				continue;
			if (is_entry(w, &item) && slice_compare(item.member, last.member) >= 0)
				last = item;
			if (!is_entry(w, &item) || stream_has_fields(item))
				coll_builder_add(&builder, &item);
		}
	}
	if (last.member.size > 0)
		coll_builder_add(&builder, &last);
	buf_clear(out);
	uint32_t count = coll_builder_finish(&builder, out);
	return builder.type == VALUE_STREAM ? stream_mend(out) : count;
}

static void collect(struct salvage_work *w)
{
	struct stretches certain[TREES_MAX] = {0};
	for (uint32_t tree = 0; tree < TREES_MAX; tree++) {
		expand(w, &(struct salvage_page){.node = w->top.nodes[tree], .height = COLL_HEIGHT_MAX},
		       &certain[tree]);
		note_gaps(w, tree, &certain[tree]);
	}
	if (w->has_strays)
		find_orphans(w);
	for (uint32_t tree = 0; tree < TREES_MAX; tree++) {
		fill(w, &certain[tree], UINT64_MAX, /* depth= */ 0);
		stretches_release(&certain[tree]);
	}
	if (w->gaps[TREE_ITEMS].size > 0)
		adopt_orphans(w, UINT64_MAX, /* depth= */ 0);
	if (w->parts->type != VALUE_LIST && w->found.count > 0)
		qsort(w->found.at, w->found.count, sizeof *w->found.at, by_trust);
}

static void work_release(struct salvage_work *w)
{
	for (struct hmap_node *node = hmap_first(&w->pages), *next; node; node = next) {
		struct salvage_page *page = container_of(node, struct salvage_page, by_number);
		next = hmap_next(&w->pages, node);
		coll_node_release(&page->node);
		free(page);
	}
	for (uint32_t tree = 0; tree < TREES_MAX; tree++)
		buf_release(&w->gaps[tree]);
	hmap_release(&w->pages);
	free(w->orphans);
	stretches_release(&w->found);
	arena_release(&w->bytes);
	coll_top_release(&w->top);
}

bool coll_salvage(struct coll_parts *parts, struct coll_salvage *ret)
{
	KV_ASSERT(parts->number == 0 && parts->salvaged.size == 0);
	CLEANUP(work_release) struct salvage_work w = {.parts = parts, .bytes = ARENA_INIT(SIZE_MAX)};
	bool sound = coll_top_decode(parts->type, parts->root, &w.top) &&
		     has_sound_items(parts->type, &w.top.nodes[TREE_ITEMS]) &&
		     has_sound_items(parts->type, &w.top.nodes[TREE_INDEX]);
	*ret = (struct coll_salvage){.expected = w.top.root.count, .kept = sound ? w.top.root.count : 0};
	if (!sound || is_whole(&w, &w.top.nodes[TREE_ITEMS]))
		return !sound;

	/* The index of a hash has no values. */
	if (w.top.has_expiry) {
		coll_node_release(&w.top.nodes[TREE_INDEX]);
		w.top.tree_count = 1;
	}
	collect(&w);
	uint32_t certain = build(&w, /* with_uncertain= */ false, &parts->salvaged);
	ret->kept = build(&w, /* with_uncertain= */ true, &parts->salvaged);
	ret->uncertain = ret->kept - MIN(certain, ret->kept);
	parts->rest = coll_iter_of(parts->type, buf_slice(&parts->salvaged));
	return true;
}

void coll_salvage_describe(const struct coll_salvage *salvage, struct buf *out)
{
	buf_printf(out, "lacks pages: %u items are left of %u", salvage->kept, salvage->expected);
	if (salvage->uncertain > 0)
		buf_printf(out, ", and %u of them may be outdated", salvage->uncertain);
}
