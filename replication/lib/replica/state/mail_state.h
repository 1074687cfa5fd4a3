/* mail_state.h - what a shard exchanges with the other threads of its member. */
#ifndef REPLICATION_LIB_REPLICA_STATE_MAIL_STATE_H
#define REPLICATION_LIB_REPLICA_STATE_MAIL_STATE_H

#include "base/list.h"
#include "base/mailbox.h"
#include "replication/lib/replica/memory/blocks.h"

/* parcels.c. Only the shard's thread uses this. */
struct parcels {
    struct blocks pool;       /* of this shard's own parcels */
    struct list_link own;     /* those that have not returned yet */
    struct list_link staged;  /* for the next parcels_flush */
    struct list_link passing; /* those of other shards whose request is on the network */
    uint64_t review_ns;       /* when `passing` is next checked for failing links */
    bool has_unsent;          /* an answer waits for the memory of its parcel's origin */
};

/* Any thread may write to this. */
struct handoff {
    _Atomic uint32_t is_polling; /* see shard_notify */
    struct mailbox parcels;
    struct memory bodies; /* that are too large for the parcels on their way to this shard */

    /* intake.c */
    struct mailbox submissions;
    _Atomic uint64_t submitted_bytes; /* that have not been taken yet, plus INTAKE_CLOSED */
    struct memory submissions_memory;
};

#endif
