/* replication/lib/simulation/linearizability.c - see linearizability.h.
 *
 * A depth-first search for a valid order (Wing and Gong, "Testing and verifying concurrent
 * objects", 1993) that remembers its dead ends (Lowe, "Testing for linearizability", 2017). It
 * tries the operation that ended first, and these rules keep it small without losing an order:
 *
 * - Values that no operation finds are indistinguishable, so they all become VALUE_PRESENT.
 * - A read that can be placed now is placed now.
 * - A value is not overwritten while an operation that finds it remains, unless it can return.
 * - Of two operations with the same effect, the more urgent one goes first.
 * - Operations in doubt that merely make the key present or absent are interchangeable. The search
 *   counts these spares, and uses one only to enable the next operation. */
#include "replication/lib/simulation/linearizability.h"
#include "base/assert.h"
#include "base/hash.h"
#include "base/map.h"
#include <stdlib.h>

enum { DEAD_ENDS_MAX = 1 << 22 };
enum spare { SPARE_REMOVER, SPARE_CREATOR, SPARE_KINDS };

/* Step i + 1 is operation i. Step 0 heads the list of those that have not been placed. */
struct step {
    struct register_operation operation; /* with the values renumbered */
    uint64_t followed_at;                /* no step that must follow it began before this */
    uint32_t previous, next;
    bool is_placed;
};

/* Counts the steps that have not been placed. */
struct value {
    uint32_t number; /* the caller's */
    uint32_t readers, writers;
};

/* A valid order of some steps. */
struct state {
    uint64_t placed; /* a hash of the set */
    uint32_t value;
    uint16_t spares_used[SPARE_KINDS];
    uint32_t last;  /* the step that led here */
    uint32_t tried; /* the latest step that was tried next */
    enum { TRYING_READ, TRYING_STEPS, TRYING_SPARES, TRIED_ALL } phase;
};

struct search {
    const struct register_history *history;
    struct memory memory;
    struct step *steps;
    struct value *values;
    struct state *stack;
    uint64_t *spares[SPARE_KINDS]; /* when each began */
    uint16_t spares_count[SPARE_KINDS];
    uint32_t required;    /* the steps that are neither placed nor in doubt */
    struct map dead_ends; /* to the spares that had been used */
};

static void *allocate(const struct search *search, size_t item_bytes) {
    void *items = calloc((size_t)search->history->count + 1, item_bytes);
    ASSERT(items != NULL);
    return items;
}

static bool is_numbered(uint32_t value) {
    return value != VALUE_ABSENT && value < VALUE_UNCHANGED;
}

/* Adds a step to the counts of the remaining ones (1), or subtracts it (-1). */
static void count_step(struct search *search, uint32_t index, int change) {
    const struct register_operation *operation = &search->steps[index].operation;
    const uint32_t required = operation->ended != ENDED_IN_DOUBT ? (uint32_t)change : 0;
    search->required += required;
    if (is_numbered(operation->finds)) {
        search->values[operation->finds].readers += required;
    }
    if (is_numbered(operation->leaves)) {
        search->values[operation->leaves].writers += (uint32_t)change;
    }
}

/* Steps are restored in the reverse order of their placement, so their own links stay valid. */
static void set_placed(struct search *search, uint32_t index, bool is_placed) {
    struct step *step = &search->steps[index];
    step->is_placed = is_placed;
    search->steps[step->previous].next = is_placed ? step->next : index;
    search->steps[step->next].previous = is_placed ? step->previous : index;
    count_step(search, index, is_placed ? -1 : 1);
}

/* --- Preparation --- */

/* Numbers the values that some operation finds from 1 up. */
static void renumber_values(struct search *search) {
    struct map numbers = map_of(&search->memory, HENGE_MEMORY_CORE);
    const uint32_t count = search->history->count;
    for (uint32_t i = 1; i <= count; i++) {
        uint32_t *finds = &search->steps[i].operation.finds;
        if (is_numbered(*finds)) {
            const uint32_t *known = map_find(&numbers, *finds);
            const uint32_t number = known != NULL ? *known : numbers.count + 1;
            const bool is_stored = map_set(&numbers, *finds, number);
            ASSERT(is_stored);
            search->values[number].number = *finds;
            *finds = number;
        }
    }
    for (uint32_t i = 1; i <= count; i++) {
        uint32_t *leaves = &search->steps[i].operation.leaves;
        if (is_numbered(*leaves)) {
            const uint32_t *known = map_find(&numbers, *leaves);
            *leaves = known != NULL ? *known : VALUE_PRESENT;
        }
    }
    map_deinit(&numbers);
}

