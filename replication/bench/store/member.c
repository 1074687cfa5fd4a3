/* replication/bench/store/member.c - see cluster.h. */
#include "replication/bench/store/cluster.h"
#include "replication/bench/store/meter.h"
#include "replication/bench/store/process.h"
#include "replication/bench/store/wakeups.h"
#include "core/api/runtime_tables.h"
#include "core/threads/app_loop.h"
#include <stdio.h>
#include <sys/stat.h>

void member_wake(struct member *member, uint64_t at_ns) {
    struct cluster *cluster = member->cluster;
    at_ns = time_later(at_ns, cluster->now_ns + cluster->tick_ns);
    if (at_ns < member->due_ns) {
        member->due_ns = at_ns;
        heap_set(&cluster->timers, member->index, at_ns);
    }
}

enum { ROUNDS_MAX = 16, STOP_TIMEOUT_MS = 5000, SEEDS = ZONES };
#define MAINTAIN_NS (30 * NS_PER_S)
#define LEAVE_NS (100 * NS_PER_MS)
#define RESTART_NS NS_PER_S

static void require(const struct member *member, enum henge_status status, const char *reason) {
    if (status != HENGE_OK) {
        process_fail("%s has failed at %.3f s: %s", member->name,
                     (double)member->cluster->now_ns / NS_PER_S,
                     reason[0] != '\0' ? reason : henge_status_text(status));
    }
}

void member_enter(const struct member *member) {
    (void)app_loop_switch(member->loop);
}

static uint64_t poll_runtime(struct member *member) {
    uint64_t next_ns = 0;
    app_loop_note_background(true);
    require(member, henge_runtime_poll(member->runtime, member->cluster->now_ns, &next_ns), "");
    app_loop_note_background(false);
    return next_ns;
}

/* --- Starting --- */

static uint64_t wall_ms(void *context) {
    const struct cluster *cluster = context;
    return UINT64_C(1600000000000) + cluster->now_ns / NS_PER_MS;
}

static void log_line(void *cluster, enum henge_log_level level, const char *line) {
    (void)level;
    cluster_log(cluster, "%s", line);
}

static void on_topology_event(void *context, const struct henge_topology_event *event) {
    struct cluster *cluster = context;
    if (event->type == HENGE_TOPOLOGY_CHANGE_ENDED) {
        cluster->change_id = event->id;
        cluster->change_status = event->status;
        (void)snprintf(cluster->change_reason, sizeof(cluster->change_reason), "%s",
                       event->reason != NULL ? event->reason : "");
    }
}

/* Partitions do not use virtual nodes, so a single one saves building a large ring on every member
 * before the first epoch. */
static void configure(struct member *member, struct henge_config *config) {
    struct cluster *cluster = member->cluster;
    henge_config_init(config, HENGE_PRESET_LAN);
    (void)snprintf(config->name, sizeof(config->name), "%s", member->name);
    (void)snprintf(config->zone, sizeof(config->zone), "z%u", member->zone);
    (void)snprintf(config->bind, sizeof(config->bind), "127.0.0.1:%u",
                   SIMNET_FIRST_PORT + member->index);
    (void)snprintf(config->data_dir, sizeof(config->data_dir), "%.200s/%s", process_directory(),
                   member->name);
    (void)mkdir(config->data_dir, 0700); /* the node reports a failure */
    config->insecure = true;
    config->threads = 0;
    config->nodes_max = 1;
    config->vnodes = 1;
    config->readers_max = 2 * cluster->options->shards + 16;
    config->random_seed = random_u64(&cluster->random) | 1;
    for (uint32_t i = 0; i < cluster->count && config->seeds_count < SEEDS; i++) {
        if (cluster->members[i].state == MEMBER_RUNNING && i != member->index) {
            (void)snprintf(config->seeds[config->seeds_count++], HENGE_ENDPOINT_BYTES,
                           "127.0.0.1:%u", SIMNET_FIRST_PORT + i);
        }
    }
}

