/* commands.c - validates a command, and answers it or passes it to the engine. */
#include "replication/servers/frontend/access/credentials.h"
#include "replication/servers/frontend/commands/keys.h"
#include "replication/servers/frontend/commands/read_ahead.h"
#include "replication/servers/frontend/commands/scans.h"
#include "replication/servers/frontend/commands/scripts.h"
#include "replication/servers/frontend/commands/statistics.h"
#include "replication/servers/frontend/commands/sweeps.h"
#include "replication/servers/frontend/commands/task.h"
#include "replication/servers/frontend/commands/transactions.h"
#include "replication/servers/frontend/routing/routing.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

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

/* It reports the same clock as in a script. */
static void run_time(struct session *session, const struct command *command) {
    keys_start_as_block(session, NULL, 0, command);
}

static void run_dbsize(struct session *session, const struct command *command) {
    const struct engine *engine = &session->clients->engine;
    (void)command;
    resp_write_number(replies_now(&session->replies), ':', engine->count_keys(engine->self));
}

/* Monitoring tools ask for ALL, and need the three parts that Redis has in this field. */
static void describe_keyspace(const struct engine *engine, bool is_all, struct buffer *text) {
    char section[128];
    const int size =
        snprintf(section, sizeof(section), "# Keyspace\r\ndb0:keys=%" PRIu64 "%s\r\n",
                 (uint64_t)engine->count_keys(engine->self), is_all ? ",expires=-1,avg_ttl=0" : "");
    buffer_append(text, section, (size_t)size);
}

