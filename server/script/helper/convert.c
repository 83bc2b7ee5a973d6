/* SPDX-License-Identifier: Apache-2.0 */
#include "server/script/helper/convert.h"

#include <inttypes.h>

#include "base/decimal.h"
#include "server/script/script_message.h"

enum { STACK_PER_LEVEL = 6, VERBATIM_FORMAT_SIZE = 3 };

int64_t convert_to_integer(lua_Number number)
{
	return number >= -0x1p63 && number < 0x1p63 ? (int64_t)number : INT64_MIN;
}

bool convert_field(lua_State *lua, const char *name, int type)
{
	lua_pushstring(lua, name);
	lua_rawget(lua, -2);
	if (lua_type(lua, -1) == type)
		return true;
	lua_pop(lua, 1);
	return false;
}

/** Replaces the value on top of the stack with {NAME = value}. */
static void wrap(lua_State *lua, const char *name)
{
	lua_createtable(lua, 0, 1);
	lua_insert(lua, -2);
	lua_setfield(lua, -2, name);
}

void convert_push_error(lua_State *lua, struct slice text)
{
	lua_pushstring(lua, memchr(text.data, ' ', text.size) ? "" : "ERR ");
	while (text.size > 0 && (text.data[text.size - 1] == '\r' || text.data[text.size - 1] == '\n'))
		text.size--;
	convert_push_slice(lua, text);
	lua_concat(lua, 2);
	wrap(lua, "err");
}

static void push_value(lua_State *lua, struct reader *r);

static void push_aggregate(lua_State *lua, struct reader *r, uint8_t type, int64_t count)
{
	lua_createtable(lua, type == '*' ? (int)MIN((uint64_t)count, r->rest.size) : 0, 0);
	for (int64_t i = 1; i <= count; i++) {
		if (type == '*')
			lua_pushnumber(lua, (lua_Number)i);
		else
			push_value(lua, r);
		if (type == '~')
			lua_pushboolean(lua, true);
		else
			push_value(lua, r);
		lua_rawset(lua, -3);
	}
	if (type != '*')
		wrap(lua, type == '~' ? "set" : "map");
}

static void push_bulk(lua_State *lua, struct reader *r, bool verbatim, size_t size)
{
	const char *data = (const char *)reader_take(r, size + 2);
	r->failed |= verbatim && size <= VERBATIM_FORMAT_SIZE;
	if (r->failed)
		return;
	if (!verbatim) {
		lua_pushlstring(lua, data, size);
		return;
	}
	lua_pushlstring(lua, data + VERBATIM_FORMAT_SIZE + 1, size - VERBATIM_FORMAT_SIZE - 1);
	wrap(lua, "string");
	lua_pushlstring(lua, data, VERBATIM_FORMAT_SIZE);
	lua_setfield(lua, -2, "format");
	wrap(lua, "verbatim_string");
}

/** Pushes a value whose line holds a number. */
static void push_counted(lua_State *lua, struct reader *r, uint8_t type, struct slice text)
{
	int64_t number;
	if (!strchr(":$=*~%", type) || !decimal_parse(text, &number))
		r->failed = true;
	else if (type == ':')
		lua_pushnumber(lua, (lua_Number)number);
	else if (number < 0)
		lua_pushboolean(lua, false);
	else if (type == '$' || type == '=')
		push_bulk(lua, r, type == '=', (size_t)number);
	else
		push_aggregate(lua, r, type, number);
}

static void push_value(lua_State *lua, struct reader *r)
{
	luaL_checkstack(lua, STACK_PER_LEVEL, "the command's reply is nested too deeply");
	struct slice line = script_reply_line(r);
	uint8_t type = line.data[0];
	struct slice text = slice_of(line.data + 1, line.size - 1);
	switch (type) {
	case '-':
		convert_push_error(lua, text);
		break;
	case '+':
	case '(':
		convert_push_slice(lua, text);
		wrap(lua, type == '+' ? "ok" : "big_number");
		break;
	case ',':
		lua_pushnumber(lua, strtod((const char *)text.data, NULL)); /* stops at the line's CR */
		wrap(lua, "double");
		break;
	case '_':
		lua_pushnil(lua);
		break;
	case '#':
		lua_pushboolean(lua, slice_equal(text, slice_str("t")));
		break;
	default:
		push_counted(lua, r, type, text);
	}
	if (r->failed)
		luaL_error(lua, "the command's reply is malformed");
}

void convert_push_reply(lua_State *lua, struct slice reply)
{
	struct reader r = reader_of(reply);
	push_value(lua, &r);
}

struct writer {
	lua_State *lua;
	struct buf *out;
	bool resp3, script_resp3;
	uint32_t depth;
};

static void append_flat(struct buf *out, struct slice text)
{
	uint8_t *at = buf_extend(out, text.size + 2);
	for (size_t i = 0; i < text.size; i++)
		at[i] = text.data[i] == '\r' || text.data[i] == '\n' ? ' ' : text.data[i];
	at[text.size] = '\r';
	at[text.size + 1] = '\n';
}

void convert_put_line(struct buf *out, char type, struct slice text)
{
	buf_append_u8(out, (uint8_t)type);
	append_flat(out, text);
}

static void put_number(struct writer *w, char type, int64_t number)
{
	buf_printf(w->out, "%c%" PRId64 "\r\n", type, number);
}

static void put_bulk(struct writer *w, struct slice bytes)
{
	put_number(w, '$', (int64_t)bytes.size);
	buf_append_slice(w->out, bytes);
	buf_append_str(w->out, "\r\n");
}

