/* tests/oracle/data/replica/clients.c - see clients.h. */
#include "tests/oracle/data/replica/clients.h"
#include "tests/oracle/data/member.h"
#include "tests/oracle/data/replica/application.h"
#include "tests/oracle/data/replica/storage.h"
#include "tests/oracle/data/tally.h"
#include <string.h>

enum { HOT_KEYS = 3, IN_FLIGHT_MAX = 1024, CODES = 6 };
/* More operations on one key would make the history too expensive to check. */
enum { PER_KEY_MAX = 9, PER_KEY_AND_MEMBER_MAX = 3 };
/* Starting or destroying a runtime blocks, which advances the simulated clocks of all runtimes. */
enum { CLOCK_LEAD_MS = 500 };

bool clients_expect_success;

static struct client_operation *in_flight[IN_FLIGHT_MAX];
static uint32_t in_flight_count;
static uint64_t succeeded_ms[STORES_MAX][MANAGED_KEYS][2];

static uint64_t reads_from_ms[MANAGED_KEYS], writes_from_ms[MANAGED_KEYS];

static uint32_t roll(uint32_t limit) {
    return draw(DICE_WRITES, limit);
}

uint32_t clients_update(void *context, struct henge_update *update) {
    const uint32_t key = key_decode(update->key, update->key_bytes);
    const uint32_t found = value_decode(key, update->value, update->value_bytes);
    struct value_bytes bytes;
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
        value_encode(values_make(operation, found), &bytes);
        henge_update_set(update, bytes.bytes, bytes.size);
    }
    return id % CODES;
}

/* --- Results --- */

static uint32_t seen_by(const struct client_operation *operation,
                        const struct henge_result *result) {
    const enum action action = operation->action;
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
    uint32_t index = 0;
    while (in_flight[index] != operation) {
        index++;
    }
    in_flight[index] = in_flight[--in_flight_count];
    operations_end(operation, outcome, seen);
}

static void note_success(struct client_operation *operation) {
    const enum action action = operation->action;
    const uint32_t key = operation->key;
    uint64_t *ms = &succeeded_ms[operation->member][key][action > ACTION_EXISTS];
    *ms = operation->begun_ms > *ms ? operation->begun_ms : *ms;
    world.acknowledged += action > ACTION_EXISTS;
    if (values_writer(operation->seen) != NULL) {
        storage_expose(key, operation->seen);
    }
    if (action == ACTION_PUT || action == ACTION_APPEND) {
        storage_expose(key, values_make(operation, action == ACTION_PUT ? 0 : operation->seen));
    }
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
    if (is_done != (result->status == HENGE_OK) || (operation->must_succeed && !is_done) ||
        (result->outcome == HENGE_IN_DOUBT && operation->action <= ACTION_EXISTS)) {
        fail(FAILURE_OUTCOME, "operation %u, a %s of key %u on %s, is %s: %s", operation->id,
             action_names[operation->action], operation->key, member->name, names[result->outcome],
             henge_status_text(result->status));
    }
    end(operation, result->outcome, is_done ? seen_by(operation, result) : SEEN_ANYTHING);
    tally("operations", names[result->outcome]);
    if (operation->key == tracing.key) {
        trace(member, "operation %u is %s (%s), and saw value %d", operation->id,
              names[result->outcome], henge_status_text(result->status), (int)operation->seen);
    }
    if (is_done) {
        note_success(operation);
    }
}

