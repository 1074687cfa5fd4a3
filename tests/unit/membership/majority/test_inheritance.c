/* test_inheritance.c - how a node asks for the list of owners, and how it answers. */
#include "membership/owners/replacements.h"
#include "tests/unit/membership/majority/scripted_peers.h"

TestSuite(inheritance, .fini = stop);

static const struct wire_owners only_page = {.kind = OWNERS_PAGE};
static const struct wire_owners first_page = {.kind = OWNERS_PAGE, .next_cursor = 7};
static const struct wire_owners second_page = {.kind = OWNERS_PAGE, .cursor = 7};
static struct sent_messages *const owners = &sent[MESSAGE_OWNERS];

/* Returns true if the node accepts a page that says that `dead` is missing. */
static bool accepts(uint32_t sender, struct wire_owners page, uint32_t dead) {
    const struct wire_owner item = item_of(dead, OWNER_DEAD);
    deliver_owners(sender, page, &item, 1);
    return entry_of(dead) != NULL;
}

static struct wire_owners read_header(void) {
    struct wire_owners header;
    cr_assert(wire_owners_get(&owners->body, &header));
    return header;
}

struct listing {
    struct wire_owners header;
    uint32_t pages, kinds[OWNER_LEFT + 1];
    struct wire_owner last;
};

/* Fetches all pages of the node's list. */
static struct listing fetch(uint32_t requester, uint32_t age_min_ms) {
    struct listing listing = {0};
    do {
        const struct wire_owners request = {
            .kind = OWNERS_REQUEST, .cursor = listing.header.next_cursor, .age_min_ms = age_min_ms};
        deliver_owners(requester, request, NULL, 0);
        listing.header = read_header();
        while (wire_owner_get(&owners->body, &listing.last)) {
            listing.kinds[listing.last.kind]++;
        }
        listing.pages++;
    } while (listing.header.next_cursor != 0 && listing.pages < 100);
    return listing;
}

Test(inheritance, a_node_that_finds_an_older_cluster_asks_again_and_vouches_for_no_list) {
    start(2);
    run(0);
    deliver_owners(1, only_page, NULL, 0);
    run(SECOND / 2);
    clear_sent();
    for (uint32_t number = 2; number < 9; number++) {
        peers[number].generation = START_MS - HOUR;
        announce(number);
    }
    run(0);
    cr_assert_eq(owners->count, 1);
    cr_assert_eq(fetch(1, 0).header.voters, 2);
}

/* Asking. */

Test(inheritance, a_page_passes_on_newcomers_deaths_and_evictions) {
    start(5);
    run(0);
    struct wire_owner items[] = {item_of(5, OWNER_DEAD),     item_of(6, OWNER_DEAD),
                                 item_of(7, OWNER_DEAD),     item_of(2, OWNER_DEAD),
                                 item_of(8, OWNER_LEFT),     item_of(3, OWNER_NEWCOMER),
                                 item_of(9, OWNER_NEWCOMER), item_of(4, OWNER_EVICTED)};
    items[0].kind = 200;         /* from a later version */
    items[1].age_ms = 25 * HOUR; /* too old to be contacted */
    deliver_owners(1, only_page, items, ROWS(items));
    assert_group(GROUP_OWNERS, 4, 0, 2);
    assert_group(GROUP_VOTERS, 3, 0, 2);
    cr_assert(membership_is_evicted(node, slot_of(4)));
    cr_assert_eq(self->now_ns - entry_of(6)->since_ns, 25 * NS_PER_MS * HOUR);
    cr_assert_eq(node->partition_healing.former_count, 1);
    cr_assert_eq(node->partition_healing.former[0].peer.address.port, address_of(7).port);
}

Test(inheritance, a_node_fetches_twice_and_again_only_while_owners_are_failing) {
    start(3);
    run(0);
    for (uint32_t i = 1; i <= 2; i++) {
        cr_assert_eq(owners->count, i);
        deliver_owners(1, only_page, NULL, 0);
        run(2 * SECOND);
    }
    run(5 * SECOND);
    cr_assert_eq(owners->count, 2);
    cr_assert_not(accepts(1, only_page, 5));
    suspect(2);
    run(0);
    cr_assert_eq(owners->count, 3);
    cr_assert_eq(owners->to, 1);
    deliver_owners(1, first_page, NULL, 0);
    announce(2); /* a fetch in progress is still completed */
    run(0);
    cr_assert_eq(read_header().cursor, 7);
}

