/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_local.h"

#include "base/mutant.h"
#include "replication/model/held_row.h"
#include "replication/peers/isolation.h"
#include "server/redis/engine/resp_pipeline.h"
#include "server/redis/engine/resp_request.h"

/* ---- Which operations ---- */

static uint32_t count_unserved(struct resp_engine *e)
{
	if (!e->core->map)
		return 0;
	usec_t now_us = resp_engine_now_us(e);
	if (now_us >= e->unserved_until_us) {
		e->unserved = isolation_count(e->core);
		e->unserved_until_us = now_us + RESP_ALONE_US;
	}
	return e->unserved;
}

bool resp_local_is_alone(struct resp_engine *e)
{
	return count_unserved(e) > 0 && (e->unserved == e->core->map->desc.partitions || MUTANT(derivequorum));
}

bool resp_local_is_possible(struct resp_engine *e, uint32_t bucket)
{
	return count_unserved(e) > 0 && (resp_local_is_alone(e) || core_merges(e->core, bucket));
}

bool resp_local_lacks_replica(struct resp_engine *e, struct slice key)
{
	return count_unserved(e) > 0 && !isolation_has_replica(e->core, core_locate(e->core, key).partition);
}

static bool may_be_local(const struct resp_op *op)
{
	bool is_direct = (op->weak || op->atomicity == ATOMIC_NEVER) && !(op->refused & METHOD_DIRECT);
	return op->policy.available && op->watches.count == 0 && !is_direct &&
	       resp_local_is_possible(op->pipeline->engine, op->bucket);
}

static bool lacks_quorum(struct resp_op *op)
{
	const struct node_core *core = op->pipeline->engine->core;
	for (uint32_t i = 0; i < op->step_count; i++) {
		if (!isolation_has_quorum(core, core_locate(core, op->events->step(op, i).key).partition))
			return true;
	}
	return resp_local_is_alone(op->pipeline->engine);
}

/* A try may have failed for a key that a script has not declared, or for the record of its transaction. */
bool resp_local_suits(struct resp_op *op)
{
	return !op->met_quorum && may_be_local(op) && (op->outage_us != 0 || lacks_quorum(op));
}

bool resp_local_takes_over(const struct resp_op *op, const struct msg_result *failure)
{
	bool may_have_acted = failure->in_doubt || (op->method == METHOD_DIRECT && op->step_count > 1);
	bool is_late =
		op->outage_us != 0 && resp_engine_now_us(op->pipeline->engine) > op->outage_us + RESP_UNDECIDED_US;
	return !op->local && !is_late && (!may_have_acted || MUTANT(derivedoubt)) &&
	       resp_failure_is_outage(failure) && may_be_local(op);
}

/* ---- Committing ---- */

static bool is_used(const struct view_key *k) { return k->matters || k->now.written; }

/** Why K cannot be held, or NULL. Its pages may be gone when a root lands, and one push elsewhere would discard all held jobs. */
static const char *why_unfit(const struct resp_local_commit *c, const struct view_key *k)
{
	if (k->bucket != c->bucket)
		return "the node cannot reach a quorum, which a command on another database needs";
	bool builds_on_unfit = k->read_unfit && !k->is_blind;
	bool is_unfit = k->now.exists && !held_value_merges(k->now.type, blob_slice(k->now.value));
	is_unfit |= blob_slice(k->now.value).size + k->change.held.notes.size > VALUE_SIZE_MAX;
	if (!k->now.written || !(builds_on_unfit || is_unfit) || MUTANT(deriveroot))
		return NULL;
	return held_unfit_text(k->now.type, blob_slice(k->now.value), /* command_flags= */ 0);
}

