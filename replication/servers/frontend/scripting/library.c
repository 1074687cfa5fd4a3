/* library.c - see library.h. A function of Lua's is used as it is only if its time is bounded by
 * the size of its arguments or of its result. The others are replaced here. */
#include "replication/servers/frontend/scripting/library.h"

#include "replication/servers/frontend/frontend.h"
#include "replication/servers/frontend/scripting/patterns.h"
#include "replication/servers/frontend/scripting/sandbox.h"

#include <lauxlib.h>
#include <limits.h>
#include <lualib.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

/* --- Errors --- */
/* Calls the function at `index` with the values above it, and leaves its results or its error. */
static bool call_protected(lua_State *lua, int index) {
    const bool is_ok = lua_pcall(lua, lua_gettop(lua) - index, LUA_MULTRET, 0) == 0;
    if (!is_ok) {
        sandbox_check(lua);
    }
    return is_ok;
}

static int return_with_status(lua_State *lua, bool is_ok) {
    luaL_checkstack(lua, 1, "too many results");
    lua_pushboolean(lua, is_ok);
    lua_insert(lua, 1);
    return lua_gettop(lua);
}

static int base_pcall(lua_State *lua) {
    luaL_checkany(lua, 1);
    const bool is_ok = call_protected(lua, 1);
    /* As in Valkey, the error of a command is caught as its text. */
    if (!is_ok && lua_istable(lua, 1)) {
        lua_getfield(lua, 1, "err");
        lua_remove(lua, lua_isstring(lua, 2) ? 1 : 2);
    }
    return return_with_status(lua, is_ok);
}

/* Lua's would run the handler inside the hook that has raised an error, where nothing limits it. */
static int base_xpcall(lua_State *lua) {
    luaL_checkany(lua, 2);
    lua_settop(lua, 2);
    lua_insert(lua, 1);
    const bool is_ok = call_protected(lua, 2);
    if (is_ok) {
        lua_remove(lua, 1);
    } else {
        (void)call_protected(lua, 1);
        lua_settop(lua, 1);
    }
    return return_with_status(lua, is_ok);
}

/* --- Tables --- */
static int check_index(lua_State *lua, int argument, lua_Integer fallback) {
    const lua_Integer index = luaL_optinteger(lua, argument, fallback);
    luaL_argcheck(lua, index > INT_MIN / 2 && index < INT_MAX / 2, argument, "out of range");
    return (int)index;
}

/* A sparse table can have a huge length. */
static int check_length(lua_State *lua) {
    luaL_checktype(lua, 1, LUA_TTABLE);
    const size_t length = lua_objlen(lua, 1);
    luaL_argcheck(lua, length < INT_MAX / 2, 1, "too long");
    return (int)length;
}

/* Lua's overflows if the range is wide (CVE-2025-46817). */
static int base_unpack(lua_State *lua) {
    const int length = check_length(lua);
    const int first = check_index(lua, 2, 1), last = check_index(lua, 3, length);
    const int count = last >= first ? last - first + 1 : 0;
    luaL_checkstack(lua, count, "too many results to unpack");
    for (int i = first; i <= last; i++) {
        lua_rawgeti(lua, 1, i);
    }
    return count;
}

static void move_element(lua_State *lua, int from, int to) {
    enum { MOVES_PER_CHECK = 16 };
    if (to % MOVES_PER_CHECK == 0) {
        sandbox_check(lua);
    }
    lua_rawgeti(lua, 1, from);
    lua_rawseti(lua, 1, to);
}

static int table_insert(lua_State *lua) {
    const int end = check_length(lua) + 1, arguments = lua_gettop(lua);
    if (arguments != 2 && arguments != 3) {
        return luaL_error(lua, "wrong number of arguments to 'insert'");
    }
    const int position = arguments == 3 ? check_index(lua, 2, end) : end;
    for (int i = end; i > position; i--) {
        move_element(lua, i - 1, i);
    }
    lua_rawseti(lua, 1, position);
    return 0;
}

