/* expiry_state.h - the state of the sweep for expired keys. Only the shard's thread may use it. */
#ifndef SERVICES_REPLICA_STATE_EXPIRY_STATE_H
#define SERVICES_REPLICA_STATE_EXPIRY_STATE_H

#include "services/replica/records/listing.h"
#include "services/replica/state/task_state.h"

/* Its times are those of shard_steady_ns, except for rested_ns. */
struct expiry_state {
    struct task task; /* must be first */
    bool is_enabled;  /* the sweep has seen an epoch that enables expiry */
    bool is_sweeping;
    struct cursor cursor;
    uint64_t due_ns; /* no record that was examined or merged since the pass began is due earlier */
    uint64_t rested_ns;     /* when the next page may be scanned */
    struct list_link turns; /* of the current page */

    /* Whether all members allow expiry, as of this view. */
    uint64_t view_number;
    bool is_possible;
};

#endif
