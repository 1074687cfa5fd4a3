/* leases.h - read leases (Gray and Cheriton, SOSP 1989), between pairs of shards.
 *
 * A lease extends the validity of a barrier's answer: the owner promises not to answer in any later
 * epoch. While the primary has promises from a quorum, no successor can form one, so it reads its
 * own copy without a round. Only such reads depend on clocks.
 *
 * Invariant: a promise holds while the holder relies on it, across pauses and restarts, if the
 * holder's clock is at most 20% slower than the owner's. A shard's functions run on its thread. */
#ifndef REPLICATION_LIB_REPLICA_STATE_LEASES_H
#define REPLICATION_LIB_REPLICA_STATE_LEASES_H

#include "henge/replica.h"

enum { LEASE_MS_MAX = 1000 }; /* the limit of topology.lease_ms */

struct call;
struct request;

/* The leases in both directions between this shard and another. All times are on the lease
 * clock. */
struct lease {
    uint64_t trusted_ns;  /* this shard relies on the peer's promise until then */
    uint64_t renew_ns;    /* a read after this time renews the lease */
    uint64_t asked_ns;    /* time of the last request in the current epoch, or 0 */
    struct call *call;    /* that request, while it is in flight */
    uint64_t promised_ns; /* when this shard's promise to the peer expires */
};

struct leases {
    uint32_t duration_ms;    /* 0 if this member neither requests nor grants leases */
    uint64_t now_ns;         /* sampled after the last operation arrived; 0 if not yet */
    uint64_t promised_epoch; /* the epoch of all unexpired promises */
    uint64_t hold;           /* a hold on that epoch, once the shard has a later one */
};

/* --- lease.c --- */

uint64_t lease_clock_ns(const struct henge_replica *replica);

/* A lease must be valid at some point after a read has arrived, so call this for every read. */
static inline void leases_note_arrival(struct leases *leases) {
    leases->now_ns = 0;
}
/* Returns whether a barrier for this quorum can be skipped. Also requests and renews its leases. */
bool leases_cover(struct henge_shard *shard, const struct henge_quorum *quorum, uint64_t hash);
void lease_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                   uint64_t id);
/* Call this before the shard switches to a view with another epoch. */
void leases_end_epoch(struct henge_shard *shard);
/* Lets the member adopt a later epoch once the promises have expired. */
void leases_step(struct henge_shard *shard);

/* --- lease_file.c; shard 0 --- */

/* Starts waiting for the previous process's promises to expire, and records the lease duration of
 * this process. */
enum henge_status lease_file_open(struct henge_replica *replica, char reason[HENGE_REASON_BYTES]);
/* Returns the remaining wait in nanoseconds. */
uint64_t lease_file_step(struct henge_replica *replica);

#endif
