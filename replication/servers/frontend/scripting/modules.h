/* modules.h - the third-party modules of a script: cjson and bit, if the build has found them.
 *
 * They were not written for a sandbox. cjson allocates outside Lua, leaks that memory if it is
 * interrupted, and can run for an exponential time. So the build renames some of the functions that
 * their static libraries call (modules.symbols) to those below, which apply the script's limits.
 * Everything runs on the interpreter's thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_SCRIPTING_MODULES_H
#define REPLICATION_SERVERS_FRONTEND_SCRIPTING_MODULES_H

#include <lua.h>

void modules_open(lua_State *lua); /* adds them to the globals on top of the stack */

/* These unwind the script if it exceeds a limit. An allocation lasts for one call of a module. */
void *modules_malloc(size_t size);
void *modules_realloc(void *memory, size_t size);
void modules_free(void *memory);
int modules_next(lua_State *lua, int index);
void modules_pushlstring(lua_State *lua, const char *bytes, size_t size);
void modules_rawseti(lua_State *lua, int index, int position);
lua_Number modules_tonumber(lua_State *lua, int index);
#endif
