/* Repair and moving ranges, with more keys than fit in a page. */
#include "base/min_max.h"
#include "replication/lib/replica/state/state.h"
#include "tests/support/tier.h"
#include "replication/tests/unit/replica/members.h"
#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

TestSuite(streaming, .init = replicas_begin, .fini = replicas_end);

static uint32_t keys_per_hash = 1;

/* The linker's --wrap option dictates these names. */
uint64_t __real_henge_ring_hash(const void *key, size_t key_bytes);
uint64_t __wrap_henge_ring_hash(const void *key, size_t key_bytes);

/* A key is a number of four bytes. */
uint64_t __wrap_henge_ring_hash(const void *key, size_t key_bytes) {
    uint32_t number;
    if (key_bytes != sizeof(number)) {
        return __real_henge_ring_hash(key, key_bytes);
    }
    memcpy(&number, key, sizeof(number));
    number /= keys_per_hash;
    return __real_henge_ring_hash(&number, sizeof(number));
}

static void store(uint32_t member, uint32_t key, uint64_t version, size_t value_bytes) {
    static const uint8_t value[1000];
    replicas_store(member, (struct henge_record){.version = {1, version},
                                                 .key = &key,
                                                 .key_bytes = sizeof(key),
                                                 .value = value,
                                                 .value_bytes = value_bytes});
}

static void load(uint32_t keys, size_t value_bytes) {
    for (uint32_t i = 0; i < 3 * keys; i++) {
        store(i / keys, i % keys, 1, value_bytes);
    }
}

/* Returns the bytes that all members have sent for it. */
static uint64_t repair(uint32_t member) {
    uint64_t bytes = 0;
    for (uint32_t i = 0; i < 3; i++) {
        bytes -= replicas_stats(i).stream_bytes_sent;
    }
    henge_replica_repair(replicas.members[member].replica);
    REPLICAS_AWAIT(replicas_stats(member).repairs_pending == 0);
    for (uint32_t i = 0; i < 3; i++) {
        bytes += replicas_stats(i).stream_bytes_sent;
    }
    return bytes;
}

static void expect_identical(uint32_t keys) {
    uint32_t different = 0;
    for (uint32_t key = 0; key < keys; key++) {
        const struct henge_record *own = replicas_find(0, &key, sizeof(key));
        const struct henge_record *other = replicas_find(1, &key, sizeof(key));
        different += own == NULL || own->version.low != other->version.low ||
                     own->value_bytes != other->value_bytes;
    }
    cr_expect_eq(different, 0);
}

Test(streaming, repair_sends_bytes_in_proportion_to_the_difference, TIER_CI) {
    enum { KEYS = 100000, VALUE_BYTES = 100, DATA_BYTES = KEYS * (4 + VALUE_BYTES) };
    static const uint32_t losses[] = {0, KEYS / 10000, KEYS / 100};
    uint64_t sent[3];
    replicas_form(3, (uint32_t[]){2, 1, 4});
    load(KEYS, VALUE_BYTES);
    for (uint32_t i = 0; i < 3; i++) {
        const uint64_t repaired = replicas_stats(0).records_repaired;
        for (uint32_t key = 0; key < losses[i]; key++) {
            replicas_lose(0, &key, sizeof(key));
        }
        sent[i] = repair(0);
        cr_expect_eq(replicas_count(0), KEYS);
        cr_expect_eq(replicas_stats(0).records_repaired - repaired, losses[i]);
        printf("repair of %u lost keys out of %d (%d bytes): %" PRIu64 " bytes sent\n", losses[i],
               KEYS, DATA_BYTES, sent[i]);
        /* A lost key costs its value, its neighbors' versions and at most its page's digests. */
        cr_expect(sent[i] <= sent[0] + (uint64_t)losses[i] * (losses[i] < 100 ? 2500 : 1000));
    }
    expect_identical(KEYS);
    cr_expect(sent[0] < DATA_BYTES / 200 && sent[0] < sent[1] && 10 * sent[1] < sent[2]);
    cr_expect_eq(replicas_stats(0).read_rounds + replicas_stats(0).repair_failures, 0);
}

