/* SPDX-License-Identifier: Apache-2.0 */
/*
 * The table `cmsgpack`: MessagePack with the functions, encodings and errors of Redis's library. Debian's
 * lua-messagepack encodes some values differently, and stored values must stay readable.
 */
#include <lua.h>
#include <math.h>

#include "base/bytes.h"
#include "server/script/helper/channel.h"
#include "server/script/helper/convert.h"
#include "server/script/helper/libraries.h"

/* The first byte of a value. Of each family only the narrowest; the wider ones follow it. */
enum {
	TAG_FIXMAP = 0x80,
	TAG_FIXARRAY = 0x90,
	TAG_FIXSTR = 0xA0,
	TAG_NIL = 0xC0,
	TAG_FALSE = 0xC2,
	TAG_TRUE = 0xC3,
	TAG_FLOAT = 0xCA,
	TAG_DOUBLE = 0xCB,
	TAG_UINT8 = 0xCC,
	TAG_INT8 = 0xD0,
	TAG_STR8 = 0xD9,
	TAG_ARRAY16 = 0xDC,
	TAG_MAP16 = 0xDE,
	TAG_NEGATIVE = 0xE0,
};

/* Not on the C stack, which a Lua error unwinds. */
static struct buf packed;

static void put(unsigned tag, uint64_t value, unsigned width)
{
	buf_append_u8(&packed, (uint8_t)tag);
	while (width-- > 0)
		buf_append_u8(&packed, (uint8_t)(value >> (8 * width)));
}

/** The binary logarithm of the bytes that VALUE needs. */
static unsigned width_log(uint64_t value)
{
	return (unsigned)(value > UINT8_MAX) + (unsigned)(value > UINT16_MAX) + (unsigned)(value > UINT32_MAX);
}

static void pack_number(lua_Number number)
{
	int64_t integer = convert_to_integer(number);
	float narrow = (float)number;
	if ((lua_Number)integer != number && narrow == number) {
		put(TAG_FLOAT, load_le32(&narrow), sizeof narrow);
	} else if ((lua_Number)integer != number) {
		put(TAG_DOUBLE, load_le64(&number), sizeof number);
	} else if (integer >= -32 && integer <= INT8_MAX) {
		put((uint8_t)integer, 0, 0);
	} else {
		unsigned log = width_log(integer > 0 ? (uint64_t)integer : ~(uint64_t)integer << 1);
		put((integer > 0 ? TAG_UINT8 : TAG_INT8) + log, (uint64_t)integer, 1u << log);
	}
}

static void pack_string(struct slice text)
{
	unsigned log = width_log(text.size);
	if (text.size < 32)
		put(TAG_FIXSTR + (unsigned)text.size, 0, 0);
	else
		put(TAG_STR8 + log, text.size, 1u << log);
	buf_append_slice(&packed, text);
}

static void pack_value(lua_State *lua, uint32_t depth);

/** A table is an array if its keys are 1 to n. */
static void pack_table(lua_State *lua, uint32_t depth)
{
	luaL_checkstack(lua, 4, "in cmsgpack.pack");
	uint32_t count = 0;
	lua_Number highest = 0;
	for (lua_pushnil(lua); lua_next(lua, -2); lua_pop(lua, 1)) {
		lua_Number key = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
		highest = key >= 1 && key == floor(key) ? MAX(highest, key) : HUGE_VAL;
		count++;
	}
	bool array = highest == count, wide = count > UINT16_MAX;
	if (count < 16)
		put((array ? TAG_FIXARRAY : TAG_FIXMAP) + count, 0, 0);
	else
		put((array ? TAG_ARRAY16 : TAG_MAP16) + wide, count, wide ? 4 : 2);
	if (array) {
		for (uint32_t i = 1; i <= count; i++) {
			lua_rawgeti(lua, -1, (int)i);
			pack_value(lua, depth + 1);
		}
		return;
	}
	for (lua_pushnil(lua); lua_next(lua, -2);) {
		lua_pushvalue(lua, -2);
		pack_value(lua, depth + 1);
		pack_value(lua, depth + 1);
	}
}

/** Pops the value. */
static void pack_value(lua_State *lua, uint32_t depth)
{
	int type = lua_type(lua, -1);
	if (type == LUA_TSTRING)
		pack_string(convert_to_slice(lua, -1));
	else if (type == LUA_TNUMBER)
		pack_number(lua_tonumber(lua, -1));
	else if (type == LUA_TBOOLEAN)
		put(lua_toboolean(lua, -1) ? TAG_TRUE : TAG_FALSE, 0, 0);
	else if (type == LUA_TTABLE && depth < SCRIPT_PACK_DEPTH_MAX)
		pack_table(lua, depth);
	else
		put(TAG_NIL, 0, 0);
	lua_pop(lua, 1);
	/* The result is copied into Lua's memory. */
	if (packed.size > SCRIPT_HEAP_SIZE_MAX / 2)
		channel_exhausted();
}

static int cmsgpack_pack(lua_State *lua)
{
	int count = lua_gettop(lua);
	if (count == 0)
		return luaL_argerror(lua, 0, "MessagePack pack needs input.");
	buf_clear(&packed);
	for (int i = 1; i <= count; i++) {
		lua_pushvalue(lua, i);
		pack_value(lua, 0);
	}
	convert_push_slice(lua, buf_slice(&packed));
	return 1;
}

