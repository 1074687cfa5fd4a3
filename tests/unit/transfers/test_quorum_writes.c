/* The rules of has_quorum_writes (docs/quorums.md), on whole nodes in simulated time. */
#include "tests/unit/condition_lookup.h"
#include "tests/unit/transfers/stores.h"
#include <criterion/criterion.h>
#include <string.h>

#define SECOND UINT64_C(1000)
#define REMOVAL (70 * SECOND) /* long enough for a removal and the refill */
#define LONG_DELAY (3600 * SECOND)

enum { MEMBERS = 5, LAST = MEMBERS - 1, SAMPLES = 500 };

static void set_removal_delay(uint32_t ms) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_removal_delay_ms = ms;
    }
}

static void init(void) {
    stores_begin(3);
    stores_options.has_quorum_writes = true;
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.ring_policy = HENGE_RING_POLICY_STORAGE;
    }
    set_removal_delay(10 * SECOND);
}

TestSuite(quorum_writes, .timeout = STORES_LIMIT_S, .init = init, .fini = stores_end);

static void start_with_disk(int host, int seed) {
    stores_start(host, seed);
    stores[host][0].follows_contract = true;
}

static void start_empty(int host, int seed) {
    stores_options.is_empty = true;
    start_with_disk(host, seed);
    stores_options.is_empty = false;
}

/* The runtime saves the list of owners in its maintenance. */
static void run(uint64_t ms) {
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += SECOND) {
        stores_run(SECOND);
        for (int i = 0; i < HOSTS_MAX; i++) {
            cr_assert(hosts[i].runtime == NULL || henge_node_maintain(hosts[i].node) == HENGE_OK);
        }
    }
}

static void form(int count) {
    for (int i = 0; i < count; i++) {
        start_empty(i, i == 0 ? -1 : 0);
    }
    stores_settle();
    run(5 * SECOND);
    stores_reset_counts();
}

static void restart(int host, int seed) {
    stores_stop(host);
    run(2 * SECOND);
    start_with_disk(host, seed);
}

/* Restarts every host below `count` that runs. */
static void cut_power(int count) {
    bool was_up[HOSTS_MAX];
    for (int i = 0; i < count; i++) {
        was_up[i] = hosts[i].runtime != NULL;
        if (was_up[i]) {
            stores_stop(i);
        }
    }
    for (int i = 0; i < count; i++) {
        if (was_up[i]) {
            start_with_disk(i, i == 0 ? -1 : 0);
        }
    }
}

static void set_stuck(bool is_stuck) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        stores[i][0].is_stuck = is_stuck;
    }
}

static enum henge_transfers_state state_of(int host) {
    return henge_transfers_get_state(stores[host][0].transfers);
}

static bool has_cause(int host, const char *name, const char *text) {
    const struct henge_condition_state *condition = condition_of(hosts[host].node, name);
    return condition != NULL && strstr(condition->cause, text) != NULL;
}

/* Returns the share of the host's complete ranges that are settled, by sampling. */
static double settled_share(int host) {
    const struct henge_transfers *transfers = stores[host][0].transfers;
    struct henge_reader *reader;
    const struct henge_view *view;
    uint32_t complete = 0, settled = 0;
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    for (uint64_t hash = 1, i = 0; i < SAMPLES; i++, hash += UINT64_MAX / SAMPLES) {
        complete += henge_transfers_view_has(transfers, view, hash - 1, hash);
        settled += henge_transfers_view_is_settled(transfers, view, hash - 1, hash);
    }
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    cr_assert_gt(complete, 0);
    return (double)settled / complete;
}

static void drain_and_leave(int host) {
    cr_assert_eq(henge_node_set_ring_state(hosts[host].node, HENGE_RING_DRAINING), HENGE_OK);
    run(15 * SECOND);
    cr_assert_eq(henge_node_leave(hosts[host].node, 5 * SECOND), HENGE_OK);
    stores_stop(host);
}

/* --- A copy stays complete --- */

