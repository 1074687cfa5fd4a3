/* ring/token_choice.c - chooses the tokens of a member's virtual nodes so as to balance the ring.
 *
 * Each virtual node has up to 16 candidate tokens, and takes the one that best balances the current
 * ring ("the power of two choices": Azar et al., STOC 1994). Only the choosing member's tokens
 * change, so only the keys that it gains move.
 *
 * Two loads are balanced together: that of first owners, and that of three replicas. For either
 * one, a key that the chooser gains is lost by exactly one of its owners, and which one does not
 * depend on the chooser's tokens (see `displaced`). The chooser gains the key if it has a point
 * between the key and that owner's point. A *span* is a range of keys that would displace the same
 * point, so the exact effect of a candidate follows from the few spans before it:
 *
 *     keys          |-- span 1 --|-- span 2 --|-- span 3 --|
 *     points                                    1    c     2      3
 *     c takes                    |<------------------|
 *
 * The cost of a candidate is what it adds to the sum of load^2 / points over all members, which is
 * least when loads are proportional to weights. Splitting a large span earns a reward, because a
 * member that leaves hands each of its spans to a single successor. The member starts with its
 * first tokens, and then chooses each one again with all the others in place, for a few passes.
 *
 * Members that choose concurrently do not see each other, and pick the same gaps. The caller must
 * keep them few compared with the members that have tokens. */
#include "ring/ring_internal.h"
#include "base/min_max.h"
#include <string.h>

enum { PASSES = 3, REPLICAS = TABLE_OWNERS };
enum load_kind { PRIMARIES, COPIES, LOAD_KINDS };

/* Relative to the cost of uneven replicas. Found by trial; see henge bench formation. */
#define PRIMARIES_WEIGHT 0.7
#define SPLIT_WEIGHT 1.5

/* The spans of one kind of load, in the ring without the chooser. There are none if the chooser
 * owns every key, whatever it chooses. */
struct circle {
    uint64_t *ends;      /* the last position of each span, ascending */
    uint64_t *displaced; /* the point that loses the span */
    size_t count;
    double *loads; /* by slot; the mean is 1 per point */
    double scale;  /* the load of one of the 2^64 positions */
};

struct selection {
    const struct ring_choice *choice;
    struct token_text text;
    uint32_t self; /* the chooser's slot */
    uint32_t kept; /* tokens are chosen for virtual nodes kept .. end - 1 */
    uint32_t end;
    size_t slots_count;      /* highest slot + 1 */
    double *inverse_weights; /* by slot: the chooser's vnodes divided by the member's points */
    uint64_t *own;           /* the positions of the chooser's points, ascending */
    size_t own_count;
    struct circle circles[LOAD_KINDS];
    uint8_t choices[RING_CHOICES_BYTES];
};

/* --- Spans --- */

/* The points of a key's owners, nearest first. */
struct owner_points {
    uint64_t points[REPLICAS];
    uint32_t count;
};

/* The rule of replicas.c, as a limit: a key has as many zones as possible if and only if no zone
 * has more than `per_zone` of its owners. */
struct zone_rule {
    const uint16_t *zone_of_slot;
    uint32_t per_zone;
};

/* Returns the index of the owner that a nearer point of this member would replace, or owners->count
 * if it would be an additional one. */
static uint32_t displaced(const struct zone_rule *rule, const struct owner_points *owners,
                          uint32_t slot, uint32_t zone) {
    uint32_t in_zone = 0;
    uint32_t last_in_zone = 0;
    for (uint32_t i = 0; i < owners->count; i++) {
        const uint32_t owner = point_slot(owners->points[i]);
        if (owner == slot) {
            return i;
        }
        if (rule->zone_of_slot[owner] == zone) {
            in_zone++;
            last_in_zone = i;
        }
    }
    return in_zone == rule->per_zone ? last_in_zone : min_of(owners->count, REPLICAS - 1U);
}

/* Turns the owners of the keys just after this point into those of the keys just before it. */
static void owners_step_back(const struct zone_rule *rule, struct owner_points *owners,
                             uint64_t point) {
    const uint32_t slot = point_slot(point);
    const uint32_t index = displaced(rule, owners, slot, rule->zone_of_slot[slot]);
    owners->count += index == owners->count;
    for (uint32_t i = index; i > 0; i--) {
        owners->points[i] = owners->points[i - 1];
    }
    owners->points[0] = point;
}

static uint64_t span_size(const struct circle *circle, size_t index) {
    return circle->ends[index] - circle->ends[index == 0 ? circle->count - 1 : index - 1];
}