Test(streaming, repair_replaces_old_versions) {
    enum { KEYS = 5000 };
    replicas_form(3, (uint32_t[]){1, 3, 2});
    replicas_run(5000); /* until the floors are up, so that only the pass repairs the records */
    load(KEYS, 10);
    for (uint32_t key = 0; key < KEYS; key += 100) {
        store(1, key, 2, 20);
    }
    (void)repair(0);
    expect_identical(KEYS);
    cr_expect_eq(replicas_stats(0).records_repaired, KEYS / 100);
}

static uint64_t count_all(void) {
    return replicas_count(0) + replicas_count(1) + replicas_count(2) + replicas_count(3);
}

/* Every page ends among keys with one hash, and with the larger number one hash exceeds a page. */
static void move_colliding_keys(uint32_t count) {
    enum { KEYS = 30000 };
    keys_per_hash = count;
    replicas_form(3, (uint32_t[]){1, 1, 2});
    load(KEYS, 10);
    for (uint32_t key = 0; key < KEYS; key += 7) {
        replicas_lose(0, &key, sizeof(key));
    }
    (void)repair(0);
    expect_identical(KEYS);
    replicas.options.stream_bytes_per_s = UINT64_MAX;
    cr_assert_eq(replicas_open(replicas_add(3, 1), 1), HENGE_OK);
    REPLICAS_AWAIT(replicas_are_settled());
    replicas_run(3000);
    cr_expect(replicas_count(3) > 0 && count_all() == UINT64_C(3) * KEYS, "%" PRIu64, count_all());
}

Test(streaming, keys_with_one_hash_stay_together) {
    enum { KEYS_PER_HASH = 37 };
    replicas.config.vnodes = 1;
    move_colliding_keys(KEYS_PER_HASH);
}

Test(streaming, more_keys_with_one_hash_than_fit_in_a_page, TIER_CI_SANITIZED_LONG) {
    move_colliding_keys(1100);
}

/* Returns the bytes per second that the new member receives. */
static uint64_t measure_rate(uint64_t budget) {
    enum { SECONDS = 4 };
    henge_replica_set_stream_rate(replicas.members[3].replica, budget);
    replicas_run(1000);
    const uint64_t before = replicas_stats(3).stream_bytes_received;
    replicas_run(SECONDS * UINT64_C(1000));
    cr_assert(!replicas_are_settled());
    return (replicas_stats(3).stream_bytes_received - before) / SECONDS;
}

Test(streaming, a_join_follows_the_budget) {
    enum { KEYS = 20000, BUDGET = 500000 };
    replicas_form(3, (uint32_t[]){1, 2, 4});
    load(KEYS, 1000);
    replicas.options.stream_bytes_per_s = BUDGET;
    cr_assert_eq(replicas_open(replicas_add(3, 2), 2), HENGE_OK);
    REPLICAS_AWAIT(replicas_stats(3).records_fetched > 0);
    for (uint64_t budget = BUDGET; budget <= UINT64_C(2) * BUDGET; budget *= 2) {
        const uint64_t rate = measure_rate(budget);
        cr_expect(rate >= budget / 10 * 9 && rate <= budget / 10 * 11, "%" PRIu64 " of %" PRIu64,
                  rate, budget);
    }
    henge_replica_set_stream_rate(replicas.members[3].replica, 0);
    REPLICAS_AWAIT(replicas_are_settled() && count_all() == UINT64_C(3) * KEYS);
}

/* A source that lacks the latest epoch rejects requests in the same way. */
Test(streaming, a_joiner_waits_briefly_for_the_source_in_its_zone) {
    replicas.init_members = 3;
    for (uint32_t i = 0; i < 3; i++) {
        (void)snprintf(replicas.config.zone, sizeof(replicas.config.zone), "z%u", i);
        cr_assert_eq(replicas_open(replicas_add(i, 1), 1), HENGE_OK);
    }
    REPLICAS_AWAIT(replicas_are_settled());
    load(2000, 1000);
    cr_assert_eq(replicas_open(replicas_add(3, 1), 1), HENGE_OK); /* in the zone of member 2 */
    replicas.members[2].tables[0].fails_scans = true;
    REPLICAS_AWAIT(replicas_stats(3).stream_bytes_sent > 0);
    replicas_run(300);
    replicas.members[2].tables[0].fails_scans = false;
    REPLICAS_AWAIT(replicas_count(3) > 0 && replicas_are_settled());
    const uint64_t near = replicas_stats(2).stream_bytes_sent;
    const uint64_t far = replicas_stats(0).stream_bytes_sent + replicas_stats(1).stream_bytes_sent;
    cr_expect(far < near / 30, "%" PRIu64 " and %" PRIu64, far, near);
}

