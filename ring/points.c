/* ring/points.c - the sorted array of points: sorting, tie-breaking, search, removal and insertion.
 *
 * Points are sorted by token, then by the owner's name. Slots are not used, because they differ
 * between nodes. Points of the same member with equal tokens are unordered. */
#include "ring/ring_internal.h"
#include <string.h>

enum { DIGIT_BITS = 8, DIGIT_VALUES = 1 << DIGIT_BITS, DIGITS = TOKEN_BITS / DIGIT_BITS };

static_assert(DIGITS % 2 == 0, "the last pass must end in `points`");

static size_t digit_of(uint64_t point, unsigned digit) {
    return (size_t)(point >> (POINT_SLOT_BITS + digit * DIGIT_BITS)) & (DIGIT_VALUES - 1);
}

static void scatter(const uint64_t *from, uint64_t *to, size_t count, unsigned digit,
                    const uint32_t *occurrences) {
    uint32_t next[DIGIT_VALUES];
    uint32_t before = 0;
    for (size_t value = 0; value < DIGIT_VALUES; value++) {
        next[value] = before;
        before += occurrences[value];
    }
    for (size_t i = 0; i < count; i++) {
        to[next[digit_of(from[i], digit)]++] = from[i];
    }
}

/* An LSD radix sort with six one-byte passes. Its running time does not depend on the tokens, so an
 * attacker cannot slow down a build by choosing names. The 256 output positions of a pass stay in
 * the L1 cache. */
void points_sort(uint64_t *points, uint64_t *scratch, size_t count) {
    uint32_t occurrences[DIGITS][DIGIT_VALUES];
    memset(occurrences, 0, sizeof(occurrences));
    for (size_t i = 0; i < count; i++) {
        for (unsigned digit = 0; digit < DIGITS; digit++) {
            occurrences[digit][digit_of(points[i], digit)]++;
        }
    }
    for (unsigned digit = 0; digit < DIGITS; digit += 2) {
        scatter(points, scratch, count, digit, occurrences[digit]);
        scatter(scratch, points, count, digit + 1, occurrences[digit + 1]);
    }
}

static int compare_names(const struct henge_ring *ring, uint64_t one, uint64_t other) {
    return strcmp(ring_name(ring, point_slot(one)), ring_name(ring, point_slot(other)));
}

static bool is_before(const struct henge_ring *ring, uint64_t one, uint64_t other) {
    return point_token(one) == point_token(other) ? compare_names(ring, one, other) < 0
                                                  : one < other;
}

/* True if two members with the same name have the same token, which leaves their order
 * undefined. */
static bool is_conflict(const struct henge_ring *ring, uint64_t one, uint64_t other) {
    return point_token(one) == point_token(other) && one != other &&
           compare_names(ring, one, other) == 0;
}

/* Insertion sort is enough, because equal tokens are rare. */
bool points_order_ties(const struct henge_ring *ring, uint64_t *points, size_t count) {
    for (size_t i = 1; i < count; i++) {
        const uint64_t point = points[i];
        size_t to = i;
        for (; to > 0 && point_token(points[to - 1]) == point_token(point); to--) {
            if (is_conflict(ring, points[to - 1], point)) {
                return false;
            }
            if (!is_before(ring, point, points[to - 1])) {
                break;
            }
            points[to] = points[to - 1];
        }
        points[to] = point;
    }
    return true;
}

enum { SCAN_POINTS = 16 };

/* Returns false if none of 16 points has one of these slots. It compares two points at a time in a
 * vector register, which every processor has. A scalar search would take longer than the rest of an
 * update. Only a difference of 0 borrows from the highest bit. */
static bool may_have_slot(const uint64_t *points, const uint64_t *slots, size_t slots_count) {
    typedef uint64_t pair __attribute__((vector_size(2 * sizeof(uint64_t))));
    pair borrowed = {0, 0};
    for (size_t s = 0; s < slots_count; s++) {
        const pair slot = {slots[s], slots[s]};
        for (size_t i = 0; i < SCAN_POINTS; i += 2) {
            pair two;
            memcpy(&two, points + i, sizeof(two));
            borrowed |= ((two ^ slot) & ~POINT_TOKEN_MASK) - 1;
        }
    }
    return (borrowed[0] | borrowed[1]) >> 63 != 0;
}

