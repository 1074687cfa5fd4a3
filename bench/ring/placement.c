/* bench/ring/placement.c - compares partitions with the token ring: peers, load, movement and cost.
 *
 * Keys have three replicas. A cluster starts with members of weight 1 ("fresh"), goes through
 * random joins, drains and weight changes, and has its zones made equal again ("after"). There are
 * three zones, except that 10 members have five, because they do not divide into three. Each value
 * is for partitions, and its reference is the ring with 100 virtual nodes per unit of weight.
 *
 * - peers: the most members with which one member shares keys
 * - fatal pairs: the pairs of members whose failure leaves some key without a quorum
 * - primaries, replicas: the busiest member's load, relative to its weighted share
 * - one down: the same for primaries, for the worst choice of one failed member
 * - moved: the worst change of its kind, relative to what the changed member must gain or lose.
 *   The ring is measured at about 30 of the changes, and partitions at all of them
 * - planning: the median and the slowest change
 * - record: its size with a change in progress, a full history and the most fences
 * - lookup: the latency of henge_ring_owner_hash, also compared with one load from a table that has
 *   two bytes per partition; and that of henge_view_primary, with its fencing token
 *
 * Exit codes: 0 printed, 1 failed, 2 usage. */
#include "bench/common/report.h"
#include "bench/ring/placement_fleet.h"
#include "bench/ring/placement_lookup.h"
#include "ring/assignment/shares.h"
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

enum { ROWS_MAX = 4 * 24, CHANGES_MAX = 100000, RING_SAMPLES = 30, WEIGHT_MAX = 16 };
enum { PEERS, FATAL_PAIRS, PRIMARIES, REPLICAS, ONE_DOWN, QUALITIES };

struct options {
    size_t members, zones, changes, weight_max;
};

struct table {
    struct report_row rows[ROWS_MAX];
    size_t count;
};

/* A range, by its first two owners. */
struct succession {
    uint16_t first, second;
    double width;
};

struct tally {
    double primaries[FLEET_SLOTS], replicas[FLEET_SLOTS];
    uint32_t peers[FLEET_SLOTS];
    uint8_t are_peers[FLEET_SLOTS][FLEET_SLOTS / 8];
};

static struct report_row *add_row(struct table *table, const struct fleet *fleet, const char *name,
                                  const char *unit, double value, double of_ring) {
    struct report_row *row = &table->rows[table->count++];
    *row = (struct report_row){.name = name,
                               .n = fleet->size,
                               .unit = unit,
                               .value = value,
                               .low = value,
                               .high = value,
                               .reference = of_ring > 0 ? "ring" : NULL,
                               .reference_value = of_ring,
                               .ratio = REPORT_TIMES_AS_LONG};
    return row;
}

static int compare_successions(const void *one, const void *other) {
    const struct succession *left = one;
    const struct succession *right = other;
    return left->first != right->first ? left->first - right->first : left->second - right->second;
}

static struct succession count_range(const struct henge_ring *ring, size_t index,
                                     struct tally *tally) {
    struct henge_ring_range range;
    uint16_t owners[FLEET_REPLICAS];
    if (henge_ring_range_at(ring, index, &range) != HENGE_OK ||
        henge_ring_walk(ring, range.until, FLEET_REPLICAS, owners) != FLEET_REPLICAS) {
        fleet_fail("a range has too few owners");
    }
    const double width = ldexp((double)(range.until - range.after), -64);
    tally->primaries[owners[0]] += width;
    for (size_t i = 0; i < FLEET_REPLICAS; i++) {
        tally->replicas[owners[i]] += width / FLEET_REPLICAS;
        for (size_t j = 0; j < FLEET_REPLICAS; j++) {
            uint8_t *bits = &tally->are_peers[owners[i]][owners[j] / 8];
            tally->peers[owners[i]] += i != j && (*bits >> owners[j] % 8 & 1) == 0;
            *bits |= (uint8_t)(1u << owners[j] % 8);
        }
    }
    return (struct succession){owners[0], owners[1], width};
}