Test(streaming, a_source_follows_its_budget) {
    enum { KEYS = 4000, BUDGET = 500000 };
    replicas.copies = 2;
    replicas_form(2, (uint32_t[]){1, 2});
    for (uint32_t key = 0; key < KEYS; key++) {
        store(1, key, 1, 1000);
    }
    henge_replica_set_stream_rate(replicas.members[1].replica, BUDGET);
    const uint64_t begun_ms = replicas.now_ms;
    henge_replica_repair(replicas.members[0].replica);
    REPLICAS_AWAIT(replicas_stats(0).repairs_pending == 0);
    const uint64_t rate = replicas_stats(1).stream_bytes_sent * 1000 / (replicas.now_ms - begun_ms);
    cr_expect(rate <= (uint64_t)BUDGET / 10 * 11, "%" PRIu64, rate);
    expect_identical(KEYS);
}

enum { LARGE_VALUE_BYTES = 512 << 10 };

static void store_large(uint32_t member, uint32_t keys, size_t value_bytes) {
    static const uint8_t value[LARGE_VALUE_BYTES];
    for (uint32_t key = 0; key < keys; key++) {
        replicas_store(member, (struct henge_record){.version = {1, 1},
                                                     .key = &key,
                                                     .key_bytes = sizeof(key),
                                                     .value = value,
                                                     .value_bytes = value_bytes});
    }
}

Test(streaming, waiting_work_follows_a_new_rate_immediately) {
    replicas_form(3, (uint32_t[]){1, 1, 1});
    for (uint32_t i = 0; i < 3; i++) {
        store_large(i, 40, LARGE_VALUE_BYTES);
    }
    replicas.options.stream_bytes_per_s = 1; /* each value then takes 8 minutes */
    cr_assert_eq(replicas_open(replicas_add(3, 1), 1), HENGE_OK);
    for (uint32_t i = 0; i < 3; i++) {
        henge_replica_set_stream_rate(replicas.members[i].replica, 1);
    }
    REPLICAS_AWAIT(replicas_stats(3).records_fetched > 0);
    replicas_run(30000);
    cr_assert(replicas_stats(3).records_fetched <= 3);
    for (uint32_t i = 0; i < 4; i++) {
        henge_replica_set_stream_rate(replicas.members[i].replica, 0);
    }
    replicas_run(2000);
    cr_expect(replicas_are_settled());
}

/* Each of member 0's shards is about to ask member 1's only shard for large values. */
static void ask_from_many_shards(void) {
    replicas.copies = 2;
    replicas_form(2, (uint32_t[]){32, 1});
    store_large(1, 128, LARGE_VALUE_BYTES);
    henge_replica_repair(replicas.members[0].replica);
}

Test(streaming, pages_take_a_small_part_of_the_memory_however_many_are_requested) {
    enum { MEMORY_BYTES = 32 << 20 };
    replicas.options.memory_bytes_max = MEMORY_BYTES;
    replicas.options.stream_bytes_per_s = UINT64_MAX;
    ask_from_many_shards();
    replicas.members[1].tables[0].load_ms = 30;
    const struct henge_shard *source = henge_replica_shard(replicas.members[1].replica, 0);
    uint64_t most = 0;
    REPLICAS_AWAIT((most = max_of(most, blocks_held(&source->blocks)), replicas_count(0) == 128));
    cr_expect(most < MEMORY_BYTES / 8, "%" PRIu64 " bytes", most);
    cr_expect_eq(replicas_stats(0).repair_failures, 0);
}

