/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/node.h"

enum { CAPACITY_MIN = 16, RESERVED_PIECES_MAX = 1 << 19 };

struct coll_piece coll_piece_take(struct coll_piece *piece, enum value_type type, uint32_t count)
{
	KV_ASSERT(count <= piece->count);
	struct coll_piece head = *piece;
	head.count = count;
	if (piece->data && count < piece->count) {
		struct reader in = coll_run_reader(piece);
		for (uint32_t i = 0; i < count; i++)
			coll_read_item(&in, type);
		head.size -= (uint32_t)in.rest.size;
		piece->data += head.size;
	}
	piece->size -= head.size;
	piece->count -= count;
	piece->first += count;
	return head;
}

void coll_node_release(struct coll_node *node)
{
	if (!node->children && !node->pieces)
		return;
	free(node->children);
	free(node->pieces);
	*node = (struct coll_node){0};
}

static void *make_room(void *array, uint32_t count, uint32_t *capacity, size_t size)
{
	if (count < *capacity)
		return array;
	*capacity = MAX(2 * count, (uint32_t)CAPACITY_MIN);
	return xrealloc(array, *capacity * size);
}

void coll_node_reserve(struct coll_node *node, uint32_t count)
{
	if (count <= node->piece_capacity)
		return;
	node->pieces = xrealloc(node->pieces, count * sizeof *node->pieces);
	node->piece_capacity = count;
}

void coll_node_add_child(struct coll_node *node, const struct coll_child *child)
{
	node->children = make_room(node->children, node->child_count, &node->child_capacity, sizeof *child);
	node->children[node->child_count++] = *child;
	node->below += child->count;
	node->below_size += child->size;
}

static inline __attribute__((always_inline)) void add_piece(struct coll_node *node, struct coll_piece piece)
{
	if (piece.count == 0)
		return;
	struct coll_piece *last = node->piece_count ? &node->pieces[node->piece_count - 1] : NULL;
	node->count += piece.count;
	node->run_size += piece.size;
	node->kept += piece.data ? 0 : piece.count;
	if (!piece.data && last && !last->data && last->first + last->count == piece.first) {
		last->count += piece.count;
		return;
	}
	node->ranges += !piece.data;
	node->pieces = make_room(node->pieces, node->piece_count, &node->piece_capacity, sizeof piece);
	node->pieces[node->piece_count++] = piece;
}

void coll_node_add(struct coll_node *node, struct coll_piece piece) { add_piece(node, piece); }

static uint64_t removed_size(const struct coll_node *node)
{
	KV_ASSERT(node->kept <= node->below);
	return node->kept == 0 ? node->below_size : node->below_size / node->below * (node->below - node->kept);
}

uint64_t coll_node_buffered(const struct coll_node *node)
{
	uint64_t gaps = node->ranges - (node->ranges > 0), items = node->count - node->kept;
	return node->run_size + PIECE_WEIGHT * MAX(gaps, items);
}

uint64_t coll_node_weight(const struct coll_node *node)
{
	return MAX(coll_node_buffered(node), removed_size(node)) + (node->kept < node->below);
}

uint64_t coll_node_size(const struct coll_node *node)
{
	return node->run_size + node->below_size - removed_size(node);
}

static void encode_child(const struct coll_child *child, struct buf *out)
{
	coll_append_number(out, child->number);
	buf_append_le64(out, child->stamp);
	coll_append_number(out, child->size);
	buf_append_le32(out, child->count);
	buf_append_u8(out, child->height);
	buf_append_u8(out, child->width);
	buf_append_u8(out, child->debt);
	buf_append_le64(out, child->low.prefix);
	coll_append_item(out, VALUE_SET, &(struct coll_item){.member = child->low.member});
}

static bool decode_child(struct reader *in, struct coll_child *child)
{
	child->number = coll_read_number(in);
	child->stamp = reader_le64(in);
	child->size = coll_read_number(in);
	child->count = reader_le32(in);
	child->height = reader_u8(in);
	child->width = reader_u8(in);
	child->debt = reader_u8(in);
	child->low.prefix = reader_le64(in);
	child->low.member = coll_read_sized(in);
	return !in->failed && child->number != 0 && child->height < COLL_HEIGHT_MAX && child->debt <= DEBT_OVERFULL;
}

/** Describes the run at FROM together with those after it that fit. Returns the index of the next piece. */
static uint32_t encode_run(const struct coll_node *node, uint32_t from, bool serials, struct buf *out)
{
	struct coll_piece run = node->pieces[from];
	uint32_t to = from + 1;
	for (; to < node->piece_count; to++) {
		const struct coll_piece *next = &node->pieces[to];
		if (!next->data || run.count + next->count > RUN_ITEMS_MAX ||
		    (serials && next->first != run.first + run.count))
			break;
		run.count += next->count;
		run.size += next->size;
	}
	coll_append_number(out, 2 * (uint64_t)run.count + 1);
	if (serials)
		coll_append_number(out, run.first);
	coll_append_number(out, run.size);
	return to;
}

