/* patterns.h - string.find, match, gmatch and gsub, as in section 5.4 of the Lua 5.1 manual.
 *
 * Lua's own can take exponential time without a way to interrupt them, and overflow the C stack.
 * These count against the sandbox's time. They also report a malformed pattern even if matching
 * would not get as far as the mistake. */
#ifndef REPLICATION_SERVERS_FRONTEND_SCRIPTING_PATTERNS_H
#define REPLICATION_SERVERS_FRONTEND_SCRIPTING_PATTERNS_H

#include <lua.h>

int patterns_find(lua_State *lua);
int patterns_match(lua_State *lua);
int patterns_gmatch(lua_State *lua);
int patterns_gsub(lua_State *lua);
#endif