static void restart_while_one_is_down(int members) {
    set_removal_delay(LONG_DELAY);
    form(members);
    stores_stop(members - 1);
    run(30 * SECOND);
    restart(1, 0);
    run(20 * SECOND);
}

Test(quorum_writes, a_restart_keeps_the_copy_complete_and_repairs_it) {
    restart_while_one_is_down(MEMBERS);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
    cr_expect_gt(stores[1][0].fetches, 0);
    cr_expect_null(condition_of(hosts[0].node, "data_incomplete"));
}

Test(quorum_writes, one_witness_is_enough_among_three) {
    restart_while_one_is_down(3);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
}

Test(quorum_writes, a_replaced_owner_that_is_still_in_the_ring_has_no_vote) {
    set_removal_delay(LONG_DELAY);
    form(3);
    stores_stop(2);
    run(30 * SECOND);
    start_empty(3, 0);
    run(60 * SECOND);
    stores_stop(1);
    run(30 * SECOND);
    restart(0, 3);
    run(30 * SECOND);
    cr_assert(henge_node_has_majority(hosts[0].node));
    cr_expect_eq(state_of(0), HENGE_TRANSFERS_COMPLETE);
}

Test(quorum_writes, without_the_option_a_restart_names_the_dead_owner) {
    stores_options.has_quorum_writes = false;
    restart_while_one_is_down(MEMBERS);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_INCOMPLETE);
    cr_expect(has_cause(0, "data_incomplete", "without h4"));
}

Test(quorum_writes, an_absence_keeps_the_copy_complete) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    stores_stop(LAST);
    hosts[1].is_cut_off = true;
    run(60 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_CHECKING, "it must not wait for the notice");
    cr_expect_eq(stores_complete_share(1), 0);
    hosts[1].is_cut_off = false;
    run(60 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
    cr_expect_gt(stores[1][0].fetches, 0);
}

Test(quorum_writes, a_minority_confirms_nothing) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    for (int i = 2; i < MEMBERS; i++) {
        stores_stop(i);
    }
    restart(1, 0);
    run(60 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_CHECKING);
    cr_expect_eq(stores_complete_share(1), 0);
    start_with_disk(2, 0);
    run(20 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
    cr_expect_eq(state_of(2), HENGE_TRANSFERS_COMPLETE);
}

/* The ring ends up with the fingerprint that the member has saved. */
Test(quorum_writes, a_displaced_member_loses_only_those_ranges) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    stores_stop(LAST);
    start_empty(MEMBERS, 0);
    run(60 * SECOND);
    cr_assert_eq(state_of(MEMBERS), HENGE_TRANSFERS_COMPLETE);
    drain_and_leave(MEMBERS);
    run(10 * SECOND);
    cut_power(LAST);
    start_with_disk(LAST, 0);
    stores[LAST][0].is_stuck = true;
    run(20 * SECOND);
    cr_expect_lt(stores_complete_share(LAST), 1);
    cr_expect_gt(stores_complete_share(LAST), 0.5);
}

/* The node regains its majority before its view shows the other members again. */
Test(quorum_writes, so_does_a_member_that_was_displaced_during_a_partition) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    hosts[LAST].is_cut_off = stores[LAST][0].is_stuck = true;
    start_empty(MEMBERS, 0);
    run(60 * SECOND);
    drain_and_leave(MEMBERS);
    hosts[LAST].is_cut_off = false;
    for (int ms = 0; ms < 60000 && state_of(LAST) == HENGE_TRANSFERS_CHECKING; ms += 20) {
        stores_run(20);
    }
    cr_expect_eq(state_of(LAST), HENGE_TRANSFERS_INCOMPLETE);
    run(5 * SECOND);
    cr_expect_lt(stores_complete_share(LAST), 1);
    cr_expect_gt(stores_complete_share(LAST), 0.5);
}

static void expect_nothing_kept(bool *option) {
    form(MEMBERS);
    *option = true;
    restart(1, 0);
    stores[1][0].is_stuck = true;
    run(20 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_INCOMPLETE);
    cr_expect_eq(stores_complete_share(1), 0);
}

Test(quorum_writes, is_empty_overrides_the_saved_state) {
    expect_nothing_kept(&stores_options.is_empty);
}

