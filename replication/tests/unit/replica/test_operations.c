/* Every kind of operation, executed on its primary and forwarded to it, and the kinds that one side
 * does not know. */
#include "replication/lib/replica/requests/requests.h"
#include "replication/tests/support/replicas.h"
#include <criterion/criterion.h>
#include <string.h>

TestSuite(operations, .init = replicas_begin, .fini = replicas_end);

enum { COMMAND = 7, TEXT_BYTES = 16, RESULTS_MAX = 4, UNKNOWN_KIND = 200, TIMEOUT_MS = 5000 };
enum { UNKNOWN_REQUEST = 7 };

/* --- Each kind's expected behavior --- */

/* The key's value is "old", and the operation is given COMMAND and the argument "arg". */
struct example {
    const char *returned; /* NULL: no value */
    const char *stored;   /* afterwards; NULL: the key is absent */
    uint32_t code;
    bool existed;
};

/* Returns false after the last kind. The switch has no default, so a new kind needs an example. */
static bool example_of(enum henge_operation_kind kind, struct example *example_out) {
    switch (kind) {
    case HENGE_OP_GET:
        *example_out = (struct example){.returned = "old", .stored = "old", .existed = true};
        return true;
    case HENGE_OP_EXISTS:
        *example_out = (struct example){.stored = "old", .existed = true};
        return true;
    case HENGE_OP_PUT:
        *example_out = (struct example){.stored = "arg"};
        return true;
    case HENGE_OP_DELETE:
        *example_out = (struct example){.existed = true};
        return true;
    case HENGE_OP_UPDATE:
        *example_out = (struct example){"arg", "updated", COMMAND, .existed = true};
        return true;
    }
    return false;
}

/* --- A cluster with one key --- */

static const char key[] = "key";
static uint32_t primary, other, updates, in_flight, results_count;
static uint32_t quota; /* of updates that run although `postpones` is set */
static struct henge_result results[RESULTS_MAX];
static char values[RESULTS_MAX][TEXT_BYTES];
static bool is_disk_full, postpones, holds_stop;
static uint32_t garbled; /* COMPAREs that were sent as an unknown kind */
static bool garbles;
static uint32_t forwards;

/* The linker's --wrap option dictates these names. */
typeof(messenger_request_parts) __real_messenger_request_parts, __wrap_messenger_request_parts;

/* Counts the FORWARDs, and may turn a COMPARE into a kind that its receiver does not know. */
enum henge_status __wrap_messenger_request_parts(struct henge_messenger *messenger, bool is_ordered,
                                                 const struct henge_message *message,
                                                 const struct message_parts *parts,
                                                 uint64_t *id_out) {
    struct bytes_reader reader = bytes_reader_of(parts->header, parts->header_bytes);
    struct message_parts sent = *parts;
    uint8_t header[WIRE_HEADER_BYTES];
    (void)bytes_get_u64(&reader);
    const uint32_t kind = bytes_get_u32(&reader);
    forwards += kind == REQUEST_FORWARD;
    if (garbles && kind == REQUEST_COMPARE) {
        sent.header = memcpy(header, parts->header, sizeof(header));
        header[sizeof(uint64_t)] = UNKNOWN_REQUEST;
        garbled++;
    }
    return __real_messenger_request_parts(messenger, is_ordered, message, &sent, id_out);
}

static uint32_t update(void *context, struct henge_update *input) {
    (void)context;
    updates++;
    henge_update_set(input, "updated", strlen("updated"));
    henge_update_reply(input, input->argument, input->argument_bytes);
    if (quota > 0) {
        quota--;
    } else if (postpones) {
        henge_update_postpone(input);
    }
    return input->command;
}

static void measure(void *context, struct henge_space *space) {
    (void)context;
    space->capacity_bytes = 100 << 20;
    space->free_bytes = is_disk_full ? 4 << 20 : space->capacity_bytes;
}

static bool may_stop(void *context) {
    (void)context;
    return !holds_stop;
}

static void done(void *context, const struct henge_result *result) {
    (void)context;
    cr_assert(results_count < RESULTS_MAX && result->value_bytes < TEXT_BYTES);
    results[results_count] = *result;
    if (result->value != NULL) {
        memset(values[results_count], 0, TEXT_BYTES);
        results[results_count].value =
            memcpy(values[results_count], result->value, result->value_bytes);
    }
    results_count++;
    in_flight--;
}

static struct henge_shard *shard_of(uint32_t member) {
    return henge_replica_shard(replicas.members[member].replica, 0);
}

