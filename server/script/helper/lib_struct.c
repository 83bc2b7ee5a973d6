/* SPDX-License-Identifier: Apache-2.0 */
/* The table `struct`: packs values into binary records, with the formats and errors of Redis's library. */
#include <ctype.h>
#include <limits.h>

#include "server/script/helper/convert.h"
#include "server/script/helper/libraries.h"

enum { INTEGER_SIZE_MAX = 32, ALIGNMENT_DEFAULT = 8 };

/** A format string that is being read, and its current item. */
struct format {
	lua_State *lua;
	const char *rest;
	bool big_endian;
	size_t alignment;
	char option;
	size_t size; /* 0 for a string of any size */
};

static struct format format_of(lua_State *lua)
{
	return (struct format){.lua = lua, .rest = luaL_checkstring(lua, 1), .alignment = 1};
}

static size_t take_count(struct format *f, size_t absent)
{
	if (!isdigit((unsigned char)*f->rest))
		return absent;
	size_t count = 0;
	while (isdigit((unsigned char)*f->rest)) {
		count = count * 10 + (size_t)(*f->rest++ - '0');
		if (count > INT_MAX)
			luaL_error(f->lua, "integral size overflow");
	}
	return count;
}

static void apply_control(struct format *f)
{
	if (f->option == '<' || f->option == '>') {
		f->big_endian = f->option == '>';
	} else if (f->option == '!') {
		f->alignment = take_count(f, ALIGNMENT_DEFAULT);
		if (f->alignment == 0 || (f->alignment & (f->alignment - 1)) != 0)
			luaL_error(f->lua, "alignment %d is not a power of 2", (int)f->alignment);
	} else if (f->option != ' ') {
		luaL_argerror(f->lua, 1, lua_pushfstring(f->lua, "invalid format option '%c'", f->option));
	}
}

/** Moves to the next item that has data. False at the end. */
static bool next_item(struct format *f)
{
	static const char options[] = "bBxhHfiIlLTdcs";
	static const uint8_t sizes[] = {1, 1, 1, 2, 2, 4, 4, 4, 8, 8, 8, 8, 1, 0};
	while (*f->rest) {
		f->option = *f->rest++;
		const char *known = strchr(options, f->option);
		if (!known) {
			apply_control(f);
			continue;
		}
		f->size = sizes[known - options];
		if (strchr("iIc", f->option))
			f->size = take_count(f, f->size);
		if (f->option != 'c' && f->size > INTEGER_SIZE_MAX)
			luaL_error(f->lua, "integral size %d is larger than limit of %d", (int)f->size,
				   INTEGER_SIZE_MAX);
		return true;
	}
	return false;
}

/** The bytes that precede the current item if OFFSET bytes precede them. */
static size_t padding(const struct format *f, size_t offset)
{
	if (f->size == 0 || f->option == 'c')
		return 0;
	size_t unit = MIN(f->size, f->alignment);
	return (unit - (offset & (unit - 1))) & (unit - 1);
}

/** Which byte of a number, counted from the least significant, stands at INDEX. */
static size_t significance(const struct format *f, size_t index)
{
	return f->big_endian ? f->size - 1 - index : index;
}

static void pack_number(const struct format *f, lua_Number number, luaL_Buffer *out)
{
	uint64_t bits = 0;
	float narrow = (float)number;
	if (f->option == 'f')
		memcpy(&bits, &narrow, sizeof narrow);
	else if (f->option == 'd')
		memcpy(&bits, &number, sizeof number);
	else
		bits = number >= 0 && number < 0x1p64 ? (uint64_t)number : (uint64_t)convert_to_integer(number);
	for (size_t i = 0; i < f->size; i++) {
		size_t byte = significance(f, i);
		luaL_addchar(out, byte < sizeof bits ? bits >> (8 * byte) : 0);
	}
}

