/* What henge_shard_submit accepts, and cancelling what it has accepted. */
#include "replication/tests/unit/replica/members.h"
#include "replication/tests/unit/replica/traffic.h"
#include "tests/support/later.h"
#include <stdlib.h>
#include <string.h>

static uint32_t increment(void *context, struct henge_update *update) {
    uint32_t number = 0;
    (void)context;
    if (update->value != NULL) {
        memcpy(&number, update->value, sizeof(number));
    }
    number++;
    henge_update_set(update, &number, sizeof(number));
    return 0;
}

static void begin(void) {
    replicas_begin();
    replicas.options.update = increment;
}

TestSuite(submit, .init = begin, .fini = traffic_end);

struct call {
    uint32_t member;
    struct henge_ticket *ticket;
    uint32_t completions;
    struct henge_result result;
    uint32_t number;      /* that a get has returned */
    struct call *cancels; /* in its callback */
};

static struct henge_shard *shard_of(uint32_t member) {
    return henge_replica_shard(replicas.members[member].replica, 0);
}

static void cancel(const struct call *call) {
    if (call->completions == 0) {
        henge_shard_cancel(shard_of(call->member), call->ticket);
    }
}

static void done(void *context, const struct henge_result *result) {
    struct call *call = context;
    call->completions++;
    call->result = *result;
    if (result->value_bytes == sizeof(call->number)) {
        memcpy(&call->number, result->value, sizeof(call->number));
    }
    if (call->cancels != NULL) {
        cancel(call->cancels);
    }
}

static struct henge_operation operation_of(struct call *call, enum henge_operation_kind kind,
                                           const uint32_t *key) {
    return (struct henge_operation){.kind = kind,
                                    .key = key,
                                    .key_bytes = sizeof(*key),
                                    .done = done,
                                    .context = call,
                                    .ticket_out = &call->ticket};
}

static void start(struct call *call, uint32_t member, enum henge_operation_kind kind,
                  const uint32_t *key) {
    *call = (struct call){.member = member};
    submit_to(member, operation_of(call, kind, key));
}

static uint32_t read_number(const uint32_t *key) {
    struct call call;
    start(&call, 2, HENGE_OP_GET, key);
    REPLICAS_AWAIT(call.completions > 0);
    cr_assert_eq(call.result.outcome, HENGE_DONE);
    return call.number;
}

/* --- Cancellation --- */

enum { CALLS = 3, STAGES = 12 };

/* Each of these takes a few ticks: the load, the round before it, and the operation's own. */
static void form_slow_cluster(void) {
    traffic_form(3);
    traffic_set_disks(20, 0);
    replicas.members[0].tables[0].load_ms = 10;
}

/* Three increments of a new key, of which the last two share a batch. One is cancelled after
 * `ticks`. Returns its outcome. */
static enum henge_outcome cancel_one_of_three(uint32_t member, uint32_t victim, uint32_t ticks) {
    static uint32_t keys_used;
    const uint32_t *key = traffic_key(0, keys_used++);
    struct call calls[CALLS];
    for (uint32_t i = 0; i < CALLS; i++) {
        replicas_run(i == 1 && victim != 0 ? 10 : 0);
        start(&calls[i], member, HENGE_OP_UPDATE, key);
    }
    replicas_run(10 * (uint64_t)ticks);
    const uint32_t before = calls[victim].completions;
    cancel(&calls[victim]);
    cr_assert_eq(calls[victim].completions, before, "callbacks run only in a poll");
    replicas_run(10);
    const bool is_prompt = calls[victim].completions > 0;
    replicas_run(300);
    const struct henge_result result = calls[victim].result;
    cr_assert(result.outcome == HENGE_DONE || (result.outcome == HENGE_NOT_EXECUTED && is_prompt),
              "m%u, %u after %u ticks: outcome %d", member, victim, ticks, result.outcome);
    cr_assert_eq(result.status, result.outcome == HENGE_DONE ? HENGE_OK : HENGE_TIMEOUT);
    for (uint32_t i = 0; i < CALLS; i++) {
        cr_assert(calls[i].completions == 1 &&
                      (i == victim || calls[i].result.outcome == HENGE_DONE),
                  "m%u, %u of %u after %u ticks: %s", member, i, victim, ticks,
                  henge_status_text(calls[i].result.status));
    }
    const uint32_t number = read_number(key);
    cr_assert(number == (result.outcome == HENGE_DONE ? CALLS : CALLS - 1),
              "m%u, %u after %u ticks: outcome %d, but %u are applied", member, victim, ticks,
              result.outcome, number);
    return result.outcome;
}

