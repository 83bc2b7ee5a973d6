/* SPDX-License-Identifier: Apache-2.0 */
/*
 * When a client was last known to be there (server/sys/presence.h).
 *
 * Input shows that it was there when it sent that, which may be long ago if the connection has not been read. Without a recent sign, the
 * kernel is asked. A stream's client may close its side and go on reading, which looks like a close until it is sent something: only a
 * client that has gone responds with a reset.
 *
 * A close that lies behind more input than the socket holds cannot be seen. It shows when the first reply meets that reset.
 */
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>

#include "base/clock.h"
#include "server/link/conn.h"

/** POLLRDHUP: the client has closed its side. POLLHUP or POLLERR: it has reset the connection. */
static int ask_kernel(const struct conn *c)
{
	struct pollfd socket = {.fd = c->transport.fd, .events = POLLRDHUP};
	return poll(&socket, 1, 0) > 0 ? socket.revents : 0;
}

bool conn_has_hung_up(const struct conn *c) { return c->input_ended || ask_kernel(c) != 0; }

/* Its first input may have been waiting with it in the listener's backlog. */
void conn_presence_init(struct conn *c)
{
	struct tcp_info info = {0};
	socklen_t size = sizeof info;
	if (transport_unread_size(&c->transport) == 0 ||
	    getsockopt(c->transport.fd, IPPROTO_TCP, TCP_INFO, &info, &size) != 0)
		return;

	usec_t now_us = clock_mono_us();
	c->presence.unread_us = now_us - MIN(info.tcpi_last_data_recv * USEC_PER_MSEC, now_us - 1);
}

void conn_presence_note_delay(struct conn *c)
{
	if (c->presence.unread_us == 0)
		c->presence.unread_us = c->set->polled_us;
}

void conn_presence_note_reading(struct conn *c)
{
	if (!c->reading)
		conn_presence_note_delay(c);
	else if (c->in.size == 0 && transport_unread_size(&c->transport) == 0)
		c->presence.unread_us = 0;
}

void conn_presence_note_input(struct conn *c, bool is_drained)
{
	struct conn_presence *p = &c->presence;
	p->seen_us = MAX(p->seen_us, p->unread_us != 0 ? p->unread_us : c->set->polled_us);

	/* In the middle of a request, the rest may have been waiting in the client's kernel. */
	if (is_drained && c->in.size == 0)
		p->unread_us = 0;
}

/** For a stream whose client has closed its side, and has sent no reset. */
static enum presence presence_of_reader(struct conn *c, usec_t now_us)
{
	struct conn_presence *p = &c->presence;

	/* Its socket is full of replies, so a close would have been a reset. */
	if (c->writing) {
		p->seen_us = now_us;
		return PRESENCE_SEEN;
	}

	if (c->out.size > 0)
		return PRESENCE_UNSURE;

	if (transport_unacked_size(&c->transport) == 0) {
		p->seen_us = MAX(p->seen_us, p->sent_us);
		return PRESENCE_GONE;
	}

	/* A reset would have come by now. */
	if (now_us >= p->sent_us + PRESENCE_US) {
		p->seen_us = now_us;
		return PRESENCE_SEEN;
	}

	return PRESENCE_UNSURE;
}

enum presence conn_presence(struct conn *c, usec_t at_us)
{
	struct conn_presence *p = &c->presence;
	if (at_us < p->seen_us + PRESENCE_US || p->wants_no_reply)
		return PRESENCE_SEEN;

	if (c->state == CONN_DEAD)
		return PRESENCE_GONE;

	if (p->asked_us == c->set->checked_us && !c->input_ended)
		return PRESENCE_SEEN;

	int events = ask_kernel(c);
	if (events == 0 && !c->input_ended) {
		p->asked_us = c->set->checked_us;
		return PRESENCE_SEEN;
	}

	if (!c->stream || (events & (POLLHUP | POLLERR)))
		return PRESENCE_GONE;

	enum presence now = presence_of_reader(c, clock_mono_us());
	return at_us < p->seen_us + PRESENCE_US ? PRESENCE_SEEN : now;
}
