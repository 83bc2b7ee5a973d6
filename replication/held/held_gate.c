/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/held/held_gate.h"

#include "base/mutant.h"
#include "proto/keyhash.h"
#include "proto/request_facts.h"
#include "replication/core/actions.h"
#include "replication/core/call.h"
#include "replication/held/held.h"
#include "replication/held/held_store.h"
#include "replication/model/derived.h"
#include "replication/op/op.h"
#include "replication/peers/detector.h"
#include "replication/peers/isolation.h"
#include "replication/peers/reply_clock.h"

enum { QUESTIONS_MAX = 32 }; /* in flight for one request */

enum { PATIENCE_SHARE = 3 }; /* a request that can do without a landing waits for this part of its time */

#define ASK_AGAIN_US (10 * USEC_PER_MSEC)

/** One HELD_WAIT, repeated until it succeeds. */
struct held_gate_question {
	struct held_gate_parked *of;
	uint32_t index; /* of the request's key, or of the core if it waits for all keys */
	uint32_t
		nodes; /* bits: who has yet to answer. Bit 0 is this node, and the others are the replicas in order */
	bool is_held; /* the node that is being asked has said that its write cannot land yet */
	struct core_call call;
	struct core_timer pause;
};

struct held_gate_parked {
	struct ilink link;
	struct arrival arrival; /* owns `shown` */
	held_gate_fn *resume;
	struct msg msg;
	struct blob *bytes; /* what msg points to */
	struct core_timer deadline;
	bool is_available;   /* held_is_available */
	usec_t patience_us;  /* until when it waits for a landing that it can do without */
	struct held_use use; /* of a get */
	uint32_t next;       /* the first index that was not asked about */
	uint32_t open, question_count;
	struct held_gate_question questions[];
};

/* ---- the copy ---- */

/** Returns the size of what the slices of R, whose steps are STEPS, point to. Moves that to TO, unless it is NULL. */
static size_t move_slices(struct msg_request *r, struct txn_step *steps, uint8_t *to)
{
	struct slice *own[] = {&r->key,        &r->value,    &r->session,          &r->cursor, &r->prefix,
			       &r->range.from, &r->range.to, &r->range.partitions, &r->head};
	size_t size = 0, of_steps = steps ? 2 * (size_t)r->txn.count : 0;
	for (size_t i = 0; i < of_steps + ARRAY_SIZE(own); i++) {
		struct slice *s = i >= of_steps ? own[i - of_steps]
				  : i % 2       ? &steps[i / 2].value
						: &steps[i / 2].key;
		if (to && s->size > 0)
			s->data = memcpy(to + size, s->data, s->size);
		size += s->size;
	}
	return size;
}

struct blob *held_gate_copy(struct msg *m)
{
	struct msg_request *r = &m->request;
	m->value_in = NULL;
	size_t steps_size = r->txn.count * sizeof *r->txn.steps, size = move_slices(r, NULL, NULL);
	for (uint32_t i = 0; i < r->txn.count; i++)
		size += r->txn.steps[i].key.size + r->txn.steps[i].value.size;
	struct blob *bytes = blob_new_uninit(steps_size + size);
	KV_ASSERT(bytes);
	struct txn_step *steps = steps_size > 0 ? memcpy(bytes->data, r->txn.steps, steps_size) : NULL;
	r->txn.steps = steps;
	move_slices(r, steps, bytes->data + steps_size);
	return bytes;
}

/* ---- the end ---- */

static void parked_free(struct node_core *core, struct held_gate_parked *p)
{
	for (uint32_t i = 0; i < p->question_count; i++) {
		call_cancel(core, &p->questions[i].call);
		timer_cancel(core, &p->questions[i].pause);
	}
	timer_cancel(core, &p->deadline);
	held_store_close(core, &p->use);
	ilist_remove(&p->link);
	core->held_gate->count--;
	blob_unref(p->arrival.shown);
	blob_unref(p->bytes);
	free(p);
}

