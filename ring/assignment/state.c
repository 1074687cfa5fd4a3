/* ring/assignment/state.c - builds and updates the working state of an assignment. */
#include "base/assert.h"
#include "ring/assignment/assignment.h"
#include <stdlib.h>
#include <string.h>

enum {
    TOLERANCE_PERMILLE = 48,
    TOLERANCE_PERMILLE_MAX = 98 /* when there are too few partitions for the first */
};

static int64_t clamp(int64_t value, int64_t low, int64_t high) {
    return value < low ? low : value > high ? high : value;
}

/* Returns a share times a factor in thousandths, in whole partitions. */
static uint32_t scaled(uint32_t share, int64_t permille) {
    return (uint32_t)(share * permille / (INT64_C(1000) * SHARE_ONE));
}

/* A tiny share counts as a sixteenth of a partition, so that fills cannot overflow. */
static int64_t step_of(uint32_t share) {
    return FULL * SHARE_ONE / clamp(share, SHARE_ONE / 16, INT64_MAX);
}

static struct bounds bounds_of(const struct assignment *assignment,
                               const struct member_share *share, int64_t tolerance) {
    /* A member of a small zone is above the mean already, so it gets less tolerance. */
    const int64_t to_mean =
        (1000 + tolerance) * share->primaries * assignment->width / share->replicas - 1000;
    const int64_t above = clamp(to_mean, tolerance * 5 / 8, tolerance);
    /* Slack lets members move whole groups, which matters only if peers must be limited. */
    const bool is_small = assignment->is_small;
    struct bounds bounds = {.starved = scaled(share->replicas, is_small ? 900 : 750),
                            .lowest = scaled(share->replicas, is_small ? 980 : 880),
                            .low = scaled(share->replicas, is_small ? 990 : 1000 - tolerance),
                            .share_floor = share->replicas / SHARE_ONE,
                            .high = scaled(share->replicas, 1000 + above * 2 / (is_small ? 5 : 3)),
                            .highest = scaled(share->replicas, 1000 + above)};
    bounds.starved = share->is_filling ? bounds.share_floor : bounds.starved;
    bounds.share_ceiling =
        (uint32_t)clamp((share->replicas + SHARE_ONE - 1) / SHARE_ONE, 0, bounds.high);
    return bounds;
}

static void set_targets(struct assignment *assignment) {
    const struct partition_shares *shares = assignment->shares;
    const int64_t tolerance = clamp((int64_t)TOLERANCE_PERMILLE * PARTITIONS_PER_MEMBER *
                                        shares->owners / assignment->partitions,
                                    TOLERANCE_PERMILLE, TOLERANCE_PERMILLE_MAX);
    const int64_t primaries_permille = clamp(
        partition_shares_rounding(shares, assignment->partitions), 1000 + tolerance, INT64_MAX);
    assignment->tolerance = tolerance * PERMILLE;
    for (uint32_t i = 0; i < shares->owners; i++) {
        const struct member_share *share = &shares->by_zone[i];
        struct owner *owner = &assignment->owners[share->member];
        owner->zone = share->zone;
        owner->step = step_of(share->replicas);
        owner->primary_step = step_of(share->primaries);
        owner->piece = share->replicas / SHARE_ONE / PIECES_PER_MEMBER + 1;
        owner->primaries_max = scaled(share->primaries + 1, primaries_permille);
        owner->bounds = bounds_of(assignment, share, tolerance);
    }
}

static void *carve(uint8_t *block, size_t *used, size_t count, size_t size) {
    void *start = block != NULL ? block + *used : NULL;
    *used += (count * size + 7) / 8 * 8;
    return start;
}

