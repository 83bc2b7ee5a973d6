/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/held/holder.h"

#include "base/mutant.h"
#include "proto/request_facts.h"
#include "replication/bucket/policy.h"
#include "replication/core/actions.h"
#include "replication/core/call.h"
#include "replication/held/held.h"
#include "replication/held/holder_write.h"
#include "replication/model/intent.h"
#include "replication/peers/detector.h"
#include "replication/peers/isolation.h"
#include "replication/peers/reply_clock.h"

/** One request, until it is answered. */
struct holder_visit {
	struct ilink link;
	struct arrival arrival;
	struct msg msg;
	struct blob *bytes; /* what msg points to */
	struct held_use use;
	struct core_call call; /* to another holder, or for this node's copy */
	struct core_timer deadline;
	uint32_t tried; /* bits: positions in the replica set */
	bool in_doubt, answered;
	struct holder_answer answer; /* while it waits for the fsync */
};

static bool may_repeat(const struct msg *m) { return m->opcode == OP_GET || policy_is_any(m); }

/* ---- The end ---- */

static void visit_free(struct node_core *core, struct holder_visit *v)
{
	call_cancel(core, &v->call);
	timer_cancel(core, &v->deadline);
	held_store_close(core, &v->use);
	ilist_remove(&v->link);
	core->holder->count--;
	core->op_bytes -= v->bytes->size;
	blob_unref(v->answer.bytes);
	blob_unref(v->bytes);
	free(v);
}

static void send_result(struct node_core *core, const struct arrival *a, const struct msg *request,
			const struct msg_result *result)
{
	struct msg *m = core_msg(core, request->opcode, request->id, /* reply= */ true);
	m->shard = request->shard;
	m->result = *result;
	core->stats.ops_unavailable += result->status == KV_UNAVAILABLE;
	core->stats.ops_in_doubt += result->in_doubt;
	if (a->from == NODE_NONE)
		core_reply(core, a->client, m);
	else
		core_send(core, a->from, m);
}

static void answer(struct node_core *core, struct holder_visit *v, struct msg_result result)
{
	result.in_doubt |= v->in_doubt && status_class(result.status) != STATUS_DONE;
	result.try_other |= result.status == KV_UNAVAILABLE;
	result.local.read_held = result.held;
	if (v->msg.request.receipt_wanted && status_class(result.status) == STATUS_DONE)
		held_add_receipt(core, &result, LEVEL_EVENTUAL, /* available= */ true);
	if (!v->answered)
		send_result(core, &v->arrival, &v->msg, &result);
	v->answered = true;
}

static void fail(struct node_core *core, struct holder_visit *v, enum kv_status status, const char *text)
{
	answer(core, v, (struct msg_result){.status = status, .message = slice_str(text)});
	visit_free(core, v);
}

/** A write that the disk has already been given keeps its key open. */
static void on_deadline(struct node_core *core, struct core_timer *timer)
{
	struct holder_visit *v = container_of(timer, struct holder_visit, deadline);
	bool is_elsewhere = call_is_running(&v->call) && v->call.from != core->self;
	v->in_doubt |= v->answer.has_written || (is_elsewhere && v->msg.opcode != OP_GET);
	core->stats.ops_deadline++;
	answer(core, v,
	       (struct msg_result){
		       .status = KV_DEADLINE,
		       .message = slice_str(
			       "the key has no quorum, and the node that serves it did not respond in time")});
	if (!v->answer.has_written)
		visit_free(core, v);
}

/* ---- Serving here ---- */

static void on_durable(struct node_core *core, struct held_use *use)
{
	struct holder_visit *v = container_of(use, struct holder_visit, use);
	actions_hold(core->out, v->answer.bytes);
	core->stats.held_taken += v->answer.has_written && !v->answered;
	answer(core, v, v->answer.result);
	visit_free(core, v);
}

/** COPY is NULL if the key has a row, or this node has no copy. */
static void serve(struct node_core *core, struct holder_visit *v, const struct record *copy)
{
	holder_write_serve(core, v->use.of, copy, &v->msg, &v->answer);
	held_store_sync(core, &v->use, on_durable);
}

static void on_copy(struct node_core *core, struct core_call *call, const struct msg *reply)
{
	struct holder_visit *v = container_of(call, struct holder_visit, call);
	if (reply->answer.answer != ANSWER_RECORD) {
		fail(core, v, KV_NOT_READY,
		     "the key has no quorum, and its replica is not ready; try again shortly");
		return;
	}
	const struct record copy = record_committed(&reply->answer.record);
	serve(core, v, v->use.of->bytes ? NULL : &copy);
}

