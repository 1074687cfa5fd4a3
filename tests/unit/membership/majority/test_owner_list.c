/* test_owner_list.c - who is on the list of owners, and who has a vote. */
#include "tests/unit/membership/majority/scripted_peers.h"

TestSuite(owner_list, .fini = stop);

static bool awaits_confirmation(void) {
    return self->owners->first_proposal_ns != TIME_NEVER;
}

Test(owner_list, a_healthy_cluster_has_only_voters_and_no_timers) {
    form(5);
    announce(1);
    boot(2);
    set_weight(5, 0);
    assert_group(GROUP_VOTERS, 5, 0, 0);
    cr_assert(membership_has_majority(node));
    cr_assert_eq(majority_deadline(node->owners), TIME_NEVER);
}

Test(owner_list, a_cluster_forms_for_five_periods_after_the_first_contact) {
    start(1);
    run(60 * SECOND);
    cr_assert_eq(majority_deadline(node->owners), TIME_NEVER);
    boot(1);
    run(4 * SECOND);
    boot(2);
    set_weight(4, 0);
    cr_assert(is_voter(2));
    cr_assert_not(awaits_confirmation());
    run(SECOND);
    boot(3);
    cr_assert_not(is_voter(3));
}

Test(owner_list, a_minority_gains_nothing_by_waiting_or_growing) {
    form(9);
    for_each(3, 8, declare_dead);
    for_each(3, 8, forget);
    skip(100 * HOUR);
    for_each(10, 19, boot);
    run(30 * SECOND);
    assert_group(GROUP_VOTERS, 3, 0, 6);
    assert_group(GROUP_OWNERS, 13, 0, 6);
    cr_assert_not(membership_has_majority(node));
    cr_assert_eq(sent[MESSAGE_IDENTITY_QUERY].count, 0);
    for_each(3, 8, evict);
    cr_assert(membership_has_majority(node));
}

Test(owner_list, a_graceful_restart_in_a_minority_keeps_the_vote_but_gains_none) {
    form(7);
    for_each(3, 6, declare_dead);
    boot(7);
    leave(7);
    cr_assert_null(entry_of(7));
    leave(1);
    run(30 * SECOND);
    assert_group(GROUP_VOTERS, 2, 0, 4);
    boot(1);
    boot(7);
    cr_assert(is_voter(1));
    cr_assert_not(is_voter(7));
    declare_dead(7);
    boot(7);
    assert_group(GROUP_VOTERS, 3, 0, 4);
}

Test(owner_list, a_majority_forgets_a_voter_that_left_after_five_periods) {
    form(5);
    leave(1);
    run(3 * SECOND);
    leave(2);
    evict(3);
    cr_assert_null(entry_of(3));
    run(3 * SECOND);
    cr_assert_null(entry_of(1));
    cr_assert_not_null(entry_of(2));
    run(3 * SECOND);
    cr_assert_null(entry_of(2));
}

Test(owner_list, each_newcomer_of_a_large_cluster_waits_five_periods) {
    form(30);
    boot(30);
    run(3 * SECOND);
    boot(32);
    assert_group(GROUP_VOTERS, 30, 0, 0);
    run(3 * SECOND);
    cr_assert(is_voter(30));
    cr_assert_not(is_voter(32));
    announce(32); /* an update does not restart the wait */
    run(2 * SECOND);
    cr_assert(is_voter(32));
    cr_assert_not(awaits_confirmation());
    cr_assert_eq(sent[MESSAGE_IDENTITY_QUERY].count, 0);
}

Test(owner_list, a_newcomer_waits_five_periods_after_the_majority_has_returned) {
    form(100); /* too many for a quorum check to prove a majority */
    boot(100);
    for_each(1, 50, suspect);
    run(10 * SECOND);
    announce(1);
    cr_assert(membership_has_majority(node));
    run(4 * SECOND);
    cr_assert_not(is_voter(100));
    run(2 * SECOND);
    cr_assert(is_voter(100));
}

Test(owner_list, a_router_that_gains_weight_waits_too) {
    form(30);
    set_weight(30, 0);
    run(60 * SECOND);
    set_weight(30, 1);
    run(4 * SECOND);
    cr_assert_not(is_voter(30));
    run(SECOND);
    cr_assert(is_voter(30));
}

