/* SPDX-License-Identifier: Apache-2.0 */
#include "server/status/http.h"

#include "base/clock.h"

#define HOUSE_US (1 * USEC_PER_SEC)

struct http_conn {
	struct http_client client;
	struct ilink link;
	struct event read_event, write_event;
	struct buf in, out;
	size_t sent;     /* bytes of out */
	bool keep;       /* after the answer */
	bool ended;      /* the other side sends no more */
	bool postponed;  /* the first request of `in` got HTTP_LATER */
	usec_t until_us; /* closed then */
};

static void close_conn(struct http_conn *c)
{
	event_del(&c->read_event);
	event_del(&c->write_event);
	ilist_remove(&c->link);
	c->client.http->count--;
	c->client.http->config.forget(c->client.session);
	transport_close(&c->client.transport);
	buf_release(&c->in);
	buf_release(&c->out);
	free(c);
}

/* ---- Answering ---- */

static void put_answer(struct http_conn *c, const struct http_answer *answer, bool body)
{
	buf_printf(&c->out,
		   "HTTP/1.1 %d %s\r\n"
		   "Content-Type: %s\r\n"
		   "Content-Length: %zu\r\n"
		   "Cache-Control: no-store\r\n"
		   "X-Content-Type-Options: nosniff\r\n"
		   "%s%s\r\n",
		   answer->code, http_reason(answer->code), answer->type, answer->body.size,
		   answer->extra ? answer->extra : "", c->keep ? "" : "Connection: close\r\n");
	if (body)
		buf_append_slice(&c->out, buf_slice(&answer->body));
}

/** Something that is wrong with the request itself: said, and the connection ends. */
static void refuse(struct http_conn *c, int code, const char *why)
{
	struct http_answer answer = {.code = code,
				     .type = "text/plain; charset=utf-8",
				     .extra = code == 405 ? "Allow: GET, HEAD\r\n" : NULL};
	buf_printf(&answer.body, "%s\n", why ? why : http_reason(code));
	c->keep = false;
	put_answer(c, &answer, /* body: */ true);
	buf_release(&answer.body);
	buf_clear(&c->in);
}

static void serve(struct http_conn *c, const struct http_request *request)
{
	struct http *http = c->client.http;
	buf_clear(&http->body);
	struct http_answer answer = {.code = 404, .type = "text/plain; charset=utf-8", .body = http->body};
	http->config.answer(http->config.owner, &c->client, request, &answer);
	c->postponed = answer.code == HTTP_LATER;
	if (c->postponed) {
		loop_timer_set(&http->again, clock_mono_us() + HTTP_AGAIN_US);
		return;
	}
	c->keep = request->keep && !c->ended;
	if (answer.body.size == 0)
		buf_printf(&answer.body, "%s\n", http_reason(answer.code));
	put_answer(c, &answer, !request->head);
	http->body = answer.body;
	buf_consume(&c->in, request->size);
}

/** Sends what the socket takes. True if the answer is out; else the connection waits, or is gone. */
static bool flush(struct http_conn *c)
{
	while (c->sent < c->out.size) {
		const struct iovec rest = {.iov_base = c->out.data + c->sent, .iov_len = c->out.size - c->sent};
		size_t size;
		enum transport_result result = transport_write(&c->client.transport, &rest, 1, &size);
		if (result == TRANSPORT_AGAIN) {
			event_add(&c->write_event, NULL);
			return false;
		}
		if (result != TRANSPORT_OK) {
			close_conn(c);
			return false;
		}
		c->sent += size;
	}
	event_del(&c->write_event);
	c->sent = 0;
	buf_release(&c->out);
	return true;
}

/** After the last answer. Unread input would turn the close into a reset, and the other side might lose the answer. */
static void linger(struct http_conn *c)
{
	transport_end(&c->client.transport);
	buf_clear(&c->in); /* nothing more is answered */
	c->until_us = clock_mono_us() + HOUSE_US;
	event_add(&c->read_event, NULL);
}

/** Answers the whole requests that are there, one after the other. */
static void go_on(struct http_conn *c)
{
	struct http_request request;
	int code;
	for (;;) {
		enum http_parse parsed = http_request_parse(buf_slice(&c->in), &request, &code);
		if (parsed == HTTP_INCOMPLETE)
			break;
		event_del(&c->read_event);
		if (!c->postponed)
			c->client.asked_us = clock_mono_us();
		c->until_us = c->client.asked_us + HTTP_ANSWER_US;
		if (parsed == HTTP_REFUSED)
			refuse(c, code, NULL);
		else
			serve(c, &request);
		if (c->postponed || !flush(c))
			return;
		if (!c->keep) {
			linger(c);
			return;
		}
		c->until_us = clock_mono_us() + (c->in.size > 0 ? HTTP_HEAD_US : HTTP_IDLE_US);
	}
	if (c->ended)
		close_conn(c);
	else
		event_add(&c->read_event, NULL);
}

