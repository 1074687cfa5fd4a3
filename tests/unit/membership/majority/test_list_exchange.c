/* test_list_exchange.c - how a node asks for the list of owners, and how it answers. */
#include "membership/owners/replacements.h"
#include "tests/unit/membership/majority/scripted_peers.h"

TestSuite(list_exchange, .fini = stop);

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

static void await_request(void) {
    clear_sent();
    for (uint32_t waited = 0; waited < 300 && owners->count == 0; waited++) {
        run(50);
    }
    cr_assert_eq(owners->count, 1);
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
static struct listing fetch(uint32_t requester) {
    struct listing listing = {0};
    do {
        const struct wire_owners request = {.kind = OWNERS_REQUEST,
                                            .cursor = listing.header.next_cursor};
        deliver_owners(requester, request, NULL, 0);
        listing.header = read_header();
        while (wire_owner_get(&owners->body, &listing.last)) {
            listing.kinds[listing.last.kind]++;
        }
        listing.pages++;
    } while (listing.header.next_cursor != 0 && listing.pages < 100);
    return listing;
}

/* Asking. */

Test(list_exchange, a_list_counts_only_when_all_pages_have_come_from_the_sender_of_the_first) {
    start(9);
    run(0);
    cr_assert_not(accepts(1, second_page, 10));
    const uint32_t source = owners->to == 1 ? 2 : 1;
    cr_assert_not(accepts(source, first_page, 11));
    cr_assert_not(accepts(source, first_page, 12));
    cr_assert_not(accepts(3, second_page, 13));
    run(0);
    cr_assert_eq(owners->to, source);
    cr_assert_eq(read_header().cursor, 7);
    cr_assert(accepts(source, second_page, 14));
    cr_assert_not_null(entry_of(11));
    assert_group(GROUP_OWNERS, 9, 0, 2);
}

Test(list_exchange, a_partial_list_is_abandoned_after_three_tries) {
    start(3);
    run(0);
    cr_assert_not(accepts(1, first_page, 10));
    clear_sent();
    run(900);
    cr_assert_eq(owners->count, 3);
    cr_assert_not(accepts(1, second_page, 11));
    cr_assert_null(entry_of(10));
}

Test(list_exchange, a_page_passes_on_newcomers_deaths_and_evictions) {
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

Test(list_exchange, a_node_fetches_the_table_before_the_list) {
    start(2);
    const struct henge_address seed = address_of(1);
    membership_join(node, &seed, 1, self->now_ns);
    join_progress_admitted(&node->join.progress, self, &seed, 100);
    run(30 * SECOND);
    cr_assert_eq(owners->count, 0);
    cr_assert(owners_are_settling(node->owners));
}

Test(list_exchange, a_retry_goes_neither_to_an_unknown_sender_nor_to_the_node_itself) {
    start(2);
    run(0);
    for (uint32_t heard = 0; heard <= 2; heard += 2) {
        node->owners->repair.fetch.heard = hash_of(heard);
        run(250);
        cr_assert_eq(owners->to, 1);
    }
    cr_assert_eq(owners->count, 3);
}

Test(list_exchange, a_node_that_joins_a_minority_claims_no_majority_until_it_has_checked) {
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

Test(list_exchange, only_a_list_of_the_same_rank_or_a_higher_one_confirms_newcomers) {
    static const struct {
        uint64_t lineage_after_ms, age_ms;
        bool is_confirmed;
    } rows[] = {{0, 6 * SECOND, true}, {0, HOUR, false}, {SECOND, 0, false}};
    for (size_t i = 0; i < ROWS(rows); i++) {
        form(3);
        declare_dead(2);
        suspect(1);
        for_each(3, 5, boot);
        run(6 * SECOND);
        await_request();
        const struct wire_owner dead = item_of(2, OWNER_DEAD);
        const struct list_summary summary = {
            .version = {.lineage = START_MS + rows[i].lineage_after_ms, .kind = LIST_CONFIRMED},
            .age_ms = rows[i].age_ms,
            .live = self->owners->live_digest};
        deliver_owners(3, (struct wire_owners){.kind = OWNERS_PAGE, .summary = summary}, &dead, 1);
        cr_assert_eq(membership_has_majority(node), rows[i].is_confirmed, "row %zu", i);
    }
}

Test(list_exchange, a_member_of_an_unsupported_release_is_never_asked) {
    start(1);
    peers[1].minor--;
    announce(1);
    run(60 * SECOND);
    cr_assert_eq(owners->count, 0);
}

Test(list_exchange, a_node_with_a_majority_chooses_its_own_replacements) {
    start(20);
    run(6 * SECOND);
    declare_dead(2);
    boot(20);
    deliver_owners(1, only_page, NULL, 0);
    run(6 * SECOND);
    cr_assert(entry_of(2)->is_replaced);
}

/* Answering. */

Test(list_exchange, a_long_list_is_sent_in_pages) {
    form(60);
    for_each(2, 58, declare_dead);
    for_each(100, 200, boot);
    for_each(210, 299, evict);
    leave(59);
    leave(200);
    forget(200);
    const struct listing listing = fetch(60);
    cr_assert_gt(listing.pages, 5);
    cr_assert_eq(listing.kinds[OWNER_NEWCOMER], 101); /* with the requester */
    cr_assert_eq(listing.kinds[OWNER_DEAD], 57);
    cr_assert_eq(listing.kinds[OWNER_LEFT], 1);
    cr_assert_eq(listing.kinds[OWNER_EVICTED], 90);
}

Test(list_exchange, only_a_minority_names_newcomers) {
    form(4);
    boot(4);
    set_weight(5, 0);
    cr_assert_eq(fetch(9).kinds[OWNER_NEWCOMER], 0);
    for_each(2, 3, declare_dead);
    forget(3);
    cr_assert_eq(fetch(1).kinds[OWNER_NEWCOMER], 1);
    cr_assert_eq(fetch(3).kinds[OWNER_NEWCOMER], 1);
    cr_assert_eq(fetch(9).kinds[OWNER_NEWCOMER], 2);
}

Test(list_exchange, a_dead_owner_is_named_as_a_newcomer_if_it_has_no_vote) {
    form(4);
    self->settings.removal_delay_ns = 100 * NS_PER_S;
    for_each(2, 3, declare_dead);
    discover_dead(4);
    cr_assert_eq(fetch(1).kinds[OWNER_NEWCOMER], 0);
    replacements_adopt(&node->owners->replacements, &node->owners->list, self, &entry_of(4)->id);
    cr_assert_eq(fetch(1).kinds[OWNER_NEWCOMER], 1);
    boot(5);
    declare_dead(5);
    cr_assert_eq(fetch(1).kinds[OWNER_NEWCOMER], 2);
}

Test(list_exchange, routers_and_invalid_entries_are_not_passed_on) {
    form(3);
    peers[3].weight = 0;
    restore(3, MISSING_DEAD);
    restore(5, MISSING_DEAD);
    struct wire_owner item = item_of(6, OWNER_DEAD);
    item.zone[0] = '\n';
    const struct missing_member invalid = missing_member_of(&item);
    cr_assert(membership_restore_missing(node, &invalid, self->now_ns));
    const struct listing listing = fetch(1);
    cr_assert_eq(listing.kinds[OWNER_DEAD], 1);
    cr_assert_str_eq(listing.last.name, "n5");
}

Test(list_exchange, an_eviction_is_passed_on_until_it_is_as_old_as_a_tombstone_gets) {
    start(3);
    run(0);
    struct wire_owner item = item_of(3, OWNER_EVICTED);
    item.age_ms = 23 * HOUR;
    deliver_owners(1, only_page, &item, 1);
    skip(HOUR - 1);
    const struct wire_owner passed = fetch(1).last;
    cr_assert_eq(passed.age_ms, 24 * HOUR - 1);
    cr_assert_eq(passed.evictor, item.evictor);
    skip(1);
    cr_assert_eq(fetch(1).kinds[OWNER_EVICTED], 0);
}

Test(list_exchange, an_eviction_is_not_passed_on_once_the_member_has_joined_again) {
    form(3);
    evict(2);
    boot(2);
    cr_assert_eq(fetch(1).kinds[OWNER_EVICTED], 0);
}

Test(list_exchange, there_is_no_answer_without_a_buffer_on_a_stream_or_after_an_eviction) {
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

Test(list_exchange, a_death_that_was_just_inherited_is_notified_unlike_one_that_was_just_restored) {
    start(5);
    restore(11, MISSING_DEAD);
    run(0);
    cr_assert(accepts(1, only_page, 10));
    announce(11);
    cr_assert_eq(node->return_notices.count, 0);
    announce(10);
    cr_assert_eq(node->return_notices.count, 1);
}

Test(list_exchange, a_returning_minority_does_not_mislead_a_node_that_has_the_list) {
    start(5);
    run(0);
    deliver_owners(1, only_page, NULL, 0);
    run(2 * SECOND);
    deliver_owners(1, (struct wire_owners){.kind = OWNERS_PAGE, .is_minority = true}, NULL, 0);
    cr_assert(membership_has_majority(node));
}

Test(list_exchange, a_node_waits_only_for_a_table_that_it_is_still_fetching) {
    for (int row = 0; row < 3; row++) {
        start(3);
        node->join.state = row != 1 ? JOIN_IN_PROGRESS : node->join.state;
        node->join.progress.is_incomplete = row != 2;
        run(0);
        cr_assert_eq(owners->count, row != 0, "row %d", row);
    }
}

Test(list_exchange, a_lost_majority_is_passed_on_while_the_side_is_unclear) {
    form(3);
    for_each(1, 2, declare_dead);
    node->owners->side.history.current = SIDE_UNCLEAR;
    cr_assert(fetch(1).header.is_minority);
}

Test(list_exchange, a_retry_avoids_a_peer_that_talks_but_does_not_answer) {
    start(3);
    run(0);
    const uint32_t busy = owners->to, other = 3 - busy;
    (void)fetch(other);
    (void)fetch(busy);
    run(250);
    cr_assert_eq(owners->to, other);
}

Test(list_exchange, a_node_that_starts_during_a_fault_claims_nothing_until_it_knows) {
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

/* Its few voters would never outnumber the missing ones, and it would pass on that list. */
Test(list_exchange, a_fragment_of_the_majority_keeps_the_majority_when_it_inherits_the_dead) {
    start(2);
    run(6 * SECOND);
    for (uint32_t number = 2; number <= 6; number++) {
        peers[number].generation = START_MS - HOUR;
        announce(number);
    }
    owners_were_absent(node->owners, 0);
    run(0);
    const struct wire_owner dead[] = {item_of(7, OWNER_DEAD), item_of(8, OWNER_DEAD)};
    deliver_owners(3, (struct wire_owners){.kind = OWNERS_PAGE, .voters = 9}, dead, ROWS(dead));
    assert_group(GROUP_VOTERS, 7, 0, 2);
    cr_assert(membership_has_majority(node));
}

Test(list_exchange, a_voter_that_is_evicted_leaves_no_seat_for_a_newcomer) {
    start(7);
    run(0);
    deliver_owners(1, only_page, NULL, 0);
    run(SECOND);
    evict(6);
    run(6 * SECOND);
    boot(7);
    cr_assert_not(is_voter(7));
}
