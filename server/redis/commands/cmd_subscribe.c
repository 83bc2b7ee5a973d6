/* SPDX-License-Identifier: Apache-2.0 */
/*
 * SUBSCRIBE, PSUBSCRIBE, SSUBSCRIBE and their opposites (resp_notify.h). A command establishes its watches, and waits
 * until the node listens to all others, before it confirms anything. So a write or a message that follows the
 * confirmation is never missed.
 */
#include "server/redis/commands/resp_commands.h"
#include "server/redis/session/resp_channel.h"
#include "server/redis/session/resp_gate.h"
#include "server/redis/session/resp_query.h"
#include "server/redis/session/resp_tracking.h"

static struct resp_subscription *next_listed(struct resp_session *s, const struct resp_subscription *after)
{
	struct ilink *link = after ? ilist_next(&s->notify.listed, &after->link) : ilist_first(&s->notify.listed);
	return link ? container_of(link, struct resp_subscription, link) : NULL;
}

static enum topic_kind kind_of(const struct resp_call *call)
{
	if (call->command->flags & RESP_SHARDED)
		return TOPIC_SHARD_CHANNEL;
	return call->command->flags & RESP_PATTERNS ? TOPIC_PATTERN : TOPIC_CHANNEL;
}

static bool is_for_patterns(const struct resp_call *call) { return kind_of(call) == TOPIC_PATTERN; }

/** NAME NULL: there was nothing to unsubscribe from. LEAVING subscriptions are about to be removed. */
static void confirm(struct resp_call *call, const struct slice *name, uint32_t leaving)
{
	const struct resp_notify *n = &call->session->notify;
	call->muted = false; /* it is a message */
	struct buf *out = resp_out(call);
	resp_notify_begin(out, call->session->resp3, 3, call->command->name);
	if (name)
		resp_reply_bulk(out, *name);
	else
		resp_reply_null(out, call->session->resp3);
	resp_reply_integer(out,
			   (kind_of(call) == TOPIC_SHARD_CHANNEL ? n->sharded : n->active - n->sharded) - leaving);
}

/* ---- From a channel to a watch ---- */

static bool skip(struct slice *text, const char *word)
{
	size_t size = strlen(word);
	if (text->size < size || memcmp(text->data, word, size) != 0)
		return false;
	*text = slice_of(text->data + size, text->size - size);
	return true;
}

/** True if a pattern that begins with LITERAL and then a wildcard may match a notification's channel. */
static bool may_match(struct slice literal)
{
	size_t size = MIN(literal.size, strlen(RESP_KEYSPACE));
	return memcmp(literal.data, RESP_KEYSPACE, size) == 0 || memcmp(literal.data, RESP_KEYEVENT, size) == 0;
}

/** What clients of a Sentinel subscribe to. They need no grant, because a refusal would keep them from connecting. */
static bool is_sentinel_event(struct slice name)
{
	static const char *const names[] = {
		RESP_SWITCH_MASTER, "switch-master", "[-+]sdown",          "[-+]odown",
		"+slave",           "+sentinel",     "+slave-reconf-done", "+replica-reconf-done"};
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		if (slice_equal(name, slice_str(names[i])))
			return true;
	}
	return false;
}

static bool needs_watch(const struct resp_call *call, struct slice name)
{
	struct slice literal = resp_glob_prefix(name);
	if (kind_of(call) == TOPIC_SHARD_CHANNEL || is_sentinel_event(name))
		return false;
	return resp_notify_is_reserved(name) ||
	       (is_for_patterns(call) && literal.size < name.size && may_match(literal));
}

/** Takes "N__:" from the start of TEXT. */
static bool skip_database(struct slice *text, uint32_t *ret)
{
	const uint8_t *end = memchr(text->data, '_', text->size);
	if (!end)
		return false;
	size_t size = (size_t)(end - text->data);
	struct slice rest = slice_of(end, text->size - size);
	int64_t number;
	if (!decimal_parse(slice_of(text->data, size), &number) || number < 0 || number > UINT32_MAX ||
	    !skip(&rest, "__:"))
		return false;
	*text = rest;
	*ret = (uint32_t)number;
	return true;
}

/**
 * Fails the call and returns false if the subscriber of EVENT, the end of a keyevent channel or pattern, would miss what it means.
 * kvd neither evicts keys nor has RESTORE, so it is right that those two events never come.
 */
static bool check_event(struct resp_call *call, struct slice event)
{
	static const char *const names[] = {"set", "del", "expired", "evicted", "restore"};
	for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
		if ((is_for_patterns(call) ? resp_glob_match_once : slice_equal)(event, slice_str(names[i])))
			return true;
	}
	resp_call_fail(call,
		       "ERR kvd has only the events set, del and expired, so '%.*s' would never occur; "
		       "every write that leaves a value is set",
		       RESP_QUOTE(event));
	return false;
}

