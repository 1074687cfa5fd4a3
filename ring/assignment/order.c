/* ring/assignment/order.c - orders the owners of each partition, which moves no data.
 *
 * The first owner is the primary, and the second takes over while the first is down. A few passes
 * reorder the rows whose first owner is too busy, or whose second owner would be. A breadth-first
 * search for augmenting paths then relieves any member that still has too many primaries. */
#include "ring/assignment/assignment.h"
#include <string.h>

enum {
    PASSES_MAX = 8,
    PRIMARY_WEIGHT = 3,    /* cost weight, relative to the fill after a failover */
    OVERLOAD_WEIGHT = 32,  /* cost weight of the excess part of that fill */
    GAIN_PERMILLE_MIN = 10 /* a new order must be this much cheaper */
};

struct choice {
    uint32_t first, second; /* positions in the row */
};

static bool is_zone_among(const struct assignment *assignment, const uint16_t *members,
                          uint32_t count, uint16_t member) {
    bool found = false;
    for (uint32_t i = 0; i < count; i++) {
        found |= assignment->owners[members[i]].zone == assignment->owners[member].zone;
    }
    return found;
}

static void promote(struct row *row, uint32_t from, uint32_t to) {
    const uint16_t member = row->owners[from];
    memmove(&row->owners[to + 1], &row->owners[to], (from - to) * sizeof(member));
    row->owners[to] = member;
}

void assignment_put_repeats_last(const struct assignment *assignment, struct row *row) {
    for (uint32_t to = 1; to < assignment->shares->spread; to++) {
        uint32_t from = to;
        while (from + 1 < assignment->width &&
               is_zone_among(assignment, row->owners, to, row->owners[from])) {
            from++;
        }
        promote(row, from, to);
    }
}

/* Adds a row to the counts (change 1) or removes it (change -1). */
static void count_row(struct assignment *assignment, const struct row *row, int change) {
    struct owner *first = &assignment->owners[row->owners[0]];
    struct link *link = owner_link(first, row->owners[1]);
    first->primaries += (uint32_t)change;
    if (link != NULL) {
        link->seconds += (uint32_t)change;
    }
}

/* The primary fill of `second` while `first` is down. */
static int64_t failover_fill(const struct assignment *assignment, uint16_t first, uint16_t second) {
    const struct link *link = owner_link(&assignment->owners[first], second);
    const struct owner *owner = &assignment->owners[second];
    return ((int64_t)owner->primaries + (link != NULL ? link->seconds : 0)) * owner->primary_step;
}

/* A member with few primaries cannot inherit less than a few whole partitions. */
static int64_t failover_fill_max(const struct assignment *assignment, uint16_t second) {
    const int64_t relative = assignment->tolerance * 5 / 2;
    const int64_t absolute = 3 * assignment->owners[second].primary_step;
    return FULL + (relative > absolute ? relative : absolute);
}

/* How far the member would exceed that limit with this many primaries. In a small cluster, the
 * limit is out of reach. */
static int64_t failover_excess(const struct assignment *assignment, uint16_t member, int64_t fill) {
    const int64_t above = fill - failover_fill_max(assignment, member);
    return above > 0 && !assignment->is_small ? above : 0;
}

/* The cost of an order for a row that is not counted. */
static int64_t cost_of(const struct assignment *assignment, uint16_t first, uint16_t second) {
    const struct owner *owner = &assignment->owners[first];
    const int64_t fill = (owner->primaries + 1) * owner->primary_step;
    const int64_t failover =
        failover_fill(assignment, first, second) + assignment->owners[second].primary_step;
    const int64_t surplus = fill - owner->primaries_max * owner->primary_step;
    const int64_t overload =
        failover_excess(assignment, second, failover) +
        failover_excess(assignment, first, fill + owner->inherited_max * owner->primary_step) / 2 +
        (surplus > 0 ? 2 * surplus : 0);
    return fill * PRIMARY_WEIGHT + failover + overload * OVERLOAD_WEIGHT;
}

/* Gives a row that is not counted its cheapest order. Returns whether that differs. */
static bool choose_order(const struct assignment *assignment, struct row *row) {
    struct choice best = {0, 1};
    int64_t best_cost =
        cost_of(assignment, row->owners[0], row->owners[1]) - GAIN_PERMILLE_MIN * PERMILLE;
    for (uint32_t i = 0; i < assignment->width; i++) {
        for (uint32_t j = 0; j < assignment->width; j++) {
            if (i == j || (assignment->shares->spread > 1 &&
                           is_zone_among(assignment, &row->owners[i], 1, row->owners[j]))) {
                continue;
            }
            const int64_t cost = cost_of(assignment, row->owners[i], row->owners[j]);
            if (cost < best_cost) {
                best = (struct choice){i, j};
                best_cost = cost;
            }
        }
    }
    promote(row, best.first, 0);
    promote(row, best.second + (best.second < best.first), 1);
    assignment_put_repeats_last(assignment, row);
    return best.first != 0 || best.second != 1;
}