Test(submit, a_cancelled_update_has_one_exact_outcome_at_every_stage) {
    form_slow_cluster();
    for (uint32_t i = 0; i < 2 * CALLS; i++) {
        const uint32_t member = i / CALLS, victim = i % CALLS;
        cr_expect_eq(cancel_one_of_three(member, victim, 0), HENGE_NOT_EXECUTED);
        for (uint32_t ticks = 1; ticks < STAGES; ticks++) {
            const enum henge_outcome outcome = cancel_one_of_three(member, victim, ticks);
            cr_expect(ticks + 1 < STAGES || outcome == HENGE_DONE);
        }
    }
}

Test(submit, a_cancelled_get_completes_in_the_next_poll) {
    form_slow_cluster();
    for (uint32_t i = 0; i < 2 * STAGES; i++) {
        struct call write, get;
        start(&write, i % 2, HENGE_OP_UPDATE, traffic_key(0, i));
        start(&get, i % 2, HENGE_OP_GET, traffic_key(0, i));
        replicas_run(10 * (uint64_t)(i / 2));
        cancel(&get);
        replicas_run(10);
        cr_assert(get.completions == 1 && get.result.outcome != HENGE_IN_DOUBT);
        replicas_run(200);
        cr_assert(get.completions == 1 && write.completions == 1);
        cr_assert_eq(write.result.outcome, HENGE_DONE);
    }
}

Test(submit, an_operation_that_waits_for_the_first_epoch_can_be_cancelled_twice) {
    const uint32_t key = 0;
    struct call call;
    replicas.init_members = 3;
    cr_assert_eq(replicas_open(replicas_add(0, 1), 1), HENGE_OK);
    start(&call, 0, HENGE_OP_PUT, &key);
    replicas_run(100);
    cancel(&call);
    cancel(&call);
    replicas_run(10);
    cr_expect(call.completions == 1 && call.result.outcome == HENGE_NOT_EXECUTED);
}

Test(submit, a_callback_can_cancel_another_operation_of_its_batch) {
    traffic_form(3);
    for (uint32_t member = 0; member < 2; member++) {
        struct call calls[2];
        for (uint32_t i = 0; i < 2; i++) {
            start(&calls[i], member, HENGE_OP_UPDATE, traffic_key(0, member));
        }
        calls[0].cancels = &calls[1];
        replicas_run(100);
        cr_expect(calls[0].completions == 1 && calls[1].completions == 1);
        cr_expect_eq(read_number(traffic_key(0, member)), 2);
        cr_expect_eq(calls[1].result.outcome, HENGE_DONE);
    }
}

/* --- Released applications --- */

/* Their struct ends with `context`. The allocation lets AddressSanitizer see a read beyond it. */
Test(submit, the_released_struct_is_accepted) {
    const size_t released_bytes = offsetof(struct henge_operation, context) + sizeof(void *);
    struct call call = {0};
    traffic_form(3);
    struct henge_operation operation = operation_of(&call, HENGE_OP_UPDATE, traffic_key(0, 0));
    operation.size_bytes = released_bytes;
    void *released = malloc(released_bytes);
    cr_assert_not_null(released);
    cr_expect_eq(henge_shard_submit(shard_of(1), memcpy(released, &operation, released_bytes)),
                 HENGE_OK);
    free(released);
    cr_expect_eq(henge_shard_submit(shard_of(1), &operation), HENGE_OK);
    REPLICAS_AWAIT(call.completions == 2);
    cr_expect_null(call.ticket);
    cr_expect_eq(read_number(traffic_key(0, 0)), 2);
}