static void go_on(struct node_core *core, struct held_gate_parked *p)
{
	p->arrival.holders = 0;
	p->arrival.asks_others = false;
	actions_hold(core->out, p->bytes);
	p->resume(core, &p->arrival, actions_copy(core->out, &p->msg, sizeof p->msg));
	parked_free(core, p);
}

static void fail(struct node_core *core, struct held_gate_parked *p, enum kv_status status, const char *text)
{
	struct msg *m = core_msg(core, p->msg.opcode, p->msg.id, /* reply= */ true);
	m->result = (struct msg_result){.status = status,
					.in_doubt = request_writes(&p->msg) && request_is_retry(&p->msg.request),
					.try_other = status == KV_UNAVAILABLE,
					.message = slice_str(text)};
	core->stats.ops_unavailable += status == KV_UNAVAILABLE;
	core->stats.ops_overloaded += status == KV_OVERLOADED;
	core_reply(core, p->arrival.client, m);
	parked_free(core, p);
}

static void on_deadline(struct node_core *core, struct core_timer *timer)
{
	fail(core, container_of(timer, struct held_gate_parked, deadline), KV_UNAVAILABLE,
	     "this node has yet to hand over earlier writes with acks=any; try again shortly, or see 'kvctl doctor'");
}

/* ---- waiting for landings ---- */

static uint32_t index_count(const struct node_core *core, const struct msg *m)
{
	return op_is_page(m->opcode) ? core->config.shard_count : request_key_count(m);
}

/** The body of the HELD_WAIT for INDEX. A node routes it by the partition modulo its number of cores. */
static struct msg_request question_at(const struct node_core *core, const struct msg *m, uint32_t index)
{
	if (op_is_page(m->opcode))
		return (struct msg_request){.partition = (uint16_t)index};
	struct request_key key = request_key_at(m, index);
	return (struct msg_request){
		.partition = core_locate(core, key.key).partition, .bucket = key.bucket, .key = key.key};
}

static bool is_returning(const struct node_core *core)
{
	return core->now.mono_us < core->held_gate->returns_until_us;
}

/** True if the request M is to ask the other node NODE. */
static bool may_hold(const struct node_core *core, const struct msg *m, node_id node)
{
	KV_ASSERT(node < NODES_MAX);
	const struct held_gate_peer *peer = &core->held_gate->peers[node];
	if (core->now.mono_us < peer->holds_until_us)
		return true;

	/* Only those who use the level available pay for the doubt. */
	return m->request.available && peer->is_unheard && is_returning(core);
}

/** The nodes that may hold the key INDEX of M, as in held_gate_question. */
static uint32_t nodes_at(const struct node_core *core, const struct msg *m, const struct arrival *a, uint32_t index)
{
	const struct msg_request question = question_at(core, m, index);
	uint32_t shard = question.partition % core->config.shard_count;
	bool known = shard == core->config.shard && !op_is_page(m->opcode);
	uint32_t nodes = known ? core->held_store->sums[question.partition].count > 0
			       : a->holders >> shard & 1 && !MUTANT(heldoneshard);
	if (!a->asks_others || !core_merges(core, question.bucket) ||
	    !isolation_has_quorum(core, question.partition))
		return nodes;
	const struct row row = cluster_map_row(core->map, question.partition);
	for (uint32_t i = 0; i < row.count; i++)
		nodes |= may_hold(core, m, row.nodes[i]) ? 2u << i : 0;
	return nodes;
}

/** The first index from FROM on whose key may be held, or index_count. */
static uint32_t next_index(const struct node_core *core, const struct msg *m, const struct arrival *a,
			   uint32_t from)
{
	while (from < index_count(core, m) && nodes_at(core, m, a, from) == 0)
		from++;
	return from;
}

static usec_t phase_us(const struct node_core *core)
{
	return core->config.replica_timeout_us + DEADLINE_TRIPS * distance_span_us(core);
}

/** True if the request cannot go on without the answer to Q. */
static bool insists(const struct held_gate_question *q) { return (q->nodes & 1) && !q->of->is_available; }

static call_fn on_answer;

