/* replication/tests/unit/coordinator/world.c - drives the coordinators, and plays the topology
 * service. */
#include "replication/tests/unit/coordinator/world.h"
#include "base/clock.h"
#include "base/hash.h"
#include <stdio.h>
#include <stdlib.h>

enum { TICK_MS = 20, SETTLE_MS = 120000, QUIET_MS = 1500, CHANGES_MAX = 8, TEXT_BYTES = 128 };

struct world world;

struct node *node_of(char letter) {
    return &world.nodes[letter - 'a'];
}

const struct topology_record *latest(void) {
    return &world.epochs[world.epochs_count - 1].record;
}

const struct topology_member *entry(char letter) {
    return topology_record_find(latest(), node_of(letter)->name);
}

static bool reaches(const struct node *node, const struct node *other) {
    return other->is_running && other->side == node->side;
}

static void peer_at(const void *context, size_t index, struct coordinator_peer *peer_out) {
    const struct node *peer = world.nodes;
    for (; !peer->is_listed || index > 0; peer++) {
        index -= peer->is_listed;
    }
    const struct node *node = context;
    const bool is_seen =
        (reaches(node, peer) || node->is_unaware) && node->sees_dead != peer->name[0];
    const bool is_suspect = peer->is_suspect && peer != context;
    *peer_out = (struct coordinator_peer){.name = peer->name,
                                          .zone = peer->zone,
                                          .report = peer->report_text,
                                          .faults = peer->faults,
                                          .space = peer->space,
                                          .vnodes = VNODES,
                                          .weight = peer->weight,
                                          .status = !is_seen     ? HENGE_DEAD
                                                    : is_suspect ? HENGE_SUSPECT
                                                                 : HENGE_ALIVE,
                                          .ring_state = peer->ring_state,
                                          .is_confirmed = peer->is_confirmed};
}

static struct coordinator_cluster cluster_of(const struct node *node) {
    struct coordinator_cluster cluster = {.record = node->held == NULL ? NULL : &node->held->record,
                                          .peer_at = peer_at,
                                          .context = node,
                                          .peers_version = world.peers_version,
                                          .ring = world.ring,
                                          .installed = world.installed,
                                          .installed_bytes = world.installed_bytes,
                                          .installed_version = world.installed_version};
    for (int i = 0; i < NODES_MAX; i++) {
        cluster.peers_count += world.nodes[i].is_listed;
    }
    return cluster;
}

void node_kill(char letter) {
    struct node *node = node_of(letter);
    coordinator_destroy(node->coordinator);
    node->coordinator = NULL;
    node->request = NULL;
    node->is_running = node->is_stalled = false;
}

void report_space(const char *letters, uint64_t spare_gib, uint64_t stored_gib) {
    for (; *letters != '\0'; letters++) {
        space_report_write((struct space_report){spare_gib << 30, stored_gib << 30},
                           node_of(*letters)->space);
    }
}

void set_slow(const char *letters, bool is_slow) {
    for (; *letters != '\0'; letters++) {
        node_of(*letters)->is_slow = is_slow;
    }
}

void node_wipe(char letter) {
    node_kill(letter);
    node_of(letter)->held = NULL;
    node_of(letter)->report.disk_id = 0;
}

void node_start(char letter) {
    struct node *node = node_of(letter);
    node_kill(letter);
    const uint64_t disk_id = node->report.disk_id;
    node->report =
        (struct topology_report){.disk_id = disk_id != 0 ? disk_id : random_u64(&world.random),
                                 .run = random_u64(&world.random),
                                 .has_store = true,
                                 .knows_steps = true};
    topology_report_write(&node->report, node->report_text);
    const struct coordinator_options options = {.memory = &world.memory,
                                                .name = node->name,
                                                .label = world.label,
                                                .seed = random_u64(&world.random),
                                                .init_members = world.init_members,
                                                .replicas = world.replicas,
                                                .out_after_ms = OUT_AFTER_MS,
                                                .reuses_names = world.reuses_names};
    while (node->coordinator == NULL) { /* a test may make one allocation fail */
        node->coordinator = coordinator_create(&options);
    }
    node->is_listed = node->is_running = true;
}

/* With the default number of replicas, 0, there are no zones. */
static void begin(uint32_t count, uint64_t seed, uint32_t init_members, uint32_t replicas) {
    static const char *const zones[] = {"x", "y", "z"};
    memset(&world, 0, sizeof(world));
    memory_init(&world.memory, NULL);
    world.random = random_of_seed(seed);
    world.init_members = init_members;
    world.replicas = replicas;
    world.label = "test";
    struct henge_ring_member members[NODES_MAX];
    for (uint32_t i = 0; i < NODES_MAX; i++) {
        struct node *node = &world.nodes[i];
        *node = (struct node){.name = {(char)('a' + i)},
                              .zone = replicas != 0 ? zones[i % 3] : "",
                              .weight = 1,
                              .ring_state = HENGE_RING_ACTIVE};
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(members[i]),
                                                .zone = node->zone,
                                                .name = node->name,
                                                .vnodes = VNODES,
                                                .weight = 1,
                                                .ring_state = HENGE_RING_ACTIVE};
        if (i < count) {
            node_start(node->name[0]);
        }
    }
    cr_assert(henge_ring_build(NULL, members, count, &world.ring) == HENGE_OK);
}

