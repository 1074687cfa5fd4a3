/* tests/unit/transfers/test_overlap.c - joins and drains that overlap keep quorum reads right, and
 * wait for nothing that a single change does not wait for. */
#include "tests/unit/transfers/quorum_stores.h"

enum { JOINER = MEMBERS, SECOND_JOINER, LATE_JOINER, FAULTY = LAST };

static void init_overlap(void) {
    init();
    set_removal_delay(LONG_DELAY);
}

TestSuite(overlap, .init = init_overlap, .fini = stores_end);

static void set_state(int host, enum henge_ring_state state) {
    cr_assert_eq(henge_node_set_ring_state(hosts[host].node, state), HENGE_OK);
}

static bool is_in_current_ring(int host) {
    struct henge_reader *reader;
    const struct henge_view *view;
    cr_assert_eq(henge_reader_create(hosts[host].node, "test", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    const bool is_in = henge_ring_name(henge_view_ring(view, HENGE_RING_CURRENT),
                                       henge_view_self(view)) != nullptr;
    henge_reader_end(reader);
    henge_reader_destroy(reader);
    return is_in;
}

static void expect_two_joins(void) {
    start_empty(JOINER, 0);
    start_empty(SECOND_JOINER, 0);
    run(30 * SECOND);
    cr_expect(is_in_current_ring(JOINER) && is_in_current_ring(SECOND_JOINER));
    cr_expect(has_all_quorums());
}

/* Defines two cases: the scenario with quorum writes, and without. */
#define IN_BOTH_MODES(name, scenario)                                                              \
    Test(overlap, name) {                                                                          \
        scenario();                                                                                \
    }                                                                                              \
    Test(overlap, name##_without_quorum_writes) {                                                  \
        stores_options.has_quorum_writes = false;                                                  \
        scenario();                                                                                \
    }

/* --- Safety --- */

/* The successors of h3 share some of its ranges with the joiner from then on. */
Test(overlap, a_pending_owner_fetches_again_without_quorum_writes) {
    stores_options.has_quorum_writes = false;
    form(4);
    set_state(3, HENGE_RING_DRAINING);
    run(15 * SECOND);
    cr_assert(stores[3][0].is_drained);
    stores_reset_counts();
    start_empty(4, 0);
    stores[4][0].is_stuck = true;
    run(15 * SECOND);
    cr_expect_gt(stores[0][0].fetches, 0);
}

/* An engine does that after HENGE_BUSY. */
static void retry_fetches(int host) {
    struct henge_transfers *transfers = stores[host][0].transfers;
    struct henge_transfer_event event;
    for (uint64_t id = 1; id <= stores[host][0].fetches; id++) {
        if (henge_transfers_find(transfers, id, &event) == HENGE_OK && event.sources_down == 0) {
            cr_assert_eq(henge_transfers_arrived(transfers, id), HENGE_OK);
        }
    }
}

/* The joiner and the draining member now form a quorum, and a write can have missed both. */
static void cancel_drain_after_join(void) {
    form(MEMBERS);
    set_state(1, HENGE_RING_DRAINING);
    start_empty(JOINER, 0);
    run(15 * SECOND);
    cr_assert_eq(stores_complete_share(JOINER), 1);
    stores_stop(FAULTY);
    run(30 * SECOND);
    set_state(1, HENGE_RING_ACTIVE);
    run(30 * SECOND);
    cr_expect_not(has_all_quorums());
    start_with_disk(FAULTY, 0);
    run(15 * SECOND);
    retry_fetches(JOINER);
    run(15 * SECOND);
    cr_expect_eq(stores_complete_share(JOINER), 1);
    cr_expect(has_all_quorums());
}

IN_BOTH_MODES(a_joiner_needs_both_other_owners_again_if_a_drain_is_cancelled,
              cancel_drain_after_join)

/* --- Availability --- */

static void run_with_quorums(uint64_t ms) {
    for (uint64_t passed_ms = 0; passed_ms < ms; passed_ms += 100) {
        stores_run(100);
        cr_assert(has_all_quorums(), "after %d of %d ms", (int)passed_ms, (int)ms);
    }
}

/* With a server down, an owner that gave up a complete copy could never refill it. One joiner
 * starts while the first is fetching, and another, which never finishes, as soon as both are in. */
static void stagger_joins_with_a_dead_server(void) {
    form(MEMBERS);
    stores_stop(FAULTY);
    run(30 * SECOND);
    start_empty(JOINER, 0);
    run_with_quorums(200);
    cr_assert_not(is_in_current_ring(JOINER));
    start_empty(SECOND_JOINER, 0);
    for (int tick = 0; !is_in_current_ring(JOINER) || !is_in_current_ring(SECOND_JOINER); tick++) {
        cr_assert_lt(tick, 300);
        stores_run(100);
    }
    run(SECOND); /* until h0 has heard of it, it still counts on the displaced owners */
    cr_assert(has_all_quorums());
    stores[1][0].is_hung = true; /* so it is late to act on the changes */
    start_empty(LATE_JOINER, 0);
    stores[LATE_JOINER][0].is_stuck = true;
    run(2 * SECOND);
    stores[1][0].is_hung = false;
    run(SECOND);
    run_with_quorums(30 * SECOND);
}

IN_BOTH_MODES(staggered_joins_with_a_dead_server_cost_no_quorum, stagger_joins_with_a_dead_server)

static void note_obstacle(void *is_logged, enum henge_log_level, const char *line) {
    *(bool *)is_logged |= strstr(line, "is restarted, removed or evicted: h4") != nullptr;
}

/* The removal changes the next owners, so joiners that had not waited for it would fetch again. */
static void join_and_drain_with_a_dead_server(void) {
    static bool is_logged;
    static const struct henge_log log = {.size_bytes = sizeof(log),
                                         .context = &is_logged,
                                         .level = HENGE_LOG_WARN,
                                         .write = note_obstacle};
    set_removal_delay(120 * SECOND);
    form(MEMBERS);
    stores_stop(FAULTY);
    run(30 * SECOND);
    set_state(1, HENGE_RING_DRAINING);
    hosts[JOINER].log = &log;
    start_empty(JOINER, 0);
    start_empty(SECOND_JOINER, 0);
    run_with_quorums(75 * SECOND);
    cr_expect(is_logged && !is_in_current_ring(JOINER) && !is_in_current_ring(SECOND_JOINER));
    run(120 * SECOND);
    cr_expect(is_in_current_ring(JOINER) && is_in_current_ring(SECOND_JOINER));
    cr_expect(stores[1][0].is_drained);
    cr_expect(has_all_quorums());
}

IN_BOTH_MODES(joiners_wait_for_a_drain_that_waits_for_a_dead_server,
              join_and_drain_with_a_dead_server)

/* Too few servers would remain, so the removal is overdue when the first joiner becomes ACTIVE. */
static void join_before_an_overdue_removal(uint64_t phase_ms) {
    set_removal_delay(20 * SECOND);
    form(3);
    stores_stop(2);
    run(60 * SECOND);
    for (int host = 3; host <= 4; host++) {
        start_empty(host, 0);
        stores[host][0].is_stuck = true;
    }
    run(30 * SECOND);
    stores_run(phase_ms);
    for (int host = 3; host <= 4; host++) {
        struct henge_transfer_event event;
        stores[host][0].is_stuck = false;
        for (uint64_t id = 1; id <= stores[host][0].fetches; id++) {
            if (henge_transfers_find(stores[host][0].transfers, id, &event) == HENGE_OK) {
                cr_assert_eq(henge_transfers_arrived(stores[host][0].transfers, id), HENGE_OK);
            }
        }
    }
    run(60 * SECOND);
    cr_expect(is_in_current_ring(3) && is_in_current_ring(4));
    cr_expect_null(condition_of(hosts[0].node, "removals_withheld"));
    cr_expect(has_all_quorums());
}

/* The removal is reviewed once in each probe period, so the outcome depends on the phase. */
Test(overlap, an_overdue_removal_does_not_come_between_two_activations) {
    join_before_an_overdue_removal(300);
}

Test(overlap, nor_a_little_later_in_the_period) {
    join_before_an_overdue_removal(700);
}

static bool avoids_broken_link(struct host_datagram *datagram) {
    return !(datagram->from == JOINER && datagram->to == FAULTY) &&
           !(datagram->from == FAULTY && datagram->to == JOINER);
}

static void join_with_a_broken_link(void) {
    form(MEMBERS);
    hosts_tap = avoids_broken_link;
    expect_two_joins();
}

IN_BOTH_MODES(a_broken_link_to_an_owner_blocks_no_join, join_with_a_broken_link)

Test(overlap, nor_does_a_pinned_view_without_quorum_writes) {
    struct henge_reader *reader;
    const struct henge_view *view;
    stores_options.has_quorum_writes = false;
    form(MEMBERS);
    cr_assert_eq(henge_reader_create(hosts[FAULTY].node, "scan", &reader), HENGE_OK);
    henge_reader_begin(reader, &view);
    henge_view_pin(view);
    henge_reader_end(reader);
    expect_two_joins();
    henge_view_unpin(view);
    henge_reader_destroy(reader);
}

/* Returns how many of the sampled keys have more than three complete copies. */
static uint32_t count_extra_copies(void) {
    uint32_t count = 0;
    for (uint64_t hash = 1, i = 0; i < SAMPLES; i++, hash += UINT64_MAX / SAMPLES) {
        uint32_t copies = 0;
        for (int host = 0; host <= SECOND_JOINER; host++) {
            copies += henge_transfers_has(stores[host][0].transfers, hash - 1, hash);
        }
        count += copies > 3;
    }
    return count;
}

static void displace_a_hung_owner(void) {
    form(MEMBERS);
    stores[FAULTY][0].is_hung = true;
    expect_two_joins();
    cr_expect_eq(count_extra_copies(), 0);
    crash(FAULTY);
    start_with_disk(FAULTY, 0);
    stores[FAULTY][0].is_hung = false;
    for (int tick = 0; tick < 100; tick++) {
        stores_run(100);
        cr_assert_eq(count_extra_copies(), 0, "at tick %d", tick);
    }
    cr_expect_eq(stores_complete_share(FAULTY), 1);
}

IN_BOTH_MODES(a_hung_owner_is_displaced_and_stays_so_after_a_restart, displace_a_hung_owner)
