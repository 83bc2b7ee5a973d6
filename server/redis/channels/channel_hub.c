/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/channels/channel_hub.h"

#include "base/clock.h"
#include "base/klog.h"
#include "replication/peers/detector.h"
#include "server/link/peerq.h"
#include "server/redis/shared/resp_shared.h"
#include "server/redis/syntax/resp_limits.h"

#define RESP_PUBLISH_WINDOW_SIZE (8u << 20)   /* bytes of a node's messages that other nodes have yet to confirm */
#define RESP_LISTEN_US           USEC_PER_SEC /* between two LISTENs */
#define RESP_LISTEN_LEASE_US     (10 * USEC_PER_SEC)
#define RESP_LISTEN_IDLE_US  (60 * USEC_PER_SEC)   /* a node listens this long after its last subscriber has left */
#define RESP_CHANNEL_TICK_US (100 * USEC_PER_MSEC) /* between checks while requests wait for other nodes */
#define CUT_OFF_TEXT         "the node cannot reach half of the cluster; connect to another node"
#define LOG_INTERVAL_US      (10 * USEC_PER_SEC)

_Static_assert(RESP_PUBLISH_WINDOW_SIZE + VALUE_SIZE_MAX <= PEERQ_SIZE_MAX, "a healthy link drops no message");

enum peer_link_state {
	PEER_LINK_UNTRIED,
	PEER_LINK_UP,
	PEER_LINK_FAILED,
};

struct channel_peer {
	enum peer_link_state link;
	usec_t lease_us;        /* it gets this node's messages until then */
	usec_t heard_us;        /* its last message about channels */
	uint64_t run, sequence; /* of its last message */
	bool sends;             /* it has answered a LISTEN since this node began to listen */
	bool cut;               /* it is alive, but does not answer here */
};

struct channel_hub {
	struct budget *budget;
	struct shard *shard; /* 0 */
	struct topics *topics;
	channel_clients_fn *serve_clients;
	bool shard_listens[SHARDS_MAX]; /* each for the thread of that shard */
	struct loop_timer timer;
	usec_t due_us;
	uint64_t last_id;
	struct channel_peer peers[NODES_MAX];

	/* As a publisher. */
	uint64_t run, sequence;
	struct ilist queued, flying; /* of all but LISTEN, oldest first */
	struct hmap flying_by_id;
	size_t flying_size;
	_Atomic usec_t lease_us; /* the latest of all peers, for any thread */

	/* As a listener. */
	bool listening;
	uint64_t first_id;    /* of a LISTEN since it began */
	usec_t renew_us;      /* when the next ones are due */
	usec_t needed_us;     /* when it last had subscribers */
	struct ilist waiting; /* of LISTEN, oldest first */
};

static struct channel_request *request_at(struct ilink *link)
{
	return link ? container_of(link, struct channel_request, link) : NULL;
}

/* ---- Other nodes ---- */

/** The first other node of the map, or the one after AFTER; NULL at the end. Its state is at most 100 ms old. */
static const struct status_peer *next_peer(const struct channel_hub *hub, const struct status_peer *after)
{
	const struct core_stats *core = &hub->shard->status.core;
	for (const struct status_peer *p = after ? after + 1 : core->peers; p < core->peers + core->peer_count;
	     p++) {
		if (p->state != PEER_SELF)
			return p;
	}
	return NULL;
}

/** The failure detector takes a second to trust a node that is back, which may have subscribers by then. */
static bool is_alive(const struct channel_hub *hub, const struct status_peer *p, usec_t now_us)
{
	usec_t heard_us = hub->peers[p->index].heard_us;
	return p->state != PEER_DOWN || (heard_us != 0 && now_us < heard_us + PING_DOWN_US);
}

static bool will_reply(const struct channel_hub *hub, const struct status_peer *p, usec_t now_us)
{
	return hub->peers[p->index].link != PEER_LINK_FAILED && is_alive(hub, p, now_us);
}

static void grant_lease(struct channel_hub *hub, struct channel_peer *peer, usec_t now_us)
{
	hub->lease_us = peer->lease_us = now_us + RESP_LISTEN_LEASE_US;
}

