/* SPDX-License-Identifier: Apache-2.0 */
#include "server/redis/commands/resp_commands.h"

#include "collection/command.h"

#define RESP_COMMAND_ROW(name, function, arity, key_step, flags) {name, function, arity, key_step, flags},
#define COLLECTION_ROW(name, arity, keys, flags)                                                                   \
	{#name, cmd_collection, arity, (keys) != COLL_ONE,                                                         \
	 ((flags) & COLL_WRITES ? RESP_WRITE : RESP_READ) | ((flags) & COLL_SHRINKS ? RESP_ADDS_NONE : 0) |        \
		 ((keys) != COLL_ONE ? RESP_TRANSACTS : 0) | ((flags) & COLL_SUBCOMMAND ? RESP_SUBCOMMAND : 0)},
const struct resp_command resp_commands[] = {RESP_COMMANDS(RESP_COMMAND_ROW) COLL_COMMANDS(COLLECTION_ROW)};
const size_t resp_command_count = ARRAY_SIZE(resp_commands);

/** Commands of Redis that kvd lacks, separated by spaces, and the reason. */
static const struct {
	const char *names, *why;
	bool is_probe; /* clients send it to learn about the server, and go on after ERR */
} unsupported[] = {
	{"sort sort_ro", "read the collection and sort it in the client", false},
	{"geoadd geodist geohash geopos georadius georadius_ro georadiusbymember georadiusbymember_ro geosearch "
	 "geosearchstore",
	 "it has no geospatial indexes", false},
	{"pfadd pfcount pfdebug pfmerge pfselftest", "it has no HyperLogLog operations", false},
	{"fcall fcall_ro function module", "it has no functions or modules; use EVAL", false},
	{"copy move swapdb lcs", "read the keys and write them, with WATCH and MULTI if that must be atomic",
	 false},
	{"asking cluster failover psync readonly readwrite replconf replicaof slaveof sync",
	 "any node serves any key, so connect as to a standalone server", true},
	{"acl bgrewriteaof bgsave debug lastsave latency monitor object save shutdown",
	 "use kvctl for administration", true},
	{"dump migrate restore", "use kvctl export and kvctl load", false},
	{"randomkey", "use SCAN", false},
	{"substr", "use GETRANGE", false},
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

const char *resp_command_why_missing(struct slice name)
{
	for (size_t i = 0; i < ARRAY_SIZE(unsupported); i++) {
		if (is_listed(unsupported[i].names, name))
			return unsupported[i].why;
	}
	return NULL;
}

/* Clients look for the words "unknown command" before they fall back. */
void resp_command_refuse(struct resp_call *call)
{
	enum { QUOTED_MAX = 128 };
	struct slice name = call->argv[0];
	for (size_t i = 0; i < ARRAY_SIZE(unsupported); i++) {
		if (is_listed(unsupported[i].names, name)) {
			resp_call_fail(call, "%s unknown command '%.*s': kvd does not support it; %s",
				       unsupported[i].is_probe ? "ERR" : RESP_UNSUPPORTED, RESP_QUOTE(name),
				       unsupported[i].why);
			return;
		}
	}
	CLEANUP(buf_release) struct buf args = BUF_INIT;
	for (uint32_t i = 1; i < call->argc && args.size < QUOTED_MAX; i++)
		buf_printf(&args, "'%.*s' ", (int)MIN(call->argv[i].size, QUOTED_MAX - args.size),
			   (const char *)call->argv[i].data);
	resp_call_fail(call, "ERR unknown command '%.*s', with args beginning with: %s", RESP_QUOTE(name),
		       buf_cstr(&args));
}

bool resp_command_check_sub(struct resp_call *call, const struct resp_subcommand *subcommands)
{
	CLEANUP(buf_release) struct buf names = BUF_INIT;
	for (const struct resp_subcommand *sub = subcommands; sub->name; sub++) {
		buf_printf(&names, "%s%s", names.size > 0 ? ", " : "", sub->name);
		if (!resp_is(call->argv[1], sub->name))
			continue;
		if (call->argc < sub->argc_min || call->argc > sub->argc_max)
			resp_call_fail(call, "ERR wrong number of arguments for '%s|%s' command",
				       call->command->name, sub->name);
		return !call->failed;
	}
	resp_call_fail(call, "ERR unknown subcommand '%.*s'. kvd supports only: %s", RESP_QUOTE(call->argv[1]),
		       buf_cstr(&names));
	return false;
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

bool resp_command_partitions(struct resp_call *call, uint32_t *ret)
{
	*ret = node_core_partitions(call->session->shard->node.core);
	if (*ret == 0)
		resp_call_fail(call, "TRYAGAIN %s", status_text(KV_NOT_READY));
	return !call->failed;
}
