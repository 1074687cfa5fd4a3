/* What a restart costs, and what a member notices about its storage. */
#include "replication/tests/unit/replica/members.h"
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

TestSuite(restarts, .init = replicas_begin, .fini = replicas_end);

enum { OLD_KEYS = 20000, MISSED = 300, STEP_MS = 10, QUIET_MS = 8000 };
/* A rescan of the old keys then takes about five seconds. */
enum { STREAM_BYTES_PER_S = 1 << 20 };

static struct replica_member *const subject = &replicas.members[2];
static uint32_t pending;

static void count_done(void *context, const struct henge_result *result) {
    (void)context;
    cr_assert_eq(result->outcome, HENGE_DONE);
    pending--;
}

static void submit(enum henge_operation_kind kind, uint32_t key) {
    pending++;
    submit_to(0, (struct henge_operation){
                     .kind = kind, .key = &key, .key_bytes = sizeof(key), .done = count_done});
}

static void execute(enum henge_operation_kind kind, uint32_t first, uint32_t count) {
    for (uint32_t key = first; key < first + count; key++) {
        submit(kind, key);
    }
    REPLICAS_AWAIT(pending == 0);
}

static uint64_t scanned(void) {
    uint64_t total = 0;
    for (uint32_t i = 0; i < subject->shards; i++) {
        total += subject->tables[i].scanned;
    }
    return total;
}

/* The old keys are added once the floors have risen, so they count as settled. */
static void form(const uint32_t shards[3], uint32_t old_keys) {
    replicas.options.stream_bytes_per_s = STREAM_BYTES_PER_S;
    replicas.options.tombstone_age_s = replicas.options.repair_interval_s = UINT32_MAX;
    replicas_form(3, shards);
    execute(HENGE_OP_PUT, OLD_KEYS, 30);
    replicas_run(QUIET_MS);
    for (uint32_t i = 0; i < 3 * old_keys; i++) {
        const uint32_t key = i / 3;
        replicas_store(
            i % 3, (struct henge_record){.version = {0, 1}, .key = &key, .key_bytes = sizeof(key)});
    }
}

static void stop(struct replica_member *member, bool has_load) {
    member->may_end = true;
    henge_replica_stop(member->replica, 10000);
    for (uint32_t i = 0; member->status == HENGE_OK && i < 1000; i++) {
        for (uint32_t j = 0; has_load && j < 4; j++) {
            submit(HENGE_OP_PUT, OLD_KEYS + (4 * i + j) % 20);
        }
        replicas_run(STEP_MS);
    }
    cr_assert_eq(member->status, HENGE_STOPPED);
    replicas_close(member);
}

static void start(struct replica_member *member) {
    cr_assert_eq(replicas_open(member, member->shards), HENGE_OK, "%s", member->reason);
    replicas_run(STEP_MS);
}

/* Returns how many records the subject has scanned until it was up. */
static uint64_t miss_writes_and_return(void) {
    REPLICAS_AWAIT(status_of(0).down == 1);
    execute(HENGE_OP_PUT, 2 * OLD_KEYS, MISSED);
    const uint64_t before = scanned();
    start(subject);
    REPLICAS_AWAIT(replicas_are_settled());
    for (uint32_t key = 2 * OLD_KEYS; key < 2 * OLD_KEYS + MISSED; key++) {
        cr_assert_not_null(replicas_find(2, &key, sizeof(key)));
    }
    return scanned() - before;
}

static uint64_t write_rounds(void) {
    return replicas_stats(0).write_rounds + replicas_stats(1).write_rounds +
           replicas_stats(2).write_rounds;
}

static void expect_reads_without_writes(void) {
    const uint64_t before = write_rounds();
    execute(HENGE_OP_GET, 0, 300);
    cr_expect_eq(write_rounds(), before);
}

Test(restarts, a_crashed_member_is_up_before_its_rescan_has_ended) {
    form((uint32_t[]){1, 3, 2}, OLD_KEYS);
    replicas_close(subject);
    cr_expect_lt(miss_writes_and_return(), OLD_KEYS);
    cr_expect_gt(replicas_stats(2).rescans_pending, 0);
    expect_reads_without_writes();
    REPLICAS_AWAIT(replicas_stats(2).rescans_pending == 0);
}

