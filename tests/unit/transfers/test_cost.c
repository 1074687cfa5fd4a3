/* tests/unit/transfers/test_cost.c - the fetches and the saves that a change costs. */
#include "services/transfers/transfers_internal.h"
#include "tests/unit/transfers/quorum_stores.h"
#include <sys/stat.h>

enum {
    SERVERS = 10,
    OWN_RANGES = 3 * 16,              /* of one server, on average: replicas times virtual nodes */
    COPIES = SERVERS * OWN_RANGES + 3 /* the range that wraps around is fetched in two parts */
};

static void init_cost(void) {
    init();
    set_removal_delay(LONG_DELAY);
}

TestSuite(cost, .init = init_cost, .fini = stores_end);

static uint32_t all_fetches(void) {
    uint32_t fetches = 0;
    for (int i = 0; i < HOSTS_MAX; i++) {
        fetches += stores[i][0].fetches;
    }
    return fetches;
}

/* --- Creation --- */

/* Each member polls before the next one starts, so it sees every intermediate ring. */
static void start_one_by_one(void (*start)(int host, int seed)) {
    stores_initializes[0] = false;
    for (int i = 0; i < SERVERS; i++) {
        start(i, i == 0 ? -1 : 0);
        stores_run(400);
    }
}

static void expect_one_fetch_per_range(void) {
    stores_settle();
    cr_expect_leq(all_fetches(), COPIES);
    for (int i = 0; i < SERVERS; i++) {
        cr_expect_eq(state_of(i), HENGE_TRANSFERS_COMPLETE, "h%d", i);
        cr_expect_eq(stores[i][0].deletes, 0, "h%d", i);
    }
}

Test(cost, founders_fetch_each_range_at_most_once) {
    start_one_by_one(start_empty);
    run(5 * SECOND);
    cr_assert_eq(henge_transfers_initialize(stores[2][0].transfers), HENGE_OK);
    expect_one_fetch_per_range();
}

Test(cost, so_do_founders_with_init_members) {
    for (int i = 0; i < HOSTS_MAX; i++) {
        hosts[i].config.topology_init_members = SERVERS;
    }
    start_one_by_one(start_empty);
    expect_one_fetch_per_range();
}

/* The hosts from `first` on choose their tokens. h0 initializes the store while it is alone. */
static void start_choosers(int first) {
    for (int i = 0; i < SERVERS; i++) {
        hosts[i].config.ring_token_choices = i >= first ? 0 : 1;
        hosts[i].config.publish_window_ms = 0; /* so that each choice is a ring */
        start_empty(i, i == 0 ? -1 : 0);
        stores_run(20);
    }
}

Test(cost, so_do_founders_that_have_yet_to_choose_their_tokens) {
    start_choosers(0);
    expect_one_fetch_per_range();
}

static bool serves(int host) {
    return henge_transfers_sees_majority(stores[host][0].transfers);
}

Test(cost, a_founder_skips_the_rings_of_the_token_choices) {
    start_choosers(0);
    const struct henge_transfers *transfers = stores[1][0].transfers;
    const uint32_t first = transfers->rings.number;
    uint32_t taken = 0;
    for (uint32_t ticks = 0, last = first; !serves(1); ticks++, last = transfers->rings.number) {
        cr_assert_lt(ticks, 10000);
        stores_run(20);
        taken += transfers->rings.number != last;
    }
    cr_expect_geq(transfers->rings.number - first, 5);
    cr_expect_leq(taken, 2);
}

