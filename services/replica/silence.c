/* services/replica/silence.c - see silence.h. */
#include "services/replica/silence.h"
#include "base/hash.h"
#include "ring/fault_report.h"

static bool has_id(const struct silent_members *silent, uint32_t id) {
    for (uint32_t i = 0; i < silent->count; i++) {
        if (silent->ids[i] == id) {
            return true;
        }
    }
    return false;
}

static void read_reports(struct silent_members *silent, const struct henge_view *view) {
    struct henge_member member;
    silent->is_known = true;
    for (size_t i = 0;
         silent->count < SILENT_MEMBERS_MAX && henge_members_at(view, i, &member) == HENGE_OK;
         i++) {
        const uint32_t id =
            fault_report_read(henge_member_metadata_get(&member, FAULT_REPORT_KEY)).silent_peer;
        if (id != 0 && member.status == HENGE_ALIVE && !has_id(silent, id)) {
            silent->ids[silent->count++] = id;
        }
    }
}

bool silent_members_has(struct silent_members *silent, const struct henge_view *view,
                        uint32_t slot) {
    const struct topology_member *member = roster_at(view, slot);
    if (member == NULL || member->status != TOPOLOGY_DOWN) {
        return false;
    }
    if (!silent->is_known) {
        read_reports(silent, view);
    }
    return has_id(silent, fault_peer_id(hash64_text(member->name)));
}
