/* A key hash that the application supplies. */
#include "replication/bench/common/ordered.h"
#include "replication/lib/replica/requests/requests.h"
#include "replication/tests/unit/replica/members.h"
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>

TestSuite(hash, .init = replicas_begin, .fini = replicas_end);

enum { GROUP_BITS = 4, KEYS = 200 };

/* The first byte of a key is its group. */
static uint64_t grouping_hash(const void *key, size_t key_bytes) {
    return (uint64_t)(*(const uint8_t *)key) << (64 - GROUP_BITS) |
           henge_ring_hash(key, key_bytes) >> GROUP_BITS;
}

static void use_hash(uint32_t id) {
    replicas.options = (struct henge_replica_options){0};
    if (id != 0) {
        replicas.options.hash = grouping_hash;
        replicas.options.hash_id = id;
        replicas.options.partitions_max = 1 << GROUP_BITS;
    }
}

static void count_success(void *remaining, const struct henge_result *result) {
    cr_assert_eq(result->outcome, HENGE_DONE);
    --*(uint32_t *)remaining;
}

static void count_existing(void *remaining, const struct henge_result *result) {
    cr_assert(result->existed);
    count_success(remaining, result);
}

static void run_on_all_keys(uint32_t index, enum henge_operation_kind kind) {
    static uint32_t remaining; /* decremented by the callbacks */
    remaining = KEYS;
    for (uint32_t i = 0; i < KEYS; i++) {
        const uint8_t key[] = {(uint8_t)(i % (1 << GROUP_BITS)), (uint8_t)i};
        submit_to(index, (struct henge_operation){.kind = kind,
                                                  .key = key,
                                                  .key_bytes = sizeof(key),
                                                  .done = kind == HENGE_OP_PUT ? count_success
                                                                               : count_existing,
                                                  .context = &remaining});
    }
    REPLICAS_AWAIT(remaining == 0);
}

Test(hash, invalid_options) {
    const struct henge_replica_options cases[] = {
        {.hash = grouping_hash},
        {.hash_id = 1},
        {.partitions_max = 16},
        {.hash = grouping_hash, .hash_id = 1, .partitions_max = 24},
        {.hash = grouping_hash, .hash_id = 1, .partitions_max = 1 << 17}};
    struct replica_member *member = replicas_add(0, 1);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        replicas.options = cases[i];
        cr_expect_eq(replicas_open(member, 1), HENGE_INVALID, "case %zu", i);
    }
}

Test(hash, a_join_moves_whole_groups) {
    use_hash(7);
    replicas_form(3, (uint32_t[]){1, 2, 3});
    run_on_all_keys(0, HENGE_OP_PUT);
    cr_assert_eq(replicas_open(replicas_add(3, 1), 1), HENGE_OK);
    REPLICAS_AWAIT(status_of(0).members == 4 && replicas_are_settled());
    cr_expect_eq(status_of(0).partitions, 1 << GROUP_BITS);
    run_on_all_keys(3, HENGE_OP_EXISTS);

    const struct table *table = replicas.members[3].tables;
    uint32_t by_group[1 << GROUP_BITS] = {0};
    for (size_t i = 0; i < 1 << TABLE_BUCKET_BITS; i++) {
        for (const struct row *row = table->buckets[i]; row != NULL; row = row->next) {
            cr_assert_eq(row->record.hash, grouping_hash(row->bytes, row->record.key_bytes));
            by_group[row->bytes[0]]++;
        }
    }
    cr_expect(table->count > 0 && table->count < KEYS);
    for (size_t i = 0; i < 1 << GROUP_BITS; i++) {
        cr_expect(by_group[i] == 0 || by_group[i] >= KEYS >> GROUP_BITS, "group %zu is split", i);
    }
}

/* A conversion would connect each shard to nearly every member. */
Test(hash, empty_members_have_partitions_from_the_first_epoch) {
    use_hash(7);
    replicas_form(5, (uint32_t[]){2, 2, 2, 2, 2});
    cr_expect_eq(status_of(0).partitions, 1 << GROUP_BITS);
    for (uint32_t i = 0; i < 5; i++) {
        cr_expect_eq(replicas_stats(i).fetches_full, 0);
    }
    run_on_all_keys(0, HENGE_OP_PUT);
    run_on_all_keys(4, HENGE_OP_EXISTS);
}