/* That reader could accept a write in a range that the store never knew it owned. */
Test(cost, it_does_not_serve_while_a_reader_uses_one_of_those_rings) {
    struct henge_reader *reader;
    const struct henge_view *view;
    start_choosers(0);
    cr_assert(stores[1][0].transfers->standby.is_on);
    cr_assert_eq(henge_reader_create(hosts[1].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    run(20 * SECOND);
    cr_expect(serves(2));
    cr_expect_not(serves(1));
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    expect_one_fetch_per_range();
}

Test(cost, founders_do_not_wait_forever_for_those_that_make_no_choice) {
    start_choosers(2);
    run(120 * SECOND);
    for (int i = 0; i < SERVERS; i++) {
        cr_expect_eq(state_of(i), HENGE_TRANSFERS_COMPLETE, "h%d", i);
    }
}

Test(cost, a_founder_can_restart_during_the_token_choices) {
    start_choosers(0);
    cr_assert(stores[1][0].transfers->standby.is_on);
    restart(1, 0);
    run(60 * SECOND);
    for (int i = 0; i < SERVERS; i++) {
        cr_expect_eq(state_of(i), HENGE_TRANSFERS_COMPLETE, "h%d", i);
    }
}

static size_t owners_seen_by(int host) {
    struct henge_reader *reader;
    const struct henge_view *view;
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const size_t count = henge_ring_members_count(henge_view_ring(view, HENGE_RING_CURRENT));
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return count;
}

Test(cost, the_ring_does_not_wait_long_for_a_founder_that_is_partitioned) {
    start_one_by_one(start_empty);
    run(5 * SECOND);
    cr_assert_eq(henge_transfers_initialize(stores[2][0].transfers), HENGE_OK);
    stores[1][0].is_stuck = true;
    run(5 * SECOND);
    hosts[3].is_cut_off = true; /* it has announced its ranges, but never hears of h1's */
    stores[1][0].is_stuck = false;
    for (uint64_t id = 1; id <= stores[1][0].fetches; id++) {
        (void)!henge_transfers_arrived(stores[1][0].transfers, id);
    }
    run(2 * SECOND);
    cr_expect_eq(owners_seen_by(0), SERVERS);
    run(15 * SECOND);
    cr_expect_eq(owners_seen_by(0), SERVERS - 1);
    hosts[3].is_cut_off = false;
    run(30 * SECOND);
    for (int i = 0; i < SERVERS; i++) {
        cr_expect_eq(state_of(i), HENGE_TRANSFERS_COMPLETE, "h%d", i);
        cr_expect_eq(owners_seen_by(i), SERVERS, "h%d", i);
    }
}

Test(cost, founders_with_old_keys_hand_off_everything) {
    start_one_by_one(start_with_disk);
    run(5 * SECOND);
    cr_assert_eq(henge_transfers_initialize(stores[2][0].transfers), HENGE_OK);
    stores_settle();
    cr_expect_geq(all_fetches(), (SERVERS - 1) * COPIES);
    for (int i = 0; i < SERVERS; i++) {
        cr_expect_gt(stores[i][0].deletes, 0, "h%d", i);
    }
}

/* Until it has joined, it owns the whole ring. */
Test(cost, a_joiner_that_was_alone_at_first_hands_off_nothing) {
    const int joiner = SERVERS - 1;
    form(SERVERS - 1);
    start_empty(joiner, -1);
    run(3 * SECOND);
    cr_assert_eq(host_join(joiner, 0, HOSTS_WAIT_MS), HENGE_OK);
    stores_settle();
    cr_expect_eq(state_of(joiner), HENGE_TRANSFERS_COMPLETE);
    cr_expect_eq(stores[joiner][0].deletes, stores[joiner][0].discards);
    for (int i = 0; i < joiner; i++) {
        cr_expect_eq(stores[i][0].sources_seen & 1U << joiner, 0, "h%d", i);
    }
}

Test(cost, nor_does_an_empty_replacement) {
    form(SERVERS);
    stores_stop(1);
    stores_wipe(1);
    start_empty(1, -1);
    run(3 * SECOND);
    cr_assert_eq(host_join(1, 0, HOSTS_WAIT_MS), HENGE_OK);
    stores_settle();
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
    for (int i = 0; i < SERVERS; i++) {
        cr_expect_eq(stores[i][0].sources_seen & 1U << 1, 0, "h%d", i);
    }
}

/* --- Drains --- */

/* Returns the fetches that it takes to drain host 1, and to activate it again. */
static uint32_t fetches_of_drain(void) {
    stores_reset_counts();
    cr_assert_eq(henge_node_set_ring_state(hosts[1].node, HENGE_RING_DRAINING), HENGE_OK);
    run(20 * SECOND);
    cr_assert(stores[1][0].is_drained);
    const uint32_t fetches = all_fetches();
    cr_assert_eq(henge_node_set_ring_state(hosts[1].node, HENGE_RING_ACTIVE), HENGE_OK);
    stores_settle();
    return fetches;
}

Test(cost, a_restart_does_not_make_a_drain_more_expensive) {
    form(SERVERS);
    const uint32_t before = fetches_of_drain();
    restart(1, 0);
    stores_settle();
    cr_expect_leq(fetches_of_drain(), before);
}

Test(cost, a_drain_hands_off_everything_if_no_witness_vouches_for_the_file) {
    stores_options.has_quorum_writes = false;
    form(SERVERS);
    cr_assert_lt(fetches_of_drain(), COPIES);
    restart(1, 0);
    stores_settle();
    cr_expect_geq(fetches_of_drain(), COPIES - OWN_RANGES);
}

/* --- The state file --- */

struct writes {
    struct stat last;
    uint64_t bytes, saves;
};

/* A save appends to the file, or replaces it. */
static void count_writes(struct writes *writes, int host) {
    struct stat now;
    cr_assert_eq(stat(stores_state_file(host), &now), 0);
    const off_t kept = now.st_ino == writes->last.st_ino ? writes->last.st_size : 0;
    writes->bytes += (uint64_t)(now.st_size - kept);
    writes->saves += now.st_size != kept;
    writes->last = now;
}

/* Gives host 1 an empty disk. Returns once it has requested its first ranges. */
static void replace_disk(void) {
    form(MEMBERS);
    stores_stop(1);
    stores_wipe(1);
    start_empty(1, 0);
    stores[1][0].is_stuck = true;
    run(5 * SECOND);
}

/* Lets one fetch arrive every 500 ms, and returns at the poll that makes the host complete. */
static struct writes refill_slowly(void) {
    struct writes writes = {.bytes = 0};
    cr_assert_eq(stat(stores_state_file(1), &writes.last), 0);
    for (uint64_t tick = 0; state_of(1) != HENGE_TRANSFERS_COMPLETE; tick++) {
        cr_assert_lt(tick, 100000);
        if (tick % 25 == 0) {
            (void)!henge_transfers_arrived(stores[1][0].transfers, tick / 25 + 1);
            stores[1][0].due_ns = 0;
        }
        stores_run(20);
        count_writes(&writes, 1);
    }
    return writes;
}

Test(cost, arrivals_are_saved_together) {
    replace_disk();
    const struct writes writes = refill_slowly();
    cr_assert_gt(stores[1][0].fetches, OWN_RANGES / 2);
    cr_expect_leq(writes.saves, 4);
}

Test(cost, a_new_holder_is_not_saved_as_late_as_an_arrival) {
    struct writes writes = {.bytes = 0};
    replace_disk();
    run(10 * SECOND);
    struct henge_transfers *transfers = stores[1][0].transfers;
    struct store_peer *holder = peer_table_find(&transfers->peers, hash64_text("h0"));
    cr_assert_eq(stat(stores_state_file(1), &writes.last), 0);
    cr_assert(roster_add_holds(transfers, holder, (struct range){0, UINT64_MAX}));
    run(4 * SECOND);
    count_writes(&writes, 1);
    cr_expect_gt(writes.bytes, 0);
}

Test(cost, a_member_that_has_reported_its_ranges_keeps_them_in_a_crash) {
    set_removal_delay(LONG_DELAY);
    form(MEMBERS);
    stores_stop(1);
    start_empty(MEMBERS, 0); /* it takes over some ranges, and gives them back */
    run(60 * SECOND);
    drain_and_leave(MEMBERS);
    start_with_disk(1, 0);
    stores[1][0].is_stuck = true;
    run(5 * SECOND);
    cr_assert_neq(state_of(1), HENGE_TRANSFERS_COMPLETE);
    (void)refill_slowly();
    stores_copy_files(1, "", "old-");
    stores_stop(1);
    stores_copy_files(1, "old-", "");
    start_with_disk(1, 0);
    stores[1][0].is_stuck = true;
    run(10 * SECOND);
    cr_expect_eq(state_of(1), HENGE_TRANSFERS_COMPLETE);
}

/* --- Polls --- */

static uint32_t busy_peers(int host) {
    uint32_t count = 0;
    FOR_EACH_BUSY_PEER(peer, &stores[host][0].transfers->peers) {
        count += peer != stores[host][0].transfers->self;
    }
    return count;
}

Test(cost, a_poll_visits_only_the_members_that_need_attention) {
    form(MEMBERS);
    run(120 * SECOND);
    cr_expect_eq(busy_peers(0), 0);
    stores_stop(LAST);
    run(30 * SECOND);
    cr_expect_eq(busy_peers(0), 1);
    start_with_disk(LAST, 0);
    run(120 * SECOND);
    cr_expect_eq(busy_peers(0), 0);
}

Test(cost, nor_those_that_only_have_to_stay_tidy_for_keep_ms) {
    stores_options.keep_ms = 60 * SECOND;
    for (int i = 0; i < MEMBERS; i++) {
        start_empty(i, i == 0 ? -1 : 0);
    }
    run(30 * SECOND);
    cr_expect_eq(busy_peers(0), 0);
    cr_expect_eq(settled_share(0), 0);
    run(60 * SECOND);
    cr_expect_eq(settled_share(0), 1);
}

Test(cost, an_update_of_one_member_needs_no_full_scan) {
    form(MEMBERS);
    run(10 * SECOND);
    const struct henge_transfers *transfers = stores[0][0].transfers;
    const struct store_peer *peer = peer_table_find(&transfers->peers, hash64_text("h1"));
    const uint64_t scans = transfers->roster.scans;
    const uint32_t version = peer->payload_version;
    cr_assert_eq(henge_node_set_metadata(hosts[1].node, "color", "blue"), HENGE_OK);
    run(5 * SECOND);
    cr_expect_gt(peer->payload_version, version);
    cr_expect_eq(transfers->roster.scans, scans);
}
