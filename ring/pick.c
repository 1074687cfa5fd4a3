/* ring/pick.c - henge_ring_pick: the first owner with spare capacity, among any number of them.
 *
 * It implements Mirrokni, Thorup and Zadimoghaddam, "Consistent Hashing with Bounded Loads", SODA
 * 2018, for one request. The owners are those of henge_ring_walk, in the same order. They are
 * produced one at a time, so the cost depends on how many are overloaded, and not on the count. */
#include "base/min_max.h"
#include "ring/partitioned.h"
#include <string.h>

/* Any owner is better than all owners of a later rank, whatever their loads. */
enum rank {
    RANK_SERVING,
    RANK_SERVING_UNREACHABLE,
    RANK_NOT_SERVING,
    RANK_NOT_SERVING_UNREACHABLE,
    RANK_DOWN
};

/* Takes the flags of a route's owner, or the state of a slot. */
static enum rank rank_of(unsigned flags) {
    const bool is_unreachable = (flags & HENGE_OWNER_UNREACHABLE) != 0;
    if ((flags & HENGE_OWNER_NOT_SERVING) != 0) {
        return is_unreachable ? RANK_NOT_SERVING_UNREACHABLE : RANK_NOT_SERVING;
    }
    if ((flags & HENGE_OWNER_UP) != 0) {
        return is_unreachable ? RANK_SERVING_UNREACHABLE : RANK_SERVING;
    }
    return RANK_DOWN;
}

/* The best owner so far. */
struct choice {
    const uint32_t *load_by_slot;
    uint32_t load_max;
    uint32_t slot;
    enum rank rank;
    uint32_t load;
};

/* Returns true if no later owner can be better. */
static bool consider(struct choice *best, uint32_t slot, unsigned flags) {
    const enum rank rank = rank_of(flags);
    if (rank == RANK_DOWN || rank > best->rank) {
        return false;
    }
    const uint32_t load = best->load_by_slot[slot];
    if (rank < best->rank || (best->load >= best->load_max && load < best->load)) {
        best->slot = slot;
        best->rank = rank;
        best->load = load;
    }
    return rank == RANK_SERVING && load < best->load_max;
}

/* --- Walks of any length --- */

struct slot_set {
    uint8_t bits[(SLOTS_MAX + 7) / 8];
};

static void set_clear(struct slot_set *set, const struct henge_ring *ring) {
    memset(set->bits, 0, (ring->slots_count + 7) / 8);
}

static bool set_has(const struct slot_set *set, uint32_t slot) {
    return (set->bits[slot / 8] >> slot % 8 & 1) != 0;
}

static void set_add(struct slot_set *set, uint32_t slot) {
    set->bits[slot / 8] |= (uint8_t)(1u << slot % 8);
}

struct walk {
    const struct henge_ring *ring;
    struct choice *best;
    size_t first; /* the index of the hash's point */
    size_t left;  /* owners to visit; 0 also once the choice is final */
    struct slot_set visited;
};

/* True until the walk is over, or has made a full circle. */
static bool goes_on(const struct walk *walk, size_t step) {
    return walk->left > 0 && step < walk->ring->points_count;
}

static uint64_t point_at(const struct walk *walk, size_t step) {
    const size_t index = walk->first + step, count = walk->ring->points_count;
    return walk->ring->points[index < count ? index : index - count];
}

/* Returns false if the member has been visited before. */
static bool visit(struct walk *walk, uint32_t slot) {
    if (set_has(&walk->visited, slot)) {
        return false;
    }
    const _Atomic uint8_t *up_by_slot = walk->ring->up_by_slot;
    const unsigned state = up_by_slot != NULL ? ring_slot_state(up_by_slot, slot) : SLOT_SERVING;
    set_add(&walk->visited, slot);
    walk->left = consider(walk->best, slot, state) ? 0 : walk->left - 1;
    return true;
}

/* Visits the next member of each of `zones_count` zones, clockwise. */
static void visit_round(struct walk *walk, uint32_t zones_count) {
    struct slot_set zones; /* a zone is numbered by one of its slots */
    set_clear(&zones, walk->ring);
    for (size_t step = 0; zones_count > 0 && goes_on(walk, step); step++) {
        const uint32_t slot = point_slot(point_at(walk, step));
        const uint32_t zone = walk->ring->zone_of_slot[slot];
        if (!set_has(&zones, zone) && visit(walk, slot)) {
            set_add(&zones, zone);
            zones_count--;
        }
    }
}

/* The order of replicas.c has one round, and that of even_zones.c several. All remaining members
 * follow clockwise. */
static void walk_tokens(struct walk *walk) {
    const struct henge_ring *ring = walk->ring;
    visit_round(walk, ring->zones_count);
    for (size_t round = 1; ring->has_even_zones && round < ZONE_ROUNDS - 1; round++) {
        visit_round(walk, ring->rounds.sizes[round]);
    }
    for (size_t step = 0; goes_on(walk, step); step++) {
        (void)visit(walk, point_slot(point_at(walk, step)));
    }
}

/* The order of partitioned_walk. */
static void walk_partitions(struct walk *walk) {
    const struct henge_ring *ring = walk->ring;
    for (size_t step = 0; goes_on(walk, step); step++) {
        const size_t partition = point_at(walk, step) >> ring->partition_shift;
        for (size_t rank = 0; rank < ring->partition_width && walk->left > 0; rank++) {
            (void)visit(walk, owner_at(ring, partition, rank));
        }
    }
}

/* Not inlined, to keep the sets off the stack of a short pick. */
__attribute__((noinline)) static void walk_owners(const struct henge_ring *ring, uint64_t hash,
                                                  size_t count, struct choice *best) {
    struct walk walk; /* an initializer would clear the whole set */
    walk.ring = ring;
    walk.best = best;
    walk.first = ring_point_index(ring, hash);
    walk.left = min_of(count, (size_t)ring_owners_max(ring));
    set_clear(&walk.visited, ring);
    if (ring->partitions != 0) {
        walk_partitions(&walk);
    } else {
        walk_tokens(&walk);
    }
}

uint32_t henge_ring_pick(const struct henge_ring *ring, uint64_t hash, size_t count,
                         const uint32_t *load_by_slot, uint32_t load_max) {
    /* A long pick usually ends among the owners in the ring's tables, so it tries those first. */
    const bool is_long = count > HENGE_ROUTE_OWNERS_MAX;
    struct henge_route route;
    if (henge_ring_owners(ring, hash, is_long ? TABLE_OWNERS : count, &route) != HENGE_OK) {
        return HENGE_NO_SLOT;
    }
    struct choice best = {.load_by_slot = load_by_slot,
                          .load_max = load_max,
                          .slot = HENGE_NO_SLOT,
                          .rank = RANK_DOWN};
    for (uint32_t i = 0; i < route.owners_count; i++) {
        if (consider(&best, route.owners[i].slot, route.owners[i].flags)) {
            return best.slot;
        }
    }
    if (is_long) {
        walk_owners(ring, hash, count, &best);
    }
    return best.slot;
}
