/* henge/load.h: latency, hot keys and the number of keys. */
#include "henge/load.h"
#include "replication/lib/replica/state/state.h"
#include "replication/tests/unit/replica/members.h"
#include <criterion/criterion.h>

TestSuite(load, .init = replicas_begin, .fini = replicas_end);

static uint32_t in_flight;

static void done(void *context, const struct henge_result *result) {
    (void)context;
    cr_assert_eq(result->outcome, HENGE_DONE);
    in_flight--;
}

static void start(uint32_t index, enum henge_operation_kind kind, const void *key, size_t bytes) {
    submit_to(index, (struct henge_operation){.kind = kind,
                                              .key = key,
                                              .key_bytes = bytes,
                                              .value = "value",
                                              .value_bytes = 5,
                                              .done = done});
    in_flight++;
}

static void run_on_keys(enum henge_operation_kind kind, uint32_t count) {
    for (uint32_t key = 0; key < count; key++) {
        start(0, kind, &key, sizeof(key));
    }
    REPLICAS_AWAIT(in_flight == 0);
}

static struct henge_load load_of(uint32_t index) {
    struct henge_load load = {.size_bytes = sizeof(load)};
    cr_assert_eq(henge_load_get(replicas.members[index].node, &load), HENGE_OK);
    return load;
}

static uint64_t count_of(const struct henge_durations *durations) {
    uint64_t count = 0;
    for (size_t i = 0; i < HENGE_DURATION_BUCKETS; i++) {
        count += durations->counts[i];
    }
    return count;
}

/* --- Latency --- */

Test(load, an_operation_counts_once_where_it_is_submitted_and_once_on_its_primary) {
    replicas_form(3, (uint32_t[]){2, 1, 3});
    run_on_keys(HENGE_OP_PUT, 300);
    run_on_keys(HENGE_OP_GET, 200);
    run_on_keys(HENGE_OP_DELETE, 100);
    uint64_t puts[3] = {0}, read_bytes = 0;
    for (uint32_t key = 0; key < 300; key++) {
        puts[replicas_primary(&key, sizeof(key))]++;
    }
    for (uint32_t i = 0; i < 3; i++) {
        const struct henge_load load = load_of(i);
        cr_expect_eq(count_of(&load.submitted[HENGE_LOAD_PUT]), i == 0 ? 300 : 0);
        cr_expect_eq(count_of(&load.submitted[HENGE_LOAD_GET]), i == 0 ? 200 : 0);
        cr_expect_eq(count_of(&load.submitted[HENGE_LOAD_DELETE]), i == 0 ? 100 : 0);
        cr_expect_eq(count_of(&load.executed[HENGE_LOAD_PUT]), puts[i]);
        cr_expect_eq(load.written_bytes, 5 * puts[i]);
        read_bytes += load.read_bytes;
    }
    cr_expect_eq(read_bytes, UINT64_C(5) * 200);
}

static void failed(void *context, const struct henge_result *result) {
    (void)context;
    cr_assert_neq(result->outcome, HENGE_DONE);
    in_flight--;
}

Test(load, operations_without_a_quorum_count_as_failures) {
    replicas_form(3, (uint32_t[]){1, 1, 1});
    run_on_keys(HENGE_OP_PUT, 30);
    const struct henge_load before = load_of(0);
    cr_expect_eq(before.submitted_failures[HENGE_LOAD_PUT], 0);
    replicas_close(&replicas.members[1]);
    replicas_close(&replicas.members[2]);
    for (uint32_t key = 0; key < 30; key++, in_flight++) {
        submit_to(0, (struct henge_operation){.kind = HENGE_OP_PUT,
                                              .key = &key,
                                              .key_bytes = sizeof(key),
                                              .value = "v",
                                              .value_bytes = 1,
                                              .done = failed});
    }
    REPLICAS_AWAIT(in_flight == 0);
    const struct henge_load load = load_of(0);
    cr_expect_eq(load.submitted_failures[HENGE_LOAD_PUT], 30);
    cr_expect_eq(count_of(&load.executed[HENGE_LOAD_PUT]) - load.executed_failures[HENGE_LOAD_PUT],
                 count_of(&before.executed[HENGE_LOAD_PUT]));
    cr_expect_eq(load.written_bytes, before.written_bytes);
}

Test(load, a_storage_that_blocks_the_poll_is_timed) {
    replicas.copies = 1;
    replicas_form(1, (uint32_t[]){1});
    run_on_keys(HENGE_OP_PUT, 1);
    replicas.members[0].tables[0].get_ms = 30;
    run_on_keys(HENGE_OP_GET, 1);
    const struct henge_load load = load_of(0);
    cr_expect_geq(load.executed[HENGE_LOAD_GET].sum_ns, 30 * NS_PER_MS);
    cr_expect_eq(load.submitted[HENGE_LOAD_GET].counts[8], 1, "the bucket from 25 to 50 ms");
}