static void ask(struct node_core *core, struct core_timer *pause)
{
	struct held_gate_question *q = container_of(pause, struct held_gate_question, pause);
	struct msg *m = core_msg(core, OP_HELD_WAIT, 0, /* reply= */ false);
	m->request = question_at(core, &q->of->msg, q->index);
	const struct row row = cluster_map_row(core->map, q->nodes & 1 ? 0 : m->request.partition);
	uint32_t position = (uint32_t)__builtin_ctz(q->nodes) - 1;
	usec_t left_us = q->of->patience_us - MIN(q->of->patience_us, core->now.mono_us);
	actions_hold(core->out, q->of->bytes);
	call_start(core, &q->call, position < row.count ? row.nodes[position] : core->self,
		   m->request.partition % core->config.shard_count, m, insists(q) ? phase_us(core) : left_us + 1,
		   on_answer);
}

/** Uses the idle Q for the next key that may be held, if there is one. */
static void ask_next(struct node_core *core, struct held_gate_parked *p, struct held_gate_question *q)
{
	p->next = next_index(core, &p->msg, &p->arrival, p->next);
	if (p->next == index_count(core, &p->msg))
		return;
	q->of = p;
	q->index = p->next++;
	q->nodes = nodes_at(core, &p->msg, &p->arrival, q->index);
	p->open++;
	ask(core, &q->pause);
}

/** True if the outage has only just ended, so that the node which Q asks is about to land its write. */
static bool awaits_return(const struct node_core *core, const struct held_gate_question *q)
{
	node_id node = q->call.from;
	if (node == core->self || !q->of->msg.request.available)
		return false;

	/* Its link to this node may not be up yet, so silence means nothing. */
	if (is_returning(core))
		return may_hold(core, &q->of->msg, node);

	return q->is_held && core->now.mono_us < core->held_gate->peers[node].returns_until_us;
}

enum gate_step { GATE_PASS, GATE_ASK_AGAIN, GATE_TO_HOLDER, GATE_NO_QUORUM, GATE_NOT_READY };

/** What follows the answer STATUS to Q. */
static enum gate_step step_after(const struct node_core *core, const struct held_gate_question *q,
				 enum kv_status status, bool is_patient)
{
	if (status == KV_OK)
		return GATE_PASS;

	/* A strong request never overtakes a write that its own node holds. */
	bool lacks_quorum = status == KV_UNAVAILABLE;
	if (insists(q))
		return lacks_quorum ? GATE_NO_QUORUM : GATE_ASK_AGAIN;

	/* For the holder the outage goes on, so it still serves the key. */
	if (lacks_quorum && q->of->is_available)
		return GATE_TO_HOLDER;

	if (is_patient)
		return GATE_ASK_AGAIN;

	/* The landing is slow, and this node can show the write itself. */
	if (q->of->is_available && q->call.from == core->self)
		return GATE_TO_HOLDER;

	if (awaits_return(core, q))
		return GATE_NOT_READY;

	/* A quorum must be enough, so the held write will have to merge with this request. */
	return GATE_PASS;
}

/** Turns to the next node, or the next key. */
static void pass_node(struct node_core *core, struct held_gate_question *q)
{
	struct held_gate_parked *p = q->of;
	KV_ASSERT(q->nodes != 0);
	q->nodes &= q->nodes - 1;
	q->is_held = false;
	if (q->nodes != 0) {
		ask(core, &q->pause);
		return;
	}

	ask_next(core, p, q);
	if (--p->open == 0)
		go_on(core, p);
}

