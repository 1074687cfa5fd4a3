/* ring/cells.c - fills the cells and replica lines that lookups read, and searches their gaps.
 *
 * Cells, and the entries within a cell, are filled from last to first, because the owners at a
 * point are derived from those at the next point (zoned_owners.h).
 *
 * A cell therefore depends only on its own points and on the owners at the first point after it. If
 * those owners are unchanged, so are all cells before that point. cells_refill relies on this. */
#include "ring/ring_internal.h"
#include "ring/point_search.h"
#include "ring/zoned_owners.h"
#include <string.h>

void starts_fill(struct henge_ring *ring) {
    const size_t cells = ring->cells_count;
    size_t cell = 0;
    for (uint32_t i = 0; i < ring->points_count; i++) {
        for (; cell <= ring_cell_index(ring, ring->points[i]); cell++) {
            ring->starts[cell] = i;
        }
    }
    for (; cell <= cells; cell++) {
        ring->starts[cell] = ring->points_count;
    }
}

/* Not memcpy, whose size check would cost more than the stores. */
typedef uint16_t sixteen_words __attribute__((vector_size(32), aligned(2), may_alias));

static void fill_sixteen(void *to, uint16_t value) {
    *(sixteen_words *)to = value + (sixteen_words){0};
}

struct gap gap_find(const uint64_t *points, size_t count, size_t cell, size_t cells_count) {
    if (count <= CELL_THRESHOLDS) {
        return (struct gap){count, count};
    }
    const uint64_t cell_end = UINT64_MAX / cells_count * (cell + 1);
    const size_t surplus = count - CELL_THRESHOLDS;
    size_t first = 1;
    uint64_t least = UINT64_MAX;
    for (size_t i = 1; i + surplus <= count; i++) {
        const uint64_t until = i + surplus < count ? points[i + surplus] : cell_end;
        if (until - points[i - 1] < least) {
            least = until - points[i - 1];
            first = i;
        }
    }
    return (struct gap){first, first + surplus};
}

/* Takes the owners at the first point after the cell, and returns those at the first point in or
 * after it. */
static struct zoned_owners wide_fill(struct henge_ring *ring, size_t number,
                                     struct zoned_owners owners) {
    struct ring_cell *cell = &ring->cells[number];
    struct ring_replica_line *line = &ring->replicas[number];
    const size_t start = ring->starts[number];
    const size_t count = ring->starts[number + 1] - start;
    const struct gap gap = gap_find(&ring->points[start], count, number, ring->cells_count);
    /* The entry after the cell's last point has the owners at the next point. Later entries are
     * never read, but equal rings must be byte-identical. */
    fill_sixteen(cell->thresholds, INT16_MAX);
    fill_sixteen(cell->owners, (uint16_t)owners.first);
    fill_sixteen(line->seconds, (uint16_t)owners.second);
    fill_sixteen(line->thirds, (uint16_t)owners.third);
    for (size_t i = count; i-- > 0;) {
        owners = step_back(ring, start + i, owners);
        if (i < gap.first || i >= gap.end) {
            const size_t entry = i < gap.first ? i : i - (gap.end - gap.first);
            cell->thresholds[entry] = ring_key(ring, ring->points[start + i]);
            cell->owners[entry] = (uint16_t)owners.first;
            line->seconds[entry] = (uint16_t)owners.second;
            line->thirds[entry] = (uint16_t)owners.third;
        }
    }
    if (gap.first < gap.end) {
        cell->owners[gap.first] = SLOT_SEARCH_POINTS;
    }
    return owners;
}

/* Scratch space for a cell of a narrow ring. It is filled from the last part to the first, sixteen
 * parts per store, so it is padded before the first part. */
enum { PARTS_PER_STORE = 16 };
struct narrow_cell {
    struct henge_inline_part parts[PARTS_PER_STORE + CELL_PARTS];
    struct part_replicas replicas[PARTS_PER_STORE + CELL_PARTS];
};

/* Assigns the parts from `first` to `last` to these owners. May also overwrite earlier parts. */
static inline void parts_fill(struct narrow_cell *cell, size_t first, size_t last,
                              struct zoned_owners owners) {
    const struct henge_inline_part whole = {PART_WHOLE, (uint8_t)owners.first};
    const struct part_replicas others = {(uint8_t)owners.second, (uint8_t)owners.third};
    uint16_t part, replicas;
    memcpy(&part, &whole, sizeof(part));
    memcpy(&replicas, &others, sizeof(replicas));
    size_t at = PARTS_PER_STORE + last + 1;
    do {
        at -= PARTS_PER_STORE;
        fill_sixteen(&cell->parts[at], part);
        fill_sixteen(&cell->replicas[at], replicas);
    } while (at > PARTS_PER_STORE + first);
}

