/* SPDX-License-Identifier: Apache-2.0 */
#include "server/status/exporter.h"

#include <event2/buffer.h>
#include <event2/event.h>
#include <event2/http.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/klog.h"
#include "base/rng.h"
#include "server/status/otlp_reply.h"
#include "server/sys/address.h"

enum {
	BATCH_MAX = 128, /* traces in one request */
	BATCH_AIM =
		TRACES_KEPT / 4,   /* requests are paced to carry this many, well before a shard's ring overflows */
	TRIES_MAX = 5,             /* of a batch that may be sent again */
	REPLY_HEAD_MAX = 16 << 10, /* bytes */
	REPLY_BODY_MAX = 64 << 10, /* bytes */
};

_Static_assert(BATCH_AIM <= BATCH_MAX, "a request can carry what it aims for");

#define INTERVAL_US             (250 * USEC_PER_MSEC) /* longest time between two looks for traces */
#define BACKOFF_US              (250 * USEC_PER_MSEC) /* before the first retry; doubles with each one */
#define RETRY_AFTER_MAX_US      (300 * USEC_PER_SEC)
#define TIMEOUT_US              (5 * USEC_PER_SEC) /* of one request to one address, up to the end of the reply */
#define LAST_SEND_US            (1 * USEC_PER_SEC) /* for what is left when the node stops */
#define FAILURE_LOG_INTERVAL_US (30 * USEC_PER_SEC)

/** What the exporter waits for. Its timer ends every phase but PHASE_RESOLVING. */
enum phase {
	PHASE_IDLE,      /* the next look for traces */
	PHASE_RESOLVING, /* the collector's addresses */
	PHASE_POSTING,   /* the reply; its arrival fires the timer early */
	PHASE_PAUSED,    /* the end of a backoff; the batch, if any is left, is then sent again */
};

struct exporter {
	struct exporter_config config;
	struct traces **traces;
	int stop_fd;
	pthread_t thread;
	/* of the thread */
	struct event_base *base;
	struct event *timer, *stop;
	struct rng rng;
	enum phase phase;
	bool stopping;
	uint32_t first_shard; /* rotates, so that a busy shard cannot starve the others */
	usec_t gathered_us;   /* when the shards were last asked for traces */
	usec_t next_us;       /* when to ask them again */
	/* the batch */
	uint64_t under_way; /* traces in it; 0: there is none */
	struct buf body;
	uint32_t tries;
	/* the request */
	struct address_lookup *lookup;
	int lookup_fd;
	struct event *looked_up;
	struct address_list addresses;
	uint32_t address; /* index of the one in use */
	uint32_t addresses_tried;
	struct address answered;              /* the last one that replied; it is tried first */
	struct evhttp_connection *connection; /* each request has its own */
	struct otlp_reply reply;              /* status 0: none */
	bool unreadable;                      /* a reply came, but is too large or not HTTP */
};

static void wait_for(struct exporter *e, enum phase phase, usec_t wait_us)
{
	const struct timeval wait = {.tv_sec = (time_t)(wait_us / USEC_PER_SEC),
				     .tv_usec = (suseconds_t)(wait_us % USEC_PER_SEC)};
	e->phase = phase;
	event_add(e->timer, &wait);
}

static void log_failure(const struct exporter *e, uint64_t dropped, const char *reason)
{
	static struct log_limit limit;
	uint64_t suppressed;
	if (log_limit_pass(&limit, clock_mono_us(), FAILURE_LOG_INTERVAL_US, &suppressed))
		log_warn("trace.export_failed", L_STR("collector", e->config.collector),
			 L_U64("http_status", e->reply.status), L_U64("dropped", dropped), L_STR("reason", reason),
			 L_U64("suppressed", suppressed),
			 L_STR("action", "the traces are dropped; check trace.collector"));
}

