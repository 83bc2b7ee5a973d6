/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/order.h"

#include "client/engine/engine.h"
#include "proto/keyhash.h"

/* Writes run together if they all share one of these. */
enum {
	ORDER_ADDS = 1,
	ORDER_READS = 2,
	ORDER_BLOCKS = 4,
	ORDER_TIMED = 8,
};

struct order_line {
	struct hmap_node node;
	struct ilist waiting;
	struct order_ticket *last; /* to have entered; NULL once it has left */
	uint32_t running;
	unsigned shared;     /* the traits of all that run */
	bool timed;          /* a write was stored at its t0 */
	bool defaults_known; /* and has named the bucket's defaults */
	usec_t moved_us;
};

static bool only_adds(const struct msg_update *u) { return u->keep_ttl && !u->if_match && !u->if_ttl; }

static unsigned traits_of_write(const struct request *r)
{
	const struct msg_request *m = &r->msg.request;
	bool adds = r->msg.opcode == OP_ADD ||
		    ((r->increments || m->update.action == UPDATE_INCR) && only_adds(&m->update));
	return adds && !m->has_expected && !m->has_expected_hash && !m->if_present && !m->fence ? ORDER_ADDS : 0;
}

static unsigned traits_of_step(const struct txn_step *s)
{
	if (s->kind != STEP_UPDATE)
		return ORDER_READS;
	bool adds = s->update.action == UPDATE_INCR && only_adds(&s->update);
	return adds && !s->has_expected && !s->if_present && !s->fence ? ORDER_ADDS : 0;
}

/** True if this client's clock gives R its version. A write that may be held is tried as a strong one first. */
static bool is_timed(const struct request *r)
{
	const struct msg_request *m = &r->msg.request;
	return m->level != LEVEL_STRONG && !request_may_be_held(r) && !r->id_given &&
	       session_token_hlc(m->session) <= r->engine->clock.floor;
}

/** Lets T run, if those that do allow it. */
static bool admit(struct order_ticket *t)
{
	struct order_line *line = t->line;
	struct request *r = t->request;
	unsigned traits = t->traits;
	if (line->timed && (line->defaults_known || r->msg.request.defaults == 0)) {
		defaults_apply(r);
		traits |= is_timed(r) ? ORDER_TIMED : 0;
	}
	if (line->running > 0 && !(line->shared & traits))
		return false;
	line->shared = line->running++ > 0 ? line->shared & traits : traits;
	ilist_remove(&t->waiting);
	KV_ASSERT(r->order.blocked > 0);
	r->order.blocked--;
	return true;
}

static struct order_line *line_of(struct hmap *lines, uint64_t hash)
{
	struct hmap_node *node = hmap_first_same(lines, hash);
	if (node)
		return container_of(node, struct order_line, node);
	struct order_line *line = malloc(sizeof *line);
	if (!line)
		return NULL;
	*line = (struct order_line){0};
	ilist_init(&line->waiting);
	hmap_add(lines, &line->node, hash);
	return line;
}

static bool line_up(struct request *r, uint32_t bucket, uint64_t hash, unsigned traits)
{
	struct order_line *line = line_of(&r->engine->order_lines, hash + hash_u64(bucket));
	if (!line)
		return false;
	traits |= r->blocks_caller ? ORDER_BLOCKS : 0;
	if (line->last && line->last->request == r) {
		line->last->traits &= traits;
		return true;
	}
	line->last = &r->order.tickets[r->order.count++];
	*line->last = (struct order_ticket){.line = line, .request = r, .traits = traits};
	ilist_push_back(&line->waiting, &line->last->waiting);
	r->order.blocked++;
	return true;
}

bool order_enter(struct request *r)
{
	const struct msg_request *m = &r->msg.request;
	struct order_places *places = &r->order;
	KV_ASSERT(places->count == 0);
	if (!request_is_write(r) || r->target != TARGET_KEY || !r->engine->config.ordered)
		return true;
	places->tickets = m->txn.count > 1 ? malloc(m->txn.count * sizeof *places->tickets) : &places->only;
	bool good = places->tickets && (m->txn.count > 0 || line_up(r, m->bucket, r->key_hash, traits_of_write(r)));
	for (uint32_t i = 0; good && i < m->txn.count; i++) {
		const struct txn_step *step = &m->txn.steps[i];
		good = line_up(r, step->bucket, key_hash(step->key), traits_of_step(step));
	}
	for (uint32_t i = 0; good && i < places->count; i++) {
		struct order_ticket *t = &places->tickets[i];
		if (ilist_first(&t->line->waiting) == &t->waiting)
			admit(t);
	}
	return good;
}

static void note_result(struct order_line *line, const struct request *r)
{
	if (status_class(r->error.status) != STATUS_DONE || !r->reply)
		return;
	line->moved_us = r->on_link.sent_us + r->took_us;
	line->timed = is_timed(r) && r->reply->msg.result.version.hlc == r->msg.request.t0;
	line->defaults_known |= r->msg.request.defaults != 0;
}

static void advance(struct order_line *line)
{
	for (struct ilink *first; (first = ilist_first(&line->waiting));) {
		struct order_ticket *t = container_of(first, struct order_ticket, waiting);
		if (!admit(t))
			return;
		if (t->request->order.blocked == 0)
			request_take_turn(t->request);
	}
}

void order_leave(struct request *r)
{
	struct order_places *places = &r->order;
	for (uint32_t i = 0; i < places->count; i++) {
		struct order_ticket *t = &places->tickets[i];
		struct order_line *line = t->line;
		if (ilink_is_linked(&t->waiting))
			ilist_remove(&t->waiting);
		else
			line->running--;
		line->last = line->last == t ? NULL : line->last;
		note_result(line, r);
		advance(line);
		if (line->running > 0)
			continue;
		KV_ASSERT(ilist_is_empty(&line->waiting));
		hmap_remove(&r->engine->order_lines, &line->node);
		free(line);
	}
	if (places->tickets != &places->only)
		free(places->tickets);
	*places = (struct order_places){0};
}

usec_t order_moved_us(const struct request *r)
{
	usec_t moved_us = 0;
	for (uint32_t i = 0; i < r->order.count; i++)
		moved_us = MAX(moved_us, r->order.tickets[i].line->moved_us);
	return moved_us;
}