static int table_remove(lua_State *lua) {
    const int last = check_length(lua), position = check_index(lua, 2, last);
    if (position < 1 || position > last) {
        return 0;
    }
    lua_rawgeti(lua, 1, position);
    for (int i = position; i < last; i++) {
        move_element(lua, i + 1, i);
    }
    lua_pushnil(lua);
    lua_rawseti(lua, 1, last);
    return 1;
}

/* Its upvalue is the script's comparison, or nil. */
static int compare_in_time(lua_State *lua) {
    sandbox_check(lua);
    if (lua_isnil(lua, lua_upvalueindex(1))) {
        lua_pushboolean(lua, lua_lessthan(lua, 1, 2));
    } else {
        lua_pushvalue(lua, lua_upvalueindex(1));
        lua_insert(lua, 1);
        lua_call(lua, 2, 1);
    }
    return 1;
}

/* Its upvalue is Lua's own function. */
static int table_sort(lua_State *lua) {
    (void)check_length(lua);
    lua_settop(lua, 2);
    lua_pushcclosure(lua, compare_in_time, 1);
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    lua_call(lua, 2, 0);
    return 0;
}

/* --- Strings and numbers --- */
/* Lua's repeats an empty string billions of times, without an allocation. */
static int string_rep(lua_State *lua) {
    size_t size;
    const char *part = luaL_checklstring(lua, 1, &size);
    const lua_Integer count = luaL_checkinteger(lua, 2);
    const size_t total = count > 0 ? size * (size_t)(count < INT_MAX ? count : INT_MAX) : 0;
    char *whole = lua_newuserdata(lua, total);
    memcpy(whole, part, total > 0 ? size : 0);
    for (size_t done = size; done < total; done *= 2) {
        memcpy(whole + done, whole, done < total - done ? done : total - done);
    }
    lua_pushlstring(lua, whole, total);
    return 1;
}

static thread_local unsigned short random_state[3]; /* Lua's is shared by the process */

void library_seed(uint32_t seed) {
    random_state[0] = 0x330e; /* like srand48 */
    random_state[1] = (unsigned short)seed;
    random_state[2] = (unsigned short)(seed >> 16);
}

static int math_randomseed(lua_State *lua) {
    library_seed((uint32_t)luaL_checkinteger(lua, 1));
    return 0;
}

static int math_random(lua_State *lua) {
    const int arguments = lua_gettop(lua);
    double number = erand48(random_state);
    luaL_argcheck(lua, arguments <= 2, 3, "wrong number of arguments");
    if (arguments > 0) {
        const double least = arguments == 2 ? (double)luaL_checkinteger(lua, 1) : 1;
        const double most = (double)luaL_checkinteger(lua, arguments);
        luaL_argcheck(lua, least <= most, arguments, "interval is empty");
        number = least + floor(number * (most - least + 1));
    }
    lua_pushnumber(lua, number);
    return 1;
}

/* --- The environment --- */
static int reject_write(lua_State *lua) {
    return luaL_error(lua, "Attempt to modify a readonly table");
}

/* The script may have been written for a module that kv lacks, so it must not be half applied. */
static int reject_unknown_global(lua_State *lua) {
    static thread_local char error[RESP_ERROR_BYTES];
    struct slice name = {"", 0};
    if (lua_isstring(lua, 2)) {
        name.bytes = lua_tolstring(lua, 2, &name.size);
    }
    snprintf(
        error, sizeof(error),
        "-ERR the script uses the global variable '%.*s', which does not exist; nothing was changed",
        resp_shown_size(name), name.bytes);
    sandbox_fail(lua, error);
}

/* Pops a metatable, hides it from scripts, and gives it to the value below it. */
static void set_hidden_metatable(lua_State *lua) {
    lua_pushboolean(lua, false);
    lua_setfield(lua, -2, "__metatable");
    lua_setmetatable(lua, -2);
}

