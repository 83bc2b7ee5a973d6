/* SPDX-License-Identifier: Apache-2.0 */
#include "server/resp/session/resp_notify.h"

#include "base/clock.h"
#include "base/hash.h"
#include "proto/retry.h"
#include "server/access/check.h"
#include "server/resp/engine/resp_request.h"
#include "server/resp/session/resp_channel.h"
#include "server/shard/gate.h"

#define RESP_NOTIFY_PAGE_ITEMS 256u /* events of one poll */
#define RESP_NOTIFY_TRIES      8u   /* failed polls, over at least RESP_DEADLINE_US, that end a connection */
#define RESP_NOTIFY_PARK_MS    10000u
#define RESP_NOTIFY_PAUSE_US   (100 * USEC_PER_MSEC) /* after a poll failed or had to wait */

static struct resp_subscription *first_of(const struct ilist *list)
{
	struct ilink *link = ilist_first(list);
	return link ? container_of(link, struct resp_subscription, link) : NULL;
}

static struct topics *topics_of(const struct resp_session *s)
{
	return channel_hub_topics(s->shard->server->resp->channels);
}

/* Its topic has a copy of the name and the pattern, unless another subscription shares it. */
static size_t memory_for(const struct resp_session *s, struct slice name, const struct resp_glob *glob)
{
	return sizeof(struct resp_subscription) + topics_overhead(topics_of(s)) +
	       2 * (name.size + (glob ? resp_glob_size(glob) : 0));
}

static void free_subscription(struct resp_subscription *sub)
{
	struct resp_session *s = sub->session;
	ilist_remove(&sub->link);
	s->notify.held -= sub->scope.watched;
	budget_give(&s->shard->server->budget, sub->size);
	free(sub->glob);
	buf_release(&sub->cursor);
	free(sub);
}

/* ---- Messages ---- */

void resp_notify_begin(struct buf *out, bool resp3, size_t count, const char *kind)
{
	buf_printf(out, "%c%zu\r\n", resp3 ? '>' : '*', count);
	resp_reply_text(out, kind);
}

static void put_message(const struct resp_subscription *sub, struct slice channel, struct slice payload,
			struct buf *out)
{
	static const char *const kinds[] = {
		[TOPIC_CHANNEL] = "message", [TOPIC_PATTERN] = "pmessage", [TOPIC_SHARD_CHANNEL] = "smessage"};
	resp_notify_begin(out, sub->session->resp3, sub->glob ? 4 : 3, kinds[sub->kind]);
	if (sub->glob)
		resp_reply_bulk(out, sub->name);
	resp_reply_bulk(out, channel);
	resp_reply_bulk(out, payload);
}

bool resp_notify_is_reserved(struct slice channel)
{
	struct slice head = slice_of(channel.data, MIN(channel.size, strlen(RESP_KEYSPACE)));
	return slice_equal(head, slice_str(RESP_KEYSPACE)) || slice_equal(head, slice_str(RESP_KEYEVENT));
}

/** Appends the message that Redis would publish on KIND's channel for SUBJECT, if SUB listens to it. */
static void publish(const struct resp_subscription *sub, const char *kind, struct slice subject,
		    struct slice payload, struct buf *out)
{
	CLEANUP(buf_release) struct buf channel = BUF_INIT;
	buf_printf(&channel, "%s%s__:", kind, sub->scope.database);
	buf_append_slice(&channel, subject);
	if (sub->glob ? resp_glob_match(sub->glob, buf_slice(&channel))
		      : slice_equal(sub->name, buf_slice(&channel)))
		put_message(sub, buf_slice(&channel), payload, out);
}

/** False at a gap in the events. */
static bool deliver(const struct resp_subscription *sub, const struct msg_result *page)
{
	static const char *const names[] = {
		[WATCH_PUT] = "set", [WATCH_DELETE] = "del", [WATCH_EXPIRE] = "expired"};
	struct resp_session *s = sub->session;
	CLEANUP(buf_release) struct buf out = BUF_INIT;
	if (sub->scope.is_wildcard && !resp_notify_covers_wildcards(s->shard->server))
		return true;
	for (const struct scan_item *item = page->items; item && item < page->items + page->item_count; item++) {
		if (item->event == WATCH_RESYNC)
			return false;
		if (!watch_event_has_key(item->event))
			continue;
		publish(sub, RESP_KEYSPACE, item->key, slice_str(names[item->event]), &out);
		publish(sub, RESP_KEYEVENT, slice_str(names[item->event]), item->key, &out);
	}
	if (s->output) /* the core answered while a command was running */
		buf_append_slice(s->output, buf_slice(&out));
	else if (out.size > 0)
		conn_send_bytes(s->conn, buf_slice(&out));
	return true;
}

