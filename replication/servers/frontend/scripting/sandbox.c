/* sandbox.c - see sandbox.h.
 *
 * Lua cannot be interrupted within an instruction, and one such as a comparison takes time in
 * proportion to the size of its operands. So the size of each object is limited, and while the
 * interpreter may have a large one, the time is checked before every instruction.
 *
 * Creating an interpreter costs as much as dozens of short scripts, so it is reused. It is
 * replaced once it has grown, which also bounds its cache of compiled scripts. That happens at the
 * end of the script that has caused it, so the next one is not charged. */
#include "replication/servers/frontend/scripting/sandbox.h"

#include "replication/servers/frontend/frontend.h"
#include "replication/servers/frontend/scripting/budget.h"

#include <stdlib.h>

enum {
    TOTAL_BYTES_MAX = 32 * 1024 * 1024,
    OBJECT_BYTES_MAX = 1024 * 1024 + 1024, /* with its header */
    KEPT_BYTES_MAX = 4 * 1024 * 1024,
    LARGE_BYTES = 32 * 1024,
    TIMED_BYTES = 4 * 1024,
    INSTRUCTIONS_PER_CHECK = 16
};

static thread_local struct sandbox {
    lua_State *lua;
    lua_CFunction prepare;
    size_t bytes;
    bool is_running; /* between sandbox_enter and sandbox_leave */
    bool is_worn;    /* it has had a large object, or an allocation has failed */
    const char *failure;
} sandbox;

void sandbox_note_failure(const char *error) {
    sandbox.failure = sandbox.failure != NULL ? sandbox.failure : error;
}

void sandbox_fail(lua_State *lua, const char *error) {
    sandbox_note_failure(error);
    lua_pushnil(lua);
    lua_error(lua);
    abort(); /* lua_error does not return */
}

void sandbox_check(lua_State *lua) {
    const char *error =
        sandbox.failure == NULL && sandbox.is_running ? budget_check() : sandbox.failure;
    if (error != NULL) {
        sandbox_fail(lua, error);
    }
}

size_t sandbox_unused_bytes(void) {
    return TOTAL_BYTES_MAX - sandbox.bytes;
}

static void count_hook(lua_State *lua, lua_Debug *event) {
    (void)event;
    sandbox_check(lua);
}

/* Returns why an object may not grow to this size, or NULL. */
static const char *admit(struct sandbox *own, size_t old_size, size_t size) {
    if (size > OBJECT_BYTES_MAX) {
        return "-ERR the script exceeded the limit of 1 MiB for one string, table or stack; nothing was changed";
    }
    if (own->bytes - old_size + size > TOTAL_BYTES_MAX) {
        return "-ERR the script exceeded its limit of 32 MiB of memory; nothing was changed";
    }
    if (size < TIMED_BYTES || !own->is_running) {
        return NULL;
    }
    if (size > LARGE_BYTES && !own->is_worn) {
        own->is_worn = true;
        lua_sethook(own->lua, count_hook, LUA_MASKCOUNT, 1);
    }
    return budget_check();
}

static void *reallocate(void *context, void *memory, size_t old_size, size_t size) {
    struct sandbox *own = context;
    if (size == 0) {
        own->bytes -= old_size;
        free(memory);
        return NULL;
    }
    const char *error = size > old_size ? admit(own, old_size, size) : NULL;
    void *resized = error != NULL ? NULL : memory == NULL ? malloc(size) : realloc(memory, size);
    if (resized == NULL && size > old_size) {
        own->is_worn = true;
        sandbox_note_failure(error != NULL ? error : OUT_OF_MEMORY);
        return NULL;
    }
    own->bytes += size - old_size;
    return resized != NULL ? resized : memory; /* Lua relies on being able to shrink an object */
}

/* Leaves no interpreter if there is no memory. */
static void create_interpreter(void) {
    sandbox.failure = NULL;
    sandbox.lua = lua_newstate(reallocate, &sandbox);
    if (sandbox.lua != NULL && lua_cpcall(sandbox.lua, sandbox.prepare, NULL) != 0) {
        lua_close(sandbox.lua);
        sandbox.lua = NULL;
    }
}

lua_State *sandbox_enter(lua_CFunction prepare) {
    sandbox.prepare = prepare;
    if (sandbox.lua == NULL) {
        create_interpreter();
    }
    if (sandbox.lua == NULL) {
        sandbox_note_failure(OUT_OF_MEMORY);
        return NULL;
    }
    sandbox.is_running = true;
    lua_sethook(sandbox.lua, count_hook, LUA_MASKCOUNT, INSTRUCTIONS_PER_CHECK);
    return sandbox.lua;
}

const char *sandbox_leave(void) {
    const char *failure = sandbox.failure;
    sandbox.is_running = false;
    if (sandbox.lua != NULL && (sandbox.is_worn || sandbox.bytes > KEPT_BYTES_MAX)) {
        lua_close(sandbox.lua);
        create_interpreter();
    } else if (sandbox.lua != NULL) {
        lua_settop(sandbox.lua, 0);
    }
    sandbox.is_worn = false;
    sandbox.failure = NULL;
    return failure;
}
