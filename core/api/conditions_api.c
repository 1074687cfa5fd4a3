/* core/api/conditions_api.c - the functions of henge/conditions.h. */
#include "base/caller_struct.h"
#include "base/plain_text.h"
#include "core/health/application_conditions.h"
#include "core/health/conditions.h"
#include "core/health/down_members.h"
#include "core/health/health_report.h"
#include "core/runtime/registry.h"
#include "henge/conditions.h"
#include <string.h>

#define CONDITION_FIRST_BYTES CALLER_STRUCT_FIRST_BYTES(struct henge_condition_state, remedy)
#define DOWN_MEMBER_FIRST_BYTES CALLER_STRUCT_FIRST_BYTES(struct henge_down_member, cause)

const char *henge_severity_text(enum henge_severity severity) {
    return severity == HENGE_SEVERITY_CRITICAL  ? "critical"
           : severity == HENGE_SEVERITY_WARNING ? "warning"
                                                : "unknown";
}

enum henge_status henge_condition_catalog_at(size_t index,
                                             struct henge_condition_state *condition_out) {
    if (!caller_struct_has_size(condition_out, CONDITION_FIRST_BYTES)) {
        return HENGE_INVALID;
    }
    if (index >= CONDITION_COUNT) {
        return HENGE_NOT_FOUND;
    }
    const struct henge_condition_state state = condition_rule_state(&condition_rules[index]);
    caller_struct_write(condition_out, CONDITION_FIRST_BYTES, &state, sizeof(state));
    return HENGE_OK;
}

bool henge_condition_is_active(const struct henge_node *node, const char *name) {
    if (name == NULL) {
        return false;
    }
    for (enum condition_id id = 0; id < CONDITION_COUNT; id++) {
        if (strcmp(condition_rules[id].name, name) == 0) {
            return condition_is_active(&node->conditions, id);
        }
    }
    const struct application_condition *own = application_condition_find(&node->conditions, name);
    return own != NULL && application_condition_is_active(own);
}

/* Until it has joined, a node would be the majority of a cluster of one. */
bool henge_node_has_majority(const struct henge_node *node) {
    return counter_get(&node->gossip->counters.has_majority) != 0 &&
           !condition_is_active(&node->conditions, CONDITION_NOT_JOINED);
}

uint64_t henge_node_absences(const struct henge_node *node) {
    return counter_get(&node->gossip->counters.absences);
}

/* A name needs no escaping in a metric's label or in a URL. */
static bool is_application_name(const char *name) {
    static const char letters[] = "abcdefghijklmnopqrstuvwxyz0123456789_";
    const size_t dot = strspn(name, letters);
    if (dot == 0 || name[dot] != '.') {
        return false;
    }
    const size_t end = dot + 1 + strspn(name + dot + 1, letters);
    return end > dot + 1 && name[end] == '\0' && end < HENGE_CONDITION_NAME_BYTES;
}

static enum henge_status call_application(struct henge_node *node,
                                          const struct application_call *application) {
    const struct conditions_call call = {.application = application};
    struct control control = {.kind = CONTROL_CONDITIONS, .conditions = &call};
    return application->name != NULL ? node_call(node, &control) : HENGE_INVALID;
}

enum henge_status henge_condition_define(struct henge_node *node, const char *name,
                                         enum henge_severity severity, bool blocks_readiness) {
    if (name == NULL || !is_application_name(name) ||
        (severity != HENGE_SEVERITY_WARNING && severity != HENGE_SEVERITY_CRITICAL)) {
        return HENGE_INVALID;
    }
    const struct application_call call = {.action = APPLICATION_DEFINE,
                                          .name = name,
                                          .severity = severity,
                                          .blocks_readiness = blocks_readiness};
    return call_application(node, &call);
}

