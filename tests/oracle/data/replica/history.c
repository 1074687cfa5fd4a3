/* tests/oracle/data/replica/history.c - see history.h.
 *
 * The check searches for a valid order, and remembers the dead ends (Lowe, Testing for
 * linearizability, 2017). Operations in doubt would make that exponential. But one whose value was
 * seen must have taken effect by then, and the others can only make a key present or absent, so
 * they are interchangeable and the search merely counts them. */
#include "tests/oracle/data/replica/history.h"
#include <string.h>

enum { OPERATIONS_MAX = 1 << 16, VALUES_MAX = 1 << 17, VISITS_MAX = 1 << 15 };
enum { NO_STEP = OPERATIONS_MAX };
#define KEEPS UINT32_MAX

struct value {
    uint32_t writer, parent;
    uint32_t sibling; /* the writer's previous value */
};

/* An operation that has taken effect. */
struct step {
    const struct client_operation *operation;
    uint32_t writes;
    uint32_t after; /* the previous step of the same shard */
    bool is_taken;
};

enum spare { SPARE_REMOVER, SPARE_CREATOR, SPARE_KINDS };

struct state {
    uint32_t value, first; /* all steps before `first` are taken */
    uint32_t used[SPARE_KINDS];
    uint64_t taken; /* a hash of the set */
};

struct visit {
    uint64_t hash;
    uint32_t used[SPARE_KINDS];
};

const char *const action_names[ACTION_COUNT] = {"get",    "exists", "put",   "delete",
                                                "append", "take",   "create"};

static struct client_operation operations[OPERATIONS_MAX];
static struct value values[VALUES_MAX];
static uint32_t operations_count, values_count = 1;
static uint64_t events;

static struct search {
    struct step steps[OPERATIONS_MAX];
    uint64_t spares[SPARE_KINDS][OPERATIONS_MAX]; /* when each began */
    uint32_t steps_count, spares_count[SPARE_KINDS], deepest;
    struct visit visits[VISITS_MAX];
} search;

/* --- Recording --- */

struct client_operation *operations_begin(uint32_t key, enum action action) {
    require(operations_count < OPERATIONS_MAX ? HENGE_OK : HENGE_FULL, "operations_begin");
    struct client_operation *operation = &operations[operations_count];
    *operation = (struct client_operation){.id = operations_count++,
                                           .key = key,
                                           .action = action,
                                           .begun = ++events,
                                           .begun_ms = world.now_ms};
    return operation;
}

void operations_end(struct client_operation *operation, enum henge_outcome outcome, uint32_t seen) {
    operation->ended = ++events;
    operation->outcome = outcome;
    operation->seen = seen;
}

struct client_operation *operations_at(uint32_t id) {
    return id < operations_count ? &operations[id] : NULL;
}

uint32_t values_make(struct client_operation *writer, uint32_t parent) {
    for (uint32_t value = writer->last_value; value != 0; value = values[value].sibling) {
        if (values[value].parent == parent) {
            return value;
        }
    }
    require(values_count < VALUES_MAX ? HENGE_OK : HENGE_FULL, "values_make");
    values[values_count] = (struct value){writer->id, parent, writer->last_value};
    return writer->last_value = values_count++;
}

const struct client_operation *values_writer(uint32_t value) {
    return value > 0 && value < values_count ? &operations[values[value].writer] : NULL;
}

/* --- What must have happened --- */

/* A result has exposed the value at the event `ended`. */
static void observe(uint32_t value, uint64_t ended) {
    for (; values_writer(value) != NULL; value = values[value].parent) {
        struct client_operation *writer = &operations[values[value].writer];
        const uint32_t seen = writer->action == ACTION_PUT ? SEEN_ANYTHING : values[value].parent;
        const bool is_known = writer->outcome == HENGE_DONE || writer->is_observed;
        if (writer->outcome == HENGE_NOT_EXECUTED) {
            fail(FAILURE_OUTCOME, "operation %u on key %u was not executed, but has taken effect",
                 writer->id, writer->key);
        } else if (is_known && writer->seen != seen) {
            fail(FAILURE_HISTORY, "operation %u on key %u was applied to both value %u and %u",
                 writer->id, writer->key, writer->seen, seen);
        }
        if (writer->outcome != HENGE_IN_DOUBT || (is_known && writer->ended <= ended)) {
            return;
        }
        writer->is_observed = true;
        writer->seen = seen;
        writer->ended = ended;
    }
}

static uint32_t effect_of(struct client_operation *operation) {
    switch (operation->action) {
    case ACTION_PUT:
        return values_make(operation, 0);
    case ACTION_APPEND:
        return values_make(operation, operation->seen);
    case ACTION_CREATE:
        return operation->seen == 0 ? values_make(operation, 0) : KEEPS;
    default:
        return operation->action <= ACTION_EXISTS || operation->seen == 0 ? KEEPS : 0;
    }
}

