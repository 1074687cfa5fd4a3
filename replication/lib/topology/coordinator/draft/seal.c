/* replication/lib/topology/coordinator/draft/seal.c - completes a draft with its history entry and
 * its fences, and encodes it. */
#include "replication/lib/topology/coordinator/draft/assignment.h"
#include "replication/lib/topology/coordinator/draft/fences.h"
#include "replication/lib/topology/coordinator/draft/limits.h"
#include <stdio.h>

enum henge_status draft_seal(const struct draft *draft, uint64_t proposal, uint8_t **bytes_out,
                             size_t *size_out) {
    struct topology_record record;
    enum henge_status status = assignment_resolve(draft, &record);
    if (status != HENGE_OK) {
        return status;
    }
    if (draft->base == NULL || record.change_epoch != draft->base->change_epoch) {
        record.rings_epoch = record.epoch;
    }
    char summary[DRAFT_SUMMARY_BYTES + 32];
    (void)snprintf(summary, sizeof(summary), "%s and %u more", draft->summary, draft->omitted);
    struct topology_history history[TOPOLOGY_HISTORY_MAX];
    const uint32_t dropped = record.history_count == TOPOLOGY_HISTORY_MAX;
    record.history_count -= dropped;
    for (uint32_t i = 0; i < record.history_count; i++) {
        history[i] = record.history[i + dropped];
    }
    history[record.history_count++] =
        (struct topology_history){.epoch = record.epoch,
                                  .time_ms = draft->situation->wall_ms,
                                  .proposal = proposal,
                                  .proposer = draft->situation->self,
                                  .kind = draft->kind,
                                  .summary = draft->omitted > 0 ? summary : draft->summary};
    record.history = history;

    struct topology_fence everything = {.until = UINT64_MAX, .epoch = record.epoch};
    record.fences = &everything;
    record.fences_count = 1;
    const char *problem = topology_record_problem(&record);
    if (problem != NULL) {
        return draft_refuse(draft, HENGE_REFUSED, "the new epoch would be invalid: %s", problem);
    }
    status = limits_check(draft);
    if (status != HENGE_OK) {
        return status;
    }
    if (draft->base == NULL || draft->is_recovery) {
        return limits_encode(draft, &record, bytes_out, size_out);
    }
    struct fences fences;
    if (!fences_derive(draft->situation->survey, draft->base, &record, &fences)) {
        return HENGE_NO_MEMORY;
    }
    if (fences.count <= TOPOLOGY_FENCES_MAX) {
        record.fences = fences.all;
        record.fences_count = fences.count;
    }
    status = limits_encode(draft, &record, bytes_out, size_out);
    fences_release(&fences, draft->situation->survey->memory);
    return status;
}