void points_find(const struct henge_ring *ring, const uint8_t *change_of_slot,
                 const uint64_t *slots, size_t slots_count, uint32_t *indexes_out, size_t count) {
    const uint64_t *points = ring->points;
    size_t found = 0;
    for (size_t i = 0; i < ring->points_count && found < count;) {
        const size_t left = ring->points_count - i;
        const size_t end = i + (left < SCAN_POINTS ? left : SCAN_POINTS);
        if (slots_count <= POINTS_FIND_SLOTS && left >= SCAN_POINTS &&
            !may_have_slot(points + i, slots, slots_count)) {
            i = end;
        }
        for (; i < end; i++) {
            if (change_of_slot[point_slot(points[i])] != SLOT_UNCHANGED) {
                indexes_out[found++] = (uint32_t)i;
            }
        }
    }
}

/* Adds `by` to the starts of these cells. It is taken modulo 2^32, so it may be negative. */
static void shift_starts(struct henge_ring *ring, size_t cell, size_t end, uint32_t by) {
    for (; cell < end; cell++) {
        ring->starts[cell] += by;
    }
}

/* Each run between two removed points is moved only once. */
void points_remove(struct henge_ring *ring, const uint32_t *indexes, size_t count,
                   uint64_t *marks) {
    size_t to = count > 0 ? indexes[0] : 0;
    for (size_t i = 0; i < count; i++) {
        const bool is_last = i + 1 == count;
        const size_t from = (size_t)indexes[i] + 1;
        const size_t end = is_last ? ring->points_count : indexes[i + 1];
        const size_t cell = ring_cell_index(ring, ring->points[indexes[i]]);
        const size_t cell_end =
            is_last ? ring->cells_count : ring_cell_index(ring, ring->points[indexes[i + 1]]);
        cell_mark(marks, cell);
        shift_starts(ring, cell + 1, cell_end + 1, (uint32_t) - (i + 1));
        memmove(ring->points + to, ring->points + from, (end - from) * sizeof(uint64_t));
        to += end - from;
    }
    ring->points_count -= (uint32_t)count;
}

/* Finds the insertion index of each new point in the current array. */
static bool find_indexes(const struct henge_ring *ring, const uint64_t *points, size_t count,
                         uint32_t *indexes) {
    uint32_t at = 0;
    for (size_t i = 0; i < count; i++) {
        const size_t cell = ring_cell_index(ring, points[i]);
        at = at < ring->starts[cell] ? ring->starts[cell] : at;
        for (; at < ring->starts[cell + 1]; at++) {
            if (is_conflict(ring, points[i], ring->points[at])) {
                return false;
            }
            if (is_before(ring, points[i], ring->points[at])) {
                break;
            }
        }
        indexes[i] = at;
    }
    return true;
}

/* Works from the last point to the first, so that each run is moved only once. */
bool points_insert(struct henge_ring *ring, const uint64_t *points, size_t count, uint32_t *scratch,
                   uint64_t *marks) {
    uint32_t *indexes = scratch;
    if (!find_indexes(ring, points, count, indexes)) {
        return false;
    }
    size_t end = ring->points_count;
    size_t cell_end = ring->cells_count;
    for (size_t i = count; i-- > 0;) {
        const size_t cell = ring_cell_index(ring, points[i]);
        uint64_t *from = ring->points + indexes[i];
        memmove(from + i + 1, from, (end - indexes[i]) * sizeof(uint64_t));
        from[i] = points[i];
        cell_mark(marks, cell);
        shift_starts(ring, cell + 1, cell_end + 1, (uint32_t)(i + 1));
        end = indexes[i];
        cell_end = cell;
    }
    ring->points_count += (uint32_t)count;
    return true;
}
