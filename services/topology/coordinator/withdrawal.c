/* services/topology/coordinator/withdrawal.c - see withdrawal.h. */
#include "services/topology/coordinator/withdrawal.h"
#include <stdio.h>

bool withdrawal_begin(struct withdrawal *withdrawal, struct memory *memory,
                      const struct topology_record *before, const struct topology_record *after) {
    struct withdrawal result = {.has_joined = before->steps.has_joined};
    for (uint32_t i = 0; i < after->members_count; i++) {
        result.count += after->members[i].is_withdrawn;
    }
    if (result.count > 0) {
        result.joiners =
            memory_alloc_array(memory, result.count, HENGE_NAME_BYTES, HENGE_MEMORY_RING);
        if (result.joiners == NULL) {
            return false;
        }
    }
    for (uint32_t i = 0, count = 0; count < result.count; i++) {
        if (after->members[i].is_withdrawn) {
            (void)snprintf(result.joiners[count++], HENGE_NAME_BYTES, "%s", after->members[i].name);
        }
    }
    withdrawal_release(withdrawal, memory);
    *withdrawal = result;
    return true;
}

void withdrawal_release(struct withdrawal *withdrawal, struct memory *memory) {
    memory_release(memory, withdrawal->joiners, (size_t)withdrawal->count * HENGE_NAME_BYTES,
                   HENGE_MEMORY_RING);
    *withdrawal = (struct withdrawal){0};
}

enum henge_status withdrawal_check(const struct withdrawal *withdrawal,
                                   const struct topology_record *record,
                                   char reason_out[HENGE_REASON_BYTES]) {
    if (withdrawal->has_joined) {
        (void)snprintf(reason_out, HENGE_REASON_BYTES,
                       "the abort is recorded, but some members had already finished joining, and "
                       "keep their keys; drain those that you do not want, and stop a joiner only "
                       "after `henge wait --drained` succeeds for it");
        return HENGE_TIMEOUT;
    }
    for (uint32_t i = 0; i < withdrawal->count; i++) {
        const struct topology_member *member = topology_record_find(record, withdrawal->joiners[i]);
        if (member != NULL && member->weight != 0) {
            (void)snprintf(reason_out, HENGE_REASON_BYTES,
                           "the abort is recorded, but %s still owns keys, which are moving back; "
                           "keep each joiner running until `henge wait --drained` succeeds for it",
                           member->name);
            return HENGE_BUSY;
        }
    }
    return HENGE_OK;
}