Test(streaming, a_request_that_has_timed_out_is_not_served) {
    ask_from_many_shards();
    REPLICAS_AWAIT(replicas_stats(0).records_repaired > 0);
    henge_replica_set_stream_rate(replicas.members[1].replica, 1);
    replicas_run(1000);
    const struct henge_shard *source = henge_replica_shard(replicas.members[1].replica, 0);
    const uint64_t sent = replicas_stats(1).stream_bytes_sent;
    cr_assert(source->servings_bytes > 0);
    replicas.members[0].is_blocked = true;
    replicas_run(11000);
    cr_expect_eq(source->servings_bytes, 0);
    henge_replica_set_stream_rate(replicas.members[1].replica, 0);
    replicas_run(1000);
    cr_expect(replicas_stats(1).stream_bytes_sent - sent < LARGE_VALUE_BYTES);
}

/* --- Pacing by latency --- */

enum { PACED_BUDGET = 16 << 20, PACED_VALUE_BYTES = 256 << 10, PACED_KEYS = 64, STEP_MS = 10 };

/* The disks sync at a fixed interval, and at a longer one while the pages exceed some rate. */
struct disks {
    uint64_t sync_ms, busy_sync_ms, bytes_per_s;
};

static void ignore_result(void *context, const struct henge_result *result) {
    (void)context;
    (void)result;
}

static void form_for_pacing(uint32_t count) {
    replicas.options.stream_bytes_per_s = PACED_BUDGET;
    replicas.copies = count;
    replicas_form(count, (uint32_t[]){1, 1, 1});
    store_large(1, PACED_KEYS, PACED_VALUE_BYTES);
}

/* Keeps member 0 busy copying from member 1. */
static void keep_repairing(void) {
    if (replicas_stats(0).repairs_pending == 0) {
        replicas_lose_all(0);
        henge_replica_repair(replicas.members[0].replica);
    }
}

/* Submits puts to the source, unless `disks` is NULL. Returns the bytes per second that it sent. */
static uint64_t run_paced(uint64_t seconds, bool repairs, const struct disks *disks) {
    const uint64_t before = replicas_stats(1).stream_bytes_sent;
    uint64_t recent_bytes = 0;
    for (uint64_t ms = 0; ms < seconds * 1000; ms += STEP_MS) {
        const uint64_t sent = replicas_stats(1).stream_bytes_sent;
        if (repairs) {
            keep_repairing();
        }
        for (uint8_t i = 0; disks != NULL && i < 2; i++) {
            const uint8_t key[] = {i, (uint8_t)(ms / STEP_MS % 50)};
            submit_to(1, (struct henge_operation){.kind = HENGE_OP_PUT,
                                                  .key = key,
                                                  .key_bytes = sizeof(key),
                                                  .done = ignore_result});
            const bool is_busy = 4 * recent_bytes > disks->bytes_per_s;
            replicas.members[1].tables[0].holds_syncs =
                ms % (is_busy ? disks->busy_sync_ms : disks->sync_ms) != 0;
        }
        replicas_run(STEP_MS);
        /* About a quarter of a second's worth. */
        recent_bytes += replicas_stats(1).stream_bytes_sent - sent - recent_bytes / 25;
    }
    replicas.members[1].tables[0].holds_syncs = false;
    return (replicas_stats(1).stream_bytes_sent - before) / seconds;
}

static void expect_rate(uint64_t rate, uint64_t low, uint64_t high) {
    cr_expect(rate >= low && rate <= high, "%" PRIu64 " bytes/s", rate);
}

Test(streaming, pages_that_do_not_delay_requests_get_the_whole_budget) {
    const struct disks disks = {20, 20, 0};
    form_for_pacing(2);
    (void)run_paced(2, false, &disks);
    (void)run_paced(4, true, &disks);
    expect_rate(run_paced(2, true, &disks), PACED_BUDGET - PACED_BUDGET / 5,
                PACED_BUDGET + PACED_BUDGET / 10);
}

Test(streaming, a_source_finds_the_rate_that_requests_tolerate) {
    const struct disks disks = {20, 100, PACED_BUDGET / 4};
    form_for_pacing(2);
    (void)run_paced(2, false, &disks);
    (void)run_paced(2, true, &disks);
    expect_rate(run_paced(8, true, &disks), PACED_BUDGET / 8, PACED_BUDGET / 4);
    (void)run_paced(1, true, NULL);
    expect_rate(run_paced(1, true, NULL), PACED_BUDGET - PACED_BUDGET / 5,
                PACED_BUDGET + PACED_BUDGET / 10);
}

