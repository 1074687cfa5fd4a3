/* core/health/application_conditions.c - see application_conditions.h. */
#include "core/health/application_conditions.h"
#include "core/health/condition_log.h"
#include "core/runtime/runtime_internal.h"
#include <stdio.h>
#include <string.h>

/* Acquire: pairs with the release in define. */
static struct application_condition *follow(const _Atomic(struct application_condition *) *link) {
    return atomic_load_explicit(link, memory_order_acquire);
}

struct application_condition *application_condition_at(const struct conditions *conditions,
                                                       size_t index) {
    struct application_condition *condition = follow(&conditions->application.first);
    for (; condition != NULL && index > 0; index--) {
        condition = follow(&condition->next);
    }
    return condition;
}

struct application_condition *application_condition_find(const struct conditions *conditions,
                                                         const char *name) {
    struct application_condition *condition = follow(&conditions->application.first);
    while (condition != NULL && strcmp(condition->name, name) != 0) {
        condition = follow(&condition->next);
    }
    return condition;
}

static enum henge_status define(struct henge_node *node, const struct application_call *call) {
    _Atomic(struct application_condition *) *end = &node->conditions.application.first;
    size_t count = 0;
    for (; follow(end) != NULL; end = &follow(end)->next) {
        count++;
    }
    if (count == HENGE_APPLICATION_CONDITIONS_MAX) {
        return HENGE_FULL;
    }
    struct application_condition *condition =
        memory_alloc_zeroed(&node->runtime->memory, sizeof(*condition), HENGE_MEMORY_CORE);
    if (condition == NULL) {
        return HENGE_NO_MEMORY;
    }
    snprintf(condition->name, sizeof(condition->name), "%s", call->name);
    condition->severity = call->severity;
    condition->blocks_readiness = call->blocks_readiness;
    /* Release: pairs with the acquire in follow. */
    atomic_store_explicit(end, condition, memory_order_release);
    return HENGE_OK;
}

static void set_active(struct conditions *conditions, struct application_condition *condition,
                       bool is_active) {
    atomic_store_explicit(&condition->is_active, is_active, memory_order_relaxed);
    conditions->application.has_changed = true;
    conditions->report.conditions.is_current = false;
}

static void raise_condition(struct henge_node *node, struct application_condition *condition,
                            const struct condition_post *texts) {
    if (strcmp(condition->texts.cause, texts->cause) != 0 ||
        strcmp(condition->texts.remedy, texts->remedy) != 0) {
        condition->texts = *texts;
        node->conditions.report.conditions.is_current = false;
    }
    if (!application_condition_is_active(condition)) {
        condition->raised_ms = runtime_wall_ms(node->runtime);
        node->conditions.application.active_count++;
        set_active(&node->conditions, condition, true);
        condition_log_raised(node, condition->name, condition->severity, texts->cause,
                             texts->remedy);
    }
}

static void clear_condition(struct henge_node *node, struct application_condition *condition) {
    if (application_condition_is_active(condition)) {
        node->conditions.application.active_count--;
        set_active(&node->conditions, condition, false);
        condition_log_cleared(node, condition->name);
    }
}

enum henge_status application_conditions_apply(struct henge_node *node,
                                               const struct application_call *call) {
    struct application_condition *condition =
        application_condition_find(&node->conditions, call->name);
    if (condition == NULL) {
        return call->action == APPLICATION_DEFINE ? define(node, call) : HENGE_NOT_FOUND;
    }
    switch (call->action) {
    case APPLICATION_DEFINE:
        return condition->severity == call->severity &&
                       condition->blocks_readiness == call->blocks_readiness
                   ? HENGE_OK
                   : HENGE_CONFLICT;
    case APPLICATION_RAISE:
        raise_condition(node, condition, &call->texts);
        break;
    case APPLICATION_CLEAR:
        clear_condition(node, condition);
        break;
    }
    return HENGE_OK;
}

void application_conditions_free(struct henge_node *node) {
    struct application_condition *condition = follow(&node->conditions.application.first);
    while (condition != NULL) {
        struct application_condition *next = follow(&condition->next);
        memory_release(&node->runtime->memory, condition, sizeof(*condition), HENGE_MEMORY_CORE);
        condition = next;
    }
}
