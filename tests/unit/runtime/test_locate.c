/* Lookups of endpoints equal a plain reference while the membership changes, on every kernel, in
 * old views and in followers. The reference reads only the ring's ranges and the view's members. */
#include "base/hash.h"
#include "core/node/views/view_endpoints.h"
#include "core/node/views/view_locate.h"
#include "core/node/views/view_nearby.h"
#include "core/view_file/disk.h"
#include "ring/nearby_table.h"
#include "ring/owner_choice.h"
#include "ring/ring_internal.h"
#include "tests/unit/runtime/followed_view.h"
#include "tests/unit/runtime/topology_world.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <unistd.h>

enum { PLACES_MAX = 300, HASHES = 40, SELF_PORT = 1000 };

static const char *const zones[] = {"a", "b", "c", "d", "e"};
static struct random draws;
static unsigned seed;
static const char *own_zone;
static struct { unsigned diverted, remote, gone, reused_slots, node_tables, follower_tables; } seen;

/* A member that dies is replaced by one with another name. */
static struct place {
    char name[32];
    struct record_fields fields;
    uint32_t version;
} places[PLACES_MAX];

TestSuite(locate, .timeout = 120);

static uint32_t below(uint32_t limit) {
    return (uint32_t)random_below(&draws, limit);
}

static void begin(const char *zone, bool is_compact) {
    struct record_fields self = fields_of("self", GENERATION, SELF_PORT);
    self.zone = own_zone = zone;
    self.zone_bytes = (uint8_t)strlen(zone);
    self.weight = 0;
    struct gossip_node_settings settings = world_settings(&self);
    settings.has_compact_rings = is_compact;
    world_begin_as(&settings);
    followed_begin();
    followed.writer.image.header.publisher =
        view_file_publisher(hash64_text("self"), &self.address);
}

static void end(void) {
    char extension[PATH_MAX];
    cr_assert(view_disk_extension_path(followed.path, extension));
    (void)unlink(followed.path); /* or else the writer replaces the extension when it stops */
    (void)unlink(extension);
    followed_end();
    topology_world_end();
}

static void publish(void) {
    step(1000 * MS);
    cr_assert(gossip_node_publish(world.node, world.now_ns));
}

static void announce(struct place *place, enum henge_member_status status) {
    place->fields.payload_version = ++place->version;
    hear_member(&place->fields, place->version, (uint8_t)status);
}

static void join(struct place *place, const char *zone) {
    static unsigned joins;
    snprintf(place->name, sizeof(place->name), "m%u", joins++);
    place->fields = fields_of(place->name, GENERATION, OLD_PORT);
    place->fields.zone = zone;
    place->fields.zone_bytes = 1;
    announce(place, HENGE_ALIVE);
}

static void change(struct place *place, const char *zone, bool may_replace) {
    const uint32_t kind = below(may_replace ? 6 : 5);
    if (kind == 0) {
        place->fields.generation++;
    } else if (kind == 1) {
        place->fields.address.port++;
    } else if (kind == 2) {
        place->fields.zone = zone;
    } else if (kind == 3) {
        place->fields.region = "far";
        place->fields.region_bytes = (uint8_t)(3 * below(2));
    } else if (kind == 5) {
        announce(place, HENGE_DEAD);
        join(place, zone);
    }
    announce(place, HENGE_ALIVE);
}

/* A first lap takes one member of each zone, and a second one any others. */
static uint32_t reference_owners(const struct henge_ring *ring, uint64_t hash, size_t replicas,
                                 uint32_t *slots_out) {
    const size_t points = ring->points_count, first = henge_ring_range_of(ring, hash);
    uint32_t count = 0;
    for (int lap = 0; lap < 2; lap++) {
        for (size_t i = 0;
             i < points && count < replicas && (lap == 1 || count < ring->zones_count); i++) {
            const uint32_t slot = point_slot(ring->points[(first + i) % points]);
            bool is_new = true;
            for (uint32_t k = 0; k < count; k++) {
                is_new &= lap == 0 ? ring->zone_of_slot[slots_out[k]] != ring->zone_of_slot[slot]
                                   : slots_out[k] != slot;
            }
            slots_out[count] = slot;
            count += is_new;
        }
    }
    return count;
}

