/* conversion.c - see conversion.h. */
#include "replication/servers/frontend/scripting/conversion.h"

#include "replication/servers/frontend/scripting/sandbox.h"

#include <float.h>
#include <lauxlib.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { DEPTH_MAX = 100 /* of recursion; a table may contain itself */, NUMBER_BYTES = 32 };

/* --- To Lua --- */
void conversion_push_line(lua_State *lua, const char *field, struct slice text) {
    lua_createtable(lua, 0, 1);
    lua_pushlstring(lua, text.bytes, text.size);
    lua_setfield(lua, -2, field);
}

const char *conversion_push_reply(lua_State *lua, const char *reply) {
    const char *line_end = rawmemchr(reply, '\r'), *next = line_end + 2;
    const struct slice line = {reply + 1, (size_t)(line_end - reply - 1)};
    int64_t number;
    if (reply[0] == '+' || reply[0] == '-' || !resp_parse_integer(line, &number)) {
        conversion_push_line(lua, reply[0] == '+' ? "ok" : "err", line);
    } else if (reply[0] == ':') {
        lua_pushnumber(lua, (lua_Number)number);
    } else if (number < 0) {
        lua_pushboolean(lua, false);
    } else if (reply[0] == '$') {
        lua_pushlstring(lua, next, (size_t)number);
        next += number + 2;
    } else { /* no command replies with nested arrays */
        lua_createtable(lua, (int)number, 0);
        for (int i = 1; i <= number; i++) {
            next = conversion_push_reply(lua, next);
            lua_rawseti(lua, -2, i);
        }
    }
    return next;
}

/* --- From Lua --- */
static bool fits_integer(double number) {
    /* cppcheck-suppress incorrectLogicOperator ; it misreads hexadecimal floating point */
    return number >= -0x1p63 && number < 0x1p63;
}

/* Lua's own conversion keeps only 14 digits. This uses the fewest that preserve the number. */
static void push_exact(lua_State *lua, double number) {
    char text[NUMBER_BYTES];
    if (fits_integer(number) && number == (double)(int64_t)number) {
        const struct slice digits = resp_format_integer((int64_t)number, text);
        lua_pushlstring(lua, digits.bytes, digits.size);
        return;
    }
    for (int digits = DBL_DIG; digits <= DBL_DECIMAL_DIG; digits++) {
        snprintf(text, sizeof(text), "%.*g", digits, number);
        if (strtod(text, NULL) == number) {
            break;
        }
    }
    lua_pushstring(lua, text);
}

struct slice conversion_to_argument(lua_State *lua, int index) {
    struct slice text = {0};
    if (lua_type(lua, index) == LUA_TNUMBER) {
        push_exact(lua, lua_tonumber(lua, index));
        lua_replace(lua, index);
    }
    text.bytes = lua_tolstring(lua, index, &text.size);
    return text;
}

/* Pushes a field of the table on top of the stack, and returns its type. */
static int push_field(lua_State *lua, const char *name) {
    lua_pushstring(lua, name);
    lua_rawget(lua, -2);
    return lua_type(lua, -1);
}

/* Writes the table as a status or an error if it has that field. */
static bool write_line(lua_State *lua, const char *field, const char *type, struct buffer *out) {
    const bool has_field = push_field(lua, field) == LUA_TSTRING;
    if (has_field) {
        resp_write_line(out, type, lua_tostring(lua, -1));
    }
    lua_pop(lua, 1);
    return has_field;
}

/* Such a table would silently become an empty array. */
static void reject_resp3_types(lua_State *lua) {
    static const char *const fields[] = {"double", "map", "set", "big_number", "verbatim_string"};
    for (size_t i = 0; i < sizeof(fields) / sizeof(fields[0]); i++) {
        if (push_field(lua, fields[i]) != LUA_TNIL) {
            sandbox_fail(lua, "-ERR scripts cannot return the types of RESP3; nothing was changed");
        }
        lua_pop(lua, 1);
    }
}

/* An array ends at its first nil. */
static int count_elements(lua_State *lua) {
    for (int count = 0;; count++) {
        lua_rawgeti(lua, -1, count + 1);
        const bool is_end = lua_isnil(lua, -1);
        lua_pop(lua, 1);
        if (is_end) {
            return count;
        }
    }
}

static void write_value(lua_State *lua, bool is_resp3, int depth, struct buffer *out);

static void write_table(lua_State *lua, bool is_resp3, int depth, struct buffer *out) {
    if (write_line(lua, "err", "-", out) || write_line(lua, "ok", "+", out)) {
        return;
    }
    if (depth == DEPTH_MAX) {
        sandbox_fail(lua,
                     "-ERR the reply exceeds the limit of 100 nested tables; nothing was changed");
    }
    if (depth > 0) { /* a few tables can make an exponentially long reply */
        sandbox_check(lua);
        luaL_checkstack(lua, LUA_MINSTACK, "nested tables");
    }
    const int count = count_elements(lua);
    if (count == 0) {
        reject_resp3_types(lua);
    }
    resp_write_number(out, '*', (size_t)count);
    for (int i = 1; i <= count; i++) {
        lua_rawgeti(lua, -1, i);
        write_value(lua, is_resp3, depth + 1, out);
    }
}

static void write_value(lua_State *lua, bool is_resp3, int depth, struct buffer *out) {
    const int type = lua_type(lua, -1);
    if (type == LUA_TSTRING) {
        size_t size;
        const char *bytes = lua_tolstring(lua, -1, &size);
        resp_write_value(out, bytes, size);
    } else if (type == LUA_TNUMBER) {
        const double number = lua_tonumber(lua, -1);
        resp_write_integer(out, fits_integer(number) ? (int64_t)number : INT64_MIN);
    } else if (type == LUA_TTABLE) {
        write_table(lua, is_resp3, depth, out);
    } else if (type == LUA_TBOOLEAN && lua_toboolean(lua, -1)) {
        resp_write_integer(out, 1);
    } else {
        resp_write_null(out, is_resp3);
    }
    lua_pop(lua, 1);
    if (buffer_size(out) > UPDATE_ARGUMENT_MAX) {
        sandbox_fail(lua, LONG_REPLY_ERROR);
    }
}

void conversion_write_reply(lua_State *lua, bool is_resp3, struct buffer *out) {
    write_value(lua, is_resp3, 0, out);
}
