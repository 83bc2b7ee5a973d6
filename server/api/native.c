/* SPDX-License-Identifier: Apache-2.0 */
#include "server/api/native.h"

#include "base/clock.h"
#include "base/klog.h"
#include "proto/codec.h"
#include "proto/opcode.h"
#include "replication/peers/isolation.h"
#include "replication/replica/ahead.h"
#include "server/access/audit_event.h"
#include "server/api/admin.h"
#include "server/api/auth.h"
#include "server/api/greeting.h"
#include "server/redis/channels/channel_hub.h"
#include "server/redis/shared/resp_share.h"
#include "server/shard/progress.h"
#include "server/shard/shard.h"
#include "server/shard/throttle.h"
#include "server/status/overview.h"

/** A user who is no admin may dismiss lost writes and repair collections too. */
static struct audit_line *begin_act(const struct shard *s, struct conn *c, const struct msg *msg)
{
	if (msg->opcode == OP_DISMISS || (msg->opcode == OP_REPAIR && msg->repair.rebuilt.size > 0))
		return audit_act_of_user(c->caller, node_core_catalog(s->node.core), msg);
	return audit_act(c->caller, msg);
}

static void take_request(struct shard *s, struct conn *c, const struct frame_header *header, struct slice meta,
			 struct slice value, const struct msg *msg)
{
	if (s->draining) {
		static const char why[] = "the node is shutting down; send the request to another node";
		audit_end(begin_act(s, c, msg), KV_CLOSED, slice_str(why));
		conn_send_error(c, msg->opcode, msg->id, KV_CLOSED, "%s", why);
	} else if (audit_is_act(msg)) {
		admin_submit(s, c, msg, begin_act(s, c, msg));
	} else {
		intake_request(s, c, header, meta, value, msg);
	}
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

static void answer_ping(const struct shard *s, struct conn *c, const struct msg *ping)
{
	struct msg pong = *ping;
	pong.reply = true;
	isolation_fill_pong(s->node.core, shard_sibling_trouble(s), &pong.result);
	tell_time(s, &pong);
	conn_send(c, &pong);
}

static void take_client_message(struct shard *s, struct conn *c, const struct frame_header *header,
				struct slice meta, struct slice value, const struct msg *msg)
{
	if (msg->reply) {
		conn_send_error(c, 0, msg->id, KV_INVALID, "clients must send requests, but this %s is a response",
				opcode_name(msg->opcode));
		return;
	}
	if (!opcode_accepts(msg->opcode, SENDER_CLIENT)) {
		audit_denial(c->caller, NULL, msg, NULL, "only nodes may send this message");
		conn_send_error(c, msg->opcode, msg->id, KV_DENIED, "clients may not send %s",
				opcode_name(msg->opcode));
		return;
	}
	if (opcode_route(msg->opcode) != ROUTE_LINK)
		clients_count(&s->clients, c->client, opcode_name(msg->opcode));
	if (!auth_admit(s, c, msg))
		return;
	if (audit_is_act(msg) && !audit_admits_act(c->caller, node_core_catalog(s->node.core))) {
		conn_send_error(c, msg->opcode, msg->id, KV_OVERLOADED, AUDIT_FULL_TEXT);
		return;
	}
	switch (opcode_route(msg->opcode)) {
	case ROUTE_LINK:
		if (msg->opcode == OP_PING) /* ERROR and GOAWAY get no reply */
			answer_ping(s, c, msg);
		else if (msg->opcode == OP_AUTH)
			auth_serve(s, c, msg);
		break;
	case ROUTE_SERVER:
		admin_serve(s, c, msg);
		break;
	default:
		if (msg->opcode == OP_CATALOG_CHANGE && msg->catalog_change.password.size > 0)
			auth_submit_password(s, c, msg);
		else if (msg->opcode != OP_CLUSTER_CHANGE || admin_check_change(c, msg))
			take_request(s, c, header, meta, value, msg);
	}
}

/** The only change that a node may ask for is that of its own address. */
static bool peer_may_send(const struct msg *msg)
{
	if (msg->opcode == OP_CLUSTER_CHANGE && (msg->reply || msg->change.kind != CHANGE_ADDRESS))
		return false;
	return opcode_accepts(msg->opcode, SENDER_MEMBER); /* the core checks that it is one */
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
	if (opcode_route(msg->opcode) == ROUTE_LINK)
		return; /* ERROR, GOAWAY: nothing was asked over this connection */
	if (!peer_may_send(msg)) {
		conn_send_error(c, msg->opcode, msg->id, KV_DENIED, "only clients may send %s",
				opcode_name(msg->opcode));
		return;
	}
	if (from == NODE_NONE && !c->claim && !newcomer_index(msg, &from)) {
		conn_send_error(
			c, msg->opcode, 0, KV_NOT_READY,
			"%s came from a node that is not in a cluster; it must send HELLO again after joining",
			opcode_name(msg->opcode));
		conn_finish(c);
		return;
	}
	if ((msg->opcode == OP_JOIN || msg->opcode == OP_INIT_RESERVE) && !greeting_allows_join(s, c, msg))
		return;
	if (msg->opcode == OP_PROGRESS)
		progress_hear(s, from, &msg->progress);
	else if (msg->opcode == OP_NODE_REPORT)
		overview_hear(s, from, msg);
	else if (opcode_body(msg->opcode, msg->reply) == BODY_CHANNEL)
		channel_hub_hear(s, from, msg);
	else if (resp_share_takes(msg->opcode))
		resp_share_hear(s, from, msg);
	else if (msg->opcode != OP_RATE_REPORT)
		shard_route_message(s, from, header, meta, value, msg, now_us);
	else if (from != NODE_NONE)
		throttle_hear(s->server->throttle, &msg->rate_report);
}

static void on_message(void *owner, struct conn *c, const struct frame_header *header, struct slice meta,
		       struct slice value, const struct msg *msg)
{
	struct shard *s = owner;
	s->sched.messages++;
	if (msg->opcode == OP_HELLO)
		conn_send_error(c, 0, msg->id, KV_INVALID, "HELLO is allowed only once, as the first frame");
	else if (c->kind == HELLO_PEER)
		take_peer_message(s, c, header, meta, value, msg);
	else
		take_client_message(s, c, header, meta, value, msg);
}

static void on_hello(void *owner, struct conn *c, const struct msg_hello *hello, struct msg *ret_reply)
{
	greeting_take(owner, c, hello, ret_reply);
	if (c->reserved && ret_reply->hello.status == KV_OK && !reserve_admit(owner, c, hello->name))
		ret_reply->hello.status = KV_OVERLOADED;
	if (c->kind == HELLO_CLIENT && ret_reply->hello.status == KV_OK) {
		auth_greet(owner, c, &ret_reply->hello);
		clients_enter(owner, c, c->caller);
		client_set_name(c->client, hello->name);
	}
	tell_time(owner, ret_reply);
}

static void on_closed(void *owner, struct conn *c)
{
	struct shard *s = owner;
	clients_leave(s, c);
	free(TAKE_PTR(c->claim));
	free(TAKE_PTR(c->caller));
	free(TAKE_PTR(c->auth_wait));
	if (c->life != 0 && c->has_said_fin)
		lives_hang_up(&s->server->lives, c->peer, c->life, clock_mono_us());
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

_Static_assert((int)CONN_GLANCES_MAX <= (int)AHEAD_MANY, "the core takes all glances at once");

static void on_streams_coming(void *owner, const struct msg_glance *glances, size_t count)
{
	struct shard *s = owner;
	ahead_many(s->node.core, glances, count);
}

const struct conn_events native_conn_events = {.hello = on_hello,
					       .closed = on_closed,
					       .coming = on_coming,
					       .streams_coming = on_streams_coming,
					       .message = on_message};

static void on_dialling(void *owner, int fd, const struct address *to)
{
	const struct shard *s = owner;
	doors_bind_link(fd, to->storage.ss_family, s->index, s->server->shard_count);
}

static void on_link_hello(void *owner, node_id to, struct msg_hello *ret)
{
	greeting_fill(owner, ret);
	ret->marks = progress_greet(owner, to, /* reply: */ false);
}

static enum kv_status on_link_greeted(void *owner, const struct msg_hello *reply, struct error *err)
{
	enum kv_status status = progress_judge(owner, reply, /* reply= */ true, err);
	if (status == KV_OK && reply->status == KV_OK)
		channel_hub_link_up(owner, reply->index);
	return status;
}

static struct slice on_link_name(void *owner, node_id index)
{
	/* The link of a removed node may lead to one that is being added. */
	const struct node_core *core = ((struct shard *)owner)->node.core;
	return node_core_has(core, index) ? node_core_name_of(core, index) : slice_of(NULL, 0);
}

static void on_rejected(void *owner, node_id index, struct slice why)
{
	server_reject(((struct shard *)owner)->server, index, on_link_name(owner, index), why);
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
	channel_hub_link_failed(s, index);
	struct failure *f = xcalloc(1, sizeof *f);
	*f = (struct failure){.item.run = failure_run, .shard = s, .index = index};
	snprintf(f->why, sizeof f->why, "%s", why);
	loop_post(&s->loop, &f->item);
}

const struct peer_events native_peer_events = {.dialling = on_dialling,
					       .hello = on_link_hello,
					       .greeted = on_link_greeted,
					       .name = on_link_name,
					       .rejected = on_rejected,
					       .failed = on_failed};
