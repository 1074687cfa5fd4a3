/* Finite disks: the rules of replication/lib/replica/space/space.h, and the coordinator's use of
 * them. */
#include "replication/tests/unit/replica/members.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(space, .init = replicas_begin, .fini = replicas_end);

enum { MIB = 1 << 20, VALUE_BYTES = 2000, ROW_BYTES = 40, BURST = 100 };

static struct disk {
    uint64_t capacity_bytes, other_bytes, value_bytes_max;
} disks[REPLICAS_MEMBERS];
static uint32_t value_bytes = VALUE_BYTES;
static uint32_t in_flight;
static struct tally { uint32_t done, found, full, failed; } tally;

static uint64_t stored_bytes(uint32_t index) {
    const struct replica_member *member = &replicas.members[index];
    uint64_t bytes = 0;
    for (const struct table *table = member->tables; table < member->tables + member->shards;
         table++) {
        for (size_t i = 0; i < 1 << TABLE_BUCKET_BITS; i++) {
            for (const struct row *row = table->buckets[i]; row != NULL; row = row->next) {
                bytes += ROW_BYTES + row->record.value_bytes;
            }
        }
    }
    return bytes;
}

static void measure(void *context, struct henge_space *space) {
    const struct disk *disk = context;
    replicas_require(space->capacity_bytes == 0, "the host's disk is not measured");
    space->capacity_bytes = disk->capacity_bytes;
    space->value_bytes_max = disk->value_bytes_max;
    space->stored_bytes = stored_bytes((uint32_t)(disk - disks));
    replicas_require(space->stored_bytes + disk->other_bytes <= disk->capacity_bytes,
                     "the disk has not overflowed");
    space->free_bytes = disk->capacity_bytes - disk->other_bytes - space->stored_bytes;
}

/* The command is the size of the new value. */
static uint32_t update(void *context, struct henge_update *input) {
    static const uint8_t zeros[2 * VALUE_BYTES];
    (void)context;
    henge_update_set(input, zeros, input->command);
    return 0;
}

static void start(uint32_t index) {
    replicas.options.context = &disks[index];
    replicas.options.measure_space = measure;
    replicas.options.update = update;
    cr_assert_eq(replicas_open(&replicas.members[index], replicas.members[index].shards), HENGE_OK);
}

static void add(uint32_t index, uint64_t capacity_bytes) {
    disks[index].capacity_bytes = capacity_bytes;
    replicas_add(index, 1 + index % 2);
    start(index);
}

static void form(uint32_t count, uint64_t capacity_bytes) {
    replicas.init_members = count;
    for (uint32_t i = 0; i < count; i++) {
        add(i, capacity_bytes);
    }
    REPLICAS_AWAIT(replicas_are_settled());
}

/* Fills the disk with other files. */
static void leave_free(uint32_t index, uint64_t percent) {
    struct disk *disk = &disks[index];
    disk->other_bytes = disk->capacity_bytes / 100 * (100 - percent) - stored_bytes(index);
}

static void count(void *context, const struct henge_result *result) {
    (void)context;
    in_flight--;
    if (result->outcome == HENGE_DONE) {
        tally.done++;
        tally.found += result->value != NULL;
    } else if (result->outcome == HENGE_NOT_EXECUTED && result->status == HENGE_FULL) {
        tally.full++;
    } else {
        tally.failed++;
    }
}

static void submit(enum henge_operation_kind kind, uint32_t key) {
    static const uint8_t value[VALUE_BYTES + 1];
    submit_to(0, (struct henge_operation){.kind = kind,
                                          .command = value_bytes,
                                          .key = &key,
                                          .key_bytes = sizeof(key),
                                          .value = value,
                                          .value_bytes = kind == HENGE_OP_PUT ? value_bytes : 0,
                                          .done = count});
    in_flight++;
}

/* Runs an operation on each key from `first` up to `end`, through member 0. */
static struct tally run(enum henge_operation_kind kind, uint32_t first, uint32_t end) {
    tally = (struct tally){0};
    for (uint32_t key = first; key < end; key++) {
        submit(kind, key);
        REPLICAS_AWAIT(in_flight < BURST);
    }
    REPLICAS_AWAIT(in_flight == 0);
    cr_assert_eq(tally.failed, 0);
    return tally;
}

/* Writes new keys until a whole burst is rejected. Returns the first key that was not tried. */
static uint32_t fill(uint32_t *stored_out) {
    uint32_t end = 0;
    *stored_out = 0;
    for (; end == 0 || tally.done > 0; end += BURST) {
        *stored_out += run(HENGE_OP_PUT, end, end + BURST).done;
    }
    return end;
}

