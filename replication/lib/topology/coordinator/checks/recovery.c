/* replication/lib/topology/coordinator/checks/recovery.c - refuses a recovery that would discard
 * backups.
 *
 * If a whole cluster is started from backups without an import, all but the latest count as empty.
 * Recording that would leave only one way forward: to declare complete backups lost. */
#include "replication/lib/topology/coordinator/checks/recovery.h"
#include "core/managed/record/quorum.h"
#include "ring/ring.h"

static bool is_rolled_back(const struct draft *draft, const struct topology_member *member) {
    const struct peer *peer = survey_find(draft->situation->survey, member->name);
    return !member_is_lost(member) && peer_is_live(peer) &&
           member_match_disk(member, peer->report.disk_id) == DISK_IS_ROLLED_BACK;
}

/* Returns an owner of a range whose owners are mostly rolled back, or NULL. */
static const char *find_endangered(const struct draft *draft, const struct henge_ring *ring) {
    struct henge_ring_range range;
    for (size_t i = 0; henge_ring_range_at(ring, i, &range) == HENGE_OK; i++) {
        uint16_t owners[HENGE_ROUTE_OWNERS_MAX];
        const size_t count = henge_ring_walk(ring, range.until, draft->record.replicas, owners);
        size_t rolled_back = 0;
        for (size_t k = 0; k < count; k++) {
            const struct topology_member *member = &draft->record.members[owners[k]];
            rolled_back += is_rolled_back(draft, member);
            if (rolled_back >= quorum_majority((uint32_t)count)) {
                return member->name;
            }
        }
    }
    return NULL;
}

enum henge_status restore_check_recovery(const struct draft *draft) {
    const struct survey *survey = draft->situation->survey;
    bool has_any = false;
    for (uint32_t i = 0; i < draft->record.members_count; i++) {
        has_any |= is_rolled_back(draft, &draft->record.members[i]);
    }
    if (!has_any) {
        return HENGE_OK;
    }
    struct henge_ring *ring = topology_record_ring(survey->memory, &draft->record,
                                                   survey->cluster->salt, HENGE_RING_CURRENT);
    if (ring == NULL) {
        return HENGE_NO_MEMORY;
    }
    const char *name = find_endangered(draft, ring);
    ring_destroy(survey->memory, ring);
    if (name == NULL) {
        return HENGE_OK;
    }
    return draft_refuse(
        draft, HENGE_REFUSED,
        "most owners of some keys, including %s, have started from backups, which "
        "would be discarded. To restore them, stop all members and run `henge "
        "topology import` for each (see docs/replication/backup.md). To discard them, restart "
        "those members with an empty data_dir",
        name);
}
