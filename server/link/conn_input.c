/* SPDX-License-Identifier: Apache-2.0 */
/* The reading half of a connection: from bytes to checked, decoded messages. */
#include "base/clock.h"
#include "base/feature.h"
#include "base/klog.h"
#include "proto/codec.h"
#include "proto/opcode.h"
#include "schema/hidden_key.h"
#include "server/link/conn.h"
#include "server/sys/address.h"

/* Reads a readable connection may do before the others get their turn; input that is not worth reading ahead. */
enum { READS_MAX = 4, SMALL_INPUT = 1024 };

#define HANDSHAKE_LOG_INTERVAL_US (1 * USEC_PER_SEC) /* whoever fails may come again at once */

static struct frame_limits limits_of(const struct conn *c)
{
	if (c->state == CONN_HELLO)
		return FRAME_LIMITS_HELLO;
	if (c->kind == HELLO_PEER)
		return FRAME_LIMITS_OPEN(PAGE_SIZE_MAX);
	return FRAME_LIMITS_OPEN(c->set->config.value_size_max);
}

/** An UPDATE may be for a staging key. The core refuses one of that size for any other. */
static enum frame_error decode_header(const struct conn *c, const uint8_t *data, struct frame_header *ret)
{
	struct frame_limits limits = limits_of(c);
	enum frame_error error = frame_header_decode(data, &limits, ret);
	if (error != FRAME_TOO_LARGE || ret->opcode != OP_UPDATE || c->state == CONN_HELLO)
		return error;
	limits.value_max = MIN(limits.value_max + STAGING_SLACK_SIZE, VALUE_SIZE_MAX);
	return frame_header_decode(data, &limits, ret);
}

/** A header that is no good. Returns how many of the bytes at hand are done with. */
static size_t take_bad_header(struct conn *c, enum frame_error error, const struct frame_header *header,
			      size_t size)
{
	stats_add(&c->set->config.stats->frames_bad, error == FRAME_BAD_SUM);
	bool answerable = error == FRAME_HUGE || error == FRAME_TOO_LARGE;
	bool closes = frame_error_closes(error) || c->state == CONN_HELLO;
	struct frame_limits limits = limits_of(c);
	if (answerable)
		conn_send_error(c, header->opcode, header->request_id, KV_TOO_LARGE,
				"the value has %u bytes and its metadata %u; the limits are %u (kvctl config set "
				"limits.value_size) and %u",
				header->value_size, header->meta_size, limits.value_max,
				opcode_is_admin_sized(header->opcode) ? limits.meta_admin_max : limits.meta_max);
	else if (error != FRAME_BAD_MAGIC)
		conn_send_error(c, 0, 0, frame_error_status(error), "%s", frame_error_text(error));
	if (!closes) {
		c->skip = (uint64_t)header->meta_size + header->value_size;
		return FRAME_HEADER_SIZE;
	}
	if (error == FRAME_BAD_MAGIC)
		conn_close(c); /* not our protocol: our answer would not be understood either */
	else
		conn_finish(c);
	return size;
}

void conn_open(struct conn *c)
{
	KV_ASSERT(c->state == CONN_HELLO);
	c->state = CONN_OPEN;
	c->plain = !c->transport.tls;
	stats_add(&c->set->config.stats->connections_plain, c->plain);
	conn_watch(c, NULL);
}

static void take_hello(struct conn *c, const struct msg *msg)
{
	if (msg->opcode != OP_HELLO || msg->reply) {
		conn_send_error(c, 0, msg->id, KV_INVALID, "the first frame of a connection must be HELLO, not %s",
				opcode_name(msg->opcode));
		conn_finish(c);
		return;
	}
	struct msg reply = {.opcode = OP_HELLO, .reply = true, .id = msg->id};
	c->set->config.events->hello(c->set->config.owner, c, &msg->hello, &reply);
	conn_send(c, &reply);
	if (c->state == CONN_DEAD)
		return;
	if (reply.hello.status != KV_OK) {
		conn_finish(c);
		return;
	}
	c->flow.wants_pings = feature_level_of(msg->hello.features) >= FLOW_PINGS_LEVEL;
	c->knows_field_expiry = feature_level_of(msg->hello.features) >= FEATURE_FIELD_EXPIRY;
	conn_open(c);
}

