/* SPDX-License-Identifier: Apache-2.0 */
/* From IDLE to OPEN: the name look-up, each address in turn, HELLO and the login. */
#include "client/link/link_inside.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <unistd.h>

#include "base/feature.h"
#include "client/link/credentials.h"
#include "proto/codec.h"
#include "proto/request_id.h"

enum {
	LOGIN_TIMEOUT_MS = 60000, /* a node checks one password at a time, and many may be waiting */
	LOGIN_PAUSE_MS = 1000,
	CONNECT_TRIPS = 6, /* TCP, TLS and HELLO take up to four */
	GREETING_DOUBLINGS_MAX = 3,
	KEEPALIVE_IDLE_S = 15,
	KEEPALIVE_INTERVAL_S = 5,
	KERNEL_TICK_MS = 10, /* at most */
};

#define CERTIFICATES_FRESH_US (60 * USEC_PER_SEC)

/* ---- Connecting ---- */

/** How long requests wait for one address before they may go elsewhere. */
static uint32_t connect_timeout_ms(const struct link *link)
{
	const struct kv_config *config = link->set->config;
	usec_t trip_us = link_distance_us(link);
	if (config->has_connect_timeout || trip_us == DISTANCE_UNKNOWN)
		return config->connect_timeout_ms;
	return MAX(config->connect_timeout_ms,
		   (uint32_t)(CONNECT_TRIPS * MIN(trip_us, ROUND_TRIP_MAX_US) / USEC_PER_MSEC));
}

/** An address that others follow is waited for in every second attempt: it may be dead, or the only one that works. */
static bool may_be_distant(const struct link *link)
{
	bool last = link->address_index + 1 >= link->addresses.count;
	return !link->set->config->has_connect_timeout && !link->hello && !link->overdue &&
	       (last || link->failures % 2 == 1);
}

void link_describe_wait(const struct link *link, char *text, size_t room)
{
	if (link->state == LINK_RESOLVING)
		snprintf(text, room, "the name lookup of %.80s has not finished", link->address);
	else if (link->state != LINK_GREETING)
		snprintf(text, room, "no connection to %.80s", link->address);
	else if (!link->hello)
		snprintf(
			text, room,
			"%.60s accepts connections but is silent: the node is stalled, or this is its Redis or HTTP port, not listen.client",
			link->address);
	else if (link->awaited == OP_AUTH)
		snprintf(text, room, "%.80s has not checked the password yet", link->address);
	else
		snprintf(text, room, "the cluster of %.80s is not confirmed yet", link->address);
}

/** A node that has accepted the connection may only be slow, so each attempt that a request waits for gives it longer. */
static usec_t attempt_us(const struct link *link)
{
	bool patient = link->state == LINK_GREETING && link->queue.count > 0;
	return CONNECT_TRIPS * ROUND_TRIP_MAX_US
	       << (patient ? MIN(link->failures, (uint32_t)GREETING_DOUBLINGS_MAX) : 0);
}

static void on_connect_timeout(struct timer *timer)
{
	struct link *link = container_of(timer, struct link, timer);
	char why[sizeof link->why];
	if (link->state == LINK_RESOLVING) {
		link->overdue = true;
	} else if (may_be_distant(link)) {
		link->overdue = true;
		timer_set(link->set, timer, link->dialled_us + attempt_us(link));
	} else {
		link->timed_out = true;
		link_describe_wait(link, why, sizeof why);
		link_break(link, KV_UNAVAILABLE, "%s", why);
	}
	/* Requests that have another node to go to do not wait for the remaining addresses. */
	link->suspect = true;
	link_requeue(link);
}

static void set_socket_options(int fd)
{
	int on = 1;
	unsigned dead_ms = LINK_DEAD_PEER_MS;
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
	setsockopt(fd, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPIDLE, &(int){KEEPALIVE_IDLE_S}, sizeof(int));
	setsockopt(fd, IPPROTO_TCP, TCP_KEEPINTVL, &(int){KEEPALIVE_INTERVAL_S}, sizeof(int));
	setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &dead_ms, sizeof dead_ms);
}

