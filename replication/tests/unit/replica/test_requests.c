/* Operations at the limits: sizes, memory, disk space and the number of shards. */
#include "replication/tests/support/replicas.h"
#include "tests/support/tier.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(requests, .init = replicas_begin, .fini = replicas_end);

enum { COMMAND_SET, COMMAND_REPLY, COMMAND_INCREMENT };
enum { KEYS = 12 }; /* enough for every member to be a primary */

static uint8_t bytes[1 << 16];
static struct henge_result last;
static uint32_t last_number, outcomes[HENGE_IN_DOUBT + 1], in_flight;

/* The argument of SET and REPLY is the number of bytes. */
static uint32_t update(void *context, struct henge_update *input) {
    uint32_t number = 0;
    (void)context;
    if (input->command == COMMAND_INCREMENT) {
        memcpy(&number, input->value != NULL ? input->value : bytes, sizeof(number));
        number++;
        henge_update_set(input, &number, sizeof(number));
        return 0;
    }
    memcpy(&number, input->argument, sizeof(number));
    henge_update_set(input, bytes, input->command == COMMAND_SET ? number : 1);
    henge_update_reply(input, bytes, input->command == COMMAND_REPLY ? number : 0);
    return 0;
}

static void done(void *context, const struct henge_result *result) {
    (void)context;
    last = *result;
    last_number = 0;
    if (result->value_bytes >= sizeof(last_number)) {
        memcpy(&last_number, result->value, sizeof(last_number));
    }
    outcomes[result->outcome]++;
    in_flight--;
}

static enum henge_status submit(uint32_t member, uint32_t shard, struct henge_operation operation) {
    operation.size_bytes = sizeof(operation);
    operation.done = done;
    const enum henge_status status = henge_shard_submit(
        henge_replica_shard(replicas.members[member].replica, shard), &operation);
    in_flight += status == HENGE_OK;
    return status;
}

static struct henge_operation on(const uint32_t *key, enum henge_operation_kind kind,
                                 const void *value, size_t value_bytes) {
    return (struct henge_operation){.kind = kind,
                                    .key = key,
                                    .key_bytes = sizeof(*key),
                                    .value = value,
                                    .value_bytes = value_bytes};
}

static struct henge_result execute(uint32_t member, struct henge_operation operation) {
    cr_assert_eq(submit(member, 0, operation), HENGE_OK);
    REPLICAS_AWAIT(in_flight == 0);
    return last;
}

static struct henge_result run_command(uint32_t key, uint32_t command, uint32_t number) {
    struct henge_operation operation = on(&key, HENGE_OP_UPDATE, &number, sizeof(number));
    operation.command = command;
    return execute(0, operation);
}

static void expect_not_executed(struct henge_result result, enum henge_status status) {
    cr_assert(result.outcome == HENGE_NOT_EXECUTED && result.status == status, "%d, %s",
              result.outcome, henge_status_text(result.status));
}

Test(requests, oversized_keys_and_values) {
    replicas.options = (struct henge_replica_options){.key_bytes_max = 100, .value_bytes_max = 200};
    replicas_form(3, (uint32_t[]){1, 2, 1});
    struct henge_operation put = {
        .kind = HENGE_OP_PUT, .key = bytes, .key_bytes = 101, .value = bytes, .value_bytes = 200};
    cr_expect_eq(submit(0, 0, put), HENGE_INVALID);
    put.key_bytes = 100;
    put.value_bytes = 201;
    cr_expect_eq(submit(0, 0, put), HENGE_INVALID);
    put.value_bytes = 200;
    cr_expect_eq(execute(0, put).outcome, HENGE_DONE);
    put.kind = HENGE_OP_GET;
    cr_expect_eq(execute(1, put).value_bytes, 200);
    put.kind = (enum henge_operation_kind)UINT8_MAX;
    cr_expect_eq(submit(0, 0, put), HENGE_INVALID);
}

