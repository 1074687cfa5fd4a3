#include "examples/frontend/frontend.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    LEAST_BYTES = 128,     /* most replies fit */
    KEPT_BYTES = 64 * 1024 /* maximum capacity that an empty buffer retains */
};

static _Thread_local size_t total;

size_t buffers_total(void) {
    return total;
}

static void *resize(void *memory, size_t size) {
    void *resized = realloc(memory, size);
    if (resized == NULL) {
        fprintf(stderr, "kv: out of memory: cannot allocate %zu bytes\n", size);
        abort();
    }
    return resized;
}

void *allocate(size_t size) {
    return memset(resize(NULL, size), 0, size);
}

char *buffer_reserve(struct buffer *buffer, size_t more) {
    const size_t size = buffer_size(buffer);
    /* Compact only if more has been consumed than remains, which amortizes the copy. */
    if (buffer->room - buffer->end < more && buffer->begin > size) {
        memmove(buffer->memory, buffer_bytes(buffer), size);
        buffer->begin = 0;
        buffer->end = size;
    }
    if (buffer->room - buffer->end < more) {
        const size_t needed = buffer->end + more;
        const size_t twice = buffer->room > 0 ? 2 * buffer->room : LEAST_BYTES;
        const size_t room = needed > twice ? needed : twice;
        buffer->memory = resize(buffer->memory, room);
        total += room - buffer->room;
        buffer->room = room;
    }
    return buffer->memory + buffer->end;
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