usec_t link_unread_us(const struct link *link)
{
	struct tcp_info info;
	socklen_t size = sizeof info;
	bool known = getsockopt(link->transport.fd, IPPROTO_TCP, TCP_INFO, &info, &size) == 0;
	if (!known || info.tcpi_last_data_recv <= KERNEL_TICK_MS)
		return 0;

	/* The kernel may count one tick too many, which would date this client's writes ahead. */
	return (info.tcpi_last_data_recv - KERNEL_TICK_MS) * USEC_PER_MSEC;
}

/* Who runs for long has new certificates when the old ones end: the files are read again now and then. */
static void link_open_transport(struct link *link, int fd)
{
	struct link_set *set = link->set;
	char host[ADDRESS_SIZE_MAX];
	usec_t now_us = clock_mono_us();
	if (!set->tls) {
		transport_init_tcp(&link->transport, fd);
		return;
	}
	if (now_us - set->tls_read_us > CERTIFICATES_FRESH_US) {
		(void)!tls_reload(set->tls, /* node= */ NULL, NULL); /* what was good stays */
		set->tls_read_us = now_us;
	}
	endpoint_host(link->address, host);
	tls_connect(set->tls, &link->transport, fd, set->config->server_name[0] ? set->config->server_name : host);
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
	if ((connect(fd, to, link->addresses.list[at].size) != 0 && errno != EINPROGRESS) ||
	    !client_loop_add(&link->set->loop, &link->source, fd, EPOLLOUT)) {
		int failed = errno;
		close(fd);
		errno = failed;
		return false;
	}
	link_open_transport(link, fd);
	link->state = LINK_CONNECTING;
	link->dialled_us = clock_mono_us();
	return true;
}

static void link_connect_failed(struct link *link, int failed)
{
	link->foreign &= link->refusal != KV_OK; /* unless another of its addresses has just answered */
	link_break(link, KV_UNAVAILABLE, "cannot connect to %s: %s", link->address, strerror(failed));
}

static void start_timer(struct link *link)
{
	link->overdue = link->timed_out = false;
	link->timer.fire = on_connect_timeout;
	timer_set(link->set, &link->timer, clock_mono_us() + connect_timeout_ms(link) * USEC_PER_MSEC);
}

static void link_connect(struct link *link)
{
	KV_ASSERT(link->address_index < link->addresses.count);
	start_timer(link);
	if (!link_connect_one(link))
		link_connect_failed(link, errno);
}

void link_start(struct link *link)
{
	KV_ASSERT(link->state == LINK_IDLE);
	struct link_set *set = link->set;
	if (link->dial_next) {
		link->dial_next = false;
		link_connect(link);
		return;
	}
	link_vote_prepare(link);
	link->address_index = 0;
	link->addresses.count = 0;
	link->refusal = KV_OK;
	if (endpoint_numeric(link->address, &link->addresses)) {
		link_connect(link);
		return;
	}
	link->state = LINK_RESOLVING;
	start_timer(link);
	if (!link->lookup)
		link->lookup = endpoint_lookup_start(link->address, set->wake_fd);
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
	struct link_set *set = link->set;
	link->next_id = 1;
	link->input = xmalloc(LINK_INPUT_SIZE);
	struct msg m = {
		.opcode = OP_HELLO,
		.id = link->next_id,
		.epoch = link_epoch(link),
		.hello =
			{
				.kind = HELLO_CLIENT,
				.features = (UINT64_C(1) << LEVEL_HIGHEST) - 1,
				.proto_min = PROTO_VERSION_MIN,
				.proto_max = PROTO_VERSION_MAX,
				.index = NODE_NONE,
				.name = slice_str(set->config->name),
				.map_epoch = link_epoch(link),
				.frame_size_max = FRAME_HEADER_SIZE + META_SIZE_TXN_MAX + VALUE_SIZE_MAX,
				.window = set->config->max_inflight,
			},
	};
	if (set->map)
		m.hello.cluster = set->map->cluster;
	enum kv_status status = codec_encode(&m, &link->output);
	KV_ASSERT(status == KV_OK);
	link->next_id += 2;
	link->state = LINK_GREETING;
	link->awaited = OP_HELLO;
	link_note_reached(link);
	link->owed_since_us = clock_mono_us();
	client_loop_want(&set->loop, &link->source, EPOLLIN);
	link_mark_dirty(link);
}

