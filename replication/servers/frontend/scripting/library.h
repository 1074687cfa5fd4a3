/* library.h - the parts of Lua's standard library that a script may use.
 *
 * Scripts share an interpreter, so they must not be able to change anything in it. Their
 * environment is an empty table that they cannot name, whose metatable forwards reads to the real
 * globals and rejects writes. A module such as `string` is a userdata that does the same, because
 * rawset could modify a table. */
#ifndef REPLICATION_SERVERS_FRONTEND_SCRIPTING_LIBRARY_H
#define REPLICATION_SERVERS_FRONTEND_SCRIPTING_LIBRARY_H

#include <lauxlib.h>
#include <stdint.h>

/* Sets up a new interpreter, and pushes the table of the real globals. */
void library_open(lua_State *lua);
/* Pushes a new table with those functions of a module that a script gets. A replacement has the
 * original as its upvalue. */
void library_push_module(lua_State *lua, lua_CFunction open, const char *const *kept,
                         const luaL_Reg *replaced);
/* Pops a table, and adds a read-only view of it to the globals, which are below it. */
void library_add_module(lua_State *lua, const char *name);
/* Makes the globals on top of the stack the scripts' environment. No module can be opened later. */
void library_seal(lua_State *lua);
void library_seed(uint32_t seed); /* of this thread's math.random */
#endif
