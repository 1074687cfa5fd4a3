/* conversion.h - converts between replies and Lua's values, by the rules of Valkey. The functions
 * raise Lua errors, and run on the interpreter's thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_SCRIPTING_CONVERSION_H
#define REPLICATION_SERVERS_FRONTEND_SCRIPTING_CONVERSION_H

#include "replication/servers/frontend/frontend.h"

#include <lua.h>

/* Pushes the value of a reply in RESP2 that this process has written. Returns its end. */
const char *conversion_push_reply(lua_State *lua, const char *reply);
/* Pushes {field = text}, which stands for a status if the field is "ok", or an error if "err". */
void conversion_push_line(lua_State *lua, const char *field, struct slice text);
/* Returns a string or a number as the argument of a command. It stays valid on the stack. */
struct slice conversion_to_argument(lua_State *lua, int index);
/* Pops a value, and appends it as a reply. */
void conversion_write_reply(lua_State *lua, bool is_resp3, struct buffer *out);
#endif
