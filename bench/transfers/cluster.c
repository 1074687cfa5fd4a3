/* bench/transfers/cluster.c - see cluster.h. */
#include "bench/transfers/cluster.h"
#include "base/clock.h"
#include "bench/transfers/disks.h"
#include "bench/transfers/require.h"
#include "tools/sim/fleet/directories.h"
#include <string.h>

enum { SEEDS = 3 };

static char root[DIRECTORY_ROOT_BYTES];

static struct {
    struct cluster_shape shape;
    struct fleet fleet;
    uint64_t *hashes;
    struct keyspace keys;
    struct member members[CLUSTER_MEMBERS_MAX + CLUSTER_JOINERS_MAX];
    uint64_t fetches, bytes_of_stopped;
} cluster;

struct member *cluster_member(uint32_t index) {
    return index < cluster_hosts(&cluster.shape) ? &cluster.members[index] : NULL;
}

/* --- Time and usage --- */

void cluster_tick(void) {
    const uint64_t now_ns = cluster.fleet.now_ns + CLUSTER_TICK_MS * NS_PER_MS;
    while (fleet_poll(&cluster.fleet, now_ns) <= now_ns) {
    }
    for (uint32_t i = 0; i < cluster_hosts(&cluster.shape); i++) {
        struct engine *engine = &cluster.members[i].engine;
        if (engine->transfers != NULL) {
            (void)engine_advance(engine);
            engine_poll(engine);
        }
    }
}

static void count_fetch(struct engine *, const struct henge_transfer_event *event) {
    cluster.fetches += event->type == HENGE_TRANSFER_FETCH;
}

static uint64_t bytes_sent(const struct member *member) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    REQUIRE_OK(henge_stats_get(member->machine.node, &stats));
    return stats.bytes_sent;
}

struct usage cluster_usage(void) {
    struct usage usage = {cluster.fleet.now_ns / NS_PER_MS, cluster.fetches,
                          cluster.bytes_of_stopped, disks_bytes_written()};
    for (uint32_t i = 0; i < cluster_hosts(&cluster.shape); i++) {
        usage.sent_bytes +=
            cluster.members[i].machine.node != NULL ? bytes_sent(&cluster.members[i]) : 0;
    }
    return usage;
}

/* --- Stability --- */

/* `fingerprint` is that of the other members' rings, or 0 for the first. */
static bool has_stable_ring(const struct member *member, uint64_t *fingerprint) {
    const struct henge_view *view;
    henge_reader_begin(member->machine.reader, &view);
    const struct henge_ring *current = henge_view_ring(view, HENGE_RING_CURRENT);
    *fingerprint = *fingerprint != 0 ? *fingerprint : henge_ring_fingerprint(current);
    const bool is_stable =
        henge_ring_members_count(current) == cluster.fleet.processes_count &&
        henge_ring_fingerprint(current) == *fingerprint &&
        henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_NEXT)) == *fingerprint;
    henge_reader_end(member->machine.reader);
    return is_stable;
}

static bool has_data(const struct engine *engine) {
    return engine_serves(engine) && engine->fetches_count == 0 &&
           henge_transfers_get_state(engine->transfers) == HENGE_TRANSFERS_COMPLETE &&
           henge_transfers_waits_for(engine->transfers, NULL, 0) == 0;
}

bool cluster_is_stable(void) {
    uint64_t fingerprint = 0;
    for (uint32_t i = 0; i < cluster_hosts(&cluster.shape); i++) {
        const struct member *member = &cluster.members[i];
        if (member->machine.node != NULL &&
            (!has_stable_ring(member, &fingerprint) ||
             (cluster.shape.keys > 0 && !has_data(&member->engine)))) {
            return false;
        }
    }
    return true;
}

/* --- Processes --- */

static void start_engine(struct member *member) {
    const bool is_empty = member->engine.rows == NULL;
    const struct engine_options options = {
        .keys = &cluster.keys,
        .rows = is_empty ? calloc(cluster.keys.count, sizeof(struct row)) : member->engine.rows,
        .skips_verification = true,
        .on_event = count_fetch};
    require(options.rows != NULL, "out of memory");
    engine_init(&member->engine, &member->machine, &options);
    REQUIRE_OK(engine_open(&member->engine, (struct henge_transfers_options){
                                                .is_empty = is_empty, .has_quorum_writes = true}));
}

void cluster_start(uint32_t index) {
    struct machine *machine = &cluster.members[index].machine;
    struct henge_config config = cluster.fleet.config;
    machine_configure(machine, &config);
    snprintf(config.zone, sizeof(config.zone), "zone-%u", index % CLUSTER_ZONES);
    machine_start(machine, &config);
    if (cluster.shape.keys > 0) {
        start_engine(&cluster.members[index]);
    }
    machine_join(machine);
}

static void stop_application(struct machine *machine) {
    struct member *member = &cluster.members[machine->host];
    engine_close(&member->engine);
    cluster.bytes_of_stopped += bytes_sent(member);
}

void cluster_stop(uint32_t index) {
    machine_stop(&cluster.members[index].machine, MACHINE_OFF);
}

void cluster_erase(uint32_t index) {
    struct member *member = &cluster.members[index];
    free(member->engine.rows);
    member->engine.rows = NULL;
    directory_clear(member->machine.data_dir);
}

/* --- The fleet --- */

static void configure(const struct cluster_shape *shape, struct henge_config *config) {
    henge_config_init(config, HENGE_PRESET_LAN);
    REQUIRE_OK(henge_config_set(config, "ring.policy", "storage", NULL, 0));
    config->ring_await_data = shape->keys > 0;
    config->vnodes = shape->vnodes;
    config->insecure = 1;
    config->random_seed = shape->seed;
    config->readers_max = 2 * cluster_hosts(shape) + 8;
    /* Timers fire only at a tick. */
    config->probe_timeout_min_ms = 5 * CLUSTER_TICK_MS;
    config->health_slow_ms = 0;
}

static void remove_root(void) {
    directory_destroy(root);
}

void cluster_create(const struct cluster_shape *shape) {
    struct henge_config config;
    if (root[0] == '\0') {
        directory_create_root(root);
        require(atexit(remove_root) == 0, "out of memory");
    }
    memset(&cluster, 0, sizeof(cluster));
    cluster.shape = *shape;
    cluster.hashes = calloc(shape->keys + 1, sizeof(*cluster.hashes));
    require(cluster.hashes != NULL, "out of memory");
    cluster.keys = keyspace_spread(cluster.hashes, shape->keys, CLUSTER_REPLICAS);
    configure(shape, &config);
    fleet_init(&cluster.fleet, &(struct fleet_options){.kind = FLEET_ONE_RUNTIME,
                                                       .hosts = cluster_hosts(shape),
                                                       .config = &config,
                                                       .stop = stop_application});
    for (uint32_t i = 0; i < cluster_hosts(shape); i++) {
        struct machine *machine = &cluster.members[i].machine;
        snprintf(machine->name, sizeof(machine->name), "node-%u", i);
        snprintf(machine->data_dir, sizeof(machine->data_dir), "%s/%u", root, i);
        machine->seeds = (struct machine_seeds){SEEDS, {0, 1, 2}};
        machine_connect(&cluster.fleet, machine, i);
        cluster_erase(i);
    }
    cluster_tick();
}

void cluster_destroy(void) {
    fleet_deinit(&cluster.fleet);
    for (uint32_t i = 0; i < cluster_hosts(&cluster.shape); i++) {
        cluster_erase(i);
    }
    free(cluster.hashes);
}