static void start_node(struct member *member, const struct henge_config *config) {
    struct cluster *cluster = member->cluster;
    const struct henge_transport_adapter adapter = simnet_adapter(cluster->network, member->index);
    const struct henge_clock clock = {sizeof(clock), cluster, wall_ms, true};
    const struct henge_log log = {sizeof(log), cluster, HENGE_LOG_WARN,
                                  cluster->options->is_verbose ? log_line : NULL};
    const struct henge_runtime_options options = {
        .size_bytes = sizeof(options), .log = &log, .clock = &clock, .transport = &adapter};
    char reason[HENGE_REASON_BYTES] = "";
    (void)app_loop_switch(NULL);
    require(member,
            henge_runtime_create(config, &options, &member->runtime, reason, sizeof(reason)),
            reason);
    if (cluster->options->members >= cluster->options->share_from) {
        if (cluster->lender == NULL) {
            require(member, henge_runtime_create(config, &options, &cluster->lender, NULL, 0), "");
        }
        runtime_tables_borrow(member->runtime, cluster->lender);
    }
    require(member, henge_runtime_start(member->runtime), "");
    member->loop = app_loop_first();
    (void)poll_runtime(member); /* sets its clock */
    require(member,
            henge_node_create(member->runtime, config, &member->node, reason, sizeof(reason)),
            reason);
    require(member, henge_reader_create(member->node, "observer", &member->reader), "");
}

static void start_replica(struct member *member) {
    struct cluster *cluster = member->cluster;
    const struct options *given = cluster->options;
    struct henge_storage storages[HENGE_SHARDS_MAX];
    for (uint32_t i = 0; i < given->shards; i++) {
        storages[i] = disk_storage(&member->disks[i]);
        member->shards_ns[i] = 0;
    }
    const struct henge_topology_store store = simstore_connect(&cluster->store, member->index);
    const struct henge_topology_options topology = {.size_bytes = sizeof(topology),
                                                    .store = &store,
                                                    .init_members = given->members,
                                                    .replicas = REPLICAS,
                                                    .out_after_ms = given->out_after_s * 1000,
                                                    .placement = HENGE_PLACEMENT_PARTITIONS,
                                                    .partitions_max = given->partitions_max};
    const struct henge_replica_options options = {.size_bytes = sizeof(options),
                                                  .storages = storages,
                                                  .shards = given->shards,
                                                  .topology = &topology,
                                                  .context = cluster,
                                                  .stream_bytes_per_s = given->stream_bytes_per_s,
                                                  .tombstone_age_s = given->copy_s / 4 + 1,
                                                  .topology_event = on_topology_event};
    char reason[HENGE_REASON_BYTES] = "";
    require(member,
            henge_replica_create(member->node, &options, &member->replica, reason, sizeof(reason)),
            reason);
}

void member_start(struct member *member) {
    struct cluster *cluster = member->cluster;
    const bool was_powerless = member->state == MEMBER_POWERLESS;
    struct henge_config config;
    if (cluster->epochs != 0) {
        cluster_log(cluster, "%s starts", member->name);
    }
    member->state = MEMBER_RUNNING;
    member->is_ready = false;
    member->restart_ns = member->leave_ns = TIME_NEVER;
    member->maintain_ns = cluster->now_ns + random_below(&cluster->random, MAINTAIN_NS);
    configure(member, &config);
    process_tune_malloc(true);
    start_node(member, &config);
    start_replica(member);
    process_tune_malloc(false);
    if (config.seeds_count > 0) {
        const enum henge_status status = henge_node_join(member->node, NULL, 0, 0);
        require(member, status == HENGE_TIMEOUT ? HENGE_OK : status, "");
    }
    if (was_powerless) {
        simnet_links_changed(cluster->network);
    }
    member_wake(member, 0);
}

/* --- Stopping --- */

