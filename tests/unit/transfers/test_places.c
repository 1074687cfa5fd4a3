/* A member gains no place in the ring without its data, and loses none in a restart
 * (docs/internals/lifecycle.md). Whole nodes with stores, in simulated time. */
#include "tests/unit/transfers/stores.h"
#include <criterion/criterion.h>

#define SECOND UINT64_C(1000)
#define DELAY (10 * SECOND)
#define REMOVAL (60 * SECOND)

enum { MEMBERS = 5, LAST = MEMBERS - 1 };

static void init(void) {
    stores_begin(3);
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_policy = HENGE_RING_POLICY_STORAGE;
        hosts[i].config.ring_removal_delay_ms = DELAY;
    }
}

TestSuite(places, .timeout = STORES_LIMIT_S, .init = init, .fini = stores_end);

static bool is_in_ring(int observer, int host, enum henge_ring_which which) {
    struct henge_reader *reader;
    const struct henge_view *view;
    cr_assert_eq(henge_reader_create(hosts[observer].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const bool is_in =
        henge_ring_slot_of(henge_view_ring(view, which), hosts[host].config.name) != HENGE_NO_SLOT;
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return is_in;
}

/* Runs, and checks throughout whether h0's current ring has the host. */
static void run_expecting(int host, bool has_place, uint64_t ms) {
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += 100) {
        cr_assert_eq(is_in_ring(0, host, HENGE_RING_CURRENT), has_place, "after %llu ms",
                     (unsigned long long)passed_ms);
        stores_run(100);
    }
    cr_assert_eq(is_in_ring(host, host, HENGE_RING_CURRENT), has_place);
}

static void set_state(int host, enum henge_ring_state state) {
    cr_assert_eq(henge_node_set_ring_state(hosts[host].node, state), HENGE_OK);
    cr_assert_eq(henge_node_keep_ring_settings(hosts[host].node), HENGE_OK);
}

static void set_stuck(bool is_stuck) {
    for (int i = 0; i <= MEMBERS; i++) {
        stores[i][0].is_stuck = is_stuck;
    }
}

static void drain_and_leave(int host) {
    set_state(host, HENGE_RING_DRAINING);
    stores_run(20 * SECOND);
    cr_assert(stores[host][0].is_drained);
    cr_assert_eq(henge_node_leave(hosts[host].node, 5 * SECOND), HENGE_OK);
    stores_stop(host);
    stores_run(2 * SECOND);
}

static void cut_off_until_removed(int host) {
    hosts[host].is_cut_off = true;
    stores_run(REMOVAL);
    cr_assert_not(is_in_ring(0, host, HENGE_RING_CURRENT));
}

Test(places, a_joining_member_that_is_drained_gains_no_keys) {
    stores_start_all(MEMBERS);
    stores_start(MEMBERS, 0);
    stores[MEMBERS][0].is_stuck = true;
    run_expecting(MEMBERS, false, 3 * SECOND);
    set_state(MEMBERS, HENGE_RING_DRAINING);
    run_expecting(MEMBERS, false, 20 * SECOND);
    cr_assert_not(is_in_ring(0, MEMBERS, HENGE_RING_NEXT));
    cr_assert(stores[MEMBERS][0].is_drained);
}

Test(places, a_drained_member_that_reboots_gains_no_keys) {
    stores_start_all(MEMBERS);
    drain_and_leave(LAST);
    stores_start(LAST, 0);
    run_expecting(LAST, false, 20 * SECOND);
    cr_assert(stores[LAST][0].is_drained);
}

Test(places, a_drained_member_of_a_cache_that_reboots_gains_no_keys) {
    for (int i = 0; i < MEMBERS; i++) {
        hosts[i].config.ring_policy = HENGE_RING_POLICY_CACHE;
        hosts[i].config.ring_removal_delay_ms = 0;
    }
    stores_start_all(MEMBERS);
    drain_and_leave(LAST);
    stores_start(LAST, 0);
    run_expecting(LAST, false, 10 * SECOND);
}

Test(places, cancelling_a_drain_without_a_place_fetches_first) {
    stores_start_all(MEMBERS);
    drain_and_leave(LAST);
    stores_start(LAST, 0);
    stores_run(SECOND);
    set_state(LAST, HENGE_RING_ACTIVE);
    stores_run(100);
    cr_assert_not(is_in_ring(LAST, LAST, HENGE_RING_CURRENT));
    stores_settle();
    run_expecting(LAST, true, SECOND);
    cr_assert_eq(stores_complete_share(LAST), 1);
}

Test(places, an_unfinished_drain_keeps_its_place_in_a_restart) {
    stores_start_all(MEMBERS);
    set_stuck(true);
    set_state(LAST, HENGE_RING_DRAINING);
    for (int restart = 0; restart < 2; restart++) {
        run_expecting(LAST, true, 3 * SECOND);
        stores_stop(LAST);
        stores_start(LAST, 0);
    }
    run_expecting(LAST, true, 3 * SECOND);
    cr_assert_not(is_in_ring(0, LAST, HENGE_RING_NEXT));
}

Test(places, an_unfinished_drain_keeps_its_chosen_tokens) {
    for (int i = 0; i < MEMBERS; i++) {
        hosts[i].config.ring_token_choices = 16;
    }
    stores_start_all(MEMBERS);
    set_stuck(true);
    set_state(LAST, HENGE_RING_DRAINING);
    stores_run(3 * SECOND);
    const uint64_t rings = host_stats(0).ring_version;
    stores_stop(LAST);
    stores_start(LAST, 0);
    run_expecting(LAST, true, 3 * SECOND);
    cr_assert_eq(host_stats(0).ring_version, rings);
}

Test(places, an_unfinished_drain_keeps_its_place_when_all_members_restart) {
    stores_start_all(MEMBERS);
    set_stuck(true);
    set_state(LAST, HENGE_RING_DRAINING);
    stores_run(3 * SECOND);
    for (int i = 0; i < MEMBERS; i++) {
        stores_stop(i);
    }
    stores_start(LAST, -1);
    for (int i = 0; i < LAST; i++) {
        stores_start(i, LAST);
    }
    set_stuck(true);
    run_expecting(LAST, true, 10 * SECOND);
}

Test(places, a_draining_member_that_was_evicted_while_down_gains_no_keys) {
    stores_start_all(MEMBERS);
    set_state(LAST, HENGE_RING_DRAINING);
    stores_stop(LAST);
    cr_assert_eq(henge_node_evict(hosts[0].node, hosts[LAST].config.name), HENGE_OK);
    stores_run(2 * SECOND);
    stores_start(LAST, 0);
    run_expecting(LAST, false, 10 * SECOND);
}

Test(places, a_draining_member_that_was_removed_hands_off_without_a_place) {
    stores_start_all(MEMBERS);
    set_state(LAST, HENGE_RING_DRAINING);
    cut_off_until_removed(LAST);
    stores_reset_counts();
    hosts[LAST].is_cut_off = false;
    run_expecting(LAST, false, 60 * SECOND);
    cr_assert(stores[LAST][0].is_drained);
    cr_assert_gt(stores[0][0].fetches, 0);
}

Test(places, a_removed_member_returns_as_joining_until_it_has_its_data) {
    stores_start_all(MEMBERS);
    cut_off_until_removed(LAST);
    hosts[LAST].is_cut_off = false;
    stores[LAST][0].is_hung = true; /* or it could have its data before h0's next ring */
    for (int waited_ms = 0; !is_in_ring(0, LAST, HENGE_RING_NEXT); waited_ms += 20) {
        cr_assert_lt(waited_ms, HOSTS_WAIT_MS);
        stores_run(20);
    }
    cr_assert_not(is_in_ring(0, LAST, HENGE_RING_CURRENT));
    stores[LAST][0].is_hung = false;
    stores_settle();
    run_expecting(LAST, true, SECOND);
    cr_assert_eq(stores_complete_share(LAST), 1);
}

Test(places, a_removed_member_whose_store_is_not_polled_stays_joining) {
    stores_start_all(MEMBERS);
    cut_off_until_removed(LAST);
    hosts[LAST].is_cut_off = false;
    hosts_run(60 * SECOND);
    cr_assert(is_in_ring(0, LAST, HENGE_RING_NEXT));
    cr_assert_not(is_in_ring(0, LAST, HENGE_RING_CURRENT));
}

Test(places, a_member_that_rejoins_after_an_eviction_is_joining) {
    stores_start_all(MEMBERS);
    cr_assert_eq(henge_node_evict(hosts[0].node, hosts[LAST].config.name), HENGE_OK);
    stores_run(10 * SECOND);
    stores[LAST][0].is_stuck = true;
    cr_assert_eq(host_join(LAST, 0, HOSTS_WAIT_MS), HENGE_OK);
    run_expecting(LAST, false, 10 * SECOND);
    cr_assert(is_in_ring(0, LAST, HENGE_RING_NEXT));
}

/* Two of five are too many to remove, however long they are away. */
Test(places, members_that_were_kept_beyond_the_delay_stay_active) {
    stores_start_all(MEMBERS);
    hosts[LAST].is_cut_off = hosts[LAST - 1].is_cut_off = true;
    run_expecting(LAST, true, 2 * REMOVAL);
    set_stuck(true);
    hosts[LAST].is_cut_off = hosts[LAST - 1].is_cut_off = false;
    run_expecting(LAST, true, 60 * SECOND);
}

Test(places, a_member_that_lost_its_disk_keeps_its_place) {
    stores_start_all(MEMBERS);
    stores_stop(LAST);
    stores_wipe(LAST);
    stores_start(LAST, 0);
    stores[LAST][0].is_stuck = true;
    run_expecting(LAST, true, 10 * SECOND);
    cr_assert_eq(stores_complete_share(LAST), 0);
}

enum { RACKED = 9, RACK_FIRST = RACKED - 2 }; /* the last two hosts share a rack */

/* Their saved rings still have each other. Their stores stay closed, so they get no data. */
static void reboot_rack(uint64_t alone_ms) {
    for (int i = RACK_FIRST; i < RACKED; i++) {
        cr_assert_not(is_in_ring(0, i, HENGE_RING_CURRENT));
        cr_assert_eq(host_start(i), HENGE_OK);
    }
    cr_assert_eq(host_join(RACK_FIRST + 1, RACK_FIRST, HOSTS_WAIT_MS), HENGE_OK);
    stores_run(alone_ms);
    hosts_tap = NULL;
    cr_assert_eq(host_join(RACK_FIRST, 0, HOSTS_WAIT_MS), HENGE_OK);
    stores_run(5 * SECOND);
    for (int i = RACK_FIRST; i < RACKED; i++) {
        run_expecting(i, false, 5 * SECOND);
    }
}

static void lose_rack(void) {
    stores_start_all(RACKED);
    stores_run(30 * SECOND);
    stores_stop(RACK_FIRST);
    stores_stop(RACK_FIRST + 1);
}

static void expect_rack_to_refill(void) {
    stores_open(RACK_FIRST, 0, NULL);
    stores_open(RACK_FIRST + 1, 0, NULL);
    stores_settle();
    for (int i = RACK_FIRST; i < RACKED; i++) {
        run_expecting(i, true, SECOND);
        cr_assert_eq(stores_complete_share(i), 1);
    }
}

Test(places, removed_members_that_reboot_together_give_each_other_no_place) {
    lose_rack();
    stores_run(REMOVAL);
    reboot_rack(0);
    expect_rack_to_refill();
}

static bool stays_on_its_side(struct host_datagram *datagram) {
    return (datagram->from >= RACK_FIRST) == (datagram->to >= RACK_FIRST);
}

Test(places, removed_members_that_reboot_before_their_uplink_keep_no_place) {
    lose_rack();
    stores_run(REMOVAL);
    hosts_tap = stays_on_its_side;
    reboot_rack(40 * SECOND);
    expect_rack_to_refill();
}

Test(places, evicted_members_that_reboot_together_give_each_other_no_place) {
    lose_rack();
    for (int i = RACK_FIRST; i < RACKED; i++) {
        cr_assert_eq(henge_node_evict(hosts[0].node, hosts[i].config.name), HENGE_OK);
    }
    stores_run(REMOVAL);
    reboot_rack(0);
    expect_rack_to_refill();
}