static void expect_accepted_in_one_burst(struct client fields, uint32_t count) {
    struct client *client = traffic_add(fields);
    traffic_burst(client, count);
    traffic_await(client);
    cr_expect(client->counts.done == count, "through m%u: %s", client->member,
              counts_text(&client->counts));
}

Test(submit, a_shard_accepts_65536_operations) {
    traffic_form(3);
    for (uint32_t member = 0; member < 2; member++) {
        expect_accepted_in_one_burst(
            (struct client){.member = member, .kind = HENGE_OP_PUT, .value_bytes = 8}, 1 << 16);
    }
}

/* Two values fewer leave space for the bookkeeping. */
Test(submit, a_shard_accepts_three_eighths_of_its_memory) {
    enum { VALUE_BYTES = 128 * KIB };
    replicas.options.value_bytes_max = VALUE_BYTES;
    replicas.options.memory_bytes_max = LEAST_MEMORY_BYTES;
    traffic_form(3);
    for (uint32_t member = 0; member < 2; member++) {
        expect_accepted_in_one_burst(
            (struct client){.member = member, .kind = HENGE_OP_PUT, .value_bytes = VALUE_BYTES},
            LEAST_MEMORY_BYTES / 8 * 3 / VALUE_BYTES - 2);
    }
}

Test(submit, a_forwarded_write_may_use_its_whole_timeout) {
    traffic_form(3);
    traffic_set_disks(900, 0);
    struct client *client = traffic_add((struct client){
        .member = 1, .kind = HENGE_OP_PUT, .value_bytes = 8, .timeouts_ms = {1000}});
    traffic_burst(client, 1);
    traffic_await(client);
    cr_expect_eq(client->counts.done, 1, "%s", counts_text(&client->counts));
}

/* Released callers may treat HENGE_FULL under a light load as an error. */
Test(submit, a_long_outage_causes_no_backpressure_under_a_light_load) {
    replicas.config.topology_stall_ms = 0;
    traffic_form(3);
    struct client *client = traffic_add((struct client){
        .kind = HENGE_OP_PUT, .value_bytes = 8, .per_s = 200, .timeouts_ms = {2000}});
    traffic_run(500);
    replicas.members[1].tables[0].holds_syncs = replicas.members[2].tables[0].holds_syncs = true;
    struct counts counts = traffic_measure(8000);
    cr_expect_eq(counts.full + counts.busy, 0, "%s", counts_text(&counts));
    replicas.members[1].tables[0].holds_syncs = replicas.members[2].tables[0].holds_syncs = false;
    traffic_run(1000);
    counts = traffic_measure(1000);
    cr_expect(counts.done >= client->per_s * 95 / 100 && counts_failed(&counts) == 0, "%s",
              counts_text(&counts));
}

Test(submit, fields_of_a_later_release_must_be_zero) {
    struct call call = {};
    traffic_form(3);
    const struct henge_operation operation =
        operation_of(&call, HENGE_OP_UPDATE, traffic_key(0, 0));
    cr_expect_eq(henge_shard_submit(shard_of(1), LATER(operation, 1)), HENGE_INVALID);
    cr_expect_eq(henge_replica_submit(replicas.members[1].replica, LATER(operation, 1)),
                 HENGE_INVALID);
    cr_expect_eq(henge_shard_submit(shard_of(1), LATER(operation, 0)), HENGE_OK);
    REPLICAS_AWAIT(call.completions == 1);
    cr_expect_eq(read_number(traffic_key(0, 0)), 1);
}
