/* SPDX-License-Identifier: Apache-2.0 */
/**
 * The command table of the Redis port. A new command is a row here and a function in a cmd_* file, which
 * resp_call.h describes, and a line in docs/reference/redis.md.
 */
#ifndef KV_SERVER_REDIS_COMMANDS_H
#define KV_SERVER_REDIS_COMMANDS_H

#include "server/redis/session/resp_steps.h"

/* clang-format off */

/** X(name, function, arity, key step, flags), as in struct resp_command, most frequent first. */
#define RESP_COMMANDS(X) \
	X("get",            cmd_get,         2,  0, RESP_READ) \
	X("set",            cmd_set,        -3,  0, RESP_WRITE) \
	X("evalsha",        cmd_eval,       -3,  1, RESP_WRITE | RESP_TRANSACTS | RESP_SCRIPT | RESP_BY_SHA) \
	X("eval",           cmd_eval,       -3,  1, RESP_WRITE | RESP_TRANSACTS | RESP_SCRIPT) \
	X("del",            cmd_del,        -2,  1, RESP_WRITE | RESP_ADDS_NONE | RESP_DELETES) \
	X("incr",           cmd_incr,        2,  0, RESP_WRITE) \
	X("incrby",         cmd_incrby,      3,  0, RESP_WRITE) \
	X("decr",           cmd_decr,        2,  0, RESP_WRITE) \
	X("decrby",         cmd_decrby,      3,  0, RESP_WRITE) \
	X("incrbyfloat",    cmd_incrbyfloat, 3,  0, RESP_WRITE) \
	X("mget",           cmd_mget,       -2,  1, RESP_READ) \
	X("mset",           cmd_mset,       -3,  2, RESP_WRITE) \
	X("msetnx",         cmd_msetnx,     -3,  2, RESP_WRITE | RESP_TRANSACTS) \
	X("rename",         cmd_rename,      3,  1, RESP_WRITE | RESP_TRANSACTS) \
	X("renamenx",       cmd_renamenx,    3,  1, RESP_WRITE | RESP_TRANSACTS) \
	X("msetex",         cmd_msetex,     -4,  1, RESP_WRITE | RESP_TRANSACTS | RESP_COUNTS_KEYS) \
	X("copy",           cmd_copy,       -3,  1, RESP_WRITE | RESP_TRANSACTS | RESP_TWO_KEYS) \
	X("move",           cmd_move,        3,  1, RESP_WRITE | RESP_TRANSACTS | RESP_ONE_KEY_FIXED) \
	X("sort",           cmd_sort,       -2,  1, RESP_WRITE | RESP_TRANSACTS | RESP_ONE_KEY_FIXED) \
	X("sort_ro",        cmd_sort,       -2,  1, RESP_READ | RESP_TRANSACTS | RESP_ONE_KEY_FIXED) \
	X("georadius",      cmd_georadius,  -6,  1, RESP_WRITE | RESP_TRANSACTS | RESP_ONE_KEY_FIXED) \
	X("georadiusbymember", cmd_georadiusbymember, -5, 1, RESP_WRITE | RESP_TRANSACTS | RESP_ONE_KEY_FIXED) \
	X("setnx",          cmd_setnx,       3,  0, RESP_WRITE) \
	X("setex",          cmd_setex,       4,  0, RESP_WRITE) \
	X("psetex",         cmd_psetex,      4,  0, RESP_WRITE) \
	X("getset",         cmd_getset,      3,  0, RESP_WRITE) \
	X("getdel",         cmd_getdel,      2,  0, RESP_WRITE | RESP_ADDS_NONE) \
	X("getex",          cmd_getex,      -2,  0, RESP_WRITE | RESP_ADDS_NONE) \
	X("delifeq",        cmd_delifeq,     3,  0, RESP_WRITE | RESP_ADDS_NONE) \
	X("append",         cmd_append,      3,  0, RESP_WRITE) \
	X("strlen",         cmd_strlen,      2,  0, RESP_READ) \
	X("getrange",       cmd_getrange,    4,  0, RESP_READ) \
	X("substr",         cmd_getrange,    4,  0, RESP_READ) \
	X("setrange",       cmd_setrange,    4,  0, RESP_WRITE) \
	X("unlink",         cmd_del,        -2,  1, RESP_WRITE | RESP_ADDS_NONE | RESP_DELETES) \
	X("exists",         cmd_exists,     -2,  1, RESP_READ) \
	X("touch",          cmd_exists,      -2,  1, RESP_READ) \
	X("type",           cmd_type,        2,  0, RESP_READ) \
	X("expire",         cmd_expire,     -3,  0, RESP_WRITE | RESP_ADDS_NONE) \
	X("pexpire",        cmd_pexpire,    -3,  0, RESP_WRITE | RESP_ADDS_NONE) \
	X("expireat",       cmd_expireat,   -3,  0, RESP_WRITE | RESP_ADDS_NONE) \
	X("pexpireat",      cmd_pexpireat,  -3,  0, RESP_WRITE | RESP_ADDS_NONE) \
	X("ttl",            cmd_ttl,         2,  0, RESP_READ) \
	X("pttl",           cmd_pttl,        2,  0, RESP_READ) \
	X("expiretime",     cmd_expiretime,  2,  0, RESP_READ) \
	X("pexpiretime",    cmd_pexpiretime, 2,  0, RESP_READ) \
	X("persist",        cmd_persist,     2,  0, RESP_WRITE | RESP_ADDS_NONE) \
	X("xread",          cmd_xread,      -4,  1, RESP_READ | RESP_TRANSACTS | RESP_BLOCKS | RESP_ALONE) \
	X("xreadgroup",     cmd_xreadgroup, -7,  1, RESP_BLOCKING_POP) \
	X("blpop",          cmd_block_list, -3, 1, RESP_BLOCKING_POP) \
	X("brpop",          cmd_block_list, -3, 1, RESP_BLOCKING_POP) \
	X("blmove",         cmd_block_list,  6, 1, RESP_BLOCKING_POP) \
	X("brpoplpush",     cmd_block_list,  4, 1, RESP_BLOCKING_POP) \
	X("blmpop",         cmd_block_list, -5, 1, RESP_BLOCKING_POP) \
	X("bzpopmin",       cmd_block_zset, -3, 1, RESP_BLOCKING_POP) \
	X("bzpopmax",       cmd_block_zset, -3, 1, RESP_BLOCKING_POP) \
	X("bzmpop",         cmd_block_zset, -5, 1, RESP_BLOCKING_POP) \
	X("evalsha_ro",     cmd_eval,       -3,  1, RESP_READ | RESP_TRANSACTS | RESP_SCRIPT | RESP_BY_SHA) \
	X("eval_ro",        cmd_eval,       -3,  1, RESP_READ | RESP_TRANSACTS | RESP_SCRIPT) \
	X("script",         cmd_script,     -2, -1, RESP_ALONE | RESP_QUEUES | RESP_REHEARSES) \
	X("scan",           cmd_scan,       -2, -1, RESP_READ | RESP_ALONE | RESP_ALL_KEYS | RESP_IN_SCRIPT) \
	X("keys",           cmd_keys,        2, -1, RESP_READ | RESP_ALONE | RESP_ALL_KEYS | RESP_IN_SCRIPT) \
	X("randomkey",      cmd_randomkey,   1, -1, RESP_READ | RESP_ALONE | RESP_ALL_KEYS) \
	X("dbsize",         cmd_dbsize,      1, -1, RESP_READ | RESP_ALONE | RESP_ALL_KEYS) \
	X("flushdb",        cmd_flushdb,    -1, -1, RESP_WRITE | RESP_ALONE | RESP_ALL_KEYS) \
	X("flushall",       cmd_flushall,   -1, -1, RESP_WRITE | RESP_ALONE | RESP_ALL_KEYS | RESP_ADMIN) \
	X("ping",           cmd_ping,       -1, -1, RESP_SUBSCRIBED | RESP_QUEUES | RESP_IN_SCRIPT) \
	X("echo",           cmd_echo,        2, -1, RESP_QUEUES | RESP_IN_SCRIPT) \
	X("auth",           cmd_auth,       -2, -1, RESP_ALONE | RESP_GUEST | RESP_SETS) \
	X("hello",          cmd_hello,      -1, -1, RESP_ALONE | RESP_GUEST | RESP_SETS) \
	X("select",         cmd_select,      2, -1, RESP_ALONE | RESP_QUEUES | RESP_SETS | RESP_IN_SCRIPT | RESP_REHEARSES) \
	X("kv.consistency", cmd_consistency,-1, -1, RESP_ALONE | RESP_QUEUES | RESP_SETS) \
	X("kv.with",        cmd_with,       -3, -1, RESP_WRAPS) \
	X("kv.order",       cmd_order,      -1, -1, RESP_ALONE) \
	X("quit",           cmd_quit,       -1, -1, RESP_GUEST | RESP_IN_MULTI | RESP_SUBSCRIBED) \
	X("reset",          cmd_reset,       1, -1, RESP_ALONE | RESP_GUEST | RESP_IN_MULTI | RESP_SUBSCRIBED) \
	X("multi",          cmd_multi,       1, -1, RESP_IN_MULTI | RESP_SETS) \
	X("exec",           cmd_exec,        1, -1, RESP_IN_MULTI | RESP_SETS | RESP_COMMITS) \
	X("discard",        cmd_discard,     1, -1, RESP_ALONE | RESP_IN_MULTI | RESP_SETS) \
	X("watch",          cmd_watch,      -2,  1, RESP_READ | RESP_ALONE | RESP_IN_MULTI | RESP_TRANSACTS | RESP_WATCHES) \
	X("unwatch",        cmd_unwatch,     1, -1, RESP_ALONE | RESP_QUEUES | RESP_SETS) \
	X("subscribe",      cmd_subscribe,  -2, -1, RESP_READ | RESP_ALONE | RESP_SUBSCRIBED) \
	X("psubscribe",     cmd_subscribe,  -2, -1, RESP_READ | RESP_ALONE | RESP_SUBSCRIBED | RESP_PATTERNS) \
	X("unsubscribe",    cmd_unsubscribe, -1, -1, RESP_ALONE | RESP_SUBSCRIBED) \
	X("punsubscribe",   cmd_unsubscribe,  -1, -1, RESP_ALONE | RESP_SUBSCRIBED | RESP_PATTERNS) \
	X("ssubscribe",     cmd_subscribe,  -2, -1, RESP_READ | RESP_ALONE | RESP_SUBSCRIBED | RESP_SHARDED) \
	X("sunsubscribe",   cmd_unsubscribe,  -1, -1, RESP_ALONE | RESP_SUBSCRIBED | RESP_SHARDED) \
	X("publish",        cmd_publish,     3, -1, RESP_WRITE | RESP_PUBLISHES | RESP_QUEUES | RESP_IN_SCRIPT) \
	X("spublish",       cmd_publish,     3, -1, RESP_WRITE | RESP_PUBLISHES | RESP_QUEUES | RESP_SHARDED | RESP_IN_SCRIPT) \
	X("pubsub",         cmd_pubsub,     -2, -1, RESP_READ | RESP_ALONE) \
	X("time",           cmd_time,        1, -1, RESP_QUEUES | RESP_IN_SCRIPT) \
	X("wait",           cmd_wait,        3, -1, RESP_ALONE | RESP_QUEUES) \
	X("waitaof",        cmd_waitaof,     4, -1, RESP_ALONE | RESP_QUEUES) \
	X("client",         cmd_client,     -2, -1, RESP_ALONE | RESP_QUEUES) \
	X("slowlog",        cmd_slowlog,     -2, -1, RESP_ALONE | RESP_QUEUES) \
	X("memory",         cmd_memory,      -2,  1, RESP_READ | RESP_SUBCOMMAND) \
	X("info",           cmd_info,       -1, -1, RESP_MONITORS | RESP_ALONE | RESP_QUEUES | RESP_IN_SCRIPT) \
	X("role",           cmd_role,        1, -1, RESP_MONITORS | RESP_QUEUES) \
	X("sentinel",       cmd_sentinel,   -2, -1, RESP_MONITORS | RESP_QUEUES) \
	X("config",         cmd_config,     -2, -1, RESP_QUEUES) \
	X("command",        cmd_command,    -1, -1, RESP_QUEUES | RESP_IN_SCRIPT)

