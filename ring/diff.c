/* ring/diff.c - finds the ranges that move between two rings, in a single walk over both.
 *
 *     old   ----A--------B-----------C---
 *     new   ----A---D----B-------E-------      a step ends at every token of either ring
 *
 * Within a step, all hashes have the same owners in each ring. Consecutive steps with the same old
 * and new owners form a group, and a group whose old and new owners differ is a move. The walk
 * starts at a group boundary, so that no group is split, and goes around once. Owners are compared
 * by name, because slots are local to a ring. Nothing is allocated.
 *
 * The owners are maintained incrementally rather than recomputed at each point: they stay valid
 * until the walk passes the first of them. The search for the next member of a rare zone therefore
 * runs once per point of that zone, not once per point of the ring.
 *
 * After a small change, the rings have long runs of points in common, which the walk skips. Only
 * the last few ranges of such a run can move, because their owners lie beyond its end:
 *
 *     old   --A--B--C--A--D--B--C-----A--
 *     new   --A--B--C--A--D--B--C--E--A--      with three owners, E affects the ranges of B and C
 *           |<- skipped ->| */
#include "ring/ring_internal.h"
#include "base/min_max.h"
#include "ring/partitioned.h"
#include "ring/zone_skip.h"
#include <string.h>

enum { OLD, NEW, SIDES };

#define CIRCLE (UINT64_C(1) << TOKEN_BITS)

static uint64_t token_at(const struct henge_ring *ring, uint32_t index) {
    return point_token(ring->points[index]);
}

/* Clockwise. From a token to itself is the whole circle. */
static uint64_t tokens_between(uint64_t from, uint64_t to) {
    return ((to - from - 1) & (CIRCLE - 1)) + 1;
}

/* Sets owner number `at` to the member of a point. */
static void owner_set(struct henge_ring_diff_side *side, uint32_t at, uint32_t point) {
    side->places[at] = point;
    side->slots[at] = (uint16_t)point_slot(side->ring->points[point]);
}

/* Adds the owners that repeat a zone: the first members from `point` on that are not owners yet. */
static void repeats_find(struct henge_ring_diff_side *side, uint32_t found, uint32_t point) {
    for (; found < side->count; point = ring_next_point(side->ring, point)) {
        if (!contains(side->slots, found, (uint16_t)point_slot(side->ring->points[point]))) {
            owner_set(side, found++, point);
        }
    }
}

static void even_owners_begin(struct henge_ring_diff_side *side) {
    even_zones_walk(side->ring, side->index, side->count, 0, side->slots);
    for (uint32_t i = 0; i < side->count; i++) {
        uint32_t point = side->index;
        while (point_slot(side->ring->points[point]) != side->slots[i]) {
            point = ring_next_point(side->ring, point);
        }
        side->places[i] = point;
    }
}

/* Finds the owners at the point side->index. */
static void owners_begin(struct henge_ring_diff_side *side, uint32_t count) {
    const struct henge_ring *ring = side->ring;
    side->count = min_of(count, ring_owners_max(ring));
    if (ring->partitions != 0) {
        (void)partitioned_walk(ring, ring->points[side->index], side->count, side->slots);
        return;
    }
    if (ring_needs_even_walk(ring, side->count)) {
        even_owners_begin(side);
        return;
    }
    side->zones_count = side->count < ring->zones_count ? side->count : ring->zones_count;
    uint32_t point = side->index;
    for (uint32_t i = 0; i < side->zones_count; i++) {
        point = ring_skip_zones(ring, point, side->slots, i);
        owner_set(side, i, point);
    }
    repeats_find(side, side->zones_count, side->index);
}

/* The clockwise distance, in points, from the walk's position to this point. */
static uint32_t distance_to(const struct henge_ring_diff_side *side, uint32_t point) {
    return point >= side->index ? point - side->index
                                : point + (side->ring->points_count - side->index);
}

/* Inserts an owner among owners first .. at - 1, which are in walk order. */
static void owner_insert(struct henge_ring_diff_side *side, uint32_t first, uint32_t at,
                         uint32_t point) {
    for (; at > first && distance_to(side, side->places[at - 1]) > distance_to(side, point); at--) {
        owner_set(side, at, side->places[at - 1]);
    }
    owner_set(side, at, point);
}

/* Updates the owners that repeat a zone, after the walk has passed the point of `removed` and
 * `added` has replaced it as the first of its zone. Before the last of these owners, the only
 * possible new one is `removed` itself, at its next point. */