static bool is_cut_off(const struct channel_hub *hub, usec_t now_us)
{
	uint32_t alive = 1, dead = 0;
	for (const struct status_peer *p = NULL; (p = next_peer(hub, p));) {
		alive += is_alive(hub, p, now_us);
		dead += !is_alive(hub, p, now_us);
	}
	return alive < dead;
}

/* ---- To the shards ---- */

static void request_free(struct channel_request *r)
{
	budget_refund(r->hub->budget, BUDGET_REPLIES, r->size);
	buf_release(&r->rows);
	free(r);
}

static void run_done(struct loop_item *item, bool live)
{
	struct channel_request *r = container_of(item, struct channel_request, item);
	const struct channel_asker *asker = &r->asker;
	if (live && r->msg.opcode == OP_LISTEN && !r->failure)
		r->hub->shard_listens[asker->shard->index] = true;
	if (live && conn_find(&asker->shard->conns, asker->conn))
		asker->done(r);
	request_free(r);
}

static void finish(struct channel_request *r, const char *failure)
{
	if (ilink_is_linked(&r->link))
		ilist_remove(&r->link);
	r->failure = failure;
	r->item.run = run_done;
	if (r->asker.done)
		loop_post(&r->asker.shard->loop, &r->item);
	else
		request_free(r);
}

struct loss {
	struct loop_item item;
	struct channel_hub *hub;
	struct shard *shard;
	const char *why;
};

static void run_loss(struct loop_item *item, bool live)
{
	struct loss *loss = container_of(item, struct loss, item);
	if (live) {
		loss->hub->shard_listens[loss->shard->index] = false;
		topics_lose(loss->hub->topics, loss->shard, loss->why);
	}
	free(loss);
}

/** Ends the subscriptions that the shards have confirmed by the time that this reaches them. WHY is static. */
static void disconnect_subscribers(struct channel_hub *hub, const char *why)
{
	static struct log_limit limit;
	const struct server *server = hub->shard->server;
	uint64_t suppressed;
	if (!hub->listening)
		return;
	if (ilist_is_empty(&hub->waiting) && !topics_is_empty(hub->topics) &&
	    log_limit_pass(&limit, clock_mono_us(), LOG_INTERVAL_US, &suppressed))
		log_warn("redis.subscribers_dropped", L_STR("reason", why), L_U64("suppressed", suppressed));
	for (uint32_t i = 0; i < server->shard_count; i++) {
		struct loss *loss = xmalloc(sizeof *loss);
		*loss = (struct loss){.item.run = run_loss, .hub = hub, .shard = server->shards[i], .why = why};
		loop_post(&loss->shard->loop, &loss->item);
	}
}

/* ---- PUBLISH and questions ---- */

static void set_awaited(struct channel_request *r, node_id node, bool awaited)
{
	uint64_t bit = UINT64_C(1) << node % 64;
	r->awaited[node / 64] = awaited ? r->awaited[node / 64] | bit : r->awaited[node / 64] & ~bit;
}

static bool is_answered(const struct channel_request *r)
{
	uint64_t any = 0;
	for (size_t i = 0; i < ARRAY_SIZE(r->awaited); i++)
		any |= r->awaited[i];
	return any == 0;
}

static void land(struct channel_hub *hub, struct channel_request *r)
{
	hmap_remove(&hub->flying_by_id, &r->by_id);
	hub->flying_size -= r->size;
	finish(r, NULL);
}

static void launch(struct channel_hub *hub, struct channel_request *r, usec_t now_us)
{
	r->msg.id = ++hub->last_id;
	r->due_us = now_us + RESP_PUBLISH_US;
	if (r->msg.opcode == OP_PUBLISH) {
		r->msg.channel.run = hub->run;
		r->msg.channel.sequence = ++hub->sequence;
		r->count = topics_deliver(hub->topics, &r->msg.channel);
	} else if (r->msg.opcode == OP_TOPICS) {
		r->truncated = !topics_list(hub->topics, &r->msg.channel, &r->rows);
	}
	for (const struct status_peer *p = NULL; (p = next_peer(hub, p));) {
		const struct channel_peer *peer = &hub->peers[p->index];
		bool listens = peer->link == PEER_LINK_UNTRIED || now_us < peer->lease_us;
		if (!listens && r->msg.opcode != OP_REDIS_CLIENTS)
			continue;
		peer_send(&hub->shard->peers, p->index, &r->msg);
		set_awaited(r, p->index, will_reply(hub, p, now_us));
	}
	ilist_push_back(&hub->flying, &r->link);
	hmap_add(&hub->flying_by_id, &r->by_id, r->msg.id);
	hub->flying_size += r->size;
	if (is_answered(r))
		land(hub, r);
}

