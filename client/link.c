/* SPDX-License-Identifier: Apache-2.0 */
#include "client/link.h"

#include <errno.h>
#include <event2/event.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "base/hash.h"
#include "client/credentials.h"
#include "client/engine.h"
#include "client/long_poll.h"
#include "proto/codec.h"

enum {
	FAILURES_MAX = 5, /* in a row, until the link is paused */
	PAUSE_FIRST_MS = 100,
	PAUSE_MAX_MS = 2000,
	GIVE_UP_COUNTS_MS = 100, /* who waits less learns nothing about the node */
	PATIENCE_MIN_MS = 100,   /* silence of a node that owes an answer, until it is suspect */
	INPUT_SIZE = 64 << 10,
	READS_MAX = 16,               /* a turn, so that one busy node does not starve the others */
	OUTPUT_HIGH = 1 << 20,        /* unwritten bytes at which requests wait in the queue */
	DEAD_PEER_TIMEOUT_MS = 10000, /* unacknowledged bytes until the kernel gives the connection up */
	LOGIN_TIMEOUT_MS = 60000,     /* a node checks one password at a time, and many may be waiting */
	LOGIN_PAUSE_MS = 1000,
	OVERLOAD_LEFT_MS = 750, /* time that a request needs at an overloaded node, at least */
	TIME_FRESH_MS = 20,     /* a strong write that was queued for longer gets a new t0 */
};

#define CERTIFICATES_FRESH_US (60 * USEC_PER_SEC)

static void on_readable(evutil_socket_t fd, short what, void *arg);
static void on_writable(evutil_socket_t fd, short what, void *arg);
static void on_connect_timeout(struct timer *timer);
static void link_break(struct link *link, enum kv_status status, const char *format, ...) PRINTF_LIKE(3, 4);

struct link *link_new(struct engine *engine, const char *address)
{
	struct link *link = xcalloc(1, sizeof *link);
	link->engine = engine;
	snprintf(link->address, sizeof link->address, "%s", address);
	link->expected = NODE_NONE;
	link->timer.fire = on_connect_timeout;
	ilist_init(&link->queue);
	return link;
}

/* Back to IDLE without a word to anyone. */
static void link_close(struct link *link)
{
	engine_timer_clear(link->engine, &link->timer);
	if (link->readable)
		event_free(link->readable);
	if (link->writable)
		event_free(link->writable);
	link->readable = link->writable = NULL;
	transport_close(&link->transport);
	buf_release(&link->output);
	link->output_done = 0;
	link->written_total = 0;
	free(link->input);
	link->input = NULL;
	link->input_size = 0;
	reply_unref(link->incoming);
	link->incoming = NULL;
	reply_unref(TAKE_PTR(link->hello));
	link->abandoned = link->polls = 0;
	link->congestion = (struct congestion){0};
	link->pinged_us = link->owed_since_us = 0;
	link->draining = false;
	link->state = LINK_IDLE;
}

void link_free(struct link *link)
{
	KV_ASSERT(ilist_is_empty(&link->queue));
	KV_ASSERT(link->sent.count == 0);
	link_close(link);
	endpoint_lookup_free(link->lookup);
	if (ilink_is_linked(&link->dirty))
		ilist_remove(&link->dirty);
	hmap_release(&link->sent);
	free(link);
}

void link_disown(struct link *link, int stand_in)
{
	link->lookup = NULL; /* its thread is gone, perhaps with the lock held */
	if (!link->transport.class || (stand_in >= 0 && dup3(stand_in, link->transport.fd, O_CLOEXEC) >= 0))
		return;
	close(link->transport.fd);
	link->transport.fd = -1;
	if (!link->engine->config.base)
		link->readable = link->writable = NULL;
}

void link_forget(struct link *link)
{
	ilist_init(&link->queue);
	hmap_release(&link->sent);
	link->dirty = (struct ilink){0};
	link->timer.item = (struct iheap_item){0};
	link->dial_next = link->probe_wanted = false;
	link_close(link);
}

static usec_t backoff_until_us(struct link *link, uint32_t doublings)
{
	usec_t cap_us = MIN((usec_t)PAUSE_FIRST_MS << MIN(doublings, 8u), (usec_t)PAUSE_MAX_MS) * USEC_PER_MSEC;
	return clock_mono_us() + cap_us / 2 + rng_below(&link->engine->rng, cap_us / 2);
}

static void link_pause(struct link *link, uint32_t doublings)
{
	link->paused_until_us = backoff_until_us(link, doublings);
}

