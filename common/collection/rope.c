/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/rope.h"

#include "base/hash.h"

struct coll_knot {
	struct coll_piece piece;
	struct coll_knot *left, *right;
	uint32_t total; /* items of its subtree */
	uint32_t rank;  /* no less than those of its children */
};

static uint32_t total_of(const struct coll_knot *knot) { return knot ? knot->total : 0; }

/* NOLINTBEGIN(misc-no-recursion): the depth is logarithmic */

/** A subtree gets the rank that the highest of its COUNT random ones is expected to have. */
static struct coll_knot *balance(struct coll_knot *knots, const struct coll_piece *pieces, uint32_t count)
{
	uint32_t half = count / 2;
	struct coll_knot *knot = &knots[half];
	knot->piece = pieces[half];
	knot->left = count > 1 ? balance(knots, pieces, half) : NULL;
	knot->right = count > 2 ? balance(knot + 1, pieces + half + 1, count - half - 1) : NULL;
	knot->total = total_of(knot->left) + knot->piece.count + total_of(knot->right);
	knot->rank = UINT32_MAX - UINT32_MAX / (count + 1);
	return knot;
}

static struct coll_knot *join(struct coll_knot *head, struct coll_knot *tail)
{
	if (!head || !tail)
		return head ? head : tail;
	if (head->rank > tail->rank) {
		head->total += tail->total;
		head->right = join(head->right, tail);
		return head;
	}
	tail->total += head->total;
	tail->left = join(head, tail->left);
	return tail;
}

/** Leaves the items before POSITION in *TOP and returns the others. If that divides a piece, its first part goes to *PART instead. */
static struct coll_knot *split(struct coll_knot **top, enum value_type type, uint32_t position,
			       struct coll_piece *part)
{
	struct coll_knot *knot = *top;
	if (!knot || position == knot->total)
		return NULL;
	uint32_t start = total_of(knot->left), end = start + knot->piece.count;
	if (position >= end) {
		struct coll_knot *tail = split(&knot->right, type, position - end, part);
		knot->total = position - part->count;
		return tail;
	}
	if (position > start)
		*part = coll_piece_take(&knot->piece, type, position - start);
	*top = knot->left;
	knot->left = split(top, type, MIN(position, start), part);
	knot->total -= position;
	return knot;
}

static void list(const struct coll_knot *knot, struct coll_node *node)
{
	for (; knot; knot = knot->right) {
		list(knot->left, node);
		coll_node_add(node, knot->piece);
	}
}

static void discount(struct coll_rope *rope, const struct coll_knot *knot)
{
	for (; knot; knot = knot->right) {
		discount(rope, knot->left);
		rope->piece_count--;
		rope->run_size -= knot->piece.size;
	}
}

/* NOLINTEND(misc-no-recursion) */

struct coll_rope coll_rope_of(const struct coll_node *node, struct arena *arena)
{
	struct coll_rope rope = {
		.count = (uint32_t)node->count, .piece_count = node->piece_count, .run_size = node->run_size};
	if (node->piece_count > 0)
		rope.top = balance(coll_alloc(arena, node->piece_count * sizeof *rope.top), node->pieces,
				   node->piece_count);
	return rope;
}

void coll_rope_list(const struct coll_rope *rope, struct coll_node *node) { list(rope->top, node); }

const struct coll_piece *coll_rope_at(const struct coll_rope *rope, uint32_t position, uint32_t *ret_start)
{
	uint32_t skipped = 0;
	for (const struct coll_knot *knot = rope->top;;) {
		KV_ASSERT(knot);
		uint32_t start = skipped + total_of(knot->left), end = start + knot->piece.count;
		if (position >= start && position < end) {
			*ret_start = start;
			return &knot->piece;
		}
		skipped = position < start ? skipped : end;
		knot = position < start ? knot->left : knot->right;
	}
}

const struct coll_piece *coll_rope_search(const struct coll_rope *rope,
					  bool (*before)(const void *context, const struct coll_piece *piece),
					  const void *context, uint32_t *ret_start)
{
	const struct coll_piece *found = NULL;
	uint32_t end = 0;
	for (const struct coll_knot *knot = rope->top; knot;) {
		if (!before(context, &knot->piece)) {
			knot = knot->left;
			continue;
		}
		found = &knot->piece;
		end += knot->total - total_of(knot->right);
		*ret_start = end - found->count;
		knot = knot->right;
	}
	return found;
}

static void append(struct coll_rope *rope, struct coll_piece piece, struct arena *arena)
{
	if (piece.count == 0)
		return;
	struct coll_knot *knot = coll_alloc(arena, sizeof *knot);
	*knot = (struct coll_knot){
		.piece = piece, .total = piece.count, .rank = (uint32_t)hash_u64((uintptr_t)knot)};
	rope->top = join(rope->top, knot);
	rope->piece_count++;
}

/** Takes the items from POSITION on off the rope. */
static struct coll_knot *cut(struct coll_rope *rope, enum value_type type, uint32_t position, struct arena *arena)
{
	struct coll_piece part = {0};
	struct coll_knot *tail = split(&rope->top, type, position, &part);
	append(rope, part, arena);
	return tail;
}

void coll_rope_splice(struct coll_rope *rope, enum value_type type, struct coll_span span, struct coll_piece run,
		      struct arena *arena)
{
	KV_ASSERT(span.from <= span.to);
	KV_ASSERT(span.to <= rope->count);
	struct coll_knot *tail = cut(rope, type, span.to, arena);
	discount(rope, cut(rope, type, span.from, arena));
	append(rope, run, arena);
	rope->top = join(rope->top, tail);
	rope->run_size += run.size;
	rope->count += run.count - coll_span_count(span);
	KV_ASSERT(rope->count == total_of(rope->top));
}
