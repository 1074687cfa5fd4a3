/* matcher.h - compiles a Lua pattern, and matches it by backtracking. These functions raise Lua
 * errors, and run on the interpreter's thread. */
#ifndef REPLICATION_SERVERS_FRONTEND_SCRIPTING_MATCHER_H
#define REPLICATION_SERVERS_FRONTEND_SCRIPTING_MATCHER_H

#include "replication/servers/frontend/frontend.h"

#include <lua.h>

#define NO_MATCH SIZE_MAX

struct pattern;

struct matcher {
    lua_State *lua;
    const struct pattern *pattern;
    struct slice text;
    size_t steps; /* since the time was last checked */
    struct capture {
        size_t begin, end; /* `end` is NO_MATCH for "()", which captures a position */
    } captures[LUA_MAXCAPTURES];
};

/* Pushes the compiled pattern as a userdata. `source` has no leading anchor. */
const struct pattern *matcher_compile(lua_State *lua, const char *source);
size_t matcher_captures(const struct pattern *pattern);
/* Returns the end of the match that begins at `at`, or NO_MATCH. */
size_t matcher_run(struct matcher *matcher, size_t at);
void matcher_spend(struct matcher *matcher, size_t steps); /* a step is about one byte */
#endif