static void link_note_failure(struct link *link)
{
	link->failures++;
	if (link->failures >= FAILURES_MAX)
		link_pause(link, link->failures - FAILURES_MAX);
}

/* True if no byte of R can have left this machine. */
static bool is_unwritten(const struct link *link, const struct request *r)
{
	return r->frame_start >= link->written_total;
}

/* Sent requests that the node should answer soon. */
static size_t owed_count(const struct link *link) { return link->sent.count - link->polls; }

static void link_lose_sent(struct link *link, enum kv_status status)
{
	struct hmap_node *node;
	while ((node = hmap_first(&link->sent))) {
		struct request *r = container_of(node, struct request, by_id);
		hmap_remove(&link->sent, node);
		request_lost(r, !is_unwritten(link, r), status, link->why);
	}
}

/* The connection is over, or never came to be. Tells every request of this link, unless the name has another address to try. */
static void link_break(struct link *link, enum kv_status status, const char *format, ...)
{
	/* What a node said is worth more than "Connection refused" at an address where nobody listens. */
	if (link->state < LINK_GREETING && link->refusal != KV_OK) {
		status = link->refusal;
	} else {
		va_list args;
		va_start(args, format);
		vsnprintf(link->why, sizeof link->why, format, args);
		va_end(args);
	}
	if (link->state != LINK_OPEN && link->address_index + 1 < link->addresses.count) {
		if (link->state == LINK_GREETING)
			link->refusal = status;
		link_close(link);
		link->address_index++;
		link->dial_next = true;
		engine_mark_dirty(link->engine, link);
		return;
	}
	if (link->state != LINK_OPEN) {
		link->suspect = true;
		link->probe_at_us = backoff_until_us(link, link->failures);
		link_note_failure(link);
	}
	link_lose_sent(link, status);
	struct ilink *first;
	while ((first = ilist_pop_front(&link->queue)))
		request_lost(container_of(first, struct request, place), false, status, link->why);
	link_close(link);
}

/* ---- Connecting ---- */

/* Its requests are routed anew. */
static void link_requeue(struct link *link)
{
	struct ilink *first;
	while ((first = ilist_pop_front(&link->queue)))
		request_requeue(container_of(first, struct request, place));
}

static void on_connect_timeout(struct timer *timer)
{
	struct link *link = container_of(timer, struct link, timer);
	link_break(link, KV_UNAVAILABLE, "no connection to %s within %u ms", link->address,
		   link->hello ? LOGIN_TIMEOUT_MS : link->engine->config.connect_timeout_ms);
	/* Requests that have another node to go to do not wait for the remaining addresses. */
	link->suspect = true;
	link_requeue(link);
}

static void set_socket_options(int fd)
{
	int on = 1;
	unsigned dead_ms = DEAD_PEER_TIMEOUT_MS;
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
	setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
	setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &dead_ms, sizeof dead_ms);
}

/* Who runs for long has new certificates when the old ones end: the files are read again now and then. */
static void link_open_transport(struct link *link, int fd)
{
	struct engine *e = link->engine;
	char host[ADDRESS_SIZE_MAX];
	usec_t now_us = clock_mono_us();
	if (!e->tls) {
		transport_init_tcp(&link->transport, fd);
		return;
	}
	if (now_us - e->tls_read_us > CERTIFICATES_FRESH_US) {
		(void)!tls_reload(e->tls, NULL); /* what was good stays */
		e->tls_read_us = now_us;
	}
	endpoint_host(link->address, host);
	tls_connect(e->tls, &link->transport, fd, e->config.server_name[0] ? e->config.server_name : host);
}

/* One attempt to the present address. False: failed, errno says why. */
static bool link_connect_one(struct link *link)
{
	uint32_t at = (link->address_first + link->address_index) % link->addresses.count;
	const struct sockaddr *to = (const void *)&link->addresses.list[at].storage;
	int fd = socket(to->sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0)
		return false;
	set_socket_options(fd);
	if (connect(fd, to, link->addresses.list[at].size) != 0 && errno != EINPROGRESS) {
		int failed = errno;
		close(fd);
		errno = failed;
		return false;
	}
	link_open_transport(link, fd);
	link->readable = event_new(link->engine->base, fd, EV_READ | EV_PERSIST, on_readable, link);
	link->writable = event_new(link->engine->base, fd, EV_WRITE, on_writable, link);
	KV_ASSERT(link->readable);
	KV_ASSERT(link->writable);
	event_add(link->writable, NULL);
	link->state = LINK_CONNECTING;
	return true;
}

static void link_connect_failed(struct link *link, int failed)
{
	link_break(link, KV_UNAVAILABLE, "cannot connect to %s: %s", link->address, strerror(failed));
}