Test(load, is_not_found_without_a_replica) {
    struct henge_load load = {0};
    replicas_form(3, (uint32_t[]){1, 1, 1});
    cr_expect_eq(henge_load_get(replicas.members[0].node, &load), HENGE_INVALID);
    replicas_close(&replicas.members[0]);
    load.size_bytes = sizeof(load);
    cr_expect_eq(henge_load_get(replicas.members[0].node, &load), HENGE_NOT_FOUND);
}

/* --- Hot keys --- */

/* Every 100 ms, it reads 200 different keys, and writes the hot one after every tenth. */
static void run_workload(const char *hot, size_t hot_bytes) {
    for (uint32_t step = 0; step < 55; step++) {
        for (uint32_t key = 200 * step; key < 200 * (step + 1); key++) {
            start(0, HENGE_OP_GET, &key, sizeof(key));
            if (hot != NULL && key % 10 == 0) {
                start(0, HENGE_OP_PUT, hot, hot_bytes);
            }
        }
        replicas_run(100);
    }
}

Test(load, a_hot_key_is_reported_by_its_primary_until_it_cools) {
    const char hot[200] = "hot\0key";
    replicas_form(3, (uint32_t[]){1, 1, 1});
    run_workload(hot, sizeof(hot));
    const uint32_t primary = replicas_primary(hot, sizeof(hot));
    for (uint32_t i = 0; i < 3; i++) {
        cr_assert_eq(load_of(i).hot_keys_count, i == primary);
    }
    const struct henge_hot_key found = load_of(primary).hot_keys[0];
    cr_expect_eq(found.key_bytes, sizeof(hot));
    cr_expect_arr_eq(found.key, hot, sizeof(found.key));
    cr_expect(found.operations_per_s > 170 && found.operations_per_s < 230);
    cr_expect_eq(found.writes_per_s, found.operations_per_s);
    replicas_run(11000);
    cr_expect_eq(load_of(primary).hot_keys_count, 0);
}

/* --- Keys --- */

static uint64_t storage_reads(void) {
    return replicas.members[0].tables[0].reads;
}

Test(load, few_keys_are_counted_and_an_idle_member_does_not_count_again) {
    replicas.options.tombstone_age_s = 20;
    replicas_form(3, (uint32_t[]){2, 1, 1});
    run_on_keys(HENGE_OP_PUT, 1000);
    cr_expect_eq(load_of(0).key_count, HENGE_KEYS_UNKNOWN);
    REPLICAS_AWAIT(load_of(0).key_count == HENGE_KEYS_COUNTED);
    cr_expect_eq(load_of(0).keys, 1000);
    run_on_keys(HENGE_OP_DELETE, 400);
    replicas_run(100);
    cr_expect_eq(load_of(0).key_count, HENGE_KEYS_ESTIMATED, "the count is outdated");
    REPLICAS_AWAIT(load_of(0).key_count == HENGE_KEYS_COUNTED);
    cr_expect_eq(load_of(0).keys, 600);
    REPLICAS_AWAIT(replicas_count(0) == 600);
    replicas_run(20000);
    const uint64_t reads = storage_reads();
    replicas_run(20000);
    cr_expect_eq(storage_reads(), reads);
}

/* A storage with about `keys` records, of which `live` in 1,024 are not tombstones. */
static struct synthetic {
    uint32_t index, shards, live;
    uint64_t keys, yielded;
} synthetics[16];

static void synthetic_scan(void *context, struct henge_storage_call *call, uint64_t first,
                           uint64_t last) {
    struct synthetic *own = context;
    const struct lane lane = lane_of(own->index, own->shards);
    const uint64_t gap = UINT64_MAX / own->keys / own->shards;
    /* A geometric part and a uniform one make the gaps vary about as much as real ones. */
    for (uint64_t hash = first, step;; hash += step) {
        const uint64_t random = hash64_pair(hash, 1);
        const struct henge_record record = {.hash = hash,
                                            .version = {1, 1},
                                            .key = &hash,
                                            .key_bytes = sizeof(hash),
                                            .is_deleted = random >> 54 >= own->live};
        own->yielded += lane_has(lane, hash);
        step = 1 + gap / 3 * (uint64_t)__builtin_ctzll(random | 1u << 20) * 2 +
               hash64_pair(hash, 2) % (2 * gap / 3);
        if ((lane_has(lane, hash) && !henge_storage_yield(call, &record)) || last - hash < step) {
            break;
        }
    }
    henge_storage_done(call, HENGE_OK);
}

