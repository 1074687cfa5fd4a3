/* tests/unit/ring/test_partitions.c - seeded properties of the partition assignment. */
#include "base/min_max.h"
#include "base/random.h"
#include "ring/partitions.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>

enum { MEMBERS_MAX = 1100, CELLS_MAX = PARTITIONS_MAX * HENGE_ROUTE_OWNERS_MAX };

static const char *const zones[] = {"a", "b", "c", "d", "e", "f", "g", "h", "i"};

static struct memory memory;
static struct partition_member members[MEMBERS_MAX];
static struct partition_layout layout;
static uint16_t table[CELLS_MAX], former[CELLS_MAX];

struct quality {
    double replicas, primaries, one_down; /* of the busiest member, relative to the mean */
    uint32_t peers, runs;
    uint32_t loads[MEMBERS_MAX];
};

static size_t table_bytes(void) {
    return sizeof(*table) * layout.partitions * layout.replicas;
}

/* A row is uneven if a zone with a member to spare has two owners fewer than another. */
static uint32_t count_uneven_rows(void) {
    enum { ZONES = sizeof(zones) / sizeof(zones[0]) };
    uint32_t sizes[ZONES] = {0}, uneven = 0;
    for (uint32_t i = 0; i < layout.members_count; i++) {
        sizes[*members[i].zone - 'a'] += members[i].weight > 0;
    }
    for (size_t partition = 0; partition < layout.partitions; partition++) {
        const uint16_t *row = &table[partition * layout.replicas];
        uint32_t owners[ZONES] = {0}, most = 0, fewest = layout.replicas;
        for (uint32_t i = 0; i < layout.replicas && row[i] != PARTITION_NO_OWNER; i++) {
            owners[*members[row[i]].zone - 'a']++;
        }
        for (uint32_t zone = 0; zone < ZONES; zone++) {
            most = owners[zone] > most ? owners[zone] : most;
            fewest = owners[zone] < sizes[zone] ? min_of(fewest, owners[zone]) : fewest;
        }
        uneven += most > fewest + 1;
    }
    return uneven;
}

static void check_rules(void) {
    bool spares_members = false;
    uint32_t owners = 0;
    uint32_t zones_used = 0;
    for (uint32_t i = 0; i < layout.members_count; i++) {
        owners += members[i].weight > 0;
        spares_members |= members[i].only_fills;
        zones_used |= members[i].weight > 0 ? 1u << (*members[i].zone - 'a') : 0;
    }
    const uint32_t spread = min_of((uint32_t)__builtin_popcount(zones_used), layout.replicas);
    bool is_valid = true;
    for (size_t cell = 0; cell < (size_t)layout.partitions * layout.replicas && is_valid; cell++) {
        const uint32_t position = (uint32_t)(cell % layout.replicas);
        const uint16_t owner = table[cell];
        is_valid = position >= owners ? owner == PARTITION_NO_OWNER
                                      : owner < layout.members_count && members[owner].weight > 0;
        for (size_t i = cell - position; is_valid && position < owners && i < cell; i++) {
            is_valid = table[i] != owner &&
                       (position >= spread || members[table[i]].zone != members[owner].zone);
        }
    }
    cr_assert(is_valid, "%u owners, %u replicas, %u zones", owners, layout.replicas, spread);
    cr_assert(spares_members || count_uneven_rows() == 0);
}

/* Plans as the coordinator does, and returns the number of replicas that move. */
static uint32_t plan(void) {
    const uint32_t partitions = partitions_needed(&layout);
    if (layout.partitions == 0) {
        memset(table, 0xff, sizeof(*table) * partitions * layout.replicas);
    } else {
        partitions_split(table, layout.replicas, layout.partitions, partitions);
    }
    layout.partitions = partitions;
    memcpy(former, table, table_bytes());
    cr_assert_eq(partitions_assign(&memory, &layout, table), HENGE_OK);
    cr_assert_eq(memory.held_bytes[HENGE_MEMORY_RING], 0);
    check_rules();
    uint32_t moved = 0;
    for (size_t cell = 0; cell < (size_t)partitions * layout.replicas; cell++) {
        bool is_kept = table[cell] == PARTITION_NO_OWNER;
        for (size_t i = 0; i < layout.replicas; i++) {
            is_kept |= former[cell - cell % layout.replicas + i] == table[cell];
        }
        moved += !is_kept;
    }
    return moved;
}

static void resize(uint32_t count, uint32_t zones_count) {
    for (uint32_t i = 0; i < MEMBERS_MAX; i++) {
        members[i] = (struct partition_member){.zone = zones[i % zones_count], .weight = i < count};
    }
    layout.members_count = count > layout.members_count ? count : layout.members_count;
}