Test(owner_list, a_newcomer_that_fails_while_it_waits_is_still_confirmed) {
    form(30);
    for_each(30, 31, boot);
    run(3 * SECOND);
    suspect(30);
    declare_dead(31);
    run(3 * SECOND);
    assert_group(GROUP_VOTERS, 30, 1, 1);
}

Test(owner_list, a_voter_that_the_table_has_forgotten_returns_as_a_voter) {
    form(2);
    declare_dead(1);
    forget(1);
    boot(1);
    assert_group(GROUP_VOTERS, 2, 0, 0);
}

Test(owner_list, a_starting_node_does_not_confirm_a_known_newcomer_for_an_update) {
    start(3);
    owner_list_set_vote(&node->owners->list, self, slot_of(1), false);
    announce(1);
    cr_assert_not(is_voter(1));
    set_weight(1, 0);
    leave(1);
    cr_assert_null(entry_of(1));
}

Test(owner_list, a_newcomer_may_be_gone_before_it_is_confirmed) {
    form(20);
    boot(20);
    leave(20);
    forget(20);
    run(6 * SECOND);
    assert_group(GROUP_VOTERS, 20, 0, 0);
}

Test(owner_list, a_small_cluster_confirms_a_newcomer_with_a_fresh_quorum_check) {
    form(3);
    boot(3);
    run(500);
    cr_assert(is_voter(3));
    boot(4);
    run(500);
    cr_assert(is_voter(4));
    for_each(2, 4, silence);
    boot(5);
    run(2 * SECOND);
    cr_assert_not(is_voter(5));
}

Test(owner_list, routers_count_only_in_a_cluster_without_owners) {
    form(1);
    for (uint32_t i = 1; i <= 3; i++) {
        set_weight(i, 0);
        declare_dead(i);
    }
    assert_group(GROUP_OWNERS, 1, 0, 0);
    cr_assert(membership_has_majority(node));
    set_weight(0, 0);
    run(0);
    cr_assert_not(membership_has_majority(node));
}

Test(owner_list, an_owner_that_sheds_its_keys_keeps_its_vote) {
    form(3);
    peers[1].marks = MARK_REDUCED;
    set_weight(1, 0);
    set_weight(2, 0);
    cr_assert(is_voter(1));
    cr_assert_not(is_voter(2));
    run(6 * SECOND);
    set_weight(2, 1);
    cr_assert_not(is_voter(2));
}

Test(owner_list, each_role_has_its_own_majority) {
    form(7);
    peers[0].role = peers[1].role = "cache";
    peers[2].role = "";
    for_each(1, 2, announce);
    declare_dead(1);
    assert_group(GROUP_ROLE, 5, 0, 0);
    cr_assert(membership_has_role_majority(node));
    announce(0);
    run(0);
    assert_group(GROUP_ROLE, 1, 0, 1);
    cr_assert(membership_has_majority(node));
    cr_assert_not(membership_has_role_majority(node));
}

Test(owner_list, an_installed_ring_names_the_voters) {
    form(6);
    for_each(3, 5, declare_dead);
    forget(5);
    peers[0].is_placed = peers[1].is_placed = peers[5].is_placed = peers[6].is_placed = true;
    membership_owners_changed(node, true);
    assert_group(GROUP_VOTERS, 2, 0, 1);
    boot(6);
    cr_assert(is_voter(6));
    for_each(7, 9, boot);
    run(10 * SECOND);
    assert_group(GROUP_VOTERS, 3, 0, 1);
    cr_assert_not(entry_of(5)->is_replaced);
}

Test(owner_list, an_evicted_node_has_no_majority) {
    form(3);
    evict(0);
    cr_assert_not(membership_has_majority(node));
    cr_assert_not(membership_has_role_majority(node));
}

Test(owner_list, a_node_never_misses_itself) {
    form(3);
    membership_leave(node, self->now_ns, self->now_ns + NS_PER_S);
    restore(0, MISSING_DEAD);
    cr_assert_null(entry_of(0));
}

