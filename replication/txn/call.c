/* SPDX-License-Identifier: Apache-2.0 */
#include "replication/txn/call.h"

#include "base/advice.h"
#include "base/mutant.h"
#include "proto/request_flags.h"
#include "replication/core/actions.h"
#include "replication/op/op_limits.h"
#include "replication/peers/detector.h"
#include "replication/peers/nearest.h"

/** The command that has met a linked record, and that record. */
struct txn_detour {
	struct blob *key, *command, *child;
	bool resolving; /* the parent has given its verdict */
};

static call_fn on_response;
static timer_fn on_pause_end, on_long_try, on_refill;
static void send_request(struct node_core *core, struct txn_call *call);

/** Makes COMMAND on KEY what CALL sends next. It takes both references. */
static void aim(struct node_core *core, struct txn_call *call, struct blob *key, struct blob *command)
{
	core->txns->bytes += blob_slice(command).size - blob_slice(call->command).size;
	blob_unref(call->key);
	blob_unref(call->command);
	call->key = key;
	call->command = command;
	call->avoided = call->failures = call->unavailable = 0;
}

static void detour_free(struct txn_detour *detour)
{
	if (!detour)
		return;
	blob_unref(detour->key);
	blob_unref(detour->command);
	blob_unref(detour->child);
	free(detour);
}

void txn_call_cancel(struct node_core *core, struct txn_call *call)
{
	if (!call->done)
		return;
	call_cancel(core, &call->request);
	timer_cancel(core, &call->pause);
	if (ilink_is_linked(&call->window_link))
		ilist_remove(&call->window_link);
	if (call->window_bytes > 0) {
		call->window->count--;
		call->window->bytes -= call->window_bytes;
		if (!ilist_is_empty(&call->window->waiting))
			timer_set(core, &call->window->refill, core->now.mono_us, on_refill);
	}
	aim(core, call, NULL, NULL);
	detour_free(call->detour);
	*call = (struct txn_call){
		.window = call->window, .lenient = call->lenient, .stored_size = call->stored_size};
}

/** Sends the waiting calls that fit. */
static void window_advance(struct node_core *core, struct txn_window *window)
{
	struct ilink *link;
	while (window->count < window->limit && window->bytes < TXN_WINDOW_SIZE &&
	       (link = ilist_pop_front(&window->waiting))) {
		struct txn_call *call = container_of(link, struct txn_call, window_link);
		call->window_bytes = call->key->size + blob_slice(call->command).size;
		call->window_bytes += call->stored_size / (TXN_FOUND_MAX / TXN_WINDOW_SIZE);
		window->count++;
		window->bytes += call->window_bytes;
		call->deadline_us += call->lenient ? core->now.mono_us - call->started_us : 0;
		call->started_us = core->now.mono_us;
		send_request(core, call);
	}
}

static void on_refill(struct node_core *core, struct core_timer *timer)
{
	window_advance(core, container_of(timer, struct txn_window, refill));
}

/** Adapts the limit to the time that CALL has taken. */
static void window_adapt(struct node_core *core, const struct txn_call *call)
{
	struct txn_window *window = call->window;
	usec_t prompt_us = core->config.replica_timeout_us / 8 + 2 * txns_lock_us(core);
	if (core->now.mono_us - call->started_us <= prompt_us) {
		window->prompt = (window->prompt + 1) % TXN_WINDOW_GROWTH;
		window->limit += window->prompt == 0 && window->limit < TXN_WINDOW_CALLS;
	} else if (call->started_us >= window->halved_us) {
		window->limit = MAX(window->limit / 2, TXN_WINDOW_CALLS_MIN);
		window->prompt = 0;
		window->halved_us = core->now.mono_us;
	}
	KV_ASSERT(window->limit >= TXN_WINDOW_CALLS_MIN && window->limit <= TXN_WINDOW_CALLS);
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
	if (call->window_bytes > 0)
		window_adapt(core, call);
	txn_call_cancel(core, call);
	done(core, call, result);
}

static usec_t *contended_us(const struct node_core *core, uint32_t bucket, struct slice key)
{
	return &core->txns->contended_us[hash64_seeded(key, bucket) % TXN_CONTENDED_KEYS];
}

bool txn_key_is_contended(const struct node_core *core, uint32_t bucket, struct slice key)
{
	return core->txns->contended_us && core->now.mono_us < *contended_us(core, bucket, key);
}