static void on_answer(struct node_core *core, struct core_call *call, const struct msg *reply)
{
	struct held_gate_question *q = container_of(call, struct held_gate_question, call);
	struct held_gate_parked *p = q->of;
	enum kv_status status = reply ? reply->result.status : KV_DEADLINE;
	bool is_patient = core->now.mono_us + ASK_AGAIN_US < p->patience_us;
	p->arrival.asks_others &= is_patient;
	if (reply)
		q->is_held = status != KV_OK;

	switch (step_after(core, q, status, is_patient)) {
	case GATE_PASS:
		pass_node(core, q);
		break;
	case GATE_ASK_AGAIN:
		timer_set(core, &q->pause, core->now.mono_us + ASK_AGAIN_US, ask);
		break;
	case GATE_TO_HOLDER:
		p->arrival.has_holder = true;
		p->arrival.holder = call->from;
		go_on(core, p);
		break;
	case GATE_NO_QUORUM:
		fail(core, p, KV_UNAVAILABLE, op_no_quorum_text);
		break;
	case GATE_NOT_READY:
		fail(core, p, KV_NOT_READY,
		     "a node has just returned, and another may still hold writes of the key; try again shortly");
		break;
	}
}

/* ---- gets ---- */

static void on_durable(struct node_core *core, struct held_use *use)
{
	go_on(core, container_of(use, struct held_gate_parked, use));
}

/**
 * A session that has seen something later must not go back to the held write. Nor may one that has forgotten what it saw. And a write
 * that depends on a replica's copy may yield to an earlier one, which would not meet the token.
 */
static bool session_admits(const struct msg_request *r, const struct held_key *k)
{
	const struct held_write w = *held_store_write(k);
	const struct version origin = w.rec.org;
	if (!held_write_is_timed(&w))
		return r->level != LEVEL_SESSION && r->session.size == 0;
	struct session session;
	const char *why;
	if (session_decode(r->session, session_key_hash(r->bucket, r->key), &session, &why) != KV_OK)
		return false;
	return version_is_none(session.seen) ? !session.overflowed : version_at_most(session.seen, origin);
}

static void on_opened(struct node_core *core, struct held_use *use)
{
	struct held_gate_parked *p = container_of(use, struct held_gate_parked, use);
	if (!use->of->bytes || (!session_admits(&p->msg.request, use->of) && !MUTANT(heldtoken))) {
		go_on(core, p);
		return;
	}
	p->arrival.shown = blob_ref(use->of->bytes);
	/* The answer will be the held write or a later one, so no replica has to meet the token. */
	struct msg_request *r = &p->msg.request;
	if (r->level == LEVEL_SESSION && r->session.size > 0) {
		r->level = LEVEL_EVENTUAL;
		r->replies = REPLIES_ONE;
	}
	held_store_sync(core, use, on_durable);
}

/* ---- writes with acks=any ---- */

/** This write follows the held one, which must not be dated later any more (model/derived.h). */
static void on_opened_to_write(struct node_core *core, struct held_use *use)
{
	const struct held_write w = *held_store_write(use->of);
	if (held_write_is_undated(&w) && !MUTANT(heldrelogin))
		held_store_set_first(core, use->of, &(struct held_write){.rec = w.rec});
	held_store_sync(core, use, on_durable);
}

/** True if M may take effect before its key's held write lands. */
static bool overtakes(const struct node_core *core, const struct msg *m)
{
	return (m->opcode == OP_PUT || m->opcode == OP_DEL) && m->request.acks == ACKS_ANY &&
	       !m->request.local.derived && isolation_has_quorum(core, core_locate(core, m->request.key).partition);
}

/* ---- the entrance ---- */

static bool waits(const struct msg *m)
{
	bool strong = request_level(m) == LEVEL_STRONG && !op_is_page(m->opcode) && m->opcode != OP_OUTCOME;

	/* It needs a quorum anyway, and must not miss a write that a read of one replica would show here. */
	bool compares = m->opcode == OP_GET && replies_are_several(m->request.replies) && request_takes_replies(m);

	return (strong || compares || m->request.local.awaits_held) && !MUTANT(heldnowait);
}

static bool shows(const struct msg *m)
{
	const struct msg_request *r = &m->request;
	return m->opcode == OP_GET && request_level(m) <= LEVEL_SESSION &&
	       !replies_are_several(request_replies(m)) && !r->local.skips_held;
}

