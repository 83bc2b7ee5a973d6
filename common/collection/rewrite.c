/* SPDX-License-Identifier: Apache-2.0 */
#include "collection/rewrite.h"

#include "collection/page_place.h"

enum { FANOUT_MIN = 4, FANOUT_MAX = 8, BYTES_PER_CHILD = 1024 };

/** An inner node that is being changed. Each slot is a node with one child, and the changes that are buffered for it. */
struct rewrite_slots {
	struct coll_node *at;
	uint32_t count;
};

/** What the pages that replace one or two others take over from them. */
struct estate {
	uint64_t numbers[2];
	uint32_t count;
	struct coll_place low;
};

static uint32_t fanout(const struct coll_rewrite *r)
{
	return MIN(MAX(r->flush->page_size / BYTES_PER_CHILD, (uint32_t)FANOUT_MIN), (uint32_t)FANOUT_MAX);
}

static uint32_t buffer_size(const struct coll_rewrite *r) { return r->flush->page_size / 4 * 3; }

/** A flush writes a page only once. */
static bool is_written(const struct coll_rewrite *r, const struct coll_node *slot)
{
	return slot->children->stamp == r->flush->stamp;
}

/** Whether SLOT and the next would fill at most three quarters of one page. */
static bool are_sparse(const struct coll_rewrite *r, const struct coll_node *slot)
{
	const struct coll_node *next = slot + 1;
	if (slot->count == 0 || next->count == 0)
		return false;
	if (slot->children->height > 0)
		return (uint32_t)slot->children->width + next->children->width <= fanout(r) * 3 / 4;
	return coll_node_size(slot) + coll_node_size(next) + (slot->count + next->count) * PIECE_WEIGHT <=
	       r->flush->page_size / 4 * 3;
}

static bool joins_next(const struct coll_rewrite *r, const struct rewrite_slots *slots, uint32_t at)
{
	return at + 1 < slots->count && !is_written(r, &slots->at[at]) && !is_written(r, &slots->at[at + 1]) &&
	       are_sparse(r, &slots->at[at]);
}

static void slots_release(struct rewrite_slots *slots)
{
	for (uint32_t i = 0; i < slots->count; i++)
		coll_node_release(&slots->at[i]);
	free(slots->at);
}

/** Puts a slot without changes for each child of MADE in the place of COUNT slots. */
static void slots_replace(struct rewrite_slots *slots, uint32_t from, uint32_t count, const struct coll_node *made)
{
	KV_ASSERT(from + count <= slots->count);
	slots->at = xrealloc(slots->at, ((size_t)slots->count + made->child_count + 1) * sizeof *slots->at);
	struct coll_node *at = slots->at + from;
	for (uint32_t i = 0; i < count; i++)
		coll_node_release(&at[i]);
	memmove(at + made->child_count, at + count, (slots->count - from - count) * sizeof *at);
	slots->count += made->child_count - count;
	for (uint32_t i = 0; i < made->child_count; i++) {
		at[i] = (struct coll_node){0};
		coll_node_add_child(&at[i], &made->children[i]);
		coll_node_add(&at[i], coll_range(0, made->children[i].count));
	}
}

/* ---- reading ---- */

/** Adds PIECE to NODE: a range after SHIFT other items, or a run as one piece for each item. */
static void add_singly(struct coll_rewrite *r, struct coll_node *node, struct coll_piece piece, uint64_t shift)
{
	if (!piece.data) {
		coll_node_add(node, coll_range(piece.first + shift, piece.count));
		return;
	}
	struct reader in = coll_run_reader(&piece);
	for (uint32_t i = 0; i < piece.count; i++) {
		const uint8_t *data = in.rest.data;
		coll_read_item(&in, r->flush->type);
		coll_node_add(node, (struct coll_piece){
					    .data = data, .size = (uint32_t)(in.rest.data - data), .count = 1});
	}
	r->effort.malformed |= in.failed || in.rest.size > 0;
}

