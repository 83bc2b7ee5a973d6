/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/session/resp_notify.h"

#include "base/hash.h"
#include "server/access/check.h"
#include "server/redis/session/resp_channel.h"
#include "server/redis/syntax/resp_classes.h"
#include "server/shard/gate.h"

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
	resp_watch_leave(&sub->watcher);
	ilist_remove(&sub->link);
	s->notify.held -= sub->scope.watched;
	budget_refund(&s->shard->server->budget, BUDGET_KEPT, sub->size);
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

static void put_head(const struct resp_subscription *sub, struct slice channel, struct buf *out)
{
	static const char *const kinds[] = {
		[TOPIC_CHANNEL] = "message", [TOPIC_PATTERN] = "pmessage", [TOPIC_SHARD_CHANNEL] = "smessage"};
	resp_notify_begin(out, sub->session->resp3, sub->glob ? 4 : 3, kinds[sub->kind]);
	if (sub->glob)
		resp_reply_bulk(out, sub->name);
	resp_reply_bulk(out, channel);
}

static void put_message(const struct resp_subscription *sub, struct slice channel, struct slice payload,
			struct buf *out)
{
	put_head(sub, channel, out);
	resp_reply_bulk(out, payload);
}

bool resp_notify_is_reserved(struct slice channel)
{
	struct slice head = slice_of(channel.data, MIN(channel.size, strlen(RESP_KEYSPACE)));
	return slice_equal(head, slice_str(RESP_KEYSPACE)) || slice_equal(head, slice_str(RESP_KEYEVENT));
}

/* ---- Watches ---- */

struct msg_request resp_notify_request(const struct resp_subscription *sub)
{
	return resp_watch_request(&sub->scope, sub->id, slice_of(NULL, 0));
}

