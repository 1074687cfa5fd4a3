/* handler_options.c - see handler_options.h. */
#include "admin/settings/handler_options.h"

#include <henge/config.h>

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *const command_keys[HANDLER_KINDS] = {"on_join", "on_leave", "on_failure",
                                                        "on_ring_change"};

/* HANDLER_KINDS if the key does not name a command. */
static size_t kind_of(const char *key) {
    size_t kind = 0;
    while (kind < HANDLER_KINDS && strcmp(key, command_keys[kind]) != 0) {
        kind++;
    }
    return kind;
}

bool handler_option_exists(const char *key) {
    return kind_of(key) < HANDLER_KINDS || strcmp(key, "handler_timeout_ms") == 0;
}

/* Why the command cannot be run, or NULL. */
static const char *command_problem(const char *command) {
    char path[HANDLER_COMMAND_BYTES];
    struct stat info;
    if (strlen(command) >= HANDLER_COMMAND_BYTES) {
        return "the command is longer than 255 bytes; put it in a script";
    }
    /* These would be passed on literally, which is never what their author meant. */
    if (strpbrk(command, "|&;<>$`'\"\\\r\n") != NULL) {
        return "handlers are not run by a shell, so quotes, variables, pipes and redirections are "
               "not supported; put the command in a script";
    }
    if (command[0] != '/') {
        return "the command must start with an absolute path";
    }
    snprintf(path, sizeof(path), "%.*s", (int)strcspn(command, " \t"), command);
    if (stat(path, &info) != 0) {
        return strerror(errno);
    }
    return S_ISREG(info.st_mode) && access(path, X_OK) == 0 ? NULL : "it is not an executable file";
}

/* A number without a unit is in milliseconds. Returns 0 for an invalid value. */
static uint32_t duration_parse(const char *value) {
    enum { TIMEOUT_MAX_MS = 24 * 3600 * 1000 };
    uint64_t ms = 0;
    if (value[strspn(value, "0123456789")] == '\0') {
        ms = strtoull(value, NULL, 10);
    } else if (henge_duration_parse(value, &ms) != HENGE_OK) {
        return 0;
    }
    return ms <= TIMEOUT_MAX_MS ? (uint32_t)ms : 0;
}

bool handler_option_set(struct handler_options *options, const char *key, const char *value,
                        char *reason_out, size_t reason_bytes) {
    const size_t kind = kind_of(key);
    if (kind == HANDLER_KINDS) {
        const uint32_t timeout_ms = duration_parse(value);
        if (timeout_ms == 0) {
            snprintf(reason_out, reason_bytes,
                     "%s: expected a duration from 1ms to 24h, not \"%.64s\"", key, value);
            return false;
        }
        options->timeout_ms = timeout_ms;
        return true;
    }
    const char *problem = value[0] != '\0' ? command_problem(value) : NULL;
    if (problem != NULL) {
        snprintf(reason_out, reason_bytes, "%s: cannot run \"%.100s\": %s", key, value, problem);
        return false;
    }
    snprintf(options->commands[kind], HANDLER_COMMAND_BYTES, "%s", value);
    return true;
}

void handler_option_get(const struct handler_options *options, const char *key, char *value_out,
                        size_t value_bytes) {
    const size_t kind = kind_of(key);
    if (kind == HANDLER_KINDS) {
        snprintf(value_out, value_bytes, "%u", (unsigned)handler_timeout_ms(options));
    } else {
        snprintf(value_out, value_bytes, "%s", options->commands[kind]);
    }
}
