/* SPDX-License-Identifier: Apache-2.0 */
#include "server/link/peer.h"

#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "base/arena.h"
#include "base/clock.h"
#include "base/klog.h"
#include "proto/codec.h"
#include "server/link/flow.h"
#include "server/link/peerq.h"

enum { READ_SIZE = TRANSPORT_ROOM_MIN, WARN_INTERVAL_US = 10 * 1000 * 1000 };

enum link_state {
	LINK_WAITING,   /* for the timer to try again */
	LINK_RESOLVING, /* the name is being looked up */
	LINK_NEXT,      /* for the timer to dial the name's next address */
	LINK_CONNECTING,
	LINK_GREETING, /* HELLO is on its way */
	LINK_UP,
	LINK_ENDING, /* sends the rest of `out`, then connects anew with another HELLO */
};

struct peer_link {
	struct peer_set *set;
	node_id index;
	char address[ADDRESS_SIZE_MAX + 1];
	enum link_state state;
	uint64_t attempt;              /* counts them: tells if a call has ended the connection */
	struct address_lookup *lookup; /* of the name, under way; perhaps since an earlier attempt */
	uint32_t failures;             /* in a row */
	bool is_refused;               /* see peer_is_refused */
	struct address_list addresses; /* of this attempt, dialled in turn */
	uint32_t dialled;              /* how many of them */
	uint32_t at;                   /* index of the present one */
	struct address good;           /* where the node was found last: dialled first */
	char refusal[240];             /* why an address of this attempt failed after it had connected */
	usec_t refusal_wait_us;
	char unresolved[160]; /* why this attempt does without the resolver; empty: it does not */
	struct transport transport;
	struct event read_event, write_event;
	bool has_events, writing;
	struct loop_timer timer;
	struct peerq out;                  /* of this connection */
	struct peerq waiting;              /* for the next one */
	uint64_t out_count, waiting_count; /* messages in them */
	struct buf in;
	struct flow_out flow;
	struct uuid said_cluster; /* in the HELLO of this connection */
	node_id said_index;
	usec_t started_us;
	struct ilink dirty_link;
	struct log_limit warn_limit;
};

/** Empty while the node is not in the map. */
static struct slice name_of(const struct peer_link *link)
{
	return link->set->config.events->name(link->set->config.owner, link->index);
}

static void start_attempt(struct peer_link *link);

static void drop(struct peer_link *link, struct peerq *queue, uint64_t *count)
{
	stats_add(&link->set->config.stats->peer_messages_dropped, *count);
	*count = 0;
	peerq_clear(queue);
}

/** Ends the connection, if there is one. What waits for the next one stays. */
static void disconnect(struct peer_link *link)
{
	if (link->has_events) {
		event_del(&link->read_event);
		event_del(&link->write_event);
	}
	link->has_events = false;
	link->writing = false;
	link->flow = (struct flow_out){0};
	transport_close(&link->transport);
	drop(link, &link->out, &link->out_count);
	buf_release(&link->in);
	if (ilink_is_linked(&link->dirty_link))
		ilist_remove(&link->dirty_link);
}

static void retry_in(struct peer_link *link, usec_t wait_us)
{
	link->state = LINK_WAITING;
	wait_us = wait_us / 2 + rng_below(&link->set->rng, wait_us / 2 + 1);
	loop_timer_set(&link->timer, clock_mono_us() + wait_us);
}

