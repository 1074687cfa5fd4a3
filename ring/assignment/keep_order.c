/* ring/assignment/keep_order.c - orders the owners of each partition as the previous table did.
 *
 * In an imported table, the first owner is where the application has its data, so changing it is
 * not free. Every owner keeps its position, and a new one takes that of the owner it replaces. A
 * member that has joined then becomes the first owner of its share, and one that would have too
 * many passes some on. First owners that were uneven before stay so: they may be Redis primaries,
 * whose replicas are separate members. */
#include "ring/assignment/assignment.h"
#include <string.h>

/* Returns the position of the member, or `width` if it is absent. */
static uint32_t position_of(const uint16_t *owners, uint32_t width, uint16_t member) {
    uint32_t position = 0;
    while (position < width && owners[position] != member) {
        position++;
    }
    return position;
}

static const uint16_t *previous_row(const struct assignment *assignment, uint32_t partition) {
    return &assignment->previous[(size_t)partition * assignment->replicas];
}

/* An owner that was vacated may have returned in another cell. */
static void restore_positions(struct assignment *assignment, uint32_t partition) {
    const uint16_t *previous = previous_row(assignment, partition);
    struct row *row = &assignment->rows[partition];
    for (uint32_t i = 0; i < assignment->width; i++) {
        const uint32_t position = position_of(row->owners, assignment->width, previous[i]);
        if (position < assignment->width) {
            row->owners[position] = row->owners[i];
            row->owners[i] = previous[i];
        }
    }
    if (memcmp(row->owners, previous, assignment->width * sizeof(*previous)) != 0) {
        assignment_put_repeats_last(assignment, row);
    }
}

static void count_rows(struct assignment *assignment) {
    for (uint32_t i = 0; i < assignment->partitions; i++) {
        const uint16_t *previous = previous_row(assignment, i);
        assignment->owners[assignment->rows[i].owners[0]].primaries++;
        assignment->owners[previous[0]].previous_primaries++;
        for (uint32_t rank = 0; rank < assignment->width; rank++) {
            assignment->owners[previous[rank]].previous_load++;
        }
    }
}

/* A member may keep its primaries, less the part by which it shrinks, or else the part that the new
 * members are due. */
static void allow_previous_primaries(struct assignment *assignment) {
    const struct partition_shares *shares = assignment->shares;
    uint64_t old_weight = 0;
    for (uint32_t i = 0; i < shares->members_count; i++) {
        const struct owner *owner = &assignment->owners[i];
        old_weight += owner->previous_load > 0 || owner->load == 0 ? shares->of[i].weight : 0;
    }
    for (uint32_t i = 0; i < shares->members_count; i++) {
        struct owner *owner = &assignment->owners[i];
        const uint64_t had = owner->previous_primaries;
        const uint64_t kept = owner->load < owner->previous_load
                                  ? had * owner->load / owner->previous_load
                                  : had * old_weight / shares->weight;
        owner->primaries_max = kept > owner->primaries_max ? (uint32_t)kept : owner->primaries_max;
    }
}

static int64_t primary_fill(const struct owner *owner, int change) {
    return ((int64_t)owner->primaries + change) * owner->primary_step;
}

/* An odd multiplier visits every row once, and thins all groups evenly. */
static uint32_t scattered(const struct assignment *assignment, uint32_t index) {
    return index * 40503 & (assignment->partitions - 1);
}

/* The first owner of these rows changes anyway, so another one costs nothing. */
static void relieve_replacements(struct assignment *assignment) {
    for (uint32_t i = 0; i < assignment->partitions; i++) {
        const uint32_t partition = scattered(assignment, i);
        struct row *row = &assignment->rows[partition];
        const struct owner *first = &assignment->owners[row->owners[0]];
        if (row->owners[0] == previous_row(assignment, partition)[0] ||
            first->primaries <= first->primaries_max) {
            continue;
        }
        uint32_t best = 0;
        int64_t lowest = primary_fill(first, 0);
        for (uint32_t rank = 1; rank < assignment->width; rank++) {
            const int64_t fill = primary_fill(&assignment->owners[row->owners[rank]], 1);
            best = fill < lowest ? rank : best;
            lowest = fill < lowest ? fill : lowest;
        }
        assignment_make_first(assignment, row, best);
    }
}

/* Members that have joined or gained weight take over from first owners that stay at least as full
 * as `level`, until they reach it themselves. */
static void promote_joiners(struct assignment *assignment, int64_t level) {
    for (uint32_t i = 0; i < assignment->partitions; i++) {
        struct row *row = &assignment->rows[scattered(assignment, i)];
        for (uint32_t rank = 1; rank < assignment->width; rank++) {
            const struct owner *owner = &assignment->owners[row->owners[rank]];
            if (owner->previous_load < owner->bounds.starved &&
                owner->previous_load < owner->load && primary_fill(owner, 1) <= level &&
                primary_fill(&assignment->owners[row->owners[0]], -1) >= level) {
                assignment_make_first(assignment, row, rank);
                break;
            }
        }
    }
}

void assignment_keep_order(struct assignment *assignment) {
    for (uint32_t i = 0; i < assignment->partitions; i++) {
        restore_positions(assignment, i);
    }
    if (assignment->width == 1) {
        return;
    }
    count_rows(assignment);
    allow_previous_primaries(assignment);
    relieve_replacements(assignment);
    /* In a large cluster, a joiner shares rows with few members, which must give more. */
    for (int64_t gap = 0; gap < FULL / 2; gap = 2 * gap + assignment->tolerance / 2) {
        promote_joiners(assignment, FULL - gap);
    }
    assignment_shed_primaries(assignment);
}
