/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/tree.h"

enum {
	INNER_PAGE_MISSES = 8, /* what a missing inner page counts, since more are missing below it */
	AHEAD_RUNS_PER_PAGE = 32,
	SHELF_PAGES = 8,
};

struct coll_level {
	struct coll_child child; /* that was asked for last */
	enum coll_status status;
	struct coll_node node;
	uintptr_t page;   /* the address of the bytes that `node` points into */
	uint32_t *starts; /* of its pieces. A page does not change, so it needs no rope */
};

/** The bytes of these pages may be gone. One is used again only if its source returns it at the same address. */
struct coll_shelf {
	uint32_t count;
	struct coll_level levels[SHELF_PAGES]; /* oldest first */
};

static void level_release(struct coll_level *level)
{
	coll_node_release(&level->node);
	free(level->starts);
}

static struct coll_level unshelve(struct coll_shelf *shelf, uint32_t index)
{
	struct coll_level level = shelf->levels[index];
	memmove(&shelf->levels[index], &shelf->levels[index + 1], (--shelf->count - index) * sizeof level);
	return level;
}

/** Leaves LEVEL zeroed. */
static void shelve(struct coll_tree *tree, struct coll_level *level)
{
	struct coll_level dropped = *level;
	if (level->child.number != 0 && level->status == COLL_DONE) {
		if (!tree->shelf)
			(tree->shelf = xmalloc(sizeof *tree->shelf))->count = 0;
		dropped = tree->shelf->count == SHELF_PAGES ? unshelve(tree->shelf, 0) : (struct coll_level){0};
		tree->shelf->levels[tree->shelf->count++] = *level;
	}
	level_release(&dropped);
	*level = (struct coll_level){0};
}

void coll_tree_release(struct coll_tree *tree)
{
	for (uint32_t i = 0; tree->levels && i <= tree->child.height; i++)
		level_release(&tree->levels[i]);
	for (uint32_t i = 0; tree->shelf && i < tree->shelf->count; i++)
		level_release(&tree->shelf->levels[i]);
	free(TAKE_PTR(tree->levels));
	free(TAKE_PTR(tree->shelf));
}

void coll_tree_forget(struct coll_tree *tree)
{
	tree->window = (struct coll_span){0, 0};
	if (!tree->levels)
		return;
	for (uint32_t i = 0; i <= tree->child.height; i++)
		shelve(tree, &tree->levels[i]);
	free(TAKE_PTR(tree->levels));
}

static void note_starts(struct coll_level *level)
{
	level->starts = xrealloc(level->starts, ((size_t)level->node.piece_count + 1) * sizeof *level->starts);
	for (uint32_t i = 0, start = 0; i < level->node.piece_count; start += level->node.pieces[i++].count)
		level->starts[i] = start;
}

static const struct coll_piece *piece_at(const struct coll_level *level, uint32_t position, uint32_t *ret_start)
{
	uint32_t low = 0;
	KV_ASSERT(position < level->node.count && level->node.piece_count > 0);
	for (uint32_t left = level->node.piece_count; left > 1; left -= left / 2)
		low += level->starts[low + left / 2] <= position ? left / 2 : 0;
	*ret_start = level->starts[low];
	return &level->node.pieces[low];
}

/** Fills the zeroed LEVEL with the page of CHILD. */
static void load(struct coll_tree *tree, const struct coll_child *child, struct coll_level *level)
{
	const struct coll_ref ref = {tree->id, child->number, child->stamp};
	struct slice page = tree->pages ? tree->pages->get(tree->pages->context, &ref) : slice_of(NULL, 0);
	for (uint32_t i = 0; page.size > 0 && tree->shelf && i < tree->shelf->count; i++) {
		const struct coll_level *kept = &tree->shelf->levels[i];
		if (kept->page == (uintptr_t)page.data && kept->child.number == child->number &&
		    coll_page_is(child, kept->child.stamp, &kept->node)) {
			*level = unshelve(tree->shelf, i);
			return;
		}
	}
	level->page = (uintptr_t)page.data;
	level->status = coll_page_take(page, child, &level->node);
	if (level->status == COLL_DONE)
		note_starts(level);
}

/** NULL if the page is missing or malformed. */
static struct coll_level *enter(struct coll_tree *tree, const struct coll_child *child)
{
	KV_ASSERT(child->number != 0);
	KV_ASSERT(child->height <= tree->child.height);
	if (!tree->levels)
		tree->levels = xcalloc(tree->child.height + 1u, sizeof *tree->levels);
	struct coll_level *level = &tree->levels[child->height];
	if (level->child.number != child->number || level->child.count != child->count) {
		shelve(tree, level);
		load(tree, child, level);
		level->child = *child;
		tree->effort->spent += COST_PAGE + level->node.piece_count / 4;
		if (level->status == COLL_MISSING)
			tree->effort->missing += child->height ? INNER_PAGE_MISSES : 1;
		else if (level->status != COLL_DONE)
			tree->effort->malformed = true;
	}
	return level->status == COLL_DONE ? level : NULL;
}

