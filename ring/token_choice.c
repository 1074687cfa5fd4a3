/* ring/token_choice.c - chooses the tokens of a member's virtual nodes so as to balance the ring.
 *
 * With random tokens, the most loaded of 100 members owns 25% more than the mean. Here each virtual
 * node has up to 16 candidate tokens, and takes the one that best balances the current ring ("the
 * power of two choices": Azar et al., STOC 1994).
 *
 * Each point owns the arc before it. Two circles are balanced simultaneously: that of all points,
 * whose arcs are primary ranges, and that of the points in the member's own zone, whose arcs are
 * replicas if every key has one in each zone. Balancing only one of them leaves the other as uneven
 * as with random tokens.
 *
 * Arcs are measured in units of the mean arc, so each point should own 1. Suppose that a virtual
 * node takes an arc a from an owner with an excess of e, while the member still needs w from that
 * virtual node. The sum of squared errors then changes by
 *
 *     (a - w)^2 - w^2 + (e - a)^2 - e^2 = 2 a (a - (w + e))
 *
 * The first pass places the virtual nodes in order, where w is the member's deficit divided by the
 * number of virtual nodes still to be placed. The second pass places each one again, with all the
 * others in place. Only the choosing member's tokens change, so only the keys that it gains move.
 *
 * Members that choose concurrently do not see each other, and pick the same gaps. That is still
 * better than random tokens while they make up less than a third of all members, but worse beyond
 * that. The caller must prevent it. */
#include "ring/ring_internal.h"
#include <string.h>

enum { PASSES = 2 };

struct circle {
    uint64_t *points; /* those of other members, and the chooser's fixed points */
    size_t count;
    double *excess;                   /* by slot: ownership above its fair share, in mean arcs */
    double mean_arcs_in_one;          /* the size of one of the 2^64 positions, in mean arcs */
    uint64_t chosen[RING_CHOSEN_MAX]; /* positions chosen so far, ascending */
    size_t chosen_count;
};

struct selection {
    struct memory *memory;
    const struct ring_choice *choice;
    struct token_text text;
    uint32_t self; /* the chooser's slot */
    uint32_t kept; /* tokens are chosen for virtual nodes kept .. end - 1 */
    uint32_t end;
    size_t slots_count; /* highest slot + 1 */
    size_t points_max;  /* per circle */
    uint64_t *scratch;
    struct circle all;
    struct circle zone;
    uint8_t choices[RING_CHOICES_BYTES];
};

struct arc {
    double size;
    uint32_t owner;
};

/* Returns the index of the first point at or after the position, or `count` if there is none. */
static size_t index_from(const uint64_t *points, size_t count, uint64_t position) {
    size_t low = 0;
    while (count > 0) {
        const size_t half = count / 2;
        const bool is_before = points[low + half] < position;
        low += is_before ? half + 1 : 0;
        count = is_before ? count - half - 1 : half;
    }
    return low;
}

struct neighbors {
    uint64_t from_previous; /* distance from the previous point */
    uint64_t to_next;       /* distance to the next point */
    uint64_t next;          /* the next point */
};

static struct neighbors neighbors_of(const uint64_t *points, size_t count, uint64_t position) {
    const size_t index = index_from(points, count, position);
    const uint64_t next = points[index == count ? 0 : index];
    const uint64_t last = points[index == 0 ? count - 1 : index - 1];
    return (struct neighbors){.from_previous = position - (last & POINT_TOKEN_MASK),
                              .to_next = (next & POINT_TOKEN_MASK) - position,
                              .next = next};
}

/* Returns the arc that a point at this position would take, and its current owner. An arc that the
 * chooser already owns has size 0. */
static struct arc arc_at(const struct selection *selection, const struct circle *circle,
                         uint64_t position) {
    struct neighbors other = neighbors_of(circle->points, circle->count, position);
    struct arc arc = {.owner = point_slot(other.next)};
    if (circle->chosen_count > 0) {
        struct neighbors own = neighbors_of(circle->chosen, circle->chosen_count, position);
        arc.owner = own.to_next < other.to_next ? selection->self : arc.owner;
        other.from_previous =
            own.from_previous < other.from_previous ? own.from_previous : other.from_previous;
    }
    if (arc.owner != selection->self) {
        arc.size = (double)other.from_previous * circle->mean_arcs_in_one;
    }
    return arc;
}

/* Returns half of the increase in the sum of squared errors that this position would cause (see the
 * top of this file). `left` virtual nodes remain to be placed, including this one. */
