/* protocol.c - see protocol.h. */
#include "admin/control/protocol.h"

#include <stdarg.h>
#include <stdio.h>

json_t *control_error(const char *status, const char *format, ...) {
    char message[1200];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(message, sizeof(message), format, arguments);
    va_end(arguments);
    json_t *document = json_object();
    json_t *text = json_string(message);
    (void)json_object_set_new(document, "error", text != NULL ? text : json_string("error"));
    (void)json_object_set_new(document, "status", json_string(status));
    return document;
}
