/* services/messenger/limit_log.h - logs the limits that a messenger reaches, because HENGE_FULL and
 * HENGE_GONE do not say which one it was. Only the messenger's thread calls it.
 *
 * A full send queue is not logged. It is ordinary backpressure, and an event reports its end. */
#ifndef SERVICES_MESSENGER_LIMIT_LOG_H
#define SERVICES_MESSENGER_LIMIT_LOG_H

#include "services/messenger/limit.h"

struct henge_messenger;

/* Logs that the limit has been reached, at growing intervals. */
void limit_log(struct henge_messenger *messenger, enum limit limit);
/* The same for the limit, if any, that explains this errno of a failed connect. */
void limit_log_connect_error(struct henge_messenger *messenger, int error);

#endif
