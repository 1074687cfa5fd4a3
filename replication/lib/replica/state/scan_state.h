/* scan_state.h - the state of a shard's scans. Only the shard's thread may use it. */
#ifndef REPLICATION_LIB_REPLICA_STATE_SCAN_STATE_H
#define REPLICATION_LIB_REPLICA_STATE_SCAN_STATE_H

#include "base/list.h"

struct scans {
    struct list_link requested; /* scans/gather.c: the pages that the application is waiting for */
    uint64_t requested_bytes;
    struct list_link parts; /* scans/read_part.c: those that this shard is reading as a primary */
    struct list_link surveyed; /* scans/survey.c: other primaries' requests */
    struct list_link watches;  /* recovery/watch.c */
};

#endif
