/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The memory of a connection's input, and of output that its client does not read.
 *
 * What has been read is charged at once. Before more is read, a client's connection asks for memory (server/sys/workspace.h), and is not
 * read while it waits, so TCP slows the client down. A native request does not wait for long: its client would give up, and could not
 * tell whether it was applied.
 *
 * The problem: if requests got their memory piece by piece, hundreds would advance in step, and none could end. If they kept all that they
 * announce, a few silent clients would hold the account with a few bytes each. So the announced size is a lease. It lapses as soon as the
 * client falls behind, and the request then pays for what it has sent, and asks for at most as much again.
 *
 * A leader reads one request or transaction, and nothing more until that has ended. Otherwise each would leave one behind. For the same
 * reason, a leader that falls behind hands on the lead only if the account can take what it holds.
 */
#include "base/clock.h"
#include "server/link/conn.h"

enum {
	UNCOUNTED_SIZE = 1024, /* of input that is not worth a charge */
	BACKLOG_FACTOR = 4, /* a subscriber may be behind by so many times the memory that is left for messages */
	STEADY_RESUMPTIONS = 3, /* fewer also happen while the buffer of a client that reads nothing fills */
	LEASE_PARTS = 16,       /* a lease holds while so many times CONN_LEASE_US would do for the whole request */
	SILENT_SIZE =
		CONN_INPUT_SIZE_MIN / (CONN_INPUT_US / CONN_SILENT_US), /* less input in that time is silence */
};

/* In eighths of the limit. */
enum {
	SHORT_SHARE = 4,
	LAPSED_SHARE = 5, /* of all input, with that of leaders who have fallen behind */
	SILENT_SHARE = 2, /* that silent clients may keep although others wait */
};

bool conn_memory_is_short(const struct conn_set *set)
{
	const struct budget *budget = set->config.desk->budget;
	return budget_is_exhausted(budget) ||
	       !budget_use_is_within(budget, BUDGET_INPUT, /* size= */ 0, SHORT_SHARE);
}

static size_t size_held(const struct conn *c) { return c->in.size + c->held_size; }

static size_t size_announced(const struct conn *c)
{
	size_t request_size = c->in.size > 0 ? MAX(c->need, c->expected_size) : 0;
	return MAX(request_size, c->in.size) + c->held_size;
}

/** What C has to be given before it is read again. */
static size_t size_wanted(const struct conn *c)
{
	if (!c->upload.has_lapsed || c->space.leads)
		return size_announced(c);

	bool has_room = c->upload.is_quiet || size_held(c) < c->space.charged;
	size_t step_size = has_room ? c->space.charged : size_held(c) + MAX(c->in.size, (size_t)MEMORY_TRIFLE_SIZE);
	return MIN(MAX(step_size, size_held(c)), size_announced(c));
}

size_t conn_memory_granted_size(const struct conn *c) { return size_wanted(c) - c->held_size; }

static bool is_counted(const struct conn *c) { return ilink_is_linked(&c->upload.link); }

static struct conn_mark mark_of(const struct conn *c, usec_t now_us)
{
	return (struct conn_mark){.at_us = now_us, .size = size_held(c)};
}

static void restart_time(struct conn *c, usec_t now_us)
{
	c->upload.lease = c->upload.silence = c->upload.limit = mark_of(c, now_us);
	c->upload.held_size = c->held_size;
}

/** True if C has lost its lease or its lead, and is charged with just what it holds. */
static bool lapse(struct conn *c)
{
	bool has_room = size_held(c) <= SILENT_SIZE ||
			budget_use_is_within(conn_budget(c), BUDGET_INPUT, size_held(c), LAPSED_SHARE);
	if (c->space.leads && !has_room)
		return false;

	workspace_release(&c->space);
	workspace_hold(&c->space, size_held(c));
	c->upload.granted_size = size_held(c);
	c->upload.has_lapsed = c->upload.is_quiet = true;

	if (c->in.capacity / 2 > c->in.size) {
		struct buf exact = BUF_INIT;
		buf_append_slice(&exact, buf_slice(&c->in));
		buf_release(&c->in);
		c->in = exact;
	}
	return true;
}

/** The input that keeps a lease for another CONN_LEASE_US. */
static size_t lease_pace(const struct conn *c)
{
	/* Its lease is only a step. If that had to keep the pace of the whole request, a slow client would lose each one. */
	if (c->upload.has_lapsed && !c->space.leads)
		return SILENT_SIZE;

	return MAX(size_announced(c) / LEASE_PARTS, (size_t)SILENT_SIZE);
}

