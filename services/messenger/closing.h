/* services/messenger/closing.h - closes connections without leaving requests in doubt. Only the
 * messenger's thread calls these functions. */
#ifndef SERVICES_MESSENGER_CLOSING_H
#define SERVICES_MESSENGER_CLOSING_H

#include "services/messenger/messenger_internal.h"

static inline bool closing_is_in_progress(const struct henge_messenger *messenger) {
    return !list_is_empty(&messenger->closing) || messenger->finish.state == FINISH_WAITING;
}
/* Closes the connections that are done or due, and advances henge_messenger_finish. */
void closing_step(struct henge_messenger *messenger, uint64_t now_ns);
uint64_t closing_deadline(const struct henge_messenger *messenger);
/* Closes a connection now. A server first says goodbye, if that can be written immediately. */
void connection_end(struct henge_messenger *messenger, struct connection *connection);
/* Client: fails the requests that the server has not read. The caller closes the connection. */
void goodbye_received(struct henge_messenger *messenger, struct connection *connection,
                      uint64_t requests_read);

#endif
