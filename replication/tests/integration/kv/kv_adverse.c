/* replication/tests/integration/kv/kv_adverse.c - linked into replication/servers/kv and its
 * libhenge, so that the hashes of short keys collide. With KV_IGNORES_FETCHES, it never fetches, so
 * a change that involves it stays in progress. */
#include "henge/ring.h"
#include "henge/topology.h"
#include <stdlib.h>

/* The linker defines these names. NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl*) */
#pragma GCC visibility push(default) /* libhenge-admin calls the wrapped functions too */
typeof(henge_ring_hash) __real_henge_ring_hash, __wrap_henge_ring_hash;
typeof(henge_topology_next) __real_henge_topology_next, __wrap_henge_topology_next;
#pragma GCC visibility pop

uint64_t __wrap_henge_ring_hash(const void *key, size_t size) {
    return __real_henge_ring_hash(key, size) & (size < 16 ? (uint64_t)15 << 60 : UINT64_MAX);
}

enum henge_status __wrap_henge_topology_next(struct henge_topology *topology,
                                             struct henge_topology_event *event_out) {
    return getenv("KV_IGNORES_FETCHES") != NULL ? HENGE_EMPTY
                                                : __real_henge_topology_next(topology, event_out);
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl*) */