static struct henge_endpoint reference(const struct henge_view *of, uint64_t hash, size_t replicas,
                                       bool is_nearby) {
    uint32_t slots[HENGE_ROUTE_OWNERS_MAX];
    struct henge_member owners[HENGE_ROUTE_OWNERS_MAX];
    enum slot_state states[HENGE_ROUTE_OWNERS_MAX];
    const uint32_t count = reference_owners(of->ring->ring, hash, replicas, slots);
    uint32_t nearby = count;
    for (uint32_t i = count; i-- > 0;) {
        const bool is_listed = henge_members_by_slot(of, slots[i], &owners[i]) == HENGE_OK;
        states[i] = is_listed ? ring_slot_state(of->live_status->up, slots[i]) : SLOT_DOWN;
        if (is_nearby && states[i] == SLOT_SERVING && owners[i].region[0] == '\0' &&
            strcmp(owners[i].zone, own_zone) == 0) {
            nearby = i;
        }
    }
    const uint32_t usual = owner_choose(states, count), chosen = nearby < count ? nearby : usual;
    seen.diverted += chosen != usual;
    seen.remote += is_nearby && nearby == count;
    seen.gone += chosen == count;
    if (chosen == count) {
        return (struct henge_endpoint){.slot = HENGE_NO_SLOT};
    }
    const struct record *record = owners[chosen].record;
    return (struct henge_endpoint){record->endpoint_id, owners[chosen].address, slots[chosen]};
}

/* Some are at a point or just after it, where the tables do not decide. */
static void draw_hashes(const struct henge_ring *ring, uint64_t *hashes_out) {
    for (size_t i = 0; i < HASHES; i++) {
        const uint64_t point = ring->points[below(ring->points_count)];
        hashes_out[i] = i % 8 == 0 ? point + (uint64_t)below(2) * 0x10000 : random_u64(&draws);
    }
}

static void check_lookups(const struct henge_view *of, size_t replicas, bool is_nearby) {
    const struct henge_ring *ring = of->ring->ring;
    const size_t argument = replicas | (is_nearby ? HENGE_LOCATE_NEARBY : 0);
    uint64_t hashes[HASHES];
    struct henge_endpoint batch[HASHES];
    draw_hashes(ring, hashes);
    bool is_right = henge_view_locate_many(of, hashes, HASHES, argument, batch) == HENGE_OK;
    for (size_t i = 0; i < HASHES; i++) {
        const struct henge_endpoint expected = reference(of, hashes[i], replicas, is_nearby);
        struct henge_endpoint one = {.slot = HENGE_NO_SLOT};
        is_right &= henge_view_locate(of, hashes[i], argument, &one) ==
                    (expected.id != 0 ? HENGE_OK : HENGE_GONE);
        struct henge_endpoint inlined;
        endpoint_clear_if_failed(henge_inline_locate(of, hashes[i], argument, &inlined), &inlined);
        is_right &= memcmp(&one, &expected, sizeof(one)) == 0 &&
                    memcmp(&inlined, &expected, sizeof(one)) == 0 &&
                    memcmp(&batch[i], &expected, sizeof(one)) == 0;
    }
    if (!is_right) {
        cr_assert_fail("seed %u, %s, %zu replicas, nearby %d", seed, ring->kernel->name, replicas,
                       is_nearby);
    }
}

static bool are_reference_owners(const struct henge_view *of, uint64_t hash, size_t replicas,
                                 const struct henge_owners *found) {
    const struct henge_ring *ring = of->ring->ring;
    uint32_t slots[HENGE_ROUTE_OWNERS_MAX];
    const uint32_t count = reference_owners(ring, hash, replicas, slots);
    bool has_serving = false;
    for (uint32_t i = 0; i < count; i++) {
        has_serving |= ring_slot_is_serving(of->live_status->up, slots[i]);
    }
    bool is_right = found->owners_count == count && found->pending_count == 0;
    for (uint32_t i = 0; is_right && i < count; i++) {
        struct henge_member member;
        struct henge_endpoint expected = {.slot = slots[i]};
        unsigned flags = i >= ring->zones_count ? HENGE_OWNER_ZONE_REPEAT : 0;
        if (henge_members_by_slot(of, slots[i], &member) == HENGE_OK) {
            const struct record *record = member.record;
            expected = (struct henge_endpoint){record->endpoint_id, member.address, slots[i]};
            flags |= ring_slot_state(of->live_status->up, slots[i]) & RING_SLOT_FLAGS_MASK;
            flags |= (flags & HENGE_OWNER_NOT_SERVING) != 0 && !has_serving ? HENGE_OWNER_UP : 0;
        }
        is_right = found->owners[i].flags == flags &&
                   memcmp(&found->owners[i].endpoint, &expected, sizeof(expected)) == 0;
    }
    return is_right;
}

