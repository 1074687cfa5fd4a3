/* Operations that pass between the shards of a member, and the connections that this saves. */
#include "core/queues/inbox.h"
#include "core/runtime/runtime_internal.h"
#include "henge/scan.h"
#include "replication/lib/replica/state/state.h"
#include "replication/tests/unit/replica/members.h"
#include <string.h>

enum { MIB = 1 << 20, KEYS = 96, BURST = 3 };

/* Counts in the value, and replies with the count, padded to `command` bytes. */
static uint32_t count_up(void *context, struct henge_update *update) {
    static uint32_t reply[MIB / sizeof(uint32_t)];
    (void)context;
    reply[0] = 1;
    if (update->value != NULL) {
        reply[0] += *(const uint8_t *)update->value;
    }
    henge_update_set(update, &(uint8_t){(uint8_t)reply[0]}, 1);
    henge_update_reply(update, reply, update->command);
    if (update->argument_bytes > 0 && *(const char *)update->argument == '!') {
        henge_update_reject(update);
    }
    return 0;
}

static void begin(void) {
    replicas_begin();
    replicas.options.update = count_up;
    replicas.options.memory_bytes_max = 16 * (uint64_t)MIB;
}

TestSuite(handoff, .init = begin, .fini = replicas_end);

static uint32_t in_flight;
static uint32_t counts[KEYS]; /* the last reply for each key, which is also its context */

static void counted(void *context, const struct henge_result *result) {
    uint32_t *count = context, reply = 0;
    cr_expect_eq(result->outcome, HENGE_DONE, "%s", henge_status_text(result->status));
    if (result->value != NULL) {
        memcpy(&reply, result->value, sizeof(reply));
    }
    cr_expect_eq(reply, ++*count, "each update counts once, and in order");
    in_flight--;
}

static struct henge_operation update_of(const uint32_t *key, uint32_t reply_bytes) {
    in_flight++;
    return (struct henge_operation){.size_bytes = sizeof(struct henge_operation),
                                    .kind = HENGE_OP_UPDATE,
                                    .command = reply_bytes,
                                    .key = key,
                                    .key_bytes = sizeof(*key),
                                    .done = counted,
                                    .context = &counts[*key]};
}

static void update_all_keys(uint32_t member, uint32_t index, uint32_t times, uint32_t reply_bytes) {
    struct henge_shard *shard = henge_replica_shard(replicas.members[member].replica, index);
    for (uint32_t i = 0; i < times * KEYS; i++) {
        const uint32_t key = i % KEYS;
        const struct henge_operation update = update_of(&key, reply_bytes);
        cr_assert_eq(henge_shard_submit(shard, &update), HENGE_OK);
    }
    REPLICAS_AWAIT(in_flight == 0);
}

static uint32_t connections_of(uint32_t member) {
    const struct inboxes *inboxes = replicas.members[member].node->inboxes;
    uint32_t count = 0;
    for (size_t i = 0; i < INBOXES_MAX; i++) {
        count += inboxes->all[i].open_count;
    }
    return count;
}

static void form(uint32_t members, const uint32_t *shards, bool is_large) {
    replicas_form(members, shards);
    for (uint32_t i = 0; is_large && i < members; i++) {
        replicas.members[i].replica->direct_members_max = 0;
    }
}

/* Returns the most connections that any member has after clients have used every shard. */
static uint32_t use_all_shards(uint32_t members) {
    uint32_t most = 0;
    for (uint32_t i = 0; i < members; i++) {
        for (uint32_t j = 0; j < replicas.members[i].shards; j++) {
            update_all_keys(i, j, BURST, sizeof(uint32_t));
        }
    }
    for (uint32_t i = 0; i < members; i++) {
        most = connections_of(i) > most ? connections_of(i) : most;
    }
    return most;
}

Test(handoff, a_shard_connects_only_to_its_counterparts_until_it_is_idle) {
    form(3, (uint32_t[]){6, 6, 6}, false);
    cr_expect_eq(use_all_shards(3), 2 * 2 * 6);
    REPLICAS_AWAIT(connections_of(0) == 0);
}

