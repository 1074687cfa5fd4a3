/* henge/routing.h must agree with henge_view_route and henge_members_by_slot in every kind of view,
 * and an endpoint's ID must change exactly when a connection to it becomes invalid. */
#include "henge/routing.h"
#include "core/node/views/view_locate.h"
#include "henge/ffi.h"
#include "ring/member_list.h"
#include "ring/nearby_table.h"
#include "tests/support/tier.h"
#include "tests/unit/runtime/followed_view.h"
#include "tests/unit/runtime/installed_table.h"
#include "tests/unit/runtime/topology_world.h"
#include <criterion/criterion.h>
#include <string.h>

enum { SEEDS = 40, BATCH_MAX = 150, MEMBERS_MAX = 300, PARTITIONS = 256 };

TestSuite(routing, .timeout = 120);
TestSuite(endpoint, .init = world_begin, .fini = world_end, .timeout = 60);

static struct random draws;
static uint64_t seed;
/* How often each case occurred. */
static struct { unsigned first_owner, later_owner, no_owner, pending, unlisted, inlined; } seen;

/* Criterion's assertions are slow even when they pass. */
#define REQUIRE(condition)                                                                         \
    do {                                                                                           \
        if (!(condition)) {                                                                        \
            cr_assert_fail("seed %u: %s", (unsigned)seed, #condition);                             \
        }                                                                                          \
    } while (0)

static uint32_t below(uint32_t limit) {
    return (uint32_t)random_below(&draws, limit);
}

static uint32_t first_live_owner(const struct henge_view *of, const struct henge_route *route) {
    for (uint32_t i = 0; i < route->owners_count; i++) {
        struct henge_member member;
        if ((route->owners[i].flags & HENGE_OWNER_UP) == 0) {
            continue;
        }
        if (henge_members_by_slot(of, route->owners[i].slot, &member) == HENGE_OK) {
            seen.first_owner += i == 0;
            seen.later_owner += i > 0;
            return member.slot;
        }
        seen.unlisted++;
    }
    seen.no_owner++;
    return HENGE_NO_SLOT;
}

/* The view takes shortcuts, but a lookup in the next ring does not. */
static void check_pending(const struct henge_view *of, const struct henge_route *route,
                          size_t replicas) {
    struct henge_route next = {0};
    (void)!henge_ring_owners(henge_view_ring(of, HENGE_RING_NEXT), route->hash, replicas, &next);
    for (uint32_t i = 0; i < next.owners_count; i++) {
        REQUIRE(henge_route_has(route, next.owners[i].slot));
    }
    for (uint32_t i = 0; i < route->owners_count; i++) {
        const bool is_leaving = (route->owners[i].flags & HENGE_OWNER_LEAVING) != 0;
        REQUIRE(is_leaving == !henge_route_has(&next, route->owners[i].slot));
    }
}

static void check_hash(const struct henge_view *of, uint64_t hash, size_t replicas,
                       const struct henge_route *batched_route,
                       const struct henge_endpoint *batched_endpoint) {
    struct henge_route route;
    REQUIRE(henge_view_route(of, hash, replicas, &route) == HENGE_OK);
    REQUIRE(memcmp(&route, batched_route, offsetof(struct henge_route, owners)) == 0);
    REQUIRE(
        !memcmp(route.owners, batched_route->owners, route.owners_count * sizeof(*route.owners)));
    REQUIRE(!memcmp(route.pending, batched_route->pending,
                    route.pending_count * sizeof(*route.pending)));
    seen.pending += route.pending_count;
    check_pending(of, &route, replicas);

    struct henge_endpoint located, expected = {.slot = first_live_owner(of, &route)};
    const enum henge_status status = henge_view_locate(of, hash, replicas, &located);
    REQUIRE(status == (expected.slot == HENGE_NO_SLOT ? HENGE_GONE : HENGE_OK));
    if (status == HENGE_OK) {
        REQUIRE(henge_view_endpoint(of, expected.slot, &expected) == HENGE_OK);
        REQUIRE(memcmp(&located, &expected, sizeof(expected)) == 0);
    }
    REQUIRE(memcmp(batched_endpoint, &expected, sizeof(expected)) == 0);
    located = (struct henge_endpoint){.slot = HENGE_NO_SLOT};
    REQUIRE(henge_inline_locate(of, hash, replicas, &located) == status);
    REQUIRE(memcmp(&located, &expected, sizeof(expected)) == 0);
    uint32_t slot;
    seen.inlined += henge_inline_find_live(&of->header, hash, &slot);
}

/* Half of the hashes are at the boundary of a range, where the kernels take their slow paths. */
static uint64_t draw_hash(const struct henge_ring *ring) {
    struct henge_ring_range range;
    const size_t index = below(2 * (uint32_t)henge_ring_points_count(ring));
    return henge_ring_range_at(ring, index, &range) == HENGE_OK ? range.until + below(2)
                                                                : random_u64(&draws);
}

/* This node has no zone, so the view is moved to that of a random member for the check. */
static void check_nearby(struct henge_view *of, const uint64_t *hashes, size_t count,
                         size_t replicas) {
    static struct henge_endpoint batch[BATCH_MAX];
    const uint32_t zone = view_member_at(of, below(of->count))->record->zone_number;
    view_locate_init(of, of->endpoints.entries, zone);
    struct nearby_table *table = view_can_use_nearby_table(&of->endpoints) && below(2) == 0
                                     ? nearby_table_build(&world.memory, &of->endpoints)
                                     : NULL;
    of->endpoints.nearby_table = table;
    REQUIRE(henge_view_locate_many(of, hashes, count, replicas | HENGE_LOCATE_NEARBY, batch) ==
            HENGE_OK);
    for (size_t i = 0; i < count; i++) {
        struct henge_route route;
        struct henge_endpoint one;
        REQUIRE(henge_view_route(of, hashes[i], replicas, &route) == HENGE_OK);
        uint32_t expected = first_live_owner(of, &route);
        for (uint32_t k = route.owners_count; k-- > 0;) {
            const uint32_t slot = route.owners[k].slot;
            if (view_slot_state(of, slot) == SLOT_SERVING &&
                view_slot_record(of, slot)->zone_number == zone) {
                expected = slot;
            }
        }
        endpoint_clear_if_failed(
            henge_view_locate(of, hashes[i], replicas | HENGE_LOCATE_NEARBY, &one), &one);
        REQUIRE(one.slot == expected && memcmp(&one, &batch[i], sizeof(one)) == 0);
    }
    of->endpoints.nearby_table = NULL;
    of->endpoints.wants_nearby_table = false;
    if (table != NULL) {
        nearby_table_destroy(&world.memory, table);
    }
}

static void check_owner(const struct henge_view *of, const struct henge_owner *owner, uint32_t slot,
                        uint32_t flags) {
    struct henge_endpoint expected = {.slot = slot};
    if (henge_view_endpoint(of, slot, &expected) != HENGE_OK) {
        flags &= ~RING_SLOT_FLAGS_MASK;
    }
    REQUIRE(memcmp(&owner->endpoint, &expected, sizeof(expected)) == 0 && owner->flags == flags);
}

static void check_owners(const struct henge_view *of, const struct henge_route *route,
                         const struct henge_owners *found) {
    REQUIRE(found->owners_count == route->owners_count);
    REQUIRE(found->pending_count == route->pending_count);
    for (uint32_t i = 0; i < route->owners_count; i++) {
        check_owner(of, &found->owners[i], route->owners[i].slot, route->owners[i].flags);
    }
    for (uint32_t i = 0; i < route->pending_count; i++) {
        const struct henge_owner *pending = &found->owners[route->owners_count + i];
        check_owner(of, pending, route->pending[i].slot, route->pending[i].flags);
        REQUIRE(pending->replaces == route->pending[i].replaces);
    }
}

static void check_locate_all(const struct henge_view *of, const uint64_t *hashes, size_t count,
                             size_t replicas, const struct henge_route *routes) {
    static struct henge_owners batch[BATCH_MAX];
    batch[count].owners_count = UINT32_MAX;
    REQUIRE(henge_view_locate_all_many(of, hashes, count, replicas, batch) == HENGE_OK);
    REQUIRE(batch[count].owners_count == UINT32_MAX);
    for (size_t i = 0; i < count; i++) {
        struct henge_owners one;
        REQUIRE(henge_view_locate_all(of, hashes[i], replicas, &one) == HENGE_OK);
        check_owners(of, &routes[i], &one);
        check_owners(of, &routes[i], &batch[i]);
    }
}

static void check_batch(const struct henge_view *of, size_t replicas) {
    static uint64_t hashes[BATCH_MAX];
    static struct henge_route routes[BATCH_MAX];
    static struct henge_endpoint endpoints[BATCH_MAX];
    const size_t count = below(BATCH_MAX);
    for (size_t i = 0; i < count; i++) {
        hashes[i] = draw_hash(henge_view_ring(of, HENGE_RING_CURRENT));
    }
    routes[count].owners_count = endpoints[count].slot = UINT32_MAX;
    REQUIRE(henge_view_route_many(of, hashes, count, replicas, routes) == HENGE_OK);
    REQUIRE(henge_view_locate_many(of, hashes, count, replicas, endpoints) == HENGE_OK);
    REQUIRE(routes[count].owners_count == UINT32_MAX && endpoints[count].slot == UINT32_MAX);
    for (size_t i = 0; i < count; i++) {
        check_hash(of, hashes[i], replicas, &routes[i], &endpoints[i]);
    }
    check_locate_all(of, hashes, count, replicas, routes);
    check_nearby((struct henge_view *)of, hashes, count / 2, replicas);
}

/* The hashes are optional, so every other batch does without them. */
static void check_keys(const struct henge_view *of, size_t replicas) {
    static const char text[] = "Each key of a batch is a random part of this sentence, of any size";
    static struct henge_key keys[BATCH_MAX];
    static struct henge_endpoint endpoints[BATCH_MAX], nearby[BATCH_MAX];
    static struct henge_owners owners[BATCH_MAX];
    static uint64_t hashes[2][BATCH_MAX];
    const size_t count = below(BATCH_MAX), least = below(2) == 0 ? 0 : 9;
    const bool wants_hashes = below(2) == 0;
    for (size_t i = 0; i < count; i++) {
        keys[i] = (struct henge_key){&text[below(30)], least + below(least == 0 ? 36 : 8)};
    }
    memset(hashes, 0, sizeof(hashes));
    owners[count].owners_count = endpoints[count].slot = UINT32_MAX;
    REQUIRE(henge_view_locate_keys(of, keys, count, replicas, endpoints,
                                   wants_hashes ? hashes[0] : NULL) == HENGE_OK);
    REQUIRE(henge_view_locate_all_keys(of, keys, count, replicas, owners,
                                       wants_hashes ? hashes[1] : NULL) == HENGE_OK);
    REQUIRE(henge_view_locate_keys(of, keys, count, replicas | HENGE_LOCATE_NEARBY, nearby, NULL) ==
            HENGE_OK);
    REQUIRE(owners[count].owners_count == UINT32_MAX && endpoints[count].slot == UINT32_MAX);
    REQUIRE(hashes[0][count] == 0 && hashes[1][count] == 0);
    for (size_t i = 0; i < count; i++) {
        const uint64_t hash = henge_ring_hash(keys[i].bytes, keys[i].size);
        struct henge_route route;
        struct henge_endpoint one;
        REQUIRE(!wants_hashes || (hashes[0][i] == hash && hashes[1][i] == hash));
        REQUIRE(henge_view_route(of, hash, replicas, &route) == HENGE_OK);
        check_hash(of, hash, replicas, &route, &endpoints[i]);
        check_owners(of, &route, &owners[i]);
        endpoint_clear_if_failed(
            henge_inline_locate(of, hash, replicas | HENGE_LOCATE_NEARBY, &one), &one);
        REQUIRE(memcmp(&one, &nearby[i], sizeof(one)) == 0);
    }
}

static void check_view(const struct henge_view *of) {
    for (uint32_t slot = 0; slot < 2 * MEMBERS_MAX; slot++) {
        struct henge_member member;
        struct henge_endpoint endpoint;
        const enum henge_status status = henge_members_by_slot(of, slot, &member);
        REQUIRE(henge_view_endpoint(of, slot, &endpoint) == status);
        if (status == HENGE_OK) {
            REQUIRE(endpoint.slot == slot && endpoint.id != 0);
            REQUIRE(memcmp(&endpoint.address, &member.address, sizeof(member.address)) == 0);
        }
    }
    for (size_t replicas = 1; replicas <= HENGE_ROUTE_OWNERS_MAX; replicas++) {
        check_batch(of, replicas);
    }
    check_keys(of, below(2) == 0 ? 3 : 1 + below(HENGE_ROUTE_OWNERS_MAX));
}

/* Rings with more than 255 slots have a different layout. With odd seeds, a weight is changing. */
static struct topology_record draw_roster(void) {
    static const uint32_t sizes[] = {1, 2, 7, 40, MEMBERS_MAX};
    static const char *const zones[] = {"a", "b", "c", "d", "e"};
    struct topology_record roster = sample_record(sizes[seed % 5], (uint16_t)(1 + below(24)));
    const uint32_t zones_count = 1 + below(5);
    for (uint32_t i = 0; i < roster.members_count; i++) {
        roster.members[i].zone = zones[below(zones_count)];
        if (seed % 2 == 1 && i % 5 == 4) {
            roster.members[i].next_weight = 0;
            roster.change_epoch = roster.epoch;
        }
    }
    roster.replicas = (uint8_t)(1 + below(5));
    return roster;
}

static enum henge_ring_state ring_state_of(const struct topology_member *member) {
    return member->next_weight == 0 ? HENGE_RING_DRAINING : HENGE_RING_ACTIVE;
}

/* Two thirds of the other members start or restart, and some of those then fail. */
static void gossip_about(const struct topology_record *roster, uint64_t generation) {
    for (uint32_t i = 1; i < roster->members_count; i++) {
        const struct topology_member *member = &roster->members[i];
        struct record_fields fields =
            fields_of(member->name, generation, (uint16_t)(generation + i));
        fields.zone = member->zone;
        fields.zone_bytes = (uint8_t)strlen(member->zone);
        fields.vnodes = member->vnodes;
        fields.ring_state = (uint8_t)ring_state_of(member);
        const uint32_t fate = below(9);
        if (fate < 6) {
            hear_member(&fields, 1, HENGE_ALIVE);
        }
        if (fate < 2) {
            hear_member(&fields, 2, fate == 0 ? HENGE_DEAD : HENGE_SUSPECT);
        }
    }
}

static void publish(void) {
    step(1000 * MS);
    step(0);
    cr_assert(gossip_node_publish(world.node, world.now_ns));
}

/* `place` decides the ring. NULL leaves that to the membership. */
static void check_seeds(void (*place)(struct topology_record *roster)) {
    for (seed = 0; seed < SEEDS; seed++) {
        draws = random_of_seed(seed);
        topology_world_begin();
        struct topology_record roster = draw_roster();
        if (place != NULL) {
            place(&roster);
        }
        gossip_about(&roster, 2000);
        publish();
        const struct henge_view *old = view();
        check_view(old);
        /* Liveness is more recent than a view, both before the next is published and after. */
        henge_view_pin(old);
        gossip_about(&roster, 3000);
        check_view(old);
        publish();
        check_view(old);
        henge_view_unpin(old);
        check_view(view());
        topology_world_end();
    }
    cr_expect(seen.first_owner > 0 && seen.later_owner > 0 && seen.no_owner > 0);
    cr_expect(seen.pending > 0);
    cr_expect(place == NULL || seen.unlisted > 0);
}

static void place_by_installing(struct topology_record *roster) {
    static struct henge_ring_member members[MEMBERS_MAX];
    for (uint32_t i = 0; i < roster->members_count; i++) {
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(members[i]),
                                                .name = roster->members[i].name,
                                                .zone = roster->members[i].zone,
                                                .vnodes = roster->members[i].vnodes,
                                                .weight = (uint16_t)(1 + below(3)),
                                                .ring_state = ring_state_of(&roster->members[i])};
    }
    uint8_t *list;
    size_t size;
    REQUIRE(member_list_write(&world.memory, members, roster->members_count, &list, &size, NULL,
                              0) == HENGE_OK);
    REQUIRE(gossip_node_install_ring(world.node, 1, list, size, world.now_ns) == HENGE_OK);
    memory_release(&world.memory, list, size, HENGE_MEMORY_RING);
}

