/* Repair and moving ranges, with more keys than fit in a page. */
#include "tests/unit/replica/members.h"
#include <criterion/criterion.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

TestSuite(streaming, .init = replicas_begin, .fini = replicas_end);

static uint32_t keys_per_hash = 1;

/* The linker's --wrap option dictates these names. NOLINTBEGIN(cert-dcl51-cpp) */
uint64_t __real_henge_ring_hash(const void *key, size_t key_bytes);
uint64_t __wrap_henge_ring_hash(const void *key, size_t key_bytes);
/* NOLINTEND(cert-dcl51-cpp) */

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

Test(streaming, repair_sends_bytes_in_proportion_to_the_difference) {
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

Test(streaming, more_keys_with_one_hash_than_fit_in_a_page) {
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

static void ignore_result(void *context, const struct henge_result *result) {
    (void)context;
    (void)result;
}

/* Returns the records that member 0 has repaired in a second. */
static uint64_t repair_for_a_second(bool has_requests) {
    const struct henge_operation put = {.size_bytes = sizeof(put),
                                        .kind = HENGE_OP_PUT,
                                        .key = "busy",
                                        .key_bytes = sizeof("busy"),
                                        .done = ignore_result};
    struct henge_shard *source = henge_replica_shard(replicas.members[1].replica, 0);
    const uint64_t before = replicas_stats(0).records_repaired;
    for (const uint64_t end_ms = replicas.now_ms + 1000; replicas.now_ms < end_ms;) {
        cr_assert(!has_requests || henge_shard_submit(source, &put) == HENGE_OK);
        replicas_run(100);
    }
    return replicas_stats(0).records_repaired - before;
}

/* The source's disk can read 1,000 records a second, which is far below the budget. */
Test(streaming, a_slow_source_leaves_most_of_its_time_to_requests) {
    enum { KEYS = 6000 };
    replicas.copies = 2;
    replicas_form(2, (uint32_t[]){1, 1});
    for (uint32_t key = 0; key < KEYS; key++) {
        store(1, key, 1, 1000);
    }
    replicas.members[1].tables[0].get_ms = 1;
    henge_replica_repair(replicas.members[0].replica);
    (void)repair_for_a_second(true);
    uint64_t busy = 0;
    for (uint32_t i = 0; i < 5; i++) {
        busy += repair_for_a_second(true);
    }
    cr_expect(busy >= 500 && busy <= 2000, "%" PRIu64 " records in 5 s", busy);
    (void)repair_for_a_second(false);
    const uint64_t idle = repair_for_a_second(false);
    cr_expect(idle >= 500, "%" PRIu64 " records in 1 s", idle);
    REPLICAS_AWAIT(replicas_stats(0).repairs_pending == 0);
    expect_identical(KEYS);
}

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