static void check_all_owners(const struct henge_view *of, size_t replicas) {
    static struct henge_owners batch[HASHES];
    uint64_t hashes[HASHES];
    draw_hashes(of->ring->ring, hashes);
    bool is_right = henge_view_locate_all_many(of, hashes, HASHES, replicas, batch) == HENGE_OK;
    for (size_t i = 0; is_right && i < HASHES; i++) {
        struct henge_owners one;
        is_right = henge_view_locate_all(of, hashes[i], replicas, &one) == HENGE_OK &&
                   are_reference_owners(of, hashes[i], replicas, &one) &&
                   are_reference_owners(of, hashes[i], replicas, &batch[i]);
    }
    if (!is_right) {
        cr_assert_fail("seed %u, %s, all of %zu owners", seed, of->ring->ring->kernel->name,
                       replicas);
    }
}

/* A narrow ring keeps its own kernel, and takes only the batches from an instruction set. */
static void use_kernel(struct henge_view *of, const struct ring_kernel *kernel) {
    struct endpoint_lookup *lookup = &of->endpoints;
    if (!ring_is_narrow(of->ring->ring)) {
        of->ring->ring->kernel = kernel;
    }
    view_locate_init(of, lookup->entries, lookup->zone);
    lookup->first.group = lookup->first.group != NULL ? kernel->first.group : NULL;
    lookup->all.group = lookup->all.group != NULL ? kernel->all.group : NULL;
}

static void check_view(const struct henge_view *of) {
    static const char *const kernels[] = {"plain", "sse2", "avx2", "neon"};
    for (size_t i = 0; i < sizeof(kernels) / sizeof(*kernels); i++) {
        if (ring_kernel_of_name(kernels[i]) != NULL) {
            use_kernel((struct henge_view *)of, ring_kernel_of_name(kernels[i]));
        }
        const size_t replicas = below(2) == 0 ? 3 : 1 + below(HENGE_ROUTE_OWNERS_MAX);
        check_lookups(of, replicas, false);
        check_lookups(of, replicas, true);
        check_all_owners(of, replicas);
    }
}

static void draw_states(void) {
    static const enum slot_state states[] = {SLOT_DOWN, SLOT_NOT_SERVING, SLOT_ONLY_SUSPECTED,
                                             SLOT_SERVING | SLOT_UNREACHABLE,
                                             SLOT_NOT_SERVING | SLOT_UNREACHABLE};
    for (uint32_t slot = 0; slot < WORLD_MEMBERS_MAX; slot++) {
        live_status_up_set(&world.live_status, slot, below(2) ? SLOT_SERVING : states[below(5)]);
    }
}

static void count_reused_slots(uint64_t *names_by_slot) {
    for (uint32_t slot = 0; slot < view()->slots; slot++) {
        if (view_lists_slot(view(), slot)) {
            const uint64_t name = view_slot_record(view(), slot)->name_hash;
            seen.reused_slots += names_by_slot[slot] != 0 && names_by_slot[slot] != name;
            names_by_slot[slot] = name;
        }
    }
}

static void check_history(uint32_t members, uint32_t zones_count) {
    uint64_t names_by_slot[WORLD_MEMBERS_MAX] = {0};
    for (uint32_t i = 0; i < members; i++) {
        join(&places[i], zones[i % zones_count]);
    }
    publish();
    for (uint32_t round = 0; round < 12; round++) {
        const struct henge_view *old = view();
        henge_view_pin(old);
        for (uint32_t left = 1 + below(round % 4 == 0 ? 60 : 3); left > 0; left--) {
            change(&places[below(members)], zones[below(zones_count)], round % 3 == 0);
        }
        publish();
        count_reused_slots(names_by_slot);
        draw_states();
        check_view(old);
        henge_view_unpin(old);
        check_view(view());
        followed_write(view());
        cr_assert_eq(followed_refresh(), HENGE_STOPPED);
        check_view(followed_view());
        seen.node_tables += view()->nearby_table != NULL;
        seen.follower_tables += followed_view()->nearby_table != NULL;
        for (int i = 0; round == 4 && i < 20; i++) { /* until the dead are forgotten */
            step(600000 * MS);
        }
    }
}