static void repeats_next(struct henge_ring_diff_side *side, uint16_t removed, uint16_t added) {
    const uint32_t first = side->zones_count;
    uint32_t found = first;
    for (uint32_t i = first; i < side->count; i++) {
        if (side->slots[i] != added) {
            owner_set(side, found++, side->places[i]);
        }
    }
    const uint32_t last = found > first ? side->places[found - 1] : side->index;
    uint32_t point = side->index;
    while (point != last && added != removed && point_slot(side->ring->points[point]) != removed) {
        point = ring_next_point(side->ring, point);
    }
    if (point != last && added != removed) {
        found -= found == side->count;
        owner_insert(side, first, found++, point);
    }
    repeats_find(side, found, last);
}

/* Orders the owners by round, and within a round by their distance. */
static void even_owners_sort(struct henge_ring_diff_side *side) {
    for (uint32_t i = 1; i < side->count; i++) {
        owner_insert(side, 0, i, side->places[i]);
    }
    const struct henge_ring_diff_side walk = *side;
    for (uint32_t round = 0, found = 0; found < walk.count; round++) {
        for (uint32_t i = 0; i < walk.count; i++) {
            if (ring_count_in_zone(walk.ring, walk.slots, i, walk.slots[i]) == round) {
                owner_set(side, found++, walk.places[i]);
            }
        }
    }
}

/* Like owners_next. The spread stays even if the replacement's zone has as many of the remaining
 * owners as the vacated zone. At the latest, the removed member's own next point qualifies. */
static void even_owners_next(struct henge_ring_diff_side *side) {
    const struct henge_ring *ring = side->ring;
    const uint16_t *staying = side->slots + 1;
    const uint32_t count = side->count - 1;
    const uint32_t in_vacated = ring_count_in_zone(ring, staying, count, side->slots[0]);
    side->index = ring_next_point(ring, side->index);
    owner_set(side, 0, side->index);
    while (contains(staying, count, side->slots[0]) ||
           ring_count_in_zone(ring, staying, count, side->slots[0]) != in_vacated) {
        owner_set(side, 0, ring_next_point(ring, side->places[0]));
    }
    even_owners_sort(side);
}

/* Advances to the next point. The first owner is the member of the current point, so it drops out.
 * It is replaced by the next member whose zone differs from those of the remaining owners, which
 * may be the zone that has just been vacated. */
static void owners_next(struct henge_ring_diff_side *side) {
    if (side->ring->partitions != 0) {
        side->index = ring_next_point(side->ring, side->index);
        owners_begin(side, side->count);
        return;
    }
    if (ring_needs_even_walk(side->ring, side->count)) {
        even_owners_next(side);
        return;
    }
    const uint32_t staying = side->zones_count - 1;
    const uint16_t removed = side->slots[0];
    memmove(side->slots, side->slots + 1, staying * sizeof(*side->slots));
    memmove(side->places, side->places + 1, staying * sizeof(*side->places));
    side->index = ring_next_point(side->ring, side->index);
    const uint32_t point = ring_skip_zones(side->ring, side->index, side->slots, staying);
    owner_insert(side, 0, staying, point);
    if (side->zones_count < side->count) {
        repeats_next(side, removed, (uint16_t)point_slot(side->ring->points[point]));
    }
}

/* The distance to a side's next token, which is the whole circle if the walk is already there. */
static uint64_t distance(const struct henge_ring_diff_cursor *cursor, int side) {
    const struct henge_ring *ring = cursor->sides[side].ring;
    if (ring->points_count == 0) {
        return CIRCLE;
    }
    return tokens_between(cursor->at, token_at(ring, cursor->sides[side].index));
}

/* Advances a side to its first point after the current token. */
static void pass_token(struct henge_ring_diff_cursor *cursor, int side) {
    struct henge_ring_diff_side *passed = &cursor->sides[side];
    if (passed->ring->points_count == 0) {
        return;
    }
    const uint64_t token = token_at(passed->ring, passed->index);
    uint32_t last;
    do {
        last = passed->index;
        owners_next(passed);
    } while (last < passed->index && token_at(passed->ring, passed->index) == token);
}

static void step(struct henge_ring_diff_cursor *cursor) {
    const uint64_t distances[SIDES] = {distance(cursor, OLD), distance(cursor, NEW)};
    const uint64_t nearest = distances[OLD] < distances[NEW] ? distances[OLD] : distances[NEW];
    for (int side = OLD; side < SIDES; side++) {
        if (distances[side] == nearest) {
            pass_token(cursor, side);
        }
    }
    cursor->at = (cursor->at + nearest) & (CIRCLE - 1);
    cursor->left -= nearest;
}