bool held_gate_takes(struct node_core *core, const struct arrival *arrival, const struct msg *m,
		     held_gate_fn *resume)
{
	KV_ASSERT(arrival->from == NODE_NONE && !arrival->shown);
	uint32_t count = index_count(core, m);
	bool is_available = held_is_available(core, m) &&
			    isolation_has_quorum(core, core_locate(core, m->request.key).partition);
	bool asks = is_available || waits(m);
	struct arrival asked = *arrival;
	asked.asks_others &= asks && !op_is_page(m->opcode) && !MUTANT(mergegate);
	if (core->catalog->standby.active || !(asks || shows(m) || overtakes(core, m)) ||
	    next_index(core, m, &asked, 0) == count)
		return false;
	usec_t deadline_us = op_deadline(core, &m->request, arrival->arrived_us);
	uint32_t question_count = asks ? MIN(count, (uint32_t)QUESTIONS_MAX) : 0;
	struct held_gate_parked *p = xcalloc(1, sizeof *p + question_count * sizeof p->questions[0]);
	p->arrival = *arrival;
	p->resume = resume;
	p->msg = *m;
	p->bytes = held_gate_copy(&p->msg);
	p->arrival.asks_others = asked.asks_others;
	p->is_available = is_available;
	p->patience_us = core->now.mono_us +
			 MIN(phase_us(core), (deadline_us - MIN(deadline_us, core->now.mono_us)) / PATIENCE_SHARE);
	p->question_count = question_count;
	ilist_push_back(&core->held_gate->parked, &p->link);
	timer_set(core, &p->deadline, deadline_us, on_deadline);
	if (++core->held_gate->count > core->config.ops_max) {
		fail(core, p, KV_OVERLOADED, HELD_CROWDED_TEXT);
	} else if (question_count == 0) {
		held_store_open(core, &p->use, m->request.bucket, m->request.key,
				shows(m) ? on_opened : on_opened_to_write);
	} else {
		for (uint32_t i = 0; i < question_count; i++)
			ask_next(core, p, &p->questions[i]);
		KV_ASSERT(p->open > 0);
	}
	return true;
}

/* ---- who holds writes ---- */

void held_gate_note_holder(struct node_core *core, node_id node)
{
	struct held_gate *gate = core->held_gate;
	KV_ASSERT(node < NODES_MAX);
	if (node == core->self)
		return;

	gate->peers[node].holds_until_us = core->now.mono_us + 2 * PING_INTERVAL_US;
	gate->any_until_us = MAX(gate->any_until_us, gate->peers[node].holds_until_us);
}

void held_gate_note_report(struct node_core *core, node_id node, bool holds_nothing)
{
	KV_ASSERT(node < NODES_MAX);
	struct held_gate_peer *peer = &core->held_gate->peers[node];
	if (peer->is_unheard || !detector_is_reachable(core, node))
		peer->returns_until_us = core->now.mono_us + HELD_RETURN_US;
	peer->is_unheard = false;

	if (!holds_nothing)
		held_gate_note_holder(core, node);
}

bool held_gate_holds_nothing(const struct node_core *core, node_id asker)
{
	if (core->held_store->holders != 0 || !held_store_is_empty(core))
		return false;

	/* Until this node has the asker up again, it may begin to hold writes at any moment. */
	return detector_is_reachable(core, asker) || !core->map || isolation_count(core) == 0;
}

void held_gate_note_unreached(struct node_core *core, node_id node)
{
	if (node < NODES_MAX)
		core->held_gate->peers[node].is_unheard = false;
}

void held_gate_note_absence(struct node_core *core)
{
	struct held_gate *gate = core->held_gate;
	gate->returns_until_us = core->now.mono_us + HELD_RETURN_US;
	gate->any_until_us = MAX(gate->any_until_us, gate->returns_until_us);
	for (node_id node = 0; node < NODES_MAX; node++)
		gate->peers[node].is_unheard = node != core->self && detector_is_reachable(core, node);
}

/* ---- life ---- */

void held_gate_init(struct node_core *core) { ilist_init(&core->held_gate->parked); }

void held_gate_release(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->held_gate->parked));)
		parked_free(core, container_of(link, struct held_gate_parked, link));
}
