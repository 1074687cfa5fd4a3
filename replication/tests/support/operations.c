/* replication/tests/support/operations.c - see operations.h. */
#include "replication/tests/support/operations.h"
#include "base/map.h"
#include "services/simulation/array.h"
#include <stdio.h>

struct value {
    struct client_operation *writer;
    uint32_t parent;
    uint32_t sibling; /* the writer's previous value */
};

struct operation_list {
    struct client_operation **items;
    uint32_t count;
};

const char *const action_names[ACTION_COUNT] = {"get",    "exists", "put",   "delete",
                                                "append", "take",   "create"};
uint64_t operations_now_ms;

static struct operation_list all, *by_key;
static struct value *values; /* value 1 is the first */
static uint32_t keys_count, values_count;
static uint64_t events;
static char violation[256];

/* --- Recording --- */

static void append(struct operation_list *list, struct client_operation *operation) {
    list->items = array_grow(list->items, list->count, sizeof(struct client_operation *));
    list->items[list->count++] = operation;
}

static struct operation_list *operations_of(uint32_t key) {
    while (keys_count <= key) {
        by_key = array_grow(by_key, keys_count, sizeof(*by_key));
        by_key[keys_count++] = (struct operation_list){0};
    }
    return &by_key[key];
}

struct client_operation *operations_begin(uint32_t key, enum action action) {
    struct client_operation *operation = malloc(sizeof(*operation));
    ASSERT(operation != NULL);
    *operation = (struct client_operation){.id = all.count,
                                           .key = key,
                                           .action = action,
                                           .begun = ++events,
                                           .begun_ms = operations_now_ms,
                                           .outcome = HENGE_IN_DOUBT};
    append(&all, operation);
    append(operations_of(key), operation);
    return operation;
}

void operations_end(struct client_operation *operation, enum henge_outcome outcome, uint32_t seen) {
    operation->ended = ++events;
    operation->outcome = outcome;
    operation->seen = seen;
}

void operations_allow_expiry(uint32_t value) {
    struct client_operation *expiry = operations_begin(values_writer(value)->key, ACTION_DELETE);
    expiry->is_expiry = true;
    operations_end(expiry, HENGE_IN_DOUBT, value);
}

struct client_operation *operations_at(uint32_t id) {
    return id < all.count ? all.items[id] : NULL;
}

uint32_t values_make(struct client_operation *writer, uint32_t parent) {
    for (uint32_t value = writer->last_value; value != 0; value = values[value - 1].sibling) {
        if (values[value - 1].parent == parent) {
            return value;
        }
    }
    values = array_grow(values, values_count, sizeof(*values));
    values[values_count++] = (struct value){writer, parent, writer->last_value};
    return writer->last_value = values_count;
}

const struct client_operation *values_writer(uint32_t value) {
    return value > 0 && value <= values_count ? values[value - 1].writer : NULL;
}

bool values_descend(uint32_t value, uint32_t ancestor) {
    while (value > ancestor) {
        value = values[value - 1].parent;
    }
    return value == ancestor;
}

/* --- Checking --- */

/* A result has exposed the value at the event `ended`, so the operations in doubt that made it and
 * its ancestors had taken effect by then. Returns false if that contradicts their outcomes. */
static bool observe(uint32_t value, uint64_t ended) {
    for (; values_writer(value) != NULL; value = values[value - 1].parent) {
        struct client_operation *writer = values[value - 1].writer;
        const uint32_t seen = writer->action == ACTION_PUT ? VALUE_ANY : values[value - 1].parent;
        const bool is_known = writer->outcome == HENGE_DONE || writer->is_observed;
        if (writer->outcome == HENGE_NOT_EXECUTED) {
            snprintf(violation, sizeof(violation),
                     "operation %u on key %u was not executed, but has taken effect", writer->id,
                     writer->key);
            return false;
        }
        if (is_known && writer->seen != seen) {
            snprintf(violation, sizeof(violation),
                     "operation %u on key %u was applied to both value %u and %u", writer->id,
                     writer->key, writer->seen, seen);
            return false;
        }
        if (writer->outcome == HENGE_DONE || (is_known && writer->ended <= ended)) {
            break;
        }
        writer->is_observed = true;
        writer->seen = seen;
        writer->ended = ended;
    }
    return true;
}

