/* How lists of owners that differ converge (docs/internals/majority.md), in simulated time.
 * CMakeLists.txt names the mutants that these cases catch. */
#include "tests/unit/hosts/operator.h"
#include <criterion/criterion.h>

TestSuite(owner_lists, .init = operator_begin, .fini = operator_end, .timeout = 240);

/* Five of six survivors restart with empty disks, and meet the sixth only after this long. */
static void wipe_five_of_six(uint64_t apart_ms) {
    form(HOSTS(0, 8));
    crash(HOSTS(6, 8));
    settle();
    partition(HOST(5));
    crash(HOSTS(0, 4));
    start(HOSTS(0, 4), 0);
    run(apart_ms);
    partition(0);
    join(5, 0);
    settle();
    expect_missing(running(), HOSTS(6, 8));
    partition(HOSTS(4, 5));
    settle();
    cr_assert_eq(with_majority(), 0);
}

Test(owner_lists, a_cluster_founded_by_mistake_is_corrected) {
    wipe_five_of_six(8 * SECOND);
}

Test(owner_lists, wiped_nodes_cannot_make_a_survivor_forget) {
    wipe_five_of_six(2 * MINUTE);
}

/* The current servers never miss an owner, not even briefly, and all nodes end up healthy. */
static void expect_healthy(void) {
    for (int step = 0; step < 600; step++) {
        run(100);
        expect_missing(HOSTS(7, 9), 0);
    }
    expect_missing(running(), 0);
    cr_assert_eq(with_majority(), running());
}

Test(owner_lists, a_node_that_missed_two_deployments_takes_the_newer_list) {
    form(HOSTS(0, 3));
    partition(HOST(0));
    deploy_twice();
    partition(0);
    join(0, 9);
    expect_healthy();
}

Test(owner_lists, a_new_node_does_not_pass_on_an_outdated_list) {
    form(HOSTS(0, 3));
    partition(HOST(0));
    deploy_twice();
    partition(0);
    /* h0 does not know h11, so h10 takes the missing owners from it, but not its lineage. */
    start(HOSTS(10, 11), 10);
    join(10, 0);
    crash(HOST(0));
    join(10, 9);
    for (int step = 0; step < 600; step++) {
        run(100);
        cr_assert_eq(down_on(9) & HOSTS(1, 3), 0);
    }
    cr_assert_eq(missing_on(10) & HOSTS(1, 3), 0);
}

Test(owner_lists, a_resumed_machine_does_not_revive_members_that_have_left) {
    form(HOSTS(0, 3));
    suspend(0);
    deploy_twice();
    resume(0);
    join(0, 9);
    expect_healthy();
}

Test(owner_lists, a_missed_leave_is_corrected_without_a_majority) {
    use_data_dirs();
    form(HOSTS(0, 6));
    crash(HOSTS(3, 6));
    settle();
    crash(HOST(0));
    leave(HOST(2));
    run(5 * MINUTE);
    restart(HOST(0), 1);
    settle();
    expect_missing(running(), HOSTS(3, 6));
}

Test(owner_lists, a_missed_replacement_is_corrected_without_a_majority) {
    form(HOSTS(0, 6));
    crash(HOST(6));
    settle();
    partition(HOST(0));
    start(HOST(7), 5);
    run(2 * SECOND);
    crash(HOSTS(1, 4));
    partition(0);
    run(2 * MINUTE);
    expect_missing(running(), HOSTS(1, 4));
}

Test(owner_lists, a_newcomer_that_died_in_the_minority_stays_listed) {
    form(HOSTS(0, 4));
    partition(HOSTS(3, 5));
    settle();
    start(HOST(5), 4);
    settle();
    crash(HOST(5));
    run(5 * MINUTE);
    partition(0);
    run(3 * MINUTE);
    expect_missing(running(), HOST(5));
}

Test(owner_lists, a_new_cluster_brings_no_votes_to_a_minority) {
    form(HOSTS(0, 4));
    partition(HOSTS(0, 2));
    form(HOSTS(5, 8));
    join(5, 4);
    run(3 * MINUTE);
    cr_assert_eq(with_majority(), HOSTS(0, 2));
}

Test(owner_lists, a_missed_confirmation_is_learned_without_a_majority) {
    form(HOSTS(0, 4));
    partition(HOST(0));
    start(HOSTS(5, 6), 4);
    run(2 * SECOND);
    crash(HOSTS(1, 3) | HOST(6));
    partition(0);
    run(3 * MINUTE);
    cr_assert_eq(with_majority(), 0);
    /* Four of seven voters are up now, but only two of the five that h0 has seen confirmed. */
    start(HOST(6), 4);
    run(10 * SECOND);
    cr_assert_eq(with_majority(), running());
}

/* It joins while the member table still shows a majority. */
Test(owner_lists, a_node_that_joins_a_minority_learns_that_from_its_peer) {
    form(HOSTS(0, 13));
    partition(HOSTS(1, 13));
    for (int step = 0; step < 300 && (with_majority() & HOST(0)) != 0; step++) {
        run(50);
    }
    start(HOST(14), 0);
    run(SECOND); /* the first peer that it asks may be unreachable */
    for (int step = 0; step < 300; step++) {
        cr_assert_eq(with_majority(), HOSTS(1, 13), "in step %d", step);
        run(50);
    }
}

/* Each side forgets the other, so both confirm a list, and then each loses an owner. */
Test(owner_lists, two_confirmed_lists_are_united) {
    configure(~0U, "ring.forget_dead_ms", "5m");
    form(HOSTS(0, 6));
    partition(HOSTS(4, 6));
    run(7 * MINUTE);
    cr_assert_eq(with_majority(), running());
    crash(HOST(3) | HOST(6));
    settle();
    expect_missing(HOSTS(0, 2), HOST(3));
    expect_missing(HOSTS(4, 5), HOST(6));
    partition(0);
    join(4, 0);
    settle();
    expect_missing(running(), HOST(3) | HOST(6));
    cr_assert_eq(with_majority(), running());
}

