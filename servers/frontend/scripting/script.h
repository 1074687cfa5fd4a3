/* script.h - runs the Lua scripts of EVAL, which are untrusted input. Any thread.
 *
 * A script has no access to files, modules, bytecode or anything that another call has left behind
 * (library.h), and its time and memory are limited (sandbox.h, budget.h). It affects nothing except
 * through the commands that it passes to `execute`. */
#ifndef SERVERS_FRONTEND_SCRIPTING_SCRIPT_H
#define SERVERS_FRONTEND_SCRIPTING_SCRIPT_H

#include "servers/frontend/frontend.h"

enum { SCRIPT_BYTES_MAX = 256 * 1024, SCRIPT_SHA_BYTES = 40 };

struct script_call {
    struct slice source;
    const struct slice *keys; /* followed by the other arguments */
    size_t key_count, argument_count;
    uint32_t seed; /* of math.random */
    bool is_resp3;
    /* Appends the command's reply in RESP2. Returns like script_run. */
    const char *(*execute)(void *context, const struct command *command, struct buffer *reply);
    void *context;
};

/* Appends the script's reply, which may be an error. If the script has exceeded a limit or needs
 * something that kv lacks, returns an error instead, which is valid until the thread's next call.
 * The caller must then discard the reply and the effects of the commands. Call budget_begin
 * first. */
const char *script_run(const struct script_call *call, struct buffer *reply);
/* Compiles a script without running it. Returns false and appends an error if that fails. */
bool script_check(struct slice source, struct buffer *error);
/* Returns the error for any script of this size, or NULL if it is allowed. */
const char *script_refusal(size_t source_size);
/* Writes the SHA-1 of the text in hexadecimal, without a terminator. Returns false if OpenSSL
 * fails. */
bool script_sha(struct slice text, char sha_out[SCRIPT_SHA_BYTES]);

void script_disable(void); /* for the process; call it before any thread starts */
#endif
