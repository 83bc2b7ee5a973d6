/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Every item of a root has a name that commands do not change: its position in the child, or the serial number of a buffered item.
 * A step says at which position of the new child each name now is, and so applies to any later root with the same stamp.
 *
 *   u8 enum step_kind, u64 tree; and unless it only converts:
 *   u64 the old stamp, or hash64 of the plain value; u64 the new stamp
 *   for each tree: a node (node.h) with the new child, u32 number of moves, and the moves, sorted by name
 *   number: the next page
 */
#include "collection/flush.h"

#include "base/hash.h"
#include "collection/rewrite.h"
#include "collection/view.h"

enum step_kind {
	STEP_CONVERT = 1,
	STEP_FLUSH = 2,
	STEP_BOTH = 3, /* for a value whose root would be too large without pages; it applies only to that value */
};

enum { ROOT_BUFFER_SHARE = 4 };

struct move {
	uint64_t name;
	uint32_t count, position;
};

_Static_assert(sizeof(struct move) == 16, "a step holds moves as they are in memory");

static uint64_t name_of(const struct coll_piece *piece)
{
	return piece->first | (piece->data ? UINT64_C(1) << 63 : 0);
}

static bool convert(enum value_type type, struct slice value, uint64_t tree, struct buf *out)
{
	struct coll_view *view = coll_is_root(type, value) ? NULL : coll_view_open(type, value);
	if (!view)
		return false;
	if (type != VALUE_LIST && type != VALUE_STREAM)
		coll_view_hash(view, type == VALUE_ZSET ? TREE_INDEX : TREE_ITEMS);
	view->paged = true;
	view->root = (struct coll_root){.tree = tree, .stamp = tree, .next_page = 1};
	coll_view_encode(view, out);
	coll_view_free(view);
	return true;
}

bool coll_convert(enum value_type type, struct slice value, uint64_t tree, struct buf *out)
{
	size_t start = out->size, least = value.size * (type == VALUE_ZSET ? TREES_MAX : 1);
	if (least <= COLL_ROOT_SIZE_MAX && convert(type, value, tree, out) &&
	    out->size - start <= COLL_ROOT_SIZE_MAX)
		return true;
	out->size = start;
	return false;
}

bool coll_flush_is_due(enum value_type type, struct slice value, uint32_t page_size)
{
	struct reader in = reader_of(value);
	struct coll_top top;
	if (coll_is_root(type, value))
		return coll_top_decode_header(&in, &top) && top.weight > page_size / ROOT_BUFFER_SHARE;
	return type != VALUE_STRING && value.size > page_size;
}

void coll_flush_release(struct coll_flush *flush)
{
	for (uint32_t i = 0; i < flush->write_count; i++)
		buf_release(&flush->writes[i].bytes);
	free(TAKE_PTR(flush->writes));
	flush->write_count = 0;
	buf_release(&flush->step);
}

/* ---- planning ---- */

/** Gives TAKEN the child of NODE and its first changes: those within ROOM bytes, but at least one. */
static void take_changes(const struct coll_node *node, enum value_type type, uint64_t room, struct coll_node *taken)
{
	if (node->child_count > 0)
		coll_node_add_child(taken, node->children);
	if (node->child_count > 0 && node->children->debt == DEBT_OVERFULL) {
		coll_node_add(taken, coll_range(0, node->below)); /* none, or pages would grow without bound */
		return;
	}
	bool full = false;
	for (uint32_t i = 0; i < node->piece_count; i++) {
		struct coll_piece rest = node->pieces[i];
		while (!full && rest.count > 0) {
			uint64_t used = coll_node_buffered(taken);
			struct coll_piece part =
				coll_piece_take(&rest, type, rest.data && used + rest.size > room ? 1 : rest.count);
			full = used > 0 && used + part.size > room;
			if (!full)
				coll_node_add(taken, part);
		}
		/* The gap before this range goes too: items that were taken may belong into it. */
		if (full && !rest.data) {
			coll_node_add(taken,
				      coll_range(node->pieces[i].first, node->below - node->pieces[i].first));
			return;
		}
	}
}