/* A point's part within its cell, followed by the 8 bits of its key. */
static inline uint32_t part_and_key(const struct henge_ring *ring, size_t index) {
    return (uint32_t)(ring->points[index] >> ring->header.shift) % (CELL_PARTS << PART_KEY_BITS);
}

/* Like wide_fill, for a narrow ring. */
static struct zoned_owners narrow_fill(struct henge_ring *ring, size_t number,
                                       struct zoned_owners owners) {
    struct narrow_cell cell;
    const size_t start = ring->starts[number];
    size_t i = ring->starts[number + 1];
    /* The part of the following point. The ring's last part has no successor to supply the next
     * owner. */
    uint32_t above = number + 1 == ring->cells_count ? CELL_PARTS - 1 : CELL_PARTS;
    uint32_t point = i > start ? part_and_key(ring, i - 1) : 0;
    parts_fill(&cell, point >> PART_KEY_BITS, CELL_PARTS - 1, owners);
    while (i-- > start) {
        const uint32_t part = point >> PART_KEY_BITS;
        const uint32_t has_more = i > start;
        const uint32_t before = has_more * part_and_key(ring, i - has_more);
        owners = step_back(ring, i, owners);
        parts_fill(&cell, before >> PART_KEY_BITS, part, owners);
        cell.parts[PARTS_PER_STORE + part].threshold =
            part == above ? PART_SEARCH_POINTS : (uint8_t)point;
        above = part;
        point = before;
    }
    memcpy(&ring->parts[number * CELL_PARTS], &cell.parts[PARTS_PER_STORE], RING_ALIGNMENT);
    memcpy(&ring->part_replicas[number * CELL_PARTS], &cell.replicas[PARTS_PER_STORE],
           RING_ALIGNMENT);
    return owners;
}

/* Fills one cell and its replica line. On entry `at` has the owners at the first point after the
 * cell, and on return those at the first point in or after it. */
static void cell_fill(struct henge_ring *ring, size_t number, struct first_owners *at) {
    const struct zoned_owners after = with_zones(ring, *at);
    const struct zoned_owners owners =
        ring_is_narrow(ring) ? narrow_fill(ring, number, after) : wide_fill(ring, number, after);
    at->slots[0] = (uint16_t)owners.first;
    at->slots[1] = (uint16_t)owners.second;
    at->slots[2] = (uint16_t)owners.third;
}

void cells_fill(struct henge_ring *ring) {
    starts_fill(ring);
    struct first_owners at = ring_exact_owners(ring, 0);
    for (size_t cell = ring->cells_count; cell-- > 0;) {
        cell_fill(ring, cell, &at);
    }
}

static uint16_t slot_of_byte(uint8_t byte) {
    return byte == NARROW_SLOTS_MAX ? (uint16_t)HENGE_NO_SLOT : byte;
}

/* The owners at the first point in or after a cell, as stored in the cell. */
static inline struct first_owners first_entry(const struct henge_ring *ring, size_t cell) {
    if (ring_is_narrow(ring)) {
        const struct part_replicas replicas = ring->part_replicas[cell * CELL_PARTS];
        return (struct first_owners){{slot_of_byte(ring->parts[cell * CELL_PARTS].owner),
                                      slot_of_byte(replicas.second), slot_of_byte(replicas.third)}};
    }
    return (struct first_owners){{ring->cells[cell].owners[0], ring->replicas[cell].seconds[0],
                                  ring->replicas[cell].thirds[0]}};
}

struct first_owners cell_owners_at(const struct henge_ring *ring, size_t index) {
    const size_t next = ring_cell_index(ring, ring->points[index]) + 1;
    const struct first_owners after = first_entry(ring, next < ring->cells_count ? next : 0);
    struct zoned_owners at = with_zones(ring, after);
    for (size_t i = ring->starts[next]; i-- > index;) {
        at = prepend(at, with_zone(ring, point_slot(ring->points[i])));
    }
    return (struct first_owners){{(uint16_t)at.first, (uint16_t)at.second, (uint16_t)at.third}};
}

/* True if the cells before a point need no update: the owners at the point are the same members in
 * the same zones, and they determine the owners before it. The latter does not hold with two zones
 * if the third owner is in the first one's zone (see prepend_of_two_zones). */