/** One whole frame whose header is good. */
static void take_frame(struct conn *c, const struct frame_header *header, const uint8_t *body)
{
	struct conn_set *set = c->set;
	struct slice meta = slice_of(body, header->meta_size);
	struct slice value = slice_of(body + header->meta_size, header->value_size);
	striped_count(&set->config.stats->frames_received, 1);
	if (!frame_body_check(header, meta, value)) {
		stats_add(&set->config.stats->frames_bad, 1);
		conn_send_error(c, header->opcode, header->request_id, KV_CORRUPT,
				"the frame body does not match its checksum");
		conn_finish(c);
		return;
	}
	arena_reset(&set->arena);
	set->arena.limit = codec_arena_max(header->meta_size); /* whoever decodes it again has as much */
	struct msg msg = {0};
	enum kv_status status = codec_decode(header, meta, value, &set->arena, &msg);
	if (status == KV_OK && c->state == CONN_HELLO) {
		take_hello(c, &msg);
	} else if (status == KV_OK) {
		set->config.events->message(set->config.owner, c, header, meta, value, &msg);
	} else if (status == KV_UNSUPPORTED) {
		conn_send_error(c, header->opcode, header->request_id, status,
				"opcode 0x%04x%s is not known to this node (version %s)", header->opcode,
				header->flags & FRAME_REPLY ? " (reply)" : "", KVD_VERSION);
	} else {
		conn_send_error(c, header->opcode, header->request_id, status, "%s: %s",
				opcode_name(header->opcode), status_text(status));
	}
	if (status != KV_OK && c->state == CONN_HELLO)
		conn_finish(c);
}

/** Takes the frame at the beginning of DATA. 0: it is not all there; c->need says how many bytes it takes. */
static size_t take_one(struct conn *c, const uint8_t *data, size_t size)
{
	c->need = FRAME_HEADER_SIZE;
	if (size < FRAME_HEADER_SIZE)
		return 0;
	struct frame_header header;
	enum frame_error error = decode_header(c, data, &header);
	if (error != FRAME_OK)
		return take_bad_header(c, error, &header, size);
	c->need = frame_size(&header);
	if (size < c->need)
		return 0;
	take_frame(c, &header, data + FRAME_HEADER_SIZE);
	return c->need;
}

/** True if what is kept is the start of one frame, whose header RET gets. */
static bool awaits_rest(const struct conn *c, struct frame_header *ret)
{
	return c->in.size >= FRAME_HEADER_SIZE && decode_header(c, c->in.data, ret) == FRAME_OK &&
	       c->in.size < frame_size(ret) && c->need == frame_size(ret);
}

void conn_refuse_frame(struct conn *c)
{
	struct frame_header header;
	if (!awaits_rest(c, &header))
		return;

	c->skip = frame_size(&header) - c->in.size;
	buf_release(&c->in);
	conn_memory_release(c);

	CLEANUP(buf_release) struct buf text = BUF_INIT;
	buf_printf(&text, "out of buffer memory for a request of %zu bytes; retry later, or raise limits.memory",
		   frame_size(&header));
	struct msg refusal = conn_error(header.opcode, header.request_id, KV_OVERLOADED, buf_slice(&text));

	/* Other requests are using the memory, so its client need neither pause long nor count this try. */
	refusal.result.busy = true;
	refusal.result.retry_after_ms = CONN_RETRY_MS;
	conn_send(c, &refusal);
}

/** Keeps the bytes for later. If the whole request fits, its rest is read into its place. */
static void keep(struct conn *c, const uint8_t *data, size_t size)
{
	size_t whole_size = MAX(c->need, c->expected_size);
	bool is_peer = c->kind == HELLO_PEER;
	bool fits = is_peer ? whole_size <= WORKSPACE_SMALL_SIZE || budget_allows(conn_budget(c), BUDGET_PEER_INPUT)
			    : workspace_fits(conn_budget(c), WORKSPACE_INPUT, whole_size);

	if (fits && !c->upload.has_lapsed && whole_size > c->in.size)
		buf_reserve(&c->in, whole_size - c->in.size);
	buf_append(&c->in, data, size);
	conn_memory_count(c);

	/* A link that waited would hold up its heartbeats. */
	if (is_peer && !fits)
		conn_refuse_frame(c);
}

