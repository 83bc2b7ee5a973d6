/* SPDX-License-Identifier: Apache-2.0 */
#include "client/engine/chain.h"

#include "client/engine/engine.h"
#include "proto/request_facts.h"

enum {
	WINDOW_FIRST = CONN_INFLIGHT_MAX / 2,
	WINDOW_FIRST_TXN = 16,                  /* between distant nodes, a large group could outlast its timeout */
	WINDOW_MAX = CONN_INFLIGHT_MAX / 8 * 7, /* the rest of the connection is for other keys */
	WINDOW_SIZE = 4 << 20,                  /* bytes in flight */
	WINDOW_CUT = 4,                         /* a failed run divides the window by this */
	WINDOW_RETRIES = 3,     /* transactions that may have been applied, which a node decides one by one */
	WINDOW_IN_DOUBT = 64,   /* other such writes, of which it decides so many in one ballot */
	RUN_WRITES_MAX = 16384, /* then the best node is chosen again */
	STEPS_MAX = 100,        /* of a transaction; nodes would not group larger ones */
	SLOW_SHARE =
		2, /* a write that outlasts this part of its timeout, or REPEAT_AGE_US_MAX, shrinks the window */
};

struct write_chain {
	struct ilist members; /* in the order of the calls */
	uint32_t window;

	/* The present run. It has all members up to `tail`; NULL: none. */
	struct request *tail;
	struct msg_chain last_place;
	uint64_t size;
};

static struct request *member_at(struct ilink *link)
{
	return link ? container_of(link, struct request, seat.link) : NULL;
}

static struct request *first_member(const struct write_chain *chain)
{
	return member_at(ilist_first(&chain->members));
}

static struct request *after_tail(const struct write_chain *chain)
{
	return chain->tail ? member_at(ilist_next(&chain->members, &chain->tail->seat.link)) : NULL;
}

bool write_chain_suits(const struct request *r)
{
	const struct msg_request *m = &r->msg.request;

	/* A chain goes to the first replica of its key, which only the map tells. */
	if (!r->engine->route.map)
		return false;

	if (r->msg.opcode == OP_TXN)
		return m->txn.count <= STEPS_MAX && txn_writes(&m->txn);

	/* A node of 0.11.0, or one with a full disk, stores no reply. Its failure would lose what a whole window has taken. */
	if (m->update.want_old || r->takes_items)
		return false;

	return m->level == LEVEL_STRONG && m->hold == HOLD_NONE;
}

bool write_chain_takes(const struct request *leader, const struct request *r)
{
	KV_ASSERT(r->phase == REQUEST_NEW);

	/* It is on its way without a place. A lone write takes none, which saves a put its ballot. */
	if (!leader->seat.chain && leader->phase != REQUEST_READY)
		return false;

	/* Only the shard of the first key knows the chain. */
	if (leader->key_hash != r->key_hash)
		return false;

	/* Transactions and other writes wait in different queues of a node. */
	if ((leader->msg.opcode == OP_TXN) != (r->msg.opcode == OP_TXN))
		return false;

	return write_chain_suits(leader);
}

bool write_chain_is_follower(const struct request *r) { return r->seat.chain && first_member(r->seat.chain) != r; }

static uint32_t window_for(const struct write_chain *chain, const struct request *next)
{
	if (!next->maybe_applied)
		return chain->window;

	if (next->msg.opcode == OP_TXN)
		return MIN(chain->window, (uint32_t)WINDOW_RETRIES);

	/* One by one through a long queue, they would outlast the replicas' memory. */
	return MAX(chain->window, (uint32_t)WINDOW_IN_DOUBT);
}

static bool has_room(const struct write_chain *chain, const struct request *next)
{
	const struct request *first = first_member(chain);
	KV_ASSERT(first->msg.request.chain.id == chain->last_place.id);

	uint32_t in_flight = chain->last_place.index - first->msg.request.chain.index + 1;
	if (in_flight >= window_for(chain, next) || chain->size - first->seat.offset >= WINDOW_SIZE)
		return false;
	return chain->last_place.index < RUN_WRITES_MAX;
}

