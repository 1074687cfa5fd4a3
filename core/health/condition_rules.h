/* core/health/condition_rules.h - the table that condition_list.h defines: how severe each health
 * condition is, how it is debounced, and the node's rule for it. Rules only read the node. They run
 * on the gossip thread; any thread may read the table. */
#ifndef CORE_HEALTH_CONDITION_RULES_H
#define CORE_HEALTH_CONDITION_RULES_H

#include "core/diagnostics/condition_state.h"
#include "core/diagnostics/condition_text.h"
#include "henge/conditions.h"

enum condition_service {
    CONDITION_BY_NODE_ALONE = 0,
    CONDITION_BY_TOPOLOGY,
    CONDITION_BY_REPLICA,
    CONDITION_BY_TRANSFERS
};

struct condition_rule {
    const char *name;
    enum henge_severity severity;
    bool blocks_readiness, blocks_stability;
    bool affects_routes; /* this node's may be wrong or outdated, so its followers are unhealthy */
    bool is_exclusive;   /* while it holds, no other condition is reported */
    uint32_t hold_ms;    /* it is raised once it has held for this long */
    uint32_t log_after_ms; /* shorter occurrences are routine and are not logged */

    /* The node's rule, if it has one. `holds` runs after every step of the node, so it must take
     * constant time. `describe` writes the cause and the remedy, and must do so in any state,
     * because `holds` may have become false a moment ago. */
    bool (*holds)(const struct henge_node *node, uint64_t now_ns);
    void (*describe)(const struct henge_node *node, struct henge_condition_state *out);
    /* Optional: true skips the rest of hold_ms. */
    bool (*is_certain)(const struct henge_node *node, uint64_t now_ns);

    enum condition_service service; /* that may post the condition */
    /* Optional: true overrides the post, which a stalled service cannot withdraw. */
    bool (*is_obsolete)(const struct henge_node *node);
};

extern const struct condition_rule condition_rules[CONDITION_COUNT];

/* Returns whether the node's rule holds or a service has posted the condition. */
bool condition_is_present(const struct henge_node *node, enum condition_id id, uint64_t now_ns);
/* Writes the cause and the remedy of an active condition. A post takes precedence. */
void condition_describe(const struct henge_node *node, enum condition_id id,
                        struct henge_condition_state *out);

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
