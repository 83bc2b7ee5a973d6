/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/engine/resp_local.h"

#include "base/mutant.h"
#include "replication/peers/detector.h"
#include "replication/peers/obstacle.h"
#include "server/redis/engine/resp_pipeline.h"
#include "server/redis/engine/resp_request.h"

/* ---- Which operations ---- */

bool resp_local_is_alone(struct resp_engine *e)
{
	const struct node_core *core = e->core;
	if (!core->map || core->map->desc.feature_level < FEATURE_AVAILABLE)
		return false;
	usec_t now_us = resp_engine_now_us(e);
	if (now_us >= e->alone_until_us) {
		e->is_alone = MUTANT(derivequorum) ? detector_first_unreachable(core) != NODE_NONE
						   : obstacle_is_total(core);
		e->alone_until_us = now_us + RESP_ALONE_US;
	}
	return e->is_alone;
}

static bool may_be_local(const struct resp_op *op)
{
	bool is_direct = (op->weak || op->atomicity == ATOMIC_NEVER) && !(op->refused & METHOD_DIRECT);
	return op->policy.available && op->watches.count == 0 && !is_direct &&
	       resp_local_is_alone(op->pipeline->engine);
}

bool resp_local_suits(const struct resp_op *op) { return !op->met_quorum && may_be_local(op); }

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
	bool is_unfit = k->now.exists && !resp_view_can_hold(k->now.type, blob_slice(k->now.value));
	if (!k->now.written || !(builds_on_unfit || is_unfit) || MUTANT(deriveroot))
		return NULL;
	return "the node cannot reach a quorum, which a change of a list, stream, sorted set or large collection needs "
	       "even at level available; send it again later, or to another node";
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
	c->phase = v->failure.status == KV_OK && (writes || c->key_count > 1) ? LOCAL_LATCH : LOCAL_END;
}

static bool wants(const struct resp_local_commit *c, uint32_t latch)
{
	return (c->wanted[latch / 64] >> latch % 64 & 1) && !MUTANT(derivelatch);
}

static bool take_latches(struct resp_local_commit *c)
{
	struct resp_engine *e = c->view->engine;
	for (; c->latched < RESP_LATCHES; c->latched++) {
		if (wants(c, c->latched) && !resp_claims_latch(e->claims, c->latched)) {
			resp_timer_set(e, c->view->loaded, resp_engine_now_us(e) + RESP_POLL_US);
			return false;
		}
	}
	return true;
}

void resp_local_release(struct resp_local_commit *c)
{
	if (c->phase != LOCAL_BEGIN)
		resp_request_cancel_all(&c->requests);
	while (c->latched > 0) {
		if (wants(c, --c->latched))
			resp_claims_unlatch(c->view->engine->claims, c->latched);
	}
}

static bool build(struct resp_request *r, struct msg *m)
{
	const struct resp_local_commit *c = r->owner;
	const struct view_key *k = r->data;
	const struct txn_step step = resp_view_step(c->view, k);
	struct msg_request *body = &m->request;
	*body = (struct msg_request){.bucket = k->bucket, .key = k->key, .level = LEVEL_EVENTUAL};
	if (!k->now.written) {
		body->range.keys_only = true;
		return true;
	}
	usec_t read_ms = (resp_engine_now_us(r->engine) - c->began_us) / USEC_PER_MSEC + 1;
	enum msg_hold hold = c->phase == LOCAL_CHECK ? HOLD_CHECK : c->key_count == 1 ? HOLD_FIRST : HOLD_REST;
	m->opcode = k->now.exists ? OP_PUT : OP_DEL;
	body->acks = ACKS_ANY;
	body->value = step.value;
	body->type = step.type;
	body->ttl_ms = step.ttl_ms;
	body->update.expires_ms = step.update.expires_ms;
	body->has_expected = k->matters && !(k->is_blind && hold == HOLD_REST);
	body->expected = body->has_expected ? k->version : VERSION_NONE;
	body->if_present = body->has_expected && k->existed;
	body->local = (struct msg_local){.available = true,
					 .hold = (uint8_t)hold,
					 .is_blind = k->is_blind,
					 .read_held = k->read_held,
					 .read_ms = (uint16_t)MIN(read_ms, (usec_t)UINT16_MAX)};
	return true;
}

static void on_done(struct resp_request *r, const struct msg *reply)
{
	struct resp_local_commit *c = r->owner;
	struct view_key *k = r->data;
	const struct msg_result *result = &reply->result;
	bool is_rest = c->phase == LOCAL_HOLD && c->key_count > 1;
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
	if (c->phase == LOCAL_LATCH && !take_latches(c))
		return false;
	if (c->phase == LOCAL_LATCH)
		c->phase = c->key_count > 1 ? LOCAL_CHECK : LOCAL_HOLD;
	for (; c->phase != LOCAL_END; c->phase++) {
		if (!send_all(c))
			return false;
		c->last = NULL;
		c->has_sent_all = false;
	}
	resp_local_release(c);
	return true;
}