static void measure_primaries(struct selection *selection) {
    const struct henge_ring *ring = selection->choice->ring;
    struct circle *circle = &selection->circles[PRIMARIES];
    for (size_t i = 0; i < ring->points_count; i++) {
        if (point_slot(ring->points[i]) != selection->self) {
            circle->ends[circle->count] = ring->points[i] & POINT_TOKEN_MASK;
            circle->displaced[circle->count++] = ring->points[i];
        }
    }
    for (size_t i = 0; i < circle->count; i++) {
        circle->loads[point_slot(circle->displaced[i])] +=
            (double)span_size(circle, i) * circle->scale;
    }
}

static bool is_other_owner(const struct selection *selection, const struct ring_member *member) {
    return member_points(member) > 0 && member->slot != selection->self;
}

/* Returns the number of the chooser's zone, or NO_MEMBER if no other owner is in it. */
static uint16_t own_zone(const struct selection *selection) {
    const struct ring_choice *choice = selection->choice;
    for (size_t i = 0; i < choice->count; i++) {
        const struct ring_member *member = &choice->members[i];
        if (is_other_owner(selection, member) && strcmp(member->zone, choice->self->zone) == 0) {
            return choice->ring->zone_of_slot[member->slot];
        }
    }
    return NO_MEMBER;
}

/* Returns the rule for the ring with the chooser in it. */
static struct zone_rule zone_rule_of(const struct selection *selection, uint16_t zone) {
    const struct ring_choice *choice = selection->choice;
    const uint16_t *zone_of_slot = choice->ring->zone_of_slot;
    uint16_t zones[REPLICAS] = {zone};
    uint32_t count = 1;
    for (size_t i = 0; i < choice->count && count < REPLICAS; i++) {
        const struct ring_member *member = &choice->members[i];
        if (is_other_owner(selection, member) &&
            !contains(zones, count, zone_of_slot[member->slot])) {
            zones[count++] = zone_of_slot[member->slot];
        }
    }
    return (struct zone_rule){.zone_of_slot = zone_of_slot, .per_zone = REPLICAS + 1 - count};
}

/* Joins neighbors that displace the same point. */
static void merge_spans(struct circle *circle, size_t count) {
    for (size_t i = 0; i < count; i++) {
        if (i + 1 == count || circle->displaced[i] != circle->displaced[i + 1]) {
            circle->ends[circle->count] = circle->ends[i];
            circle->displaced[circle->count++] = circle->displaced[i];
        }
    }
}

/* Makes two counterclockwise laps. The first only finds the owners where the second starts. */
static void measure_copies(struct selection *selection) {
    const struct circle *all = &selection->circles[PRIMARIES];
    struct circle *circle = &selection->circles[COPIES];
    const uint16_t zone = own_zone(selection);
    const struct zone_rule rule = zone_rule_of(selection, zone);
    struct owner_points owners = {.count = 0};
    for (size_t i = all->count; i-- > 0;) {
        owners_step_back(&rule, &owners, all->displaced[i]);
    }
    if (displaced(&rule, &owners, selection->self, zone) == owners.count) {
        return;
    }
    for (size_t i = all->count; i-- > 0;) {
        owners_step_back(&rule, &owners, all->displaced[i]);
        const double load = (double)span_size(all, i) * circle->scale;
        for (uint32_t owner = 0; owner < owners.count; owner++) {
            circle->loads[point_slot(owners.points[owner])] += load;
        }
        circle->ends[i] = all->ends[i];
        circle->displaced[i] = owners.points[displaced(&rule, &owners, selection->self, zone)];
    }
    merge_spans(circle, all->count);
}

/* --- The effect of one point --- */

/* Returns the index of the first position at or after this one, or `count` if there is none. */
static size_t index_from(const uint64_t *positions, size_t count, uint64_t position) {
    size_t low = 0;
    while (count > 0) {
        const size_t half = count / 2;
        const bool is_before = positions[low + half] < position;
        low += is_before ? half + 1 : 0;
        count = is_before ? count - half - 1 : half;
    }
    return low;
}

/* A position that is not among the chooser's points. */
struct site {
    uint64_t position;
    uint64_t from_own, to_own; /* distances from its previous point, and to its next one */
    size_t spans[LOAD_KINDS];  /* those that contain the position */
};

