/* io/transport/reason.h - formats error messages for a caller's reason buffer. Any thread. */
#ifndef IO_TRANSPORT_REASON_H
#define IO_TRANSPORT_REASON_H

#include <stddef.h>

/* Formats into a reason buffer, which may be NULL, truncating if necessary. */
void reason_write(char *reason_out, size_t reason_bytes, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* A thread-safe strerror. The result has static storage. */
const char *error_text(int error);

#endif