/** Ends the connection. An attempt fails only with the last address of the name. */
static void fail(struct peer_link *link, const char *why, usec_t wait_us)
{
	bool dialling = link->state == LINK_CONNECTING || link->state == LINK_GREETING;
	link->is_refused = false;
	if (dialling && link->dialled < link->addresses.count) {
		if (link->state == LINK_GREETING) {
			snprintf(link->refusal, sizeof link->refusal, "%s", why);
			link->refusal_wait_us = wait_us;
		}
		disconnect(link);
		link->state = LINK_NEXT;
		loop_timer_set(&link->timer, clock_mono_us());
		return;
	}
	if (link->state == LINK_CONNECTING && link->refusal[0]) {
		why = link->refusal; /* says more than "Connection refused" at an address where nobody listens */
		wait_us = link->refusal_wait_us;
	}

	/* The node may have left its last address, so the resolver is asked again soon. */
	char both[2 * sizeof link->refusal];
	if (dialling && link->unresolved[0]) {
		snprintf(both, sizeof both, "%s; at its last address: %.240s", link->unresolved, why);
		why = both;
		wait_us = 0;
	}

	uint64_t suppressed;
	if (log_limit_pass(&link->warn_limit, clock_mono_us(), WARN_INTERVAL_US, &suppressed))
		log_warn("peer.disconnected", L_U64("node", link->index), L_STR("address", link->address),
			 L_STR("reason", why), L_U64("failures", link->failures + 1),
			 L_U64("suppressed", suppressed), L_BYTES("name", name_of(link)));
	stats_add(&link->set->config.stats->peer_failures, 1);
	link->set->config.events->failed(link->set->config.owner, link->index, why);
	disconnect(link);
	drop(link, &link->waiting, &link->waiting_count); /* by the next attempt nobody waits for them any more */
	usec_t backoff_us = PEER_BACKOFF_MIN_US << MIN(link->failures, 5u);
	link->failures++;
	retry_in(link, wait_us ? wait_us : MIN(backoff_us, PEER_BACKOFF_MAX_US));
}

static void set_writing(struct peer_link *link, bool writing)
{
	if (writing == link->writing)
		return;
	link->writing = writing;
	if (writing)
		event_add(&link->write_event, NULL);
	else
		event_del(&link->write_event);
}

static void flush(struct peer_link *link)
{
	size_t sent;
	enum transport_result result = peerq_write(&link->out, &link->transport, &sent);
	striped_count(&link->set->config.stats->bytes_sent, sent);
	if (result == TRANSPORT_CLOSED || result == TRANSPORT_FAILED) {
		fail(link, transport_why(&link->transport), 0);
		return;
	}

	link->flow.written += sent;
	if (flow_out_has_burst(&link->flow, link->out.size) && link->state == LINK_UP) {
		flow_out_mark(&link->flow, link->out.size, clock_mono_us());
		loop_timer_set(&link->timer, link->flow.marked_us + FLOW_SAMPLE_US);
	}

	set_writing(link, result == TRANSPORT_AGAIN);
	if (result != TRANSPORT_OK)
		return;
	if (link->state != LINK_GREETING)
		striped_count(&link->set->config.stats->peer_messages_sent, link->out_count);
	link->out_count = 0;
	if (link->state == LINK_ENDING) {
		disconnect(link);
		start_attempt(link);
	}
}

static void mark_dirty(struct peer_link *link)
{
	if (!link->writing && !ilink_is_linked(&link->dirty_link))
		ilist_push_back(&link->set->dirty, &link->dirty_link);
}

static void greet(struct peer_link *link)
{
	struct msg msg = {.opcode = OP_HELLO, .id = 1};
	link->set->config.events->hello(link->set->config.owner, link->index, &msg.hello);
	msg.hello.kind = HELLO_PEER;
	link->said_cluster = msg.hello.cluster;
	link->said_index = msg.hello.index;
	link->state = LINK_GREETING;
	enum kv_status status = peerq_add(&link->out, &msg);
	KV_ASSERT(status == KV_OK);
	flush(link);
}

static void came_up(struct peer_link *link, const struct msg_hello *hello)
{
	const struct slice name = name_of(link).size > 0 ? name_of(link) : hello->name;
	link->state = LINK_UP;
	link->failures = 0;
	link->good = link->addresses.items[link->at];
	loop_timer_set(&link->timer, USEC_NEVER);
	stats_add(&link->set->config.stats->peer_connects, 1);
	log_info("peer.connected", L_U64("node", link->index), L_STR("address", link->address),
		 L_U64("took_us", clock_mono_us() - link->started_us), L_BYTES("name", name));
	peerq_move(&link->out, &link->waiting);
	link->out_count += link->waiting_count;
	link->waiting_count = 0;
	mark_dirty(link);
}

