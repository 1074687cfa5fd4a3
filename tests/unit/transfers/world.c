/* tests/unit/transfers/world.c - see world.h. */
#include "tests/unit/transfers/world.h"
#include "base/clock.h"
#include "services/transfers/verify.h"
#include "tests/support/nodes.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>

enum { QUORUM = WORLD_REPLICAS / 2 + 1, SETTLE_LIMIT_S = 600 };
#define DETECTION_NS (10 * NS_PER_S)

static uint64_t wall_ms(void *context) {
    const struct world *world = context;
    return UINT64_C(1000000000000) + world->now_ns / NS_PER_MS;
}

struct world *world_create(uint64_t seed) {
    struct world *world = calloc(1, sizeof(*world));
    cr_assert(world != NULL);
    const struct henge_clock clock = {
        .size_bytes = sizeof(clock), .context = world, .wall_ms = wall_ms, .is_simulated = true};
    const struct henge_runtime_options options = {.size_bytes = sizeof(options), .clock = &clock};
    uint64_t next_ns;
    world->random = random_of_seed(seed);
    world->now_ns = NS_PER_S;
    world->copy_ms = 100;
    world->config = nodes_config("world", 0);
    world->config.random_seed = seed + 1;
    world->config.ring_await_data = 1;
    world->config.vnodes = 8;
    for (uint32_t key = 0; key < WORLD_KEYS; key++) {
        world->hashes[key] = random_u64(&world->random);
    }
    cr_assert_eq(henge_runtime_create(&world->config, &options, &world->runtime, NULL, 0),
                 HENGE_OK);
    cr_assert_eq(henge_runtime_start(world->runtime), HENGE_OK);
    cr_assert_eq(henge_runtime_poll(world->runtime, world->now_ns, &next_ns), HENGE_OK);
    return world;
}

void world_destroy(struct world *world) {
    for (uint32_t i = 0; i < WORLD_STORES; i++) {
        if (world->stores[i].node != NULL) {
            world_kill(world, i);
        }
    }
    henge_runtime_destroy(world->runtime);
    free(world);
}

/* --- Stores --- */

void world_start(struct world *world, uint32_t index) {
    struct store *store = &world->stores[index];
    const struct henge_transfers_options options = {.size_bytes = sizeof(options),
                                                    .replicas = WORLD_REPLICAS,
                                                    .fetches_max = WORLD_FETCHES,
                                                    .settle_ms = WORLD_SETTLE_MS,
                                                    .keep_ms = WORLD_KEEP_MS,
                                                    .is_empty = true};
    const struct henge_node *seed = NULL;
    for (uint32_t i = 0; i < WORLD_STORES && seed == NULL; i++) {
        seed = world->stores[i].node;
    }
    *store = (struct store){.is_stuck = false};
    snprintf(store->name, sizeof(store->name), "s%u", index);
    store->node = nodes_start(world->runtime, &world->config, store->name, seed);
    cr_assert_eq(henge_reader_create(store->node, "store", &store->reader), HENGE_OK);
    cr_assert_eq(henge_transfers_create(store->node, &options, &store->transfers), HENGE_OK);
}

void world_kill(struct world *world, uint32_t index) {
    struct store *store = &world->stores[index];
    henge_transfers_destroy(store->transfers);
    henge_reader_destroy(store->reader);
    henge_node_destroy(store->node);
    store->node = NULL;
    world->killed_ns = world->now_ns;
}

void world_drain(struct world *world, uint32_t index) {
    cr_assert_eq(henge_node_set_ring_state(world->stores[index].node, HENGE_RING_DRAINING),
                 HENGE_OK);
}

uint32_t world_running(const struct world *world) {
    uint32_t count = 0;
    for (uint32_t i = 0; i < WORLD_STORES; i++) {
        count += world->stores[i].node != NULL;
    }
    return count;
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

/* Requests carry this, and a store refuses those of a sender that has other rings. */
static uint64_t rings_of(const struct store *store) {
    const struct henge_view *view;
    henge_reader_begin(store->reader, &view);
    const uint64_t rings = 3 * henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_CURRENT)) +
                           henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_NEXT));
    henge_reader_end(store->reader);
    return rings;
}

/* NULL: it does not run, or it would refuse a request. */
static struct store *ask(struct world *world, const struct store *sender, uint32_t slot) {
    for (uint32_t i = 0; i < WORLD_STORES; i++) {
        struct store *store = &world->stores[i];
        if (store->node != NULL && world_slot(sender, store) == slot) {
            return rings_of(store) == rings_of(sender) ? store : NULL;
        }
    }
    return NULL;
}

