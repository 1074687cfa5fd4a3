/* Periodic and requested repair passes that need more than a minute of work. */
#include "replication/tests/unit/replica/members.h"
#include <criterion/criterion.h>

TestSuite(scrub, .init = replicas_begin, .fini = replicas_end);

enum { INTERVAL_S = 100, INTERVAL_MS = 1000 * INTERVAL_S, WORK_MS = 60000 };
enum { LOAD_MS = 50, KEYS_PER_MINUTE = WORK_MS / LOAD_MS, KEYS = KEYS_PER_MINUTE * 3 / 2 };

/* Only member 0 makes periodic passes. */
static void form(uint32_t shards, size_t value_bytes) {
    static const uint8_t value[1000];
    replicas.copies = replicas.init_members = 2;
    for (uint32_t i = 0; i < 2; i++) {
        const uint32_t count = i == 0 ? shards : 1;
        replicas.options.repair_interval_s = i == 0 ? INTERVAL_S : UINT32_MAX;
        cr_assert_eq(replicas_open(replicas_add(i, count), count), HENGE_OK);
    }
    REPLICAS_AWAIT(replicas_are_settled());
    for (uint32_t i = 0; i < 2 * KEYS; i++) {
        const uint32_t key = i / 2;
        replicas_store(i % 2, (struct henge_record){.version = {1, 1},
                                                    .key = &key,
                                                    .key_bytes = sizeof(key),
                                                    .value = value,
                                                    .value_bytes = value_bytes});
    }
}

static uint64_t verified(void) {
    return replicas_stats(0).records_verified;
}

static uint64_t repaired(void) {
    return replicas_stats(0).records_repaired;
}

/* Runs until the count has risen and then stayed the same for 15 s, and returns it. */
static uint64_t await_pause(uint64_t (*count)(void)) {
    uint64_t before = count();
    REPLICAS_AWAIT(count() > before);
    for (uint32_t i = 0; i < 20 && count() > before; i++) {
        before = count();
        replicas_run(15000);
    }
    return count();
}

static void pause_on_a_slow_disk(void) {
    replicas.has_checksums = true;
    form(1, 10);
    replicas.members[0].tables[0].load_ms = LOAD_MS;
    const uint64_t count = await_pause(verified);
    cr_assert(count > KEYS_PER_MINUTE * 9 / 10 && count < KEYS_PER_MINUTE * 11 / 10, "%d",
              (int)count);
    cr_assert_eq(replicas_stats(0).repair_passes, 0);
}

Test(scrub, a_periodic_pass_pauses_after_a_minute_of_work_and_resumes_there) {
    pause_on_a_slow_disk();
    const uint64_t count = verified();
    replicas_run(INTERVAL_MS - 31000);
    cr_expect_eq(verified(), count);
    cr_expect_eq(replicas_stats(0).repairs_pending, 0);
    REPLICAS_AWAIT(replicas_stats(0).repair_passes == 1);
    cr_expect_eq(verified(), KEYS);
}

Test(scrub, a_requested_pass_starts_during_a_pause_and_covers_everything_without_one) {
    pause_on_a_slow_disk();
    const uint64_t count = verified();
    henge_replica_repair(replicas.members[0].replica);
    replicas_run((uint64_t)KEYS * LOAD_MS / 10 * 11);
    cr_expect_eq(replicas_stats(0).repairs_pending, 0);
    cr_expect_eq(replicas_stats(0).repair_passes, 1);
    cr_expect_eq(verified(), count + KEYS);
}

/* Member 0 has to copy every key from a slow disk. It pauses at the end of a range. */
static uint64_t copy_from_a_slow_owner(uint32_t shards) {
    form(shards, 10);
    replicas_lose_all(0);
    replicas.members[1].tables[0].load_ms = LOAD_MS;
    return await_pause(repaired);
}

Test(scrub, the_time_of_another_owner_counts_as_work) {
    const uint64_t count = copy_from_a_slow_owner(1);
    cr_expect(count > KEYS_PER_MINUTE * 9 / 10 && count < KEYS, "%d", (int)count);
    REPLICAS_AWAIT(replicas_stats(0).repair_passes == 1);
    cr_expect_eq(replicas_count(0), KEYS);
}

Test(scrub, several_shards_together_take_a_minute_of_an_owner_that_has_one) {
    cr_expect_lt(copy_from_a_slow_owner(4), KEYS);
}

Test(scrub, values_take_a_tenth_of_the_budget) {
    enum { BUDGET = 50000, VALUE_BYTES = 1000, ALLOWED = BUDGET * INTERVAL_S / 10 / VALUE_BYTES };
    replicas.has_checksums = true;
    replicas.options.stream_bytes_per_s = BUDGET;
    form(1, VALUE_BYTES);
    const uint64_t count = await_pause(verified);
    cr_expect(count > ALLOWED / 2 && count <= ALLOWED, "%d", (int)count);
}

Test(scrub, a_failed_comparison_is_retried_without_another_pass) {
    form(1, 10);
    replicas_lose_all(0);
    replicas.members[1].tables[0].fails_scans = true;
    henge_replica_repair(replicas.members[0].replica);
    REPLICAS_AWAIT(replicas_stats(0).repair_failures > 0);
    replicas.members[1].tables[0].fails_scans = false;
    replicas_run(6000);
    cr_expect_eq(replicas_count(0), KEYS);
    cr_expect_eq(replicas_stats(0).repair_passes, 1);
}