Test(owner_lists, one_spare_replaces_only_one_of_several_owners) {
    form(HOSTS(0, 6));
    start(HOST(7), 0);
    settle();
    crash(HOSTS(4, 6));
    /* h0 learns of the deaths all together, and the others one by one. */
    run(3 * SECOND);
    suspend(0);
    run(2 * SECOND);
    resume(0);
    run(2 * MINUTE);
    cr_assert_eq(__builtin_popcount(missing_on(0)), 2);
    expect_missing(running(), missing_on(0));
}

Test(owner_lists, replaced_owners_do_not_count_while_they_keep_their_keys) {
    configure(~0U, "ring.policy", "storage");
    configure(~0U, "ring.removal_delay_ms", "60m");
    form(HOSTS(0, 2));
    for (int old = 0; old < 4; old++) {
        crash(HOST(old));
        run(30 * SECOND);
        start(HOST(old + 3), old + 2);
        run(30 * SECOND);
        cr_assert_eq(with_majority(), running(), "after h%d", old);
    }
}

Test(owner_lists, the_log_gives_the_reason_for_each_change) {
    form(HOSTS(0, 4));
    crash(HOST(4));
    settle();
    start(HOST(5), 0);
    settle();
    leave(HOST(3));
    crash(HOST(2));
    settle();
    cr_assert_eq(henge_node_evict(hosts[0].node, "h2"), HENGE_OK);
    settle();
    static const char *const changes[] = {
        "h1: list of owners: h4 is now a missing voter, because it was declared dead",
        "h5 is now a newcomer, because it has joined or returned",
        "h5 is now a voter, because a majority has confirmed it",
        "h4 is now a replaced owner, because a majority has confirmed its substitute",
        "h4 is now not counted, because it was replaced, and is out of the ring",
        "h3 is now not counted, because it has left",
        "h2 is now not counted, because it was evicted"};
    for (size_t i = 0; i < sizeof(changes) / sizeof(*changes); i++) {
        cr_expect(has_logged(1, changes[i]), "%s", changes[i]);
    }
}

Test(owner_lists, a_cluster_that_is_forming_keeps_its_majority_through_crashes) {
    start(HOSTS(0, 9), 0);
    run(SECOND / 2);
    crash(HOSTS(6, 9));
    for (int poll = 0; poll < 100; poll++) {
        run(SECOND / 10);
        cr_assert_eq(with_majority(), HOSTS(0, 5), "after %d ms", 100 * poll);
    }
}

Test(owner_lists, a_voter_that_leaves_a_minority_gets_its_vote_back) {
    form(HOSTS(0, 4));
    crash(HOSTS(3, 4));
    settle();
    leave(HOST(2));
    settle();
    cr_assert_eq(with_majority(), 0);
    start(HOST(2), 0);
    settle();
    cr_assert_eq(with_majority(), running());
}

Test(owner_lists, a_partition_heals_after_all_nodes_have_restarted) {
    form(HOSTS(0, 4));
    partition(HOSTS(3, 4));
    run(10 * MINUTE);
    static const int seeds[] = {1, 0, 0, 4, 3};
    for (int host = 0; host <= 4; host++) {
        crash(HOST(host));
        start(HOST(host), seeds[host]);
        settle();
    }
    partition(0);
    run(5 * MINUTE);
    expect_missing(running(), 0);
}

Test(owner_lists, an_eviction_is_passed_on_by_nodes_that_did_not_see_it) {
    form(HOSTS(0, 6));
    crash(HOSTS(2, 6));
    settle();
    partition(HOST(0));
    cr_assert_eq(henge_node_evict(hosts[1].node, "h6"), HENGE_OK);
    run(10 * MINUTE);
    start(HOST(7), 1);
    settle();
    crash(HOST(1));
    start(HOST(8), 7);
    run(20 * SECOND);
    crash(HOST(7));
    partition(0);
    join(0, 8);
    run(3 * MINUTE);
    cr_assert_eq((missing_on(0) | missing_on(8)) & HOST(6), 0);
}

Test(owner_lists, a_list_ages_while_its_machine_is_suspended) {
    form(HOSTS(0, 4));
    suspend(0);
    start(HOSTS(5, 6), 1);
    settle();
    crash(HOSTS(3, 6));
    run(2 * MINUTE);
    resume(0);
    run(3 * MINUTE);
    expect_missing(running(), HOSTS(3, 6));
}

Test(owner_lists, a_storage_server_passes_on_no_records_of_departed_members) {
    configure(~0U, "ring.policy", "storage");
    configure(~0U, "tombstone.hours", "1");
    form(HOSTS(0, 3));
    partition(HOST(0));
    deploy_twice();
    run(130 * MINUTE);
    partition(0);
    join(9, 0);
    expect_healthy();
}

/* h0 regains a majority of its own list, but its table is too small for the others' members. */
Test(owner_lists, an_outdated_list_does_not_become_current) {
    configure(~0U, "tombstone.hours", "1");
    configure(HOST(0), "members_max", "6");
    configure(HOSTS(4, 9), "role", "web");
    form(HOSTS(0, 3));
    partition(HOST(0));
    settle();
    leave(HOST(3));
    run(130 * MINUTE);
    start(HOSTS(4, 9), 1);
    settle();
    partition(0);
    join(0, 1);
    settle();
    leave(HOSTS(4, 9));
    run(3 * MINUTE);
    expect_missing(running(), 0);
}
