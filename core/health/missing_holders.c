/* core/health/missing_holders.c - see missing_holders.h.
 *
 * A marker names only one of the holders that it waits for. The others are among the dead servers
 * that still have a vote, since a server loses that once its disk has been retired. */
#include "core/health/missing_holders.h"
#include "core/health/down_members.h"
#include "core/node/stores/store_rings.h"
#include "core/runtime/runtime_internal.h"

enum { BLOCKERS_MAX = 32 };

/* The distinct blockers of some markers. */
struct blockers {
    uint32_t all[BLOCKERS_MAX];
    uint32_t count;
};

const char *missing_holder_name(const struct henge_node *node, uint32_t blocker) {
    const struct membership *membership = node->gossip->membership;
    const struct missing_member *down;
    const char *own = node->conditions.inputs.transfers.own_blocker;
    if (own[0] != '\0' && (uint32_t)hash64_text(own) == blocker) {
        return own;
    }
    for (uint32_t index = 0; (down = down_members_next(node, &index)) != NULL;) {
        if ((uint32_t)down->id.name_hash == blocker) {
            return down->name;
        }
    }
    for (uint32_t slot = 0; slot < membership_slots(membership); slot++) {
        const struct record *record = membership_member(membership, slot)->record;
        if (record != NULL && (uint32_t)record->name_hash == blocker) {
            return record->name;
        }
    }
    return NULL;
}

static bool has_blocker(const struct blockers *blockers, uint32_t blocker) {
    for (uint32_t i = 0; i < blockers->count; i++) {
        if (blockers->all[i] == blocker) {
            return true;
        }
    }
    return false;
}

static struct blockers blockers_of(const struct henge_view *view, int ring) {
    struct blockers blockers = {};
    struct markers markers;
    for (uint32_t i = 0; i < view->count; i++) {
        const struct view_member *member = view_member_at(view, i);
        record_markers(member->record, &markers);
        for (uint32_t k = 0; member->status < HENGE_DEAD && k < markers.count; k++) {
            const struct marker *marker = &markers.all[k];
            if (marker->blocker != 0 && view_ring_index(view, marker->role_id) == ring &&
                blockers.count < BLOCKERS_MAX && !has_blocker(&blockers, marker->blocker)) {
                blockers.all[blockers.count++] = marker->blocker;
            }
        }
    }
    return blockers;
}

static bool is_dead_server(const struct henge_view *view, int ring,
                           const struct missing_member *down) {
    return down->kind == MISSING_DEAD && down->owns_keys && missing_has_vote(down) &&
           (ring == 0 || down->role_hash == hash64_text(view->role_rings[ring - 1].role));
}

static void add_if_removed(struct name_list *names, const struct henge_ring *ring,
                           const char *name) {
    if (name != nullptr && henge_ring_slot_of(ring, name) == HENGE_NO_SLOT) {
        name_list_add(names, name);
    }
}

struct name_list missing_holders_of(const struct henge_node *node, const struct henge_view *view,
                                    int ring) {
    const struct henge_ring *current = view_ring_at(view, ring, HENGE_RING_CURRENT);
    const struct blockers blockers = blockers_of(view, ring);
    const struct missing_member *down;
    struct name_list names = {};
    for (uint32_t i = 0; i < blockers.count; i++) {
        add_if_removed(&names, current, missing_holder_name(node, blockers.all[i]));
    }
    for (uint32_t i = 0; blockers.count > 0 && (down = down_members_next(node, &i)) != nullptr;) {
        if (is_dead_server(view, ring, down) &&
            !has_blocker(&blockers, (uint32_t)down->id.name_hash)) {
            add_if_removed(&names, current, down->name);
        }
    }
    return names;
}

bool stores_are_in_memory(const struct henge_node *node) {
    const struct henge_view *view = view_set_current(&node->gossip->views);
    uint32_t stores = 0, in_memory = 0;
    struct markers markers;
    for (uint32_t i = 0; view != nullptr && i < view->count; i++) {
        record_markers(view_member_at(view, i)->record, &markers);
        stores += markers.count;
        for (uint32_t k = 0; k < markers.count; k++) {
            in_memory += markers.all[k].is_in_memory;
        }
    }
    return stores > 0 && in_memory == stores;
}
