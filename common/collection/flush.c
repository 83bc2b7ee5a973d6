/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Every item of a root has a name that commands do not change: its position in the child, or the serial number of a buffered item.
 * A step says at which position of the new child each name now is, and so applies to any later root with the same stamp.
 *
 *   u8 enum step_kind, u64 tree. A conversion goes on with u64 the hash of the plain value, and the root that replaces it. A flush:
 *   u64 the old stamp, u64 the new stamp, u8 trees
 *   for each tree: a node (node.h) with the new child, u32 number of moves, and the moves, sorted by name
 *   number: the next page
 */
#include "collection/flush.h"

#include "base/hash.h"
#include "collection/field_expiry.h"
#include "collection/rewrite.h"

enum step_kind {
	STEP_CONVERT = 1, /* a value that has changed since is converted again, without a pause */
	STEP_FLUSH = 2,
	STEP_BOTH = 3, /* for a value whose root would be too large without pages; it applies only to that value */
};

enum { ROOT_BUFFER_SHARE = 4 };

struct flush_move {
	uint64_t name;
	uint32_t count, position;
};

_Static_assert(sizeof(struct flush_move) == 16, "a step holds moves as they are in memory");

static uint64_t name_of(const struct coll_piece *piece)
{
	return piece->first | (piece->data ? UINT64_C(1) << 63 : 0);
}

struct coll_conversion {
	struct coll_top top; /* it has no trees until the value is decoded */
	struct coll_hash_sort sort;

	/* For the index of a hash. */
	struct coll_item *expiring;
	struct coll_sort by_expiry;
	struct buf index;
};

static void conversion_release(struct coll_conversion *c)
{
	coll_top_release(&c->top);
	coll_hash_sort_release(&c->sort);
	free(c->expiring);
	coll_sort_release(&c->by_expiry);
	buf_release(&c->index);
}

/** Gives the top of C the index of the well-formed hash of F, if a field of that expires. False if it has paused. */
static bool index_expiries(struct coll_conversion *c, const struct coll_flush *f)
{
	struct coll_sort *sort = &c->by_expiry;
	if (!c->expiring) {
		struct coll_iter it = coll_iter_of(VALUE_HASH, f->value);
		c->expiring = xmalloc(it.left * sizeof *c->expiring);
		for (struct coll_item item; coll_iter_next(&it, &item);) {
			if (item.expires_ms == 0)
				continue;
			c->expiring[sort->count] = coll_expiry_entry(item.member, item.expires_ms);
			coll_sort_add(sort, &c->expiring[sort->count]);
		}
	}
	if (sort->count == 0)
		return true;
	if (!coll_sort_encode(sort, VALUE_HASH, ORDER_EXPIRY, &(struct coll_effort){.budget = f->effort},
			      &c->index))
		return false;

	bool sound = coll_plain_decode(VALUE_HASH, buf_slice(&c->index), &c->top.nodes[TREE_INDEX]);
	KV_ASSERT(sound);
	c->top.has_expiry = true;
	c->top.tree_count = TREES_MAX;
	c->top.root.expiring =
		(struct coll_expiring){sort->count, sort->tuples[0].prefix, sort->tuples[sort->count - 1].prefix};
	return true;
}

/** Appends a root without pages that has the items of the plain value of F. */
static enum coll_status convert(struct coll_conversion *c, const struct coll_flush *f, struct buf *out)
{
	struct coll_top *top = &c->top;
	if (top->tree_count == 0 && !coll_plain_decode(f->type, f->value, top->nodes))
		return COLL_MALFORMED;
	top->tree_count = f->type == VALUE_ZSET || top->has_expiry ? TREES_MAX : 1;
	if (coll_has_expiry(f->type, f->value) && !top->has_expiry && !index_expiries(c, f))
		return COLL_PAUSED;
	if (f->type != VALUE_LIST && f->type != VALUE_STREAM) {
		struct coll_node *hashed = &top->nodes[f->type == VALUE_ZSET ? TREE_INDEX : TREE_ITEMS];
		if (!coll_hash_sort_run(&c->sort, f->type, f->value, &(struct coll_effort){.budget = f->effort}))
			return COLL_PAUSED;
		coll_node_release(hashed);
		bool sound = coll_plain_decode(f->type, buf_slice(&c->sort.sorted), hashed);
		KV_ASSERT(sound);
	}
	top->root = (struct coll_root){
		.expiring = top->root.expiring, .tree = f->tree, .stamp = f->tree, .next_page = 1};
	top->serial = top->nodes->count;
	coll_top_encode(top, out);
	return COLL_DONE;
}

