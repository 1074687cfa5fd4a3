/* services/replica/check/history.c - see history.h.
 *
 * A depth-first search for a valid order (Wing and Gong, "Testing and verifying concurrent
 * objects", 1993), which skips the states that it has visited (Lowe, "Testing for linearizability",
 * 2017). An operation in doubt may take effect at any time after it began, or never. */
#include "services/replica/check/history.h"
#include "services/replica/check/expect.h"
#include <inttypes.h>
#include <stdio.h>

enum { VISITED_SLOTS = 1 << 14 };

struct value {
    const void *bytes; /* NULL: absent */
    size_t size;
};

static struct bytes_text value_text(struct value value) {
    return value.bytes != NULL ? bytes_text(value.bytes, value.size)
                               : (struct bytes_text){"no value"};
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
        step.call =
            (struct update_call){{operation->command, operation->value, operation->value_bytes,
                                  operation->key, operation->key_bytes, value->bytes, value->size},
                                 act};
        code = world->options.update(world->check.context, &step.call.input);
    }
    *value = step.value;
    return result->outcome == HENGE_IN_DOUBT ||
           (result->existed == existed && result->code == code &&
            (operation->kind != HENGE_OP_GET || (result->value != NULL) == existed) &&
            bytes_equal(result->value, result->value_bytes, step.reply.bytes, step.reply.size));
}

/* --- The search --- */

struct frame {
    uint64_t left; /* the operations that have not been linearized yet */
    struct value value;
    uint32_t next; /* the operation to try */
};

/* Returns the operation that completed first, of those that are done, or NULL. */
static const struct entry *first_done(const struct history *history, uint64_t set) {
    const struct entry *first = NULL;
    for (uint32_t i = 0; i < history->count; i++) {
        const struct entry *entry = &history->entries[i];
        if ((set >> i & 1) != 0 && entry->result.outcome == HENGE_DONE &&
            (first == NULL || entry->ended < first->ended)) {
            first = entry;
        }
    }
    return first;
}

/* Two states may share a slot, which only repeats work. */
static bool visit(uint64_t *visited, const struct frame *frame) {
    const uint64_t hash =
        hash64_pair(frame->left,
                    frame->value.bytes != NULL ? hash64(frame->value.bytes, frame->value.size) : 0);
    const bool is_new = visited[hash % VISITED_SLOTS] != hash;
    visited[hash % VISITED_SLOTS] = hash;
    return is_new;
}

void history_check(const struct history *history) {
    struct arena arena = {0};
    uint64_t *visited = arena_alloc(&arena, VISITED_SLOTS * sizeof(*visited));
    struct frame stack[HISTORY_ENTRIES_MAX + 1] = {0};
    const struct entry *blocker = NULL; /* the latest operation that the search had to place */
    struct value blocked_value = {0};
    int depth = 0;
    for (uint32_t i = 0; i < history->count; i++) {
        stack[0].left |= (uint64_t)(history->entries[i].result.outcome != HENGE_NOT_EXECUTED) << i;
    }
    for (const struct entry *first;
         depth >= 0 && (first = first_done(history, stack[depth].left)) != NULL;) {
        struct frame *frame = &stack[depth];
        const uint32_t i = frame->next++;
        if (blocker == NULL || first->ended > blocker->ended) {
            blocker = first;
            blocked_value = frame->value;
        }
        /* An operation cannot precede one that had completed when it began. */
        if (i == history->count || history->entries[i].began > first->ended) {
            depth--;
        } else if ((frame->left >> i & 1) != 0) {
            frame[1] = (struct frame){frame->left & ~(UINT64_C(1) << i), frame->value, 0};
            depth +=
                apply(&arena, &history->entries[i], &frame[1].value) && visit(visited, &frame[1]);
        }
    }
    if (depth < 0 && blocker != NULL) {
        world_fail(
            history->world,
            "not linearizable: no order of the operations explains \"%s\". In one valid order "
            "of the earlier ones, the key had %s",
            entry_text(blocker).chars, value_text(blocked_value).chars);
    }
    arena_free(&arena);
}
