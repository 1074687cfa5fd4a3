/* replication/lib/replica/check/simulate.c - henge_storage_simulate: the members, faults and main
 * loop.
 *
 * Each member is a runtime without threads, a node and a replica, all used through the public
 * API. */
#include "base/caller_struct.h"
#include "base/clock.h"
#include "henge/henge.h"
#include "replication/lib/replica/check/clients.h"
#include "replication/lib/replica/check/disk.h"
#include "replication/lib/replica/verify.h"
#include "services/simulation/network.h"
#include "replication/lib/simulation/store.h"
#include <errno.h>
#include <stdio.h>

enum { HOSTS = 4, WINDOW_BYTES = 1 << 24 };
enum { SHARDS_MAX = 2, POLLS_MAX = 8, RECOVERY_MS = 120000, MAINTAIN_MS = 1000 };

struct member {
    uint32_t index, shards;
    char data_dir[PATH_MAX];
    struct disk disks[SHARDS_MAX];
    struct henge_runtime *runtime; /* NULL while it is down */
    struct henge_node *node;
    struct henge_replica *replica;
    bool is_stopping;   /* it sends nothing, so that its shutdown looks like a crash */
    uint64_t resume_ms; /* it is down or paused until then */
};

struct cluster {
    struct world world;
    struct simnet *network;
    struct simstore store;
    struct clients clients;
    struct member members[HOSTS];
    uint32_t partitioned; /* a bit for each member that is not on the store's side */
    uint64_t heal_ms;
};

static bool is_running(const struct cluster *cluster) {
    return cluster->world.problem[0] == '\0';
}

/* --- The network and the topology store --- */

static bool is_partitioned(const struct cluster *cluster, uint32_t member) {
    return (cluster->partitioned >> member & 1) != 0;
}

static struct simnet_link link_between(void *context, uint32_t from, uint32_t to) {
    const struct cluster *cluster = context;
    return (struct simnet_link){
        .faults = (is_partitioned(cluster, from) != is_partitioned(cluster, to) ? SIMNET_DOWN : 0) |
                  (cluster->members[from].is_stopping ? SIMNET_SENDER_CRASHED : 0)};
}

static struct simstore_fate store_fate(void *cluster, uint32_t member,
                                       const struct henge_store_request *request) {
    (void)request;
    return is_partitioned(cluster, member) ? simstore_rejection(HENGE_TIMEOUT)
                                           : (struct simstore_fate){0};
}

/* --- Members --- */

static uint64_t wall_ms(void *world) {
    return world_wall_ms(world);
}

static void member_init(struct cluster *cluster, uint32_t index) {
    struct world *world = &cluster->world;
    struct member *member = &cluster->members[index];
    member->index = index;
    member->shards = 1 + index % SHARDS_MAX;
    if (!directory_create(member->data_dir, world->check.directory)) {
        world_fail(world, "cannot create a directory in %s: %s", world->check.directory,
                   strerror(errno));
    }
    for (uint32_t i = 0; i < member->shards; i++) {
        member->disks[i].world = world;
        driver_init(&member->disks[i].driver, &world->check);
    }
}

static enum henge_status configure(struct world *world, const struct member *member,
                                   struct henge_config *config, char *reason) {
    henge_config_init(config, HENGE_PRESET_LAN);
    (void)snprintf(config->name, sizeof(config->name), "n%u", member->index);
    (void)snprintf(config->bind, sizeof(config->bind), "127.0.0.1:%u",
                   SIMNET_FIRST_PORT + member->index);
    config->insecure = true;
    config->threads = 0;
    config->random_seed = random_u64(&world->random) | 1;
    config->nodes_max = 1;
    config->members_max = 16;
    config->receive_buffers = 64;
    config->vnodes = 8;
    config->probe_timeout_min_ms = 10 * TICK_MS;
    config->suspicion_max_factor = 2;
    config->health_slow_ms = 0;
    enum henge_status status =
        henge_config_set(config, "data_dir", member->data_dir, reason, HENGE_REASON_BYTES);
    for (uint32_t i = 1; i < HOSTS && status == HENGE_OK; i++) {
        char seed[HENGE_ADDRESS_TEXT_BYTES];
        (void)snprintf(seed, sizeof(seed), "127.0.0.1:%u",
                       SIMNET_FIRST_PORT + (member->index + i) % HOSTS);
        status = henge_config_set(config, "join", seed, reason, HENGE_REASON_BYTES);
    }
    return status;
}

