/* replication/tests/unit/managed/random_cluster.c - see random_cluster.h. */
#include "replication/tests/unit/managed/random_cluster.h"
#include "base/hash.h"
#include "core/runtime/runtime_internal.h"
#include "membership/state/record_marks.h"
#include "tests/support/sample_record.h"
#include <stdio.h>
#include <stdlib.h>

enum { EPOCH = 9, DISK = 100, FORMER_DISK = 200, OTHER_DISK = 300, RUN = 400, OTHER_RUN = 500 };

/* A gossip record, followed by what its accessors expect. */
struct peer_record {
    struct record record;
    const char *metadata[4];
    char strings[64];
    char report[TOPOLOGY_REPORT_BYTES];
    uint8_t boot_id[RECORD_BOOT_BYTES];
};

static struct {
    struct random_cluster cluster;
    struct view_topology managed;
    struct shared_ring rings[2];
    struct live_status live_status;
    struct view_member entries[CLUSTER_MEMBERS_MAX];
    struct peer_record peers[CLUSTER_MEMBERS_MAX][PROCESS_COUNT];
    struct peer_record reporter; /* of a failing link */
    char faults[FAULT_REPORT_BYTES];
    uint16_t slots[CLUSTER_MEMBERS_MAX];
    uint16_t tables[2][CLUSTER_PARTITIONS * HENGE_ROUTE_OWNERS_MAX];
} world;

static uint32_t draw(struct random *random, uint32_t count) {
    return (uint32_t)random_below(random, count);
}

static void *zeroed(size_t bytes) {
    void *block = calloc(1, bytes);
    ASSERT(block != NULL);
    return block;
}

/* --- The rings --- */

static uint32_t owners_in(const struct topology_record *record, enum henge_ring_which which,
                          uint16_t *indexes_out) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (topology_member_weight(&record->members[i], which) != 0) {
            indexes_out[count++] = (uint16_t)i;
        }
    }
    return count;
}

/* Like a coordinator, this never reduces the number of copies. */
static void change_draw(struct topology_record *record, struct random *random) {
    uint16_t owners[CLUSTER_MEMBERS_MAX];
    bool has_change = false;
    record->change_epoch = EPOCH;
    for (uint32_t i = 1; i < record->members_count; i++) {
        record->members[i].weight = draw(random, 3) != 0;
    }
    for (uint32_t i = 0; i < record->members_count; i++) {
        if (draw(random, 4) == 0 && owners_in(record, HENGE_RING_NEXT, owners) > record->replicas &&
            record->members[i].weight != 0) {
            record->members[i].next_weight = 0;
        }
        has_change |= record->members[i].weight != record->members[i].next_weight;
    }
    if (!has_change) {
        record->members[0].next_weight = 2;
    }
}

static void table_draw(struct topology_record *record, enum henge_ring_which which,
                       struct random *random) {
    uint16_t owners[CLUSTER_MEMBERS_MAX] = {0};
    const uint32_t count = owners_in(record, which, owners);
    const uint32_t width = count < record->replicas ? count : record->replicas;
    for (uint32_t i = 0; i < CLUSTER_PARTITIONS * width; i++) {
        const uint32_t place = i % width, pick = place + draw(random, count - place);
        world.tables[which][i] = owners[pick];
        owners[pick] = owners[place];
        owners[place] = world.tables[which][i];
    }
    record->tables[which] = (struct topology_table){
        .ids = world.tables[which], .partitions = CLUSTER_PARTITIONS, .width = width};
}

static struct topology_record record_draw(struct random *random) {
    static const char *const zones[] = {"a", "b", "c", "d"};
    struct topology_record record = sample_record(1 + draw(random, CLUSTER_MEMBERS_MAX),
                                                  (uint16_t)(1 + draw(random, CLUSTER_VNODES_MAX)));
    const uint32_t zones_count = 1 + draw(random, 4);
    record.epoch = EPOCH;
    record.replicas = (uint8_t)(draw(random, 2) == 0 ? 3 : 1 + draw(random, 5));
    for (uint32_t i = 0; i < record.members_count; i++) {
        struct topology_member *member = &record.members[i];
        member->zone = zones[draw(random, zones_count)];
        member->table_id = (uint16_t)i;
        member->disk_id = DISK;
        member->run = RUN;
    }
    if (draw(random, 2) == 0) {
        change_draw(&record, random);
    }
    record.is_partitioned = draw(random, 3) == 0;
    if (record.is_partitioned) {
        table_draw(&record, HENGE_RING_CURRENT, random);
        record.tables[HENGE_RING_NEXT] = record.tables[HENGE_RING_CURRENT];
    }
    if (record.is_partitioned && record.change_epoch != 0) {
        table_draw(&record, HENGE_RING_NEXT, random);
    }
    return record;
}

