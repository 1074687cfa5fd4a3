/* Enabling ring.even_zones in a cluster that stores five replicas in gossip mode. */
#include "henge/conditions.h"
#include "tests/unit/transfers/stores.h"
#include <criterion/criterion.h>

enum { MEMBERS = 6, CONDITION_HOLD_MS = 15000 };

static uint32_t count_deletes(void) {
    uint32_t deletes = 0;
    for (int i = 0; i < MEMBERS; i++) {
        deletes += stores[i][0].deletes;
    }
    return deletes;
}

static void restart_all(bool is_stuck) {
    for (int i = 0; i < MEMBERS; i++) {
        stores_stop(i);
    }
    for (int i = 0; i < MEMBERS; i++) {
        stores_start(i, i == 0 ? -1 : 0);
        stores[i][0].is_stuck = is_stuck;
    }
}

Test(zones, a_restart_with_even_zones_hands_off_before_it_deletes, .fini = stores_end) {
    stores_begin(5);
    for (int i = 0; i < MEMBERS; i++) {
        hosts[i].config.zone[0] = "aaabbc"[i];
    }
    stores_start_all(MEMBERS);
    stores_run(CONDITION_HOLD_MS);
    cr_expect(henge_condition_is_active(hosts[0].node, "ring_unbalanced"));

    for (int i = 0; i <= MEMBERS; i++) {
        hosts[i].config.ring_even_zones = 1;
    }
    cr_assert_eq(host_start(MEMBERS), HENGE_OK);
    cr_assert_eq(host_join(MEMBERS, 0, HOSTS_WAIT_MS), HENGE_REFUSED);
    host_stop(MEMBERS);

    stores_options.is_empty = false;
    restart_all(true);
    stores_run(CONDITION_HOLD_MS);
    cr_assert_eq(count_deletes(), 0);

    restart_all(false);
    stores_settle();
    stores_run(CONDITION_HOLD_MS);
    cr_assert_gt(count_deletes(), 0);
    for (int i = 0; i < MEMBERS; i++) {
        cr_assert(stores_complete_share(i) == 1);
        cr_assert_not(henge_condition_is_active(hosts[i].node, "ring_unbalanced"));
    }
}