Test(owner_list, a_full_list_drops_routers_and_then_the_oldest_owner) {
    start(1);
    self->settings.members_max = 20;
    peers[10].weight = 0;
    for (uint32_t i = 1; i <= 21; i++) {
        restore(i, MISSING_DEAD);
    }
    cr_assert_null(entry_of(10));
    cr_assert_not_null(entry_of(1));
    for (uint32_t i = 22; i <= 100; i++) {
        restore(i, MISSING_DEAD);
    }
    assert_group(GROUP_MEMBERS, 1, 0, 20);
    cr_assert_null(entry_of(80));
    cr_assert_str_eq(entry_of(81)->name, "n81");
    for_each(81, 100, evict);
    cr_assert_null(self->owners->missing.entries);
}

Test(owner_list, running_out_of_memory_leaves_the_list_unchanged) {
    for (int64_t allocations = 0; allocations < 3; allocations++) {
        start(1);
        const struct wire_owner item = item_of(1, OWNER_DEAD);
        const struct missing_member member = missing_member_of(&item);
        memory_fail_after(self->memory, allocations);
        cr_assert_not(owner_list_add(&node->owners->list, self, &member, ""));
        assert_group(GROUP_MEMBERS, 1, 0, 0);
        cr_assert(owner_list_add(&node->owners->list, self, &member, ""));
        cr_assert_not_null(entry_of(1));
    }
}

Test(owner_list, a_second_death_updates_the_generation_but_not_the_time) {
    form(5);
    declare_dead(1);
    leave(2);
    const uint64_t died_ns = self->now_ns;
    skip(SECOND);
    peers[1].generation = peers[2].generation = START_MS + 1;
    for_each(1, 2, declare_dead);
    cr_assert_eq(entry_of(1)->id.generation, START_MS + 1);
    cr_assert_eq(entry_of(1)->since_ns, died_ns);
    assert_group(GROUP_VOTERS, 3, 0, 2);
}

Test(owner_list, an_owner_that_enters_the_table_dead_is_a_missing_voter) {
    form(3);
    self->settings.removal_delay_ns = 100 * NS_PER_S;
    discover_dead(3);
    assert_group(GROUP_VOTERS, 3, 0, 1);
    cr_assert_eq(self->now_ns - entry_of(3)->since_ns, 9 * NS_PER_S);
    cr_assert_eq(replacements_pending(&node->owners->replacements), 0);
    cr_assert_not(awaits_confirmation());
}

Test(owner_list, only_a_departure_of_its_generation_removes_a_saved_owner) {
    static const struct {
        void (*event)(uint32_t number);
        uint64_t generation;
        enum missing_kind kind;
        bool is_kept;
    } rows[] = {
        {evict, START_MS, MISSING_DEAD, false},    {evict, START_MS, MISSING_AWAITED, false},
        {evict, START_MS - 1, MISSING_DEAD, true}, {declare_dead, START_MS, MISSING_DEAD, true},
        {leave, START_MS, MISSING_LEFT, true},
    };
    for (size_t i = 0; i < ROWS(rows); i++) {
        /* Member 2 is restored before the event, and member 3 after it. */
        start(2);
        restore(2, rows[i].kind);
        peers[2].generation = peers[3].generation = rows[i].generation;
        for_each(2, 3, rows[i].event);
        peers[3].generation = START_MS;
        restore(3, rows[i].kind);
        cr_assert_eq(entry_of(2) != NULL, rows[i].is_kept, "row %zu", i);
        cr_assert_eq(entry_of(3) != NULL, rows[i].is_kept, "row %zu", i);
    }
}

Test(owner_list, a_peer_completes_a_saved_list) {
    start(2);
    restore(2, MISSING_DEAD);
    restore(3, MISSING_AWAITED);
    restore(4, MISSING_AWAITED);
    run(0);
    assert_group(GROUP_ROLE, 2, 0, 0);
    const struct wire_owner items[] = {item_of(2, OWNER_DEAD), item_of(3, OWNER_LEFT)};
    deliver_owners(1, (struct wire_owners){.kind = OWNERS_PAGE}, items, ROWS(items));
    assert_group(GROUP_ROLE, 2, 0, 1);
    cr_assert(awaits_confirmation());
    membership_stop_awaiting(node, START_MS);
    cr_assert_eq(entry_of(3)->kind, MISSING_LEFT);
    cr_assert_eq(entry_of(4)->kind, MISSING_DEAD);
}

