/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The memory of a connection's input, and of output that its client does not read.
 *
 * What has been read is charged at once. Before more is read, a client's connection asks for all that its request is known to need
 * (server/sys/workspace.h), and is not read while it waits, so TCP slows the client down. A native request does not wait for long: its
 * client would give up, and could not tell whether it was applied.
 *
 * A leader reads one request or transaction, and nothing more until that has ended. Otherwise each would leave one behind.
 */
#include "base/clock.h"
#include "server/link/conn.h"

enum {
	UNCOUNTED_SIZE = 1024, /* of input that is not worth a charge */
	BACKLOG_FACTOR = 4, /* a subscriber may be behind by so many times the memory that is left for messages */
	SHORT_SHARE = 4,    /* in eighths of the limit */
};

bool conn_memory_is_short(const struct conn_set *set)
{
	const struct budget *budget = set->config.desk->budget;
	return budget_is_exhausted(budget) ||
	       !budget_use_is_within(budget, BUDGET_INPUT, /* size= */ 0, SHORT_SHARE);
}

static size_t size_held(const struct conn *c) { return c->in.size + c->held_size; }

static size_t size_wanted(const struct conn *c)
{
	size_t request_size = c->in.size > 0 ? MAX(c->need, c->expected_size) : 0;
	return MAX(request_size, c->in.size) + c->held_size;
}

static bool is_counted(const struct conn *c) { return ilink_is_linked(&c->input_link); }

static void restart_time(struct conn *c, usec_t now_us)
{
	c->input_us = now_us;
	c->input_size = size_held(c);
	c->input_held_size = c->held_size;
}

static void on_turn(struct workspace *space)
{
	struct conn *c = container_of(space, struct conn, space);
	restart_time(c, clock_mono_us());
	conn_update_reading(c);
}

void conn_memory_init(struct conn *c)
{
	c->space = (struct workspace){.desk = c->set->config.desk, .stage = WORKSPACE_INPUT, .resume = on_turn};
}

void conn_memory_release(struct conn *c)
{
	c->has_consumed = false;
	if (!is_counted(c))
		return;

	ilist_remove(&c->input_link);
	workspace_release(&c->space);
	budget_settle(conn_budget(c), BUDGET_PEER_INPUT, &c->in_taken, 0);
}

/** True if the request for which C has asked for memory no longer needs its turn. */
static bool has_ended_turn(const struct conn *c)
{
	if (!c->has_consumed || c->held_size > UNCOUNTED_SIZE)
		return false;

	/* A command that blocks may never end. */
	return !c->space.leads || c->inflight == 0 || c->awaits_end;
}

void conn_memory_count(struct conn *c)
{
	if (has_ended_turn(c))
		conn_memory_release(c);

	if (!is_counted(c) && size_wanted(c) <= UNCOUNTED_SIZE)
		return;

	if (!is_counted(c)) {
		ilist_push_back(&c->set->input_watch, &c->input_link);
		restart_time(c, clock_mono_us());
	}

	if (c->kind == HELLO_PEER)
		budget_settle(conn_budget(c), BUDGET_PEER_INPUT, &c->in_taken, size_wanted(c));
	else if (size_held(c) > c->space.charged)
		workspace_hold(&c->space, size_held(c));
}

bool conn_memory_allows_reading(struct conn *c, bool wants)
{
	if (c->state != CONN_OPEN)
		return wants;

	conn_memory_count(c);
	if (!wants || !is_counted(c) || c->kind == HELLO_PEER)
		return wants;

	if (c->space.waits || (c->space.leads && c->inflight > 0))
		return false;

	if (workspace_resize(&c->space, size_wanted(c)))
		return true;

	usec_t now_us = clock_mono_us();
	c->space_deadline.at_us = now_us + CONN_WAIT_US;
	c->space.deadline = c->stream ? NULL : &c->space_deadline;
	workspace_wait(&c->space, MAX(size_wanted(c), workspace_plenty(size_held(c))));
	restart_time(c, now_us);
	return false;
}

