/* replication/lib/topology/coordinator/failover/checkpoints.c - records which epoch each member has
 * synced, so that a disk that has been rolled back can detect that
 * (replication/lib/topology/member/identity.c).
 *
 * The synced epochs are normally piggybacked on epochs that are issued anyway. While an owner is
 * down, however, a write may be stored on only a bare majority, and no coordinator may survive the
 * next failure. Each epoch is then followed by a checkpoint: an epoch that changes nothing else. */
#include "replication/lib/topology/coordinator/failover/checkpoints.h"
#include "replication/lib/mutant.h"

/* How long a checkpoint waits for members that are still syncing or pacing their reports. */
enum { STRAGGLERS_MS = 1000 };

/* Returns the last epoch that is not a checkpoint. */
static uint64_t last_change(const struct topology_record *record) {
    for (uint32_t i = record->history_count; i-- > 0;) {
        if (record->history[i].kind != TOPOLOGY_EPOCH_CHECKPOINT) {
            return record->history[i].epoch;
        }
    }
    return 0;
}

/* Returns the synced epoch that the member has reported, if the record lacks it, or 0. */
static uint64_t unrecorded_epoch(const struct draft *draft, const struct topology_member *member) {
    const struct watch *watch = watches_find(draft->situation->watches, member->name);
    return watch != NULL && watch->synced_epoch <= draft->base->epoch &&
                   watch->synced_epoch > member->synced_epoch
               ? watch->synced_epoch
               : 0;
}

static bool is_checkpoint_due(const struct draft *draft) {
    const struct topology_record *base = draft->base;
    const uint64_t epoch = last_change(base);
    bool is_degraded = false, has_updates = false, has_stragglers = false;
    for (uint32_t i = 0; i < base->members_count; i++) {
        const struct topology_member *member = &base->members[i];
        is_degraded |= member->weight != 0 && member->status == TOPOLOGY_DOWN;
    }
    for (uint32_t i = 0; is_degraded && i < base->members_count; i++) {
        const struct topology_member *member = &base->members[i];
        if (member->synced_epoch < epoch) {
            const struct peer *peer = survey_find(draft->situation->survey, member->name);
            has_updates |= unrecorded_epoch(draft, member) != 0;
            has_stragglers |= member->status != TOPOLOGY_DOWN && peer_is_alive(peer) &&
                              peer->report.synced_epoch != 0 && peer->report.synced_epoch < epoch;
        }
    }
    /* If this clock is behind the last proposer's, the difference wraps around, which ends the
     * wait. */
    return has_updates &&
           (!has_stragglers ||
            draft->situation->wall_ms - base->history[base->history_count - 1].time_ms >=
                STRAGGLERS_MS + (uint64_t)base->members_count * REPORT_PACE_MS_PER_MEMBER);
}

void checkpoints_carry(struct draft *draft, bool is_checkpoint) {
    struct topology_record *record = &draft->record;
    /* In a large roster, recording all synced epochs at the same time would bloat the delta of a
     * failover. */
    const bool takes_all = is_checkpoint || record->members_count <= REPORT_SMALL_ROSTER;
    for (uint32_t i = 0; i < record->members_count; i++) {
        struct topology_member *member = &record->members[i];
        const uint64_t epoch = takes_all || member->status_epoch == record->epoch
                                   ? unrecorded_epoch(draft, member)
                                   : 0;
        if (epoch != 0) {
            member->synced_epoch = epoch;
        }
    }
}

void checkpoints_update(struct draft *draft) {
    const bool is_checkpoint =
        !draft_has_notes(draft) && is_checkpoint_due(draft) && !MUTANT(NO_CHECKPOINTS);
    checkpoints_carry(draft, is_checkpoint);
    if (is_checkpoint) {
        draft->kind = TOPOLOGY_EPOCH_CHECKPOINT;
        draft_note(draft, "checkpoint", NULL);
    }
}