static bool has(uint32_t member, const char *condition) {
    return henge_condition_is_active(replicas.members[member].node, condition);
}

static struct henge_stats stats_of(uint32_t member) {
    struct henge_stats stats = {.size_bytes = sizeof(stats)};
    cr_assert_eq(henge_stats_get(replicas.members[member].node, &stats), HENGE_OK);
    return stats;
}

Test(space, every_member_warns_before_one_is_full) {
    form(3, MIB);
    leave_free(2, 20);
    replicas_run(5000);
    cr_expect_not(has(0, "disk_space_low"));
    leave_free(2, 12);
    REPLICAS_AWAIT(has(0, "disk_space_low") && has(1, "disk_space_low"));
    cr_expect_not(has(0, "disks_full"));
    cr_expect_eq(run(HENGE_OP_PUT, 0, 10).done, 10);
    replicas_run(2000);
    const struct henge_stats stats = stats_of(2);
    cr_expect_eq(stats.replica_disk_capacity_bytes, MIB);
    cr_expect_eq(stats.replica_stored_bytes, UINT64_C(10) * (ROW_BYTES + VALUE_BYTES));
    cr_expect_eq(stats.replica_disk_free_bytes, MIB - disks[2].other_bytes - stored_bytes(2));
    disks[2].other_bytes = 0;
    REPLICAS_AWAIT(!has(0, "disk_space_low"));
}

Test(space, a_large_disk_with_other_files_is_not_full_at_99_percent) {
    form(3, UINT64_C(10) << 40);
    for (uint32_t i = 0; i < 3; i++) {
        leave_free(i, 1);
    }
    replicas_run(5000);
    cr_expect_not(has(0, "disk_space_low"));
    cr_expect_eq(run(HENGE_OP_PUT, 0, 10).done, 10);
}

Test(space, a_full_cluster_reads_and_deletes_while_a_member_is_down) {
    uint32_t stored;
    form(3, MIB);
    const uint64_t epoch = status_of(0).epoch;
    const uint32_t end = fill(&stored);
    cr_expect_gt(stored * (ROW_BYTES + VALUE_BYTES), MIB / 100 * 94);
    replicas_run(30000);
    cr_expect(has(0, "disks_full"));
    cr_expect_eq(status_of(0).epoch, epoch, "no member was set aside");

    replicas_close(&replicas.members[2]);
    REPLICAS_AWAIT(stats_of(0).topology_members_down == 1);
    cr_expect_eq(run(HENGE_OP_GET, 0, end).found, stored);
    cr_expect_eq(run(HENGE_OP_DELETE, 0, stored / 2).done, stored / 2);
    start(2);
    REPLICAS_AWAIT(replicas_are_settled() && !has(0, "disk_space_low"));
    cr_expect_eq(run(HENGE_OP_PUT, end, end + BURST).done, BURST);
}

Test(space, the_advice_is_to_free_space_on_a_member_that_cannot_catch_up) {
    uint32_t stored;
    form(3, MIB);
    leave_free(2, 2);
    REPLICAS_AWAIT(strstr(status_of(0).advice, "free disk space on m2, which is running") != NULL);
    (void)fill(&stored);
    REPLICAS_AWAIT(strstr(status_of(0).advice, "m2, which may have too little to fetch") != NULL);
    disks[2].other_bytes = 0;
    REPLICAS_AWAIT(replicas_are_settled());
}

Test(space, only_operations_that_need_space_are_rejected) {
    form(3, MIB);
    run(HENGE_OP_PUT, 0, 12);
    for (uint32_t i = 0; i < 3; i++) {
        leave_free(i, 2);
    }
    replicas_run(3000);
    cr_expect_eq(run(HENGE_OP_UPDATE, 0, 12).done, 12);
    cr_expect_eq(run(HENGE_OP_UPDATE, 12, 24).full, 12);
    value_bytes++;
    cr_expect_eq(run(HENGE_OP_UPDATE, 0, 12).full, 12);
    /* A put needs no base, but the get in the same batch does. */
    tally = (struct tally){0};
    for (uint32_t key = 0; key < 12; key++) {
        submit(HENGE_OP_PUT, key);
        submit(HENGE_OP_GET, key);
    }
    REPLICAS_AWAIT(in_flight == 0);
    cr_expect(tally.full == 12 && tally.found == 12);
}

Test(space, an_engine_can_reject_only_large_values) {
    form(3, MIB);
    for (uint32_t i = 0; i < 3; i++) {
        disks[i].value_bytes_max = VALUE_BYTES - 1;
    }
    replicas_run(3000);
    cr_expect_eq(run(HENGE_OP_PUT, 0, 12).full, 12);
    value_bytes--;
    cr_expect_eq(run(HENGE_OP_PUT, 0, 12).done, 12);
}

