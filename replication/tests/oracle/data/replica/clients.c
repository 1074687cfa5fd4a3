/* replication/tests/oracle/data/replica/clients.c - see clients.h. */
#include "replication/tests/oracle/data/replica/clients.h"
#include "tests/oracle/data/member.h"
#include "replication/tests/oracle/data/replica/application.h"
#include "replication/tests/oracle/data/replica/expiry.h"
#include "replication/tests/oracle/data/replica/records.h"
#include "replication/tests/oracle/data/replica/shape.h"
#include "replication/tests/oracle/data/replica/storage.h"
#include "tests/oracle/data/tally.h"
#include <string.h>

enum { CODES = 6, FEW_PER_KEY = 9, FEW_PER_KEY_AND_MEMBER = 3 };
/* More concurrent writes would make a key's history too expensive to check. */
enum { WRITES_PER_KEY_MAX = 32 };
/* Starting or destroying a runtime blocks, which advances the simulated clocks of all runtimes. */
enum { CLOCK_LEAD_MS = 1000 }; /* enough for a restart of all members */

bool clients_expect_success;

static struct {
    uint32_t all, writes;
    uint16_t on[STORES_MAX];
} in_flight[KEYS_MAX];
static uint32_t in_flight_count, in_flight_on[STORES_MAX][SHARDS_MAX];
static uint32_t first_in_flight; /* all operations with lower IDs have ended */
static uint64_t succeeded_ms[STORES_MAX][MANAGED_KEYS][2];

static uint32_t roll(uint32_t limit) {
    return draw(DICE_WRITES, limit);
}

/* Returns the first operation in flight with this ID or a higher one, or NULL. */
static struct client_operation *next_in_flight(uint32_t id) {
    struct client_operation *operation = operations_at(id);
    while (operation != NULL && operation->ended != 0) {
        first_in_flight += operation->id == first_in_flight;
        operation = operations_at(operation->id + 1);
    }
    return operation;
}

#define FOR_EACH_IN_FLIGHT(operation)                                                              \
    for (struct client_operation *operation = next_in_flight(first_in_flight); operation != NULL;  \
         operation = next_in_flight(operation->id + 1))

uint32_t clients_update(void *context, struct henge_update *update) {
    const uint32_t key = key_decode(update->key, update->key_bytes);
    const uint32_t found = value_decode(key, update->value, update->value_bytes);
    uint32_t id = UINT32_MAX;
    (void)context;
    memcpy(&id, update->argument, update->argument_bytes == sizeof(id) ? sizeof(id) : 0);
    struct client_operation *operation = operations_at(id);
    if (operation == NULL || operation->key != key || operation->action != update->command) {
        fail(FAILURE_API, "an update of key %u has a wrong command or argument", key);
        return 0;
    }
    if (found != 0) {
        henge_update_reply(update, update->value, update->value_bytes);
    }
    if (operation->action == ACTION_TAKE) {
        henge_update_delete(update);
    } else if (operation->action == ACTION_APPEND || found == 0) {
        const uint32_t value = values_make(operation, found);
        henge_update_set(update, value_encode(value), value_size(value));
        expiry_update(operation, update, value);
    }
    return id % CODES;
}

/* --- Results --- */

static uint32_t seen_by(const struct client_operation *operation,
                        const struct henge_result *result) {
    const enum action action = operation->action;
    if (operation->terms.is_conditional) {
        return operation->seen;
    }
    const uint32_t value = value_decode(operation->key, result->value, result->value_bytes);
    const bool has_value = action == ACTION_GET || action >= ACTION_APPEND;
    if ((value != 0) != (has_value && result->existed) ||
        result->code != (action >= ACTION_APPEND ? operation->id % CODES : 0)) {
        fail(FAILURE_API, "operation %u has a wrong code, value or `existed`", operation->id);
    }
    return action == ACTION_PUT            ? SEEN_ANYTHING
           : has_value || !result->existed ? value
                                           : SEEN_PRESENT;
}