/** Ends the batch, of which DROPPED traces did not arrive whole, for REASON. */
static void settle(struct exporter *e, uint64_t dropped, const char *reason)
{
	KV_ASSERT(dropped <= e->under_way);
	stats_add(&e->config.stats->traces_exported, e->under_way - dropped);
	stats_add(&e->config.stats->traces_dropped, dropped);
	if (dropped > 0)
		log_failure(e, dropped, reason);
	e->under_way = 0;
	buf_release(&e->body);
	usec_t now_us = clock_mono_us();
	usec_t wait_us = dropped > 0 ? INTERVAL_US : e->next_us - MIN(e->next_us, now_us);
	wait_for(e, PHASE_IDLE, e->stopping ? 0 : wait_us);
}

/* libevent may call these two from inside evhttp_make_request, and uses the connection afterwards. They only take notes. */

static void on_error(enum evhttp_request_error error, void *data)
{
	struct exporter *e = data;
	e->unreadable = error == EVREQ_HTTP_DATA_TOO_LONG || error == EVREQ_HTTP_INVALID_HEADER;
}

static void on_reply(struct evhttp_request *request, void *data)
{
	struct exporter *e = data;
	if (request && evhttp_request_get_response_code(request) > 0) {
		struct evbuffer *body = evhttp_request_get_input_buffer(request);
		otlp_reply_read(evhttp_request_get_response_code(request),
				evhttp_find_header(evhttp_request_get_input_headers(request), "Retry-After"),
				slice_of(evbuffer_pullup(body, -1), evbuffer_get_length(body)), clock_wall_us(),
				&e->reply);
	}
	wait_for(e, PHASE_POSTING, 0);
}

static void post(struct exporter *e)
{
	char text[ADDRESS_TEXT_SIZE], host[ADDRESS_SIZE_MAX];
	uint16_t port;
	KV_ASSERT(!e->connection);
	KV_ASSERT(e->address < e->addresses.count);
	address_format(&e->addresses.items[e->address], text);
	bool split = address_split(slice_str(text), host, &port);
	KV_ASSERT(split);
	e->addresses_tried++;
	e->connection = evhttp_connection_base_new(e->base, NULL, host, port);
	struct evhttp_request *request = evhttp_request_new(on_reply, e);
	KV_ASSERT(e->connection && request);
	evhttp_connection_set_max_headers_size(e->connection, REPLY_HEAD_MAX);
	evhttp_connection_set_max_body_size(e->connection, REPLY_BODY_MAX);
	evhttp_request_set_error_cb(request, on_error);
	struct evkeyvalq *headers = evhttp_request_get_output_headers(request);
	evhttp_add_header(headers, "Host", e->config.collector);
	evhttp_add_header(headers, "Content-Type", "application/json");
	evhttp_add_header(headers, "Connection", "close");
	evbuffer_add(evhttp_request_get_output_buffer(request), e->body.data, e->body.size);
	wait_for(e, PHASE_POSTING, TIMEOUT_US);
	/* The request is the connection's from here on; after an error it is gone, and nobody was called. */
	if (evhttp_make_request(e->connection, request, EVHTTP_REQ_POST, "/v1/traces") != 0)
		wait_for(e, PHASE_POSTING, 0);
}

static void post_to_first(struct exporter *e)
{
	e->address = 0;
	e->addresses_tried = 0;
	for (uint32_t i = 0; i < e->addresses.count; i++) {
		const struct address *a = &e->addresses.items[i];
		if (a->size == e->answered.size && memcmp(&a->storage, &e->answered.storage, a->size) == 0)
			e->address = i;
	}
	post(e);
}

/**
 * Exponential backoff with jitter, unless the collector asked for a longer pause. That holds for the next batch too. After the
 * last try the batch is dropped, for REASON.
 */