/** Appends to OUT the page of SLOT's child with SLOT's changes. False if the page is lacking. */
static bool compose(struct coll_rewrite *r, const struct coll_node *slot, struct coll_node *out)
{
	COLL_NODE(page);
	if (slot->child_count > 0 && (slot->kept > 0 || slot->children->height > 0)) {
		enum coll_status status = coll_page_load(r->flush->pages, r->root->tree, slot->children, &page);
		r->effort.missing += status == COLL_MISSING;
		r->effort.malformed |= status == COLL_MALFORMED;
		if (status != COLL_DONE)
			return false;
		if (page.child_count > 0)
			page.children->low = slot->children->low;
	}
	uint64_t at = 0;
	for (uint32_t i = 0, next = 0; i < slot->piece_count; i++) {
		const struct coll_piece *piece = &slot->pieces[i];
		if (piece->data)
			add_singly(r, out, *piece, 0);
		while (!piece->data && at < piece->first + piece->count) {
			KV_ASSERT(next < page.piece_count);
			struct coll_piece *old = &page.pieces[next];
			bool keeps = at >= piece->first;
			uint64_t wanted = piece->first + (keeps ? piece->count : 0) - at;
			struct coll_piece part =
				coll_piece_take(old, r->flush->type, (uint32_t)MIN(wanted, old->count));
			if (keeps)
				add_singly(r, out, part, out->below);
			at += part.count;
			next += old->count == 0;
		}
	}
	for (uint32_t i = 0; i < page.child_count; i++)
		coll_node_add_child(out, &page.children[i]);
	r->effort.malformed |= out->below > UINT32_MAX;
	return !r->effort.malformed;
}

static struct coll_place place_of(const struct coll_rewrite *r, const struct coll_piece *run)
{
	struct reader in = coll_run_reader(run);
	struct coll_item item = coll_read_item(&in, r->flush->type);
	return coll_place_of(r->order, &item);
}

/** An item goes where the separators lead. In a list, it goes with the item before it. */
static struct rewrite_slots distribute(const struct coll_rewrite *r, const struct coll_node *node)
{
	KV_ASSERT(node->child_count > 0);
	struct rewrite_slots slots = {xcalloc(node->child_count, sizeof *slots.at), node->child_count};
	for (uint32_t i = 0; i < slots.count; i++)
		coll_node_add_child(&slots.at[i], &node->children[i]);
	uint64_t start = 0; /* of child number `ranged` */
	for (uint32_t i = 0, ranged = 0, target = 0; i < node->piece_count; i++) {
		struct coll_piece piece = node->pieces[i];
		while (!piece.data && piece.count > 0) {
			while (piece.first >= start + node->children[ranged].count)
				start += node->children[ranged++].count;
			uint64_t first = piece.first - start,
				 count = MIN(node->children[ranged].count - first, piece.count);
			coll_piece_take(&piece, r->flush->type, (uint32_t)count);
			coll_node_add(&slots.at[ranged], coll_range(first, count));
			target = ranged;
		}
		while (piece.data && r->order != ORDER_NONE && target + 1 < slots.count &&
		       !coll_place_before(place_of(r, &piece), node->children[target + 1].low))
			target++;
		coll_node_add(&slots.at[target], piece);
	}
	return slots;
}

/* ---- writing ---- */

static struct buf *add_write(struct coll_rewrite *r, uint64_t number)
{
	struct coll_flush *f = r->flush;
	if ((f->write_count & (f->write_count + 1)) == 0)
		f->writes = xrealloc(f->writes, 2 * ((size_t)f->write_count + 1) * sizeof *f->writes);
	f->writes[f->write_count] = (struct coll_page_write){.number = number};
	r->effort.spent++;
	return &f->writes[f->write_count++].bytes;
}

static uint64_t take_number(struct coll_rewrite *r)
{
	uint64_t from = r->root->next_page == 1 ? page_place_start(r->flush->place_bits) : r->root->next_page;
	uint64_t number = page_place_next(r->root->tree, from);
	r->root->next_page = number + 1;
	return number;
}

