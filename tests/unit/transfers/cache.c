/* tests/unit/transfers/cache.c - see cache.h. The nth change of a key is the nth bit of its row. */
#include "tests/unit/transfers/cache.h"
#include "base/clock.h"
#include "tools/sim/fleet/directories.h"
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

enum { TICK_MS = 100, REQUESTS_PER_TICK = 4, TICKS_PER_CHANGE = 2, LIMIT_S = 900 };

struct cache cache;
static char root[DIRECTORY_ROOT_BYTES];
static uint64_t hashes[CACHE_KEYS];
static struct keyspace keys;
static uint32_t changes[CACHE_KEYS], acknowledged[CACHE_KEYS];

#define FOR_EACH_MEMBER(member)                                                                    \
    for (struct cache_member *member = cache.members;                                              \
         (member) < cache.members + cache.members_count; (member)++)

static bool serves_clients(const struct cache_member *member) {
    return cache_is_running(member) && member->machine.side == 0 &&
           member->engine.transfers != nullptr;
}

/* --- Clients --- */

static uint64_t rings_of(const struct engine *engine) {
    const struct henge_view *view;
    henge_reader_begin(engine->machine->reader, &view);
    const uint64_t rings = henge_view_rings_fingerprint(view, nullptr);
    henge_reader_end(engine->machine->reader);
    return rings;
}

/* Without quorums, members that disagree about the ring can serve stale values in any store. */
static bool have_same_rings() {
    const struct engine *first = nullptr;
    FOR_EACH_MEMBER(member) {
        first = first == nullptr && serves_clients(member) ? &member->engine : first;
        if (serves_clients(member) && rings_of(&member->engine) != rings_of(first)) {
            return false;
        }
    }
    return true;
}

struct owners {
    struct engine *all[2 * HENGE_ROUTE_OWNERS_MAX]; /* the current ones first */
    uint32_t count, current;
    bool has_failure; /* one that is not known to be dead rejects the request */
};

static struct owners owners_of(const struct engine *via, uint32_t key) {
    struct owners owners = {};
    const struct henge_view *view;
    struct henge_route route = {};
    struct henge_member member;
    henge_reader_begin(via->machine->reader, &view);
    (void)!henge_view_route(view, hashes[key], keys.replicas, &route);
    for (uint32_t i = 0; i < route.owners_count + route.pending_count; i++) {
        const bool is_current = i < route.owners_count;
        const uint32_t slot =
            is_current ? route.owners[i].slot : route.pending[i - route.owners_count].slot;
        struct engine *engine = engine_reach(via, view, slot);
        if (henge_members_by_slot(view, slot, &member) != HENGE_OK || member.status >= HENGE_DEAD) {
            continue;
        }
        if (engine_is_accepted(engine)) {
            owners.all[owners.count++] = engine;
            owners.current += is_current;
        } else {
            owners.has_failure = true;
        }
    }
    henge_reader_end(via->machine->reader);
    return owners;
}

static void change(const struct engine *via, uint32_t key, bool is_delete) {
    const struct owners owners = owners_of(via, key);
    if (changes[key] == ROW_RECORDS_MAX || owners.has_failure || owners.current == 0) {
        return;
    }
    const uint64_t bit = UINT64_C(1) << changes[key]++;
    for (uint32_t i = 0; i < owners.count; i++) {
        engine_merge(owners.all[i], key,
                     is_delete ? (struct row){.tombstones = bit | (bit - 1)}
                               : (struct row){.records = bit});
    }
    acknowledged[key] = changes[key];
}

/* Reads every complete copy, and returns whether one has a value. */
static bool read_key(const struct engine *via, uint32_t key) {
    const struct owners owners = owners_of(via, key);
    bool has_value = false;
    for (uint32_t i = 0; i < owners.current; i++) {
        const uint64_t records = owners.all[i]->rows[key].records;
        const uint32_t version = records == 0 ? 0 : 64 - (uint32_t)__builtin_clzll(records);
        if (version != 0 && engine_has(owners.all[i], key)) {
            cr_assert_geq(version, acknowledged[key], "seed %lu, %lu ms: key %u is stale on %s",
                          cache.shape.seed, cache.fleet.now_ns / NS_PER_MS, key,
                          owners.all[i]->machine->name);
            has_value = true;
        }
    }
    cache.hits += has_value;
    return has_value;
}