static void on_turn(struct workspace *space)
{
	struct conn *c = container_of(space, struct conn, space);
	usec_t now_us = clock_mono_us();
	c->upload.granted_size = space->charged;

	/* An eager client has filled its socket meanwhile. So a crowd of silent ones passes without a lease for each. */
	if (now_us >= c->upload.lease.at_us + CONN_LEASE_US && !c->upload.has_lapsed) {
		size_t missing_size = size_announced(c) - size_held(c);
		if (transport_unread_size(&c->transport) < MIN(missing_size, (size_t)SILENT_SIZE / 2))
			lapse(c);
	}

	restart_time(c, now_us);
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

	ilist_remove(&c->upload.link);
	c->upload.granted_size = 0;
	c->upload.has_lapsed = c->upload.is_quiet = false;
	workspace_release(&c->space);
	budget_settle(conn_budget(c), BUDGET_PEER_INPUT, &c->in_taken, 0);
}

/** True if the request for which C has asked for memory no longer needs its turn. */
static bool has_ended_turn(const struct conn *c)
{
	if (!c->has_consumed)
		return false;

	/* A command that blocks may never end. */
	if (c->space.leads && c->awaits_end)
		return true;

	return c->held_size <= UNCOUNTED_SIZE && (!c->space.leads || c->inflight == 0);
}

void conn_memory_count(struct conn *c)
{
	if (has_ended_turn(c))
		conn_memory_release(c);

	if (!is_counted(c) && size_announced(c) <= UNCOUNTED_SIZE)
		return;

	if (!is_counted(c)) {
		ilist_push_back(&c->set->input_watch, &c->upload.link);
		restart_time(c, clock_mono_us());
	}

	if (c->kind == HELLO_PEER)
		budget_settle(conn_budget(c), BUDGET_PEER_INPUT, &c->in_taken, size_announced(c));
	else if (size_held(c) > c->space.charged)
		workspace_hold(&c->space, size_held(c));
}

/** False if C has to wait for the memory of its next read. */
static bool ask(struct conn *c)
{
	size_t size = size_wanted(c);

	/* Each read may bring more than was granted. Queued commands stay, so a transaction would grow read by read without asking. */
	if (c->held_size > 0)
		workspace_hold(&c->space, MIN(c->space.charged, c->upload.granted_size));

	if (!workspace_resize(&c->space, size)) {
		workspace_hold(&c->space, MAX(c->space.charged, size_held(c)));
		return false;
	}

	c->upload.granted_size = c->space.charged;
	return true;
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

	if (ask(c))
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
	bool reads_little = c->set->reads_little || c->upload.is_quiet;
	if (!reads_little || c->kind == HELLO_PEER || c->state == CONN_CLOSING || c->skip > 0)
		return room;

	/* The rest of a frame is read into its place. That of a command comes through the scratch buffer. */
	size_t granted = c->stream && c->in.size > 0 ? conn_memory_granted_size(c) - c->in.size : 0;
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
		conn_abort(c);
		return false;
	}

	if (!c->is_pushed)
		budget_settle(budget, BUDGET_REPLIES, &c->out_taken, 0);
	c->is_pushed = true;
	return true;
}

/* ---- Time limits ---- */

static bool has_passed(struct conn_mark mark, usec_t span_us, usec_t now_us)
{
	return now_us >= mark.at_us + span_us;
}

static void check_waiting(struct conn *c, usec_t now_us)
{
	if (!c->stream) {
		if (has_passed(c->upload.limit, CONN_WAIT_US, now_us))
			conn_refuse_frame(c);
		return;
	}

	if (c->inflight == 0 && conn_presence(c, now_us) == PRESENCE_GONE) {
		conn_send_error(c, 0, 0, KV_OVERLOADED, "%s", PRESENCE_GONE_TEXT);
		conn_finish(c);
	}
}

/** True if it is up to the client that C gets no further. */
static bool awaits_client(const struct conn *c)
{
	if (conn_is_backlogged(c))
		return true;

	bool awaits_replies = conn_is_paused(c) || (c->space.leads && c->inflight > 0);
	return !awaits_replies && transport_unread_size(&c->transport) == 0;
}

static void check_lease(struct conn *c, usec_t now_us)
{
	bool has_lease = c->space.leads ? c->inflight == 0 : c->space.charged > size_held(c) + MEMORY_TRIFLE_SIZE;
	if (!has_lease || !has_passed(c->upload.lease, CONN_LEASE_US, now_us))
		return;

	if (size_held(c) < c->upload.lease.size + lease_pace(c) && awaits_client(c) && lapse(c))
		conn_update_reading(c);
	c->upload.lease = mark_of(c, now_us);
}

/** True if the client of C has stopped in the middle of a request or a transaction. */
static bool is_silent(struct conn *c, usec_t now_us)
{
	size_t size = size_held(c);
	bool has_advanced = size < c->upload.silence.size || size >= c->upload.silence.size + SILENT_SIZE;
	bool runs_commands = /* under WATCH, say */
		!c->space.leads && size == c->upload.silence.size && c->presence.sent_us > c->upload.silence.at_us;
	if (has_advanced || runs_commands || c->inflight > 0 || conn_is_paused(c)) {
		c->upload.silence = mark_of(c, now_us);
		return false;
	}
	return size > MEMORY_TRIFLE_SIZE && has_passed(c->upload.silence, CONN_SILENT_US, now_us);
}