/* Reads both placements through the same public functions. */
static void assess(struct fleet *fleet, bool is_partitioned, double values[QUALITIES]) {
    struct henge_ring *ring = fleet_ring(fleet, is_partitioned, HENGE_RING_NEXT);
    const size_t count = henge_ring_points_count(ring);
    struct tally *tally = fleet_allocate(1, sizeof(*tally));
    struct succession *ranges = fleet_allocate(count, sizeof(*ranges));
    for (size_t i = 0; i < count; i++) {
        ranges[i] = count_range(ring, i, tally);
    }
    double total = 0;
    double members = 0;
    for (uint32_t i = 0; i < fleet->layout.members_count; i++) {
        total += fleet->members[i].weight;
        members += fleet->members[i].weight > 0;
    }
    for (uint32_t i = 0; i < fleet->layout.members_count; i++) {
        const double scale = fleet->members[i].weight > 0 ? total / fleet->members[i].weight : 0;
        values[PEERS] = fmax(values[PEERS], tally->peers[i]);
        values[FATAL_PAIRS] += 100.0 * tally->peers[i] / (members * (members - 1));
        values[PRIMARIES] = fmax(values[PRIMARIES], tally->primaries[i] * scale);
        values[REPLICAS] = fmax(values[REPLICAS], tally->replicas[i] * scale);
    }
    qsort(ranges, count, sizeof(*ranges), compare_successions);
    double inherited = 0;
    for (size_t i = 0; i < count; i++) {
        const uint16_t second = ranges[i].second;
        inherited = i > 0 && compare_successions(&ranges[i - 1], &ranges[i]) == 0 ? inherited : 0;
        inherited += ranges[i].width;
        values[ONE_DOWN] = fmax(values[ONE_DOWN], (tally->primaries[second] + inherited) * total /
                                                      fleet->members[second].weight);
    }
    free(ranges);
    free(tally);
    ring_destroy(&fleet->memory, ring);
}

static void report_quality(struct table *table, struct fleet *fleet, bool is_fresh) {
    static const char *const names[QUALITIES][3] = {
        {"after: peers", "fresh: peers", "members"},
        {"after: fatal pairs", "fresh: fatal pairs", "%"},
        {"after: primaries", "fresh: primaries", "of share"},
        {"after: replicas", "fresh: replicas", "of share"},
        {"after: primaries, one down", "fresh: primaries, one down", "of share"}};
    double of_partitions[QUALITIES] = {0};
    double of_ring[QUALITIES] = {0};
    assess(fleet, true, of_partitions);
    assess(fleet, false, of_ring);
    for (size_t i = 0; i < QUALITIES; i++) {
        add_row(table, fleet, names[i][is_fresh], names[i][2], of_partitions[i], of_ring[i]);
    }
}

/* The changed member's share of the hash space, as the zones allow. */
static double share_after(struct fleet *fleet) {
    struct partition_shares shares;
    if (partition_shares_compute(&fleet->memory, &fleet->layout, &shares) != HENGE_OK) {
        fleet_fail("out of memory");
    }
    const double share = shares.of[fleet->changed].replicas;
    partition_shares_release(&fleet->memory, &shares);
    return share / SHARE_ONE / fleet->layout.partitions;
}

static double moved_by_partitions(const struct fleet *fleet, double share) {
    double moved = 0;
    double held = 0;
    for (size_t i = 0; i < (size_t)fleet->layout.partitions * FLEET_REPLICAS; i++) {
        const uint16_t *former = &fleet->former_table[i - i % FLEET_REPLICAS];
        const uint16_t owner = fleet->table[i];
        moved += owner != former[0] && owner != former[1] && owner != former[2];
        held += fleet->former_table[i] == fleet->changed;
    }
    return moved / fmax(1, fabs(share * fleet->layout.partitions - held));
}

static double moved_by_ring(struct fleet *fleet, double share) {
    struct henge_ring *before = fleet_ring(fleet, false, HENGE_RING_CURRENT);
    struct henge_ring *after = fleet_ring(fleet, false, HENGE_RING_NEXT);
    struct henge_ring_diff_sum sum;
    if (henge_ring_diff(before, after, FLEET_REPLICAS, NULL, 0, &sum) != HENGE_OK) {
        fleet_fail("cannot compare two rings");
    }
    double held = 0;
    for (size_t i = 0; fleet->former_weight > 0 && i < henge_ring_points_count(before); i++) {
        struct henge_ring_range range;
        struct henge_route route;
        if (henge_ring_range_at(before, i, &range) == HENGE_OK &&
            henge_ring_owners(before, range.until, FLEET_REPLICAS, &route) == HENGE_OK &&
            henge_route_has(&route, fleet->changed)) {
            held += ldexp((double)(range.until - range.after), -64);
        }
    }
    ring_destroy(&fleet->memory, before);
    ring_destroy(&fleet->memory, after);
    return sum.copies / fmax(1.0 / fleet->layout.partitions, fabs(share - held));
}

static void report_changes(struct table *table, struct fleet *fleet, size_t changes) {
    static const char *const names[] = {"moved by a join, worst", "moved by a drain, worst"};
    double of_partitions[2] = {0};
    double of_ring[2] = {0};
    double *times = fleet_allocate(changes, sizeof(*times));
    size_t next_sample[2] = {0};
    for (size_t i = 0; i < changes; i++) {
        const enum fleet_change change = fleet_change(fleet);
        times[i] = fleet->planning_ms;
        if (change == FLEET_WEIGHT) {
            continue;
        }
        const double share = share_after(fleet);
        of_partitions[change] = fmax(of_partitions[change], moved_by_partitions(fleet, share));
        if (i >= next_sample[change]) {
            of_ring[change] = fmax(of_ring[change], moved_by_ring(fleet, share));
            next_sample[change] += 2 * changes / RING_SAMPLES;
        }
    }
    for (size_t i = 0; i < 2; i++) {
        if (of_partitions[i] > 0) {
            add_row(table, fleet, names[i], "of minimum", of_partitions[i], of_ring[i]);
        }
    }
    report_set_samples(add_row(table, fleet, "planning a change", "ms", 0, 0), times, changes);
    add_row(table, fleet, "planning a change, slowest", "ms", times[changes - 1], 0);
    free(times);
}

