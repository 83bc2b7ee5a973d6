/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/call.h"

#include "replication/core/actions.h"
#include "replication/peers/nearest.h"

static call_fn on_response;
static timer_fn on_pause_end;

void txn_call_cancel(struct node_core *core, struct txn_call *call)
{
	call_cancel(core, &call->request);
	timer_cancel(core, &call->pause);
	core->txns->bytes -= blob_slice(call->command).size;
	blob_unref(call->key);
	blob_unref(call->command);
	*call = (struct txn_call){0};
}

void txn_call_sleep(struct node_core *core, struct txn_call *call, usec_t until_us, txn_call_fn *done)
{
	txn_call_cancel(core, call);
	call->done = done;
	timer_set(core, &call->pause, until_us, on_pause_end);
}

static void finish(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	txn_call_fn *done = call->done;
	txn_call_cancel(core, call);
	done(core, call, result);
}

/** The position of the replica to ask, or -1. */
static int choose(struct node_core *core, struct txn_call *call, const struct row *row)
{
	int own = row_position(row, core->self);
	if (call->anywhere && own >= 0 && row->old & ~call->avoided & 1u << own)
		return own;
	int position = nearest_coordinator(core, row, row->old & ~call->avoided);
	if (position >= 0)
		return position;
	call->avoided = 0;
	return nearest_coordinator(core, row, row->old);
}

static void back_off(struct node_core *core, struct txn_call *call)
{
	usec_t span_us = MIN(RETRY_BACKOFF_MIN_US << MIN(call->failures, 10u), RETRY_BACKOFF_MAX_US);
	usec_t at_us = core->now.mono_us + rng_between(&core->rng, span_us / 4, span_us);
	call->failures++;
	timer_set(core, &call->pause, MIN(at_us, call->deadline_us), on_pause_end);
}

/** A lost message costs one try, not the call. As in op_await, each try has as long as all before it together. */
static usec_t patience_us(const struct node_core *core, const struct txn_call *call)
{
	usec_t left_us = call->deadline_us - MIN(call->deadline_us, core->now.mono_us);
	usec_t wait_us =
		MIN(MAX(core->config.replica_timeout_us, core->now.mono_us - call->started_us), left_us / 2);
	return MAX(wait_us, MIN(left_us, PHASE_TIMEOUT_MIN_US));
}

static void send_request(struct node_core *core, struct txn_call *call)
{
	struct place place = core_locate(core, blob_slice(call->key));
	int position = choose(core, call, &place.row);
	if (position < 0) {
		call->unavailable++;
		back_off(core, call);
		return;
	}
	usec_t wait_us = patience_us(core, call);
	call->position = (uint32_t)position;
	struct msg *m = core_msg(core, call->command ? OP_REWRITE : OP_GET, 0, /* reply= */ false);
	actions_hold(core->out, call->key);
	core_lend_value(core, m, call->command);
	m->request.bucket = call->bucket;
	m->request.key = blob_slice(call->key);
	m->request.value = blob_slice(call->command);
	m->request.level = LEVEL_STRONG;
	m->request.deadline_ms = (uint32_t)MAX(wait_us / USEC_PER_MSEC, (usec_t)1);
	m->request.forwarded = true;
	call_start(core, &call->request, place.row.nodes[position], place.partition % core->config.shard_count, m,
		   wait_us, on_response);
}

/** Takes the reference to KEY. */
static void start(struct node_core *core, struct txn_call *call, uint32_t bucket, struct blob *key,
		  const struct rewrite *cmd, usec_t deadline_us, txn_call_fn *done)
{
	KV_ASSERT(key);
	txn_call_cancel(core, call);
	call->done = done;
	call->bucket = bucket;
	call->key = key;
	call->command = cmd ? rewrite_encode(cmd) : NULL;
	call->anywhere = !cmd || rewrite_is_on_record(cmd);
	call->started_us = core->now.mono_us;
	call->deadline_us = deadline_us;
	core->txns->bytes += blob_slice(call->command).size;
	send_request(core, call);
}

void txn_call_get(struct node_core *core, struct txn_call *call, uint32_t bucket, struct blob *key,
		  usec_t deadline_us, txn_call_fn *done)
{
	start(core, call, bucket, blob_ref(key), NULL, deadline_us, done);
}

void txn_call_key(struct node_core *core, struct txn_call *call, uint32_t bucket, struct blob *key,
		  const struct rewrite *cmd, usec_t deadline_us, txn_call_fn *done)
{
	start(core, call, bucket, blob_ref(key), cmd, deadline_us, done);
}

static struct blob *record_key(struct request_id rid)
{
	uint8_t bytes[TXN_RECORD_KEY_SIZE];
	return blob_new(txn_record_key(rid, bytes));
}

void txn_call_record(struct node_core *core, struct txn_call *call, const struct rewrite *cmd, usec_t deadline_us,
		     txn_call_fn *done)
{
	start(core, call, TXN_BUCKET, record_key(cmd->name.rid), cmd, deadline_us, done);
}

void txn_call_get_record(struct node_core *core, struct txn_call *call, struct request_id rid, usec_t deadline_us,
			 txn_call_fn *done)
{
	start(core, call, TXN_BUCKET, record_key(rid), NULL, deadline_us, done);
}

static bool is_final(enum kv_status status)
{
	return status == KV_OK || status == KV_NOT_FOUND || status == KV_TOO_LARGE || status == KV_NO_SPACE ||
	       status == KV_REFUSED || status == KV_INVALID;
}

static void give_up(struct node_core *core, struct txn_call *call)
{
	struct msg_result result = {.status = KV_DEADLINE};
	const char *text = "the deadline passed before the replicas of the transaction's keys confirmed";
	if (call->preempted) {
		result.status = KV_CONFLICT;
		text = "other transactions held one of the keys until the deadline; retry, or allow more time";
	} else if (call->unavailable > 0) {
		result.status = KV_UNAVAILABLE;
		text = "not enough replicas of a key responded; see 'kvctl status' for the nodes that are down";
	}
	result.message = slice_str(text);
	finish(core, call, &result);
}

static void try_again(struct node_core *core, struct txn_call *call)
{
	if (core->now.mono_us >= call->deadline_us || call->unavailable >= TXN_UNAVAILABLE_MAX)
		give_up(core, call);
	else
		send_request(core, call);
}

static void on_pause_end(struct node_core *core, struct timer *timer)
{
	struct txn_call *call = container_of(timer, struct txn_call, pause);
	if (call->key)
		try_again(core, call);
	else
		finish(core, call, NULL);
}

static void on_response(struct node_core *core, struct call *request, const struct msg *m)
{
	struct txn_call *call = container_of(request, struct txn_call, request);
	if (!m) {
		call->avoided |= 1u << call->position;
		try_again(core, call);
		return;
	}
	enum kv_status status = m->result.status;
	if (is_final(status)) {
		finish(core, call, &m->result);
		return;
	}
	/* A command that has waited for a lock keeps to the node where its rivals wait. */
	if (status != KV_CONFLICT && status != KV_OVERLOADED && status != KV_DEADLINE)
		call->avoided |= 1u << call->position;
	call->unavailable += status == KV_UNAVAILABLE;
	call->preempted = status == KV_CONFLICT;
	back_off(core, call);
}
