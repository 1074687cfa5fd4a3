/* ring/replicas.c - finds all owners of a key in preference order, by walking the points clockwise.
 *
 * The first owner in each zone comes first. Once every zone is used, the members that were skipped
 * follow in walk order. With three zones and a count of five:
 *
 *     walk      a (east)  b (east)  c (west)  d (west)  e (north)
 *     owners    a  c  e   b  d
 *
 * The order depends only on tokens, names and zones, so it is the same on every node. A ring with
 * has_even_zones orders the skipped members differently: see even_zones.c.
 *
 * The walk knows how many zones and members it needs, and stops at the last one. That takes a few
 * steps if the zones have similar sizes, more to reach a rare zone, and never more than one full
 * circle. */
#include "ring/ring_internal.h"
#include <string.h>

struct walk {
    const struct henge_ring *ring;
    uint16_t *firsts; /* owners that are the first in their zone */
    uint32_t firsts_wanted;
    uint32_t firsts_count;
    uint32_t repeats_wanted;
    uint32_t repeats_count;
    uint16_t *repeats; /* owners whose zone was already used */
};

static bool is_zone_used(const struct walk *walk, uint16_t zone) {
    for (size_t i = 0; i < walk->firsts_count; i++) {
        if (walk->ring->zone_of_slot[walk->firsts[i]] == zone) {
            return true;
        }
    }
    return false;
}

static void visit(struct walk *walk, uint16_t slot) {
    if (!is_zone_used(walk, walk->ring->zone_of_slot[slot])) {
        walk->firsts[walk->firsts_count++] = slot;
    } else if (walk->repeats_count < walk->repeats_wanted &&
               !contains(walk->firsts, walk->firsts_count, slot) &&
               !contains(walk->repeats, walk->repeats_count, slot)) {
        walk->repeats[walk->repeats_count++] = slot;
    }
}

/* `firsts` cannot overflow: either all zones of the ring are wanted, or no repeats are, and the
 * walk ends as soon as `firsts` is full. */
static void walk_clockwise(struct walk *walk, size_t index) {
    const uint64_t *end = walk->ring->points + walk->ring->points_count;
    const uint64_t *point = walk->ring->points + index;
    for (uint32_t left = walk->ring->points_count; left > 0; left--) {
        if (point >= end) {
            point = walk->ring->points;
        }
        visit(walk, (uint16_t)point_slot(*point++));
        if (walk->firsts_count == walk->firsts_wanted &&
            walk->repeats_count == walk->repeats_wanted) {
            return;
        }
    }
}

static uint32_t smaller_of(uint32_t one, uint32_t other) {
    return one < other ? one : other;
}

/* Writes up to `count` owners starting at a point, and returns their number. */
static uint32_t find_owners(const struct henge_ring *ring, size_t index, uint32_t count,
                            uint16_t *slots_out) {
    const uint32_t wanted = smaller_of(count, ring->members_count);
    if (ring_needs_even_walk(ring, wanted)) {
        even_zones_walk(ring, index, wanted, slots_out);
        return wanted;
    }
    const uint32_t firsts_wanted = smaller_of(wanted, ring->zones_count);
    struct walk walk = {
        .ring = ring, .firsts_wanted = firsts_wanted, .repeats_wanted = wanted - firsts_wanted};
    walk.firsts = slots_out;
    walk.repeats = slots_out + firsts_wanted;
    walk_clockwise(&walk, index);
    return wanted;
}

struct first_owners ring_exact_owners(const struct henge_ring *ring, size_t index) {
    struct first_owners owners = {{0}};
    uint32_t count =
        ring->points_count == 0 ? 0 : find_owners(ring, index, TABLE_OWNERS, owners.slots);
    for (; count < TABLE_OWNERS; count++) {
        owners.slots[count] = HENGE_NO_SLOT;
    }
    return owners;
}

__attribute__((noinline)) enum henge_status ring_route_fall_back(struct henge_route *route) {
    for (uint32_t i = 0; i < route->owners_count; i++) {
        if ((route->owners[i].flags & HENGE_OWNER_NOT_SERVING) != 0) {
            route->owners[i].flags |= HENGE_OWNER_UP;
        }
    }
    return HENGE_OK;
}

/* Not inlined: its array would give henge_ring_owners a stack frame. */
__attribute__((noinline)) enum henge_status ring_exact_route(const struct henge_ring *ring,
                                                             uint64_t hash, uint32_t count,
                                                             struct henge_route *route_out) {
    uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
    const uint32_t found = find_owners(ring, ring_point_index(ring, hash), count, slots);
    unsigned states = 0;
    ring_route_begin(ring, hash, found, route_out);
    for (uint32_t i = 0; i < found; i++) {
        states |= ring_put_owner(ring->up_by_slot, slots[i], i >= ring->zones_count,
                                 &route_out->owners[i]);
    }
    return ring_route_end(route_out, states);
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
    const uint32_t owners = smaller_of((uint32_t)count, ring->members_count);
    return owners <= TABLE_OWNERS || ring->partitions != 0
               ? ring->kernel->route(ring, hash, owners, route_out)
               : ring_exact_route(ring, hash, owners, route_out);
}

size_t henge_ring_walk(const struct henge_ring *ring, uint64_t hash, size_t count,
                       uint16_t *slots_out) {
    if (ring->points_count == 0 || count == 0) {
        return 0;
    }
    if (ring->partitions != 0) {
        return partitioned_walk(ring, hash, count, slots_out);
    }
    return find_owners(ring, ring_point_index(ring, hash),
                       count < UINT32_MAX ? (uint32_t)count : UINT32_MAX, slots_out);
}

/* Picks among the owners that are up and have none of the `excluded` flags. */
static uint32_t pick_among(const struct henge_route *route, unsigned excluded,
                           const uint32_t *load_by_slot, uint32_t load_max) {
    uint32_t idlest = HENGE_NO_SLOT;
    for (uint32_t i = 0; i < route->owners_count; i++) {
        const uint32_t slot = route->owners[i].slot;
        if ((route->owners[i].flags & (HENGE_OWNER_UP | excluded)) != HENGE_OWNER_UP) {
            continue;
        }
        if (load_by_slot[slot] < load_max) {
            return slot;
        }
        if (idlest == HENGE_NO_SLOT || load_by_slot[slot] < load_by_slot[idlest]) {
            idlest = slot;
        }
    }
    return idlest;
}

uint32_t henge_ring_pick(const struct henge_ring *ring, uint64_t hash, size_t count,
                         const uint32_t *load_by_slot, uint32_t load_max) {
    struct henge_route route;
    if (henge_ring_owners(ring, hash, count, &route) != HENGE_OK) {
        return HENGE_NO_SLOT;
    }
    const uint32_t slot = pick_among(&route, HENGE_OWNER_UNREACHABLE, load_by_slot, load_max);
    return slot != HENGE_NO_SLOT ? slot : pick_among(&route, 0, load_by_slot, load_max);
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

void ring_route_pending(const struct henge_ring *next, size_t count, struct henge_route *route) {
    struct henge_route later;
    if (henge_ring_owners(next, route->hash, count, &later) != HENGE_OK) {
        later.owners_count = later.pending_count = 0; /* all members are draining */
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