/* Points the arrays into the block, if there is one, and returns its size. */
static size_t lay_out(struct assignment *assignment, uint8_t *block) {
    const size_t members = assignment->shares->members_count;
    const size_t partitions = assignment->partitions;
    const size_t capacity = assignment->links_capacity;
    size_t used = 0;
    assignment->owners = carve(block, &used, members, sizeof(struct owner));
    assignment->rows = carve(block, &used, partitions, sizeof(struct row));
    assignment->group_of = carve(block, &used, partitions, sizeof(uint64_t));
    assignment->next_cell = carve(block, &used, partitions * ROW_WIDTH, sizeof(uint32_t));
    assignment->scratch =
        carve(block, &used, partitions > members ? partitions : members, sizeof(uint64_t));
    assignment->visits = carve(block, &used, members, sizeof(uint32_t));
    uint16_t *peers = carve(block, &used, members * capacity, sizeof(*peers));
    struct link *links = carve(block, &used, members * capacity, sizeof(*links));
    for (size_t i = 0; block != NULL && i < members; i++) {
        assignment->owners[i] =
            (struct owner){.peers = peers + i * capacity, .links = links + i * capacity};
    }
    return used;
}

/* The finalizer of SplitMix64 (Steele, Lea and Flood 2014). */
static uint64_t hash_of(uint16_t member) {
    uint64_t hash = (member + UINT64_C(1)) * UINT64_C(0x9e3779b97f4a7c15);
    hash = (hash ^ hash >> 30) * UINT64_C(0xbf58476d1ce4e5b9);
    hash = (hash ^ hash >> 27) * UINT64_C(0x94d049bb133111eb);
    return hash ^ hash >> 31;
}

static void add_shared(struct assignment *assignment, uint16_t member, uint16_t peer,
                       uint32_t count) {
    struct owner *owner = &assignment->owners[member];
    ASSERT(owner->links != NULL);
    struct link *link = owner_link(owner, peer);
    if (link != NULL) {
        link->shared += count;
    } else if (owner->peers_count < assignment->links_capacity) {
        owner->peers[owner->peers_count] = peer;
        owner->links[owner->peers_count++] = (struct link){.shared = count};
    }
}

static void remove_shared(struct assignment *assignment, uint16_t member, uint16_t peer) {
    struct owner *owner = &assignment->owners[member];
    struct link *link = owner_link(owner, peer);
    if (link != NULL && --link->shared == 0) {
        owner->peers_count--;
        owner->peers[link - owner->links] = owner->peers[owner->peers_count];
        *link = owner->links[owner->peers_count];
    }
}

static bool was_owner(const struct assignment *assignment, uint32_t partition, uint16_t member) {
    const uint16_t *row = &assignment->previous[(size_t)partition * assignment->replicas];
    bool found = false;
    for (uint32_t i = 0; i < assignment->replicas; i++) {
        found |= row[i] == member;
    }
    return found;
}

void assignment_give(struct assignment *assignment, uint32_t cell, uint16_t member) {
    const uint32_t partition = cell / ROW_WIDTH;
    uint16_t *owners = assignment->rows[partition].owners;
    const uint16_t former = owners[cell % ROW_WIDTH];
    for (uint32_t i = 0; i < assignment->width; i++) {
        if (owners[i] == PARTITION_NO_OWNER || owners[i] == former) {
            continue;
        }
        if (former != PARTITION_NO_OWNER) {
            remove_shared(assignment, former, owners[i]);
            remove_shared(assignment, owners[i], former);
        }
        add_shared(assignment, member, owners[i], 1);
        add_shared(assignment, owners[i], member, 1);
    }
    if (former != PARTITION_NO_OWNER) {
        assignment->owners[former].load--;
        assignment->group_of[partition] -= hash_of(former);
        assignment->moved -= !was_owner(assignment, partition, former);
    }
    struct owner *owner = &assignment->owners[member];
    owners[cell % ROW_WIDTH] = member;
    owner->load++;
    assignment->next_cell[cell] = owner->first_cell;
    owner->first_cell = cell;
    assignment->group_of[partition] += hash_of(member);
    assignment->moved += !was_owner(assignment, partition, member);
}

/* Returns how many of the row's first `count` owners are in the zone of the one at `position`, or 0
 * if that is vacant. */
static uint32_t count_in_zone(const struct assignment *assignment, const struct row *row,
                              uint32_t position, uint32_t count) {
    const uint16_t member = row->owners[position];
    uint32_t found = 0;
    for (uint32_t i = 0; member != PARTITION_NO_OWNER && i < count; i++) {
        found += row->owners[i] != PARTITION_NO_OWNER &&
                 assignment->owners[row->owners[i]].zone == assignment->owners[member].zone;
    }
    return found;
}

