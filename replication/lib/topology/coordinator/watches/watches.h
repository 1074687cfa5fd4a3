/* replication/lib/topology/coordinator/watches/watches.h - what a coordinator remembers about each
 * roster member.
 *
 * All delays are measured on this member's monotonic clock, from its own observations. A new
 * coordinator therefore starts them afresh, and neither a cold start nor a wrong wall clock can
 * make a member appear to have been down for long. */
#ifndef REPLICATION_LIB_TOPOLOGY_COORDINATOR_WATCHES_WATCHES_H
#define REPLICATION_LIB_TOPOLOGY_COORDINATOR_WATCHES_WATCHES_H

#include "replication/lib/topology/coordinator/rings/co_owners.h"
#include "replication/lib/topology/coordinator/rings/planned_tables.h"
#include "replication/lib/topology/coordinator/watches/backoff.h"
#include "replication/lib/topology/coordinator/watches/pace.h"

/* A time is TIME_NEVER if it does not apply. */
struct watch {
    char name[HENGE_NAME_BYTES];
    uint64_t alive_ns;     /* when its recorded run was last seen ALIVE */
    uint64_t missing_ns;   /* since when gossip has not listed its recorded run */
    uint64_t status_ns;    /* since when it has had `status` */
    uint64_t down_ns;      /* since when it has been DOWN, and gone or unable to store data */
    uint64_t blamed_ns;    /* since when it has had a blame */
    uint64_t cause_ns;     /* when the wait for its current blame began, if it has one */
    enum blame blame;      /* at the last update */
    uint64_t lag_end_ns;   /* when it stops counting as lagging for the sake of its co-owners */
    uint64_t return_ns;    /* when it last stopped being DOWN */
    uint64_t synced_epoch; /* the latest that a recorded run has reported, or 0 */
    uint64_t run;          /* as recorded at the last update */
    /* watches.c has their policies. */
    struct backoff relapse, reversal, promotion, setback, wrong_mark;
    struct pace pace;
    uint8_t status;    /* enum topology_status */
    bool is_gainer;    /* it gains ranges in the change of `gainers_epoch` */
    bool has_answered; /* in the current census */
    bool is_witness;   /* in the census that began the store session; see census.h */
};

/* A cached result of quorums.c. */
struct blocker {
    uint64_t digest; /* of both rings and the members' standings */
    uint32_t index;  /* in the roster, or HENGE_NO_SLOT */
};
enum { BLOCKERS_MAX = 16 };

struct watches {
    struct watch *all; /* in name order */
    uint32_t count;
    uint64_t epoch, gainers_epoch;
    uint64_t updated_ns;
    struct co_owners co_owners;
    struct blocker blockers[BLOCKERS_MAX];
    uint32_t blockers_added;
    struct step_clock step_clock;
    struct planned_table *step_tables[2]; /* by enum henge_ring_which; drafts borrow them */
};

/* Synchronizes the watches with the record's roster and with gossip. Returns false if out of
 * memory. */
bool watches_update(struct watches *watches, const struct survey *survey,
                    const struct topology_record *record, uint64_t now_ns);
/* Sets is_gainer for the record of the last update. Builds both rings once per change. Returns
 * false if out of memory. */
bool watches_find_gainers(struct watches *watches, const struct survey *survey,
                          const struct topology_record *record);
/* Restarts the delay after which down members are taken out. */
void watches_restart_out_delay(struct watches *watches);
void watches_release(struct watches *watches, struct memory *memory);

/* Returns NULL if the member is not in the roster of the last update. */
struct watch *watches_find(const struct watches *watches, const char *name);
/* Returns when a member that is catching up may become UP, which is later if it has been
 * flapping. */
uint64_t watch_promotion_ns(const struct watch *watch);
/* Returns when a member that was set aside for a reported fault, and has recovered, may return. */
uint64_t watch_relapse_ns(const struct watch *watch);
/* Returns when a member that has come back may be marked down again on evidence from before its
 * return. */
uint64_t watch_reversal_ns(const struct watch *watch);
/* Returns when a change may again depend on a member that failed during an earlier one. */
uint64_t watch_reliable_ns(const struct watch *watch);
/* Returns when reports that the member is silent count again. */
uint64_t watch_wrong_mark_ns(const struct watch *watch);

#endif
