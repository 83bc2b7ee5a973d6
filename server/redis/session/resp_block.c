/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_block.h"

#include "base/clock.h"
#include "server/redis/engine/resp_wait.h"
#include "server/redis/session/resp_gate.h"
#include "server/redis/session/resp_tracking.h"

#define RESP_BLOCK_CHECK_US (500 * USEC_PER_MSEC) /* between checks of a waiter's connection and grants */

struct resp_block {
	struct resp_call *call;
	struct resp_waiter waiter;
	struct loop_timer check;
	size_t reserved_size; /* for its lines, until it has joined them */
	bool is_counted;      /* in blocked_clients */
	bool was_gone;        /* its client, at the last check */
};

static struct resp_block *block_of(struct resp_waiter *w) { return container_of(w, struct resp_block, waiter); }

static void reserve(struct resp_block *b, size_t size)
{
	budget_settle(conn_budget(b->call->session->conn), BUDGET_KEPT, &b->reserved_size, size);
}

void resp_block_free(struct resp_block *block)
{
	if (!block)
		return;
	resp_stats_add(&block->call->session->shared->stats.blocked, 0 - (uint64_t)block->is_counted);
	conn_await_end(block->call->session->conn, false);
	resp_wait_end(&block->waiter);
	reserve(block, 0);
	loop_timer_release(&block->check);
	free(block);
}

bool resp_block_has_waited(const struct resp_call *call) { return call->block && call->block->waiter.has_tried; }

/**
 * False, with the call failed, if it must not wait or take anything any more. The event loop soon sees the end of a connection that
 * it reads, so there only a call that ATTEMPTS now has to ask the kernel.
 */
static bool may_go_on(struct resp_call *call, bool attempts)
{
	struct resp_session *s = call->session;
	bool is_gone = !resp_session_is_open(s) ||
		       ((attempts || !s->conn->reading || s->conn->input_ended) && conn_has_hung_up(s->conn));
	if (!is_gone && !s->shard->draining && !s->shard->stranded)
		return resp_gate_require(call, PERMIT_USER) && resp_gate_permits(call);
	if (s->shard->stranded)
		resp_call_fail_stranded(call);
	else
		resp_call_fail(call, RESP_LEAVE_FORMAT, "the node is shutting down");
	call->muted |= is_gone;
	s->closing |= is_gone || s->shard->draining;
	return false;
}

/* All checks of a shard fall on one instant, so that idle clients wake its thread only once. */
static void check_later(struct resp_block *b)
{
	loop_timer_set(&b->check, (clock_mono_us() / RESP_BLOCK_CHECK_US + 1) * RESP_BLOCK_CHECK_US);
}

/* An attempt can wait long for a quorum. Closing the connection cancels it, unless it is about to reply anyway. */
static void on_check(void *data)
{
	struct resp_block *b = data;
	struct conn *c = b->call->session->conn;
	if (b->was_gone && resp_session_is_open(b->call->session))
		conn_close(c);
	b->was_gone = b->waiter.is_awake && resp_session_is_open(b->call->session) && conn_has_hung_up(c);
	if (b->waiter.is_awake || may_go_on(b->call, /* attempts= */ false))
		check_later(b);
	else
		resp_call_resume(b->call);
}

static void submit(struct resp_block *b)
{
	b->call->op.is_crowded = resp_wait_is_crowded(&b->waiter);
	resp_steps_submit(b->call);
}

static void on_attempt(struct resp_waiter *w)
{
	struct resp_call *call = block_of(w)->call;
	resp_op_rewind(&call->op);
	if (may_go_on(call, /* attempts= */ true)) {
		submit(block_of(w));
		resp_pipeline_wake(&call->session->pipeline);
	}
	resp_call_resume(call);
}

static void on_expired(struct resp_waiter *w) { resp_call_resume(block_of(w)->call); }

static void suspend(struct resp_block *b)
{
	resp_stats_add(&b->call->session->shared->stats.blocked, !b->is_counted);
	b->is_counted = true;
	reserve(b, 0);
	resp_call_suspend(b->call);
}

void resp_block_attempted(struct resp_call *call, bool changed)
{
	if (!call->block || call->tally != 0)
		return;
	resp_wait_again(&call->block->waiter);
	suspend(call->block);
}

void resp_block_start(struct resp_call *call, uint32_t key_count, enum value_type type, uint64_t group,
		      const uint64_t *questions, uint64_t timeout_ms)
{
	static const struct resp_waiter_events events = {.attempt = on_attempt, .expired = on_expired};
	struct resp_session *s = call->session;
	if (call->failed || call->queued || !resp_gate_admit_steps(call))
		return;

	size_t lines_size = resp_wait_lines_size(&s->shared->engine, &call->op, key_count);
	resp_call_charge(call, resp_wait_places_size(key_count));
	if (!resp_call_keep(call, lines_size))
		return;

	KV_ASSERT(call == s->barrier && call->op.strong);
	call->op.policy.available = false;
	bool is_endless = timeout_ms == 0 || timeout_ms > TTL_MS_MAX;
	struct resp_block *b = call->block = xmalloc(sizeof *b);
	*b = (struct resp_block){
		.call = call,
		.waiter = {.events = &events,
			   .op = &call->op,
			   .key_count = key_count,
			   .type = type,
			   .group = group,
			   .questions = key_count >= RESP_WAIT_MANY ? questions : NULL,
			   .takes = call->command->flags & RESP_WRITE,
			   .deadline_us = is_endless ? USEC_NEVER : clock_mono_us() + timeout_ms * USEC_PER_MSEC}};
	call->op.waiter = key_count >= RESP_WAIT_MANY ? &b->waiter : NULL;
	loop_timer_init(&b->check, &s->shard->loop, on_check, b);
	if (s->tracking)
		resp_tracking_note(call, call);
	conn_await_end(s->conn, true);
	check_later(b);
	reserve(b, lines_size);
	if (resp_wait_begin(&s->shared->engine, &b->waiter))
		submit(b);
	else
		suspend(b);
}