Test(routing, an_imported_table_of_any_width_on_a_node_and_a_follower) {
    for (seed = 0; seed < 20; seed++) {
        draws = random_of_seed(seed);
        world_begin();
        followed_begin();
        install_table(1 + (uint32_t)seed % 5, 1 + (uint32_t)seed % 4, false, NULL);
        publish();
        check_view(view());
        followed_check(view());
        check_view(followed_view());
        struct henge_owners found;
        REQUIRE(henge_view_locate_all(followed_view(), 0, 8, &found) == HENGE_OK);
        REQUIRE(found.owners_count == 1 + seed % 5 && found.pending_count == 1);
        followed_end();
        world_end();
    }
}

Test(endpoint, every_lookup_of_a_key_fails_if_the_application_hashes_them) {
    const struct henge_key key = {"key", 3};
    struct henge_endpoint endpoint;
    struct henge_owners owners;
    uint64_t id;
    followed_begin();
    install_table(3, 3, true, NULL);
    publish();
    followed_write(view());
    (void)followed_refresh();
    const struct henge_view *const views[] = {view(), followed_view()};
    for (size_t i = 0; i < 2; i++) {
        const struct henge_view *of = views[i];
        cr_expect_eq(henge_view_locate_keys(of, &key, 1, 3, &endpoint, NULL), HENGE_UNSUPPORTED);
        cr_expect_eq(henge_view_locate_all_keys(of, &key, 1, 3, &owners, NULL), HENGE_UNSUPPORTED);
        cr_expect_eq(henge_ring_owner(henge_view_ring(of, HENGE_RING_NEXT), "key", 3),
                     HENGE_NO_SLOT);
        cr_expect_eq(henge_view_locate(of, 0, 3, &endpoint), HENGE_OK);
    }
    cr_expect_eq(henge_follower_locate_key(followed.follower, "key", 3, 3), 0);
    cr_expect_eq(
        henge_follower_locate_keys(followed.follower, "key", 3, (unsigned[]){3}, 1, 3, &id, NULL),
        0);
    cr_expect_eq(henge_follower_locate_hash(followed.follower, 0, 3), endpoint.id);
    followed_end();
}

