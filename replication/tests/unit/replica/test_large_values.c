/* Small operations next to large values, on slow links and disks. */
#include "replication/tests/unit/replica/members.h"
#include <criterion/criterion.h>

enum { VALUE_BYTES = 9 << 20, TIMEOUT_MS = 20000 };

struct outcome {
    bool has_ended;
    enum henge_outcome outcome;
};

static uint8_t value[VALUE_BYTES];

static void begin(void) {
    replicas_begin();
    replicas.options.value_bytes_max = VALUE_BYTES;
    replicas.options.memory_bytes_max = 512 << 20;
}

TestSuite(large_values, .init = begin, .fini = replicas_end);

static void done(void *context, const struct henge_result *result) {
    *(struct outcome *)context = (struct outcome){true, result->outcome};
}

/* Returns a new key whose primary is the first member. */
static uint32_t next_key(void) {
    static uint32_t key;
    do {
        key++;
    } while (replicas_primary(&key, sizeof(key)) != 0);
    return key;
}

static void submit(enum henge_operation_kind kind, uint32_t key, size_t bytes, uint32_t timeout_ms,
                   struct outcome *outcome) {
    submit_to(0, (struct henge_operation){.kind = kind,
                                          .key = &key,
                                          .key_bytes = sizeof(key),
                                          .value = value,
                                          .value_bytes = bytes,
                                          .timeout_ms = timeout_ms,
                                          .done = done,
                                          .context = outcome});
}

/* Returns how many simulated milliseconds a small operation takes. */
static uint64_t execute(enum henge_operation_kind kind, uint32_t key) {
    struct outcome outcome = {0};
    const uint64_t began_ms = replicas.now_ms;
    submit(kind, key, 8, TIMEOUT_MS, &outcome);
    REPLICAS_AWAIT(outcome.has_ended);
    cr_assert_eq(outcome.outcome, HENGE_DONE);
    return replicas.now_ms - began_ms;
}

/* A value takes this long to reach both other owners. A message always waits for the simulated
 * network's window, which is about a quarter of that. */
static void form_on_slow_links(uint32_t transfer_ms) {
    replicas.link_bytes_per_s = UINT64_C(2000) * VALUE_BYTES / transfer_ms;
    replicas_form(3, (uint32_t[]){1, 1, 1});
}

Test(large_values, do_not_delay_small_operations_on_a_slow_link) {
    enum { TRANSFER_MS = 2000 };
    struct outcome large = {0};
    form_on_slow_links(TRANSFER_MS);
    const uint32_t key = next_key();
    (void)execute(HENGE_OP_PUT, key);
    submit(HENGE_OP_PUT, next_key(), VALUE_BYTES, TIMEOUT_MS, &large);
    replicas_run(20);
    cr_expect_lt(execute(HENGE_OP_GET, key), TRANSFER_MS / 3);
    cr_expect_lt(execute(HENGE_OP_PUT, key), TRANSFER_MS / 3);
    cr_expect_not(large.has_ended);
    REPLICAS_AWAIT(large.has_ended);
    cr_assert_eq(large.outcome, HENGE_DONE);
}

static uint32_t updates;

static uint32_t only_read(void *context, struct henge_update *update) {
    (void)context;
    (void)update;
    updates++;
    return 0;
}

/* Each may take milliseconds, so the shard must get to its other work in between. */
Test(large_values, are_shown_to_few_updates_in_one_poll) {
    enum { UPDATES = 40 };
    struct outcome outcomes[UPDATES] = {{0}};
    replicas.options.update = only_read;
    replicas_form(3, (uint32_t[]){1, 1, 1});
    const uint32_t key = next_key();
    submit(HENGE_OP_PUT, key, VALUE_BYTES, TIMEOUT_MS, &outcomes[0]);
    REPLICAS_AWAIT(outcomes[0].has_ended);
    for (uint32_t i = 0; i < UPDATES; i++) {
        submit(HENGE_OP_UPDATE, key, 0, TIMEOUT_MS, &outcomes[i]);
    }
    uint64_t next_ns;
    struct henge_shard *shard = henge_replica_shard(replicas.members[0].replica, 0);
    cr_assert_eq(henge_shard_poll(shard, replicas.now_ms * 1000000, &next_ns), HENGE_OK);
    cr_expect(updates > 0 && updates <= 12, "%u", updates);
    REPLICAS_AWAIT(outcomes[UPDATES - 1].has_ended);
    cr_expect_eq(updates, UPDATES);
}

