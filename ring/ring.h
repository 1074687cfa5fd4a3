/* ring/ring.h - builds and updates the immutable rings that henge/ring.h queries.
 *
 * The module is a pure function from members to a ring: it reads no clocks, starts no threads and
 * has no global state. One thread builds or updates a ring, and any thread may read it once it is
 * published.
 *
 * Each virtual node is a point on a circle of 2^48 tokens. Points are sorted by token, then by
 * member name. A hash is owned by the member of the first point whose token is at or above the
 * upper 48 bits of the hash, wrapping around after the last point.
 *
 * Invariant: nodes with the same members build the same ring, whatever slots they use. */
#ifndef RING_RING_H
#define RING_RING_H

#include "base/epoch.h"
#include "base/memory.h"
#include "henge/ring.h"
#include <stdatomic.h>

enum {
    /* Each virtual node has 16 candidate tokens. Its member chooses one when it joins
     * (token_choice.c), and advertises the choice in 4 bits. The first token is the default. */
    RING_CANDIDATES = 16,
    RING_CHOICES_BYTES = HENGE_RING_CHOICES_BYTES,
    RING_CHOSEN_MAX = 2 * RING_CHOICES_BYTES, /* later virtual nodes use their first token */
    RING_TOKEN_BYTES = 6,                     /* of a stored token, which is little-endian */
    RING_POINTS_MAX = 1 << 24,                /* across all members */
    /* Increment this with any change that can give a key different owners: to tokens, choices,
     * tie-breaking, zones or the key hash. Nodes with different algorithms have different
     * fingerprints, and refuse to join each other. test_fingerprint.c fails if this is
     * forgotten. */
    RING_ALGORITHM = 1,
    RING_ALGORITHM_EVEN_ZONES = 1 << 16 /* a flag that is added to it */
};

static inline uint64_t ring_algorithm(bool has_even_zones) {
    return RING_ALGORITHM + (has_even_zones ? RING_ALGORITHM_EVEN_ZONES : 0u);
}

/* The ring's view of a member. The strings are read only during the call. */
struct ring_member {
    const char *name;
    const char *zone;
    const char *region;
    const char *role;
    uint64_t hash;   /* ring_member_hash of these fields if the caller has it, or 0 */
    uint16_t slot;   /* unique, below 0xfffe */
    uint16_t vnodes; /* at weight 1 */
    uint16_t weight; /* the member has vnodes * weight points */
    uint8_t ring_state;
    uint8_t choices_bytes;  /* 0..RING_CHOICES_BYTES; later virtual nodes use choice 0 */
    const uint8_t *choices; /* two virtual nodes per byte, low nibble first */
    /* The name from which its tokens are derived, which is that of the member it replaces. NULL or
     * empty means its own. Equal tokens of two members are still ordered by `name`. */
    const char *token_name;
    const uint8_t *tokens; /* those of its points, if they are not derived; or NULL */
};

/* Owners that are assigned explicitly. The members' tokens then play no part. */
struct ring_partitions {
    uint16_t *slots; /* `width` distinct owners per partition, in preference order */
    uint32_t count;  /* a power of two, from 2 to 2^16; 0: there is no table */
    uint32_t width;  /* 1..HENGE_ROUTE_OWNERS_MAX */
    uint64_t hash;   /* of the table, independently of slots; part of the fingerprint */
};

void ring_partitions_release(struct memory *memory, struct ring_partitions *partitions);

struct ring_parameters {
    uint8_t salt[16]; /* of the cluster; zero without a cluster key */
    uint64_t version; /* what henge_ring_version returns */
    /* The state of each slot: see ring_slot_state. Lookups read it, so it must outlive the ring and
     * cover every slot. NULL means that all are serving. */
    const _Atomic uint8_t *up_by_slot;
    bool is_compact;     /* use few cells, trading lookup speed for memory */
    bool has_even_zones; /* see even_zones.c; ignored with partitions */
    bool is_imported;    /* see spec.h; its partitions have no other owners than those listed */
    bool has_own_hash;   /* see henge_ring_has_own_hash; only if it is imported */
    const struct token_source *tokens; /* NULL, except in tests that force equal tokens */
    /* If NULL, keys are placed by tokens. Every slot in the table must belong to a member. */
    const struct ring_partitions *partitions;
};

/* All but the last are the flags of a route's owner, so that a lookup can copy them. */
enum slot_state {
    SLOT_DOWN = 0,
    SLOT_SERVING = HENGE_OWNER_UP,
    SLOT_NOT_SERVING = HENGE_OWNER_NOT_SERVING,
    SLOT_UNREACHABLE = HENGE_OWNER_UNREACHABLE, /* added to one of the previous two */
    /* Down, but it would be SLOT_SERVING if it were not SUSPECT: see owner_choice.h. */
    SLOT_ONLY_SUSPECTED = 1 << 2
};

#define RING_SLOT_ALIVE_MASK ((unsigned)SLOT_SERVING | SLOT_NOT_SERVING)
#define RING_SLOT_FLAGS_MASK (RING_SLOT_ALIVE_MASK | SLOT_UNREACHABLE)

/* Each slot has a byte, so that a lookup tests it with one comparison. Any thread. Relaxed, because
 * the state is only a hint and guards no other data. */
