/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The memory of a client's socket, which a cgroup counts like that of the process. Linux lets each socket grow to megabytes, in each direction.
 *
 * Output: the kernel takes only CONN_KERNEL_UNSENT_SIZE beyond what is on the network. While a connection sends much, what the kernel holds
 * is measured at each check of the times, and is charged like the output queue. That also shows whether a slow client is still reading.
 *
 * Input: the kernel widens the receive window of a fast or distant sender, and all of it fills when the node stops reading. So the windows
 * of all clients may together grow by a share of limits.memory. Beyond it a window stays as it is, until idle connections have given way.
 * It is the window that is limited, and not SO_RCVBUF: a smaller buffer would drop what the kernel has already asked for.
 */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "server/link/conn.h"

enum {
	MEASURED_SIZE = 16 << 10, /* of output, from which on the kernel is asked what it holds */
	CHECKED_SIZE = 32 << 10,  /* of input, after which the window may have grown */
	WINDOW_SIZE = 128 << 10,  /* that every connection may have */
	WINDOWS_SHARE = 2,        /* in eighths of the limit */
};

#define WINDOW_IDLE_US (10 * USEC_PER_SEC) /* without much input, until a wide window may be taken back */

static size_t option_of(const struct conn *c, int level, int name)
{
	int value = 0;
	socklen_t size = sizeof value;
	return getsockopt(c->transport.fd, level, name, &value, &size) == 0 ? (size_t)value : 0;
}

void conn_socket_init(struct conn *c)
{
	if (c->kind == HELLO_PEER)
		return;

	/* That fails for a Unix socket, whose buffers are small and fixed. */
	setsockopt(c->transport.fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &(int){CONN_KERNEL_UNSENT_SIZE}, sizeof(int));
}

/* ---- Input ---- */

static bool windows_are_within(const struct conn *c, size_t more, unsigned eighths)
{
	const struct budget *budget = conn_budget(c);
	return atomic_load_explicit(&budget->windows_size, memory_order_relaxed) + more <=
	       budget_limit(budget) / 8 * eighths;
}

static void count_window(struct conn *c, size_t grown_size)
{
	struct conn_socket *s = &c->socket;
	atomic_fetch_add_explicit(&conn_budget(c)->windows_size, grown_size - s->grown_size, memory_order_relaxed);
	s->grown_size = (uint32_t)grown_size;
	s->used_us = c->set->polled_us;

	if (ilink_is_linked(&s->window_link))
		ilist_remove(&s->window_link);
	if (grown_size > 0)
		ilist_push_back(&c->set->wide_windows, &s->window_link);
}

static size_t growth_of(size_t window_size) { return window_size - MIN(window_size, (size_t)WINDOW_SIZE); }

static void set_window(struct conn *c, size_t grown_size)
{
	setsockopt(c->transport.fd, IPPROTO_TCP, TCP_WINDOW_CLAMP, &(int){(int)(WINDOW_SIZE + grown_size)},
		   sizeof(int));
	count_window(c, grown_size);
}

static void narrow_window(struct conn *c, size_t grown_size)
{
	c->socket.is_narrowed = true;
	set_window(c, grown_size);
}

/** The kernel would raise the limit again only with the buffer, of which about half is for the window. */
static void restore_window(struct conn *c)
{
	size_t grown_size = growth_of(option_of(c, SOL_SOCKET, SO_RCVBUF) / 2);
	if (!windows_are_within(c, grown_size, WINDOWS_SHARE))
		return;

	c->socket.is_narrowed = false;
	set_window(c, grown_size);
}

/* The kernel raises the limit of the window during a read. */
void conn_socket_note_input(struct conn *c, size_t size)
{
	struct conn_socket *s = &c->socket;
	s->unchecked_size += (uint32_t)size;
	if (s->unchecked_size < CHECKED_SIZE || c->kind == HELLO_PEER)
		return;
	s->unchecked_size = 0;

	if (s->is_narrowed && windows_are_within(c, /* more= */ 0, WINDOWS_SHARE / 2))
		restore_window(c);

	size_t grown_size = growth_of(option_of(c, IPPROTO_TCP, TCP_WINDOW_CLAMP));
	if (grown_size <= s->grown_size || windows_are_within(c, grown_size - s->grown_size, WINDOWS_SHARE))
		count_window(c, grown_size);
	else
		narrow_window(c, s->grown_size);
}

static void narrow_idle_windows(struct conn_set *set, usec_t now_us)
{
	for (struct ilink *link; (link = ilist_first(&set->wide_windows));) {
		struct conn *c = container_of(link, struct conn, socket.window_link);
		if (now_us < c->socket.used_us + WINDOW_IDLE_US || windows_are_within(c, 0, WINDOWS_SHARE / 2))
			return;

		/* A window that holds input is in use, although the node does not read it. */
		if (transport_unread_size(&c->transport) == 0) {
			narrow_window(c, /* grown_size= */ 0);
		} else {
			count_window(c, c->socket.grown_size);
			c->socket.used_us = now_us;
		}
	}
}

/* ---- Output ---- */

/** The output of C advances, before conn_note_progress. */
static void count_resumption(struct conn *c)
{
	if (c->watch == &c->set->stall_watch && clock_mono_us() >= c->watched_us + CONN_AHEAD_US)
		c->socket.resumed_count++;
}

void conn_socket_note_output(struct conn *c, size_t size)
{
	struct conn_socket *s = &c->socket;
	count_resumption(c);
	s->unmeasured_size += size;
	if (s->unmeasured_size >= MEASURED_SIZE && c->kind != HELLO_PEER && !ilink_is_linked(&s->output_link))
		ilist_push_back(&c->set->sending, &s->output_link);
}

static void measure_output(struct conn *c, usec_t now_us)
{
	struct conn_socket *s = &c->socket;
	size_t size = transport_unacked_size(&c->transport);
	bool has_shrunk = size < s->output_size;
	if (has_shrunk || s->unmeasured_size > 0)
		s->moved_us = now_us;
	if (has_shrunk) {
		count_resumption(c);
		conn_note_progress(c);
	}

	s->output_size = size;
	s->unmeasured_size = 0;
	conn_charge_output(c);
	if (size == 0) {
		s->resumed_count = 0;
		ilist_remove(&s->output_link);
	}
}

void conn_socket_check_times(struct conn_set *set, usec_t now_us)
{
	for (struct ilink *link = ilist_first(&set->sending), *next; link; link = next) {
		next = ilist_next(&set->sending, link);
		measure_output(container_of(link, struct conn, socket.output_link), now_us);
	}
	narrow_idle_windows(set, now_us);
}

void conn_abort(struct conn *c)
{
	/* Otherwise the kernel would go on offering the output for minutes. */
	setsockopt(c->transport.fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
	conn_close(c);
}

void conn_socket_release(struct conn *c)
{
	if (c->socket.grown_size > 0)
		count_window(c, /* grown_size= */ 0);
	if (ilink_is_linked(&c->socket.output_link))
		ilist_remove(&c->socket.output_link);
}
