#include "replication/servers/frontend/frontend.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    LEAST_BYTES = 128,      /* most replies fit */
    KEPT_BYTES = 64 * 1024, /* maximum capacity that an empty buffer retains */
    /* An allocator may return a large block to the system, or keep it for other large requests. */
    RESERVE_BLOCKS = 32,
    RESERVE_BLOCK_BYTES = 1024 * 1024
};

static thread_local size_t total;

/* The process's reserve is never written to, so it occupies no physical memory. */
static pthread_mutex_t reserve_lock = PTHREAD_MUTEX_INITIALIZER;
static void *reserve[RESERVE_BLOCKS];
static atomic_size_t reserved;

size_t buffers_total(void) {
    return total;
}

void buffers_count(ptrdiff_t bytes) {
    total += (size_t)bytes;
}

size_t buffers_unused(void) {
    return total < SHARED_BYTES ? SHARED_BYTES - total : 0;
}

bool buffers_restore_reserve(void) {
    if (reserved < RESERVE_BLOCKS) {
        pthread_mutex_lock(&reserve_lock);
        while (reserved < RESERVE_BLOCKS &&
               (reserve[reserved] = malloc(RESERVE_BLOCK_BYTES)) != NULL) {
            reserved++;
        }
        pthread_mutex_unlock(&reserve_lock);
    }
    return reserved == RESERVE_BLOCKS;
}

static bool release_reserve_block(void) {
    pthread_mutex_lock(&reserve_lock);
    const bool has_block = reserved > 0;
    if (has_block) {
        free(reserve[--reserved]);
    }
    pthread_mutex_unlock(&reserve_lock);
    return has_block;
}

static void *resize(void *memory, size_t size) {
    void *resized;
    /* jemalloc has a fast path for malloc, but not for realloc. */
    while ((resized = memory == NULL ? malloc(size) : realloc(memory, size)) == NULL) {
        if (!release_reserve_block()) {
            fprintf(stderr, "kv: out of memory: cannot allocate %zu bytes\n", size);
            abort();
        }
    }
    return resized;
}

void *allocate_uninitialized(size_t size) {
    return resize(NULL, size);
}

void *allocate(size_t size) {
    return memset(resize(NULL, size), 0, size);
}

static void compact(struct buffer *buffer) {
    if (buffer->begin > 0) {
        memmove(buffer->memory, buffer_bytes(buffer), buffer_size(buffer));
        buffer->end -= buffer->begin;
        buffer->begin = 0;
    }
}

bool buffer_resize(struct buffer *buffer, size_t room) {
    compact(buffer);
    char *memory = room == buffer->room ? buffer->memory : realloc(buffer->memory, room);
    if (memory != NULL) {
        total += room - buffer->room;
        buffer->memory = memory;
        buffer->room = room;
    }
    return memory != NULL;
}

void buffer_make_space(struct buffer *buffer, size_t more) {
    const size_t size = buffer_size(buffer);
    /* Compact only if more has been consumed than remains, which amortizes the copy. */
    if (buffer->begin > size) {
        compact(buffer);
    }
    if (buffer->room - buffer->end < more) {
        const size_t needed = buffer->end + more;
        const size_t twice = buffer->room > 0 ? 2 * buffer->room : LEAST_BYTES;
        const size_t room = needed > twice ? needed : twice;
        buffer->memory = resize(buffer->memory, room);
        total += room - buffer->room;
        buffer->room = room;
    }
}

void buffer_append(struct buffer *buffer, const void *bytes, size_t size) {
    if (size > 0) {
        memcpy(buffer_reserve(buffer, size), bytes, size);
        buffer->end += size;
    }
}

void buffer_take(struct buffer *buffer, size_t size) {
    buffer->begin += size;
    if (buffer->begin == buffer->end) {
        buffer->begin = buffer->end = 0;
        if (buffer->room > KEPT_BYTES) {
            buffer_free(buffer);
        }
    }
}

void buffer_free(struct buffer *buffer) {
    free(buffer->memory);
    total -= buffer->room;
    *buffer = (struct buffer){0};
}
