/* handler_options.h - the settings of the event handlers: one command per kind of event, and the
 * timeout. Plain data that may be copied; all zero means that no handler is configured. */
#ifndef ADMIN_SETTINGS_HANDLER_OPTIONS_H
#define ADMIN_SETTINGS_HANDLER_OPTIONS_H

#include <stddef.h>
#include <stdint.h>

enum handler_kind { HANDLER_JOIN, HANDLER_LEAVE, HANDLER_FAILURE, HANDLER_RING, HANDLER_KINDS };

enum { HANDLER_COMMAND_BYTES = 256, HANDLER_TIMEOUT_DEFAULT_MS = 30000 };

struct handler_options {
    /* An absolute path and its arguments, separated by spaces. Empty: no handler. */
    char commands[HANDLER_KINDS][HANDLER_COMMAND_BYTES];
    uint32_t timeout_ms; /* 0: the default */
};

static inline uint32_t handler_timeout_ms(const struct handler_options *options) {
    return options->timeout_ms != 0 ? options->timeout_ms : HANDLER_TIMEOUT_DEFAULT_MS;
}

/* Whether `key` names one of these settings. The functions below accept no other key. */
bool handler_option_exists(const char *key);

/* Returns false, with the reason, if the value is invalid. The setting is then unchanged. */
bool handler_option_set(struct handler_options *options, const char *key, const char *value,
                        char *reason_out, size_t reason_bytes);

void handler_option_get(const struct handler_options *options, const char *key, char *value_out,
                        size_t value_bytes);

#endif
