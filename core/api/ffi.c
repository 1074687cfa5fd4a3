/* core/api/ffi.c - see henge/ffi.h. */
#include "henge/ffi.h"
#include "core/runtime/view_holders.h"
#include "henge/routing.h"
#include <errno.h>
#include <string.h>
#include <sys/socket.h>

static uint64_t locate(const struct henge_view *view, uint64_t hash, unsigned replicas) {
    struct henge_endpoint endpoint;
    return henge_view_locate(view, hash, replicas, &endpoint) == HENGE_OK ? endpoint.id : 0;
}

/* A host may fork without running its interpreter's fork hooks, so a binding cannot always tell. */
static bool may_begin(const struct henge_reader *reader) {
    const struct henge_node *node = atomic_load_explicit(&reader->node, memory_order_relaxed);
    return !node->runtime->is_inherited &&
           atomic_load_explicit(&epoch_of(reader)->announced, memory_order_relaxed) ==
               EPOCH_OUTSIDE;
}

uint64_t henge_reader_locate_hash(struct henge_reader *reader, uint64_t hash, unsigned replicas) {
    const struct henge_view *view;
    if (reader == NULL || !may_begin(reader)) {
        return 0;
    }
    henge_reader_begin(reader, &view);
    const uint64_t id = locate(view, hash, replicas);
    henge_reader_end(reader);
    return id;
}

uint64_t henge_reader_locate_key(struct henge_reader *reader, const void *key, unsigned key_bytes,
                                 unsigned replicas) {
    return henge_reader_locate_hash(reader, henge_ring_hash(key, key_bytes), replicas);
}

uint64_t henge_follower_locate_hash(const struct henge_follower *follower, uint64_t hash,
                                    unsigned replicas) {
    return follower != NULL ? locate(henge_follower_view(follower), hash, replicas) : 0;
}

uint64_t henge_follower_locate_key(const struct henge_follower *follower, const void *key,
                                   unsigned key_bytes, unsigned replicas) {
    return henge_follower_locate_hash(follower, henge_ring_hash(key, key_bytes), replicas);
}

static _Atomic uint64_t dropped_lines;

void henge_log_to_socket(void *context, enum henge_log_level level, const char *line) {
    const int error = errno;
    uint8_t prefix = (uint8_t)level;
    struct iovec parts[] = {{&prefix, sizeof(prefix)}, {(void *)(uintptr_t)line, strlen(line)}};
    const struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
    if (sendmsg((int)(intptr_t)context, &message, MSG_DONTWAIT | MSG_NOSIGNAL) < 0) {
        atomic_fetch_add_explicit(&dropped_lines, 1, memory_order_relaxed);
    }
    errno = error;
}

uint64_t henge_log_take_dropped(void) {
    return atomic_exchange_explicit(&dropped_lines, 0, memory_order_relaxed);
}