static const uint8_t *take(lua_State *lua, struct reader *r, size_t size)
{
	const uint8_t *at = reader_take(r, size);
	if (r->failed)
		luaL_error(lua, "Missing bytes in input.");
	return at;
}

static uint64_t take_number(lua_State *lua, struct reader *r, unsigned width)
{
	uint64_t value = 0;
	for (unsigned i = 0; i < width; i++)
		value = value << 8 | reader_u8(r);
	take(lua, r, 0);
	return value;
}

static void unpack_value(lua_State *lua, struct reader *r);

static void unpack_string(lua_State *lua, struct reader *r, uint64_t size)
{
	convert_push_slice(lua, slice_of(take(lua, r, size), size));
}

static void unpack_table(lua_State *lua, struct reader *r, bool array, uint64_t count)
{
	lua_newtable(lua);
	for (uint64_t i = 1; i <= count; i++) {
		if (array)
			lua_pushnumber(lua, (lua_Number)i);
		else
			unpack_value(lua, r);
		unpack_value(lua, r);
		lua_rawset(lua, -3);
	}
}

static lua_Number unpack_number(lua_State *lua, struct reader *r, unsigned tag)
{
	if (tag >= TAG_UINT8) {
		static const uint64_t signs[] = {1ULL << 7, 1ULL << 15, 1ULL << 31, 1ULL << 63};
		uint64_t bits = take_number(lua, r, 1u << (tag & 3)), sign = signs[tag & 3];
		return tag < TAG_INT8 ? (lua_Number)bits : (lua_Number)(int64_t)((bits ^ sign) - sign);
	}
	float narrow;
	double wide;
	uint64_t bits = take_number(lua, r, tag == TAG_FLOAT ? sizeof narrow : sizeof wide);
	memcpy(&narrow, &bits, sizeof narrow);
	memcpy(&wide, &bits, sizeof wide);
	return tag == TAG_FLOAT ? narrow : wide;
}

static void unpack_value(lua_State *lua, struct reader *r)
{
	luaL_checkstack(lua, 3, "too many return values at once; use unpack_one or unpack_limit instead.");
	unsigned tag = (unsigned)take_number(lua, r, 1);
	if (tag < TAG_FIXMAP || tag >= TAG_NEGATIVE)
		lua_pushnumber(lua, (int8_t)tag);
	else if (tag < TAG_FIXSTR)
		unpack_table(lua, r, tag >= TAG_FIXARRAY, tag & 15);
	else if (tag < TAG_NIL)
		unpack_string(lua, r, tag & 31);
	else if (tag == TAG_NIL)
		lua_pushnil(lua);
	else if (tag == TAG_FALSE || tag == TAG_TRUE)
		lua_pushboolean(lua, tag == TAG_TRUE);
	else if (tag >= TAG_FLOAT && tag < TAG_INT8 + 4)
		lua_pushnumber(lua, unpack_number(lua, r, tag));
	else if (tag >= TAG_ARRAY16)
		unpack_table(lua, r, tag < TAG_MAP16, take_number(lua, r, tag & 1 ? 4 : 2));
	else if (tag >= TAG_STR8)
		unpack_string(lua, r, take_number(lua, r, 1u << (tag - TAG_STR8)));
	else
		luaL_error(lua, "Bad data format in input.");
}

/** Returns all values if LIMIT and OFFSET are 0. Otherwise the next offset, or -1 at the end, precedes them. */
static int unpack_some(lua_State *lua, int limit, int offset)
{
	struct slice input = convert_check_slice(lua, 1);
	if (offset < 0 || limit < 0)
		return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.", offset,
				  (int)input.size);
	if ((size_t)offset > input.size)
		return luaL_error(lua, "Start offset %d greater than input length %d.", offset, (int)input.size);
	bool all = limit == 0 && offset == 0;
	struct reader r = reader_of(slice_of(input.data + offset, input.size - (size_t)offset));
	lua_settop(lua, 1);
	int count = 0;
	for (; r.rest.size > 0 && (all || count < limit); count++)
		unpack_value(lua, &r);
	if (all)
		return count;
	lua_pushinteger(lua, r.rest.size == 0 ? -1 : (lua_Integer)(input.size - r.rest.size));
	lua_insert(lua, 2);
	return count + 1;
}

static int cmsgpack_unpack(lua_State *lua) { return unpack_some(lua, 0, 0); }

static int cmsgpack_unpack_one(lua_State *lua) { return unpack_some(lua, 1, luaL_optint(lua, 2, 0)); }

static int cmsgpack_unpack_limit(lua_State *lua)
{
	int limit = luaL_checkint(lua, 2);
	return unpack_some(lua, limit, luaL_optint(lua, 3, 0));
}

int lib_cmsgpack_open(lua_State *lua)
{
	static const luaL_Reg functions[] = {{"pack", cmsgpack_pack},
					     {"unpack", cmsgpack_unpack},
					     {"unpack_one", cmsgpack_unpack_one},
					     {"unpack_limit", cmsgpack_unpack_limit},
					     {NULL, NULL}};
	lua_newtable(lua);
	luaL_register(lua, NULL, functions);
	return 1;
}