Test(inheritance, a_node_fetches_the_table_before_the_list) {
    start(2);
    const struct henge_address seed = address_of(1);
    membership_join(node, &seed, 1, self->now_ns);
    join_progress_admitted(&node->join.progress, self, &seed, 100);
    run(30 * SECOND);
    cr_assert_eq(owners->count, 0);
    cr_assert(inheritance_is_open(&node->owners->inheritance, self));
}

Test(inheritance, later_pages_come_in_order_from_the_sender_of_the_first) {
    start(9);
    run(0);
    cr_assert_not(accepts(1, second_page, 10));
    const uint32_t source = owners->to == 1 ? 2 : 1;
    cr_assert(accepts(source, first_page, 11));
    cr_assert_not(accepts(source, first_page, 12));
    cr_assert_not(accepts(3, second_page, 13));
    run(0);
    cr_assert_eq(owners->to, source);
    cr_assert_eq(read_header().cursor, 7);
    cr_assert(accepts(source, second_page, 14));
}

Test(inheritance, a_partial_list_confirms_nothing_and_is_abandoned_after_three_tries) {
    start(3);
    run(0);
    const struct wire_owner newcomer = item_of(0, OWNER_NEWCOMER);
    deliver_owners(1, first_page, &newcomer, 1);
    run(500);
    cr_assert_not(is_voter(0));
    cr_assert_eq(sent[MESSAGE_IDENTITY_QUERY].count, 2);
    cr_assert_eq(read_header().cursor, 7);
    run(250);
    cr_assert_eq(read_header().cursor, 0);
}

Test(inheritance, a_senior_is_asked_first_and_then_the_peer_last_heard_from) {
    start(20);
    peers[20].generation = peers[21].generation = peers[22].generation = START_MS - HOUR;
    peers[21].features = 0;
    for_each(20, 22, announce);
    suspect(22);
    announce(21);
    for (int i = 0; i < 10; i++) {
        run(250);
        cr_assert_eq(owners->to, 20);
    }
    announce(5);
    run(250);
    cr_assert_eq(owners->to, 5);
}

Test(inheritance, a_starting_node_asks_for_the_deaths_before_its_arrival) {
    start(2);
    run(0);
    cr_assert_eq(read_header().age_min_ms, 0);
}

Test(inheritance, a_retry_goes_neither_to_an_unknown_sender_nor_to_the_node_itself) {
    start(2);
    run(0);
    for (uint32_t heard = 0; heard <= 2; heard += 2) {
        node->owners->inheritance.heard = hash_of(heard);
        run(250);
        cr_assert_eq(owners->to, 1);
    }
    cr_assert_eq(owners->count, 3);
}

Test(inheritance, nothing_is_inherited_after_twenty_periods) {
    start(3);
    run(0);
    skip(20 * SECOND);
    cr_assert_not(accepts(1, first_page, 5));
    run(10 * SECOND);
    cr_assert_eq(owners->count, 1);
}

Test(inheritance, a_node_that_joins_a_minority_claims_no_majority_until_it_has_checked) {
    const struct wire_owners minority = {.kind = OWNERS_PAGE, .is_minority = true};
    start(5);
    run(0);
    deliver_owners(1, minority, NULL, 0);
    run(0);
    cr_assert_not(membership_has_majority(node));
    cr_assert_not(self->owners->is_forming);
    run(2 * SECOND);
    deliver_owners(1, minority, NULL, 0);
    cr_assert(membership_has_majority(node));
}

Test(inheritance, a_cluster_keeps_forming_until_a_fetched_list_shows_a_minority) {
    start(2);
    restore(2, MISSING_AWAITED);
    restore(3, MISSING_AWAITED);
    run(0);
    boot(4);
    deliver_owners(1, only_page, NULL, 0);
    run(0);
    boot(5);
    assert_group(GROUP_VOTERS, 4, 0, 2);
}

