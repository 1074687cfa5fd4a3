/* blocks.h - a shard's memory pool, which has a size limit and recycles blocks so
 * that the request path does not call the allocator.
 *
 * Any thread may allocate and free, because storage calls can complete on any thread. Only a
 * thread that is inside one of the shard's functions uses the free lists. Having been there earlier
 * means nothing, since a thread pool may run the shard on another thread next. */
#ifndef REPLICATION_LIB_REPLICA_MEMORY_BLOCKS_H
#define REPLICATION_LIB_REPLICA_MEMORY_BLOCKS_H

#include "base/inlining.h"
#include "base/shared_bytes.h"
#include <pthread.h>

enum { BLOCK_BYTES_MIN = 64, BLOCK_CLASSES = 8 }; /* powers of two, up to 8 KiB */
enum { BLOCK_SHARED_BYTES_MIN = 64 << 10 };

struct blocks {
    struct memory memory;
    uint64_t bytes_max;
    /* 0: none. Relaxed: a thread can only see its own ID here if it has not left yet. */
    _Atomic(pthread_t) owner;
    void *recycled[BLOCK_CLASSES];
    uint64_t recycled_bytes_left; /* that the free lists may still take */
};

/* A zeroed struct is an empty buffer. */
struct byte_buffer {
    uint8_t *bytes;
    size_t size, capacity;
};

void blocks_init(struct blocks *blocks, const struct henge_allocator *allocator,
                 uint64_t bytes_max);
void blocks_deinit(struct blocks *blocks);

/* Identifies the thread. Older compilers need a call for that. */
static inline pthread_t blocks_thread(void) {
#if __GNUC__ >= 11 || (defined(__clang__) && __clang_major__ >= 14)
    return (pthread_t)__builtin_thread_pointer();
#else
    return pthread_self();
#endif
}

static inline bool blocks_is_owner(const struct blocks *blocks) {
    return atomic_load_explicit(&blocks->owner, memory_order_relaxed) == blocks_thread();
}

/* Makes this thread the owner, until it passes the result to blocks_leave. Calls may nest. */
static inline pthread_t blocks_enter(struct blocks *blocks) {
    const pthread_t outer = atomic_load_explicit(&blocks->owner, memory_order_relaxed);
    atomic_store_explicit(&blocks->owner, blocks_thread(), memory_order_relaxed);
    return outer;
}

static inline void blocks_leave(struct blocks *blocks, pthread_t outer) {
    atomic_store_explicit(&blocks->owner, outer, memory_order_relaxed);
}

static inline uint64_t blocks_held(const struct blocks *blocks) {
    return atomic_load_explicit(&blocks->memory.held_bytes[HENGE_MEMORY_CORE],
                                memory_order_relaxed);
}

/* Under load, an operation's blocks have left the CPU's cache by its next step. This starts to load
 * the first `bytes` of one, so that those misses overlap. The address need not be valid. */
static inline void blocks_prefetch(const void *block, size_t bytes) {
    enum { LINE_BYTES = 64, PREFETCHED_BYTES_MAX = 6 * LINE_BYTES };
#pragma GCC unroll 6
    for (size_t at = 0; at < PREFETCHED_BYTES_MAX; at += LINE_BYTES) {
        if (at >= bytes) {
            return;
        }
        __builtin_prefetch((const void *)((uintptr_t)block + at), 1);
    }
}

/* Returns BLOCK_CLASSES or more for a size that is not recycled. */
static inline unsigned blocks_class_of(size_t bytes) {
    return bytes <= BLOCK_BYTES_MIN
               ? 0
               : (unsigned)(64 - __builtin_clzll((bytes - 1) / BLOCK_BYTES_MIN));
}

/* Returns the memory that a block of this size occupies. */
static inline size_t blocks_rounded(size_t bytes) {
    const unsigned size_class = blocks_class_of(bytes);
    return size_class < BLOCK_CLASSES ? (size_t)BLOCK_BYTES_MIN << size_class : bytes;
}