/** What it says of itself counts only while no map names it. */
static enum kv_status check_certificate(const struct peer_link *link, const struct msg_hello *hello,
					struct error *err)
{
	struct slice name = name_of(link);
	return tls_check_node(&link->transport, name.size > 0 ? name : hello->name, err);
}

/** The other node's answer to HELLO. */
static void take_greeting(struct peer_link *link, const struct msg_hello *hello)
{
	char why[240];
	struct error error;
	snprintf(why, sizeof why, "%s: %.*s", status_name(hello->status), (int)MIN(hello->message.size, 180u),
		 (const char *)hello->message.data);
	if (link->set->config.events->replied)
		link->set->config.events->replied(link->set->config.owner, link->index, hello);
	if (hello->status == KV_WRONG_CLUSTER)
		atomic_store(&link->set->config.stats->foreign_us, clock_mono_us());
	if (hello->status == KV_IDENTITY && check_certificate(link, hello, &error) != KV_OK) {
		fail(link, error.message,
		     PEER_REFUSED_RETRY_US); /* only a node may say so: it ends this one for good */
	} else if (hello->status == KV_IDENTITY) {
		link->set->config.events->rejected(link->set->config.owner, link->index, hello->message);
		fail(link, why, PEER_REFUSED_RETRY_US);
	} else if (hello->status == KV_WRONG_CLUSTER || hello->status == KV_VERSION) {
		fail(link, why, PEER_REFUSED_RETRY_US);
	} else if (hello->status != KV_OK) {
		if (hello->marks.count > 0 && hello->index == link->index &&
		    check_certificate(link, hello, &error) == KV_OK)
			(void)link->set->config.events->greeted(link->set->config.owner, hello, &error);
		fail(link, why, 0);
	} else if (check_certificate(link, hello, &error) != KV_OK) {
		fail(link, error.message, PEER_REFUSED_RETRY_US);
	} else if (hello->index != NODE_NONE && hello->index != link->index && link->said_index != NODE_NONE &&
		   link->index != NODE_GUEST) {
		snprintf(why, sizeof why, "the node at this address has index %u in the cluster, not %u",
			 hello->index, link->index);
		fail(link, why, PEER_REFUSED_RETRY_US);
	} else if (link->set->config.events->greeted(link->set->config.owner, hello, &error) != KV_OK) {
		fail(link, error.message, PEER_REFUSED_RETRY_US);
	} else {
		came_up(link, hello);
	}
}

static void take_message(struct peer_link *link, const struct msg *msg)
{
	if (link->state == LINK_GREETING && msg->opcode == OP_HELLO && msg->reply) {
		take_greeting(link, &msg->hello);
		return;
	}
	bool is_error = msg->opcode == OP_ERROR || msg->opcode == OP_GOAWAY;
	if (!is_error)
		return; /* nothing else is said on a link that we opened */
	char why[240];
	snprintf(why, sizeof why, "%s: %.*s", status_name(msg->result.status),
		 (int)MIN(msg->result.message.size, 180u), (const char *)msg->result.message.data);
	if (link->state == LINK_GREETING || !msg->reply) {
		fail(link, why, 0);
		return;
	}
	uint64_t suppressed;
	if (log_limit_pass(&link->warn_limit, clock_mono_us(), WARN_INTERVAL_US, &suppressed))
		log_warn("peer.message_refused", L_U64("node", link->index), L_STR("reason", why),
			 L_U64("suppressed", suppressed), L_BYTES("name", name_of(link)));
}

/** Takes the frame at the beginning of the input; false if there is none in full, or the link is gone. */
static bool take_frame(struct peer_link *link)
{
	const struct frame_limits limits = FRAME_LIMITS_HELLO;
	struct frame_header header;
	if (link->in.size < FRAME_HEADER_SIZE)
		return false;
	enum frame_error error = frame_header_decode(link->in.data, &limits, &header);
	if (error != FRAME_OK) {
		fail(link, frame_error_text(error), PEER_REFUSED_RETRY_US);
		return false;
	}
	if (link->in.size < frame_size(&header))
		return false;
	struct slice meta = slice_of(link->in.data + FRAME_HEADER_SIZE, header.meta_size);
	struct slice value = slice_of(meta.data + meta.size, header.value_size);
	CLEANUP(arena_release) struct arena arena = ARENA_INIT(codec_arena_max(header.meta_size));
	struct msg msg = {0};
	if (!frame_body_check(&header, meta, value) || codec_decode(&header, meta, value, &arena, &msg) != KV_OK) {
		fail(link, "its response is corrupt", PEER_REFUSED_RETRY_US);
		return false;
	}
	uint64_t attempt = link->attempt;
	take_message(link, &msg);
	if (link->attempt != attempt || !link->has_events)
		return false;
	buf_consume(&link->in, frame_size(&header));
	return true;
}