static void link_connect(struct link *link)
{
	KV_ASSERT(link->address_index < link->addresses.count);
	if (!link_connect_one(link))
		link_connect_failed(link, errno);
}

static void link_start(struct link *link)
{
	KV_ASSERT(link->state == LINK_IDLE);
	struct engine *e = link->engine;
	engine_timer_set(e, &link->timer, clock_mono_us() + e->config.connect_timeout_ms * USEC_PER_MSEC);
	if (link->dial_next) {
		link->dial_next = false;
		link_connect(link);
		return;
	}
	link->address_index = 0;
	link->addresses.count = 0;
	link->refusal = KV_OK;
	if (endpoint_numeric(link->address, &link->addresses)) {
		link_connect(link);
		return;
	}
	link->state = LINK_RESOLVING;
	if (!link->lookup)
		link->lookup = endpoint_lookup_start(link->address, e->wake_fd);
	if (link->lookup)
		link_poll_lookup(link); /* one begun before may be done */
	else
		link_break(link, KV_UNAVAILABLE, "cannot resolve %s: cannot start a thread", link->address);
}

void link_poll_lookup(struct link *link)
{
	const char *why = NULL;
	if (link->state != LINK_RESOLVING || !endpoint_lookup_poll(link->lookup, &link->addresses, &why))
		return;
	endpoint_lookup_free(link->lookup);
	link->lookup = NULL;
	if (why)
		link_break(link, KV_UNAVAILABLE, "cannot resolve %s: %s", link->address, why);
	else
		link_connect(link);
}

static void link_greet(struct link *link)
{
	struct engine *e = link->engine;
	link->next_id = 1;
	link->input = xmalloc(INPUT_SIZE);
	struct msg m = {
		.opcode = OP_HELLO,
		.id = link->next_id,
		.epoch = route_epoch(&e->route),
		.hello =
			{
				.kind = HELLO_CLIENT,
				.proto_min = PROTO_VERSION_MIN,
				.proto_max = PROTO_VERSION_MAX,
				.index = NODE_NONE,
				.name = slice_str(e->config.name),
				.map_epoch = route_epoch(&e->route),
				.frame_size_max = FRAME_HEADER_SIZE + META_SIZE_ADMIN_MAX + VALUE_SIZE_MAX,
				.window = e->config.max_inflight,
			},
	};
	if (e->route.map)
		m.hello.cluster = e->route.map->cluster;
	enum kv_status status = codec_encode(&m, &link->output);
	KV_ASSERT(status == KV_OK);
	link->next_id += 2;
	link->state = LINK_GREETING;
	link->owed_since_us = clock_mono_us();
	event_add(link->readable, NULL);
	engine_mark_dirty(e, link);
}

static bool has_address_of(const struct link *link, const struct map_node *node)
{
	return slice_equal(node->client_address, slice_str(link->address));
}

static void link_heard(struct link *link)
{
	link->suspect = false;
	link->pinged_us = link->owed_since_us = 0;
	link->heard_us = clock_mono_us();
}

/* The node of HELLO takes requests from now on. */
static void link_open(struct link *link, const struct msg_hello *hello)
{
	struct engine *e = link->engine;
	const struct map_desc *map = e->route.map;
	bool is_other =
		map && link->expected != NODE_NONE && !uuid_equal(&map->nodes[link->expected].uuid, &hello->node);
	engine_timer_clear(e, &link->timer);
	link->node = hello->node;
	link->window = MIN(e->config.max_inflight, hello->window ? hello->window : CONN_INFLIGHT_MAX);
	link->state = LINK_OPEN;
	link->address_first = (link->address_first + link->address_index) % link->addresses.count;
	link_heard(link);
	link->failures = 0;
	link->paused_until_us = 0;
	engine_mark_dirty(e, link);
	if (is_other) {
		/* The address, of a load balancer for example, leads to several nodes. */
		link_requeue(link);
		engine_map_links(e);
	}
	if (hello->map_epoch > route_epoch(&e->route))
		engine_fetch_map(e, link);
}

#define PASSWORD_KEPT_BACK                                                                                         \
	"a password is not sent to %.60s without TLS; use TLS, or --insecure if the network is trusted"

/* A wrong password is wrong at every node, so its requests end here. Other refusals leave them to other nodes. */
static void link_refuse_queue(struct link *link)
{
	bool final = status_class(link->login_refusal) == STATUS_FINAL;
	for (struct ilink *first; (first = ilist_first(&link->queue));) {
		struct request *r = container_of(first, struct request, place);
		if (final) {
			request_fail(r, link->login_refusal, "%s", link->why);
		} else {
			ilist_remove(first);
			request_lost(r, /* sent= */ false, link->login_refusal, link->why);
		}
	}
}

