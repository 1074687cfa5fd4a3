/* core/health/condition_transfers.c - see condition_transfers.h. services/transfers/report.c
 * detects the stall. */
#include "core/health/condition_transfers.h"
#include "core/health/condition_text.h"
#include "core/runtime/runtime_internal.h"

bool handoff_stalled_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return node->conditions.inputs.stalled_owners[0] != '\0';
}

void handoff_stalled_describe(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(
        out,
        "for over a minute, %s could not fetch the ranges that %s has to hand off, which blocks their deletion and a drain; "
        "the application probably rejects fetches where henge_transfers_has is false",
        node->conditions.inputs.stalled_owners, node->config.name);
    CONDITION_REMEDY(
        out,
        "make the application serve every key that it stores in a fetched range, whatever henge_transfers_has returns; "
        "do not reply with no keys instead, which can lose writes");
}
