/* replication/tests/unit/storage_check/test_simulation.c - henge_storage_simulate is deterministic,
 * passes a correct engine, and finds bugs in an engine and in an update function. */
#include "tests/support/tier.h"
#include "replication/tests/unit/storage_check/engine.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

TestSuite(simulation, .fini = engine_free_disks);

static char reported[1024];
static struct henge_simulation_stats stats = {.size_bytes = sizeof(stats)};

static void collect(void *context, const char *rule, const char *problem) {
    (void)context, (void)rule;
    snprintf(reported, sizeof(reported), "%s", problem != NULL ? problem : "");
}

/* Replies with the old value. Command 0 sets the argument, 1 deletes and 2 changes nothing. */
static uint32_t exchange(void *context, struct henge_update *update) {
    (void)context;
    if (update->value != NULL) {
        henge_update_reply(update, update->value, update->value_bytes);
    }
    if (update->command == 0) {
        henge_update_set(update, update->argument, update->argument_bytes);
    } else if (update->command == 1) {
        henge_update_delete(update);
    }
    return update->value != NULL;
}

static void choose(void *context, uint64_t random, struct henge_operation *operation) {
    (void)context;
    operation->command = (uint32_t)(random % 3);
    operation->value_bytes = random % 8 == 0 ? 0 : operation->value_bytes;
}

static unsigned run(struct henge_storage_check check, uint64_t seed,
                    uint32_t (*update)(void *context, struct henge_update *update)) {
    const struct henge_simulation simulation = {.size_bytes = sizeof(simulation),
                                                .seed = seed,
                                                .duration_s = 20,
                                                .update = update,
                                                .choose = choose};
    check.report = collect;
    return henge_storage_simulate(&check, &simulation, &stats);
}

static void expect_violation(enum bug bug, uint32_t (*update)(void *, struct henge_update *),
                             const char *words) {
    for (uint64_t seed = 1; seed <= 10; seed++) {
        if (run(engine_hooks(COMPLETES_INLINE, bug), seed, update) != 0) {
            break;
        }
    }
    cr_assert_not_null(strstr(reported, words), "reported: %s", reported);
}

Test(simulation, a_correct_engine_passes_with_and_without_a_crash_hook, TIER_CI_SANITIZED_LONG) {
    struct henge_simulation_stats total = {0};
    for (uint64_t seed = 1; seed <= 6; seed++) {
        struct henge_storage_check check = engine_hooks(COMPLETES_INLINE, BUG_NONE);
        check.crash = seed % 2 == 0 ? check.crash : NULL;
        cr_assert_eq(run(check, seed, seed % 3 != 0 ? exchange : NULL), 0, "%s", reported);
        total.operations_done += stats.operations_done;
        total.operations_in_doubt += stats.operations_in_doubt;
        total.crashes += stats.crashes;
        total.partitions += stats.partitions;
    }
    cr_assert(total.operations_done > 1000 && total.operations_in_doubt > 0);
    cr_assert(total.crashes > 0 && total.partitions > 0);
}

Test(simulation, the_trace_depends_only_on_the_seed, TIER_CI_SANITIZED_LONG) {
    cr_assert_eq(run(engine_hooks(COMPLETES_INLINE, BUG_NONE), 1, exchange), 0, "%s", reported);
    const uint64_t trace = stats.trace;
    for (enum completion how = COMPLETES_IN_POLL; how <= COMPLETES_ON_THREAD; how++) {
        cr_assert_eq(run(engine_hooks(how, BUG_NONE), 1, exchange), 0, "%s", reported);
        cr_assert_eq(stats.trace, trace);
    }
    cr_assert_eq(run(engine_hooks(COMPLETES_INLINE, BUG_NONE), 2, exchange), 0, "%s", reported);
    cr_assert_neq(stats.trace, trace);
}

Test(simulation, finds_a_sync_that_does_nothing, TIER_CI_SANITIZED_LONG) {
    expect_violation(BUG_SYNC_DOES_NOTHING, NULL, "seed ");
}

Test(simulation, finds_a_sync_that_omits_the_records, TIER_CI_SANITIZED_LONG) {
    expect_violation(BUG_SYNC_OMITS_RECORDS, NULL, "not linearizable");
}

Test(simulation, finds_a_merge_that_ignores_versions) {
    expect_violation(BUG_IGNORES_VERSIONS, NULL, "not linearizable");
}

static uint32_t count_calls(void *context, struct henge_update *update) {
    static uint32_t calls;
    (void)context, (void)update;
    return ++calls;
}

Test(simulation, finds_an_update_function_with_side_effects, TIER_CI_SANITIZED_LONG) {
    expect_violation(BUG_NONE, count_calls, "explains \"update key");
}

Test(simulation, reports_a_call_that_fails_the_contract) {
    expect_violation(BUG_COMPLETES_TWICE, NULL, "a remove was completed twice");
}
