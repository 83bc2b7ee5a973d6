/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/order.h"

#include "client/engine/engine.h"
#include "proto/keyhash.h"
#include "proto/request_facts.h"

enum { SPARE_LINES_MAX = 64 };

/* Writes run together if they all share one of these. */
enum {
	ORDER_ADDS = 1,
	ORDER_READS = 2,
	ORDER_BLOCKS = 4,
	ORDER_TIMED = 8,
	ORDER_TIMED_DELETES = 16,
};

struct order_line {
	struct hmap_node node;
	struct ilist waiting;
	struct order_ticket *last; /* to have entered; NULL once it has left */
	struct request *leader;    /* runs alone, or last in a chain with all others that run; NULL: none does */
	uint32_t count;            /* of all its writes, */
	size_t size;               /* and their bytes */
	bool crowded;
	enum send_lane lane; /* the least urgent that one of its writes has asked for */
	uint32_t running;
	uint32_t running_fixed; /* those of them without a default timeout */
	unsigned shared;        /* the traits of all that run */
	bool timed;             /* a write was stored at its t0 */
	bool defaults_known;    /* and has named the bucket's defaults */
	struct progress_credit credit;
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

/** True if this client's clock gives R its version. */
static bool is_timed(const struct request *r)
{
	const struct msg_request *m = &r->msg.request;
	return m->level != LEVEL_STRONG && !r->id_given && session_token_hlc(m->session) <= r->engine->clock.floor;
}

static unsigned traits_of_timed(const struct request *r)
{
	if (r->msg.opcode != OP_DEL)
		return ORDER_TIMED;

	/* Where held writes merge, a delete that arrives late also ends a later put. */
	if (request_may_be_held(r) && r->msg.request.may_hold)
		return ORDER_TIMED_DELETES;
	return ORDER_TIMED | ORDER_TIMED_DELETES;
}

static void start_running(struct order_ticket *t, unsigned traits)
{
	struct order_line *line = t->line;
	KV_ASSERT(ilist_first(&line->waiting) == &t->waiting);
	KV_ASSERT(t->request->order.blocked > 0);

	line->shared = line->running > 0 ? line->shared & traits : traits;
	line->running++;
	if (!request_has_default_timeout(t->request))
		line->running_fixed++;
	ilist_remove(&t->waiting);
	t->request->order.blocked--;
}

static void stop_running(const struct order_ticket *t)
{
	t->line->running--;
	if (!request_has_default_timeout(t->request))
		t->line->running_fixed--;
	KV_ASSERT(t->line->running_fixed <= t->line->running);
}

/** Lets T run, if those that do allow it. */
static bool admit(struct order_ticket *t)
{
	struct order_line *line = t->line;
	struct request *r = t->request;
	unsigned traits = t->traits;
	if (line->timed && (line->defaults_known || r->msg.request.defaults == 0)) {
		defaults_apply(r);
		traits |= is_timed(r) ? traits_of_timed(r) : 0;
	}
	if (line->running > 0 && !(line->shared & traits))
		return false;

	line->leader = line->running == 0 ? r : NULL;
	start_running(t, traits);
	return true;
}

static bool travel_together(const struct request *a, const struct request *b)
{
	return a == b || (a->seat.chain && a->seat.chain == b->seat.chain);
}

/** A write whose chain has, or would have, all that R waits for. NULL if there is none. */
static struct request *leader_for(const struct request *r)
{
	struct request *leader = NULL;
	for (uint32_t i = 0; i < r->order.count; i++) {
		const struct order_ticket *t = &r->order.tickets[i];
		if (!ilink_is_linked(&t->waiting))
			continue;

		if (ilist_first(&t->line->waiting) != &t->waiting || !t->line->leader)
			return NULL;
		if (leader && !travel_together(leader, t->line->leader))
			return NULL;
		leader = t->line->leader;
	}
	return leader;
}

/** Lets the blocked write R run in all its lines, if a chain can keep it behind the others. */
static bool join_chain(struct request *r)
{
	defaults_apply(r);
	struct request *leader = write_chain_suits(r) ? leader_for(r) : NULL;
	if (!leader || !write_chain_takes(leader, r))
		return false;

	for (uint32_t i = 0; i < r->order.count; i++) {
		struct order_ticket *t = &r->order.tickets[i];
		if (!ilink_is_linked(&t->waiting))
			continue;
		t->line->leader = r;
		start_running(t, t->traits);
	}
	write_chain_join(leader, r);
	return true;
}

struct pool order_line_pool(void) { return POOL_INIT(sizeof(struct order_line), SPARE_LINES_MAX); }

static struct order_line *line_of(struct engine *e, uint64_t hash)
{
	struct hmap *lines = &e->order_lines;
	struct hmap_node *node = hmap_first_same(lines, hash);
	if (node)
		return container_of(node, struct order_line, node);
	struct order_line *line = pool_take(&e->spare_lines);
	if (!line)
		return NULL;
	*line = (struct order_line){0};
	ilist_init(&line->waiting);
	hmap_add(lines, &line->node, hash);
	return line;
}

static uint64_t line_hash(uint32_t bucket, uint64_t hash) { return hash + hash_u64(bucket); }

static void update_crowd(struct crowd *crowd, struct order_line *line)
{
	bool is_large = line->count > 1 && line->size > SUBMITTED_BYTES_MAX / CROWD_SHARE;
	bool crowded = is_large || line->count > SUBMITTED_MAX / CROWD_SHARE;
	if (crowded == line->crowded)
		return;

	line->crowded = crowded;
	if (crowded)
		crowd_add(crowd, line->node.hash);
	else
		crowd_remove(crowd, line->node.hash);
}

bool order_is_crowded(const struct crowd *crowd, const struct request *r)
{
	const struct msg_request *m = &r->msg.request;
	if (!request_is_write(r) || r->target != TARGET_KEY)
		return false;
	if (m->txn.count == 0)
		return crowd_has(crowd, line_hash(m->bucket, r->key_hash));

	for (uint32_t i = 0; i < m->txn.count; i++) {
		if (crowd_has(crowd, line_hash(m->txn.steps[i].bucket, key_hash(m->txn.steps[i].key))))
			return true;
	}
	return false;
}

static enum send_lane own_lane(const struct request *r)
{
	if (r->blocks_caller)
		return SEND_BLOCKING;
	return request_has_default_timeout(r) || r->timeout_ms > SEND_HURRIED_MS_MAX ? SEND_PATIENT : SEND_HURRIED;
}

enum send_lane order_lane(const struct request *r)
{
	if (r->order.count > 0)
		return r->order.tickets[0].line->lane;

