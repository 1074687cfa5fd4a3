/* has_quorum_writes (docs/internals/disks.md): when a removed member stops being a holder. Whole
 * nodes in simulated time. */
#include "services/transfers/outgoing.h"
#include "tests/unit/transfers/quorum_stores.h"
#include <stdio.h>

TestSuite(retirement, .timeout = STORES_LIMIT_S, .init = init, .fini = stores_end);

static void replace_and_cut_power(void) {
    form(MEMBERS);
    stores_stop(LAST);
    start_empty(MEMBERS, 0);
    run(REMOVAL);
    cut_power(MEMBERS + 1);
    run(20 * SECOND);
}

Test(retirement, a_replaced_member_does_not_block_a_cold_start) {
    replace_and_cut_power();
    for (int i = 0; i <= MEMBERS; i++) {
        cr_expect(i == LAST || state_of(i) == HENGE_TRANSFERS_COMPLETE, "h%d", i);
    }
}

Test(retirement, without_the_option_a_cold_start_names_the_replaced_member) {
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

Test(retirement, replacements_keep_the_majority) {
    replace_five_times();
    cr_expect(henge_transfers_sees_majority(stores[0][0].transfers));
    cr_expect_null(condition_of(hosts[0].node, "holders_missing"));
}

Test(retirement, without_the_option_a_condition_names_the_replaced_members) {
    stores_options.has_quorum_writes = false;
    replace_five_times();
    cr_expect_not(henge_transfers_sees_majority(stores[0][0].transfers));
    cr_expect(has_cause(0, "holders_missing", "h4"));
}

Test(retirement, a_removal_alone_retires_no_disk) {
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

Test(retirement, a_retired_member_that_returns_without_a_weight_can_forward_requests) {
    form(MEMBERS);
    stores_stop(LAST);
    run(REMOVAL);
    hosts[LAST].config.weight = 0;
    start_with_disk(LAST, 0);
    run(30 * SECOND);
    cr_expect_gt(stores[LAST][0].discards, 0);
    cr_expect_eq(state_of(LAST), HENGE_TRANSFERS_INCOMPLETE);
}

/* It may have a failed write to a key that the majority has since deleted and collected. */
Test(retirement, a_joiner_that_has_lacked_a_majority_starts_again_with_an_empty_disk) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    start_empty(MEMBERS, 0);
    stores[MEMBERS][0].is_stuck = true;
    run(5 * SECOND);
    hosts[MEMBERS].is_cut_off = true;
    run(8 * SECOND);
    cr_assert_eq(state_of(MEMBERS), HENGE_TRANSFERS_CHECKING);
    cr_expect_eq(stores[MEMBERS][0].discards, 0);
    hosts[MEMBERS].is_cut_off = stores[MEMBERS][0].is_stuck = false;
    run(40 * SECOND);
    cr_expect_eq(stores[MEMBERS][0].discards, 1);
    cr_expect_eq(state_of(MEMBERS), HENGE_TRANSFERS_COMPLETE);
}

/* Some writes are now on the dead member alone, and the members that need them never knew it. */
Test(retirement, one_complete_copy_is_no_refill) {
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

Test(retirement, five_replicas_are_refilled_from_three) {
    stores_options.replicas = 5;
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    stores_stop(3);
    stores_stop(LAST);
    stores_stop(2);
    start_empty(2, 0);
    run(60 * SECOND);
    cr_expect_eq(state_of(2), HENGE_TRANSFERS_CHECKING);
    cr_expect_eq(stores_complete_share(2), 0);
    start_with_disk(3, 0);
    run(30 * SECOND);
    cr_expect_eq(state_of(2), HENGE_TRANSFERS_COMPLETE);
}

Test(retirement, too_few_owners_are_no_refill) {
    form(3);
    cr_assert_eq(henge_node_leave(hosts[2].node, 5 * SECOND), HENGE_OK);
    stores_stop(2);
    run(30 * SECOND);
    expect_admitted_with_data(2);
}

Test(retirement, a_condition_says_that_evictions_have_left_no_quorum) {
    form(3);
    stores_stop(1);
    stores_stop(2);
    run(30 * SECOND);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h1"), HENGE_OK);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h2"), HENGE_OK);
    run(60 * SECOND);
    cr_expect(has_cause(0, "holders_missing", "a quorum needs 2 owners"));
    cr_expect(has_cause(0, "keys_unavailable", "too few owners for a quorum"));
    start_empty(3, 0);
    run(60 * SECOND);
    cr_expect_null(condition_of(hosts[0].node, "holders_missing"));
}

