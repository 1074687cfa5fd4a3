/* A dead member that holds nothing does not cost the cluster a fault (docs/majority.md). Whole
 * nodes in simulated time. */
#include "io/crypto/seal.h"
#include "membership/wire/message.h"
#include "tests/unit/transfers/quorum_stores.h"
#include <stdio.h>

TestSuite(votes, .timeout = STORES_LIMIT_S, .init = init, .fini = stores_end);

#define RELEASE (40 * SECOND) /* long enough for a retired member to lose its vote */

static void remove_saved_servers(int host) {
    char path[sizeof(hosts[host].config.data_dir) + 32];
    (void)snprintf(path, sizeof(path), "%s/h%d.owners", hosts[host].config.data_dir, host);
    cr_assert_eq(remove(path), 0);
}

/* As if the stopped nodes had not saved each other's places, and only h0 got its own back. */
static void start_with_one_place() {
    for (int i = 0; i < 3; i++) {
        remove_saved_servers(i);
    }
    hosts[0].config.ring_await_data = 0;
    cr_assert_eq(host_start(0), HENGE_OK);
    for (int i = 1; i < 3; i++) {
        cr_assert_eq(host_start(i), HENGE_OK);
        cr_assert_eq(host_join(i, 0, HOSTS_WAIT_MS), HENGE_OK);
    }
    run(5 * SECOND);
    stores_open(0, 0, nullptr);
    run(10 * SECOND);
    cr_expect_eq(state_of(0), HENGE_TRANSFERS_CHECKING);
    cr_expect(has_cause(0, "holders_missing", "h1"));
    stores_open(1, 0, nullptr);
    stores_open(2, 0, nullptr);
    run(30 * SECOND);
}

Test(votes, the_only_member_with_a_place_does_not_admit_its_own_disk) {
    form(3);
    for (int i = 0; i < 3; i++) {
        stores_stop(i);
    }
    start_with_one_place();
    for (int i = 0; i < 3; i++) {
        cr_expect_eq(state_of(i), HENGE_TRANSFERS_COMPLETE, "h%d", i);
    }
}

Test(votes, nor_does_it_overrule_those_that_know_its_successor) {
    set_removal_delay(LONG_DELAY);
    form(3);
    stores_stop(0);
    stores_copy_files(0, "", "old-");
    stores_wipe(0);
    start_empty(0, 1);
    run(30 * SECOND);
    for (int i = 0; i < 3; i++) {
        stores_stop(i);
    }
    stores_wipe(0);
    stores_copy_files(0, "old-", "");
    start_with_one_place();
    cr_expect(state_of(0) == HENGE_TRANSFERS_CHECKING || stores[0][0].discards == 1);
}