/* clang-format on */

#define RESP_COMMAND_DECLARE(name, function, ...) void function(struct resp_call *call);
RESP_COMMANDS(RESP_COMMAND_DECLARE)
#undef RESP_COMMAND_DECLARE

/** The table also has a row with this function for each of COLL_COMMANDS (collection/command.h). */
void cmd_collection(struct resp_call *call);

/** Replies with the RESULT of a step that has run a command on a collection. */
void resp_command_take_reply(struct resp_call *call, const struct msg_result *result);

/** Subcommands of cmd_client. */
void resp_client_tracking(struct resp_call *call);
void resp_client_caching(struct resp_call *call);
void resp_client_getredir(struct resp_call *call);
void resp_client_trackinginfo(struct resp_call *call);
void resp_client_info(struct resp_call *call);
void resp_client_list(struct resp_call *call);
void resp_client_kill(struct resp_call *call);

/** Runs one of the last two for another node; see channel_clients_fn. */
void resp_client_serve(struct shard *s, node_id from, const struct msg *m);

extern const struct resp_command resp_commands[];
extern const size_t resp_command_count;

/** NULL if there is no such command. */
const struct resp_command *resp_command_find(struct slice name);

/** Why kvd lacks the command NAME of Valkey, in static storage. NULL if Valkey lacks it too. */
const char *resp_command_why_missing(struct slice name);

/** Fails a call that has no row, with the reason if Valkey has the command. */
void resp_command_refuse(struct resp_call *call);

struct resp_subcommand {
	const char *name; /* NULL ends a list */
	uint32_t argc_min, argc_max;
};

/** True if argv[1] is one of SUBCOMMANDS, with a valid number of arguments. Otherwise the call has failed, or has the reply to HELP. */
MUST_USE bool resp_command_check_sub(struct resp_call *call, const struct resp_subcommand *subcommands);

/** Fails the call and returns false unless its operation will run at the level that KV.WITH has asked for. */
MUST_USE bool resp_command_check_choice(struct resp_call *call);

/** The version of Redis that INFO and HELLO report, in static storage. */
const char *resp_command_version(const struct resp_session *s);

/** Names the connection, or fails the call. */
void resp_command_set_name(struct resp_call *call, struct slice name);

/** Compiles PATTERN into call->glob, which is NULL. Fails the call and returns false if it is too long. */
MUST_USE bool resp_command_take_pattern(struct resp_call *call, struct slice pattern);

/** The cluster's number of partitions. Fails the call and returns false on a node that is in no cluster. */
MUST_USE bool resp_command_partitions(struct resp_call *call, uint32_t *ret);

#endif