Test(large_values, delay_a_small_put_by_at_most_one_sync) {
    enum { WRITERS = 4, SYNC_MS = 200 };
    struct outcome large[WRITERS] = {0};
    replicas_form(3, (uint32_t[]){1, 1, 1});
    for (uint32_t i = 0; i < 3; i++) {
        replicas.members[i].tables[0].bytes_per_ms = VALUE_BYTES / SYNC_MS;
    }
    for (uint32_t i = 0; i < WRITERS; i++) {
        submit(HENGE_OP_PUT, next_key(), VALUE_BYTES, TIMEOUT_MS, &large[i]);
    }
    for (uint32_t i = 0; i < WRITERS; i++) {
        while (!large[i].has_ended) {
            cr_assert_lt(execute(HENGE_OP_PUT, next_key()), SYNC_MS * 3 / 2);
        }
        cr_assert_eq(large[i].outcome, HENGE_DONE);
    }
}

/* The deletion overtakes the value, but the removal of its tombstone must not. */
Test(large_values, that_arrive_late_do_not_outlive_a_deletion) {
    enum { TRANSFER_MS = 10000 };
    struct outcome large = {0};
    replicas.options.tombstone_age_s = 1;
    form_on_slow_links(TRANSFER_MS);
    const uint32_t key = next_key();
    submit(HENGE_OP_PUT, key, VALUE_BYTES, 300, &large);
    REPLICAS_AWAIT(large.has_ended);
    cr_assert_eq(large.outcome, HENGE_IN_DOUBT);
    cr_assert_lt(execute(HENGE_OP_DELETE, key), TRANSFER_MS / 3);
    replicas_run(UINT64_C(2) * TRANSFER_MS);
    REPLICAS_AWAIT(replicas_count(0) + replicas_count(1) + replicas_count(2) == 0);
}

/* --- Values that are not copied --- */

static void expect_stored(uint32_t key, size_t bytes, uint8_t filler) {
    memset(value, filler, bytes);
    for (uint32_t i = 0; i < 3; i++) {
        const struct henge_record *record;
        REPLICAS_AWAIT((record = replicas_find(i, &key, sizeof(key))) != NULL &&
                       record->value_bytes == bytes);
        cr_expect_arr_eq(record->value, value, bytes, "key %u on member %u", key, i);
    }
}

Test(large_values, share_a_merge_with_small_ones) {
    static const size_t sizes[] = {8, 65535, 65536, 1, 100001, 0, 1000000, 3};
    enum { COUNT = sizeof(sizes) / sizeof(sizes[0]) };
    struct outcome outcomes[COUNT] = {0};
    uint32_t keys[COUNT];
    replicas_form(3, (uint32_t[]){1, 1, 1});
    for (uint32_t i = 0; i < COUNT; i++) {
        memset(value, (int)i + 1, sizes[i]);
        keys[i] = next_key();
        submit(HENGE_OP_PUT, keys[i], sizes[i], TIMEOUT_MS, &outcomes[i]);
    }
    for (uint32_t i = 0; i < COUNT; i++) {
        REPLICAS_AWAIT(outcomes[i].has_ended);
        cr_assert_eq(outcomes[i].outcome, HENGE_DONE);
        expect_stored(keys[i], sizes[i], (uint8_t)(i + 1));
    }
}

Test(large_values, are_replaced_by_a_later_put_of_their_batch) {
    struct outcome outcomes[2] = {0};
    replicas_form(3, (uint32_t[]){1, 1, 1});
    const uint32_t key = next_key();
    for (uint8_t i = 0; i < 2; i++) {
        memset(value, i + 1, 200000);
        submit(HENGE_OP_PUT, key, 200000 - i, TIMEOUT_MS, &outcomes[i]);
    }
    REPLICAS_AWAIT(outcomes[1].has_ended);
    expect_stored(key, 200000 - 1, 2);
}