/* ---- Polls ---- */

struct msg_request resp_notify_request(const struct resp_subscription *sub)
{
	return (struct msg_request){.bucket = sub->scope.bucket,
				    .prefix = sub->scope.prefix,
				    .cursor = buf_slice(&sub->cursor),
				    .limit = RESP_NOTIFY_PAGE_ITEMS,
				    .deadline_ms = RESP_NOTIFY_PARK_MS,
				    .range.keys_only = true,
				    .watch = {.id = sub->id, .one_key = sub->scope.one_key}};
}

static void end_connection(struct resp_session *s, const char *code, struct slice why)
{
	if (s->notify.verdict.size == 0)
		resp_reply_error(&s->notify.verdict, "%s the subscription has ended: %.*s", code, (int)why.size,
				 (const char *)why.data);
	loop_timer_set(&s->notify.timer, 0);
}

static void make_due(struct resp_subscription *sub, usec_t due_us)
{
	ilist_push_back(&sub->session->notify.due, &sub->due_link);
	if (sub->session->notify.verdict.size == 0)
		loop_timer_set(&sub->session->notify.timer, due_us);
}

static bool is_granted(struct resp_subscription *sub)
{
	struct resp_session *s = sub->session;
	const struct msg m = {.opcode = OP_WATCH, .request = resp_notify_request(sub)};
	struct error err;
	if (access_check(&s->caller, node_core_catalog(s->shard->node.core), &m, &err) == KV_OK)
		return true;
	end_connection(s, "NOPERM", slice_str(err.message));
	return false;
}

/* A node that cannot serve its watches for long sends the subscriber to another one. */
static void take_failure(struct resp_subscription *sub, const struct msg_result *result)
{
	usec_t now_us = clock_mono_us();
	bool passing = result->status == KV_DEADLINE || retry_answer(RETRY_READ, result->status, false);
	if (sub->failures++ == 0)
		sub->failing_us = now_us;
	/* Time alone does not tell, because a slow subscriber is not polled. */
	if (passing && (now_us - sub->failing_us < RESP_DEADLINE_US || sub->failures < RESP_NOTIFY_TRIES))
		make_due(sub, now_us + RESP_NOTIFY_PAUSE_US);
	else
		end_connection(sub->session, passing ? "TRYAGAIN" : "ERR",
			       result->message.size > 0 ? result->message : slice_str(status_text(result->status)));
}

static void on_page(struct resp_request *r, const struct msg *reply)
{
	struct resp_subscription *sub = r->owner;
	struct resp_session *s = sub->session;
	KV_ASSERT(sub->parked);
	sub->parked = false;
	if (sub->state == SUBSCRIPTION_REMOVED) {
		free_subscription(sub);
		return;
	}
	/* The connection may have logged in as another user since the poll was sent. */
	if (!resp_session_is_open(s) || s->notify.verdict.size > 0 || !is_granted(sub))
		return;
	if (reply->result.status != KV_OK) {
		take_failure(sub, &reply->result);
	} else if (deliver(sub, &reply->result)) {
		sub->failures = 0;
		buf_clear(&sub->cursor);
		buf_append_slice(&sub->cursor, reply->result.cursor);
		make_due(sub, 0);
	} else {
		end_connection(s, "ERR", slice_str("notifications were lost; subscribe again, and read the keys"));
	}
}

static bool build_poll(struct resp_request *r, struct msg *m)
{
	m->request = resp_notify_request(r->owner);
	return true;
}

/** False if SUB has to wait, and with it the connection's other subscriptions. */
static bool send_poll(struct resp_subscription *sub)
{
	static const struct resp_request_events events = {.build = build_poll, .done = on_page};
	struct resp_session *s = sub->session;
	const struct msg m = {.opcode = OP_WATCH, .id = 1, .request = resp_notify_request(sub)};
	struct error err;
	uint32_t wait_ms;
	if (conn_is_backlogged(s->conn))
		return false;
	enum kv_status status = gate_check(s->shard, &s->caller, &m, /* paid= */ false, &err, &wait_ms);
	if (status != KV_OK && status != KV_THROTTLED)
		end_connection(s, "NOPERM", slice_str(err.message));
	if (status != KV_OK)
		return false;
	ilist_remove(&sub->due_link);
	sub->parked = true;
	struct resp_request *r = resp_request_start(&s->shared->engine, OP_WATCH, &events, sub);
	r->retries = RETRIES_NONE;
	ilist_push_back(&s->requests, &r->link);
	return true;
}

