/* tests/unit/managed/test_disks.c - disks that are replaced, swapped or rolled back. */
#include "tests/unit/managed/fleet.h"
#include <criterion/criterion.h>

TestSuite(managed_disks, .timeout = 240);

/* Restarts m2 on a new disk, and returns after the poll that reveals the refill. */
static uint64_t restart_empty(struct fleet *fleet) {
    fleet_kill(fleet, 2);
    fleet_wipe(fleet, 2);
    (void)fleet_take_counts(fleet);
    fleet_start(fleet, 2);
    for (uint32_t i = 0; fleet_status(fleet, 2).refill_epoch == 0; i++) {
        cr_assert(i < 10000 && fleet_admitted(fleet, 2) == 0);
        fleet_run(fleet, 1);
    }
    return fleet_status(fleet, 2).refill_epoch;
}

Test(managed_disks, a_refill_is_visible_before_any_request_is_admitted) {
    struct fleet *fleet = fleet_settled(3);
    (void)restart_empty(fleet);
    cr_expect(fleet_admitted(fleet, 2) == 0 && fleet_take_counts(fleet).full_fetches == 0);
    fleet_run(fleet, 1);
    cr_expect_eq(fleet_admitted(fleet, 2), FLEET_KEYS);
    fleet_settle(fleet, 3);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}

Test(managed_disks, a_refill_waits_for_its_confirmation) {
    struct fleet *fleet = fleet_settled(3);
    fleet->options.confirms_refill = true;
    const uint64_t epoch = restart_empty(fleet);
    struct henge_topology *topology = fleet->members[2].topology;
    cr_expect_eq(henge_topology_confirm_refill(topology, epoch - 1), HENGE_STALE);
    fleet_run(fleet, 5000);
    cr_expect(fleet_admitted(fleet, 2) == 0 && fleet_take_counts(fleet).full_fetches == 0);
    cr_expect(!fleet_status(fleet, 2).is_ready && fleet_write(fleet, 1) == FLEET_KEYS);
    cr_assert_eq(henge_topology_confirm_refill(topology, epoch), HENGE_OK);
    fleet_settle(fleet, 3);
    fleet_expect_in_place(fleet);
    fleet_destroy(fleet);
}