Test(streaming, a_lasting_overload_holds_pages_at_the_floor_only_for_a_while, TIER_CI) {
    const struct disks overloaded = {200, 200, 0};
    form_for_pacing(2);
    (void)run_paced(2, false, &(struct disks){10, 10, 0});
    expect_rate(run_paced(3, true, &overloaded), PACED_BUDGET / 20, PACED_BUDGET / 12);
    (void)run_paced(30, true, &overloaded);
    expect_rate(run_paced(2, true, &overloaded), PACED_BUDGET / 2,
                PACED_BUDGET + PACED_BUDGET / 10);
}

Test(streaming, the_floor_is_higher_while_a_copy_is_missing) {
    form_for_pacing(3);
    replicas_close(&replicas.members[2]);
    REPLICAS_AWAIT(status_of(1).down == 1);
    (void)run_paced(3, false, &(struct disks){10, 10, 0});
    expect_rate(run_paced(3, true, &(struct disks){200, 200, 0}), PACED_BUDGET / 5,
                PACED_BUDGET / 3);
}

static uint64_t slowest_ms;

static void note_latency(void *submitted_ms, const struct henge_result *result) {
    const uint64_t ms = replicas.now_ms - *(const uint64_t *)submitted_ms;
    cr_assert_eq(result->outcome, HENGE_DONE);
    slowest_ms = ms > slowest_ms ? ms : slowest_ms;
}

/* Returns the records that member 0 has repaired in a second. */
static uint64_t repair_for_a_second(bool has_requests) {
    static uint64_t submitted_ms;
    const uint64_t before = replicas_stats(0).records_repaired;
    for (const uint64_t end_ms = replicas.now_ms + 1000; replicas.now_ms < end_ms;) {
        submitted_ms = replicas.now_ms;
        if (has_requests) {
            submit_to(1, (struct henge_operation){.kind = HENGE_OP_PUT,
                                                  .key = "busy",
                                                  .key_bytes = sizeof("busy"),
                                                  .done = note_latency,
                                                  .context = &submitted_ms});
        }
        replicas_run(100);
    }
    return replicas_stats(0).records_repaired - before;
}

/* The source's disk can read 1,000 records a second, which is far below the budget. */
Test(streaming, a_slow_source_serves_requests_between_its_reads) {
    enum { KEYS = 12000 };
    replicas.copies = 2;
    replicas_form(2, (uint32_t[]){1, 1});
    for (uint32_t key = 0; key < KEYS; key++) {
        store(1, key, 1, 1000);
    }
    replicas.members[1].tables[0].get_ms = 1;
    henge_replica_repair(replicas.members[0].replica);
    for (uint32_t i = 0; i < 7; i++) { /* so few requests open the throttle slowly */
        (void)repair_for_a_second(true);
    }
    uint64_t busy = 0;
    for (uint32_t i = 0; i < 5; i++) {
        busy += repair_for_a_second(true);
    }
    cr_expect(busy >= 500, "%" PRIu64 " records in 5 s", busy);
    cr_expect(slowest_ms <= UINT64_C(2) * STEP_MS, "a put took %" PRIu64 " ms", slowest_ms);
    (void)repair_for_a_second(false);
    const uint64_t reads = replicas.members[1].tables[0].reads;
    (void)repair_for_a_second(false);
    cr_expect_geq(replicas.members[1].tables[0].reads - reads, 500, "it rests while it is idle");
    REPLICAS_AWAIT(replicas_stats(0).repairs_pending == 0);
    expect_identical(KEYS);
}

/* --- Progress --- */

static void join_slowly(void) {
    replicas.options.stream_bytes_per_s = 256 << 10;
    replicas_form(3, (uint32_t[]){1, 1, 2});
    load(8000, 1000);
    cr_assert_eq(replicas_open(replicas_add(3, 2), 2), HENGE_OK);
}

