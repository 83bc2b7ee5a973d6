/* SPDX-License-Identifier: Apache-2.0 */
#include "server/script/helper/sandbox.h"

#include <lualib.h>
#include <math.h>

#include "server/script/helper/convert.h"
#include "server/script/helper/libraries.h"

/* Only Debian has headers for these modules. */
int luaopen_bit(lua_State *lua);
int luaopen_cjson(lua_State *lua);

#define READ_ONLY_ERROR "Attempt to modify a readonly table"

/* A wrapper keeps the upvalue of the function that it wraps in its place, and has that function as its second. */
#define WRAPPED lua_upvalueindex(2)

/* Their addresses are keys that no script can make: in a proxy's metatable, and in the registry. */
static char real_key, globals_key;

static bool settings_changed;
static uint64_t random_state;

/** If the value at INDEX, which is positive, is a proxy, pushes its real table and returns true. */
static bool push_real(lua_State *lua, int index)
{
	if (!lua_istable(lua, index) || !lua_getmetatable(lua, index))
		return false;
	lua_pushlightuserdata(lua, &real_key);
	lua_rawget(lua, -2);
	lua_remove(lua, -2);
	if (lua_istable(lua, -1))
		return true;
	lua_pop(lua, 1);
	return false;
}

static int refuse_write(lua_State *lua) { return luaL_error(lua, READ_ONLY_ERROR); }

/** Replaces the table on top of the stack with a proxy of it. */
static void protect(lua_State *lua)
{
	int real = lua_gettop(lua);
	lua_newtable(lua);
	lua_createtable(lua, 0, 4);
	lua_pushvalue(lua, real);
	lua_setfield(lua, -2, "__index");
	lua_pushcfunction(lua, refuse_write);
	lua_setfield(lua, -2, "__newindex");
	/* What getmetatable returns has to be read-only too. */
	lua_pushvalue(lua, real + 1);
	lua_setfield(lua, -2, "__metatable");
	lua_pushlightuserdata(lua, &real_key);
	lua_pushvalue(lua, real);
	lua_rawset(lua, -3);
	lua_setmetatable(lua, -2);
	lua_replace(lua, real);
}

/** Wraps the C function NAME of the table on top of the stack. */
static void wrap(lua_State *lua, const char *name, lua_CFunction wrapper)
{
	lua_getfield(lua, -1, name);
	KV_ASSERT(lua_iscfunction(lua, -1));
	if (!lua_getupvalue(lua, -1, 1))
		lua_pushnil(lua);
	lua_insert(lua, -2);
	lua_pushcclosure(lua, wrapper, 2);
	lua_setfield(lua, -2, name);
}

/** In the wrapper's own frame, so that errors name the function and the line as they would without it. */
static int call_wrapped(lua_State *lua) { return lua_tocfunction(lua, WRAPPED)(lua); }

static int guard_write(lua_State *lua)
{
	if (!push_real(lua, 1))
		return call_wrapped(lua);
	lua_pushliteral(lua, READ_ONLY_ERROR);
	return lua_error(lua);
}

/** Only for functions that never return their first argument. */
static int look_through(lua_State *lua)
{
	if (push_real(lua, 1))
		lua_replace(lua, 1);
	return call_wrapped(lua);
}

static int change_settings(lua_State *lua)
{
	settings_changed = true;
	return call_wrapped(lua);
}

/** Lua 5.1.5 overflows an int when the range is huge (CVE-2025-46817). */
static int guard_unpack(lua_State *lua)
{
	luaL_checktype(lua, 1, LUA_TTABLE);
	int64_t first = luaL_optint(lua, 2, 1), last = luaL_opt(lua, luaL_checkint, 3, (int)lua_objlen(lua, 1));
	if (last - first >= LUAI_MAXCSTACK)
		return luaL_error(lua, "too many results to unpack");
	return call_wrapped(lua);
}

/** LuaBitOp overruns a buffer when the number of digits is INT32_MIN (CVE-2024-31449). It never prints more than 8. */
static int guard_tohex(lua_State *lua)
{
	if (!lua_isnone(lua, 2)) {
		lua_Number digits = luaL_checknumber(lua, 2);
		lua_pushnumber(lua, fmax(-8, fmin(digits, 8)));
		lua_replace(lua, 2);
	}
	return call_wrapped(lua);
}

