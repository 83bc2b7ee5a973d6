/* SPDX-License-Identifier: Apache-2.0 */
/* CONFIG and COMMAND: what clients ask before they start. */
#include <inttypes.h>

#include "collection/command.h"
#include "server/redis/commands/resp_commands.h"
#include "server/redis/session/resp_channel.h"
#include "server/redis/syntax/resp_classes.h"

static bool is_asked(const struct resp_call *call, const char *name)
{
	for (uint32_t i = 2; i < call->argc; i++) {
		if (resp_is(call->argv[i], name) || resp_glob_match_once(call->argv[i], slice_str(name)))
			return true;
	}
	return false;
}

static void reply_ok(struct resp_call *call) { resp_reply_status(resp_out(call), "OK"); }

static void on_others_set(struct channel_request *r)
{
	if (r->asker.owner)
		resp_call_resume(r->asker.owner);
}

/**
 * Subscribers send this first, and need no grant for it, because a subscription that names notifications always gets them. It
 * changes what the wildcards of other users get, so it has that effect only for a user who could publish to them anyway.
 */
static void set_notifications(struct resp_call *call)
{
	static const struct resp_plan plan = {.finish = reply_ok};
	struct resp_session *s = call->session;
	CLEANUP(buf_release) struct buf words = BUF_INIT;
	uint32_t classes;
	if (call->argv[3].size > RESP_CHANNEL_SIZE_MAX || !resp_classes_parse(call->argv[3], &classes)) {
		resp_call_fail(call,
			       "ERR CONFIG SET failed (possibly related to argument 'notify-keyspace-events') - "
			       "Invalid event class character. Use 'Ag$lshzxeKEtmdn'.");
		return;
	}
	s->notify.own_classes = resp_channel_allows_all(s) ? 0 : classes;
	if (!s->notify.own_classes) {
		resp_notify_configure(s->shard->server, classes);
		for (uint32_t i = 0; i < call->argc; i++)
			topic_row_put(&words, call->argv[i], 0);
		/* EXEC cannot wait for the other nodes. */
		const struct channel_asker asker = {s->shard, s->conn->handle, on_others_set,
						    call->queued ? NULL : call};
		call->plan = &plan;
		channel_hub_ask(s->shard->server->resp->channels, &asker, OP_REDIS_CLIENTS,
				&(struct msg_channel){.value = buf_slice(&words)});
		if (!call->queued)
			resp_call_suspend(call);
	}
	if (!call->failed && call->pending == 0)
		reply_ok(call);
}

void cmd_config(struct resp_call *call)
{
	static const struct resp_subcommand subcommands[] = {{"get", 3, RESP_ARGS_MAX}, {NULL, 0, 0}};
	struct resp_session *s = call->session;
	if (call->argc == 4 && resp_is(call->argv[1], "set") && resp_is(call->argv[2], "notify-keyspace-events")) {
		set_notifications(call);
		return;
	}
	if (!resp_command_check_sub(call, subcommands))
		return;
	size_t pattern_size = 0;
	for (uint32_t i = 2; i < call->argc; i++)
		pattern_size += MAX(call->argv[i].size, (size_t)1); /* an empty one takes time too */
	if (pattern_size > RESP_PATTERN_SIZE_MAX) {
		resp_call_fail(call, "ERR the patterns of CONFIG GET may have at most %u bytes in all",
			       RESP_PATTERN_SIZE_MAX);
		return;
	}
	char databases[16], value_size[16], clients[24], slow[24], slow_count[16];
	snprintf(slow, sizeof slow, "%" PRIu64, s->shard->node.slow_us);
	snprintf(slow_count, sizeof slow_count, "%u", RESP_SLOWLOG_ENTRIES);
	snprintf(databases, sizeof databases, "%u", RESP_DATABASES);
	snprintf(value_size, sizeof value_size, "%u", node_core_value_size_max(s->shard->node.core));
	snprintf(clients, sizeof clients, "%" PRIu64, stats_get(&s->shard->server->connections_max));
	char classes[RESP_CLASSES_TEXT_SIZE];
	resp_classes_format(resp_notify_classes(s), classes);
	const char *const settings[][2] = {
		{"appendfsync", "always"},
		{"appendonly", "yes"},
		{"cluster-enabled", "no"},
		{"databases", databases},
		{"maxclients", clients},
		{"maxmemory", "0"},
		{"maxmemory-policy", "noeviction"},
		{"notify-keyspace-events", classes},
		{"proto-max-bulk-len", value_size},
		{"save", ""},
		{"slowlog-log-slower-than", slow},
		{"slowlog-max-len", slow_count},
		{"timeout", "0"},
	};
	CLEANUP(buf_release) struct buf pairs = BUF_INIT;
	size_t count = 0;
	for (size_t i = 0; i < ARRAY_SIZE(settings); i++) {
		if (!is_asked(call, settings[i][0]))
			continue;
		resp_reply_text(&pairs, settings[i][0]);
		resp_reply_text(&pairs, settings[i][1]);
		count++;
	}
	resp_reply_map(resp_out(call), s->resp3, count);
	buf_append_slice(resp_out(call), buf_slice(&pairs));
}

