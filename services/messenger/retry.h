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

/* The slow paths of the next two functions. */
enum henge_status retry_allocate(struct retry_pool *pool, uint64_t payload_bytes,
                                 struct retry **retry_out);
void retry_release_large(struct retry_pool *pool, struct retry *retry);

/* `prefix` is the part of the header's payload that precedes the message's. Returns HENGE_FULL or
 * HENGE_NO_MEMORY on failure. The caller sets the service and the deadline. */
static inline enum henge_status retry_create(struct retry_pool *pool,
                                             const struct henge_message *message,
                                             const struct messenger_header *header,
                                             const void *prefix, size_t prefix_bytes,
                                             struct retry **retry_out) {
    if (pool->free != NULL && header->payload_bytes <= RETRY_SMALL_BYTES) {
        *retry_out = pool->free;
        pool->free = pool->free->next_free;
    } else {
        const enum henge_status status = retry_allocate(pool, header->payload_bytes, retry_out);
        if (status != HENGE_OK) {
            return status;
        }
    }
    struct retry *retry = *retry_out;
    retry->message = *message;
    retry->header = *header;
    retry->cause = HENGE_OK;
    retry->backoffs = retry->tried_count = 0;
    if (prefix_bytes > 0) {
        memcpy(retry->payload, prefix, prefix_bytes);
    }
    if (message->payload_bytes > 0) {
        memcpy(retry->payload + prefix_bytes, message->payload, message->payload_bytes);
    }
    return HENGE_OK;
}

static inline void retry_release(struct retry_pool *pool, struct retry *retry) {
    if (retry->header.payload_bytes > RETRY_SMALL_BYTES) {
        retry_release_large(pool, retry);
    } else {
        retry->next_free = pool->free;
        pool->free = retry;
    }
}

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
    retry->message.generation = generation;
}

#endif