void coll_node_encode(const struct coll_node *node, bool serials, struct buf *out)
{
	KV_ASSERT(node->child_count <= UINT8_MAX);
	buf_reserve(out, node->run_size + (size_t)node->piece_count * PIECE_WEIGHT +
				 node->child_count * sizeof *node->children);
	buf_append_u8(out, (uint8_t)node->child_count);
	for (uint32_t i = 0; i < node->child_count; i++)
		encode_child(&node->children[i], out);
	/* The items lie apart from the table of pieces, so that decoding touches few cache lines. */
	coll_append_number(out, node->run_size);
	for (uint32_t i = 0; i < node->piece_count; i++)
		buf_append(out, node->pieces[i].data, node->pieces[i].size);
	uint64_t end = 0;
	for (uint32_t i = 0; i < node->piece_count;) {
		const struct coll_piece *piece = &node->pieces[i];
		if (piece->data) {
			i = encode_run(node, i, serials, out);
			continue;
		}
		KV_ASSERT(piece->first >= end);
		coll_append_number(out, 2 * (uint64_t)piece->count);
		coll_append_number(out, piece->first - end);
		end = piece->first + piece->count;
		i++;
	}
	KV_ASSERT(end <= node->below);
	coll_append_number(out, 0);
}

/** A table of pieces. Each command decodes a root and several pages, so this keeps in registers what a struct reader keeps in memory. */
struct table {
	const uint8_t *at, *end;
};

#define NO_NUMBER UINT64_MAX

/** As coll_read_number. NO_NUMBER if it is malformed. */
static inline __attribute__((always_inline)) uint64_t table_number(struct table *t)
{
	const uint8_t *at = t->at;

	if (__builtin_expect(t->end - at >= 3, true)) {
		if (at[0] <= INT8_MAX) {
			t->at += 1;
			return at[0];
		}
		if ((int8_t)at[1] > 0) {
			t->at += 2;
			return (at[0] & INT8_MAX) | (uint64_t)at[1] << 7;
		}
		if (at[1] > INT8_MAX && (int8_t)at[2] > 0) {
			t->at += 3;
			return (at[0] & INT8_MAX) | (uint64_t)(at[1] & INT8_MAX) << 7 | (uint64_t)at[2] << 14;
		}
	}

	struct reader in = reader_of(slice_of(at, (size_t)(t->end - at)));
	uint64_t number = coll_read_long_number(&in);
	t->at = t->end - in.rest.size;
	return in.failed ? NO_NUMBER : number;
}

/** Fills the pieces of NODE, which has none, from TABLE. Its runs take up all of ITEMS. */
static inline __attribute__((always_inline)) bool decode_pieces(struct table *table, struct slice items,
								bool serials, struct coll_node *node)
{
	struct table t = *table;
	struct coll_piece *next = node->pieces, *full = next + node->piece_capacity;
	bool follows_range = false;
	const uint64_t below = node->below;
	uint64_t end = 0, kept = 0, own = 0;

	for (uint64_t tag; (tag = table_number(&t)) != 0;) {
		uint64_t count = tag / 2;

		if (next == full) {
			uint32_t used = node->piece_capacity;
			coll_node_reserve(node, 2 * used);
			next = node->pieces + used;
			full = next + used;
		}

		if (tag % 2 == 1) {
			uint64_t first = serials ? table_number(&t) : 0;
			uint64_t size = table_number(&t);
			if (count - 1 >= RUN_ITEMS_MAX || count > size || size > items.size || first == NO_NUMBER)
				return false;

			*next++ = (struct coll_piece){items.data, (uint32_t)size, (uint32_t)count, first};
			items = slice_of(items.data + size, items.size - size);
			own += count;
			follows_range = false;
			continue;
		}

		uint64_t gap = table_number(&t);
		if (gap > below || end + gap + count > below)
			return false;

		if (follows_range && gap == 0) {
			next[-1].count += (uint32_t)count;
		} else {
			*next++ = coll_range(end + gap, count);
			node->ranges++;
		}
		follows_range = true;
		end += gap + count;
		kept += count;
	}

	node->piece_count = (uint32_t)(next - node->pieces);
	node->kept = kept;
	node->count = kept + own;
	*table = t;
	return items.size == 0;
}

bool coll_node_decode(struct reader *in, bool serials, struct coll_node *node)
{
	KV_ASSERT(node->piece_count == 0);
	for (uint32_t left = reader_u8(in); left > 0; left--) {
		struct coll_child child;
		if (!decode_child(in, &child))
			return false;
		coll_node_add_child(node, &child);
	}

	const struct slice items = coll_read_sized(in);
	if (in->failed || in->rest.size == 0 || node->below > UINT32_MAX)
		return false;

	/* A piece takes two bytes or more. */
	struct table table = {in->rest.data, in->rest.data + in->rest.size};
	coll_node_reserve(node, (uint32_t)MIN(in->rest.size / 2 + 1, RESERVED_PIECES_MAX));

	bool is_sound = serials ? decode_pieces(&table, items, /* serials= */ true, node)
				: decode_pieces(&table, items, /* serials= */ false, node);
	reader_take(in, (size_t)(table.at - in->rest.data));
	node->run_size = items.size;
	return is_sound && node->count <= COLL_ITEMS_MAX;
}

bool coll_plain_decode(enum value_type type, struct slice value, struct coll_node *node)
{
	KV_ASSERT(value.size <= COLL_ITEMS_MAX);
	struct coll_iter it = coll_iter_of(type, value);
	while (it.left > 0 && !it.in.failed) {
		struct coll_piece run = {.data = it.in.rest.data,
					 .count = MIN(it.left, (uint32_t)RUN_ITEMS_MAX),
					 .first = node->count};
		for (uint32_t i = 0; i < run.count; i++) {
			if (__builtin_isnan(coll_read_item(&it.in, type).score))
				return false;
		}
		run.size = (uint32_t)(it.in.rest.data - run.data);
		it.left -= run.count;
		coll_node_add(node, run);
	}
	return !it.in.failed && it.in.rest.size == 0 && node->count > 0;
}