/** The arguments that are always keys, as COMMAND gives them. A negative `last` counts from the end. */
struct key_range {
	int first, last, step;
};

static struct key_range keys_of(const struct resp_command *command)
{
	uint32_t flags = command->flags;
	bool pops = (flags & RESP_BLOCKING_POP) == RESP_BLOCKING_POP;
	const struct coll_command *pure = coll_command_find(slice_str(command->name + pops));
	int first = (int)resp_command_first_key(command);

	/* Other arguments say where its keys are. */
	bool is_container = (flags & RESP_SUBCOMMAND) && command->arity == -2;
	bool is_counted =
		pure ? pure->keys == COLL_COUNTED : flags & (RESP_BLOCKS | RESP_SCRIPT | RESP_COUNTS_KEYS);
	if (!resp_command_has_keys(command) || is_container || is_counted)
		return (struct key_range){0};

	if (command->key_step == 0 || (flags & RESP_ONE_KEY_FIXED) || (pure && pure->keys == COLL_INTO))
		return (struct key_range){first, first, 1};
	if ((flags & RESP_TWO_KEYS) || (pure && pure->keys == COLL_TWO))
		return (struct key_range){first, first + 1, 1};
	return (struct key_range){first, pops ? -2 : MAX(command->arity - 1, -1), command->key_step};
}

/** Name, arity, flags and key positions; the ACL categories, tips, key specifications and subcommands are empty. */
static void describe(struct buf *out, bool resp3, const struct resp_command *command)
{
	if (!command) {
		resp_reply_null(out, resp3);
		return;
	}
	const char *flag = command->flags & RESP_WRITE ? "write" : command->flags & RESP_READ ? "readonly" : NULL;
	const struct key_range keys = keys_of(command);
	resp_reply_array(out, 10);
	resp_reply_text(out, command->name);
	resp_reply_integer(out, command->arity);
	resp_reply_set(out, resp3, flag != NULL);
	if (flag)
		resp_reply_status(out, flag);
	resp_reply_integer(out, keys.first);
	resp_reply_integer(out, keys.last);
	resp_reply_integer(out, keys.step);
	for (int i = 0; i < 4; i++)
		resp_reply_set(out, resp3, 0);
}

void cmd_command(struct resp_call *call)
{
	static const struct resp_subcommand subcommands[] = {{"count", 2, 2},
							     {"list", 2, 2},
							     {"info", 2, RESP_ARGS_MAX},
							     {"docs", 2, RESP_ARGS_MAX},
							     {NULL, 0, 0}};
	if (call->argc > 1 && !resp_command_check_sub(call, subcommands))
		return;
	struct slice sub = call->argc > 1 ? call->argv[1] : slice_str("info");
	struct buf *out = resp_out(call);
	bool resp3 = call->session->resp3;
	if (resp_is(sub, "count")) {
		resp_reply_integer(out, (int64_t)resp_command_count);
	} else if (resp_is(sub, "docs")) {
		resp_reply_map(out, resp3, 0);
	} else if (call->argc > 2) {
		resp_reply_array(out, call->argc - 2);
		for (uint32_t i = 2; i < call->argc; i++)
			describe(out, resp3, resp_command_find(call->argv[i]));
	} else {
		resp_reply_array(out, resp_command_count);
		for (size_t i = 0; i < resp_command_count; i++) {
			if (resp_is(sub, "list"))
				resp_reply_text(out, resp_commands[i].name);
			else
				describe(out, resp3, &resp_commands[i]);
		}
	}
}
