/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/commands/resp_commands.h"

#include "collection/command.h"
#include "replication/core/core.h"
#include "resp/resp_version.h"

#define RESP_COMMAND_ROW(name, function, arity, key_step, flags) {name, function, arity, key_step, flags},
#define COLLECTION_ROW(name, arity, keys, flags)                                                                   \
	{#name, cmd_collection, arity, (keys) != COLL_ONE,                                                         \
	 ((flags) & COLL_WRITES ? RESP_WRITE : RESP_READ) | ((flags) & COLL_SHRINKS ? RESP_ADDS_NONE : 0) |        \
		 ((keys) != COLL_ONE && !((flags) & COLL_NARROWS) ? RESP_TRANSACTS : 0) |                          \
		 ((flags) & COLL_SUBCOMMAND ? RESP_SUBCOMMAND : 0)},
const struct resp_command resp_commands[] = {RESP_COMMANDS(RESP_COMMAND_ROW) COLL_COMMANDS(COLLECTION_ROW)};
const size_t resp_command_count = ARRAY_SIZE(resp_commands);

/** The commands and subcommands of Valkey that kvd lacks, separated by spaces, and the reason. */
static const struct refusal {
	const char *names, *why;
	bool is_probe; /* clients send it to learn about the server or to tune it, and go on after ERR */
} refusals[] = {
	{"fcall fcall_ro function module", "it has no functions or modules; use EVAL", false},
	{"dump migrate restore restore-asking", "use COPY, or kvctl export and kvctl load", false},
	{"swapdb", "databases are buckets, which keep their numbers; use MOVE or RENAME", false},
	{"lcs", "read the two strings, and compare them in the client", false},
	{"pfdebug pfselftest", "it tests the internals of Valkey", false},
	{"asking cluster clusterscan failover psync readonly readwrite replconf replicaof slaveof sync",
	 "any node serves any key, so connect as to a standalone server", true},
	{"acl bgrewriteaof bgsave debug lastsave latency monitor save shutdown client|import-source client|pause "
	 "client|unpause config|resetstat config|rewrite config|set memory|doctor memory|malloc-stats memory|purge "
	 "memory|stats",
	 "use kvctl for administration", true},
	{"client|unblock", "use CLIENT KILL", true},
	{"commandlog", "use SLOWLOG", true},
	{"command|getkeys command|getkeysandflags", "any node serves any key, so no client needs to find them",
	 true},
	{"script|debug script|show", "keep the sources of scripts, and debug them with server.log", true},
	{"lolwut", "INFO shows the version", true},
};

/** An open-addressing hash table of the rows. */
enum { ROW_SLOTS = 1024 };
static const struct resp_command *rows_by_name[ROW_SLOTS];

_Static_assert(2 * ARRAY_SIZE(resp_commands) < ROW_SLOTS, "searches are short");

/** Ignores case. */
static size_t slot_of(struct slice name)
{
	enum { HASHED_SIZE_MAX = 12 };
	size_t hash = name.size;
	for (size_t i = 0; i < MIN(name.size, (size_t)HASHED_SIZE_MAX); i++)
		hash = hash * 37 + (name.data[i] | 0x20u);
	return hash % ROW_SLOTS;
}

__attribute__((constructor)) static void index_rows(void)
{
	for (size_t i = 0; i < resp_command_count; i++) {
		size_t at = slot_of(slice_str(resp_commands[i].name));
		while (rows_by_name[at])
			at = (at + 1) % ROW_SLOTS;
		rows_by_name[at] = &resp_commands[i];
	}
}

const struct resp_command *resp_command_find(struct slice name)
{
	size_t at = slot_of(name);
	while (rows_by_name[at] && !resp_is(name, rows_by_name[at]->name))
		at = (at + 1) % ROW_SLOTS;
	return rows_by_name[at];
}

static bool is_listed(const char *names, struct slice name)
{
	for (const char *at = names; *at;) {
		size_t size = strcspn(at, " ");
		if (size == name.size && strncasecmp(at, (const char *)name.data, size) == 0)
			return true;
		at += size + (at[size] == ' ');
	}
	return false;
}

