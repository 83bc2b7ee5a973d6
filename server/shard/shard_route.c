/* SPDX-License-Identifier: Apache-2.0 */
/* What comes in on a shard's connections and what its core wants sent: who gets it, and how it crosses between shards. */
#include "base/clock.h"
#include "base/klog.h"
#include "proto/codec.h"
#include "proto/opcode.h"
#include "replication/replica/ahead.h"
#include "server/api/admin.h"
#include "server/api/greeting.h"
#include "server/disk/map_store.h"
#include "server/shard/dispatch.h"
#include "server/shard/shard.h"

/** A message on its way to another shard's core: the frame it came in, decoded again over there. */
struct crossing {
	struct loop_item item;
	struct shard *to;
	bool is_request;
	bool glanced;              /* its key's memory was asked for */
	struct node_origin origin; /* of a request */
	node_id from;              /* of a peer's message */
	usec_t arrived_us;
	struct frame_header header;
	uint8_t body[];
};

static void crossing_run(struct loop_item *item, bool live);

/** Asks for the memory of what ITEM and the crossings right behind it are about. */
static void glance_at_crossings(struct shard *s, struct loop_item *item)
{
	struct msg_glance glances[AHEAD_MANY];
	size_t count = 0;
	for (; item && item->run == crossing_run && count < AHEAD_MANY; item = loop_item_next(item)) {
		struct crossing *x = container_of(item, struct crossing, item);
		x->glanced = true;
		count += codec_glance(&x->header, slice_of(x->body, x->header.meta_size), &glances[count]);
	}
	ahead_many(s->node.core, glances, count);
}

static void crossing_run(struct loop_item *item, bool live)
{
	struct crossing *x = container_of(item, struct crossing, item);
	struct shard *s = x->to;
	if (live) {
		if (!x->glanced)
			glance_at_crossings(s, item);
		struct slice meta = slice_of(x->body, x->header.meta_size);
		struct slice value = slice_of(x->body + x->header.meta_size, x->header.value_size);
		struct msg msg = {0};
		s->arena.limit = codec_arena_max(x->header.meta_size);
		enum kv_status status = codec_decode(&x->header, meta, value, &s->arena, &msg);
		KV_ASSERT(status == KV_OK); /* it was decoded once already */
		if (x->is_request)
			node_request(&s->node, &x->origin, &msg, x->arrived_us);
		else
			node_message(&s->node, x->from, &msg, x->arrived_us);
		arena_reset(&s->arena);
	}
	free(x);
}

static void cross(struct shard *s, uint32_t to, const struct crossing *about, struct slice meta, struct slice value)
{
	struct crossing *x = xmalloc(sizeof *x + meta.size + value.size);
	*x = *about;
	x->item.run = crossing_run;
	x->to = s->server->shards[to];
	memcpy(x->body, meta.data, meta.size);
	if (value.size > 0)
		memcpy(x->body + meta.size, value.data, value.size);
	stats_add(&s->server->stats.requests_crossed, 1);
	loop_post(&x->to->loop, &x->item);
}

static bool is_read(uint16_t opcode) { return opcode == OP_GET || opcode == OP_WAIT; }

static void note_request(struct shard *s, const struct msg *msg)
{
	bool read = is_read(msg->opcode);
	stats_add(read ? &s->server->stats.requests_read : &s->server->stats.requests_write, 1);
	if (msg->request.attempt == 0)
		hot_keys_note(s->hot, msg->request.bucket, msg->request.key, read);
}

static void take_request(struct shard *s, struct conn *c, const struct frame_header *header, struct slice meta,
			 struct slice value, const struct msg *msg)
{
	if (s->draining) {
		conn_send_error(c, msg->opcode, msg->id, KV_CLOSED,
				"the node is shutting down; send the request to another node");
		return;
	}
	const struct node_origin origin = {
		.shard = s->index, .conn = c->handle, .id = msg->id, .opcode = msg->opcode};
	uint32_t to = dispatch_shard(msg, node_core_partitions(s->node.core), s->server->shard_count);
	conn_request_began(c);
	usec_t now_us = clock_mono_us();
	if (opcode_needs_key(msg->opcode))
		note_request(s, msg);
	if (to == s->index)
		node_request(&s->node, &origin, msg, now_us);
	else
		cross(s, to,
		      &(struct crossing){
			      .is_request = true, .origin = origin, .arrived_us = now_us, .header = *header},
		      meta, value);
}

