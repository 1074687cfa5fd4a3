/* log.h - the log of kv and rocks, on standard error in henged's formats. Any thread may write to
 * it, and writing never blocks. */
#ifndef REPLICATION_SERVERS_FRONTEND_SUPPORT_LOG_H
#define REPLICATION_SERVERS_FRONTEND_SUPPORT_LOG_H

#include <henge/runtime.h>

/* Call it before the first thread starts. */
void server_log_open(enum henge_log_level level, bool as_json);
void server_log_set_level(enum henge_log_level level, bool as_json); /* likewise */
/* Writes one entry for each line of the text. */
__attribute__((format(printf, 2, 3))) void server_log(enum henge_log_level level,
                                                      const char *format, ...);
/* The same log, for the runtime and the operator interface. */
const struct henge_log *server_log_for_henge(void);

#endif