/* `why` holds the reason. */
static void link_login_failed(struct link *link, enum kv_status status, uint32_t pause_ms)
{
	link->login_refusal = status;
	link->login_at_us = clock_mono_us() + MIN(pause_ms, (uint32_t)LOGIN_TIMEOUT_MS) * USEC_PER_MSEC;
	link_refuse_queue(link);
	link_close(link);
}

static void link_log_in(struct link *link, struct reply *hello)
{
	struct engine *e = link->engine;
	if (!credentials_may_travel(&e->config, &link->transport)) {
		snprintf(link->why, sizeof link->why, PASSWORD_KEPT_BACK, link->address);
		link_login_failed(link, KV_REFUSED, LOGIN_PAUSE_MS);
		return;
	}
	credentials_refresh(&e->config);
	const struct msg m = {
		.opcode = OP_AUTH,
		.id = link->next_id,
		.auth = {.user = slice_str(e->config.user), .password = slice_str(e->config.password)}};
	enum kv_status status = codec_encode(&m, &link->output);
	KV_ASSERT(status == KV_OK);
	link->next_id += 2;
	link->hello = reply_ref(hello);
	link_heard(link);
	engine_timer_set(e, &link->timer, clock_mono_us() + LOGIN_TIMEOUT_MS * USEC_PER_MSEC);
	engine_mark_dirty(e, link);
}

/* While users are disabled a failed login does not matter, so applications can get their credentials first. */
static void link_take_login(struct link *link, const struct msg_auth *a)
{
	if (a->status == KV_OK || !a->enabled) {
		struct reply *hello = TAKE_PTR(link->hello);
		link_open(link, &hello->msg.hello);
		reply_unref(hello);
		return;
	}
	snprintf(link->why, sizeof link->why, "%.50s refused the login: %.*s", link->address,
		 (int)MIN(a->message.size, 85u), (const char *)a->message.data);
	bool fails = status_class(a->status) != STATUS_DONE;
	link_login_failed(link, fails ? a->status : KV_INTERNAL,
			  a->retry_after_ms ? a->retry_after_ms : LOGIN_PAUSE_MS);
}

static void link_welcome(struct link *link, struct reply *reply)
{
	struct engine *e = link->engine;
	const struct msg_hello *hello = &reply->msg.hello;
	const struct map_desc *map = e->route.map;
	if (hello->status != KV_OK) {
		link_break(link, hello->status, "%s refused: %.*s", link->address,
			   (int)MIN(hello->message.size, 100u), (const char *)hello->message.data);
		return;
	}
	if (map && !uuid_is_zero(&hello->cluster) && !uuid_equal(&map->cluster, &hello->cluster)) {
		link_break(link, KV_WRONG_CLUSTER, "%s belongs to another cluster", link->address);
		return;
	}
	const struct map_node *expected = map && link->expected != NODE_NONE ? &map->nodes[link->expected] : NULL;
	bool is_other = expected && !uuid_equal(&expected->uuid, &hello->node);
	if (is_other && has_address_of(link, expected)) {
		link_break(link, KV_UNAVAILABLE, "%s is not the node that the cluster map lists at that address",
			   link->address);
		return;
	}
	latency_add(&link->latency, clock_mono_us() - link->owed_since_us);
	if (e->config.user[0] && credentials_are_taken(hello))
		link_log_in(link, reply);
	else
		link_open(link, hello);
}

/* ---- Frames in ---- */

static void link_goaway(struct link *link)
{
	link->draining = true;
	link_requeue(link);
	engine_mark_dirty(link->engine, link);
}

static struct request *find_sent(const struct link *link, uint64_t id)
{
	/* Ids are the hash: unique on a connection, so the first is the only one. */
	struct hmap_node *node = hmap_first_same(&link->sent, hash_u64(id));
	return node ? container_of(node, struct request, by_id) : NULL;
}

static bool is_operation(const struct request *r) { return opcode_has(r->msg.opcode, IS_OPERATION); }

static void link_forget_sent(struct link *link, struct request *r)
{
	hmap_remove(&link->sent, &r->by_id);
	link->polls -= request_is_poll(r);
	if (is_operation(r))
		congestion_ended(&link->congestion, r->msg.request.value.size);
}

