/* replication/lib/topology/coordinator/draft/batch.h - the changes of one request, which are
 * applied together. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_DRAFT_BATCH_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_DRAFT_BATCH_H

#include "core/managed/record/topology_record.h"
#include "henge/topology.h"
#include <string.h>

/* Requested changes, in the form in which the record queues them. */
struct batch {
    const struct topology_queued *all;
    uint32_t count;
};

/* Returns the name under which the history lists a change. */
static inline const char *queued_label(const struct topology_queued *change) {
    return change->kind == HENGE_CHANGE_PARTITION ? "partition" : change->name;
}

/* `name` may be NULL to match any. */
static inline bool batch_has(struct batch batch, enum henge_change_kind kind, const char *name) {
    for (uint32_t i = 0; i < batch.count; i++) {
        if (batch.all[i].kind == kind && (name == NULL || strcmp(batch.all[i].name, name) == 0)) {
            return true;
        }
    }
    return false;
}

#endif