Test(inheritance, a_settled_peer_confirms_the_newcomers_of_a_node_without_a_majority) {
    form(3);
    declare_dead(2);
    suspect(1);
    for_each(3, 5, boot);
    run(6 * SECOND);
    deliver_owners(3, (struct wire_owners){.kind = OWNERS_PAGE, .voters = 6}, NULL, 0);
    run(2 * SECOND);
    cr_assert_not(membership_has_majority(node));
    deliver_owners(3, (struct wire_owners){.kind = OWNERS_PAGE, .is_settled = true, .voters = 6},
                   NULL, 0);
    assert_group(GROUP_VOTERS, 4, 1, 0);
    cr_assert(membership_has_majority(node));
}

Test(inheritance, a_shorter_list_confirms_newcomers_only_if_a_voter_sends_it) {
    const struct wire_owners page = {.kind = OWNERS_PAGE, .is_settled = true, .voters = 4};
    static const uint32_t senders[] = {5, 20, 1}; /* a newcomer, an unknown member and a voter */
    form(5);
    for_each(2, 4, declare_dead);
    for_each(5, 6, boot);
    run(6 * SECOND);
    for (size_t i = 0; i < ROWS(senders); i++) {
        run(2 * SECOND);
        deliver_owners(senders[i], page, NULL, 0);
        cr_assert_eq(membership_has_majority(node), senders[i] == 1);
    }
}

Test(inheritance, a_node_with_a_majority_chooses_its_own_replacements) {
    start(20);
    run(6 * SECOND);
    declare_dead(2);
    boot(20);
    deliver_owners(1, (struct wire_owners){.kind = OWNERS_PAGE, .is_settled = true}, NULL, 0);
    run(6 * SECOND);
    cr_assert(entry_of(2)->is_replaced);
}

Test(inheritance, neither_newcomers_nor_a_lost_majority_alone_cause_requests) {
    form(20);
    boot(20);
    run(10 * SECOND);
    for_each(2, 20, declare_dead);
    run(10 * SECOND);
    cr_assert_eq(owners->count, 0);
}

/* Answering. */

Test(inheritance, a_long_list_is_sent_in_pages) {
    form(60);
    for_each(2, 58, declare_dead);
    for_each(100, 200, boot);
    for_each(210, 299, evict);
    leave(59);
    leave(200);
    forget(200);
    const struct listing listing = fetch(60, 0);
    cr_assert_gt(listing.pages, 5);
    cr_assert_eq(listing.kinds[OWNER_NEWCOMER], 101); /* with the requester */
    cr_assert_eq(listing.kinds[OWNER_DEAD], 57);
    cr_assert_eq(listing.kinds[OWNER_LEFT], 1);
    cr_assert_eq(listing.kinds[OWNER_EVICTED], 90);
}

Test(inheritance, only_a_minority_names_newcomers) {
    form(4);
    boot(4);
    set_weight(5, 0);
    cr_assert_eq(fetch(9, 0).kinds[OWNER_NEWCOMER], 0);
    for_each(2, 3, declare_dead);
    forget(3);
    cr_assert_eq(fetch(1, 0).kinds[OWNER_NEWCOMER], 1);
    cr_assert_eq(fetch(3, 0).kinds[OWNER_NEWCOMER], 1);
    cr_assert_eq(fetch(9, 0).kinds[OWNER_NEWCOMER], 2);
}

Test(inheritance, a_dead_owner_is_named_as_a_newcomer_if_it_has_no_vote) {
    form(4);
    self->settings.removal_delay_ns = 100 * NS_PER_S;
    for_each(2, 3, declare_dead);
    discover_dead(4);
    cr_assert_eq(fetch(1, 0).kinds[OWNER_NEWCOMER], 0);
    replacements_adopt(&node->owners->replacements, &node->owners->list, self, &entry_of(4)->id);
    cr_assert_eq(fetch(1, 0).kinds[OWNER_NEWCOMER], 1);
    boot(5);
    declare_dead(5);
    cr_assert_eq(fetch(1, 0).kinds[OWNER_NEWCOMER], 2);
}