static enum henge_status poll_runtime(const struct world *world, struct member *member) {
    const uint64_t now_ns = world->now_ms * NS_PER_MS;
    uint64_t next_ns = now_ns;
    enum henge_status status = HENGE_OK;
    for (int i = 0; i < POLLS_MAX && next_ns <= now_ns && status == HENGE_OK; i++) {
        status = henge_runtime_poll(member->runtime, now_ns, &next_ns);
    }
    return status;
}

static enum henge_status start_node(struct cluster *cluster, struct member *member, char *reason) {
    struct world *world = &cluster->world;
    const struct henge_transport_adapter adapter = simnet_adapter(cluster->network, member->index);
    const struct henge_clock clock = {sizeof(clock), world, wall_ms, true};
    const struct henge_log log = {sizeof(log), world, world->log.level, world_log};
    const struct henge_runtime_options options = {
        .size_bytes = sizeof(options), .log = &log, .clock = &clock, .transport = &adapter};
    struct henge_config config;
    enum henge_status status = configure(world, member, &config, reason);
    if (status == HENGE_OK) {
        status =
            henge_runtime_create(&config, &options, &member->runtime, reason, HENGE_REASON_BYTES);
    }
    status = status == HENGE_OK ? henge_runtime_start(member->runtime) : status;
    status = status == HENGE_OK ? poll_runtime(world, member) : status; /* sets its clock */
    if (status == HENGE_OK) {
        status =
            henge_node_create(member->runtime, &config, &member->node, reason, HENGE_REASON_BYTES);
    }
    status = status == HENGE_OK ? henge_node_join(member->node, NULL, 0, 0) : status;
    return status == HENGE_TIMEOUT ? HENGE_OK : status;
}

/* The intervals are short, so that a run moves ranges, repairs and collects tombstones. */
static void member_start(struct cluster *cluster, struct member *member) {
    struct world *world = &cluster->world;
    struct henge_storage storages[SHARDS_MAX] = {{0}};
    const struct henge_topology_store store = simstore_connect(&cluster->store, member->index);
    const struct henge_topology_options topology = {.size_bytes = sizeof(topology),
                                                    .store = &store,
                                                    .init_members = HOSTS,
                                                    .out_after_ms = 5000,
                                                    .keep_ms = 1000};
    struct henge_replica_options options = {.size_bytes = sizeof(options),
                                            .storages = storages,
                                            .shards = member->shards,
                                            .topology = &topology,
                                            .context = &cluster->clients,
                                            .update = world->options.update != NULL ? clients_update
                                                                                    : NULL,
                                            .key_bytes_max = world->check.key_bytes_max,
                                            .value_bytes_max = world->check.value_bytes_max,
                                            .timeout_ms = 3000,
                                            .repair_interval_s = 10,
                                            .tombstone_age_s = 1};
    char reason[HENGE_REASON_BYTES] = "";
    world_note(world, "n%u starts", member->index);
    member->is_stopping = false;
    for (uint32_t i = 0; i < member->shards; i++) {
        storages[i] = disk_open(&member->disks[i]);
    }
    cluster->clients.has_groups = storages[0].scan_group != NULL;
    if (cluster->clients.has_groups) {
        options.hash = clients_group_hash;
        options.hash_id = 1;
        options.partitions_max = 16;
    }
    enum henge_status status = start_node(cluster, member, reason);
    if (status == HENGE_OK) {
        status =
            henge_replica_create(member->node, &options, &member->replica, reason, sizeof(reason));
    }
    if (status != HENGE_OK) {
        world_fail(world, "n%u cannot start: %s", member->index,
                   reason[0] != '\0' ? reason : henge_status_text(status));
    }
}

static void member_stop(struct member *member) {
    member->is_stopping = true;
    if (member->replica != NULL) {
        henge_replica_destroy(member->replica);
    }
    if (member->node != NULL) {
        henge_node_destroy(member->node);
    }
    if (member->runtime != NULL) {
        henge_runtime_destroy(member->runtime);
    }
    member->replica = NULL;
    member->node = NULL;
    member->runtime = NULL;
}