size_t conn_memory_read_size(const struct conn *c, size_t room)
{
	if (!c->set->reads_little || c->kind == HELLO_PEER || c->state == CONN_CLOSING || c->skip > 0)
		return room;

	/* The rest of a frame is read into its place. That of a command comes through the scratch buffer. */
	size_t granted = c->stream && c->in.size > 0 ? size_wanted(c) - size_held(c) : 0;
	size_t least = c->transport.tls ? TRANSPORT_ROOM_MIN : MEMORY_TRIFLE_SIZE;
	return MIN(MAX(granted, least), room);
}

/* ---- Subscribers ---- */

/* A dynamic threshold (Choudhury and Hahne): as the memory of messages runs out, the subscriber that is furthest behind is cut first. */
bool conn_admit_push(struct conn *c, size_t size)
{
	struct budget *budget = conn_budget(c);
	bool is_too_large = c->out.size + size > c->set->config.output_max;
	bool takes_too_much = c->out.size > CONN_OUTPUT_FAIR &&
			      !budget_use_is_within(budget, BUDGET_MESSAGES, c->out.size / BACKLOG_FACTOR, 8);
	if (is_too_large || takes_too_much) {
		conn_note_overrun(c, is_too_large ? "size" : "limits.memory");
		conn_close(c);
		return false;
	}

	if (!c->is_pushed)
		budget_settle(budget, BUDGET_REPLIES, &c->out_taken, 0);
	c->is_pushed = true;
	return true;
}

/* ---- Time limits ---- */

static void check_input(struct conn *c, usec_t now_us)
{
	usec_t took_us = now_us - MIN(now_us, c->input_us);

	if (c->space.waits) {
		if (!c->stream && took_us >= CONN_WAIT_US)
			conn_refuse_frame(c);
		return;
	}

	/* Others may be waiting for the lead of a client that has stopped sending. */
	if (c->space.leads && c->inflight == 0 && took_us >= CONN_FULL_US && size_held(c) == c->input_size) {
		workspace_release(&c->space);
		workspace_hold(&c->space, size_wanted(c));
		return;
	}

	bool has_advanced = size_held(c) >= c->input_size + (c->space.leads ? 1 : CONN_INPUT_SIZE_MIN);
	bool has_queued_command = c->held_size > c->input_held_size;

	/* One that keeps whole requests, or the first commands of a transaction, is not slow. */
	if (has_advanced || has_queued_command || conn_is_paused(c) || (c->in.size == 0 && !c->space.leads)) {
		restart_time(c, now_us);
	} else if (took_us >= CONN_INPUT_US) {
		stats_add(&c->set->config.stats->connections_timed_out, 1);
		conn_close(c);
	}
}

/** The output of C has stood still for CONN_UNREAD_US. IS_AWAITED: requests wait for the memory of unread replies. */
static void check_output(struct conn *c, bool is_awaited)
{
	bool is_too_large = !c->stream && c->out.size > c->set->config.output_max;
	if (!is_too_large && !(is_awaited && !c->is_pushed && c->out.size > CONN_OUTPUT_FAIR))
		return;

	conn_note_overrun(c, is_too_large ? "size" : "limits.memory");
	conn_close(c);
}

void conn_memory_check_times(struct conn_set *set, usec_t now_us)
{
	for (struct ilink *link = ilist_first(&set->input_watch), *next; link; link = next) {
		next = ilist_next(&set->input_watch, link);
		check_input(container_of(link, struct conn, input_link), now_us);
	}

	const struct budget *budget = set->config.desk->budget;
	bool is_awaited = workspace_waiting_count(budget) > 0 && workspace_awaits_readers(budget);
	for (struct ilink *link = ilist_first(&set->stall_watch), *next; link; link = next) {
		struct conn *c = container_of(link, struct conn, watch_link);
		if (now_us < c->watched_us + CONN_UNREAD_US)
			return;

		next = ilist_next(&set->stall_watch, link);
		check_output(c, is_awaited);
	}
}