/** Takes `in` away from C, because a request at its start has been consumed. */
static struct buf take_kept(struct conn *c)
{
	struct buf kept = c->in;
	c->in = BUF_INIT;
	c->has_consumed = true;
	conn_memory_count(c);
	return kept;
}

static bool takes_input(const struct conn *c) { return c->state == CONN_HELLO || c->state == CONN_OPEN; }

/** Completes the frame of which a part is kept; returns how much of DATA went into it. */
static size_t complete_kept(struct conn *c, const uint8_t *data, size_t size)
{
	KV_ASSERT(c->in.size <= c->need);
	size_t taken = MIN(size, c->need - c->in.size);
	buf_append(&c->in, data, taken);
	if (c->in.size < c->need)
		return taken;
	size_t done = take_one(c, c->in.data, c->in.size);
	if (c->state == CONN_DEAD)
		return taken;
	if (done > 0) {
		/* A limit was lowered meanwhile: what is to be skipped of the frame has come already. */
		c->skip -= MIN(c->skip, (uint64_t)(c->in.size - done));
		struct buf frame = take_kept(c);
		buf_release(&frame);
	} else {
		keep(c, NULL, 0); /* it was the header; now the size is known */
	}
	return taken;
}

/** A frame begins at DATA: if it was just read, the owner sees it and what follows it coming. */
static void show_coming(struct conn_set *set, const uint8_t *data)
{
	size_t at = (uintptr_t)data - (uintptr_t)set->scratch;
	if (at >= set->shown && at < set->filled && set->config.events->coming)
		set->shown = at + set->config.events->coming(set->config.owner, slice_of(data, set->filled - at));
}

static void keep_stream(struct conn *c, const uint8_t *data, size_t size)
{
	c->need = 0; /* what is missing is not read into its place */
	keep(c, data, size);
	c->need = c->in.size;
}

void conn_show_stream(struct conn *c, const uint8_t *data, size_t size)
{
	bool kept = c->in.size > 0;
	if (c->state != CONN_OPEN)
		return;
	if (kept && size > 0)
		keep_stream(c, data, size);
	struct slice input = kept ? buf_slice(&c->in) : slice_of(data, size);
	size_t taken = c->stream->take(c->session, input);
	if (c->state != CONN_OPEN || (kept && taken == 0))
		return;
	if (c->writing && taken > 0) {
		c->credit += taken;
		conn_note_progress(c);
	}
	struct buf before = take_kept(c);
	if (taken < input.size)
		keep_stream(c, input.data + taken, input.size - taken);
	buf_release(&before);
}

/** What is to be skipped goes at once, also while the connection is paused: what is kept always begins with a frame. */
static void process(struct conn *c, const uint8_t *data, size_t size)
{
	if (c->stream) {
		if (c->watch == &c->set->linger_watch)
			conn_watch_end(c); /* its client reads the error only after it has sent all */
		if (c->awaits_end && !c->ahead && c->state == CONN_OPEN && c->in.size + size > SMALL_INPUT)
			conn_ahead_begin(c);
		(c->ahead ? conn_ahead_add : conn_show_stream)(c, data, size);
		return;
	}
	while (size > 0 && takes_input(c) && (c->skip > 0 || !conn_is_paused(c))) {
		size_t taken;
		if (c->skip > 0) {
			taken = (size_t)MIN((uint64_t)size, c->skip);
			c->skip -= taken;
		} else if (c->in.size > 0) {
			taken = complete_kept(c, data, size);
		} else {
			if (c->kind == HELLO_PEER || !c->set->clients_wait)
				show_coming(c->set, data);
			taken = take_one(c, data, size);
			if (taken == 0) {
				keep(c, data, size);
				return;
			}
		}
		data += taken;
		size -= taken;
	}
	if (takes_input(c) && size > 0)
		keep(c, data, size);
}

void conn_resume(struct conn *c)
{
	if (!takes_input(c))
		return;
	if (c->stream) {
		conn_show_stream(c, NULL, 0);
	} else if (!conn_is_paused(c) && !awaits_rest(c, &(struct frame_header){0})) {
		struct buf kept = take_kept(c);
		process(c, kept.data, kept.size);
		buf_release(&kept);
	}
	conn_update_reading(c);
}

void conn_format_remote(const struct conn *c, char ret[ADDRESS_TEXT_SIZE])
{
	struct address peer = {.size = sizeof peer.storage};
	if (getpeername(c->transport.fd, (struct sockaddr *)&peer.storage, &peer.size) == 0 &&
	    peer.storage.ss_family != AF_UNIX)
		address_format(&peer, ret);
	else
		snprintf(ret, ADDRESS_TEXT_SIZE, "unknown");
}