static void use_synthetic_storages(uint32_t shards, uint64_t keys_per_shard, uint32_t live) {
    for (uint32_t i = 0; i < shards; i++) {
        struct henge_storage *engine = &replicas.members[0].replica->shards[i]->storage.engine;
        synthetics[i] =
            (struct synthetic){.index = i, .shards = shards, .live = live, .keys = keys_per_shard};
        engine->scan = synthetic_scan;
        engine->context = &synthetics[i];
    }
}

static void form_without_other_scans(uint32_t members, const uint32_t *shards) {
    replicas.options.repair_interval_s = replicas.options.tombstone_age_s = UINT32_MAX;
    replicas_form(members, shards);
    replicas_run(5000);
}

static double share_of_first_member(void) {
    const struct henge_shard *shard = replicas.members[0].replica->shards[0];
    uint32_t owned = 0;
    for (uint64_t i = 0; i < 1 << 16; i++) {
        owned += ring_has_owner(shard->view, HENGE_RING_CURRENT, i << 48, shard->self);
    }
    return owned / 65536.0;
}

Test(load, billions_of_keys_are_estimated_from_a_few_pages_of_the_ranges_that_it_owns) {
    enum { SHARDS = 8 };
    const uint64_t keys = UINT64_C(40) * 1000 * 1000 * 1000;
    form_without_other_scans(4, (uint32_t[]){SHARDS, 1, 1, 1});
    use_synthetic_storages(SHARDS, keys, 768);
    REPLICAS_AWAIT(load_of(0).key_count != HENGE_KEYS_UNKNOWN);
    const double expected = 0.75 * SHARDS * (double)keys * share_of_first_member();
    const double ratio = (double)load_of(0).keys / expected;
    cr_expect_eq(load_of(0).key_count, HENGE_KEYS_ESTIMATED);
    cr_expect(ratio > 0.98 && ratio < 1.02, "the estimate is %f times the truth", ratio);
    cr_expect_lt(synthetics[0].yielded, 200000);
}

Test(load, tombstones_do_not_spoil_the_estimate) {
    enum { RECORDS = 1 << 30, LIVE = 64 };
    form_without_other_scans(3, (uint32_t[]){1, 1, 1});
    use_synthetic_storages(1, RECORDS, LIVE);
    REPLICAS_AWAIT(load_of(0).key_count != HENGE_KEYS_UNKNOWN);
    const double ratio = (double)load_of(0).keys / (RECORDS / 1024.0 * LIVE);
    cr_expect(ratio > 0.98 && ratio < 1.02, "the estimate is %f times the truth", ratio);
}

Test(load, a_few_keys_among_many_tombstones_are_counted) {
    replicas.copies = 1;
    form_without_other_scans(1, (uint32_t[]){1});
    use_synthetic_storages(1, 200000, 1);
    REPLICAS_AWAIT(load_of(0).key_count != HENGE_KEYS_UNKNOWN);
    cr_expect_eq(load_of(0).key_count, HENGE_KEYS_COUNTED);
    cr_expect(load_of(0).keys > 150 && load_of(0).keys < 250);
}

static uint64_t own_hash(const void *key, size_t key_bytes) {
    return henge_ring_hash(key, key_bytes) + 1;
}

Test(load, many_keys_with_the_applications_hash_are_counted_slowly) {
    replicas.options.hash = own_hash;
    replicas.options.hash_id = 7;
    form_without_other_scans(3, (uint32_t[]){1, 1, 1});
    run_on_keys(HENGE_OP_PUT, 2000);
    REPLICAS_AWAIT(load_of(1).key_count == HENGE_KEYS_COUNTED);
    cr_expect_eq(load_of(1).keys, 2000);
    replicas_run(5000);
    use_synthetic_storages(1, 350000, 1024);
    (void)load_of(0);
    replicas_run(25000);
    cr_expect_eq(load_of(0).key_count, HENGE_KEYS_UNKNOWN);
    cr_expect(synthetics[0].yielded > 250000 && synthetics[0].yielded < 310000);
    REPLICAS_AWAIT(load_of(0).key_count == HENGE_KEYS_COUNTED);
    cr_expect(load_of(0).keys > 346000 && load_of(0).keys < 354000);
}

Test(load, a_failed_scan_makes_the_keys_unknown_and_is_not_repeated_soon) {
    form_without_other_scans(3, (uint32_t[]){1, 1, 1});
    REPLICAS_AWAIT(load_of(0).key_count == HENGE_KEYS_COUNTED);
    replicas.members[0].tables[0].fails_scans = true;
    run_on_keys(HENGE_OP_PUT, 10);
    REPLICAS_AWAIT(load_of(0).key_count == HENGE_KEYS_UNKNOWN);
    replicas.members[0].tables[0].fails_scans = false;
    replicas_run(30000);
    cr_expect_eq(load_of(0).key_count, HENGE_KEYS_UNKNOWN);
    cr_expect_eq(replicas_stats(0).storage_errors, 1);
}
