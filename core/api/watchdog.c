/* core/api/watchdog.c - creates a watchdog. The other functions of henge/watchdog.h are in
 * core/evidence/evidence.c. */
#include "core/runtime/registry.h"
#include "core/runtime/runtime_internal.h"

enum henge_status henge_watchdog_create(struct henge_node *node,
                                        struct henge_watchdog **watchdog_out) {
    if (!node_enter(node)) {
        return HENGE_STOPPED;
    }
    *watchdog_out = evidence_add_watchdog(&node->env.evidence, &node->runtime->memory);
    node_exit(node);
    return *watchdog_out != NULL ? HENGE_OK : HENGE_NO_MEMORY;
}