Test(quorum_writes, so_does_is_restored) {
    expect_nothing_kept(&stores_options.is_restored);
}

Test(quorum_writes, a_snapshot_of_an_earlier_run_is_not_complete) {
    form(MEMBERS);
    stores_stop(1);
    stores_copy_files(1, "", "snapshot-");
    start_with_disk(1, 0);
    run(10 * SECOND);
    stores_stop(1);
    stores_copy_files(1, "snapshot-", "");
    start_with_disk(1, 0);
    stores[1][0].is_stuck = true;
    run(20 * SECOND);
    cr_expect_eq(stores_complete_share(1), 0);
}

/* --- A removed member stops being a holder --- */

static void replace_and_cut_power(void) {
    form(MEMBERS);
    stores_stop(LAST);
    start_empty(MEMBERS, 0);
    run(REMOVAL);
    cut_power(MEMBERS + 1);
    run(20 * SECOND);
}

Test(quorum_writes, a_replaced_member_does_not_block_a_cold_start) {
    replace_and_cut_power();
    for (int i = 0; i <= MEMBERS; i++) {
        cr_expect(i == LAST || state_of(i) == HENGE_TRANSFERS_COMPLETE, "h%d", i);
    }
}

Test(quorum_writes, without_the_option_a_cold_start_names_the_replaced_member) {
    stores_options.has_quorum_writes = false;
    replace_and_cut_power();
    cr_expect(has_cause(0, "data_incomplete", "without h4"));
}

static void replace_five_times(void) {
    form(MEMBERS);
    for (int host = LAST; host < LAST + 5; host++) {
        stores_stop(host);
        run(30 * SECOND);
        start_empty(host + 1, 0);
        run(REMOVAL);
    }
    cr_assert(henge_node_has_majority(hosts[0].node));
}

Test(quorum_writes, replacements_keep_the_majority) {
    replace_five_times();
    cr_expect(henge_transfers_sees_majority(stores[0][0].transfers));
    cr_expect_null(condition_of(hosts[0].node, "holders_missing"));
}

Test(quorum_writes, without_the_option_a_condition_names_the_replaced_members) {
    stores_options.has_quorum_writes = false;
    replace_five_times();
    cr_expect_not(henge_transfers_sees_majority(stores[0][0].transfers));
    cr_expect(has_cause(0, "holders_missing", "h4"));
}

static void expect_admitted_with_data(int host) {
    start_with_disk(host, 0);
    run(30 * SECOND);
    cr_expect_eq(state_of(host), HENGE_TRANSFERS_COMPLETE);
    cr_expect_eq(stores[host][0].discards, 0);
}

Test(quorum_writes, a_removal_alone_retires_no_disk) {
    form(MEMBERS);
    set_stuck(true);
    stores_stop(LAST);
    run(REMOVAL);
    start_with_disk(LAST, 0);
    stores[LAST][0].is_stuck = true;
    run(10 * SECOND);
    cr_expect_eq(state_of(LAST), HENGE_TRANSFERS_INCOMPLETE);
    cr_expect_eq(stores[LAST][0].discards, 0);
}

/* Some writes are now on the dead member alone, and the members that need them never knew it. */
Test(quorum_writes, one_complete_copy_is_no_refill) {
    form(3);
    stores_stop(2);
    stores_stop(1);
    stores_wipe(1);
    start_empty(1, 0);
    run(30 * SECOND);
    start_empty(3, 0);
    run(REMOVAL);
    stores_stop(1);
    stores_wipe(1);
    start_empty(1, 0);
    run(REMOVAL);
    cr_expect_eq(stores_complete_share(1), 0);
    expect_admitted_with_data(2);
}

Test(quorum_writes, five_replicas_are_refilled_from_three) {
    stores_options.replicas = 5;
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    stores_stop(3);
    stores_stop(LAST);
    stores_stop(2);
    start_empty(2, 0);
    run(60 * SECOND);
    cr_expect_gt(stores[2][0].fetches, 0);
    cr_expect_eq(stores_complete_share(2), 0);
    start_with_disk(3, 0);
    restart(2, 0); /* these stores never retry a fetch */
    run(30 * SECOND);
    cr_expect_eq(state_of(2), HENGE_TRANSFERS_COMPLETE);
}

