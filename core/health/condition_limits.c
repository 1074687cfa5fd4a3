/* core/health/condition_limits.c - see condition_limits.h. The coordinator detects the condition
 * (services/topology/coordinator/limits.c), and gossips which limit has been reached. */
#include "core/health/condition_limits.h"
#include "core/health/condition_text.h"
#include "core/runtime/runtime_internal.h"

static const char *exceeded_limit(const struct henge_node *node) {
    return atomic_load_explicit(&node->conditions.topology.exceeded_limit, memory_order_relaxed);
}

bool topology_full_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return exceeded_limit(node) != NULL;
}

void topology_full_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const char *setting = exceeded_limit(node);
    const char *refused = node->conditions.topology.epoch == 0
                              ? "the topology cannot be initialized"
                              : "a member cannot join or gain weight";
    if (setting == NULL || setting[0] == '\0') {
        CONDITION_CAUSE(out, "%s, because the record would be too large for the store", refused);
        CONDITION_REMEDY(out, "use fewer members, shorter names or fewer token choices");
        return;
    }
    CONDITION_CAUSE(out, "%s, because the record would exceed a member's %s", refused, setting);
    CONDITION_REMEDY(out,
                     "raise %s and restart the members one at a time; the coordinator's log names "
                     "the member and the value that is needed",
                     setting);
}