static void end(struct client_operation *operation, enum henge_outcome outcome, uint32_t seen) {
    in_flight[operation->key].all--;
    in_flight[operation->key].writes -= operation->action > ACTION_EXISTS;
    in_flight[operation->key].on[operation->member]--;
    in_flight_on[operation->member][operation->shard]--;
    in_flight_count--;
    operations_end(operation, outcome, seen);
}

static void note_success(struct client_operation *operation) {
    const enum action action = operation->action;
    const uint32_t key = operation->key;
    if (key < MANAGED_KEYS) {
        uint64_t *ms = &succeeded_ms[operation->member][key][action > ACTION_EXISTS];
        *ms = operation->begun_ms > *ms ? operation->begun_ms : *ms;
    }
    world.acknowledged += action > ACTION_EXISTS;
    if (values_writer(operation->seen) != NULL) {
        storage_expose(key, operation->seen);
    }
    if (action == ACTION_PUT || action == ACTION_APPEND) {
        storage_expose(key, values_make(operation, action == ACTION_PUT ? 0 : operation->seen));
    }
}

/* A flow that has lost operations in an earlier fault may still shed one during a burst (flows.c).
 * Nothing else times an operation out long before its deadline. */
static bool is_shed(const struct client_operation *operation, const struct henge_result *result) {
    const bool is_early = result->outcome == HENGE_NOT_EXECUTED &&
                          result->status == HENGE_TIMEOUT &&
                          world.now_ms < operation->begun_ms + DEFAULT_TIMEOUT_MS / 10;
    if (is_early) {
        tally("flow control", "shed in a healthy cluster");
    }
    return is_early;
}

static void done(void *context, const struct henge_result *result) {
    static const char *const names[] = {"done", "not executed", "in doubt"};
    struct client_operation *operation = context;
    const struct member *member = &world.members[operation->member];
    const bool is_done = result->outcome == HENGE_DONE;
    if (operation->ended != 0) {
        fail(FAILURE_OUTCOME, "operation %u completes twice", operation->id);
        return;
    }
    if (is_done != (result->status == HENGE_OK) ||
        (operation->must_succeed && !is_done && !expiry_excuses(operation, result->status) &&
         !is_shed(operation, result)) ||
        (result->outcome == HENGE_IN_DOUBT && operation->action <= ACTION_EXISTS)) {
        fail(FAILURE_OUTCOME, "operation %u, a %s of key %u on %s, is %s: %s", operation->id,
             action_names[operation->action], operation->key, member->name, names[result->outcome],
             henge_status_text(result->status));
    }
    end(operation, result->outcome, is_done ? seen_by(operation, result) : SEEN_ANYTHING);
    expiry_check_result(operation, result->status);
    tally("operations", names[result->outcome]);
    if (operation->key == tracing.key) {
        trace(member, "operation %u is %s (%s), and saw value %d", operation->id,
              names[result->outcome], henge_status_text(result->status), (int)operation->seen);
    }
    if (is_done) {
        note_success(operation);
    }
}

bool clients_have_succeeded(void) {
    FOR_EACH_IN_FLIGHT(operation) {
        if (operation->must_succeed) {
            return false;
        }
    }
    return true;
}

void clients_abandon(const struct member *member) {
    FOR_EACH_IN_FLIGHT(operation) {
        if (operation->member == member->index) {
            if (operation->must_succeed || process_of(member)->has_stopped) {
                fail(FAILURE_OUTCOME, "operation %u never completes", operation->id);
            }
            end(operation, HENGE_IN_DOUBT, SEEN_ANYTHING);
        }
    }
}

void clients_check_deadlines(void) {
    FOR_EACH_IN_FLIGHT(operation) {
        if (operation->deadline_ns + TICK_MS * UINT64_C(1000000) <= world_now_ns() &&
            process_is_polling(&world.members[operation->member], operation->shard)) {
            fail(FAILURE_OUTCOME, "operation %u on key %u has outlasted its timeout", operation->id,
                 operation->key);
        }
    }
}

