/* interpreter.c - see interpreter.h. This file compiles scripts, and has the `redis` module. */
#include "replication/servers/frontend/scripting/interpreter.h"

#include "replication/servers/frontend/scripting/conversion.h"
#include "replication/servers/frontend/scripting/library.h"
#include "replication/servers/frontend/scripting/modules.h"
#include "replication/servers/frontend/scripting/sandbox.h"
#include "replication/servers/frontend/scripting/sha.h"

#include <lauxlib.h>
#include <string.h>

enum { COMMAND_ARGUMENTS_MAX = 64, KEPT_REPLY_BYTES = 4096 };
/* The upvalues of run_protected. */
enum { GLOBALS = 1, COMPILED /* maps a source to its function */, KEYS_NAME, ARGV_NAME };
enum { REPL_ALL = 3 };
enum { RUNNER = 1 }; /* its index in the registry */

static thread_local struct {
    const struct script_call *call; /* without `execute`, the script is only compiled */
    struct buffer *reply;
    struct buffer command_reply;
} running;

const char *interpreter_refusal(void) {
    return NULL;
}

/* --- The redis module --- */
/* Pushes the reply to the command on the stack. Returns false if that is an error. */
static bool call_command(lua_State *lua) {
    struct slice arguments[COMMAND_ARGUMENTS_MAX];
    const struct command command = {.arguments = arguments, .count = (size_t)lua_gettop(lua)};
    struct buffer *reply = &running.command_reply;
    bool is_valid = command.count > 0;
    if (command.count > COMMAND_ARGUMENTS_MAX) {
        sandbox_fail(lua,
                     "-ERR a command in a script is limited to 64 arguments; nothing was changed");
    }
    for (size_t i = 0; i < command.count; i++) {
        arguments[i] = conversion_to_argument(lua, (int)i + 1);
        is_valid &= arguments[i].bytes != NULL;
    }
    reply->end = 0;
    if (!is_valid) {
        resp_write_text(
            reply, "-ERR a command needs a name, and its arguments must be strings or numbers");
    } else {
        const char *failure = running.call->execute(running.call->context, &command, reply);
        if (failure != NULL) {
            sandbox_fail(lua, failure);
        }
    }
    (void)conversion_push_reply(lua, buffer_bytes(reply));
    return buffer_bytes(reply)[0] != '-';
}

static int redis_call(lua_State *lua) {
    return call_command(lua) ? 1 : lua_error(lua);
}

static int redis_pcall(lua_State *lua) {
    (void)call_command(lua);
    return 1;
}

static struct slice check_text(lua_State *lua) {
    struct slice text;
    text.bytes = luaL_checklstring(lua, 1, &text.size);
    return text;
}

static int redis_status_reply(lua_State *lua) {
    conversion_push_line(lua, "ok", check_text(lua));
    return 1;
}

/* An error begins with a code, so a single word gets one. */
static int redis_error_reply(lua_State *lua) {
    const char *text = check_text(lua).bytes;
    text += text[0] == '-';
    text = strchr(text, ' ') != NULL ? text : lua_pushfstring(lua, "ERR %s", text);
    conversion_push_line(lua, "err", (struct slice){text, strlen(text)});
    return 1;
}

static int redis_sha1hex(lua_State *lua) {
    char sha[SCRIPT_SHA_BYTES];
    if (!script_sha(check_text(lua), sha)) {
        sandbox_fail(lua, OUT_OF_MEMORY);
    }
    lua_pushlstring(lua, sha, sizeof(sha));
    return 1;
}

static int redis_setresp(lua_State *lua) {
    if (luaL_checkinteger(lua, 1) != 2) {
        sandbox_fail(lua, "-ERR scripts get their replies only in RESP2; nothing was changed");
    }
    return 0;
}

/* A script may run more than once, so it must not write to the log. */
static int redis_log(lua_State *lua) {
    (void)lua;
    return 0;
}

/* Asks that the effects be replicated instead of the script, as they always are. */
static int redis_replicate_commands(lua_State *lua) {
    lua_pushboolean(lua, true);
    return 1;
}

static int redis_set_repl(lua_State *lua) {
    if (lua_tointeger(lua, 1) != REPL_ALL) {
        sandbox_fail(lua, "-ERR the writes of a script are always replicated; nothing was changed");
    }
    return 0;
}

static void push_redis_module(lua_State *lua) {
    static const luaL_Reg functions[] = {{"call", redis_call},
                                         {"pcall", redis_pcall},
                                         {"status_reply", redis_status_reply},
                                         {"error_reply", redis_error_reply},
                                         {"sha1hex", redis_sha1hex},
                                         {"setresp", redis_setresp},
                                         {"set_repl", redis_set_repl},
                                         {"log", redis_log},
                                         {"replicate_commands", redis_replicate_commands},
                                         {0}};
    static const char *const levels[] = {"LOG_DEBUG", "LOG_VERBOSE", "LOG_NOTICE", "LOG_WARNING"};
    lua_newtable(lua);
    luaL_register(lua, NULL, functions);
    for (size_t i = 0; i < sizeof(levels) / sizeof(levels[0]); i++) {
        lua_pushinteger(lua, (lua_Integer)i);
        lua_setfield(lua, -2, levels[i]);
    }
    lua_pushinteger(lua, REPL_ALL);
    lua_setfield(lua, -2, "REPL_ALL");
}

