/* services/messenger/retry.c - see retry.h. */
#include "services/messenger/retry.h"
#include "base/min_max.h"

static size_t retry_bytes(uint64_t payload_bytes) {
    return sizeof(struct retry) + max_of(payload_bytes, RETRY_SMALL_BYTES);
}

enum henge_status retry_allocate(struct retry_pool *pool, uint64_t payload_bytes,
                                 struct retry **retry_out) {
    const bool is_large = payload_bytes > RETRY_SMALL_BYTES;
    if (is_large && pool->large_bytes >= pool->large_bytes_max) {
        return HENGE_FULL;
    }
    *retry_out = memory_alloc(pool->memory, retry_bytes(payload_bytes), HENGE_MEMORY_NET);
    if (*retry_out == NULL) {
        return HENGE_NO_MEMORY;
    }
    pool->large_bytes += is_large ? payload_bytes : 0;
    return HENGE_OK;
}

void retry_release_large(struct retry_pool *pool, struct retry *retry) {
    pool->large_bytes -= retry->header.payload_bytes;
    memory_release(pool->memory, retry, retry_bytes(retry->header.payload_bytes), HENGE_MEMORY_NET);
}

void retry_pool_deinit(struct retry_pool *pool) {
    while (pool->free != NULL) {
        struct retry *retry = pool->free;
        pool->free = retry->next_free;
        memory_release(pool->memory, retry, retry_bytes(RETRY_SMALL_BYTES), HENGE_MEMORY_NET);
    }
}