static double cost_at(const struct selection *selection, const struct circle *circle,
                      uint64_t position, uint32_t left) {
    if (circle->count == 0) {
        return 0; /* the chooser owns everything, whatever it chooses */
    }
    const struct arc arc = arc_at(selection, circle, position);
    const double wanted = -circle->excess[selection->self] / left;
    return arc.size * (arc.size - (wanted + circle->excess[arc.owner]));
}

static void move_arc(const struct selection *selection, struct circle *circle, uint64_t position,
                     double sign) {
    if (circle->count > 0) {
        const struct arc arc = arc_at(selection, circle, position);
        circle->excess[arc.owner] -= sign * arc.size;
        circle->excess[selection->self] += sign * arc.size;
    }
}

static void add(const struct selection *selection, struct circle *circle, uint64_t position) {
    move_arc(selection, circle, position, 1);
    const size_t index = index_from(circle->chosen, circle->chosen_count, position);
    memmove(&circle->chosen[index + 1], &circle->chosen[index],
            (circle->chosen_count - index) * sizeof(position));
    circle->chosen[index] = position;
    circle->chosen_count++;
}

static void remove_chosen(const struct selection *selection, struct circle *circle,
                          uint64_t position) {
    const size_t index = index_from(circle->chosen, circle->chosen_count, position);
    circle->chosen_count--;
    memmove(&circle->chosen[index], &circle->chosen[index + 1],
            (circle->chosen_count - index) * sizeof(position));
    move_arc(selection, circle, position, -1);
}

static uint64_t position_of(struct selection *selection, uint32_t vnode, uint32_t choice) {
    return token_of(&selection->text, vnode, choice) << POINT_SLOT_BITS;
}

static void choice_set(struct selection *selection, uint32_t vnode, uint32_t choice) {
    uint8_t *byte = &selection->choices[vnode / 2];
    const uint32_t lower = *byte & (RING_CANDIDATES - 1U);
    const uint32_t upper = *byte >> CHOICE_BITS;
    *byte =
        (uint8_t)(vnode % 2 == 0 ? upper << CHOICE_BITS | choice : choice << CHOICE_BITS | lower);
}

static void choose_one(struct selection *selection, uint32_t vnode, uint32_t left) {
    uint32_t best = 0;
    double best_cost = 0;
    for (uint32_t choice = 0; choice < selection->choice->candidates; choice++) {
        const uint64_t position = position_of(selection, vnode, choice);
        const double cost = cost_at(selection, &selection->all, position, left) +
                            cost_at(selection, &selection->zone, position, left);
        if (choice == 0 || cost < best_cost) {
            best = choice;
            best_cost = cost;
        }
    }
    choice_set(selection, vnode, best);
    add(selection, &selection->all, position_of(selection, vnode, best));
    add(selection, &selection->zone, position_of(selection, vnode, best));
}

static void choose_all(struct selection *selection) {
    for (uint32_t vnode = selection->kept; vnode < selection->end; vnode++) {
        choose_one(selection, vnode, selection->end - vnode);
    }
    for (unsigned pass = 1; pass < PASSES; pass++) {
        for (uint32_t vnode = selection->kept; vnode < selection->end; vnode++) {
            const uint64_t position = position_of(
                selection, vnode, choice_at(selection->choices, sizeof(selection->choices), vnode));
            remove_chosen(selection, &selection->all, position);
            remove_chosen(selection, &selection->zone, position);
            choose_one(selection, vnode, 1);
        }
    }
}

/* Adds those of the chooser's points whose tokens are not being chosen now. */
static void add_fixed(struct selection *selection, struct circle *circle) {
    const struct ring_member *self = selection->choice->self;
    const uint32_t count = (uint32_t)self->vnodes * self->weight;
    const size_t before = circle->count;
    for (uint32_t vnode = 0; vnode < count; vnode++) {
        if (vnode < selection->kept || vnode >= selection->end) {
            const uint32_t choice =
                vnode < selection->kept ? choice_at(self->choices, self->choices_bytes, vnode) : 0;
            circle->points[circle->count++] = position_of(selection, vnode, choice) | self->slot;
        }
    }
    if (circle->count > before) {
        points_sort(circle->points, selection->scratch, circle->count);
    }
}

static void measure_excess(const struct selection *selection, struct circle *circle) {
    const uint32_t to_place = selection->end - selection->kept;
    circle->mean_arcs_in_one = (double)(circle->count + to_place) / 0x1p64;
    circle->excess[selection->self] = -(double)to_place;
    for (size_t i = 0; i < circle->count; i++) {
        const uint64_t last = circle->points[i == 0 ? circle->count - 1 : i - 1];
        const uint64_t width = (circle->points[i] & POINT_TOKEN_MASK) - (last & POINT_TOKEN_MASK);
        const double whole = (double)(circle->count + to_place);
        circle->excess[point_slot(circle->points[i])] +=
            (circle->count == 1 ? whole : (double)width * circle->mean_arcs_in_one) - 1;
    }
}

