/* session.c - immediate replies, and the commands that clients send to set up a connection. */
#include "examples/frontend/frontend.h"

#include <ctype.h>
#include <stdio.h>

enum { NAME_BYTES_MAX = 1024 };

static const char bad_name[] =
    "-ERR a client name has at most 1024 printable characters, without spaces";

void session_reply(struct session *session, const char *text) {
    resp_write_text(replies_now(&session->replies), text);
}

void session_reject_option(struct session *session, struct slice name) {
    enum { SHOWN_MAX = 32 };
    char text[SHOWN_MAX + 64];
    int shown = 0;
    while (shown < SHOWN_MAX && (size_t)shown < name.size &&
           isprint((unsigned char)name.bytes[shown])) {
        shown++;
    }
    snprintf(text, sizeof(text), "-ERR syntax error: unsupported option '%.*s'", shown, name.bytes);
    session_reply(session, text);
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

/* HELLO [2|3 [AUTH user password] [SETNAME name]] */
void session_hello(struct session *session, const struct command *command) {
    const struct slice *arguments = command->arguments;
    int64_t version = session->replies.is_resp3 ? 3 : 2;
    if (command->count > 1 &&
        (!resp_parse_integer(arguments[1], &version) || version < 2 || version > 3)) {
        session_reply(session, "-NOPROTO unsupported protocol version");
    } else if (command->count > 2 && (resp_is_word(arguments[2], "auth") ||
                                      (command->count > 4 && resp_is_word(arguments[4], "auth")))) {
        session_auth(session, command);
    } else if (command->count > 2 &&
               (command->count != 4 || !resp_is_word(arguments[2], "setname"))) {
        session_reply(session, "-ERR syntax error");
    } else if (command->count > 2 && !set_name(session, arguments[3])) {
        session_reply(session, bad_name);
    } else {
        session->replies.is_resp3 = version == 3;
        write_properties(session);
    }
}

/* Libraries try other subcommands, such as MAINT_NOTIFICATIONS, and continue after an error. */
void session_client(struct session *session, const struct command *command) {
    const struct slice subcommand = command->arguments[1];
    struct replies *replies = &session->replies;
    if (command->count == 4 && resp_is_word(subcommand, "setinfo")) {
        session_reply(session, "+OK"); /* only CLIENT LIST would show it */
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
    session_reply(session,
                  exists ? "+OK" : "-ERR DB index is out of range; kv has only database 0");
}

/* Accepting a password would suggest that it protects the data. */
void session_auth(struct session *session, const struct command *command) {
    (void)command;
    session_reply(
        session,
        "-ERR AUTH called without any password configured; kv does not authenticate clients");
}