uint32_t operations_effect(struct client_operation *operation) {
    switch (operation->action) {
    case ACTION_PUT:
        return values_make(operation, 0);
    case ACTION_APPEND:
        return values_make(operation, operation->seen);
    case ACTION_CREATE:
        return operation->seen == 0 ? values_make(operation, 0) : VALUE_UNCHANGED;
    default:
        return operation->action <= ACTION_EXISTS || operation->seen == 0 ? VALUE_UNCHANGED
                                                                          : VALUE_ABSENT;
    }
}

/* The checker knows a value by its number only if a result proves that it was written. */
static uint32_t found_in_doubt(const struct client_operation *operation) {
    const struct client_operation *writer = values_writer(operation->seen);
    return operation->is_expiry && (writer->outcome == HENGE_DONE || writer->is_observed)
               ? operation->seen
               : VALUE_ANY;
}

/* Describes the operations that may have an effect or a result, and lists them in `described`.
 * A write in doubt whose value was never seen can only have made the key present or absent. */
static void describe(const struct operation_list *list, struct register_operation *out,
                     struct operation_list *described) {
    struct memory memory;
    memory_init(&memory, NULL);
    struct map last_done = map_of(&memory, HENGE_MEMORY_CORE); /* by shard */
    for (uint32_t i = 0; i < list->count; i++) {
        struct client_operation *operation = list->items[i];
        const uint64_t shard = (uint64_t)operation->member << 32 | operation->shard;
        const enum action action = operation->action;
        if (operation->outcome == HENGE_DONE || operation->is_observed) {
            const uint32_t *after = map_find(&last_done, shard);
            out[described->count] = (struct register_operation){
                operation->begun, operation->ended, operation->seen, operations_effect(operation),
                after != NULL ? *after : 0};
            append(described, operation);
            const bool is_stored =
                operation->outcome != HENGE_DONE || map_set(&last_done, shard, described->count);
            ASSERT(is_stored);
        } else if (operation->outcome == HENGE_IN_DOUBT && action > ACTION_EXISTS) {
            const bool removes = action == ACTION_DELETE || action == ACTION_TAKE;
            out[described->count] = (struct register_operation){
                operation->begun, ENDED_IN_DOUBT, found_in_doubt(operation),
                removes ? VALUE_ABSENT : VALUE_PRESENT, 0};
            append(described, operation);
        }
    }
    map_deinit(&last_done);
}

const char *operations_violation(uint32_t key) {
    const struct operation_list *list = operations_of(key);
    for (uint32_t i = 0; i < list->count; i++) {
        const struct client_operation *operation = list->items[i];
        if (operation->outcome == HENGE_DONE && !observe(operation->seen, operation->ended)) {
            return violation;
        }
    }
    struct register_operation *steps = calloc(list->count + 1, sizeof(*steps));
    struct operation_list described = {0};
    ASSERT(steps != NULL);
    describe(list, steps, &described);
    const struct linearizability check = linearizability_check(
        &(struct register_history){.operations = steps, .count = described.count});
    if (check.result != LINEARIZABLE) {
        ASSERT(check.operation < described.count);
        const struct client_operation *stuck = described.items[check.operation];
        snprintf(violation, sizeof(violation), "key %u is %s from operation %u on, a %s at %.2f s",
                 key,
                 check.result == NOT_LINEARIZABLE ? "not linearizable" : "too complex to check",
                 stuck->id, action_names[stuck->action], (double)stuck->begun_ms / 1000);
    }
    free(described.items);
    free(steps);
    return check.result == LINEARIZABLE ? NULL : violation;
}
