/* core/view_file/takeover.c - see takeover.h. */
#include "core/view_file/takeover.h"
#include "core/node/views/view.h"

static const char *name_at(const struct henge_view *view, uint32_t index) {
    return view_member_at(view, index)->record->name;
}

/* Both views are sorted by name. */
static bool knows_live_members(const struct henge_view *old, const struct henge_view *own) {
    uint32_t at = 0;
    for (uint32_t i = 0; i < old->count; i++) {
        while (at < own->count && strcmp(name_at(own, at), name_at(old, i)) < 0) {
            at++;
        }
        const bool is_known = at < own->count && strcmp(name_at(own, at), name_at(old, i)) == 0;
        if (!is_known && ring_slot_is_up(old->live_status->up, old->view_slots->shown_slots[i])) {
            return false;
        }
    }
    return true;
}

bool takeover_is_due(struct takeover *takeover, const struct henge_view *old,
                     const struct henge_view *own, uint64_t now_ns) {
    const bool knows_members = knows_live_members(old, own);
    if (!knows_members && own->count == 1) {
        takeover->deadline_ns = 0;
        return false;
    }
    if (takeover->deadline_ns == 0) {
        takeover->deadline_ns = now_ns + TAKEOVER_WAIT_NS;
    }
    const bool has_ring = !own->is_ring_pending && own->primaries.epoch >= old->primaries.epoch &&
                          own->ring->installed_version >= old->ring->installed_version;
    return (knows_members && has_ring) || now_ns >= takeover->deadline_ns;
}
