/* replication/lib/replica/check/history.c - see history.h. */
#include "replication/lib/replica/check/history.h"
#include "replication/lib/replica/check/expect.h"
#include "replication/lib/replica/records/expiry.h"
#include "services/simulation/array.h"
#include "replication/lib/simulation/linearizability.h"
#include <inttypes.h>
#include <stdio.h>

struct value {
    const void *bytes; /* NULL: absent */
    size_t size;
    uint64_t expires_ms;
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
                       value_text((struct value){result->value, result->value_bytes, 0}).chars);
    }
    (void)snprintf(text.chars, sizeof(text.chars),
                   "%s%s %s%s%.40s%s (on n%u at %" PRIu64 " ms): %s%s",
                   entry->basis != NULL ? "conditional " : "", kinds[operation->kind],
                   entry->history->key, has_argument ? " " : "",
                   has_argument ? bytes_text(operation->value, operation->value_bytes).chars : "",
                   entry->terms.expires_ms != 0 ? " with expiry" : "", entry->member,
                   entry->submitted_ms, outcomes[result->outcome], details);
    return text;
}

/* --- The model --- */

struct step {
    struct update_call call; /* must be first */
    struct arena *arena;
    const struct execution *execution;
    struct value value, reply;
    uint32_t code;
};

static void act(struct update_call *call, enum update_action action, const void *bytes,
                size_t size) {
    struct step *step = (struct step *)call;
    struct value *target = action == UPDATE_REPLY ? &step->reply : &step->value;
    target->bytes = action == UPDATE_DELETE ? NULL : arena_copy(step->arena, bytes, size);
    target->size = size;
}

static struct henge_key_info info(struct update_call *call) {
    return ((struct step *)call)->execution->info;
}

static bool has_passed(struct update_call *call, uint64_t expires_ms) {
    return is_expired(expires_ms, info(call).now_ms);
}

static struct henge_record_version next_version(struct update_call *call) {
    return ((struct step *)call)->execution->next_version;
}

static struct value as_of(struct value value, uint64_t now_ms) {
    const struct value absent = {0};
    return value.bytes == NULL || is_expired(value.expires_ms, now_ms) ? absent : value;
}

static bool is_same(struct value one, struct value other) {
    return (one.bytes == NULL) == (other.bytes == NULL) && has_same_bytes(one, other) &&
           one.expires_ms == other.expires_ms;
}

/* Returns whether the step explains the entry's result. */
static bool explains(const struct step *step, const struct entry *entry, bool existed) {
    const struct henge_result *result = &entry->result;
    return result->outcome == HENGE_IN_DOUBT ||
           (result->existed == existed && result->code == step->code &&
            (entry->operation.kind != HENGE_OP_GET || (result->value != NULL) == existed) &&
            has_same_bytes((struct value){result->value, result->value_bytes, 0}, step->reply) &&
            (entry_is_page(entry) ||
             entry->info.expires_ms == as_of(step->value, entry->info.now_ms).expires_ms));
}

static bool could_be(const struct execution *execution, const struct entry *entry,
                     struct value value) {
    const struct henge_update *input = &execution->input;
    const struct henge_operation *operation = &entry->operation;
    return input->command == operation->command &&
           bytes_equal(input->argument, input->argument_bytes, operation->value,
                       operation->value_bytes) &&
           (entry->result.outcome != HENGE_DONE || entry->info.now_ms == execution->info.now_ms) &&
           is_same(as_of(value, execution->info.now_ms),
                   (struct value){input->value, input->value_bytes, execution->info.expires_ms});
}

static bool apply_update(struct arena *arena, const struct entry *entry, struct value *value) {
    const struct world *world = entry->history->world;
    for (const struct execution *execution = entry->history->executions; execution != NULL;
         execution = execution->next) {
        if (!could_be(execution, entry, *value)) {
            continue;
        }
        struct step step = {.call = {.input = execution->input,
                                     .act = act,
                                     .info = info,
                                     .has_passed = has_passed,
                                     .next_version = next_version},
                            .arena = arena,
                            .execution = execution,
                            .value = as_of(*value, execution->info.now_ms)};
        step.code = world->options.update(world->check.context, &step.call.input);
        step.value.expires_ms =
            step.call.sets_expiry ? step.call.expires_ms : step.value.expires_ms;
        if (explains(&step, entry, execution->input.value != NULL)) {
            *value = as_of(step.value, execution->info.now_ms);
            return true;
        }
    }
    return false;
}

/* Applies an operation to *value. Returns false if it would have had another result. */
static bool apply(struct arena *arena, const struct entry *entry, struct value *value) {
    const struct henge_operation *operation = &entry->operation;
    const struct entry *basis = entry->basis;
    if (operation->kind == HENGE_OP_UPDATE) {
        return apply_update(arena, entry, value);
    }
    /* One in doubt may have been executed late enough for the key to have expired. */
    const bool may_wait =
        entry->result.outcome != HENGE_DONE && basis != NULL && !basis->result.existed;
    struct step step = {.value = as_of(*value, may_wait ? UINT64_MAX : entry->info.now_ms)};
    const bool existed = step.value.bytes != NULL && operation->kind != HENGE_OP_PUT;
    if (basis != NULL &&
        !is_same(step.value, (struct value){basis->result.value, basis->result.value_bytes,
                                            basis->info.expires_ms})) {
        return false;
    }
    if (operation->kind == HENGE_OP_GET) {
        step.reply = step.value;
    } else if (operation->kind == HENGE_OP_PUT) {
        step.value =
            (struct value){operation->value, operation->value_bytes, entry->terms.expires_ms};
    } else if (operation->kind == HENGE_OP_DELETE) {
        step.value = (struct value){0};
    }
    *value = step.value;
    return explains(&step, entry, existed);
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
        if (is_same(model->values[i], value)) {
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