static bool is_within(uint64_t hash, uint64_t after, uint64_t until) {
    return after == until || hash - after - 1 < until - after;
}

static void copy_keys(const struct world *world, struct store *to, const struct store *from,
                      const struct world_copy *copy) {
    for (uint32_t key = 0; key < WORLD_KEYS; key++) {
        if (is_within(world->hashes[key], copy->after, copy->until) &&
            from->versions[key] > to->versions[key]) {
            to->versions[key] = from->versions[key];
        }
    }
}

/* Two complete copies have every write that two of three owners have acknowledged. So have all
 * sources together. */
static bool copy_from_sources(struct world *world, struct store *store,
                              const struct world_copy *copy) {
    struct henge_transfer_event event;
    uint32_t asked = 0;
    uint32_t complete = 0;
    cr_assert_eq(henge_transfers_find(store->transfers, copy->id, &event), HENGE_OK);
    for (uint32_t i = 0; i < event.sources_count; i++) {
        const struct store *source = ask(world, store, event.sources[i]);
        if (source != NULL) {
            copy_keys(world, store, source, copy);
            asked++;
            complete += henge_transfers_has(source->transfers, copy->after, copy->until);
        }
    }
    return complete > WORLD_REPLICAS - QUORUM ||
           (asked == event.sources_count && event.sources_down == 0);
}

static void run_copies(struct world *world, struct store *store) {
    for (uint32_t i = 0; i < WORLD_FETCHES; i++) {
        struct world_copy *copy = &store->copies[i];
        if (copy->id != 0 && copy->due_ns <= world->now_ns && !store->is_stuck &&
            copy_from_sources(world, store, copy)) {
            cr_assert_eq(henge_transfers_arrived(store->transfers, copy->id), HENGE_OK);
            copy->id = 0;
        }
    }
}

static struct world_copy *find_copy(struct store *store, uint64_t id) {
    uint32_t i = 0;
    while (i < WORLD_FETCHES && store->copies[i].id != id) {
        i++;
    }
    cr_assert_lt(i, WORLD_FETCHES, "%s has no copy %lu", store->name, (unsigned long)id);
    return &store->copies[i];
}

/* Enough other stores must have what is deleted. One less if a store has just died. */
static void delete_keys(struct world *world, struct store *store,
                        const struct henge_transfer_event *event) {
    const uint32_t least = QUORUM - (world->now_ns < world->killed_ns + DETECTION_NS);
    for (uint32_t key = 0; key < WORLD_KEYS; key++) {
        uint32_t copies = 0;
        if (!is_within(world->hashes[key], event->after, event->until)) {
            continue;
        }
        for (uint32_t i = 0; i < WORLD_STORES; i++) {
            const struct store *other = &world->stores[i];
            copies += other != store && other->node != NULL &&
                      other->versions[key] >= world->acknowledged[key];
        }
        cr_assert(store->versions[key] == 0 || copies >= least, "%s deletes key %u: %u copies",
                  store->name, key, copies);
        world->deleted += store->versions[key] != 0;
        store->versions[key] = 0;
    }
}

/* What has arrived is fetched again only as a handoff, which has exactly one source. */
static void expect_missing(const struct world *world, const struct store *store,
                           const struct henge_transfer_event *event) {
    for (uint32_t key = 0; key < WORLD_KEYS && event->sources_count != 1; key++) {
        const uint64_t hash = world->hashes[key];
        cr_assert(!is_within(hash, event->after, event->until) ||
                  !henge_transfers_has(store->transfers, hash - 1, hash));
    }
}

static void take_events(struct world *world, struct store *store) {
    struct henge_transfer_event event;
    while (henge_transfers_next(store->transfers, &event) == HENGE_OK) {
        if (event.type == HENGE_TRANSFER_FETCH) {
            const uint64_t ms = 1 + random_below(&world->random, world->copy_ms);
            *find_copy(store, 0) = (struct world_copy){.id = event.id,
                                                       .after = event.after,
                                                       .until = event.until,
                                                       .due_ns = world->now_ns + ms * NS_PER_MS};
            store->fetched++;
            expect_missing(world, store, &event);
        } else if (event.type == HENGE_TRANSFER_CANCELLED) {
            find_copy(store, event.id)->id = 0;
        } else if (event.type == HENGE_TRANSFER_DELETE) {
            delete_keys(world, store, &event);
        } else {
            store->is_drained = true;
        }
    }
}

/* --- Clients --- */

/* How many of the owners that a client counts have taken part. */
struct votes {
    uint32_t current, next;
    uint32_t newest;
};