static void form(uint32_t count, uint32_t zones_count, uint32_t replicas) {
    memory_init(&memory, NULL);
    layout = (struct partition_layout){.members = members, .replicas = replicas};
    resize(count, zones_count);
    plan();
}

/* Needs at least two replicas, and as many members as replicas. */
static struct quality assess(void) {
    const size_t count = layout.members_count;
    struct quality quality = {0};
    uint32_t primaries[MEMBERS_MAX] = {0};
    uint32_t *pairs = calloc(count * count, sizeof(*pairs)); /* bit 0: peers; above: failovers */
    cr_assert(pairs != NULL);
    for (size_t partition = 0; partition < layout.partitions; partition++) {
        const uint16_t *row = &table[partition * layout.replicas];
        quality.runs += partition == 0 ||
                        memcmp(row - layout.replicas, row, sizeof(*row) * layout.replicas) != 0;
        primaries[row[0]]++;
        pairs[row[1] * count + row[0]] += 2;
        for (size_t i = 0; i < layout.replicas; i++) {
            quality.loads[row[i]]++;
            for (size_t j = 0; j < layout.replicas; j++) {
                pairs[row[i] * count + row[j]] |= i != j;
            }
        }
    }
    double total = 0;
    for (size_t i = 0; i < count; i++) {
        total += members[i].weight;
    }
    for (size_t i = 0; i < count; i++) {
        const double scale =
            members[i].weight > 0 ? total / members[i].weight / layout.partitions : 0;
        uint32_t peers = 0;
        uint32_t inherited = 0;
        for (size_t j = 0; j < count; j++) {
            peers += pairs[i * count + j] & 1;
            inherited = pairs[i * count + j] / 2 > inherited ? pairs[i * count + j] / 2 : inherited;
        }
        quality.peers = peers > quality.peers ? peers : quality.peers;
        quality.replicas = fmax(quality.replicas, quality.loads[i] * scale / layout.replicas);
        quality.primaries = fmax(quality.primaries, primaries[i] * scale);
        quality.one_down = fmax(quality.one_down, (primaries[i] + inherited) * scale);
    }
    free(pairs);
    return quality;
}

/* Unequal zones excuse the part of the replica load that they force. */
static struct quality check_balance(void) {
    const struct quality quality = assess();
    struct partition_limits limits;
    cr_assert_eq(partitions_limits(&memory, &layout, &limits), HENGE_OK);
    cr_assert_leq(quality.peers, PARTITION_PEERS_MAX, "%u peers", quality.peers);
    cr_assert_leq(quality.primaries, 1.05, "primaries: %.3f", quality.primaries);
    cr_assert_leq(quality.replicas, 1.05 * limits.zones_permille / 1000, "replicas: %.3f",
                  quality.replicas);
    return quality;
}

Test(partitions, a_fresh_cluster_is_balanced_and_has_few_peers) {
    static const uint32_t layouts[][2] = {{3, 3},  {4, 1},   {10, 5},  {10, 2}, {32, 4},
                                          {99, 3}, {100, 1}, {100, 4}, {999, 3}};
    for (size_t i = 0; i < sizeof(layouts) / sizeof(layouts[0]); i++) {
        form(layouts[i][0], layouts[i][1], 3);
        const struct quality quality = check_balance();
        cr_assert_leq(quality.replicas, 1.05);
        cr_assert(layouts[i][0] / 10 != 10 || quality.one_down <= 1.15, "%.3f", quality.one_down);
    }
}

Test(partitions, a_small_cluster_has_few_ranges) {
    form(3, 3, 3);
    cr_assert_eq(assess().runs, 6);
}

/* Returns the member's share of the replicas, with three zones and three replicas. */
static double share_of(uint32_t member) {
    double in_zone = 0;
    for (uint32_t i = 0; i < layout.members_count; i++) {
        in_zone += members[i].zone == members[member].zone ? members[i].weight : 0;
    }
    return (double)layout.partitions * members[member].weight / in_zone;
}

/* Sets a weight, and checks the result and, for a join or a drain, the movement. */
static struct quality change(uint32_t member, uint16_t weight) {
    const bool is_reweighting = weight > 0 && members[member].weight > 0;
    members[member].weight = weight;
    layout.members_count = member < layout.members_count ? layout.members_count : member + 1;
    const uint32_t moved = plan();
    double held = 0;
    for (size_t cell = 0; cell < (size_t)layout.partitions * layout.replicas; cell++) {
        held += former[cell] == member;
    }
    const double minimum = fabs(share_of(member) - held);
    cr_assert(is_reweighting || moved <= 1.25 * minimum, "%u for %.1f", moved, minimum);
    return check_balance();
}

