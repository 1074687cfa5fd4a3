/* membership/state/installed_ring.h - a ring installed by an application: a version and opaque
 * bytes.
 *
 * Like a record, the object is immutable and reference-counted, and only the gossip thread changes
 * the count. The owner of the rings interprets the bytes.
 *
 * Installed rings are ordered by (version, hash), and every node keeps the greatest. All nodes
 * therefore converge even if two applications mistakenly install different rings under the same
 * version. */
#ifndef MEMBERSHIP_STATE_INSTALLED_RING_H
#define MEMBERSHIP_STATE_INSTALLED_RING_H

#include "base/memory.h"
#include <stddef.h>
#include <stdint.h>

/* Identifies an installed ring. Version 0 means none. */
struct ring_id {
    uint64_t version;
    uint64_t hash; /* hash64 of the bytes */
};

struct installed_ring {
    struct ring_id id;
    uint32_t references;
    uint32_t features; /* that a joiner needs to read it; the owner of the rings sets them */
    size_t size;
    uint8_t bytes[];
};

/* Copies the bytes into a new ring with one reference. Returns NULL if out of memory. */
struct installed_ring *installed_ring_create(struct memory *memory, uint64_t version,
                                             const void *bytes, size_t size);
/* Adds a reference. Returns the ring. */
struct installed_ring *installed_ring_retain(struct installed_ring *ring);
/* NULL is ignored. */
void installed_ring_release(struct memory *memory, struct installed_ring *ring);

static inline bool ring_id_is_equal(const struct ring_id *one, const struct ring_id *other) {
    return one->version == other->version && one->hash == other->hash;
}

/* True if `one` supersedes `other`. */
static inline bool ring_id_is_newer(const struct ring_id *one, const struct ring_id *other) {
    return one->version != other->version ? one->version > other->version : one->hash > other->hash;
}

/* True if two different rings have the same version, which is an application error. */
static inline bool ring_id_is_conflict(const struct ring_id *one, const struct ring_id *other) {
    return one->version == other->version && one->hash != other->hash;
}

#endif