static void run_clients() {
    const struct cache_member *via =
        &cache.members[random_below(&cache.random, cache.members_count)];
    if (cache.are_clients_paused || !serves_clients(via) || via->may_be_emptied ||
        !have_same_rings()) {
        return;
    }
    for (uint32_t i = 0; i < REQUESTS_PER_TICK; i++) {
        (void)read_key(&via->engine, (uint32_t)random_below(&cache.random, CACHE_KEYS));
    }
    if (random_below(&cache.random, TICKS_PER_CHANGE) == 0) {
        const uint32_t key = (uint32_t)random_below(&cache.random, CACHE_KEYS);
        change(&via->engine, key, random_below(&cache.random, 3) == 0);
    }
}

static const struct engine *any_engine() {
    const struct cache_member *member = cache.members;
    while (!serves_clients(member)) {
        member++;
    }
    return &member->engine;
}

void cache_set_all() {
    for (uint32_t key = 0; key < CACHE_KEYS; key++) {
        change(any_engine(), key, false);
    }
}

uint32_t cache_count_values() {
    uint32_t count = 0;
    for (uint32_t key = 0; key < CACHE_KEYS; key++) {
        count += read_key(any_engine(), key);
    }
    return count;
}

/* --- Members --- */

static void judge_event(struct engine *engine, const struct henge_transfer_event *event) {
    struct cache_member *member = &cache.members[engine->machine->host];
    if (event->type == HENGE_TRANSFER_DELETE && event->after == event->until) {
        cr_assert(member->may_be_emptied, "seed %lu, %lu ms: %s is emptied", cache.shape.seed,
                  cache.fleet.now_ns / NS_PER_MS, member->machine.name);
        cr_assert(engine->fetches_count == 0 && !engine_has(engine, 0));
        member->emptied++;
    }
}

static uint64_t poll_engine(struct machine *machine) {
    return engine_step(machine->application);
}

static void close_engine(struct machine *machine) {
    engine_close(machine->application);
}

static void write_log(const struct machine *, const char *line) {
    const size_t used = strlen(cache.log);
    (void)snprintf(cache.log + used, sizeof(cache.log) - used, "%s\n", line);
    if (getenv("CACHE_LOG") != nullptr) { /* NOLINT(concurrency-mt-unsafe): there is one thread */
        printf("%8lu %s\n", cache.fleet.now_ns / NS_PER_MS, line);
    }
}

static void start(struct cache_member *member, const struct cache_member *seed, bool is_empty) {
    struct machine *machine = &member->machine;
    struct henge_config config = cache.fleet.config;
    if (is_empty) {
        memset(member->rows, 0, sizeof(member->rows));
    }
    engine_init(&member->engine, machine,
                &(struct engine_options){.keys = &keys,
                                         .rows = member->rows,
                                         .seed = random_u64(&cache.random),
                                         .fetch_ms = 50,
                                         .on_event = judge_event});
    config.random_seed = random_u64(&cache.random);
    machine_configure(machine, &config);
    machine_start(machine, &config);
    if (seed != nullptr) {
        machine_set_side(machine, seed->machine.side);
        machine_join_through(machine, seed->machine.host);
        fleet_run(&cache.fleet, 200 * NS_PER_MS);
    }
    (void)machine_node(machine);
    const struct henge_transfers_options options = {
        .keep_ms = CACHE_KEEP_S * 1000,
        .is_empty = is_empty,
        .is_expendable = (cache.shape.plain >> machine->host & 1) == 0};
    cr_assert_eq(engine_open(&member->engine, options), HENGE_OK);
}

struct cache_member *cache_add(const struct cache_member *seed) {
    cr_assert_lt(cache.members_count, CACHE_MEMBERS);
    const uint32_t host = cache.members_count++;
    struct machine *machine = &cache.members[host].machine;
    (void)snprintf(machine->name, sizeof(machine->name), "m%u", host);
    if (cache.shape.has_disks) {
        (void)snprintf(machine->data_dir, sizeof(machine->data_dir), "%s/%u", root, host);
        directory_clear(machine->data_dir);
    }
    machine_connect(&cache.fleet, machine, host);
    start(&cache.members[host], seed, true);
    return &cache.members[host];
}

void cache_restart(struct cache_member *member, const struct cache_member *seed) {
    const char *data_dir = member->machine.data_dir;
    start(member, seed, data_dir[0] == '\0' || directory_bytes(data_dir, ".store") == 0);
}

void cache_crash(struct cache_member *member) {
    machine_stop(&member->machine, MACHINE_OFF);
}

void cache_drain(struct cache_member *member) {
    cr_assert_eq(henge_node_set_ring_state(machine_node(&member->machine), HENGE_RING_DRAINING),
                 HENGE_OK);
}

