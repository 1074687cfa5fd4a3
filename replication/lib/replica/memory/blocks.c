/* replication/lib/replica/memory/blocks.c - see blocks.h. */
#include "replication/lib/replica/memory/blocks.h"
#include "base/sanitizer.h"
#include <string.h>

/* The free lists hold at most this fraction of the limit. They are disabled under ASan, where they
 * would hide a use after free. */
enum { RECYCLED_DIVISOR = 16 };

void blocks_init(struct blocks *blocks, const struct henge_allocator *allocator,
                 uint64_t bytes_max) {
    *blocks = (struct blocks){.bytes_max = bytes_max,
                              .recycled_bytes_left =
                                  SANITIZER_ADDRESS ? 0 : bytes_max / RECYCLED_DIVISOR};
    memory_init(&blocks->memory, allocator);
}

void blocks_deinit(struct blocks *blocks) {
    for (unsigned i = 0; i < BLOCK_CLASSES; i++) {
        while (blocks->recycled[i] != NULL) {
            void *block = blocks->recycled[i];
            blocks->recycled[i] = *(void **)block;
            memory_release(&blocks->memory, block, (size_t)BLOCK_BYTES_MIN << i, HENGE_MEMORY_CORE);
        }
    }
}

static bool has_space(const struct blocks *blocks, size_t bytes) {
    return blocks_held(blocks) + bytes <= blocks->bytes_max;
}

void *blocks_create(struct blocks *blocks, size_t bytes) {
    if (!has_space(blocks, bytes)) {
        return NULL;
    }
    if (bytes < BLOCK_SHARED_BYTES_MIN) {
        return memory_alloc(&blocks->memory, bytes, HENGE_MEMORY_CORE);
    }
    struct shared_bytes *shared = shared_bytes_create(&blocks->memory, bytes, HENGE_MEMORY_CORE);
    return shared != NULL ? shared->bytes : NULL;
}

void blocks_destroy(struct blocks *blocks, void *block, size_t bytes) {
    if (bytes < BLOCK_SHARED_BYTES_MIN) {
        memory_release(&blocks->memory, block, bytes, HENGE_MEMORY_CORE);
    } else {
        shared_bytes_release(&blocks->memory, blocks_shared(block, bytes), HENGE_MEMORY_CORE);
    }
}

bool byte_buffer_hold(struct blocks *blocks, struct byte_buffer *buffer,
                      struct shared_bytes *shared) {
    if (!has_space(blocks, shared->capacity)) {
        return false;
    }
    *buffer = (struct byte_buffer){
        .bytes = shared_bytes_hold(&blocks->memory, shared, HENGE_MEMORY_CORE)->bytes,
        .capacity = shared->capacity};
    return true;
}

bool byte_buffer_grow(struct blocks *blocks, struct byte_buffer *buffer, size_t size) {
    const size_t grown = buffer->capacity + buffer->capacity / 2;
    const size_t capacity = blocks_rounded(size > grown ? size : grown);
    uint8_t *bytes = blocks_alloc(blocks, capacity);
    if (bytes == NULL) {
        return false;
    }
    memcpy(bytes, buffer->bytes, buffer->size);
    blocks_release(blocks, buffer->bytes, buffer->capacity);
    buffer->bytes = bytes;
    buffer->capacity = capacity;
    return true;
}

bool byte_buffer_append(struct blocks *blocks, struct byte_buffer *buffer, const void *bytes,
                        size_t size) {
    uint8_t *to = byte_buffer_extend(blocks, buffer, size);
    if (to != NULL && size > 0) {
        memcpy(to, bytes, size);
    }
    return to != NULL;
}