Test(restarts, the_next_member_catches_up_from_one_that_is_still_rescanning) {
    form((uint32_t[]){1, 1, 1}, 4 * OLD_KEYS);
    replicas_close(&replicas.members[1]);
    start(&replicas.members[1]);
    REPLICAS_AWAIT(status_of(0).catching_up == 1);
    REPLICAS_AWAIT(replicas_are_settled());
    stop(subject, false);
    cr_expect_lt(miss_writes_and_return(), OLD_KEYS);
    cr_expect_gt(replicas_stats(1).rescans_pending, 0);
}

Test(restarts, a_graceful_stop_under_load_needs_no_rescan) {
    form((uint32_t[]){1, 3, 2}, OLD_KEYS);
    replicas.members[1].tables[0].sync_ms = 30;
    stop(subject, true);
    cr_expect_lt(miss_writes_and_return(), OLD_KEYS / 2);
    cr_expect_eq(replicas_stats(2).rescans_pending, 0);
}

Test(restarts, a_graceful_stop_keeps_the_keys_that_a_down_owner_has_missed) {
    form((uint32_t[]){1, 3, 2}, 0);
    replicas_close(&replicas.members[1]);
    REPLICAS_AWAIT(status_of(0).down == 1);
    execute(HENGE_OP_PUT, 0, MISSED);
    stop(subject, false);
    start(subject);
    cr_expect_eq(replicas_stats(2).rescans_pending, 0);
    cr_expect_eq(replicas_stats(2).keys_unsettled, MISSED);
}

/* The rescan is held up, so that the test can see it. */
static void expect_saved_list_to_be_ignored(void) {
    subject->tables[0].fails_scans = true;
    start(subject);
    cr_expect_eq(replicas_stats(2).rescans_pending, 1);
    cr_expect_eq(replicas_stats(2).keys_unsettled, 0);
}

static const char *stop_with_a_list(void) {
    static char path[PATH_MAX];
    form((uint32_t[]){1, 1, 1}, 0);
    stop(subject, true);
    const char *name = henge_node_name(subject->node);
    (void)snprintf(path, sizeof(path), "%s/%s/%s.list-0", replicas_directory(), name, name);
    cr_assert_eq(access(path, F_OK), 0, "%s", path);
    return path;
}

Test(restarts, a_truncated_list_is_ignored) {
    cr_assert_eq(truncate(stop_with_a_list(), 48), 0);
    expect_saved_list_to_be_ignored();
}

Test(restarts, the_list_of_an_earlier_run_is_ignored) {
    (void)stop_with_a_list();
    cr_assert_eq(replicas_open(subject, 1), HENGE_OK);
    replicas_close(subject);
    expect_saved_list_to_be_ignored();
}

Test(restarts, after_a_rolling_restart_reads_write_nothing) {
    form((uint32_t[]){1, 3, 2}, 300);
    for (uint32_t i = 0; i < 3; i++) {
        stop(&replicas.members[i], false);
        start(&replicas.members[i]);
        cr_expect_eq(replicas_stats(i).rescans_pending, 0);
        REPLICAS_AWAIT(replicas_are_settled());
    }
    replicas_run(1000);
    expect_reads_without_writes();
}

Test(restarts, checkpoints_add_no_syncs_and_end_with_the_writes) {
    enum { WRITES = 100 };
    form((uint32_t[]){1, 1, 1}, 0);
    const uint64_t syncs = replicas_stats(2).syncs;
    uint64_t saves = subject->tables[0].saves;
    for (uint32_t i = 0; i < WRITES; i++) {
        submit(HENGE_OP_PUT, i);
        replicas_run(100);
    }
    cr_expect_leq(replicas_stats(2).syncs - syncs, WRITES);
    cr_expect_gt(subject->tables[0].saves, saves);
    replicas_run(QUIET_MS);
    saves = subject->tables[0].saves;
    replicas_run(30000);
    cr_expect_eq(subject->tables[0].saves, saves);
}

