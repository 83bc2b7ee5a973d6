/* SPDX-License-Identifier: Apache-2.0 */
/* The table `server`, also called `redis`, with the functions, constants and error texts of Valkey. */
#include <lua.h>

#include "resp/resp_version.h"
#include "server/script/helper/channel.h"
#include "server/script/helper/convert.h"
#include "server/script/helper/libraries.h"
#include "server/script/helper/run.h"
#include "server/script/script_source.h"

enum { REPL_NONE, REPL_AOF, REPL_REPLICA, REPL_ALL };

static bool resp3;
static uint32_t logs;

void lib_redis_reset(void)
{
	resp3 = false;
	logs = 0;
}

bool lib_redis_is_resp3(void) { return resp3; }

static int raise_error(lua_State *lua, const char *text)
{
	convert_push_error(lua, slice_str(text));
	return lua_error(lua);
}

/** Drafts the arguments as a COMMAND. Returns NULL or an error. */
static const char *draft_command(lua_State *lua, uint8_t flags)
{
	int count = lua_gettop(lua);
	if (count == 0)
		return "ERR Please specify at least one argument for this call";
	struct buf *out = channel_begin(SCRIPT_MSG_COMMAND, flags);
	buf_append_le32(out, (uint32_t)count);
	for (int i = 1; i <= count; i++) {
		char digits[DECIMAL_DOUBLE_SIZE];
		struct slice argument;
		if (lua_type(lua, i) == LUA_TNUMBER) {
			/* Lua's own conversion keeps only 14 digits. */
			argument = convert_format_number(lua_tonumber(lua, i), digits);
		} else if (lua_type(lua, i) == LUA_TSTRING) {
			argument = convert_to_slice(lua, i);
		} else {
			return "ERR Command arguments must be strings or integers";
		}
		if (out->size + argument.size > SCRIPT_MESSAGE_SIZE_MAX)
			return "ERR the command is too large for a script";
		script_put_string(out, argument);
	}
	return NULL;
}
_Static_assert(LUAI_MAXCSTACK <= SCRIPT_ARGS_MAX, "Lua limits the arguments of a command");

/** Pushes the command's reply. Returns false if that is an error. */
static bool ask(lua_State *lua, uint8_t flags)
{
	const char *error = draft_command(lua, flags | (resp3 ? SCRIPT_FLAG_RESP3 : 0));
	lua_settop(lua, 0);
	if (error) {
		convert_push_error(lua, slice_str(error));
		return false;
	}
	struct slice reply = run_ask();
	convert_push_reply(lua, reply);
	return reply.data[0] != '-';
}

static int redis_call(lua_State *lua) { return ask(lua, 0) ? 1 : lua_error(lua); }

static int redis_pcall(lua_State *lua)
{
	ask(lua, 0);
	return 1;
}

static int redis_acl_check_cmd(lua_State *lua)
{
	if (!ask(lua, SCRIPT_FLAG_CHECK_ONLY))
		return lua_error(lua);
	lua_pushboolean(lua, lua_tonumber(lua, -1) == 1);
	return 1;
}

static bool has_one_string(lua_State *lua)
{
	if (lua_gettop(lua) == 1 && lua_type(lua, 1) == LUA_TSTRING)
		return true;
	convert_push_error(lua, slice_str("ERR wrong number or type of arguments"));
	return false;
}

static int redis_error_reply(lua_State *lua)
{
	if (has_one_string(lua)) {
		const char *text = lua_tostring(lua, 1);
		convert_push_error(lua, slice_str(text + (text[0] == '-')));
	}
	return 1;
}

static int redis_status_reply(lua_State *lua)
{
	if (has_one_string(lua)) {
		lua_createtable(lua, 0, 1);
		lua_pushvalue(lua, 1);
		lua_setfield(lua, -2, "ok");
	}
	return 1;
}

static int redis_sha1hex(lua_State *lua)
{
	if (lua_gettop(lua) != 1)
		return raise_error(lua, "ERR wrong number of arguments");
	char sha[SCRIPT_SHA_SIZE + 1];
	script_sha1(convert_to_slice(lua, 1), sha);
	lua_pushstring(lua, sha);
	return 1;
}