Test(routing, an_imported_table_is_the_ring_of_its_owners_role_and_of_no_other) {
    const struct record_fields self = fields_of("self", GENERATION, 1000);
    struct gossip_node_settings settings = world_settings(&self);
    settings.ring_roles = "store,cache";
    world_begin_as(&settings);
    install_table(2, 3, false, "store");
    publish();
    cr_expect_eq(henge_view_rings_fingerprint(view(), "store"),
                 henge_view_rings_fingerprint(view(), NULL));
    cr_expect_eq(
        henge_ring_members_count(henge_view_ring_of_role(view(), "cache", HENGE_RING_CURRENT)), 0);
    world_end();
}

static void place_by_tokens(struct topology_record *roster) {
    follow_record(roster);
}

/* Each row has consecutive members of the ring, whatever their zones. */
static struct topology_table draw_table(const struct topology_record *roster,
                                        enum henge_ring_which which) {
    static uint16_t ids[2][PARTITIONS * HENGE_ROUTE_OWNERS_MAX];
    uint16_t owners[MEMBERS_MAX] = {0};
    uint32_t count = 1; /* member 0 is in both rings */
    for (uint32_t i = 1; i < roster->members_count; i++) {
        if (topology_member_weight(&roster->members[i], which) != 0) {
            owners[count++] = (uint16_t)i;
        }
    }
    const uint32_t width = count < roster->replicas ? count : roster->replicas;
    for (uint32_t row = 0; row < PARTITIONS; row++) {
        const uint32_t first = below(count);
        for (uint32_t rank = 0; rank < width; rank++) {
            ids[which][row * width + rank] = owners[(first + rank) % count];
        }
    }
    return (struct topology_table){.ids = ids[which], .partitions = PARTITIONS, .width = width};
}