void clients_abandon(const struct member *member) {
    for (uint32_t i = in_flight_count; i-- > 0;) {
        if (in_flight[i]->member == member->index) {
            if (in_flight[i]->must_succeed || process_of(member)->has_stopped) {
                fail(FAILURE_OUTCOME, "operation %u never completes", in_flight[i]->id);
            }
            end(in_flight[i], HENGE_IN_DOUBT, SEEN_ANYTHING);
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

const struct client_operation *clients_submit(struct member *member, uint32_t shard, uint32_t key,
                                              enum action action, uint32_t timeout_ms) {
    struct client_operation *operation = operations_begin(key, action);
    const struct key_bytes key_bytes = {world.seed, key};
    const bool is_put = action == ACTION_PUT;
    struct value_bytes value;
    value_encode(is_put ? values_make(operation, 0) : 0, &value);
    const struct henge_operation given = {
        .size_bytes = sizeof(given),
        .kind = action < ACTION_APPEND ? (enum henge_operation_kind)action : HENGE_OP_UPDATE,
        .command = action,
        .key = &key_bytes,
        .key_bytes = sizeof(key_bytes),
        .value = is_put ? (const void *)value.bytes : &operation->id,
        .value_bytes = is_put ? value.size : sizeof(operation->id),
        .timeout_ms = timeout_ms,
        .done = done,
        .context = operation};
    operation->member = member->index;
    operation->shard = shard;
    operation->must_succeed = clients_expect_success && timeout_ms == 0;
    const uint32_t lead_ms =
        world.now_ms < world.last_lifecycle_ms + CLOCK_LEAD_MS ? CLOCK_LEAD_MS : 0;
    operation->deadline_ns =
        world_now_ns() +
        (lead_ms + (timeout_ms != 0 ? timeout_ms : DEFAULT_TIMEOUT_MS)) * UINT64_C(1000000);
    const enum henge_status status = henge_shard_submit(process_enter(member, shard), &given);
    if (status == HENGE_STOPPED) {
        operations_end(operation, HENGE_NOT_EXECUTED, SEEN_ANYTHING);
        return NULL;
    }
    require(in_flight_count < IN_FLIGHT_MAX ? status : HENGE_FULL, "henge_shard_submit");
    if (key == tracing.key) {
        trace(member, "operation %u on shard %u: %s %u", operation->id, shard, action_names[action],
              operation->last_value);
    }
    in_flight[in_flight_count++] = operation;
    return operation;
}

static bool has_room(const struct member *member, uint32_t key) {
    uint32_t all = 0, own = 0;
    for (uint32_t i = 0; i < in_flight_count; i++) {
        all += in_flight[i]->key == key;
        own += in_flight[i]->key == key && in_flight[i]->member == member->index;
    }
    return all < PER_KEY_MAX && own < PER_KEY_AND_MEMBER_MAX;
}

static enum action choose_action(bool is_write) {
    static const enum action writes[] = {ACTION_PUT,    ACTION_PUT,    ACTION_APPEND,
                                         ACTION_APPEND, ACTION_APPEND, ACTION_DELETE,
                                         ACTION_TAKE,   ACTION_CREATE};
    return is_write ? writes[roll(8)] : roll(6) == 0 ? ACTION_EXISTS : ACTION_GET;
}

static struct member *any_member(void) {
    return &world.members[roll(world.stores_used)];
}

/* Some clients pipeline their operations. */
static void submit_some(struct member *member, uint32_t key, uint32_t write_percent, uint32_t count,
                        uint32_t timeout_ms) {
    const uint32_t shard = roll(process_shards(member));
    for (; count > 0 && process_is_polling(member, shard) && has_room(member, key); count--) {
        (void)clients_submit(member, shard, key, choose_action(roll(100) < write_percent),
                             timeout_ms);
    }
}

void clients_read_as_primary(struct member *member, uint32_t key) {
    const uint64_t hash = world.keys[key].hash;
    const uint32_t shard = henge_shard_of(hash, process_shards(member));
    const struct henge_view *view;
    if (!member->is_open || !process_is_polling(member, shard) || !has_room(member, key)) {
        return;
    }
    henge_reader_begin(member->reader, &view);
    const bool is_primary = henge_view_primary(view, hash, NULL) == henge_view_self(view);
    henge_reader_end(member->reader);
    if (is_primary) {
        (void)clients_submit(member, shard, key, ACTION_GET, 4 * TICK_MS);
    }
}

void clients_submit_anywhere(uint32_t key, bool is_write) {
    bool is_waiting = false;
    for (uint32_t i = 0; i < in_flight_count; i++) {
        is_waiting |= in_flight[i]->key == key && is_gateway(in_flight[i]->member) &&
                      in_flight[i]->begun_ms + 1000 > world.now_ms;
    }
    if (!is_waiting || (key < HOT_KEYS && model.gateway == NULL)) {
        submit_some(model.gateway != NULL ? model.gateway : any_member(), key, is_write ? 100 : 0,
                    1, 0);
    }
}

void clients_reserve(uint32_t key, uint64_t reads_ms, uint64_t writes_ms) {
    reads_from_ms[key] = reads_ms;
    writes_from_ms[key] = writes_ms;
}

void clients_tick(void) {
    static const uint32_t timeouts_ms[] = {0, 0, 1500, 300};
    for (uint32_t i = 0; i < in_flight_count; i++) {
        const struct client_operation *operation = in_flight[i];
        if (operation->deadline_ns + TICK_MS * UINT64_C(1000000) <= world_now_ns() &&
            process_is_polling(&world.members[operation->member], operation->shard)) {
            fail(FAILURE_OUTCOME, "operation %u on key %u has outlasted its timeout", operation->id,
                 operation->key);
        }
    }
    if (world.takes_writes && roll(2) == 0) {
        /* Keys that are mostly read keep their old versions and their tombstones. */
        const uint32_t key = roll(roll(2) == 0 ? HOT_KEYS : MANAGED_KEYS);
        const uint32_t count = roll(4) == 0 ? 3 : 1, timeout_ms = timeouts_ms[roll(4)];
        const uint32_t write_percent = key < HOT_KEYS || key % 2 == 0 ? 55 : 20;
        submit_some(any_member(), key, world.now_ms < writes_from_ms[key] ? 0 : write_percent,
                    world.now_ms < reads_from_ms[key] ? 0 : count, timeout_ms);
    }
}
