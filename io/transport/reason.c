/* io/transport/reason.c - see reason.h. */
#include "io/transport/reason.h"
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

void reason_write(char *reason_out, size_t reason_bytes, const char *format, ...) {
    if (reason_out == NULL || reason_bytes == 0) {
        return;
    }
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(reason_out, reason_bytes, format, arguments);
    va_end(arguments);
}

const char *error_text(int error) {
#ifdef __GLIBC__
    const char *text = strerrordesc_np(error);
    return text != NULL ? text : "unknown error";
#else
    return strerror(error); /* musl's strings are constants */
#endif
}
