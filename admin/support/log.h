/* log.h - the log: an application's sink or, in henged, one line on standard error per message, as
 * text or JSON.
 *
 * Writing never blocks: a line that finds the pipe or the terminal full is dropped and counted. Any
 * thread may log once main has called admin_log_init, before it starts the first thread. */
#ifndef ADMIN_SUPPORT_LOG_H
#define ADMIN_SUPPORT_LOG_H

#include <henge/runtime.h>
#include <jansson.h>

/* Sends this thread's messages to an application's sink, or to standard error if `log` is NULL, and
 * returns the previous choice. A thread that starts another one passes admin_log_bound on to it. */
const struct henge_log *admin_log_bind(const struct henge_log *log);
const struct henge_log *admin_log_bound(void);

void admin_log_init(enum henge_log_level level, bool as_json);
/* Any thread, at any time. */
void admin_log_change(enum henge_log_level level, bool as_json);

__attribute__((format(printf, 2, 3))) void admin_log(enum henge_log_level level, const char *format,
                                                     ...);

/* The same with more keys for the JSON log: `fields`, or NULL. The text log leaves them out, so
 * `message` must be complete without them. */
void admin_log_fields(enum henge_log_level level, const char *message, json_t *fields);

/* The log function for the library; `context` is not used. */
void admin_log_hook(void *context, enum henge_log_level level, const char *line);

/* Reads "error", "warn", "info" or "debug"; false for any other text. */
bool admin_log_level_parse(const char *text, enum henge_log_level *level_out);
const char *admin_log_level_text(enum henge_log_level level);

#endif
