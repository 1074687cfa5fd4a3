/* services/messenger/extensions.h - what the replica layer needs beyond henge/messenger.h. */
#ifndef SERVICES_MESSENGER_EXTENSIONS_H
#define SERVICES_MESSENGER_EXTENSIONS_H

#include "base/shared_bytes.h"
#include "henge/messenger.h"

/* The calls below treat a message as large if its header and payload exceed this. Large and small
 * messages each have a limit of queue_bytes_max per connection, and their own HENGE_FULL and
 * HENGE_MESSAGE_WRITABLE. */
enum { MESSENGER_BULK_BYTES = 66 * 1024 - 40 };

struct message_parts {
    const void *header; /* precedes the payload, as in henge_request_with_header */
    size_t header_bytes;
    /* The buffer that contains the payload, or NULL. The messenger may hold it until the payload
     * has been sent, instead of making a copy. */
    struct shared_bytes *shared;
};

/* Like henge_request for HENGE_TO_MEMBER, but small requests need not wait for large ones. A
 * request that is large or `is_ordered` arrives after all earlier ones. Any other may overtake
 * those two kinds. */
enum henge_status messenger_request_parts(struct henge_messenger *messenger, bool is_ordered,
                                          const struct henge_message *message,
                                          const struct message_parts *parts, uint64_t *id_out);

/* Cancels a request if none of it has been sent. It then never will be, and no event follows.
 * Otherwise returns false, and has no effect. */
bool messenger_withdraw(struct henge_messenger *messenger, uint64_t id);

/* Like henge_reply, but small replies do not wait for large ones. Requests keep
 * arriving while the queue for large ones is full, so the caller must limit what it holds back.
 *
 * A large reply is replaced by an empty one if it has not begun to be sent by `deadline_ns`, on the
 * runtime's clock. If the client is not reading, that may happen up to a second later. */
enum henge_status messenger_reply_until(struct henge_messenger *messenger, uint64_t id,
                                        const struct message_parts *parts, const void *payload,
                                        size_t payload_bytes, uint64_t deadline_ns);

/* Returns the buffer that contains the payload of the last event, or NULL if that is small. The
 * caller may hold it to keep the payload. */
struct shared_bytes *messenger_event_buffer(const struct henge_messenger *messenger);

/* Returns whether a connection to that service of the member is open. If there is none, it starts
 * to connect, and a failure counts against the link as it would for a request (links.c). */
bool messenger_reaches(struct henge_messenger *messenger, uint32_t slot, uint16_t service);

/* From now on, a member whose traffic stops is checked for silence (sampler.c), and one that
 * does not answer pings has a failing link (links.c). */
void messenger_watch_silence(struct henge_messenger *messenger);

/* Makes the descriptor readable. Whatever the caller has stored before is visible after the next
 * henge_messenger_poll. Any thread, and async-signal-safe, unless the runtime has `threads = 0`. */
void messenger_wake(struct henge_messenger *messenger);

#endif