Test(locate, equals_the_reference_through_any_changes) {
    static const uint32_t sizes[] = {2, 7, 100, PLACES_MAX};
    for (seed = 0; seed < 20; seed++) {
        draws = random_of_seed(seed);
        begin(seed % 9 == 8 ? "" : "a", seed % 7 == 5);
        check_history(sizes[seed % 4], 1 + seed % 5);
        end();
    }
    cr_expect(seen.diverted > 0 && seen.remote > 0 && seen.gone > 0);
    cr_expect_gt(seen.reused_slots, 0);
    cr_expect(seen.node_tables > 50 && seen.follower_tables > 50);
}

static void begin_with_three_zones(void) {
    draws = random_of_seed(1);
    begin("b", false);
    for (uint32_t i = 0; i < PLACES_MAX; i++) {
        join(&places[i], zones[i % 3]);
    }
    publish();
}

TestSuite(three_zones, .init = begin_with_three_zones, .fini = end, .timeout = 120);

Test(three_zones, all_nearby_lookups_stay_in_the_zone) {
    enum { LOOKUPS = 20000 };
    unsigned local = 0;
    followed_check(view());
    for (unsigned i = 0; i < LOOKUPS; i++) {
        const struct henge_view *of = i % 2 == 0 ? view() : followed_view();
        struct henge_endpoint owner;
        local += henge_view_locate(of, random_u64(&draws), 3 | HENGE_LOCATE_NEARBY, &owner) ==
                     HENGE_OK &&
                 strcmp(record_zone(view_slot_record(of, owner.slot)), "b") == 0;
    }
    cr_expect_eq(local, LOOKUPS);
}

static void ask_nearby(const struct henge_view *of) {
    struct henge_endpoint owner;
    cr_assert_eq(henge_view_locate(of, 1, 3 | HENGE_LOCATE_NEARBY, &owner), HENGE_OK);
}

Test(three_zones, only_a_nearby_lookup_makes_a_node_or_follower_build_their_table) {
    followed_check(view());
    check_lookups(view(), 3, false);
    check_lookups(view(), 2, true);
    check_all_owners(view(), 3);
    step(MS);
    cr_expect_null(view()->nearby_table);
    const uint64_t number = view()->number;
    ask_nearby(view());
    step(MS);
    cr_expect(view()->nearby_table != NULL && view()->number == number);

    (void)followed_refresh();
    cr_expect_null(followed_view()->nearby_table);
    ask_nearby(followed_view());
    (void)followed_refresh();
    cr_expect_not_null(followed_view()->nearby_table);
}

/* The kernel of the ring would hide a table that decides too few lookups. */
Test(three_zones, a_nearby_table_that_does_not_fit_is_left_to_the_next_view) {
    ask_nearby(view());
    memory_fail_after(&world.memory, 0);
    step(MS);
    memory_fail_after(&world.memory, -1);
    step(MS);
    cr_expect_null(view()->nearby_table);
    check_lookups(view(), 3, true);
}

