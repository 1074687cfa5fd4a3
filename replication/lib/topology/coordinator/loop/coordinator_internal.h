/* replication/lib/topology/coordinator/loop/coordinator_internal.h - the coordinator's state,
 * shared by the step (coordinator.c) and the handling of a change request (change_request.c). */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_LOOP_COORDINATOR_INTERNAL_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_LOOP_COORDINATOR_INTERNAL_H

#include "base/random.h"
#include "replication/lib/topology/coordinator/changes/withdrawal.h"
#include "replication/lib/topology/coordinator/decisions/automatic_changes.h"
#include "replication/lib/topology/coordinator/decisions/operator_requests.h"
#include "replication/lib/topology/coordinator/gossip/election.h"
#include "replication/lib/topology/coordinator/store/census.h"
#include "replication/lib/topology/coordinator/store/store_session.h"

/* A change request. All its swaps carry the same proposal ID and are conditional on a record that
 * lacks that ID, so it takes effect at most once, however late a swap is applied. */
struct change {
    struct request_copy copy; /* an empty batch: there is no request */
    uint64_t if_epoch;
    uint32_t timeout_ms;
    uint64_t deadline_ns; /* 0 until the first step */
    uint64_t proposal;
    bool is_recovery;
    bool is_swapping;                /* the swap in flight is this request's */
    bool is_in_doubt;                /* an earlier swap may have been, or may yet be, applied */
    uint64_t doubt_epoch;            /* the store's epoch when the last swap started */
    uint64_t recorded_epoch;         /* 0 until the store has shown it */
    struct withdrawal withdrawal;    /* what the last swap leaves to wait for */
    char reason[HENGE_REASON_BYTES]; /* what it is waiting for, and then its result */
};

struct coordinator {
    struct memory *memory;
    const struct henge_log *log;
    char name[HENGE_NAME_BYTES];
    uint32_t init_members, replicas;
    struct random random;

    /* The inputs of the last evaluation, and when the next one is due without new ones. */
    uint64_t peers_version, held_epoch, next_ns;
    struct election election;
    bool is_active; /* it is a coordinator, or has a request or a store operation in flight */
    bool may_propose;

    struct store_session session;
    struct census census;
    struct watches watches;
    struct planned_table *planned;
    struct policy policy;
    bool reuses_names;
    struct change change;
    /* A request that arrived during a step. No step uses this field. */
    struct {
        struct request_copy copy;
        uint64_t if_epoch;
        uint32_t timeout_ms;
    } deferred;

    uint64_t work_ns, work_epoch; /* since when that epoch has needed a successor, or TIME_NEVER */
    uint64_t policy_ns;           /* after an impossible epoch, the policy pauses until then */
    enum topology_limit exceeded; /* the limit that blocked an automatic change */
    uint64_t exceeded_ns;         /* that limit is reported until then */
    uint64_t lacks_space_ns;      /* likewise, for a lack of disk space */
    enum henge_store_health logged_health;
    uint64_t logged_hint, hint_ns; /* a hash of the last hint, and when the next may follow */
};

/* The inputs of one evaluation. */
struct round {
    struct situation situation;
    struct coordinator_output *output;
    enum store_outcome outcome; /* of the operation that has just ended */
    /* The newer of the stored and the held record, or NULL. */
    const struct topology_record *record;
    const char *awaited; /* a member whose answer the census needs, or NULL */
    bool is_in_majority; /* election_may_propose */
    bool is_current;     /* the store is healthy, confirmed, and has `record` */
    bool wants_full_read, awaits_confirmation;
};

/* --- proposals.c --- */

/* Returns whether a swap may start in this step. If not, it requests what is missing: a full read,
 * and then the members' confirmation. */
bool proposal_prepare(struct coordinator *coordinator, struct round *round);
/* Submits the draft in a swap, after proposal_prepare. Fails as draft_seal does. */
enum henge_status proposal_submit(struct coordinator *coordinator, struct round *round,
                                  const struct draft *draft, uint64_t proposal);
/* Proposes the next automatic epoch, if one is needed and this coordinator is next in line. */
void proposals_advance(struct coordinator *coordinator, struct round *round);

/* --- change_request.c --- */

static inline bool change_is_pending(const struct change *change) {
    return change->copy.batch.count > 0;
}

/* Completes the request if the store has shown its outcome, or if it has timed out. */
void change_settle(struct coordinator *coordinator, struct round *round);
/* Refuses the request, proposes it, or notes what it is waiting for. */
void change_advance(struct coordinator *coordinator, struct round *round);

#endif
