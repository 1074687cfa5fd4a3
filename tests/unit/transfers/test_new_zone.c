/* "Adding a zone" in docs/ring.md: four members form a third zone next to two zones of four. */
#include "tests/unit/transfers/stores.h"
#include <criterion/criterion.h>

enum { OLD = 8, ALL = 12, REPLICAS = 3, KEYS = 400, STEP_MS = 100, STEPS = 200 };

static struct henge_reader *reader; /* of host 0 */
static int most_keys;               /* that one new member has had, in either ring */

static void begin(void) {
    stores_begin(REPLICAS);
    stores_options.is_empty = true;
    for (int i = 0; i < ALL; i++) {
        hosts[i].config.zone[0] = (char)('a' + i / 4);
        hosts[i].config.vnodes = 64;
        cr_assert_eq(henge_config_set(&hosts[i].config, "ring.policy", "storage", NULL, 0),
                     HENGE_OK);
    }
    stores_start_all(OLD);
    cr_assert_eq(henge_reader_create(hosts[0].node, "test", &reader), HENGE_OK);
}

static void end(void) {
    henge_reader_destroy(reader);
    stores_end();
}

TestSuite(new_zone, .init = begin, .fini = end, .timeout = STORES_LIMIT_S);

static uint32_t slot_of(const struct henge_view *view, int host) {
    struct henge_member member;
    return henge_members_find(view, hosts[host].config.name, &member) == HENGE_OK ? member.slot
                                                                                  : HENGE_NO_SLOT;
}

static void note_keys(const struct henge_ring *ring, uint32_t slot) {
    int keys = 0;
    for (uint64_t key = 0; key < KEYS; key++) {
        struct henge_route route;
        cr_assert_eq(henge_ring_owners(ring, key * (UINT64_MAX / KEYS), REPLICAS, &route),
                     HENGE_OK);
        keys += henge_route_has(&route, slot);
    }
    most_keys = keys > most_keys ? keys : most_keys;
}

/* Returns the fingerprint of the current ring at the end. */
static uint64_t watch(void) {
    uint64_t fingerprint = 0, last_view = 0;
    for (int step = 0; step < STEPS; step++) {
        const struct henge_view *view;
        henge_reader_begin(reader, &view);
        for (int i = OLD; i < ALL && henge_view_number(view) != last_view; i++) {
            note_keys(henge_view_ring(view, HENGE_RING_CURRENT), slot_of(view, i));
            note_keys(henge_view_ring(view, HENGE_RING_NEXT), slot_of(view, i));
        }
        last_view = henge_view_number(view);
        fingerprint = henge_ring_fingerprint(henge_view_ring(view, HENGE_RING_CURRENT));
        henge_reader_end(reader);
        stores_run(STEP_MS);
    }
    return fingerprint;
}

/* Lists the first `count` hosts, of which the new ones have this state. */
static void install(uint64_t version, int count, enum henge_ring_state state) {
    struct henge_ring_member members[ALL];
    for (int i = 0; i < count; i++) {
        const struct henge_config *config = &hosts[i].config;
        members[i] = (struct henge_ring_member){.size_bytes = sizeof(members[i]),
                                                .name = config->name,
                                                .zone = config->zone,
                                                .vnodes = (uint16_t)config->vnodes,
                                                .weight = (uint16_t)config->weight,
                                                .ring_state = i < OLD ? HENGE_RING_ACTIVE : state};
    }
    cr_assert_eq(henge_node_install_ring(hosts[0].node, version, members, (size_t)count, NULL, 0),
                 HENGE_OK);
}

Test(new_zone, the_first_member_to_finish_gets_every_key_even_if_all_start_together) {
    for (int i = OLD; i < ALL; i++) {
        stores_start(i, 0);
        stores[i][0].is_stuck = i > OLD;
    }
    (void)watch();
    cr_assert_eq(most_keys, KEYS);
}

Test(new_zone, an_installed_ring_adds_all_of_its_members_in_one_step) {
    const uint64_t before = watch();
    install(1, OLD, HENGE_RING_ACTIVE);
    for (int i = OLD; i < ALL; i++) {
        stores_start(i, 0);
        cr_assert_eq(watch(), before);
    }
    install(2, ALL, HENGE_RING_JOINING);
    cr_assert_eq(watch(), before);
    stores_settle();
    install(3, ALL, HENGE_RING_ACTIVE);
    const uint64_t after = watch();
    stores_settle();
    stores_reset_counts();
    install(4, 0, HENGE_RING_ACTIVE);
    cr_assert_eq(watch(), after, "returning to gossip has moved keys");
    cr_assert(most_keys > 0 && most_keys < KEYS / 2, "%d of %d keys", most_keys, KEYS);
    for (int i = 0; i < ALL; i++) {
        cr_assert(stores[i][0].fetches == 0 && stores_complete_share(i) == 1, "h%d", i);
    }
}

Test(new_zone, an_installed_ring_removes_all_of_its_members_in_one_step) {
    const uint64_t before = watch();
    install(1, ALL, HENGE_RING_ACTIVE);
    for (int i = OLD; i < ALL; i++) {
        stores_start(i, 0);
    }
    stores_settle();
    install(2, ALL, HENGE_RING_DRAINING);
    (void)watch();
    stores_settle();
    install(3, OLD, HENGE_RING_ACTIVE);
    stores_settle();
    for (int i = OLD; i < ALL; i++) {
        cr_assert_eq(henge_node_leave(hosts[i].node, HOSTS_WAIT_MS), HENGE_OK);
        stores_stop(i);
    }
    install(4, 0, HENGE_RING_ACTIVE);
    cr_assert_eq(watch(), before);
    cr_assert_lt(most_keys, KEYS / 2);
    for (int i = 0; i < OLD; i++) {
        cr_assert(stores_complete_share(i) == 1, "h%d", i);
    }
}
