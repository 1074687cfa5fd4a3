/* Flow control between members: one that is blocked or slow must not affect the others. */
#include "tests/support/tier.h"
#include "replication/tests/unit/replica/members.h"
#include "replication/tests/unit/replica/traffic.h"

enum { LARGE_BYTES = 128 * KIB, FILLED_KEYS = 256 };

static void begin_with_little_memory(void) {
    replicas_begin();
    replicas.options.value_bytes_max = LARGE_BYTES;
    replicas.options.memory_bytes_max = LEAST_MEMORY_BYTES;
}

TestSuite(isolation, .init = begin_with_little_memory, .fini = traffic_end);

static void expect_unaffected(const struct client *client) {
    const struct counts *counts = &client->counts;
    cr_expect(counts_failed(counts) == 0 && counts_p99_ms(counts) <= 100 &&
                  counts->done >= counts->offered * 95 / 100,
              "through m%u: %s", client->member, counts_text(counts));
}

static void expect_memory_returned(uint32_t member) {
    cr_expect(replicas_stats(member).memory_bytes <
                  replicas.members[member].shards * LEAST_MEMORY_BYTES / 8,
              "m%u holds %u KiB", member, (unsigned)(replicas_stats(member).memory_bytes / KIB));
}

/* Member 3 requests all of the client's keys, and then its thread blocks. */
static void request_and_block(struct client *reader) {
    traffic_burst(reader, 1); /* opens the connection */
    traffic_await(reader);
    traffic_burst(reader, reader->keys);
    for (uint32_t i = 0; i < 2; i++) { /* sends the requests */
        uint64_t next_ns;
        cr_assert_eq(henge_shard_poll(henge_replica_shard(replicas.members[3].replica, 0),
                                      replicas.now_ms * 1000000, &next_ns),
                     HENGE_OK);
    }
    replicas.members[3].is_blocked = true;
}

/* The answers exceed the primary's memory plus its messenger's queue. */
Test(isolation, a_blocked_member_that_requested_large_values) {
    enum { KEYS = 288 };
    struct client *others[4];
    traffic_form(4);
    traffic_fill(0, KEYS, LARGE_BYTES);
    struct client *reader = traffic_add((struct client){.member = 3, .keys = KEYS});
    request_and_block(reader);
    for (uint32_t i = 0; i < 4; i++) {
        others[i] = traffic_add((struct client){.member = i / 2,
                                                .kind = i % 2 ? HENGE_OP_PUT : HENGE_OP_GET,
                                                .value_bytes = 8,
                                                .per_s = 50,
                                                .submitted = KEYS});
    }
    traffic_run(12000);
    for (uint32_t i = 0; i < 4; i++) {
        expect_unaffected(others[i]);
    }
    expect_memory_returned(0);
}

/* The zone has one owner of every key. */
static void set_zone_hung(bool is_hung) {
    for (uint32_t i = 0; i < replicas.members[2].shards; i++) {
        replicas.members[2].tables[i].holds_syncs = is_hung;
        replicas.members[5].tables[i].holds_syncs = is_hung;
    }
}

/* The zone leaves more writes unanswered than a messenger can have requests. */
Test(isolation, a_zone_of_hung_disks_does_not_use_up_the_requests, TIER_CI) {
    replicas.options.memory_bytes_max = 0;
    traffic_form_with_shards(6, (uint32_t[]){1, 1, 4, 1, 1, 4});
    set_zone_hung(true);
    const struct client *writer =
        traffic_add((struct client){.kind = HENGE_OP_PUT, .value_bytes = 8, .per_s = 100000});
    traffic_run(1700);
    expect_unaffected(writer);
}

/* In one timeout, the zone's writes exceed the primary's memory. */
Test(isolation, a_zone_of_hung_disks_does_not_use_up_the_memory) {
    struct client *writers[2];
    traffic_form(6);
    set_zone_hung(true);
    for (uint32_t i = 0; i < 2; i++) {
        writers[i] = traffic_add((struct client){
            .member = i, .keys = 256, .kind = HENGE_OP_PUT, .value_bytes = 16 * KIB, .per_s = 100});
    }
    traffic_run(12000);
    for (uint32_t i = 0; i < 2; i++) {
        expect_unaffected(writers[i]);
        writers[i]->per_s = 0;
    }
    traffic_run(12000);
    expect_memory_returned(0);
    set_zone_hung(false);
    REPLICAS_AWAIT(replicas_are_settled());
    expect_memory_returned(2);
    expect_memory_returned(5);
}

/* The writes of another primary fill this member's memory. It has no operation that could complete,
 * so HENGE_FULL would make the application wait forever. */
Test(isolation, replication_does_not_cause_backpressure) {
    traffic_form(3);
    replicas.members[2].tables[0].holds_syncs = true;
    traffic_fill(0, 160, LARGE_BYTES);
    struct client *client =
        traffic_add((struct client){.member = 2, .kind = HENGE_OP_PUT, .value_bytes = LARGE_BYTES});
    traffic_burst(client, 1);
    traffic_await(client);
    cr_expect(client->counts.done == 1, "%s", counts_text(&client->counts));
}