static const char *handshake_advice(const struct conn *c)
{
	if (c->kind == HELLO_PEER)
		return "give that node a certificate from the CA in tls.ca_file";
	if (c->stream && c->set->config.streams_certified)
		return "connect with TLS 1.3 and a client certificate from the CA in tls.ca_file, or set "
		       "tls.redis_client_auth: false";
	if (!c->stream && c->set->config.clients_certified)
		return "connect with TLS 1.3 and a client certificate from the CA in tls.ca_file, or set "
		       "tls.client_auth: false";
	return "connect with TLS 1.3";
}

/** Each port has its own rate limit, so that the noise of one does not hide the failures of another. */
static void log_handshake(const struct conn *c)
{
	static const char *const doors[] = {"client", "peer", "redis"};
	static struct log_limit limits[ARRAY_SIZE(doors)];
	size_t door = c->stream ? 2 : c->kind == HELLO_PEER;
	uint64_t suppressed;
	if (!log_limit_pass(&limits[door], clock_mono_us(), HANDSHAKE_LOG_INTERVAL_US, &suppressed))
		return;
	char from[ADDRESS_TEXT_SIZE];
	conn_format_remote(c, from);
	log_warn("handshake.failed", L_STR("door", doors[door]), L_STR("from", from),
		 L_STR("reason", transport_why(&c->transport)), L_STR("action", handshake_advice(c)),
		 L_U64("suppressed", suppressed));
}

/** No encryption was agreed on. Who does not know of it is told; the others heard why from the handshake. */
static void refuse_handshake(struct conn *c)
{
	log_handshake(c);
	if (tls_give_up(&c->transport))
		conn_send_error(c, 0, 0, KV_DENIED, "this address requires TLS (kvctl --ca-file, or --tls)");
	conn_finish(c);
}

/** Shows the owner what the streams among the arrivals from FIRST on, whose bytes begin at DATA, ask for first. */
static void show_streams_coming(struct conn_set *set, uint32_t first, const uint8_t *data)
{
	struct msg_glance glances[CONN_GLANCES_MAX];
	size_t count = 0;
	for (uint32_t i = first; i < MIN(set->arrival_count, first + CONN_GLANCES_MAX); i++) {
		const struct conn *c = set->arrivals[i].conn;
		struct slice input = slice_of(data, set->arrivals[i].size);
		if (c->stream && c->stream->glance && c->state == CONN_OPEN && c->in.size == 0)
			count += c->stream->glance(c->session, input, &glances[count]);
		data += input.size;
	}
	if (count > 1 && set->config.events->streams_coming)
		set->config.events->streams_coming(set->config.owner, glances, count);
}

static void note_flow(struct conn *c)
{
	bool is_peer = c->kind == HELLO_PEER;
	if (is_peer)
		flow_note_life(c->set->config.stats, c->peer);

	if (c->in.size == 0 || !(is_peer || c->flow.wants_pings)) {
		c->flow.partial_us = 0;
		return;
	}

	usec_t now_us = clock_mono_us();
	if (!flow_in_partial(&c->flow, now_us))
		return;

	if (is_peer) {
		flow_publish(c->set->config.stats, c->peer, now_us);
	} else if (c->state == CONN_OPEN && now_us >= c->flow.told_us + FLOW_SAMPLE_US) {
		c->flow.told_us = now_us;
		conn_send(c, &(struct msg){.opcode = OP_PING});
	}
}

void conn_set_serve(struct conn_set *set)
{
	const uint8_t *data = set->scratch;
	for (uint32_t i = 0; i < set->arrival_count; i++) {
		if (i % CONN_GLANCES_MAX == 0 && i + 1 < set->arrival_count && !set->clients_wait)
			show_streams_coming(set, i, data);
		const struct conn_arrival *arrival = &set->arrivals[i];
		arrival->conn->arrived = false;
		process(arrival->conn, data, arrival->size);
		arrival->conn->pipelines = arrival->conn->inflight + arrival->conn->polls > 1;
		note_flow(arrival->conn);
		conn_update_reading(arrival->conn);
		data += arrival->size;
	}
	KV_ASSERT(data == set->scratch + set->filled);
	if (set->arrival_count > 0)
		set->reads_little = conn_memory_is_short(set);
	set->arrival_count = 0;
	set->filled = set->shown = 0;
}