static void collect_steps(uint32_t key) {
    uint32_t last[STORES_MAX][SHARDS_MAX];
    memset(last, 0xff, sizeof(last));
    search.steps_count = search.deepest = 0;
    memset(search.spares_count, 0, sizeof(search.spares_count));
    for (uint32_t id = 0; id < operations_count; id++) {
        struct client_operation *operation = &operations[id];
        const enum action action = operation->action;
        uint32_t *previous = &last[operation->member][operation->shard];
        if (operation->key != key || operation->outcome == HENGE_NOT_EXECUTED) {
            continue;
        }
        if (operation->outcome == HENGE_DONE || operation->is_observed) {
            search.steps[search.steps_count] =
                (struct step){operation, effect_of(operation), .after = *previous};
            *previous = operation->outcome == HENGE_DONE ? search.steps_count : *previous;
            search.steps_count++;
        } else if (action > ACTION_EXISTS) {
            const enum spare kind =
                action == ACTION_DELETE || action == ACTION_TAKE ? SPARE_REMOVER : SPARE_CREATOR;
            search.spares[kind][search.spares_count[kind]++] = operation->begun;
        }
    }
}

/* --- The search --- */

static uint64_t mix(uint64_t one, uint64_t other) {
    return henge_ring_hash((uint64_t[]){one, other}, 2 * sizeof(uint64_t));
}

/* Returns false if the same point has been a dead end with at least as many spares left. */
static bool visit(const struct state *state) {
    const uint64_t hash = mix(state->taken, state->value);
    struct visit *visited = &search.visits[hash % VISITS_MAX];
    if (visited->hash == hash && visited->used[0] <= state->used[0] &&
        visited->used[1] <= state->used[1]) {
        return false;
    }
    *visited = (struct visit){hash, {state->used[0], state->used[1]}};
    return true;
}

static bool is_match(uint32_t seen, uint32_t value) {
    return seen == SEEN_ANYTHING || seen == value || (seen == SEEN_PRESENT && value != 0);
}

static bool is_ready(const struct step *step) {
    return !step->is_taken && (step->after >= NO_STEP || search.steps[step->after].is_taken);
}

static bool completes(struct state state);

static bool completes_with(struct state state, uint32_t index) {
    struct step *step = &search.steps[index];
    state.value = step->writes != KEEPS ? step->writes : state.value;
    state.taken ^= mix(step->operation->id, 0);
    step->is_taken = true;
    const bool is_complete = completes(state);
    step->is_taken = false;
    return is_complete;
}

static bool completes_with_spare(struct state state, uint32_t index, uint64_t horizon) {
    const uint32_t seen = search.steps[index].operation->seen;
    const enum spare kind = seen == 0 ? SPARE_REMOVER : SPARE_CREATOR;
    if (is_match(seen, state.value) || (seen != 0 && seen != SEEN_PRESENT) ||
        state.used[kind] == search.spares_count[kind] ||
        search.spares[kind][state.used[kind]] > horizon) {
        return false;
    }
    state.used[kind]++;
    state.value = seen;
    return completes_with(state, index);
}

static bool completes(struct state state) {
    const struct step *steps = search.steps;
    while (state.first < search.steps_count && steps[state.first].is_taken) {
        state.first++;
    }
    if (state.first == search.steps_count || !visit(&state)) {
        return state.first == search.steps_count;
    }
    search.deepest = state.first > search.deepest ? state.first : search.deepest;
    /* The next step must have begun before any remaining one ended. */
    uint64_t horizon = UINT64_MAX;
    uint32_t end = state.first;
    for (; end < search.steps_count && steps[end].operation->begun < horizon; end++) {
        const struct client_operation *operation = steps[end].operation;
        horizon = !steps[end].is_taken && operation->ended < horizon ? operation->ended : horizon;
        if (is_ready(&steps[end]) && steps[end].writes == KEEPS &&
            is_match(operation->seen, state.value)) {
            return completes_with(state, end); /* it cannot be wrong to read now */
        }
    }
    for (uint32_t i = state.first; i < end; i++) {
        if (is_ready(&steps[i]) && is_match(steps[i].operation->seen, state.value) &&
            completes_with(state, i)) {
            return true;
        }
    }
    for (uint32_t i = state.first; i < end; i++) {
        if (is_ready(&steps[i]) && completes_with_spare(state, i, horizon)) {
            return true;
        }
    }
    return false;
}

void operations_check(uint32_t key) {
    for (uint32_t id = 0; id < operations_count; id++) {
        if (operations[id].key == key && operations[id].outcome == HENGE_DONE) {
            observe(operations[id].seen, operations[id].ended);
        }
    }
    collect_steps(key);
    if (failures == 0 && !completes((struct state){.taken = mix(key, 1)})) {
        const struct client_operation *stuck = search.steps[search.deepest].operation;
        fail(FAILURE_HISTORY, "key %u is not linearizable from operation %u on, a %s at %.2f s",
             key, stuck->id, action_names[stuck->action], (double)stuck->begun_ms / 1000);
    }
}