/* --- Compiling --- */
/* Some constructs take quadratic time to compile, so the source is read in pieces. */
static const char *read_source(lua_State *lua, void *context, size_t *size_out) {
    enum { PIECE_BYTES = 256 };
    struct slice *rest = context;
    const char *piece = rest->bytes;
    sandbox_check(lua);
    *size_out = rest->size < PIECE_BYTES ? rest->size : PIECE_BYTES;
    *rest = (struct slice){piece + *size_out, rest->size - *size_out};
    return piece;
}

static void compile(lua_State *lua, struct slice source) {
    /* Lua does not verify bytecode, which could therefore access any memory. */
    if (source.size > 0 && source.bytes[0] == LUA_SIGNATURE[0]) {
        sandbox_fail(lua, "-ERR a script must be source code, not bytecode; nothing was changed");
    }
    if (lua_load(lua, read_source, &source, "@user_script") != 0) {
        sandbox_check(lua);
        luaL_error(lua, "Error compiling script: %s", lua_tostring(lua, -1));
    }
}

static void push_function(lua_State *lua, struct slice source) {
    lua_pushlstring(lua, source.bytes, source.size);
    lua_pushvalue(lua, -1);
    lua_rawget(lua, lua_upvalueindex(COMPILED));
    if (lua_isnil(lua, -1)) {
        compile(lua, source);
        lua_pushvalue(lua, -3);
        lua_pushvalue(lua, -2);
        lua_rawset(lua, lua_upvalueindex(COMPILED));
    }
}

/* --- Running --- */
static void set_global_array(lua_State *lua, int name, const struct slice *elements, size_t count) {
    enum { ELEMENTS_PER_CHECK = 64 }; /* strings with equal hashes are slow to create */
    lua_pushvalue(lua, lua_upvalueindex(name));
    lua_createtable(lua, (int)count, 0);
    for (size_t i = 1; i <= count; i++) {
        lua_pushlstring(lua, elements[i - 1].bytes, elements[i - 1].size);
        lua_rawseti(lua, -2, (int)i);
        if (i % ELEMENTS_PER_CHECK == 0) {
            sandbox_check(lua);
        }
    }
    lua_rawset(lua, lua_upvalueindex(GLOBALS));
}

/* Pops an error that the script has not caught. As in Valkey, its earlier commands still count. */
static void write_error(lua_State *lua) {
    sandbox_check(lua);
    const bool is_table = lua_istable(lua, -1);
    if (is_table) {
        lua_pushliteral(lua, "err");
        lua_rawget(lua, -2);
    }
    const char *text = lua_tostring(lua, -1);
    /* Lua reports its own limits on recursion as ordinary errors. */
    if (text != NULL && strstr(text, "stack overflow") != NULL) {
        sandbox_fail(
            lua,
            "-ERR the script exceeded the limit on nested calls (stack overflow); nothing was changed");
    }
    resp_write_line(running.reply, is_table && text != NULL ? "-" : "-ERR ",
                    text != NULL ? text : "the script has raised an error without a message");
}

/* Any call that allocates can raise an error, so all of them are made from here. */
static int run_protected(lua_State *lua) {
    const struct script_call *call = running.call;
    push_function(lua, call->source);
    if (call->execute == NULL) {
        return 0;
    }
    set_global_array(lua, KEYS_NAME, call->keys, call->key_count);
    set_global_array(lua, ARGV_NAME, call->keys + call->key_count, call->argument_count);
    library_seed(call->seed);
    if (lua_pcall(lua, 0, 1, 0) == 0) {
        conversion_write_reply(lua, call->is_resp3, running.reply);
    } else {
        write_error(lua);
    }
    return 0;
}

static int prepare(lua_State *lua) {
    library_open(lua);
    modules_open(lua);
    library_seal(lua);
    push_redis_module(lua);
    library_add_module(lua, "redis");
    lua_getfield(lua, -1, "redis");
    lua_setfield(lua, -2, "server");
    lua_newtable(lua);
    lua_pushliteral(lua, "KEYS");
    lua_pushliteral(lua, "ARGV");
    lua_pushcclosure(lua, run_protected, ARGV_NAME);
    lua_rawseti(lua, LUA_REGISTRYINDEX, RUNNER);
    return 0;
}

const char *interpreter_run(const struct script_call *call, struct buffer *reply) {
    const size_t size_before = buffer_size(reply);
    lua_State *lua = sandbox_enter(prepare);
    running.call = call;
    running.reply = reply;
    if (lua != NULL) {
        lua_rawgeti(lua, LUA_REGISTRYINDEX, RUNNER);
        if (lua_pcall(lua, 0, 0, 0) != 0) { /* a syntax error, or a failure */
            reply->end = reply->begin + size_before;
            resp_write_line(reply, "-ERR ",
                            lua_type(lua, -1) == LUA_TSTRING ? lua_tostring(lua, -1) : "failed");
        }
    }
    if (running.command_reply.room > KEPT_REPLY_BYTES) {
        buffer_free(&running.command_reply);
    }
    running.call = NULL;
    running.reply = NULL;
    return sandbox_leave();
}
