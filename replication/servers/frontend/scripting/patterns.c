/* patterns.c - see patterns.h. As in Lua 5.1, a pattern ends at its first zero byte. */
#include "replication/servers/frontend/scripting/patterns.h"

#include "replication/servers/frontend/scripting/matcher.h"
#include "replication/servers/frontend/scripting/sandbox.h"

#include <ctype.h>
#include <lauxlib.h>
#include <string.h>

enum { TEXT = 1, PATTERN = 2, REPLACEMENT = 3 }; /* the arguments */
enum { STEPS_PER_MATCH = 64 };                   /* for creating its strings */

static struct slice check_string(lua_State *lua, int index) {
    struct slice string;
    string.bytes = luaL_checklstring(lua, index, &string.size);
    return string;
}

/* Pushes the compiled pattern. */
static struct matcher open_matcher(lua_State *lua, bool *is_anchored_out) {
    const struct slice text = check_string(lua, TEXT);
    const char *source = luaL_checkstring(lua, PATTERN);
    *is_anchored_out = source[0] == '^';
    return (struct matcher){
        .lua = lua, .text = text, .pattern = matcher_compile(lua, source + *is_anchored_out)};
}

/* Finds the first match at or after `from`. Its `end` is NO_MATCH if there is none. */
static struct capture search(struct matcher *matcher, size_t from, bool is_anchored) {
    struct capture match = {from, NO_MATCH};
    matcher_spend(matcher, STEPS_PER_MATCH);
    for (; match.begin <= matcher->text.size; match.begin++) {
        match.end = matcher_run(matcher, match.begin);
        if (match.end != NO_MATCH || is_anchored) {
            break;
        }
    }
    return match;
}

static void push_part(struct matcher *matcher, struct capture part) {
    if (part.end == NO_MATCH) {
        lua_pushinteger(matcher->lua, (lua_Integer)part.begin + 1);
    } else {
        matcher_spend(matcher, part.end - part.begin);
        lua_pushlstring(matcher->lua, matcher->text.bytes + part.begin, part.end - part.begin);
    }
}

static int push_captures(struct matcher *matcher) {
    const int count = (int)matcher_captures(matcher->pattern);
    luaL_checkstack(matcher->lua, count + LUA_MINSTACK, "too many captures");
    for (int i = 0; i < count; i++) {
        push_part(matcher, matcher->captures[i]);
    }
    return count;
}

/* In a pattern without captures, the whole match takes the place of the first one. */
static int push_results(struct matcher *matcher, struct capture match) {
    if (matcher_captures(matcher->pattern) > 0) {
        return push_captures(matcher);
    }
    push_part(matcher, match);
    return 1;
}

/* --- find and match --- */
/* Their third argument counts from 1, or from the end if it is negative. */
static size_t start_offset(lua_State *lua) {
    const lua_Integer size = (lua_Integer)check_string(lua, TEXT).size;
    const lua_Integer start = luaL_optinteger(lua, 3, 1);
    const lua_Integer offset = start < 0 ? size + start : start - 1;
    return (size_t)(offset < 0 ? 0 : offset > size ? size : offset);
}

static int push_nil(lua_State *lua) {
    lua_pushnil(lua);
    return 1;
}

static int push_bounds(lua_State *lua, size_t begin, size_t end) {
    lua_pushinteger(lua, (lua_Integer)begin + 1);
    lua_pushinteger(lua, (lua_Integer)end);
    return 2;
}

int patterns_find(lua_State *lua) {
    const struct slice text = check_string(lua, TEXT), wanted = check_string(lua, PATTERN);
    const size_t from = start_offset(lua);
    if (lua_toboolean(lua, 4) || strpbrk(wanted.bytes, "^$*+?.([%-") == NULL) {
        const char *found = memmem(text.bytes + from, text.size - from, wanted.bytes, wanted.size);
        const size_t begin = found != NULL ? (size_t)(found - text.bytes) : 0;
        return found != NULL ? push_bounds(lua, begin, begin + wanted.size) : push_nil(lua);
    }
    bool is_anchored;
    struct matcher matcher = open_matcher(lua, &is_anchored);
    const struct capture match = search(&matcher, from, is_anchored);
    if (match.end == NO_MATCH) {
        return push_nil(lua);
    }
    const int bounds = push_bounds(lua, match.begin, match.end);
    return bounds + push_captures(&matcher);
}

