/* core/view_file/takeover.c - see takeover.h. */
#include "core/view_file/takeover.h"
#include "core/node/views/view.h"

static const char *name_at(const struct henge_view *view, uint32_t index) {
    return view_member_at(view, index)->record->name;
}

/* Which of the members that are up in the old view the node does not know. */
enum missing { MISSING_NONE, MISSING_ROUTERS, MISSING_NON_OWNERS, MISSING_OWNERS };

static enum missing classify(const struct henge_view *old, uint32_t index) {
    const uint32_t slot = view_member_at(old, index)->shown_slot;
    if (henge_ring_name(old->ring->ring, slot) != NULL) {
        return MISSING_OWNERS;
    }
    /* A member with a weight may be about to own keys. Without any owner, the application must be
     * routing by the member list. */
    const bool is_router = view_member_at(old, index)->record->weight == 0 &&
                           henge_ring_members_count(old->ring->ring) > 0;
    return is_router ? MISSING_ROUTERS : MISSING_NON_OWNERS;
}

/* Both views are sorted by name. */
static enum missing find_missing(const struct henge_view *old, const struct henge_view *own) {
    /* A file's only member is its publisher, which this node replaces, even under another name. */
    if (old->count == 1) {
        return MISSING_NONE;
    }
    enum missing missing = MISSING_NONE;
    uint32_t at = 0;
    for (uint32_t i = 0; i < old->count && missing != MISSING_OWNERS; i++) {
        while (at < own->count && strcmp(name_at(own, at), name_at(old, i)) < 0) {
            at++;
        }
        const uint32_t slot = view_member_at(old, i)->shown_slot;
        const bool is_known = at < own->count && strcmp(name_at(own, at), name_at(old, i)) == 0;
        if (!is_known && ring_slot_is_up(old->live_status->up, slot)) {
            const enum missing kind = classify(old, i);
            missing = kind > missing ? kind : missing;
        }
    }
    return missing;
}

static bool may_give_up_on(enum missing missing, const struct henge_view *own) {
    const bool has_peers = own->count > 1;
    const bool has_owners = henge_ring_members_count(own->ring->ring) > 0;
    return missing == MISSING_OWNERS ? has_peers && has_owners : has_peers || has_owners;
}

bool takeover_is_due(struct takeover *takeover, const struct henge_view *old,
                     const struct henge_view *own, uint64_t now_ns) {
    const enum missing missing = find_missing(old, own);
    if (missing != MISSING_NONE && !may_give_up_on(missing, own)) {
        takeover->deadline_ns = 0;
        return false;
    }
    if (takeover->deadline_ns == 0) {
        takeover->deadline_ns = now_ns + TAKEOVER_WAIT_NS;
    }
    const bool has_ring = !own->is_ring_pending && own->primaries.epoch >= old->primaries.epoch &&
                          own->ring->installed_version >= old->ring->installed_version;
    const bool has_members =
        missing == MISSING_NONE || (missing == MISSING_ROUTERS && own->count > 1);
    return (has_members && has_ring) || now_ns >= takeover->deadline_ns;
}