enum henge_status henge_condition_raise(struct henge_node *node, const char *name,
                                        const char *cause, const char *remedy) {
    if (cause == NULL || cause[0] == '\0' || remedy == NULL || remedy[0] == '\0') {
        return HENGE_INVALID;
    }
    struct application_call call = {.action = APPLICATION_RAISE, .name = name};
    plain_text_copy_line(call.texts.cause, sizeof(call.texts.cause), cause);
    plain_text_copy_line(call.texts.remedy, sizeof(call.texts.remedy), remedy);
    return call_application(node, &call);
}

enum henge_status henge_condition_clear(struct henge_node *node, const char *name) {
    const struct application_call call = {.action = APPLICATION_CLEAR, .name = name};
    return call_application(node, &call);
}

enum henge_status henge_condition_defined_at(const struct henge_node *node, size_t index,
                                             struct henge_condition_state *condition_out) {
    if (!caller_struct_has_size(condition_out, CONDITION_FIRST_BYTES)) {
        return HENGE_INVALID;
    }
    const struct application_condition *own = application_condition_at(&node->conditions, index);
    if (own == NULL) {
        return HENGE_NOT_FOUND;
    }
    const struct henge_condition_state state = application_condition_state(own);
    caller_struct_write(condition_out, CONDITION_FIRST_BYTES, &state, sizeof(state));
    return HENGE_OK;
}

static bool is_array(const void *array, size_t count, size_t first_bytes) {
    return count == 0 || (array != NULL && caller_struct_has_size(array, first_bytes));
}

static enum henge_status copy_list(struct henge_node *node, bool of_down_members, void *array_out,
                                   size_t capacity, size_t *count_out) {
    const size_t first_bytes = of_down_members ? DOWN_MEMBER_FIRST_BYTES : CONDITION_FIRST_BYTES;
    if (count_out == NULL || !is_array(array_out, capacity, first_bytes)) {
        return HENGE_INVALID;
    }
    *count_out = 0;
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    struct health_report *report = &node->conditions.report;
    enum henge_status status = control_is_open(&node->runtime->controls) ? HENGE_OK : HENGE_STOPPED;
    if (status == HENGE_OK && !atomic_load_explicit(&report->is_available, memory_order_acquire)) {
        const struct conditions_call call = {.count = 0};
        struct control control = {.kind = CONTROL_CONDITIONS, .conditions = &call};
        status = node_control(node, &control);
    }
    if (status == HENGE_OK) {
        *count_out = health_report_copy(node, of_down_members ? &report->down : &report->conditions,
                                        array_out, capacity, first_bytes);
    }
    node_exit(node);
    return status;
}

enum henge_status henge_conditions_get(struct henge_node *node,
                                       struct henge_condition_state *conditions_out,
                                       size_t capacity, size_t *count_out) {
    return copy_list(node, false, conditions_out, capacity, count_out);
}

enum henge_status henge_down_members_get(struct henge_node *node,
                                         struct henge_down_member *members_out, size_t capacity,
                                         size_t *count_out) {
    return copy_list(node, true, members_out, capacity, count_out);
}

/* Like caller_struct_is_known, but only the first element of an array has to state its size. */
static bool is_known(const struct henge_down_member *member, size_t element_bytes) {
    for (size_t i = sizeof(*member); i < element_bytes; i++) {
        if (((const char *)member)[i] != 0) {
            return false;
        }
    }
    return true;
}

enum henge_status henge_down_members_restore(struct henge_node *node,
                                             const struct henge_down_member *members,
                                             size_t count) {
    const struct conditions_call call = {.saved = members, .count = count};
    if (!is_array(members, count, DOWN_MEMBER_FIRST_BYTES)) {
        return HENGE_INVALID;
    }
    for (size_t i = 0; i < count; i++) {
        const struct henge_down_member *member = conditions_call_at(&call, i);
        if (member->name[0] == '\0' || memchr(member->name, '\0', sizeof(member->name)) == NULL ||
            memchr(member->zone, '\0', sizeof(member->zone)) == NULL ||
            !is_known(member, members->size_bytes)) {
            return HENGE_INVALID;
        }
    }
    struct control control = {.kind = CONTROL_CONDITIONS, .conditions = &call};
    return node_call(node, &control);
}