/** A key of the whole cluster is changed in its map, as nodes are: by the core that looks after it. */
static void change_config(struct shard *s, struct conn *c, const struct msg *msg)
{
	struct msg change = {.opcode = OP_CLUSTER_CHANGE, .id = msg->id};
	if (!admin_change_config(s->server, c, msg, &change.change))
		return;
	const struct node_origin origin = {
		.shard = s->index, .conn = c->handle, .id = msg->id, .opcode = msg->opcode};
	conn_request_began(c);
	shard_post_request(s->server->shards[0], &origin, &change);
}

/**
 * What every message of a node tells beside its body: a client's first write is made with this clock. Not while the node
 * still waits for it, or others disagree: a write made with a time that is yet to come would be refused, and one made with an old time lost.
 */
static void tell_time(const struct shard *s, struct msg *msg)
{
	bool ready = node_core_is_ready(s->node.core) && !node_core_clock_is_off(s->node.core);
	msg->hlc = ready ? node_core_clock(s->node.core, clock_wall_us()) : 0;
	msg->epoch = node_core_epoch(s->node.core);
}

static void take_client_message(struct shard *s, struct conn *c, const struct frame_header *header,
				struct slice meta, struct slice value, const struct msg *msg)
{
	if (msg->reply) {
		conn_send_error(c, 0, msg->id, KV_INVALID, "a client sends requests, this %s is a reply",
				opcode_name(msg->opcode));
		return;
	}
	if (msg->opcode == OP_PING) {
		struct msg pong = *msg;
		pong.reply = true;
		tell_time(s, &pong);
		conn_send(c, &pong);
	} else if (msg->opcode == OP_STATUS) {
		admin_reply_status(s->server, c, msg);
	} else if (msg->opcode == OP_CONFIG_GET) {
		admin_reply_config(s, c, msg);
	} else if (msg->opcode == OP_CONFIG_SET) {
		change_config(s, c, msg);
	} else if (msg->opcode == OP_BACKUP) {
		admin_reply_backup(s, c, msg);
	} else if (msg->opcode == OP_HOT_KEYS) {
		admin_reply_hot_keys(s->server, c, msg);
	} else if (msg->opcode == OP_TRACES) {
		admin_reply_traces(s->server, c, msg);
	} else if (opcode_is_client(msg->opcode) || msg->opcode >> 8 == 5) {
		if (msg->opcode != OP_CLUSTER_CHANGE || admin_check_change(c, msg))
			take_request(s, c, header, meta, value, msg);
	} else if (msg->opcode != OP_ERROR && msg->opcode != OP_GOAWAY) {
		conn_send_error(c, msg->opcode, msg->id, KV_DENIED, "%s is not for clients",
				opcode_name(msg->opcode));
	}
}

/** Whom a message comes from if the node has no index yet: then only a cluster to be, or to be joined, is talked about. */
static bool newcomer_index(const struct msg *msg, node_id *ret)
{
	if (msg->opcode == OP_JOIN && !msg->reply) {
		*ret = NODE_GUEST;
		return true;
	}
	if (msg->opcode == OP_INIT_RESERVE) {
		*ret = msg->reply ? msg->init.index : msg->init.from;
		return true;
	}
	*ret = NODE_NONE;
	return msg->opcode == OP_MAP_PUSH;
}

static void take_peer_message(struct shard *s, struct conn *c, const struct frame_header *header, struct slice meta,
			      struct slice value, const struct msg *msg)
{
	if (!greeting_is_settled(s, c))
		return;
	node_id from = c->peer;
	usec_t now_us = clock_mono_us();
	if (c->life != 0 && !lives_hear(&s->server->lives, c->peer, c->life, now_us)) {
		conn_close(c); /* it says HELLO again, and hears there that it may not go on */
		return;
	}
	if (msg->opcode >> 8 == 0)
		return; /* ERROR, GOAWAY: nothing was asked over this connection */
	/* A node tells of itself that its address changed. */
	bool about_itself = msg->opcode == OP_CLUSTER_CHANGE && !msg->reply && msg->change.kind == CHANGE_ADDRESS;
	if (msg->opcode >> 8 == 5 && !about_itself) {
		conn_send_error(c, msg->opcode, msg->id, KV_DENIED, "%s is for clients", opcode_name(msg->opcode));
		return;
	}
	if (from == NODE_NONE && !c->claim && !newcomer_index(msg, &from)) {
		conn_send_error(c, msg->opcode, 0, KV_NOT_READY,
				"%s from a node that said it is in no cluster; it says HELLO again "
				"when it is in one",
				opcode_name(msg->opcode));
		conn_finish(c);
		return;
	}
	uint32_t to = dispatch_shard(msg, node_core_partitions(s->node.core), s->server->shard_count);
	if (to == s->index) {
		node_message(&s->node, from, msg, now_us);
		return;
	}
	cross(s, to, &(struct crossing){.from = from, .arrived_us = now_us, .header = *header}, meta, value);
}

