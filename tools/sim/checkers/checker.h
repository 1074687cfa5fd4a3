/* tools/sim/checkers/checker.h - one invariant's checker: what it may hear, and the list of all.
 *
 * State is zeroed memory of the checker's own. Each of its functions may be NULL. on_sample comes
 * about once per period, on_finish when liveness is due; both may walk over all hosts. */
#ifndef TOOLS_SIM_CHECKERS_CHECKER_H
#define TOOLS_SIM_CHECKERS_CHECKER_H

#include "tools/sim/checkers/truth/incident.h"
#include "tools/sim/checkers/truth/watch.h"

/* One change in one node's table, with the member as it is after it. */
struct sight {
    const struct member_change *change;
    uint32_t host;
    uint32_t subject; /* SIM_NOBODY: a name that no host has */
    uint64_t generation;
    uint32_t version;
    uint8_t status;
    uint64_t payload_generation;
    uint32_t payload_version;
    bool is_joining;
    bool is_newly_removed; /* a member that the node knew: it has just lost its keys */
    bool starts_removal;   /* by this node's own decision */
    bool is_outdated;      /* the subject has a later generation by now */
};

/* Returns whether a known host has just taken this status. */
static inline bool sight_enters(const struct sight *sight, uint8_t status) {
    return sight->status == status && sight->subject != SIM_NOBODY && !sight->change->is_new &&
           !sight->change->is_forgotten && sight->change->before_status != status;
}

/* Returns whether a node has made itself JOINING. */
static inline bool sight_leaves_ring(const struct sight *sight) {
    const struct record *before = sight->change->before_record;
    return sight->subject == sight->host && sight->is_joining && sight->change->payload_changed &&
           (before == NULL || before->ring_state != HENGE_RING_JOINING);
}

struct packet_sight {
    uint32_t from, to; /* SIM_NOBODY: no host has the address */
    uint8_t channel;
    const uint8_t *message;
    size_t bytes;
};

struct checker {
    uint8_t number;
    size_t state_bytes;
    bool (*init)(struct watch *watch, void *state); /* false: no memory */
    void (*deinit)(struct watch *watch, void *state);
    void (*on_change)(struct watch *watch, void *state, const struct sight *sight);
    /* subject: SIM_NOBODY when the event names no member. */
    void (*on_event)(struct watch *watch, void *state, uint32_t host, uint32_t subject,
                     const struct henge_event *event);
    void (*on_broadcast)(struct watch *watch, void *state, uint32_t host,
                         const struct broadcast_message *message);
    void (*on_send)(struct watch *watch, void *state, const struct packet_sight *packet);
    void (*on_boot)(struct watch *watch, void *state, uint32_t host, bool is_end);
    void (*on_step)(struct watch *watch, void *state, uint32_t host);
    /* With the storage policy only: the host has started, or has just published a ring. */
    void (*on_ring)(struct watch *watch, void *state, uint32_t host);
    void (*on_absence)(struct watch *watch, void *state, uint32_t host);
    void (*on_sample)(struct watch *watch, void *state);
    void (*on_finish)(struct watch *watch, void *state);
};

/* How long liveness may take, from calm or the last boot on. */
uint64_t crashes_bound_ns(const struct watch *watch);
uint64_t agreement_bound_ns(const struct watch *watch);
enum { QUIESCENCE_PERIODS = 20 }; /* that I15 looks at together */

extern const struct checker checker_monotone;    /* I1 */
extern const struct checker checker_tombstone;   /* I2 */
extern const struct checker checker_semilattice; /* I3 */
extern const struct checker checker_issued;      /* I4 */
extern const struct checker checker_ring;        /* I5 */
extern const struct checker checker_lookup;      /* I6 */
extern const struct checker checker_events;      /* I7 */
extern const struct checker checker_verdicts;    /* I8 */
extern const struct checker checker_waking;      /* I9 */
extern const struct checker checker_bounds;      /* I10 */
extern const struct checker checker_strangers;   /* I11 */
extern const struct checker checker_crashes;     /* I12 */
extern const struct checker checker_agreement;   /* I13, and I14 after a cut */
extern const struct checker checker_quiescence;  /* I15 */
extern const struct checker checker_restarts;    /* I16 */
extern const struct checker checker_broadcasts;  /* I17 */
extern const struct checker checker_installed;   /* I18 */
extern const struct checker checker_committed;   /* I19 */
extern const struct checker checker_evidence;    /* I20 */
extern const struct checker checker_majority;    /* I21 */
extern const struct checker checker_batching;    /* I22 */
extern const struct checker checker_routers;     /* I23 */
extern const struct checker checker_absences;    /* I24 */
extern const struct checker checker_claims;      /* I25 */
extern const struct checker checker_evictions;   /* I26 */
extern const struct checker checker_requests;    /* I27 */
extern const struct checker checker_diversions;  /* I28 */
extern const struct checker checker_warnings;    /* I29 */
extern const struct checker checker_kept_owners; /* I30 */
extern const struct checker checker_removals;    /* I31 */
extern const struct checker checker_loads;       /* I32 */
extern const struct checker checker_one_ring;    /* I33 */
extern const struct checker checker_recovery;    /* I34 */

#endif
