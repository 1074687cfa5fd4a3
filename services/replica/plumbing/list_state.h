/* list_state.h - the state of a shard's list of unsettled keys, and of its exchange with other
 * shards. recovery/recovery.h has the functions. Only the shard's thread may use it. */
#ifndef SERVICES_REPLICA_PLUMBING_LIST_STATE_H
#define SERVICES_REPLICA_PLUMBING_LIST_STATE_H

#include "services/replica/memory/blocks.h"
#include "services/replica/plumbing/task_state.h"

/* When settle.c next reviews an entry. Evictions take from the first line that has any. */
enum line {
    LINE_PARKED = 0, /* in the next epoch, or after a long time */
    LINE_WAITING,    /* at its due time; normally it is settled before that */
    LINE_DUE,        /* as soon as possible */
    LINES_COUNT
};

struct entry {
    struct list_link link; /* in its line */
    struct entry *next_in_bucket;
    uint64_t hash;
    struct henge_record_version oldest, newest; /* of the versions that may be unsettled */
    /* The sequence of the first version that this shard has sent since it last committed the key,
     * or 0. */
    uint64_t uncommitted;
    uint64_t id; /* see entry_id */
    uint64_t due_ns;
    uint32_t key_bytes;
    uint8_t epoch, attempts; /* the low bits of an epoch, and the attempts to settle it in that */
    uint8_t acks;            /* of the last write that this shard has sent */
    bool is_sent : 1;        /* this shard has sent a write since the entry was last parked */
    bool has_turn : 1;       /* settle.c is working on it */
    uint8_t key[];
};

struct unsettled {
    struct entry **buckets; /* 1 << bits of them, or NULL */
    uint32_t bits, count;
    uint64_t bytes, bytes_max; /* of the entries; tests may lower the limit at any time */
    uint32_t last_id;
    struct list_link lines[LINES_COUNT];
    /* The newest evicted version that may be an uncommitted write of this shard. */
    struct henge_record_version doubt;
};

/* In a peer_link. */
struct link_lists {
    struct byte_buffer notices[2]; /* for the next SETTLED and the next REPORT */
    struct list_link unsent;       /* in notices.unsent */
    uint64_t listed_epoch;         /* in which the peer last sent a complete list */
    uint64_t answered_epoch;       /* in which it last answered a LIST to the end */
    uint64_t authoritative_epoch;  /* in which it last sent only authoritative pages */
    struct call *transfer;         /* the LIST in flight */
    bool is_authoritative;         /* all pages of that transfer so far */
};

struct notices {
    struct task task;
    struct list_link unsent;  /* links */
    struct list_link tallies; /* of the committed writes that await acknowledgments */
};

/* A walk over the ring that requests the lists which the shard lacks as a primary. */
struct collection {
    struct task task;
    uint64_t began_ns; /* when the epoch last changed */
    uint64_t resets;   /* of the readiness, by evictions */
    uint64_t cursor;
    bool is_ready, is_done; /* for the ranges so far */
    uint64_t ready_epoch;   /* in which the shard was ready for all of its keys */
};

struct settling {
    struct task task;
    struct list_link attempts;
    uint32_t running; /* of those */
    uint64_t epoch, unpark_ns;
    uint64_t missed_ns; /* when a write of this shard last failed, or missed an owner */
    uint64_t commits;   /* the retry budget: commits that no repair of such a write has used */
    /* serve.c: the CHECKs that wait to read the storage. */
    struct task check_task;
    struct list_link checks;
};

#endif
