/* core/managed/record/range_walk.c - see range_walk.h. */
#include "core/managed/record/range_walk.h"
#include "ring/ring_internal.h"

/* Stands in for a next ring that equals the current one, so that it is not walked twice. */
static const struct henge_ring no_ring;

static uint16_t index_of(const struct range_walk *walk, uint32_t slot) {
    return walk->rings.index_by_slot != NULL ? walk->rings.index_by_slot[slot] : (uint16_t)slot;
}

static bool is_impaired(const struct range_walk *walk, uint32_t index) {
    return walk->states[index] != OWNER_SERVING ||
           walk->rings.record->members[index].status != TOPOLOGY_UP;
}

static bool has_impaired(const struct range_walk *walk, const uint16_t *slots, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (is_impaired(walk, index_of(walk, slots[i]))) {
            return true;
        }
    }
    return false;
}

/* --- Skipping --- */

/* Returns the point that is `offset` points ahead of the walk, going around at most once. */
static uint64_t point_ahead(const struct henge_ring_diff_side *side, uint32_t offset) {
    const uint32_t index = side->index + offset, count = side->ring->points_count;
    return side->ring->points[index < count ? index : index - count];
}

static bool is_healthy_ahead(const struct range_walk *walk, const struct henge_ring_diff_side *side,
                             uint32_t offset) {
    const uint64_t hash = last_hash_of(point_token(point_ahead(side, offset)));
    uint16_t slots[HENGE_ROUTE_OWNERS_MAX];
    return !has_impaired(walk, slots, henge_ring_walk(side->ring, hash, side->count, slots));
}

/* Returns how many of one ring's ranges lie between the walk and the next impaired one.
 *
 * A member's ranges lie directly before its virtual nodes. So it is enough to find the next virtual
 * node of an impaired member, and to look up owners backward from there until a range is healthy.
 * Partitions have no such order. */
static uint32_t healthy_ranges(const struct range_walk *walk,
                               const struct henge_ring_diff_side *side) {
    const uint32_t count = side->ring->points_count;
    uint32_t healthy = 0;
    if (side->ring->partitions != 0) {
        while (healthy < count && is_healthy_ahead(walk, side, healthy)) {
            healthy++;
        }
        return healthy;
    }
    while (healthy < count &&
           !is_impaired(walk, index_of(walk, point_slot(point_ahead(side, healthy))))) {
        healthy++;
    }
    while (healthy > 0 && healthy < count && !is_healthy_ahead(walk, side, healthy - 1)) {
        healthy--;
    }
    return healthy;
}

/* The same distance in tokens. */
static uint64_t healthy_tokens(const struct range_walk *walk,
                               const struct henge_ring_diff_side *side) {
    const uint32_t healthy = healthy_ranges(walk, side);
    if (healthy == side->ring->points_count) {
        return walk->cursor.left;
    }
    const uint64_t end =
        healthy > 0 ? point_token(point_ahead(side, healthy - 1)) : walk->cursor.at;
    return (end - walk->cursor.at) & ((UINT64_C(1) << TOKEN_BITS) - 1);
}

static void skip_healthy(struct range_walk *walk) {
    const uint64_t left = walk->cursor.left;
    uint64_t target = 0;
    for (int which = HENGE_RING_CURRENT; which <= HENGE_RING_NEXT; which++) {
        if (left <= walk->healthy_until[which]) {
            const uint64_t tokens = healthy_tokens(walk, &walk->cursor.sides[which]);
            walk->healthy_until[which] = tokens < left ? left - tokens : 0;
        }
        target = walk->healthy_until[which] > target ? walk->healthy_until[which] : target;
    }
    if (target < left) {
        ring_diff_skip(&walk->cursor, left - target);
    }
}

/* --- The walk --- */

void range_walk_begin(struct range_walk *walk, const struct record_rings *rings,
                      const uint8_t *states) {
    const struct topology_record *record = rings->record;
    *walk = (struct range_walk){
        .rings = *rings, .states = states, .healthy_until = {UINT64_MAX, UINT64_MAX}};
    bool has_ranges = states == NULL;
    for (uint32_t i = 0; i < record->members_count && !has_ranges; i++) {
        const struct topology_member *member = &record->members[i];
        has_ranges = member_is_in_a_ring(member) && is_impaired(walk, i);
    }
    walk->is_over =
        !has_ranges || rings->current->points_count == 0 ||
        henge_ring_diff_begin(rings->current, rings->next != NULL ? rings->next : &no_ring,
                              record->replicas, &walk->cursor) != HENGE_OK;
}

static void list_fill(const struct range_walk *walk, const uint16_t *slots, uint32_t count,
                      struct owner_list *list_out) {
    list_out->count = count;
    for (uint32_t i = 0; i < count; i++) {
        list_out->indexes[i] = index_of(walk, slots[i]);
    }
}

bool range_walk_next(struct range_walk *walk, struct owned_range *range_out) {
    struct henge_ring_move group;
    while (!walk->is_over && ring_diff_next_group(&walk->cursor, &group)) {
        if (walk->states != NULL && !has_impaired(walk, group.old_slots, group.old_count) &&
            !has_impaired(walk, group.new_slots, group.new_count)) {
            skip_healthy(walk);
            continue;
        }
        *range_out =
            (struct owned_range){.after = group.after,
                                 .until = group.until,
                                 .share = ((double)(group.until - group.after - 1) + 1) / 0x1p64};
        list_fill(walk, group.old_slots, group.old_count, &range_out->owners[HENGE_RING_CURRENT]);
        if (walk->rings.next != NULL) {
            list_fill(walk, group.new_slots, group.new_count, &range_out->owners[HENGE_RING_NEXT]);
        } else {
            range_out->owners[HENGE_RING_NEXT] = range_out->owners[HENGE_RING_CURRENT];
        }
        return true;
    }
    return false;
}