static void on_readable(evutil_socket_t fd, short what, void *data)
{
	struct peer_link *link = data;
	buf_reserve(&link->in, READ_SIZE);
	struct iovec part = {.iov_base = link->in.data + link->in.size, .iov_len = READ_SIZE};
	size_t size;
	enum transport_result result = transport_read(&link->transport, &part, 1, &size);
	if (result == TRANSPORT_AGAIN)
		return;
	if (result != TRANSPORT_OK) {
		fail(link, transport_why(&link->transport), 0);
		return;
	}
	link->in.size += size;
	striped_count(&link->set->config.stats->bytes_received, size);
	while (take_frame(link))
		;
	if (link->has_events && link->in.size == 0)
		buf_release(&link->in);
}

/** The connection could not be made, for the errno CODE. */
static void fail_to_connect(struct peer_link *link, int code)
{
	fail(link, strerror(code), 0);
	link->is_refused = code == ECONNREFUSED;
}

static void on_writable(evutil_socket_t fd, short what, void *data)
{
	struct peer_link *link = data;
	if (link->state != LINK_CONNECTING) {
		flush(link);
		return;
	}
	int failed = 0;
	socklen_t size = sizeof failed;
	if (getsockopt(fd, SOL_SOCKET, SO_ERROR, &failed, &size) != 0)
		failed = errno;
	if (failed) {
		fail_to_connect(link, failed);
		return;
	}
	link->is_refused = false;
	if (link->unresolved[0])
		loop_timer_set(&link->timer, clock_mono_us() + PEER_CONNECT_TIMEOUT_US);
	event_add(&link->read_event, NULL);
	set_writing(link, false);
	greet(link);
}

static void dial_next(struct peer_link *link)
{
	KV_ASSERT(link->dialled < link->addresses.count);
	if (link->dialled++ > 0)
		link->at = (link->at + 1) % link->addresses.count;
	loop_timer_set(&link->timer,
		       clock_mono_us() + (link->unresolved[0] ? PEER_LAST_ADDRESS_US : PEER_CONNECT_TIMEOUT_US));
	const struct address *address = &link->addresses.items[link->at];
	link->state = LINK_CONNECTING;
	int fd = socket(address->storage.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
	if (fd < 0) {
		fail(link, strerror(errno), 0);
		return;
	}
	if (link->set->config.events->dialling)
		link->set->config.events->dialling(link->set->config.owner, fd, address);

	int on = 1;
	setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
	/* A node that is gone without a word is found out by its silence, not after minutes of retransmission. */
	unsigned silence_ms = 5000;
	setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &silence_ms, sizeof silence_ms);
	int unsent = PEER_KERNEL_UNSENT_MAX;
	setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof unsent);
	if (link->set->config.tls)
		tls_connect(link->set->config.tls, &link->transport, fd, /* host: */ NULL);
	else
		transport_init_tcp(&link->transport, fd);
	event_assign(&link->read_event, link->set->config.loop->base, fd, EV_READ | EV_PERSIST, on_readable, link);
	event_assign(&link->write_event, link->set->config.loop->base, fd, EV_WRITE | EV_PERSIST, on_writable,
		     link);
	link->has_events = true;
	if (connect(fd, (const struct sockaddr *)&address->storage, address->size) != 0 && errno != EINPROGRESS) {
		fail_to_connect(link, errno);
		return;
	}
	set_writing(link, true);
}

static void dial_first(struct peer_link *link)
{
	link->dialled = 0;
	link->at = 0;
	link->refusal[0] = '\0';
	for (uint32_t i = 0; i < link->addresses.count; i++) {
		const struct address *a = &link->addresses.items[i];
		if (a->size == link->good.size && memcmp(&a->storage, &link->good.storage, a->size) == 0)
			link->at = i;
	}
	dial_next(link);
}