static void begin(struct resp_local_commit *c)
{
	struct resp_view *v = c->view;
	bool writes = false;
	KV_ASSERT(v->local && v->watch_count == 0 && !v->deletions);
	ilist_init(&c->requests);
	resp_view_settle(v);
	for (const struct view_key *k = NULL; (k = resp_view_next(v, k));) {
		if (!is_used(k))
			continue;
		const char *why = why_unfit(c, k);
		if (why)
			resp_view_fail(v, KV_UNAVAILABLE, slice_str(why));
		c->wanted[k->hash % RESP_LATCHES / 64] |= UINT64_C(1) << k->hash % 64;
		*c->floor = MAX(*c->floor, k->version.hlc);
		c->key_count++;
		writes |= k->now.written;
	}
	c->is_block = (v->merges ? resp_view_key_count(v) : c->key_count) > 1;
	c->has_quorum = v->merges && c->is_block && count_unserved(v->engine) == 0;
	c->verdict = c->has_quorum ? VIEW_CONFLICT : VIEW_COMMITTED;
	c->phase = v->failure.status == KV_OK && !c->has_quorum && (writes || c->key_count > 1) ? LOCAL_LATCH
												: LOCAL_END;
}

static bool wants(const struct resp_local_commit *c, uint32_t latch)
{
	return (c->wanted[latch / 64] >> latch % 64 & 1) && !MUTANT(derivelatch);
}

static bool take_latches(struct resp_local_commit *c)
{
	struct resp_engine *e = c->view->engine;
	for (; c->latched < RESP_LATCHES; c->latched++) {
		if (wants(c, c->latched) && !resp_claims_latch(e->claims, c->latched))
			return false;
	}

	for (uint32_t latch = 0; !c->view->merges && latch < RESP_LATCHES; latch++) {
		if (wants(c, latch) && resp_claims_is_shared(e->claims, latch))
			return false;
	}
	return true;
}

/** Each shard notices the end of an outage by itself. One may already have committed a write that this node's copy lacks. */
static bool has_quorum_returned(const struct resp_local_commit *c)
{
	struct resp_engine *e = c->view->engine;
	for (uint32_t latch = 0; !c->view->merges && latch < RESP_LATCHES; latch++) {
		usec_t committed_us = wants(c, latch) ? resp_claims_committed_us(e->claims, latch) : 0;
		if (committed_us != 0 && resp_engine_now_us(e) < committed_us + RESP_COMMIT_PROVES_US)
			return true;
	}
	return false;
}

/** Ends LOCAL_LATCH. False if C has to wait. */
static bool pass_latches(struct resp_local_commit *c)
{
	if (!take_latches(c))
		return false;

	if (!has_quorum_returned(c)) {
		c->phase = c->is_block ? LOCAL_CHECK : LOCAL_HOLD;
		return true;
	}

	/* Until this shard knows it too, a strong try would come straight back. */
	if (resp_local_is_alone(c->view->engine))
		return false;

	c->has_quorum = true;
	c->verdict = VIEW_CONFLICT;
	c->phase = LOCAL_END;
	return true;
}

void resp_local_release(struct resp_local_commit *c)
{
	if (c->phase != LOCAL_BEGIN)
		resp_request_cancel_all(&c->requests);
	buf_release(&c->head);
	buf_release(&c->body);
	while (c->latched > 0) {
		if (wants(c, --c->latched))
			resp_claims_unlatch(c->view->engine->claims, c->latched);
	}
}

static void build_merging(struct resp_local_commit *c, const struct view_key *k, bool has_read, struct msg *m)
{
	struct held_write w = {.change = k->change.held, .base = k->version};
	if (has_read)
		w.read = k->existed ? HELD_READ_VALUE : HELD_READ_ABSENT;
	if (k->now.exists)
		w.rec = (struct record){.has_value = true,
					.type = k->now.type,
					.value = blob_slice(k->now.value),
					.expires_ms = k->now.expires_ms};
	buf_clear(&c->head);
	buf_clear(&c->body);
	held_write_append(&w, &c->head, &c->body);
	m->opcode = OP_HOLD;
	m->request.head = buf_slice(&c->head);
	m->request.value = buf_slice(&c->body);
}

static void build_derived(const struct resp_local_commit *c, const struct view_key *k, bool has_read, struct msg *m)
{
	const struct txn_step step = resp_view_step(c->view, k);
	struct msg_request *body = &m->request;
	usec_t read_ms = (resp_engine_now_us(c->view->engine) - c->began_us) / USEC_PER_MSEC + 1;
	m->opcode = k->now.exists ? OP_PUT : OP_DEL;
	body->acks = ACKS_ANY;
	body->available = body->may_hold = true;
	body->value = step.value;
	body->type = step.type;
	body->ttl_ms = step.ttl_ms;
	body->update.expires_ms = step.update.expires_ms;
	body->has_expected = has_read;
	body->expected = has_read ? k->version : VERSION_NONE;
	body->local = (struct msg_local){.derived = true,
					 .read_value = has_read && k->existed,
					 .is_blind = k->is_blind,
					 .read_held = k->read_held,
					 .read_ms = (uint16_t)MIN(read_ms, (usec_t)UINT16_MAX)};
}

