/* The cost of a failover, a restart or a missed write must follow the damage, and not the amount of
 * data. The data oracle tests that recovery is safe. */
#include "replication/tests/unit/replica/members.h"
#include <string.h>

TestSuite(recovery, .init = replicas_begin, .fini = replicas_end);

enum { MEMBERS = 3, KEYS = 600, ABSENT = 1 << 20 /* the first key that is never written */ };
enum { QUIET_MS = 5000, MISSED = 50, LEASE_MS = 1000 };

static uint32_t in_flight, failed;
static uint32_t generation; /* is the value of every put */

/* --- Operations --- */

static void count_result(void *context, const struct henge_result *result) {
    (void)context;
    failed += result->outcome != HENGE_DONE;
    in_flight--;
}

/* Submits through the first member that is running. */
static void submit(enum henge_operation_kind kind, uint32_t first, uint32_t count,
                   uint32_t timeout_ms) {
    const uint32_t member = replicas.members[0].replica != NULL ? 0 : 1;
    generation++;
    for (uint32_t key = first; key < first + count; key++, in_flight++) {
        submit_to(member,
                  (struct henge_operation){.kind = kind,
                                           .key = &key,
                                           .key_bytes = sizeof(key),
                                           .value = &generation,
                                           .value_bytes = kind == HENGE_OP_PUT ? sizeof(key) : 0,
                                           .timeout_ms = timeout_ms,
                                           .done = count_result});
    }
}

static void execute(enum henge_operation_kind kind, uint32_t first, uint32_t count) {
    failed = 0;
    submit(kind, first, count, 0);
    REPLICAS_AWAIT(in_flight == 0);
    cr_assert_eq(failed, 0);
}

static bool has_last_put(uint32_t member, uint32_t count) {
    bool has_all = true;
    for (uint32_t key = 0; key < count && has_all; key++) {
        const struct henge_record *record = replicas_find(member, &key, sizeof(key));
        has_all = record != NULL && memcmp(record->value, &generation, sizeof(generation)) == 0;
    }
    return has_all;
}

/* --- The cluster --- */

#define FOR_EACH_TABLE(table, index)                                                               \
    for (struct table *table = replicas.members[index].tables;                                     \
         table < replicas.members[index].tables + replicas.members[index].shards; table++)

/* What all storages have done since the last call. */
struct work {
    uint64_t reads, scanned, merged_bytes;
};

static struct work take_work(void) {
    struct work work = {0};
    for (uint32_t i = 0; i < MEMBERS; i++) {
        FOR_EACH_TABLE(table, i) {
            work.reads += table->reads;
            work.scanned += table->scanned;
            work.merged_bytes += table->merged_bytes;
            table->reads = table->scanned = table->merged_bytes = table->synced_bytes = 0;
        }
    }
    return work;
}

static struct henge_replica_stats total_stats(void) {
    struct henge_replica_stats total = {0};
    for (uint32_t i = 0; i < MEMBERS; i++) {
        if (replicas.members[i].replica != NULL) {
            total.read_rounds += replicas_stats(i).read_rounds;
            total.write_rounds += replicas_stats(i).write_rounds;
            total.leased_reads += replicas_stats(i).leased_reads;
        }
    }
    return total;
}

static void form(void) {
    replicas.has_checksums = true; /* otherwise a read of an absent key asks a quorum */
    replicas.options.repair_interval_s = replicas.options.tombstone_age_s = UINT32_MAX;
    replicas_form(MEMBERS, (const uint32_t[]){2, 1, 3});
    execute(HENGE_OP_PUT, 0, KEYS);
    replicas_run(QUIET_MS);
}

static void stop_gracefully(struct replica_member *member) {
    member->may_end = true;
    henge_replica_stop(member->replica, 10000);
    REPLICAS_AWAIT(member->status == HENGE_STOPPED);
    replicas_close(member);
}

static void start(struct replica_member *member) {
    cr_assert_eq(replicas_open(member, member->shards), HENGE_OK, "%s", member->reason);
    REPLICAS_AWAIT(replicas_are_settled());
}

static void restart_in_turn(void (*stop)(struct replica_member *member)) {
    for (uint32_t i = 0; i < MEMBERS; i++) {
        stop(&replicas.members[i]);
        replicas_run(1000);
        start(&replicas.members[i]);
    }
    replicas_run(1000);
}

/* --- Reads --- */

