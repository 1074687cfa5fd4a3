/* base/log.h - writes a line to the application's log function (struct henge_log).
 *
 * Any thread. Does not allocate. */
#ifndef BASE_LOG_H
#define BASE_LOG_H

#include "henge/runtime.h"

/* Formats like printf. Lines are truncated to 511 bytes, and line breaks become spaces. Does
 * nothing if this level is disabled or `log` is NULL. */
void log_write(const struct henge_log *log, enum henge_log_level level, const char *format, ...)
    __attribute__((format(printf, 3, 4)));

#endif
