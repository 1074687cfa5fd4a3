/* no_interpreter.c - interpreter.h for a server that is built without Lua. */
#include "replication/servers/frontend/scripting/interpreter.h"

/* The client may get this through another member, which has forwarded its script. */
const char *interpreter_refusal(void) {
    return "-ERR scripts are unavailable, because this member or the key's primary was built without Lua; rebuild it with Lua 5.1; nothing was changed";
}

const char *interpreter_run(const struct script_call *call, struct buffer *reply) {
    (void)call;
    (void)reply;
    return interpreter_refusal();
}