/* Returns false if the operation has to be a step. */
static bool add_spare(struct search *search, const struct register_operation *operation) {
    const enum spare kind = operation->leaves == VALUE_ABSENT ? SPARE_REMOVER : SPARE_CREATOR;
    if (operation->ended != ENDED_IN_DOUBT || operation->finds != VALUE_ANY ||
        operation->after != 0 || search->spares_count[kind] == UINT16_MAX ||
        (operation->leaves != VALUE_ABSENT && operation->leaves != VALUE_PRESENT)) {
        return false;
    }
    search->spares[kind][search->spares_count[kind]++] = operation->begun;
    return true;
}

static void prepare(struct search *search) {
    const struct register_history *history = search->history;
    struct step *steps = search->steps;
    for (uint32_t i = 1; i <= history->count; i++) {
        struct register_operation *operation = &steps[i].operation;
        *operation = history->operations[i - 1];
        ASSERT(operation->after < i && operation->begun >= steps[i - 1].operation.begun);
        steps[i].followed_at = operation->ended;
        if (operation->begun < steps[operation->after].followed_at) {
            steps[operation->after].followed_at = operation->begun;
        }
        if (history->execute != NULL) {
            operation->finds = operation->leaves = VALUE_ANY;
        }
    }
    renumber_values(search);
    for (uint32_t i = 1; i <= history->count; i++) {
        if (!add_spare(search, &steps[i].operation)) {
            steps[i].previous = steps[0].previous;
            set_placed(search, i, false);
        }
    }
}

/* --- Choosing the next step --- */

static bool is_match(uint32_t finds, uint32_t value) {
    return finds == VALUE_ANY || finds == value ||
           (finds == VALUE_PRESENT && value != VALUE_ABSENT);
}

static bool ends_before(const struct search *search, uint32_t one, uint32_t other) {
    const uint64_t ended = search->steps[one].operation.ended;
    const uint64_t other_ended = search->steps[other].operation.ended;
    return ended < other_ended || (ended == other_ended && one < other);
}

/* Returns the remaining step that ended first. The next step must have begun before that. */
static uint32_t most_urgent(const struct search *search) {
    const struct step *steps = search->steps;
    uint32_t urgent = steps[0].next;
    for (uint32_t i = urgent; i != 0 && steps[i].operation.begun < steps[urgent].operation.ended;
         i = steps[i].next) {
        urgent = ends_before(search, i, urgent) ? i : urgent;
    }
    return urgent;
}

/* Iterates over the steps that the order of events allows next, from and to 0. */
static uint32_t next_ready(const struct search *search, uint32_t index, uint64_t horizon) {
    const struct step *steps = search->steps;
    for (uint32_t i = steps[index].next; i != 0 && steps[i].operation.begun < horizon;
         i = steps[i].next) {
        if (steps[i].operation.after == 0 || steps[steps[i].operation.after].is_placed) {
            return i;
        }
    }
    return 0;
}

static enum spare spare_for(const struct register_operation *operation) {
    return operation->finds == VALUE_ABSENT ? SPARE_REMOVER : SPARE_CREATOR;
}

static bool suits_phase(const struct search *search, const struct state *state, uint32_t index,
                        uint64_t horizon) {
    const struct register_operation *operation = &search->steps[index].operation;
    const enum spare kind = spare_for(operation);
    const bool matches = is_match(operation->finds, state->value);
    if (state->phase != TRYING_SPARES) {
        return matches && (state->phase == TRYING_STEPS || operation->leaves == VALUE_UNCHANGED);
    }
    return !matches && !is_numbered(operation->finds) &&
           state->spares_used[kind] < search->spares_count[kind] &&
           search->spares[kind][state->spares_used[kind]] < horizon;
}

/* Whether any order that continues with this step stays valid if it swaps places with another. */
static bool has_urgent_twin(const struct search *search, uint32_t index, uint64_t horizon) {
    const struct step *step = &search->steps[index];
    for (uint32_t i = 0; (i = next_ready(search, i, horizon)) != 0;) {
        const struct register_operation *twin = &search->steps[i].operation;
        if (twin->finds == step->operation.finds && twin->leaves == step->operation.leaves &&
            twin->ended < step->followed_at) {
            return true;
        }
    }
    return false;
}