Test(partitions, random_changes_keep_the_balance_and_move_little, TIER_CI_SANITIZED_LONG) {
    struct random random = random_of_seed(43);
    form(100, 3, 3);
    for (uint32_t i = 0; i < 120; i++) {
        const uint32_t member = (uint32_t)random_below(&random, 120);
        const uint16_t weight = (uint16_t)random_below(&random, 4);
        if (weight != members[member].weight) {
            const double one_down = change(member, weight).one_down;
            cr_assert_leq(one_down, 1.15, "change %u: %.3f", i, one_down);
        }
    }
}

Test(partitions, a_cluster_grows_and_shrinks_one_member_at_a_time, TIER_CI_SANITIZED_LONG) {
    form(3, 3, 3);
    for (uint32_t i = 3; i < 64; i++) {
        change(i, 1);
    }
    for (uint32_t i = 64; i-- > 3;) {
        change(i, 0);
    }
}

Test(partitions, many_members_join_and_leave_together) {
    static const uint32_t sizes[] = {30, 60, 240, 300, 150, 9};
    form(3, 3, 3);
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        resize(sizes[i], 3);
        plan();
        check_balance();
    }
}

Test(partitions, a_small_increase_in_weight_takes_effect) {
    form(99, 3, 3);
    for (uint32_t i = 0; i < 99; i++) {
        members[i].weight = 4;
    }
    const double load = change(7, 5).loads[7];
    cr_assert_geq(load, 0.95 * share_of(7));
}

/* Any layout may follow any table, including one that is not an earlier result. */
Test(partitions, every_result_obeys_the_rules_and_is_reproducible) {
    static uint16_t again[CELLS_MAX];
    static const uint16_t weights[] = {0, 0, 1, 1, 2, 3, 100, UINT16_MAX};
    memory_init(&memory, NULL);
    for (uint64_t seed = 0; seed < 600; seed++) {
        struct random random = random_of_seed(seed);
        const uint64_t zones_count = 1 + random_below(&random, seed % 3 == 0 ? 9 : 3);
        const uint64_t weights_count = 3 + random_below(&random, 6);
        if (seed % 4 == 0) {
            layout = (struct partition_layout){
                .members = members,
                .members_count = (uint32_t)random_below(&random, seed % 32 == 0 ? 150 : 14),
                .replicas = 1 + (uint32_t)random_below(&random, HENGE_ROUTE_OWNERS_MAX),
                .partitions = 1u << random_below(&random, 9)};
            for (size_t i = 0; i < table_bytes() / sizeof(*table); i++) {
                table[i] = (uint16_t)(random_below(&random, layout.members_count + 3) - 1);
            }
        }
        for (uint32_t i = 0; i < layout.members_count; i++) {
            if (seed % 2 == 0 || random_below(&random, 4) == 0) {
                members[i].zone = zones[random_below(&random, zones_count)];
                members[i].weight = weights[random_below(&random, weights_count)];
            }
            members[i].only_fills = seed % 5 == 0 && i % 2 == 0;
        }
        memcpy(again, table, table_bytes());
        cr_assert_eq(partitions_assign(&memory, &layout, table), HENGE_OK);
        check_rules();
        cr_assert_eq(partitions_assign(&memory, &layout, again), HENGE_OK);
        cr_assert(memcmp(table, again, table_bytes()) == 0, "seed %u", (unsigned)seed);
    }
}

Test(partitions, a_failed_call_leaves_the_table_unchanged) {
    form(5, 3, 3);
    members[0].weight = 0;
    memcpy(former, table, table_bytes());
    struct partition_layout invalid[] = {layout, layout, layout, layout, layout};
    invalid[0].replicas = 0;
    invalid[1].replicas = HENGE_ROUTE_OWNERS_MAX + 1;
    invalid[2].partitions = 0;
    invalid[3].partitions = 24;
    invalid[4].partitions = 2 * PARTITIONS_MAX;
    for (size_t i = 0; i < sizeof(invalid) / sizeof(invalid[0]); i++) {
        cr_assert_eq(partitions_assign(&memory, &invalid[i], table), HENGE_INVALID);
    }
    for (int64_t allocations = 0; allocations < 2; allocations++) {
        memory_fail_after(&memory, allocations);
        cr_assert_eq(partitions_assign(&memory, &layout, table), HENGE_NO_MEMORY);
        cr_assert_eq(memory.held_bytes[HENGE_MEMORY_RING], 0);
    }
    cr_assert(memcmp(table, former, table_bytes()) == 0);
}

