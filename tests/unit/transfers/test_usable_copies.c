/* tests/unit/transfers/test_usable_copies.c - what health and the stop check make of a hung or full
 * disk, and of keys that have no quorum. */
#include "henge/maintenance.h"
#include "tests/unit/transfers/quorum_stores.h"
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

TestSuite(usable_copies, .init = init, .fini = stores_end);

static enum henge_stop_result may_stop(const char *name) {
    const struct henge_stop_query query = {
        .size_bytes = sizeof(query), .members = &name, .members_count = 1};
    struct henge_stop_report report = {.size_bytes = sizeof(report)};
    struct henge_stop_check *check;
    enum henge_status status;
    cr_assert_eq(henge_stop_check_create(hosts[0].node, &check), HENGE_OK);
    while ((status = henge_stop_check_run(check, &query, &report, NULL, 0)) == HENGE_BUSY) {
        stores_run(100);
    }
    henge_stop_check_destroy(check);
    cr_assert_eq(status, HENGE_OK);
    return report.result;
}

static bool is_raised(const char *name) {
    return has_cause(0, name, "");
}

Test(usable_copies, a_hung_engine_does_not_count_until_it_polls_again) {
    form(MEMBERS);
    stores[LAST][0].is_hung = true;
    run(3 * SECOND);
    cr_expect_not(is_raised("engine_stalled"));
    run(7 * SECOND);
    cr_assert(has_cause(0, "engine_stalled", "h4"));
    cr_expect_not(is_raised("keys_unavailable"));
    cr_expect_eq(may_stop("h1"), HENGE_STOP_NO_QUORUM);
    cr_expect_eq(may_stop("h4"), HENGE_STOP_SAFE);
    stores[LAST][0].is_hung = false;
    run(3 * SECOND);
    cr_expect_not(is_raised("engine_stalled"));
    cr_expect_eq(may_stop("h1"), HENGE_STOP_SAFE);
}

Test(usable_copies, keys_without_a_quorum_are_critical) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    stores_stop(1);
    run(40 * SECOND);
    cr_expect_not(is_raised("keys_unavailable"));
    stores[LAST][0].is_hung = true;
    run(15 * SECOND);
    cr_assert(has_cause(0, "keys_unavailable", "h1") && has_cause(0, "keys_unavailable", "h4"));
    cr_expect_eq(condition_of(hosts[0].node, "keys_unavailable")->severity,
                 HENGE_SEVERITY_CRITICAL);
    stores[LAST][0].is_hung = false;
    run(5 * SECOND);
    cr_expect_not(is_raised("keys_unavailable"));

    stores_stop(2);
    stores_wipe(2);
    start_empty(2, 0);
    run(15 * SECOND);
    cr_expect(has_cause(0, "keys_unavailable", "h2"), "it cannot refill without h1");
    start_with_disk(1, 0);
    stores_settle();
    cr_expect_not(is_raised("keys_unavailable"));
}

Test(usable_copies, keys_lose_their_quorum_only_if_two_zones_are_impaired) {
    for (int i = 0; i < MEMBERS; i++) {
        hosts[i].config.zone[0] = "abbcc"[i];
    }
    form(MEMBERS);
    stores[1][0].is_hung = stores[2][0].is_hung = true;
    run(15 * SECOND);
    cr_assert(has_cause(0, "engine_stalled", "h1") && has_cause(0, "engine_stalled", "h2"));
    cr_expect_not(is_raised("keys_unavailable"));
    stores[2][0].is_hung = false;
    stores[3][0].is_hung = true;
    run(15 * SECOND);
    cr_expect(has_cause(0, "keys_unavailable", "h1") && has_cause(0, "keys_unavailable", "h3"));
}

/* Every save fails: a second link prevents appending, and a directory is in the place of the
 * temporary file. */
static void fill_disk(int host, bool is_full) {
    char path[256];
    (void)snprintf(path, sizeof(path), "%s.new", stores_state_file(host));
    cr_assert_eq(is_full ? mkdir(path, 0700) : rmdir(path), 0);
    (void)snprintf(path, sizeof(path), "%s.link", stores_state_file(host));
    cr_assert_eq(is_full ? link(stores_state_file(host), path) : unlink(path), 0);
}

/* Returns the share that h3 keeps across a restart during another member's outage. */
static double share_after_full_disk(bool is_freed_in_time) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    fill_disk(3, true);
    restart(1, 0);
    run(10 * SECOND);
    if (is_freed_in_time) {
        fill_disk(3, false);
    }
    stores_stop(LAST);
    run(30 * SECOND);
    stores_stop(3);
    if (!is_freed_in_time) {
        fill_disk(3, false);
    }
    start_with_disk(3, 0);
    stores[3][0].is_stuck = true;
    run(10 * SECOND);
    return stores_complete_share(3);
}

Test(usable_copies, a_disk_that_was_full_is_trusted_once_a_save_has_succeeded) {
    cr_expect_eq(share_after_full_disk(true), 1);
}

Test(usable_copies, a_disk_that_was_full_until_the_end_keeps_nothing_complete) {
    cr_expect_eq(share_after_full_disk(false), 0);
}