/**
 * A quorum must not depend on DNS, so the node is sought where it was found last. HELLO shows whether it still is there. That holds for
 * every error, because a resolver in trouble may also say that the name does not exist.
 */
static void do_without_resolver(struct peer_link *link, const char *why)
{
	if (link->good.size == 0) {
		fail(link, why, 0);
		return;
	}
	snprintf(link->unresolved, sizeof link->unresolved, "%.150s", why);
	link->addresses = (struct address_list){.items = {link->good}, .count = 1};
	dial_first(link);
}

/** Goes on once the name is known, which may be long after the attempt that asked for it has failed. */
static void poll_lookup(struct peer_link *link)
{
	struct address address;
	struct error error;
	enum kv_status status = address_lookup_poll(link->lookup, &address, &error);
	if (link->state != LINK_RESOLVING || status == KV_AGAIN)
		return;
	if (status == KV_OK)
		link->addresses = *address_lookup_all(link->lookup);
	address_lookup_free(link->lookup);
	link->lookup = NULL;
	if (status == KV_OK)
		dial_first(link);
	else
		do_without_resolver(link, error.message);
}

static void on_lookup(evutil_socket_t fd, short what, void *data)
{
	struct peer_set *set = data;
	eventfd_t count;
	(void)eventfd_read(set->wake_fd, &count);
	for (size_t i = 0; i < PEER_LINKS; i++) {
		if (set->links[i] && set->links[i]->lookup)
			poll_lookup(set->links[i]);
	}
}

/** One a link at a time, however slow the resolver is. */
static void look_up(struct peer_link *link)
{
	link->state = LINK_RESOLVING;
	loop_timer_set(&link->timer,
		       clock_mono_us() + (link->good.size ? PEER_LOOKUP_US : PEER_CONNECT_TIMEOUT_US));
	if (!link->lookup)
		link->lookup = address_lookup_start(link->address, link->set->wake_fd);
	if (link->lookup)
		poll_lookup(link);
	else
		do_without_resolver(link, "no thread is available to resolve its name");
}

static void start_attempt(struct peer_link *link)
{
	link->attempt++;
	link->unresolved[0] = '\0';
	link->started_us = clock_mono_us();
	struct address address;
	struct error error;
	enum kv_status status =
		address_resolve(slice_str(link->address), /* numeric_only: */ true, &address, &error);
	if (status == KV_OK) {
		link->addresses = (struct address_list){.items = {address}, .count = 1};
		dial_first(link);
	} else if (status == KV_AGAIN) {
		look_up(link);
	} else {
		fail(link, error.message, PEER_REFUSED_RETRY_US);
	}
}

static void sample_flow(struct peer_link *link)
{
	usec_t now_us = clock_mono_us();
	if (flow_out_sample(&link->flow, transport_unacked_size(&link->transport), link->out.size, now_us) &&
	    flow_take_life(link->set->config.stats, link->index))
		flow_publish(link->set->config.stats, link->index, now_us);
	if (link->flow.marked_us != 0)
		loop_timer_set(&link->timer, now_us + FLOW_SAMPLE_US);
}

static void on_timer(void *data)
{
	struct peer_link *link = data;
	switch (link->state) {
	case LINK_WAITING:
		start_attempt(link);
		return;
	case LINK_NEXT:
		dial_next(link);
		return;
	case LINK_RESOLVING:
		do_without_resolver(link, "timed out resolving its name; check DNS");
		return;
	case LINK_CONNECTING:
	case LINK_GREETING:
		fail(link, "timed out waiting for a response", 0);
		return;
	case LINK_ENDING:
		fail(link, "timed out sending the remaining data", 0);
		return;
	case LINK_UP:
		sample_flow(link);
		return;
	}
	KV_UNREACHABLE("link state");
}

static void link_free(struct peer_link *link)
{
	disconnect(link);
	drop(link, &link->waiting, &link->waiting_count);
	address_lookup_free(link->lookup);
	loop_timer_release(&link->timer);
	link->set->links[link->index] = NULL;
	free(link);
}