/** True if requests wait for the memory or the lead of C, which is silent. */
static bool is_in_the_way(const struct conn *c)
{
	const struct budget *budget = conn_budget(c);
	if (budget->queues[WORKSPACE_INPUT].count == 0)
		return false;

	bool are_many = atomic_load_explicit(&budget->silent_size, memory_order_relaxed) >
			budget_limit(budget) / 8 * SILENT_SHARE;
	return (c->space.leads || are_many) && awaits_client(c);
}

static bool is_too_slow(struct conn *c, usec_t now_us)
{
	struct conn_upload *u = &c->upload;
	bool has_advanced = size_held(c) >= u->limit.size + CONN_INPUT_SIZE_MIN;
	bool has_queued_command = c->held_size > u->held_size;

	/* One that keeps whole requests, or the first commands of a transaction, is not slow. */
	if (has_advanced || has_queued_command || conn_is_paused(c) || c->in.size == 0) {
		u->limit = mark_of(c, now_us);
		u->held_size = c->held_size;
	}
	return has_passed(u->limit, CONN_INPUT_US, now_us);
}

static void count_silent(struct conn_set *set, size_t size)
{
	if (size != set->silent_size)
		atomic_fetch_add_explicit(&set->config.desk->budget->silent_size, size - set->silent_size,
					  memory_order_relaxed);
	set->silent_size = size;
}

static void time_out(struct conn *c)
{
	stats_add(&c->set->config.stats->connections_timed_out, 1);
	conn_close(c);
}

/** Returns the bytes that C goes on holding in silence. */
static size_t check_input(struct conn *c, usec_t now_us)
{
	if (c->space.waits) {
		check_waiting(c, now_us);
		return 0;
	}

	if (is_too_slow(c, now_us)) {
		time_out(c);
		return 0;
	}

	if (c->kind == HELLO_PEER)
		return 0;

	check_lease(c, now_us);
	if (!is_counted(c) || c->space.waits || !is_silent(c, now_us))
		return 0;

	if (!is_in_the_way(c))
		return size_held(c);

	count_silent(c->set, c->set->silent_size - MIN(c->set->silent_size, size_held(c)));
	conn_log_silent(c, size_held(c));
	time_out(c);
	return 0;
}

/** True if the memory of unread replies is needed: requests wait for it, or small replies have taken far more than the limit. */
static bool are_replies_in_the_way(const struct budget *budget)
{
	if (!workspace_awaits_readers(budget))
		return false;

	return workspace_waiting_count(budget) > 0 ||
	       budget_used(budget) > budget_limit(budget) + WORKSPACE_UNREAD_SIZE_MAX;
}

/** The output of C has stood still for STILL_US, which is CONN_UNREAD_US or more. */
static void check_output(struct conn *c, usec_t still_us, bool is_in_the_way)
{
	/* A client's kernel reports what was read only in large steps, so a steady reader seems to pause again and again. */
	if (c->socket.resumed_count >= STEADY_RESUMPTIONS && still_us < CONN_FULL_US)
		return;

	bool is_too_large = !c->stream && c->out.size > c->set->config.output_max;
	bool is_unfair = c->out.size + c->socket.output_size > CONN_OUTPUT_FAIR || still_us >= CONN_STALL_US;
	if (!is_too_large && !(is_in_the_way && !c->is_pushed && is_unfair))
		return;

	conn_note_overrun(c, is_too_large ? "size" : "limits.memory");
	conn_abort(c);
}

static void check_outputs(struct conn_set *set, usec_t now_us)
{
	const struct budget *budget = set->config.desk->budget;
	bool is_in_the_way = are_replies_in_the_way(budget);

	for (struct ilink *link = ilist_first(&set->stall_watch), *next; link; link = next) {
		struct conn *c = container_of(link, struct conn, watch_link);
		if (now_us < c->watched_us + CONN_UNREAD_US)
			break;

		next = ilist_next(&set->stall_watch, link);
		check_output(c, now_us - c->watched_us, is_in_the_way);
	}

	/* The kernel has taken all the output of these. */
	for (struct ilink *link = ilist_first(&set->sending), *next; link && is_in_the_way; link = next) {
		struct conn *c = container_of(link, struct conn, socket.output_link);
		next = ilist_next(&set->sending, link);
		if (c->out.size == 0 && now_us >= c->socket.moved_us + CONN_UNREAD_US)
			check_output(c, now_us - c->socket.moved_us, is_in_the_way);
	}
}

void conn_memory_check_times(struct conn_set *set, usec_t now_us)
{
	size_t silent_size = 0;
	for (struct ilink *link = ilist_first(&set->input_watch), *next; link; link = next) {
		next = ilist_next(&set->input_watch, link);
		silent_size += check_input(container_of(link, struct conn, upload.link), now_us);
	}
	count_silent(set, silent_size);

	check_outputs(set, now_us);
}