/** A line of TYPE in RESP3, and a bulk string in RESP2. */
static void put_typed(struct writer *w, char type, struct slice text)
{
	if (w->resp3)
		buf_append_u8(w->out, (uint8_t)type);
	else
		put_number(w, '$', (int64_t)text.size);
	append_flat(w->out, text);
}

static bool is_full(const struct writer *w) { return w->out->size > SCRIPT_HEADER_SIZE + SCRIPT_MESSAGE_SIZE_MAX; }

static void put_value(struct writer *w);

/** For the table of a field verbatim_string. False, with the stack as it was, if it lacks a field. */
static bool put_verbatim(struct writer *w)
{
	lua_State *lua = w->lua;
	if (!convert_field(lua, "format", LUA_TSTRING))
		return false;
	lua_pushvalue(lua, -2);
	if (!convert_field(lua, "string", LUA_TSTRING)) {
		lua_pop(lua, 2);
		return false;
	}
	struct slice text = convert_to_slice(lua, -1);
	if (w->resp3) {
		put_number(w, '=', (int64_t)text.size + VERBATIM_FORMAT_SIZE + 1);
		buf_printf(w->out, "%-3.3s:", lua_tostring(lua, -3));
		buf_append_slice(w->out, text);
		buf_append_str(w->out, "\r\n");
	} else {
		put_bulk(w, text);
	}
	return true;
}

/** The keys of the table on top of the stack as a set, or its pairs as a map. */
static void put_members(struct writer *w, bool map)
{
	lua_State *lua = w->lua;
	int64_t count = 0;
	for (lua_pushnil(lua); lua_next(lua, -2); lua_pop(lua, 1))
		count++;
	if (w->resp3)
		put_number(w, map ? '%' : '~', count);
	else
		put_number(w, '*', map ? 2 * count : count);
	for (lua_pushnil(lua); !is_full(w) && lua_next(lua, -2);) {
		lua_pushvalue(lua, -2);
		put_value(w);
		if (map)
			put_value(w);
		else
			lua_pop(lua, 1);
	}
}

/** An array ends at the first nil. */
static void put_array(struct writer *w)
{
	lua_State *lua = w->lua;
	int count = 0;
	for (lua_rawgeti(lua, -1, 1); !lua_isnil(lua, -1); lua_rawgeti(lua, -1, count + 1)) {
		lua_pop(lua, 1);
		count++;
	}
	lua_pop(lua, 1);
	put_number(w, '*', count);
	for (int i = 1; i <= count && !is_full(w); i++) {
		lua_rawgeti(lua, -1, i);
		put_value(w);
	}
}

/** May leave values on the stack. */
static void put_table(struct writer *w)
{
	lua_State *lua = w->lua;
	int table = lua_gettop(lua);
	if (convert_field(lua, "err", LUA_TSTRING)) {
		convert_put_line(w->out, '-', slice_str(lua_tostring(lua, -1)));
	} else if (convert_field(lua, "ok", LUA_TSTRING)) {
		convert_put_line(w->out, '+', slice_str(lua_tostring(lua, -1)));
	} else if (convert_field(lua, "double", LUA_TNUMBER)) {
		char text[DECIMAL_DOUBLE_SIZE];
		put_typed(w, ',', convert_format_number(lua_tonumber(lua, -1), text));
	} else if (convert_field(lua, "big_number", LUA_TSTRING)) {
		put_typed(w, '(', convert_to_slice(lua, -1));
	} else if (!convert_field(lua, "verbatim_string", LUA_TTABLE) || !put_verbatim(w)) {
		lua_settop(lua, table);
		if (convert_field(lua, "map", LUA_TTABLE))
			put_members(w, /* map: */ true);
		else if (convert_field(lua, "set", LUA_TTABLE))
			put_members(w, /* map: */ false);
		else
			put_array(w);
	}
}

static void put_value(struct writer *w)
{
	lua_State *lua = w->lua;
	int below = lua_gettop(lua) - 1, type = lua_type(lua, -1);
	if (type == LUA_TSTRING) {
		put_bulk(w, convert_to_slice(lua, -1));
	} else if (type == LUA_TNUMBER) {
		put_number(w, ':', convert_to_integer(lua_tonumber(lua, -1)));
	} else if (type == LUA_TBOOLEAN && w->script_resp3 && w->resp3) {
		buf_append_str(w->out, lua_toboolean(lua, -1) ? "#t\r\n" : "#f\r\n");
	} else if (type == LUA_TBOOLEAN && (w->script_resp3 || lua_toboolean(lua, -1))) {
		put_number(w, ':', lua_toboolean(lua, -1));
	} else if (type != LUA_TTABLE) {
		buf_append_str(w->out, w->resp3 ? "_\r\n" : "$-1\r\n");
	} else if (w->depth == SCRIPT_DEPTH_MAX || !lua_checkstack(lua, STACK_PER_LEVEL)) {
		buf_append_str(w->out, "-ERR reached lua stack limit\r\n");
	} else {
		w->depth++;
		put_table(w);
		w->depth--;
	}
	lua_settop(lua, below);
}

void convert_put_value(lua_State *lua, bool client_resp3, bool script_resp3, struct buf *out)
{
	put_value(&(struct writer){.lua = lua, .out = out, .resp3 = client_resp3, .script_resp3 = script_resp3});
}

struct slice convert_format_number(lua_Number number, char text[DECIMAL_DOUBLE_SIZE])
{
	return __builtin_isnan(number) ? slice_str("nan") : decimal_format_double(number, text);
}