	const struct hmap *lines = &r->engine->order_lines;
	if (lines->count == 0 || r->target != TARGET_KEY)
		return own_lane(r);

	struct hmap_node *node = hmap_first_same(lines, line_hash(r->msg.request.bucket, r->key_hash));
	return node ? container_of(node, struct order_line, node)->lane : own_lane(r);
}

/** The reads of a key have a line of their own, which uses only `count` and `lane`. */
static uint64_t readers_hash(uint32_t bucket, uint64_t hash) { return ~line_hash(bucket, hash); }

bool order_binds_to_link(const struct request *r)
{
	if (r->seat.chain)
		return true;

	const struct hmap *lines = &r->engine->order_lines;
	for (uint32_t i = 0; i < r->order.count; i++) {
		bool has_readers = hmap_first_same(lines, ~r->order.tickets[i].line->node.hash) != NULL;
		if (has_readers)
			return true;
	}
	return false;
}

/** True if the caller of the read R may write its key before R has ended. */
static bool is_async_read(const struct request *r)
{
	return !r->blocks_caller && r->batch_size == 0 && !r->internal && !request_is_poll(r);
}

static bool join_readers(struct request *r)
{
	enum send_lane lane = order_lane(r);
	struct order_line *readers = line_of(r->engine, readers_hash(r->msg.request.bucket, r->key_hash));
	if (!readers)
		return false;

	readers->lane = readers->count == 0 ? lane : MIN(readers->lane, lane);
	readers->count++;
	r->order.readers = readers;
	return true;
}

static void remove_line(struct engine *e, struct order_line *line)
{
	KV_ASSERT(ilist_is_empty(&line->waiting));
	hmap_remove(&e->order_lines, &line->node);
	pool_give(&e->spare_lines, line);
}

static enum send_lane lane_of_write(const struct request *r, uint32_t bucket, uint64_t hash)
{
	struct hmap_node *node = hmap_first_same(&r->engine->order_lines, readers_hash(bucket, hash));
	return node ? MIN(container_of(node, struct order_line, node)->lane, own_lane(r)) : own_lane(r);
}

static bool line_up(struct request *r, uint32_t bucket, uint64_t hash, unsigned traits)
{
	struct order_line *line = line_of(r->engine, line_hash(bucket, hash));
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

	enum send_lane lane = lane_of_write(r, bucket, hash);
	line->lane = line->count == 0 ? lane : MIN(line->lane, lane);
	line->count++;
	line->size += r->order.size;
	update_crowd(&r->engine->crowd, line);
	return true;
}

bool order_enter(struct request *r)
{
	const struct msg_request *m = &r->msg.request;
	struct order_places *places = &r->order;
	KV_ASSERT(places->count == 0);
	if (r->target != TARGET_KEY || !r->engine->config.ordered)
		return true;
	if (!request_is_write(r))
		return !is_async_read(r) || join_readers(r);

	places->size = request_size(m);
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
	if (good && places->blocked > 0)
		join_chain(r);
	return good;
}

static void note_result(struct order_line *line, const struct request *r)
{
	if (status_class(r->error.status) != STATUS_DONE || !r->reply)
		return;
	line->timed = is_timed(r) && r->reply->msg.result.version.hlc == r->msg.request.t0;
	line->defaults_known |= r->msg.request.defaults != 0;
}

static void advance(struct order_line *line)
{
	for (struct ilink *first; (first = ilist_first(&line->waiting));) {
		struct order_ticket *t = container_of(first, struct order_ticket, waiting);
		bool admitted = admit(t);
		if (t->request->order.blocked == 0)
			request_take_turn(t->request);
		else if (!join_chain(t->request) && !admitted)
			return;
	}
}

void order_leave(struct request *r)
{
	struct order_places *places = &r->order;
	KV_ASSERT(!r->seat.chain);
	for (uint32_t i = 0; i < places->count; i++) {
		struct order_ticket *t = &places->tickets[i];
		struct order_line *line = t->line;
		if (ilink_is_linked(&t->waiting))
			ilist_remove(&t->waiting);
		else
			stop_running(t);
		line->last = line->last == t ? NULL : line->last;
		if (line->leader == r)
			line->leader = NULL;

		line->count--;
		line->size -= places->size;
		update_crowd(&r->engine->crowd, line);

		note_result(line, r);
		advance(line);
		if (line->running == 0)
			remove_line(r->engine, line);
	}

	if (places->readers && --places->readers->count == 0)
		remove_line(r->engine, places->readers);
	if (places->tickets != &places->only)
		free(places->tickets);
	*places = (struct order_places){0};
}

struct progress_credit order_credit(const struct request *r)
{
	struct progress_credit credit = {0};
	for (uint32_t i = 0; i < r->order.count; i++)
		credit = progress_credit_max(credit, r->order.tickets[i].line->credit);
	return credit;
}

void order_note_credit(const struct request *r, struct progress_credit credit)
{
	for (uint32_t i = 0; i < r->order.count; i++) {
		const struct order_ticket *t = &r->order.tickets[i];
		if (!ilink_is_linked(&t->waiting))
			t->line->credit = progress_credit_max(t->line->credit, credit);
	}
}

bool order_awaits_fixed_timeout(const struct request *r)
{
	for (uint32_t i = 0; i < r->order.count; i++) {
		if (r->order.tickets[i].line->running_fixed > 0)
			return true;
	}
	return false;
}
