/* core/health/health_report.c - see health_report.h. */
#include "core/health/health_report.h"
#include "base/caller_struct.h"
#include "core/health/application_conditions.h"
#include "core/health/condition_rules.h"
#include "core/health/down_members.h"
#include "core/runtime/registry.h"
#include <stdio.h>
#include <string.h>

enum { SHORT_LIST = 64 };

/* The elements are struct henge_condition_state or struct henge_down_member. */
struct report_list {
    size_t count, element_bytes;
    uint64_t elements[];
};

static struct report_list *list_create(struct henge_node *node, size_t count,
                                       size_t element_bytes) {
    struct report_list *list = memory_alloc_zeroed(
        &node->runtime->memory, sizeof(*list) + count * element_bytes, HENGE_MEMORY_CORE);
    if (list != NULL) {
        list->count = count;
        list->element_bytes = element_bytes;
    }
    return list;
}

static void list_free(struct henge_node *node, struct report_list *list) {
    if (list != NULL) {
        memory_release(&node->runtime->memory, list,
                       sizeof(*list) + list->count * list->element_bytes, HENGE_MEMORY_CORE);
    }
}

/* Appends the application's active conditions of one severity at `state`, and returns their end. */
static struct henge_condition_state *list_application(const struct conditions *conditions,
                                                      enum henge_severity severity,
                                                      struct henge_condition_state *state,
                                                      const struct henge_condition_state *end) {
    const struct application_condition *condition;
    for (size_t i = 0; state < end && (condition = application_condition_at(conditions, i)) != NULL;
         i++) {
        if (condition->severity == severity && application_condition_is_active(condition)) {
            *state = application_condition_state(condition);
            state->since_ms = condition->raised_ms;
            CONDITION_CAUSE(state, "%s", condition->texts.cause);
            CONDITION_REMEDY(state, "%s", condition->texts.remedy);
            state++;
        }
    }
    return state;
}

/* The count is capped, because callers copy the list into an array of HENGE_CONDITIONS_MAX. */
static struct report_list *list_conditions(struct henge_node *node) {
    const struct conditions *conditions = &node->conditions;
    const size_t active = conditions->active_count + conditions->application.active_count;
    const size_t count = active < HENGE_CONDITIONS_MAX ? active : HENGE_CONDITIONS_MAX;
    struct report_list *list = list_create(node, count, sizeof(struct henge_condition_state));
    if (list == NULL) {
        return NULL;
    }
    struct henge_condition_state *state = (void *)list->elements;
    const struct henge_condition_state *end = state + count;
    for (int severity = HENGE_SEVERITY_CRITICAL; severity >= HENGE_SEVERITY_WARNING; severity--) {
        for (enum condition_id id = 0; id < CONDITION_COUNT && state < end; id++) {
            const struct condition_rule *rule = &condition_rules[id];
            if ((int)rule->severity == severity && condition_is_active(conditions, id)) {
                *state = condition_rule_state(rule);
                state->since_ms = conditions->each[id].raised_ms;
                condition_describe(node, id, state++);
            }
        }
        state = list_application(conditions, (enum henge_severity)severity, state, end);
    }
    return list;
}

static struct report_list *list_down_members(struct henge_node *node) {
    struct report_list *list =
        list_create(node, counter_get(&node->down.count), sizeof(struct henge_down_member));
    if (list == NULL) {
        return NULL;
    }
    struct henge_down_member *member = (void *)list->elements;
    const struct missing_member *down;
    for (uint32_t index = 0; (down = down_members_next(node, &index)) != NULL; member++) {
        member->address = down->address;
        member->generation = down->id.generation;
        member->since_ms = down->since_ms;
        member->owns_nothing = !down->has_weight;
        member->cause = (enum henge_event_cause)down->cause;
        snprintf(member->name, sizeof(member->name), "%s", down->name);
        snprintf(member->zone, sizeof(member->zone), "%s", down->zone);
    }
    return list;
}

/* Release: pairs with the acquire in health_report_copy. */
static void post(struct henge_node *node, struct report_mailbox *mailbox,
                 struct report_list *list) {
    if (list != NULL) {
        mailbox->is_current = true;
        list_free(node, atomic_exchange_explicit(&mailbox->posted, list, memory_order_release));
    }
}

void health_report_publish(struct henge_node *node, bool is_thorough) {
    struct health_report *report = &node->conditions.report;
    down_members_sample(node);
    if (!report->is_wanted) {
        return;
    }
    if (!report->down.is_current && (is_thorough || counter_get(&node->down.count) <= SHORT_LIST)) {
        post(node, &report->down, list_down_members(node));
    }
    if (!report->conditions.is_current) {
        post(node, &report->conditions, list_conditions(node));
    }
}

/* The registry's lock excludes the other readers; unlike a lock in the node, it survives a fork. */
size_t health_report_copy(struct henge_node *node, struct report_mailbox *mailbox, void *array_out,
                          size_t capacity, size_t first_bytes) {
    struct report_list *replaced = NULL;
    size_t stride = 0;
    if (capacity > 0) {
        memcpy(&stride, array_out, sizeof(stride));
    }
    registry_lock();
    struct report_list *posted =
        atomic_exchange_explicit(&mailbox->posted, NULL, memory_order_acquire);
    if (posted != NULL) {
        replaced = mailbox->taken;
        mailbox->taken = posted;
    }
    const struct report_list *list = mailbox->taken;
    const size_t count = list->count;
    for (size_t i = 0; i < count && i < capacity; i++) {
        char *element = (char *)array_out + i * stride;
        memcpy(element, &stride, sizeof(stride));
        caller_struct_write(element, first_bytes,
                            (const char *)list->elements + i * list->element_bytes,
                            list->element_bytes);
    }
    registry_unlock();
    list_free(node, replaced);
    return count;
}

void health_report_free(struct henge_node *node) {
    struct report_mailbox *mailboxes[] = {&node->conditions.report.conditions,
                                          &node->conditions.report.down};
    for (size_t i = 0; i < 2; i++) {
        list_free(node, atomic_load_explicit(&mailboxes[i]->posted, memory_order_relaxed));
        list_free(node, mailboxes[i]->taken);
    }
}