Test(handoff, members_that_share_no_range_need_one_connection_each_way) {
    replicas.copies = 1;
    form(5, (uint32_t[]){4, 4, 4, 4, 4}, true);
    cr_expect_eq(use_all_shards(5), 2 * 4);
}

Test(handoff, members_may_have_different_numbers_of_shards) {
    form(4, (uint32_t[]){1, 2, 7, 4}, true);
    cr_expect_leq(use_all_shards(4), 2 * 3 * (7 + 4));
}

/* Together, they are several times what the queues between the shards may hold. */
static void ignore(void *context, const struct henge_result *result) {
    (void)context;
    (void)result;
}

Test(handoff, a_thousand_requests_to_another_shard_start_together) {
    enum { REQUESTS = 1000 };
    replicas_form(3, (uint32_t[]){2, 2, 2});
    for (uint32_t key = 0, count = 0; count < REQUESTS; key++) {
        const struct henge_operation put = {.size_bytes = sizeof(put),
                                            .kind = HENGE_OP_PUT,
                                            .key = &key,
                                            .key_bytes = sizeof(key),
                                            .done = ignore};
        if (replicas_primary(&key, sizeof(key)) == 0 &&
            henge_shard_of(henge_ring_hash(&key, sizeof(key)), 2) == 1) {
            cr_assert_eq(
                henge_shard_submit(henge_replica_shard(replicas.members[0].replica, 0), &put),
                HENGE_OK);
            count++;
        }
    }
    uint64_t next_ns;
    cr_assert_eq(henge_shard_poll(henge_replica_shard(replicas.members[0].replica, 0),
                                  replicas.now_ms * NS_PER_MS, &next_ns),
                 HENGE_OK);
    cr_expect_eq(replicas_stats(0).operations_forwarded, REQUESTS);
}

Test(handoff, large_replies_are_not_lost) {
    form(3, (uint32_t[]){3, 3, 3}, true);
    update_all_keys(0, 0, 1, MIB / 4);
}

/* --- henge_replica_submit --- */

static struct henge_result last_result;

static void ended(void *context, const struct henge_result *result) {
    (void)context;
    last_result = *result;
    in_flight--;
}

static enum henge_status post_put(size_t value_bytes) {
    static const char value[MIB];
    const struct henge_operation put = {.size_bytes = sizeof(put),
                                        .kind = HENGE_OP_PUT,
                                        .value = value,
                                        .value_bytes = value_bytes,
                                        .timeout_ms = 200,
                                        .done = ended};
    const enum henge_status status = henge_replica_submit(replicas.members[0].replica, &put);
    in_flight += status == HENGE_OK;
    return status;
}

static void post_updates(void) {
    for (uint32_t i = 0; i < BURST * KEYS; i++) {
        const uint32_t key = i % KEYS;
        const struct henge_operation update = update_of(&key, sizeof(uint32_t));
        cr_assert_eq(henge_replica_submit(replicas.members[0].replica, &update), HENGE_OK);
    }
}

Test(handoff, operations_for_the_replica_keep_their_order_and_survive_a_graceful_stop) {
    form(3, (uint32_t[]){3, 1, 2}, false);
    post_updates();
    replicas.members[0].may_end = true;
    henge_replica_stop(replicas.members[0].replica, 10000);
    cr_expect_eq(post_put(1), HENGE_STOPPED);
    REPLICAS_AWAIT(replicas.members[0].status == HENGE_STOPPED);
    cr_expect_eq(in_flight, 0);
}

Test(handoff, the_queue_of_a_blocked_shard_is_limited_and_counts_toward_the_timeout) {
    form(3, (uint32_t[]){2, 1, 1}, false);
    replicas.members[0].is_blocked = true;
    for (uint32_t i = 0; i < 100 && post_put(MIB / 4) == HENGE_OK; i++) {
    }
    cr_expect_eq(post_put(1), HENGE_FULL);
    cr_expect(in_flight >= 4 && in_flight <= 5, "%u", in_flight);
    replicas_run(300);
    replicas.members[0].is_blocked = false;
    REPLICAS_AWAIT(in_flight == 0);
    cr_expect(last_result.outcome == HENGE_NOT_EXECUTED && last_result.status == HENGE_TIMEOUT);
    cr_expect_eq(replicas_count(0), 0);
    cr_expect_eq(post_put(MIB), HENGE_OK);
}

