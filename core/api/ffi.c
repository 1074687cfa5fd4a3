/* core/api/ffi.c - see henge/ffi.h. */
#include "henge/ffi.h"
#include "base/min_max.h"
#include "core/runtime/view_holders.h"
#include "henge/routing.h"
#include "ring/ring_internal.h"
#include <errno.h>
#include <limits.h>
#include <string.h>
#include <sys/socket.h>

/* `is_of_key` says that henge has computed the hash. */
static inline uint64_t locate(const struct henge_view *view, uint64_t hash, unsigned replicas,
                              bool is_of_key) {
    struct henge_endpoint endpoint;
    if (is_of_key && view->endpoints.ring->has_own_hash) {
        return 0;
    }
    return henge_view_locate(view, hash, replicas, &endpoint) == HENGE_OK ? endpoint.id : 0;
}

/* A host may fork without running its interpreter's fork hooks, so a binding cannot always tell. */
static bool may_begin(const struct henge_reader *reader) {
    const struct henge_node *node = atomic_load_explicit(&reader->node, memory_order_relaxed);
    return !node->runtime->is_inherited &&
           atomic_load_explicit(&epoch_of(reader)->announced, memory_order_relaxed) ==
               EPOCH_OUTSIDE;
}

static inline uint64_t locate_in_section(struct henge_reader *reader, uint64_t hash,
                                         unsigned replicas, bool is_of_key) {
    const struct henge_view *view;
    if (reader == NULL || !may_begin(reader)) {
        return 0;
    }
    henge_reader_begin(reader, &view);
    const uint64_t id = locate(view, hash, replicas, is_of_key);
    henge_reader_end(reader);
    return id;
}

uint64_t henge_reader_locate_hash(struct henge_reader *reader, uint64_t hash, unsigned replicas) {
    return locate_in_section(reader, hash, replicas, false);
}

uint64_t henge_reader_locate_key(struct henge_reader *reader, const void *key, unsigned key_bytes,
                                 unsigned replicas) {
    return locate_in_section(reader, henge_ring_hash(key, key_bytes), replicas, true);
}

uint64_t henge_follower_locate_hash(const struct henge_follower *follower, uint64_t hash,
                                    unsigned replicas) {
    return follower != NULL ? locate(henge_follower_view(follower), hash, replicas, false) : 0;
}

uint64_t henge_follower_locate_key(const struct henge_follower *follower, const void *key,
                                   unsigned key_bytes, unsigned replicas) {
    const uint64_t hash = henge_ring_hash(key, key_bytes);
    return follower != NULL ? locate(henge_follower_view(follower), hash, replicas, true) : 0;
}

enum { BATCH_KEYS = 32 };

/* These two return the number of IDs, or 0 if the lookup fails. */

static unsigned put_first_ids(const struct henge_view *view, const struct henge_key *keys,
                              unsigned count, unsigned replicas, uint64_t *ids_out) {
    struct henge_endpoint found[BATCH_KEYS];
    if (henge_view_locate_keys(view, keys, count, replicas, found, NULL) != HENGE_OK) {
        return 0;
    }
    for (unsigned i = 0; i < count; i++) {
        ids_out[i] = found[i].id;
    }
    return count;
}

static unsigned put_all_ids(const struct henge_view *view, const struct henge_key *keys,
                            unsigned count, unsigned replicas, uint64_t *ids_out,
                            uint8_t *counts_out) {
    struct henge_owners found[BATCH_KEYS];
    if (henge_view_locate_all_keys(view, keys, count, replicas, found, NULL) != HENGE_OK) {
        return 0;
    }
    unsigned written = 0;
    for (unsigned i = 0; i < count; i++) {
        counts_out[i] = (uint8_t)(found[i].owners_count + found[i].pending_count);
        for (unsigned rank = 0; rank < counts_out[i]; rank++) {
            const struct henge_owner *owner = &found[i].owners[rank];
            ids_out[written++] =
                (owner->endpoint.id & ~(uint64_t)(HENGE_ID_UP | HENGE_ID_PENDING)) |
                ((owner->flags & HENGE_OWNER_UP) != 0 ? HENGE_ID_UP : 0) |
                (rank >= found[i].owners_count ? HENGE_ID_PENDING : 0);
        }
    }
    return written;
}

static bool add_up_to(const unsigned *sizes, unsigned count, unsigned total) {
    uint64_t sum = 0;
    for (unsigned i = 0; i < count; i++) {
        sum += sizes[i];
    }
    return sum == total;
}

static unsigned locate_keys(const struct henge_view *view, const char *keys, unsigned keys_bytes,
                            const unsigned *sizes, unsigned count, unsigned replicas,
                            uint64_t *ids_out, uint8_t *counts_out) {
    if (count > UINT_MAX / (2 * HENGE_ROUTE_OWNERS_MAX) || !add_up_to(sizes, count, keys_bytes)) {
        return 0;
    }
    unsigned written = 0;
    for (unsigned at = 0; at < count; at += BATCH_KEYS) {
        const unsigned size = min_of(count - at, (unsigned)BATCH_KEYS);
        struct henge_key batch[BATCH_KEYS];
        for (unsigned i = 0; i < size; i++) {
            batch[i] = (struct henge_key){keys, sizes[at + i]};
            keys += sizes[at + i];
        }
        const unsigned added =
            counts_out == NULL
                ? put_first_ids(view, batch, size, replicas, &ids_out[written])
                : put_all_ids(view, batch, size, replicas, &ids_out[written], &counts_out[at]);
        if (added == 0) {
            return 0;
        }
        written += added;
    }
    return written;
}

unsigned henge_reader_locate_keys(struct henge_reader *reader, const void *keys,
                                  unsigned keys_bytes, const unsigned *sizes, unsigned count,
                                  unsigned replicas, uint64_t *ids_out, uint8_t *counts_out) {
    const struct henge_view *view;
    if (reader == NULL || !may_begin(reader)) {
        return 0;
    }
    henge_reader_begin(reader, &view);
    const unsigned written =
        locate_keys(view, keys, keys_bytes, sizes, count, replicas, ids_out, counts_out);
    henge_reader_end(reader);
    return written;
}

unsigned henge_follower_locate_keys(const struct henge_follower *follower, const void *keys,
                                    unsigned keys_bytes, const unsigned *sizes, unsigned count,
                                    unsigned replicas, uint64_t *ids_out, uint8_t *counts_out) {
    return follower != NULL ? locate_keys(henge_follower_view(follower), keys, keys_bytes, sizes,
                                          count, replicas, ids_out, counts_out)
                            : 0;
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