/* A result that is no error but has retry_after_ms reports a backlog. */
static void link_note_load(struct link *link, const struct request *r, const struct msg_result *result)
{
	bool done = status_class(result->status) == STATUS_DONE;
	usec_t now_us = clock_mono_us();
	if (done)
		latency_add(&link->operation_latency, now_us - r->sent_us);
	if (result->status == KV_OVERLOADED || (done && result->retry_after_ms > 0))
		congestion_warn(&link->congestion, r->sent_us, now_us);
	else if (done && link->held_back)
		congestion_grow(&link->congestion, r->msg.request.value.size, now_us);
}

static void link_take_push(struct link *link, const struct msg *m)
{
	/* A node that has no room for another connection says GOAWAY instead of a welcome. */
	if (m->opcode == OP_GOAWAY && link->state == LINK_OPEN)
		link_goaway(link);
	else if (m->opcode == OP_GOAWAY || m->opcode == OP_ERROR)
		link_break(link, m->result.status == KV_OK ? KV_UNAVAILABLE : m->result.status,
			   "%s closed the connection: %.*s", link->address, (int)MIN(m->result.message.size, 100u),
			   (const char *)m->result.message.data);
}

/* Takes over REPLY, whole and undecoded. */
static void link_take_frame(struct link *link, struct reply *reply)
{
	enum kv_status status = reply_decode(reply);
	bool is_reply = reply->header.flags & FRAME_REPLY;
	if (status == KV_UNSUPPORTED && !is_reply) {
		reply_unref(reply); /* news of a later version */
		return;
	}
	if (status != KV_OK) {
		link_break(link, KV_CORRUPT, "%s sent a malformed frame: %s", link->address,
			   kv_status_text(status));
		reply_unref(reply);
		return;
	}
	const struct msg *m = &reply->msg;
	engine_observe(link->engine, link, m);
	if (link->state == LINK_GREETING && is_reply && m->opcode == (link->hello ? OP_AUTH : OP_HELLO)) {
		if (link->hello)
			link_take_login(link, &m->auth);
		else
			link_welcome(link, reply);
		reply_unref(reply);
		return;
	}
	if (!is_reply || (link->state == LINK_GREETING && m->opcode == OP_ERROR)) {
		link_take_push(link, m);
		reply_unref(reply);
		return;
	}
	struct request *r = find_sent(link, m->id);
	if (!r) {
		/* Given up before; the node is alive after all. */
		if (link->abandoned > 0 && !opcode_has(m->opcode, IS_POLL))
			link->abandoned--;
		engine_mark_dirty(link->engine, link); /* there is room for another one */
		reply_unref(reply);
		return;
	}
	if (m->opcode != r->msg.opcode && m->opcode != OP_ERROR) {
		link_break(link, KV_CORRUPT, "%s responded with the wrong opcode", link->address);
		reply_unref(reply);
		return;
	}
	if (is_operation(r))
		link_note_load(link, r, &m->result);
	link_forget_sent(link, r);
	link->failures = 0;
	link->paused_until_us = 0;
	request_answered(r, reply);
	if (r->msg.opcode == OP_GET)
		latency_add(&link->latency, r->took_us);
	engine_mark_dirty(link->engine, link);
}

/* Begins with the frame at BYTES. Returns how many bytes of them it took, 0 if it needs more or the link broke. */
static size_t link_take_header(struct link *link, const uint8_t *bytes, size_t size)
{
	static const struct frame_limits limits = FRAME_LIMITS_OPEN(VALUE_SIZE_MAX);
	if (link->state == LINK_GREETING && size >= 5 && memcmp(bytes, "HTTP/", 5) == 0) {
		link_break(link, KV_CORRUPT,
			   "%s speaks HTTP, not the kvd protocol: "
			   "use the node's client port (listen.client, 7001 by default)",
			   link->address);
		return 0;
	}
	if (size < FRAME_HEADER_SIZE)
		return 0;
	struct frame_header header;
	enum frame_error error = frame_header_decode(bytes, &limits, &header);
	if (error != FRAME_OK) {
		link_break(link, KV_CORRUPT, "%s does not speak the kvd protocol: %s", link->address,
			   frame_error_text(error));
		return 0;
	}
	struct reply *reply = reply_new(&header);
	if (!reply) {
		link_break(link, KV_OVERLOADED, "out of memory for a response from %s", link->address);
		return 0;
	}
	size_t take = MIN(reply_body_size(reply), size - FRAME_HEADER_SIZE);
	memcpy(reply->body, bytes + FRAME_HEADER_SIZE, take);
	if (take < reply_body_size(reply)) {
		link->incoming = reply;
		link->incoming_size = take;
	} else {
		link_take_frame(link, reply);
	}
	return FRAME_HEADER_SIZE + take;
}