static struct henge_ring *ring_create(struct henge_topology *topology,
                                      enum henge_ring_which which) {
    const struct topology_record *record = topology->record;
    struct ring_member members[CLUSTER_MEMBERS_MAX];
    struct ring_partitions partitions;
    struct henge_ring *ring = NULL;
    size_t count = 0;
    for (uint32_t i = 0; i < record->members_count; i++) {
        members[count] = topology_ring_member(&record->members[i], which);
        members[count].slot = world.slots[i];
        count += members[count].weight != 0;
    }
    const bool has_memory =
        topology_record_partitions(&topology->memory, record, which, world.slots, &partitions);
    struct ring_parameters parameters = {.partitions = record->is_partitioned ? &partitions : NULL};
    memcpy(parameters.salt, topology->env->config->ring_salt, sizeof(parameters.salt));
    const enum henge_status status =
        ring_build(&topology->memory, &parameters, members, count, &ring);
    ASSERT(has_memory && status == HENGE_OK);
    ring_partitions_release(&topology->memory, &partitions);
    return ring;
}

/* --- The view --- */

static void peer_fill(struct peer_record *peer, const struct topology_member *member,
                      enum process process) {
    const bool is_restarted = process == PROCESS_RESTARTED || process == PROCESS_OTHER_DISK;
    *peer = (struct peer_record){
        .record = {.name = peer->strings,
                   .name_bytes = (uint8_t)strlen(member->name),
                   .encoded = peer->boot_id,
                   .held_generation = 1,
                   .payload_version = process == PROCESS_FAILING ? HENGE_FAILING : 0,
                   .metadata_count = process != PROCESS_SILENT},
        .metadata = {TOPOLOGY_REPORT_KEY, peer->report}};
    /* The role and the region are empty. */
    (void)snprintf(peer->strings, sizeof(peer->strings), "%s%c%c%c%s", member->name, 0, 0, 0,
                   member->zone);
    boot_id_mark(peer->boot_id,
                 &(struct henge_version){.minor = OLDEST_SUPPORTED_MINOR,
                                         .features = HENGE_FEATURE_HEALTH | HENGE_FEATURE_TOPOLOGY |
                                                     HENGE_FEATURE_PARTITIONS |
                                                     HENGE_FEATURE_OWNER_DIGEST});
    topology_report_write(
        &(struct topology_report){.cluster_id = SAMPLE_CLUSTER_ID,
                                  .disk_id = process == PROCESS_OTHER_DISK ? OTHER_DISK : DISK,
                                  .run = is_restarted ? OTHER_RUN : RUN},
        peer->report);
}

/* Slots run in the opposite direction of the roster, so that confusing the two shows. */
static struct henge_view *view_create(const struct topology_record *record) {
    const uint32_t count = record->members_count;
    struct henge_view *view = zeroed(sizeof(*view) + sizeof(struct view_member *));
    struct view_slots *slots = zeroed(sizeof(*slots) + count * sizeof(uint16_t));
    slots->local_slots = world.slots;
    for (uint32_t i = 0; i < count; i++) {
        world.slots[i] = (uint16_t)(count - 1 - i);
        slots->index_by_slot[world.slots[i]] = (uint16_t)(i + 1);
        for (enum process process = 0; process < PROCESS_COUNT; process++) {
            peer_fill(&world.peers[i][process], &record->members[i], process);
        }
    }
    view->live_status = &world.live_status;
    view->ring = &world.rings[HENGE_RING_CURRENT];
    view->ring_next = &world.rings[HENGE_RING_NEXT];
    view->topology = &world.managed;
    view->count = view->slots = count;
    view->view_slots = slots;
    view->index_by_slot = slots->index_by_slot;
    view->parts[0] = world.entries;
    return view;
}

struct random_cluster *random_cluster_create(struct random *random) {
    struct random_cluster *cluster = &world.cluster;
    struct henge_topology *topology = zeroed(sizeof(*topology));
    world.managed = (struct view_topology){.record = record_draw(random), .slots = world.slots};
    *cluster = (struct random_cluster){.topology = topology,
                                       .view = view_create(&world.managed.record),
                                       .record = &world.managed.record};
    memory_init(&topology->memory, NULL);
    topology->view = cluster->view;
    topology->record = cluster->record;
    topology->node = zeroed(sizeof(*topology->node));
    topology->env = node_env(topology->node);
    topology->env->config = &topology->node->config;
    topology->env->counters = &topology->node->services;
    topology->node->config.ring_salt[0] = (uint8_t)draw(random, 256);
    bool has_memory = live_status_init(&world.live_status, &topology->memory, CLUSTER_MEMBERS_MAX);
    world.live_status.ready_epoch = world.live_status.run_epoch = EPOCH;
    world.rings[HENGE_RING_CURRENT].ring = ring_create(topology, HENGE_RING_CURRENT);
    world.rings[HENGE_RING_NEXT].ring = ring_create(topology, HENGE_RING_NEXT);
    cluster->roll_call.present = map_of(&topology->memory, HENGE_MEMORY_CORE);
    for (uint32_t i = 0; i < cluster->record->members_count; i++) {
        has_memory &=
            map_set(&cluster->roll_call.present, hash64_text(cluster->record->members[i].name), 0);
    }
    ASSERT(has_memory);
    return cluster;
}