static bool build(struct resp_request *r, struct msg *m)
{
	struct resp_local_commit *c = r->owner;
	const struct view_key *k = r->data;
	struct msg_request *body = &m->request;
	*body = (struct msg_request){
		.bucket = k->bucket, .key = k->key, .level = LEVEL_EVENTUAL, .available = c->view->merges};
	if (!k->now.written) {
		body->range.keys_only = true;
		return true;
	}
	body->hold = c->phase == LOCAL_CHECK ? HOLD_CHECK : c->is_block ? HOLD_REST : HOLD_FIRST;
	bool has_read = k->matters && !(k->is_blind && body->hold == HOLD_REST);
	if (c->view->merges)
		build_merging(c, k, has_read, m);
	else
		build_derived(c, k, has_read, m);
	return true;
}

static void on_done(struct resp_request *r, const struct msg *reply)
{
	struct resp_local_commit *c = r->owner;
	struct view_key *k = r->data;
	const struct msg_result *result = &reply->result;
	bool is_rest = c->phase == LOCAL_HOLD && c->is_block;
	bool has_changed = k->now.written ? result->status == KV_CONDITION_FAILED
					  : !version_equal(result->version, k->version) ||
						    (result->status == KV_OK) != k->existed;
	KV_ASSERT(c->request_count > 0);
	c->request_count--;
	resp_view_wake(c->view);
	if (status_class(result->status) != STATUS_DONE) {
		resp_view_fail(c->view, result->status, result->message);
		c->in_doubt |= c->phase == LOCAL_HOLD && (is_rest || r->in_doubt);
	} else if (!has_changed && c->phase == LOCAL_HOLD) {
		k->version = result->version;
	} else if (has_changed && !is_rest) {
		c->verdict = VIEW_CONFLICT;
		c->conflict = k;
		c->has_quorum |= result->try_other;
	} else if (has_changed && !result->held) { /* otherwise a plain put or delete has just replaced it */
		resp_view_fail(c->view, KV_IN_DOUBT,
			       slice_str("the quorum returned while the keys were being held"));
		c->in_doubt = true;
	}
}

/** Sends the requests of the phase. False while some are in flight. */
static bool send_all(struct resp_local_commit *c)
{
	static const struct resp_request_events events = {.build = build, .done = on_done};
	struct resp_view *v = c->view;
	while (!c->has_sent_all && c->request_count < RESP_DIRECT_WINDOW) {
		struct view_key *k = c->last = resp_view_next(v, c->last);
		c->has_sent_all = !k || v->failure.status != KV_OK || c->verdict == VIEW_CONFLICT;
		if (c->has_sent_all || !(c->phase == LOCAL_CHECK ? is_used(k) : k->now.written))
			continue;
		struct resp_request *r =
			resp_request_start(v->engine, k->now.written ? OP_PUT : OP_GET, &events, c);
		r->data = k;
		r->user = c->user;
		r->floor = c->floor;
		r->retries = RETRIES_LOCAL;
		ilist_push_back(&c->requests, &r->link);
		c->request_count++;
	}
	return c->request_count == 0;
}

bool resp_local_commit(struct resp_local_commit *c)
{
	if (c->phase == LOCAL_BEGIN)
		begin(c);
	if (c->phase == LOCAL_LATCH && !pass_latches(c)) {
		struct resp_engine *e = c->view->engine;
		resp_timer_set(e, c->view->loaded, resp_engine_now_us(e) + RESP_POLL_US);
		return false;
	}
	for (; c->phase != LOCAL_END; c->phase++) {
		if (!send_all(c))
			return false;
		c->last = NULL;
		c->has_sent_all = false;
	}
	resp_local_release(c);
	return true;
}
