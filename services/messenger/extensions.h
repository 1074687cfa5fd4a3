/* services/messenger/extensions.h - what the replica layer needs beyond henge/messenger.h. */
#ifndef SERVICES_MESSENGER_EXTENSIONS_H
#define SERVICES_MESSENGER_EXTENSIONS_H

#include "henge/messenger.h"

/* Like henge_request_with_header for HENGE_TO_MEMBER, but to the member's messenger of any service.
 * Each service has a separate connection. */
enum henge_status messenger_request_to_service(struct henge_messenger *messenger, uint16_t service,
                                               const struct henge_message *message,
                                               const void *header, size_t header_bytes,
                                               uint64_t *id_out);

/* Returns whether a connection to that service of the member is open. If there is none, it starts
 * to connect, and a failure counts against the link as it would for a request (links.c). */
bool messenger_reaches(struct henge_messenger *messenger, uint32_t slot, uint16_t service);

/* From now on, a member whose traffic stops is checked for silence (sampler.c), and one that
 * does not answer pings has a failing link (links.c). */
void messenger_watch_silence(struct henge_messenger *messenger);

struct backlog {
    uint64_t wait_ns;     /* of a recent ping */
    uint64_t input_bytes; /* of the replies that have arrived since it was sent */
    bool is_empty;        /* no request is old enough to need a ping */
};

/* Measures the queue to that service of the member. The wait is 0 if it is short, or if the
 * connection is retransmitting. Needs messenger_watch_silence. */
struct backlog messenger_backlog(const struct henge_messenger *messenger, uint32_t slot,
                                 uint16_t service);

/* Makes the descriptor readable. Whatever the caller has stored before is visible after the next
 * henge_messenger_poll. Any thread, and async-signal-safe, unless the runtime has `threads = 0`. */
void messenger_wake(struct henge_messenger *messenger);

#endif
