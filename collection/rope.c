/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/rope.h"

enum { LEFT, RIGHT };

struct coll_knot {
	struct coll_piece piece;
	struct coll_knot *up, *down[2];
	uint32_t total; /* items of its subtree */
};

static uint32_t total_of(const struct coll_knot *knot) { return knot ? knot->total : 0; }

static void attach(struct coll_knot *parent, int side, struct coll_knot *child)
{
	parent->down[side] = child;
	if (child)
		child->up = parent;
	parent->total = total_of(parent->down[LEFT]) + parent->piece.count + total_of(parent->down[RIGHT]);
}

static int side_of(const struct coll_knot *knot) { return knot->up->down[RIGHT] == knot; }

static void rotate_up(struct coll_knot *knot)
{
	struct coll_knot *parent = knot->up;
	int side = side_of(knot);
	if (parent->up)
		parent->up->down[side_of(parent)] = knot;
	knot->up = parent->up;
	attach(parent, side, knot->down[!side]);
	attach(knot, !side, parent);
}

static struct coll_knot *splay(struct coll_knot *knot)
{
	while (knot->up) {
		if (knot->up->up)
			rotate_up(side_of(knot) == side_of(knot->up) ? knot->up : knot);
		rotate_up(knot);
	}
	return knot;
}

static struct coll_knot *splay_at(struct coll_knot *knot, uint32_t position)
{
	for (;;) {
		KV_ASSERT(knot);
		uint32_t start = total_of(knot->down[LEFT]), end = start + knot->piece.count;
		if (position >= start && position < end)
			return splay(knot);
		knot = knot->down[position >= end];
		position -= position >= end ? end : 0;
	}
}

static struct coll_knot *first_of(struct coll_knot *knot)
{
	while (knot && knot->down[LEFT])
		knot = knot->down[LEFT];
	return knot;
}

static struct coll_knot *next_of(struct coll_knot *knot)
{
	if (knot->down[RIGHT])
		return first_of(knot->down[RIGHT]);
	while (knot->up && side_of(knot) == RIGHT)
		knot = knot->up;
	return knot->up;
}

/* NOLINTNEXTLINE(misc-no-recursion): each level halves COUNT */
static struct coll_knot *balance(struct coll_knot *knots, const struct coll_piece *pieces, uint32_t count)
{
	uint32_t half = count / 2;
	struct coll_knot *knot = &knots[half];
	*knot = (struct coll_knot){.piece = pieces[half], .total = pieces[half].count};
	if (count > 1)
		attach(knot, LEFT, balance(knots, pieces, half));
	if (count > 2)
		attach(knot, RIGHT, balance(knot + 1, pieces + half + 1, count - half - 1));
	return knot;
}

struct coll_rope coll_rope_of(const struct coll_node *node, struct arena *arena)
{
	struct coll_rope rope = {
		.count = (uint32_t)node->count, .piece_count = node->piece_count, .run_size = node->run_size};
	if (node->piece_count > 0)
		rope.top = balance(coll_alloc(arena, node->piece_count * sizeof *rope.top), node->pieces,
				   node->piece_count);
	return rope;
}

void coll_rope_list(const struct coll_rope *rope, struct coll_node *node)
{
	for (struct coll_knot *knot = first_of(rope->top); knot; knot = next_of(knot))
		coll_node_add(node, knot->piece);
}

const struct coll_piece *coll_rope_at(struct coll_rope *rope, uint32_t position, uint32_t *ret_start)
{
	rope->top = splay_at(rope->top, position);
	*ret_start = total_of(rope->top->down[LEFT]);
	return &rope->top->piece;
}

const struct coll_piece *coll_rope_search(struct coll_rope *rope,
					  bool (*before)(const void *context, const struct coll_piece *piece),
					  const void *context, uint32_t *ret_start)
{
	struct coll_knot *found = NULL, *last = NULL;
	for (struct coll_knot *knot = rope->top; knot; knot = knot->down[knot == found]) {
		last = knot;
		if (before(context, &knot->piece))
			found = knot;
	}
	if (last)
		rope->top = splay(last);
	if (!found)
		return NULL;
	rope->top = splay(found);
	*ret_start = total_of(found->down[LEFT]);
	return &found->piece;
}

static struct coll_knot *append(struct coll_rope *rope, struct coll_knot *head, struct coll_piece piece,
				struct arena *arena)
{
	if (piece.count == 0)
		return head;
	struct coll_knot *knot = coll_alloc(arena, sizeof *knot);
	*knot = (struct coll_knot){.piece = piece};
	attach(knot, LEFT, head);
	rope->piece_count++;
	return knot;
}

/** Takes the items from POSITION on off the rope. Their first piece is at the top of the result. */
static struct coll_knot *cut(struct coll_rope *rope, enum value_type type, uint32_t position, struct arena *arena)
{
	if (position == total_of(rope->top))
		return NULL;
	struct coll_knot *tail = splay_at(rope->top, position), *head = tail->down[LEFT];
	if (head)
		head->up = NULL;
	rope->top = append(rope, head, coll_piece_take(&tail->piece, type, position - total_of(head)), arena);
	attach(tail, LEFT, NULL);
	return tail;
}

void coll_rope_splice(struct coll_rope *rope, enum value_type type, struct coll_span span, struct coll_piece run,
		      struct arena *arena)
{
	KV_ASSERT(span.from <= span.to);
	KV_ASSERT(span.to <= rope->count);
	struct coll_knot *tail = cut(rope, type, span.to, arena);
	for (struct coll_knot *gone = cut(rope, type, span.from, arena); gone; gone = next_of(gone)) {
		rope->piece_count--;
		rope->run_size -= gone->piece.size;
	}
	rope->top = append(rope, rope->top, run, arena);
	if (tail) {
		attach(tail, LEFT, rope->top);
		rope->top = tail;
	}
	rope->run_size += run.size;
	rope->count += run.count - coll_span_count(span);
	KV_ASSERT(rope->count == total_of(rope->top));
}