static bool has_owners(const struct henge_ring_diff_cursor *cursor, int side, uint32_t count,
                       const uint16_t *slots) {
    return cursor->sides[side].count == count &&
           memcmp(cursor->sides[side].slots, slots, count * sizeof(*slots)) == 0;
}

/* Includes empty ranges, since several points may have the same token. */
static uint32_t ranges_between(const struct henge_ring_diff_side *side, uint32_t last) {
    return side->index >= last ? side->index - last : side->index + side->ring->points_count - last;
}

/* Walks to the end of the group that starts at the cursor, and describes the group. */
static void take_group(struct henge_ring_diff_cursor *cursor, struct henge_ring_move *group) {
    memset(group, 0, sizeof(*group));
    group->after = last_hash_of(cursor->at);
    group->old_first = cursor->sides[OLD].index;
    group->new_first = cursor->sides[NEW].index;
    group->old_count = cursor->sides[OLD].count;
    group->new_count = cursor->sides[NEW].count;
    memcpy(group->old_slots, cursor->sides[OLD].slots, sizeof(group->old_slots));
    memcpy(group->new_slots, cursor->sides[NEW].slots, sizeof(group->new_slots));
    group->old_last = group->old_first;
    group->new_last = group->new_first;
    group->old_ranges = group->new_ranges = 1;
    do {
        group->old_ranges += ranges_between(&cursor->sides[OLD], group->old_last);
        group->new_ranges += ranges_between(&cursor->sides[NEW], group->new_last);
        group->old_last = cursor->sides[OLD].index;
        group->new_last = cursor->sides[NEW].index;
        step(cursor);
    } while (cursor->left > 0 && has_owners(cursor, OLD, group->old_count, group->old_slots) &&
             has_owners(cursor, NEW, group->new_count, group->new_slots));
    group->until = last_hash_of(cursor->at);
    /* A group that spans the whole circle ends in the range where it started. */
    const uint32_t old_all = cursor->sides[OLD].ring->points_count;
    const uint32_t new_all = cursor->sides[NEW].ring->points_count;
    group->old_ranges = group->old_ranges < old_all ? group->old_ranges : old_all;
    group->new_ranges = group->new_ranges < new_all ? group->new_ranges : new_all;
}

/* Returns a token of either ring at which to start the walk, or 0 if both are empty. */
static uint64_t any_token(const struct henge_ring_diff_cursor *cursor) {
    for (int side = OLD; side < SIDES; side++) {
        const struct henge_ring *ring = cursor->sides[side].ring;
        if (ring->points_count > 0) {
            return token_at(ring, ring->points_count - 1);
        }
    }
    return 0;
}

static void move_to(struct henge_ring_diff_cursor *cursor, uint64_t token) {
    cursor->at = token & (CIRCLE - 1);
    for (int side = OLD; side < SIDES; side++) {
        const struct henge_ring *ring = cursor->sides[side].ring;
        if (ring->points_count > 0) {
            cursor->sides[side].index =
                (uint32_t)ring_point_index(ring, (cursor->at + 1) << POINT_SLOT_BITS);
            owners_begin(&cursor->sides[side], cursor->count);
        }
    }
}

enum henge_status henge_ring_diff_begin(const struct henge_ring *old_ring,
                                        const struct henge_ring *new_ring, size_t count,
                                        struct henge_ring_diff_cursor *cursor_out) {
    if (count == 0 || count > HENGE_ROUTE_OWNERS_MAX) {
        return HENGE_INVALID;
    }
    struct henge_ring_diff_cursor cursor = {.count = (uint32_t)count, .left = CIRCLE};
    cursor.sides[OLD].ring = old_ring;
    cursor.sides[NEW].ring = new_ring;
    move_to(&cursor, any_token(&cursor));
    struct henge_ring_move group;
    take_group(&cursor, &group); /* advances to a group boundary */
    cursor.left = CIRCLE;
    *cursor_out = cursor;
    return HENGE_OK;
}

bool ring_diff_next_group(struct henge_ring_diff_cursor *cursor,
                          struct henge_ring_move *group_out) {
    if (cursor->left == 0) {
        return false;
    }
    take_group(cursor, group_out);
    return true;
}

void ring_diff_skip(struct henge_ring_diff_cursor *cursor, uint64_t tokens) {
    cursor->left -= tokens;
    move_to(cursor, cursor->at + tokens);
}