Test(quorum_writes, too_few_owners_are_no_refill) {
    form(3);
    cr_assert_eq(henge_node_leave(hosts[2].node, 5 * SECOND), HENGE_OK);
    stores_stop(2);
    run(30 * SECOND);
    expect_admitted_with_data(2);
}

Test(quorum_writes, a_condition_names_the_holders_that_keep_a_member_checking) {
    form(7);
    set_stuck(true);
    for (int i = 3; i < 7; i++) {
        cr_assert_eq(henge_node_leave(hosts[i].node, 5 * SECOND), HENGE_OK);
        stores_stop(i);
    }
    restart(1, 0);
    run(30 * SECOND);
    cr_assert_eq(state_of(1), HENGE_TRANSFERS_CHECKING);
    cr_expect(has_cause(1, "holders_missing", "h3"));
}

/* --- An old disk is never a source --- */

Test(quorum_writes, a_retired_disk_deletes_before_it_fetches_even_after_a_crash) {
    form(MEMBERS);
    stores_stop(LAST);
    run(REMOVAL);
    stores_reset_counts();
    for (int start = 0; start < 2; start++) {
        start_with_disk(LAST, 0);
        stores[LAST][0].is_stuck = true;
        run(10 * SECOND);
        cr_expect_eq(stores[LAST][0].discards, 1);
        cr_expect_eq(stores[LAST][0].fetches_before_discard, 0);
        cr_expect_eq(state_of(LAST), HENGE_TRANSFERS_CHECKING);
        stores_stop(LAST);
    }
    cr_expect_eq(stores[0][0].sources_seen >> LAST, 0);
    start_with_disk(LAST, 0);
    stores_settle();
    cr_expect_eq(state_of(LAST), HENGE_TRANSFERS_COMPLETE);
    stores_stop(LAST);
    expect_admitted_with_data(LAST);
}

Test(quorum_writes, so_does_a_member_that_was_retired_during_a_partition) {
    form(MEMBERS);
    hosts[LAST].is_cut_off = true;
    run(REMOVAL);
    stores_reset_counts();
    hosts[LAST].is_cut_off = false;
    run(60 * SECOND);
    cr_expect_eq(stores[LAST][0].discards, 1);
    cr_expect_eq(stores[LAST][0].fetches_before_discard, 0);
    cr_expect_eq(state_of(LAST), HENGE_TRANSFERS_COMPLETE);
}

Test(quorum_writes, an_absence_before_the_first_arrival_repeats_the_deletion) {
    form(MEMBERS);
    stores_stop(LAST);
    run(REMOVAL);
    start_with_disk(LAST, 0);
    stores[LAST][0].is_stuck = true;
    run(10 * SECOND);
    cr_assert_eq(stores[LAST][0].discards, 1);
    hosts[LAST].is_cut_off = true;
    run(REMOVAL);
    hosts[LAST].is_cut_off = false;
    run(60 * SECOND);
    cr_expect_geq(stores[LAST][0].discards, 2);
}

static void expect_refused(int host, const char *reason) {
    stores_reset_counts();
    start_with_disk(host, 0);
    run(10 * SECOND);
    cr_assert_eq(state_of(host), HENGE_TRANSFERS_REFUSED);
    cr_expect(has_cause(host, "disk_refused", reason));
    cr_expect_eq(stores[host][0].deletes + stores[host][0].fetches, 0);
    for (int i = 0; i < HOSTS_MAX; i++) {
        cr_expect_eq(stores[i][0].sources_seen >> host & 1, 0, "h%d reads it", i);
    }
}

