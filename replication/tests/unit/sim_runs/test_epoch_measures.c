/* replication/tests/unit/sim_runs/test_epoch_measures.c - what the simulator measures of a managed
 * topology. The suite is that of tests/unit/sim_runs/test_measures.c. */
#include "tests/unit/sim_runs/reading.h"
#include "tools/sim/report/run.h"
#include <criterion/criterion.h>
#include <stdio.h>

static struct run_result result;

static void run(const char *text) {
    struct run_options options = {.mask = CHECKERS_ALL};
    reading_whole(text);
    run_scenario(&reading, &options, &result);
    cr_assert(result.is_done);
    cr_expect_eq(result.violations_count, 0, "%s", result.violations[0].text);
}

#define MANAGED "nodes 10\nduration 60\nstores 3\nat 20 mark\n"

Test(measures, marking_a_process_down_after_it_has_exited_is_not_wrong) {
    run(MANAGED "at 21 crash 4\nat 30 restart 5 after 10\nat 50 evict 0 6\n");
    cr_expect_eq(result.figures.topology.down_marks, 3);
    cr_expect_eq(result.figures.topology.wrong_marks, 0);
}

Test(measures, a_firm_suspicion_marks_a_stalled_member_down_without_a_death) {
    run(MANAGED "at 21 pause 4 for 3\n");
    cr_expect_eq(result.counts.verdicts, 0);
    cr_expect_eq(result.figures.topology.down_marks, 1);
    cr_expect_eq(result.figures.topology.wrong_marks, 1);
    cr_expect_eq(result.figures.topology.wrong_marks_on_healthy, 0);
}

Test(measures, stalls_that_end_before_a_suspicion_is_firm_cause_no_down_mark) {
    run(MANAGED "at 21 every 10 until 55 pause 4 for 1\n");
    cr_expect_eq(result.figures.topology.down_marks, 0);
}

Test(measures, heavy_loss_gets_healthy_members_marked_down) {
    /* The store loses requests too, so only some runs commit a mark. The pings of
     * probe.reachability would make that rarer still. */
    for (int seed = 1; seed <= 40 && result.figures.topology.wrong_marks == 0; seed++) {
        char text[128];
        (void)snprintf(text, sizeof(text),
                       "seed %d\nset probe.reachability no\n" MANAGED "at 21 loss 85%% for 30\n",
                       seed);
        run(text);
    }
    cr_expect_gt(result.figures.topology.wrong_marks, 0);
    cr_expect_eq(result.figures.topology.wrong_marks_on_healthy,
                 result.figures.topology.wrong_marks);
}

Test(measures, epochs_spread_quickly_and_the_store_load_does_not_grow) {
    const struct epoch_counts *topology = &result.figures.topology;
    run("nodes 10\nduration 70\nstores 3\nat 20 mark\nat 21 restart 4 after 20\n");
    const uint64_t small_requests = topology->store_requests_per_s_milli;
    run("nodes 150\nduration 70\nstores 3\nat 20 mark\nat 21 restart 4 after 20\n");
    cr_expect_geq(topology->epochs, 3, "down, catching up, up");
    cr_expect_eq(topology->behind, 0);
    cr_expect_eq(result.figures.epoch_reach.count, topology->epochs);
    cr_expect_lt(result.figures.epoch_reach.max_ns, 300 * NS_PER_MS);
    cr_expect_gt(topology->bytes_per_epoch, UINT64_C(150) * SIM_PACKET_OVERHEAD);
    cr_expect_lt(topology->bytes_per_epoch, 150 * topology->record_bytes / 4);
    cr_expect_gt(small_requests, 0);
    cr_expect_leq(topology->store_requests_per_s_milli, small_requests * 11 / 10);
}
