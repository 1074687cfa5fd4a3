/* bench/ring/placement_fleet.c - see placement_fleet.h. */
#include "bench/ring/placement_fleet.h"
#include "base/clock.h"
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { VNODES = 100, EPOCH = 1000000 };

static char zone_names[FLEET_ZONES_MAX][16];

[[noreturn]] void fleet_fail(const char *what) {
    fprintf(stderr, "henge bench placement: %s\n", what);
    exit(1); /* NOLINT(concurrency-mt-unsafe): there is one thread */
}

void *fleet_allocate(size_t count, size_t size) {
    void *block = calloc(count, size);
    if (block == NULL) {
        fleet_fail("out of memory");
    }
    return block;
}

/* Does what the coordinator does for a change. */
static void plan(struct fleet *fleet) {
    const uint64_t start_ns = clock_monotonic_ns();
    const uint32_t partitions = partitions_needed(&fleet->layout);
    if (fleet->layout.partitions == 0) {
        memset(fleet->table, 0xff, sizeof(fleet->table));
    } else if (partitions > fleet->layout.partitions) {
        partitions_split(fleet->table, FLEET_REPLICAS, fleet->layout.partitions, partitions);
    }
    fleet->layout.partitions = partitions;
    memcpy(fleet->former_table, fleet->table, sizeof(uint16_t) * FLEET_REPLICAS * partitions);
    if (partitions_assign(&fleet->memory, &fleet->layout, fleet->table) != HENGE_OK) {
        fleet_fail("out of memory");
    }
    fleet->planning_ms = (double)(clock_monotonic_ns() - start_ns) / 1e6;
}

static void set_weight(struct fleet *fleet, uint32_t member, uint64_t weight) {
    fleet->changed = member;
    fleet->former_weight = fleet->members[member].weight;
    fleet->members[member].weight = (uint16_t)weight;
    plan(fleet);
}

/* Returns an unused index, with weight 0. */
static uint32_t add_member(struct fleet *fleet, uint32_t zone) {
    uint32_t member = 0;
    while (member < fleet->layout.members_count && fleet->members[member].weight > 0) {
        member++;
    }
    fleet->layout.members_count += member == fleet->layout.members_count;
    fleet->members[member].zone = zone_names[zone];
    fleet->zone_of[member] = (uint8_t)zone;
    /* Names are in index order, as the roster requires, and give each member new tokens. */
    snprintf(fleet->names[member], sizeof(fleet->names[member]), "n%04u-%04x", member % 10000,
             (unsigned)random_below(&fleet->random, 1 << 16));
    return member;
}

struct fleet *fleet_create(uint32_t size, uint32_t zones, uint32_t weight_max, uint64_t seed) {
    struct fleet *fleet = fleet_allocate(1, sizeof(*fleet));
    memory_init(&fleet->memory, NULL);
    fleet->random = random_of_seed(seed);
    fleet->size = size;
    fleet->zones = zones;
    fleet->weight_max = weight_max;
    fleet->layout =
        (struct partition_layout){.members = fleet->members, .replicas = FLEET_REPLICAS};
    for (unsigned zone = 0; zone < FLEET_ZONES_MAX; zone++) {
        snprintf(zone_names[zone], sizeof(zone_names[zone]), "zone-%u", zone);
    }
    for (uint32_t i = 0; i < size; i++) {
        fleet->members[add_member(fleet, i % zones)].weight = 1;
    }
    plan(fleet);
    fleet->former_weight = 1;
    memcpy(fleet->former_table, fleet->table, sizeof(fleet->table));
    return fleet;
}

struct census {
    uint32_t members, lightest, heaviest;
    uint32_t weights[FLEET_ZONES_MAX];
};

static struct census census_of(const struct fleet *fleet) {
    struct census census = {0};
    for (uint32_t i = 0; i < fleet->layout.members_count; i++) {
        census.members += fleet->members[i].weight > 0;
        census.weights[fleet->zone_of[i]] += fleet->members[i].weight;
    }
    for (uint32_t zone = 0; zone < fleet->zones; zone++) {
        census.lightest =
            census.weights[zone] < census.weights[census.lightest] ? zone : census.lightest;
        census.heaviest =
            census.weights[zone] > census.weights[census.heaviest] ? zone : census.heaviest;
    }
    return census;
}

/* Returns a random member of the zone (any zone if it is FLEET_ZONES_MAX) whose weight is at most
 * `weight_max`, or FLEET_SLOTS. */
static uint32_t pick(struct fleet *fleet, uint32_t zone, uint32_t weight_max) {
    uint32_t picked = FLEET_SLOTS;
    uint32_t seen = 0;
    for (uint32_t i = 0; i < fleet->layout.members_count; i++) {
        if (fleet->members[i].weight > 0 && fleet->members[i].weight <= weight_max &&
            (zone == FLEET_ZONES_MAX || fleet->zone_of[i] == zone) &&
            random_below(&fleet->random, ++seen) == 0) {
            picked = i;
        }
    }
    return picked;
}