void random_cluster_destroy(struct random_cluster *cluster) {
    struct henge_topology *topology = cluster->topology;
    map_deinit(&cluster->roll_call.present);
    primary_table_deinit(&world.managed.primaries, &topology->memory);
    live_status_deinit(&world.live_status, &topology->memory);
    ring_destroy(&topology->memory, world.rings[HENGE_RING_CURRENT].ring);
    ring_destroy(&topology->memory, world.rings[HENGE_RING_NEXT].ring);
    free(cluster->view->view_slots);
    free(cluster->view);
    free(topology->node);
    free(topology);
}

/* --- The members' states --- */

static void member_draw(struct topology_member *member, struct random *random, uint32_t choices) {
    static const struct {
        uint8_t status, disk;
    } states[] = {{TOPOLOGY_UP, TOPOLOGY_DISK_INTACT},
                  {TOPOLOGY_DOWN, TOPOLOGY_DISK_INTACT},
                  {TOPOLOGY_DOWN, TOPOLOGY_DISK_LOST},
                  {TOPOLOGY_DOWN, TOPOLOGY_DISK_MISSING},
                  {TOPOLOGY_DOWN, TOPOLOGY_DISK_LOST_EMPTY},
                  {TOPOLOGY_CATCHING_UP, TOPOLOGY_DISK_INTACT},
                  {TOPOLOGY_CATCHING_UP, TOPOLOGY_DISK_MISSING},
                  {TOPOLOGY_CATCHING_UP, TOPOLOGY_DISK_WIPED},
                  {TOPOLOGY_CATCHING_UP, TOPOLOGY_DISK_LOST_EMPTY}};
    const uint32_t choice = draw(random, choices);
    member->status = states[choice].status;
    member->disk = states[choice].disk;
    member->former_disk_id = member->disk == TOPOLOGY_DISK_MISSING ? FORMER_DISK : 0;
    member->up_epoch = 1 + draw(random, EPOCH);
    member->disk_epoch = 1 + draw(random, EPOCH);
}

void random_cluster_disturb(struct random_cluster *cluster, struct random *random,
                            bool is_recorded) {
    enum { ONLY_UP = 1, UP_OR_DOWN = 5, ANY_STATE = 9 };
    const uint32_t percent = 10 + draw(random, 50);
    memset(cluster->processes, 0, sizeof(cluster->processes));
    cluster->up = cluster->down = cluster->empty = cluster->lost = 0;
    for (uint32_t i = 0; i < cluster->record->members_count; i++) {
        struct topology_member *member = &cluster->record->members[i];
        const bool is_affected = draw(random, 100) < percent;
        member_draw(member, random, !is_affected ? ONLY_UP : is_recorded ? UP_OR_DOWN : ANY_STATE);
        enum process process = member->status == TOPOLOGY_DOWN ? PROCESS_DEAD : PROCESS_RUNNING;
        if (!is_recorded && draw(random, 100) < percent) {
            process = (enum process)draw(random, PROCESS_COUNT);
        }
        world.entries[i] =
            (struct view_member){.record = &world.peers[i][process].record,
                                 .shown_slot = world.slots[i],
                                 .status = process == PROCESS_DEAD      ? HENGE_DEAD
                                           : process == PROCESS_SUSPECT ? HENGE_SUSPECT
                                                                        : HENGE_ALIVE};
        cluster->processes[process] |= 1u << i;
        cluster->up |= (uint32_t)(member->status == TOPOLOGY_UP) << i;
        cluster->down |= (uint32_t)(member->status == TOPOLOGY_DOWN) << i;
        cluster->empty |= (uint32_t)member_is_empty(member) << i;
        cluster->lost |= (uint32_t)member_is_lost(member) << i;
    }
    struct primary_table *primaries = &world.managed.primaries;
    primary_table_deinit(primaries, &cluster->topology->memory);
    const bool has_memory =
        primary_table_init(primaries, &cluster->topology->memory, cluster->record, world.slots);
    ASSERT(has_memory);
    cluster->view->primaries = primary_lookup_of(primaries, world.rings[HENGE_RING_CURRENT].ring,
                                                 &world.live_status.ready_epoch);
}

void random_cluster_fail_link(struct random_cluster *cluster, uint32_t from, uint32_t to) {
    const struct topology_member *members = cluster->record->members;
    const struct fault_report report = {.peers_count = 1,
                                        .peers = {fault_peer_id(hash64_text(members[to].name))}};
    fault_report_write(&report, world.faults);
    peer_fill(&world.reporter, &members[from], PROCESS_RUNNING);
    world.reporter.metadata[2] = FAULT_REPORT_KEY;
    world.reporter.metadata[3] = world.faults;
    world.reporter.record.metadata_count++;
    world.entries[from].record = &world.reporter.record;
}