Test(inheritance, routers_and_awaited_recent_or_invalid_entries_are_not_passed_on) {
    form(3);
    declare_dead(2);
    peers[3].weight = 0;
    restore(3, MISSING_DEAD);
    restore(4, MISSING_AWAITED);
    restore(5, MISSING_DEAD);
    struct wire_owner item = item_of(6, OWNER_DEAD);
    item.zone[0] = '\n';
    const struct missing_member invalid = inheritance_entry_of(self, &item);
    cr_assert(membership_restore_missing(node, &invalid, self->now_ns));
    const struct listing listing = fetch(1, SECOND);
    cr_assert_eq(listing.kinds[OWNER_DEAD], 1);
    cr_assert_str_eq(listing.last.name, "n5");
}

Test(inheritance, an_eviction_is_passed_on_until_it_is_as_old_as_a_tombstone_gets) {
    start(3);
    run(0);
    struct wire_owner item = item_of(3, OWNER_EVICTED);
    item.age_ms = 23 * HOUR;
    deliver_owners(1, only_page, &item, 1);
    skip(HOUR - 1);
    const struct wire_owner passed = fetch(1, 0).last;
    cr_assert_eq(passed.age_ms, 24 * HOUR - 1);
    cr_assert_eq(passed.evictor, item.evictor);
    skip(1);
    cr_assert_eq(fetch(1, 0).kinds[OWNER_EVICTED], 0);
}

Test(inheritance, an_eviction_is_not_passed_on_once_the_member_has_joined_again) {
    form(3);
    evict(2);
    boot(2);
    cr_assert_eq(fetch(1, 0).kinds[OWNER_EVICTED], 0);
}

Test(inheritance, a_node_is_settled_only_if_nothing_is_in_doubt) {
    start(3);
    cr_assert_not(fetch(1, 0).header.is_settled);
    form(3);
    cr_assert(fetch(1, 0).header.is_settled);
    boot(3);
    cr_assert_not(fetch(1, 0).header.is_settled);
    run(SECOND);
    suspect(2);
    cr_assert_not(fetch(1, 0).header.is_settled);
    for_each(2, 3, declare_dead);
    cr_assert_not(fetch(1, 0).header.is_settled);
    cr_assert(fetch(1, 0).header.is_minority);
}

Test(inheritance, there_is_no_answer_without_a_buffer_on_a_stream_or_after_an_eviction) {
    const struct wire_owners request = {.kind = OWNERS_REQUEST};
    start(3);
    environment = (struct environment){.is_outbox_full = true};
    run(0);
    deliver_owners(1, request, NULL, 0);
    environment = (struct environment){.stream = 1};
    deliver_owners(1, request, NULL, 0);
    environment.stream = 0;
    evict(0);
    deliver_owners(1, request, NULL, 0);
    cr_assert_eq(owners->count, 0);
}

Test(inheritance, saved_entries_that_a_majority_lacks_are_not_passed_on) {
    start(3);
    restore(10, MISSING_DEAD);
    restore(11, MISSING_DEAD);
    run(30 * SECOND);
    restore(11, MISSING_DEAD); /* which corroborates nothing */
    cr_assert_eq(fetch(2, 0).kinds[OWNER_DEAD], 2);
    cr_assert(accepts(1, (struct wire_owners){.kind = OWNERS_PAGE, .is_settled = true}, 10));
    const struct listing listing = fetch(2, 0);
    cr_assert(listing.kinds[OWNER_DEAD] == 1 && listing.last.name_hash == hash_of(10));
    cr_assert_not(inheritance_is_open(&node->owners->inheritance, self));
    assert_group(GROUP_VOTERS, 3, 0, 2);
}

Test(inheritance, a_death_that_was_just_inherited_is_notified_unlike_one_that_was_just_restored) {
    start(5);
    restore(11, MISSING_DEAD);
    run(0);
    cr_assert(accepts(1, only_page, 10));
    announce(11);
    cr_assert_eq(node->return_notices.count, 0);
    announce(10);
    cr_assert_eq(node->return_notices.count, 1);
}

Test(inheritance, a_saved_router_needs_no_corroboration) {
    form(3);
    const struct missing_member router = {.id = {hash_of(9), 1},
                                          .name = peers[9].name,
                                          .zone = "",
                                          .is_inherited = true,
                                          .is_uncorroborated = true};
    cr_assert(membership_restore_missing(node, &router, self->now_ns));
    cr_assert_not(inheritance_is_open(&node->owners->inheritance, self));
}