Test(streaming, other_members_see_the_bytes_of_a_join_and_when_it_will_end) {
    struct henge_roster_member joiner = {.size_bytes = sizeof(joiner)};
    join_slowly();
    REPLICAS_AWAIT(status_of(1).change_epoch != 0);
    cr_expect(status_of(1).moved_bytes == 0 && status_of(1).remaining_ms == 0);
    REPLICAS_AWAIT(status_of(1).progress >= 0.5);
    const struct henge_topology_status half = status_of(1);
    const uint64_t half_ms = replicas.now_ms;
    const uint64_t received = replicas_stats(3).stream_bytes_received;
    cr_expect(half.moved_bytes <= received && half.moved_bytes > received / 4 * 3,
              "%" PRIu64 " of %" PRIu64, half.moved_bytes, received);
    cr_assert_eq(henge_topology_member_at(topology_of(1), 3, &joiner), HENGE_OK);
    cr_expect_eq(joiner.fetched_bytes, half.moved_bytes);
    REPLICAS_AWAIT(status_of(1).change_epoch == 0);
    const uint64_t actual_ms = replicas.now_ms - half_ms;
    cr_expect(half.remaining_ms > actual_ms / 3 * 2 && half.remaining_ms < actual_ms / 2 * 3,
              "estimated %" PRIu64 " ms, took %" PRIu64, half.remaining_ms, actual_ms);
    cr_expect(status_of(1).moved_bytes == 0 && status_of(1).remaining_ms == 0);
}

Test(streaming, a_join_completes_if_the_metadata_has_no_space_for_its_bytes) {
    char filler[HENGE_METADATA_BYTES] = "";
    join_slowly();
    REPLICAS_AWAIT(status_of(1).change_epoch != 0);
    replicas_run(100);
    struct henge_node *node = replicas.members[3].node;
    size_t length = 0;
    do {
        filler[length++] = 'x';
    } while (henge_node_set_metadata(node, "filler", filler) == HENGE_OK);
    filler[length - 5] = '\0'; /* enough for the other fields to grow */
    cr_assert_eq(henge_node_set_metadata(node, "filler", filler), HENGE_OK);
    REPLICAS_AWAIT(status_of(1).progress >= 0.5);
    cr_expect_eq(status_of(1).moved_bytes, 0);
    REPLICAS_AWAIT(replicas_are_settled());
}

/* Requests a batch of changes on member 3. */
static void request(size_t count, const enum henge_change_kind *kinds, const char *const *names) {
    struct henge_topology *topology = topology_of(3);
    struct henge_change changes[4];
    uint64_t id;
    for (size_t i = 0; i < count; i++) {
        changes[i] = (struct henge_change){
            .size_bytes = sizeof(changes[i]), .kind = kinds[i], .name = names[i]};
    }
    cr_assert_eq(henge_topology_change(topology, 0, changes, count, 0, &id, NULL, 0), HENGE_OK);
    replicas_run(5000);
}

Test(streaming, leftovers_do_not_stand_in_for_a_range_that_has_lost_all_its_copies) {
    replicas_form(4, (uint32_t[]){1, 1, 1, 2});
    request(1, (enum henge_change_kind[]){HENGE_CHANGE_DRAIN}, (const char *[]){"m3"});
    for (uint32_t key = 0; key < 100; key++) {
        store(3, key, 1, 10);
    }
    for (uint32_t member = 0; member < 3; member++) {
        replicas_close(&replicas.members[member]);
    }
    replicas_run(10000);
    request(4,
            (enum henge_change_kind[]){HENGE_CHANGE_RECOVER, HENGE_CHANGE_LOST, HENGE_CHANGE_LOST,
                                       HENGE_CHANGE_LOST},
            (const char *[]){NULL, "m0", "m1", "m2"});
    cr_assert_eq(replicas_count(3), 100);
    request(1, (enum henge_change_kind[]){HENGE_CHANGE_JOIN}, (const char *[]){"m3"});
    for (uint32_t member = 4; member < 6; member++) {
        cr_assert_eq(replicas_open(replicas_add(member, 1), 1), HENGE_OK);
    }
    REPLICAS_AWAIT(replicas_are_settled());
    cr_expect_eq(replicas_count(3), 0);
}
