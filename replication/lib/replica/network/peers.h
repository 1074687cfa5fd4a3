/* peers.h - links to other shards, and the calls in flight on them.
 * Only the shard's thread may call these functions. */
#ifndef REPLICATION_LIB_REPLICA_NETWORK_PEERS_H
#define REPLICATION_LIB_REPLICA_NETWORK_PEERS_H

#include "replication/lib/replica/state/state.h"
#include "replication/lib/replica/wire/wire.h"

/* A member, as of shard->view. */
struct peer {
    uint64_t view_number;
    uint32_t faults; /* enum fault_flag, from its own report */
    uint16_t shards; /* 0 if the member is gone, or runs no replica */
    uint16_t service;
    bool has_replica;   /* it advertises one, even if it is gone */
    bool is_hung;       /* according to its own report */
    bool loses_replies; /* it reports that its large packets to this member are dropped */
    enum { SILENCE_UNKNOWN = 0, SILENCE_REPORTED, SILENCE_NOT_REPORTED } silence;
    struct peer_link *recent_link; /* spares most calls of link_for their search */
    /* This shard's latest version when the member last acknowledged one of its writes, or when
     * peer_note_involved was called. Unlike the other fields, it outlives the view. */
    struct henge_record_version involved;
};

/* relay.c: the way around a failing link. */
struct detour {
    uint32_t relay;      /* a slot */
    uint32_t cursor;     /* of the search in the roster */
    uint64_t valid_ns;   /* until when that relay is known to work */
    uint64_t test_ns;    /* when the next test is due */
    uint64_t patient_ns; /* until when requests wait for a relay */
    bool has_given_up;   /* the last search found none in that time */
};

/* A link to one shard of a member. It is freed only when this shard is. */
struct peer_link {
    uint32_t slot, index;
    uint32_t calls;          /* in flight */
    struct list_link writes; /* those that are a WRITE, oldest first */
    uint64_t served_ns;      /* when it last sent a request as a primary */
    uint64_t reached_epoch;  /* of the last join or return in which it accepted a connection */
    uint64_t verified_epoch; /* of its last answer; 0 if that was unverified */
    uint64_t outdated_epoch; /* of its last answer, if that may have been outdated; or 0 */
    bool is_full;            /* the last call_send has failed for lack of capacity */
    /* round.c: the ballots that wait for capacity, by enum work_class. */
    struct list_link blocked[WORK_LARGE + 1];
    struct list_link unblocked; /* in peers.unblocked */
    struct link_barriers barriers;
    struct detour detour;
    struct link_times times;
    struct lease lease;
    struct link_lists lists;
    struct link_floor floor;
    struct link_receipts receipts;
};

/* An outstanding request to another shard, or to this one. */
struct call {
    struct list_link link;
    void (*ended)(struct henge_shard *shard, void *owner, const struct answer *answer);
    void *owner; /* NULL if abandoned; `ended` is then not called */
    struct peer_link *target;
    uint32_t next_hop; /* the slot of the target, or of a relay */
    uint32_t bytes;    /* of the request */
    uint64_t sent_ns;
    bool is_write;
    enum request_kind timed_kind; /* the request's kind if lag_times_request, and otherwise 0 */
};

enum { CALL_BYTES = 128 }; /* what the pool allocates for one */
static_assert(sizeof(struct call) <= CALL_BYTES, "a call exceeds its charge");

/* Wraps a request on its way to or from a relay. */
struct envelope {
    enum request_kind kind;
    struct peer_link *next_hop;
    char name[HENGE_NAME_BYTES];
};

/* Where an answer goes: to a call of this shard, to another shard's parcel, or else to a request of
 * the messenger. */
struct respondent {
    struct call *call;
    struct parcel *parcel;
    uint64_t id;
    uint64_t deadline_ns; /* after which nobody waits for the answer; 0: unknown */
    struct charge charge; /* released by the answer */
};

/* Identifies a link, or the sender of a request, to the budgets. */
static inline uint32_t link_id(uint32_t slot, uint32_t index) {
    return slot + 13 * index;
}
static inline uint32_t sender_id(uint64_t request_id) {
    return (uint32_t)(request_id >> 32);
}
static inline uint64_t deadline_of(const struct henge_shard *shard, const struct request *request) {
    return shard->now_ns + request->timeout_ms * NS_PER_MS;
}

void links_init(struct henge_shard *shard);
/* For peer_at. */
const struct peer *peer_refresh(struct henge_shard *shard, uint32_t slot);
static inline const struct peer *peer_at(struct henge_shard *shard, uint32_t slot) {
    const struct peers *peers = &shard->peers;
    return slot < peers->slots_capacity && peers->by_slot[slot].view_number == shard->view->number
               ? &peers->by_slot[slot]
               : peer_refresh(shard, slot);
}
/* The member may have writes up to this version that another owner lacks: see outage.h. */
void peer_note_involved(struct henge_shard *shard, uint32_t slot,
                        struct henge_record_version version);
/* Returns whether any member reports this one as silent. O(members). */
bool silence_is_reported(const struct henge_view *view, const char *name);
/* Returns whether a member that is marked down will not answer. It may instead be stopping or have
 * been set aside, and then its answers are worth waiting for. */
bool peer_is_silent(struct henge_shard *shard, uint32_t slot);
/* Returns NULL unless the link exists, whether or not the member has such a shard now. */
struct peer_link *link_find(struct henge_shard *shard, uint32_t slot, uint32_t index);
/* Returns NULL if the member has no such shard, or if out of memory. */
struct peer_link *link_at(struct henge_shard *shard, uint32_t slot, uint32_t index);
/* Like link_at, for the shard that stores this hash. */
static inline struct peer_link *link_for(struct henge_shard *shard, uint32_t slot, uint64_t hash) {
    const struct peer *peer = peer_at(shard, slot);
    const uint32_t index = lane_index(hash, peer->shards);
    return peer->recent_link != NULL && peer->recent_link->index == index
               ? peer->recent_link
               : link_at(shard, slot, index);
}

/* Creates a call to be used as a respondent. Returns NULL if out of memory. */
struct call *call_create(struct henge_shard *shard,
                         void (*ended)(struct henge_shard *, void *, const struct answer *),
                         void *owner);
/* Returns NULL if the request cannot be sent, or if `target` is NULL. */
struct call *call_send(struct henge_shard *shard, struct peer_link *target,
                       const struct request *request,
                       void (*ended)(struct henge_shard *, void *, const struct answer *),
                       void *owner);
static inline void note_missed_write(struct henge_shard *shard, uint64_t sent_ns) {
    COUNT(shard, writes_missed, 1);
    retry_budget_note_miss(&shard->retry_budget, sent_ns);
}
/* Frees the call, and then runs its callback. */
void call_end(struct henge_shard *shard, struct call *call, const struct answer *answer);
static inline void call_abandon(struct call **call) {
    if (*call != NULL) {
        (*call)->owner = NULL;
        *call = NULL;
    }
}
/* Handles a HENGE_REQUEST_ENDED event. Returns false if the request was the application's. */
bool calls_take(struct henge_shard *shard, const struct henge_message_event *event);
/* Notes that blocked ballots may be sent to this member. Call it after HENGE_MESSAGE_WRITABLE. */
void links_unblock(struct henge_shard *shard, uint32_t slot);
void peers_free(struct henge_shard *shard);

#endif