static void take_reply(struct channel_hub *hub, node_id from, const struct msg *m)
{
	struct hmap_node *node = hmap_first_same(&hub->flying_by_id, m->id);
	struct channel_request *r = node ? container_of(node, struct channel_request, by_id) : NULL;
	if (!r || r->msg.opcode != m->opcode)
		return;
	r->count += m->channel.count;
	r->truncated |= m->channel.truncated || r->rows.size + m->channel.value.size > RESP_LIST_SIZE_MAX;
	if (!r->truncated)
		buf_append_slice(&r->rows, m->channel.value);
	set_awaited(r, from, false);
	if (is_answered(r))
		land(hub, r);
}

/** A node that is not waited for either gets the message late, or notices the gap. */
static void give_up_waiting(struct channel_hub *hub, usec_t now_us)
{
	for (struct channel_request *r = request_at(ilist_first(&hub->flying)), *next; r; r = next) {
		next = request_at(ilist_next(&hub->flying, &r->link));
		for (const struct status_peer *p = NULL; (p = next_peer(hub, p));) {
			if (!will_reply(hub, p, now_us))
				set_awaited(r, p->index, false);
		}
		if (is_answered(r) || now_us >= r->due_us)
			land(hub, r);
	}
}

/* ---- LISTEN ---- */

static void begin_listening(struct channel_hub *hub)
{
	hub->listening = true;
	hub->first_id = hub->last_id + 1;
	hub->renew_us = 0;
	for (size_t i = 0; i < NODES_MAX; i++)
		hub->peers[i].sends = false;
}

static void stop_listening(struct channel_hub *hub, const char *why)
{
	disconnect_subscribers(hub, why);
	hub->listening = false;
	for (struct channel_request *r; (r = request_at(ilist_first(&hub->waiting)));)
		finish(r, why);
}

static void renew_leases(struct channel_hub *hub, usec_t now_us)
{
	const struct msg m = {.opcode = OP_LISTEN, .id = ++hub->last_id};
	for (const struct status_peer *p = NULL; (p = next_peer(hub, p));)
		peer_send(&hub->shard->peers, p->index, &m);
	hub->renew_us = now_us + (ilist_is_empty(&hub->waiting) ? RESP_LISTEN_US : RESP_CHANNEL_TICK_US);
}

static bool hears_everybody(const struct channel_hub *hub, usec_t now_us)
{
	for (const struct status_peer *p = NULL; (p = next_peer(hub, p));) {
		if (!hub->peers[p->index].sends && will_reply(hub, p, now_us))
			return false;
	}
	return true;
}

static void check_listening(struct channel_hub *hub, usec_t now_us)
{
	for (const struct status_peer *p = NULL; (p = next_peer(hub, p));) {
		struct channel_peer *peer = &hub->peers[p->index];
		bool cut = p->link_bad && !is_alive(hub, p, now_us);
		if (cut && !peer->cut && peer->sends)
			disconnect_subscribers(hub, "the node has lost its link to another node");
		peer->cut = cut;
	}
	if (!topics_is_empty(hub->topics))
		hub->needed_us = now_us;
	if (is_cut_off(hub, now_us))
		stop_listening(hub, CUT_OFF_TEXT);
	else if (now_us >= hub->needed_us + RESP_LISTEN_IDLE_US)
		stop_listening(hub, "the node had just stopped listening; subscribe again");
}

/** FROM has published SEQUENCE messages. False if that is no news. */
static bool advance(struct channel_hub *hub, node_id from, const struct msg *m)
{
	struct channel_peer *peer = &hub->peers[from];
	if (peer->run != m->channel.run)
		peer->sequence = 0;
	peer->run = m->channel.run;
	if (m->channel.sequence <= peer->sequence)
		return false;
	if (m->channel.sequence - peer->sequence > (m->opcode == OP_PUBLISH))
		disconnect_subscribers(hub, "messages from another node were lost");
	peer->sequence = m->channel.sequence;
	return true;
}

