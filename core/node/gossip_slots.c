/* core/node/gossip_slots.c - the slots that views, rings and events show for a node's members, and
 * when a slot may be reused.
 *
 * From its first view on, each member has a shown slot that is the same for all nodes of the thread
 * (ring_cache.h). A forgotten member keeps both its local and its shown slot until no view or ring
 * references them. Otherwise a reader of an old view would confuse it with the slot's next
 * member. */
#include "base/mutant.h"
#include "core/node/gossip_node.h"

uint32_t gossip_node_shown_slot(const struct gossip_node *node, uint32_t slot) {
    bool is_shown = slot < node->shown_slots_capacity && node->shown_slots[slot] != 0;
    return is_shown ? node->shown_slots[slot] - 1U : HENGE_NO_SLOT;
}

static void slot_release(struct gossip_node *node, uint32_t slot) {
    if (slot < node->shown_slots_capacity && node->shown_slots[slot] != 0) {
        names_release(&node->rings->slots, node->shown_slots[slot] - 1U);
        node->shown_slots[slot] = 0;
    }
}

/* Called before the member is in any view. It is not marked up until a view shows it. */
static bool slot_take(struct gossip_node *node, uint32_t slot) {
    const struct member *member = membership_member(node->membership, slot);
    if (!live_status_hold(node->live_status, node->memory, slot)) {
        return false;
    }
    uint32_t shown = names_hold(&node->rings->slots, member->record->name_hash);
    if (shown == NAME_NONE) {
        return false;
    }
    node->shown_slots[slot] = (uint16_t)(shown + 1);
    live_status_up_set(node->live_status, shown, false);
    live_status_set(node->live_status, slot, member->status, member_generation(member),
                    member->version);
    node->has_unshown = true;
    return true;
}

bool gossip_node_slots_take(struct gossip_node *node) {
    uint32_t slots = membership_slots(node->membership);
    while (node->shown_slots_capacity < slots) {
        if (!memory_grow_array(node->memory, &node->shown_slots, &node->shown_slots_capacity,
                               node->shown_slots_capacity, node->settings.membership.members_max,
                               sizeof(*node->shown_slots), HENGE_MEMORY_MEMBER)) {
            return false;
        }
    }
    for (uint32_t slot = 0; slot < slots; slot++) {
        if (node->shown_slots[slot] == 0 &&
            membership_member(node->membership, slot)->record != NULL && !slot_take(node, slot)) {
            return false;
        }
    }
    return true;
}

void gossip_node_slots_release(struct gossip_node *node) {
    for (uint32_t slot = 0; slot < node->shown_slots_capacity; slot++) {
        slot_release(node, slot);
    }
    memory_release(node->memory, node->shown_slots,
                   node->shown_slots_capacity * sizeof(*node->shown_slots), HENGE_MEMORY_MEMBER);
    node->shown_slots = NULL;
    node->shown_slots_capacity = 0;
}

static bool either_ring_names(const struct shared_ring *current, const struct shared_ring *next,
                              uint32_t shown_slot) {
    return current != NULL && (henge_ring_name(current->ring, shown_slot) != NULL ||
                               henge_ring_name(next->ring, shown_slot) != NULL);
}

static bool view_references(const struct henge_view *view, uint32_t slot) {
    const uint32_t shown = gossip_node_shown_slot(view->node, slot);
    /* A member that returns gets its old shown slot, but a new local one. */
    if (shown < view->slots && view->index_by_slot[shown] != 0) {
        return view_member_at(view, view->index_by_slot[shown] - 1U)->slot == slot;
    }
    bool is_named = either_ring_names(view->ring, view->ring_next, shown);
    for (size_t i = 0; i < HENGE_RING_ROLES_MAX; i++) {
        is_named |= either_ring_names(view->role_rings[i].current, view->role_rings[i].next, shown);
    }
    return is_named;
}

/* Returns true if neither the node's rings nor any view from this number on references the slot. */
static bool is_unused_since(const struct gossip_node *node, const struct slot_wait *wait,
                            uint64_t view_number) {
    return wait->view_number < view_number && node->ring_publications >= wait->ring_publication &&
           !MUTANT(SLOTS_NEVER_FREED);
}