static int by_name(const void *left, const void *right)
{
	const struct move *a = left, *b = right;
	return (a->name > b->name) - (a->name < b->name);
}

static void plan_tree(struct coll_rewrite *r, const struct coll_node *node, uint64_t room)
{
	COLL_NODE(taken);
	take_changes(node, r->flush->type, room, &taken);
	uint32_t count = taken.piece_count;
	CLEANUP(free_ptr) struct move *moves = xmalloc(((size_t)count + 1) * sizeof *moves);
	for (uint32_t i = 0, position = 0; i < count; position += taken.pieces[i++].count)
		moves[i] = (struct move){name_of(&taken.pieces[i]), taken.pieces[i].count, position};
	if (coll_node_weight(&taken) > 0 || (taken.child_count > 0 && taken.children->debt != DEBT_NONE))
		coll_rewrite(r, &taken);
	if (coll_halted(&r->effort))
		return;
	qsort(moves, count, sizeof *moves, by_name);
	coll_node_encode(&taken, /* serials= */ false, &r->flush->step);
	buf_append_le32(&r->flush->step, count);
	buf_append(&r->flush->step, moves, count * sizeof *moves);
}

static enum coll_status plan_root(struct coll_flush *f, struct slice root, enum step_kind kind)
{
	COLL_TOP(top);
	if (!coll_top_decode(f->type, root, &top))
		return COLL_MALFORMED;
	buf_append_u8(&f->step, (uint8_t)kind);
	buf_append_le64(&f->step, top.root.tree);
	buf_append_le64(&f->step, kind == STEP_BOTH ? hash64(f->value) : top.root.stamp);
	buf_append_le64(&f->step, f->stamp);
	struct coll_rewrite r = {.flush = f, .root = &top.root, .budget = MAX(f->budget / top.tree_count, 1u)};
	uint64_t room = (uint64_t)r.budget * f->page_size / 2;
	if (kind == STEP_BOTH) {
		uint64_t excess = (root.size - COLL_ROOT_SIZE_MAX) / top.tree_count;
		room += excess + excess * top.root.count / f->value.size * PIECE_WEIGHT;
	}
	for (uint32_t i = 0; i < top.tree_count; i++) {
		r.order = i == TREE_INDEX ? ORDER_HASH : coll_order_of(f->type, /* paged= */ true);
		r.effort.spent = 0;
		plan_tree(&r, &top.nodes[i], room);
	}
	coll_append_number(&f->step, top.root.next_page);
	return coll_effort_status(&r.effort);
}

static enum coll_status plan_plain(struct coll_flush *f)
{
	CLEANUP(buf_release) struct buf root = BUF_INIT;
	COLL_NODE(node);
	size_t least = f->value.size * (f->type == VALUE_ZSET ? TREES_MAX : 1);
	if (least > COLL_CONVERT_SIZE_MAX)
		return COLL_DONE;
	bool surely_fits = least + (size_t)coll_iter_of(f->type, f->value).left * TREES_MAX + COLL_PAGE_SIZE <=
			   COLL_ROOT_SIZE_MAX;
	if (!(surely_fits ? coll_plain_decode(f->type, f->value, &node)
			  : convert(f->type, f->value, f->tree, &root)))
		return COLL_MALFORMED;
	if (root.size > COLL_ROOT_SIZE_MAX)
		return plan_root(f, buf_slice(&root), STEP_BOTH);
	buf_append_u8(&f->step, STEP_CONVERT);
	buf_append_le64(&f->step, f->tree);
	return COLL_DONE;
}

