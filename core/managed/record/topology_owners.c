/* core/managed/record/topology_owners.c - derives primaries and fencing tokens from a topology
 * record. */
#include "base/min_max.h"
#include "base/mutant.h"
#include "ring/ring_internal.h"
#include "core/managed/record/topology_record.h"
#include <stdlib.h>
#include <string.h>

static int compare_with_member(const void *name, const void *member) {
    return strcmp(name, ((const struct topology_member *)member)->name);
}

struct topology_member *topology_record_find(const struct topology_record *record,
                                             const char *name) {
    if (record->members_count == 0) {
        return NULL;
    }
    return bsearch(name, record->members, record->members_count, sizeof(*record->members),
                   compare_with_member);
}

uint32_t topology_record_fence_of(const struct topology_record *record, uint64_t hash) {
    uint32_t low = 0, high = record->fences_count - 1;
    while (low < high) {
        const uint32_t middle = (low + high) / 2;
        if (record->fences[middle].until < hash) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

uint32_t topology_record_primary_among(const struct topology_record *record, const uint16_t *owners,
                                       size_t count, uint64_t *since_epoch_out) {
    /* Only the owners up to the first that is up decide who the primary is. A token is never 0. */
    uint64_t since_epoch = 1;
    for (size_t i = 0; i < count; i++) {
        const struct topology_member *member = &record->members[owners[i]];
        if (!MUTANT(RETURN_KEEPS_TOKEN) || member->status != TOPOLOGY_UP) {
            since_epoch = max_of(since_epoch, member->up_epoch);
        }
        if (member->status == TOPOLOGY_UP) {
            *since_epoch_out = since_epoch;
            return (uint32_t)i;
        }
    }
    /* With none up, any change of any owner may have changed the primary. */
    uint32_t primary = HENGE_NO_SLOT;
    for (size_t i = count; i-- > 0;) {
        const struct topology_member *member = &record->members[owners[i]];
        since_epoch = max_of(since_epoch, member->status_epoch);
        if (member->status == TOPOLOGY_CATCHING_UP && !member_is_empty(member)) {
            primary = (uint32_t)i;
        }
    }
    *since_epoch_out = since_epoch;
    return primary;
}

bool topology_record_accepts_loss(const struct topology_record *record, const uint16_t *owners,
                                  size_t count) {
    uint64_t declared_epoch = 0, missing_epoch = 0;
    bool has_lost = false, has_source = false;
    for (size_t i = 0; i < count; i++) {
        const struct topology_member *member = &record->members[owners[i]];
        has_source |= member->disk == TOPOLOGY_DISK_INTACT;
        if (member_is_lost(member)) {
            has_lost = true;
            declared_epoch = max_of(declared_epoch, member->up_epoch);
        } else if (member->disk == TOPOLOGY_DISK_MISSING) {
            missing_epoch = max_of(missing_epoch, member->disk_epoch);
        }
    }
    return has_lost && (missing_epoch == 0 || (has_source && missing_epoch < declared_epoch));
}

uint32_t topology_record_primary(const struct topology_record *record,
                                 const struct henge_ring *ring, uint64_t hash,
                                 uint64_t *since_epoch_out) {
    uint16_t owners[HENGE_ROUTE_OWNERS_MAX];
    const size_t count = henge_ring_walk(ring, hash, record->replicas, owners);
    uint64_t since_epoch;
    const uint32_t place = topology_record_primary_among(record, owners, count, &since_epoch);
    if (since_epoch_out != NULL) {
        const uint64_t fence = record->fences[topology_record_fence_of(record, hash)].epoch;
        *since_epoch_out = max_of(since_epoch, fence);
    }
    return place < count ? owners[place] : (uint32_t)HENGE_NO_SLOT;
}

struct topology_trace topology_record_trace(const struct topology_record *record,
                                            const char *name) {
    const struct topology_member *member = topology_record_find(record, name);
    if (record->history_count == 0) {
        return (struct topology_trace){0};
    }
    return (struct topology_trace){.name = name,
                                   .epoch = record->epoch,
                                   .proposal = record->history[record->history_count - 1].proposal,
                                   .rings_epoch = record->rings_epoch,
                                   .up_epoch = member != NULL ? member->up_epoch : 0};
}

bool topology_record_contradicts(const struct topology_record *record,
                                 const struct topology_trace *trace) {
    if (trace->epoch == 0 || trace->epoch > record->epoch || record->history_count == 0) {
        return false;
    }
    for (uint32_t i = 0; i < record->history_count; i++) {
        if (record->history[i].epoch == trace->epoch) {
            return record->history[i].proposal != trace->proposal;
        }
    }
    if (record->history[0].epoch < trace->epoch) { /* it was skipped */
        return trace->epoch < record->epoch;
    }
    /* Both records must agree on a change that happened before either of them. */
    const struct topology_member *member = topology_record_find(record, trace->name);
    return (record->rings_epoch <= trace->epoch && record->rings_epoch != trace->rings_epoch) ||
           (member != NULL && member->up_epoch <= trace->epoch &&
            member->up_epoch != trace->up_epoch);
}
