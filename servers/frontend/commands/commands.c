/* commands.c - validates a command, and answers it or passes it to the engine. */
#include "servers/frontend/access/credentials.h"
#include "servers/frontend/commands/keys.h"
#include "servers/frontend/commands/scans.h"
#include "servers/frontend/routing/routing.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

static const char wrong_arguments[] = "-ERR wrong number of arguments";

/* --- Commands that describe this process --- */
static void run_echo(struct session *session, const struct command *command) {
    const struct slice text = command->arguments[1];
    struct reply *echo = replies_add(&session->replies, VALUE, 1, (struct slice){"", 0});
    const bool has_memory = reply_reserve(echo, text.size);
    reply_part(echo, &(struct result){.outcome = has_memory ? SUCCEEDED : NO_MEMORY,
                                      .existed = true,
                                      .value = text});
}

static void run_ping(struct session *session, const struct command *command) {
    if (command->count > 1) {
        run_echo(session, command);
    } else {
        session_reply(session, "+PONG");
    }
}

static void run_dbsize(struct session *session, const struct command *command) {
    const struct engine *engine = &session->clients->engine;
    (void)command;
    resp_write_number(replies_now(&session->replies), ':', engine->count_keys(engine->self));
}

/* Clients wait for "loading:0" before they send commands. */
static void run_info(struct session *session, const struct command *command) {
    enum { SECTION_BYTES = 256 };
    const struct engine *engine = &session->clients->engine;
    struct buffer text = {0};
    (void)command;
    text.end = (size_t)snprintf(
        buffer_reserve(&text, SECTION_BYTES), SECTION_BYTES,
        "# Server\r\nhenge_version:%.64s\r\nprocess_id:%d\r\nconnected_clients:%zu\r\nloading:0\r\n"
        "rejected_commands:%zu\r\nevicted_clients:%zu\r\n",
        engine->version, (int)getpid(), session->clients->count, session->clients->rejected,
        session->clients->evicted);
    if (session->clients->routing != NULL) {
        routing_describe(&text);
    }
    credentials_describe(&text);
    engine->describe(engine->self, &text);
    resp_write_value(replies_now(&session->replies), buffer_bytes(&text), buffer_size(&text));
    buffer_free(&text);
}

static void run_primary(struct session *session, const struct command *command) {
    const struct engine *engine = &session->clients->engine;
    struct buffer *out = replies_now(&session->replies);
    struct buffer name = {0};
    engine->name_primary(engine->self, command->arguments[1], &name);
    if (buffer_size(&name) > 0) {
        resp_write_value(out, buffer_bytes(&name), buffer_size(&name));
    } else {
        resp_write_null(out, session->replies.is_resp3);
    }
    buffer_free(&name);
}

/* READONLY, READWRITE and ASKING change nothing, because only primaries serve commands. */
static void run_cluster_mode(struct session *session, const struct command *command) {
    (void)command;
    session_reply(session, session->clients->routing != NULL ? "+OK" : ROUTING_DISABLED);
}

/* Unknown settings are reported as empty, which redis-benchmark accepts. */
static void run_config(struct session *session, const struct command *command) {
    const struct engine *engine = &session->clients->engine;
    const struct slice name = command->arguments[2];
    const bool sets = resp_is_word(command->arguments[1], "set");
    if (sets != (command->count == 4)) {
        session_reply(session, wrong_arguments);
    } else if (sets) {
        session_reply(session, engine->config_set(engine->self, name, command->arguments[3]));
    } else {
        struct buffer *out = replies_now(&session->replies);
        struct buffer value = {0};
        engine->config_get(engine->self, name, &value);
        resp_write_map(out, 1, session->replies.is_resp3);
        resp_write_value(out, name.bytes, name.size);
        resp_write_value(out, buffer_size(&value) > 0 ? buffer_bytes(&value) : "",
                         buffer_size(&value));
        buffer_free(&value);
    }
}

static void run_repair(struct session *session, const struct command *command) {
    const struct engine *engine = &session->clients->engine;
    (void)command;
    session_reply(session, engine->repair(engine->self));
}

static void run_quit(struct session *session, const struct command *command) {
    (void)command;
    session_reply(session, "+OK");
    session->is_ending = true;
}

/* --- Transactions --- */
/* Keys have different primaries, so kv cannot execute a transaction atomically. Rejecting MULTI
 * would not be enough, because clients send the whole transaction before they read a reply. kv
 * therefore discards the commands that follow MULTI, and fails the EXEC. */
static void run_multi(struct session *session, const struct command *command) {
    (void)command;
    session_reply(session,
                  session->is_in_transaction ? "-ERR MULTI calls can not be nested" : "+OK");
    session->is_in_transaction = true;
}