void member_kill(struct member *member, enum member_state state, uint64_t down_ns) {
    struct cluster *cluster = member->cluster;
    member->state = state;
    member->down_ns = cluster->now_ns;
    member->restart_ns = down_ns != TIME_NEVER ? cluster->now_ns + down_ns : TIME_NEVER;
    if (state == MEMBER_POWERLESS) {
        cluster_links_broke(cluster);
    }
    if (member->runtime != NULL) {
        member_enter(member);
        if (member->replica != NULL) {
            henge_replica_destroy(member->replica);
        }
        henge_reader_destroy(member->reader);
        henge_node_destroy(member->node);
        henge_runtime_destroy(member->runtime);
        member->replica = NULL;
        member->runtime = NULL;
        member->loop = NULL;
        cluster->exits++;
    }
    member_wake(member, member->restart_ns);
}

void member_restart(struct member *member) {
    cluster_log(member->cluster, "%s begins a graceful stop", member->name);
    member_enter(member);
    member->state = MEMBER_STOPPING;
    henge_replica_stop(member->replica, STOP_TIMEOUT_MS);
    member_wake(member, 0);
}

/* Every shard has to see the end, so that it completes its operations. */
static void leave(struct member *member, enum henge_status status) {
    struct cluster *cluster = member->cluster;
    if (status != HENGE_STOPPED && !member->disks[0].is_broken) {
        require(member, status, henge_replica_reason(member->replica));
    }
    for (uint32_t i = 0; i < cluster->options->shards; i++) {
        (void)!henge_shard_poll(henge_replica_shard(member->replica, i), cluster->now_ns,
                                &member->shards_ns[i]);
    }
    cluster_log(cluster, "%s has stopped (%s)", member->name, henge_status_text(status));
    henge_replica_destroy(member->replica);
    member->replica = NULL;
    member->state = MEMBER_STOPPING;
    member->leave_ns = cluster->now_ns + LEAVE_NS;
    (void)!henge_node_leave(member->node, 0);
}

/* --- Running --- */

/* Returns whether it polled any. */
static bool poll_shards(struct member *member, bool has_input) {
    const uint64_t now_ns = member->cluster->now_ns;
    bool has_polled = false;
    for (uint32_t i = 0; member->replica != NULL && i < member->cluster->options->shards; i++) {
        if (has_input || member->shards_ns[i] <= now_ns) {
            meter_begin_poll();
            const enum henge_status status = henge_shard_poll(
                henge_replica_shard(member->replica, i), now_ns, &member->shards_ns[i]);
            meter_end_poll();
            has_polled = true;
            if (status != HENGE_OK) {
                leave(member, status);
            }
        }
    }
    return has_polled;
}

/* Returns when it has work next. */
static uint64_t poll_process(struct member *member) {
    struct cluster *cluster = member->cluster;
    uint64_t next_ns = 0;
    member_enter(member);
    if (cluster->now_ns >= member->maintain_ns) {
        member->maintain_ns = cluster->now_ns + MAINTAIN_NS;
        require(member, henge_node_maintain(member->node), "");
    }
    for (uint32_t round = 0; round < ROUNDS_MAX; round++) {
        next_ns = poll_runtime(member);
        const bool has_input = next_ns <= cluster->now_ns;
        member->shards_ns[0] = wakeups_has_events(member->node) ? 0 : member->shards_ns[0];
        if (!poll_shards(member, has_input) && !has_input) {
            break;
        }
        next_ns = 0;
    }
    for (uint32_t i = 0; member->replica != NULL && i < cluster->options->shards; i++) {
        next_ns = time_earlier(next_ns, member->shards_ns[i]);
    }
    return time_earlier(time_earlier(next_ns, member->leave_ns),
                        simnet_input_ns(cluster->network, member->index));
}

void member_run(struct member *member) {
    const uint64_t now_ns = member->cluster->now_ns;
    if (member->runtime == NULL && now_ns >= member->restart_ns) {
        member_start(member);
    } else if (member->runtime != NULL && now_ns >= member->leave_ns) {
        member_kill(member, MEMBER_EXITED, member->is_retired ? TIME_NEVER : RESTART_NS);
    }
    const uint64_t next_ns = member->runtime != NULL ? poll_process(member) : member->restart_ns;
    member->due_ns = TIME_NEVER;
    member_wake(member, next_ns);
}