static void member_run(struct cluster *cluster, struct member *member) {
    struct world *world = &cluster->world;
    const uint64_t now_ns = world->now_ms * NS_PER_MS;
    enum henge_status status = poll_runtime(world, member);
    for (uint32_t i = 0; i < member->shards; i++) {
        uint64_t next_ns = now_ns;
        for (int polls = 0; polls < POLLS_MAX && next_ns <= now_ns && status == HENGE_OK; polls++) {
            disk_run(&member->disks[i]);
            status = henge_shard_poll(henge_replica_shard(member->replica, i), now_ns, &next_ns);
            replica_verify(henge_replica_shard(member->replica, i));
        }
    }
    if (status == HENGE_OK && world_draw(world, MAINTAIN_MS / TICK_MS) == 0) {
        status = henge_node_maintain(member->node);
    }
    status = status == HENGE_OK ? poll_runtime(world, member) : status;
    if (status != HENGE_OK) {
        world_fail(world, "n%u has stopped (%s): %s", member->index, henge_status_text(status),
                   henge_replica_reason(member->replica));
    }
}

/* --- Faults --- */

static void crash(struct cluster *cluster, struct member *member, uint32_t down_ms) {
    struct world *world = &cluster->world;
    if (member->runtime != NULL) {
        world_note(world, "n%u crashes", member->index);
        world->stats.crashes++;
        member_stop(member);
        clients_abandon(&cluster->clients, member->index);
        for (uint32_t i = 0; i < member->shards; i++) {
            disk_crash(&member->disks[i]);
        }
    }
    member->resume_ms = world->now_ms + down_ms;
}

static void crash_all(struct cluster *cluster) {
    for (uint32_t i = 0; i < HOSTS; i++) {
        crash(cluster, &cluster->members[i], world_draw(&cluster->world, 1000));
    }
}

/* Partitions a set of members from the others and from the topology store. An empty set heals the
 * partition. */
static void partition(struct cluster *cluster, uint32_t set, uint32_t ms) {
    char names[3 * HOSTS + 1] = " none";
    for (uint32_t i = 0, used = 0; i < HOSTS; i++) {
        used += (set >> i & 1) != 0 ? (uint32_t)snprintf(names + used, 4, " n%u", i) : 0;
    }
    world_note(&cluster->world, "partitioned:%s", names);
    cluster->partitioned = set;
    cluster->world.stats.partitions += set != 0;
    cluster->heal_ms = set != 0 ? cluster->world.now_ms + ms : TIME_NEVER;
}

/* Most faults are short, and some last until the member's ranges have moved. */
static void inject_fault(struct cluster *cluster) {
    struct world *world = &cluster->world;
    struct member *member = &cluster->members[world_draw(world, HOSTS)];
    const uint32_t ms = world_draw(world, world_draw(world, 3) == 0 ? 15000 : 3000);
    const uint32_t kind = world_draw(world, 10);
    if (kind < 4) {
        crash(cluster, member, ms);
    } else if (kind < 5) {
        crash_all(cluster);
    } else if (kind < 8) {
        const uint32_t other = kind == 7 ? world_draw(world, HOSTS) : member->index;
        partition(cluster, 1U << member->index | 1U << other, ms);
    } else if (member->runtime != NULL) {
        world_note(world, "n%u pauses for %u ms", member->index, ms);
        world->stats.pauses++;
        member->resume_ms = world->now_ms + ms;
    }
}

/* --- The run --- */

/* Each member skips some ticks, which varies the order and the latency of messages. */
static void tick(struct cluster *cluster) {
    struct world *world = &cluster->world;
    world->now_ms += TICK_MS;
    if (world->now_ms >= cluster->heal_ms) {
        partition(cluster, 0, 0);
    }
    for (uint32_t i = 0; i < HOSTS && is_running(cluster); i++) {
        struct member *member = &cluster->members[i];
        if (member->resume_ms <= world->now_ms && world_draw(world, 4) != 0) {
            (member->runtime == NULL ? member_start : member_run)(cluster, member);
        }
    }
}

/* Returns NULL if the member that it has picked is down or paused. */
static struct henge_shard *pick_shard(struct cluster *cluster, uint32_t *member_out) {
    const struct member *member = &cluster->members[world_draw(&cluster->world, HOSTS)];
    *member_out = member->index;
    return member->replica != NULL && member->resume_ms <= cluster->world.now_ms
               ? henge_replica_shard(member->replica, world_draw(&cluster->world, member->shards))
               : NULL;
}

static void tick_with_clients(struct cluster *cluster) {
    uint32_t member;
    struct henge_shard *shard = pick_shard(cluster, &member);
    if (shard != NULL && world_draw(&cluster->world, 2) == 0) {
        clients_submit(&cluster->clients, shard, member);
    }
    tick(cluster);
}