/* --- Skipping what the rings have in common --- */

/* Walking fewer points is as fast as finding out how many can be skipped. */
enum { SKIP_POINTS_MIN = 8 };

/* True if both sides have the same owners in the same zones, and meet them in the same order. */
static bool sides_agree(const struct henge_ring_diff_side *sides) {
    const struct henge_ring_diff_side *old = &sides[OLD], *new = &sides[NEW];
    for (uint32_t i = 0; i < old->count; i++) {
        if (old->ring->hashes[old->slots[i]] != new->ring->hashes[new->slots[i]]) {
            return false;
        }
    }
    for (uint32_t i = 0; i < old->count; i++) {
        for (uint32_t k = 0; k < i; k++) {
            if ((distance_to(old, old->places[k]) < distance_to(old, old->places[i])) !=
                (distance_to(new, new->places[k]) < distance_to(new, new->places[i]))) {
                return false;
            }
        }
    }
    return true;
}

static bool sides_agree_ahead(const struct henge_ring_diff_cursor *cursor, uint32_t offset) {
    struct henge_ring_diff_side sides[SIDES] = {cursor->sides[OLD], cursor->sides[NEW]};
    for (int side = OLD; side < SIDES; side++) {
        sides[side].index += offset;
        owners_begin(&sides[side], cursor->count);
    }
    return sides_agree(sides);
}

/* Counts the next points that have the same token and member in both rings, up to `limit`. */
static uint32_t common_points(const struct henge_ring_diff_side *sides, uint32_t limit) {
    const uint64_t *old = &sides[OLD].ring->points[sides[OLD].index];
    const uint64_t *new = &sides[NEW].ring->points[sides[NEW].index];
    const uint64_t *old_hashes = sides[OLD].ring->hashes, *new_hashes = sides[NEW].ring->hashes;
    uint32_t count = 0;
    while (count < limit && point_token(old[count] ^ new[count]) == 0 &&
           old_hashes[point_slot(old[count])] == new_hashes[point_slot(new[count])]) {
        count++;
    }
    return count;
}

/* The owners at a point are chosen from its own member and the owners at the next point, by their
 * zones and their order in the walk. So if the sides agree at one of a run of common points, they
 * agree at all earlier ones. This searches for the last such point, from the end of the run. */
static uint32_t unchanged_token_ranges(const struct henge_ring_diff_cursor *cursor,
                                       uint32_t limit) {
    const uint32_t common = common_points(cursor->sides, min_of(limit, (uint32_t)SKIP_POINTS_MIN));
    if (common < SKIP_POINTS_MIN || !sides_agree(cursor->sides)) {
        return 0;
    }
    uint32_t agreeing = 0, end = common_points(cursor->sides, limit);
    for (uint32_t stride = cursor->count; agreeing + 1 < end; stride *= 2) {
        stride = min_of(stride, (end - agreeing) / 2);
        if (sides_agree_ahead(cursor, end - stride)) {
            agreeing = end - stride;
        } else {
            end -= stride;
        }
    }
    return end;
}

static uint32_t unchanged_partition_ranges(const struct henge_ring_diff_side *sides,
                                           uint32_t limit) {
    const struct henge_ring *old = sides[OLD].ring, *new = sides[NEW].ring;
    for (uint32_t count = 0; count < limit; count++) {
        const uint64_t point = old->points[sides[OLD].index + count];
        bool is_same = point_token(point) == token_at(new, sides[NEW].index + count);
        for (uint32_t rank = 0; rank < sides[OLD].count; rank++) {
            is_same &= old->hashes[owner_at(old, point >> old->partition_shift, rank)] ==
                       new->hashes[owner_at(new, point >> new->partition_shift, rank)];
        }
        if (!is_same) {
            return count;
        }
    }
    return limit;
}

/* Returns a number of ranges, from the cursor on and without wrapping around, that have the same
 * ends and the same owners in both rings. */
static uint32_t unchanged_ranges(const struct henge_ring_diff_cursor *cursor) {
    const struct henge_ring_diff_side *old = &cursor->sides[OLD], *new = &cursor->sides[NEW];
    const uint32_t limit =
        min_of(old->ring->points_count - old->index, new->ring->points_count - new->index);
    if (limit == 0 || old->count != new->count ||
        old->ring->has_even_zones != new->ring->has_even_zones) {
        return 0;
    }
    if (old->ring->partitions == 0 && new->ring->partitions == 0) {
        return unchanged_token_ranges(cursor, limit);
    }
    const bool are_listed =
        old->count <= old->ring->partition_width && new->count <= new->ring->partition_width;
    return are_listed ? unchanged_partition_ranges(cursor->sides, limit) : 0;
}

