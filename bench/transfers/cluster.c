/* bench/transfers/cluster.c - see cluster.h. */
#include "bench/transfers/cluster.h"
#include "base/clock.h"
#include "bench/transfers/disks.h"
#include "bench/transfers/require.h"
#include <string.h>

enum { FIRST_PORT = 7000, SEEDS = 3, START_MS = 1000 };

static struct {
    struct cluster_shape shape;
    struct henge_config config;
    struct henge_runtime *runtime;
    struct member members[CLUSTER_MEMBERS_MAX + 1];
    uint32_t running;
    uint64_t now_ms, fetches, bytes_of_stopped;
} cluster;

struct member *cluster_member(uint32_t index) {
    return index <= cluster.shape.members ? &cluster.members[index] : NULL;
}

struct engine *cluster_find_engine(const struct henge_view *view, uint32_t slot) {
    struct henge_member member;
    REQUIRE_OK(henge_members_by_slot(view, slot, &member));
    return &cluster.members[member.address.port - FIRST_PORT].engine;
}

/* --- Time and usage --- */

static uint64_t wall_ms(void *context) {
    (void)context;
    return UINT64_C(1700000000000) + cluster.now_ms;
}

void cluster_tick(void) {
    cluster.now_ms += CLUSTER_TICK_MS;
    const uint64_t now_ns = cluster.now_ms * NS_PER_MS;
    for (uint64_t next_ns = 0; next_ns <= now_ns;) {
        REQUIRE_OK(henge_runtime_poll(cluster.runtime, now_ns, &next_ns));
    }
    for (uint32_t i = 0; i <= cluster.shape.members; i++) {
        struct engine *engine = &cluster.members[i].engine;
        if (engine->transfers != NULL) {
            cluster.fetches += engine_step(engine, now_ns, cluster_find_engine);
        }
    }
}

static uint64_t bytes_sent(const struct member *member) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    REQUIRE_OK(henge_stats_get(member->node, &stats));
    return stats.bytes_sent;
}

struct usage cluster_usage(void) {
    struct usage usage = {cluster.now_ms, cluster.fetches, cluster.bytes_of_stopped,
                          disks_bytes_written()};
    for (uint32_t i = 0; i <= cluster.shape.members; i++) {
        usage.sent_bytes += cluster.members[i].node != NULL ? bytes_sent(&cluster.members[i]) : 0;
    }
    return usage;
}

/* --- Stability --- */

/* `fingerprint` is that of the other members' rings, or 0 for the first. */
static bool has_stable_ring(const struct member *member, uint64_t *fingerprint) {
    const struct henge_view *view;
    henge_reader_begin(member->reader, &view);
    const struct henge_ring *current = henge_view_ring(view, HENGE_RING_CURRENT);
    *fingerprint = *fingerprint != 0 ? *fingerprint : henge_ring_fingerprint(current);
    const bool is_stable =
        henge_ring_members_count(current) == cluster.running &&
        henge_ring_fingerprint(current) == *fingerprint &&
        henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_NEXT)) == *fingerprint;
    henge_reader_end(member->reader);
    return is_stable;
}

static bool has_data(const struct engine *engine) {
    return engine_serves(engine) && engine->fetches_count == 0 &&
           henge_transfers_get_state(engine->transfers) == HENGE_TRANSFERS_COMPLETE &&
           henge_transfers_waits_for(engine->transfers, NULL, 0) == 0;
}

bool cluster_is_stable(void) {
    uint64_t fingerprint = 0;
    for (uint32_t i = 0; i <= cluster.shape.members; i++) {
        const struct member *member = &cluster.members[i];
        if (member->node != NULL && (!has_stable_ring(member, &fingerprint) ||
                                     (cluster.shape.keys > 0 && !has_data(&member->engine)))) {
            return false;
        }
    }
    return true;
}

/* --- Processes --- */

