/* tests/sim/tombstones/store.c - see store.h. */
#include "tests/sim/tombstones/store.h"
#include "base/assert.h"
#include "base/clock.h"
#include <inttypes.h>
#include <stdlib.h>

constexpr uint32_t REPLICAS = 3;
constexpr uint32_t PATIENCE_TICKS = 900'000 / TICK_MS;

void store_fail(struct store *store, const char *what, uint32_t key) {
    printf("FAILED: seed %" PRIu64 ", after %" PRIu64 " s: key %u %s\n", store->shape.seed,
           store->fleet.now_ns / NS_PER_S, key, what);
    (void)fflush(stdout);
    directory_destroy(store->root);
    _Exit(1);
}

/* --- Processes --- */

void store_start(struct store *store, uint32_t index) {
    struct member *member = &store->members[index];
    struct henge_config config = store->fleet.config;
    const struct engine_options engine = {.keys = &store->keys,
                                          .rows = member->rows,
                                          .seed = random_u64(&store->random),
                                          .fetch_ms = store->shape.fetch_ms,
                                          .skips_verification =
                                              store->shape.kind == FLEET_ONE_RUNTIME};
    const struct henge_transfers_options options = {
        .keep_ms = store->shape.keep_ms, .is_empty = !member->has_disk, .has_quorum_writes = true};
    machine_configure(&member->machine, &config);
    machine_start(&member->machine, &config);
    engine_init(&member->engine, &member->machine, &engine);
    (void)engine_open(&member->engine, options); /* a refused disk takes no part */
    machine_join(&member->machine);
    member->has_disk = true;
}

static uint64_t poll_engine(struct machine *machine) {
    return engine_step(machine->application);
}

static void close_engine(struct machine *machine) {
    engine_close(machine->application);
}

static void judge(struct store *store, const struct engine *engine) {
    for (uint32_t key = 0; key < KEYS; key++) {
        if ((engine->rows[key].records & store->states[key].dropped) != 0 &&
            engine_is_accepted(engine) && engine_has(engine, key)) {
            store_fail(store, "has returned", key);
        }
    }
}

void store_tick(struct store *store) {
    struct fleet *fleet = &store->fleet;
    const uint64_t end_ns = fleet->now_ns + (TICK_MS * NS_PER_MS);
    if (store->shape.kind == FLEET_EVENT_DRIVEN) {
        fleet_run(fleet, TICK_MS * NS_PER_MS);
    }
    while (store->shape.kind == FLEET_ONE_RUNTIME && fleet_poll(fleet, end_ns) <= end_ns) {
    }
    for (uint32_t i = 0; i < fleet->processes_count; i++) {
        struct engine *engine = fleet->processes[i]->application;
        if (store->shape.kind == FLEET_ONE_RUNTIME) {
            (void)engine_advance(engine);
            engine_poll(engine);
        }
        judge(store, engine);
    }
}

static bool is_settled(const struct store *store, uint32_t key) {
    const struct engine *via = store->fleet.processes[0]->application;
    const struct engine *owner = request_replica(via, key, 0);
    return owner != nullptr && request_is_settled(owner, key);
}

void store_await_settled(struct store *store) {
    uint32_t ticks = 0;
    for (uint32_t key = 0; key < KEYS; key++) {
        for (; !is_settled(store, key); ticks++) {
            if (ticks == PATIENCE_TICKS) {
                store_fail(store, "does not become settled", key);
            }
            store_tick(store);
        }
    }
}

/* --- Clients --- */

void store_write(struct store *store, const struct engine *via, uint32_t key) {
    struct key_state *state = &store->states[key];
    if (state->writes < ROW_RECORDS_MAX) {
        const uint64_t record = UINT64_C(1) << state->writes++;
        state->live |= request_write(via, key, (struct row){.records = record}, 0) ? record : 0;
    }
}

void store_delete(struct store *store, const struct engine *via, uint32_t key) {
    struct key_state *state = &store->states[key];
    if (state->live != 0 && request_write(via, key, (struct row){.tombstones = state->live}, 0)) {
        state->deleted |= state->live;
        state->live = 0;
    }
}

bool store_collect(struct store *store, const struct engine *via, uint32_t key) {
    const uint64_t dropped = engine_serves(via) ? request_collect(via, key, false) : 0;
    store->states[key].dropped |= dropped;
    store->drops += dropped != 0;
    return dropped != 0;
}

/* --- The fleet --- */

static struct henge_config config_of(const struct store_shape *shape) {
    struct henge_config config;
    henge_config_init(&config, HENGE_PRESET_LAN);
    config.ring_policy = HENGE_RING_POLICY_STORAGE;
    config.ring_await_data = config.insecure = 1;
    config.vnodes = shape->vnodes != 0 ? shape->vnodes : config.vnodes;
    config.random_seed = shape->seed;
    config.readers_max = 8 + (2 * (shape->founders + shape->spares));
    config.probe_timeout_min_ms = 5 * TICK_MS; /* in one runtime, timers fire only at a tick */
    config.health_slow_ms = 0;
    return config;
}

void store_create(struct store *store, struct store_shape shape) {
    const struct henge_config config = config_of(&shape);
    const uint32_t hosts = shape.founders + shape.spares;
    *store = (struct store){.shape = shape,
                            .random = random_of_seed(shape.seed),
                            .members = calloc(hosts, sizeof(struct member))};
    ASSERT(store->members != nullptr);
    store->keys = keyspace_spread(store->hashes, KEYS, REPLICAS);
    directory_create_root(store->root);
    const struct fleet_options options = {.kind = shape.kind,
                                          .hosts = hosts,
                                          .seed = shape.seed,
                                          .config = &config,
                                          .poll = poll_engine,
                                          .stop = close_engine};
    fleet_init(&store->fleet, &options);
    for (uint32_t host = 0; host < hosts; host++) {
        struct machine *machine = &store->members[host].machine;
        *machine = (struct machine){.seeds = {MACHINE_SEEDS_MAX, {0, 1, 2}}};
        (void)snprintf(machine->name, sizeof(machine->name), "m%u", host);
        (void)snprintf(machine->data_dir, sizeof(machine->data_dir), "%s/m%u", store->root, host);
        directory_clear(machine->data_dir);
        machine_connect(&store->fleet, machine, host);
    }
    for (uint32_t host = 0; host < shape.founders; host++) {
        store_start(store, host);
    }
    for (uint32_t ms = 0; ms < 10'000; ms += TICK_MS) {
        store_tick(store);
    }
    if (shape.kind == FLEET_EVENT_DRIVEN) {
        (void)machine_node(&store->members[0].machine);
    }
    const enum henge_status status = henge_transfers_initialize(store->members[0].engine.transfers);
    ASSERT(status == HENGE_OK);
    store_await_settled(store);
}

void store_destroy(struct store *store) {
    fleet_deinit(&store->fleet);
    directory_destroy(store->root);
    free(store->members);
}
