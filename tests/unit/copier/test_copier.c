/* tests/unit/copier/test_copier.c - henge/copier.h, with whole nodes in simulated time. */
#include "tests/unit/condition_lookup.h"
#include "tests/unit/copier/engines.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(copier, .fini = engines_end);

/* Returns the cause of copying_paused, or "". */
static const char *pause_cause(int host) {
    const struct henge_condition_state *state = condition_of(hosts[host].node, "copying_paused");
    return state != nullptr ? state->cause : "";
}

static void run_until_merged(int host) {
    for (int ticks = 0; engines[host].merges == 0; ticks++) {
        cr_assert_lt(ticks, 10000);
        engines_run(10);
    }
}

Test(copier, a_join_scans_each_table_a_few_times) {
    engines_begin(1, 2);
    engines_fill(3);
    engine_start(3);
    engines_settle();
    uint64_t sent = 0, received = 0;
    for (int i = 0; i < 4; i++) {
        cr_expect_leq(engines[i].scans + engines[i].drops, 8, "h%d", i);
        sent += host_stats(i).transfers_sent_bytes;
        received += host_stats(i).transfers_received_bytes;
    }
    cr_expect_eq(sent, received);
    cr_expect_geq(host_stats(3).transfers_received_bytes, (uint64_t)KEYS / 4 * RECORD_BYTES);
    cr_expect_gt(engines[0].foreign_records, 0, "a handoff is not from a complete copy");
}

Test(copier, a_fill_says_that_its_source_is_complete) {
    engines_begin(2, 1);
    engines_fill(2);
    engine_start(2);
    run_until_merged(2);
    cr_expect_eq(engines[2].foreign_records, 0);
}

/* Without digests, it would receive each record from two sources, and once more in the handoff. */
Test(copier, an_ordered_store_receives_only_the_pages_that_differ) {
    engines_begin(3, 3);
    engines_options.is_ordered = true;
    engines_fill(4);
    engine_start(4);
    engines_settle();
    uint64_t records = 0;
    for (uint32_t key = 0; key < KEYS; key++) {
        records += engines[4].versions[key] != 0;
    }
    cr_expect_lt(host_stats(4).transfers_received_bytes, 2 * records * RECORD_BYTES);
    cr_expect_eq(host_stats(0).transfers_received_bytes, 0);
}

Test(copier, the_limit_applies_to_the_receiver_and_to_the_source) {
    for (int limited = 0; limited < 2; limited++) {
        engines_begin(4, 1);
        engines_fill(1);
        engines_set_rate(limited, "1");
        engine_start(1);
        run_until_merged(1);
        for (uint64_t ms = 100; ms <= 600; ms += 100) {
            engines_run(100);
            const uint64_t burst_bytes = 256 * 1024 + 2 * KEYS_PER_PAGE * RECORD_BYTES;
            cr_assert_leq(host_stats(1).transfers_received_bytes, 1000 * ms + burst_bytes);
        }
        cr_expect_geq(host_stats(1).transfers_received_bytes, 500000);
        engines_run(1000);
        cr_expect_gt(host_stats(1).transfers_bytes_per_s, 0);
        engines_settle();
        engines_run(3000);
        cr_expect_eq(host_stats(1).transfers_bytes_per_s, 0);
        if (limited == 0) {
            engines_end();
        }
    }
}

Test(copier, a_pause_keeps_the_cursor_and_is_no_warning_while_keys_have_their_copies) {
    engines_begin(5, 1);
    engines_fill(1);
    engine_start(1);
    run_until_merged(1);
    engines_set_rate(0, "paused");
    engines_run(1000);
    const uint32_t merges = engines[1].merges;
    engines_run(120000);
    cr_expect(engines[1].merges == merges && host_stats(0).transfers_is_paused);
    cr_expect_str_empty(pause_cause(1));
    engines_set_rate(0, "unlimited");
    engines_settle();
    cr_expect_eq(engines[0].scans, 2, "the fill and the handoff");
}

Test(copier, health_names_the_pause_that_keeps_keys_short_of_copies) {
    engines_begin(6, 2);
    engines_fill(3);
    engines_set_rate(1, "paused");
    engine_stop(2);
    engines_run(60000);
    for (int i = 0; i < 2; i++) {
        cr_expect_not_null(strstr(pause_cause(i), "paused on h1"), "h%d: %s", i, pause_cause(i));
    }
    engines_set_rate(1, "100");
    engines_settle();
    engines_run(2000);
    cr_expect(pause_cause(0)[0] == '\0' && pause_cause(1)[0] == '\0');
}