static struct henge_operation operation_of(uint32_t kind, const char *argument) {
    return (struct henge_operation){.size_bytes = sizeof(struct henge_operation),
                                    .kind = (enum henge_operation_kind)kind,
                                    .command = COMMAND,
                                    .key = key,
                                    .key_bytes = sizeof(key),
                                    .value = argument,
                                    .value_bytes = strlen(argument),
                                    .timeout_ms = TIMEOUT_MS,
                                    .done = done};
}

static void submit(uint32_t member, uint32_t kind, const char *argument) {
    const struct henge_operation operation = operation_of(kind, argument);
    cr_assert_eq(henge_shard_submit(shard_of(member), &operation), HENGE_OK, "kind %u", kind);
    in_flight++;
}

/* Does what a later release would do with a kind that it has added. */
static void submit_unknown(uint32_t member) {
    const struct henge_operation operation = operation_of(UNKNOWN_KIND, "");
    struct henge_shard *shard = shard_of(member);
    cr_assert_eq(henge_shard_submit(shard, &operation), HENGE_INVALID);
    cr_assert_not_null(queue_add(shard, henge_ring_hash(key, sizeof(key)), &operation,
                                 shard->now_ns + TIMEOUT_MS * NS_PER_MS));
    in_flight++;
}

static void await_results(void) {
    REPLICAS_AWAIT(in_flight == 0);
    results_count = 0;
}

static struct henge_result execute(uint32_t member, uint32_t kind, const char *argument) {
    submit(member, kind, argument);
    await_results();
    return results[0];
}

static bool is_text(const char *actual, const char *expected) {
    return actual == NULL || expected == NULL ? actual == expected : strcmp(actual, expected) == 0;
}

static void store_old_value(void) {
    cr_assert_eq(execute(primary, HENGE_OP_PUT, "old").outcome, HENGE_DONE);
}

static void form_cluster(void) {
    replicas.options = (struct henge_replica_options){
        .update = update, .measure_space = measure, .may_stop = may_stop};
    replicas_form(3, (uint32_t[]){1, 1, 1});
    primary = replicas_primary(key, sizeof(key));
    other = (primary + 1) % 3;
    store_old_value();
}

static void expect_example(uint32_t member, uint32_t kind, const struct example *example) {
    store_old_value();
    forwards = 0;
    const struct henge_result result = execute(member, kind, "arg");
    cr_expect_eq(forwards, member != primary, "kind %u", kind);
    cr_expect(result.outcome == HENGE_DONE && result.existed == example->existed &&
                  result.code == example->code && is_text(result.value, example->returned),
              "kind %u: %s", kind, henge_status_text(result.status));
    cr_expect(is_text(execute(primary, HENGE_OP_GET, "").value, example->stored), "kind %u", kind);
}

/* --- Tests --- */

Test(operations, every_kind_behaves_the_same_locally_and_forwarded) {
    struct example example;
    form_cluster();
    for (uint32_t kind = 0; example_of(kind, &example); kind++) {
        expect_example(primary, kind, &example);
        expect_example(other, kind, &example);
        cr_expect_eq(operation_traits(kind).may_write, !is_text(example.stored, "old"),
                     "kind %u: may_write", kind);
    }
}

Test(operations, every_kind_that_grows_a_value_respects_the_reserve) {
    struct example example;
    form_cluster();
    cr_assert_eq(execute(primary, HENGE_OP_PUT, "").outcome, HENGE_DONE);
    is_disk_full = true;
    replicas_run(3000);
    primary = replicas_primary(key, sizeof(key));
    for (uint32_t kind = 0; example_of(kind, &example); kind++) {
        const enum henge_status status = execute(other, kind, "arg").status;
        cr_expect(status == HENGE_OK || status == HENGE_FULL, "kind %u", kind);
        cr_expect_eq(execute(primary, HENGE_OP_GET, "").value_bytes, 0, "kind %u", kind);
    }
}

Test(operations, an_unknown_kind_fails_without_affecting_its_batch) {
    form_cluster();
    submit(other, HENGE_OP_PUT, "new");
    submit_unknown(other);
    submit(other, HENGE_OP_GET, "");
    await_results();
    cr_expect(forwards == 1);
    cr_expect(results[0].outcome == HENGE_DONE && is_text(results[2].value, "new"));
    cr_expect(results[1].outcome == HENGE_NOT_EXECUTED && results[1].status == HENGE_UNSUPPORTED);
    cr_expect_eq(updates, 0);
}

/* A later release may send a kind of request that its receiver does not know. */
Test(operations, a_fetch_that_is_rejected_as_unknown_is_retried) {
    form_cluster();
    replicas_close(&replicas.members[other]);
    replicas_lose_all(other);
    garbles = true;
    cr_assert_eq(replicas_open(&replicas.members[other], 1), HENGE_OK);
    REPLICAS_AWAIT(garbled > 0);
    replicas_run(3000);
    cr_assert_null(replicas_find(other, key, sizeof(key)));
    garbles = false;
    REPLICAS_AWAIT(replicas_find(other, key, sizeof(key)) != NULL);
}