static bool find_route(const struct world *world, const struct store *store, uint32_t key,
                       struct henge_route *route) {
    const struct henge_view *view;
    henge_reader_begin(store->reader, &view);
    const enum henge_status status =
        henge_view_route(view, world->hashes[key], WORLD_REPLICAS, route);
    henge_reader_end(store->reader);
    return status == HENGE_OK;
}

/* All owners of both rings take the new version. It is acknowledged if a quorum of each has. */
static void write_key(struct world *world, const struct store *client, uint32_t key) {
    const uint32_t version = ++world->last_version;
    struct henge_route route;
    struct votes votes = {0};
    if (!find_route(world, client, key, &route)) {
        return;
    }
    for (uint32_t i = 0; i < route.owners_count + route.pending_count; i++) {
        const bool is_owner = i < route.owners_count;
        const uint32_t slot =
            is_owner ? route.owners[i].slot : route.pending[i - route.owners_count].slot;
        struct store *store = ask(world, client, slot);
        if (store != NULL) {
            store->versions[key] = version;
            votes.current += is_owner;
            votes.next += !is_owner || (route.owners[i].flags & HENGE_OWNER_LEAVING) == 0;
        }
    }
    if (votes.current >= QUORUM && votes.next >= QUORUM) {
        world->acknowledged[key] = version;
        world->writes++;
    }
}

static void read_key(struct world *world, const struct store *client, uint32_t key) {
    struct henge_route route;
    struct votes votes = {0};
    if (!find_route(world, client, key, &route)) {
        return;
    }
    for (uint32_t i = 0; i < route.owners_count; i++) {
        const struct store *store = ask(world, client, route.owners[i].slot);
        const uint64_t hash = world->hashes[key];
        if (store != NULL && henge_transfers_has(store->transfers, hash - 1, hash)) {
            votes.current++;
            votes.newest =
                store->versions[key] > votes.newest ? store->versions[key] : votes.newest;
        }
    }
    if (votes.current >= QUORUM) {
        cr_assert_geq(votes.newest, world->acknowledged[key], "key %u is at %u, not %u", key,
                      votes.newest, world->acknowledged[key]);
        world->reads++;
    }
}

static bool have_same_rings(const struct world *world) {
    const struct store *first = NULL;
    for (uint32_t i = 0; i < WORLD_STORES; i++) {
        const struct store *store = &world->stores[i];
        first = first == NULL && store->node != NULL ? store : first;
        if (store->node != NULL && rings_of(store) != rings_of(first)) {
            return false;
        }
    }
    return true;
}

static void run_clients(struct world *world) {
    const struct store *client = &world->stores[random_below(&world->random, WORLD_STORES)];
    if (client->node != NULL && (!world->is_careful || have_same_rings(world))) {
        write_key(world, client, (uint32_t)random_below(&world->random, WORLD_KEYS));
        read_key(world, client, (uint32_t)random_below(&world->random, WORLD_KEYS));
    }
}

/* --- Time --- */

static void run_store(struct world *world, uint32_t index) {
    struct store *store = &world->stores[index];
    uint64_t next_ns;
    if (store->node == NULL) {
        return;
    }
    cr_assert_eq(henge_transfers_poll(store->transfers, world->now_ns, &next_ns), HENGE_OK);
    transfers_verify(store->transfers);
    take_events(world, store);
    run_copies(world, store);
    if (store->is_drained) {
        const enum henge_status status = henge_node_leave(store->node, 1000);
        cr_assert(status == HENGE_OK || status == HENGE_TIMEOUT);
        world_kill(world, index);
    }
}

void world_run(struct world *world, uint32_t ms) {
    const uint64_t end_ns = world->now_ns + ms * NS_PER_MS;
    while (world->now_ns < end_ns) {
        uint64_t next_ns = 0;
        world->now_ns += WORLD_TICK_MS * NS_PER_MS;
        while (next_ns <= world->now_ns) {
            cr_assert_eq(henge_runtime_poll(world->runtime, world->now_ns, &next_ns), HENGE_OK);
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
        const uint64_t hash = world->hashes[key];
        uint32_t holders = 0;
        uint32_t copies = 0;
        for (uint32_t i = 0; i < WORLD_STORES; i++) {
            const struct store *store = &world->stores[i];
            if (store->node != NULL) {
                const bool has_key = henge_transfers_has(store->transfers, hash - 1, hash);
                holders += has_key;
                copies += store->versions[key] >= world->acknowledged[key];
                cr_expect(has_key || store->versions[key] == 0, "%s still stores key %u",
                          store->name, key);
            }
        }
        const uint32_t running = world_running(world);
        cr_expect_eq(holders, running < WORLD_REPLICAS ? running : WORLD_REPLICAS);
        cr_expect(copies >= QUORUM || copies == running, "key %u has %u copies", key, copies);
    }
}