static bool is_in_next_ring(int observer, int host) {
    struct henge_reader *reader;
    const struct henge_view *view;
    cr_assert_eq(henge_reader_create(hosts[observer].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const uint32_t slot =
        henge_ring_slot_of(henge_view_ring(view, HENGE_RING_NEXT), hosts[host].config.name);
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return slot != HENGE_NO_SLOT;
}

static void begin_join(int host) {
    start_empty(host, 0);
    stores[host][0].is_stuck = true;
    run(15 * SECOND);
    cr_assert(is_in_next_ring(0, host));
}

/* Stops the host, and returns whether h0 can still serve. */
static bool survives_crash(int host) {
    stores_stop(host);
    run(40 * SECOND);
    return henge_transfers_sees_majority(stores[0][0].transfers);
}

Test(votes, a_dead_joiner_costs_no_fault) {
    set_removal_delay(LONG_DELAY);
    form(3);
    begin_join(3);
    stores_stop(3);
    run(REMOVAL);
    for (int i = 0; i < 3; i++) {
        cr_expect_not(is_in_next_ring(i, 3), "h%d", i);
    }
    run(RELEASE);
    cr_expect(survives_crash(1));
}

Test(votes, a_joiner_stays_while_an_owner_is_dead_too) {
    set_removal_delay(LONG_DELAY);
    form(4);
    begin_join(4);
    stores_stop(3);
    stores_stop(4);
    run(2 * REMOVAL);
    cr_expect(is_in_next_ring(0, 4));
    cr_expect(has_cause(0, "members_down", "one more failure would cost the majority"));
    start_with_disk(3, 0);
    run(REMOVAL);
    cr_expect_not(is_in_next_ring(0, 4));
}

Test(votes, several_joiners_get_the_whole_removal_delay) {
    set_removal_delay(2 * REMOVAL);
    form(3);
    begin_join(3);
    begin_join(4);
    stores_stop(3);
    stores_stop(4);
    run(REMOVAL);
    cr_expect(is_in_next_ring(0, 3) && is_in_next_ring(0, 4));
    run(2 * REMOVAL);
    cr_expect_not(is_in_next_ring(0, 3) || is_in_next_ring(0, 4));
    run(2 * RELEASE);
    cr_expect(survives_crash(1));
}

Test(votes, a_partitioned_joiner_completes_its_join_when_it_returns) {
    form(3);
    begin_join(3);
    hosts[3].is_cut_off = true;
    run(REMOVAL + RELEASE);
    cr_assert_not(is_in_next_ring(0, 3));
    cr_expect_not(henge_node_has_majority(hosts[3].node));
    hosts[3].is_cut_off = stores[3][0].is_stuck = false;
    run(2 * REMOVAL);
    cr_expect_eq(state_of(3), HENGE_TRANSFERS_COMPLETE);
    cr_expect(is_in_next_ring(0, 3));
}

Test(votes, a_retired_member_costs_no_fault) {
    form(4);
    stores_stop(3);
    run(REMOVAL + RELEASE);
    cr_expect(has_cause(0, "members_down", "h3"));
    cr_expect_not(has_cause(0, "members_down", "one more failure"));
    cut_power(3);
    run(30 * SECOND);
    cr_expect(survives_crash(2));
}

Test(votes, a_removed_holder_keeps_its_vote) {
    stores_options.has_quorum_writes = false;
    form(4);
    stores_stop(3);
    run(REMOVAL + 2 * RELEASE);
    cr_assert_not(is_in_next_ring(0, 3));
    cr_expect(has_cause(0, "members_down", "only 3 of 4 servers are up"));
    cr_expect_not(survives_crash(2));
    cr_expect_not(henge_node_has_majority(hosts[0].node));
}

static void lose_for_good(int host) {
    stores_stop(host);
    run(REMOVAL + 2 * RELEASE);
}

static int route_within_side(int from, int to) {
    return (from < 3) == (to < 3) ? to : -1;
}

static bool stays_within_side(struct host_datagram *datagram) {
    return route_within_side(datagram->from, datagram->to) >= 0;
}

/* Separates h0 to h2 from the others. */
static void set_partitioned(bool is_partitioned) {
    hosts_tap = is_partitioned ? stays_within_side : NULL;
    hosts_stream_route = is_partitioned ? route_within_side : NULL;
}

/* On the list of h3, h4 is a newcomer, and must not take itself for the successor of h3. */
Test(votes, former_servers_that_meet_each_other_form_no_second_majority) {
    form(MEMBERS);
    lose_for_good(4);
    lose_for_good(3);
    set_partitioned(true);
    start_with_disk(3, -1);
    start_with_disk(4, 3);
    run(60 * SECOND);
    stores_stop(3);
    run(180 * SECOND);
    cr_expect(henge_node_has_majority(hosts[0].node));
    cr_expect_not(henge_node_has_majority(hosts[4].node));
    set_partitioned(false);
    run(2 * REMOVAL);
    for (int i = 0; i < MEMBERS; i++) {
        cr_expect(i == 3 || state_of(i) == HENGE_TRANSFERS_COMPLETE, "h%d", i);
        cr_expect(i == 3 || (is_in_next_ring(i, 4) && !is_in_next_ring(i, 3)), "h%d", i);
    }
}

/* h4 boots next to h3, which is a partitioned voter, and outlives it. */
static void outlive_partitioned_voter(void (*start)(int host, int seed)) {
    set_partitioned(true);
    run(60 * SECOND);
    start(4, 3);
    run(60 * SECOND);
    stores_stop(3);
    run(180 * SECOND);
    cr_expect(henge_node_has_majority(hosts[0].node));
    cr_expect_not(henge_node_has_majority(hosts[4].node));
}

Test(votes, a_former_server_does_not_succeed_a_partitioned_voter) {
    form(MEMBERS);
    lose_for_good(4);
    outlive_partitioned_voter(start_with_disk);
}

Test(votes, nor_does_a_new_server_until_the_voters_are_evicted) {
    form(4);
    outlive_partitioned_voter(start_empty);
    for (int i = 0; i < 4; i++) {
        if (i != 3) {
            stores_stop(i);
        }
        cr_assert_eq(henge_node_evict(hosts[4].node, hosts[i].config.name), HENGE_OK, "h%d", i);
    }
    run(20 * SECOND);
    cr_expect(henge_node_has_majority(hosts[4].node));
}

static void form_with_short_warnings(void) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.health_dead_warning_s = 30;
    }
    form(MEMBERS);
}

static void expect_warning(const char *cause) {
    for (int i = 0; i < 3; i++) {
        cr_expect(cause != NULL ? has_cause(i, "members_down", cause)
                                : condition_of(hosts[i].node, "members_down") == NULL,
                  "h%d: %s", i, cause != NULL ? cause : "no warning");
    }
}

Test(votes, a_store_that_has_shrunk_warns_until_a_join_or_an_eviction) {
    form_with_short_warnings();
    lose_for_good(4);
    lose_for_good(3);
    expect_warning("2 removed servers have no substitute");
    start_empty(5, 0);
    run(REMOVAL);
    expect_warning("1 removed server has no substitute");
    const int remaining = has_cause(0, "members_down", "h3") ? 3 : 4;
    cr_assert_eq(henge_node_evict(hosts[0].node, hosts[remaining].config.name), HENGE_OK);
    run(10 * SECOND);
    expect_warning(NULL);
}

Test(votes, the_warning_about_a_replaced_server_ends) {
    form_with_short_warnings();
    stores_stop(4);
    run(10 * SECOND);
    start_empty(5, 0);
    run(REMOVAL + 2 * RELEASE);
    expect_warning(NULL);
}

static bool hides_lists_from_h0(struct host_datagram *datagram) {
    return datagram->to != 0 || datagram->data[SEAL_HEADER_BYTES] != MESSAGE_OWNERS;
}

/* If the others went on to release both votes, they would be two lists ahead of h0. Two of their
 * three would then be a majority, and so would h0 with the two that return. */
Test(votes, no_vote_goes_while_a_server_may_have_another_list) {
    for (int i = 0; i < MEMBERS; i++) {
        hosts[i].config.insecure = true;
        hosts[i].config.has_key = 0;
    }
    form(MEMBERS);
    hosts_tap = hides_lists_from_h0;
    for (int i = 3; i < MEMBERS; i++) {
        stores_stop(i);
        run(REMOVAL + 2 * RELEASE);
    }
    stores_stop(0);
    run(40 * SECOND);
    cr_expect_not(henge_node_has_majority(hosts[1].node));
}
