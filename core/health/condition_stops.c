/* core/health/condition_stops.c - see condition_stops.h. */
#include "core/health/condition_stops.h"
#include "core/health/condition_ownership.h"
#include "core/diagnostics/condition_text.h"
#include "core/health/down_members.h"
#include "core/node/views/view.h"
#include "core/runtime/runtime_internal.h"
#include "membership/state/record_marks.h"
#include "membership/state/table.h"

bool planned_stops_describe(const struct henge_node *node, struct henge_condition_state *out) {
    const struct membership *membership = node->gossip->membership;
    const struct missing_member *down;
    struct name_list names = {0};
    if (node->gossip->topology != NULL || node->config.ring_removal_delay_ms == 0 ||
        !membership_has_majority(membership) || removals_withheld_holds(node, 0)) {
        return false;
    }
    for (uint32_t index = 0; (down = down_members_next(node, &index)) != NULL;) {
        const uint32_t slot = membership_find(membership, down->id.name_hash);
        if (down_member_is_expired(node, down)) {
            continue;
        }
        if (slot == NO_SLOT || !down->has_weight ||
            !table_is_in_ring(membership_table(membership), slot, UNTIL_REMOVED, 0) ||
            record_is_serving(membership_member(membership, slot)->record)) {
            return false;
        }
        name_list_add(&names, down->name);
    }
    const bool is_one = names.count == 1;
    CONDITION_CAUSE(out, "%s %s stopped, as for a restart, and %s", name_list_finish(&names),
                    is_one ? "has" : "have", is_one ? "keeps its keys" : "keep their keys");
    CONDITION_REMEDY(out, "start %s again; no key moves if that happens within %u s of the stop",
                     is_one ? "it" : "them", node->config.ring_removal_delay_ms / 1000);
    return names.count > 0;
}

bool drained_holds(const struct henge_node *node, uint64_t now_ns) {
    const struct henge_view *view = view_set_current(&node->gossip->views);
    (void)now_ns;
    return membership_member(node->gossip->membership, 0)->record->ring_state ==
               HENGE_RING_DRAINING &&
           view != NULL && henge_ring_name(view->ring->ring, view->self_slot) == NULL;
}

void drained_describe(const struct henge_node *node, struct henge_condition_state *out) {
    CONDITION_CAUSE(
        out,
        "%s is draining and owns no keys, so it is not ready; a drain persists across restarts",
        node->config.name);
    CONDITION_REMEDY(
        out,
        "stop it once it has handed off its data, or run 'henge activate' on it to use it again");
}