static void place_by_partitions(struct topology_record *roster) {
    for (uint32_t i = 0; i < roster->members_count; i++) {
        roster->members[i].table_id = (uint16_t)i;
    }
    roster->is_partitioned = true;
    roster->tables[HENGE_RING_CURRENT] = draw_table(roster, HENGE_RING_CURRENT);
    roster->tables[HENGE_RING_NEXT] = roster->change_epoch != 0
                                          ? draw_table(roster, HENGE_RING_NEXT)
                                          : roster->tables[HENGE_RING_CURRENT];
    follow_record(roster);
    REQUIRE(henge_ring_partitions(henge_view_ring(view(), HENGE_RING_CURRENT)) == PARTITIONS);
}

Test(routing, agrees_with_routes_in_gossip_mode) {
    check_seeds(NULL);
}

Test(routing, agrees_with_routes_in_an_installed_ring) {
    check_seeds(place_by_installing);
}

Test(routing, agrees_with_routes_in_a_managed_token_ring) {
    check_seeds(place_by_tokens);
    cr_expect_gt(seen.inlined, 0);
}

Test(routing, agrees_with_routes_in_partitions) {
    check_seeds(place_by_partitions);
}

Test(routing, is_the_same_in_a_follower_for_every_kind_of_ring, TIER_CI) {
    static void (*const placements[])(struct topology_record *) = {
        NULL, place_by_installing, place_by_tokens, place_by_partitions};
    for (seed = 0; seed < SEEDS; seed++) {
        void (*place)(struct topology_record *) = placements[seed * 4 / SEEDS];
        draws = random_of_seed(seed);
        topology_world_begin();
        followed_begin();
        followed_check(view());
        struct topology_record roster = draw_roster();
        for (uint64_t generation = 2000; generation <= 4000; generation += 1000) {
            if (place != NULL && generation == 3000) {
                place(&roster);
            }
            gossip_about(&roster, generation);
            publish();
            followed_check(view());
            check_view(followed_view());
        }
        followed_end();
        topology_world_end();
    }
    cr_expect(seen.later_owner > 0 && seen.no_owner > 0 && seen.pending > 0);
}

