/* script.c - see script.h. This file has the parts that do not need Lua. */
#include "servers/frontend/scripting/script.h"

#include "servers/frontend/scripting/budget.h"
#include "servers/frontend/support/log.h"

static bool is_disabled;

void script_configure(bool is_enabled) {
    is_disabled = !is_enabled;
    if (is_enabled && interpreter_refusal() != NULL) {
        server_log(HENGE_LOG_WARN,
                   "this server was built without Lua, so scripts fail if it receives them or is "
                   "their key's primary; rebuild it with Lua 5.1, or set scripts = no");
    }
}

const char *script_refusal(size_t source_size) {
    if (is_disabled) {
        return "-ERR scripts are turned off by the setting scripts (KV_SCRIPTS); nothing was changed";
    }
    if (source_size > SCRIPT_BYTES_MAX) {
        return "-ERR the script exceeds the limit of 256 KiB; nothing was changed";
    }
    return interpreter_refusal();
}

const char *script_run(const struct script_call *call, struct buffer *reply) {
    const char *refusal = script_refusal(call->source.size);
    return refusal != NULL ? refusal : interpreter_run(call, reply);
}

bool script_check(struct slice source, struct buffer *error) {
    struct buffer reply = {0};
    budget_begin();
    const char *failure = script_run(&(struct script_call){.source = source}, &reply);
    const bool is_valid = failure == NULL && buffer_size(&reply) == 0;
    if (failure != NULL) {
        resp_write_text(error, failure);
    } else {
        buffer_append(error, buffer_bytes(&reply), buffer_size(&reply));
    }
    buffer_free(&reply);
    return is_valid;
}
