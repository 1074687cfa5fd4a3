/* core/node/views/slot_quarantine.c - see slot_quarantine.h. */
#include "core/node/views/slot_quarantine.h"
#include "base/assert.h"
#include "base/min_max.h"
#include "base/mutant.h"
#include "membership/state/table.h"

void slot_quarantine_init(struct slot_quarantine *quarantine, struct memory *memory,
                          uint32_t members_max) {
    *quarantine = (struct slot_quarantine){.memory = memory, .capacity_max = members_max};
}

void slot_quarantine_deinit(struct slot_quarantine *quarantine) {
    memory_release(quarantine->memory, quarantine->waits,
                   quarantine->capacity * sizeof(*quarantine->waits), HENGE_MEMORY_MEMBER);
}

void slot_quarantine_add(struct slot_quarantine *quarantine, const struct view_set *views,
                         uint32_t slot, bool is_in_ring) {
    if (view_set_current(views) == NULL) {
        quarantine->has_unlisted = true; /* there is nothing to wait for */
        return;
    }
    const struct slot_wait wait = {.slot = slot,
                                   .view_number = views->number,
                                   .ring_publication = quarantine->ring_publications + is_in_ring};
    if (memory_grow_array(quarantine->memory, &quarantine->waits, &quarantine->capacity,
                          quarantine->count, quarantine->capacity_max, sizeof(wait),
                          HENGE_MEMORY_MEMBER)) {
        quarantine->waits[quarantine->count++] = wait;
    } else {
        quarantine->has_unlisted = true;
    }
    quarantine->longest.view_number = wait.view_number;
    quarantine->longest.ring_publication =
        max_of(quarantine->longest.ring_publication, wait.ring_publication);
}

/* Every view up to the current one has the old ring, so a slot in that ring waits for them too. */
void slot_quarantine_ring_published(struct slot_quarantine *quarantine,
                                    const struct view_set *views) {
    const uint64_t publication = ++quarantine->ring_publications;
    for (uint32_t i = 0; i < quarantine->count; i++) {
        if (quarantine->waits[i].ring_publication == publication) {
            quarantine->waits[i].view_number = views->number;
        }
    }
    if (quarantine->longest.ring_publication == publication) {
        quarantine->longest.view_number = views->number;
    }
}

static bool view_references(const struct henge_view *view, const struct slot_map *map,
                            uint32_t slot) {
    const uint32_t shown = slot_map_shown(map, slot);
    const struct view_member *member = view_member_in_slot(view, shown);
    /* A member that returns gets its old shown slot, but a new local one. */
    if (member != NULL) {
        return view_local_slot(view, view->index_by_slot[shown] - 1U) == slot;
    }
    bool is_in_ring = shared_rings_have_slot(view->ring, view->ring_next, shown);
    for (size_t i = 0; i < HENGE_RING_ROLES_MAX; i++) {
        const struct role_rings *rings = &view->role_rings[i];
        is_in_ring |= shared_rings_have_slot(rings->current, rings->next, shown);
    }
    return is_in_ring;
}

/* Returns true if neither the node's rings nor any view from this number on references the slot. */
static bool is_unused_since(const struct slot_quarantine *quarantine, const struct slot_wait *wait,
                            uint64_t view_number) {
    return wait->view_number < view_number &&
           quarantine->ring_publications >= wait->ring_publication && !MUTANT(SLOTS_NEVER_FREED);
}

/* Returns true once no view or ring references the slot. A view that a stalled reader holds must
 * not reserve the slots of members that came later, or the table would eventually fill up. */
static bool is_reusable(const struct slot_quarantine *quarantine, const struct view_set *views,
                        const struct slot_map *map, const struct slot_wait *wait) {
    bool is_unused = is_unused_since(quarantine, wait, views->number);
    for (uint32_t i = 0; is_unused && i < views->retired_count; i++) {
        const struct henge_view *view = views->retired[i];
        is_unused = view->number > wait->view_number || !view_references(view, map, wait->slot);
    }
    return is_unused;
}

/* The same for all forgotten slots, including the unlisted ones. */
static bool are_all_reusable(const struct slot_quarantine *quarantine,
                             const struct view_set *views) {
    const struct henge_view *oldest = view_set_oldest(views);
    return oldest == NULL || is_unused_since(quarantine, &quarantine->longest, oldest->number);
}

static void release_all(struct slot_quarantine *quarantine, struct slot_map *map,
                        struct membership *membership) {
    for (uint32_t slot = 0; slot < membership_slots(membership); slot++) {
        if (membership_member(membership, slot)->record == NULL) {
            slot_map_release(map, slot);
        }
    }
    membership_slots_free(membership);
    quarantine->count = 0;
    quarantine->has_unlisted = false;
}

void slot_quarantine_release(struct slot_quarantine *quarantine, const struct view_set *views,
                             struct slot_map *map, struct membership *membership) {
    if (quarantine->has_unlisted && are_all_reusable(quarantine, views)) {
        release_all(quarantine, map, membership);
        return;
    }
    uint32_t kept = 0;
    for (uint32_t i = 0; i < quarantine->count; i++) {
        const struct slot_wait wait = quarantine->waits[i];
        if (is_reusable(quarantine, views, map, &wait)) {
            slot_map_release(map, wait.slot);
            membership_slot_free(membership, wait.slot);
        } else {
            quarantine->waits[kept++] = wait;
        }
    }
    quarantine->count = kept;
}

/* Invariants. */

static void verify_view(const struct henge_view *view, const struct slot_map *map) {
    for (uint32_t i = 0; view != NULL && i < view->count; i++) {
        const struct view_member *member = view_member_at(view, i);
        const uint32_t shown = slot_map_shown(map, view_local_slot(view, i));
        ASSERT(member != nullptr && view_member_in_slot(view, shown) == member);
        ASSERT(map->names->all[shown].hash == member->record->name_hash);
    }
}

static bool is_forgotten(const struct table *table, uint32_t slot) {
    return slot < table->count && table->slots[slot].member == MEMBER_ID_FORGOTTEN;
}

void slot_quarantine_verify(const struct slot_quarantine *quarantine, const struct view_set *views,
                            const struct slot_map *map, const struct table *table) {
    verify_view(view_set_current(views), map);
    for (uint32_t i = 0; i < views->retired_count; i++) {
        verify_view(views->retired[i], map);
    }
    const struct slot_wait *longest = &quarantine->longest;
    ASSERT(longest->view_number <= views->number);
    ASSERT(longest->ring_publication <= quarantine->ring_publications + 1);
    for (uint32_t i = 0; i < quarantine->count; i++) {
        const struct slot_wait *wait = &quarantine->waits[i];
        ASSERT(is_forgotten(table, wait->slot));
        ASSERT(wait->view_number <= longest->view_number);
        ASSERT(wait->ring_publication <= longest->ring_publication);
    }
    uint32_t forgotten = 0;
    for (uint32_t slot = 1; slot < table->count; slot++) {
        forgotten += is_forgotten(table, slot);
    }
    ASSERT(forgotten == quarantine->count || quarantine->has_unlisted);
}