Test(three_zones, the_nearby_table_decides_nearly_all_lookups_and_agrees_at_every_point) {
    enum { LOOKUPS = 20000 };
    ask_nearby(view());
    step(MS);
    const struct henge_ring *ring = view()->ring->ring;
    const struct nearby_table *table = view()->nearby_table->table;
    unsigned undecided = 0, wrong = 0;
    for (unsigned i = 0; i < LOOKUPS; i++) {
        const struct cell_position at = nearby_position(table, random_u64(&draws));
        size_t entry = 0;
        while (table->cells[at.cell].thresholds[entry] < at.key) {
            entry++;
        }
        undecided += table->cells[at.cell].owners[entry] == SLOT_SEARCH_POINTS;
    }
    cr_expect(undecided > 0 && undecided < LOOKUPS / 100, "%u", undecided);
    for (size_t i = 0; i < 2 * (size_t)ring->points_count; i++) {
        const uint64_t distance = UINT64_C(1) << below(44);
        const uint64_t hash = ring->points[i / 2] + (i % 2 == 0 ? distance : 0 - distance);
        struct henge_endpoint owner;
        wrong += henge_view_locate(view(), hash, 3 | HENGE_LOCATE_NEARBY, &owner) != HENGE_OK ||
                 owner.slot != reference(view(), hash, 3, true).slot;
    }
    cr_expect_eq(wrong, 0);
}

Test(three_zones, views_share_a_nearby_table_until_the_ring_changes) {
    ask_nearby(view());
    step(MS);
    const struct henge_view *old = view();
    henge_view_pin(old);
    places[0].fields.generation++;
    announce(&places[0], HENGE_ALIVE);
    publish();
    cr_expect(view() != old && view()->nearby_table == old->nearby_table);
    places[0].fields.weight++;
    announce(&places[0], HENGE_ALIVE);
    publish();
    cr_expect(view()->nearby_table != NULL && view()->nearby_table != old->nearby_table);
    check_view(old);
    henge_view_unpin(old);
}

/* The member list is published before the ring that has the new region. */
Test(three_zones, a_member_stops_being_nearby_as_soon_as_the_view_says_so) {
    ask_nearby(view());
    places[0].fields.weight++;
    announce(&places[0], HENGE_ALIVE);
    publish();
    const struct henge_ring *ring = view()->ring->ring;
    for (uint32_t i = 1; i < PLACES_MAX / 2; i += 3) {
        places[i].fields.region = "far";
        places[i].fields.region_bytes = 3;
        places[i].fields.generation++;
        announce(&places[i], HENGE_ALIVE);
    }
    step(2 * MS);
    cr_assert(view()->ring->ring == ring && view()->is_ring_pending);
    cr_assert_not_null(view()->nearby_table);
    check_lookups(view(), 3, true);
}

Test(three_zones, any_allocation_of_a_nearby_table_may_fail) {
    ask_nearby(view());
    for (int allowed = 0; view()->nearby_table == NULL; allowed++) {
        cr_assert_lt(allowed, 100);
        places[0].fields.generation++; /* each view makes one attempt */
        announce(&places[0], HENGE_ALIVE);
        memory_fail_after(&world.memory, allowed);
        publish();
        memory_fail_after(&world.memory, -1);
        check_lookups(view(), 3, true);
    }
}

Test(three_zones, views_share_a_table_until_an_endpoint_changes) {
    const struct henge_view *old = view();
    henge_view_pin(old);
    places[0].fields.weight++;
    announce(&places[0], HENGE_ALIVE);
    publish();
    cr_expect(view() != old && view()->endpoint_table == old->endpoint_table);
    henge_view_unpin(old);
}

Test(three_zones, lookups_work_beyond_the_limit_on_tables) {
    const struct henge_view *held[ENDPOINT_TABLES_MAX];
    for (size_t i = 0; i < ENDPOINT_TABLES_MAX; i++) {
        held[i] = view();
        henge_view_pin(held[i]);
        places[i].fields.generation++;
        announce(&places[i], HENGE_ALIVE);
        publish();
    }
    cr_expect_null(view()->endpoint_table);
    draw_states();
    check_view(view());
    for (size_t i = 0; i < ENDPOINT_TABLES_MAX; i++) {
        henge_view_unpin(held[i]);
    }
    step(1000 * MS);
    announce(&places[0], HENGE_ALIVE);
    publish();
    cr_expect_not_null(view()->endpoint_table);
    check_view(view());
}

Test(three_zones, any_allocation_of_a_view_may_fail) {
    const uint64_t number = view()->number;
    places[0].fields.generation++;
    announce(&places[0], HENGE_ALIVE);
    for (int allowed = 0; view()->number == number; allowed++) {
        cr_assert_lt(allowed, 100);
        memory_fail_after(&world.memory, allowed);
        step(1000 * MS);
        memory_fail_after(&world.memory, -1);
        check_view(view());
    }
}