/* Returns the next step to try in this state, or 0. */
static uint32_t choose(const struct search *search, struct state *state, uint64_t horizon) {
    while (state->phase != TRIED_ALL) {
        uint32_t best = 0;
        for (uint32_t i = 0; (i = next_ready(search, i, horizon)) != 0;) {
            if ((state->tried == 0 || ends_before(search, state->tried, i)) &&
                (best == 0 || ends_before(search, i, best)) &&
                suits_phase(search, state, i, horizon)) {
                best = i;
            }
        }
        state->tried = best;
        if (best == 0) {
            state->phase++;
        } else if (state->phase == TRYING_READ) {
            state->phase = TRIED_ALL;
            return best;
        } else if (search->history->execute != NULL || !has_urgent_twin(search, best, horizon)) {
            return best;
        }
    }
    return 0;
}

/* --- The search --- */

static bool is_dead_end(const struct search *search, const struct state *state) {
    const uint32_t *used = map_find(&search->dead_ends, hash64_pair(state->placed, state->value));
    return used != NULL && *used >> 16 <= state->spares_used[SPARE_REMOVER] &&
           (*used & UINT16_MAX) <= state->spares_used[SPARE_CREATOR];
}

static void add_dead_end(struct search *search, const struct state *state) {
    const bool is_stored = map_set(&search->dead_ends, hash64_pair(state->placed, state->value),
                                   (uint32_t)state->spares_used[SPARE_REMOVER] << 16 |
                                       state->spares_used[SPARE_CREATOR]);
    ASSERT(is_stored);
}

/* Places a step, and computes state[1]. Returns false, placing nothing, if that leads nowhere. */
static bool advance(struct search *search, struct state *state, uint32_t index) {
    const struct register_history *history = search->history;
    const struct register_operation *operation = &search->steps[index].operation;
    struct state *next = state + 1;
    *next = (struct state){.placed = state->placed ^ hash64_pair(index, 0),
                           .value = state->value,
                           .spares_used = {state->spares_used[0], state->spares_used[1]},
                           .last = index};
    if (state->phase == TRYING_SPARES) {
        next->spares_used[spare_for(operation)]++;
        next->value = operation->finds;
    }
    set_placed(search, index, true);
    bool is_valid = true;
    if (history->execute != NULL) {
        is_valid = history->execute(history->context, index - 1, &next->value);
    } else {
        next->value = operation->leaves != VALUE_UNCHANGED ? operation->leaves : next->value;
        if (next->value != state->value && is_numbered(state->value)) {
            const struct value *overwritten = &search->values[state->value];
            is_valid = overwritten->readers == 0 || overwritten->writers > 0;
        }
    }
    if (!is_valid || is_dead_end(search, next)) {
        set_placed(search, index, false);
        return false;
    }
    return true;
}

static struct linearizability run(struct search *search) {
    struct linearizability failure = {.result = NOT_LINEARIZABLE};
    struct state *state = search->stack;
    uint64_t furthest = 0;
    while (search->required > 0) {
        const uint32_t urgent = most_urgent(search);
        const uint64_t horizon = search->steps[urgent].operation.ended;
        if (horizon > furthest) {
            const bool is_renumbered =
                search->history->execute == NULL && is_numbered(state->value);
            furthest = horizon;
            failure.operation = urgent - 1;
            failure.value = is_renumbered ? search->values[state->value].number : state->value;
        }
        const uint32_t index = choose(search, state, horizon);
        if (index != 0) {
            state += advance(search, state, index);
        } else if (state == search->stack) {
            return failure;
        } else if (search->dead_ends.count == DEAD_ENDS_MAX) {
            failure.result = TOO_COMPLEX_TO_CHECK;
            return failure;
        } else {
            add_dead_end(search, state);
            set_placed(search, state->last, false);
            state--;
        }
    }
    return (struct linearizability){.result = LINEARIZABLE};
}

struct linearizability linearizability_check(const struct register_history *history) {
    struct search search = {.history = history};
    memory_init(&search.memory, NULL);
    search.dead_ends = map_of(&search.memory, HENGE_MEMORY_CORE);
    search.steps = allocate(&search, sizeof(*search.steps));
    search.values = allocate(&search, sizeof(*search.values));
    search.stack = allocate(&search, sizeof(*search.stack));
    search.spares[SPARE_REMOVER] = allocate(&search, sizeof(uint64_t));
    search.spares[SPARE_CREATOR] = allocate(&search, sizeof(uint64_t));
    prepare(&search);
    const struct linearizability outcome = run(&search);
    map_deinit(&search.dead_ends);
    free(search.steps);
    free(search.values);
    free(search.stack);
    free(search.spares[SPARE_REMOVER]);
    free(search.spares[SPARE_CREATOR]);
    return outcome;
}
