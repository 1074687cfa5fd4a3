/* Records that a storage had before it was replicated are adopted or refused, but never erased. */
#include "replication/tests/unit/replica/members.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(existing, .init = replicas_begin, .fini = replicas_end);

enum { KEYS = 3000, MEMBERS = 5, COPIES = 3, LATE = 1 };

static void store(uint32_t index, uint32_t key) {
    replicas_store(index,
                   (struct henge_record){.version = {0, 1}, .key = &key, .key_bytes = sizeof(key)});
}

static void load(uint32_t index, uint32_t first_key) {
    for (uint32_t key = first_key; key < first_key + KEYS; key++) {
        store(index, key);
    }
}

static void add_all(void) {
    replicas.init_members = MEMBERS;
    for (uint32_t i = 0; i < MEMBERS; i++) {
        (void)replicas_add(i, 1 + i % 3);
    }
}

static void start(uint32_t index) {
    struct replica_member *member = &replicas.members[index];
    cr_assert_eq(replicas_open(member, member->shards), HENGE_OK, "%s", member->reason);
}

static void start_all(void) {
    for (uint32_t i = 0; i < MEMBERS; i++) {
        start(i);
    }
}

/* Once the members have dropped what they do not own, every key must be on all of its owners. */
static void expect_replicated(uint32_t members) {
    REPLICAS_AWAIT(replicas_are_settled());
    replicas_run(3000);
    for (uint32_t key = 0; key < KEYS; key++) {
        uint32_t copies = 0;
        for (uint32_t i = 0; i < members; i++) {
            copies += replicas_find(i, &key, sizeof(key)) != NULL;
        }
        cr_assert_eq(copies, COPIES, "key %u has %u copies", key, copies);
    }
}

Test(existing, one_loaded_member_fills_the_others) {
    add_all();
    load(1, 0);
    start_all();
    expect_replicated(MEMBERS);
}

Test(existing, a_member_may_be_loaded_while_it_waits_for_the_others) {
    add_all();
    start(0);
    replicas_run(1000);
    load(0, 0);
    replicas_run(3000);
    for (uint32_t i = 1; i < MEMBERS; i++) {
        start(i);
    }
    expect_replicated(MEMBERS);
}

/* Polls the member here, because replicas_run would abort when it fails. */
static void expect_refusal(uint32_t index) {
    struct henge_replica *replica = replicas.members[index].replica;
    uint64_t next_ns;
    replicas.members[index].replica = NULL;
    REPLICAS_AWAIT(henge_shard_poll(henge_replica_shard(replica, 0), replicas.now_ms * 1000000,
                                    &next_ns) == HENGE_CONFLICT);
    cr_expect(strstr(henge_replica_reason(replica), "joining would erase") != NULL);
    replicas_run(3000);
    henge_replica_destroy(replica);
}

/* Returns once the coordinator has taken all members for empty, and before LATE knows that. */
static void init_as_empty(uint32_t members) {
    replicas.options = (struct henge_replica_options){.hash = henge_ring_hash, .hash_id = 1};
    replicas.init_members = members;
    for (uint32_t i = 0; i + 1 < members; i++) {
        (void)replicas_add(i, 1);
        start(i);
    }
    replicas_run(2000);
    struct henge_replica *replica = replicas.members[LATE].replica;
    replicas.members[LATE].replica = NULL;
    (void)replicas_add(members - 1, 1);
    start(members - 1);
    REPLICAS_AWAIT(status_of(0).epoch != 0);
    replicas.members[LATE].replica = replica;
}

Test(existing, records_that_the_first_epoch_has_missed_are_not_erased) {
    init_as_empty(MEMBERS);
    load(LATE, 0);
    expect_refusal(LATE);
    start(LATE);
    expect_refusal(LATE);
    cr_expect_eq(replicas_count(LATE), KEYS);
    replicas_lose_all(LATE);
    start(LATE);
    REPLICAS_AWAIT(replicas_are_settled());
}

Test(existing, missed_records_are_accepted_if_the_member_owns_them) {
    init_as_empty(COPIES);
    load(LATE, 0);
    REPLICAS_AWAIT(replicas_are_settled());
    henge_replica_repair(replicas.members[0].replica);
    henge_replica_repair(replicas.members[2].replica);
    REPLICAS_AWAIT(replicas_count(0) == KEYS && replicas_count(2) == KEYS);
}