/* ---- Events ---- */

/** Does what is due after any event. */
static void settle(struct channel_hub *hub, usec_t now_us)
{
	struct channel_request *r;
	while (hub->flying_size < RESP_PUBLISH_WINDOW_SIZE && (r = request_at(ilist_pop_front(&hub->queued))))
		launch(hub, r, now_us);
	if (hub->listening && now_us >= hub->renew_us)
		renew_leases(hub, now_us);
	while ((r = request_at(ilist_first(&hub->waiting)))) {
		bool heard = hears_everybody(hub, now_us);
		if (!heard && now_us < r->due_us)
			break;
		finish(r, heard ? NULL : "another node does not respond; subscribe again");
	}
	bool busy = !ilist_is_empty(&hub->flying) || !ilist_is_empty(&hub->waiting);
	usec_t due_us = busy ? now_us + RESP_CHANNEL_TICK_US : hub->listening ? hub->renew_us : USEC_NEVER;
	if (due_us < hub->due_us) {
		hub->due_us = due_us;
		loop_timer_set(&hub->timer, due_us);
	}
}

static void on_timer(void *data)
{
	struct channel_hub *hub = data;
	usec_t now_us = clock_mono_us();
	hub->due_us = USEC_NEVER;
	give_up_waiting(hub, now_us);
	if (hub->listening)
		check_listening(hub, now_us);
	settle(hub, now_us);
}

static void take_request(struct channel_hub *hub, struct channel_request *r, usec_t now_us)
{
	if (r->asker.done && is_cut_off(hub, now_us)) {
		finish(r, CUT_OFF_TEXT);
	} else if (r->msg.opcode == OP_LISTEN) {
		if (!hub->listening)
			begin_listening(hub);
		hub->needed_us = now_us;
		r->due_us = now_us + RESP_DEADLINE_US;
		ilist_push_back(&hub->waiting, &r->link);
	} else {
		ilist_push_back(&hub->queued, &r->link);
	}
}

static void take_message(struct channel_hub *hub, node_id from, const struct msg *m, usec_t now_us)
{
	struct channel_peer *peer = &hub->peers[from];
	struct msg reply = {.opcode = m->opcode, .reply = true, .id = m->id};
	CLEANUP(buf_release) struct buf rows = BUF_INIT;
	peer->heard_us = now_us;
	if (m->reply && m->opcode == OP_LISTEN) {
		advance(hub, from, m);
		peer->sends |= m->id >= hub->first_id && m->id <= hub->last_id;
	} else if (m->reply) {
		take_reply(hub, from, m);
	} else if (m->opcode == OP_LISTEN) {
		grant_lease(hub, peer, now_us);
		reply.channel = (struct msg_channel){.run = hub->run, .sequence = hub->sequence};
	} else if (m->opcode == OP_TOPICS) {
		reply.channel.truncated = !topics_list(hub->topics, &m->channel, &rows);
		reply.channel.value = buf_slice(&rows);
	} else if (m->opcode == OP_REDIS_CLIENTS) {
		hub->serve_clients(hub->shard, from, m);
		return;
	} else if (advance(hub, from, m)) {
		reply.channel.count = topics_deliver(hub->topics, &m->channel);
	}
	if (!m->reply)
		peer_send(&hub->shard->peers, from, &reply);
}

static void run_request(struct loop_item *item, bool live)
{
	struct channel_request *r = container_of(item, struct channel_request, item);
	struct channel_hub *hub = r->hub;
	if (!live) {
		request_free(r);
		return;
	}
	usec_t now_us = clock_mono_us();
	take_request(hub, r, now_us);
	settle(hub, now_us);
}

/** A copy of M. It counts like a reply, so commands that could make more of them wait while they pile up. */
static struct channel_request *request_new(struct channel_hub *hub, const struct msg *m)
{
	struct slice name = m->channel.name, value = m->channel.value;
	size_t size = sizeof(struct channel_request) + name.size + value.size;
	budget_charge(hub->budget, BUDGET_REPLIES, size);
	struct channel_request *r = xmalloc(size);
	*r = (struct channel_request){.hub = hub, .msg = *m, .size = size};
	r->msg.value_in = NULL;
	r->msg.channel.name.data = name.size > 0 ? memcpy(r->bytes, name.data, name.size) : r->bytes;
	if (value.size > 0)
		r->msg.channel.value.data = memcpy(r->bytes + name.size, value.data, value.size);
	return r;
}