void cache_lose_disk(struct cache_member *member) {
    directory_clear(member->machine.data_dir);
}

/* --- Time --- */

void cache_run(uint32_t ms) {
    for (uint32_t passed_ms = 0; passed_ms < ms; passed_ms += TICK_MS) {
        fleet_run(&cache.fleet, TICK_MS * NS_PER_MS);
        FOR_EACH_MEMBER(member) {
            if (cache_is_running(member) && member->engine.is_drained) {
                (void)!henge_node_leave(machine_node(&member->machine), 0);
                fleet_run(&cache.fleet, TICK_MS * NS_PER_MS);
                machine_stop(&member->machine, MACHINE_IDLE);
            }
        }
        run_clients();
    }
}

static bool is_settled(const struct cache_member *member, size_t owners) {
    const struct henge_view *view;
    struct henge_member self;
    henge_reader_begin(member->machine.reader, &view);
    const bool has_ring =
        henge_members_by_slot(view, henge_view_self(view), &self) == HENGE_OK &&
        self.ring_state == HENGE_RING_ACTIVE &&
        henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT)) == owners &&
        henge_ring_members_count(henge_view_ring(view, HENGE_RING_NEXT)) == owners;
    henge_reader_end(member->machine.reader);
    return has_ring && henge_transfers_waits_for(member->engine.transfers, nullptr, 0) == 0 &&
           henge_transfers_get_state(member->engine.transfers) == HENGE_TRANSFERS_COMPLETE;
}

/* Returns a member that is not, or nullptr. */
static const struct cache_member *find_unsettled() {
    size_t owners = 0;
    FOR_EACH_MEMBER(member) {
        owners += serves_clients(member);
    }
    FOR_EACH_MEMBER(member) {
        if (serves_clients(member) && !is_settled(member, owners)) {
            return member;
        }
    }
    return nullptr;
}

static void await_calm(uint32_t calm_s) {
    for (uint32_t seconds = 0, calm = 0; calm < calm_s; seconds++) {
        cache_run(1000);
        const struct cache_member *member = find_unsettled();
        cr_assert(member == nullptr || seconds < LIMIT_S, "seed %lu: %s does not settle",
                  cache.shape.seed, member != nullptr ? member->machine.name : "");
        calm = member == nullptr ? calm + 1 : 0;
    }
}

void cache_await_owners() {
    await_calm(1);
}

void cache_settle() {
    await_calm(CACHE_KEEP_S + 3);
    FOR_EACH_MEMBER(member) {
        for (uint32_t key = 0; serves_clients(member) && key < CACHE_KEYS; key++) {
            member->rows[key].tombstones = 0;
        }
        member->may_be_emptied &= !serves_clients(member);
    }
    (void)cache_count_values();
}

void cache_begin(struct cache_shape shape) {
    struct henge_config config;
    henge_config_init(&config, HENGE_PRESET_LAN);
    config.insecure = true;
    config.nodes_max = 1;
    config.members_max = 64;
    config.receive_buffers = 128;
    config.vnodes = 16;
    config.ring_token_choices = 1;
    config.ring_await_data = 1;
    if (shape.has_storage_policy) {
        cr_assert_eq(henge_config_set(&config, "ring.policy", "storage", nullptr, 0), HENGE_OK);
        config.ring_removal_delay_ms = 10000;
    }
    memset(&cache, 0, sizeof(cache));
    memset(changes, 0, sizeof(changes));
    memset(acknowledged, 0, sizeof(acknowledged));
    cache.shape = shape;
    cache.random = random_of_seed(shape.seed);
    keys = keyspace_spread(hashes, CACHE_KEYS, shape.replicas);
    directory_create_root(root);
    fleet_init(&cache.fleet, &(struct fleet_options){.hosts = CACHE_MEMBERS,
                                                     .seed = shape.seed,
                                                     .config = &config,
                                                     .log = write_log,
                                                     .log_level = HENGE_LOG_INFO,
                                                     .poll = poll_engine,
                                                     .stop = close_engine});
    struct cache_member *first = cache_add(nullptr);
    cr_assert_eq(henge_transfers_initialize(first->engine.transfers), HENGE_OK);
    while (cache.members_count < shape.members) {
        (void)cache_add(first);
    }
    cache_settle();
    cache_set_all();
}

void cache_end() {
    if (cache.members_count > 0) {
        fleet_deinit(&cache.fleet);
        directory_destroy(root);
        cache.members_count = 0;
    }
}
