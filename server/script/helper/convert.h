/* SPDX-License-Identifier: Apache-2.0 */
/** Conversions between Lua values and RESP, by the rules of Redis 7.0. None of them calls a metamethod. */
#ifndef KV_SERVER_SCRIPT_CONVERT_H
#define KV_SERVER_SCRIPT_CONVERT_H

#include <lauxlib.h>
#include <lua.h>

#include "base/buf.h"
#include "base/decimal.h"

static inline void convert_push_slice(lua_State *lua, struct slice bytes)
{
	lua_pushlstring(lua, (const char *)bytes.data, bytes.size);
}

/** The string or number at INDEX, borrowed while it is on the stack. Absent for another type. */
static inline struct slice convert_to_slice(lua_State *lua, int index)
{
	size_t size = 0;
	const char *data = lua_tolstring(lua, index, &size);
	return slice_of(data, size);
}

/** The same for an argument, which raises an error for another type. */
static inline struct slice convert_check_slice(lua_State *lua, int index)
{
	size_t size;
	const char *data = luaL_checklstring(lua, index, &size);
	return slice_of(data, size);
}

/** Truncates NUMBER. NaN and what is out of range give INT64_MIN, as with Redis on x86-64. */
int64_t convert_to_integer(lua_Number number);

/** If the table on top of the stack has a field NAME of TYPE, pushes it and returns true. */
bool convert_field(lua_State *lua, const char *name, int type);

/** Pushes {err = TEXT}. Without a space, TEXT has no error code and gets ERR. */
void convert_push_error(lua_State *lua, struct slice text);

/** Pushes the RESP value REPLY. Raises an error if it is malformed. */
void convert_push_reply(lua_State *lua, struct slice reply);

/** Appends a RESP line of TYPE. Line breaks in TEXT become spaces. */
void convert_put_line(struct buf *out, char type, struct slice text);

/**
 * Pops a value and appends it as a reply in the client's protocol. SCRIPT_RESP3 is what redis.setresp chose. Stops
 * early once OUT exceeds SCRIPT_MESSAGE_SIZE_MAX.
 */
void convert_put_value(lua_State *lua, bool client_resp3, bool script_resp3, struct buf *out);

/** NUMBER with the fewest digits that keep its value, in TEXT or in static storage. */
struct slice convert_format_number(lua_Number number, char text[DECIMAL_DOUBLE_SIZE]);

#endif