static int redis_log(lua_State *lua)
{
	int count = lua_gettop(lua);
	if (count < 2)
		return raise_error(lua, "ERR server.log() requires two arguments or more.");
	if (!lua_isnumber(lua, 1))
		return raise_error(lua, "ERR First argument must be a number (log level).");
	int64_t level = convert_to_integer(lua_tonumber(lua, 1));
	if (level < SCRIPT_LOG_DEBUG || level > SCRIPT_LOG_WARNING)
		return raise_error(lua, "ERR Invalid log level.");
	if (logs == SCRIPT_LOGS_MAX)
		return 0;
	logs++;
	if (run_is_replaying())
		return 0;
	struct buf *out = channel_begin(SCRIPT_MSG_LOG, (uint8_t)level);
	size_t end = out->size + SCRIPT_LOG_SIZE_MAX;
	for (int i = 2; i <= count && out->size < end; i++) {
		struct slice word = convert_to_slice(lua, i);
		if (word.data && i > 2)
			buf_append_u8(out, ' ');
		buf_append(out, word.data, MIN(word.size, end - out->size));
	}
	channel_send();
	return 0;
}

static int redis_setresp(lua_State *lua)
{
	if (lua_gettop(lua) != 1)
		return raise_error(lua, "ERR server.setresp() requires one argument.");
	int64_t version = convert_to_integer(lua_tonumber(lua, 1));
	if (version != 2 && version != 3)
		return raise_error(lua, "ERR RESP version must be 2 or 3.");
	resp3 = version == 3;
	return 0;
}

/** Only checks its argument: every write is replicated. */
static int redis_set_repl(lua_State *lua)
{
	if (lua_gettop(lua) != 1)
		return raise_error(lua, "ERR server.set_repl() requires one argument.");
	int64_t flags = convert_to_integer(lua_tonumber(lua, 1));
	if (flags < REPL_NONE || flags > REPL_ALL)
		return raise_error(
			lua, "ERR Invalid replication flags. Use REPL_AOF, REPL_REPLICA, REPL_ALL or REPL_NONE.");
	return 0;
}

static int redis_replicate_commands(lua_State *lua)
{
	lua_pushboolean(lua, true);
	return 1;
}

/* The next two do what Redis does outside its debugger. */
static int redis_breakpoint(lua_State *lua)
{
	lua_pushboolean(lua, false);
	return 1;
}

static int redis_debug(lua_State *lua) { return 0; }

int lib_redis_open(lua_State *lua)
{
	static const luaL_Reg functions[] = {
		{"call", redis_call},
		{"pcall", redis_pcall},
		{"acl_check_cmd", redis_acl_check_cmd},
		{"error_reply", redis_error_reply},
		{"status_reply", redis_status_reply},
		{"sha1hex", redis_sha1hex},
		{"log", redis_log},
		{"setresp", redis_setresp},
		{"set_repl", redis_set_repl},
		{"replicate_commands", redis_replicate_commands},
		{"breakpoint", redis_breakpoint},
		{"debug", redis_debug},
		{NULL, NULL},
	};
	static const struct {
		const char *name;
		int value;
	} constants[] = {
		{"LOG_DEBUG", SCRIPT_LOG_DEBUG},
		{"LOG_VERBOSE", SCRIPT_LOG_VERBOSE},
		{"LOG_NOTICE", SCRIPT_LOG_NOTICE},
		{"LOG_WARNING", SCRIPT_LOG_WARNING},
		{"REPL_NONE", REPL_NONE},
		{"REPL_AOF", REPL_AOF},
		{"REPL_SLAVE", REPL_REPLICA},
		{"REPL_REPLICA", REPL_REPLICA},
		{"REPL_ALL", REPL_ALL},
		{"REDIS_VERSION_NUM", RESP_SCRIPT_VERSION_NUMBER},
		{"VALKEY_VERSION_NUM", RESP_VALKEY_VERSION_NUMBER},
	};
	lua_newtable(lua);
	luaL_register(lua, NULL, functions);
	for (size_t i = 0; i < ARRAY_SIZE(constants); i++) {
		lua_pushinteger(lua, constants[i].value);
		lua_setfield(lua, -2, constants[i].name);
	}
	lua_pushliteral(lua, "kvd");
	lua_setfield(lua, -2, "SERVER_NAME");
	lua_pushliteral(lua, RESP_VALKEY_VERSION);
	lua_setfield(lua, -2, "VALKEY_VERSION");
	lua_pushliteral(lua, RESP_SCRIPT_VERSION);
	lua_setfield(lua, -2, "REDIS_VERSION");
	return 1;
}