void link_on_writable(void *arg)
{
	struct link *link = arg;
	struct link_set *set = link->set;
	if (!set->events->enter(set))
		return;
	if (link->state == LINK_CONNECTING) {
		int failed = 0;
		socklen_t size = sizeof failed;
		if (getsockopt(link->transport.fd, SOL_SOCKET, SO_ERROR, &failed, &size) != 0)
			failed = errno;
		if (failed)
			link_connect_failed(link, failed);
		else
			link_greet(link);
	} else {
		link_write(link);
		link_mark_dirty(link);
	}
	set->events->leave(set);
}

/* ---- Greeting and login ---- */

static bool has_address_of(const struct link *link, const struct map_node *node)
{
	return slice_equal(node->client_address, slice_str(link->address));
}

/* The map names a node for this link, and HELLO is not from that one. */
static bool is_other_node(const struct link *link, const struct msg_hello *hello)
{
	const struct map_desc *map = link->set->map;
	return map && link->expected != NODE_NONE && !uuid_equal(&map->nodes[link->expected].uuid, &hello->node);
}

/* The node takes requests from now on. */
static void link_open(struct link *link)
{
	struct reply *reply = TAKE_PTR(link->hello);
	const struct msg_hello *hello = &reply->msg.hello;
	struct link_set *set = link->set;
	bool is_other = is_other_node(link, hello);
	timer_clear(set, &link->timer);
	link->node = hello->node;
	link->region = hello->region;
	snprintf(link->redis_address, sizeof link->redis_address, "%.*s", (int)hello->redis_address.size,
		 hello->redis_address.size ? (const char *)hello->redis_address.data : "");
	link->owner = request_owner(set->config->user[0] ? slice_str(set->config->user) : hello->user);
	link->window = MIN(set->config->max_inflight, hello->window ? hello->window : CONN_INFLIGHT_MAX);
	link->state = LINK_OPEN;
	link->foreign = false;
	report_count(&set->counters.connections, 1);
	report_count(&set->counters.connections_opened, 1);
	report_event(set->config, KV_LOG_INFO, "connection.opened", "connected to %s", link->address);
	link->address_first = (link->address_first + link->address_index) % link->addresses.count;
	link_heard(link);
	link->failures = 0;
	link->paused_until_us = 0;
	link_watch_renewal(set);
	link_mark_dirty(link);
	for (uint32_t i = 0; i < set->count; i++) {
		if (set->all[i]->overdue)
			link_requeue(set->all[i]); /* they may have waited there for lack of a better link */
	}
	if (is_other) /* the address, of a load balancer for example, leads to several nodes */
		link_requeue(link);
	set->events->opened(link, hello, is_other);
	reply_unref(reply);
}

/** The configuration names a cluster, and no map has shown yet which one that is. */
static bool is_unconfirmed(const struct link *link)
{
	return link->set->config->cluster[0] && uuid_is_zero(&link->set->cluster) && !uuid_is_zero(&link->cluster);
}

void link_refuse_queue(struct link *link)
{
	bool final = status_class(link->login_refusal) == STATUS_FINAL && !is_unconfirmed(link);
	for (struct link_try *t; (t = try_of(send_queue_pop(&link->queue)));) {
		if (final)
			link->set->events->refused(t, link->login_refusal, link->why);
		else
			link->set->events->lost(t, /* sent= */ false, link->login_refusal, link->why);
	}
}

/* `why` holds the reason. */
static void link_login_failed(struct link *link, enum kv_status status, uint32_t pause_ms)
{
	report_count(&link->set->counters.connections_failed, 1);
	report_event(link->set->config, KV_LOG_ERROR, "login.failed", "%s", link->why);
	link->login_refusal = status;
	link->login_at_us = clock_mono_us() + MIN(pause_ms, (uint32_t)LOGIN_TIMEOUT_MS) * USEC_PER_MSEC;
	link_refuse_queue(link);
	link_close(link);
}

