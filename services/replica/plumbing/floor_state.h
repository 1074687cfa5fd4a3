/* floor_state.h - what stands in for the part of a shard's list that is lost. recovery/gap.h has
 * the functions. Only the shard's thread may use it. */
#ifndef SERVICES_REPLICA_PLUMBING_FLOOR_STATE_H
#define SERVICES_REPLICA_PLUMBING_FLOOR_STATE_H

#include "henge/storage.h"

struct floor {
    bool is_complete; /* the list has every committed, unsettled write that the shard stores */
};

/* In a peer_link. */
struct link_floor {
    bool has_primary_list;
};

#endif
