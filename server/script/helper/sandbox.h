/* SPDX-License-Identifier: Apache-2.0 */
/**
 * What a script can see of Lua. Runs share one Lua state, so nothing that a script can reach may carry over to the
 * next run.
 *
 * Stock Lua 5.1 has no read-only tables. The globals and each library are therefore an empty proxy table, whose
 * metatable leads to the real one. The functions that bypass metatables are wrapped: those that write refuse a proxy,
 * and those that read look through it. getfenv, setfenv and newproxy do not exist.
 */
#ifndef KV_SERVER_SCRIPT_SANDBOX_H
#define KV_SERVER_SCRIPT_SANDBOX_H

#include <lua.h>

#include "base/slice.h"

/** Opens the libraries in a new state. Leaves values on the stack. */
void sandbox_open(lua_State *lua);

/** Before each run: restores the settings of cjson and of the garbage collector, and seeds math.random. */
void sandbox_reset(lua_State *lua, uint64_t seed);

/** Pops a value and makes it the global NAME. */
void sandbox_set_global(lua_State *lua, const char *name);

/** Pushes the function, or else the error and returns false. SOURCE is never taken for a binary chunk. */
MUST_USE bool sandbox_compile(lua_State *lua, struct slice source, const char *name);

#endif