void world_begin(uint32_t count, uint64_t seed) {
    begin(count, seed, 0, 0);
}

void world_begin_managed(uint32_t count, uint64_t seed) {
    begin(count, seed, count, 0);
    world_settle();
}

void world_begin_zoned(uint32_t count, uint64_t seed, uint32_t replicas) {
    begin(count, seed, count, replicas);
    world_settle();
}

void world_end(void) {
    struct memory memory;
    memory_init(&memory, NULL);
    for (int i = 0; i < NODES_MAX; i++) {
        node_kill(world.nodes[i].name[0]);
    }
    simstore_clear(&world.simstore);
    for (uint32_t i = 0; i < world.epochs_count; i++) {
        topology_record_release(&memory, &world.epochs[i].record);
        free(world.epochs[i].bytes);
    }
    henge_ring_destroy(world.ring);
    cr_assert(world.memory.held_bytes[HENGE_MEMORY_RING] == 0u);
}

static void adopt(struct node *node, const struct epoch *epoch) {
    if (epoch != NULL &&
        (node->held == NULL || (node->held->record.epoch < epoch->record.epoch &&
                                node->held->record.cluster_id == epoch->record.cluster_id))) {
        node->held = epoch;
    }
}

static const struct epoch *committed(const uint8_t *bytes, size_t size) {
    uint32_t i = world.epochs_count;
    while (i > 0 && (world.epochs[i - 1].size != size ||
                     memcmp(world.epochs[i - 1].bytes, bytes, size) != 0)) {
        i--;
    }
    cr_assert(i > 0u, "a record was adopted that the store has not committed");
    return &world.epochs[i - 1];
}

/* Fetches finish after a random delay. */
static void report_progress(struct node *node) {
    struct topology_report *report = &node->report;
    const struct topology_record *record = &node->held->record;
    const struct topology_member *own = topology_record_find(record, node->name);
    report->cluster_id = record->cluster_id;
    if (own != NULL && own->run != report->run) {
        report->previous_run = own->run;
    } else if (own != NULL && random_below(&world.random, 4) == 0) {
        if (own->status == TOPOLOGY_CATCHING_UP && !node->is_behind) {
            report->caught_up_epoch = own->status_epoch;
        }
        if (record->change_epoch != 0 && !node->is_slow) {
            report->arrived_epoch = node->arrived_ever = record->change_epoch;
        }
    }
}

static void answer_census(const struct node *node, uint64_t census_id) {
    for (int i = 0; i < NODES_MAX; i++) {
        const struct node *other = &world.nodes[i];
        if (reaches(node, other)) {
            coordinator_census_answer(
                node->coordinator, census_id, other->name,
                other->held == NULL ? 0 : other->held->record.cluster_id,
                other->held == NULL ? 0 : other->held->record.epoch,
                other->held == NULL ? 0 : hash64(other->held->bytes, other->held->size));
        }
    }
}

static void step(struct node *node) {
    struct coordinator_input input = {.now_ns = world.now_ms * NS_PER_MS,
                                      .wall_ms = 1000000 + world.now_ms,
                                      .cluster = cluster_of(node)};
    struct henge_store_result result;
    if (node->request != NULL && world.now_ms >= node->result_ms) {
        result = (struct henge_store_result){.status = node->store_error};
        if (node->store_error == HENGE_OK) {
            store_serve(node->request, &result);
        }
        node->request = NULL;
        input.store_result = &result;
    }
    struct coordinator_output output;
    coordinator_step(node->coordinator, &input, &output);
    if (output.store_request != NULL) {
        cr_assert(node->request == NULL, "two store operations are in flight");
        node->request = output.store_request;
        node->result_ms = world.now_ms + random_below(&world.random, 2 * (uint64_t)TICK_MS);
        world.store_requests++;
    }
    if (output.record != NULL) {
        adopt(node, committed(output.record, output.record_bytes));
    }
    if (output.has_change_ended) {
        world.has_change_ended = true;
        world.change_status = output.change_status;
        snprintf(world.reason, sizeof(world.reason), "%s", output.change_reason);
    }
    memcpy(node->store_reason, output.store_reason, strlen(output.store_reason) + 1);
    node->report.store = output.store;
    node->report.fork_epoch = output.fork_epoch;
    node->report.may_propose = output.may_propose;
    if (output.census_id != 0) {
        answer_census(node, output.census_id);
    }
}