/* Makes the value on top of the stack a view of the table below it, and removes that. */
static void make_view(lua_State *lua) {
    lua_newtable(lua);
    lua_pushvalue(lua, -3);
    lua_setfield(lua, -2, "__index");
    lua_pushcfunction(lua, reject_write);
    lua_setfield(lua, -2, "__newindex");
    set_hidden_metatable(lua);
    lua_remove(lua, -2);
}

void library_add_module(lua_State *lua, const char *name) {
    (void)lua_newuserdata(lua, 0);
    make_view(lua);
    lua_setfield(lua, -2, name);
}

static const char *const base_kept[] = {
    "_VERSION", "assert", "error",  "getmetatable", "ipairs",   "next",     "pairs", "rawequal",
    "rawget",   "rawset", "select", "setmetatable", "tonumber", "tostring", "type",  NULL};
static const luaL_Reg base_replaced[] = {
    {"pcall", base_pcall}, {"unpack", base_unpack}, {"xpcall", base_xpcall}, {0}};
static const char *const string_kept[] = {"byte",    "char", "format", "len", "lower",
                                          "reverse", "sub",  "upper",  NULL};
static const luaL_Reg string_replaced[] = {{"find", patterns_find}, {"gmatch", patterns_gmatch},
                                           {"gsub", patterns_gsub}, {"match", patterns_match},
                                           {"rep", string_rep},     {0}};
static const char *const table_kept[] = {"concat", "getn", "maxn", NULL};
static const luaL_Reg table_replaced[] = {
    {"insert", table_insert}, {"remove", table_remove}, {"sort", table_sort}, {0}};
static const char *const math_kept[] = {
    "abs",   "acos", "asin",  "atan", "atan2", "ceil", "cos",   "cosh", "deg",  "exp",
    "floor", "fmod", "frexp", "huge", "ldexp", "log",  "log10", "max",  "min",  "mod",
    "modf",  "pi",   "pow",   "rad",  "sin",   "sinh", "sqrt",  "tan",  "tanh", NULL};
static const luaL_Reg math_replaced[] = {
    {"random", math_random}, {"randomseed", math_randomseed}, {0}};

void library_push_module(lua_State *lua, lua_CFunction open, const char *const *kept,
                         const luaL_Reg *replaced) {
    lua_newtable(lua);
    lua_pushcfunction(lua, open);
    lua_call(lua, 0, 1);
    for (const char *const *name = kept; *name != NULL; name++) {
        lua_getfield(lua, -1, *name);
        lua_setfield(lua, -3, *name);
    }
    for (const luaL_Reg *function = replaced; function->name != NULL; function++) {
        lua_getfield(lua, -1, function->name);
        lua_pushcclosure(lua, function->func, 1);
        lua_setfield(lua, -3, function->name);
    }
    lua_pop(lua, 1);
}

/* Gives strings the functions of the table on top of the stack as their methods. */
static void set_string_methods(lua_State *lua) {
    lua_pushliteral(lua, "");
    lua_pushvalue(lua, -2);
    lua_insert(lua, -2);
    make_view(lua);
    lua_pop(lua, 1);
}

void library_open(lua_State *lua) {
    library_push_module(lua, luaopen_base, base_kept, base_replaced);
    library_push_module(lua, luaopen_string, string_kept, string_replaced);
    set_string_methods(lua);
    library_add_module(lua, LUA_STRLIBNAME);
    library_push_module(lua, luaopen_table, table_kept, table_replaced);
    library_add_module(lua, LUA_TABLIBNAME);
    library_push_module(lua, luaopen_math, math_kept, math_replaced);
    library_add_module(lua, LUA_MATHLIBNAME);
    lua_pushvalue(lua, -1);
    library_add_module(lua, "_G");
}

void library_seal(lua_State *lua) {
    lua_newtable(lua);
    lua_pushcfunction(lua, reject_unknown_global);
    lua_setfield(lua, -2, "__index");
    set_hidden_metatable(lua);

    lua_pushvalue(lua, -1);
    lua_newtable(lua);
    make_view(lua);
    lua_replace(lua, LUA_GLOBALSINDEX); /* the environment of each script that is compiled */
}