static bool is_strained(const struct assignment *assignment, const struct row *row) {
    const struct owner *first = &assignment->owners[row->owners[0]];
    const int64_t above = first->primaries * first->primary_step - FULL;
    return (above > assignment->tolerance / 3 && above >= first->primary_step) ||
           first->primaries > first->primaries_max ||
           failover_excess(assignment, row->owners[0],
                           (first->primaries + first->inherited_max) * first->primary_step) > 0 ||
           failover_fill(assignment, row->owners[0], row->owners[1]) >
               failover_fill_max(assignment, row->owners[1]);
}

static void find_inherited_max(struct assignment *assignment) {
    for (uint32_t i = 0; i < assignment->shares->members_count; i++) {
        assignment->owners[i].inherited_max = 0;
    }
    for (uint32_t i = 0; i < assignment->shares->members_count; i++) {
        const struct owner *owner = &assignment->owners[i];
        for (uint32_t j = 0; j < owner->peers_count; j++) {
            uint32_t *most = &assignment->owners[owner->peers[j]].inherited_max;
            *most = owner->links[j].seconds > *most ? owner->links[j].seconds : *most;
        }
    }
}

static bool reorder_strained(struct assignment *assignment) {
    bool has_changed = false;
    struct row settled = {{0}}; /* identical rows that follow need no evaluation */
    for (uint32_t i = 0; i < assignment->partitions; i++) {
        struct row *row = &assignment->rows[i];
        if (memcmp(row, &settled, sizeof(*row)) == 0) {
            continue;
        }
        settled = *row;
        if (is_strained(assignment, row)) {
            count_row(assignment, row, -1);
            if (choose_order(assignment, row)) {
                has_changed = true;
                settled = (struct row){{0}};
            }
            count_row(assignment, row, 1);
        }
    }
    return has_changed;
}

void assignment_make_first(struct assignment *assignment, struct row *row, uint32_t position) {
    count_row(assignment, row, -1);
    promote(row, position, 0);
    assignment_put_repeats_last(assignment, row);
    count_row(assignment, row, 1);
}

/* Makes each member on the path from the search's root the primary of the partition through which
 * it was reached. */
static void augment(struct assignment *assignment, uint16_t root, uint16_t member) {
    while (member != root) {
        struct row *row = &assignment->rows[assignment->visits[member]];
        const uint16_t former = row->owners[0];
        uint32_t position = 1;
        while (row->owners[position] != member) {
            position++;
        }
        assignment_make_first(assignment, row, position);
        member = former;
    }
}

/* Passes one primary from the root to a member with capacity. After a failure, the members that
 * were reached stay marked, because no later search can succeed through them. */
static bool shed_primary(struct assignment *assignment, uint16_t root) {
    uint64_t *queue = assignment->scratch;
    uint32_t count = 0;
    queue[count++] = root;
    assignment->visits[root] = 0;
    for (uint32_t head = 0; head < count; head++) {
        const uint16_t member = (uint16_t)queue[head];
        const struct owner *owner = &assignment->owners[member];
        if (owner->primaries < owner->primaries_max) {
            augment(assignment, root, member);
            for (uint32_t i = 0; i < count; i++) {
                assignment->visits[queue[i]] = NO_CELL;
            }
            return true;
        }
        for (uint32_t cell = owner->first_cell; cell != NO_CELL;
             cell = assignment->next_cell[cell]) {
            const uint16_t *members = assignment->rows[cell / ROW_WIDTH].owners;
            for (uint32_t i = 1; members[0] == member && i < assignment->width; i++) {
                if (assignment->visits[members[i]] == NO_CELL) {
                    assignment->visits[members[i]] = cell / ROW_WIDTH;
                    queue[count++] = members[i];
                }
            }
        }
    }
    return false;
}

void assignment_order_owners(struct assignment *assignment) {
    const struct partition_shares *shares = assignment->shares;
    if (assignment->width == 1) {
        return;
    }
    for (uint32_t i = 0; i < assignment->partitions; i++) {
        if (shares->spread < assignment->width) {
            assignment_put_repeats_last(assignment, &assignment->rows[i]);
        }
        count_row(assignment, &assignment->rows[i], 1);
    }
    /* The first pass reduces the load after a failover without taking primaries away from the
     * member that inherits it. */
    for (uint32_t pass = 0; pass < PASSES_MAX && (reorder_strained(assignment) || pass == 0);
         pass++) {
        find_inherited_max(assignment);
    }
    assignment_shed_primaries(assignment);
}

void assignment_shed_primaries(struct assignment *assignment) {
    const struct partition_shares *shares = assignment->shares;
    memset(assignment->visits, 0xff, shares->members_count * sizeof(*assignment->visits));
    for (uint32_t i = 0; i < shares->owners; i++) {
        const uint16_t member = shares->by_zone[i].member;
        const struct owner *owner = &assignment->owners[member];
        while (owner->primaries > owner->primaries_max && assignment->visits[member] == NO_CELL &&
               shed_primary(assignment, member)) {
        }
    }
}
