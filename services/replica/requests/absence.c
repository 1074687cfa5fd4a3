/* services/replica/requests/absence.c - lets leases cover reads of absent keys.
 *
 * A key that the primary lacks may have been written under an earlier token, by a quorum that did
 * not include this member. A repair pass rules that out once it has copied the missing records from
 * enough owners to form a majority with this one, each of which had already stopped admitting
 * earlier tokens. All later writes include the primary. A failed write may remain on another owner,
 * as it may after a READ round. No client has seen it, so it can still take effect later.
 *
 * Frequent misses start such a pass. Only reads rely on it, and only if leases are enabled. */
#include "services/replica/requests/requests.h"

bool absence_is_proven(struct henge_shard *shard, uint64_t hash, uint64_t token,
                       uint64_t load_number) {
    struct absence *absence = &shard->absence;
    const uint64_t region = hash >> REGION_SHIFT;
    const uint64_t epoch = absence->epochs[region];
    if (shard->leases.duration_ms == 0) {
        return false;
    }
    if (token <= epoch || (epoch != 0 && MUTANT(ABSENCE_OUTLIVES_TOKEN))) {
        /* A load that overlapped the pass may have missed the records that the pass copied. */
        return load_number > absence->last_call || MUTANT(ABSENCE_OF_EARLIER_LOAD);
    }
    if (++absence->misses[region] >= MISSES_PER_PASS) {
        absence->misses[region] = 0;
        shard->repair.missed_regions |= region_bit(hash) & ~shard->repair.regions;
    }
    return false;
}

void absence_begin_pass(struct henge_shard *shard) {
    const struct topology_member *self = roster_at(shard->view, shard->self);
    struct absence *absence = &shard->absence;
    call_abandon(&absence->sync);
    absence->pass_regions = self != NULL && !member_is_empty(self) ? shard->repair.regions : 0;
    absence->pass_epoch = shard->epoch;
    absence->pass_failures = shard->commit.failures;
}

void absence_note_range(struct henge_shard *shard, uint64_t first, uint64_t last,
                        uint32_t compared) {
    const struct henge_route route = current_owners(shard->view, first);
    if (henge_route_has(&route, shard->self) && 2 * (compared + 1) <= route.owners_count &&
        !MUTANT(ABSENCE_WITHOUT_MAJORITY)) {
        shard->absence.pass_regions &= ~(2 * region_bit(last) - region_bit(first));
    }
}

static void synced(struct henge_shard *shard, void *owner, const struct answer *answer) {
    struct absence *absence = owner;
    absence->sync = NULL;
    if (answer->status != ANSWER_DONE || shard->commit.failures != absence->pass_failures) {
        return;
    }
    for (uint32_t region = 0; region < REGIONS; region++) {
        if ((absence->pass_regions >> region & 1) != 0) {
            absence->epochs[region] = absence->pass_epoch;
        }
    }
    absence->last_call = shard->storage.calls_begun;
}

/* The pass has skipped the records that this shard already had. Until they are synced, a storage
 * failure can roll them back. */
void absence_end_pass(struct henge_shard *shard) {
    struct absence *absence = &shard->absence;
    if (shard->leases.duration_ms != 0 && absence->pass_regions != 0) {
        absence->sync = commit_call(shard, commit_open(shard, BATCH_WAIT, 0), synced, absence);
    }
}