static struct site site_at(const struct selection *selection, uint64_t position) {
    struct site site = {.position = position, .from_own = UINT64_MAX, .to_own = UINT64_MAX};
    const size_t count = selection->own_count;
    if (count > 0) {
        const size_t next = index_from(selection->own, count, position);
        site.from_own = position - selection->own[next == 0 ? count - 1 : next - 1];
        site.to_own = selection->own[next == count ? 0 : next] - position;
    }
    for (enum load_kind kind = 0; kind < LOAD_KINDS; kind++) {
        const struct circle *circle = &selection->circles[kind];
        const size_t span = index_from(circle->ends, circle->count, position);
        site.spans[kind] = span == circle->count ? 0 : span;
    }
    return site;
}

/* Returns the increase in the member's cost. */
static double add_load(const struct selection *selection, struct circle *circle, uint32_t slot,
                       double amount) {
    const double before = circle->loads[slot];
    circle->loads[slot] += amount;
    return amount * (2 * before + amount) * selection->inverse_weights[slot];
}

/* Gives the chooser the keys that it gains with a point at this site, or takes them back if `sign`
 * is -1. Returns the increase in the cost. */
static double move_keys(struct selection *selection, enum load_kind kind, const struct site *site,
                        double sign) {
    struct circle *circle = &selection->circles[kind];
    double cost = 0;
    size_t span = site->spans[kind];
    uint64_t end = site->position; /* of the keys that are yet to be considered */
    for (size_t left = circle->count; left > 0; left--) {
        const uint64_t point = circle->displaced[span];
        const uint64_t to_site = site->position - end;
        const uint64_t to_point = (point & POINT_TOKEN_MASK) - end;
        /* These keys reach their owner, or another of the chooser's points, before the site. */
        if (to_point < to_site || to_site >= site->from_own) {
            break;
        }
        span = span == 0 ? circle->count - 1 : span - 1;
        const uint64_t size = min_of(end - circle->ends[span], site->from_own - to_site);
        /* Otherwise the chooser's next point already has them. */
        if (to_point - to_site < site->to_own) {
            const double amount = sign * (double)size * circle->scale;
            cost += add_load(selection, circle, point_slot(point), -amount);
            cost += add_load(selection, circle, selection->self, amount);
        }
        end = circle->ends[span];
    }
    return cost;
}

/* Returns half of what a point at this site takes off the sum of the squared spans. */
static double split_of(const struct circle *circle, size_t span, const struct site *site) {
    uint64_t before = site->from_own;
    uint64_t after = site->to_own;
    if (circle->count > 0) {
        const uint64_t start = circle->ends[span == 0 ? circle->count - 1 : span - 1];
        before = min_of(before, site->position - start);
        after = min_of(after, circle->ends[span] - site->position);
    }
    return (double)before * circle->scale * (double)after * circle->scale;
}

static double cost_at(struct selection *selection, uint64_t position) {
    const struct site site = site_at(selection, position);
    double cost = 0;
    for (enum load_kind kind = 0; kind < LOAD_KINDS; kind++) {
        cost += (kind == PRIMARIES ? PRIMARIES_WEIGHT : 1) * move_keys(selection, kind, &site, 1);
        (void)move_keys(selection, kind, &site, -1);
        cost -= SPLIT_WEIGHT * split_of(&selection->circles[kind], site.spans[kind], &site);
    }
    return cost;
}

static void move_all_keys(struct selection *selection, uint64_t position, double sign) {
    const struct site site = site_at(selection, position);
    for (enum load_kind kind = 0; kind < LOAD_KINDS; kind++) {
        (void)move_keys(selection, kind, &site, sign);
    }
}

static void add_point(struct selection *selection, uint64_t position) {
    move_all_keys(selection, position, 1);
    uint64_t *at = &selection->own[index_from(selection->own, selection->own_count, position)];
    memmove(at + 1, at, (size_t)(selection->own + selection->own_count - at) * sizeof(*at));
    *at = position;
    selection->own_count++;
}

static void remove_point(struct selection *selection, uint64_t position) {
    uint64_t *at = &selection->own[index_from(selection->own, selection->own_count, position)];
    selection->own_count--;
    memmove(at, at + 1, (size_t)(selection->own + selection->own_count - at) * sizeof(*at));
    move_all_keys(selection, position, -1);
}

/* --- Choosing --- */

static uint64_t position_of(struct selection *selection, uint32_t vnode, uint32_t choice) {
    return token_of(&selection->text, vnode, choice) << POINT_SLOT_BITS;
}

static uint64_t chosen_position(struct selection *selection, uint32_t vnode) {
    return position_of(selection, vnode,
                       choice_at(selection->choices, sizeof(selection->choices), vnode));
}

