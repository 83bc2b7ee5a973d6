/* SPDX-License-Identifier: Apache-2.0 */
/** The libraries that Redis adds to Lua and Debian does not have. Each open function pushes the library's table. */
#ifndef KV_SERVER_SCRIPT_LIBRARIES_H
#define KV_SERVER_SCRIPT_LIBRARIES_H

#include <lua.h>

#include "base/base.h"

int lib_redis_open(lua_State *lua);

/** Forgets what the last run set. */
void lib_redis_reset(void);

/** What redis.setresp chose. */
bool lib_redis_is_resp3(void);

int lib_cmsgpack_open(lua_State *lua);
int lib_struct_open(lua_State *lua);

#endif
