/* What worker threads are told while the engine does not poll, and after the node was paused. */
#include "tests/unit/transfers/quorum_stores.h"

constexpr uint64_t KEEP = 20 * SECOND;

static void form_settled() {
    init();
    set_removal_delay(LONG_DELAY);
    stores_options.keep_ms = KEEP;
    for (int i = 0; i < MEMBERS; i++) {
        hosts[i].config.suspicion_tolerance_ms = 20 * SECOND;
    }
    form(MEMBERS);
    run(4 * KEEP);
    cr_assert_eq(settled_share(LAST), 1);
}

TestSuite(alarms, .init = form_settled, .fini = stores_end, .timeout = 240);

static bool sees_majority(int host) {
    return henge_transfers_sees_majority(stores[host][0].transfers);
}

static void expect_no_service(int host) {
    cr_expect_not(sees_majority(host));
    cr_expect_eq(state_of(host), HENGE_TRANSFERS_CHECKING);
    cr_expect_eq(stores_complete_share(host), 0);
}

static void expect_service(int host) {
    cr_expect(sees_majority(host));
    cr_expect_eq(state_of(host), HENGE_TRANSFERS_COMPLETE);
    cr_expect_eq(stores_complete_share(host), 1);
}

/* The engine has not polled when this returns. */
static void pause_for(int host, uint64_t ms) {
    stores[host][0].is_hung = true;
    host_suspend(host);
    stores_run(ms);
    host_resume(host);
    stores[host][0].is_hung = false;
}

Test(alarms, a_hung_minority_stops_serving_until_its_disk_has_been_checked) {
    stores[LAST][0].is_hung = hosts[LAST].is_cut_off = true;
    while (henge_node_has_majority(hosts[LAST].node)) {
        cr_assert_lt(hosts_now_ms(), 600 * SECOND);
        stores_run(20);
    }
    expect_no_service(LAST);
    hosts[LAST].is_cut_off = false;
    run(30 * SECOND);
    cr_assert(henge_node_has_majority(hosts[LAST].node));
    expect_no_service(LAST);
    stores[LAST][0].is_hung = false;
    run(10 * SECOND);
    expect_service(LAST);
}

Test(alarms, a_hung_engine_in_a_healthy_cluster_serves_reads_but_drops_no_tombstones) {
    stores[LAST][0].is_hung = true;
    run(3 * KEEP);
    expect_service(LAST);
    cr_expect_eq(settled_share(LAST), 0);
    stores[LAST][0].is_hung = false;
    run(KEEP / 2);
    cr_expect_eq(settled_share(LAST), 0);
    run(2 * KEEP);
    cr_expect_eq(settled_share(LAST), 1);
}

Test(alarms, nothing_is_settled_in_a_view_that_no_poll_has_seen) {
    stores[LAST][0].is_hung = true;
    stores_stop(0);
    start_with_disk(0, 1);
    run(SECOND);
    cr_expect_eq(settled_share(LAST), 0);
}

Test(alarms, a_long_pause_stops_the_service_before_the_next_poll) {
    pause_for(LAST, 120 * SECOND);
    expect_no_service(LAST);
    run(10 * SECOND);
    expect_service(LAST);
    cr_expect_eq(settled_share(LAST), 0);
}

Test(alarms, a_short_pause_stops_only_the_collection_of_tombstones) {
    pause_for(LAST, 10 * SECOND);
    expect_service(LAST);
    cr_expect_eq(settled_share(LAST), 0);
    run(KEEP / 2);
    expect_service(LAST);
    cr_expect_eq(settled_share(LAST), 0);
    run(2 * KEEP);
    cr_expect_eq(settled_share(LAST), 1);
}