enum coll_status coll_flush_plan(struct coll_flush *flush)
{
	KV_ASSERT(flush->type != VALUE_STRING);
	KV_ASSERT(flush->page_size >= COLL_PAGE_SIZE_MIN);
	KV_ASSERT(flush->stamp != 0);
	coll_flush_release(flush);
	bool is_root = coll_is_root(flush->type, flush->value);
	enum coll_status status = is_root ? plan_root(flush, flush->value, STEP_FLUSH) : plan_plain(flush);
	if (status != COLL_DONE || (is_root && flush->write_count == 0))
		coll_flush_release(flush);
	return status;
}

/* ---- applying ---- */

/** The first of COUNT MOVES that ends after NAME; one beyond all names if there is none. */
static struct move find_move(const uint8_t *moves, uint32_t count, uint64_t name)
{
	struct move found = {.name = UINT64_MAX}, move;
	for (uint32_t low = 0, high = count; low < high;) {
		uint32_t middle = low + (high - low) / 2;
		memcpy(&move, moves + middle * sizeof move, sizeof move);
		if (move.name > name || name - move.name < move.count) {
			found = move;
			high = middle;
		} else {
			low = middle + 1;
		}
	}
	return found;
}

/** Reads one tree's part of a step, and gives OUT the items of OLD in terms of the new child. */
static bool rebase(struct reader *in, enum value_type type, const struct coll_node *old, struct coll_node *out)
{
	COLL_NODE(made);
	if (!coll_node_decode(in, /* serials= */ false, &made) || made.child_count > 1)
		return false;
	if (made.child_count > 0)
		coll_node_add_child(out, made.children);
	uint32_t count = reader_le32(in);
	const uint8_t *moves = reader_take(in, count * sizeof(struct move));
	uint64_t end = 0;
	coll_node_reserve(out, old->piece_count);
	for (uint32_t i = 0; i < old->piece_count && !in->failed; i++) {
		for (struct coll_piece rest = old->pieces[i]; rest.count > 0;) {
			uint64_t name = name_of(&rest);
			struct move move = find_move(moves, count, name);
			bool moved = move.name <= name;
			uint64_t alike = move.name + (moved ? move.count : 0) - name;
			struct coll_piece part = coll_piece_take(&rest, type, (uint32_t)MIN(alike, rest.count));
			if (moved)
				part = coll_range(move.position + (name - move.name), part.count);
			if (part.count == 0 || (moved ? part.first < end : !part.data))
				return false;
			end = moved ? part.first + part.count : end;
			coll_node_add(out, part);
		}
	}
	return !in->failed && end <= out->below;
}

bool coll_flush_apply(struct slice step, enum value_type type, struct slice value, struct buf *out)
{
	CLEANUP(buf_release) struct buf converted = BUF_INIT;
	COLL_TOP(old);
	struct reader in = reader_of(step);
	uint8_t kind = reader_u8(&in);
	uint64_t tree = reader_le64(&in);
	if (in.failed || type == VALUE_STRING || kind < STEP_CONVERT || kind > STEP_BOTH)
		return false;
	if (kind == STEP_CONVERT)
		return in.rest.size == 0 && coll_convert(type, value, tree, out);
	uint64_t expected = reader_le64(&in);
	if (kind == STEP_BOTH) {
		if (hash64(value) != expected || !convert(type, value, tree, &converted))
			return false;
		value = buf_slice(&converted);
	}
	if (!coll_top_decode(type, value, &old) || old.root.tree != tree ||
	    (kind == STEP_FLUSH && old.root.stamp != expected))
		return false;
	CLEANUP(coll_top_release)
	struct coll_top top = {.root = old.root, .serial = old.serial, .tree_count = old.tree_count};
	top.root.stamp = reader_le64(&in);
	top.root.size = 0;
	for (uint32_t i = 0; i < top.tree_count; i++) {
		if (!rebase(&in, type, &old.nodes[i], &top.nodes[i]))
			return false;
	}
	top.root.next_page = coll_read_number(&in);
	if (in.failed || in.rest.size > 0 || top.root.next_page < old.root.next_page)
		return false;
	coll_top_encode(&top, out);
	return true;
}
