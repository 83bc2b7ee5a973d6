/* SPDX-License-Identifier: Apache-2.0 */
/*
 * Read-ahead for a stream whose client writes a whole pipeline before it reads a reply.
 *
 * Back-pressure would deadlock with such a client. So while a backlog of output stands still, input is still read, and is
 * queued without being executed. When the client reads again, the stream gets one piece of the queue in each round of the loop.
 * The same lets a stream see its client close while a command blocks (conn_await_end).
 *
 * The queue grows until input has half of the memory budget. If the client then reads nothing for CONN_FULL_US, its pipeline is
 * cut: the queue and all further input are dropped, so that its write ends. It gets the replies that it is owed, and an error.
 */
#include "base/clock.h"
#include "server/link/conn.h"

enum { PIECE_SIZE = 32 << 10 };

struct piece {
	struct ilink link;
	size_t size;
	uint8_t data[PIECE_SIZE];
};

struct conn_ahead {
	struct ilist pieces; /* each is taken from the budget */
	struct loop_timer timer;
	bool is_armed;
	bool is_full;   /* input arrived while memory was short */
	bool is_cut;    /* the queue stays empty */
	bool has_ended; /* the client's input ends after the queue */
};

static struct piece *piece_at(struct ilink *link) { return link ? container_of(link, struct piece, link) : NULL; }

static void piece_free(struct conn *c, struct piece *piece)
{
	budget_refund(conn_budget(c), BUDGET_INPUT, sizeof *piece);
	free(piece);
}

static void drop_pieces(struct conn *c)
{
	for (struct piece *piece; (piece = piece_at(ilist_pop_front(&c->ahead->pieces)));)
		piece_free(c, piece);
}

void conn_ahead_free(struct conn *c)
{
	if (!c->ahead)
		return;
	drop_pieces(c);
	loop_timer_release(&c->ahead->timer);
	free(TAKE_PTR(c->ahead));
}

static void cut(struct conn *c)
{
	conn_note_overrun(c, "limits.memory");
	drop_pieces(c);
	c->ahead->is_cut = true;
}

static bool is_due(const struct conn *c) { return !conn_is_paused(c) && (!c->ahead->is_cut || c->inflight == 0); }

static void feed(struct conn *c)
{
	KV_ASSERT(c->state == CONN_OPEN);
	struct piece *piece = piece_at(ilist_pop_front(&c->ahead->pieces));
	if (piece) {
		conn_show_stream(c, piece->data, piece->size);
		piece_free(c, piece);
	} else if (c->ahead->is_cut) {
		conn_send_error(
			c, 0, 0, KV_OVERLOADED,
			"unread pipelines have filled half of limits.memory, so this command and all later ones "
			"were not run; read replies sooner, or raise limits.memory");
		conn_finish(c);
	} else {
		c->input_ended = c->ahead->has_ended;
		conn_ahead_free(c);
		conn_wake(c);
	}
}

static void on_timer(void *data)
{
	struct conn *c = data;
	c->ahead->is_armed = false;
	conn_show_stream(c, NULL, 0); /* what the stream left of the last piece comes first */
	if (c->ahead && is_due(c))
		feed(c);
	conn_update_reading(c);
}

void conn_ahead_begin(struct conn *c)
{
	KV_ASSERT(c->stream && !c->ahead);
	c->ahead = xcalloc(1, sizeof *c->ahead);
	ilist_init(&c->ahead->pieces);
	loop_timer_init(&c->ahead->timer, c->set->config.loop, on_timer, c);
}

bool conn_ahead_update(struct conn *c)
{
	struct conn_ahead *a = c->ahead;
	if (is_due(c) && !a->is_armed) {
		a->is_armed = true;
		loop_timer_set(&a->timer, clock_mono_us() + 1);
	}
	if (c->awaits_end && !conn_memory_is_short(c->set))
		return !a->has_ended;
	return !a->has_ended && (a->is_cut || (c->stalled && !a->is_full && conn_is_backlogged(c)));
}

void conn_ahead_add(struct conn *c, const uint8_t *data, size_t size)
{
	struct conn_ahead *a = c->ahead;
	while (size > 0 && !a->is_cut) {
		struct piece *piece = piece_at(ilist_last(&a->pieces));
		if (!piece || piece->size == PIECE_SIZE) {
			budget_charge(conn_budget(c), BUDGET_INPUT, sizeof *piece);
			piece = xcalloc(1, sizeof *piece);
			ilist_push_back(&a->pieces, &piece->link);
		}
		size_t part = MIN(size, PIECE_SIZE - piece->size);
		memcpy(piece->data + piece->size, data, part);
		piece->size += part;
		data += part;
		size -= part;
		a->is_full = conn_memory_is_short(c->set);
		conn_note_progress(c);
	}
}

void conn_ahead_end(struct conn *c) { c->ahead->has_ended = true; }

void conn_ahead_check(struct conn *c, usec_t still_us)
{
	KV_ASSERT(c->stream);
	KV_ASSERT(c->state == CONN_OPEN);
	c->stalled = true;
	if (!conn_is_backlogged(c)) {
		conn_wake(c); /* others may have freed the memory for which it waits */
	} else if (c->ahead) {
		c->ahead->is_full &= conn_memory_is_short(c->set);
		if (c->ahead->is_full && !c->ahead->is_cut && still_us >= CONN_FULL_US)
			cut(c);
	} else if (!c->input_ended) {
		conn_ahead_begin(c);
	}
	conn_update_reading(c);
}