/* A skip can end within a group only if that group is unchanged, so it never splits a move. */
bool ring_diff_next_candidate(struct henge_ring_diff_cursor *cursor,
                              struct henge_ring_move *group_out) {
    const uint32_t ranges = cursor->left > 0 ? unchanged_ranges(cursor) : 0;
    if (ranges > 0) {
        const struct henge_ring_diff_side *side = &cursor->sides[OLD];
        const uint64_t end = token_at(side->ring, side->index + ranges - 1);
        ring_diff_skip(cursor, min_of(tokens_between(cursor->at, end), cursor->left));
    }
    return ring_diff_next_group(cursor, group_out);
}

/* --- Moves --- */

static bool has_same_name(const struct henge_ring_diff_cursor *cursor, uint16_t old_slot,
                          uint16_t new_slot) {
    const struct henge_ring *old = cursor->sides[OLD].ring, *new = cursor->sides[NEW].ring;
    return old->hashes[old_slot] == new->hashes[new_slot] ||
           strcmp(ring_name(old, old_slot), ring_name(new, new_slot)) == 0;
}

static bool is_move(const struct henge_ring_diff_cursor *cursor,
                    const struct henge_ring_move *group) {
    if (group->old_count != group->new_count) {
        return true;
    }
    for (uint32_t i = 0; i < group->old_count; i++) {
        if (!has_same_name(cursor, group->old_slots[i], group->new_slots[i])) {
            return true;
        }
    }
    return false;
}

static void mark_changes(const struct henge_ring_diff_cursor *cursor,
                         struct henge_ring_move *move) {
    move->lost = (1u << move->old_count) - 1;
    move->gained = (1u << move->new_count) - 1;
    for (uint32_t i = 0; i < move->old_count; i++) {
        for (uint32_t k = 0; k < move->new_count; k++) {
            if ((move->gained >> k & 1) != 0 &&
                has_same_name(cursor, move->old_slots[i], move->new_slots[k])) {
                move->lost &= ~(1u << i);
                move->gained &= ~(1u << k);
                break;
            }
        }
    }
}

enum henge_status henge_ring_diff_next(struct henge_ring_diff_cursor *cursor,
                                       struct henge_ring_move *move_out) {
    struct henge_ring_move move;
    while (ring_diff_next_candidate(cursor, &move)) {
        if (is_move(cursor, &move)) {
            mark_changes(cursor, &move);
            if (cursor->sides[OLD].ring->points_count == 0) {
                move.old_first = move.old_last = HENGE_NO_RANGE;
            }
            if (cursor->sides[NEW].ring->points_count == 0) {
                move.new_first = move.new_last = HENGE_NO_RANGE;
            }
            *move_out = move;
            return HENGE_OK;
        }
    }
    return HENGE_NOT_FOUND;
}

static uint64_t tokens_of(const struct henge_ring_move *move) {
    return tokens_between(point_token(move->after), point_token(move->until));
}

enum henge_status henge_ring_diff(const struct henge_ring *old_ring,
                                  const struct henge_ring *new_ring, size_t count,
                                  struct henge_ring_move *moves_out, size_t capacity,
                                  struct henge_ring_diff_sum *sum_out) {
    struct henge_ring_diff_cursor cursor;
    if (henge_ring_diff_begin(old_ring, new_ring, count, &cursor) != HENGE_OK) {
        return HENGE_INVALID;
    }
    struct henge_ring_move move;
    uint64_t moves = 0;
    uint64_t moved = 0;
    uint64_t copied = 0; /* at most 8 * 2^48 */
    for (; henge_ring_diff_next(&cursor, &move) == HENGE_OK; moves++) {
        if (moves_out != NULL && moves < capacity) {
            moves_out[moves] = move;
        }
        moved += tokens_of(&move);
        copied += tokens_of(&move) * (uint64_t)__builtin_popcount(move.gained);
    }
    if (sum_out != NULL) {
        *sum_out = (struct henge_ring_diff_sum){.moves = moves,
                                                .share = (double)moved / (double)CIRCLE,
                                                .copies = (double)copied / (double)CIRCLE};
    }
    return moves_out != NULL && moves > capacity ? HENGE_FULL : HENGE_OK;
}