/** The bytes that its root takes at least. */
static size_t converted_size(enum value_type type, struct slice value)
{
	return value.size * (type == VALUE_ZSET ? TREES_MAX : 1);
}

static size_t converted_size_max(uint32_t page_size)
{
	return COLL_ROOT_SIZE_MAX + (size_t)COLL_CONVERT_PAGES_MAX * page_size;
}

uint32_t coll_flush_room(uint32_t page_size)
{
	return (uint32_t)MIN(converted_size_max(page_size) / TREES_MAX, (size_t)COLL_ROOT_SIZE_MAX);
}

static void end_conversion(struct coll_flush *f)
{
	if (f->conversion)
		conversion_release(f->conversion);
	free(TAKE_PTR(f->conversion));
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
	end_conversion(flush);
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
	const struct flush_move *a = left, *b = right;
	return (a->name > b->name) - (a->name < b->name);
}

static void plan_tree(struct coll_rewrite *r, const struct coll_node *node, uint64_t room)
{
	COLL_NODE(taken);
	take_changes(node, r->flush->type, room, &taken);
	uint32_t count = taken.piece_count;
	CLEANUP(free_ptr) struct flush_move *moves = xmalloc(((size_t)count + 1) * sizeof *moves);
	for (uint32_t i = 0, position = 0; i < count; position += taken.pieces[i++].count)
		moves[i] = (struct flush_move){name_of(&taken.pieces[i]), taken.pieces[i].count, position};
	if (coll_node_weight(&taken) > 0 || (taken.child_count > 0 && taken.children->debt != DEBT_NONE))
		coll_rewrite(r, &taken);
	if (coll_halted(&r->effort))
		return;
	qsort(moves, count, sizeof *moves, by_name);
	coll_node_encode(&taken, /* serials= */ false, &r->flush->step);
	buf_append_le32(&r->flush->step, count);
	buf_append(&r->flush->step, moves, count * sizeof *moves);
}

static enum coll_status plan_root(struct coll_flush *f, struct slice root)
{
	COLL_TOP(top);
	if (!coll_top_decode(f->type, root, &top))
		return COLL_MALFORMED;
	buf_append_u8(&f->step, STEP_FLUSH);
	buf_append_le64(&f->step, top.root.tree);
	buf_append_le64(&f->step, top.root.stamp);
	buf_append_le64(&f->step, f->stamp);
	buf_append_u8(&f->step, (uint8_t)top.tree_count);
	struct coll_rewrite r = {.flush = f, .root = &top.root};
	uint64_t run_size = top.nodes[TREE_ITEMS].run_size + top.nodes[TREE_INDEX].run_size;
	for (uint32_t i = 0; i < top.tree_count; i++) {
		const struct coll_node *node = &top.nodes[i];
		r.budget = MAX(f->budget / top.tree_count, 1u);
		uint64_t room = (uint64_t)r.budget * f->page_size / 2;

		/* Each tree takes its share of what a root cannot hold. */
		if (root.size > COLL_ROOT_SIZE_MAX && node->run_size > 0) {
			uint64_t excess = (root.size - COLL_ROOT_SIZE_MAX) * node->run_size / run_size;
			room += excess + excess * node->count / node->run_size * PIECE_WEIGHT;
			r.budget = (uint32_t)(2 * room / f->page_size);
		}
		r.order = i == TREE_INDEX ? coll_index_order(f->type) : coll_order_of(f->type, /* paged= */ true);
		r.effort.spent = 0;
		plan_tree(&r, node, room);
	}
	coll_append_number(&f->step, top.root.next_page);
	return coll_effort_status(&r.effort);
}

static void begin_conversion(const struct coll_flush *f, enum step_kind kind, struct buf *step)
{
	buf_append_u8(step, (uint8_t)kind);
	buf_append_le64(step, f->tree);
	buf_append_le64(step, hash64_seeded(f->value, f->type));
}

static enum coll_status plan_plain(struct coll_flush *f)
{
	CLEANUP(buf_release) struct buf root = BUF_INIT;
	if (converted_size(f->type, f->value) > converted_size_max(f->page_size))
		return COLL_DONE;
	if (!f->conversion)
		f->conversion = xcalloc(1, sizeof *f->conversion);
	enum coll_status status = convert(f->conversion, f, &root);
	if (status != COLL_DONE)
		return status;
	end_conversion(f);
	if (root.size <= COLL_ROOT_SIZE_MAX) {
		begin_conversion(f, STEP_CONVERT, &f->step);
		buf_append_slice(&f->step, buf_slice(&root));
		return COLL_DONE;
	}
	if ((status = plan_root(f, buf_slice(&root))) != COLL_DONE)
		return status;
	CLEANUP(buf_release) struct buf flush = f->step;
	f->step = BUF_INIT;
	begin_conversion(f, STEP_BOTH, &f->step);
	return coll_flush_apply(buf_slice(&flush), f->type, buf_slice(&root), &f->step) ? COLL_DONE
											: COLL_MALFORMED;
}