Test(routing, reports_an_empty_ring) {
    struct record_fields self = fields_of("a", GENERATION, 1000);
    self.weight = 0;
    const struct gossip_node_settings settings = world_settings(&self);
    const uint64_t hash = UINT64_MAX;
    struct henge_endpoint endpoint = {.id = 1};
    struct henge_route route;
    world_begin_as(&settings);
    cr_expect_eq(henge_view_locate(view(), hash, 3, &endpoint), HENGE_EMPTY);
    cr_expect_eq(henge_view_route_many(view(), &hash, 1, 3, &route), HENGE_EMPTY);
    struct henge_owners owners;
    cr_expect_eq(henge_view_locate_all(view(), hash, 3, &owners), HENGE_EMPTY);
    cr_expect_eq(henge_view_locate_all_many(view(), &hash, 1, 3, &owners), HENGE_EMPTY);
    cr_expect_eq(henge_view_locate_many(view(), &hash, 1, 3, &endpoint), HENGE_OK);
    cr_expect(endpoint.slot == HENGE_NO_SLOT && endpoint.id == 0);
    cr_expect_eq(henge_inline_locate(view(), hash, 3, &endpoint), HENGE_EMPTY);

    const struct henge_key key = {"key", 3};
    uint64_t hashed = 0;
    cr_expect_eq(henge_view_locate_all_keys(view(), &key, 1, 3, &owners, &hashed), HENGE_EMPTY);
    cr_expect_eq(hashed, 0);
    endpoint.id = 1;
    cr_expect_eq(henge_view_locate_keys(view(), &key, 1, 3, &endpoint, &hashed), HENGE_OK);
    cr_expect(endpoint.slot == HENGE_NO_SLOT && endpoint.id == 0);
    cr_expect_eq(hashed, henge_ring_hash("key", 3));
    world_end();
}