/* The source has deleted a key since it scanned the page, and has dropped the tombstone. */
Test(copier, an_old_page_is_discarded) {
    engines_begin(7, 1);
    engines_fill(1);
    engine_start(1);
    run_until_merged(1);
    engines[1].is_hung = true;
    engines_run(HENGE_PAGE_DEADLINE_MS);
    const uint64_t sent = host_stats(0).transfers_sent_bytes;
    cr_assert_gt(sent, host_stats(1).transfers_received_bytes, "a page is waiting");
    const uint32_t merges = engines[1].merges;
    engines[0].is_hung = true;
    engines[1].is_hung = false;
    engines_run(1000);
    cr_expect_eq(engines[1].merges, merges);
    engines[0].is_hung = false;
    engines_settle();
}

Test(copier, a_cancelled_fetch_merges_no_more_pages) {
    engines_begin(8, 1);
    engines_fill(2);
    cr_assert_eq(henge_node_set_ring_state(hosts[0].node, HENGE_RING_DRAINING), HENGE_OK);
    run_until_merged(1);
    engines[1].is_hung = true;
    cr_assert_eq(henge_node_set_ring_state(hosts[0].node, HENGE_RING_ACTIVE), HENGE_OK);
    engines_run(2000);
    cr_assert_gt(host_stats(0).transfers_sent_bytes, host_stats(1).transfers_received_bytes);
    const uint32_t merges = engines[1].merges;
    engines[1].is_hung = false;
    engines_run(500);
    cr_expect_eq(engines[1].merges, merges);
    engines_settle();
}

Test(copier, the_transfers_repeat_the_fetches_of_a_copier_that_is_destroyed) {
    engines_begin(9, 2);
    engines_fill(3);
    engine_start(3);
    run_until_merged(3);
    henge_copier_destroy(engines[3].copier);
    cr_assert_eq(henge_copier_create(engines[3].transfers, nullptr, &engines[3].copier), HENGE_OK);
    engines_settle();
}

Test(copier, a_range_that_returns_to_a_cache_brings_no_old_keys_with_it) {
    engines_begin(10, 2);
    engines_transfers.is_expendable = true;
    engines_transfers.keep_ms = 60000;
    engines_fill(3);
    engine_start(3);
    engines_run(20000);
    for (uint32_t key = 0; key < KEYS; key += 2) {
        engines_forget(key);
    }
    cr_assert_eq(henge_node_set_ring_state(hosts[3].node, HENGE_RING_DRAINING), HENGE_OK);
    engines_settle();
}

Test(copier, a_cache_with_another_number_of_copies_stays_joining) {
    engines_begin(11, 2);
    engines_transfers.is_expendable = true;
    engines_fill(3);
    engines_transfers.replicas = 1;
    engine_start(3);
    engines_run(30000);
    const struct henge_condition_state *state = condition_of(hosts[3].node, "replicas_differ");
    cr_assert(state != nullptr && strstr(state->cause, "keeps 2") != nullptr);
    cr_expect(engines[3].merges == 0 &&
              henge_transfers_get_state(engines[3].transfers) == HENGE_TRANSFERS_INCOMPLETE);
}

static int choose_host(bool is_running) {
    for (;;) {
        const int host = (int)random_below(&engines_random, 7);
        if ((engines[host].transfers != nullptr) == is_running) {
            return host;
        }
    }
}

static void run_with_writes(uint64_t ms) {
    for (uint64_t elapsed = 0; elapsed < ms; elapsed += 50) {
        engines_write((uint32_t)random_below(&engines_random, KEYS));
        engines_run(50);
    }
}

/* A join, then a drain, and a member that restarts empty in the middle of each. */
static void run_schedule(uint64_t seed) {
    engines_begin(seed, 3);
    engines_options.is_ordered = seed % 2 == 0;
    engines_fill(4);
    engines_delay_percent = 30;
    engines_failure_percent = 2;
    for (int change = 0; change < 2; change++) {
        const int restarted = choose_host(true);
        if (change == 0) {
            engine_start(choose_host(false));
        } else {
            struct henge_node *node = hosts[choose_host(true)].node;
            cr_assert_eq(henge_node_set_ring_state(node, HENGE_RING_DRAINING), HENGE_OK);
        }
        run_with_writes(1000 + random_below(&engines_random, 2000));
        if (engines[restarted].transfers != nullptr) {
            engine_stop(restarted);
            engine_start(restarted);
        }
        run_with_writes(3000);
        engines_settle();
    }
}

Test(copier, slow_and_failing_tasks_lose_nothing_in_seeded_schedules) {
    for (uint64_t seed = 1; seed <= 12; seed++) {
        if (seed > 1) {
            engines_end();
        }
        run_schedule(seed);
    }
}
