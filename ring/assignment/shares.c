/* ring/assignment/shares.c - divides replicas and primaries among members by water-filling.
 *
 * A level is a number of replicas per unit of weight. A member holds at most one replica of each
 * partition. A zone holds the quota's depth or one fewer, if it has the members for that. The level
 * rises until the zones hold all replicas, and each zone then divides its part likewise. */
#include "ring/assignment/shares.h"
#include <stdlib.h>
#include <string.h>

enum {
    LEVEL_SHIFT = 16, /* a level has this many more fractional bits than a share */
    WEIGHT_RATIO_MAX = 4
};

struct filling {
    struct member_share *members; /* sorted by zone */
    uint32_t count;
    uint64_t member_max, zone_min, zone_max;
};

static uint64_t clamp(uint64_t value, uint64_t low, uint64_t high) {
    return value < low ? low : value > high ? high : value;
}

static uint32_t zone_end(const struct filling *filling, uint32_t first) {
    uint32_t end = first;
    while (end < filling->count && filling->members[end].zone == filling->members[first].zone) {
        end++;
    }
    return end;
}

static uint64_t member_holds(const struct filling *filling, uint32_t index, uint64_t level) {
    return clamp(level * filling->members[index].weight >> LEVEL_SHIFT, 1, filling->member_max);
}

static uint64_t all_hold(const struct filling *filling, uint64_t level) {
    uint64_t total = 0;
    uint64_t in_zone = 0;
    uint64_t capacity = 0;
    for (uint32_t i = 0; i < filling->count; i++) {
        in_zone += member_holds(filling, i, level);
        capacity += filling->member_max;
        if (i + 1 == filling->count || filling->members[i + 1].zone != filling->members[i].zone) {
            total += clamp(in_zone, clamp(filling->zone_min, 0, capacity), filling->zone_max);
            in_zone = capacity = 0;
        }
    }
    return total;
}