static void run_info(struct session *session, const struct command *command) {
    const struct engine *engine = &session->clients->engine;
    struct buffer text = {0};
    statistics_describe(session, &text);
    engine->describe(engine->self, &text);
    describe_keyspace(engine, command->count > 1 && resp_is_word(command->arguments[1], "all"),
                      &text);
    routing_describe(session->clients->routing, &text);
    credentials_describe(&text);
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
        session_reply(session, "-ERR wrong number of arguments for 'config' command");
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

/* --- Dispatch --- */
enum {
    RUNS_IN_TRANSACTION = SIGNATURE_FLAGS_END, /* instead of being queued */
    NO_AUTH = 2 * RUNS_IN_TRANSACTION,
    SCRIPT = 2 * NO_AUTH,
    READ_ONLY = 2 * SCRIPT,
    USES_DATA = 2 * READ_ONLY /* although it names no key */
};

static void run_command(struct session *session, const struct command *command);

/* The commands other than those of key_commands.h. */
static const struct definition {
    struct signature signature;
    void (*run)(struct session *session, const struct command *command);
} definitions[] = {
    {{"evalsha", 3, ANY, SCRIPT | RUNS_IN_TRANSACTION}, scripts_evalsha},
    {{"eval", 3, ANY, SCRIPT | RUNS_IN_TRANSACTION}, scripts_eval},
    {{"evalsha_ro", 3, ANY, SCRIPT | READ_ONLY | RUNS_IN_TRANSACTION}, scripts_evalsha},
    {{"eval_ro", 3, ANY, SCRIPT | READ_ONLY | RUNS_IN_TRANSACTION}, scripts_eval},
    {{"multi", 1, ANY, RUNS_IN_TRANSACTION}, transactions_multi},
    {{"exec", 1, 1, RUNS_IN_TRANSACTION}, transactions_exec},
    {{"discard", 1, 1, RUNS_IN_TRANSACTION}, transactions_discard},
    {{"watch", 2, ANY, MANY_KEYS | RUNS_IN_TRANSACTION}, transactions_watch},
    {{"unwatch", 1, 1, 0}, transactions_unwatch},
    {{"script", 2, ANY, USES_DATA}, scripts_script},
    {{"keys", 2, 2, USES_DATA}, sweeps_keys},
    {{"flushdb", 1, ANY, USES_DATA}, sweeps_flush_keys},
    {{"flushall", 1, ANY, USES_DATA}, sweeps_flush_keys},
    {{"scan", 2, ANY, USES_DATA}, scans_scan},
    {{"export", 2, ANY, USES_DATA}, scans_export},
    {{"ping", 1, 2, 0}, run_ping},
    {{"echo", 2, 2, 0}, run_echo},
    {{"time", 1, 1, 0}, run_time},
    {{"dbsize", 1, 1, USES_DATA}, run_dbsize},
    {{"info", 1, ANY, 0}, run_info},
    {{"primary", 2, 2, 0}, run_primary},
    {{"command", 1, ANY, 0}, run_command},
    {{"config", 3, 4, 0}, run_config},
    {{"hello", 1, ANY, NO_AUTH}, session_hello},
    {{"client", 2, ANY, 0}, session_client},
    {{"select", 2, 2, 0}, session_select},
    {{"auth", 2, 3, NO_AUTH}, session_auth},
    {{"quit", 1, 1, RUNS_IN_TRANSACTION | NO_AUTH}, run_quit},
    {{"repair", 1, 1, 0}, run_repair},
    {{"cluster", 2, ANY, 0}, layout_command},
    {{"readonly", 1, 1, 0}, run_cluster_mode},
    {{"readwrite", 1, 1, 0}, run_cluster_mode},
    {{"asking", 1, 1, 0}, run_cluster_mode},
};

enum { DEFINITIONS = sizeof(definitions) / sizeof(definitions[0]) };

static const struct signature *find_other(struct slice name) {
    for (size_t i = 0; i < DEFINITIONS; i++) {
        if (signature_has_name(&definitions[i].signature, name)) {
            return &definitions[i].signature;
        }
    }
    return NULL;
}

/* Returns the first member of a struct key_command if is_on_keys, or else of a struct
 * definition. */
static const struct signature *find(struct slice name) {
    const struct key_command *on_keys = key_commands_find(name);
    return on_keys != NULL ? &on_keys->signature : find_other(name);
}

static bool is_on_keys(const struct signature *signature) {
    return (signature->flags & (READS | WRITES)) != 0;
}

static bool uses_data(const struct signature *signature) {
    return (signature->flags & (READS | WRITES | MANY_KEYS | SCRIPT | USES_DATA)) != 0;
}

static size_t commands_count(void) {
    return key_commands_count() + DEFINITIONS;
}

static const struct signature *commands_at(size_t index) {
    return index < key_commands_count() ? &key_commands_at(index)->signature
                                        : &definitions[index - key_commands_count()].signature;
}

/* Returns 0 if there is none. Clients know where the keys of EVAL are, but not those of EVAL_RO. */
static int first_key_of(const struct signature *signature) {
    return (signature->flags & READ_ONLY) != 0
               ? 3
               : (signature->flags & (READS | WRITES | MANY_KEYS)) != 0;
}

/* Writes the name, the arity, the flags, the first and last key, the step between keys, and four
 * lists that may be empty. */
static void write_definition(struct buffer *out, const struct signature *signature) {
    const int first_key = first_key_of(signature);
    const char *flags = (signature->flags & (READS | READ_ONLY)) != 0 ? "*1\r\n+readonly"
                        : (signature->flags & WRITES) != 0            ? "*1\r\n+write"
                                                                      : "*0";
    char text[128];
    snprintf(text, sizeof(text), ":%s%zu\r\n%s\r\n:%d\r\n:%d\r\n:%d\r\n*0\r\n*0\r\n*0\r\n*0",
             signature->least == signature->most ? "" : "-", signature->least, flags, first_key,
             (signature->flags & MANY_KEYS) != 0 ? -1 : first_key,
             first_key > 0 ? (int)signature_key_step(signature) : 0);
    resp_write_number(out, '*', 10);
    resp_write_string(out, signature->name);
    resp_write_text(out, text);
}

/* Only cluster clients need the table, to find the keys of a command. */
static void run_command(struct session *session, const struct command *command) {
    const struct slice subcommand = command->count > 1 ? command->arguments[1] : (struct slice){0};
    const bool has_table = session->clients->routing != NULL;
    struct buffer *out = replies_now(&session->replies);
    if (has_table && (command->count == 1 || resp_is_word(subcommand, "info"))) {
        const size_t count = command->count > 2 ? command->count - 2 : commands_count();
        resp_write_number(out, '*', count);
        for (size_t i = 0; i < count; i++) {
            const struct signature *signature =
                command->count > 2 ? find(command->arguments[2 + i]) : commands_at(i);
            if (signature != NULL) {
                write_definition(out, signature);
            } else {
                resp_write_null(out, session->replies.is_resp3);
            }
        }
    } else if (has_table && resp_is_word(subcommand, "count")) {
        resp_write_number(out, ':', commands_count());
    } else {
        resp_write_text(out, resp_is_word(subcommand, "docs") && session->replies.is_resp3 ? "%0"
                                                                                           : "*0");
    }
}

/* The commands of a MULTI block are forwarded instead, because a client could not resend just
 * one. So are those on a watched key, because the watch would stay behind. */
static bool redirect(struct session *session, const struct signature *signature,
                     const struct command *command) {
    if (!session->replies.is_cluster_port || session->transaction.state != NOT_IN_TRANSACTION) {
        return false;
    }
    if ((signature->flags & SCRIPT) != 0) {
        const struct slice *key = scripts_key(command);
        return key != NULL && !transactions_is_watching(session, *key) &&
               routing_redirect(session, key, 1, 1);
    }
    return first_key_of(signature) > 0 &&
           !transactions_is_watching(session, command->arguments[1]) &&
           routing_redirect(session, &command->arguments[1],
                            signature_keys_end(signature, command) - 1,
                            signature_key_step(signature));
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

/* `signature` is NULL if the command is unknown. */
static void reject(struct session *session, const struct signature *signature,
                   const struct command *command) {
    const struct slice name = command->arguments[0];
    if (is_http(command)) {
        session_reply(session,
                      "-ERR Protocol error: this port speaks the Redis protocol, not HTTP");
        session->is_ending = true;
    } else if (signature != NULL) {
        signature_write_mismatch(signature, replies_now(&session->replies));
    } else {
        char error[RESP_ERROR_BYTES];
        snprintf(error, sizeof(error), "-ERR unknown command '%.*s'", resp_shown_size(name),
                 name.bytes);
        session_reply(session, error);
    }
    transactions_note_error(session);
}

void command_run(struct session *session, const struct command *command) {
    const struct signature *signature = find(command->arguments[0]);
    if (session->read_ahead.pages != 0 && !resp_is_word(command->arguments[0], "scan")) {
        read_ahead_end(session);
    }
    /* A SELECT can also be refused without running: before AUTH, or with its block. */
    if (command->count > 1 && resp_is_word(command->arguments[0], "select")) {
        session->wants_other_database |= !resp_is_word(command->arguments[1], "0");
    }
    if (signature == NULL || !signature_accepts(signature, command)) {
        reject(session, signature, command);
    } else if (session->needs_password && (signature->flags & NO_AUTH) == 0) {
        session_reply(session, NO_PASSWORD_ERROR);
    } else if (session->wants_other_database && uses_data(signature)) {
        /* A client that has ignored the error would share its keys with other applications. */
        session_reply(
            session,
            "-ERR this connection's SELECT was refused, because kv has only database 0; configure the client to use that one, with a prefix for its keys; nothing was changed");
        transactions_note_error(session);
    } else if (session->transaction.state == QUEUING &&
               (signature->flags & RUNS_IN_TRANSACTION) == 0) {
        transactions_queue(session, signature, command);
    } else if (redirect(session, signature, command)) {
        return;
    } else if (is_on_keys(signature)) {
        keys_start(session, (const struct key_command *)signature, command);
    } else {
        ((const struct definition *)signature)->run(session, command);
    }
}

bool command_continue(struct session *session) {
    struct command command;
    if (session->task != NULL) {
        return task_continue(session);
    }
    if (transactions_next(session, &command)) {
        session->is_pipelining = true;
        command_run(session, &command);
    }
    return true;
}

void command_abandon(struct session *session) {
    task_abandon(session);
    transactions_reset(session);
}