Test(requests, an_empty_key_and_an_empty_value) {
    replicas_form(3, (uint32_t[]){1, 2, 1});
    cr_expect_eq(execute(0, (struct henge_operation){.kind = HENGE_OP_PUT}).outcome, HENGE_DONE);
    for (uint32_t member = 0; member < 3; member++) {
        const struct henge_result result = execute(member, (struct henge_operation){0});
        cr_expect(result.existed && result.value != NULL && result.value_bytes == 0);
    }
}

Test(requests, oversized_results_of_an_update) {
    replicas.options = (struct henge_replica_options){.value_bytes_max = 200, .update = update};
    replicas_form(3, (uint32_t[]){1, 2, 1});
    for (uint32_t key = 0; key < KEYS; key++) {
        cr_expect_eq(run_command(key, COMMAND_REPLY, 200).value_bytes, 200);
        cr_expect_eq(run_command(key, COMMAND_SET, 200).outcome, HENGE_DONE);
        expect_not_executed(run_command(key, COMMAND_SET, 201), HENGE_INVALID);
        expect_not_executed(run_command(key, COMMAND_REPLY, 201), HENGE_INVALID);
        cr_expect_eq(execute(1, on(&key, HENGE_OP_GET, NULL, 0)).value_bytes, 200);
    }
}

Test(requests, the_limits_of_the_primary_apply) {
    replicas.options.value_bytes_max = 200;
    replicas_form(3, (uint32_t[]){1, 1, 1});
    replicas.options.value_bytes_max = 0;
    cr_assert_eq(replicas_open(replicas_add(3, 1), 1), HENGE_OK);
    REPLICAS_AWAIT(replicas_are_settled());
    for (uint32_t key = 0; key < KEYS; key++) {
        const bool is_done = execute(3, on(&key, HENGE_OP_PUT, bytes, 201)).outcome == HENGE_DONE;
        cr_expect_eq(last.status, is_done ? HENGE_OK : HENGE_INVALID);
        cr_expect_eq(execute(3, on(&key, HENGE_OP_EXISTS, NULL, 0)).existed, is_done);
        expect_not_executed(run_command(key, COMMAND_SET, 1), HENGE_UNSUPPORTED);
    }
    cr_expect(outcomes[HENGE_NOT_EXECUTED] > KEYS && outcomes[HENGE_IN_DOUBT] == 0);
}

static void set_tables(bool is_full, bool holds_syncs) {
    for (uint32_t i = 0; i < 3; i++) {
        for (uint32_t shard = 0; shard < replicas.members[i].shards; shard++) {
            replicas.members[i].tables[shard].is_full = is_full;
            replicas.members[i].tables[shard].holds_syncs = holds_syncs;
        }
    }
}

Test(requests, a_flood_meets_backpressure, TIER_CI) {
    enum { MEMORY_BYTES = 16 << 20, VALUE_BYTES = 4000, FLOOD_KEYS = 12000 };
    replicas.options = (struct henge_replica_options){.value_bytes_max = VALUE_BYTES,
                                                      .memory_bytes_max = MEMORY_BYTES};
    replicas_form(3, (uint32_t[]){1, 1, 1});
    uint32_t key = 0, rejections = 0;
    for (uint32_t tick = 0; key < FLOOD_KEYS || in_flight > 0; tick++) {
        cr_assert(tick < 10000);
        set_tables(false, tick < 50);
        for (uint32_t member = 0; member < 3; member++) {
            enum henge_status status = HENGE_OK;
            while (key < FLOOD_KEYS && status == HENGE_OK) {
                memcpy(bytes, &key, sizeof(key));
                status = submit(member, 0, on(&key, HENGE_OP_PUT, bytes, VALUE_BYTES));
                key += status == HENGE_OK;
            }
            cr_assert(status == HENGE_OK || status == HENGE_FULL);
            rejections += status == HENGE_FULL;
            cr_assert(replicas_stats(member).memory_bytes <= MEMORY_BYTES);
        }
        cr_assert(tick >= 50 || key < FLOOD_KEYS / 2, "%u are accepted without a sync", key);
        replicas_run(10);
    }
    cr_expect_eq(outcomes[HENGE_DONE], FLOOD_KEYS, "%u not executed, %u in doubt",
                 outcomes[HENGE_NOT_EXECUTED], outcomes[HENGE_IN_DOUBT]);
    for (uint32_t member = 0; member < 3; member++) {
        rejections -= (uint32_t)replicas_stats(member).operations_rejected;
        /* An owner that was too busy for a write gets it by repair. */
        REPLICAS_AWAIT(replicas_count(member) == FLOOD_KEYS);
        cr_expect(replicas_stats(member).memory_bytes < MEMORY_BYTES / 4);
    }
    cr_expect_eq(rejections, 0);
    for (key = 0; key < FLOOD_KEYS; key++) {
        replicas_require(memcmp(replicas_find(key % 3, &key, 4)->value, &key, 4) == 0, "a value");
    }
}