Test(space, tombstones_do_not_wait_for_their_age) {
    uint32_t stored;
    value_bytes = 0;
    form(3, MIB / 16);
    const uint32_t end = fill(&stored);
    cr_expect_eq(run(HENGE_OP_DELETE, 0, end).done, end);
    REPLICAS_AWAIT(!has(0, "disks_full"));
    cr_expect_eq(run(HENGE_OP_PUT, 0, 10).done, 10);
}

Test(space, one_full_member_is_set_aside_and_still_votes) {
    form(3, MIB);
    run(HENGE_OP_PUT, 0, BURST);
    leave_free(1, 4);
    REPLICAS_AWAIT(stats_of(0).topology_members_down == 1);
    cr_expect_eq(run(HENGE_OP_PUT, BURST, 3 * BURST).done, 2 * BURST);
    const uint64_t epoch = status_of(0).epoch;
    replicas_run(30000);
    cr_expect_leq(status_of(0).epoch, epoch + 1, "at most a checkpoint follows");

    replicas_close(&replicas.members[2]);
    replicas_run(10000);
    cr_expect_eq(run(HENGE_OP_PUT, 0, BURST).full, BURST);
    cr_expect_eq(run(HENGE_OP_GET, 0, BURST).found, BURST);
    cr_expect_eq(run(HENGE_OP_DELETE, 0, 3 * BURST).done, 3 * BURST);
    start(2);
    REPLICAS_AWAIT(replicas_are_settled() && !has(0, "disks_full"));
}

/* The network has a delay, so deletions are in flight when the member's primaries move. */
static void delete_until_set_aside(void (*impair)(void)) {
    enum { KEYS = 1000 };
    replicas.link_bytes_per_s = UINT64_C(100) * MIB;
    replicas.stream_delay_ms = 50;
    value_bytes = 1;
    form(3, MIB);
    run(HENGE_OP_PUT, 0, KEYS);
    impair();
    for (uint32_t key = 0; stats_of(0).topology_members_down == 0; key++) {
        cr_assert_lt(key, KEYS, "no member was set aside");
        submit(HENGE_OP_DELETE, key);
        replicas_run(10);
    }
    REPLICAS_AWAIT(in_flight == 0);
    cr_expect_eq(tally.failed + tally.full, 0, "%u deletions have failed", tally.failed);
}

static void fill_one_disk(void) {
    leave_free(1, 4);
}

static void advertise_failing(void) {
    cr_assert_eq(henge_node_set_health(replicas.members[1].node, HENGE_FAILING), HENGE_OK);
}

Test(space, a_full_member_finishes_its_writes_when_it_is_set_aside) {
    delete_until_set_aside(fill_one_disk);
}

Test(space, a_failing_member_finishes_its_writes_when_it_is_set_aside) {
    delete_until_set_aside(advertise_failing);
}

Test(space, rewrites_of_missed_keys_leave_space_for_deletions) {
    form(3, MIB);
    leave_free(1, 2);
    REPLICAS_AWAIT(stats_of(0).topology_members_down == 1);
    run(HENGE_OP_PUT, 0, BURST);
    replicas_close(&replicas.members[2]);
    replicas_run(10000);
    for (uint32_t key = 0; key < BURST; key++) {
        submit(HENGE_OP_GET, key);
    }
    REPLICAS_AWAIT(in_flight == 0);
    cr_expect(tally.found > 0 && tally.failed > 0);
    cr_expect_eq(run(HENGE_OP_DELETE, 0, 10).done, 10);
}

Test(space, a_member_catches_up_on_deletions_although_the_puts_do_not_fit) {
    form(3, MIB);
    run(HENGE_OP_PUT, 0, 10);
    replicas.options.tombstone_age_s = UINT32_MAX;
    for (uint32_t i = 0; i < 3; i++) {
        replicas_close(&replicas.members[i]);
        start(i);
    }
    REPLICAS_AWAIT(replicas_are_settled());
    replicas_close(&replicas.members[2]);
    REPLICAS_AWAIT(stats_of(0).topology_members_down == 1);
    run(HENGE_OP_DELETE, 0, 10);
    run(HENGE_OP_PUT, 10, 2 * BURST);
    leave_free(2, 1);
    start(2);
    replicas_run(20000);
    for (uint32_t key = 0; key < 10; key++) {
        cr_expect(replicas_find(2, &key, sizeof(key))->is_deleted);
    }
    cr_expect_eq(stats_of(0).topology_members_catching_up, 1);
    disks[2].other_bytes = 0;
    REPLICAS_AWAIT(replicas_are_settled());
    cr_expect_eq(replicas_count(2), UINT64_C(2) * BURST);
}

