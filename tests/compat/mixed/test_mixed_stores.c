/* A quorum store that is partly upgraded: both releases have the same rings and the same votes. */
#include "tests/compat/mixed/releases.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(mixed_stores, .fini = mixed_end, .timeout = 240);

enum { RETIRED = 4, JOINER = 5 };

static void expect_one_ring(unsigned set, unsigned ring) {
    for (int host = 0; HOST(host) <= set; host++) {
        if ((set & HOST(host)) != 0) {
            cr_assert_eq(mixed_ring_on(host), ring, "h%d", host);
            cr_assert_eq(mixed_next_ring_on(host), ring, "h%d", host);
        }
    }
}

static void form_and_upgrade(unsigned set, unsigned upgraded, uint64_t seed) {
    mixed_begin(0, seed);
    mixed_set("ring.policy", "storage");
    mixed_set("ring.await_data", "yes");
    mixed_set("ring.removal_delay_ms", "100s");
    mixed_use_stores();
    mixed_start(set, 0);
    mixed_run(MINUTE);
    mixed_upgrade(upgraded);
    for (int host = 0; HOST(host) <= set; host++) {
        if ((set & upgraded & HOST(host)) != 0) {
            mixed_crash(HOST(host));
            mixed_start(HOST(host), host == 0 ? 1 : 0);
            mixed_run(30 * SECOND);
        }
    }
    expect_one_ring(set, set);
}

static const unsigned remaining = HOSTS(0, 3), dropped = HOST(RETIRED) | HOST(JOINER);

static void lose_joiner_and_owner(unsigned upgraded, uint64_t seed) {
    form_and_upgrade(HOSTS(0, RETIRED), upgraded, seed);
    mixed_stall_fetches(HOST(JOINER));
    mixed_start(HOST(JOINER), 0);
    mixed_run(20 * SECOND);
    cr_assert_eq(mixed_next_ring_on(0), HOSTS(0, JOINER));
    mixed_crash(HOST(JOINER));
    mixed_run(MINUTE);
    expect_one_ring(HOSTS(0, RETIRED), HOSTS(0, RETIRED));
    mixed_crash(HOST(RETIRED));
    mixed_run(6 * MINUTE);
    expect_one_ring(remaining, remaining);
}

static void run_with(unsigned upgraded, uint64_t seed) {
    lose_joiner_and_owner(upgraded, seed);
    mixed_expect_missing(remaining, 0);

    /* Three of the original six are a majority now, and the two that return bring no votes. */
    mixed_move(HOST(3) | dropped, 1);
    mixed_run(15 * SECOND);
    mixed_start(dropped, 3);
    for (int second = 0; second < 60; second++) {
        mixed_run(SECOND);
        cr_assert_eq(mixed_with_majority(), HOSTS(0, 2), "%#x after %d s", mixed_with_majority(),
                     second);
    }
    mixed_stall_fetches(0);
    mixed_move(HOSTS(0, JOINER), 0);
    mixed_run(3 * MINUTE);
    expect_one_ring(HOSTS(0, JOINER), HOSTS(0, JOINER));
    cr_assert_eq(mixed_with_majority(), HOSTS(0, JOINER));
    mixed_end();
}

Test(mixed_stores, a_dead_joiner_a_retirement_and_a_partition) {
    run_with(HOST(0) | dropped, 1);
    run_with(HOST(1) | HOST(3) | HOST(JOINER), 2);
    run_with(HOSTS(0, 2), 3);
}

/* Both have lost their votes, so one could take itself for the successor of the other. */
Test(mixed_stores, former_servers_of_the_older_release_form_no_second_majority) {
    lose_joiner_and_owner(HOSTS(0, 1), 4);
    mixed_expect_missing(remaining, 0);
    mixed_move(dropped, 1);
    mixed_start(HOST(RETIRED), JOINER);
    mixed_start(HOST(JOINER), RETIRED);
    mixed_run(2 * MINUTE);
    mixed_crash(HOST(RETIRED));
    mixed_run(3 * MINUTE);
    cr_assert_eq(mixed_with_majority(), remaining);
}

/* Returns the hosts that still settle ranges while the repair of a restarted one is stuck. All of
 * them owe it a handoff, which both releases must announce. */
static unsigned restart_and_stall(int host) {
    mixed_crash(HOST(host));
    mixed_stall_fetches(HOST(host));
    mixed_start(HOST(host), 0);
    mixed_run(2 * MINUTE);
    const unsigned settled = mixed_with_settled_range();
    mixed_crash(HOST(host));
    mixed_stall_fetches(0);
    mixed_start(HOST(host), 0);
    mixed_run(2 * MINUTE);
    return settled;
}

Test(mixed_stores, both_releases_pause_and_resume_the_collection_of_tombstones) {
    const unsigned all = HOSTS(0, 5), upgraded = HOSTS(0, 2);
    form_and_upgrade(all, upgraded, 5);
    mixed_run(2 * MINUTE);
    cr_assert_eq(mixed_with_settled_range(), all);
    cr_expect_eq(restart_and_stall(1), 0);
    cr_expect_eq(mixed_with_settled_range(), all);
    cr_expect_eq(restart_and_stall(4), 0);
    cr_expect_eq(mixed_with_settled_range(), all);
}

/* The older release then omits its marker, so nothing is known about its disk. */
Test(mixed_stores, a_member_with_full_metadata_pauses_the_collection_until_it_is_upgraded) {
    enum { FULL = 5, PAIR_BYTES = 990 };
    static char pair[PAIR_BYTES + 1] = "a=";
    const unsigned all = HOSTS(0, FULL);
    form_and_upgrade(all, all & ~HOST(FULL), 6);
    mixed_run(2 * MINUTE);
    cr_assert_eq(mixed_with_settled_range(), all);
    memset(pair + 2, 'x', PAIR_BYTES - 2);
    mixed_set("meta", pair);
    mixed_crash(HOST(FULL));
    mixed_start(HOST(FULL), 0);
    mixed_run(3 * MINUTE);
    cr_expect_eq(mixed_with_settled_range(), 0);
    expect_one_ring(all, all);

    pair[3] = '\0';
    mixed_upgrade(HOST(FULL));
    mixed_crash(HOST(FULL));
    mixed_start(HOST(FULL), 0);
    mixed_run(3 * MINUTE);
    cr_expect_eq(mixed_with_settled_range(), all);
}