void cluster_start(uint32_t index) {
    struct member *member = &cluster.members[index];
    struct henge_config config = cluster.config;
    char reason[HENGE_REASON_BYTES] = "";
    if (member->data_dir[0] == '\0') {
        disk_create(member->data_dir);
    }
    snprintf(config.name, sizeof(config.name), "node-%u", index);
    snprintf(config.zone, sizeof(config.zone), "zone-%u", index % CLUSTER_ZONES);
    snprintf(config.bind, sizeof(config.bind), "127.0.0.1:%u", FIRST_PORT + index);
    memcpy(config.data_dir, member->data_dir, sizeof(config.data_dir));
    for (; config.seeds_count < SEEDS; config.seeds_count++) {
        snprintf(config.seeds[config.seeds_count], sizeof(config.seeds[0]), "127.0.0.1:%zu",
                 FIRST_PORT + config.seeds_count);
    }
    if (henge_node_create(cluster.runtime, &config, &member->node, reason, sizeof(reason)) !=
        HENGE_OK) {
        fail("cannot start %s: %s", config.name, reason);
    }
    REQUIRE_OK(henge_reader_create(member->node, "engine", &member->reader));
    if (cluster.shape.keys > 0) {
        engine_start(&member->engine, member->node, member->reader, cluster.shape.keys);
    }
    const enum henge_status status = henge_node_join(member->node, NULL, 0, 0);
    require_ok(status == HENGE_TIMEOUT ? HENGE_OK : status, "henge_node_join");
    cluster.running++;
}

void cluster_stop(uint32_t index) {
    struct member *member = &cluster.members[index];
    if (member->engine.transfers != NULL) {
        engine_stop(&member->engine);
    }
    cluster.bytes_of_stopped += bytes_sent(member);
    henge_reader_destroy(member->reader);
    henge_node_destroy(member->node);
    member->node = NULL;
    cluster.running--;
}

void cluster_erase(uint32_t index) {
    struct member *member = &cluster.members[index];
    engine_erase(&member->engine);
    disk_remove(member->data_dir);
    member->data_dir[0] = '\0';
}

/* --- The runtime --- */

static void configure(const struct cluster_shape *shape, struct henge_config *config) {
    henge_config_init(config, HENGE_PRESET_LAN);
    snprintf(config->name, sizeof(config->name), "bench");
    REQUIRE_OK(henge_config_set(config, "ring.policy", "storage", NULL, 0));
    config->ring_await_data = shape->keys > 0;
    config->vnodes = shape->vnodes;
    config->insecure = 1;
    config->transport = HENGE_TRANSPORT_MEMORY;
    config->threads = 0;
    config->random_seed = shape->seed;
    config->nodes_max = shape->members + 1;
    config->readers_max = 2 * config->nodes_max + 8;
    /* Timers fire only at a tick. */
    config->probe_timeout_min_ms = 5 * CLUSTER_TICK_MS;
    config->health_slow_ms = 0;
}

void cluster_create(const struct cluster_shape *shape) {
    static const struct henge_clock clock = {
        .size_bytes = sizeof(clock), .wall_ms = wall_ms, .is_simulated = true};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options), .clock = &clock};
    char reason[HENGE_REASON_BYTES] = "";
    memset(&cluster, 0, sizeof(cluster));
    cluster.shape = *shape;
    cluster.now_ms = START_MS;
    configure(shape, &cluster.config);
    if (henge_runtime_create(&cluster.config, &options, &cluster.runtime, reason, sizeof(reason)) !=
        HENGE_OK) {
        fail("cannot create the runtime: %s", reason);
    }
    REQUIRE_OK(henge_runtime_start(cluster.runtime));
    cluster_tick();
}

void cluster_destroy(void) {
    henge_runtime_stop(cluster.runtime); /* or the remaining members would detect each failure */
    for (uint32_t i = 0; i <= cluster.shape.members; i++) {
        if (cluster.members[i].node != NULL) {
            cluster_stop(i);
        }
        if (cluster.members[i].data_dir[0] != '\0') {
            cluster_erase(i);
        }
    }
    henge_runtime_destroy(cluster.runtime);
}
