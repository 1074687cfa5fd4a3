/* tests/unit/transfers/world.c - see world.h. */
#include "tests/unit/transfers/world.h"
#include "base/clock.h"
#include "base/min_max.h"
#include "tests/support/nodes.h"
#include "tools/sim/fleet/requests.h"
#include <criterion/criterion.h>
#include <stdlib.h>

enum { QUORUM = WORLD_REPLICAS / 2 + 1, SETTLE_LIMIT_S = 600, TICKS_PER_LATER_WRITE = 5 };
#define DETECTION_NS (10 * NS_PER_S)

static void close_store(struct machine *machine) {
    engine_close(machine->application);
}

struct world *world_create(uint64_t seed) {
    struct world *world = calloc(1, sizeof(*world));
    struct henge_config config = nodes_config("world", 0);
    cr_assert(world != NULL);
    world->random = random_of_seed(seed);
    world->copy_ms = 100;
    world->keys = keyspace_spread(world->hashes, WORLD_KEYS, WORLD_REPLICAS);
    config.random_seed = seed + 1;
    config.ring_await_data = 1;
    config.vnodes = 8;
    fleet_init(&world->fleet, &(struct fleet_options){.kind = FLEET_ONE_RUNTIME,
                                                      .hosts = WORLD_STORES,
                                                      .config = &config,
                                                      .stop = close_store});
    return world;
}

void world_destroy(struct world *world) {
    fleet_deinit(&world->fleet);
    free(world);
}

/* --- Judging the events --- */

/* Returns how many running stores but `except` have the key's rarest acknowledged write. */
static uint32_t copies_of(const struct world *world, uint32_t key, const struct store *except) {
    uint32_t fewest = WORLD_STORES;
    for (uint64_t left = world->acknowledged[key]; left != 0; left &= left - 1) {
        uint32_t copies = 0;
        for (const struct store *store = world->stores; store < world->stores + WORLD_STORES;
             store++) {
            copies += store != except && store->node != NULL &&
                      (store->rows[key].records & left & -left) != 0;
        }
        fewest = min_of(fewest, copies);
    }
    return fewest;
}

static void judge_event(struct engine *engine, const struct henge_transfer_event *event) {
    struct world *world = (struct world *)engine->machine->fleet;
    struct store *store = &world->stores[engine->machine->host];
    const struct key_run run = keyspace_run(&world->keys, event);
    /* Enough other stores must have what is deleted. One less if a store has just died. */
    const uint32_t least = QUORUM - (world->fleet.now_ns < world->killed_ns + DETECTION_NS);
    store->fetched += event->type == HENGE_TRANSFER_FETCH;
    cr_assert(event->type != HENGE_TRANSFER_FETCH || engine->fetches_count < WORLD_FETCHES);
    for (uint32_t i = 0; i < run.count; i++) {
        const uint32_t key = (run.first + i) % WORLD_KEYS;
        if (event->type == HENGE_TRANSFER_DELETE && store->rows[key].records != 0) {
            cr_assert_geq(copies_of(world, key, store), least, "%s deletes key %u", store->name,
                          key);
            world->deleted++;
        }
        /* What has arrived is fetched again only as a handoff, which has exactly one source. */
        cr_assert(event->type != HENGE_TRANSFER_FETCH || event->sources_count == 1 ||
                  !engine_has(engine, key));
    }
}

/* --- Stores --- */

static uint64_t rings_of(const struct machine *machine) {
    const struct henge_view *view;
    henge_reader_begin(machine->reader, &view);
    const uint64_t rings = henge_view_rings_fingerprint(view, NULL);
    henge_reader_end(machine->reader);
    return rings;
}

static bool has_same_rings(const struct engine *engine, const struct engine *source) {
    return rings_of(engine->machine) == rings_of(source->machine);
}

void world_start(struct world *world, uint32_t index) {
    struct store *store = &world->stores[index];
    struct machine *machine = &store->machine;
    struct henge_config config = world->fleet.config;
    const struct engine_options engine = {.keys = &world->keys,
                                          .rows = store->rows,
                                          .seed = random_u64(&world->random),
                                          .may_read = has_same_rings,
                                          .on_event = judge_event};
    const struct henge_transfers_options options = {.fetches_max = WORLD_FETCHES,
                                                    .settle_ms = WORLD_SETTLE_MS,
                                                    .keep_ms = WORLD_KEEP_MS,
                                                    .is_empty = true};
    *store = (struct store){.name = machine->name};
    snprintf(machine->name, sizeof(machine->name), "s%u", index);
    machine_connect(&world->fleet, machine, index);
    machine_configure(machine, &config);
    machine_start(machine, &config);
    if (world_running(world) > 1) {
        char seed[HENGE_ADDRESS_TEXT_BYTES];
        const struct henge_address address = henge_node_address(world->fleet.processes[0]->node);
        const char *seeds[] = {henge_address_format(&address, seed)};
        cr_assert_eq(henge_node_join(machine->node, seeds, 1, NODES_WAIT_MS), HENGE_OK);
    }
    engine_init(&store->engine, machine, &engine);
    cr_assert_eq(engine_open(&store->engine, options), HENGE_OK);
    store->node = machine->node;
    store->reader = machine->reader;
    store->transfers = store->engine.transfers;
}

