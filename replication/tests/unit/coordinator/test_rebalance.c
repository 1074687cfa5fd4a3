/* Evening out a table in which an earlier release has placed five replicas 3-1-1. */
#include "replication/tests/unit/coordinator/world.h"
#include <string.h>

#define ALL "abcdefghi"
enum { MEMBERS = 9, ZONES = 3, REPLICAS = 5 };

static uint32_t count_uneven_rows(void) {
    const struct topology_table *table = &latest()->tables[HENGE_RING_CURRENT];
    uint32_t count = 0;
    for (size_t partition = 0; partition < table->partitions; partition++) {
        uint32_t in_zone[ZONES] = {0};
        for (size_t rank = 0; rank < REPLICAS; rank++) {
            count += ++in_zone[table->ids[partition * REPLICAS + rank] % ZONES] == 3;
        }
    }
    return count;
}

static void request(const char *text) {
    cr_assert(change('a', text) == HENGE_OK, "%s: %s", text, world.reason);
}

static void begin_uneven(void) {
    static const uint32_t offsets[REPLICAS] = {0, 1, 2, 3, 6};
    world_begin_zoned(MEMBERS, 1, REPLICAS);
    request("partition");
    world_settle();
    const struct topology_table *table = &latest()->tables[HENGE_RING_CURRENT];
    for (uint32_t cell = 0; cell < table->partitions * REPLICAS; cell++) {
        const uint32_t first = cell / REPLICAS * MEMBERS / table->partitions;
        table->ids[cell] = (uint16_t)((first + offsets[cell % REPLICAS]) % MEMBERS);
    }
    store_rewrite_last_epoch();
    for (int i = 0; i < MEMBERS; i++) {
        node_start(ALL[i]);
    }
    world_settle();
    cr_assert(count_uneven_rows() == table->partitions);
}

TestSuite(rebalance, .init = begin_uneven, .fini = world_end);

static void expect_no_moves(void) {
    const uint64_t rings_epoch = latest()->rings_epoch;
    world_run(10000);
    cr_assert(latest()->rings_epoch == rings_epoch);
}

static void run_out_of_space(char letter) {
    fault_report_write(&(struct fault_report){.flags = FAULT_SPACE_SHORT}, node_of(letter)->faults);
    node_of(letter)->is_slow = true;
}

Test(rebalance, repeating_it_changes_nothing) {
    request("rebalance");
    world_settle();
    cr_assert(count_uneven_rows() == 0u);
    const uint64_t rings_epoch = latest()->rings_epoch;
    request("rebalance");
    world_settle();
    cr_assert(latest()->rings_epoch == rings_epoch);
}

Test(rebalance, it_needs_space_both_when_requested_and_when_it_starts) {
    report_space("e", 10, 750);
    cr_assert(change('a', "rebalance") == HENGE_REFUSED);
    expect_text(world.reason, "e lacks the disk space");
    report_space("e", 2000, 750);
    request("hold");
    request("rebalance");
    report_space("e", 10, 750);
    request("release");
    expect_no_moves();
    report_space("e", 2000, 750);
    world_settle();
    cr_assert(count_uneven_rows() == 0u);
}

Test(rebalance, it_is_postponed_if_a_receiver_fills_up) {
    request("rebalance");
    run_out_of_space('e');
    world_run(30000);
    cr_assert(latest()->change_epoch == 0u && latest()->steps.is_uneven);
    expect_no_moves();
    request("abort");
    world_settle();
}

Test(rebalance, a_blocked_change_does_not_keep_reordering_owners) {
    request("weight:e:2");
    run_out_of_space('e');
    world_run(30000);
    cr_assert(latest()->change_epoch != 0u);
    expect_no_moves();
}

Test(rebalance, it_can_be_aborted_while_it_waits) {
    node_kill('f');
    world_settle();
    request("rebalance");
    request("abort");
    node_start('f');
    expect_no_moves();
}

Test(rebalance, it_can_be_aborted_while_it_runs) {
    set_slow(ALL, true);
    request("rebalance");
    world_run(1000);
    cr_assert(latest()->change_epoch != 0u);
    request("abort");
    set_slow(ALL, false);
    expect_no_moves();
    cr_assert(latest()->change_epoch == 0u && count_uneven_rows() > 0u);
}

static void lose_a_member(uint64_t spare_gib) {
    report_space(ALL, spare_gib, 1000);
    node_kill('i');
    world_run(OUT_AFTER_MS + 5000);
    world_settle();
    cr_assert(entry('i') == NULL || entry('i')->weight == 0);
}

Test(rebalance, a_removal_evens_out_the_zones_if_that_fits) {
    lose_a_member(2000);
    cr_assert(count_uneven_rows() == 0u);
}

Test(rebalance, a_removal_does_not_wait_for_the_space_to_even_out_the_zones) {
    lose_a_member(400);
    cr_assert(count_uneven_rows() > 0u);
}

Test(rebalance, a_removal_does_not_wait_for_the_space_to_keep_the_zones_even) {
    world_end();
    world_begin_zoned(MEMBERS, 1, 2 * ZONES); /* c and f would have to take all keys of i */
    request("partition");
    world_settle();
    lose_a_member(400);
}