static void on_timer(void *data)
{
	struct resp_session *s = data;
	struct resp_notify *n = &s->notify;
	for (struct ilink *link;
	     resp_session_is_open(s) && n->verdict.size == 0 && (link = ilist_first(&n->due));) {
		if (!send_poll(container_of(link, struct resp_subscription, due_link))) {
			loop_timer_set(&n->timer, clock_mono_us() + RESP_NOTIFY_PAUSE_US);
			break;
		}
	}
	if (n->verdict.size == 0 || !resp_session_is_open(s))
		return;
	if (ilist_is_empty(&s->calls)) /* or the client would take it for a reply */
		conn_send_bytes(s->conn, buf_slice(&n->verdict));
	conn_finish(s->conn);
}

/* ---- Wildcards ---- */

bool resp_notify_covers_wildcards(const struct server *server)
{
	return server->config->redis_notify_wildcards || server->resp->notifies_wildcards;
}

/** A wildcard whose user lacks the grant, or whose connection has no room, goes on with ordinary messages alone. */
static void watch_wildcard(struct resp_subscription *sub)
{
	struct resp_session *s = sub->session;
	const struct msg m = {.opcode = OP_WATCH, .request = resp_notify_request(sub)};
	struct error err;
	if (!sub->scope.is_wildcard || sub->scope.watched || sub->state != SUBSCRIPTION_ACTIVE ||
	    !resp_notify_covers_wildcards(s->shard->server) || s->notify.watches >= RESP_NOTIFY_WATCHES_MAX ||
	    s->notify.held >= CONN_POLLS_MAX ||
	    access_check(&s->caller, node_core_catalog(s->shard->node.core), &m, &err) != KV_OK)
		return;
	sub->scope.watched = true;
	s->notify.watches++;
	s->notify.held++;
	make_due(sub, 0);
}

struct switched_on {
	struct loop_item item;
	struct resp_shard *shared;
};

static void run_switched_on(struct loop_item *item, bool live)
{
	CLEANUP(free_ptr) struct switched_on *on = container_of(item, struct switched_on, item);
	for (struct ilink *at = live ? ilist_first(&on->shared->sessions) : NULL; at;
	     at = ilist_next(&on->shared->sessions, at)) {
		const struct ilist *listed = &container_of(at, struct resp_session, link)->notify.listed;
		for (struct ilink *link = ilist_first(listed); link; link = ilist_next(listed, link))
			watch_wildcard(container_of(link, struct resp_subscription, link));
	}
}

/* Redis sends nothing unless the flags name both a kind of channel and a class of events. */
void resp_notify_configure(struct server *server, struct slice flags)
{
	size_t channels = 0;
	for (size_t i = 0; i < flags.size; i++)
		channels += flags.data[i] == 'K' || flags.data[i] == 'E';
	bool is_on = channels > 0 && channels < flags.size;
	if (atomic_exchange(&server->resp->notifies_wildcards, is_on) || !is_on)
		return;
	for (uint32_t i = 0; i < server->shard_count; i++) {
		struct switched_on *on = xmalloc(sizeof *on);
		*on = (struct switched_on){.item.run = run_switched_on, .shared = &server->resp->shards[i]};
		loop_post(&server->shards[i]->loop, &on->item);
	}
}

/* ---- Channels ---- */

static void on_lost(struct topic_member *m, const char *why)
{
	const struct resp_subscription *sub = container_of(m, struct resp_subscription, member);
	/* The listener of a Sentinel needs its connection most when nodes fail. */
	if (sub->state == SUBSCRIPTION_ACTIVE && !slice_equal(sub->name, slice_str(RESP_SWITCH_MASTER)))
		end_connection(sub->session, "TRYAGAIN", slice_str(why));
}

/* The grant is checked for each message, so that a revocation takes effect at once. */
static void on_message(struct topic_member *m, struct slice channel, struct slice message)
{
	const struct resp_subscription *sub = container_of(m, struct resp_subscription, member);
	struct resp_session *s = sub->session;
	struct error err;
	if (sub->state != SUBSCRIPTION_ACTIVE || !resp_session_is_open(s) || s->notify.verdict.size > 0)
		return;
	if (resp_channel_check(s, channel, &err) != KV_OK)
		end_connection(s, "NOPERM", slice_str(err.message));
	else
		resp_notify_send(sub, channel, message);
}

void resp_notify_send(const struct resp_subscription *sub, struct slice channel, struct slice message)
{
	struct resp_session *s = sub->session;
	if (!resp_session_is_open(s))
		return;
	if (s->output) { /* it ends with a whole reply */
		put_message(sub, channel, message, s->output);
	} else if (conn_can_afford(s->conn, sub->name.size + channel.size + message.size)) {
		put_message(sub, channel, message, conn_output_open(s->conn));
		conn_output_close(s->conn);
	} else {
		conn_note_overrun(s->conn, conn_memory_is_short(s->conn) ? "limits.memory" : "size");
		conn_close(s->conn);
	}
}

