/* services/replica/check/history.c - see history.h. */
#include "services/replica/check/history.h"
#include "services/replica/check/expect.h"
#include "services/simulation/array.h"
#include "services/simulation/linearizability.h"
#include <inttypes.h>
#include <stdio.h>

struct value {
    const void *bytes; /* NULL: absent */
    size_t size;
};

static struct bytes_text value_text(struct value value) {
    return value.bytes != NULL ? bytes_text(value.bytes, value.size)
                               : (struct bytes_text){"no value"};
}

/* An absent value equals an empty one. */
static bool has_same_bytes(struct value one, struct value other) {
    return one.bytes != NULL && other.bytes != NULL
               ? bytes_equal(one.bytes, one.size, other.bytes, other.size)
               : one.size == 0 && other.size == 0;
}

struct entry_text entry_text(const struct entry *entry) {
    static const char *const kinds[] = {"get", "exists", "put", "delete", "update"};
    static const char *const outcomes[] = {"done", "not executed", "in doubt"};
    const struct henge_operation *operation = &entry->operation;
    const struct henge_result *result = &entry->result;
    const bool has_argument = operation->kind == HENGE_OP_PUT || operation->kind == HENGE_OP_UPDATE;
    char details[128] = "";
    struct entry_text text;
    if (result->outcome == HENGE_DONE && operation->kind != HENGE_OP_PUT) {
        (void)snprintf(details, sizeof(details), ", key %s, code %u, returned %s",
                       result->existed ? "existed" : "was absent", result->code,
                       value_text((struct value){result->value, result->value_bytes}).chars);
    }
    (void)snprintf(text.chars, sizeof(text.chars), "%s %s%s%.40s (on n%u at %" PRIu64 " ms): %s%s",
                   kinds[operation->kind], entry->history->key, has_argument ? " " : "",
                   has_argument ? bytes_text(operation->value, operation->value_bytes).chars : "",
                   entry->member, entry->submitted_ms, outcomes[result->outcome], details);
    return text;
}

/* --- The model --- */

struct step {
    struct update_call call; /* must be first */
    struct arena *arena;
    struct value value, reply;
};

static void act(struct update_call *call, enum update_action action, const void *bytes,
                size_t size) {
    struct step *step = (struct step *)call;
    *(action == UPDATE_REPLY ? &step->reply : &step->value) =
        (struct value){action == UPDATE_DELETE ? NULL : arena_copy(step->arena, bytes, size), size};
}

/* Applies an operation to *value. Returns false if it would have had another result. */
static bool apply(struct arena *arena, const struct entry *entry, struct value *value) {
    const struct world *world = entry->history->world;
    const struct henge_operation *operation = &entry->operation;
    const struct henge_result *result = &entry->result;
    const bool existed = value->bytes != NULL && operation->kind != HENGE_OP_PUT;
    struct step step = {.arena = arena, .value = *value};
    uint32_t code = 0;
    if (operation->kind == HENGE_OP_GET) {
        step.reply = *value;
    } else if (operation->kind == HENGE_OP_PUT) {
        step.value = (struct value){operation->value, operation->value_bytes};
    } else if (operation->kind == HENGE_OP_DELETE) {
        step.value = (struct value){0};
    } else if (operation->kind == HENGE_OP_UPDATE && world->options.update != NULL) {
        step.call = (struct update_call){.input = {operation->command, operation->value,
                                                   operation->value_bytes, operation->key,
                                                   operation->key_bytes, value->bytes, value->size},
                                         .act = act};
        code = world->options.update(world->check.context, &step.call.input);
    }
    *value = step.value;
    return result->outcome == HENGE_IN_DOUBT ||
           (result->existed == existed && result->code == code &&
            (operation->kind != HENGE_OP_GET || (result->value != NULL) == existed) &&
            has_same_bytes((struct value){result->value, result->value_bytes}, step.reply));
}

/* --- The check --- */

struct model {
    const struct entry *entries[HISTORY_ENTRIES_MAX]; /* those that may have been executed */
    struct arena arena;
    struct value *values; /* the checker knows each by its index, and the first is absent */
    uint32_t values_count;
};

static uint32_t number_of(struct model *model, struct value value) {
    for (uint32_t i = 0; i < model->values_count; i++) {
        const struct value *known = &model->values[i];
        if ((known->bytes == NULL) == (value.bytes == NULL) && has_same_bytes(*known, value)) {
            return i;
        }
    }
    model->values = array_grow(model->values, model->values_count, sizeof(value));
    model->values[model->values_count] = value;
    return model->values_count++;
}

static bool execute(void *context, uint32_t index, uint32_t *number) {
    struct model *model = context;
    struct value value = model->values[*number];
    if (!apply(&model->arena, model->entries[index], &value)) {
        return false;
    }
    *number = number_of(model, value);
    return true;
}

void history_check(const struct history *history) {
    struct register_operation operations[HISTORY_ENTRIES_MAX];
    struct model model = {0};
    struct register_history steps = {
        .operations = operations, .execute = execute, .context = &model};
    (void)number_of(&model, (struct value){0});
    for (const struct entry *entry = history->entries; entry < history->entries + history->count;
         entry++) {
        if (entry->result.outcome != HENGE_NOT_EXECUTED) {
            model.entries[steps.count] = entry;
            operations[steps.count++] = (struct register_operation){
                .begun = entry->began,
                .ended = entry->result.outcome == HENGE_DONE ? entry->ended : ENDED_IN_DOUBT};
        }
    }
    const struct linearizability check = linearizability_check(&steps);
    if (check.result == TOO_COMPLEX_TO_CHECK) {
        world_fail(history->world, "the history of %s is too complex to check", history->key);
    } else if (check.result == NOT_LINEARIZABLE) {
        world_fail(
            history->world,
            "not linearizable: no order of the operations explains \"%s\". In one valid order "
            "of the earlier ones, the key had %s",
            entry_text(model.entries[check.operation]).chars,
            value_text(model.values[check.value]).chars);
    }
    free(model.values);
    arena_free(&model.arena);
}