/* Returns true once no view or ring references the slot. A view that a stalled reader holds must
 * not reserve the slots of members that came later, or the table would eventually fill up. */
static bool is_over(const struct gossip_node *node, const struct slot_wait *wait) {
    bool is_unused = is_unused_since(node, wait, node->view_number);
    for (uint32_t i = 0; is_unused && i < node->retired_count; i++) {
        const struct henge_view *view = node->retired[i];
        is_unused = view->number > wait->view_number || !view_references(view, wait->slot);
    }
    return is_unused;
}

/* The same for all forgotten slots, including those that are not in slots_waiting. */
static bool are_all_over(const struct gossip_node *node) {
    const uint64_t oldest = node->retired_count > 0 ? node->retired[0]->number : node->view_number;
    return is_unused_since(node, &node->forgotten_last, oldest);
}

static void slots_free_all(struct gossip_node *node) {
    for (uint32_t slot = 0; slot < membership_slots(node->membership); slot++) {
        if (membership_member(node->membership, slot)->record == NULL) {
            slot_release(node, slot);
        }
    }
    membership_slots_free(node->membership);
    node->slots_waiting_count = 0;
    node->has_forgotten = false;
}

void gossip_node_slots_free(struct gossip_node *node) {
    if (node->has_forgotten && (node->settings.is_unread || are_all_over(node))) {
        slots_free_all(node);
        return;
    }
    uint32_t kept = 0;
    for (uint32_t index = 0; index < node->slots_waiting_count; index++) {
        struct slot_wait wait = node->slots_waiting[index];
        if (is_over(node, &wait)) {
            slot_release(node, wait.slot);
            membership_slot_free(node->membership, wait.slot);
        } else {
            node->slots_waiting[kept++] = wait;
        }
    }
    node->slots_waiting_count = kept;
}

void gossip_node_slots_ring_published(struct gossip_node *node) {
    node->ring_publications++;
    for (uint32_t index = 0; index < node->slots_waiting_count; index++) {
        struct slot_wait *wait = &node->slots_waiting[index];
        if (wait->ring_publication == node->ring_publications) {
            wait->view_number = node->view_number;
        }
    }
    if (node->forgotten_last.ring_publication == node->ring_publications) {
        node->forgotten_last.view_number = node->view_number;
    }
}

/* A ring whose replacement could not be published may still contain it. */
static bool is_in_a_ring(const struct gossip_node *node, uint32_t shown_slot) {
    bool is_named = either_ring_names(node->ring, node->ring_next, shown_slot);
    for (size_t i = 0; node->roles != NULL && i < node->roles->count; i++) {
        const struct role_rings *rings = &node->roles->rings[i];
        is_named |= either_ring_names(rings->current, rings->next, shown_slot);
    }
    return is_named;
}

void gossip_node_slot_forgotten(struct gossip_node *node, uint32_t slot) {
    if (node->settings.is_unread) {
        node->has_forgotten = true; /* no view references it, so it is freed after this call */
        return;
    }
    const bool is_named = is_in_a_ring(node, gossip_node_shown_slot(node, slot));
    if (is_named) {
        publication_ring_changed(&node->publication, node->now_ns, false);
    }
    const struct slot_wait wait = {.slot = slot,
                                   .view_number = node->view_number,
                                   .ring_publication = node->ring_publications + is_named};
    if (memory_grow_array(node->memory, &node->slots_waiting, &node->slots_waiting_capacity,
                          node->slots_waiting_count, node->settings.membership.members_max,
                          sizeof(wait), HENGE_MEMORY_MEMBER)) {
        node->slots_waiting[node->slots_waiting_count++] = wait;
    } else {
        node->has_forgotten = true;
    }
    /* When this wait ends, so have all others. */
    const uint64_t others = node->forgotten_last.ring_publication;
    node->forgotten_last = wait;
    node->forgotten_last.ring_publication =
        others > wait.ring_publication ? others : wait.ring_publication;
}
