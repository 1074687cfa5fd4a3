/* io/transport/buffers.c - buffer pools: one array of descriptors, and one area of packet
 * memory. */
#include "io/transport/buffers.h"
#include "base/assert.h"

enum {
    CACHE_LINE_BYTES = 64,
    AREA_ALIGNMENT_BYTES = 4096, /* a page, because io_uring pins whole pages */
    BASELINE_MIN = 64
};

bool buffer_pool_init(struct buffer_pool *pool, struct memory *memory, uint32_t count,
                      uint32_t headroom) {
    uint32_t stride = headroom + PACKET_BYTES_MAX;
    stride = (stride + CACHE_LINE_BYTES - 1) / CACHE_LINE_BYTES * CACHE_LINE_BYTES;
    *pool = (struct buffer_pool){.memory = memory,
                                 .count = count,
                                 .baseline_count = count,
                                 .free_count = count,
                                 .stride = stride,
                                 .headroom = headroom};
    pool->buffers = memory_alloc_discardable(memory, count * sizeof(struct buffer),
                                             alignof(max_align_t), HENGE_MEMORY_NET);
    pool->area = memory_alloc_discardable(memory, (size_t)count * stride, AREA_ALIGNMENT_BYTES,
                                          HENGE_MEMORY_NET);
    if (pool->buffers == NULL || pool->area == NULL) {
        buffer_pool_deinit(pool, memory);
        return false;
    }
    return true;
}

void buffer_pool_deinit(struct buffer_pool *pool, struct memory *memory) {
    memory_release_discardable(memory, pool->buffers, pool->count * sizeof(struct buffer),
                               HENGE_MEMORY_NET);
    memory_release_discardable(memory, pool->area, (size_t)pool->count * pool->stride,
                               HENGE_MEMORY_NET);
    *pool = (struct buffer_pool){0};
}

static struct buffer *take_unused(struct buffer_pool *pool) {
    const uint32_t index = pool->used_count++;
    struct buffer *buffer = &pool->buffers[index];
    *buffer = (struct buffer){.pool = pool,
                              .index = index,
                              .packet = pool->area + (size_t)index * pool->stride + pool->headroom};
    return buffer;
}

static struct buffer *take_first(struct buffer **list) {
    struct buffer *buffer = *list;
    *list = buffer->next;
    buffer->next = NULL;
    return buffer;
}

struct buffer *buffer_take(struct buffer_pool *pool) {
    if (pool->free_count == 0) {
        return NULL;
    }
    pool->free_count--;
    const uint32_t out = pool->count - pool->free_count;
    pool->peak_in_use = out > pool->peak_in_use ? out : pool->peak_in_use;
    if (pool->free != NULL) {
        return take_first(&pool->free);
    }
    if (pool->spares != NULL) {
        pool->spares_count--;
        return take_first(&pool->spares);
    }
    return take_unused(pool);
}

void buffer_give(struct buffer *buffer) {
    struct buffer_pool *pool = buffer->pool;
    const bool is_spare = buffer->index >= pool->baseline_count;
    struct buffer **list = is_spare ? &pool->spares : &pool->free;
    ASSERT(pool->free_count < pool->count);
    buffer->next = *list;
    *list = buffer;
    pool->free_count++;
    pool->spares_count += is_spare;
}

static void spares_choose(struct buffer_pool *pool, uint32_t baseline_count) {
    struct buffer *buffer = pool->free;
    pool->free = NULL;
    pool->baseline_count = baseline_count;
    while (buffer != NULL) {
        struct buffer *next = buffer->next;
        pool->free_count--;
        buffer_give(buffer);
        buffer = next;
    }
}

static void spares_forget(struct buffer_pool *pool) {
    const uint32_t kept = pool->baseline_count, gone = pool->used_count - kept;
    pool->spares = NULL;
    pool->spares_count = 0;
    pool->baseline_count = pool->count;
    pool->used_count = kept;
    memory_discard(pool->memory, pool->area + (size_t)kept * pool->stride,
                   (size_t)gone * pool->stride);
    memory_discard(pool->memory, &pool->buffers[kept], gone * sizeof(struct buffer));
}

/* Keeps twice the recent peak, since the next burst may be larger. */
bool buffer_pool_trim(struct buffer_pool *pool, uint64_t now_ns) {
    if (now_ns < pool->trim_ns) {
        return false;
    }
    const uint32_t baseline_count = 2 * pool->peak_in_use + BASELINE_MIN;
    pool->trim_ns = now_ns + BUFFERS_TRIM_NS;
    pool->peak_in_use = pool->count - pool->free_count;
    if (pool->spares_count > 0 && pool->spares_count == pool->used_count - pool->baseline_count) {
        spares_forget(pool);
    } else if (pool->baseline_count == pool->count && baseline_count < pool->used_count) {
        spares_choose(pool, baseline_count);
    }
    return true;
}