/** Narrows AROUND to the COUNT items of which POSITION is number INDEX. */
static void narrow(struct coll_span *around, uint32_t position, uint32_t index, uint32_t count)
{
	KV_ASSERT(index < count);
	around->from = position - MIN(position - around->from, index);
	around->to = position + MIN(around->to - position, count - index);
}

/**
 * The run that holds POSITION, as its item number *RET_INDEX, or NULL if a page is lacking or SIEVE, if any, rules it out.
 * *AROUND becomes the positions next to it that lie in the same run, or below that page.
 */
static const struct coll_piece *descend(struct coll_tree *tree, uint32_t position, struct coll_span *around,
					const struct coll_sieve *sieve, uint32_t *ret_index)
{
	const struct coll_level *level = NULL;
	const struct coll_child *child = &tree->child;
	*around = (struct coll_span){0, tree->rope.count};
	for (uint32_t at = position, start;;) {
		const struct coll_piece *piece =
			level ? piece_at(level, at, &start) : coll_rope_at(&tree->rope, at, &start);
		narrow(around, position, at - start, piece->count);
		if (piece->data) {
			*ret_index = at - start;
			return piece;
		}
		for (at = at - start + (uint32_t)piece->first; at >= child->count; child++)
			at -= child->count;
		narrow(around, position, at, child->count);
		if (sieve && coll_sieve_find(sieve, &(struct coll_ref){tree->id, child->number, child->stamp}) ==
				     SIFTED_LACKS)
			return NULL;
		level = enter(tree, child);
		if (!level)
			return NULL;
		child = level->node.children;
	}
}

static bool move_window(struct coll_tree *tree, uint32_t position)
{
	struct coll_span around;
	uint32_t index;
	const struct coll_piece *found = descend(tree, position, &around, /* sieve= */ NULL, &index);
	if (!found)
		return false;
	struct coll_piece run = *found;
	coll_piece_take(&run, tree->type, index - (position - around.from));
	tree->window = around;
	tree->next = around.from;
	tree->start = tree->rest = slice_of(run.data, run.size);
	tree->effort->spent += COST_ITEM;
	return true;
}

struct coll_item coll_tree_at(struct coll_tree *tree, uint32_t position)
{
	KV_ASSERT(position < tree->rope.count);
	if ((position < tree->window.from || position >= tree->window.to) && !move_window(tree, position))
		return (struct coll_item){0};
	bool goes_on = position >= tree->next;
	struct reader in = reader_of(goes_on ? tree->rest : tree->start);
	for (uint32_t at = goes_on ? tree->next : tree->window.from; at < position; at++)
		coll_read_item(&in, tree->type);
	struct coll_item item = coll_read_item(&in, tree->type);
	tree->next = position + 1;
	tree->rest = in.rest;
	tree->effort->spent += (item.member.size + item.value.size) / BYTES_PER_COST;
	if (!in.failed && !__builtin_isnan(item.score))
		return item;
	tree->effort->malformed = true;
	return (struct coll_item){0};
}

static void ask_ahead(struct coll_tree *tree, struct coll_span span, bool reverse, const struct coll_sieve *sieve)
{
	uint32_t pages = coll_missing_max(tree->effort), index;
	for (uint32_t i = 0;
	     i < pages * AHEAD_RUNS_PER_PAGE && span.from < span.to && tree->effort->missing < pages; i++) {
		struct coll_span around;
		descend(tree, reverse ? span.to - 1 : span.from, &around, sieve, &index);
		span = reverse ? (struct coll_span){span.from, around.from}
			       : (struct coll_span){around.to, span.to};
	}
}

bool coll_tree_read(struct coll_tree *tree, struct coll_span span, bool reverse, uint32_t index,
		    struct coll_item *ret)
{
	KV_ASSERT(index < coll_span_count(span));
	if (coll_halted(tree->effort) || !coll_step(tree->effort, COST_ITEM))
		return false;
	span = reverse ? (struct coll_span){span.from, span.to - index}
		       : (struct coll_span){span.from + index, span.to};
	*ret = coll_tree_at(tree, reverse ? span.to - 1 : span.from);
	if (tree->effort->missing)
		ask_ahead(tree, span, reverse, /* sieve= */ NULL);
	return !coll_halted(tree->effort);
}

/** Notes the leaf that was entered last, if there is one. */
static void sift(struct coll_tree *tree, struct slice element, struct coll_sieve *sieve)
{
	const struct coll_level *leaf = tree->levels;
	if (!leaf || leaf->child.number == 0 || leaf->status != COLL_DONE)
		return;
	const struct coll_ref ref = {tree->id, leaf->child.number, leaf->child.stamp};
	if (coll_sieve_find(sieve, &ref) != SIFTED_UNKNOWN)
		return;
	bool has = false;
	for (uint32_t i = 0; i < leaf->node.piece_count && !has; i++) {
		const struct coll_piece *piece = &leaf->node.pieces[i];
		struct reader in = coll_run_reader(piece);
		for (uint32_t left = piece->count; left > 0 && !has; left--)
			has = !piece->data || slice_equal(coll_read_item(&in, tree->type).member, element) ||
			      in.failed;
		tree->effort->spent += (uint64_t)piece->count * COST_ITEM + piece->size / BYTES_PER_COST;
	}
	coll_sieve_add(sieve, &ref, has ? SIFTED_HAS : SIFTED_LACKS);
}