static const struct refusal *find_refusal(struct slice name)
{
	for (size_t i = 0; i < ARRAY_SIZE(refusals); i++) {
		if (is_listed(refusals[i].names, name))
			return &refusals[i];
	}
	return NULL;
}

/* Clients look for the words "unknown command" or "unknown subcommand" before they fall back. */
static void refuse(struct resp_call *call, const struct refusal *refusal, const char *kind, struct slice name)
{
	resp_call_fail(call, "%s unknown %s '%.*s': kvd does not support it; %s",
		       refusal->is_probe ? "ERR" : RESP_UNSUPPORTED, kind, RESP_QUOTE(name), refusal->why);
}

const char *resp_command_why_missing(struct slice name)
{
	const struct refusal *refusal = find_refusal(name);
	return refusal ? refusal->why : NULL;
}

void resp_command_refuse(struct resp_call *call)
{
	enum { QUOTED_MAX = 128 };
	struct slice name = call->argv[0];
	const struct refusal *refusal = find_refusal(name);
	if (refusal) {
		refuse(call, refusal, "command", name);
		return;
	}

	CLEANUP(buf_release) struct buf args = BUF_INIT;
	for (uint32_t i = 1; i < call->argc && args.size < QUOTED_MAX; i++)
		buf_printf(&args, "'%.*s' ", (int)MIN(call->argv[i].size, QUOTED_MAX - args.size),
			   (const char *)call->argv[i].data);
	resp_call_fail(call, "ERR unknown command '%.*s', with args beginning with: %s", RESP_QUOTE(name),
		       buf_cstr(&args));
}

/** Replies to HELP, and fails any other subcommand. */
static void answer_unlisted(struct resp_call *call, const struct resp_subcommand *subcommands)
{
	CLEANUP(buf_release) struct buf name = BUF_INIT, text = BUF_INIT;
	buf_printf(&name, "%s|%.*s", call->command->name, RESP_QUOTE(call->argv[1]));
	buf_append_str(&text, "kvd supports only: ");
	for (const struct resp_subcommand *sub = subcommands; sub->name; sub++)
		buf_printf(&text, "%s%s", sub == subcommands ? "" : ", ", sub->name);

	const struct refusal *refusal = find_refusal(buf_slice(&name));
	if (refusal) {
		refuse(call, refusal, "subcommand", call->argv[1]);
	} else if (call->argc == 2 && resp_is(call->argv[1], "help")) {
		struct buf *out = resp_out(call);
		resp_reply_array(out, 1);
		resp_reply_status(out, buf_cstr(&text));
	} else {
		resp_call_fail(call, "ERR unknown subcommand '%.*s'. %s", RESP_QUOTE(call->argv[1]),
			       buf_cstr(&text));
	}
}

bool resp_command_check_sub(struct resp_call *call, const struct resp_subcommand *subcommands)
{
	const struct resp_subcommand *sub = subcommands;
	while (sub->name && !resp_is(call->argv[1], sub->name))
		sub++;
	if (!sub->name) {
		answer_unlisted(call, subcommands);
		return false;
	}

	if (call->argc < sub->argc_min || call->argc > sub->argc_max)
		resp_call_fail(call, "ERR wrong number of arguments for '%s|%s' command", call->command->name,
			       sub->name);
	return !call->failed;
}

bool resp_command_take_pattern(struct resp_call *call, struct slice pattern)
{
	KV_ASSERT(!call->glob);
	if (pattern.size > RESP_PATTERN_SIZE_MAX)
		resp_call_fail(call, "ERR a pattern may have at most %u bytes", RESP_PATTERN_SIZE_MAX);
	else
		call->glob = resp_glob_new(pattern);
	return !call->failed;
}

const char *resp_command_version(const struct resp_session *s)
{
	return core_allows_field_expiry(s->shared->engine.core) ? RESP_REDIS_VERSION : RESP_REDIS_VERSION_EARLIER;
}

bool resp_command_partitions(struct resp_call *call, uint32_t *ret)
{
	*ret = node_core_partitions(call->session->shard->node.core);
	if (*ret == 0)
		resp_call_fail(call, "TRYAGAIN %s", status_text(KV_NOT_READY));
	return !call->failed;
}