/* GOT bytes were read, the body under way first. */
static void link_take_bytes(struct link *link, size_t got)
{
	if (link->incoming) {
		size_t take = MIN(got, reply_body_size(link->incoming) - link->incoming_size);
		link->incoming_size += take;
		got -= take;
		if (link->incoming_size < reply_body_size(link->incoming))
			return;
		link_take_frame(link, TAKE_PTR(link->incoming));
	}
	if (link->state == LINK_IDLE)
		return;
	link->input_size += got;
	size_t at = 0;
	while (!link->incoming) {
		size_t took = link_take_header(link, link->input + at, link->input_size - at);
		if (link->state == LINK_IDLE)
			return;
		if (took == 0)
			break;
		at += took;
	}
	memmove(link->input, link->input + at, link->input_size - at);
	link->input_size -= at;
}

static void link_lose(struct link *link)
{
	link_break(link, KV_UNAVAILABLE, "the connection to %s was lost: %s", link->address,
		   transport_why(&link->transport));
}

static void link_read(struct link *link)
{
	for (int i = 0; i < READS_MAX && link->state >= LINK_GREETING; i++) {
		struct iovec parts[2];
		int count = 0;
		if (link->incoming) {
			parts[count].iov_base = link->incoming->body + link->incoming_size;
			parts[count++].iov_len = reply_body_size(link->incoming) - link->incoming_size;
		}
		size_t room = INPUT_SIZE - link->input_size;
		parts[count].iov_base = link->input + link->input_size;
		parts[count++].iov_len = room;
		size_t got;
		enum transport_result result = transport_read(&link->transport, parts, count, &got);
		if (result == TRANSPORT_AGAIN)
			return;
		if (result != TRANSPORT_OK) {
			link_lose(link);
			return;
		}
		if (link->state == LINK_OPEN)
			link_heard(link);
		link_take_bytes(link, got);
		if (got < room)
			return;
	}
}

/* ---- Frames out ---- */

/* A connection that is never quite drained would keep all it ever sent. What is left moves seldom: when it is the smaller part. */
static void link_drop_written(struct link *link)
{
	if (link->output_done < OUTPUT_HIGH || link->output_done < link->output.size - link->output_done)
		return;
	buf_consume(&link->output, link->output_done);
	link->output_done = 0;
}

static void link_write(struct link *link)
{
	while (link->output_done < link->output.size) {
		const struct iovec part = {.iov_base = link->output.data + link->output_done,
					   .iov_len = link->output.size - link->output_done};
		size_t put;
		enum transport_result result = transport_write(&link->transport, &part, 1, &put);
		if (result == TRANSPORT_AGAIN) {
			link_drop_written(link);
			event_add(link->writable, NULL);
			return;
		}
		if (result != TRANSPORT_OK) {
			link_lose(link);
			return;
		}
		link->output_done += put;
		link->written_total += put;
	}
	link->output_done = 0;
	buf_clear(&link->output);
}

static bool has_room(const struct link *link)
{
	return owed_count(link) + link->abandoned < link->window &&
	       link->output.size - link->output_done < OUTPUT_HIGH;
}

static usec_t age_us(const struct request *r, usec_t now_us)
{
	usec_t began_us = r->deadline_us - r->timeout_ms * USEC_PER_MSEC;
	return now_us - MIN(began_us, now_us);
}

/* True if R has too little time left for an overloaded node, whose latency varies widely. A young request is always tried. */
static bool is_too_late(const struct link *link, const struct request *r, usec_t now_us)
{
	usec_t timeout_us = r->timeout_ms * USEC_PER_MSEC;
	usec_t least_us = MIN(timeout_us * 3 / 4, OVERLOAD_LEFT_MS * USEC_PER_MSEC);
	usec_t needed_us = MAX(3 * latency_high_us(&link->operation_latency), least_us);
	return age_us(r, now_us) > timeout_us / 4 && now_us + needed_us > r->deadline_us;
}

/*
 * A strong put loses its fast round DIRECT_WINDOW_MS after its t0. Nobody knows the t0 of a write that was never sent,
 * so the time in the queue need not count.
 */
static void renew_time(struct request *r, usec_t now_us)
{
	struct msg_request *m = &r->msg.request;
	if (r->in_lane && r->has_time && r->sent_count == 0 && m->level == LEVEL_STRONG &&
	    age_us(r, now_us) > TIME_FRESH_MS * USEC_PER_MSEC)
		m->t0 = MAX(m->t0, cluster_clock_issue(&r->engine->clock, clock_boot_us()));
}

