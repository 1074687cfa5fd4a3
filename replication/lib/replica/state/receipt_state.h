/* receipt_state.h - the state behind recovery/receipts.h. Only the shard's thread may use it. */
#ifndef REPLICATION_LIB_REPLICA_STATE_RECEIPT_STATE_H
#define REPLICATION_LIB_REPLICA_STATE_RECEIPT_STATE_H

#include "core/node/counters.h"
#include "core/background/offload.h"
#include "henge/config.h"
#include "replication/lib/replica/memory/blocks.h"
#include "replication/lib/replica/rules/history.h"
#include "replication/lib/replica/rules/ledger.h"
#include "replication/lib/replica/state/task_state.h"

enum disk_origin {
    ORIGIN_NEW = 0,    /* the storage was empty at the start */
    ORIGIN_RECORDED,   /* it has a history */
    ORIGIN_UNRECORDED, /* it has records from before its history, as after an upgrade */
    ORIGIN_ACCEPTED    /* an operator has said that it may be an old copy */
};

/* receipt_file.c */
struct receipt_file {
    struct receipt_job {
        struct offload offload; /* must be first */
        const struct henge_config *config;
        uint32_t index;
        struct byte_buffer text;
        int error;
    } job;
    enum disk_origin origin;
    bool is_failing;        /* for unsaved_files_note */
    uint64_t changes;       /* counts those of the last two fields */
    uint64_t saving, saved; /* the values of that count */
    uint64_t retry_ns;      /* 0 unless the last save has failed */
    struct byte_buffer held;
    struct disk_history history;
};

/* issuer.c */
struct issuer {
    struct task task;
    struct list_link questions;
    struct receipt latest;
    uint64_t awaited_change; /* of the file, before `latest` may be given out; or 0 */
    uint64_t began_ns;       /* of the last close that had to cover a new tombstone */
    uint64_t retry_ns;
    struct ledger ledger;
};

/* removals.c */
struct removals {
    struct list_link waiting, batch;
    uint64_t batches;
    uint32_t awaited;        /* answers */
    uint64_t awaited_change; /* of the file */
};

/* announcements.c */
struct announcements {
    struct task send, save;
    struct receipt receipt; /* the latest that is durable */
    uint64_t epoch, saved_ns;
    uint64_t first_write_ns;        /* of this process, or 0 */
    uint64_t earlier_service_epoch; /* valid if is_service_recorded */
    bool is_service_recorded;
    bool is_rolled_back;        /* it lacks an announced receipt, and has not been repaired */
    bool has_served_alone;      /* without an owner that may have what this disk has lost */
    counter has_lost_deletions; /* both are true; any thread may read it */
};

/* In a peer_link. */
struct link_receipts {
    /* witness.c */
    bool is_heard;
    uint64_t patient_ns, ask_ns;
    /* removals.c */
    struct call *call;
    uint64_t asked_batch, granted_batch;
    /* announcements.c */
    uint64_t announced;
};

#endif
