/* bench/ring/route_methods.h - the methods that route.c times, each from a key to an address. */
#ifndef BENCH_RING_ROUTE_METHODS_H
#define BENCH_RING_ROUTE_METHODS_H

#include "bench/ring/ketama.h"
#include "bench/ring/lookup_peers.h"
#include "bench/ring/route_library.h"
#include "bench/ring/route_placement.h"

enum { ROUTE_BATCH_MAX = 256 };

struct route_key {
    union {
        uint64_t words[2];
        struct henge_key described; /* for METHOD_DESCRIBED */
    };
};

struct route_tables {
    struct henge_reader *reader;
    const struct route_library *library; /* for route_library_methods */
    size_t batch;                        /* keys per call of a batched method */
    struct peers peers;
    struct ketama *ketama;                       /* NULL without libmemcached */
    struct henge_address *addresses;             /* by member, for the other algorithms */
    struct henge_endpoint *endpoints;            /* likewise */
    _Atomic bool *is_up;                         /* likewise */
    uint16_t (*maglev_replicas)[ROUTE_REPLICAS]; /* by entry of Maglev's table */
};

enum route_method_flags {
    METHOD_BATCHED = 1 << 0,
    METHOD_FIRST_UP = 1 << 1, /* returns the address of the first of henge's owners that is up */
    METHOD_NEEDS_KETAMA = 1 << 2,
    METHOD_DESCRIBED = 1 << 3,   /* takes each key as a pointer and a size */
    METHOD_VARIED = 1 << 4,      /* the sizes are from 4 to 32 bytes */
    METHOD_SMALL_RINGS = 1 << 5, /* is also timed with 10 and 100 members */
    METHOD_OTHER_RINGS = 1 << 6  /* is also timed with partitions, and during a join */
};

struct route_method {
    const char *name; /* NULL after the last of a list */
    /* Resolves one key or one batch. A key without a live owner gets a zeroed address. */
    void (*resolve)(const struct route_tables *tables, const struct route_key *keys,
                    struct henge_address *addresses_out);
    unsigned flags;
    const char *reference; /* the method to compare it with, or NULL */
};

/* route_henge.c: a node of the linked library, and a follower in a library that was loaded. */
extern const struct route_method route_node_methods[], route_library_methods[];
/* route_maglev.c: with the library's compiler flags, and compiled for the processor. */
extern const struct route_method route_maglev_methods[], route_native_maglev_methods[];
/* route_tuned.c and route_inline.c, which are also compiled for the processor. */
extern const struct route_method route_tuned_maglev_methods[], route_inline_methods[];
/* route_bare.c: algorithms that find a single owner, and know nothing of liveness. */
extern const struct route_method route_bare_methods[];

static inline uint64_t route_hash(const struct route_key *key) {
    return henge_ring_hash(key, sizeof(*key));
}

static inline void maglev_hash_batch(const struct route_tables *tables,
                                     const struct route_key *keys, uint64_t *hashes_out) {
    for (size_t i = 0; i < tables->batch; i++) {
        hashes_out[i] = route_hash(&keys[i]);
        __builtin_prefetch(&tables->peers.maglev[maglev_entry(&tables->peers, hashes_out[i])]);
    }
}

static inline uint32_t route_first_slot_up(const struct henge_route *route) {
    for (uint32_t i = 0; i < route->owners_count; i++) {
        if ((route->owners[i].flags & HENGE_OWNER_UP) != 0) {
            return route->owners[i].slot;
        }
    }
    return HENGE_NO_SLOT;
}

/* The result of a method that finds all owners, after it has written them all to memory. */
static inline void route_first_up(const struct henge_owners *found,
                                  struct henge_address *address_out) {
    __asm__ volatile("" : : "r"(found) : "memory");
    for (uint32_t i = 0; i < found->owners_count; i++) {
        if (__builtin_expect((found->owners[i].flags & HENGE_OWNER_UP) != 0, 1)) {
            *address_out = found->owners[i].endpoint.address;
            return;
        }
    }
    *address_out = (struct henge_address){0};
}

#endif