/** As in Redis, pcall returns the text of an error reply, not its table. */
static int flatten_error(lua_State *lua)
{
	int count = call_wrapped(lua);
	if (!lua_toboolean(lua, 1) && lua_istable(lua, -1) && convert_field(lua, "err", LUA_TSTRING))
		lua_replace(lua, -2);
	return count;
}

static int refuse_global(lua_State *lua)
{
	if (!lua_isstring(lua, 2))
		return luaL_error(lua, "Second argument to luaProtectedTableError must be a string or number");
	return luaL_error(lua, "Script attempted to access nonexistent global variable '%s'", lua_tostring(lua, 2));
}

bool sandbox_compile(lua_State *lua, struct slice source, const char *name)
{
	/* The parser does not protect the name from the collector (CVE-2025-49844), so it stays on the stack. */
	lua_pushstring(lua, name);
	/* Lua recognizes a binary chunk by its first byte. After a space, that byte is a syntax error. */
	bool binary = source.size > 0 && source.data[0] == LUA_SIGNATURE[0];
	const char *text = binary ? " " LUA_SIGNATURE : (const char *)source.data;
	bool compiled = luaL_loadbuffer(lua, text, binary ? strlen(text) : source.size, name) == 0;
	lua_remove(lua, -2);
	return compiled;
}

static int return_compiled(lua_State *lua, struct slice source, const char *name)
{
	if (sandbox_compile(lua, source, name))
		return 1;
	lua_pushnil(lua);
	lua_insert(lua, -2);
	return 2;
}

static int base_loadstring(lua_State *lua)
{
	struct slice source = convert_check_slice(lua, 1);
	return return_compiled(lua, source, luaL_optstring(lua, 2, (const char *)source.data));
}

/** Collects all pieces first, so that no script code runs inside the parser. */
static int base_load(lua_State *lua)
{
	const char *name = luaL_optstring(lua, 2, "=(load)");
	luaL_checktype(lua, 1, LUA_TFUNCTION);
	luaL_Buffer source;
	luaL_buffinit(lua, &source);
	for (;;) {
		lua_pushvalue(lua, 1);
		bool failed = lua_pcall(lua, 0, 1, 0) != 0;
		if (!failed && !lua_isnil(lua, -1) && !lua_isstring(lua, -1)) {
			lua_pushliteral(lua, "reader function must return a string");
			failed = true;
		}
		if (failed) {
			lua_pushnil(lua);
			lua_insert(lua, -2);
			return 2;
		}
		if (convert_to_slice(lua, -1).size == 0)
			break;
		luaL_addvalue(&source);
	}
	lua_pop(lua, 1);
	luaL_pushresult(&source);
	return return_compiled(lua, convert_to_slice(lua, -1), name);
}

/** The generator of lrand48(3), which Redis uses on every platform. */
static int math_random(lua_State *lua)
{
	random_state = (random_state * 0x5DEECE66DULL + 0xB) & ((1ULL << 48) - 1);
	lua_Number fraction = (lua_Number)((random_state >> 17) % INT32_MAX) / INT32_MAX;
	int count = lua_gettop(lua);
	if (count > 2)
		return luaL_error(lua, "wrong number of arguments");
	if (count > 0) {
		lua_Number low = count == 2 ? luaL_checkint(lua, 1) : 1, high = luaL_checkint(lua, count);
		luaL_argcheck(lua, low <= high, count, "interval is empty");
		fraction = floor(fraction * (high - low + 1)) + low;
	}
	lua_pushnumber(lua, fraction);
	return 1;
}

static int math_randomseed(lua_State *lua)
{
	random_state = (uint64_t)(uint32_t)luaL_checkint(lua, 1) << 16 | 0x330E;
	return 0;
}

void sandbox_set_global(lua_State *lua, const char *name)
{
	lua_pushlightuserdata(lua, &globals_key);
	lua_rawget(lua, LUA_REGISTRYINDEX);
	lua_insert(lua, -2);
	lua_setfield(lua, -2, name);
	lua_pop(lua, 1);
}

static void push_library(lua_State *lua, lua_CFunction open)
{
	lua_pushcfunction(lua, open);
	lua_call(lua, 0, 1);
	KV_ASSERT(lua_istable(lua, -1));
}

static void publish(lua_State *lua, const char *name)
{
	protect(lua);
	sandbox_set_global(lua, name);
}