static void on_message(void *owner, struct conn *c, const struct frame_header *header, struct slice meta,
		       struct slice value, const struct msg *msg)
{
	struct shard *s = owner;
	s->sched.messages++;
	if (msg->opcode == OP_HELLO)
		conn_send_error(c, 0, msg->id, KV_INVALID, "HELLO is said once, as the first frame");
	else if (c->kind == HELLO_PEER)
		take_peer_message(s, c, header, meta, value, msg);
	else
		take_client_message(s, c, header, meta, value, msg);
}

static void on_hello(void *owner, struct conn *c, const struct msg_hello *hello, struct msg *ret_reply)
{
	greeting_take(owner, c, hello, ret_reply);
	tell_time(owner, ret_reply);
}

static void on_closed(void *owner, struct conn *c)
{
	struct shard *s = owner;
	free(TAKE_PTR(c->claim));
	if (c->life != 0)
		lives_leave(&s->server->lives, c->peer, c->life);
}

static size_t on_coming(void *owner, struct slice frames)
{
	struct shard *s = owner;
	struct msg_glance glances[AHEAD_MANY];
	size_t count, size = codec_glance_frames(frames, glances, AHEAD_MANY, &count);
	ahead_many(s->node.core, glances, count);
	return size;
}

const struct conn_events shard_conn_events = {
	.hello = on_hello, .closed = on_closed, .coming = on_coming, .message = on_message};

static void deliver_answer(struct shard *s, uint64_t handle, const struct msg *msg, struct slice frame)
{
	struct conn *c = conn_find(&s->conns, handle);
	if (!c)
		return; /* nobody waits for it any more */
	if (msg)
		conn_send(c, msg);
	else
		conn_send_bytes(c, frame);
	if (c->state != CONN_DEAD)
		conn_request_ended(c);
}

/** An answer on its way back to the shard whose connection asked, already encoded. */
struct answer {
	struct loop_item item;
	struct shard *to;
	uint64_t conn;
	struct buf frame;
};

static void answer_run(struct loop_item *item, bool live)
{
	struct answer *a = container_of(item, struct answer, item);
	if (live)
		deliver_answer(a->to, a->conn, NULL, buf_slice(&a->frame));
	buf_release(&a->frame);
	free(a);
}

static void encode_answer(const struct msg *msg, struct buf *out)
{
	enum kv_status status = codec_encode(msg, out);
	if (status == KV_OK)
		return;
	const struct msg error = {.opcode = OP_ERROR, .reply = true, .id = msg->id, .result = {.status = status}};
	status = codec_encode(&error, out);
	KV_ASSERT(status == KV_OK);
}

/** What the shard asked its core to tell is kept as the frame a client would get. */
static void keep_answer(struct shard *s, enum shard_told what, const struct msg *msg)
{
	CLEANUP(buf_release) struct buf frame = BUF_INIT;
	encode_answer(msg, &frame);
	shard_tell(s, what, buf_slice(&frame));
}

/** The answer to something that the process asked itself: how things stand, or the outcome of its first request. */
static void take_own_answer(struct shard *s, const struct msg *msg)
{
	if (msg->opcode == OP_REPAIR || msg->opcode == OP_MOVE_LIST) {
		keep_answer(s, msg->opcode == OP_REPAIR ? SHARD_REPAIR : SHARD_MOVES, msg);
		return;
	}
	if (msg->result.status == KV_OK)
		log_info("request.done", L_STR("opcode", opcode_name(msg->opcode)));
	else
		server_fail(s->server, msg->result.status, msg->result.message);
}

static void on_reply(void *owner, const struct node_origin *origin, const struct msg *msg)
{
	struct shard *s = owner;
	if (origin->conn == 0) {
		take_own_answer(s, msg);
	} else if (origin->shard == s->index) {
		deliver_answer(s, origin->conn, msg, slice_of(NULL, 0));
	} else {
		struct answer *a = xcalloc(1, sizeof *a);
		a->item.run = answer_run;
		a->to = s->server->shards[origin->shard];
		a->conn = origin->conn;
		encode_answer(msg, &a->frame);
		loop_post(&a->to->loop, &a->item);
	}
}