Test(requests, one_full_disk_is_survived) {
    replicas_form(3, (uint32_t[]){1, 1, 1});
    replicas.members[1].tables[0].is_full = true;
    for (uint32_t key = 0; key < KEYS; key++) {
        (void)execute(0, on(&key, HENGE_OP_PUT, &key, sizeof(key)));
    }
    replicas_run(5000); /* for its primaries to move */
    for (uint32_t key = 0; key < KEYS; key++) {
        cr_expect_eq(execute(1, on(&key, HENGE_OP_PUT, &key, sizeof(key))).outcome, HENGE_DONE);
    }
    replicas.members[1].tables[0].is_full = false;
    REPLICAS_AWAIT(replicas_are_settled() && replicas_count(1) == KEYS);
}

Test(requests, full_disks_fail_writes_and_lose_nothing) {
    replicas.options.update = update;
    replicas_form(3, (uint32_t[]){1, 2, 1});
    for (uint32_t key = 0; key < KEYS; key++) {
        cr_assert_eq(run_command(key, COMMAND_INCREMENT, 0).outcome, HENGE_DONE);
    }
    set_tables(true, false);
    for (uint32_t i = 0; i < 2 * KEYS; i++) {
        const uint32_t key = i / 2;
        cr_expect(run_command(key, COMMAND_INCREMENT, 0).outcome != HENGE_DONE);
        cr_expect_eq(last.status, HENGE_FULL);
        cr_expect(execute(2, on(&key, HENGE_OP_GET, NULL, 0)).outcome == HENGE_DONE &&
                      last_number == 1,
                  "%u: %s", i, henge_status_text(last.status));
    }
    set_tables(false, false);
    for (uint32_t key = 0; key < KEYS; key++) {
        cr_expect_eq(run_command(key, COMMAND_INCREMENT, 0).outcome, HENGE_DONE);
        cr_expect(execute(1, on(&key, HENGE_OP_GET, NULL, 0)).existed && last_number == 2);
    }
}

/* Its engine has no `discard`, so it could not have reported the loss. */
Test(requests, a_read_finds_a_record_that_the_primary_has_silently_lost) {
    replicas_form(3, (uint32_t[]){1, 3, 2});
    for (uint32_t key = 0; key < KEYS; key++) {
        cr_assert_eq(execute(0, on(&key, HENGE_OP_PUT, &key, 4)).outcome, HENGE_DONE);
    }
    replicas_run(5000);
    for (uint32_t key = 0; key < KEYS; key++) {
        const uint32_t primary = replicas_primary(&key, sizeof(key));
        replicas_lose(primary, &key, sizeof(key));
        cr_expect(execute(1, on(&key, HENGE_OP_GET, NULL, 0)).existed && last_number == key);
        cr_expect_not_null(replicas_find(primary, &key, sizeof(key)));
    }
}