void world_kill(struct world *world, uint32_t index) {
    machine_stop(&world->stores[index].machine, MACHINE_OFF);
    world->stores[index].node = NULL;
    world->killed_ns = world->fleet.now_ns;
}

void world_drain(struct world *world, uint32_t index) {
    cr_assert_eq(henge_node_set_ring_state(world->stores[index].node, HENGE_RING_DRAINING),
                 HENGE_OK);
}

uint32_t world_running(const struct world *world) {
    return world->fleet.processes_count;
}

enum henge_ring_state world_state(const struct store *store) {
    const struct henge_view *view;
    struct henge_member self;
    henge_reader_begin(store->reader, &view);
    cr_assert_eq(henge_members_by_slot(view, henge_view_self(view), &self), HENGE_OK);
    henge_reader_end(store->reader);
    return self.ring_state;
}

uint32_t world_slot(const struct store *store, const struct store *other) {
    const struct henge_view *view;
    struct henge_member member;
    henge_reader_begin(store->reader, &view);
    const bool is_known = henge_members_find(view, other->name, &member) == HENGE_OK;
    henge_reader_end(store->reader);
    return is_known ? member.slot : HENGE_NO_SLOT;
}

static bool have_same_rings(const struct world *world) {
    for (uint32_t i = 1; i < world_running(world); i++) {
        if (rings_of(world->fleet.processes[i]) != rings_of(world->fleet.processes[0])) {
            return false;
        }
    }
    return true;
}

/* --- Clients --- */

/* Once every key has had a write, they slow down, so that the records last. */
static void write_next(struct world *world, const struct engine *via) {
    const uint32_t key = world->writes_sent % WORLD_KEYS, record = world->writes_sent / WORLD_KEYS;
    if (record < ROW_RECORDS_MAX &&
        (record == 0 || random_below(&world->random, TICKS_PER_LATER_WRITE) == 0)) {
        const struct row change = {.records = UINT64_C(1) << record};
        world->writes_sent++;
        if (request_write(via, key, change, 0)) {
            world->acknowledged[key] |= change.records;
            world->writes++;
        }
    }
}

static void run_clients(struct world *world) {
    const struct store *client = &world->stores[random_below(&world->random, WORLD_STORES)];
    const uint32_t key = (uint32_t)random_below(&world->random, WORLD_KEYS);
    struct answer answer;
    if (client->node == NULL || (world->is_careful && !have_same_rings(world))) {
        return;
    }
    write_next(world, &client->engine);
    if (request_read(&client->engine, key, &answer)) {
        cr_assert_eq(world->acknowledged[key] & ~answer.always, 0, "key %u is stale", key);
        world->reads++;
    }
}

/* --- Time --- */

static void run_store(struct world *world, uint32_t index) {
    struct store *store = &world->stores[index];
    if (store->node == NULL) {
        return;
    }
    store->engine.is_stuck = store->is_stuck;
    store->engine.options.fetch_ms = world->copy_ms;
    engine_poll(&store->engine);
    (void)engine_advance(&store->engine);
    if (store->engine.is_drained) {
        const enum henge_status status = henge_node_leave(store->node, 1000);
        cr_assert(status == HENGE_OK || status == HENGE_TIMEOUT);
        world_kill(world, index);
    }
}

void world_run(struct world *world, uint32_t ms) {
    for (uint32_t passed_ms = 0; passed_ms < ms; passed_ms += WORLD_TICK_MS) {
        const uint64_t now_ns = world->fleet.now_ns + WORLD_TICK_MS * NS_PER_MS;
        while (fleet_poll(&world->fleet, now_ns) <= now_ns) {
        }
        for (uint32_t i = 0; i < WORLD_STORES; i++) {
            run_store(world, i);
        }
        run_clients(world);
    }
}

bool world_is_settled(const struct world *world) {
    for (uint32_t i = 0; i < WORLD_STORES; i++) {
        const struct store *store = &world->stores[i];
        if (store->node != NULL && (world_state(store) != HENGE_RING_ACTIVE ||
                                    henge_transfers_waits_for(store->transfers, NULL, 0) > 0)) {
            return false;
        }
    }
    return have_same_rings(world);
}

void world_settle(struct world *world) {
    for (int looks = 0; !world_is_settled(world); looks++) {
        cr_assert_lt(looks, SETTLE_LIMIT_S * 10, "the stores do not settle");
        world_run(world, 100);
    }
}

void world_expect_in_place(struct world *world) {
    world_settle(world);
    world_run(world, 2 * WORLD_KEEP_MS);
    for (uint32_t key = 0; key < WORLD_KEYS; key++) {
        const uint32_t copies = copies_of(world, key, NULL);
        uint32_t holders = 0;
        for (uint32_t i = 0; i < WORLD_STORES; i++) {
            const struct store *store = &world->stores[i];
            if (store->node != NULL) {
                const bool has_key = engine_has(&store->engine, key);
                holders += has_key;
                cr_expect(has_key || store->rows[key].records == 0, "%s still stores key %u",
                          store->name, key);
            }
        }
        const uint32_t running = world_running(world);
        cr_expect_eq(holders, running < WORLD_REPLICAS ? running : WORLD_REPLICAS);
        cr_expect(copies >= QUORUM || copies == running, "key %u has %u copies", key, copies);
    }
}