/* For the two functions below. These take a rounded size, and bypass the free lists. */
void *blocks_create(struct blocks *blocks, size_t bytes);
void blocks_destroy(struct blocks *blocks, void *block, size_t bytes);

/* Returns uninitialized memory, or NULL at the limit. */
static inline void *blocks_alloc(struct blocks *blocks, size_t bytes) {
    const unsigned size_class = blocks_class_of(bytes);
    bytes = blocks_rounded(bytes);
    if (size_class >= BLOCK_CLASSES || !blocks_is_owner(blocks) ||
        blocks->recycled[size_class] == NULL) {
        return blocks_create(blocks, bytes);
    }
    void *block = blocks->recycled[size_class];
    blocks->recycled[size_class] = *(void **)block;
    blocks_prefetch(blocks->recycled[size_class], bytes);
    blocks->recycled_bytes_left += bytes;
    return block;
}

/* `bytes` is the size that was requested. NULL is ignored. */
static inline void blocks_release(struct blocks *blocks, void *block, size_t bytes) {
    const unsigned size_class = blocks_class_of(bytes);
    bytes = blocks_rounded(bytes);
    if (block == NULL || size_class >= BLOCK_CLASSES || !blocks_is_owner(blocks) ||
        bytes > blocks->recycled_bytes_left) {
        blocks_destroy(blocks, block, bytes);
        return;
    }
    *(void **)block = blocks->recycled[size_class];
    blocks->recycled[size_class] = block;
    blocks->recycled_bytes_left -= bytes;
}

/* Returns the shared buffer that a block of `bytes` is, or NULL if it is too small to be one. Once
 * another holder has it, the block must not be overwritten. */
static inline struct shared_bytes *blocks_shared(void *block, size_t bytes) {
    return bytes >= BLOCK_SHARED_BYTES_MIN && block != NULL
               ? (void *)((char *)block - offsetof(struct shared_bytes, bytes))
               : NULL;
}

static inline struct shared_bytes *byte_buffer_shared(const struct byte_buffer *buffer) {
    return blocks_shared(buffer->bytes, buffer->capacity);
}

/* Makes an empty `buffer` a holder of `shared`, which has at least BLOCK_SHARED_BYTES_MIN. The
 * buffer may only be freed. Returns false at the limit. */
bool byte_buffer_hold(struct blocks *blocks, struct byte_buffer *buffer,
                      struct shared_bytes *shared);

/* For byte_buffer_extend. Moves the contents to a block of at least `size`. */
bool byte_buffer_grow(struct blocks *blocks, struct byte_buffer *buffer, size_t size);

/* Appends `more` uninitialized bytes, and returns them. Returns NULL, with no effect, if out of
 * memory. */
static inline uint8_t *byte_buffer_extend(struct blocks *blocks, struct byte_buffer *buffer,
                                          size_t more) {
    const size_t size = buffer->size + more;
    if (buffer->bytes == NULL) {
        if ((buffer->bytes = blocks_alloc(blocks, size)) == NULL) {
            return NULL;
        }
        buffer->capacity = blocks_rounded(size);
    } else if (size > buffer->capacity && !byte_buffer_grow(blocks, buffer, size)) {
        return NULL;
    }
    buffer->size = size;
    return buffer->bytes + size - more;
}

bool byte_buffer_append(struct blocks *blocks, struct byte_buffer *buffer, const void *bytes,
                        size_t size);

static inline void byte_buffer_free(struct blocks *blocks, struct byte_buffer *buffer) {
    if (buffer->bytes != NULL) {
        blocks_release(blocks, buffer->bytes, buffer->capacity);
        *buffer = (struct byte_buffer){0};
    }
}

/* Frees `to`, and moves the contents of `from` there. */
static inline void byte_buffer_move(struct blocks *blocks, struct byte_buffer *to,
                                    struct byte_buffer *from) {
    byte_buffer_free(blocks, to);
    *to = *from;
    *from = (struct byte_buffer){0};
}

#endif