/* Member 1 submits for both primaries, which are in one zone and so share no range. */
static void expect_only_the_slow_primary_rejected(struct client client) {
    replicas.config.topology_stall_ms = 0; /* so that it remains a primary */
    traffic_form(4);
    replicas.members[3].tables[0].bytes_per_ms = 100;
    client.member = 1;
    client.kind = HENGE_OP_PUT;
    client.value_bytes = 4000;
    client.per_s = 400;
    const struct client *healthy = traffic_add(client);
    client.primary = 3;
    const struct client *slow = traffic_add(client);
    traffic_run(6000);
    cr_expect(slow->counts.full + slow->counts.busy > 0, "%s", counts_text(&slow->counts));
    expect_unaffected(healthy);
}

Test(isolation, a_slow_primary_causes_no_backpressure_for_others) {
    expect_only_the_slow_primary_rejected((struct client){0});
}

Test(isolation, a_slow_primary_does_not_count_toward_the_delay_of_others) {
    expect_only_the_slow_primary_rejected((struct client){.delay_ms_max = 100});
}

static uint32_t reply_with_value(void *context, struct henge_update *update) {
    (void)context;
    henge_update_reply(update, update->value, update->value_bytes);
    return 0;
}

/* The answer to an update cannot be dropped and repeated, so it may overdraw the budget. */
Test(isolation, a_blocked_member_does_not_stop_the_updates_of_others) {
    enum { KEYS = 288 };
    replicas.options.update = reply_with_value;
    traffic_form(4);
    traffic_fill(0, KEYS, LARGE_BYTES);
    struct client *blocked =
        traffic_add((struct client){.member = 3, .keys = KEYS, .kind = HENGE_OP_UPDATE});
    request_and_block(blocked);
    const struct client *other = traffic_add(
        (struct client){.member = 1, .kind = HENGE_OP_UPDATE, .per_s = 50, .submitted = KEYS});
    traffic_run(3000);
    expect_unaffected(other);
}

static void ignore_result(void *context, const struct henge_result *result) {
    (void)context;
    (void)result;
}

/* On each key, one patient put keeps a batch of expired ones alive. */
Test(isolation, expired_operations_do_not_pile_up_in_stuck_batches) {
    static const char value[LARGE_BYTES];
    traffic_form(3);
    replicas.members[1].tables[0].holds_syncs = replicas.members[2].tables[0].holds_syncs = true;
    for (uint32_t key = 0; key < 8; key++) {
        for (uint32_t i = 0; i < 32; i++) {
            submit_to(0, (struct henge_operation){.kind = HENGE_OP_PUT,
                                                  .key = traffic_key(0, key),
                                                  .key_bytes = sizeof(uint32_t),
                                                  .value = value,
                                                  .value_bytes = i == 0 ? 8 : sizeof(value),
                                                  .timeout_ms = i == 0 ? 10000 : 100,
                                                  .done = ignore_result});
        }
        traffic_run(600); /* until the flow may try again */
    }
    cr_expect_lt(replicas_stats(0).memory_bytes, LEAST_MEMORY_BYTES / 2);
}

/* Returns the client, limited to the keys of member 0 that do or do not have owners 1 and 2. */
static struct client with_keys(struct client client, bool have_both) {
    static uint32_t lists[2][FILLED_KEYS];
    for (uint32_t i = 0; i < FILLED_KEYS; i++) {
        const uint32_t *key = traffic_key(0, i);
        if ((replicas_find(1, key, sizeof(*key)) != NULL &&
             replicas_find(2, key, sizeof(*key)) != NULL) == have_both) {
            lists[have_both][client.keys++] = *key;
        }
    }
    cr_assert_gt(client.keys, 0);
    client.key_list = lists[have_both];
    return client;
}

/* The outage begins under load, so some operations fail before any owner is marked down. */
static void expect_only_keys_without_a_quorum_to_fail(struct client client) {
    traffic_form(6);
    traffic_fill(0, FILLED_KEYS, 8);
    client.kind = HENGE_OP_PUT;
    const struct client *healthy = traffic_add(with_keys(client, false));
    client.per_s = 200;
    const struct client *stuck = traffic_add(with_keys(client, true));
    traffic_run(1000);
    replicas.members[1].is_blocked = replicas.members[2].is_blocked = true;
    TRAFFIC_AWAIT(status_of(0).down == 2);
    traffic_run(client.timeouts_ms[0] + 1000);
    (void)traffic_measure(3000);
    cr_expect_eq(stuck->counts.done, 0);
    expect_unaffected(healthy);
    replicas.members[1].is_blocked = replicas.members[2].is_blocked = false;
    TRAFFIC_AWAIT(replicas_are_settled());
    traffic_run(client.timeouts_ms[0]);
    (void)traffic_measure(1000);
    expect_unaffected(stuck);
}

Test(isolation, cancellations_without_a_quorum_do_not_hold_back_other_keys) {
    expect_only_keys_without_a_quorum_to_fail(
        (struct client){.per_s = 20, .timeouts_ms = {5000}, .patience_ms = 1000});
}

Test(isolation, cancellations_without_a_quorum_do_not_count_toward_the_delay_of_other_keys) {
    expect_only_keys_without_a_quorum_to_fail((struct client){
        .member = 3, .per_s = 20, .timeouts_ms = {5000}, .patience_ms = 200, .delay_ms_max = 100});
}

Test(isolation, early_timeouts_without_a_quorum_do_not_hold_back_other_keys) {
    expect_only_keys_without_a_quorum_to_fail(
        (struct client){.member = 3, .per_s = 20, .timeouts_ms = {300}});
}