/** A pattern that names no database gets the selected one. Fails the call and returns false if nothing can arrive. */
static bool read_scope(struct resp_call *call, struct slice name, struct resp_scope *ret)
{
	const struct resp_session *s = call->session;
	bool is_pattern = is_for_patterns(call);
	uint32_t database = s->bucket.database;
	struct slice rest = name, literal = resp_glob_prefix(name);
	bool of_keys = skip(&rest, RESP_KEYSPACE);
	bool has_head = (of_keys || skip(&rest, RESP_KEYEVENT)) &&
			(skip_database(&rest, &database) || (is_pattern && skip(&rest, "*__:")));
	if (has_head && of_keys) {
		ret->prefix = is_pattern ? resp_glob_prefix(rest) : rest;
		ret->one_key = ret->prefix.size == rest.size;
	}
	snprintf(ret->database, sizeof ret->database, "%u", database);
	ret->bucket = catalog_database_bucket(node_core_catalog(s->shard->node.core), database);
	ret->is_wildcard = !memmem(name.data, name.size, "__key", strlen("__key"));
	ret->watched = !ret->is_wildcard || resp_notify_covers_wildcards(s->shard->server);
	if (!has_head && !(is_pattern && literal.size < name.size))
		resp_call_fail(call,
			       "ERR keyspace notifications have channels such as " RESP_KEYSPACE
			       "0__:KEY, so nothing would arrive on '%.*s'",
			       RESP_QUOTE(name));
	else if (rest.size > KEY_SIZE_MAX || (ret->one_key && rest.size == 0))
		resp_call_fail(call, "ERR a key must have 1 to %u bytes, but this one has %zu", KEY_SIZE_MAX,
			       rest.size);
	else if (database == 0 && !resp_bucket_of_database_0(s, &ret->bucket))
		resp_call_fail(call, "ERR database 0 does not exist yet; subscribe while it is selected");
	return !call->failed && (!has_head || of_keys || check_event(call, rest));
}

/* ---- Subscribing ---- */

/** The subscriptions of the running command are the last of the list. Returns the one before BEFORE, or the last. */
static struct resp_subscription *previous_new(struct resp_session *s, const struct resp_subscription *before)
{
	struct ilink *link = before ? ilist_prev(&s->notify.listed, &before->link) : ilist_last(&s->notify.listed);
	struct resp_subscription *sub = link ? container_of(link, struct resp_subscription, link) : NULL;
	return sub && sub->state == SUBSCRIPTION_NEW ? sub : NULL;
}

/** A subscription whose watch is not established. */
static struct resp_subscription *next_unwatched(struct resp_session *s)
{
	struct resp_subscription *sub = previous_new(s, NULL);
	while (sub && (!sub->scope.watched || sub->cursor.size > 0))
		sub = previous_new(s, sub);
	return sub;
}

/** This comes last, so that the node still listens when the call confirms. */
static void await_listening(struct resp_call *call)
{
	struct resp_session *s = call->session;
	struct resp_subscription *sub = previous_new(s, NULL);
	while (sub && (!sub->member.topic || slice_equal(sub->name, slice_str(RESP_SWITCH_MASTER))))
		sub = previous_new(s, sub);
	if (sub && !channel_hub_is_listening(s->shard->server->resp->channels, s->shard))
		resp_channel_ask(call, OP_LISTEN, &(struct msg_channel){0}, resp_channel_end);
}

static void prepare_start(struct resp_call *call, struct scan_pager *pager, struct msg *m)
{
	m->request = resp_notify_request(next_unwatched(call->session));
}

static void on_started(struct resp_call *call, struct scan_pager *pager, const struct msg_result *result)
{
	struct resp_session *s = call->session;
	KV_ASSERT(result->cursor.size > 0);
	buf_append_slice(&next_unwatched(s)->cursor, result->cursor);
	if (next_unwatched(s))
		resp_query_start(call, OP_WATCH, NULL);
	else
		await_listening(call);
}

static void confirm_all(struct resp_call *call)
{
	for (uint32_t i = 1; i < call->argc; i++) {
		struct resp_subscription *sub = resp_notify_find(call->session, kind_of(call), call->argv[i]);
		if (sub->state == SUBSCRIPTION_NEW)
			resp_notify_activate(sub);
		confirm(call, &sub->name, 0);
	}
}

/** After a command that failed. The call is freed before the next one starts, because it is a barrier. */
static void drop_new(void *session)
{
	for (struct resp_subscription *sub; (sub = previous_new(session, NULL));)
		resp_notify_remove(sub);
}