void channel_hub_ask(struct channel_hub *hub, const struct channel_asker *asker, uint16_t opcode,
		     const struct msg_channel *body)
{
	KV_ASSERT(asker->done || opcode == OP_PUBLISH);
	struct channel_request *r = request_new(hub, &(struct msg){.opcode = opcode, .channel = *body});
	r->asker = *asker;
	r->item.run = run_request;
	loop_post(&hub->shard->loop, &r->item);
}

static void run_message(struct loop_item *item, bool live)
{
	struct channel_request *r = container_of(item, struct channel_request, item);
	if (live && node_core_has(r->hub->shard->node.core, r->from)) {
		usec_t now_us = clock_mono_us();
		take_message(r->hub, r->from, &r->msg, now_us);
		settle(r->hub, now_us);
	}
	request_free(r);
}

/* The publisher's window bounds what it can send. A node without the port publishes nothing. */
void channel_hub_hear(struct shard *s, node_id from, const struct msg *m)
{
	struct channel_hub *hub = s->server->resp ? s->server->resp->channels : NULL;
	struct channel_request *r = hub && from < NODES_MAX ? request_new(hub, m) : NULL;
	if (r) {
		r->from = from;
		r->item.run = run_message;
		loop_post(&hub->shard->loop, &r->item);
	} else if (!hub && !m->reply) {
		peer_send(&s->peers, from, &(struct msg){.opcode = m->opcode, .reply = true, .id = m->id});
	}
}

static struct channel_peer *peer_of_link(const struct shard *s, node_id node)
{
	return s->index == 0 && s->server->resp && node < NODES_MAX ? &s->server->resp->channels->peers[node]
								    : NULL;
}

/* The node may have been listening to an earlier run of this one. */
void channel_hub_link_up(struct shard *s, node_id node)
{
	struct channel_peer *peer = peer_of_link(s, node);
	if (!peer)
		return;
	peer->link = PEER_LINK_UP;
	grant_lease(s->server->resp->channels, peer, clock_mono_us());
}

void channel_hub_link_failed(struct shard *s, node_id node)
{
	struct channel_peer *peer = peer_of_link(s, node);
	if (peer)
		peer->link = PEER_LINK_FAILED;
}

/* ---- Life cycle ---- */

struct channel_hub *channel_hub_new(struct server *server, channel_clients_fn *serve_clients)
{
	struct channel_hub *hub = xcalloc(1, sizeof *hub);
	hub->budget = &server->budget;
	hub->shard = server->shards[0];
	hub->topics = topics_new(server);
	hub->serve_clients = serve_clients;
	hub->due_us = USEC_NEVER;
	hub->lease_us = clock_mono_us() + RESP_LISTEN_LEASE_US; /* for the links that are untried */
	hub->run = rng_entropy() | 1;
	hub->last_id = rng_entropy() >> 1; /* replies to an earlier run may still arrive */
	ilist_init(&hub->queued);
	ilist_init(&hub->flying);
	ilist_init(&hub->waiting);
	loop_timer_init(&hub->timer, &hub->shard->loop, on_timer, hub);
	return hub;
}

void channel_hub_stop(struct channel_hub *hub)
{
	struct ilist *const lists[] = {&hub->queued, &hub->flying, &hub->waiting};
	for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
		for (struct channel_request *r; (r = request_at(ilist_first(lists[i])));)
			finish(r, "the node is shutting down");
	}
	loop_timer_release(&hub->timer);
}

void channel_hub_free(struct channel_hub *hub)
{
	hmap_release(&hub->flying_by_id);
	topics_free(hub->topics);
	free(hub);
}

struct topics *channel_hub_topics(struct channel_hub *hub) { return hub->topics; }

bool channel_hub_is_listening(const struct channel_hub *hub, const struct shard *s)
{
	return hub->shard_listens[s->index];
}

bool channel_hub_has_listeners(const struct channel_hub *hub) { return clock_mono_us() < hub->lease_us; }