/** Writes PAGE, completes CHILD as the reference to it, and adds that to MADE. */
static void write_page(struct coll_rewrite *r, const struct coll_node *page, struct coll_child child,
		       struct estate *estate, struct coll_node *made)
{
	child.number = estate->count > 0 ? estate->numbers[--estate->count] : take_number(r);
	child.stamp = r->flush->stamp;
	child.count = (uint32_t)page->count;
	child.width = (uint8_t)page->child_count;
	if (made->child_count == 0)
		child.low = estate->low;
	struct buf *bytes = add_write(r, child.number);
	if (!coll_halted(&r->effort))
		coll_page_encode(page, r->order, child.stamp, bytes);
	if (page->child_count == 0)
		r->effort.spent += page->run_size / MAX(r->flush->page_size, COLL_PAGE_SIZE); /* a large item */
	coll_node_add_child(made, &child);
}

/** The shortest place after the item before RUN that is not after RUN. */
static struct coll_place separator(const struct coll_rewrite *r, const struct coll_piece *run)
{
	struct coll_place before = place_of(r, run - 1), low = place_of(r, run);
	if (r->order == ORDER_NONE || before.prefix != low.prefix)
		return (struct coll_place){.prefix = low.prefix};
	size_t same = 0;
	while (same < MIN(before.member.size, low.member.size) && before.member.data[same] == low.member.data[same])
		same++;
	low.member.size = MIN(same + 1, low.member.size);
	return low;
}

static void write_leaves(struct coll_rewrite *r, const struct coll_node *node, struct estate *estate,
			 struct coll_node *made)
{
	uint64_t left = coll_node_buffered(node), page_size = r->flush->page_size;
	for (uint32_t i = 0; i < node->piece_count;) {
		COLL_NODE(page);
		struct coll_child child = {0};
		uint64_t share = left / ((left + page_size - 1) / page_size), size = 0;
		if (i > 0)
			child.low = separator(r, &node->pieces[i]);
		do {
			size += node->pieces[i].size + PIECE_WEIGHT;
			coll_node_add(&page, node->pieces[i++]);
		} while (i < node->piece_count && size < share && size + node->pieces[i].size <= page_size);
		left -= size;
		child.size = page.run_size;
		write_page(r, &page, child, estate, made);
	}
}

static enum coll_debt debt_below(const struct coll_node *slot, bool is_sparse)
{
	enum coll_debt debt = (enum coll_debt)slot->children->debt;
	return debt == DEBT_NONE && (slot->count == 0 || is_sparse) ? DEBT_REMOVALS : debt;
}

/** What the buffers of COUNT slots amount to as those of one page. */
static enum coll_debt debt_within(const struct coll_rewrite *r, const struct coll_node *slots, uint32_t count)
{
	uint64_t buffered = 0, weight = 0;
	for (uint32_t i = 0; i < count; i++) {
		buffered += coll_node_buffered(&slots[i]);
		weight += coll_node_weight(&slots[i]);
	}
	return buffered > buffer_size(r) ? DEBT_OVERFULL : weight > buffer_size(r) ? DEBT_REMOVALS : DEBT_NONE;
}

static void write_inner(struct coll_rewrite *r, const struct rewrite_slots *slots, struct estate *estate,
			struct coll_node *made)
{
	for (uint32_t pages = (slots->count + fanout(r) - 1) / fanout(r), from = 0; pages > 0; pages--) {
		COLL_NODE(page);
		uint32_t count = (slots->count - from) / pages;
		const struct coll_node *first = &slots->at[from];
		struct coll_child child = {.height = (uint8_t)(first->children->height + 1),
					   .debt = (uint8_t)debt_within(r, first, count),
					   .low = first->children->low};
		for (const struct coll_node *slot = first; slot != first + count; slot++) {
			for (uint32_t i = 0; i < slot->piece_count; i++) {
				struct coll_piece piece = slot->pieces[i];
				piece.first += page.below;
				coll_node_add(&page, piece);
			}
			coll_node_add_child(&page, slot->children);
			child.size += coll_node_size(slot);
			uint8_t debt = (uint8_t)debt_below(slot, slot != first && are_sparse(r, slot - 1));
			child.debt = MAX(child.debt, debt);
		}
		r->effort.malformed |= child.height >= COLL_HEIGHT_MAX;
		write_page(r, &page, child, estate, made);
		from += count;
	}
}

/* ---- choosing ---- */