static double record_kilobytes(struct fleet *fleet, bool is_partitioned) {
    struct topology_record record;
    uint8_t *bytes = NULL;
    size_t size = 0;
    fleet_record(fleet, is_partitioned, &record);
    if (topology_record_encode(&fleet->memory, &record, &bytes, &size) != HENGE_OK) {
        const char *problem = topology_record_problem(&record);
        fleet_fail(problem != NULL ? problem : "the record is too large, or memory ran out");
    }
    memory_release(&fleet->memory, bytes, size, HENGE_MEMORY_RING);
    return (double)size / 1000;
}

static void report_size(struct table *table, const struct options *options, size_t members) {
    const size_t zones = options->zones > 0 ? options->zones : members == 10 ? 5 : 3;
    struct fleet *fleet =
        fleet_create((uint32_t)members, (uint32_t)zones, (uint32_t)options->weight_max, members);
    report_quality(table, fleet, true);
    add_row(table, fleet, "fresh: planning", "ms", fleet->planning_ms, 0);
    report_changes(table, fleet, options->changes);
    fleet_equalize_zones(fleet);
    report_quality(table, fleet, false);
    add_row(table, fleet, "after: partitions", "partitions", fleet->layout.partitions, 0);
    add_row(table, fleet, "after: record", "kB", record_kilobytes(fleet, true),
            record_kilobytes(fleet, false));
    placement_time_lookups(fleet, &table->rows[table->count]);
    table->count += PLACEMENT_LOOKUP_ROWS;
    free(fleet);
}

static const char help[] =
    "usage: henge bench placement [--all] [--json] [--members N] [--zones N] [--changes N] [--weight N]\n\n"
    "Compares partitions with the token ring, on a fresh cluster and after random changes: peers\n"
    "per member, load, data movement, planning time, record size and lookup time. The results are\n"
    "explained at the top of bench/ring/placement.c.\n\n"
    "  --all        show every result, not only the main ones\n"
    "  --json       print one JSON object instead of the table\n"
    "  --members N  one cluster size, 4..5000 (10, 100, 1000 and 5000)\n"
    "  --zones N    1..16 (3, but 5 for 10 members)\n"
    "  --changes N  random joins, drains and weight changes, 1..100000 (1000)\n"
    "  --weight N   the highest weight that a change gives a member, 1..16 (3)\n"
    "  --help       show this help\n";

static const struct report_headline headlines[] = {
    {"fresh: peers", "Members that share keys with one", "the ring"},
    {"fresh: replicas", "Busiest member, new cluster", "the ring"},
    {"after: replicas", "Busiest member, after the changes", "the ring"},
    {"moved by a join, worst", "Moved by the worst join", "the ring"},
    {"lookup", "Lookup", "the ring"},
    {0}};

static const struct label labels[] = {
    {"fresh: *", "new cluster: *"},
    {"after: *", "after the changes: *"},
    {"peers", "most peers of a member"},
    {"fatal pairs", "pairs of failures that lose a quorum"},
    {"primaries", "highest primary load"},
    {"replicas", "highest replica load"},
    {"primaries, one down", "highest primary load with one member down"},
    {"planning", "planning time"},
    {"record", "record size"},
    {"moved by a *, worst", "data moved by the worst *"},
    {"lookup, against one load", "lookup"},
    {0},
};

int main(int argc, char **argv) {
    bool json = false;
    struct options options = {.changes = 1000, .weight_max = 3};
    const struct report_number numbers[] = {{"members", &options.members, FLEET_MEMBERS_MAX},
                                            {"zones", &options.zones, FLEET_ZONES_MAX},
                                            {"changes", &options.changes, CHANGES_MAX},
                                            {"weight", &options.weight_max, WEIGHT_MAX},
                                            {0}};
    const int code = report_options(argc, argv, "placement", help, numbers, &json);
    if (code >= 0) {
        return code;
    }
    report_set_headlines(headlines);
    report_set_labels(labels);
    if (options.members > 0 && options.members <= FLEET_REPLICAS) {
        fprintf(stderr, "henge bench placement: --members must be at least 4\n");
        return 2;
    }
    static const size_t sizes[] = {10, 100, 1000, FLEET_MEMBERS_MAX};
    static struct table table;
    report_pin();
    for (size_t i = 0; i < (options.members > 0 ? 1 : sizeof(sizes) / sizeof(sizes[0])); i++) {
        report_size(&table, &options, options.members > 0 ? options.members : sizes[i]);
    }
    report_print("placement", "members", table.rows, table.count, json);
    return 0;
}