static void expect_no_floor(void) {
    cr_expect_geq(miss_writes_and_return(), 1000);
    REPLICAS_AWAIT(replicas_stats(2).rescans_pending == 0);
    cr_expect_geq(scanned(), 2000, "a comparison and a rescan");
}

Test(restarts, a_process_that_ignores_the_floor_voids_it) {
    const struct henge_topology_options options = {.size_bytes = sizeof(options)};
    struct henge_topology *topology;
    form((uint32_t[]){1, 1, 1}, 1000);
    stop(subject, false);
    cr_assert_eq(henge_topology_create(subject->node, &options, &topology, NULL, 0), HENGE_OK);
    henge_topology_destroy(topology);
    expect_no_floor();
}

Test(restarts, a_start_that_saves_nothing_keeps_the_floor) {
    form((uint32_t[]){1, 1, 1}, 0);
    stop(subject, false);
    cr_assert_eq(replicas_open(subject, 1), HENGE_OK);
    replicas_close(subject);
    start(subject);
    cr_expect_eq(replicas_stats(2).rescans_pending, 0);
}

Test(restarts, an_engine_may_drop_the_unused_words) {
    form((uint32_t[]){1, 1, 1}, 1000);
    stop(subject, false);
    memset(subject->tables[0].state.unused, 0, sizeof(subject->tables[0].state.unused));
    expect_no_floor();
}

Test(restarts, a_copy_without_a_history_that_may_lack_deletions_is_refused) {
    form((uint32_t[]){1, 3, 2}, 0);
    replicas.options.tombstone_age_s = QUIET_MS / 1000;
    const struct henge_storage_state copy = subject->tables[1].state;
    execute(HENGE_OP_PUT, 0, 30);
    replicas_run(QUIET_MS);
    cr_assert_eq(subject->tables[1].state.epoch, copy.epoch);
    replicas_close(subject);
    subject->tables[1].state = copy;
    remove_history(2, 1);
    subject->may_end = true;
    start(subject);
    REPLICAS_AWAIT(subject->status != HENGE_OK);
    cr_expect_eq(subject->status, HENGE_CONFLICT);
    cr_expect_not_null(strstr(henge_replica_reason(subject->replica), "restored"));
}

/* Undoes some writes that the subject has acknowledged, like a snapshot of its volume. */
static void crash_and_roll_back(uint32_t after_ms) {
    form((uint32_t[]){1, 1, 1}, OLD_KEYS);
    const struct henge_storage_state copy = subject->tables[0].state;
    execute(HENGE_OP_PUT, 2 * OLD_KEYS, MISSED);
    replicas_run(after_ms);
    replicas_close(subject);
    subject->tables[0].state = copy;
    for (uint32_t key = 2 * OLD_KEYS; key < 2 * OLD_KEYS + MISSED; key++) {
        replicas_lose(2, &key, sizeof(key));
    }
}

Test(restarts, a_copy_that_is_too_recent_to_detect_is_repaired) {
    crash_and_roll_back(1000);
    start(subject);
    REPLICAS_AWAIT(replicas_count(2) == replicas_count(0));
}

Test(restarts, a_copy_whose_serial_no_peer_remembers_is_repaired_before_it_is_up) {
    crash_and_roll_back(QUIET_MS);
    replicas_close(&replicas.members[0]);
    replicas_close(&replicas.members[1]);
    start(&replicas.members[0]);
    start(&replicas.members[1]);
    replicas_run(20000);
    start(subject);
    REPLICAS_AWAIT(replicas_are_settled());
    cr_expect_eq(replicas_count(2), replicas_count(0));
}

Test(restarts, a_copy_that_is_newer_than_the_tombstones_is_repaired_before_it_is_up) {
    crash_and_roll_back(QUIET_MS);
    start(subject);
    REPLICAS_AWAIT(replicas_are_settled());
    cr_expect_eq(replicas_count(2), replicas_count(0));
    replicas_run(QUIET_MS);
    replicas_close(subject);
    replicas.options.tombstone_age_s = 1;
    start(subject);
    REPLICAS_AWAIT(replicas_are_settled());
}