uint32_t clients_in_flight(void) {
    return in_flight_count;
}

static bool is_gateway(uint32_t index) {
    return model.gateway == NULL || model.gateway->index == index;
}

uint64_t clients_succeeded_ms(uint32_t key, bool is_write) {
    uint64_t latest_ms = 0;
    for (uint32_t i = 0; i < world.stores_used; i++) {
        const uint64_t ms = succeeded_ms[i][key][is_write];
        latest_ms = is_gateway(i) && ms > latest_ms ? ms : latest_ms;
    }
    return latest_ms;
}

struct copy clients_preload(uint32_t key) {
    struct client_operation *operation = operations_begin(key, ACTION_PUT);
    /* The operations that are waiting for the first epoch come after it. */
    operation->member = STORES_MAX - 1;
    operations_end(operation, HENGE_DONE, SEEN_ANYTHING);
    return (struct copy){.counter = 1, .value = values_make(operation, 0)};
}

/* --- Submitting --- */

/* Returns whether the status is a rejection that the documentation allows here. */
static bool is_backpressure(const struct client_operation *operation, struct client_limits limits,
                            enum henge_status status) {
    if (status == HENGE_FULL && in_flight_on[operation->member][operation->shard] == 0) {
        fail(FAILURE_API, "m%u returns HENGE_FULL with no operation to wait for",
             operation->member);
    }
    if (status == HENGE_FULL || status == HENGE_BUSY) {
        tally("flow control", status == HENGE_FULL ? "full" : "busy");
    }
    /* Nothing but a high load can fill a shard's memory. */
    return (status == HENGE_FULL && shape.load_percent > 0) ||
           (status == HENGE_BUSY && limits.delay_ms_max != 0);
}

static const struct client_operation *submit(struct member *member, uint32_t shard, uint32_t key,
                                             enum action action, struct client_limits limits) {
    const uint32_t timeout_ms = limits.timeout_ms;
    struct client_operation *operation = operations_begin(key, action);
    const struct key_bytes key_bytes = {world.seed, key};
    const bool is_put = action == ACTION_PUT;
    const bool is_posted = shape.submits_to_replica &&
                           shard == henge_shard_of(world.keys[key].hash, process_shards(member));
    const struct henge_terms *terms = is_posted ? NULL : expiry_terms(operation);
    const uint32_t value = is_put ? values_make(operation, operation->seen) : 0;
    const struct henge_operation given = {
        .size_bytes = sizeof(given),
        .kind = action < ACTION_APPEND ? (enum henge_operation_kind)action : HENGE_OP_UPDATE,
        .command = action,
        .key = &key_bytes,
        .key_bytes = sizeof(key_bytes),
        .value = is_put ? value_encode(value) : &operation->id,
        .value_bytes = is_put ? value_size(value) : sizeof(operation->id),
        .timeout_ms = timeout_ms,
        .done = done,
        .context = operation,
        .delay_ms_max = limits.delay_ms_max,
        .ticket_out = is_posted ? NULL : &operation->ticket};
    operation->member = member->index;
    operation->shard = shard;
    operation->must_succeed = clients_expect_success && timeout_ms == 0;
    const uint32_t lead_ms =
        world.now_ms < world.last_lifecycle_ms + CLOCK_LEAD_MS ? CLOCK_LEAD_MS : 0;
    operation->deadline_ns =
        world_now_ns() +
        (lead_ms + (timeout_ms != 0 ? timeout_ms : DEFAULT_TIMEOUT_MS)) * UINT64_C(1000000);
    struct henge_shard *entered = process_enter(member, shard);
    const enum henge_status status =
        is_posted       ? henge_replica_submit(process_of(member)->replica, &given)
        : terms != NULL ? henge_shard_submit_with(entered, &given, terms)
                        : henge_shard_submit(entered, &given);
    if (status == HENGE_STOPPED || is_backpressure(operation, limits, status)) {
        operations_end(operation, HENGE_NOT_EXECUTED, SEEN_ANYTHING);
        return status != HENGE_STOPPED ? operation : NULL;
    }
    require(status, "henge_shard_submit");
    if (key == tracing.key) {
        trace(member, "operation %u on shard %u: %s %u", operation->id, shard, action_names[action],
              operation->last_value);
    }
    in_flight[key].all++;
    in_flight[key].writes += action > ACTION_EXISTS;
    in_flight[key].on[member->index]++;
    in_flight_on[member->index][shard]++;
    in_flight_count++;
    return operation;
}