Test(inheritance, the_rest_of_an_incomplete_table_are_not_newcomers) {
    start(2);
    run(0);
    const struct wire_owner items[] = {item_of(10, OWNER_DEAD), item_of(11, OWNER_DEAD)};
    deliver_owners(1, (struct wire_owners){.kind = OWNERS_PAGE, .voters = 7}, items, ROWS(items));
    run(10 * SECOND);
    cr_assert_not(membership_has_majority(node));
    cr_assert_eq(fetch(1, 0).header.voters, 7);
    for_each(2, 4, announce);
    cr_assert(membership_has_majority(node));
    run(0);
    evict(10);
    cr_assert_eq(fetch(1, 0).header.voters, 6);
}

Test(inheritance, voters_that_never_appear_are_not_awaited_forever) {
    start(2);
    run(0);
    deliver_owners(1, (struct wire_owners){.kind = OWNERS_PAGE, .voters = 7}, NULL, 0);
    run(21 * SECOND);
    boot(2);
    cr_assert_not(is_voter(2));
}

Test(inheritance, a_node_soon_asks_again_if_its_peer_knew_little) {
    start(9);
    run(0);
    cr_assert_eq(fetch(1, 0).header.voters, 0);
    for (int i = 0; i < 3; i++) {
        deliver_owners(1, (struct wire_owners){.kind = OWNERS_PAGE, .voters = 2}, NULL, 0);
        clear_sent();
        run(250);
        cr_assert_eq(owners->count, 1);
    }
    cr_assert_eq(fetch(1, 0).header.voters, 9);
}

Test(inheritance, a_returning_minority_does_not_mislead_a_node_that_has_the_list) {
    start(5);
    run(0);
    deliver_owners(1, only_page, NULL, 0);
    run(2 * SECOND);
    deliver_owners(1, (struct wire_owners){.kind = OWNERS_PAGE, .is_minority = true}, NULL, 0);
    cr_assert(membership_has_majority(node));
}

Test(inheritance, a_starting_node_in_doubt_accepts_a_later_peers_side) {
    start(5);
    run(0);
    deliver_owners(1, only_page, NULL, 0);
    run(2 * SECOND);
    own_side_prove(&node->owners->side, self, self->now_ns);
    deliver_owners(1, (struct wire_owners){.kind = OWNERS_PAGE, .is_minority = true}, NULL, 0);
    cr_assert_not(membership_has_majority(node));
}

Test(inheritance, an_established_node_that_asks_again_keeps_its_side_and_its_voters) {
    form(5);
    cr_assert_not(inheritance_is_uninformed(&node->owners->inheritance, self));
    inheritance_begin(&node->owners->inheritance, self, 0);
    run(0);
    cr_assert_eq(fetch(1, 0).header.voters, 5);
    deliver_owners(1, (struct wire_owners){.kind = OWNERS_PAGE, .is_minority = true}, NULL, 0);
    cr_assert(membership_has_majority(node));
}

Test(inheritance, a_node_does_not_hurry_while_no_peer_can_answer) {
    start(2);
    suspect(1);
    run(0);
    cr_assert_eq(node->owners->inheritance.due_ns, self->now_ns + 2 * NS_PER_S);
}

Test(inheritance, a_node_waits_only_for_a_table_that_it_is_still_fetching) {
    for (int row = 0; row < 3; row++) {
        start(3);
        node->join.state = row != 1 ? JOIN_IN_PROGRESS : node->join.state;
        node->join.progress.is_incomplete = row != 2;
        run(0);
        cr_assert_eq(owners->count, row != 0, "row %d", row);
    }
}

Test(inheritance, a_lost_majority_is_passed_on_while_the_side_is_unclear) {
    form(3);
    for_each(1, 2, declare_dead);
    node->owners->side.history.current = SIDE_UNCLEAR;
    cr_assert(fetch(1, 0).header.is_minority);
}

Test(inheritance, during_a_fault_a_peer_that_knew_little_settles_nothing) {
    start(9);
    run(0);
    deliver_owners(1, (struct wire_owners){.kind = OWNERS_PAGE, .voters = 2}, NULL, 0);
    for_each(2, 8, suspect);
    run(250);
    announce(9);
    cr_assert(is_voter(9));
    cr_assert_eq(fetch(1, 0).header.voters, 2);
    deliver_owners(1, only_page, NULL, 0);
    run(0);
    cr_assert_not(self->owners->is_forming);
}