uint32_t coll_tree_skip(struct coll_tree *tree, struct coll_span span, bool reverse, uint32_t index,
			struct slice element, struct coll_sieve *sieve)
{
	KV_ASSERT(index < coll_span_count(span) && !coll_halted(tree->effort));
	uint32_t position = reverse ? span.to - 1 - index : span.from + index, unused;
	struct coll_span around;
	if (position >= tree->window.from && position < tree->window.to)
		return 0;
	if (descend(tree, position, &around, sieve, &unused)) {
		sift(tree, element, sieve);
		return 0;
	}
	if (tree->effort->missing)
		ask_ahead(tree,
			  reverse ? (struct coll_span){span.from, position + 1}
				  : (struct coll_span){position, span.to},
			  reverse, sieve);
	if (coll_halted(tree->effort) || !coll_step(tree->effort, COST_ITEM))
		return 0;
	return reverse ? position + 1 - around.from : around.to - position;
}

struct tree_search {
	const struct coll_tree *tree;
	struct coll_place place;
	/* The result among the items of a node's children, and then among its own. */
	uint32_t rank;
	bool found;
	struct coll_item item;
};

static inline __attribute__((always_inline)) struct coll_place read_place(const struct coll_tree *tree,
									  struct reader *in, struct coll_item *item)
{
	*item = coll_read_item(in, tree->type);
	tree->effort->malformed |= in->failed || __builtin_isnan(item->score);
	return coll_place_of(tree->order, item);
}

static bool starts_no_later(const void *search, const struct coll_piece *piece)
{
	const struct tree_search *s = search;
	if (!piece->data)
		return piece->first < (uint64_t)s->rank + s->found;
	struct reader in = coll_run_reader(piece);
	struct coll_item item;
	return !coll_place_before(s->place, read_place(s->tree, &in, &item));
}

/** PIECE, which may be NULL, is the last of its node that starts no later than the place. */
static void search_piece(struct tree_search *s, const struct coll_piece *piece, uint32_t start)
{
	uint32_t before = 0;
	if (piece && piece->data) {
		struct reader in = coll_run_reader(piece);
		while (before < piece->count && coll_place_before(read_place(s->tree, &in, &s->item), s->place))
			before++;
		s->found = !coll_place_before(s->place, coll_place_of(s->tree->order, &s->item));
	} else if (piece) {
		before = MIN(s->rank - (uint32_t)piece->first, piece->count);
	}
	s->found &= piece && before < piece->count;
	s->rank = start + before;
}

static void search_page(struct tree_search *s, const struct coll_level *level)
{
	uint32_t low = 0;
	for (uint32_t high = level->node.piece_count; low < high;) {
		uint32_t middle = low + (high - low) / 2;
		if (starts_no_later(s, &level->node.pieces[middle]))
			low = middle + 1;
		else
			high = middle;
	}
	search_piece(s, low ? &level->node.pieces[low - 1] : NULL, low ? level->starts[low - 1] : 0);
}

/* The separators lead down to a leaf. On the way back, each node's pieces translate the rank among its children into its own. */
bool coll_tree_find(struct coll_tree *tree, struct coll_place place, uint32_t *rank, struct coll_item *ret)
{
	KV_ASSERT(tree->order != ORDER_NONE);
	struct tree_search s = {.tree = tree, .place = place};
	*rank = 0;
	uint32_t skipped[COLL_HEIGHT_MAX], levels = tree->child.number ? tree->child.height + 1u : 0;
	const struct coll_child *child = &tree->child;
	for (uint32_t height = levels; height-- > 0;) {
		const struct coll_level *level = enter(tree, child);
		if (!level)
			return false;
		skipped[height] = 0;
		child = level->node.children;
		for (uint32_t i = 1; i < level->node.child_count && !coll_place_before(place, child[1].low); i++)
			skipped[height] += child++->count;
	}
	for (uint32_t height = 0; height < levels; height++) {
		s.rank += skipped[height];
		search_page(&s, &tree->levels[height]);
	}
	uint32_t start = 0;
	const struct coll_piece *piece = coll_rope_search(&tree->rope, starts_no_later, &s, &start);
	search_piece(&s, piece, start);
	tree->effort->spent += COST_SEARCH + (s.item.member.size + s.item.value.size) / BYTES_PER_COST;
	*rank = s.rank;
	if (s.found)
		*ret = s.item;
	return s.found;
}

uint32_t coll_tree_rank(struct coll_tree *tree, struct coll_place place)
{
	uint32_t rank;
	struct coll_item item;
	coll_tree_find(tree, place, &rank, &item);
	return rank;
}

void coll_tree_keep(const struct coll_tree *tree, struct arena *arena, struct coll_item *item)
{
	if (tree->child.number == 0)
		return;
	item->member = arena_copy(arena, item->member);
	item->value = arena_copy(arena, item->value);
	KV_ASSERT(item->member.data && item->value.data);
}