Test(existing, with_partitions_and_a_restart_before_the_first_epoch) {
    replicas.options = (struct henge_replica_options){.hash = henge_ring_hash, .hash_id = 1};
    add_all();
    load(2, 0);
    start(2);
    replicas_run(2000);
    replicas_close(&replicas.members[2]);
    start_all();
    expect_replicated(MEMBERS);
    cr_expect_gt(status_of(0).partitions, 0);
}

Test(existing, identical_copies_also_if_one_arrives_late) {
    add_all();
    for (uint32_t i = 0; i < MEMBERS; i++) {
        load(i, 0);
    }
    start_all();
    REPLICAS_AWAIT(status_of(0).epoch != 0);
    (void)replicas_add(MEMBERS, 1);
    load(MEMBERS, 0);
    start(MEMBERS);
    expect_replicated(MEMBERS + 1);
}

Test(existing, records_that_are_on_their_owners_stay_there) {
    struct henge_reader *reader;
    const struct henge_view *view;
    struct henge_route route;
    add_all();
    replicas_run(5000);
    for (uint32_t i = 0; i < MEMBERS; i++) {
        cr_assert_eq(henge_reader_create(replicas.members[i].node, "test", &reader), HENGE_OK);
        henge_reader_begin(reader, &view);
        for (uint32_t key = 0; key < KEYS; key++) {
            const uint64_t hash = henge_ring_hash(&key, sizeof(key));
            cr_assert_eq(henge_view_route(view, hash, COPIES, &route), HENGE_OK);
            if (henge_route_has(&route, henge_view_self(view))) {
                store(i, key);
            }
        }
        henge_reader_end(reader);
        henge_reader_destroy(reader);
    }
    start_all();
    expect_replicated(MEMBERS);
    cr_expect_eq(replicas_stats(0).fetches_full, 0);
}

Test(existing, different_records_prevent_the_initialization) {
    add_all();
    load(0, 0);
    load(3, KEYS - 1);
    start_all();
    replicas_run(20000);
    cr_assert_eq(status_of(0).epoch, 0);
    cr_assert(replicas_count(0) == KEYS && replicas_count(3) == KEYS);
    replicas_close(&replicas.members[3]);
    replicas_lose_all(3);
    start(3);
    expect_replicated(MEMBERS);
}

Test(existing, copies_that_differ_in_one_value_prevent_the_initialization) {
    const uint32_t key = KEYS;
    struct henge_record record = {
        .version = {0, 1}, .key = &key, .key_bytes = sizeof(key), .value = "old", .value_bytes = 3};
    add_all();
    load(0, 0);
    load(1, 0);
    replicas_store(0, record);
    record.value = "new";
    replicas_store(1, record);
    replicas.members[1].tables[0].fails_gets = true;
    start_all();
    replicas_run(500);
    replicas.members[1].tables[0].fails_gets = false;
    replicas_run(20000);
    cr_assert_eq(status_of(0).epoch, 0);

    replicas_close(&replicas.members[0]);
    replicas_lose(0, &key, sizeof(key));
    replicas_store(0, record);
    start(0);
    expect_replicated(MEMBERS);
}

Test(existing, a_loaded_member_cannot_join_however_often_it_restarts) {
    replicas_form(3, (uint32_t[]){1, 1, 1});
    (void)replicas_add(3, 1);
    load(3, 0);
    for (uint32_t attempt = 0; attempt < 3; attempt++) {
        start(3);
        expect_refusal(3);
    }
    cr_expect_eq(replicas_count(3), KEYS);
    cr_expect(replicas_are_settled() && status_of(0).members == 3);
}

Test(existing, an_empty_member_follows_the_replica_count_of_the_coordinator) {
    add_all();
    for (uint32_t i = 0; i < MEMBERS; i++) {
        replicas.copies = i < 3 ? MEMBERS : COPIES;
        start(i);
    }
    REPLICAS_AWAIT(replicas_are_settled());
    cr_expect_eq(status_of(4).replicas, MEMBERS);
}

Test(existing, summing_them_up_does_not_wait_for_the_budget) {
    enum { BUDGET = 200000, CHARGED_MS = 1000LL * KEYS * 256 / BUDGET };
    replicas.options.stream_bytes_per_s = BUDGET;
    replicas.copies = replicas.init_members = 1;
    const struct table *table = replicas_add(0, 1)->tables;
    load(0, 0);
    start(0);
    REPLICAS_AWAIT(table->scanned > 1);
    replicas_run(CHARGED_MS / 2);
    cr_expect_geq(table->scanned, KEYS);
    REPLICAS_AWAIT(replicas_are_settled());
    cr_expect_eq(replicas_count(0), KEYS);
}
