/* What nodes that have no reliable list of owners yet may claim and pass on
 * (docs/internals/majority.md), in simulated time. CMakeLists.txt names the mutants that these
 * cases catch. */
#include "core/runtime/runtime_internal.h"
#include "membership/membership_internal.h"
#include "membership/owners/owners_internal.h"
#include "tests/unit/condition_lookup.h"
#include "tests/unit/hosts/operator.h"
#include <criterion/criterion.h>

TestSuite(new_lists, .init = operator_begin, .fini = operator_end, .timeout = 240);

/* Without a data_dir, a restart restores the members, but neither their votes nor a date. */
Test(new_lists, a_young_cluster_does_not_erase_a_restored_list) {
    form(HOSTS(0, 6));
    crash(HOSTS(3, 6));
    settle();
    crash(HOSTS(0, 2));
    form(HOSTS(1, 2));
    restart(HOST(0), 1);
    run(3 * MINUTE);
    expect_missing(running(), HOSTS(3, 6));
    cr_assert_eq(with_majority(), 0);
}

Test(new_lists, the_remains_of_an_older_cluster_take_no_votes_away) {
    form(HOSTS(10, 14));
    crash(HOSTS(10, 14));
    form(HOSTS(0, 4));
    restart(HOSTS(10, 11), 10);
    settle();
    join(10, 0);
    run(3 * MINUTE);
    expect_missing(running(), HOSTS(12, 14));
    cr_assert_eq(with_majority(), running());
}

/* The routers have the older lineage, but without a server they can only guess the votes. */
static void join_routers_to_minority(void) {
    configure(HOSTS(10, 14), "weight", "0");
    form(HOSTS(9, 14));
    leave(HOST(9));
    form(HOSTS(0, 4));
    crash(HOSTS(2, 4));
    settle();
    start(HOSTS(5, 8), 0);
    settle();
    join(10, 0);
    run(10 * SECOND);
    expect_majority_for(40 * SECOND, 0);
    expect_missing(running(), HOSTS(2, 4));
}

Test(new_lists, routers_that_started_first_give_a_minority_no_votes) {
    repeat(join_routers_to_minority, 8);
}

/* As if its seed had yet to find out that it is in a minority. */
static void forget_side_of_seed(int host) {
    struct owners *owners = hosts[host].node->gossip->membership->owners;
    own_side_inherit(&owners->side, owners->state, false);
}

/* Its seed suspects most owners, and dies before it has answered. */
static void start_in_fault(void) {
    form(HOSTS(0, 13));
    partition(HOSTS(1, 13));
    for (int step = 0; step < 300 && (with_majority() & HOST(0)) != 0; step++) {
        run(50);
    }
    start(HOST(14), 0);
    forget_side_of_seed(14);
    crash(HOST(0));
    run(3 * SECOND);
    expect_majority_for(10 * SECOND, HOSTS(1, 13));
}

Test(new_lists, a_node_that_starts_in_a_fault_awaits_its_side) {
    repeat(start_in_fault, 4);
}

/* h9 asks the oldest member first, which has not heard of the other newcomers yet. */
Test(new_lists, a_peer_that_lacks_members_grants_them_no_votes) {
    form(HOST(0));
    start(HOSTS(1, 4), 0);
    settle();
    crash(HOSTS(2, 4));
    settle();
    cut(HOST(0), HOST(1) | HOSTS(5, 8));
    start(HOSTS(5, 8), 1);
    run(SECOND);
    start(HOST(9), 1);
    run(SECOND);
    cut(0, 0);
    run(3 * MINUTE);
    cr_assert_eq(with_majority(), 0);
}

/* A scheduler replaces the five owners that it has lost. Each new one starts before the previous
 * one has a list that names it. */
static void start_five_in_minority(void) {
    form(HOSTS(0, 8));
    partition(HOSTS(4, 8));
    settle();
    for (int host = 9; host <= 13; host++) {
        start(HOST(host), host % 2 == 0 ? host - 1 : host % 4);
        cr_assert_eq(with_majority(), HOSTS(4, 8), "h%d has joined", host);
    }
    expect_majority_for(20 * SECOND, HOSTS(4, 8));
}

Test(new_lists, servers_that_start_together_in_a_minority_never_claim_a_majority) {
    repeat(start_five_in_minority, 8);
}

static bool (*passes_partition)(struct host_datagram *datagram);

static bool loses_list_of_h0(struct host_datagram *datagram) {
    const struct henge_node *node = hosts[datagram->to].node;
    const bool has_joined = node != NULL && node->gossip->membership->owners->phase != PHASE_ALONE;
    return passes_partition(datagram) && !(datagram->from == 0 && has_joined);
}

/* Only h0 has the list, and the new servers hear nothing from it once it has admitted h3. */
static void join_without_list(void) {
    form(HOSTS(0, 2));
    partition(HOSTS(1, 2));
    settle();
    passes_partition = hosts_tap;
    hosts_tap = loses_list_of_h0;
    start(HOST(3), 0);
    start(HOSTS(4, 7), 3);
}

static void start_five_without_list(void) {
    join_without_list();
    expect_majority_for(20 * SECOND, HOSTS(1, 2));
    hosts_tap = passes_partition;
    expect_majority_for(90 * SECOND, HOSTS(1, 2));
}

Test(new_lists, servers_that_wait_for_the_list_of_a_minority_found_no_cluster) {
    repeat(start_five_without_list, 4);
}

Test(new_lists, meanwhile_they_do_not_blame_unreachable_members) {
    join_without_list();
    run(10 * SECOND);
    const struct henge_condition_state *condition = condition_of(hosts[4].node, "no_majority");
    cr_assert_not_null(condition);
    cr_expect_not_null(strstr(condition->cause, "yet to confirm"), "%s", condition->cause);
}

/* As if it had regained its majority some periods before it met the majority's list. */
static void confirm_newcomers(int host) {
    struct owners *owners = hosts[host].node->gossip->membership->owners;
    owner_list_confirm(&owners->list, owners->state, owners->state->now_ns);
}

Test(new_lists, a_voter_that_the_majority_never_knew_stays_listed) {
    form(HOSTS(0, 4));
    partition(HOSTS(3, 5));
    settle();
    start(HOST(5), 4);
    settle();
    crash(HOST(5));
    run(5 * MINUTE);
    confirm_newcomers(3);
    confirm_newcomers(4);
    partition(0);
    run(3 * MINUTE);
    expect_missing(running(), HOST(5));
}