/* A record without partitions has no key hash, so every member would reject it. */
Test(hash, the_initial_conversion_cannot_be_aborted) {
    const struct henge_change change = {.size_bytes = sizeof(change), .kind = HENGE_CHANGE_ABORT};
    uint64_t id;
    use_hash(7);
    for (uint32_t i = 0; i < 5; i++) {
        replicas.init_members = i < 4 ? 5 : 0; /* the last one might have been loaded just now */
        cr_assert_eq(replicas_open(replicas_add(i, 1), 1), HENGE_OK);
        replicas_run(i < 4 ? 100 : 0);                   /* in which it finds its storage empty */
        replicas.members[i].tables->fails_scans = i < 4; /* stalls the conversion */
    }
    REPLICAS_AWAIT(status_of(0).epoch != 0);
    cr_assert_eq(status_of(0).partitions, 0);
    cr_assert_eq(henge_topology_change(topology_of(0), 0, &change, 1, 0, &id, NULL, 0), HENGE_OK);
    replicas_run(2000);
    for (uint32_t i = 0; i < 5; i++) {
        replicas.members[i].tables->fails_scans = false;
    }
    REPLICAS_AWAIT(status_of(0).partitions != 0 && replicas_are_settled());
    run_on_all_keys(0, HENGE_OP_PUT);
}

Test(hash, a_member_cannot_change_it) {
    struct replica_member *member = &replicas.members[1];
    use_hash(7);
    replicas_form(3, (uint32_t[]){1, 1, 1});
    run_on_all_keys(0, HENGE_OP_PUT);
    replicas_close(member);
    for (uint32_t id = 0; id < 2; id++) {
        use_hash(id);
        cr_assert_eq(replicas_open(member, 1), HENGE_CONFLICT);
        cr_expect(strstr(member->reason, "key hash 7") != NULL, "%s", member->reason);
    }
    use_hash(7);
    cr_assert_eq(replicas_open(member, 1), HENGE_OK, "%s", member->reason);
    run_on_all_keys(1, HENGE_OP_EXISTS);
}

Test(hash, initialization_waits_until_the_members_agree) {
    replicas.init_members = 3;
    for (uint32_t i = 0; i < 3; i++) {
        use_hash(i == 1 ? 7 : 0);
        cr_assert_eq(replicas_open(replicas_add(i, 1), 1), HENGE_OK);
    }
    replicas_run(20000);
    cr_assert_eq(status_of(0).epoch, 0);
    replicas_close(&replicas.members[1]);
    cr_assert_eq(replicas_open(&replicas.members[1], 1), HENGE_OK);
    REPLICAS_AWAIT(replicas_are_settled());
    cr_expect_eq(status_of(0).partitions, 0);
}

static uint64_t hash_of_first_byte(const void *key, size_t key_bytes) {
    return henge_ring_hash(key, key_bytes > 0);
}

/* As in kv, the top bits come from a part of the key, and the others from all of it. */
static uint64_t tagged_hash(const void *key, size_t key_bytes) {
    return hash_of_first_byte(key, key_bytes) << 50 |
           (henge_ring_hash(key, key_bytes) & UINT64_MAX >> 14);
}

static uint32_t longest_chain(const struct henge_shard *shard) {
    uint32_t longest = 0;
    for (size_t i = 0; i < QUEUE_BUCKETS; i++) {
        uint32_t length = 0;
        for (const struct key_queue *queue = shard->queues.buckets[i]; queue != NULL;
             queue = queue->next_in_bucket) {
            length++;
        }
        longest = length > longest ? length : longest;
    }
    return longest;
}

Test(hash, the_keys_in_flight_are_spread_over_their_table) {
    uint64_t (*const hashes[])(const void *, size_t) = {hash_of_first_byte, tagged_hash,
                                                        henge_ring_hash};
    for (uint32_t i = 0; i < 3; i++) {
        struct replica_member *member = replicas_add(i, 1);
        struct ordered *engine = ordered_create();
        member->storages[0] = ordered_storage(engine);
        replicas.options = (struct henge_replica_options){.hash = hashes[i], .hash_id = 1};
        cr_assert_eq(replicas_open(member, 1), HENGE_OK);
        for (uint32_t number = 0; number < 1000; number++) {
            const uint32_t key[] = {0, number};
            submit_to(i, (struct henge_operation){
                             .key = key, .key_bytes = sizeof(key), .done = count_success});
        }
        cr_expect_leq(longest_chain(henge_replica_shard(member->replica, 0)), 8, "hash %u", i);
        replicas_close(member);
        ordered_destroy(engine);
    }
}