static void run_exec(struct session *session, const struct command *command) {
    (void)command;
    session_reply(
        session,
        !session->is_in_transaction
            ? "-ERR EXEC without MULTI"
            : "-EXECABORT kv does not support transactions; use a pipeline without MULTI (in redis-py, transaction=False); nothing was changed");
    session->is_in_transaction = false;
}

static void run_discard(struct session *session, const struct command *command) {
    (void)command;
    session_reply(session, session->is_in_transaction ? "+OK" : "-ERR DISCARD without MULTI");
    session->is_in_transaction = false;
}

static void run_watch(struct session *session, const struct command *command) {
    (void)command;
    session_reply(session, "-ERR kv does not support transactions");
}

/* --- Scripts --- */
/* Most scripts that reach a store like this one come from a library that releases a lock. */
static void run_script(struct session *session, const struct command *command) {
    (void)command;
    session_reply(
        session,
        "-ERR kv does not support Lua scripts; release a lock with DELIFEQ key token, and extend it with SET key token IFEQ token PX milliseconds");
}

/* --- Dispatch --- */
enum { ANY = RESP_ARGUMENTS_MAX };
enum { READS = 1, WRITES = 2, MANY_KEYS = 4, PAIRS = 8, RUNS_IN_TRANSACTION = 16, NO_AUTH = 32 };

static void run_command(struct session *session, const struct command *command);

static const struct definition {
    const char *name;
    size_t least, most; /* argument count, including the name */
    command_function *run;
    unsigned flags; /* with READS or WRITES, the first argument is a key */
} definitions[] = {
    {"get", 2, 2, keys_get, READS},
    {"set", 3, ANY, keys_set, WRITES},
    {"setnx", 3, 3, keys_setnx, WRITES},
    {"incr", 2, 2, keys_increment, WRITES},
    {"incrby", 3, 3, keys_increment, WRITES},
    {"decr", 2, 2, keys_decrement, WRITES},
    {"decrby", 3, 3, keys_decrement, WRITES},
    {"del", 2, ANY, keys_del, WRITES | MANY_KEYS},
    {"exists", 2, ANY, keys_exists, READS | MANY_KEYS},
    {"mget", 2, ANY, keys_mget, READS | MANY_KEYS},
    {"mset", 3, ANY, keys_mset, WRITES | MANY_KEYS | PAIRS},
    {"setex", 4, 4, keys_setex, WRITES},
    {"psetex", 4, 4, keys_psetex, WRITES},
    {"getex", 2, ANY, keys_getex, WRITES},
    {"getdel", 2, 2, keys_getdel, WRITES},
    {"delifeq", 3, 3, keys_delifeq, WRITES},
    {"unlink", 2, ANY, keys_del, WRITES | MANY_KEYS},
    {"append", 3, 3, keys_append, WRITES},
    {"strlen", 2, 2, keys_strlen, READS},
    {"type", 2, 2, keys_type, READS},
    {"expire", 3, ANY, keys_expire, WRITES},
    {"pexpire", 3, ANY, keys_pexpire, WRITES},
    {"expireat", 3, ANY, keys_expireat, WRITES},
    {"pexpireat", 3, ANY, keys_pexpireat, WRITES},
    {"persist", 2, 2, keys_persist, WRITES},
    {"ttl", 2, 2, keys_ttl, READS},
    {"pttl", 2, 2, keys_pttl, READS},
    {"expiretime", 2, 2, keys_expiretime, READS},
    {"pexpiretime", 2, 2, keys_pexpiretime, READS},
    {"scan", 2, ANY, scans_scan, 0},
    {"export", 2, ANY, scans_export, 0},
    {"ping", 1, 2, run_ping, 0},
    {"echo", 2, 2, run_echo, 0},
    {"dbsize", 1, 1, run_dbsize, 0},
    {"info", 1, ANY, run_info, 0},
    {"primary", 2, 2, run_primary, 0},
    {"command", 1, ANY, run_command, 0},
    {"config", 3, 4, run_config, 0},
    {"hello", 1, ANY, session_hello, NO_AUTH},
    {"client", 2, ANY, session_client, 0},
    {"select", 2, 2, session_select, 0},
    {"auth", 2, 3, session_auth, NO_AUTH},
    {"watch", 2, ANY, run_watch, 0},
    {"multi", 1, ANY, run_multi, RUNS_IN_TRANSACTION},
    {"exec", 1, 1, run_exec, RUNS_IN_TRANSACTION},
    {"discard", 1, 1, run_discard, RUNS_IN_TRANSACTION},
    {"eval", 1, ANY, run_script, 0},
    {"evalsha", 1, ANY, run_script, 0},
    {"script", 1, ANY, run_script, 0},
    {"quit", 1, 1, run_quit, RUNS_IN_TRANSACTION | NO_AUTH},
    {"repair", 1, 1, run_repair, 0},
    {"cluster", 2, ANY, layout_command, 0},
    {"readonly", 1, 1, run_cluster_mode, 0},
    {"readwrite", 1, 1, run_cluster_mode, 0},
    {"asking", 1, 1, run_cluster_mode, 0},
};