static bool is_contended(const struct node_core *core, const struct txn_call *call)
{
	return txn_key_is_contended(core, call->bucket, blob_slice(call->key));
}

void txn_key_note_contention(struct node_core *core, uint32_t bucket, struct slice key)
{
	if (!core->txns->contended_us)
		core->txns->contended_us = xcalloc(TXN_CONTENDED_KEYS, sizeof *core->txns->contended_us);
	*contended_us(core, bucket, key) = core->now.mono_us + TXN_CONTENDED_US;
}

/** From now on the preferred coordinator is asked, and may keep a lock waiting for long. */
static void note_contention(struct node_core *core, struct txn_call *call)
{
	txn_key_note_contention(core, call->bucket, blob_slice(call->key));
	call->nearby = false;
}

/** The position of the replica to ask, or -1. */
static int choose(struct node_core *core, struct txn_call *call, const struct row *row)
{
	int own = row_position(row, core->self);
	if (distance_span_us(core) > 0)
		call->avoided |= row->old & ~standing_better(core, row, STANDING_CUT_OFF);
	bool has_own = own >= 0 && row->old & ~call->avoided & 1u << own;
	if (call->anywhere && has_own)
		return own;
	int position = nearest_coordinator(core, row, row->old & ~call->avoided);
	int near = has_own ? own : nearest_writer(core, row, row->old & ~call->avoided);
	call->nearby &= position != near;
	if (call->nearby || (call->anywhere && near >= 0))
		return near;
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

/**
 * A lost message costs one try, not the call. As in op_await, each try has as long as all before it together, and the time that its
 * rounds need at this cluster's distances and for a large value.
 */
static usec_t patience_us(const struct node_core *core, const struct txn_call *call)
{
	usec_t left_us = call->deadline_us - MIN(call->deadline_us, core->now.mono_us);
	size_t size = blob_slice(call->command).size + call->stored_size;
	usec_t value_us = size < OVERDUE_LARGE_SIZE ? 0 : size * USEC_PER_SEC / TXN_BYTES_PER_SEC;
	usec_t wait_us = MIN(MAX(core->config.replica_timeout_us + value_us, core->now.mono_us - call->started_us),
			     left_us / 2);
	/* A lock that is asked for again has left the queue meanwhile, and a younger transaction may have passed it. */
	if (call->queues && is_contended(core, call))
		wait_us = left_us / 2;
	return MIN(MAX(wait_us, PHASE_TIMEOUT_MIN_US) + 2 * txns_lock_us(core), left_us);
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
	usec_t travel_us = MIN(core->detector->farthest_us, wait_us / 2);
	call->sent_us = core->now.mono_us;
	if (place.row.nodes[position] != core->self)
		timer_set(core, &call->pause, core->now.mono_us + OVERDUE_CHECK_US, on_long_try);
	call->position = (uint32_t)position;
	uint16_t plain = call->plain == CALL_DELETE ? OP_DEL : OP_GET;
	struct msg *m = core_msg(core, call->command ? OP_REWRITE : plain, 0, /* reply= */ false);
	actions_hold(core->out, call->key);
	core_lend_value(core, m, call->command);
	m->request.bucket = call->bucket;
	m->request.key = blob_slice(call->key);
	m->request.value = blob_slice(call->command);
	m->request.level = call->plain == CALL_PEEK ? LEVEL_EVENTUAL : LEVEL_STRONG;
	m->request.deadline_ms = (uint32_t)MAX((wait_us - travel_us) / USEC_PER_MSEC, (usec_t)1);
	m->request.range.keys_only = call->plain == CALL_CHECK;
	m->request.has_expected = !version_is_none(call->expected);
	m->request.expected = call->expected;
	m->request.forwarded = true;
	request_set_defers(m, call->nearby);
	call_start(core, &call->request, place.row.nodes[position], place.partition % core->config.shard_count, m,
		   wait_us, on_response);
}

/** Takes the reference to KEY. */
static void start(struct node_core *core, struct txn_call *call, uint32_t bucket, struct blob *key,
		  const struct rewrite *cmd, enum call_plain plain, usec_t deadline_us, txn_call_fn *done)
{
	KV_ASSERT(key);
	txn_call_cancel(core, call);
	call->done = done;
	call->bucket = bucket;
	call->plain = plain;
	aim(core, call, key, cmd ? rewrite_encode(cmd) : NULL);
	call->anywhere = !cmd || rewrite_is_on_record(cmd) || cmd->kind >= REWRITE_DELETE;
	call->queues = cmd && cmd->kind == REWRITE_LOCK;
	call->nearby = !call->anywhere && !is_contended(core, call);
	call->started_us = core->now.mono_us;
	call->deadline_us = deadline_us;
	if (!call->window) {
		send_request(core, call);
		return;
	}
	ilist_push_back(&call->window->waiting, &call->window_link);
	window_advance(core, call->window);
}

void txn_call_get(struct node_core *core, struct txn_call *call, uint32_t bucket, struct blob *key,
		  usec_t deadline_us, txn_call_fn *done)
{
	start(core, call, bucket, blob_ref(key), NULL, CALL_GET, deadline_us, done);
}

void txn_call_key(struct node_core *core, struct txn_call *call, uint32_t bucket, struct blob *key,
		  const struct rewrite *cmd, usec_t deadline_us, txn_call_fn *done)
{
	start(core, call, bucket, blob_ref(key), cmd, CALL_GET, deadline_us, done);
}

void txn_call_plain(struct node_core *core, struct txn_call *call, enum call_plain plain, uint32_t bucket,
		    struct slice key, usec_t deadline_us, txn_call_fn *done)
{
	start(core, call, bucket, blob_new(key), NULL, plain, deadline_us, done);
}

void txn_call_delete_version(struct node_core *core, struct txn_call *call, uint32_t bucket, struct slice key,
			     struct version expected, usec_t deadline_us, txn_call_fn *done)
{
	KV_ASSERT(!version_is_none(expected));
	txn_call_cancel(core, call); /* here, because it clears the condition */
	call->expected = expected;
	txn_call_plain(core, call, CALL_DELETE, bucket, key, deadline_us, done);
}

static struct blob *record_key(struct request_id rid)
{
	uint8_t bytes[TXN_RECORD_KEY_SIZE];
	return blob_new(txn_record_key(rid, bytes));
}

void txn_call_record(struct node_core *core, struct txn_call *call, const struct rewrite *cmd, usec_t deadline_us,
		     txn_call_fn *done)
{
	start(core, call, TXN_BUCKET, record_key(cmd->name.rid), cmd, CALL_GET, deadline_us, done);
}

void txn_call_get_record(struct node_core *core, struct txn_call *call, struct request_id rid, usec_t deadline_us,
			 txn_call_fn *done)
{
	start(core, call, TXN_BUCKET, record_key(rid), NULL, CALL_GET, deadline_us, done);
}

static bool is_final(enum kv_status status)
{
	return status == KV_OK || status == KV_NOT_FOUND || status == KV_TOO_LARGE || status == KV_NO_SPACE ||
	       status == KV_REFUSED || status == KV_INVALID || status == KV_CONDITION_FAILED;
}

static void give_up(struct node_core *core, struct txn_call *call)
{
	struct msg_result result = {.status = KV_DEADLINE};
	const char *text = TXN_LATE_TEXT;
	if (call->preempted) {
		result.status = KV_CONFLICT;
		text = TXN_PREEMPTED_TEXT;
	} else if (call->unavailable > 0) {
		result.status = KV_UNAVAILABLE;
		text = "not enough replicas of a key responded; " ADVICE_SILENT_REPLICAS;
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

static bool has_fallen_silent(const struct node_core *core, const struct txn_call *call)
{
	node_id node = call->request.from;
	bool is_up = detector_state(core, node) == PEER_UP;
	if (distance_us(core, node) > 0)
		return !is_up || standing_of(core, node) >= STANDING_CUT_OFF;
	/* Only once, since a large response on a slow link makes each replica look silent. */
	if (call->avoided == 0 && standing_of(core, node) >= STANDING_STALLED)
		return true;
	return !is_up && call->queues && is_contended(core, call) &&
	       core->now.mono_us >= call->sent_us + core->config.replica_timeout_us;
}

/** A long try ends early if its node has fallen silent. */
static void on_long_try(struct node_core *core, struct core_timer *timer)
{
	struct txn_call *call = container_of(timer, struct txn_call, pause);
	KV_ASSERT(call_is_running(&call->request));
	if (!has_fallen_silent(core, call)) {
		standing_check(core, call->request.from);
		timer_set(core, timer, core->now.mono_us + OVERDUE_CHECK_US, on_long_try);
		return;
	}
	call_cancel(core, &call->request);
	on_response(core, &call->request, NULL);
}

static void on_pause_end(struct node_core *core, struct core_timer *timer)
{
	struct txn_call *call = container_of(timer, struct txn_call, pause);
	if (call->key)
		try_again(core, call);
	else
		finish(core, call, NULL);
}

/* ---- linked records ---- */

static void send_to_record(struct node_core *core, struct txn_call *call, const struct rewrite *cmd)
{
	aim(core, call, record_key(cmd->name.rid), rewrite_encode(cmd));
	send_request(core, call);
}

/**
 * True if RESULT is a linked record, whose parent CALL now asks for its verdict. That parent may be linked too, if another try of its
 * request is in a group. Its link is then resolved first, and the original command meets the child again.
 */
static bool begin_detour(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	if (result->value.size == 0 || !call->command || !txn_record_is(call->bucket, blob_slice(call->key)))
		return false;
	struct txn_record child = txn_record_decode(result->value);
	if (child.state != TXN_LINKED)
		return false;
	if (!COVER_IF(call->detour, txn_link_met_again)) {
		call->detour = xmalloc(sizeof *call->detour);
		*call->detour = (struct txn_detour){.key = blob_ref(call->key), .command = blob_ref(call->command)};
	}
	blob_unref(call->detour->child);
	call->detour->child = blob_new(result->value);
	call->detour->resolving = false;
	KV_ASSERT(call->detour->child);
	send_to_record(
		core, call,
		&(struct rewrite){.kind = MUTANT(txnguess) ? REWRITE_OPEN : REWRITE_ABORT, .name = child.parent});
	return true;
}

static void continue_detour(struct node_core *core, struct txn_call *call, const struct msg_result *result)
{
	struct txn_detour *detour = call->detour;
	struct txn_record child = txn_record_decode(blob_slice(detour->child));
	/* A parent that has expired no longer knows its members. It would not have expired while a part held committed writes. */
	if (!txn_call_succeeded(result) || (result->status == KV_NOT_FOUND && child.member)) {
		finish(core, call, result);
		return;
	}
	if (detour->resolving) {
		aim(core, call, TAKE_PTR(detour->key), TAKE_PTR(detour->command));
		detour_free(TAKE_PTR(call->detour));
		send_request(core, call);
		return;
	}
	CLEANUP(buf_release) struct buf body = BUF_INIT;
	struct txn_record parent = txn_record_decode(result->value), resolved = txn_record_follow(&child, &parent);
	if (resolved.state != TXN_ABORTED)
		COVER(txn_link_committed);
	txn_record_append(&body, &resolved);
	detour->resolving = true;
	send_to_record(core, call,
		       &(struct rewrite){.kind = REWRITE_RESOLVE, .name = child.name, .body = buf_slice(&body)});
}

static void on_response(struct node_core *core, struct core_call *request, const struct msg *m)
{
	struct txn_call *call = container_of(request, struct txn_call, request);
	timer_cancel(core, &call->pause);
	if (call->nearby && !(m && is_final(m->result.status))) {
		note_contention(core, call);
		call->preempted = m && m->result.status == KV_CONFLICT;
		try_again(core, call);
		return;
	}
	if (!m) {
		call->avoided |= 1u << call->position;
		try_again(core, call);
		return;
	}
	enum kv_status status = m->result.status;
	if (is_final(status)) {
		if (begin_detour(core, call, &m->result))
			return;
		if (call->detour)
			continue_detour(core, call, &m->result);
		else
			finish(core, call, &m->result);
		return;
	}
	/* A command that has waited for a lock keeps to the node where its rivals wait. */
	if (status != KV_CONFLICT && status != KV_OVERLOADED && status != KV_DEADLINE)
		call->avoided |= 1u << call->position;
	call->unavailable += status == KV_UNAVAILABLE;
	call->preempted = status == KV_CONFLICT;
	if (call->preempted && call->queues)
		note_contention(core, call);
	/* During a pause, a younger transaction could take the lock that it has waited for. */
	if (call->preempted && core->now.mono_us >= call->sent_us + RETRY_BACKOFF_MAX_US)
		try_again(core, call);
	else
		back_off(core, call);
}