bool resp_notify_join(struct resp_subscription *sub)
{
	static const struct topic_events events = {.message = on_message, .lost = on_lost};
	return topics_join(topics_of(sub->session), sub->session->shard, sub->kind, sub->name, &events,
			   &sub->member);
}

/* ---- The list ---- */

void resp_notify_init(struct resp_session *s)
{
	ilist_init(&s->notify.listed);
	ilist_init(&s->notify.removed);
	ilist_init(&s->notify.due);
	loop_timer_init(&s->notify.timer, &s->shard->loop, on_timer, s);
}

void resp_notify_release(struct resp_session *s)
{
	resp_notify_remove_all(s);
	for (struct resp_subscription *sub; (sub = first_of(&s->notify.removed));)
		free_subscription(sub);
	KV_ASSERT(s->notify.held == 0);
	KV_ASSERT(s->notify.cost == 0);
	hmap_release(&s->notify.by_name);
	loop_timer_release(&s->notify.timer);
	buf_release(&s->notify.verdict);
}

struct resp_subscription *resp_notify_find(const struct resp_session *s, enum topic_kind kind, struct slice name)
{
	for (struct hmap_node *n = hmap_first_same(&s->notify.by_name, hash64(name)); n; n = hmap_next_same(n)) {
		struct resp_subscription *sub = container_of(n, struct resp_subscription, node);
		if (sub->kind == kind && slice_equal(sub->name, name))
			return sub;
	}
	return NULL;
}

struct resp_subscription *resp_notify_add(struct resp_session *s, enum topic_kind kind, struct slice name,
					  struct resp_glob *glob, const struct resp_scope *scope)
{
	KV_ASSERT((kind == TOPIC_PATTERN) == (glob != NULL));
	size_t size = memory_for(s, name, glob);
	if ((scope->watched && s->notify.held >= CONN_POLLS_MAX) ||
	    !budget_take_client(&s->shard->server->budget, size)) {
		free(glob);
		return NULL;
	}
	struct resp_subscription *sub = xcalloc(1, sizeof *sub + name.size);
	sub->name = slice_of(memcpy(sub->bytes, name.data, name.size), name.size);
	sub->kind = kind;
	sub->glob = glob;
	sub->size = size;
	sub->scope = *scope;
	if (scope->prefix.size > 0)
		sub->scope.prefix.data = sub->bytes + (scope->prefix.data - name.data);
	sub->session = s;
	sub->id = rng_next(&s->shared->engine.rng) | 1;
	ilist_push_back(&s->notify.listed, &sub->link);
	hmap_add(&s->notify.by_name, &sub->node, hash64(name));
	s->notify.cost += glob ? resp_glob_cost(glob) : 0;
	s->notify.watches += scope->watched;
	s->notify.held += scope->watched;
	return sub;
}

void resp_notify_activate(struct resp_subscription *sub)
{
	KV_ASSERT(sub->state == SUBSCRIPTION_NEW);
	sub->state = SUBSCRIPTION_ACTIVE;
	resp_sentinel_add(sub);
	sub->session->notify.active++;
	sub->session->notify.sharded += sub->kind == TOPIC_SHARD_CHANNEL;
	if (sub->scope.watched)
		make_due(sub, 0);
	else
		watch_wildcard(sub); /* they may have been switched on while it was new */
}

void resp_notify_remove(struct resp_subscription *sub)
{
	struct resp_notify *n = &sub->session->notify;
	KV_ASSERT(sub->state != SUBSCRIPTION_REMOVED);
	n->active -= sub->state == SUBSCRIPTION_ACTIVE;
	n->sharded -= sub->state == SUBSCRIPTION_ACTIVE && sub->kind == TOPIC_SHARD_CHANNEL;
	n->watches -= sub->scope.watched;
	resp_sentinel_remove(sub);
	topics_leave(topics_of(sub->session), sub->session->shard, &sub->member);
	n->cost -= sub->glob ? resp_glob_cost(sub->glob) : 0;
	hmap_remove(&n->by_name, &sub->node);
	sub->state = SUBSCRIPTION_REMOVED;
	if (ilink_is_linked(&sub->due_link))
		ilist_remove(&sub->due_link);
	ilist_remove(&sub->link);
	ilist_push_back(&n->removed, &sub->link);
	if (!sub->parked)
		free_subscription(sub);
}

void resp_notify_remove_all(struct resp_session *s)
{
	for (struct resp_subscription *sub; (sub = first_of(&s->notify.listed));)
		resp_notify_remove(sub);
}
