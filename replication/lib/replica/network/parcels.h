/* parcels.h - requests between the shards of one member.
 *
 * A *parcel* carries a request from its origin to another shard through a lock-free queue, and
 * returns with the answer. That shard either executes the request, or sends it to another member
 * (routes.h). The bytes are those of the wire, so a parcel can carry any kind of operation.
 *
 * Every parcel returns exactly once, unless the replica ends first. Only the shard that has it may
 * touch it, except that `call` always belongs to the origin. Like the messenger's queues, parcels
 * are outside memory_bytes_max, and have limits of their own. */
#ifndef REPLICATION_LIB_REPLICA_NETWORK_PARCELS_H
#define REPLICATION_LIB_REPLICA_NETWORK_PARCELS_H

#include "replication/lib/replica/network/peers.h"

enum { PARCEL_BYTES = 512 };

/* What the shard that receives a parcel does with its request. */
struct errand {
    uint32_t slot, index; /* the target; HENGE_NO_SLOT: execute it */
    uint32_t sender;      /* identifies its sender to the budgets */
    bool is_repeatable;   /* as in an answer */
    uint64_t patience_ns; /* after this long on a failing link, it is abandoned for a relay */
};

struct parcel {
    struct mail mail; /* must be first */
    struct call call;
    struct henge_shard *origin, *recipient;
    struct charge charge;
    struct list_link link; /* in parcels.staged or parcels.passing */
    struct errand errand;
    uint64_t sent_ns;
    union {
        struct request request;
        struct answer answer; /* once the recipient is the origin */
    };
    struct shared_bytes *held; /* contains the body of either, unless `bytes` does */
    struct call *onward;       /* while it is in parcels.passing */
    struct respondent source;  /* of a request from another member */
    size_t block_bytes;
    uint8_t bytes[];
};

/* Call this before the parcel has its answer. */
static inline struct respondent parcel_respondent(struct parcel *parcel) {
    return (struct respondent){.parcel = parcel,
                               .id = (uint64_t)parcel->errand.sender << 32,
                               .deadline_ns =
                                   parcel->sent_ns + parcel->request.timeout_ms * NS_PER_MS};
}

void parcels_init(struct henge_shard *shard);
/* Sends a request to another shard of this member. `user` identifies its destination to the
 * budgets. Returns NULL if there is no capacity. Otherwise a later poll calls call.ended. */
struct parcel *parcel_send(struct henge_shard *shard, uint32_t index, uint32_t user,
                           const struct request *request, struct errand errand);
/* Returns another shard's parcel. Returns false, with no effect, if its origin has no capacity for
 * the answer's body. Use `respond` instead, which then waits. */
bool parcel_reply(struct henge_shard *shard, struct parcel *parcel, const struct answer *answer);
/* Runs the callback of one of this shard's own parcels, and frees it. */
void parcel_end(struct henge_shard *shard, struct parcel *parcel, const struct answer *answer);

void parcels_post(struct henge_shard *shard);
/* Parcels are staged until this call, so that one wake-up serves many of them. */
static inline void parcels_flush(struct henge_shard *shard) {
    if (!list_is_empty(&shard->parcels.staged)) {
        parcels_post(shard);
    }
}
/* Frees this shard's own parcels, wherever they are. No shard may be polled afterwards. */
void parcels_free(struct henge_shard *shard);

#endif
