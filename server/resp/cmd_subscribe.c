/* SPDX-License-Identifier: Apache-2.0 */
/*
 * SUBSCRIBE, PSUBSCRIBE and their opposites, for keyspace notifications (resp_notify.h). A command establishes the
 * watches of all its channels before it confirms any, so a write that follows the confirmation is never missed.
 */
#include "server/resp/resp_commands.h"

static struct resp_subscription *next_listed(struct resp_session *s, const struct resp_subscription *after)
{
	struct ilink *link = after ? ilist_next(&s->notify.listed, &after->link) : ilist_first(&s->notify.listed);
	return link ? container_of(link, struct resp_subscription, link) : NULL;
}

static bool is_for_patterns(const struct resp_call *call) { return call->command->name[0] == 'p'; }

/** NAME NULL: there was nothing to unsubscribe from. COUNT subscriptions are left. */
static void confirm(struct resp_call *call, const struct slice *name, uint32_t count)
{
	struct buf *out = resp_out(call);
	resp_notify_begin(out, call->session->resp3, 3, call->command->name);
	if (name)
		resp_reply_bulk(out, *name);
	else
		resp_reply_null(out, call->session->resp3);
	resp_reply_integer(out, count);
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

/** Fails the call and returns false unless EVENT, the end of a keyevent channel or pattern, can ever occur. */
static bool check_event(struct resp_call *call, struct slice event)
{
	static const char *const names[] = {"set", "del", "expired"};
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

/**
 * A pattern that names no database gets the selected one, and is left in call->glob. Fails the call and returns false
 * for other channels.
 */
static bool read_scope(struct resp_call *call, struct slice name, struct resp_scope *ret)
{
	const struct resp_session *s = call->session;
	bool is_pattern = is_for_patterns(call);
	uint32_t database = s->bucket.selected ? s->bucket.number : 0;
	struct slice rest = name, literal = resp_glob_prefix(name);
	bool of_keys = skip(&rest, RESP_KEYSPACE);
	bool has_head = (of_keys || skip(&rest, RESP_KEYEVENT)) &&
			(skip_database(&rest, &database) || (is_pattern && skip(&rest, "*__:")));
	if (has_head && of_keys) {
		ret->prefix = is_pattern ? resp_glob_prefix(rest) : rest;
		ret->one_key = ret->prefix.size == rest.size;
	}
	snprintf(ret->database, sizeof ret->database, "%u", database);
	ret->bucket = database;
	if (!has_head && !(is_pattern && literal.size < name.size && may_match(literal)))
		resp_call_fail(call,
			       "ERR kvd has only keyspace notifications, such as " RESP_KEYSPACE
			       "0__:KEY, so nothing would arrive on '%.*s'",
			       RESP_QUOTE(name));
	else if (rest.size > KEY_SIZE_MAX || (ret->one_key && rest.size == 0))
		resp_call_fail(call, "ERR a key must have 1 to %u bytes, but this one has %zu", KEY_SIZE_MAX,
			       rest.size);
	else if (database == 0 && !resp_bucket_of_database_0(s, &ret->bucket))
		resp_call_fail(call, "ERR database 0 does not exist yet; subscribe while it is selected");
	return !call->failed && (!is_pattern || resp_command_take_pattern(call, name)) &&
	       (!has_head || of_keys || check_event(call, rest));
}

/* ---- SUBSCRIBE and PSUBSCRIBE ---- */

/** The next subscription whose watch is not established. */
static struct resp_subscription *next_new(struct resp_session *s)
{
	struct resp_subscription *sub = next_listed(s, NULL);
	while (sub && sub->cursor.size > 0)
		sub = next_listed(s, sub);
	return sub;
}

static void prepare_start(struct resp_task *task, struct msg *m)
{
	m->request = resp_notify_request(next_new(task->call->session));
}

static void on_started(struct resp_task *task, const struct msg_result *result)
{
	struct resp_session *s = task->call->session;
	KV_ASSERT(result->cursor.size > 0);
	buf_append_slice(&next_new(s)->cursor, result->cursor);
	if (next_new(s))
		resp_task_again(task);
}

static void confirm_all(struct resp_call *call)
{
	struct resp_session *s = call->session;
	for (uint32_t i = 1; i < call->argc; i++) {
		struct resp_subscription *sub = resp_notify_find(s, call->argv[i], is_for_patterns(call));
		if (sub->state == SUBSCRIPTION_NEW)
			resp_notify_activate(sub);
		confirm(call, &sub->name, s->notify.active);
	}
}

/** After a command that failed. The call is freed before the next one starts, because it is a barrier. */
static void drop_new(void *session)
{
	for (struct resp_subscription *sub = next_listed(session, NULL), *next; sub; sub = next) {
		next = next_listed(session, sub);
		if (sub->state == SUBSCRIPTION_NEW)
			resp_notify_remove(sub);
	}
}

void cmd_subscribe(struct resp_call *call)
{
	static const struct resp_plan plan = {
		.prepare = prepare_start, .answered = on_started, .finish = confirm_all, .release = drop_new};
	struct resp_session *s = call->session;
	uint32_t added = 0;
	call->plan = &plan;
	call->work = s;
	call->opcode = OP_WATCH;
	if (call->argc - 1 > RESP_SUBSCRIPTIONS_MAX)
		resp_call_fail(call, "ERR a connection may have at most %u subscriptions", RESP_SUBSCRIPTIONS_MAX);
	for (uint32_t i = 1; i < call->argc && !call->failed; i++) {
		struct resp_scope scope = {0};
		if (resp_notify_find(s, call->argv[i], is_for_patterns(call)) ||
		    !read_scope(call, call->argv[i], &scope))
			continue;
		if (s->notify.active + ++added > RESP_SUBSCRIPTIONS_MAX)
			resp_call_fail(call, "ERR a connection may have at most %u subscriptions",
				       RESP_SUBSCRIPTIONS_MAX);
		else if (call->glob && s->notify.cost + resp_glob_cost(call->glob) > RESP_NOTIFY_COST_MAX)
			resp_call_fail(
				call, "ERR the patterns of this connection have too much text between their stars; "
				      "shorten that text to 64 characters, or use fewer patterns");
		else if (!resp_notify_add(s, call->argv[i], TAKE_PTR(call->glob), &scope))
			resp_call_fail(call, "TRYAGAIN the node has no memory for more subscriptions; retry later");
	}
	if (call->failed)
		return;
	if (added > 0)
		resp_task_start(call, &call->tasks[0]);
	else
		confirm_all(call);
}

void cmd_psubscribe(struct resp_call *call) { cmd_subscribe(call); }

/* ---- UNSUBSCRIBE and PUNSUBSCRIBE ---- */

static void unsubscribe_all(struct resp_call *call)
{
	struct resp_session *s = call->session;
	uint32_t before = s->notify.active;
	for (struct resp_subscription *sub = next_listed(s, NULL), *next; sub; sub = next) {
		next = next_listed(s, sub);
		if ((sub->glob != NULL) != is_for_patterns(call))
			continue;
		confirm(call, &sub->name, s->notify.active - 1);
		resp_notify_remove(sub);
	}
	if (s->notify.active == before)
		confirm(call, NULL, before);
}

void cmd_unsubscribe(struct resp_call *call)
{
	struct resp_session *s = call->session;
	if (call->argc == 1)
		unsubscribe_all(call);
	for (uint32_t i = 1; i < call->argc; i++) {
		struct resp_subscription *sub = resp_notify_find(s, call->argv[i], is_for_patterns(call));
		if (sub)
			resp_notify_remove(sub);
		confirm(call, &call->argv[i], s->notify.active);
	}
}

void cmd_punsubscribe(struct resp_call *call) { cmd_unsubscribe(call); }