Test(quorum_writes, an_evicted_disk_is_refused_until_an_operator_overrides_that) {
    struct henge_transfers *transfers;
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    stores_stop(LAST);
    run(30 * SECOND);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h4"), HENGE_OK);
    run(30 * SECOND);
    expect_refused(LAST, "evicted");
    stores_stop(LAST);
    cr_assert_eq(host_start(LAST), HENGE_OK);
    cr_expect_eq(henge_transfers_create(hosts[LAST].node, &stores_options, &transfers),
                 HENGE_CONFLICT);
    host_stop(LAST);
    stores_options.is_restored = true;
    expect_admitted_with_data(LAST);
    cr_expect_eq(stores[0][0].sources_seen >> LAST, 1);
}

Test(quorum_writes, a_superseded_disk_is_refused) {
    form(MEMBERS);
    stores_stop(LAST);
    stores_copy_files(LAST, "", "old-");
    stores_wipe(LAST);
    start_empty(LAST, 0);
    stores_settle();
    stores_stop(LAST);
    stores_copy_files(LAST, "old-", "");
    expect_refused(LAST, "another disk");
}

Test(quorum_writes, a_forgotten_disk_is_refused) {
    form(4);
    stores_stop(3);
    run(REMOVAL);
    for (int i = 0; i < 3; i++) {
        start_empty(4 + i, 0);
        run(15 * SECOND);
    }
    drain_and_leave(1);
    drain_and_leave(2);
    stores_stop(0);
    stores_wipe(0);
    start_empty(0, 4);
    run(60 * SECOND);
    expect_refused(3, "no owner remembers");
}

/* --- Tombstones --- */

Test(quorum_writes, a_range_is_settled_only_while_its_owners_are_up) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    run(20 * SECOND);
    cr_expect_eq(settled_share(0), 1);
    stores_stop(LAST);
    run(40 * SECOND);
    cr_expect_lt(settled_share(0), 1);
    cr_expect_gt(settled_share(0), 0);
    start_with_disk(LAST, 0);
    stores[LAST][0].is_stuck = true; /* its repair stays in flight */
    run(20 * SECOND);
    cr_expect_eq(settled_share(0), 0);
}

Test(quorum_writes, nothing_is_settled_while_a_former_owner_has_data) {
    for (int i = 0; i < MEMBERS; i++) {
        stores_options.keep_ms = i == 0 ? SECOND : 60 * SECOND;
        start_empty(i, i == 0 ? -1 : 0);
    }
    run(100 * SECOND);
    cr_assert_eq(settled_share(0), 1);
    start_empty(MEMBERS, 0);
    run(40 * SECOND);
    cr_assert_eq(state_of(MEMBERS), HENGE_TRANSFERS_COMPLETE);
    cr_expect_eq(settled_share(0), 0);
    run(60 * SECOND);
    cr_expect_eq(settled_share(0), 1);
}

/* --- Mixed clusters --- */

Test(quorum_writes, one_member_without_the_option_keeps_the_released_rules) {
    stores_options.has_quorum_writes = false;
    start_empty(0, -1);
    stores_options.has_quorum_writes = true;
    for (int i = 1; i < MEMBERS; i++) {
        start_empty(i, 0);
    }
    run(40 * SECOND);
    cr_expect_eq(settled_share(1), 0);
    stores_stop(LAST);
    run(REMOVAL);
    restart(1, 0);
    stores[1][0].is_stuck = true;
    run(10 * SECOND);
    cr_expect_eq(stores_complete_share(1), 0);
    stores[1][0].is_stuck = false;
    restart(1, 0);
    expect_admitted_with_data(LAST);
}

Test(quorum_writes, a_rollout_of_the_option_covers_the_live_disks_only) {
    stores_options.has_quorum_writes = false;
    form(MEMBERS);
    stores_stop(LAST);
    run(REMOVAL);
    stores_options.has_quorum_writes = true;
    for (int i = 0; i < LAST; i++) {
        restart(i, i == 0 ? 1 : 0);
        run(15 * SECOND);
    }
    run(30 * SECOND);
    cut_power(LAST);
    run(20 * SECOND);
    cr_expect_eq(state_of(0), HENGE_TRANSFERS_COMPLETE);
    cr_expect_eq(settled_share(0), 0, "h4 is still a holder");
    expect_admitted_with_data(LAST);
}