Test(endpoint, invalid_arguments_are_rejected) {
    struct henge_owners owners;
    const size_t invalid[] = {0, HENGE_ROUTE_OWNERS_MAX + 1, SIZE_MAX, HENGE_LOCATE_NEARBY,
                              (HENGE_ROUTE_OWNERS_MAX + 1) | HENGE_LOCATE_NEARBY};
    struct henge_endpoint endpoint;
    for (size_t i = 0; i < sizeof(invalid) / sizeof(*invalid); i++) {
        cr_expect_eq(henge_view_locate(view(), 1, invalid[i], &endpoint), HENGE_INVALID);
        cr_expect_eq(henge_view_locate_many(view(), NULL, 0, invalid[i], NULL), HENGE_INVALID);
        cr_expect_eq(henge_view_locate_all(view(), 1, invalid[i], &owners), HENGE_INVALID);
        cr_expect_eq(henge_view_locate_all_many(view(), NULL, 0, invalid[i], NULL), HENGE_INVALID);
        cr_expect_eq(henge_inline_locate(view(), 1, invalid[i], &endpoint), HENGE_INVALID);
        cr_expect_eq(henge_view_locate_keys(view(), NULL, 0, invalid[i], NULL, NULL),
                     HENGE_INVALID);
        cr_expect_eq(henge_view_locate_all_keys(view(), NULL, 0, invalid[i], NULL, NULL),
                     HENGE_INVALID);
        cr_expect_eq(henge_view_route_many(view(), NULL, 0, invalid[i], NULL), HENGE_INVALID);
    }
    cr_expect_eq(henge_view_endpoint(view(), HENGE_NO_SLOT, &endpoint), HENGE_NOT_FOUND);
    cr_expect_eq(henge_view_endpoint(view(), UINT32_MAX, &endpoint), HENGE_NOT_FOUND);
}

