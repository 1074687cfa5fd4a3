/* core/health/condition_rules.h - the table of health conditions: when each one holds, how severe
 * it is, and how it is explained. Rules only read the node. They run on the gossip thread; any
 * thread may read the table. */
#ifndef CORE_HEALTH_CONDITION_RULES_H
#define CORE_HEALTH_CONDITION_RULES_H

#include "core/runtime/condition_state.h"
#include "core/health/condition_text.h"
#include "henge/conditions.h"

struct condition_rule {
    const char *name;
    enum henge_severity severity;
    bool blocks_readiness, blocks_stability;
    bool is_exclusive;     /* while it holds, no other condition is reported */
    uint32_t hold_ms;      /* it is raised once it has held for this long */
    uint32_t log_after_ms; /* shorter occurrences are routine and are not logged */
    /* Runs after every step of the node, so it must take constant time. */
    bool (*is_present)(const struct henge_node *node, uint64_t now_ns);
    /* Optional: true skips the rest of hold_ms. */
    bool (*is_certain)(const struct henge_node *node, uint64_t now_ns);
    /* Writes the cause and the remedy. is_present may have become false a moment ago. */
    void (*describe)(const struct henge_node *node, struct henge_condition_state *out);
};

extern const struct condition_rule condition_rules[CONDITION_COUNT];

/* Any thread. */
static inline bool condition_is_active(const struct conditions *conditions, enum condition_id id) {
    return atomic_load_explicit(&conditions->each[id].is_active, memory_order_relaxed);
}

/* Returns the parts of a condition's state that do not depend on a node. */
static inline struct henge_condition_state condition_rule_state(const struct condition_rule *rule) {
    return (struct henge_condition_state){.name = rule->name,
                                          .severity = rule->severity,
                                          .blocks_readiness = rule->blocks_readiness,
                                          .blocks_stability = rule->blocks_stability};
}

#endif
