/* Five replicas in three zones: ring.even_zones, the condition without it, and its remedies. */
#include "henge/conditions.h"
#include "replication/tests/unit/managed/fleet.h"
#include <criterion/criterion.h>
#include <string.h>

enum { CONDITION_HOLD_MS = 15000 };

/* With zones of three, two and one members, a key is placed either 3-1-1 or 2-2-1. */
static struct fleet *form(bool has_even_zones) {
    struct fleet *fleet = fleet_create(1, NULL);
    fleet->config.ring_even_zones = has_even_zones;
    fleet->options.replicas = 5;
    fleet->options.init_members = FLEET_MEMBERS;
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        const char zone[] = {"aaabbc"[i], '\0'};
        memcpy(fleet->config.zone, zone, sizeof(zone));
        fleet_start(fleet, i);
    }
    fleet_settle(fleet, FLEET_MEMBERS);
    cr_assert(fleet_write(fleet, 1) == FLEET_KEYS);
    return fleet;
}

static bool is_reported(const struct fleet *fleet) {
    return henge_condition_is_active(fleet->members[0].node, "ring_unbalanced");
}

static void expect_even(struct fleet *fleet) {
    fleet_run(fleet, CONDITION_HOLD_MS);
    cr_expect_not(is_reported(fleet));
    fleet_expect_in_place(fleet);
    for (uint32_t key = 0; key < FLEET_KEYS; key++) {
        uint32_t in_largest_zone = 0;
        for (uint32_t i = 0; i < 3; i++) {
            in_largest_zone += fleet->members[i].versions[key] != 0;
        }
        cr_assert_eq(in_largest_zone, 2);
    }
}

static void expect_refusal_of_other_setting(struct fleet *fleet, const char *advice) {
    char reason[HENGE_REASON_BYTES];
    fleet_kill(fleet, 5);
    fleet->config.ring_even_zones ^= 1;
    fleet_start_node(fleet, 5, false);
    cr_assert(fleet_start_topology(fleet, 5, reason) == HENGE_CONFLICT);
    cr_expect(strstr(reason, advice) != NULL, "%s", reason);
    fleet_kill(fleet, 5);
    fleet->config.ring_even_zones ^= 1;
    fleet_start(fleet, 5);
    fleet_settle(fleet, FLEET_MEMBERS);
}

Test(zones, a_new_ring_records_even_zones_and_keeps_them) {
    struct fleet *fleet = form(true);
    cr_expect_eq(fleet_stored(fleet).record[5], 2, "a format that earlier releases reject");
    expect_even(fleet);
    expect_refusal_of_other_setting(fleet, "ring.even_zones = yes");
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_DRAIN, "m1", NULL) == HENGE_OK);
    fleet_settle(fleet, FLEET_MEMBERS - 1);
    expect_even(fleet);
    fleet_destroy(fleet);
}

Test(zones, an_existing_ring_is_reported_and_converted) {
    struct fleet *fleet = form(false);
    FLEET_AWAIT(fleet, is_reported(fleet));
    FLEET_AWAIT(fleet, strstr(fleet->log, "run 'henge topology partition'") != NULL);
    expect_refusal_of_other_setting(fleet, "henge topology partition");
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_REBALANCE, NULL, NULL) == HENGE_REFUSED);
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_PARTITION, NULL, NULL) == HENGE_OK);
    fleet_settle(fleet, FLEET_MEMBERS);
    expect_even(fleet);

    (void)fleet_take_counts(fleet);
    cr_assert(fleet_change(fleet, 0, HENGE_CHANGE_REBALANCE, NULL, NULL) == HENGE_OK);
    fleet_settle(fleet, FLEET_MEMBERS);
    cr_expect_eq(fleet_take_counts(fleet).keys_copied, 0);
    fleet_destroy(fleet);
}

Test(zones, a_token_ring_with_uneven_zones_is_reported) {
    struct fleet *fleet = fleet_create(1, NULL);
    fleet->options.init_members = FLEET_MEMBERS;
    for (uint32_t i = 0; i < FLEET_MEMBERS; i++) {
        const char zone[] = {"aaabbc"[i], '\0'};
        memcpy(fleet->config.zone, zone, sizeof(zone));
        fleet->config.weight = zone[0] == 'c' ? 1 : 2;
        fleet_start(fleet, i);
    }
    fleet_settle(fleet, FLEET_MEMBERS);
    cr_assert_eq(fleet_status(fleet, 0).partitions, 0);
    FLEET_AWAIT(fleet, is_reported(fleet));
    fleet_destroy(fleet);
}