/* Changes peers_version only if something has changed, so that a missing deadline shows. */
static void update_version(void) {
    uint64_t hash = 0;
    for (int i = 0; i < NODES_MAX; i++) {
        const struct node *node = &world.nodes[i];
        const uint16_t fields[] = {
            node->weight,     (uint16_t)node->ring_state, node->side,
            node->is_unaware, node->is_suspect,           node->is_confirmed,
            node->is_listed,  node->is_running,           (uint16_t)node->sees_dead};
        hash = hash64_seeded(fields, sizeof(fields), hash ^ hash64_text(node->report_text));
        hash = hash64_pair(hash, hash64_text(node->faults) ^ hash64_text(node->space));
    }
    world.peers_version += hash != world.peers_hash;
    world.peers_hash = hash;
}

static void tick(void) {
    world.now_ms += TICK_MS;
    update_version();
    for (int i = 0; i < NODES_MAX; i++) {
        struct node *node = &world.nodes[i];
        for (int k = 0; k < NODES_MAX && node->is_running && !node->is_deaf; k++) {
            adopt(node, reaches(node, &world.nodes[k]) ? world.nodes[k].held : NULL);
        }
        if (!node->is_running || node->is_stalled) {
            continue;
        }
        step(node);
        if (node->held != NULL) {
            report_progress(node);
        }
        topology_report_write(&node->report, node->report_text);
    }
}

void world_run(uint64_t duration_ms) {
    for (const uint64_t end_ms = world.now_ms + duration_ms; world.now_ms < end_ms;) {
        tick();
    }
}

static bool is_settled(void) {
    if (world.epochs_count == 0 || latest()->change_epoch != 0 || latest()->queue_count != 0 ||
        latest()->steps.is_uneven) {
        return false;
    }
    for (int i = 0; i < NODES_MAX; i++) {
        const struct node *node = &world.nodes[i];
        const struct topology_member *member = entry(node->name[0]);
        if (member != NULL &&
            (node->is_running ? member->status != TOPOLOGY_UP || member->run != node->report.run
                              : member->status != TOPOLOGY_DOWN)) {
            return false;
        }
    }
    return true;
}

void world_settle(void) {
    uint64_t unsettled_ms = world.now_ms;
    for (const uint64_t end_ms = world.now_ms + SETTLE_MS; world.now_ms < end_ms;) {
        const uint32_t epochs = world.epochs_count;
        tick();
        if (!is_settled() || epochs != world.epochs_count) {
            unsettled_ms = world.now_ms;
        } else if (world.now_ms >= unsettled_ms + QUIET_MS) {
            return;
        }
    }
    cr_assert_fail(
        "the cluster does not settle after \"%s\"",
        world.epochs_count == 0 ? "" : latest()->history[latest()->history_count - 1].summary);
}

struct parsed {
    char text[TEXT_BYTES];
    struct henge_change all[CHANGES_MAX];
    struct coordinator_changes changes;
};

static void parse(const char *text, struct parsed *parsed) {
    static const char *const kinds[] = {"init",    "join",      "drain", "weight",   "out",
                                        "replace", "abort",     "hold",  "release",  "recover",
                                        "lost",    "partition", "pause", "rebalance"};
    *parsed = (struct parsed){.changes.all = parsed->all};
    snprintf(parsed->text, sizeof(parsed->text), "%s", text);
    char *rest = parsed->text;
    while (rest != NULL) {
        char *word = strsep(&rest, " ");
        const char *kind = strsep(&word, ":");
        struct henge_change *change = &parsed->all[parsed->changes.count++];
        while (change->kind <= HENGE_CHANGE_REBALANCE && strcmp(kinds[change->kind], kind) != 0) {
            change->kind++;
        }
        change->name = strsep(&word, ":");
        change->new_name = word;
        change->weight = word == NULL ? 0 : (uint32_t)strtoul(word, NULL, 10);
    }
}

enum henge_status change_begin(char letter, const char *text, uint64_t if_epoch) {
    struct parsed parsed;
    parse(text, &parsed);
    parsed.changes.if_epoch = if_epoch;
    world.has_change_ended = false;
    return coordinator_change(node_of(letter)->coordinator, &parsed.changes, world.reason);
}

enum henge_status change_wait(void) {
    for (const uint64_t end_ms = world.now_ms + 10200;
         !world.has_change_ended && world.now_ms < end_ms;) {
        tick();
    }
    cr_assert(world.has_change_ended, "a change request has outlived its timeout");
    return world.change_status;
}

enum henge_status change(char letter, const char *text) {
    const enum henge_status status = change_begin(letter, text, 0);
    return status == HENGE_OK ? change_wait() : status;
}

enum henge_status plan(char letter, const char *text, struct henge_topology_plan *plan_out) {
    struct parsed parsed;
    parse(text, &parsed);
    const struct coordinator_cluster cluster = cluster_of(node_of(letter));
    *plan_out = (struct henge_topology_plan){.size_bytes = sizeof(*plan_out)};
    return coordinator_plan(&world.memory, &cluster, &parsed.changes, plan_out, world.reason);
}