/** Answers without encryption, and ends the connection. */
static void turn_away(struct http_conn *c, int code, const char *why)
{
	if (c->client.transport.tls)
		tls_give_up(&c->client.transport);
	event_del(&c->read_event);
	refuse(c, code, why);
	if (flush(c))
		linger(c);
}

static void on_readable(evutil_socket_t fd, short what, void *data)
{
	struct http_conn *c = data;
	struct transport *t = &c->client.transport;
	uint8_t bytes[TRANSPORT_ROOM_MIN];
	size_t size = 0;
	enum transport_result result =
		transport_read(t, &(struct iovec){.iov_base = bytes, .iov_len = sizeof bytes}, 1, &size);
	if (result == TRANSPORT_AGAIN)
		return;
	if (result == TRANSPORT_FAILED && t->tls && !tls_is_established(t)) {
		turn_away(c, 400, "this address requires TLS 1.3; use https://");
		return;
	}
	if (result == TRANSPORT_FAILED || (size == 0 && c->in.size == 0)) {
		close_conn(c);
		return;
	}
	if (!c->keep)
		return; /* the last answer is out: what still comes is thrown away */
	if (c->in.size == 0)
		c->until_us = clock_mono_us() + HTTP_HEAD_US;
	c->ended = size == 0;
	buf_append(&c->in, bytes, size);
	go_on(c);
}

static void on_writable(evutil_socket_t fd, short what, void *data)
{
	struct http_conn *c = data;
	if (!flush(c))
		return;
	if (c->keep)
		go_on(c);
	else
		linger(c);
}

/* ---- Connections ---- */

static void on_accepted(void *owner, int fd)
{
	struct http *http = owner;
	struct http_conn *c = xcalloc(1, sizeof *c);
	c->client = (struct http_client){.http = http, .handle = ++http->last_handle};
	if (http->config.tls) {
		tls_accept(http->config.tls, &c->client.transport, fd, /* certified= */ false);
		tls_ask_certificate(&c->client.transport);
		if (http->config.plain_too)
			tls_allow_plain(&c->client.transport);
	} else {
		transport_init_tcp(&c->client.transport, fd);
	}
	c->keep = true;
	c->until_us = clock_mono_us() + HTTP_HEAD_US;
	ilist_push_back(&http->conns, &c->link);
	http->count++;
	event_assign(&c->read_event, http->config.loop->base, fd, EV_READ | EV_PERSIST, on_readable, c);
	event_assign(&c->write_event, http->config.loop->base, fd, EV_WRITE | EV_PERSIST, on_writable, c);
	event_add(&c->read_event, NULL);
	if (http->count <= HTTP_CONNECTIONS_MAX)
		return;
	if (http->count > 2 * HTTP_CONNECTIONS_MAX || http->config.tls)
		close_conn(c); /* with TLS a reason would cost a handshake */
	else
		turn_away(c, 503, NULL);
}

struct http_client *http_find(struct http *http, uint64_t handle)
{
	for (struct ilink *at = ilist_first(&http->conns); at; at = ilist_next(&http->conns, at)) {
		struct http_conn *c = container_of(at, struct http_conn, link);
		if (c->client.handle == handle)
			return &c->client;
	}
	return NULL;
}

void http_resume(struct http_client *client)
{
	struct http_conn *c = container_of(client, struct http_conn, client);
	if (c->postponed)
		go_on(c);
}

static void on_again(void *data)
{
	struct http *http = data;
	for (struct ilink *at = ilist_first(&http->conns), *next; at; at = next) {
		next = ilist_next(&http->conns, at);
		http_resume(&container_of(at, struct http_conn, link)->client);
	}
}

static void on_house(void *data)
{
	struct http *http = data;
	usec_t now_us = clock_mono_us();
	struct ilink *next;
	for (struct ilink *at = ilist_first(&http->conns); at; at = next) {
		struct http_conn *c = container_of(at, struct http_conn, link);
		next = ilist_next(&http->conns, at);
		if (now_us >= c->until_us)
			close_conn(c);
	}
	loop_timer_set(&http->house, now_us + HOUSE_US);
}

void http_start(struct http *http, int fd, const struct http_config *config)
{
	struct loop *loop = config->loop;
	*http = (struct http){.config = *config};
	ilist_init(&http->conns);
	listener_start(&http->listener, loop, fd, on_accepted, http);
	loop_timer_init(&http->again, loop, on_again, http);
	loop_timer_init(&http->house, loop, on_house, http);
	loop_timer_set(&http->house, clock_mono_us() + HOUSE_US);
}

void http_stop(struct http *http)
{
	if (!http->config.loop)
		return;
	listener_stop(&http->listener);
	loop_timer_release(&http->again);
	loop_timer_release(&http->house);
	struct ilink *at;
	while ((at = ilist_first(&http->conns)))
		close_conn(container_of(at, struct http_conn, link));
	buf_release(&http->body);
	*http = (struct http){0};
}
