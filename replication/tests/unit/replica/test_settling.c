/* The list of unsettled keys where a check of all owners is impossible: while an owner is down, and
 * when the list overflows. */
#include "replication/lib/replica/state/state.h"
#include "replication/tests/unit/replica/members.h"

static void begin(void) {
    replicas_begin();
    replicas.config.topology_stall_ms = 0;
    replicas.options.repair_interval_s = UINT32_MAX;
}

TestSuite(settling, .init = begin, .fini = replicas_end);

enum { KEYS = 200, LIST_BYTES = 128 * 100, LAST = 2 /* the member that is slow or down */ };

static uint32_t in_flight;

static void expect_done(void *context, const struct henge_result *result) {
    (void)context;
    cr_assert_eq(result->outcome, HENGE_DONE);
    in_flight--;
}

static void execute(enum henge_operation_kind kind, uint32_t first, uint32_t count) {
    for (uint32_t key = first; key < first + count; key++) {
        in_flight++;
        submit_to(0, (struct henge_operation){
                         .kind = kind, .key = &key, .key_bytes = sizeof(key), .done = expect_done});
        REPLICAS_AWAIT(in_flight < 16);
    }
    REPLICAS_AWAIT(in_flight == 0);
}

static uint32_t key_of_first_member(uint32_t key) {
    while (replicas_primary(&key, sizeof(key)) != 0) {
        key++;
    }
    return key;
}

static void form(uint32_t members) {
    replicas.copies = members;
    replicas_form(members, (const uint32_t[]){1, 1, 1, 1, 1});
    replicas_run(3000);
}

/* An owner is not sent a write while an earlier one has gone unanswered for a second. */
static void expect_repair_of_missed_write(void) {
    const uint32_t earlier = key_of_first_member(0), key = key_of_first_member(earlier + 1);
    const uint64_t epoch = status_of(0).epoch;
    replicas.members[LAST].is_blocked = true;
    execute(HENGE_OP_PUT, earlier, 1);
    replicas_run(1100);
    execute(HENGE_OP_PUT, key, 1);
    replicas.members[LAST].is_blocked = false;
    replicas_run(100);
    cr_assert_null(replicas_find(LAST, &key, sizeof(key)));
    replicas_run(4900);
    cr_expect_not_null(replicas_find(LAST, &key, sizeof(key)));
    const uint64_t writes = replicas_stats(0).write_rounds;
    replicas_run(70000);
    cr_expect_eq(replicas_stats(0).write_rounds, writes, "it keeps rewriting");
    cr_expect_eq(status_of(0).epoch, epoch);
}

Test(settling, a_missed_write_is_repaired_and_leaves_the_lists) {
    form(3);
    expect_repair_of_missed_write();
    cr_expect_eq(replicas_stats(LAST).records_repaired, 1);
    for (uint32_t i = 0; i < 3; i++) {
        cr_expect_eq(replicas_stats(i).keys_unsettled, 0);
    }
}

/* The value puts each member's budget in debt for minutes. */
Test(settling, a_missed_write_does_not_wait_for_a_scrub) {
    static const uint8_t value[512 << 10];
    replicas.has_checksums = true;
    form(3);
    for (uint32_t i = 0; i < 3; i++) {
        replicas_store(i, (struct henge_record){.version = {1, 1},
                                                .key = "large",
                                                .key_bytes = sizeof("large"),
                                                .value = value,
                                                .value_bytes = sizeof(value)});
        henge_replica_set_stream_rate(replicas.members[i].replica, 2048);
        henge_replica_repair(replicas.members[i].replica);
    }
    for (uint32_t i = 0; i < 3; i++) {
        REPLICAS_AWAIT(replicas_stats(i).records_verified == 1);
    }
    expect_repair_of_missed_write();
    cr_expect_eq(replicas_stats(LAST).repairs_pending, 1);
}

Test(settling, a_missed_write_is_repaired_while_another_owner_is_down) {
    form(5);
    replicas_close(&replicas.members[4]);
    REPLICAS_AWAIT(status_of(0).down == 1);
    replicas_run(3000);
    expect_repair_of_missed_write();
}

static struct unsettled *list_of(uint32_t member) {
    return &henge_replica_shard(replicas.members[member].replica, 0)->unsettled;
}

Test(settling, tombstones_are_collected_although_the_lists_overflow) {
    replicas.options.tombstone_age_s = 2;
    form(3);
    list_of(0)->bytes_max = list_of(1)->bytes_max = LIST_BYTES / 5;
    execute(HENGE_OP_PUT, 0, KEYS);
    execute(HENGE_OP_DELETE, 0, KEYS);
    cr_assert_gt(henge_replica_shard(replicas.members[0].replica, 0)->gap.evictions, 0);
    REPLICAS_AWAIT(replicas_count(0) + replicas_count(1) + replicas_count(2) == 0);
}

Test(settling, a_settled_tombstone_is_collected_without_a_write) {
    replicas.options.tombstone_age_s = 2;
    form(3);
    execute(HENGE_OP_PUT, 0, KEYS);
    execute(HENGE_OP_DELETE, 0, KEYS);
    const uint64_t listed = list_of(1)->last_id; /* every write is listed */
    REPLICAS_AWAIT(replicas_count(0) + replicas_count(1) + replicas_count(2) == 0);
    cr_expect_eq(list_of(1)->last_id, listed);
}

/* The writes of the failed primary cannot be settled, and evicting one would end the readiness. */
Test(settling, an_overflow_while_an_owner_is_down_leaves_reads_cheap) {
    replicas.has_checksums = true; /* otherwise a read of an absent key asks a quorum */
    form(3);
    execute(HENGE_OP_PUT, 0, KEYS);
    replicas_run(10000);
    execute(HENGE_OP_PUT, KEYS, 30);
    replicas_close(&replicas.members[LAST]);
    REPLICAS_AWAIT(status_of(0).down == 1 && status_of(1).down == 1);
    replicas_run(1000);
    cr_assert_gt(list_of(0)->count, 0);
    list_of(0)->bytes_max = list_of(1)->bytes_max = LIST_BYTES;
    execute(HENGE_OP_PUT, 2 * KEYS, 5 * KEYS);
    cr_expect_leq(list_of(0)->bytes, LIST_BYTES);
    const uint64_t reads = replicas_stats(0).read_rounds + replicas_stats(1).read_rounds;
    execute(HENGE_OP_GET, 0, KEYS);
    execute(HENGE_OP_GET, 2 * KEYS, 6 * KEYS);
    cr_expect_eq(replicas_stats(0).read_rounds + replicas_stats(1).read_rounds, reads);
}