Test(retirement, a_holder_that_awaits_its_retirement_has_no_vote) {
    form(3);
    stores_stop(2);
    run(30 * SECOND);
    start_empty(3, 0);
    run(5 * SECOND);
    stores[3][0].is_stuck = true; /* blocks the retirement */
    run(REMOVAL);
    stores_stop(3);
    restart(1, 0);
    run(40 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
}

/* A write can have reached only h1 and h2, which are a quorum of both rings. */
Test(retirement, a_pending_owner_is_no_part_of_a_quorum) {
    set_removal_delay(LONG_DELAY);
    form(3);
    start_empty(4, 0);
    stores[4][0].is_stuck = true; /* keeps h3 from becoming ACTIVE */
    start_empty(3, 0);
    run(20 * SECOND);
    cr_assert_gt(stores_complete_share(3), 0);
    stores_stop(1);
    stores_stop(2);
    start_empty(1, 0);
    stores[1][0].follows_contract = false;
    run(60 * SECOND);
    cr_expect_eq(stores_complete_share(1), 0);
}

static void evict_before_the_store_exists(void) {
    set_removal_delay(LONG_DELAY);
    form(3);
    for (int i = 0; i < 3; i++) {
        stores_stop(i);
    }
    cr_assert_eq(host_start(0), HENGE_OK);
    run(5 * SECOND);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h1"), HENGE_OK);
    cr_assert_eq(henge_node_evict(hosts[0].node, "h2"), HENGE_OK);
    run(10 * SECOND);
    stores_open(0, 0, NULL);
    start_empty(3, 0);
    run(30 * SECOND);
    cr_expect_eq(state_of(0), HENGE_TRANSFERS_COMPLETE);
}

Test(retirement, an_eviction_reaches_a_store_that_is_created_later) {
    evict_before_the_store_exists();
}

Test(retirement, also_without_the_option) {
    stores_options.has_quorum_writes = false;
    evict_before_the_store_exists();
}

/* Adds an owner to this store's table alone, because a test cannot run hundreds of nodes. */
static void add_owner(struct henge_transfers *transfers, uint32_t number) {
    char name[HENGE_NAME_BYTES];
    snprintf(name, sizeof(name), "added-%u", number);
    struct store_peer *peer = peer_table_get(&transfers->peers, name);
    cr_assert_not_null(peer);
    peer->is_up = peer->is_in_ring[HENGE_RING_CURRENT] = true;
    peer->marker.instance = 1;
}

Test(retirement, every_owner_is_notified_even_if_the_queue_cannot_hold_all_notices) {
    enum { ADDED = 3 * OUTGOING_MAX };
    uint32_t notices[ADDED] = {0};
    form(MEMBERS);
    stores_stop(LAST);
    run(REMOVAL);
    struct henge_transfers *transfers = stores[0][0].transfers;
    const struct store_peer *retired = peer_table_get(&transfers->peers, "h4");
    const uint32_t known = transfers->peers.count;
    cr_assert_eq(retired->disk.fate, FATE_RETIRED);
    for (uint32_t i = 0; i < ADDED; i++) {
        add_owner(transfers, i);
    }
    transfers->retirement.member = retired->id;
    transfers->retirement.unnotified = transfers->peers.count;
    for (int poll = 0; poll < 10 && transfers->retirement.unnotified > 0; poll++) {
        retirement_step(transfers);
        for (const struct store_note *note = transfers->outgoing.first; note != NULL;
             note = note->next) {
            const uint32_t index = peer_table_find(&transfers->peers, note->member)->index;
            if (index >= known) {
                notices[index - known]++;
            }
        }
        store_notes_clear(&transfers->outgoing, transfers->env->memory);
    }
    for (uint32_t i = ADDED; i-- > 0;) {
        cr_assert_eq(notices[i], 2, "owner %u needs both a FATE and an OUT", i);
        peer_table_remove(&transfers->peers, known + i);
    }
}
