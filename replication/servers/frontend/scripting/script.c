/* script.c - see script.h. This file has the parts that do not need Lua. */
#include "replication/servers/frontend/scripting/script.h"

#include "replication/servers/frontend/scripting/budget.h"
#include "replication/servers/frontend/support/log.h"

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

/* Returns the line without its end. It is empty if the script has none. */
static struct slice shebang_of(struct slice source) {
    static const char start[] = "#!lua";
    if (source.size < strlen(start) || memcmp(source.bytes, start, strlen(start)) != 0) {
        return (struct slice){source.bytes, 0};
    }
    const char *end = memchr(source.bytes, '\n', source.size);
    return (struct slice){source.bytes, end != NULL ? (size_t)(end - source.bytes) : source.size};
}

enum script_access script_declared_access(struct slice source) {
    static const char flag[] = "no-writes";
    const struct slice line = shebang_of(source);
    if (line.size == 0) {
        return SCRIPT_UNDECLARED;
    }
    return memmem(line.bytes, line.size, flag, strlen(flag)) != NULL ? SCRIPT_NO_WRITES
                                                                     : SCRIPT_MAY_WRITE;
}

const char *script_run(const struct script_call *call, struct buffer *reply) {
    const char *refusal = script_refusal(call->source.size);
    const size_t skipped = shebang_of(call->source).size;
    struct script_call body = *call;
    if (skipped > 0) {
        body.source = (struct slice){call->source.bytes + skipped, call->source.size - skipped};
    }
    return refusal != NULL ? refusal : interpreter_run(&body, reply);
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