/* Takes the request that is to be sent now out of the queue. NULL: none. */
static struct request *link_next(struct link *link, usec_t now_us)
{
	link->held_back = false;
	if (ilist_is_empty(&link->queue) || !has_room(link))
		return NULL;
	struct request *r = container_of(ilist_first(&link->queue), struct request, place);
	link->held_back = is_operation(r) && !congestion_has_room(&link->congestion);
	if (link->held_back)
		return NULL;
	if (is_operation(r) && link_is_overloaded(link, now_us) && is_too_late(link, r, now_us)) {
		r = container_of(ilist_last(&link->queue), struct request, place);
		link->moved_us = now_us; /* it is not the node's silence that keeps them here */
		congestion_prolong(&link->congestion, now_us);
		if (is_too_late(link, r, now_us))
			return NULL;
	}
	ilist_remove(&r->place);
	renew_time(r, now_us);
	return r;
}

static void link_fill(struct link *link)
{
	usec_t now_us = ilist_is_empty(&link->queue) ? 0 : clock_mono_us();
	for (struct request *r; (r = link_next(link, now_us));) {
		if (r->msg.opcode == OP_CATALOG_CHANGE && r->msg.catalog_change.password.size > 0 &&
		    !credentials_may_travel(&link->engine->config, &link->transport)) {
			r->phase = REQUEST_READY; /* in no list */
			request_fail(r, KV_REFUSED, PASSWORD_KEPT_BACK, link->address);
			continue;
		}
		uint64_t start = link->written_total + (link->output.size - link->output_done);
		uint64_t id = link->next_id;
		if (!request_encode(r, id, &link->output))
			continue;
		link->next_id += 2;
		link->moved_us = r->sent_us;
		link->polls += request_is_poll(r);
		if (link->owed_since_us == 0 && r->park_ms <= POLL_AT_ONCE_MS)
			link->owed_since_us = r->sent_us;
		r->frame_start = start;
		hmap_add(&link->sent, &r->by_id, hash_u64(id));
		if (is_operation(r))
			congestion_sent(&link->congestion, r->msg.request.value.size);
	}
}

/* Nobody waits for the answer, which counts as that of an abandoned request. With a full window the late answers are the probe. */
static void link_ping(struct link *link)
{
	link->pinged_us = clock_mono_us();
	if (owed_count(link) + link->abandoned >= link->window)
		return;
	const struct msg m = {.opcode = OP_PING, .id = link->next_id, .epoch = route_epoch(&link->engine->route)};
	enum kv_status status = codec_encode(&m, &link->output);
	KV_ASSERT(status == KV_OK);
	link->next_id += 2;
	link->abandoned++;
}

void link_flush(struct link *link)
{
	bool probe = link->probe_wanted;
	link->probe_wanted = false;
	if (probe && link_is_open(link) && link->pinged_us == 0)
		link_ping(link);
	else if (probe && link_is_open(link) && link->sent.count == 0)
		link_break(link, KV_UNAVAILABLE, "%s does not respond", link->address);
	if (link->state == LINK_IDLE && clock_mono_us() < link->login_at_us)
		link_refuse_queue(link);
	else if (link->state == LINK_IDLE && (probe || link->dial_next || !ilist_is_empty(&link->queue)))
		link_start(link);
	if (link_is_open(link))
		link_fill(link);
	if (link->state >= LINK_GREETING && !event_pending(link->writable, EV_WRITE, NULL))
		link_write(link);
	if (link->draining && owed_count(link) == 0 && link->output.size == 0) {
		if (link->polls > 0)
			snprintf(link->why, sizeof link->why, "%.80s is shutting down", link->address);
		link_lose_sent(link, KV_UNAVAILABLE);
		link_close(link);
		link_pause(link, 0);
	}
}

static void on_writable(evutil_socket_t fd, short what, void *arg)
{
	struct link *link = arg;
	struct engine *e = link->engine;
	if (!engine_enter(e))
		return;
	if (link->state == LINK_CONNECTING) {
		int failed = 0;
		socklen_t size = sizeof failed;
		if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &failed, &size) != 0)
			failed = errno;
		if (failed)
			link_connect_failed(link, failed);
		else
			link_greet(link);
	} else {
		link_write(link);
		engine_mark_dirty(e, link);
	}
	engine_turn(e);
}

static void on_readable(evutil_socket_t fd, short what, void *arg)
{
	struct link *link = arg;
	struct engine *e = link->engine;
	if (!engine_enter(e))
		return;
	link_read(link);
	engine_turn(e);
}