/** A message to another core of this node: taken as if a peer had sent it. One that cannot be encoded is lost. */
static void send_within(struct shard *s, const struct msg *msg)
{
	static const struct frame_limits limits = {
		.meta_max = META_SIZE_MAX, .meta_admin_max = META_SIZE_ADMIN_MAX, .value_max = VALUE_SIZE_MAX};
	CLEANUP(buf_release) struct buf frame = BUF_INIT;
	struct crossing about = {.from = node_core_index(s->node.core), .arrived_us = clock_mono_us()};
	if (codec_encode(msg, &frame) != KV_OK ||
	    frame_header_decode(frame.data, &limits, &about.header) != FRAME_OK)
		return;
	uint32_t to = dispatch_shard(msg, node_core_partitions(s->node.core), s->server->shard_count);
	struct slice meta = slice_of(frame.data + FRAME_HEADER_SIZE, about.header.meta_size);
	KV_ASSERT(to != s->index);
	cross(s, to, &about, meta, slice_of(meta.data + meta.size, about.header.value_size));
}

static void on_send(void *owner, node_id to, const struct msg *msg)
{
	struct shard *s = owner;
	if (to == node_core_index(s->node.core))
		send_within(s, msg);
	else
		peer_send(&s->peers, to, msg);
}

static void on_peer(void *owner, node_id index, struct slice address)
{
	peer_point(&((struct shard *)owner)->peers, index, address);
}

static void on_trace(void *owner, const struct msg_timeline *timeline)
{
	static struct log_limit limits[2]; /* of requests, and of what is served as a replica */
	struct shard *s = owner;
	usec_t ago_us = clock_mono_us() - timeline->arrived_us;
	usec_t wall_us = clock_wall_us() - ago_us;
	stats_add(&s->server->stats.traces_kept, 1);
	traces_keep(&s->traces, timeline, wall_us);
	if (!timeline->slow)
		return;
	struct slow_op slow;
	stats_add(&s->server->stats.traces_slow, 1);
	slow_op_tell(timeline, wall_us, &slow);
	traces_keep_slow(&s->traces, &slow);
	slow_op_log(&slow, timeline->ballot, &limits[slow.replica]);
}

static void on_map_stored(void *owner, struct slice stored)
{
	struct shard *s = owner;
	for (uint32_t i = 0; i < s->server->shard_count; i++)
		shard_post_map(s->server->shards[i], stored);
}

static void on_save_map(void *owner, const struct map_desc *map)
{
	struct shard *s = owner;
	map_store_save(s->server->commit, &s->loop, map, on_map_stored, s);
}

static void on_stop(void *owner, enum kv_status status, struct slice why)
{
	struct server *server = ((struct shard *)owner)->server;
	if (status == KV_OK)
		server_retire(server);
	else
		server_fail(server, status, why);
}

const struct node_events shard_node_events = {
	.send = on_send,
	.reply = on_reply,
	.peer = on_peer,
	.trace = on_trace,
	.save_map = on_save_map,
	.stop = on_stop,
};

static void on_link_hello(void *owner, struct msg_hello *ret) { greeting_fill(owner, ret); }

static struct slice on_link_name(void *owner, node_id index)
{
	return node_core_name_of(((struct shard *)owner)->node.core, index);
}

static void on_rejected(void *owner, node_id index, struct slice why)
{
	struct shard *s = owner;
	log_error("identity.rejected", L_U64("node", index), L_BYTES("reason", why));
	identity_spend(s->server->config->node_data_dir);
	server_fail(s->server, KV_IDENTITY, why);
}

/** A failed link, on its way to the core. */
struct failure {
	struct loop_item item;
	struct shard *shard;
	node_id index;
	char why[240];
};

static void failure_run(struct loop_item *item, bool live)
{
	struct failure *f = container_of(item, struct failure, item);
	if (live)
		node_unreached(&f->shard->node, f->index, slice_str(f->why));
	free(f);
}

/** The core may end the link for it, which is in use still. */
static void on_failed(void *owner, node_id index, const char *why)
{
	struct shard *s = owner;
	struct failure *f = xcalloc(1, sizeof *f);
	*f = (struct failure){.item.run = failure_run, .shard = s, .index = index};
	snprintf(f->why, sizeof f->why, "%s", why);
	loop_post(&s->loop, &f->item);
}

const struct peer_events shard_peer_events = {
	.hello = on_link_hello, .name = on_link_name, .rejected = on_rejected, .failed = on_failed};