/** False, with the call failed, if the connection has no room for a subscription with SCOPE and call->glob. */
static bool check_room(struct resp_call *call, const struct resp_scope *scope)
{
	const struct resp_notify *n = &call->session->notify;
	if (n->by_name.count >= RESP_SUBSCRIPTIONS_MAX || n->watches + scope->watched > RESP_NOTIFY_WATCHES_MAX)
		resp_call_fail(
			call,
			"ERR a connection may have at most %u subscriptions, and %u to keyspace notifications",
			RESP_SUBSCRIPTIONS_MAX, RESP_NOTIFY_WATCHES_MAX);
	else if (call->glob && n->cost + resp_glob_cost(call->glob) > RESP_NOTIFY_COST_MAX)
		resp_call_fail(call, "ERR the patterns of this connection have too much text between their stars; "
				     "shorten that text to 64 characters, or use fewer patterns");
	return !call->failed;
}

/* Patterns such as `__key*` cover both kinds of channels. Their notifications need no grant for the others. */
static bool wants_topic(struct resp_call *call, struct slice name, const struct resp_scope *scope)
{
	struct slice literal = is_for_patterns(call) ? resp_glob_prefix(name) : name;
	struct error err;
	bool needs_no_grant = is_sentinel_event(name) || slice_equal(name, slice_str(RESP_INVALIDATE_CHANNEL));
	if (!scope->watched && !needs_no_grant)
		return resp_channel_admit(call, OP_GET, literal);
	return !resp_notify_is_reserved(literal) && resp_channel_check(call->session, literal, &err) == KV_OK;
}

/** SUB needs no watch of its own if it may join one. It passes the same gate. */
static void take_position(struct resp_call *call, struct resp_subscription *sub)
{
	struct slice cursor = resp_watch_position(call->session->shared, &sub->scope);
	struct msg m = {.opcode = OP_WATCH, .id = 1, .request = resp_notify_request(sub)};
	if (cursor.size > 0 && resp_gate_continue(call, &m, /* is_retry= */ false) == 0 && !call->failed)
		buf_append_slice(&sub->cursor, cursor);
}

static void add(struct resp_call *call, struct slice name)
{
	struct resp_scope scope = {0};
	if ((is_for_patterns(call) && !resp_command_take_pattern(call, name)) ||
	    (needs_watch(call, name) && !read_scope(call, name, &scope)) || !check_room(call, &scope))
		return;
	bool joins = wants_topic(call, name, &scope);
	if (call->failed)
		return;
	struct resp_subscription *sub =
		resp_notify_add(call->session, kind_of(call), name, TAKE_PTR(call->glob), &scope);
	if (!sub)
		resp_call_fail(call, "TRYAGAIN the node has no memory for more subscriptions; retry later");
	else if (joins && !resp_notify_join(sub))
		resp_call_fail(call, RESP_TOO_LARGE " the clients of this node have too many different patterns; "
						    "subscribe to channels by name, or connect to another node");
	else if (scope.watched)
		take_position(call, sub);
}

void cmd_subscribe(struct resp_call *call)
{
	static const struct resp_plan plan = {
		.prepare = prepare_start, .answered = on_started, .finish = confirm_all, .release = drop_new};
	struct resp_session *s = call->session;
	call->plan = &plan;
	call->work = s;
	for (uint32_t i = 1; i < call->argc && !call->failed; i++) {
		if (!resp_notify_find(s, kind_of(call), call->argv[i]))
			add(call, call->argv[i]);
	}
	if (call->failed)
		return;
	if (next_unwatched(s))
		resp_query_start(call, OP_WATCH, NULL);
	else
		await_listening(call);
	if (!call->failed && call->pending == 0)
		confirm_all(call);
}

/* ---- Unsubscribing ---- */

static void unsubscribe_all(struct resp_call *call)
{
	struct resp_session *s = call->session;
	uint32_t before = s->notify.active;
	for (struct resp_subscription *sub = next_listed(s, NULL), *next; sub; sub = next) {
		next = next_listed(s, sub);
		if (sub->kind != kind_of(call))
			continue;
		confirm(call, &sub->name, 1);
		resp_notify_remove(sub);
	}
	if (s->notify.active == before)
		confirm(call, NULL, 0);
}

void cmd_unsubscribe(struct resp_call *call)
{
	if (call->argc == 1)
		unsubscribe_all(call);
	for (uint32_t i = 1; i < call->argc; i++) {
		struct resp_subscription *sub = resp_notify_find(call->session, kind_of(call), call->argv[i]);
		if (sub)
			resp_notify_remove(sub);
		confirm(call, &call->argv[i], 0);
	}
}