int patterns_match(lua_State *lua) {
    const size_t from = start_offset(lua);
    bool is_anchored;
    struct matcher matcher = open_matcher(lua, &is_anchored);
    const struct capture match = search(&matcher, from, is_anchored);
    return match.end != NO_MATCH ? push_results(&matcher, match) : push_nil(lua);
}

/* --- gmatch and gsub --- */
static size_t offset_after(struct capture match) {
    return match.end + (match.end == match.begin);
}

/* Its upvalues are the text, the compiled pattern and the offset. */
static int next_match(lua_State *lua) {
    struct matcher matcher = {.lua = lua,
                              .text = check_string(lua, lua_upvalueindex(1)),
                              .pattern = lua_touserdata(lua, lua_upvalueindex(2))};
    const size_t from = (size_t)lua_tointeger(lua, lua_upvalueindex(3));
    const struct capture match = search(&matcher, from, false);
    if (match.end == NO_MATCH) {
        return 0;
    }
    lua_pushinteger(lua, (lua_Integer)offset_after(match));
    lua_replace(lua, lua_upvalueindex(3));
    return push_results(&matcher, match);
}

int patterns_gmatch(lua_State *lua) {
    const char *source = luaL_checkstring(lua, PATTERN);
    (void)check_string(lua, TEXT);
    lua_pushvalue(lua, TEXT);
    (void)matcher_compile(lua, source); /* here, '^' is not an anchor */
    lua_pushinteger(lua, 0);
    lua_pushcclosure(lua, next_match, 3);
    return 1;
}

/* Pushes what "%0" to "%9" stand for. */
static void push_numbered(struct matcher *matcher, struct capture match, size_t number) {
    const size_t captures = matcher_captures(matcher->pattern);
    if (number > 1 && number > captures) {
        luaL_error(matcher->lua, "invalid capture index");
    }
    push_part(matcher, number == 0 || captures == 0 ? match : matcher->captures[number - 1]);
}

static void add_template(struct matcher *matcher, struct capture match, luaL_Buffer *out) {
    const struct slice template = check_string(matcher->lua, REPLACEMENT);
    for (size_t i = 0; i < template.size; i++) {
        const bool is_escaped = template.bytes[i] == '%';
        i += is_escaped; /* Lua's strings have a terminator */
        if (is_escaped && isdigit((unsigned char)template.bytes[i])) {
            matcher_spend(matcher, STEPS_PER_MATCH);
            push_numbered(matcher, match, (size_t)(template.bytes[i] - '0'));
            luaL_addvalue(out);
        } else {
            luaL_addlstring(out, &template.bytes[i], 1);
        }
    }
}

static void add_replacement(struct matcher *matcher, struct capture match, luaL_Buffer *out) {
    lua_State *lua = matcher->lua;
    if (lua_isstring(lua, REPLACEMENT)) {
        add_template(matcher, match, out);
        return;
    }
    sandbox_check(lua); /* the replacement may be a C function, which runs no instructions */
    if (lua_istable(lua, REPLACEMENT)) {
        push_numbered(matcher, match, 1);
        lua_gettable(lua, REPLACEMENT);
    } else {
        lua_pushvalue(lua, REPLACEMENT);
        lua_call(lua, push_results(matcher, match), 1);
    }
    if (!lua_toboolean(lua, -1)) {
        lua_pop(lua, 1);
        push_part(matcher, match);
    } else if (!lua_isstring(lua, -1)) {
        luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
    }
    luaL_addvalue(out);
}

int patterns_gsub(lua_State *lua) {
    luaL_argcheck(lua,
                  lua_isstring(lua, REPLACEMENT) || lua_istable(lua, REPLACEMENT) ||
                      lua_isfunction(lua, REPLACEMENT),
                  REPLACEMENT, "string/function/table expected");
    const lua_Integer most = luaL_optinteger(lua, 4, PTRDIFF_MAX);
    bool is_anchored;
    struct matcher matcher = open_matcher(lua, &is_anchored);
    luaL_Buffer out;
    lua_Integer count = 0;
    size_t copied = 0;
    luaL_buffinit(lua, &out);
    for (size_t from = 0; count < most && (count == 0 || !is_anchored); count++) {
        const struct capture match = search(&matcher, from, is_anchored);
        if (match.end == NO_MATCH) {
            break;
        }
        luaL_addlstring(&out, matcher.text.bytes + copied, match.begin - copied);
        add_replacement(&matcher, match, &out);
        copied = match.end;
        from = offset_after(match);
    }
    luaL_addlstring(&out, matcher.text.bytes + copied, matcher.text.size - copied);
    luaL_pushresult(&out);
    lua_pushinteger(lua, count);
    return 2;
}
