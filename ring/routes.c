/* ring/routes.c - the queries for several owners of a key.
 *
 * They take the first owners from the cells, and walk the ring (replicas.c) only for the rest. A
 * walk alone would take a thousand steps to reach a zone with one member in a thousand. */
#include "base/min_max.h"
#include "ring/moves.h"

/* With fewer than three zones, only the first owner in each is valid. */
static struct first_owners first_owners_of(const struct henge_ring *ring, uint64_t hash) {
    struct three_owners owners;
    if (!ring->kernel->find_owners(ring, hash, &owners)) {
        return cell_owners_at(ring, ring_point_index(ring, hash));
    }
    return (struct first_owners){
        {(uint16_t)owners.first, (uint16_t)owners.second, (uint16_t)owners.third}};
}

/* Writes up to `count` owners in a token ring that is not empty, and returns their number. */
static uint32_t owners_of(const struct henge_ring *ring, uint64_t hash, uint32_t count,
                          uint16_t *slots_out) {
    /* The cells of a compact ring are longer than most walks. */
    if (ring->is_compact) {
        return ring_walk_from(ring, ring_point_index(ring, hash), count, 0, slots_out);
    }
    const struct first_owners first = first_owners_of(ring, hash);
    const uint32_t known = min_of(min_of(count, ring->zones_count), (uint32_t)TABLE_OWNERS);
    for (uint32_t i = 0; i < known; i++) {
        slots_out[i] = first.slots[i];
    }
    return known == count
               ? count
               : ring_walk_from(ring, ring_point_index(ring, hash), count, known, slots_out);
}

/* Not inlined: its array would give henge_ring_owners a stack frame. */
__attribute__((noinline)) static enum henge_status long_route(const struct henge_ring *ring,
                                                              uint64_t hash, uint32_t count,
                                                              struct henge_route *route_out) {
    uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
    return ring_route_of_slots(ring, hash, slots, owners_of(ring, hash, count, slots), route_out);
}

enum henge_status henge_ring_owners(const struct henge_ring *ring, uint64_t hash, size_t count,
                                    struct henge_route *route_out) {
    if (__builtin_expect(count == TABLE_OWNERS && ring->members_count >= TABLE_OWNERS, 1)) {
        return ring->kernel->route_three(ring, hash, route_out);
    }
    if (count == 0 || count > HENGE_ROUTE_OWNERS_MAX) {
        return HENGE_INVALID;
    }
    if (ring->points_count == 0) {
        return HENGE_EMPTY;
    }
    const uint32_t owners = min_of((uint32_t)count, ring->members_count);
    return owners <= TABLE_OWNERS || ring->partitions != 0
               ? ring->kernel->route(ring, hash, owners, route_out)
               : long_route(ring, hash, owners, route_out);
}

size_t henge_ring_walk(const struct henge_ring *ring, uint64_t hash, size_t count,
                       uint16_t *slots_out) {
    if (ring->points_count == 0 || count == 0) {
        return 0;
    }
    if (ring->partitions != 0) {
        return partitioned_walk(ring, hash, count, slots_out);
    }
    return owners_of(ring, hash, count < UINT32_MAX ? (uint32_t)count : UINT32_MAX, slots_out);
}

bool henge_route_has(const struct henge_route *route, uint32_t slot) {
    bool has = false;
    for (uint32_t i = 0; i < route->owners_count; i++) {
        has |= route->owners[i].slot == slot;
    }
    for (uint32_t i = 0; i < route->pending_count; i++) {
        has |= route->pending[i].slot == slot;
    }
    return has;
}

static bool have_same_owners(const struct henge_route *one, const struct henge_route *other) {
    bool are_same = one->owners_count == other->owners_count;
    for (uint32_t i = 0; are_same && i < one->owners_count; i++) {
        are_same = one->owners[i].slot == other->owners[i].slot;
    }
    return are_same;
}

/* Not inlined, to keep the second route off the stack of a hash that does not move. */
__attribute__((noinline)) static void add_pending(const struct henge_ring *next, size_t count,
                                                  struct henge_route *route) {
    struct henge_route later;
    if (henge_ring_owners(next, route->hash, count, &later) != HENGE_OK) {
        later.owners_count = later.pending_count = 0; /* all members are draining */
    }
    if (have_same_owners(route, &later)) {
        return;
    }
    uint16_t leaving[HENGE_ROUTE_OWNERS_MAX];
    uint32_t leaving_count = 0;
    for (uint32_t i = 0; i < route->owners_count; i++) {
        if (!henge_route_has(&later, route->owners[i].slot)) {
            route->owners[i].flags |= HENGE_OWNER_LEAVING;
            leaving[leaving_count++] = route->owners[i].slot;
        }
    }
    for (uint32_t i = 0; i < later.owners_count; i++) {
        const struct henge_route_owner *owner = &later.owners[i];
        if (!henge_route_has(route, owner->slot)) {
            const uint32_t number = route->pending_count++;
            route->pending[number] = (struct henge_route_pending){
                .slot = owner->slot,
                .flags = owner->flags,
                .replaces = number < leaving_count ? leaving[number] : (uint16_t)HENGE_NO_SLOT};
        }
    }
}

void ring_route_pending(const struct henge_ring *next, size_t count, struct henge_route *route) {
    if (__builtin_expect(ring_may_move(next, route->hash, count), 0)) {
        add_pending(next, count, route);
    }
}
