/* interpreter.h - all that the front end needs from Lua. Any thread.
 *
 * A server links interpreter.c, or no_interpreter.c if it is built without Lua. Nothing else
 * differs between the two builds. */
#ifndef REPLICATION_SERVERS_FRONTEND_SCRIPTING_INTERPRETER_H
#define REPLICATION_SERVERS_FRONTEND_SCRIPTING_INTERPRETER_H

#include "replication/servers/frontend/frontend.h"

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

/* Returns the error for all scripts if this build cannot run them, and otherwise NULL. */
const char *interpreter_refusal(void);
/* Like script_run, for a script that is allowed, without its "#!lua" line. */
const char *interpreter_run(const struct script_call *call, struct buffer *reply);
#endif
