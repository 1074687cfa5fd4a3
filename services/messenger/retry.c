/* services/messenger/retry.c - see retry.h. */
#include "services/messenger/retry.h"
#include "base/min_max.h"

static size_t retry_bytes(uint64_t payload_bytes) {
    return sizeof(struct retry) + max_of(payload_bytes, RETRY_SMALL_BYTES);
}

enum henge_status retry_create(struct retry_pool *pool, const struct henge_message *message,
                               const struct messenger_header *header, const void *prefix,
                               struct retry **retry_out) {
    const bool is_large = header->payload_bytes > RETRY_SMALL_BYTES;
    const size_t prefix_bytes = header->payload_bytes - message->payload_bytes;
    struct retry *retry = pool->free;
    if (is_large && pool->large_bytes >= pool->large_bytes_max) {
        return HENGE_FULL;
    }
    if (is_large || retry == NULL) {
        retry = memory_alloc(pool->memory, retry_bytes(header->payload_bytes), HENGE_MEMORY_NET);
        if (retry == NULL) {
            return HENGE_NO_MEMORY;
        }
        pool->large_bytes += is_large ? header->payload_bytes : 0;
    } else {
        pool->free = retry->next_free;
    }
    retry->message = *message;
    retry->message.generation = message->target == HENGE_TO_MEMBER ? message->generation : 0;
    retry->header = *header;
    retry->cause = HENGE_OK;
    retry->backoffs = retry->tried_count = 0;
    if (prefix_bytes > 0) {
        memcpy(retry->payload, prefix, prefix_bytes);
    }
    if (message->payload_bytes > 0) {
        memcpy(retry->payload + prefix_bytes, message->payload, message->payload_bytes);
    }
    *retry_out = retry;
    return HENGE_OK;
}

void retry_release(struct retry_pool *pool, struct retry *retry) {
    const uint64_t payload_bytes = retry->header.payload_bytes;
    if (payload_bytes > RETRY_SMALL_BYTES) {
        pool->large_bytes -= payload_bytes;
        memory_release(pool->memory, retry, retry_bytes(payload_bytes), HENGE_MEMORY_NET);
    } else {
        retry->next_free = pool->free;
        pool->free = retry;
    }
}

void retry_pool_deinit(struct retry_pool *pool) {
    while (pool->free != NULL) {
        struct retry *retry = pool->free;
        pool->free = retry->next_free;
        memory_release(pool->memory, retry, retry_bytes(RETRY_SMALL_BYTES), HENGE_MEMORY_NET);
    }
}
