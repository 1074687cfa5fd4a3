/* bench/ring/route_maglev.h - the first live owner in Maglev's table. */
#ifndef BENCH_RING_ROUTE_MAGLEV_H
#define BENCH_RING_ROUTE_MAGLEV_H

#include "bench/ring/route_methods.h"
#include <stdatomic.h>

static bool is_up(const struct route_tables *tables, uint32_t member) {
    return atomic_load_explicit(&tables->is_up[member], memory_order_relaxed);
}

static uint32_t maglev_later_owner(const struct route_tables *tables, size_t entry) {
    uint32_t owners[ROUTE_REPLICAS];
    const size_t count = maglev_owners(&tables->peers, entry, owners);
    for (size_t i = 1; i < count; i++) {
        if (is_up(tables, owners[i])) {
            return owners[i];
        }
    }
    return HENGE_NO_SLOT;
}

/* The work of henge_view_locate. It also copies field by field, to allow store forwarding. */
static inline void maglev_endpoint(const struct route_tables *tables, uint64_t hash,
                                   struct henge_endpoint *endpoint_out) {
    static const struct henge_endpoint none;
    const size_t entry = maglev_entry(&tables->peers, hash);
    uint32_t member = tables->peers.maglev[entry];
    const struct henge_endpoint *found = &tables->endpoints[member];
    if (__builtin_expect(!is_up(tables, member), 0)) {
        member = maglev_later_owner(tables, entry);
        found = member != HENGE_NO_SLOT ? &tables->endpoints[member] : &none;
    }
    endpoint_out->id = found->id;
    endpoint_out->address = found->address;
    endpoint_out->slot = member;
}

#endif