static void set_function(lua_State *lua, const char *name, lua_CFunction function)
{
	lua_pushcfunction(lua, function);
	lua_setfield(lua, -2, name);
}

static void open_cjson(lua_State *lua)
{
	static const char *const settings[] = {
		"encode_sparse_array", "encode_max_depth",       "decode_max_depth",      "encode_number_precision",
		"encode_keep_buffer",  "encode_invalid_numbers", "decode_invalid_numbers"};
	push_library(lua, luaopen_cjson);
	for (size_t i = 0; i < ARRAY_SIZE(settings); i++)
		wrap(lua, settings[i], change_settings);
	publish(lua, "cjson");
}

static void open_base(lua_State *lua)
{
	static const char *const removed[] = {"dofile", "loadfile", "print", "getfenv", "setfenv", "newproxy"};
	push_library(lua, luaopen_base);
	lua_getglobal(lua, "coroutine");
	publish(lua, "coroutine");
	lua_pushvalue(lua, LUA_GLOBALSINDEX);
	for (size_t i = 0; i < ARRAY_SIZE(removed); i++) {
		lua_pushnil(lua);
		lua_setfield(lua, -2, removed[i]);
	}
	set_function(lua, "load", base_load);
	set_function(lua, "loadstring", base_loadstring);
	wrap(lua, "rawset", guard_write);
	wrap(lua, "setmetatable", guard_write);
	wrap(lua, "rawget", look_through);
	wrap(lua, "next", look_through);
	wrap(lua, "unpack", guard_unpack);
	wrap(lua, "pcall", flatten_error);
	wrap(lua, "collectgarbage", change_settings);
	/* The upvalue of pairs is the iterator that it returns. */
	lua_getglobal(lua, "pairs");
	lua_getglobal(lua, "next");
	const char *upvalue = lua_setupvalue(lua, -2, 1);
	KV_ASSERT(upvalue);
}

static void open_string(lua_State *lua)
{
	push_library(lua, luaopen_string);
	publish(lua, "string");
	/* getmetatable("") returns a read-only table whose __index is the read-only library. */
	lua_pushliteral(lua, "");
	lua_getmetatable(lua, -1);
	lua_newtable(lua);
	lua_getglobal(lua, "string");
	lua_setfield(lua, -2, "__index");
	protect(lua);
	lua_setfield(lua, -2, "__metatable");
}

void sandbox_open(lua_State *lua)
{
	luaL_checkstack(lua, 2 * LUA_MINSTACK, "libraries");
	lua_pushlightuserdata(lua, &globals_key);
	lua_pushvalue(lua, LUA_GLOBALSINDEX);
	lua_rawset(lua, LUA_REGISTRYINDEX);
	open_base(lua);
	open_string(lua);
	open_cjson(lua);
	push_library(lua, luaopen_table);
	wrap(lua, "insert", guard_write);
	wrap(lua, "remove", guard_write);
	wrap(lua, "sort", guard_write);
	publish(lua, "table");
	push_library(lua, luaopen_math);
	set_function(lua, "random", math_random);
	set_function(lua, "randomseed", math_randomseed);
	publish(lua, "math");
	push_library(lua, luaopen_bit);
	wrap(lua, "tohex", guard_tohex);
	publish(lua, "bit");
	push_library(lua, lib_cmsgpack_open);
	publish(lua, "cmsgpack");
	push_library(lua, lib_struct_open);
	publish(lua, "struct");
	push_library(lua, lib_redis_open);
	publish(lua, "redis");
	lua_getglobal(lua, "redis");
	sandbox_set_global(lua, "server");

	lua_pushvalue(lua, LUA_GLOBALSINDEX);
	lua_newtable(lua);
	set_function(lua, "__index", refuse_global);
	lua_setmetatable(lua, -2);
	protect(lua);
	lua_pushvalue(lua, -1);
	sandbox_set_global(lua, "_G");
	lua_replace(lua, LUA_GLOBALSINDEX);
}

void sandbox_reset(lua_State *lua, uint64_t seed)
{
	random_state = seed;
	if (!settings_changed)
		return;
	settings_changed = false;
	lua_gc(lua, LUA_GCSETPAUSE, LUAI_GCPAUSE);
	lua_gc(lua, LUA_GCSETSTEPMUL, LUAI_GCMUL);
	lua_gc(lua, LUA_GCRESTART, 0);
	open_cjson(lua);
}