Test(space, a_drain_that_would_not_fit_is_refused) {
    const struct henge_change drain = {
        .size_bytes = sizeof(drain), .kind = HENGE_CHANGE_DRAIN, .name = "m3"};
    struct henge_topology_plan plan = {.size_bytes = sizeof(plan)};
    char reason[HENGE_REASON_BYTES];
    form(4, MIB);
    struct henge_topology *topology = topology_of(0);
    run(HENGE_OP_PUT, 0, 3 * BURST);
    replicas_run(3000);
    cr_expect_eq(henge_topology_plan(topology, &drain, 1, &plan, reason, sizeof(reason)), HENGE_OK);
    run(HENGE_OP_PUT, 3 * BURST, 480);
    replicas_run(3000);
    cr_expect_eq(henge_topology_plan(topology, &drain, 1, &plan, reason, sizeof(reason)),
                 HENGE_REFUSED);
    cr_expect(strstr(reason, "lacks the disk space") != NULL, "%s", reason);
}

Test(space, a_join_waits_for_a_disk_that_is_large_enough) {
    form(3, MIB);
    run(HENGE_OP_PUT, 0, 3 * BURST);
    replicas_run(3000);
    add(3, MIB / 4);
    REPLICAS_AWAIT(has(1, "disk_space_low"));
    cr_expect_eq(replicas_count(3), 0);
    disks[3].capacity_bytes = MIB;
    REPLICAS_AWAIT(replicas_are_settled() && !has(1, "disk_space_low"));
}

Test(space, a_receiver_stops_before_its_reserve_and_the_change_is_undone) {
    replicas.options.stream_bytes_per_s = 50000;
    form(3, MIB);
    run(HENGE_OP_PUT, 0, 3 * BURST);
    add(3, MIB);
    REPLICAS_AWAIT(replicas_count(3) > 0);
    leave_free(3, 15);
    while (stats_of(0).topology_changes_pending > 0) {
        cr_assert(!has(3, "disks_full") && replicas.now_ms < 120000);
        replicas_run(100);
    }
    cr_expect_eq(stats_of(0).topology_members, 3);
    REPLICAS_AWAIT(replicas_count(3) == 0);
    replicas_run(20000);
    cr_expect(replicas_count(3) == 0 && has(0, "disk_space_low"));
}

static void grow_when_full(void) {
    uint32_t stored;
    form(3, MIB);
    const uint32_t end = fill(&stored);
    add(3, MIB);
    add(4, MIB);
    REPLICAS_AWAIT(replicas_are_settled() && !has(0, "disks_full"));
    cr_expect_eq(run(HENGE_OP_GET, 0, end).found, stored);
    cr_expect_eq(run(HENGE_OP_PUT, end, end + 10).done, 10);
}

Test(space, a_full_ring_grows) {
    grow_when_full();
}

Test(space, a_full_cluster_with_partitions_grows) {
    replicas.options.hash = henge_ring_hash;
    replicas.options.hash_id = 1;
    grow_when_full();
}

/* Returns the size of the largest value that the member's metadata accepts. */
static size_t metadata_capacity(uint32_t member) {
    char value[HENGE_METADATA_BYTES];
    size_t size = sizeof(value) - 1;
    memset(value, 'x', size);
    value[size] = '\0';
    while (henge_node_set_metadata(replicas.members[member].node, "a", value) != HENGE_OK) {
        value[--size] = '\0';
    }
    cr_assert_eq(henge_node_set_metadata(replicas.members[member].node, "a", NULL), HENGE_OK);
    return size;
}

Test(space, the_report_takes_no_metadata_from_the_application) {
    form(3, 0);
    replicas_run(5000);
    const size_t capacity = metadata_capacity(1);
    disks[1].capacity_bytes = MIB;
    replicas_run(5000);
    cr_expect_eq(metadata_capacity(1), capacity);
}

Test(space, a_full_member_that_catches_up_does_not_keep_pulling_values) {
    enum { MISSED = 2000 };
    form(3, UINT64_C(16) * MIB);
    replicas_run(8000);
    replicas_close(&replicas.members[2]);
    REPLICAS_AWAIT(status_of(0).down == 1);
    (void)run(HENGE_OP_PUT, 0, MISSED);
    leave_free(2, 2);
    start(2);
    replicas_run(10000);
    const uint64_t before = replicas_stats(2).stream_bytes_received;
    replicas_run(20000);
    cr_assert_lt(replicas_count(2), MISSED);
    const uint64_t bytes = replicas_stats(2).stream_bytes_received - before;
    cr_expect_lt(bytes, (uint64_t)MISSED * VALUE_BYTES, "%llu bytes", (unsigned long long)bytes);
}
