/* membership/detector/peer_interning.h - interns peer state, so that detectors with the same view
 * of a peer share one copy.
 *
 * Every node knows every other. When many nodes run in one process (a runtime or a simulation),
 * each pair would otherwise need a separate copy of these 48 bytes. Instead, a peer holds an index
 * into this reference-counted store. One thread owns the store and all its detectors. */
#ifndef MEMBERSHIP_DETECTOR_PEER_INTERNING_H
#define MEMBERSHIP_DETECTOR_PEER_INTERNING_H

#include "base/names.h"
#include "membership/detector/detector_types.h"

enum { IDENTITY_NONE = 0 };

struct identity {
    struct detector_peer known;
    uint32_t name_number;
    uint32_t references; /* 0 if free */
    uint32_t next;       /* the next entry with the same name, or the next free one */
};

struct peer_interning {
    struct names names;   /* the value of a name is the index of its first identity */
    struct identity *all; /* [IDENTITY_NONE] is unused */
    uint32_t count, capacity;
    uint32_t free_first;
};

/* Returns NULL if out of memory. */
struct peer_interning *peer_interning_create(struct memory *memory);
void peer_interning_destroy(struct peer_interning *peer_interning);
/* Adds a reference to this identity and returns its index, or IDENTITY_NONE if out of memory. */
uint32_t peer_interning_acquire(struct peer_interning *peer_interning,
                                const struct detector_peer *known);
void peer_interning_release(struct peer_interning *peer_interning, uint32_t index);

#endif
