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
#include "ring/zone_skip.h"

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
    if (walk->firsts_count < walk->firsts_wanted &&
        !is_zone_used(walk, walk->ring->zone_of_slot[slot])) {
        walk->firsts[walk->firsts_count++] = slot;
    } else if (walk->repeats_count < walk->repeats_wanted &&
               !contains(walk->firsts, walk->firsts_count, slot) &&
               !contains(walk->repeats, walk->repeats_count, slot)) {
        walk->repeats[walk->repeats_count++] = slot;
    }
}

/* Either all zones of the ring are wanted, or no repeats are. */
static void walk_clockwise(struct walk *walk, uint32_t index) {
    const struct henge_ring *ring = walk->ring;
    for (uint32_t left = ring->points_count; left > 0; left--) {
        if (walk->repeats_count == walk->repeats_wanted) {
            if (walk->firsts_count == walk->firsts_wanted) {
                return;
            }
            index = ring_skip_zones(ring, index, walk->firsts, walk->firsts_count);
        }
        visit(walk, (uint16_t)point_slot(ring->points[index]));
        index = ring_next_point(ring, index);
    }
}

static uint32_t smaller_of(uint32_t one, uint32_t other) {
    return one < other ? one : other;
}

uint32_t ring_walk_from(const struct henge_ring *ring, size_t index, uint32_t count, uint32_t known,
                        uint16_t *slots_out) {
    const uint32_t wanted = smaller_of(count, ring->members_count);
    if (ring_needs_even_walk(ring, wanted)) {
        even_zones_walk(ring, index, wanted, known, slots_out);
        return wanted;
    }
    const uint32_t firsts_wanted = smaller_of(wanted, ring->zones_count);
    struct walk walk = {.ring = ring,
                        .firsts_wanted = firsts_wanted,
                        .firsts_count = known,
                        .repeats_wanted = wanted - firsts_wanted};
    walk.firsts = slots_out;
    walk.repeats = slots_out + firsts_wanted;
    walk_clockwise(&walk, (uint32_t)index);
    return wanted;
}

struct first_owners ring_exact_owners(const struct henge_ring *ring, size_t index) {
    struct first_owners owners = {{0}};
    uint32_t count =
        ring->points_count == 0 ? 0 : ring_walk_from(ring, index, TABLE_OWNERS, 0, owners.slots);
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

enum henge_status ring_route_of_slots(const struct henge_ring *ring, uint64_t hash,
                                      const uint16_t *slots, uint32_t found,
                                      struct henge_route *route_out) {
    unsigned states = 0;
    ring_route_begin(ring, hash, found, route_out);
    for (uint32_t i = 0; i < found; i++) {
        states |= ring_put_owner(ring->up_by_slot, slots[i], i >= ring->zones_count,
                                 &route_out->owners[i]);
    }
    return ring_route_end(route_out, states);
}

enum henge_status ring_exact_route(const struct henge_ring *ring, uint64_t hash, uint32_t count,
                                   struct henge_route *route_out) {
    uint16_t slots[HENGE_ROUTE_OWNERS_MAX] = {0};
    const uint32_t found = ring_walk_from(ring, ring_point_index(ring, hash), count, 0, slots);
    return ring_route_of_slots(ring, hash, slots, found, route_out);
}
