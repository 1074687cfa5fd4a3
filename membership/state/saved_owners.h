/* membership/state/saved_owners.h - the list of owners, as bytes for the next start. There are
 * two parts, either of which may be empty: the ring, and then the votes (owners/saved_votes.h).
 *
 * With the storage policy, a node must not take itself for the whole cluster after a restart, or
 * the first member to return from a power failure would be given every key. So it starts with the
 * ring that it last knew, whose other owners are DEAD until it hears from them:
 *
 *     u64  hash of the ring parameters
 *     u64  0; in a file without votes, when the list was last the majority's, in ms since 1970
 *     u64  0; likewise, when it first was
 *     ...  an update with a record for each live or listed owner (wire.h)
 *
 * The struct is immutable, and may be passed to another thread. */
#ifndef MEMBERSHIP_STATE_SAVED_OWNERS_H
#define MEMBERSHIP_STATE_SAVED_OWNERS_H

#include "base/bytes.h"
#include "base/memory.h"

struct saved_owners {
    size_t size;      /* 0: there is no other owner to keep */
    size_t ring_size; /* of the first part */
    uint8_t bytes[];
};

/* The bytes are uninitialized. Returns NULL if out of memory. */
static inline struct saved_owners *saved_owners_create(struct memory *memory, size_t ring_size,
                                                       size_t votes_size) {
    const size_t size = ring_size + votes_size;
    struct saved_owners *saved = memory_alloc(memory, sizeof(*saved) + size, HENGE_MEMORY_RING);
    if (saved != NULL) {
        saved->size = size;
        saved->ring_size = ring_size;
    }
    return saved;
}

/* NULL is ignored. */
static inline void saved_owners_destroy(struct memory *memory, struct saved_owners *saved) {
    if (saved != NULL) {
        memory_release(memory, saved, sizeof(*saved) + saved->size, HENGE_MEMORY_RING);
    }
}

/* The hash of the ring's parameters in a list that 0.6.0 has saved, or 0 if the list is empty. */
static inline uint64_t saved_owners_ring_parameters(const struct saved_owners *saved) {
    struct bytes_reader reader = bytes_reader_of(saved->bytes, saved->ring_size);
    return bytes_get_u64(&reader);
}

#endif