Test(handoff, an_operation_for_the_replica_keeps_its_terms) {
    const struct henge_operation put = {
        .size_bytes = sizeof(put), .kind = HENGE_OP_PUT, .done = ended};
    const struct henge_terms if_absent = {.size_bytes = sizeof(if_absent), .is_conditional = true};
    form(3, (uint32_t[]){2, 3, 2}, false);
    for (uint32_t i = 0; i < 2; i++) {
        in_flight++;
        cr_assert_eq(henge_replica_submit_with(replicas.members[i].replica, &put, &if_absent),
                     HENGE_OK);
        REPLICAS_AWAIT(in_flight == 0);
        cr_expect_eq(last_result.status, i == 0 ? HENGE_OK : HENGE_STALE);
    }
}

Test(handoff, a_ticket_or_an_oversized_value_is_invalid) {
    struct henge_ticket *ticket;
    const struct henge_operation get = {
        .size_bytes = sizeof(get), .done = ended, .ticket_out = &ticket};
    form(3, (uint32_t[]){1, 1, 1}, false);
    cr_expect_eq(henge_replica_submit(replicas.members[0].replica, &get), HENGE_INVALID);
    cr_expect_eq(post_put(MIB + 1), HENGE_INVALID);
}

Test(handoff, destroying_a_replica_runs_no_callback) {
    uint64_t next_ns;
    form(3, (uint32_t[]){3, 3, 3}, true);
    post_updates();
    for (uint32_t i = 0; i < 2; i++) { /* this leaves operations at every stage */
        cr_assert_eq(henge_shard_poll(henge_replica_shard(replicas.members[0].replica, i),
                                      replicas.now_ms * NS_PER_MS, &next_ns),
                     HENGE_OK);
    }
    replicas_close(&replicas.members[0]);
    cr_expect_eq(in_flight, BURST * KEYS);
}

static uint32_t keys_listed;
static enum henge_status page_status;

static void listed(void *context, const struct henge_page *page) {
    (void)context;
    keys_listed += (uint32_t)page->count;
    page_status = page->status;
    if (page->next == NULL ||
        henge_replica_scan(replicas.members[0].replica, page->next) != HENGE_OK) {
        in_flight--;
    }
}

static void post_scan(void) {
    const struct henge_scan scan = {.size_bytes = sizeof(scan), .keys_max = 7, .done = listed};
    cr_assert_eq(henge_replica_scan(replicas.members[0].replica, &scan), HENGE_OK);
    in_flight++;
}

Test(handoff, a_scan_for_the_replica_lists_every_key) {
    form(3, (uint32_t[]){3, 1, 2}, false);
    post_updates();
    REPLICAS_AWAIT(in_flight == 0);
    post_scan();
    REPLICAS_AWAIT(in_flight == 0);
    cr_expect(page_status == HENGE_OK && keys_listed == KEYS, "%u keys", keys_listed);
}

static void post_again(void *context, const struct henge_result *result) {
    ended(context, result);
    cr_expect(result->outcome == HENGE_DONE || result->status == HENGE_STOPPED);
    cr_expect(result->outcome == HENGE_DONE || post_put(1) == HENGE_STOPPED);
}

Test(handoff, closing_a_replica_completes_everything) {
    struct henge_replica *replica;
    uint64_t next_ns;
    form(3, (uint32_t[]){3, 3, 3}, true);
    replica = replicas.members[0].replica;
    for (uint32_t key = 0; key < KEYS; key++) {
        struct henge_operation update = update_of(&key, sizeof(uint32_t));
        update.done = post_again;
        cr_assert_eq(henge_replica_submit(replica, &update), HENGE_OK);
    }
    post_scan();
    for (uint32_t i = 0; i < 2; i++) { /* this leaves operations at every stage */
        cr_assert_eq(henge_shard_poll(henge_replica_shard(replica, i), replicas.now_ms * NS_PER_MS,
                                      &next_ns),
                     HENGE_OK);
    }
    post_scan();
    cr_assert_eq(in_flight, KEYS + 2);
    henge_replica_close(replica);
    replicas.members[0].replica = NULL;
    cr_expect(in_flight == 0 && page_status == HENGE_STOPPED, "%u in flight", in_flight);
}

