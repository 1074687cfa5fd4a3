/* core/diagnostics/service_counters.h - the metrics and the fault flags of a node's services.
 *
 * They are kept in the node, because any thread may read them without a lock while a service is
 * created or destroyed. Each counter has one writer. */
#ifndef CORE_DIAGNOSTICS_SERVICE_COUNTERS_H
#define CORE_DIAGNOSTICS_SERVICE_COUNTERS_H

#include "core/diagnostics/unsaved_files.h"
#include "core/node/counters.h"
#include "henge/replica.h"

/* All zero in gossip mode. */
struct topology_counters {
    /* The gossip thread, from its newest record. */
    counter members, down, catching_up, changes, is_held;

    /* The thread that polls the node's struct henge_topology. */
    counter store; /* enum henge_store_health */
    counter progress_percent, unavailable_ppm, unrecorded;
    counter lag_seconds, lag_keys; /* of this member's copy */
    counter faults;                /* enum fault_flag */
    /* The gossip thread raises epoch_not_synced from these, since a stall is one of its causes. */
    counter unsynced_epoch; /* the first epoch that is not on disk; 0: the node only observes */
    counter has_save_failed;
    counter change_epoch; /* of the change that change_stalled would describe */
};

/* Written by shard 0. */
struct replica_counters {
    /* Once a second. */
    counter shards; /* 0: the node has no replica */
    counter stats[COUNTERS_OF(struct henge_replica_stats)];
    counter faults;         /* enum fault_flag; FAULT_OPERATIONS is not debounced yet */
    counter was_damaged_ns; /* until when FAULT_WAS_DAMAGED applies, even to the next replica */

    /* After each measurement of the disk space. */
    counter capacity_bytes, free_bytes, stored_bytes;
    counter space_faults; /* enum fault_flag */

    struct henge_replica *owner; /* for henge_load_get; guarded by registry_lock */
};

/* All copiers of the node add to the first three, atomically. */
struct copy_counters {
    counter received_bytes, sent_bytes, bytes_per_s;
    counter mb_per_s; /* the setting, which a reload changes while the copiers read it */
};

struct service_counters {
    struct topology_counters topology;
    struct replica_counters replica;
    struct copy_counters copying;
    struct unsaved_files unsaved; /* including those of the node itself */
    counter replies_refused;      /* the exception: all messengers add to it, atomically */
};

#endif
