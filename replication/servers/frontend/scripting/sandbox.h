/* sandbox.h - a thread's Lua interpreter, with limits on its time and memory.
 *
 * A script can catch Lua's errors, but not a *failure*, such as an exceeded limit. A failure ends
 * the script, and its changes are discarded.
 *
 * Time is checked between the instructions of a script and at large allocations. A C function that
 * can run for long without either must call sandbox_check itself. */
#ifndef REPLICATION_SERVERS_FRONTEND_SCRIPTING_SANDBOX_H
#define REPLICATION_SERVERS_FRONTEND_SCRIPTING_SANDBOX_H

#include <lua.h>

/* Returns this thread's interpreter, or NULL if there is no memory. `prepare` fills a new one. */
lua_State *sandbox_enter(lua_CFunction prepare);
/* Call it after each sandbox_enter. Returns the failure as an error reply, or NULL. */
const char *sandbox_leave(void);
size_t sandbox_unused_bytes(void); /* of the limit on memory */

/* Records a failure, unless there is one. `error` must remain valid after sandbox_leave. */
void sandbox_note_failure(const char *error);
[[noreturn]] void sandbox_fail(lua_State *lua, const char *error); /* also unwinds the script */
void sandbox_check(lua_State *lua); /* unwinds it if it has failed, or is out of time */
#endif