static void run_faults(struct cluster *cluster) {
    enum { FAULT_INTERVAL_MS = 5000 };
    struct world *world = &cluster->world;
    while (is_running(cluster) && world->stats.operations_done == 0) {
        tick_with_clients(cluster);
        if (world->now_ms > RECOVERY_MS) {
            world_fail(world, "no operation succeeded, even without faults");
        }
    }
    const uint64_t end_ms = world->now_ms + world->options.duration_s * UINT64_C(1000);
    while (is_running(cluster) && world->now_ms < end_ms) {
        if (world_draw(world, FAULT_INTERVAL_MS / TICK_MS) == 0) {
            inject_fault(cluster);
        }
        tick_with_clients(cluster);
    }
}

static void run_recovery(struct cluster *cluster) {
    struct world *world = &cluster->world;
    const uint64_t deadline_ms = world->now_ms + RECOVERY_MS;
    const char *unread = "any key";
    partition(cluster, 0, 0);
    crash_all(cluster);
    while (is_running(cluster) && unread != NULL && world->now_ms < deadline_ms) {
        uint32_t member;
        struct henge_shard *shard = pick_shard(cluster, &member);
        unread = shard != NULL ? clients_read_all(&cluster->clients, shard, member) : unread;
        tick(cluster);
    }
    for (uint32_t i = 0; i < HOSTS; i++) {
        member_stop(&cluster->members[i]);
        clients_abandon(&cluster->clients, i);
    }
    for (const struct history *history = cluster->clients.histories; history != NULL;
         history = history->next) {
        history_check(history);
    }
    if (unread != NULL) {
        world_fail(world,
                   "the cluster did not recover: %s was still unreadable %d s after the last "
                   "fault. A storage may have lost synced writes, such as its state",
                   unread, RECOVERY_MS / 1000);
    }
}

static void run(struct cluster *cluster) {
    cluster->world.random = random_of_seed(cluster->world.options.seed);
    cluster->clients.world = &cluster->world;
    cluster->heal_ms = TIME_NEVER;
    cluster->network = simnet_create(&(struct simnet_options){
        .hosts = HOSTS, .window_bytes = WINDOW_BYTES, .context = cluster, .link = link_between});
    cluster->store = (struct simstore){.context = cluster, .fate = store_fate};
    for (uint32_t i = 0; i < HOSTS; i++) {
        member_init(cluster, i);
    }
    run_faults(cluster);
    run_recovery(cluster);
    for (struct member *member = cluster->members; member < cluster->members + HOSTS; member++) {
        for (uint32_t i = 0; i < member->shards; i++) {
            driver_destroy(&member->disks[i].driver);
        }
        directory_remove(member->data_dir);
    }
    simnet_destroy(cluster->network);
    simstore_clear(&cluster->store);
}

/* Returns NULL or an error. */
static const char *simulation_read(const struct henge_simulation *given, struct world *world) {
    struct henge_simulation *options = &world->options;
    if (!caller_struct_read(options, sizeof(*options),
                            CALLER_STRUCT_FIRST_BYTES(struct henge_simulation, log), given)) {
        return CALLER_STRUCT_UNKNOWN("henge_simulation");
    }
    options->duration_s = options->duration_s != 0 ? options->duration_s : 60;
    return caller_struct_read(&world->log, sizeof(world->log),
                              CALLER_STRUCT_FIRST_BYTES(struct henge_log, write), options->log)
               ? nullptr
               : CALLER_STRUCT_UNKNOWN("henge_log");
}

unsigned henge_storage_simulate(const struct henge_storage_check *check,
                                const struct henge_simulation *simulation,
                                struct henge_simulation_stats *stats_out) {
    struct arena arena = {0};
    struct cluster *cluster = arena_alloc(&arena, sizeof(*cluster));
    struct world *world = &cluster->world;
    const char *problem = check_options_read(check, &world->check);
    problem = problem != NULL ? problem : simulation_read(simulation, world);
    if (problem == NULL) {
        run(cluster);
        problem = is_running(cluster) ? NULL : world->problem;
    }
    world->check.report(world->check.context, "a cluster is linearizable and recovers", problem);
    if (stats_out != NULL) {
        caller_struct_write(stats_out,
                            CALLER_STRUCT_FIRST_BYTES(struct henge_simulation_stats, pauses),
                            &world->stats, sizeof(world->stats));
    }
    const unsigned violated = problem != NULL;
    arena_free(&world->arena);
    arena_free(&arena);
    return violated;
}