static void read_copy(struct node_core *core, struct holder_visit *v)
{
	const struct held_key *k = v->use.of;
	struct msg *m = core_msg(core, OP_READ, 0, /* reply= */ false);
	m->epoch = cluster_map_row(core->map, k->partition).config_epoch;
	m->replica = (struct msg_replica){
		.partition = k->partition, .bucket = k->bucket, .key = blob_slice(k->key), .want_value = true};
	actions_hold(core->out, k->key);
	call_start(core, &v->call, core->self, core->config.shard, m, USEC_NEVER, on_copy);
}

/* ---- Finding the holder ---- */

static held_use_fn route;

static void on_answer(struct node_core *core, struct core_call *call, const struct msg *reply)
{
	struct holder_visit *v = container_of(call, struct holder_visit, call);
	bool writes = v->msg.opcode != OP_GET;
	v->in_doubt |= writes && (!reply || reply->result.in_doubt);
	if (!reply)
		detector_request_failed(core, call->from);
	else if (reply->result.held)
		held_gate_note_holder(core, call->from);
	if (!reply || (may_repeat(&v->msg) && held_is_out_of_reach(reply->result.status))) {
		KV_ASSERT(may_repeat(&v->msg));
		v->msg.request.hold = HOLD_REST;
		route(core, &v->use);
		return;
	}
	answer(core, v, reply->result);
	visit_free(core, v);
}

static void forward(struct node_core *core, struct holder_visit *v, node_id to, enum msg_hold hold)
{
	usec_t due_us = timer_due_us(&v->deadline);
	usec_t left_us = (due_us - MIN(due_us, core->now.mono_us)) / (may_repeat(&v->msg) ? 2 : 1);
	struct msg *m = core_msg(core, v->msg.opcode, 0, /* reply= */ false);
	m->request = v->msg.request;
	m->request.hold = hold;
	m->request.forwarded = m->request.typed = true;
	m->request.deadline_ms = (uint32_t)MAX(left_us / USEC_PER_MSEC, (usec_t)1);
	actions_hold(core->out, v->bytes);
	core->stats.ops_forwarded += to != core->self;
	call_start(core, &v->call, to, core->config.shard, m, may_repeat(&v->msg) ? left_us : USEC_NEVER,
		   on_answer);
}

/** The replica that is to serve V next, or NODE_NONE. */
static node_id next_replica(const struct node_core *core, struct holder_visit *v)
{
	const struct row row = cluster_map_row(core->map, v->use.of->partition);
	bool stays = v->arrival.from != NODE_NONE || (MUTANT(mergeroute) && policy_is_any(&v->msg));
	for (uint32_t i = 0; i < row.count; i++) {
		node_id node = row.nodes[i];
		if ((row.old & ~v->tried) >> i & 1 &&
		    (node == core->self || (!stays && detector_is_reachable(core, node)))) {
			v->tried |= 1u << i;
			return node;
		}
	}
	return NODE_NONE;
}

static void route(struct node_core *core, struct held_use *use)
{
	struct holder_visit *v = container_of(use, struct holder_visit, use);
	const struct msg *m = &v->msg;
	bool has_quorum = m->request.hold == HOLD_FIRST && isolation_has_quorum(core, use->of->partition);
	node_id to = use->of->bytes || has_quorum ? NODE_NONE : next_replica(core, v);
	if (has_quorum && m->opcode != OP_GET) {
		answer(core, v,
		       (struct msg_result){
			       .status = m->opcode == OP_HOLD ? KV_CONDITION_FAILED : KV_UNAVAILABLE,
			       .try_other = true,
			       .message = slice_str("the key has a quorum again; send the request again")});
		visit_free(core, v);
	} else if (has_quorum && !use->of->bytes) {
		forward(core, v, core->self, HOLD_NONE);
	} else if (to == core->self) {
		read_copy(core, v);
	} else if (to != NODE_NONE) {
		forward(core, v, to, m->request.hold);
	} else {
		serve(core, v, /* copy= */ NULL);
	}
}

/* ---- The entrance ---- */

/** Every try of a put or delete has the same origin. False after an error. */
static bool name_write(struct node_core *core, struct holder_visit *v)
{
	struct msg_request *r = &v->msg.request;
	struct version now;
	if (core_is_ahead(core, version_floor(r->t0))) {
		fail(core, v, KV_CLOCK, op_ahead_text);
		return false;
	}
	core_observe(core, r->t0);
	if (r->t0 != 0 && !request_id_is_none(r->rid))
		return true;
	if (!core_fresh_version(core, &now)) {
		fail(core, v, KV_NOT_READY, op_no_clock_text);
		return false;
	}
	r->t0 = now.hlc;
	r->rid = (struct request_id){now.id | 1, now.hlc};
	return true;
}