/* How a row obeys the zone rules, assuming that its vacancies are filled well. */
struct row_zones {
    bool is_spread;   /* it spans enough zones */
    uint32_t surplus; /* owners above the quota */
};

static struct row_zones zones_of(const struct assignment *assignment, const struct row *row) {
    struct zone_quota quota = assignment->shares->quota;
    uint32_t repeats = 0, surplus = 0;
    for (uint32_t i = 0; i < assignment->width; i++) {
        if (row->owners[i] == PARTITION_NO_OWNER) {
            continue;
        }
        const uint32_t depth = 1 + count_in_zone(assignment, row, i, i);
        repeats += depth > 1;
        if (depth == quota.depth && quota.deepest_zones > 0) {
            quota.deepest_zones--;
        } else {
            surplus += depth >= quota.depth;
        }
    }
    return (struct row_zones){
        .is_spread = repeats <= assignment->width - assignment->shares->spread, .surplus = surplus};
}

bool assignment_fits(const struct assignment *assignment, uint32_t cell, uint16_t member) {
    const struct row *before = &assignment->rows[cell / ROW_WIDTH];
    struct row row = *before;
    for (uint32_t i = 0; i < assignment->width; i++) {
        if (row.owners[i] == member) {
            return false;
        }
    }
    row.owners[cell % ROW_WIDTH] = member;
    const struct row_zones zones = zones_of(assignment, &row);
    return zones.is_spread &&
           (zones.surplus == 0 ||
            (assignment->has_uneven_rows && zones.surplus <= zones_of(assignment, before).surplus));
}

/* Owners keep their positions, unless the row has become narrower. */
static void read_row(struct assignment *assignment, uint32_t partition) {
    const struct partition_shares *shares = assignment->shares;
    const uint16_t *previous = &assignment->previous[(size_t)partition * assignment->replicas];
    struct row *row = &assignment->rows[partition];
    memset(row, 0xff, sizeof(*row));
    for (uint32_t i = 0; i < assignment->replicas; i++) {
        const uint16_t member = previous[i];
        bool is_owner = member < shares->members_count && shares->of[member].weight > 0;
        uint32_t position = i;
        for (uint32_t j = assignment->width; j-- > 0;) {
            is_owner &= row->owners[j] != member;
            position =
                i >= assignment->width && row->owners[j] == PARTITION_NO_OWNER ? j : position;
        }
        if (is_owner) {
            row->owners[position] = member;
            assignment->owners[member].load++;
        }
    }
}

static void vacate(struct assignment *assignment, struct row *row, uint32_t position) {
    assignment->owners[row->owners[position]].load--;
    row->owners[position] = PARTITION_NO_OWNER;
}

/* Returns the position of the fullest owner in the zones that have the most owners. */
static uint32_t most_redundant(const struct assignment *assignment, const struct row *row) {
    uint32_t position = 0, deepest = 1;
    int64_t highest = -1;
    for (uint32_t i = 0; i < assignment->width; i++) {
        const uint32_t depth = count_in_zone(assignment, row, i, assignment->width);
        if (depth < deepest) {
            continue;
        }
        const int64_t fill = owner_fill(&assignment->owners[row->owners[i]]);
        if (depth > deepest || fill > highest) {
            position = i;
            deepest = depth;
            highest = fill;
        }
    }
    return position;
}

/* Makes way for the zones that have too few of the row's owners. Any member may have to fill such a
 * vacancy, so while some are to be spared, this is done only for a zone that has none. */
static void vacate_repeats(struct assignment *assignment, struct row *row) {
    struct row_zones zones = zones_of(assignment, row);
    while (!zones.is_spread || (zones.surplus > 0 && !assignment->shares->spares_members)) {
        vacate(assignment, row, most_redundant(assignment, row));
        zones = zones_of(assignment, row);
    }
    assignment->has_uneven_rows |= zones.surplus > 0;
}

/* When many members join together, they take over whole partitions. Replacing one owner at a time
 * would make each old member a peer of too many new ones. */
