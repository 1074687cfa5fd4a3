/* ring/even_zones.c - finds the owners of a key in a ring that spreads them evenly over the zones.
 *
 * The owners are ordered by round (zone_rounds.h), and within a round by the clockwise walk:
 *
 *     walk      a (east)  b (east)  c (east)  d (west)  e (north)  f (west)
 *     owners    a  d  e   b  f   c
 *
 * The default order (replicas.c) is a d e b c f, which puts three of five owners in the east. The
 * two orders agree on the first round and on the owner after it, and with a single zone on all
 * owners. They therefore always share the first three, which is what the cells store. */
#include "ring/ring_internal.h"
#include "ring/zone_skip.h"

/* Zones are counted in batches, so that updating a ring needs no allocation that could fail. */
enum { ZONES_PER_BATCH = 2048 };

struct zone_rounds ring_zone_rounds(const struct henge_ring *ring) {
    struct zone_rounds rounds = {{0}};
    for (uint32_t first = 0; first < ring->slots_count; first += ZONES_PER_BATCH) {
        uint16_t seen[ZONES_PER_BATCH] = {0};
        for (uint32_t slot = first; slot < ring->slots_count; slot++) {
            const uint32_t zone = ring->zone_of_slot[slot];
            if (ring_name(ring, slot)[0] != '\0' && zone >= first &&
                zone < first + ZONES_PER_BATCH) {
                rounds.sizes[zone_round_of(seen[zone - first]++)]++;
            }
        }
    }
    return rounds;
}

void even_zones_set(struct henge_ring *ring, bool has_even_zones) {
    ring->has_even_zones = has_even_zones && ring->partitions == 0;
    ring->rounds = ring->has_even_zones ? ring_zone_rounds(ring) : (struct zone_rounds){{0}};
}

/* A round's part of the output. */
struct round {
    uint16_t *slots;
    uint32_t count, wanted;
};

/* Adds the member to the first round that lacks its zone. Returns false if it is an owner already,
 * or if that round is full. */
static bool take(const struct henge_ring *ring, struct round rounds[ZONE_ROUNDS], uint16_t slot) {
    struct round *round = rounds;
    while (!contains(round->slots, round->count, slot)) {
        if (round == &rounds[ZONE_ROUNDS - 1] ||
            ring_count_in_zone(ring, round->slots, round->count, slot) == 0) {
            if (round->count == round->wanted) {
                return false;
            }
            round->slots[round->count++] = slot;
            return true;
        }
        round++;
    }
    return false;
}

void even_zones_walk(const struct henge_ring *ring, size_t index, uint32_t count, uint32_t known,
                     uint16_t *slots_out) {
    struct round rounds[ZONE_ROUNDS];
    for (uint32_t i = 0, first = 0; i < ZONE_ROUNDS; i++) {
        const uint32_t size = ring->rounds.sizes[i];
        rounds[i] = (struct round){.wanted = size < count - first ? size : count - first};
        rounds[i].slots = slots_out + first;
        first += rounds[i].wanted;
    }
    rounds[0].count = known;
    for (uint32_t left = ring->points_count, found = known; left > 0 && found < count; left--) {
        if (count - found == rounds[0].wanted - rounds[0].count) { /* only new zones are missing */
            index = ring_skip_zones(ring, (uint32_t)index, slots_out, rounds[0].count);
        }
        found += take(ring, rounds, (uint16_t)point_slot(ring->points[index]));
        index = index + 1 < ring->points_count ? index + 1 : 0;
    }
}