/** Commands that were received still run, and the stream closes the connection after the last reply. */
static void end_input(struct conn *c)
{
	if (c->ahead)
		conn_ahead_end(c);
	else
		c->input_ended = true;
	conn_update_reading(c);
	conn_wake(c);
}

/** After a reset the socket is no longer connected, while after a FIN it stays so until this side closes it. */
static bool is_reset(const struct conn *c)
{
	struct sockaddr_storage address;
	socklen_t size = sizeof address;
	return getpeername(c->transport.fd, (struct sockaddr *)&address, &size) != 0;
}

/** So many bytes may be thousands of requests. */
static bool has_short_turn(const struct conn *c)
{
	return c->set->is_in_turn && c->pipelines && MAX(c->need, c->expected_size) < CONN_TURN_SIZE;
}

/** Reads once: the rest of a kept frame into its place, all else into the scratch buffer. True if the socket may have more. */
static bool read_once(struct conn *c)
{
	struct conn_set *set = c->set;
	uint8_t *room = set->scratch + set->filled;
	KV_ASSERT(CONN_SCRATCH_SIZE - set->filled >= TRANSPORT_ROOM_MIN);
	size_t room_size = conn_memory_read_size(c, CONN_SCRATCH_SIZE - set->filled);
	if (has_short_turn(c))
		room_size = MIN(room_size, CONN_TURN_SIZE);
	KV_ASSERT(set->arrival_count < CONN_ARRIVALS_MAX);
	KV_ASSERT(!c->arrived);
	bool kept = takes_input(c) && c->in.size > 0;
	size_t gap = kept ? MIN(c->need, conn_memory_granted_size(c)) - c->in.size : 0;
	if (kept)
		buf_reserve(&c->in, gap);
	const struct iovec parts[] = {
		{.iov_base = kept ? c->in.data + c->in.size : room, .iov_len = gap},
		{.iov_base = room, .iov_len = room_size},
	};
	size_t size;
	int first = gap > 0 ? 0 : 1;
	enum transport_result result = transport_read(&c->transport, parts + first, 2 - first, &size);
	c->has_said_fin = result == TRANSPORT_CLOSED && c->kind == HELLO_PEER && !is_reset(c);
	if (result == TRANSPORT_FAILED && c->state == CONN_HELLO && c->transport.tls)
		refuse_handshake(c);
	else if (result == TRANSPORT_CLOSED && c->stream && (c->state == CONN_OPEN || c->writing))
		end_input(c);
	else if (result != TRANSPORT_OK && result != TRANSPORT_AGAIN)
		conn_close(c);
	if (c->stream && c->state == CONN_HELLO && (result == TRANSPORT_OK || tls_is_established(&c->transport)))
		conn_open(c);
	if (result != TRANSPORT_OK)
		return false;
	striped_count(&set->config.stats->bytes_received, size);
	conn_socket_note_input(c, size);
	conn_presence_note_input(c, /* is_drained= */ size < gap + room_size);
	c->upload.is_quiet = false;
	set->round_size += c->kind == HELLO_PEER ? 0 : size;

	size_t filled = MIN(size, gap);
	c->in.size += filled;
	if (filled > 0 && filled == gap)
		complete_kept(c, NULL, 0);
	set->arrivals[set->arrival_count++] = (struct conn_arrival){.conn = c, .size = size - filled};
	set->filled += size - filled;
	c->arrived = true;
	return size == gap + room_size;
}

/** Not while whole frames that were kept wait for their turn. */
static bool may_read(const struct conn *c)
{
	return c->state != CONN_DEAD && c->reading && !ilink_is_linked(&c->resume_link);
}

void conn_read(struct conn *c)
{
	struct conn_set *set = c->set;
	if (c->arrived)
		conn_set_serve(set); /* else what follows could go into a kept frame before it */
	bool more = true;
	for (int i = 0; more && i < READS_MAX && may_read(c); i++) {
		more = read_once(c);
		if (more || set->arrival_count == CONN_ARRIVALS_MAX || set->filled > CONN_SCRATCH_SIZE / 2)
			conn_set_serve(set);
		more = more && !has_short_turn(c);
	}
}