/* Returns the lowest level at which the members hold `total`. */
static uint64_t level_for(const struct filling *filling, uint64_t total) {
    uint64_t low = 0;
    uint64_t high = filling->member_max << LEVEL_SHIFT;
    while (low < high) {
        const uint64_t middle = low + (high - low) / 2;
        if (all_hold(filling, middle) >= total) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

static void divide(struct partition_shares *shares, uint32_t partitions) {
    const uint64_t all = (uint64_t)partitions * SHARE_ONE;
    const uint32_t depth = shares->quota.depth;
    const uint32_t least = shares->is_relaxed ? 1 : depth - !shares->are_zones_fixed;
    const struct filling cluster = {.members = shares->by_zone,
                                    .count = shares->owners,
                                    .member_max = all,
                                    .zone_min = all * least,
                                    .zone_max = all * depth};
    const uint64_t level = level_for(&cluster, all * shares->width);
    for (uint32_t first = 0; first < cluster.count; first = zone_end(&cluster, first)) {
        struct filling zone = cluster;
        zone.members += first;
        zone.count = zone_end(&cluster, first) - first;
        const uint64_t in_zone = all_hold(&zone, level);
        zone.zone_min = 0;
        const uint64_t zone_level = level_for(&zone, in_zone);
        for (uint32_t i = 0; i < zone.count; i++) {
            struct member_share *share = &zone.members[i];
            share->replicas = (uint32_t)member_holds(&zone, i, zone_level);
            share->primaries = (uint32_t)clamp(all * share->weight / shares->weight, 1, all);
            shares->of[share->member] = *share;
        }
    }
}

static int compare_by_zone(const void *one, const void *other) {
    const struct member_share *first = one;
    const struct member_share *second = other;
    const int order = strcmp(first->zone_name, second->zone_name);
    return order != 0 ? order : first->member - second->member;
}

/* Numbers the zones, and derives the rules for a row from their sizes. */
static void describe_zones(struct partition_shares *shares) {
    struct zone_rounds rounds = {{0}};
    for (uint32_t i = 0, first = 0; i < shares->owners; i++) {
        struct member_share *share = &shares->by_zone[i];
        if (i == 0 || strcmp(share->zone_name, share[-1].zone_name) != 0) {
            shares->zones++;
            first = i;
        }
        share->zone = (uint16_t)(shares->zones - 1);
        rounds.sizes[zone_round_of(i - first)]++;
    }
    shares->spread = (uint32_t)clamp(shares->zones, 0, shares->width);
    shares->quota = zone_quota_of(&rounds, shares->width);
    shares->are_zones_fixed = shares->quota.deepest_zones == rounds.sizes[shares->quota.depth - 1];
}

static bool is_valid(const struct partition_layout *layout) {
    return layout->members_count < PARTITION_NO_OWNER && layout->replicas >= 1 &&
           layout->replicas <= HENGE_ROUTE_OWNERS_MAX && layout->partitions >= 1 &&
           layout->partitions <= PARTITIONS_MAX &&
           (layout->partitions & (layout->partitions - 1)) == 0;
}

enum henge_status partition_shares_compute(struct memory *memory,
                                           const struct partition_layout *layout,
                                           struct partition_shares *shares_out) {
    if (!is_valid(layout)) {
        return HENGE_INVALID;
    }
    struct partition_shares shares = {.members_count = layout->members_count};
    shares.of = memory_alloc_array(memory, 2 * (size_t)shares.members_count, sizeof(*shares.of),
                                   HENGE_MEMORY_RING);
    if (shares.of == NULL) {
        return HENGE_NO_MEMORY;
    }
    shares.by_zone = shares.of + shares.members_count;
    for (uint32_t i = 0; i < layout->members_count; i++) {
        const struct partition_member *member = &layout->members[i];
        if (member->weight > 0) {
            shares.by_zone[shares.owners++] =
                (struct member_share){.zone_name = member->zone != NULL ? member->zone : "",
                                      .member = (uint16_t)i,
                                      .weight = member->weight,
                                      .only_fills = member->only_fills,
                                      .is_filling = member->is_filling};
            shares.weight += member->weight;
            shares.spares_members |= member->only_fills;
        }
    }
    qsort(shares.by_zone, shares.owners, sizeof(*shares.by_zone), compare_by_zone);
    shares.width = (uint32_t)clamp(shares.owners, 0, layout->replicas);
    describe_zones(&shares);
    if (shares.weight > 0) {
        divide(&shares, layout->partitions);
    }
    *shares_out = shares;
    return HENGE_OK;
}

void partition_shares_relax(struct partition_shares *shares, uint32_t partitions) {
    shares->is_relaxed = true;
    shares->are_zones_fixed = false;
    shares->quota = (struct zone_quota){.depth = shares->width - shares->spread + 1,
                                        .deepest_zones = shares->width};
    divide(shares, partitions);
}

void partition_shares_release(struct memory *memory, struct partition_shares *shares) {
    memory_release(memory, shares->of, 2 * (size_t)shares->members_count * sizeof(*shares->of),
                   HENGE_MEMORY_RING);
}

uint32_t partition_shares_rounding(const struct partition_shares *shares, uint32_t partitions) {
    uint32_t low = 1000;
    uint32_t high = 1000 + 1000 * shares->owners / partitions + (shares->owners > 0);
    while (low < high) {
        const uint32_t middle = low + (high - low) / 2;
        uint64_t total = 0;
        for (uint32_t i = 0; i < shares->owners; i++) {
            total +=
                (uint64_t)partitions * shares->by_zone[i].weight * middle / (shares->weight * 1000);
        }
        if (total >= partitions) {
            high = middle;
        } else {
            low = middle + 1;
        }
    }
    return low;
}

enum henge_status partitions_limits(struct memory *memory, const struct partition_layout *layout,
                                    struct partition_limits *limits_out) {
    struct partition_shares shares;
    const enum henge_status status = partition_shares_compute(memory, layout, &shares);
    if (status != HENGE_OK) {
        return status;
    }
    *limits_out = (struct partition_limits){
        .zones = shares.zones,
        .zones_permille = 1000,
        .rounding_permille = partition_shares_rounding(&shares, layout->partitions)};
    for (uint32_t i = 0; i < shares.owners; i++) {
        /* One unit is subtracted because the share was rounded. */
        const struct member_share *share = &shares.by_zone[i];
        const uint64_t fair = ((uint64_t)share->primaries + 1) * shares.width;
        const uint64_t load = ((uint64_t)(share->replicas - 1) * 1000 + fair - 1) / fair;
        limits_out->zones_permille = (uint32_t)clamp(load, limits_out->zones_permille, UINT32_MAX);
    }
    partition_shares_release(memory, &shares);
    return HENGE_OK;
}

uint32_t partitions_needed(const struct partition_layout *layout) {
    uint64_t owners = 0;
    uint64_t total = 0;
    uint64_t lightest = UINT16_MAX;
    for (uint32_t i = 0; i < layout->members_count; i++) {
        const uint16_t weight = layout->members[i].weight;
        owners += weight > 0;
        total += weight;
        lightest = weight > 0 && weight < lightest ? weight : lightest;
    }
    /* The lightest member needs enough too, but an outlier must not inflate the table. */
    const uint64_t units = clamp(total / lightest, owners, owners * WEIGHT_RATIO_MAX);
    uint32_t partitions = layout->partitions > 0 ? layout->partitions : 1;
    while (partitions < PARTITIONS_MAX && partitions < units * PARTITIONS_PER_MEMBER) {
        partitions *= 2;
    }
    return partitions;
}

void partitions_split(uint16_t *table, uint32_t replicas, uint32_t from, uint32_t to) {
    for (size_t row = to; row-- > 0;) {
        memmove(&table[row * replicas], &table[row / (to / from) * replicas],
                replicas * sizeof(*table));
    }
}
