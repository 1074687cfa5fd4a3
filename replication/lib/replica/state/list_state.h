/* list_state.h - the state of the files that exchange and settle a shard's list of unsettled keys.
 * recovery/recovery.h has the functions. Only the shard's thread may use it. */
#ifndef REPLICATION_LIB_REPLICA_STATE_LIST_STATE_H
#define REPLICATION_LIB_REPLICA_STATE_LIST_STATE_H

#include "replication/lib/replica/memory/blocks.h"
#include "replication/lib/replica/state/task_state.h"

/* In a peer_link. */
struct link_lists {
    struct byte_buffer notices[2];      /* for the next SETTLED and the next REPORT */
    struct list_link unsent;            /* in notices.unsent */
    uint64_t listed_epoch;              /* in which the peer last sent a complete list */
    uint64_t verified_epoch;            /* the same, from a verified storage */
    uint64_t answered_epoch;            /* in which it last answered a LIST to the end */
    uint64_t authoritative_epoch;       /* in which it last sent only authoritative pages */
    struct call *transfer;              /* the LIST in flight */
    bool is_authoritative, is_verified; /* all pages of that transfer so far */
};

struct notices {
    struct task task;
    struct list_link unsent;  /* links */
    struct list_link tallies; /* of the committed writes that await acknowledgments */
};

/* trust.c, which also writes each link's listed_epoch and verified_epoch. */
struct readiness {
    uint64_t epoch;  /* in which the shard was ready for all of its keys */
    uint64_t resets; /* by evictions */
};

/* A walk over the ring that requests the lists which the shard lacks as a primary. */
struct collection {
    struct task task;
    uint64_t began_ns; /* when the epoch last changed */
    uint64_t resets;   /* of the readiness, when the walk began */
    uint64_t cursor;
    uint64_t authoritative_lists; /* that have arrived with no eviction since their request */
    bool is_ready, is_done;       /* for the ranges so far */
    bool has_returned; /* it has been up and done since the start, so its storage is accepted */
};

struct settling {
    struct task task;
    struct list_link attempts;
    uint32_t running; /* of those */
    uint64_t epoch, unpark_ns;
};

/* serve.c: the CHECKs that wait to read the storage. */
struct checks {
    struct task task;
    struct list_link waiting;
};

#endif