static inline enum slot_state ring_slot_state(const _Atomic uint8_t *up_by_slot, uint32_t slot) {
    return (enum slot_state)atomic_load_explicit(&up_by_slot[slot], memory_order_relaxed);
}

static inline bool ring_slot_is_up(const _Atomic uint8_t *up_by_slot, uint32_t slot) {
    return (ring_slot_state(up_by_slot, slot) & RING_SLOT_ALIVE_MASK) != 0;
}

static inline bool ring_slot_is_serving(const _Atomic uint8_t *up_by_slot, uint32_t slot) {
    return (ring_slot_state(up_by_slot, slot) & SLOT_SERVING) != 0;
}

static inline void ring_slot_set_state(_Atomic uint8_t *up_by_slot, uint32_t slot,
                                       enum slot_state state) {
    atomic_store_explicit(&up_by_slot[slot], (uint8_t)state, memory_order_relaxed);
}

/* True if members in this state belong to the given ring. */
static inline bool ring_has_state(enum henge_ring_which which, unsigned ring_state) {
    return ring_state != (which == HENGE_RING_CURRENT ? (unsigned)HENGE_RING_JOINING
                                                      : (unsigned)HENGE_RING_DRAINING);
}

/* Builds a ring from members in any order. Members that are JOINING or have weight 0 own nothing,
 * but contribute to the fingerprint. Free the ring with ring_destroy.
 *
 * Returns HENGE_INVALID if two members share a slot, two owners share a name, a name is empty or
 * longer than HENGE_NAME_BYTES - 1, or there are more than RING_POINTS_MAX points. May also return
 * HENGE_NO_MEMORY. */
enum henge_status ring_build(struct memory *memory, const struct ring_parameters *parameters,
                             const struct ring_member *members, size_t count,
                             struct henge_ring **ring_out);
/* NULL is ignored. */
void ring_destroy(struct memory *memory, struct henge_ring *ring);

/* Creates a ring that shares this one's tables, but has a separate version and liveness bitmap.
 * Destroy it before the original. Returns NULL if out of memory. */
struct henge_ring *ring_share(struct memory *memory, const struct henge_ring *ring,
                              const struct ring_parameters *parameters);

/* Updates a ring in place to have these members. The result is the same as that of ring_build, but
 * the work is proportional to the difference (change.c). The ring must have been built with the
 * same salt, and slots must refer to the same members in both.
 *
 * No other thread may be reading the ring. Returns HENGE_FULL if it lacks the capacity, or if so
 * much differs that a rebuild is as fast. The ring is unchanged after HENGE_FULL and
 * HENGE_NO_MEMORY, but must be destroyed after HENGE_INVALID. */
enum henge_status ring_apply(struct memory *memory, struct henge_ring *ring,
                             const struct ring_parameters *parameters,
                             const struct ring_member *members, size_t count);
/* Like ring_apply, but updates a copy, so other threads may read `old`. Falls back to a rebuild if
 * that is as fast, and so never returns HENGE_FULL. */
enum henge_status ring_copy_changed(struct memory *memory, const struct henge_ring *old,
                                    const struct ring_parameters *parameters,
                                    const struct ring_member *members, size_t count,
                                    struct henge_ring **ring_out);
/* The number of owners that ring_apply would add, remove or change. */
size_t ring_difference(const struct henge_ring *ring, const struct ring_member *members,
                       size_t count);

/* Compares a route of `count` owners in the current ring with the next ring, marking the owners
 * that are leaving and adding those that are pending. The first pending member replaces the first
 * leaving one, and so on. */
void ring_route_pending(const struct henge_ring *next, size_t count, struct henge_route *route);

/* Computes the fingerprint of a ring of these members, without building it. */
uint64_t ring_fingerprint_of(const struct ring_parameters *parameters,
                             const struct ring_member *members, size_t count);
/* For a caller without an array of members: add up their ring_member_hash values, and pass the sum
 * and the number of members. */
uint64_t ring_member_hash(const struct ring_member *member);
uint64_t ring_fingerprint_of_sum(const struct ring_parameters *parameters, uint64_t sum,
                                 size_t count);

/* A hash of everything other than the members that must be equal for two nodes to build the same
 * ring. A joining node sends it, and a node with a different value rejects the join. */
uint64_t ring_rules_hash(const uint8_t salt[16], uint64_t algorithm);

struct ring_choice {
    const struct ring_parameters *parameters;
    const struct henge_ring *ring;     /* the current ring */
    const struct ring_member *members; /* from which `ring` was built */
    size_t count;
    const struct ring_member *self; /* the choosing member: a new one, or one of `members` */
    uint32_t candidates;            /* tokens to try per virtual node, in 1..RING_CANDIDATES */
    uint32_t kept;                  /* this many virtual nodes keep their choice in self->choices */
};

/* Chooses a member's tokens so that first owners and three replicas are balanced
 * (token_choice.c). Writes RING_CHOICES_BYTES, or returns
 * HENGE_NO_MEMORY without writing anything. */
enum henge_status ring_choose(struct memory *memory, const struct ring_choice *choice,
                              uint8_t *choices_out);

#endif