static void choice_set(struct selection *selection, uint32_t vnode, uint32_t choice) {
    uint8_t *byte = &selection->choices[vnode / 2];
    const uint32_t lower = *byte & (RING_CANDIDATES - 1U);
    const uint32_t upper = *byte >> CHOICE_BITS;
    *byte =
        (uint8_t)(vnode % 2 == 0 ? upper << CHOICE_BITS | choice : choice << CHOICE_BITS | lower);
}

/* Adds all of the chooser's points, in ascending order so that none has to be moved. */
static void add_first_points(struct selection *selection, uint32_t count, uint64_t *scratch) {
    const struct ring_member *self = selection->choice->self;
    for (uint32_t vnode = 0; vnode < selection->kept; vnode++) {
        choice_set(selection, vnode, choice_at(self->choices, self->choices_bytes, vnode));
    }
    for (uint32_t vnode = 0; vnode < count; vnode++) {
        selection->own[vnode] = chosen_position(selection, vnode);
    }
    points_sort(selection->own, scratch, count);
    while (selection->own_count < count) {
        add_point(selection, selection->own[selection->own_count]);
    }
}

static void choose_again(struct selection *selection, uint32_t vnode) {
    remove_point(selection, chosen_position(selection, vnode));
    double best_cost = 0;
    for (uint32_t choice = 0; choice < selection->choice->candidates; choice++) {
        const double cost = cost_at(selection, position_of(selection, vnode, choice));
        if (choice == 0 || cost < best_cost) {
            choice_set(selection, vnode, choice);
            best_cost = cost;
        }
    }
    add_point(selection, chosen_position(selection, vnode));
}

static void measure(struct selection *selection, uint32_t own_points) {
    const struct ring_choice *choice = selection->choice;
    double points = own_points;
    for (size_t i = 0; i < choice->count; i++) {
        const struct ring_member *member = &choice->members[i];
        if (is_other_owner(selection, member)) {
            selection->inverse_weights[member->slot] =
                (double)choice->self->vnodes / member_points(member);
            points += member_points(member);
        }
    }
    selection->inverse_weights[selection->self] = 1.0 / choice->self->weight;
    selection->circles[PRIMARIES].scale = points / 0x1p64;
    selection->circles[COPIES].scale = points / REPLICAS / 0x1p64;
    measure_primaries(selection);
    measure_copies(selection);
}

/* All arrays share one block of 8-byte words. Returns their number, and assigns the arrays unless
 * `block` is NULL. The chooser's points are followed by as much scratch space. */
static size_t lay_out(struct selection *selection, uint32_t own_points, uint64_t *block) {
    const size_t points = selection->choice->ring->points_count;
    const size_t circle_words = 2 * points + selection->slots_count;
    if (block != NULL) {
        for (enum load_kind kind = 0; kind < LOAD_KINDS; kind++, block += circle_words) {
            selection->circles[kind] = (struct circle){.ends = block,
                                                       .displaced = block + points,
                                                       .loads = (double *)(block + 2 * points)};
        }
        selection->inverse_weights = (double *)block;
        selection->own = block + selection->slots_count;
    }
    return LOAD_KINDS * circle_words + selection->slots_count + 2 * (size_t)own_points;
}

enum henge_status ring_choose(struct memory *memory, const struct ring_choice *choice,
                              uint8_t *choices_out) {
    const struct ring_member *self = choice->self;
    const uint32_t own_points = (uint32_t)self->vnodes * self->weight;
    const uint32_t end = min_of(own_points, (uint32_t)RING_CHOSEN_MAX);
    struct selection selection = {
        .choice = choice,
        .text = token_text_of(choice->parameters->salt, member_token_name(self)),
        .self = self->slot,
        .kept = min_of(choice->kept, end),
        .end = end,
        .slots_count = max_of(choice->ring->slots_count, self->slot + 1U)};
    const size_t bytes = lay_out(&selection, own_points, NULL) * sizeof(uint64_t);
    uint64_t *block = memory_alloc_zeroed(memory, bytes, HENGE_MEMORY_RING);
    if (block == NULL) {
        return HENGE_NO_MEMORY;
    }
    (void)lay_out(&selection, own_points, block);
    if (own_points > 0) {
        measure(&selection, own_points);
        add_first_points(&selection, own_points, selection.own + own_points);
    }
    for (unsigned pass = 0; pass < PASSES; pass++) {
        for (uint32_t vnode = selection.kept; vnode < selection.end; vnode++) {
            choose_again(&selection, vnode);
        }
    }
    memcpy(choices_out, selection.choices, sizeof(selection.choices));
    memory_release(memory, block, bytes, HENGE_MEMORY_RING);
    return HENGE_OK;
}