/** SKIPPED: the positions of replicas that are not to be asked. */
static void visit(struct node_core *core, const struct arrival *a, const struct msg *m, usec_t deadline_us,
		  uint32_t skipped)
{
	struct holder_visit *v = xmalloc(sizeof *v);
	struct msg_request *r = &v->msg.request;
	*v = (struct holder_visit){.arrival = *a,
				   .msg = *m,
				   .tried = skipped,
				   .in_doubt = m->opcode != OP_GET && request_is_retry(&m->request)};
	if (m->opcode == OP_GET)
		*r = (struct msg_request){.bucket = r->bucket,
					  .key = r->key,
					  .level = LEVEL_EVENTUAL,
					  .available = true,
					  .hold = r->hold,
					  .receipt_wanted = r->receipt_wanted,
					  .range.keys_only = r->range.keys_only};
	if (policy_is_any(m) || a->has_holder)
		r->hold = HOLD_REST;
	else if (a->from == NODE_NONE && m->opcode != OP_HOLD)
		r->hold = HOLD_FIRST;
	v->bytes = held_gate_copy(&v->msg);
	core->op_bytes += v->bytes->size;
	ilist_push_back(&core->holder->visits, &v->link);
	timer_set(core, &v->deadline, deadline_us, on_deadline);
	if (++core->holder->count > core->config.ops_max)
		fail(core, v, KV_OVERLOADED, HELD_CROWDED_TEXT);
	else if (m->opcode == OP_GET || name_write(core, v))
		held_store_open(core, &v->use, r->bucket, r->key, route);
}

static uint32_t bit_of(const struct row *row, node_id node)
{
	int position = row_position(row, node);
	return position < 0 ? 0 : 1u << position;
}

/* Half of the time is spent, and the failure detector does not know yet who is down. So this node comes first. */
void holder_take_over(struct node_core *core, const struct op *op, bool in_doubt)
{
	const struct arrival a = {.client = op->client, .from = NODE_NONE, .has_holder = true};
	const struct msg m = {
		.opcode = op->opcode,
		.request = {.bucket = op->bucket,
			    .key = blob_slice(op->key),
			    .value = blob_slice(op->write.value),
			    .type = op->write.type,
			    .level = LEVEL_EVENTUAL,
			    .acks = ACKS_ANY,
			    .available = true,
			    .may_hold = true,
			    .rid = op->rid,
			    .t0 = op->t0,
			    .attempt = in_doubt || op->sent_before,
			    .ttl_ms = op->opcode == OP_PUT && op->write.ttl_ms == 0 ? TTL_MS_MAX : op->write.ttl_ms,
			    .receipt_wanted = op->receipt_wanted,
			    .range.keys_only = op->read.no_value}};
	uint32_t own = bit_of(&op->row, core->self) & op->row.old;
	bool was_silent = op->phase == PHASE_FORWARDING && !op->relayed && op_is_late(core, op);
	KV_ASSERT(!op->remote && may_repeat(&m));
	visit(core, &a, &m, op->any.deadline_us, own ? ~own : was_silent ? bit_of(&op->row, op->forward_to) : 0);
}

/** True if M, which is strong, means the same without a quorum. Versions, fencing tokens and saved request IDs do not. */
static bool can_hold(const struct msg *m)
{
	const struct msg_request *r = &m->request;
	bool is_plain =
		r->fence == 0 && !r->has_expected_hash && version_is_none(r->expected) && r->session.size == 0;
	return is_plain && write_action(m->opcode, r) != 0 && !request_is_retry(r);
}

bool holder_takes(struct node_core *core, const struct arrival *a, const struct msg *m)
{
	const struct msg_request *r = &m->request;
	if (r->local.derived || (r->hold == HOLD_NONE && !r->available) || !opcode_has(m->opcode, HAS_KEY))
		return false;
	const struct place place = core_locate(core, r->key);
	if (r->hold == HOLD_NONE && !a->has_holder && isolation_has_quorum(core, place.partition))
		return false;
	bool merges = core_merges(core, r->bucket) && !core->catalog->standby.active;
	bool is_weak = held_is_available(core, m);
	bool is_strong = merges && request_level(m) == LEVEL_STRONG && r->available && can_hold(m);
	uint32_t skipped = a->has_holder && bit_of(&place.row, a->holder) ? bit_of(&place.row, a->holder) - 1 : 0;
	const struct msg_result refusal = {.status = KV_UNAVAILABLE,
					   .try_other = true,
					   .can_hold = is_strong,
					   .message = slice_str(op_no_quorum_text)};
	if (r->hold != HOLD_NONE ? is_weak || is_strong || (merges && m->opcode == OP_HOLD)
				 : is_weak && a->from == NODE_NONE && (merges || a->has_holder))
		visit(core, a, m, op_deadline(core, r, a->arrived_us), skipped);
	else if (r->hold != HOLD_NONE || (is_strong && (r->may_hold || bit_of(&place.row, core->self))))
		send_result(core, a, m, &refusal);
	else
		return false;
	return true;
}

void holder_init(struct node_core *core) { ilist_init(&core->holder->visits); }

void holder_release(struct node_core *core)
{
	for (struct ilink *link; (link = ilist_first(&core->holder->visits));)
		visit_free(core, container_of(link, struct holder_visit, link));
}
