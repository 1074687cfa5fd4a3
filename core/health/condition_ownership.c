/* core/health/condition_ownership.c - see condition_ownership.h. */
#include "core/health/condition_ownership.h"
#include "core/health/condition_text.h"
#include "core/runtime/runtime_internal.h"
#include "membership/state/table.h"

bool removals_withheld_holds(const struct henge_node *node, uint64_t now_ns) {
    (void)now_ns;
    return membership_removal_limit(node->gossip->membership) != REMOVAL_ALLOWED;
}

/* Replacements do not end an outage, since the dead members are still down. */
static const char *first_step(enum removal_limit limit) {
    if (limit == REMOVAL_NO_MAJORITY) {
        return "check whether the network is partitioned";
    }
    return limit == REMOVAL_TOO_MANY_DOWN ? "restart the dead members"
                                          : "restart or replace the dead members";
}

void removals_withheld_describe(const struct henge_node *node, struct henge_condition_state *out) {
    static const char *const reasons[] = {
        [REMOVAL_ALLOWED] = "the removal delay has started again",
        [REMOVAL_NO_MAJORITY] = "this node has no majority",
        [REMOVAL_TOO_MANY_DOWN] = "over a quarter of the owners are down",
        [REMOVAL_TOO_FEW_OWNERS] = "a ring would have fewer owners than topology.replicas",
        [REMOVAL_OVERLOAD] = "some member could get more than twice its share"};
    const struct table *table = membership_table(node->gossip->membership);
    const enum removal_limit limit = membership_removal_limit(node->gossip->membership);
    struct name_list names = {0};
    for (uint32_t slot = 1; slot < table->count; slot++) {
        const struct member *member = table_member(table, slot);
        if (member->record != NULL && member->status == HENGE_DEAD &&
            table_is_in_ring(table, slot, UNTIL_REMOVED, 0)) {
            name_list_add(&names, member->record->name);
        }
    }
    CONDITION_CAUSE(out, "%u dead %s keys, which lack a replica, because %s: %.170s", names.count,
                    names.count == 1 ? "member keeps its" : "members keep their", reasons[limit],
                    name_list_finish(&names));
    CONDITION_REMEDY(out,
                     "%s; if they will not return, 'henge evict --dead' gives their keys to the "
                     "remaining members, which must have the space for them",
                     first_step(limit));
}