/** Sends M, the next step of the greeting. */
static void link_ask(struct link *link, struct msg m, usec_t wait_us)
{
	m.id = link->next_id;
	enum kv_status status = codec_encode(&m, &link->output);
	KV_ASSERT(status == KV_OK);
	link->next_id += 2;
	link->awaited = m.opcode;
	timer_set(link->set, &link->timer, clock_mono_us() + wait_us);
	link_mark_dirty(link);
}

static void link_logged_in(struct link *link)
{
	if (is_unconfirmed(link))
		link_ask(link, (struct msg){.opcode = OP_MAP}, attempt_us(link));
	else
		link_open(link);
}

void link_take_map(struct link *link, const struct msg *m)
{
	if (m->map.status == KV_OK && m->map.map) {
		if (link_check_map(link, m->map.map) && link->state == LINK_GREETING)
			link_open(link);
	} else if (m->map.status == KV_NOT_READY) {
		link_open(link); /* without a map it serves no keys */
	} else {
		link_break(link, status_class(m->map.status) == STATUS_DONE ? KV_UNAVAILABLE : m->map.status,
			   "%s does not name its cluster: %s", link->address, status_text(m->map.status));
	}
}

static void link_log_in(struct link *link)
{
	struct link_set *set = link->set;
	if (!credentials_may_travel(set->config, &link->transport)) {
		snprintf(link->why, sizeof link->why, PASSWORD_KEPT_BACK, link->address);
		link_login_failed(link, KV_REFUSED, LOGIN_PAUSE_MS);
		return;
	}
	credentials_refresh(set->config);
	const struct msg m = {
		.opcode = OP_AUTH,
		.auth = {.user = slice_str(set->config->user), .password = slice_str(set->config->password)}};
	link_ask(link, m, LOGIN_TIMEOUT_MS * USEC_PER_MSEC);
}

void link_take_login(struct link *link, const struct msg_auth *a)
{
	if (a->status == KV_OK || !a->enabled) {
		link_logged_in(link);
		return;
	}
	snprintf(link->why, sizeof link->why, "%.50s refused the login: %.*s", link->address,
		 (int)MIN(a->message.size, 85u), (const char *)a->message.data);
	bool fails = status_class(a->status) != STATUS_DONE;
	link_login_failed(link, fails ? a->status : KV_INTERNAL,
			  a->retry_after_ms ? a->retry_after_ms : LOGIN_PAUSE_MS);
}

void link_admit(struct link *link)
{
	if (link->witness) {
		link->witness = link->suspect = link->foreign = false;
		link_close(link);
	} else if (link->set->config->user[0] && credentials_are_taken(&link->hello->msg.hello)) {
		link_log_in(link);
	} else {
		link_logged_in(link);
	}
}

void link_welcome(struct link *link, struct reply *reply)
{
	struct link_set *set = link->set;
	const struct msg_hello *hello = &reply->msg.hello;
	const struct map_desc *map = set->map;
	link->cluster = hello->cluster;
	if (!link_check_hello(link))
		return;
	link->foreign &= uuid_is_zero(&set->cluster); /* until that is decided, the last verdict stands */
	if (hello->status != KV_OK) {
		link_break(link, hello->status, "%s refused: %.*s", link->address,
			   (int)MIN(hello->message.size, 100u), (const char *)hello->message.data);
		return;
	}
	if (is_other_node(link, hello) && has_address_of(link, &map->nodes[link->expected])) {
		link_break(link, KV_UNAVAILABLE, "%s is not the node that the cluster map lists at that address",
			   link->address);
		return;
	}
	usec_t took_us = clock_mono_us() - link->owed_since_us;
	latency_add(&link->latency, took_us);
	link_note_hello(link, hello, took_us);
	link->overdue = false;
	link->hello = reply_ref(reply);
	timer_clear(set, &link->timer);
	/* A node that has restarted checks every password again, which takes longer than going to another. */
	bool suspect = link->suspect;
	link_heard(link);
	link->suspect = suspect;
	if (!link_vote(link))
		link_admit(link);
}