static bool owns_in_zone(const struct selection *selection, const struct ring_member *member) {
    return member_points(member) > 0 && member->slot != selection->self &&
           strcmp(member->zone, selection->choice->self->zone) == 0;
}

static void collect_all(struct selection *selection) {
    const struct henge_ring *ring = selection->choice->ring;
    struct circle *circle = &selection->all;
    for (size_t i = 0; i < ring->points_count; i++) {
        if (point_slot(ring->points[i]) != selection->self) {
            circle->points[circle->count++] = ring->points[i];
        }
    }
}

static void collect_zone(struct selection *selection) {
    const struct ring_choice *choice = selection->choice;
    const uint16_t *zone_of_slot = choice->ring->zone_of_slot;
    const struct ring_member *neighbor = NULL;
    for (size_t i = 0; i < choice->count && neighbor == NULL; i++) {
        neighbor = owns_in_zone(selection, &choice->members[i]) ? &choice->members[i] : NULL;
    }
    if (neighbor == NULL) {
        return;
    }
    const uint16_t zone = zone_of_slot[neighbor->slot];
    struct circle *circle = &selection->zone;
    for (size_t i = 0; i < selection->all.count; i++) {
        if (zone_of_slot[point_slot(selection->all.points[i])] == zone) {
            circle->points[circle->count++] = selection->all.points[i];
        }
    }
}

static bool circle_alloc(const struct selection *selection, struct circle *circle) {
    circle->points = memory_alloc(selection->memory, selection->points_max * sizeof(uint64_t),
                                  HENGE_MEMORY_RING);
    circle->excess = memory_alloc_zeroed(
        selection->memory, selection->slots_count * sizeof(*circle->excess), HENGE_MEMORY_RING);
    return circle->points != NULL && circle->excess != NULL;
}

static void circle_release(const struct selection *selection, struct circle *circle) {
    memory_release(selection->memory, circle->points, selection->points_max * sizeof(uint64_t),
                   HENGE_MEMORY_RING);
    memory_release(selection->memory, circle->excess,
                   selection->slots_count * sizeof(*circle->excess), HENGE_MEMORY_RING);
}

static void measure(struct selection *selection) {
    const struct ring_choice *choice = selection->choice;
    const struct ring_member *self = choice->self;
    const uint32_t count = (uint32_t)self->vnodes * self->weight;
    selection->end = count < RING_CHOSEN_MAX ? count : RING_CHOSEN_MAX;
    selection->kept = choice->kept < selection->end ? choice->kept : selection->end;
    selection->points_max = choice->ring->points_count + count;
    selection->slots_count = (size_t)self->slot + 1;
    for (size_t i = 0; i < choice->count; i++) {
        if (choice->members[i].slot >= selection->slots_count) {
            selection->slots_count = (size_t)choice->members[i].slot + 1;
        }
    }
    for (uint32_t vnode = 0; vnode < selection->kept; vnode++) {
        choice_set(selection, vnode, choice_at(self->choices, self->choices_bytes, vnode));
    }
}

static bool allocate(struct selection *selection) {
    selection->scratch = memory_alloc(selection->memory, selection->points_max * sizeof(uint64_t),
                                      HENGE_MEMORY_RING);
    return selection->scratch != NULL && circle_alloc(selection, &selection->all) &&
           circle_alloc(selection, &selection->zone);
}

enum henge_status ring_choose(struct memory *memory, const struct ring_choice *choice,
                              uint8_t *choices_out) {
    struct selection selection = {
        .memory = memory,
        .choice = choice,
        .self = choice->self->slot,
        .text = token_text_of(choice->parameters->salt, member_token_name(choice->self))};
    measure(&selection);
    const bool has_memory = allocate(&selection);
    if (has_memory) {
        collect_all(&selection);
        collect_zone(&selection);
        add_fixed(&selection, &selection.all);
        add_fixed(&selection, &selection.zone);
        measure_excess(&selection, &selection.all);
        measure_excess(&selection, &selection.zone);
        choose_all(&selection);
        memcpy(choices_out, selection.choices, sizeof(selection.choices));
    }
    circle_release(&selection, &selection.all);
    circle_release(&selection, &selection.zone);
    memory_release(memory, selection.scratch, selection.points_max * sizeof(uint64_t),
                   HENGE_MEMORY_RING);
    return has_memory ? HENGE_OK : HENGE_NO_MEMORY;
}
