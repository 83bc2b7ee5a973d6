/* SPDX-License-Identifier: Apache-2.0 */
/*
 * A request for a key of which this node is no replica, a local one of another region, or a write while its disk is stalled:
 * sent on once, to a replica that answers in our place. If that one hangs, a request that is safe to repeat goes to a second replica, as a retry.
 */
#include "replication/core/actions.h"
#include "replication/op/local.h"
#include "replication/op/op_trace.h"
#include "replication/op/paxos/retry_response.h"
#include "replication/peers/distance.h"
#include "replication/peers/nearest.h"
#include "replication/peers/peers_limits.h"

/** A read goes to the nearest replica. All else goes where most others of this region send it, or if it is delegated, of all regions. */
static int choose(struct node_core *core, const struct op *op)
{
	uint32_t bits = op->row.old & op->region;
	if (op->opcode == OP_GET && op->level != LEVEL_STRONG)
		return nearest_reader_explored(core, &op->row, bits);
	if (op_is_page(op->opcode))
		return nearest_reader(core, &op->row, bits); /* the same for all pages, if it can be */
	if (row_position(&op->row, core->self) >= 0)
		return nearest_coordinator(core, &op->row, bits);
	return nearest_writer(core, &op->row, bits);
}

/** This node may repeat a write that it passes on, and that retry has to wait for the end of the direct window. */
static void shorten_window(const struct node_core *core, struct op *op)
{
	if (op->retry || op->t0 == 0 || op->level != LEVEL_STRONG)
		return;

	/* The write could miss a short window, and a put would then lose its single round. */
	if (distance_span_us(core) > 0 || core->op_count > FORWARD_PROMPT_OPS_MAX ||
	    blob_slice(op->write.value).size >= OVERDUE_LARGE_SIZE)
		return;

	uint64_t age_ms = hlc_ms(MAX(core_clock(core), op->t0) - op->t0);
	op->window_ms = (uint32_t)MIN(age_ms + DIRECT_WINDOW_SHORT_MS, (uint64_t)op->window_ms);
}

/** False if OP has ended instead. */
static bool forward(struct node_core *core, struct op *op, const struct msg_request *request)
{
	op->phase = PHASE_FORWARDING;
	op->phase_us = core->now.mono_us;
	op_trace_phase(core, op);
	int position = choose(core, op);
	if (position < 0) {
		const char *text = op_is_local(op) ? local_shortage_text(core, op->region_id)
						   : "cannot reach any replica of the key; see 'kvctl status'";
		op_fail(core, op, KV_UNAVAILABLE, /* in_doubt= */ false, op_unreachable_text(core, op, text));
		op_free(core, op);
		return false;
	}
	struct msg *sent = core_msg(core, op->opcode, op->id, /* reply= */ false);
	sent->shard = core->config.shard;
	sent->request = *request;
	sent->request.forwarded = true;
	sent->request.window_ms = op->window_ms < DIRECT_WINDOW_MS ? op->window_ms : 0;
	usec_t left_us = op->deadline_us - MIN(op->deadline_us, core->now.mono_us);
	left_us -= MIN(distance_us(core, op->row.nodes[position]), left_us / 2);
	sent->request.deadline_ms = (uint32_t)MAX(left_us / USEC_PER_MSEC, (usec_t)1);
	core->stats.ops_forwarded++;
	op->forward_to = op->row.nodes[position];
	op_trace_sent(core, op, op->forward_to, sent);
	core_send(core, op->forward_to, sent);
	if (distance_us(core, op->forward_to) == 0) /* a distant one would seem cut off, without a heartbeat */
		standing_asked(core, op->forward_to, request->value.size);
	op_set_timer(core, op, op->deadline_us);
	return true;
}

/** A write needs a name by which its retry finds the whole result. */
static bool may_repeat(const struct op *op, const struct msg_request *r)
{
	if (op->class != &op_forward_class)
		return false;
	if (op->opcode == OP_GET)
		return true;

	/* Its holder decides when to try again. */
	if (r->acks == ACKS_ANY || op->opcode == OP_LAND)
		return false;

	return opcode_has(op->opcode, IS_WRITE) && r->t0 != 0 && !request_id_is_none(r->rid) &&
	       write_is_recoverable(&op->write);
}

void op_forward_start(struct node_core *core, struct op *op, const struct msg *m)
{
	shorten_window(core, op);
	if (!forward(core, op, &m->request) || !may_repeat(op, &m->request))
		return;
	struct msg_request *again = op->forward_again = xmalloc(sizeof *again + m->request.session.size);
	*again = m->request;
	if (again->session.size > 0)
		again->session.data = memcpy(again + 1, again->session.data, again->session.size);
	/* The rest of what M borrows means nothing for one key. */
	again->cursor = again->prefix = slice_of(NULL, 0);
	again->range = (struct msg_range){.keys_only = m->request.range.keys_only};
	again->watch = (struct msg_watch){0};
	again->txn = (struct msg_txn){0};
	again->key = blob_slice(op->key);
	again->value = blob_slice(op->write.value);
	again->attempt += op->opcode != OP_GET && again->attempt == 0;
}

static bool forward_is_stuck(const struct node_core *core, const struct op *op)
{
	return op->forward_again && standing_of(core, op->forward_to) >= STANDING_STALLED;
}

static void forward_again(struct node_core *core, struct op *op)
{
	if (!(op->row.old & op->region & standing_better(core, &op->row, STANDING_STALLED))) {
		op_set_timer(core, op, op->deadline_us);
		return;
	}
	COVER(forward_again);
	CLEANUP(free_ptr) struct msg_request *again = TAKE_PTR(op->forward_again);
	if (again->session.size > 0)
		again->session = actions_copy_slice(core->out, again->session);
	op->paxos.attempt_open = op->opcode != OP_GET;
	actions_hold(core->out, op->key);
	if (op->write.value)
		actions_hold(core->out, op->write.value);
	op_pause(core, op, PHASE_FORWARDING, op->deadline_us);
	bool sent = forward(core, op, again);
	KV_ASSERT(sent);
}

static void forward_on_answer(struct node_core *core, struct op *op, uint32_t position, const struct msg *m)
{
	struct msg *reply = op_result(core, op, m->result.status);
	reply->result = m->result;
	op->relayed = true;
	retry_response_restore(core, op, reply);

	if (op->class == &op_forward_class && op->paxos.attempt_open) /* the first replica may have applied it */
		reply->result.in_doubt |= status_class(m->result.status) != STATUS_DONE;

	op_answer(core, op, reply);
	op_free(core, op);
}

static void forward_on_timer(struct node_core *core, struct op *op)
{
	if (op->forward_again && core->now.mono_us < op->deadline_us) {
		forward_again(core, op);
		return;
	}
	bool writes = op->opcode != OP_GET && !op_is_page(op->opcode) && op->opcode != OP_OUTCOME;
	op_fail(core, op, writes ? KV_DEADLINE : KV_UNAVAILABLE, /* in_doubt= */ writes,
		"the request was forwarded to a replica that did not respond in time");
	op_free(core, op);
}

const struct op_class op_forward_class = {
	.answer = forward_on_answer, .timer = forward_on_timer, .is_stuck = forward_is_stuck};
