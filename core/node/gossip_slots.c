/* core/node/gossip_slots.c - keeps the members' shown slots and live status in step with the table.
 *
 * A member is marked down immediately, but up only once the current view shows its generation.
 * Otherwise a lookup would route to the address of its previous process. */
#include "core/node/gossip_drivers.h"
#include "core/node/gossip_node.h"
#include "membership/state/record_marks.h"
#include "membership/state/table.h"

enum slot_state gossip_node_slot_state(const struct gossip_node *node, uint32_t slot) {
    const struct member *member = membership_member(node->membership, slot);
    if (member->record == NULL || member->status > HENGE_SUSPECT) {
        return SLOT_DOWN;
    }
    enum slot_state state = record_is_serving(member->record) ? SLOT_SERVING : SLOT_NOT_SERVING;
    if (slot_flags_get(&node->paths.flags, slot) != 0) {
        state |= SLOT_UNREACHABLE;
    }
    if (member->status == HENGE_SUSPECT) {
        return state == SLOT_SERVING ? SLOT_ONLY_SUSPECTED : SLOT_DOWN;
    }
    return state;
}

/* Returns whether the current view contains this generation of the member. */
static bool is_in_view(const struct gossip_node *node, uint32_t shown_slot,
                       const struct member *member) {
    const struct view_member *shown =
        view_member_in_slot(view_set_current(&node->views), shown_slot);
    return shown != NULL && shown->record->held_generation == member_generation(member);
}

void gossip_slots_member_changed(struct gossip_node *node, const struct member_change *change,
                                 const struct member *member) {
    const uint32_t shown_slot = slot_map_shown(&node->slots, change->slot);
    const bool is_shown = !gossip_node_has_readers(node) || is_in_view(node, shown_slot, member);
    if (change->is_forgotten || change->generation_changed) {
        gossip_paths_set(node, change->slot, 0);
    }
    live_status_set(node->live_status, change->slot, change->status, member_generation(member),
                    member->version);
    live_status_up_set(node->live_status, shown_slot,
                       is_shown ? gossip_node_slot_state(node, change->slot) : SLOT_DOWN);
    node->has_unshown |= !is_shown;
}

void gossip_slots_path_changed(struct gossip_node *node, const struct detector_report *report) {
    const uint32_t slot = report->slot;
    const struct member *member = slot < membership_slots(node->membership)
                                      ? membership_member(node->membership, slot)
                                      : NULL;
    if (member == NULL || member->record == NULL) {
        return;
    }
    /* What was found about an earlier process does not apply to this one. */
    gossip_paths_set(node, slot,
                     member_generation(member) == report->generation ? report->number : 0);
    const uint32_t shown_slot = slot_map_shown(&node->slots, slot);
    if (gossip_node_has_readers(node) && is_in_view(node, shown_slot, member)) {
        live_status_up_set(node->live_status, shown_slot, gossip_node_slot_state(node, slot));
    }
    if (node->hooks.on_path_change != NULL) {
        node->hooks.on_path_change(node->hooks.context, slot);
    }
}

void gossip_slots_member_forgotten(struct gossip_node *node, uint32_t slot) {
    /* A ring whose replacement could not be published may still contain it. */
    const bool is_in_ring = ring_set_has_slot(&node->rings, slot_map_shown(&node->slots, slot));
    if (is_in_ring) {
        publication_ring_outdated(&node->publication, node->now_ns);
    }
    slot_quarantine_add(&node->quarantine, &node->views, slot, is_in_ring);
}

static bool assign(struct gossip_node *node, uint32_t slot, const struct member *member) {
    if (!live_status_hold(node->live_status, node->memory, slot) ||
        !slot_map_assign(&node->slots, slot, member->record->name_hash)) {
        return false;
    }
    live_status_up_set(node->live_status, slot_map_shown(&node->slots, slot), SLOT_DOWN);
    live_status_set(node->live_status, slot, member->status, member_generation(member),
                    member->version);
    node->has_unshown = true;
    return true;
}

bool gossip_slots_assign(struct gossip_node *node) {
    const struct table *table = membership_table(node->membership);
    if (!slot_map_reserve(&node->slots, table->count)) {
        return false;
    }
    for (uint32_t slot = 0; slot < table->count; slot++) {
        if (slot_map_shown(&node->slots, slot) != HENGE_NO_SLOT) {
            continue;
        }
        const struct member *member = table_member(table, slot);
        table_prefetch_ahead(table, slot);
        if (member->record != NULL && !assign(node, slot, member)) {
            return false;
        }
    }
    return true;
}

void gossip_slots_mark_up(struct gossip_node *node, const struct henge_view *view) {
    if (!node->has_unshown) {
        return;
    }
    for (uint32_t index = 0; index < view->count; index++) {
        const uint32_t shown_slot = view_member_at(view, index)->shown_slot;
        /* A member that waits for a view is down. The others' states are already current. */
        if (ring_slot_state(node->live_status->up, shown_slot) == SLOT_DOWN) {
            live_status_up_set(node->live_status, shown_slot,
                               gossip_node_slot_state(node, view_local_slot(view, index)));
        }
    }
    node->has_unshown = false;
}