Test(owner_list, an_inherited_dead_newcomer_is_confirmed_like_any_other) {
    start(3);
    run(0);
    struct wire_owner item = item_of(3, OWNER_DEAD);
    item.is_confirmed = false;
    deliver_owners(1, (struct wire_owners){.kind = OWNERS_PAGE}, &item, 1);
    assert_group(GROUP_VOTERS, 3, 0, 0);
    run(6 * SECOND);
    assert_group(GROUP_VOTERS, 3, 0, 1);
}

static void count_eviction(void *context, const struct missing_member *member, bool is_evicted) {
    (void)member;
    *(uint32_t *)context += is_evicted;
}

Test(owner_list, the_observer_learns_only_of_the_removal_of_dead_members) {
    form(3);
    uint32_t evictions = 0;
    self->observer.context = &evictions;
    self->observer.on_removed = count_eviction;
    declare_dead(2);
    restore(3, MISSING_AWAITED);
    for_each(1, 3, evict);
    cr_assert_eq(evictions, 1);
    assert_group(GROUP_MEMBERS, 1, 0, 0);
}

Test(owner_list, an_earlier_proposal_does_not_confirm_a_new_weight) {
    form(30);
    set_weight(30, 0);
    run(60 * SECOND);
    boot(31);
    run(4900);
    set_weight(30, 1);
    run(SECOND);
    cr_assert_not(is_voter(30));
    run(6 * SECOND);
    cr_assert(is_voter(30) && is_voter(31));
}

Test(owner_list, withdrawing_a_ring_gives_a_minority_no_votes) {
    form(5);
    for_each(2, 4, declare_dead);
    for_each(5, 8, boot);
    membership_owners_changed(node, false);
    run(30 * SECOND);
    cr_assert_not(membership_has_majority(node));
}

Test(owner_list, only_an_eviction_takes_the_vote_of_a_member_that_left_a_minority) {
    form(7);
    for_each(3, 6, declare_dead);
    for_each(1, 2, leave);
    peers[1].version++;
    leave(1);
    forget(2);
    evict(2);
    for_each(1, 2, boot);
    cr_assert(is_voter(1) && !is_voter(2));
}

Test(owner_list, the_owners_of_a_withdrawn_ring_keep_their_votes) {
    form(30);
    boot(30);
    peers[30].is_placed = true;
    membership_owners_changed(node, true);
    membership_owners_changed(node, false);
    cr_assert(is_voter(30));
}

Test(owner_list, a_dead_member_that_turns_out_to_have_left_is_not_missed) {
    form(3);
    declare_dead(2);
    leave(2);
    assert_group(GROUP_VOTERS, 2, 0, 0);
}

Test(owner_list, a_voter_that_regains_its_weight_in_time_proposes_nothing) {
    form(5);
    set_weight(1, 0);
    const uint64_t proposed_ns = self->owners->last_proposal_ns;
    skip(SECOND);
    set_weight(1, 1);
    cr_assert_eq(self->owners->last_proposal_ns, proposed_ns);
}

Test(owner_list, a_peers_table_completes_an_awaited_owner) {
    start(3);
    self->settings.removal_delay_ns = 100 * NS_PER_S;
    restore(3, MISSING_AWAITED);
    discover_dead(3);
    assert_group(GROUP_ROLE, 3, 0, 1);
}

Test(owner_list, an_owner_that_had_left_is_missing_only_since_its_next_death) {
    form(5);
    leave(1);
    skip(10 * SECOND);
    peers[1].generation++;
    self->settings.removal_delay_ns = 100 * NS_PER_S;
    discover_dead(1);
    cr_assert_eq(entry_of(1)->kind, MISSING_DEAD);
    cr_assert_lt(self->now_ns - entry_of(1)->since_ns, 10 * NS_PER_S);
}

Test(owner_list, only_the_first_owner_among_routers_starts_a_new_list) {
    form(2);
    set_weight(0, 0);
    run(10 * SECOND);
    announce(1); /* the only owner */
    cr_assert_not(self->owners->is_forming);
    leave(1);
    evict(1);
    cr_assert_not(self->owners->is_forming);
    set_weight(2, 0);
    cr_assert_not(self->owners->is_forming);
    boot(3);
    cr_assert(self->owners->is_forming && is_voter(3));
}