Test(handoff, a_rejected_update_has_no_effect) {
    const struct henge_operation update = {.size_bytes = sizeof(update),
                                           .kind = HENGE_OP_UPDATE,
                                           .value = "!",
                                           .value_bytes = 1,
                                           .done = ended};
    form(3, (uint32_t[]){1, 1, 1}, false);
    for (uint32_t i = 0; i < 3; i++) {
        in_flight++;
        cr_assert_eq(henge_replica_submit(replicas.members[i].replica, &update), HENGE_OK);
        REPLICAS_AWAIT(in_flight == 0);
        cr_expect(last_result.outcome == HENGE_NOT_EXECUTED && last_result.status == HENGE_INVALID);
        cr_expect_eq(replicas_count(i), 0);
    }
}

static void post_and_stop(void *context, const struct henge_result *result) {
    ended(context, result);
    post_updates();
    henge_replica_stop(replicas.members[0].replica, 10000);
}

/* The callback stands for another thread that does this while the shard is being polled. */
Test(handoff, a_stop_during_a_poll_does_not_overtake_earlier_operations) {
    form(3, (uint32_t[]){1, 1, 1}, false);
    replicas.members[0].may_end = true;
    in_flight++;
    const struct henge_operation get = {
        .size_bytes = sizeof(get), .timeout_ms = 1, .done = post_and_stop};
    replicas.members[0].is_blocked = true;
    cr_assert_eq(henge_replica_submit(replicas.members[0].replica, &get), HENGE_OK);
    replicas_run(300); /* after a pause, the shard takes its submissions only once per poll */
    replicas.members[0].is_blocked = false;
    REPLICAS_AWAIT(replicas.members[0].status == HENGE_STOPPED);
    cr_expect_eq(in_flight, 0);
}

/* --- Isolation --- */

static uint32_t done_count;

static void tally(void *context, const struct henge_result *result) {
    (void)context;
    done_count += result->outcome == HENGE_DONE;
}

static enum henge_status put_on_first_shard(uint32_t key, size_t value_bytes) {
    static const char value[MIB];
    const struct henge_operation put = {.size_bytes = sizeof(put),
                                        .kind = HENGE_OP_PUT,
                                        .key = &key,
                                        .key_bytes = sizeof(key),
                                        .value = value,
                                        .value_bytes = value_bytes,
                                        .done = tally};
    return henge_shard_submit(henge_replica_shard(replicas.members[0].replica, 0), &put);
}

/* Returns the next key that this shard of three stores, and whose primary is another member. */
static uint32_t next_key_of(uint32_t index) {
    static uint32_t key;
    do {
        key++;
    } while (henge_shard_of(henge_ring_hash(&key, sizeof(key)), 3) != index ||
             replicas_primary(&key, sizeof(key)) == 0);
    return key;
}

static void run_without_the_last_shard(uint32_t ms) {
    replicas.members[0].is_blocked = true;
    for (uint32_t i = 0; i < ms / 10 * 2; i++) {
        uint64_t next_ns;
        cr_assert_eq(henge_shard_poll(henge_replica_shard(replicas.members[0].replica, i % 2),
                                      replicas.now_ms * NS_PER_MS, &next_ns),
                     HENGE_OK);
        replicas_run(i % 2 * UINT64_C(10));
    }
    replicas.members[0].is_blocked = false;
}

Test(handoff, a_blocked_shard_does_not_delay_the_values_for_another) {
    form(3, (uint32_t[]){3, 3, 3}, false);
    for (uint32_t i = 0; i < 8; i++) {
        cr_assert_eq(put_on_first_shard(next_key_of(2), MIB / 4), HENGE_OK);
    }
    run_without_the_last_shard(20);
    cr_assert_eq(put_on_first_shard(next_key_of(1), 1000), HENGE_OK);
    run_without_the_last_shard(500);
    cr_expect_eq(done_count, 1);
    REPLICAS_AWAIT(done_count == 9);
}