void peer_set_init(struct peer_set *set, const struct peer_config *config)
{
	*set = (struct peer_set){.config = *config};
	rng_init(&set->rng, config->seed);
	ilist_init(&set->dirty);
	set->wake_fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
	KV_ASSERT(set->wake_fd >= 0);
	event_assign(&set->wake_event, config->loop->base, set->wake_fd, EV_READ | EV_PERSIST, on_lookup, set);
	event_add(&set->wake_event, NULL);
	set->has_wake = true;
}

void peer_set_release(struct peer_set *set)
{
	for (size_t i = 0; i < PEER_LINKS; i++) {
		if (set->links[i])
			link_free(set->links[i]);
	}
	if (!set->has_wake)
		return;
	event_del(&set->wake_event);
	close(set->wake_fd);
	set->has_wake = false;
}

void peer_point(struct peer_set *set, node_id index, struct slice address)
{
	KV_ASSERT(index < PEER_LINKS);
	KV_ASSERT(address.size <= ADDRESS_SIZE_MAX);
	struct peer_link *link = set->links[index];
	if (link && slice_equal(slice_str(link->address), address))
		return;
	if (link)
		link_free(link);
	if (address.size == 0)
		return;
	link = xcalloc(1, sizeof *link);
	link->set = set;
	link->index = index;
	link->said_index = NODE_NONE;
	link->out.budget = link->waiting.budget = set->config.budget;
	memcpy(link->address, address.data, address.size);
	loop_timer_init(&link->timer, set->config.loop, on_timer, link);
	set->links[index] = link;
	/* The attempt starts from the loop, not inside the step that asked for the link. */
	loop_timer_set(&link->timer, clock_mono_us());
}

void peer_send(struct peer_set *set, node_id index, const struct msg *msg)
{
	struct peer_link *link = index < PEER_LINKS ? set->links[index] : NULL;
	bool up = link && link->state == LINK_UP;
	bool full = !link || (!up && link->waiting.size >= PEER_WAITING_MAX);
	enum kv_status status = full ? KV_OVERLOADED : peerq_add(up ? &link->out : &link->waiting, msg);
	if (status == KV_OVERLOADED) {
		stats_add(&set->config.stats->peer_messages_dropped, 1);
		return;
	}
	if (status != KV_OK) {
		stats_add(&set->config.stats->peer_messages_dropped, 1);
		static struct log_limit limit;
		uint64_t suppressed;
		if (log_limit_pass(&limit, clock_mono_us(), WARN_INTERVAL_US, &suppressed))
			log_error("message.unencodable", L_STR("opcode", opcode_name(msg->opcode)),
				  L_STR("status", status_name(status)), L_U64("node", index),
				  L_U64("suppressed", suppressed), L_BYTES("name", name_of(link)));
		return;
	}
	striped_count(&set->config.stats->frames_sent, 1);
	if (!up) {
		link->waiting_count++;
		return;
	}
	link->out_count++;
	mark_dirty(link);
}

bool peer_is_refused(const struct peer_set *set, node_id index)
{
	KV_ASSERT(index < PEER_LINKS);
	return set->links[index] && set->links[index]->is_refused;
}

void peer_set_flush(struct peer_set *set)
{
	for (struct ilink *at; (at = ilist_pop_front(&set->dirty));)
		flush(container_of(at, struct peer_link, dirty_link));
}

void peer_set_greet_again(struct peer_set *set)
{
	struct msg_hello hello = {0};
	set->config.events->hello(set->config.owner, NODE_NONE, &hello);
	for (size_t i = 0; i < PEER_LINKS; i++) {
		struct peer_link *link = set->links[i];
		if (!link || (uuid_equal(&link->said_cluster, &hello.cluster) && link->said_index == hello.index))
			continue;
		if (link->state == LINK_UP || link->state == LINK_GREETING) {
			/* From here on messages wait for the connection that says the right thing. */
			link->state = LINK_ENDING;
			loop_timer_set(&link->timer, clock_mono_us() + PEER_CONNECT_TIMEOUT_US);
			mark_dirty(link);
		}
	}
}
