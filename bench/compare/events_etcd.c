/* SPDX-License-Identifier: Apache-2.0 */
/*
 * etcd, through gRPC as in load_etcd.c. A put causes exactly one response on the watch's stream, so responses are
 * counted and not decoded.
 *
 *   PutRequest    key = 1, value = 2
 *   WatchRequest  create_request = 1 (key = 1, range_end = 2)
 */
#include <nghttp2/nghttp2.h>
#include <poll.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/clock.h"
#include "bench/compare/dial.h"
#include "bench/compare/events.h"

enum { PATIENCE_MS = 30000 };

struct channel {
	int fd;
	nghttp2_session *session;
	struct buf unsent; /* of the request */
	bool streams;      /* the request does not end with its first message */
	usec_t answered_us;
};

static struct channel writer, watcher = {.streams = true};

static void put_bytes(struct buf *out, unsigned field, struct slice bytes)
{
	size_t size = bytes.size;
	buf_append_u8(out, (uint8_t)(field << 3 | 2));
	for (; size >= 0x80; size >>= 7)
		buf_append_u8(out, (uint8_t)(size | 0x80));
	buf_append_u8(out, (uint8_t)size);
	buf_append_slice(out, bytes);
}

static ssize_t read_body(nghttp2_session *session, int32_t id, uint8_t *to, size_t room, uint32_t *flags,
			 nghttp2_data_source *source, void *user)
{
	struct channel *c = user;
	size_t size = MIN(room, c->unsent.size);
	if (size == 0)
		return NGHTTP2_ERR_DEFERRED;
	memcpy(to, c->unsent.data, size);
	buf_consume(&c->unsent, size);
	if (c->unsent.size == 0 && !c->streams)
		*flags |= NGHTTP2_DATA_FLAG_EOF;
	return (ssize_t)size;
}

/* A call that fails has no data, and so ends in the time-out. */
static int on_data(nghttp2_session *session, uint8_t flags, int32_t id, const uint8_t *data, size_t size,
		   void *user)
{
	((struct channel *)user)->answered_us = clock_mono_us();
	return 0;
}

static void flush(struct channel *c)
{
	CLEANUP(buf_release) struct buf out = BUF_INIT;
	const uint8_t *bytes;
	for (ssize_t size; (size = nghttp2_session_mem_send(c->session, &bytes)) > 0;)
		buf_append(&out, bytes, (size_t)size);
	if (out.size > 0 && write(c->fd, out.data, out.size) != (ssize_t)out.size)
		events_die("cannot write to etcd");
}

static void connect_to(struct channel *c, const char *address)
{
	nghttp2_session_callbacks *callbacks;
	c->fd = dial(address);
	if (c->fd < 0 || nghttp2_session_callbacks_new(&callbacks) != 0)
		events_die("cannot connect to etcd");
	nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
	if (nghttp2_session_client_new(&c->session, callbacks, c) != 0 ||
	    nghttp2_submit_settings(c->session, NGHTTP2_FLAG_NONE, NULL, 0) != 0)
		events_die("out of memory");
	nghttp2_session_callbacks_del(callbacks);
}

static void call(struct channel *c, const char *path, struct slice message)
{
	const char *const texts[][2] = {{":method", "POST"},
					{":scheme", "http"},
					{":path", path},
					{":authority", "etcd"},
					{"content-type", "application/grpc"},
					{"te", "trailers"}};
	nghttp2_nv headers[ARRAY_SIZE(texts)];
	for (size_t i = 0; i < ARRAY_SIZE(texts); i++)
		headers[i] = (nghttp2_nv){(uint8_t *)texts[i][0], (uint8_t *)texts[i][1], strlen(texts[i][0]),
					  strlen(texts[i][1]), NGHTTP2_NV_FLAG_NONE};
	buf_append_u8(&c->unsent, 0);
	buf_append_be32(&c->unsent, (uint32_t)message.size);
	buf_append_slice(&c->unsent, message);
	const nghttp2_data_provider body = {.read_callback = read_body};
	if (nghttp2_submit_request(c->session, NULL, headers, ARRAY_SIZE(headers), &body, NULL) < 0)
		events_die("etcd takes no more requests");
	flush(c);
}

static void receive(void)
{
	struct channel *channels[] = {&writer, &watcher};
	struct pollfd ready[] = {{.fd = writer.fd, .events = POLLIN}, {.fd = watcher.fd, .events = POLLIN}};
	if (poll(ready, ARRAY_SIZE(ready), PATIENCE_MS) <= 0)
		events_die("etcd does not respond");
	for (size_t i = 0; i < ARRAY_SIZE(ready); i++) {
		uint8_t bytes[16384];
		if (ready[i].revents == 0)
			continue;
		ssize_t size = read(ready[i].fd, bytes, sizeof bytes);
		if (size <= 0 || nghttp2_session_mem_recv(channels[i]->session, bytes, (size_t)size) != size)
			events_die("the connection to etcd broke");
		flush(channels[i]);
	}
}

void events_etcd_open(const char *address)
{
	CLEANUP(buf_release) struct buf range = BUF_INIT;
	CLEANUP(buf_release) struct buf request = BUF_INIT;
	connect_to(&writer, address);
	connect_to(&watcher, address);
	put_bytes(&range, 1, slice_str(EVENTS_PREFIX));
	put_bytes(&range, 2, slice_str(EVENTS_PREFIX "\xff"));
	put_bytes(&request, 1, buf_slice(&range));
	call(&watcher, "/etcdserverpb.Watch/Watch", buf_slice(&request));
	while (watcher.answered_us == 0)
		receive();
}

struct arrival events_etcd_put(const char *key, struct slice value)
{
	CLEANUP(buf_release) struct buf request = BUF_INIT;
	put_bytes(&request, 1, slice_str(key));
	put_bytes(&request, 2, value);
	writer.answered_us = watcher.answered_us = 0;
	call(&writer, "/etcdserverpb.KV/Put", buf_slice(&request));
	while (writer.answered_us == 0 || watcher.answered_us == 0)
		receive();
	return (struct arrival){.ack_us = writer.answered_us, .event_us = watcher.answered_us};
}
