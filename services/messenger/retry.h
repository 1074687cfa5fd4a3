/* services/messenger/retry.h - the copy that a request with `retries` keeps of itself, so that
 * retries.c can resend it. Only the messenger's thread uses it.
 *
 * Small copies have one size and are reused, so that a pipelined read allocates nothing.
 * requests_max bounds their number. Larger ones are allocated, and bounded by their total size. */
#ifndef SERVICES_MESSENGER_RETRY_H
#define SERVICES_MESSENGER_RETRY_H

#include "base/memory.h"
#include "henge/messenger.h"
#include "services/messenger/message.h"

enum { RETRY_SMALL_BYTES = 320 }; /* of payload; henge/messenger.h states it */

struct retry {
    struct retry *next_free;
    struct henge_message message; /* only its target is used */
    struct messenger_header header;
    uint64_t deadline_ns;    /* of the request */
    enum henge_status cause; /* the last failure; HENGE_OK if there has been none */
    uint16_t service;
    uint8_t backoffs;
    uint8_t tried_count; /* the members that it has been queued for since its last backoff */
    uint16_t tried[HENGE_ROUTE_OWNERS_MAX];
    uint8_t payload[];
};

struct retry_pool {
    struct memory *memory;
    struct retry *free;
    uint64_t large_bytes, large_bytes_max; /* the copy that reaches the limit is still made */
};

/* `prefix` is the part of the header's payload that precedes the message's. Returns HENGE_FULL or
 * HENGE_NO_MEMORY on failure. The caller sets the service and the deadline. */
enum henge_status retry_create(struct retry_pool *pool, const struct henge_message *message,
                               const struct messenger_header *header, const void *prefix,
                               struct retry **retry_out);
void retry_release(struct retry_pool *pool, struct retry *retry);
/* All copies must have been released. */
void retry_pool_deinit(struct retry_pool *pool);

/* Takes the status of a failed search for a connection. A key can get another receiver, but a
 * member that is gone stays gone. */
static inline bool retry_may_help(const struct henge_message *message, enum henge_status status) {
    const bool is_absent = status == HENGE_GONE || status == HENGE_NOT_FOUND;
    return status != HENGE_STOPPED && !(is_absent && message->target == HENGE_TO_MEMBER);
}

/* Recording the generation keeps a request for one member from reaching its slot's next user. */
static inline void retry_note_attempt(struct retry *retry, uint32_t slot, uint64_t generation) {
    retry->tried[retry->tried_count++] = (uint16_t)slot;
    retry->message.generation = retry->message.target == HENGE_TO_MEMBER ? generation : 0;
}

#endif
