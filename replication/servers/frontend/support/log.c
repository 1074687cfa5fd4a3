/* log.c - see log.h. */
#include "replication/servers/frontend/support/log.h"

#include "admin/support/log.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

static struct henge_log sink = {
    .size_bytes = sizeof(sink), .level = HENGE_LOG_WARN, .write = admin_log_hook};

void server_log_open(enum henge_log_level level, bool as_json) {
    sink.level = level;
    admin_log_init(level, as_json);
}

void server_log_set_level(enum henge_log_level level, bool as_json) {
    sink.level = level;
    admin_log_change(level, as_json);
}

void server_log(enum henge_log_level level, const char *format, ...) {
    char text[2 * HENGE_REASON_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    for (char *rest = text, *line; (line = strsep(&rest, "\n")) != NULL;) {
        if (line[0] != '\0') {
            admin_log_hook(NULL, level, line);
        }
    }
}

const struct henge_log *server_log_for_henge(void) {
    return &sink;
}