static int struct_pack(lua_State *lua)
{
	struct format f = format_of(lua);
	lua_pushnil(lua); /* a missing argument must not be taken from the buffer's part of the stack */
	luaL_Buffer out;
	luaL_buffinit(lua, &out);
	int argument = 2;
	for (size_t offset = 0; next_item(&f); offset += f.size) {
		for (size_t left = padding(&f, offset); left > 0; left--, offset++)
			luaL_addchar(&out, '\0');
		if (f.option == 'x') {
			luaL_addchar(&out, '\0');
		} else if (f.option == 'c' || f.option == 's') {
			struct slice text = convert_check_slice(lua, argument++);
			luaL_argcheck(lua, text.size >= f.size, argument, "string too short");
			/* A Lua string is followed by a NUL. */
			f.size = f.size > 0 ? f.size : text.size + (f.option == 's');
			luaL_addlstring(&out, (const char *)text.data, f.size);
		} else {
			pack_number(&f, luaL_checknumber(lua, argument++), &out);
		}
	}
	luaL_pushresult(&out);
	return 1;
}

static lua_Number unpack_number(const struct format *f, const uint8_t *at)
{
	uint64_t bits = 0;
	for (size_t i = 0; i < f->size; i++)
		if (significance(f, i) < sizeof bits)
			bits |= (uint64_t)at[i] << (8 * significance(f, i));
	float narrow;
	double wide;
	memcpy(&narrow, &bits, sizeof narrow);
	memcpy(&wide, &bits, sizeof wide);
	if (f->option == 'f' || f->option == 'd')
		return f->option == 'f' ? narrow : wide;
	if (isupper((unsigned char)f->option) || f->size == 0)
		return (lua_Number)bits;
	size_t unused = 8 * (sizeof bits - MIN(f->size, sizeof bits));
	return (lua_Number)((int64_t)(bits << unused) >> unused);
}

/** Pushes the current item, which begins REST, and sets its size. The results so far lie above index 2. */
static void unpack_item(struct format *f, struct slice rest)
{
	lua_State *lua = f->lua;
	if (f->option == 'c' && f->size == 0) {
		if (lua_gettop(lua) == 2 || !lua_isnumber(lua, -1))
			luaL_error(lua, "format 'c0' needs a previous size");
		f->size = (size_t)convert_to_integer(lua_tonumber(lua, -1));
		lua_pop(lua, 1);
		luaL_argcheck(lua, f->size <= rest.size, 2, "data string too short");
	}
	if (f->option == 'c') {
		convert_push_slice(lua, slice_of(rest.data, f->size));
	} else if (f->option == 's') {
		f->size = strnlen((const char *)rest.data, rest.size) + 1;
		if (f->size > rest.size)
			luaL_error(lua, "unfinished string in data");
		convert_push_slice(lua, slice_of(rest.data, f->size - 1));
	} else if (f->option != 'x') {
		lua_pushnumber(lua, unpack_number(f, rest.data));
	}
}

static int struct_unpack(lua_State *lua)
{
	struct format f = format_of(lua);
	struct slice data = convert_check_slice(lua, 2);
	lua_Integer first = luaL_optinteger(lua, 3, 1);
	luaL_argcheck(lua, first > 0, 3, "offset must be 1 or greater");
	lua_settop(lua, 2);
	size_t offset = (size_t)first - 1;
	for (; next_item(&f); offset += f.size) {
		offset += padding(&f, offset);
		luaL_argcheck(lua, f.size <= data.size && offset <= data.size - f.size, 2, "data string too short");
		luaL_checkstack(lua, 2, "too many results");
		unpack_item(&f, slice_of(data.data + offset, data.size - offset));
	}
	lua_pushnumber(lua, (lua_Number)offset + 1);
	return lua_gettop(lua) - 2;
}

static int struct_size(lua_State *lua)
{
	struct format f = format_of(lua);
	size_t size = 0;
	while (next_item(&f)) {
		luaL_argcheck(lua, f.option != 's', 1, "option 's' has no fixed size");
		luaL_argcheck(lua, f.option != 'c' || f.size > 0, 1, "option 'c0' has no fixed size");
		size += padding(&f, size) + f.size;
	}
	lua_pushnumber(lua, (lua_Number)size);
	return 1;
}

int lib_struct_open(lua_State *lua)
{
	static const luaL_Reg functions[] = {
		{"pack", struct_pack}, {"unpack", struct_unpack}, {"size", struct_size}, {NULL, NULL}};
	lua_newtable(lua);
	luaL_register(lua, NULL, functions);
	return 1;
}