Test(requests, the_most_shards_need_no_tuning, TIER_CI) {
    enum { MANY_KEYS = 1024 };
    replicas_form(3, (uint32_t[]){HENGE_SHARDS_MAX, 3, 1});
    for (uint32_t key = 0; key < MANY_KEYS; key++) {
        const uint32_t shard = henge_shard_of(henge_ring_hash(&key, sizeof(key)), HENGE_SHARDS_MAX);
        cr_assert_eq(submit(0, shard ^ key % 2, on(&key, HENGE_OP_PUT, &key, 4)), HENGE_OK);
    }
    REPLICAS_AWAIT(in_flight == 0 && replicas_count(0) == MANY_KEYS);
    cr_expect_eq(outcomes[HENGE_DONE], MANY_KEYS);
    for (uint32_t key = 0; key < KEYS; key++) {
        cr_expect(execute(2, on(&key, HENGE_OP_GET, NULL, 0)).existed && last_number == key);
    }
    /* Every shard repairs from shards with other boundaries. */
    replicas_lose_all(0);
    henge_replica_repair(replicas.members[0].replica);
    REPLICAS_AWAIT(replicas_stats(0).repairs_pending == 0);
    cr_expect_eq(replicas_count(0), MANY_KEYS);
}

static void expect_all_done(uint32_t count) {
    REPLICAS_AWAIT(in_flight == 0);
    cr_expect(outcomes[HENGE_DONE] == count, "%u of %u", outcomes[HENGE_DONE], count);
    outcomes[HENGE_DONE] = 0;
}

/* In both cases, the results together are several times the memory of a shard. */
Test(requests, large_results_of_one_key_and_of_many, TIER_CI) {
    enum { COUNT = 800 };
    static const uint32_t size = sizeof(bytes);
    replicas.options.update = update;
    replicas.options.value_bytes_max = size;
    replicas.options.memory_bytes_max = 1;
    replicas_form(3, (uint32_t[]){1, 1, 1});
    for (uint32_t member = 0; member < 3; member++) {
        for (uint32_t i = 0, key = 0; i < COUNT; i++) {
            struct henge_operation operation = on(&key, HENGE_OP_UPDATE, &size, sizeof(size));
            operation.command = COMMAND_REPLY;
            cr_assert_eq(submit(member, 0, operation), HENGE_OK);
        }
        expect_all_done(COUNT);
    }
    for (uint32_t round = 0; round < 2; round++) { /* the second also has to load the values */
        for (uint32_t key = 0; key < 2 * COUNT; key++) {
            cr_assert_eq(submit(key % 3, 0, on(&key, HENGE_OP_UPDATE, &size, sizeof(size))),
                         HENGE_OK);
        }
        expect_all_done(2 * COUNT);
    }
}

static bool can_read_all(void) {
    bool can = true;
    for (uint32_t key = 0; key < KEYS; key++) {
        can &= execute(0, on(&key, HENGE_OP_GET, NULL, 0)).outcome == HENGE_DONE;
    }
    return can;
}

Test(requests, a_member_that_cannot_read_stays_aside_until_it_can) {
    replicas_form(3, (uint32_t[]){1, 1, 1});
    for (uint32_t key = 0; key < KEYS; key++) {
        (void)execute(0, on(&key, HENGE_OP_PUT, &key, sizeof(key)));
    }
    replicas.members[1].tables[0].fails_gets = true;
    cr_assert_not(can_read_all());
    replicas_run(5000);
    for (uint32_t i = 0; i < 60; i++) {
        cr_assert(can_read_all() && !replicas_are_settled(), "after %u s", i);
        replicas_run(1000);
    }
    replicas.members[2].tables[0].is_full = true; /* briefly, which must not bring it back */
    (void)execute(0, on(&(uint32_t){KEYS}, HENGE_OP_PUT, NULL, 0));
    replicas.members[2].tables[0].is_full = false;
    replicas_run(5000);
    cr_expect(can_read_all());
    replicas.members[1].tables[0].fails_gets = false;
    REPLICAS_AWAIT(replicas_are_settled());
}

Test(requests, two_failing_disks_are_both_set_aside) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    replicas_form(4, (uint32_t[]){1, 1, 1, 1});
    replicas.members[1].tables[0].fails_gets = replicas.members[2].tables[0].fails_gets = true;
    (void)can_read_all();
    replicas_run(5000);
    henge_topology_status(henge_replica_topology(replicas.members[0].replica), &status);
    cr_expect_eq(status.down, 2);
    /* With a third member down, some range would have no primary. */
    replicas_close(&replicas.members[3]);
    replicas_run(5000);
    const uint64_t epoch = status.epoch;
    henge_topology_status(henge_replica_topology(replicas.members[0].replica), &status);
    cr_expect(status.epoch > epoch && status.down == 2, "%u are down", (unsigned)status.down);
}

