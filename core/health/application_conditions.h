/* core/health/application_conditions.h - the conditions that an application defines, raises and
 * clears (henge/conditions.h). They have no rule and are not debounced.
 *
 * Only the gossip thread changes them. Their list only grows until the node is destroyed, so any
 * thread may walk it, and read the fields that are marked below. */
#ifndef CORE_HEALTH_APPLICATION_CONDITIONS_H
#define CORE_HEALTH_APPLICATION_CONDITIONS_H

#include "core/diagnostics/condition_state.h"

struct application_condition {
    /* Any thread. */
    _Atomic(struct application_condition *) next;
    _Atomic bool is_active;
    char name[HENGE_CONDITION_NAME_BYTES];
    enum henge_severity severity;
    bool blocks_readiness;

    /* Gossip thread, while it is active. */
    uint64_t raised_ms;
    struct condition_post texts;
};

struct application_call {
    enum { APPLICATION_DEFINE, APPLICATION_RAISE, APPLICATION_CLEAR } action;
    const char *name;
    enum henge_severity severity; /* DEFINE */
    bool blocks_readiness;        /* DEFINE */
    struct condition_post texts;  /* RAISE */
};

/* Gossip thread. Marks the health report as outdated if the call has changed it. */
enum henge_status application_conditions_apply(struct henge_node *node,
                                               const struct application_call *call);

/* Any thread. These return NULL at the end of the list, or for an unknown name. */
struct application_condition *application_condition_at(const struct conditions *conditions,
                                                       size_t index);
struct application_condition *application_condition_find(const struct conditions *conditions,
                                                         const char *name);

/* Any thread. */
static inline bool application_condition_is_active(const struct application_condition *condition) {
    return atomic_load_explicit(&condition->is_active, memory_order_relaxed);
}

/* Any thread. Returns the parts of the condition's state that never change. */
static inline struct henge_condition_state
application_condition_state(const struct application_condition *condition) {
    return (struct henge_condition_state){.name = condition->name,
                                          .severity = condition->severity,
                                          .blocks_readiness = condition->blocks_readiness};
}

/* When no other thread uses the node. */
void application_conditions_free(struct henge_node *node);

#endif