static void pause_and_retry(struct exporter *e, const char *reason)
{
	KV_ASSERT(e->tries > 0 && e->tries <= TRIES_MAX);
	usec_t backoff_us = BACKOFF_US << (e->tries - 1);
	usec_t pause_us = MAX(MIN(e->reply.retry_after_us, RETRY_AFTER_MAX_US), backoff_us);
	if (e->tries == TRIES_MAX)
		settle(e, e->under_way, reason);
	wait_for(e, PHASE_PAUSED, e->stopping ? 0 : pause_us + rng_below(&e->rng, backoff_us / 2));
}

/** The request has ended: with a reply, with an error, or because its time is up. */
static void conclude(struct exporter *e)
{
	evhttp_connection_free(TAKE_PTR(e->connection));
	if (e->reply.status == 0 && !e->unreadable && e->addresses_tried < e->addresses.count) {
		e->address = (e->address + 1) % e->addresses.count;
		post(e);
		return;
	}
	if (e->reply.status == 0) {
		/* OTLP asks for a retry if the server cannot be reached, or disconnects without a reply. */
		if (e->unreadable)
			settle(e, e->under_way, "the reply is too large or is not HTTP");
		else
			pause_and_retry(e, "no reply");
		return;
	}
	e->answered = e->addresses.items[e->address];
	switch (e->reply.verdict) {
	case OTLP_ACCEPTED:
		/* The collector counts spans and does not say which. Each may belong to another trace. */
		settle(e, MIN(e->reply.rejected_spans, e->under_way), e->reply.message);
		return;
	case OTLP_RETRY:
		pause_and_retry(e, "the collector stays busy or unavailable");
		return;
	case OTLP_REFUSED:
		settle(e, e->under_way, e->reply.message);
		return;
	}
}

static void poll_lookup(struct exporter *e)
{
	struct address first;
	struct error err;
	enum kv_status status = address_lookup_poll(e->lookup, &first, &err);
	if (status == KV_AGAIN)
		return;
	if (status == KV_OK)
		e->addresses = *address_lookup_all(e->lookup);
	address_lookup_free(TAKE_PTR(e->lookup));
	if (status == KV_OK)
		post_to_first(e);
	else
		pause_and_retry(e, err.message);
}

static void on_lookup(evutil_socket_t fd, short what, void *data)
{
	struct exporter *e = data;
	eventfd_t count;
	(void)eventfd_read(e->lookup_fd, &count);
	if (e->lookup)
		poll_lookup(e);
}

/** The collector may move to another address: each try looks its name up. */
static void try_batch(struct exporter *e)
{
	KV_ASSERT(e->under_way > 0);
	KV_ASSERT(e->tries < TRIES_MAX);
	e->tries++;
	e->reply = (struct otlp_reply){0};
	e->unreadable = false;
	if (address_resolve(slice_str(e->config.collector), /* numeric_only: */ true, e->addresses.items, NULL) ==
	    KV_OK) {
		e->addresses.count = 1;
		post_to_first(e);
		return;
	}
	e->phase = PHASE_RESOLVING;
	e->lookup = address_lookup_start(e->config.collector, e->lookup_fd);
	if (e->lookup)
		poll_lookup(e);
	else
		pause_and_retry(e, "no thread is available to resolve the name");
}

/** References to what all shards have kept since the last time, as many as fit into a request. */
static size_t gather(struct exporter *e, struct kept_trace **batch)
{
	size_t count = 0;
	KV_ASSERT(e->config.count > 0);
	for (uint32_t i = 0; i < e->config.count; i++) {
		uint64_t lost;
		struct traces *shard = e->traces[(e->first_shard + i) % e->config.count];
		count += traces_take(shard, batch + count, BATCH_MAX - count, &lost);
		stats_add(&e->config.stats->traces_dropped, lost);
	}
	e->first_shard = (e->first_shard + 1) % e->config.count;
	return count;
}

/** How long BATCH_AIM traces take to arrive, if COUNT arrived in ELAPSED_US. A full batch has left some behind. */
static usec_t pace_us(size_t count, usec_t elapsed_us)
{
	return count == BATCH_MAX ? 0 : MIN(elapsed_us * BATCH_AIM / MAX(count, (size_t)1), INTERVAL_US);
}