Test(requests, failing_disks_that_share_no_range_are_all_set_aside) {
    struct henge_topology_status status = {.size_bytes = sizeof(status)};
    replicas.init_members = 6;
    for (uint32_t i = 0; i < 6; i++) { /* each range has an owner in every zone */
        replicas.config.zone[0] = (char)('a' + i / 2);
        cr_assert_eq(replicas_open(replicas_add(i, 1), 1), HENGE_OK);
    }
    REPLICAS_AWAIT(replicas_are_settled());
    for (uint32_t i = 2; i < 5; i++) {
        replicas.members[i].tables[0].fails_gets = true;
    }
    for (uint32_t key = 0; key < 10 * KEYS; key++) {
        (void)execute(0, on(&key, HENGE_OP_GET, NULL, 0));
    }
    replicas_run(5000);
    henge_topology_status(henge_replica_topology(replicas.members[0].replica), &status);
    cr_expect_eq(status.down, 3);
}

/* Another owner could still have a record that no quorum has seen. */
static void delete_absent_keys(void) {
    for (uint32_t key = 0; key < KEYS; key++) {
        const struct henge_result result = execute(0, on(&key, HENGE_OP_DELETE, NULL, 0));
        cr_expect(result.outcome == HENGE_DONE && !result.existed);
    }
    replicas_run(100);
}

Test(requests, deleting_a_key_that_no_owner_has_writes_nothing) {
    replicas_form(3, (uint32_t[]){1, 1, 1});
    delete_absent_keys();
    cr_expect_eq(replicas_count(0) + replicas_count(1) + replicas_count(2), 0);
}

Test(requests, a_deletion_supersedes_a_record_that_only_one_owner_has) {
    replicas_form(3, (uint32_t[]){1, 1, 1});
    for (uint32_t key = 0; key < KEYS; key++) {
        replicas_store(key % 3, (struct henge_record){.version = {1, 1},
                                                      .key = &key,
                                                      .key_bytes = sizeof(key),
                                                      .value = bytes,
                                                      .value_bytes = 1});
        cr_expect_eq(execute(0, on(&key, HENGE_OP_DELETE, NULL, 0)).outcome, HENGE_DONE);
        REPLICAS_AWAIT(replicas_find(key % 3, &key, sizeof(key))->is_deleted);
    }
}

Test(requests, deleting_an_absent_key_leaves_a_tombstone_if_an_owner_cannot_confirm_it) {
    const uint32_t key = KEYS;
    replicas_form(3, (uint32_t[]){1, 1, 1});
    const uint32_t primary = replicas_primary(&key, sizeof(key));
    replicas.members[(primary + 1) % 3].tables[0].fails_gets = true;
    cr_expect_eq(execute(primary, on(&key, HENGE_OP_DELETE, NULL, 0)).outcome, HENGE_DONE);
    cr_expect(replicas_find(primary, &key, sizeof(key))->is_deleted);
}

Test(requests, deleting_an_absent_key_writes_nothing_while_an_owner_is_down) {
    replicas_form(3, (uint32_t[]){1, 1, 1});
    replicas_close(&replicas.members[2]);
    replicas_run(10000);
    delete_absent_keys();
    cr_expect_eq(replicas_count(0) + replicas_count(1), 0);
}

Test(requests, deleting_an_absent_key_needs_no_space) {
    const uint32_t key = KEYS;
    replicas_form(3, (uint32_t[]){1, 1, 1});
    set_tables(true, false);
    for (uint32_t i = 0; i < 5; i++) { /* until some member has been set aside */
        cr_expect_neq(execute(0, on(&key, HENGE_OP_PUT, bytes, 1)).outcome, HENGE_DONE);
        replicas_run(1000);
    }
    delete_absent_keys();
    replicas_close(&replicas.members[2]);
    replicas_run(10000);
    delete_absent_keys();
}