/** The slot to pass down next: by debt, then by weight. An overfull child is first, so that debts are paid one path at a time. */
static bool choose(const struct coll_rewrite *r, const struct rewrite_slots *slots, bool is_top, uint32_t *ret)
{
	enum coll_debt own = debt_within(r, slots->at, slots->count);
	if (is_top && slots->count == 1)
		own = MAX(own, DEBT_REMOVALS); /* without a buffer, the page can go */
	uint64_t best_urgency = 0, best_weight = 0;
	for (uint32_t i = 0; i < slots->count; i++) {
		const struct coll_node *slot = &slots->at[i];
		uint64_t weight = own == DEBT_OVERFULL ? coll_node_buffered(slot) : coll_node_weight(slot);
		uint64_t debt = debt_below(slot, joins_next(r, slots, i));
		uint64_t urgency = MAX(debt ? 2 * debt + 1 : 0, weight ? 2 * (uint64_t)own : 0);
		if (is_written(r, slot) || urgency < best_urgency ||
		    (urgency == best_urgency && weight <= best_weight))
			continue;
		best_urgency = urgency;
		best_weight = weight;
		*ret = i;
	}
	return best_urgency > 0;
}

/* NOLINTBEGIN(misc-no-recursion): each level is one lower, from at most COLL_HEIGHT_MAX */

static void push(struct coll_rewrite *r, const struct coll_node *slots, uint32_t count, bool is_top,
		 struct coll_node *made);

static void settle(struct coll_rewrite *r, struct rewrite_slots *slots, bool is_top)
{
	for (uint32_t at = 0;
	     r->effort.spent < r->budget && !r->effort.malformed && choose(r, slots, is_top, &at);) {
		COLL_NODE(made);
		bool with_next = joins_next(r, slots, at);
		bool with_previous = !with_next && at > 0 && joins_next(r, slots, at - 1);
		uint32_t from = at - with_previous, count = with_next || with_previous ? 2 : 1;
		push(r, &slots->at[from], count, /* is_top= */ false, &made);
		slots_replace(slots, from, count, &made);
	}
}

/** Writes the changes of COUNT neighbouring slots into their pages. The pages that result become the children of MADE. */
static void push(struct coll_rewrite *r, const struct coll_node *slots, uint32_t count, bool is_top,
		 struct coll_node *made)
{
	COLL_NODE(node);
	struct estate estate = {0};
	bool loaded = true;
	KV_ASSERT(count <= ARRAY_SIZE(estate.numbers));
	if (slots->child_count > 0)
		estate.low = slots->children->low;
	for (uint32_t i = 0; i < count; i++) {
		if (slots[i].child_count > 0)
			estate.numbers[estate.count++] = slots[i].children->number;
		loaded &= compose(r, &slots[i], &node);
	}
	if (loaded && node.child_count == 0) {
		write_leaves(r, &node, &estate, made);
	} else if (loaded) {
		CLEANUP(slots_release) struct rewrite_slots below = distribute(r, &node);
		settle(r, &below, is_top);
		if (is_top && below.count == 1 && coll_node_weight(below.at) == 0)
			coll_node_add_child(made, below.at->children);
		else
			write_inner(r, &below, &estate, made);
	} else if (slots->child_count > 0 && slots->children->height > 0) {
		r->effort.spent += coll_node_buffered(slots) /
				   BYTES_PER_CHILD; /* or it would ask for pages beyond its budget */
	}
	while (estate.count > 0)
		add_write(r, estate.numbers[--estate.count]);
}

/* NOLINTEND(misc-no-recursion) */

void coll_rewrite(struct coll_rewrite *r, struct coll_node *node)
{
	KV_ASSERT(node->child_count <= 1);
	KV_ASSERT(r->budget > 0);
	struct coll_node made = {0};
	push(r, node, 1, /* is_top= */ true, &made);
	while (made.child_count > 1) {
		CLEANUP(slots_release) struct rewrite_slots slots = {0};
		slots_replace(&slots, 0, 0, &made);
		coll_node_release(&made);
		write_inner(r, &slots, &(struct estate){0}, &made);
	}
	KV_ASSERT(coll_halted(&r->effort) || made.below == node->count);
	if (made.child_count > 0)
		made.children->low = (struct coll_place){0};
	coll_node_add(&made, coll_range(0, made.below));
	coll_node_release(node);
	*node = made;
}