static struct henge_endpoint endpoint_after(const struct record_fields *fields, uint32_t version,
                                            enum henge_member_status status) {
    struct henge_member member;
    struct henge_endpoint endpoint;
    hear_member(fields, version, (uint8_t)status);
    publish();
    cr_assert_eq(henge_members_find(view(), fields->name, &member), HENGE_OK);
    cr_assert(member.status == status && member.weight == fields->weight);
    cr_assert_eq(henge_view_endpoint(view(), member.slot, &endpoint), HENGE_OK);
    cr_assert_eq(endpoint.address.port, fields->address.port);
    return endpoint;
}

Test(endpoint, id_survives_a_suspicion_and_an_update) {
    struct record_fields b = fields_of("b", GENERATION, OLD_PORT);
    const uint64_t id = endpoint_after(&b, 1, HENGE_ALIVE).id;
    cr_expect_eq(endpoint_after(&b, 1, HENGE_SUSPECT).id, id);
    b.weight = 2;
    b.payload_version = 2;
    cr_expect_eq(endpoint_after(&b, 2, HENGE_ALIVE).id, id);
}

Test(endpoint, id_changes_with_the_generation_and_the_address) {
    struct record_fields b = fields_of("b", GENERATION, OLD_PORT);
    const struct henge_endpoint first = endpoint_after(&b, 1, HENGE_ALIVE);
    b.generation++;
    const struct henge_endpoint restarted = endpoint_after(&b, 1, HENGE_ALIVE);
    b.address.port = NEW_PORT;
    b.payload_version = 2;
    const struct henge_endpoint moved = endpoint_after(&b, 2, HENGE_ALIVE);
    cr_expect(restarted.slot == first.slot && restarted.id != first.id);
    cr_expect(moved.slot == first.slot && moved.id != restarted.id);
}

Test(endpoint, id_changes_when_the_slot_is_reused) {
    const struct record_fields b = fields_of("b", GENERATION, OLD_PORT);
    const struct record_fields c = fields_of("c", GENERATION, OLD_PORT);
    const struct henge_endpoint before = endpoint_after(&b, 1, HENGE_ALIVE);
    hear_member(&b, 2, HENGE_DEAD);
    for (int minute = 0; minute < 200; minute++) {
        step(60000 * MS);
    }
    const struct henge_endpoint after = endpoint_after(&c, 1, HENGE_ALIVE);
    cr_assert_eq(after.slot, before.slot);
    cr_expect_neq(after.id, before.id);
}