Test(partitions, a_split_keeps_the_owners_of_every_hash) {
    form(7, 3, 3);
    memcpy(former, table, table_bytes());
    partitions_split(table, 3, layout.partitions, 4 * layout.partitions);
    for (size_t i = 0; i < (size_t)4 * layout.partitions; i++) {
        cr_assert(memcmp(&table[i * 3], &former[i / 4 * 3], 3 * sizeof(*table)) == 0);
    }
}

Test(partitions, limits_state_the_unavoidable_imbalance) {
    struct partition_limits limits;
    form(9, 3, 3);
    cr_assert_eq(partitions_limits(&memory, &layout, &limits), HENGE_OK);
    cr_assert(limits.zones == 3 && limits.zones_permille == 1000);

    /* The only member of its zone holds every partition, instead of 3/7 of them. */
    members[2].weight = members[5].weight = 0;
    plan();
    cr_assert_eq(partitions_limits(&memory, &layout, &limits), HENGE_OK);
    cr_assert_eq(limits.zones_permille, 2334);
    cr_assert_float_eq(assess().replicas, 7.0 / 3, 1e-9);

    /* One of seven members is the primary of two partitions out of eight. */
    layout.partitions = 8;
    cr_assert_eq(partitions_limits(&memory, &layout, &limits), HENGE_OK);
    cr_assert_eq(limits.rounding_permille, 1750);
}

/* Adds members one at a time. Returns the number of replicas that moved to other members. */
static uint32_t moves_beside_joins(bool only_fill) {
    uint32_t others = 0;
    form(4, 1, 3);
    for (uint32_t count = 5; count <= 40; count++) {
        resize(count, 1);
        for (uint32_t i = 0; i + 1 < count; i++) {
            members[i].only_fills = only_fill;
        }
        const uint32_t moved = plan();
        const uint32_t load = assess().loads[count - 1];
        cr_assert_gt(load * count, layout.partitions * 3 / 2, "the joiner has half its share");
        others += moved - load;
    }
    return others;
}

Test(partitions, a_join_can_spare_the_other_members, TIER_CI) {
    cr_expect_gt(moves_beside_joins(false), 0);
    cr_expect_eq(moves_beside_joins(true), 0);
}

static void check_replica_load(void) {
    struct partition_limits limits;
    cr_assert_eq(partitions_limits(&memory, &layout, &limits), HENGE_OK);
    const double load = assess().replicas;
    cr_expect_leq(load, 1.05 * limits.zones_permille / 1000, "%u members, %u replicas: %.3f",
                  layout.members_count, layout.replicas, load);
}

Test(partitions, more_replicas_than_zones_stay_even_and_balanced, TIER_CI_SANITIZED_LONG) {
    static const uint32_t layouts[][3] = {{9, 3, 5},  {30, 3, 5}, {300, 3, 5}, {20, 2, 4},
                                          {20, 2, 5}, {30, 3, 6}, {31, 3, 7},  {24, 5, 8}};
    struct random random = random_of_seed(5);
    for (size_t i = 0; i < sizeof(layouts) / sizeof(layouts[0]); i++) {
        form(layouts[i][0], layouts[i][1], layouts[i][2]);
        check_replica_load();
        for (uint16_t step = 0; step < 6; step++) {
            members[random_below(&random, layout.members_count)].weight = step % 3;
            plan();
            check_replica_load();
        }
    }
}

/* Three of five owners share a zone in every other row, as earlier releases allowed. */
static void form_uneven(uint32_t count) {
    static const uint32_t offsets[2][5] = {{0, 1, 2, 3, 4}, {0, 1, 2, 3, 6}};
    form(count, 3, 5);
    for (uint32_t cell = 0; cell < layout.partitions * 5; cell++) {
        table[cell] = (uint16_t)((cell / 10 + offsets[cell / 5 % 2][cell % 5]) % count);
    }
    cr_assert_eq(count_uneven_rows(), layout.partitions / 2);
}

Test(partitions, evening_out_a_table_moves_about_one_replica_per_uneven_row) {
    static const uint32_t sizes[] = {9, 30, 120};
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        form_uneven(sizes[i]);
        cr_expect_leq(plan(), 1.25 * layout.partitions / 2);
        check_replica_load();
    }
}

Test(partitions, a_join_that_spares_the_other_members_does_not_even_out_their_rows) {
    form_uneven(30);
    resize(31, 3);
    for (uint32_t i = 0; i < 30; i++) {
        members[i].only_fills = true;
    }
    const uint32_t moved = plan();
    cr_assert(moved > 0 && moved == assess().loads[30]);
    cr_assert_leq(count_uneven_rows(), layout.partitions / 2);
}
