/* modules.c - see modules.h. */
#include "replication/servers/frontend/scripting/modules.h"

#include "replication/servers/frontend/frontend.h"
#include "replication/servers/frontend/scripting/library.h"
#include "replication/servers/frontend/scripting/sandbox.h"

#include <lauxlib.h>
#include <math.h>
#include <stdlib.h>

#ifdef HAS_LUA_CJSON
#include <lua-cjson.h>
#endif
#ifdef HAS_LUA_BITOP
#include <lua-bitop.h>
#endif

enum {
    ALLOCATIONS_MAX = 8,                /* cjson needs three */
    BUFFER_BYTES_MAX = 8 * 1024 * 1024, /* it reserves six bytes for each one of a string */
    STEPS_PER_CHECK = 8
};

static thread_local struct {
    lua_State *lua;
    void *allocations[ALLOCATIONS_MAX];
    unsigned steps;
} modules;

/* --- Memory --- */
/* Returns NULL if there is no such entry. */
static void **find_allocation(const void *memory) {
    for (size_t i = 0; i < ALLOCATIONS_MAX; i++) {
        if (modules.allocations[i] == memory) {
            return &modules.allocations[i];
        }
    }
    return NULL;
}

void *modules_realloc(void *memory, size_t size) {
    void **entry = find_allocation(memory);
    if (size > BUFFER_BYTES_MAX || size > sandbox_unused_bytes()) {
        sandbox_fail(modules.lua,
                     "-ERR the script exceeded its limit of memory for JSON; nothing was changed");
    }
    void *resized = entry != NULL ? realloc(memory, size) : NULL;
    if (resized == NULL) { /* cjson would exit */
        sandbox_fail(modules.lua, OUT_OF_MEMORY);
    }
    *entry = resized;
    return resized;
}

void *modules_malloc(size_t size) {
    return modules_realloc(NULL, size);
}

void modules_free(void *memory) {
    void **entry = find_allocation(memory);
    if (entry != NULL) {
        free(*entry);
        *entry = NULL;
    }
}

/* --- Time --- */
static void count_step(lua_State *lua) {
    if (++modules.steps % STEPS_PER_CHECK == 0) {
        sandbox_check(lua);
    }
}

int modules_next(lua_State *lua, int index) {
    count_step(lua);
    return lua_next(lua, index);
}

void modules_pushlstring(lua_State *lua, const char *bytes, size_t size) {
    count_step(lua);
    lua_pushlstring(lua, bytes, size);
}

void modules_rawseti(lua_State *lua, int index, int position) {
    count_step(lua);
    lua_rawseti(lua, index, position);
}

lua_Number modules_tonumber(lua_State *lua, int index) {
    count_step(lua);
    return lua_tonumber(lua, index);
}

/* --- The modules --- */
#ifdef HAS_LUA_CJSON
/* Calls its upvalue, and frees what that has left behind. */
static int call_cjson(lua_State *lua) {
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    const int status = lua_pcall(lua, lua_gettop(lua) - 1, 1, 0);
    for (size_t i = 0; i < ALLOCATIONS_MAX; i++) {
        modules_free(modules.allocations[i]);
    }
    return status == 0 ? 1 : lua_error(lua);
}

static int open_cjson(lua_State *lua) {
    (void)luaopen_cjson(lua);
    lua_getfield(lua, -1, "encode_keep_buffer");
    lua_pushboolean(lua, false);
    lua_call(lua, 1, 0);
    return 1;
}

/* Its other functions change settings, which would affect later scripts. */
static const char *const cjson_kept[] = {"null", NULL};
static const luaL_Reg cjson_replaced[] = {{"decode", call_cjson}, {"encode", call_cjson}, {0}};
#endif

#ifdef HAS_LUA_BITOP
/* Its upvalue is the original, which overflows its buffer for -2^31 digits (CVE-2024-31449). */
static int bit_tohex(lua_State *lua) {
    enum { DIGITS_MAX = 8 };
    const lua_Number digits = luaL_optnumber(lua, 2, DIGITS_MAX);
    lua_settop(lua, 1);
    lua_pushvalue(lua, lua_upvalueindex(1));
    lua_insert(lua, 1);
    lua_pushnumber(lua, fmax(fmin(digits, DIGITS_MAX), -DIGITS_MAX));
    lua_call(lua, 2, 1);
    return 1;
}

static const char *const bit_kept[] = {"arshift", "band", "bnot", "bor",    "bswap", "bxor",
                                       "lshift",  "rol",  "ror",  "rshift", "tobit", NULL};
static const luaL_Reg bit_replaced[] = {{"tohex", bit_tohex}, {0}};
#endif

void modules_open(lua_State *lua) {
    modules.lua = lua;
#ifdef HAS_LUA_CJSON
    library_push_module(lua, open_cjson, cjson_kept, cjson_replaced);
    library_add_module(lua, "cjson");
#endif
#ifdef HAS_LUA_BITOP
    library_push_module(lua, luaopen_bit, bit_kept, bit_replaced);
    library_add_module(lua, "bit");
#endif
}