enum coll_status coll_flush_plan(struct coll_flush *flush)
{
	KV_ASSERT(flush->type != VALUE_STRING);
	KV_ASSERT(flush->page_size >= COLL_PAGE_SIZE_MIN);
	KV_ASSERT(flush->stamp != 0);
	if (!flush->conversion)
		coll_flush_release(flush);
	bool is_root = coll_is_root(flush->type, flush->value);
	enum coll_status status = is_root ? plan_root(flush, flush->value) : plan_plain(flush);
	if ((status != COLL_DONE && status != COLL_PAUSED) || (is_root && flush->write_count == 0))
		coll_flush_release(flush);
	return status;
}

/* ---- applying ---- */

/** The first of COUNT MOVES that ends after NAME; one beyond all names if there is none. */
static struct flush_move find_move(const uint8_t *moves, uint32_t count, uint64_t name)
{
	struct flush_move found = {.name = UINT64_MAX}, move;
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
	const uint8_t *moves = reader_take(in, count * sizeof(struct flush_move));
	uint64_t end = 0;
	coll_node_reserve(out, old->piece_count);
	for (uint32_t i = 0; i < old->piece_count && !in->failed; i++) {
		for (struct coll_piece rest = old->pieces[i]; rest.count > 0;) {
			uint64_t name = name_of(&rest);
			struct flush_move move = find_move(moves, count, name);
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

/** Gives OUT the items of OLD, a tree that has begun since the flush was planned. */
static bool carry_over(const struct coll_node *old, struct coll_node *out)
{
	for (uint32_t i = 0; i < old->piece_count; i++)
		coll_node_add(out, old->pieces[i]);
	return old->child_count == 0;
}

static bool convert_at_once(enum value_type type, struct slice value, uint64_t tree, struct buf *out)
{
	CLEANUP(conversion_release) struct coll_conversion c = {0};
	size_t start = out->size;
	if (converted_size(type, value) <= COLL_ROOT_SIZE_MAX &&
	    convert(&c, &(struct coll_flush){.type = type, .value = value, .tree = tree}, out) == COLL_DONE &&
	    out->size - start <= COLL_ROOT_SIZE_MAX)
		return true;
	out->size = start;
	return false;
}

bool coll_flush_apply(struct slice step, enum value_type type, struct slice value, struct buf *out)
{
	COLL_TOP(old);
	struct reader in = reader_of(step);
	uint8_t kind = reader_u8(&in);
	uint64_t tree = reader_le64(&in), expected = reader_le64(&in);
	if (in.failed || type == VALUE_STRING || kind < STEP_CONVERT || kind > STEP_BOTH)
		return false;
	if (kind != STEP_FLUSH && hash64_seeded(value, type) != expected)
		return kind == STEP_CONVERT && convert_at_once(type, value, tree, out);
	if (kind != STEP_FLUSH) {
		bool sound = in.rest.size <= COLL_ROOT_SIZE_MAX && coll_top_decode(type, in.rest, &old);
		if (sound)
			buf_append_slice(out, in.rest);
		return sound;
	}
	if (!coll_top_decode(type, value, &old) || old.root.tree != tree || old.root.stamp != expected)
		return false;
	CLEANUP(coll_top_release)
	struct coll_top top = {.root = old.root, .serial = old.serial};
	top.root.stamp = reader_le64(&in);
	top.root.size = 0;

	/* A hash may have gained or lost its index since the plan. */
	uint32_t planned = reader_u8(&in);
	if (planned == 0 || planned > TREES_MAX || (planned != old.tree_count && type != VALUE_HASH))
		return false;
	top.tree_count = MAX(planned, old.tree_count);
	top.has_expiry = type == VALUE_HASH && top.tree_count == TREES_MAX;
	for (uint32_t i = 0; i < top.tree_count; i++) {
		if (i < planned ? !rebase(&in, type, &old.nodes[i], &top.nodes[i])
				: !carry_over(&old.nodes[i], &top.nodes[i]))
			return false;
	}
	top.root.next_page = coll_read_number(&in);
	if (in.failed || in.rest.size > 0 || top.root.next_page < old.root.next_page)
		return false;
	coll_top_encode(&top, out);
	return true;
}
