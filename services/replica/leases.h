/* services/replica/leases.h - read leases (Gray and Cheriton, SOSP 1989), between pairs of shards.
 *
 * A lease is the answer to a barrier that stays true for a while: the owner promises not to answer
 * in any later epoch. While the primary has promises from a quorum, no successor can form one, so
 * it reads its own copy without a round. Only such reads depend on clocks.
 *
 * Invariant: a promise holds while the holder relies on it, across pauses and restarts, if the
 * holder's clock is at most 20% slower than the owner's. A shard's functions run on its thread. */
#ifndef SERVICES_REPLICA_LEASES_H
#define SERVICES_REPLICA_LEASES_H

#include "henge/replica.h"

enum { LEASE_MS_MAX = 1000 }; /* as for topology.lease_ms */

struct call;
struct request;

/* Both directions between this shard and another. All times are on the lease clock. */
struct lease {
    uint64_t trusted_ns;  /* until when this shard relies on the other's promise */
    uint64_t renew_ns;    /* from when a read asks again */
    uint64_t asked_ns;    /* when it last asked in the current epoch; 0: it has not */
    struct call *call;    /* that request, while it is in flight */
    uint64_t promised_ns; /* until when this shard's promise to the other lasts */
};

struct leases {
    uint32_t duration_ms;    /* 0: this member neither requests nor grants any */
    uint64_t now_ns;         /* read after the last operation arrived; 0: not yet */
    uint64_t promised_epoch; /* of all promises that have not ended */
    uint64_t hold;           /* on that epoch, once the shard has a later one */
};

/* --- lease.c --- */

uint64_t lease_clock_ns(const struct henge_replica *replica);

/* A lease has to be valid at some time after a read has arrived, so call this for each one. */
static inline void leases_note_arrival(struct leases *leases) {
    leases->now_ns = 0;
}
/* Whether a barrier for this quorum can be skipped. Also requests and renews its leases. */
bool leases_cover(struct henge_shard *shard, const struct henge_quorum *quorum, uint64_t hash);
void lease_receive(struct henge_shard *shard, uint32_t sender, const struct request *request,
                   uint64_t id);
/* Call this before the shard switches to a view with another epoch. */
void leases_end_epoch(struct henge_shard *shard);
/* Lets the member adopt a later epoch once the promises have ended. */
void leases_step(struct henge_shard *shard);

/* --- lease_file.c; shard 0 --- */

/* Begins to wait out the promises of the previous process, and records how long this one's last. */
enum henge_status lease_file_open(struct henge_replica *replica, char reason[HENGE_REASON_BYTES]);
/* Returns the nanoseconds that are left of that wait. */
uint64_t lease_file_step(struct henge_replica *replica);

#endif