struct link *write_chain_link(const struct request *r)
{
	const struct write_chain *chain = r->seat.chain;
	if (after_tail(chain) != r || !write_chain_suits(r) || !has_room(chain, r))
		return NULL;

	struct link *link = chain->tail->at;
	return link && !link->draining ? link : NULL;
}

static void extend_run(const struct write_chain *chain)
{
	struct request *next = after_tail(chain);
	if (next && request_is_in_line(next) && !next->keeps_answer && write_chain_link(next))
		request_take_turn(next);
}

static void add_member(struct write_chain *chain, struct request *r)
{
	KV_ASSERT(!r->seat.chain);
	r->seat.chain = chain;
	ilist_push_back(&chain->members, &r->seat.link);
}

void write_chain_join(struct request *leader, struct request *r)
{
	struct write_chain *chain = leader->seat.chain;
	if (!chain) {
		chain = xmalloc(sizeof *chain);
		*chain = (struct write_chain){.window = r->msg.opcode == OP_TXN ? WINDOW_FIRST_TXN : WINDOW_FIRST};
		ilist_init(&chain->members);
		add_member(chain, leader);
	}

	add_member(chain, r);
	extend_run(chain);
}

static void begin_run(struct write_chain *chain, struct link *link)
{
	/* The last run has failed, and all that follows a failure is sent in vain. */
	if (chain->tail)
		chain->window = MAX(chain->window / WINDOW_CUT, 1u);

	chain->tail = NULL;
	chain->last_place = (struct msg_chain){.id = rng_next(&link->set->rng) | 1};
}

/** True if R was only ever refused, so that no node has recorded its t0. A transaction may have left a record all the same. */
static bool may_take_new_time(const struct request *r)
{
	return r->msg.opcode != OP_TXN && lane_is_held(&r->lane) && !r->maybe_applied;
}

void write_chain_note_queued(struct request *r)
{
	struct write_chain *chain = r->seat.chain;
	if (!chain)
		return;

	if (first_member(chain) == r)
		begin_run(chain, r->at);
	else
		KV_ASSERT(after_tail(chain) == r);

	/* Its t0 lies below the versions of its predecessors, to which it would lose if it has become eventual. */
	if (may_take_new_time(r))
		r->has_time = false;

	if (!write_chain_suits(r)) {
		KV_ASSERT(!chain->tail);
		r->msg.request.chain = (struct msg_chain){0};
		return;
	}

	chain->tail = r;
	chain->last_place.index++;
	r->msg.request.chain = chain->last_place;
	r->seat.offset = chain->size;
	chain->size += request_size(&r->msg.request);
	extend_run(chain);
}

/** Writes had better wait here than at the node, where their timeouts run and a failure leaves them in doubt. */
static void adjust_window(struct write_chain *chain, const struct request *answered)
{
	if (answered->took_us > MIN(answered->timeout_ms * USEC_PER_MSEC / SLOW_SHARE, REPEAT_AGE_US_MAX))
		chain->window = MAX(chain->window - 1, 1u);
	else
		chain->window = MIN(chain->window + 1, (uint32_t)WINDOW_MAX);
}

void write_chain_leave(struct request *r)
{
	struct write_chain *chain = TAKE_PTR(r->seat.chain);
	if (!chain)
		return;

	if (status_class(r->error.status) == STATUS_DONE)
		adjust_window(chain, r);
	if (chain->tail == r)
		chain->tail = member_at(ilist_prev(&chain->members, &r->seat.link));
	ilist_remove(&r->seat.link);

	struct request *first = first_member(chain);
	if (!first) {
		free(chain);
		return;
	}

	if (request_is_in_line(first))
		request_take_turn(first);
	extend_run(chain);
}