static bool is_unaffected(const struct henge_ring *ring, const uint8_t *change_of_slot,
                          const struct first_owners *old, const struct first_owners *new) {
    for (size_t i = 0; i < TABLE_OWNERS; i++) {
        const uint16_t slot = new->slots[i];
        if (slot != old->slots[i] ||
            (slot != HENGE_NO_SLOT && change_of_slot[slot] == SLOT_OWNER_CHANGED)) {
            return false;
        }
    }
    const uint16_t *zones = ring->zone_of_slot;
    return ring->zones_count != 2 || new->slots[2] == HENGE_NO_SLOT ||
           zones[new->slots[2]] == zones[new->slots[1]];
}

/* Returns the last marked cell before `end`, or `end` if there is none. */
static size_t last_marked(const uint64_t *marks, size_t end) {
    for (size_t word = end / 64 + 1; word-- > 0;) {
        const size_t cells = end - word * 64 < 64 ? end - word * 64 : 64; /* in this word */
        const uint64_t bits =
            cells == 64 ? marks[word] : marks[word] & ((UINT64_C(1) << cells) - 1);
        if (bits != 0) {
            return word * 64 + 63 - (size_t)__builtin_clzll(bits);
        }
    }
    return end;
}

/* Works from the last marked cell to the first. A cell whose first owners change marks its
 * predecessor. When a ring gains or loses its second or third zone, this affects every cell. */
void cells_refill(struct henge_ring *ring, uint64_t *marks, const uint8_t *change_of_slot) {
    const size_t cells = ring->cells_count;
    const struct first_owners after_last = ring_exact_owners(ring, 0);
    const struct first_owners shown = first_entry(ring, 0);
    if (!is_unaffected(ring, change_of_slot, &shown, &after_last)) {
        cell_mark(marks, cells - 1);
    }
    size_t end = cells;
    for (size_t cell = last_marked(marks, end); cell < end; cell = last_marked(marks, end)) {
        struct first_owners at = cell + 1 == cells ? after_last : first_entry(ring, cell + 1);
        const struct first_owners old = first_entry(ring, cell);
        cell_fill(ring, cell, &at);
        if (cell > 0 && !is_unaffected(ring, change_of_slot, &old, &at)) {
            cell_mark(marks, cell - 1);
        }
        end = cell;
    }
}

/* --- Keys in a gap --- */

/* A longer gap, as in a compact ring, gets a binary search. */
enum { GAP_WALK_MAX = 16 };

/* Finds the ring indexes of the gap's points that are at or after the hash. Returns false if the
 * key equals the threshold or the gap is long. */
static inline bool gap_rest(const struct henge_ring *ring, uint64_t hash, size_t entry,
                            struct gap *rest_out) {
    const size_t cell = ring_cell_index(ring, hash);
    const size_t first = ring->starts[cell] + entry;
    const size_t end = ring->starts[cell + 1] + entry - CELL_THRESHOLDS;
    if (ring->cells[cell].thresholds[entry] == ring_key(ring, hash) || end - first > GAP_WALK_MAX) {
        return false;
    }
    *rest_out = (struct gap){point_search(ring->points, first, end, hash), end};
    return true;
}

/* The index may be one past the last point. */
static uint32_t slot_at(const struct henge_ring *ring, size_t index) {
    return point_slot(ring->points[index < ring->points_count ? index : 0]);
}

uint32_t cell_search_owner(const struct henge_ring *ring, uint64_t hash, size_t entry) {
    struct gap rest;
    return gap_rest(ring, hash, entry, &rest) ? slot_at(ring, rest.first)
                                              : ring_exact_owner(ring, hash);
}

/* A gap's entry has the second and third owners at the point after it. */
enum henge_status cell_search_route(const struct henge_ring *ring, uint64_t hash, uint32_t count,
                                    struct henge_route *route_out, size_t entry) {
    struct gap rest;
    if (!gap_rest(ring, hash, entry, &rest)) {
        return ring_exact_route(ring, hash, count, route_out);
    }
    const struct ring_replica_line *line = &ring->replicas[ring_cell_index(ring, hash)];
    struct zoned_owners at = {with_zone(ring, slot_at(ring, rest.end)),
                              with_zone(ring, line->seconds[entry]),
                              with_zone(ring, line->thirds[entry])};
    for (size_t i = rest.end; i-- > rest.first;) {
        at = step_back(ring, i, at);
    }
    const struct first_owners owners = {
        {(uint16_t)at.first, (uint16_t)at.second, (uint16_t)at.third}};
    return ring_put_route(ring, hash, count, owners, route_out);
}