static void vacate_surplus(struct assignment *assignment, struct row *row) {
    for (uint32_t i = 0; i < assignment->width; i++) {
        if (row->owners[i] == PARTITION_NO_OWNER ||
            owner_fill(&assignment->owners[row->owners[i]]) <
                FULL + FULL / 5 + assignment->owners[row->owners[i]].step) {
            return;
        }
    }
    for (uint32_t i = 0; i < assignment->width; i++) {
        vacate(assignment, row, i);
    }
}

/* Records `count` consecutive partitions that have the same row. */
static void link_run(struct assignment *assignment, uint32_t first, uint32_t count) {
    const uint16_t *owners = assignment->rows[first].owners;
    uint64_t group = 0;
    for (uint32_t i = 0; i < assignment->width; i++) {
        if (owners[i] == PARTITION_NO_OWNER) {
            continue;
        }
        group += hash_of(owners[i]);
        for (uint32_t j = 0; j < assignment->width; j++) {
            if (j != i && owners[j] != PARTITION_NO_OWNER) {
                add_shared(assignment, owners[i], owners[j], count);
            }
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        assignment->group_of[first + i] = group;
    }
}

void assignment_list_cells(struct assignment *assignment) {
    for (uint32_t i = 0; i < assignment->shares->members_count; i++) {
        assignment->owners[i].first_cell = NO_CELL;
    }
    for (uint32_t partition = assignment->partitions; partition-- > 0;) {
        for (uint32_t i = 0; i < assignment->width; i++) {
            const uint16_t member = assignment->rows[partition].owners[i];
            if (member != PARTITION_NO_OWNER) {
                const uint32_t cell = partition * ROW_WIDTH + i;
                assignment->next_cell[cell] = assignment->owners[member].first_cell;
                assignment->owners[member].first_cell = cell;
            }
        }
    }
}

static int compare_u64(const void *one, const void *other) {
    const uint64_t first = *(const uint64_t *)one;
    const uint64_t second = *(const uint64_t *)other;
    return (first > second) - (first < second);
}

void assignment_sort_scratch(struct assignment *assignment, uint32_t count) {
    qsort(assignment->scratch, count, sizeof(*assignment->scratch), compare_u64);
}

bool assignment_open(struct assignment *assignment, struct memory *memory,
                     const struct partition_layout *layout, const struct partition_shares *shares,
                     const uint16_t *previous) {
    const uint32_t peers_max =
        shares->width > 3 ? PARTITION_PEERS_MAX / 2 * (shares->width - 1) : PARTITION_PEERS_MAX;
    *assignment = (struct assignment){
        .shares = shares,
        .previous = previous,
        .partitions = layout->partitions,
        .replicas = layout->replicas,
        .width = shares->width,
        .peers_max = peers_max,
        .keeps_order = layout->keeps_order,
        .is_small = shares->owners <= peers_max + 1,
        .links_capacity = shares->owners < 2 * peers_max ? shares->owners : 2 * peers_max};
    assignment->block_bytes = lay_out(assignment, NULL);
    assignment->block = memory_alloc(memory, assignment->block_bytes, HENGE_MEMORY_RING);
    if (assignment->block == NULL) {
        return false;
    }
    lay_out(assignment, assignment->block);
    set_targets(assignment);
    for (uint32_t i = 0; i < layout->partitions; i++) {
        read_row(assignment, i);
    }
    for (uint32_t i = 0; i < layout->partitions; i++) {
        /* An odd multiplier visits every row once, and thins all groups evenly. */
        struct row *row = &assignment->rows[i * 40503 & (layout->partitions - 1)];
        vacate_repeats(assignment, row);
        if (!assignment->is_small) {
            vacate_surplus(assignment, row);
        }
    }
    for (uint32_t first = 0, end = 1; first < layout->partitions; end++) {
        if (end == layout->partitions ||
            memcmp(&assignment->rows[first], &assignment->rows[end], sizeof(struct row)) != 0) {
            link_run(assignment, first, end - first);
            first = end;
        }
    }
    assignment_list_cells(assignment);
    return true;
}
