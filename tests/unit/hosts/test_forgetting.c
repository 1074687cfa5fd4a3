/* When a dead member leaves the list by itself (docs/majority.md), in simulated time.
 * CMakeLists.txt names the mutants that these cases catch. */
#include "henge/transfers.h"
#include "tests/unit/hosts/operator.h"
#include <criterion/criterion.h>

TestSuite(forgetting, .init = operator_begin, .fini = operator_end, .timeout = 240);

static const char ignored[] = "ring.forget_dead_ms is ignored";

static void form_pair(void) {
    configure(~0U, "ring.forget_dead_ms", "2m");
    form(HOSTS(0, 1));
}

static void lose_one_of_two(void) {
    crash(HOST(1));
    settle();
    cr_assert_eq(with_majority(), 0);
    run(5 * MINUTE);
}

static void expect_ignored(void) {
    lose_one_of_two();
    expect_missing(HOST(0), HOST(1));
    cr_assert_eq(with_majority(), 0);
    cr_assert(has_logged(0, ignored));
}

Test(forgetting, a_cache_recovers_by_itself) {
    form_pair();
    lose_one_of_two();
    cr_assert_eq(with_majority(), HOST(0));
    cr_assert(has_logged(0, "h1 is now not counted, because it has been dead for ring.forget"));
    cr_assert_not(has_logged(0, ignored));
}

Test(forgetting, is_ignored_with_the_storage_policy) {
    configure(~0U, "ring.policy", "storage");
    form_pair();
    expect_ignored();
}

Test(forgetting, is_ignored_with_a_removal_delay) {
    configure(~0U, "ring.removal_delay_ms", "10s");
    form_pair();
    expect_ignored();
}

Test(forgetting, is_ignored_with_await_data) {
    configure(~0U, "ring.await_data", "1");
    form_pair();
    expect_ignored();
}

Test(forgetting, is_ignored_with_transfers) {
    const struct henge_transfers_options options = {.size_bytes = sizeof(options),
                                                    .is_empty = true};
    struct henge_transfers *transfers;
    form_pair();
    cr_assert_eq(henge_transfers_create(hosts[0].node, &options, &transfers), HENGE_OK);
    expect_ignored();
    henge_transfers_destroy(transfers);
}

/* Lets the entries of members that own nothing expire within an hour. */
static void shorten_retention(void) {
    configure(~0U, "probe.period_ms", "5s");
    configure(~0U, "tombstone.hours", "1");
}

Test(forgetting, is_not_adopted_from_a_peer) {
    shorten_retention();
    configure(HOST(0), "ring.forget_dead_ms", "2m");
    form(HOSTS(0, 4));
    crash(HOSTS(2, 4));
    run(90 * MINUTE);
    expect_missing(HOST(0), 0);
    expect_missing(HOST(1), HOSTS(2, 4));
    cr_assert_eq(with_majority(), HOST(0));
}

Test(forgetting, a_dead_router_expires_but_a_dead_server_does_not) {
    shorten_retention();
    configure(HOST(4), "weight", "0");
    form(HOSTS(0, 4));
    crash(HOSTS(3, 4));
    run(50 * MINUTE);
    cr_assert_eq(down_on(0), HOSTS(3, 4));
    run(20 * MINUTE);
    for (int host = 0; host <= 2; host++) {
        cr_assert_eq(down_on(host), HOST(3));
    }
}

/* h0 has saved h3 as a live member, and learns from its peers when it died. */
Test(forgetting, is_not_delayed_by_a_restart) {
    configure(~0U, "ring.forget_dead_ms", "10m");
    form(HOSTS(0, 3));
    crash(HOST(0) | HOST(3));
    run(8 * MINUTE);
    restart(HOST(0), 1);
    run(3 * MINUTE);
    expect_missing(running(), 0);
}