static void begin_batch(struct exporter *e)
{
	struct kept_trace *batch[BATCH_MAX];
	KV_ASSERT(e->under_way == 0);
	size_t count = gather(e, batch);
	usec_t now_us = clock_mono_us();
	e->next_us = now_us + pace_us(count, now_us - e->gathered_us);
	e->gathered_us = now_us;
	if (count == 0 && e->stopping) {
		event_base_loopbreak(e->base);
		return;
	}
	if (count == 0) {
		wait_for(e, PHASE_IDLE, e->next_us - now_us);
		return;
	}
	otlp_encode(&e->config.source, batch, count, &e->body);
	for (size_t i = 0; i < count; i++)
		kept_trace_unref(batch[i]);
	e->under_way = count;
	e->tries = 0;
	try_batch(e);
}

static void on_timer(evutil_socket_t fd, short what, void *data)
{
	struct exporter *e = data;
	KV_ASSERT(e->phase != PHASE_RESOLVING);
	if (e->phase == PHASE_POSTING)
		conclude(e);
	else if (e->phase == PHASE_PAUSED && e->stopping)
		event_base_loopbreak(e->base);
	else if (e->under_way > 0)
		try_batch(e);
	else
		begin_batch(e);
}

static void on_stop(evutil_socket_t fd, short what, void *data)
{
	struct exporter *e = data;
	const struct timeval farewell = {.tv_sec = LAST_SEND_US / USEC_PER_SEC};
	e->stopping = true;
	if (e->phase == PHASE_IDLE || e->phase == PHASE_PAUSED)
		wait_for(e, e->phase, 0);
	event_base_loopexit(e->base, &farewell);
}

static void *exporter_main(void *data)
{
	struct exporter *e = data;
	e->gathered_us = clock_mono_us();
	wait_for(e, PHASE_IDLE, INTERVAL_US);
	event_add(e->stop, NULL);
	event_add(e->looked_up, NULL);
	event_base_dispatch(e->base);
	return NULL;
}

struct exporter *exporter_new(const struct exporter_config *config)
{
	struct exporter *e = xcalloc(1, sizeof *e);
	KV_ASSERT(config->count > 0);
	e->config = *config;
	rng_init(&e->rng, rng_entropy());
	e->traces = xcalloc(config->count, sizeof(struct traces *));
	memcpy(e->traces, config->traces, config->count * sizeof(struct traces *));
	e->stop_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	e->base = event_base_new();
	e->lookup_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
	KV_ASSERT(e->stop_fd >= 0 && e->lookup_fd >= 0 && e->base);
	e->timer = evtimer_new(e->base, on_timer, e);
	e->stop = event_new(e->base, e->stop_fd, EV_READ, on_stop, e);
	e->looked_up = event_new(e->base, e->lookup_fd, EV_READ | EV_PERSIST, on_lookup, e);
	KV_ASSERT(e->timer && e->stop && e->looked_up);
	int failed = pthread_create(&e->thread, NULL, exporter_main, e);
	KV_ASSERT(failed == 0);
	pthread_setname_np(e->thread, "kvd-exporter");
	return e;
}

void exporter_free(struct exporter *e)
{
	if (!e)
		return;
	uint64_t one = 1;
	ssize_t size = write(e->stop_fd, &one, sizeof one);
	KV_ASSERT(size == sizeof one);
	pthread_join(e->thread, NULL);
	stats_add(&e->config.stats->traces_dropped, e->under_way);
	if (e->connection)
		evhttp_connection_free(e->connection);
	event_free(e->timer);
	event_free(e->stop);
	event_free(e->looked_up);
	event_base_free(e->base);
	address_lookup_free(e->lookup);
	buf_release(&e->body);
	close(e->stop_fd);
	close(e->lookup_fd);
	free(e->traces);
	free(e);
}