Test(operations, a_postponed_update_keeps_its_place) {
    form_cluster();
    for (uint32_t member = 0; member < 3; member++) {
        postpones = true;
        submit(member, HENGE_OP_PUT, "first");
        submit(member, HENGE_OP_UPDATE, "arg");
        submit(member, HENGE_OP_GET, "");
        replicas_run(TIMEOUT_MS / 2);
        cr_assert_eq(in_flight, 2);
        postpones = false;
        replicas_run(20);
        cr_assert_eq(in_flight, 0);
        await_results();
        cr_expect(results[1].outcome == HENGE_DONE && is_text(results[2].value, "updated"));
    }
}

Test(operations, postponed_updates_share_one_round) {
    form_cluster();
    postpones = true;
    const uint64_t rounds = replicas_stats(primary).write_rounds;
    for (uint32_t i = 0; i < RESULTS_MAX; i++) {
        submit(other, HENGE_OP_UPDATE, "arg");
    }
    for (uint32_t i = 0; i < RESULTS_MAX; i++) {
        quota = 1;
        replicas_run(50);
    }
    cr_assert_eq(in_flight, 0);
    cr_expect_eq(results[RESULTS_MAX - 1].outcome, HENGE_DONE);
    cr_expect_eq(forwards, 1);
    cr_expect_eq(replicas_stats(primary).write_rounds, rounds + 1);
}

/* Leaves a put and a get applied, in front of a postponed update. Returns the put's ticket. */
static struct henge_ticket *suspend_batch(uint32_t member, uint32_t put_timeout_ms) {
    struct henge_ticket *ticket;
    struct henge_operation put = operation_of(HENGE_OP_PUT, "new");
    put.ticket_out = &ticket;
    put.timeout_ms = put_timeout_ms;
    cr_assert_eq(henge_shard_submit(shard_of(member), &put), HENGE_OK);
    in_flight++;
    submit(member, HENGE_OP_GET, "");
    submit(member, HENGE_OP_UPDATE, "arg");
    postpones = true;
    replicas_run(20);
    cr_assert_eq(in_flight, 3);
    postpones = false;
    return ticket;
}

Test(operations, a_write_that_is_cancelled_in_a_suspended_batch_has_no_effect) {
    form_cluster();
    henge_shard_cancel(shard_of(primary), suspend_batch(primary, TIMEOUT_MS));
    await_results();
    cr_expect(results[0].outcome == HENGE_NOT_EXECUTED && is_text(results[1].value, "old"));
}

Test(operations, a_write_that_times_out_in_a_suspended_batch_has_no_effect) {
    form_cluster();
    (void)suspend_batch(primary, 200);
    replicas.members[primary].is_blocked = true;
    replicas_run(200);
    replicas.members[primary].is_blocked = false;
    await_results();
    cr_expect(results[0].outcome == HENGE_NOT_EXECUTED && is_text(results[1].value, "old"));
}

Test(operations, a_suspended_batch_survives_a_graceful_stop) {
    form_cluster();
    (void)suspend_batch(other, TIMEOUT_MS);
    holds_stop = postpones = true;
    henge_replica_stop(replicas.members[primary].replica, TIMEOUT_MS);
    REPLICAS_AWAIT(replicas_primary(key, sizeof(key)) != primary);
    postpones = false;
    await_results();
    cr_expect(is_text(results[1].value, "new") && results[2].outcome == HENGE_DONE);
}

Test(operations, an_update_that_is_always_postponed_times_out_without_effect) {
    form_cluster();
    postpones = true;
    for (uint32_t member = 0; member < 3; member++) {
        const struct henge_result result = execute(member, HENGE_OP_UPDATE, "arg");
        cr_expect(result.outcome == HENGE_NOT_EXECUTED && result.status == HENGE_TIMEOUT);
        cr_expect(is_text(execute(member, HENGE_OP_GET, "").value, "old"));
    }
}

Test(operations, a_stopping_member_forwards_them_until_it_may_stop) {
    form_cluster();
    holds_stop = true;
    henge_replica_stop(replicas.members[primary].replica, TIMEOUT_MS);
    replicas_run(1);
    store_old_value();
    cr_assert_neq(replicas_primary(key, sizeof(key)), primary);
    replicas_run(2 * (uint64_t)TIMEOUT_MS);
    cr_expect(is_text(execute(primary, HENGE_OP_GET, "").value, "old"));
    holds_stop = false;
    replicas.members[primary].may_end = true;
    REPLICAS_AWAIT(replicas.members[primary].status == HENGE_STOPPED);
}
