/* bench/ring/route_methods.h - the methods that route.c times, each from a key to an address. */
#ifndef BENCH_RING_ROUTE_METHODS_H
#define BENCH_RING_ROUTE_METHODS_H

#include "bench/ring/ketama.h"
#include "bench/ring/lookup_peers.h"
#include "henge/routing.h"

enum { ROUTE_BATCH_MAX = 256 };

struct route_key {
    uint64_t words[2];
};

struct route_tables {
    struct henge_reader *reader;
    size_t batch; /* keys per call of a batched method */
    struct peers peers;
    struct ketama *ketama;            /* NULL without libmemcached */
    struct henge_address *addresses;  /* by member, for the other algorithms */
    struct henge_endpoint *endpoints; /* likewise */
    _Atomic bool *is_up;              /* likewise */
};

struct route_method {
    const char *name;
    /* Resolves one key or one batch. A key without a live owner gets a zeroed address. */
    void (*resolve)(const struct route_tables *tables, const struct route_key *keys,
                    struct henge_address *addresses_out);
    bool is_batched;
};

/* henge's methods come first, and all but the nearby ones give the same answers. */
enum route_method_id {
    METHOD_MEMBER,
    METHOD_ENDPOINT,
    METHOD_LOCATE,
    METHOD_ROUTE_MANY,
    METHOD_LOCATE_MANY,
    METHOD_NEARBY,
    METHOD_NEARBY_MANY,
    METHOD_LIVE_MAGLEV,
    METHOD_LIVE_MAGLEV_MANY,
    METHOD_MAGLEV,
    METHOD_MAGLEV_MANY,
    METHOD_JUMP,
    METHOD_KETAMA,
    METHODS_COUNT
};

extern const struct route_method route_methods[METHODS_COUNT];

#endif