/* ---- Failure detection ---- */

usec_t link_patience_us(const struct link *link)
{
	return MAX(latency_high_us(&link->latency), PATIENCE_MIN_MS * USEC_PER_MSEC);
}

static bool is_suspect(const struct link *link, usec_t now_us)
{
	return link->suspect || (link->owed_since_us != 0 && now_us > link->owed_since_us + link_patience_us(link));
}

enum link_health link_health(const struct link *link, usec_t now_us)
{
	if (link->draining || now_us < link->paused_until_us)
		return LINK_FAILING;
	if (!is_suspect(link, now_us))
		return LINK_HEALTHY;
	bool missed_probe = link->pinged_us != 0 && now_us > link->pinged_us + link_patience_us(link);
	return missed_probe || (link->suspect && !link_is_open(link)) ? LINK_FAILING : LINK_LATE;
}

static bool probe_is_due(const struct link *link, usec_t now_us)
{
	if (!link_is_open(link))
		return link->state == LINK_IDLE && now_us >= link->probe_at_us;
	/* A proxy may keep a connection open that leads nowhere: after a long silence a new one is tried. */
	return link->pinged_us == 0 ||
	       (link->sent.count == 0 && now_us > link->pinged_us + DEAD_PEER_TIMEOUT_MS * USEC_PER_MSEC);
}

void link_probe(struct link *link, usec_t now_us)
{
	if (!is_suspect(link, now_us) || !probe_is_due(link, now_us))
		return;
	link->suspect = true;
	link->probe_wanted = true;
	engine_mark_dirty(link->engine, link);
}

bool link_keep_alive(struct link *link, usec_t now_us)
{
	usec_t silence_us = MAX(POLL_SILENCE_MS * USEC_PER_MSEC, link_patience_us(link));
	if (link->pinged_us != 0)
		return now_us <= link->pinged_us + silence_us;
	if (now_us > link->heard_us + silence_us) {
		link->probe_wanted = true;
		engine_mark_dirty(link->engine, link);
	}
	return link_is_open(link) || now_us <= link->heard_us + 2 * silence_us; /* a draining link is not pinged */
}

/* ---- Requests ---- */

void link_submit(struct link *link, struct request *r)
{
	KV_ASSERT(!link->draining);
	r->at = link;
	r->phase = REQUEST_QUEUED;
	if (!is_operation(r) && (link->held_back || link_is_overloaded(link, clock_mono_us())))
		ilist_push_front(&link->queue, &r->place); /* the window is not for it */
	else
		ilist_push_back(&link->queue, &r->place);
	engine_mark_dirty(link->engine, link);
}

bool link_is_stuck(const struct link *link, const struct request *r)
{
	return link_is_open(link) && link->moved_us < r->queued_us;
}

bool link_is_silent(const struct link *link, usec_t least_us, usec_t now_us)
{
	usec_t usual_us = MAX(link_patience_us(link), latency_high_us(&link->operation_latency));
	usec_t since_us = MAX(link->heard_us, link->owed_since_us);
	return link_is_open(link) && owed_count(link) + link->abandoned > 0 &&
	       now_us > since_us + MAX(least_us, usual_us);
}

static void link_note_silence(struct link *link, usec_t since_us)
{
	usec_t now_us = clock_mono_us();
	if (now_us - since_us >= GIVE_UP_COUNTS_MS * USEC_PER_MSEC)
		link_note_failure(link);
	link->suspect = true;
	link_probe(link, now_us);
}

void link_remove(struct link *link, struct request *r, bool gave_up)
{
	KV_ASSERT(r->at == link);
	r->at = NULL;
	if (r->phase == REQUEST_QUEUED) {
		ilist_remove(&r->place);
		engine_mark_dirty(link->engine, link); /* link_next sees only the ends of the queue */
		if (gave_up && link_is_stuck(link, r))
			link_note_silence(link, r->queued_us);
		else if (gave_up && !link_is_open(link))
			link->suspect = true; /* until the attempt to connect succeeds */
		return;
	}
	KV_ASSERT(r->phase == REQUEST_SENT);
	link_forget_sent(link, r);
	if (request_is_poll(r)) {
		link->suspect |= gave_up && link->pinged_us != 0;
		engine_mark_dirty(link->engine, link);
		return;
	}
	link->abandoned++;
	if (gave_up)
		link_note_silence(link, r->sent_us);
	if (link->abandoned > link->window / 2 && link->failures >= FAILURES_MAX)
		link_break(link, KV_UNAVAILABLE, "%s failed to respond to too many requests", link->address);
}