const struct client_operation *clients_submit(struct member *member, uint32_t shard, uint32_t key,
                                              enum action action, uint32_t timeout_ms) {
    return submit(member, shard, key, action, (struct client_limits){.timeout_ms = timeout_ms});
}

void clients_cancel(uint32_t id) {
    struct client_operation *operation = operations_at(id);
    struct member *member = &world.members[operation->member];
    if (operation->ticket != NULL && !operation->must_succeed &&
        process_is_polling(member, operation->shard)) {
        tally("flow control", "cancelled");
        henge_shard_cancel(process_enter(member, operation->shard), operation->ticket);
        operation->ticket = NULL;
        if (operation->action <= ACTION_EXISTS) { /* a write in flight runs on */
            operation->deadline_ns = world_now_ns();
        }
    }
}

bool clients_have_few(const struct member *member, uint32_t key) {
    return in_flight[key].all < FEW_PER_KEY &&
           in_flight[key].on[member->index] < FEW_PER_KEY_AND_MEMBER;
}

static enum action choose_action(bool is_write) {
    static const enum action writes[] = {ACTION_PUT,    ACTION_PUT,    ACTION_APPEND,
                                         ACTION_APPEND, ACTION_APPEND, ACTION_DELETE,
                                         ACTION_TAKE,   ACTION_CREATE};
    return is_write ? writes[roll(8)] : roll(6) == 0 ? ACTION_EXISTS : ACTION_GET;
}

const struct client_operation *clients_submit_random(struct member *member, uint32_t shard,
                                                     uint32_t key, bool is_write,
                                                     struct client_limits limits) {
    is_write &= in_flight[key].writes < WRITES_PER_KEY_MAX;
    return submit(member, shard, key, choose_action(is_write), limits);
}

void clients_read_as_primary(struct member *member, uint32_t key) {
    const uint64_t hash = world.keys[key].hash;
    const uint32_t shard = henge_shard_of(hash, process_shards(member));
    const struct henge_view *view;
    if (!member->is_open || !process_is_polling(member, shard) || !clients_have_few(member, key)) {
        return;
    }
    henge_reader_begin(member->machine.reader, &view);
    const bool is_primary = henge_view_primary(view, hash, NULL) == henge_view_self(view);
    henge_reader_end(member->machine.reader);
    if (is_primary) {
        (void)clients_submit(member, shard, key, ACTION_GET, 4 * TICK_MS);
    }
}

void clients_submit_anywhere(uint32_t key, bool is_write) {
    struct member *member =
        model.gateway != NULL ? model.gateway : &world.members[roll(world.stores_used)];
    const uint32_t shard = roll(process_shards(member));
    bool is_waiting = false;
    FOR_EACH_IN_FLIGHT(operation) {
        is_waiting |= operation->key == key && is_gateway(operation->member) &&
                      operation->begun_ms + 1000 > world.now_ms;
    }
    if ((!is_waiting || (key < HOT_KEYS && model.gateway == NULL)) &&
        process_is_polling(member, shard) && clients_have_few(member, key)) {
        (void)clients_submit_random(member, shard, key, is_write, (struct client_limits){0});
    }
}