static void end_connection(struct resp_session *s, const char *code, struct slice why)
{
	if (s->notify.verdict.size == 0)
		resp_reply_error(&s->notify.verdict, "%s the subscription has ended: %.*s", code, (int)why.size,
				 (const char *)why.data);
	loop_timer_set(&s->notify.timer, 0);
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

static void put_notices(const struct resp_subscription *sub, const struct resp_watch_page *page, struct buf *out)
{
	if (sub->scope.is_wildcard && !resp_notify_covers_wildcards(sub->session->shard->server))
		return;
	for (uint32_t i = 0; i < page->count; i++) {
		const struct resp_notice *n = &page->notices[i];
		if (sub->glob ? resp_glob_match(sub->glob, n->channel) : slice_equal(sub->name, n->channel))
			put_message(sub, n->channel, n->payload, out);
	}
}

static bool is_listening(const struct resp_session *s)
{
	return resp_session_is_open(s) && s->notify.verdict.size == 0;
}

/* The grant is checked for each message, because the connection may have logged in as another user. */
static bool on_page(struct resp_watcher *m, const struct resp_watch_page *page)
{
	struct resp_subscription *sub = container_of(m, struct resp_subscription, watcher);
	struct resp_session *s = sub->session;
	CLEANUP(buf_release) struct buf out = BUF_INIT;
	if (sub->state == SUBSCRIPTION_REMOVED) {
		free_subscription(sub);
		return false;
	}
	if (!page->code)
		put_notices(sub, page, &out);
	if (out.size == 0 && !page->checks_grants && !page->code)
		return false;
	if (is_listening(s) && is_granted(sub) && page->code)
		end_connection(s, page->code, page->why);
	if (!is_listening(s)) {
		resp_watch_leave(m);
		return false;
	}
	if (s->output) /* the core answered while a command was running */
		buf_append_slice(s->output, buf_slice(&out));
	else if (out.size > 0)
		conn_send_bytes(s->conn, buf_slice(&out));
	return out.size > 0;
}

static bool may_poll(struct resp_watcher *m)
{
	struct resp_subscription *sub = container_of(m, struct resp_subscription, watcher);
	struct resp_session *s = sub->session;
	const struct msg poll = {.opcode = OP_WATCH, .id = 1, .request = resp_notify_request(sub)};
	struct error err;
	uint32_t wait_ms;
	if (!is_listening(s) || conn_is_backlogged(s->conn))
		return false;
	enum kv_status status = gate_check(s->shard, &s->caller, &poll, /* paid= */ false, &err, &wait_ms);
	if (status != KV_OK && status != KV_THROTTLED)
		end_connection(s, "NOPERM", slice_str(err.message));
	return status == KV_OK;
}

static void join_watch(struct resp_subscription *sub)
{
	static const struct resp_watch_events events = {.may_poll = may_poll, .page = on_page};
	resp_watch_join(sub->session->shared, &sub->watcher, &sub->scope, sub->id, buf_slice(&sub->cursor),
			&events);
	buf_release(&sub->cursor);
}

static void on_timer(void *data)
{
	struct resp_session *s = data;
	struct resp_notify *n = &s->notify;
	if (n->verdict.size == 0 || !resp_session_is_open(s))
		return;
	resp_session_count_error(s, &n->verdict);
	if (ilist_is_empty(&s->calls)) /* or the client would take it for a reply */
		conn_send_bytes(s->conn, buf_slice(&n->verdict));
	conn_finish(s->conn);
}

/* ---- Wildcards ---- */

bool resp_notify_covers_wildcards(const struct server *server)
{
	return server->config->redis_notify_wildcards || resp_classes_are_on(server->resp->notify_classes);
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
	join_watch(sub);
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

uint32_t resp_notify_classes(const struct resp_session *s)
{
	return s->notify.own_classes ? s->notify.own_classes : s->shard->server->resp->notify_classes;
}

void resp_notify_configure(struct server *server, uint32_t classes)
{
	if (resp_classes_are_on(atomic_exchange(&server->resp->notify_classes, classes)) ||
	    !resp_classes_are_on(classes))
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

/** A large MESSAGE that has an OWNER is not copied. */
static void send_message(const struct resp_subscription *sub, struct slice channel, struct slice message,
			 struct outq_share *owner)
{
	struct resp_session *s = sub->session;
	if (!resp_session_is_open(s))
		return;

	/* That output ends with a whole reply. */
	if (s->output) {
		put_message(sub, channel, message, s->output);
		return;
	}

	if (!conn_admit_push(s->conn, sub->name.size + channel.size + message.size))
		return;

	struct buf *out = conn_output_open(s->conn);
	if (owner && message.size > MEMORY_TRIFLE_SIZE) {
		put_head(sub, channel, out);
		buf_printf(out, "$%zu\r\n", message.size);
		conn_output_close(s->conn);
		conn_send_shared(s->conn, owner, message);
		buf_append_slice(conn_output_open(s->conn), slice_str("\r\n"));
	} else {
		put_message(sub, channel, message, out);
	}
	conn_output_close(s->conn);
}

/* The grant is checked for each message, so that a revocation takes effect at once. */
static void on_message(struct topic_member *m, struct slice channel, struct slice message, struct outq_share *owner)
{
	const struct resp_subscription *sub = container_of(m, struct resp_subscription, member);
	struct resp_session *s = sub->session;
	struct error err;
	if (sub->state != SUBSCRIPTION_ACTIVE || !is_listening(s))
		return;
	if (resp_channel_check(s, channel, &err) != KV_OK)
		end_connection(s, "NOPERM", slice_str(err.message));
	else
		send_message(sub, channel, message, owner);
}

void resp_notify_send(const struct resp_subscription *sub, struct slice channel, struct slice message)
{
	send_message(sub, channel, message, /* owner= */ NULL);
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
	loop_timer_init(&s->notify.timer, &s->shard->loop, on_timer, s);
}

void resp_notify_stop(struct resp_session *s)
{
	const struct ilist *listed = &s->notify.listed;
	for (struct ilink *link = ilist_first(listed); link; link = ilist_next(listed, link))
		resp_watch_leave(&container_of(link, struct resp_subscription, link)->watcher);
	for (struct resp_subscription *sub; (sub = first_of(&s->notify.removed));)
		free_subscription(sub);
}

void resp_notify_release(struct resp_session *s)
{
	resp_notify_remove_all(s);
	KV_ASSERT(ilist_is_empty(&s->notify.removed));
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
	size_t size =
		memory_for(s, name, glob) + (scope->watched || scope->is_wildcard ? resp_watch_size(scope) : 0);
	if ((scope->watched && s->notify.held >= CONN_POLLS_MAX) || !budget_may_keep(conn_budget(s->conn), size)) {
		free(glob);
		return NULL;
	}
	budget_charge(conn_budget(s->conn), BUDGET_KEPT, size);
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
		join_watch(sub);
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
	ilist_remove(&sub->link);
	ilist_push_back(&n->removed, &sub->link);
	if (resp_watch_try_leave(&sub->watcher))
		free_subscription(sub);
}

void resp_notify_remove_all(struct resp_session *s)
{
	for (struct resp_subscription *sub; (sub = first_of(&s->notify.listed));)
		resp_notify_remove(sub);
}
