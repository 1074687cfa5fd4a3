/* replication/lib/topology/coordinator/store/census.h - asks the members whether the store is
 * behind.
 *
 * A store that was restored from a backup looks healthy to a coordinator whose own record is old,
 * and swapping it would reuse an epoch. So each session with the store starts with a census: the
 * members report the epochs that they hold, and a read that starts afterwards must be no older.
 *
 * A restore need not end the session, so every swap is also confirmed: the members are asked again
 * after the read whose revision the swap uses. If the store lost an epoch before that read, any
 * member that holds the epoch and answers prevents the swap. If it loses one afterwards, the
 * revision prevents it. A confirmation needs the same members as election_may_propose, so that half
 * of a cluster can still fail over.
 *
 * A member that has started without its disk answers too, but has forgotten its epochs. Only the
 * answers of witnesses (report_is_of_witness) show that the store is current. Until a majority of
 * the electors have answered as witnesses, the census is repeated whenever another one appears. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_STORE_CENSUS_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_STORE_CENSUS_H

#include "replication/lib/topology/coordinator/draft/batch.h"
#include "replication/lib/topology/coordinator/draft/draft.h"
#include "replication/lib/topology/coordinator/store/store_session.h"

enum census_stage {
    CENSUS_NONE = 0,
    CENSUS_ASKING,
    CENSUS_ANSWERED,
    CENSUS_CHECKING, /* the read that began after the answers is in flight */
    CENSUS_CONFIRMED
};

struct census {
    enum census_stage stage;
    uint64_t id;
    uint64_t session; /* the number of the store session for which it counts */
    uint64_t cluster_id;
    uint64_t began_ns;
    uint32_t witnesses_asked;
    bool is_witnessed; /* by a majority, at some time in this session */
    bool is_for_swap;  /* CENSUS_CONFIRMED: the members are being asked to confirm a swap */
    uint64_t basis;    /* a hash of the revision and the record that they confirm */
    uint32_t wanted;   /* a lower bound on the answers that are still needed */
};

/* Starts or advances the census, until a majority of the electors has answered. `recovery` is NULL,
 * or a request with HENGE_CHANGE_RECOVER, for which every member must answer or be lost. Returns
 * the name of a member that is still awaited, or NULL. */
const char *census_advance(struct census *census, struct situation *situation,
                           const struct topology_record *record, const struct batch *recovery);

/* Returns whether a confirmation of the stored record has begun, and is still recent. */
bool census_covers_swap(const struct census *census, const struct store_session *session,
                        uint64_t now_ns);
/* Returns whether enough members have confirmed the stored record. Unless census_covers_swap, it
 * starts asking them, which must happen in the step in which a full read has ended. */
bool census_confirm_swap(struct census *census, struct situation *situation,
                         const struct store_session *session);

#endif