enum { DEFINITIONS = sizeof(definitions) / sizeof(definitions[0]) };

static const struct definition *find(struct slice name) {
    for (size_t i = 0; i < DEFINITIONS; i++) {
        if (resp_is_word(name, definitions[i].name)) {
            return &definitions[i];
        }
    }
    return NULL;
}

static size_t key_step(const struct definition *definition) {
    return (definition->flags & PAIRS) != 0 ? 2 : 1;
}

/* Writes the name, the arity, the flags, the first and last key, the step between keys, and four
 * lists that may be empty. */
static void write_definition(struct buffer *out, const struct definition *definition) {
    const bool has_key = (definition->flags & (READS | WRITES)) != 0;
    const char *flags = !has_key                           ? "*0"
                        : (definition->flags & READS) != 0 ? "*1\r\n+readonly"
                                                           : "*1\r\n+write";
    char text[128];
    snprintf(text, sizeof(text), ":%s%zu\r\n%s\r\n:%d\r\n:%d\r\n:%d\r\n*0\r\n*0\r\n*0\r\n*0",
             definition->least == definition->most ? "" : "-", definition->least, flags, has_key,
             (definition->flags & MANY_KEYS) != 0 ? -1 : has_key,
             has_key ? (int)key_step(definition) : 0);
    resp_write_number(out, '*', 10);
    resp_write_string(out, definition->name);
    resp_write_text(out, text);
}

/* Only cluster clients need the table, to find the keys of a command. */
static void run_command(struct session *session, const struct command *command) {
    const struct slice subcommand = command->count > 1 ? command->arguments[1] : (struct slice){0};
    const bool has_table = session->clients->routing != NULL;
    struct buffer *out = replies_now(&session->replies);
    if (has_table && (command->count == 1 || resp_is_word(subcommand, "info"))) {
        const size_t count = command->count > 2 ? command->count - 2 : DEFINITIONS;
        resp_write_number(out, '*', count);
        for (size_t i = 0; i < count; i++) {
            const struct definition *definition =
                command->count > 2 ? find(command->arguments[2 + i]) : &definitions[i];
            if (definition != NULL) {
                write_definition(out, definition);
            } else {
                resp_write_null(out, session->replies.is_resp3);
            }
        }
    } else if (has_table && resp_is_word(subcommand, "count")) {
        resp_write_number(out, ':', DEFINITIONS);
    } else {
        resp_write_text(out, resp_is_word(subcommand, "docs") && session->replies.is_resp3 ? "%0"
                                                                                           : "*0");
    }
}

static bool redirect(struct session *session, const struct definition *definition,
                     const struct command *command) {
    return session->replies.is_cluster_port && (definition->flags & (READS | WRITES)) != 0 &&
           routing_redirect(session, &command->arguments[1],
                            (definition->flags & MANY_KEYS) != 0 ? command->count - 1 : 1,
                            key_step(definition));
}

/* Any web page can make a browser send an HTTP request to this port, and the lines of its body
 * would parse as inline commands. Recognizes the request line and the Host header. */
static bool is_http(const struct command *command) {
    const struct slice name = command->arguments[0];
    const struct slice last = command->arguments[command->count - 1];
    return command->is_inline &&
           (resp_is_word(name, "post") ||
            (name.size >= 5 && resp_is_word((struct slice){name.bytes, 5}, "host:")) ||
            (command->count >= 3 && last.size > 5 && memcmp(last.bytes, "HTTP/", 5) == 0));
}

void command_run(struct session *session, const struct command *command) {
    const struct definition *definition = find(command->arguments[0]);
    const bool is_valid = definition != NULL && command->count >= definition->least &&
                          command->count <= definition->most &&
                          ((definition->flags & PAIRS) == 0 || command->count % 2 == 1);
    if (is_valid && session->needs_password && (definition->flags & NO_AUTH) == 0) {
        session_reply(session, NO_PASSWORD_ERROR);
    } else if (is_valid && session->is_in_transaction &&
               (definition->flags & RUNS_IN_TRANSACTION) == 0) {
        session_reply(session, "+QUEUED");
    } else if (is_valid) {
        if (!redirect(session, definition, command)) {
            definition->run(session, command);
        }
    } else if (is_http(command)) {
        session_reply(session,
                      "-ERR Protocol error: this port speaks the Redis protocol, not HTTP");
        session->is_ending = true;
    } else {
        session_reply(session, definition == NULL ? "-ERR unknown command" : wrong_arguments);
    }
}
