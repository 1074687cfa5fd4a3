/* session.c - immediate replies, and the commands that clients send to set up a connection. */
#include "replication/servers/frontend/access/credentials.h"
#include "replication/servers/frontend/access/passwords.h"

enum { NAME_BYTES_MAX = 1024, NEWCOMER_COMMANDS_MAX = 256 };

static const char bad_name[] =
    "-ERR a client name has at most 1024 printable characters, without spaces";

void session_reply(struct session *session, const char *text) {
    resp_write_text(replies_now(&session->replies), text);
}

void session_reject_option(struct session *session, struct slice name) {
    session_reply(session, resp_unsupported_option(name));
}

static bool set_name(struct session *session, struct slice name) {
    if (name.size > NAME_BYTES_MAX) {
        return false;
    }
    for (size_t i = 0; i < name.size; i++) {
        if (name.bytes[i] < '!' || name.bytes[i] > '~') {
            return false;
        }
    }
    buffer_free(&session->name);
    buffer_append(&session->name, name.bytes, name.size);
    return true;
}

static void write_properties(struct session *session) {
    const char *mode = session->replies.is_cluster_port ? "cluster" : "standalone";
    const char *const strings[][2] = {{"server", "kv"},
                                      {"version", session->clients->engine.version},
                                      {"mode", mode},
                                      {"role", "master"}};
    const size_t count = sizeof(strings) / sizeof(strings[0]);
    struct buffer *out = replies_now(&session->replies);
    resp_write_map(out, count + 3, session->replies.is_resp3);
    for (size_t i = 0; i < count; i++) {
        resp_write_string(out, strings[i][0]);
        resp_write_string(out, strings[i][1]);
    }
    resp_write_string(out, "proto");
    resp_write_number(out, ':', session->replies.is_resp3 ? 3 : 2);
    resp_write_string(out, "id");
    resp_write_number(out, ':', session->id);
    resp_write_string(out, "modules");
    resp_write_number(out, '*', 0);
}

const char *session_limit_newcomer(struct session *session, size_t complete, size_t expected) {
    if ((complete > 0 ? complete : expected) >= INPUT_MIN) {
        return "-ERR Protocol error: unauthenticated bulk length; a command before AUTH must be shorter than 16 KiB";
    }
    session->newcomer_commands += complete > 0;
    return session->newcomer_commands > NEWCOMER_COMMANDS_MAX ? NO_PASSWORD_ERROR : NULL;
}

/* Replies only if it fails. As in Redis, a failure does not undo an earlier success. */
static bool authenticate(struct session *session, struct slice user, struct slice password) {
    /* Accepting any password would suggest that it protects the data. */
    const char *error =
        !credentials_require_password()
            ? "-ERR AUTH called without any password configured; kv does not authenticate clients"
        : !credentials_accept(user, password)
            ? "-WRONGPASS invalid username-password pair or user is disabled."
            : NULL;
    if (error != NULL) {
        session_reply(session, error);
    } else {
        session->needs_password = false;
    }
    return error == NULL;
}

/* Applies the options of HELLO, or replies with an error. */
static bool apply_options(struct session *session, const struct command *command) {
    const struct slice *user = NULL, *name = NULL;
    for (size_t i = 2; i < command->count; i += 2) {
        const struct slice *option = &command->arguments[i];
        if (resp_is_word(*option, "auth") && !credentials_require_password()) {
            return authenticate(session, *option, *option); /* fails, whatever follows */
        }
        if (resp_is_word(*option, "auth") && user == NULL && i + 2 < command->count) {
            user = &command->arguments[++i];
        } else if (resp_is_word(*option, "setname") && name == NULL && i + 1 < command->count) {
            name = option + 1;
        } else {
            session_reply(session, "-ERR syntax error");
            return false;
        }
    }
    if (user != NULL && !authenticate(session, user[0], user[1])) {
        return false;
    }
    const char *error =
        session->needs_password
            ? "-NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time"
        : name != NULL && !set_name(session, *name) ? bad_name
                                                    : NULL;
    if (error != NULL) {
        session_reply(session, error);
    }
    return error == NULL;
}

/* HELLO [2|3 [AUTH user password] [SETNAME name]] */
void session_hello(struct session *session, const struct command *command) {
    int64_t version = session->replies.is_resp3 ? 3 : 2;
    if (command->count > 1 &&
        (!resp_parse_integer(command->arguments[1], &version) || version < 2 || version > 3)) {
        session_reply(session, "-NOPROTO unsupported protocol version");
    } else if (apply_options(session, command)) {
        session->replies.is_resp3 = version == 3;
        write_properties(session);
    }
}

/* A framework may append its own name. */
static bool names_library(struct slice value, const char *name) {
    return value.size >= strlen(name) && memcmp(value.bytes, name, strlen(name)) == 0;
}

static void note_library(struct session *session, struct slice attribute, struct slice value) {
    if (resp_is_word(attribute, "lib-name")) {
        session->is_node_redis = names_library(value, "node-redis");
        session->is_ioredis = names_library(value, "ioredis");
    } else if (resp_is_word(attribute, "lib-ver")) {
        const char *dot = memchr(value.bytes, '.', value.size);
        const struct slice major = {value.bytes,
                                    dot != NULL ? (size_t)(dot - value.bytes) : value.size};
        if (!resp_parse_integer(major, &session->library_major)) {
            session->library_major = 0;
        }
    }
}

/* Libraries try other subcommands, such as MAINT_NOTIFICATIONS, and continue after an error. */
void session_client(struct session *session, const struct command *command) {
    const struct slice subcommand = command->arguments[1];
    struct replies *replies = &session->replies;
    if (command->count == 4 && resp_is_word(subcommand, "setinfo")) {
        note_library(session, command->arguments[2], command->arguments[3]);
        session_reply(session, "+OK");
    } else if (command->count == 3 && resp_is_word(subcommand, "setname")) {
        session_reply(session, set_name(session, command->arguments[2]) ? "+OK" : bad_name);
    } else if (command->count == 2 && resp_is_word(subcommand, "id")) {
        resp_write_number(replies_now(replies), ':', session->id);
    } else if (command->count != 2 || !resp_is_word(subcommand, "getname")) {
        session_reply(
            session,
            "-ERR unknown subcommand or wrong number of arguments; kv supports CLIENT ID, GETNAME, SETNAME and SETINFO");
    } else if (buffer_size(&session->name) == 0) {
        resp_write_null(replies_now(replies), replies->is_resp3);
    } else {
        resp_write_value(replies_now(replies), buffer_bytes(&session->name),
                         buffer_size(&session->name));
    }
}

void session_select(struct session *session, const struct command *command) {
    const bool exists = resp_is_word(command->arguments[1], "0");
    session->wants_other_database = !exists;
    session_reply(session,
                  exists ? "+OK" : "-ERR DB index is out of range; kv has only database 0");
}

void session_close(struct session *session) {
    buffer_free(&session->name);
}

/* AUTH [user] password */
void session_auth(struct session *session, const struct command *command) {
    const struct slice user = command->count == 3 ? command->arguments[1] : DEFAULT_USER;
    if (authenticate(session, user, command->arguments[command->count - 1])) {
        session_reply(session, "+OK");
    }
}