Test(inheritance, a_retry_avoids_a_peer_that_talks_but_does_not_answer) {
    start(3);
    run(0);
    const uint32_t busy = owners->to, other = 3 - busy;
    (void)fetch(other, 0);
    (void)fetch(busy, 0);
    run(250);
    cr_assert_eq(owners->to, other);
}

Test(inheritance, a_node_that_starts_during_a_fault_claims_nothing_until_it_knows) {
    enum { IN_DOUBT, ESTABLISHED, NO_SUSPECT, NO_CHECK, INFORMED, CASES };
    for (int row = 0; row < CASES; row++) {
        (row == ESTABLISHED ? form : start)(9);
        run(0);
        if (row == INFORMED) {
            deliver_owners(1, only_page, NULL, 0);
        }
        (row == NO_SUSPECT ? announce : suspect)(2);
        for_each(3, 8, silence);
        node->owners->side.wants_quorum_check = row != NO_CHECK;
        run(100);
        cr_assert_eq(membership_has_majority(node), row != IN_DOUBT, "row %d", row);
    }
}

Test(inheritance, a_fragment_starts_over_when_it_sees_the_real_list) {
    enum { FRAGMENT, FROM_MAJORITY, TOO_LATE, HAS_LOSSES, SIMILAR_SIZE, CASES };
    for (int row = 0; row < CASES; row++) {
        form(3);
        inheritance_begin(&node->owners->inheritance, self, 0);
        run(0);
        skip(row == TOO_LATE ? 20 * SECOND : 0);
        (row == HAS_LOSSES ? suspect : announce)(2);
        for_each(3, 8, announce);
        const struct wire_owners page = {.kind = OWNERS_PAGE,
                                         .is_minority = row != FROM_MAJORITY,
                                         .voters = row == SIMILAR_SIZE ? 6 : 9};
        deliver_owners(3, page, NULL, 0);
        cr_assert_eq(is_voter(8), row == FRAGMENT || row == FROM_MAJORITY, "row %d", row);
        cr_assert_eq(membership_has_majority(node), row != FRAGMENT, "row %d", row);
    }
}

/* Its few voters would never outnumber the missing ones, and it would pass on that list. */
Test(inheritance, a_fragment_of_the_majority_keeps_the_majority_when_it_inherits_the_dead) {
    form(2);
    inheritance_begin(&node->owners->inheritance, self, 0);
    run(0);
    for_each(2, 6, announce);
    const struct wire_owner dead[] = {item_of(7, OWNER_DEAD), item_of(8, OWNER_DEAD)};
    deliver_owners(3, (struct wire_owners){.kind = OWNERS_PAGE, .voters = 9}, dead, ROWS(dead));
    assert_group(GROUP_VOTERS, 7, 0, 2);
    cr_assert(membership_has_majority(node));
}

Test(inheritance, a_later_page_does_not_give_back_the_votes_that_an_earlier_one_took) {
    start(8);
    run(0);
    struct wire_owner newcomers[5];
    for (uint32_t i = 0; i < ROWS(newcomers); i++) {
        newcomers[i] = item_of(3 + i, OWNER_NEWCOMER);
    }
    struct wire_owners page = {
        .kind = OWNERS_PAGE, .is_minority = true, .voters = 7, .next_cursor = 1};
    deliver_owners(1, page, newcomers, ROWS(newcomers));
    assert_group(GROUP_VOTERS, 3, 0, 0);
    page.cursor = page.next_cursor++;
    deliver_owners(1, page, NULL, 0);
    cr_assert_eq(node->owners->inheritance.cursor, page.next_cursor);
    assert_group(GROUP_VOTERS, 3, 0, 0);
}

Test(inheritance, a_voter_that_is_evicted_leaves_no_seat_for_a_newcomer) {
    start(7);
    run(0);
    deliver_owners(1, only_page, NULL, 0);
    run(SECOND);
    evict(6);
    run(6 * SECOND);
    boot(7);
    cr_assert_not(is_voter(7));
}