static void expect_cheap_reads(void) {
    const struct henge_replica_stats before = total_stats();
    (void)take_work();
    execute(HENGE_OP_GET, 0, KEYS);
    execute(HENGE_OP_GET, ABSENT, KEYS);
    const struct henge_replica_stats after = total_stats();
    cr_expect_eq(after.write_rounds, before.write_rounds);
    cr_expect_eq(after.read_rounds, before.read_rounds);
    cr_expect_eq(take_work().merged_bytes, 0);
}

Test(recovery, reads_write_nothing_a_second_after_a_failover) {
    form();
    replicas_close(&replicas.members[2]);
    REPLICAS_AWAIT(status_of(0).down == 1 && status_of(1).down == 1);
    replicas_run(1000);
    expect_cheap_reads();
}

Test(recovery, reads_write_nothing_after_a_rolling_restart) {
    form();
    restart_in_turn(stop_gracefully);
    expect_cheap_reads();
}

Test(recovery, full_disks_can_be_read_after_every_member_has_crashed_in_turn) {
    form();
    restart_in_turn(replicas_close);
    replicas_run(QUIET_MS); /* until the storages are verified */
    for (uint32_t i = 0; i < MEMBERS; i++) {
        FOR_EACH_TABLE(table, i) {
            table->is_full = true;
        }
    }
    expect_cheap_reads();
}

static void hold_syncs(uint32_t member, bool holds) {
    FOR_EACH_TABLE(table, member) {
        table->holds_syncs = holds;
    }
}

Test(recovery, a_burst_of_timeouts_does_not_end_leased_reads) {
    enum { BURST = 10000 };
    replicas.config.topology_lease_ms = LEASE_MS;
    form();
    const uint64_t epoch = status_of(0).epoch;
    hold_syncs(1, true);
    hold_syncs(2, true);
    submit(HENGE_OP_PUT, KEYS, BURST, 200);
    replicas_run(500);
    hold_syncs(1, false);
    hold_syncs(2, false);
    replicas_run(QUIET_MS);
    cr_assert(failed == BURST && status_of(0).epoch == epoch);
    expect_cheap_reads(); /* which also acquires the leases */
    const uint64_t leased = total_stats().leased_reads;
    execute(HENGE_OP_GET, 0, KEYS);
    cr_expect_eq(total_stats().leased_reads - leased, KEYS);
}

/* --- Catching up --- */

/* They are below the floors, so they count as settled. */
static void add_old_keys(uint32_t first, uint32_t count) {
    for (uint32_t i = 0; i < MEMBERS * count; i++) {
        const uint32_t key = first + i / MEMBERS;
        replicas_store(i % MEMBERS, (struct henge_record){
                                        .version = {0, 1}, .key = &key, .key_bytes = sizeof(key)});
    }
}

/* Returns the work from the start until the member is up, and a while longer. */
static struct work catch_up(void) {
    stop_gracefully(&replicas.members[2]);
    execute(HENGE_OP_PUT, 0, MISSED);
    replicas_run(QUIET_MS);
    (void)take_work();
    start(&replicas.members[2]);
    cr_expect(has_last_put(2, MISSED));
    replicas_run(QUIET_MS);
    return take_work();
}

Test(recovery, catching_up_after_a_graceful_stop_does_not_depend_on_the_number_of_keys) {
    enum { FEW = 10000 };
    form();
    add_old_keys(KEYS, FEW);
    const struct work few = catch_up();
    add_old_keys(KEYS + FEW, 4 * FEW);
    const struct work many = catch_up();
    cr_expect_leq(many.reads, few.reads * 3 / 2);
    cr_expect_lt(many.scanned, FEW); /* a few pages are compared until the lists arrive */
    cr_expect_leq(many.merged_bytes, sizeof(generation) * MEMBERS * MISSED);
}

Test(recovery, a_missed_write_is_repaired_within_five_seconds) {
    uint32_t key = 0;
    form();
    while (replicas_primary(&key, sizeof(key)) == 2) {
        key++;
    }
    FOR_EACH_TABLE(table, 2) {
        table->is_full = true;
    }
    execute(HENGE_OP_PUT, key, 1);
    replicas_run(100);
    FOR_EACH_TABLE(table, 2) {
        table->is_full = false;
    }
    const struct henge_record_version written = replicas_find(0, &key, sizeof(key))->version;
    cr_assert(henge_record_version_is_newer(written, replicas_find(2, &key, sizeof(key))->version));
    (void)take_work();
    replicas_run(4900);
    cr_expect_arr_eq(replicas_find(2, &key, sizeof(key))->value, &generation, sizeof(generation));
    cr_expect_lt(take_work().scanned, KEYS / 10);
}