enum fleet_change fleet_change(struct fleet *fleet) {
    const struct census census = census_of(fleet);
    const uint64_t draw = random_below(&fleet->random, fleet->weight_max > 1 ? 3 : 2);
    if (draw == FLEET_WEIGHT) {
        const uint32_t member = pick(fleet, FLEET_ZONES_MAX, UINT16_MAX);
        const uint64_t step = random_below(&fleet->random, fleet->weight_max - 1);
        set_weight(fleet, member, 1 + (fleet->members[member].weight + step) % fleet->weight_max);
        return FLEET_WEIGHT;
    }
    const uint32_t margin = (fleet->size + 9) / 10;
    if (census.members <= fleet->size - margin || census.members <= FLEET_REPLICAS ||
        (draw == FLEET_JOIN && census.members < fleet->size + margin)) {
        const uint32_t member = add_member(fleet, census.lightest);
        set_weight(fleet, member, 1 + random_below(&fleet->random, fleet->weight_max));
        return FLEET_JOIN;
    }
    set_weight(fleet, pick(fleet, census.heaviest, UINT16_MAX), 0);
    return FLEET_DRAIN;
}

void fleet_equalize_zones(struct fleet *fleet) {
    for (struct census census = census_of(fleet);
         census.weights[census.lightest] < census.weights[census.heaviest] &&
         census.members < FLEET_SLOTS;
         census = census_of(fleet)) {
        uint32_t member = pick(fleet, census.lightest, fleet->weight_max - 1);
        member = member != FLEET_SLOTS ? member : add_member(fleet, census.lightest);
        set_weight(fleet, member, fleet->members[member].weight + 1u);
    }
}

void fleet_record(struct fleet *fleet, bool is_partitioned, struct topology_record *record_out) {
    static struct topology_member members[FLEET_SLOTS];
    static struct topology_fence fences[TOPOLOGY_FENCES_MAX];
    static struct topology_history history[TOPOLOGY_HISTORY_MAX];
    const uint32_t ranges = is_partitioned ? fleet->layout.partitions : fleet->size * VNODES;
    const bool is_changing = fleet->former_weight != fleet->members[fleet->changed].weight;
    struct topology_record record = {
        .cluster_id = 1,
        .epoch = EPOCH,
        .rings_epoch = EPOCH,
        .change_epoch = is_changing ? EPOCH : 0,
        .replicas = FLEET_REPLICAS,
        .members = members,
        .fences = fences,
        .fences_count = ranges < TOPOLOGY_FENCES_MAX ? ranges : TOPOLOGY_FENCES_MAX,
        .history = history,
        .history_count = TOPOLOGY_HISTORY_MAX,
        .is_partitioned = is_partitioned};
    for (uint32_t i = 0; i < fleet->layout.members_count; i++) {
        const uint16_t weight = fleet->members[i].weight;
        members[record.members_count++] =
            (struct topology_member){.name = fleet->names[i],
                                     .zone = fleet->members[i].zone,
                                     .vnodes = VNODES,
                                     .weight = i == fleet->changed ? fleet->former_weight : weight,
                                     .next_weight = weight,
                                     .table_id = is_partitioned ? (uint16_t)i : 0,
                                     .up_epoch = 1 + i,
                                     .status_epoch = 1 + i};
    }
    for (uint32_t i = 0; i < record.fences_count; i++) {
        const uint64_t later = record.fences_count - 1 - i;
        fences[i] = (struct topology_fence){
            .until = UINT64_MAX - later * (UINT64_MAX / record.fences_count + 1), .epoch = 1 + i};
    }
    for (uint32_t i = 0; i < TOPOLOGY_HISTORY_MAX; i++) {
        history[i] = (struct topology_history){.epoch = EPOCH - TOPOLOGY_HISTORY_MAX + 1 + i,
                                               .proposer = fleet->names[0],
                                               .summary = "a member joined with weight 1"};
    }
    if (is_partitioned) {
        const struct topology_table next = {fleet->table, fleet->layout.partitions, FLEET_REPLICAS};
        record.tables[HENGE_RING_CURRENT] = record.tables[HENGE_RING_NEXT] = next;
        record.tables[HENGE_RING_CURRENT].ids = is_changing ? fleet->former_table : fleet->table;
    }
    *record_out = record;
}

struct henge_ring *fleet_ring(struct fleet *fleet, bool is_partitioned,
                              enum henge_ring_which which) {
    static const uint8_t salt[16];
    struct topology_record record;
    fleet_record(fleet, is_partitioned, &record);
    struct henge_ring *ring = topology_record_ring(&fleet->memory, &record, salt, which);
    if (ring == NULL) {
        fleet_fail("cannot build a ring: out of memory, or too many virtual nodes");
    }
    return ring;
}
