/* membership/state/sides.h - which members this node has lost contact with, and how large its own
 * side of a partition is.
 *
 * A member is *away* while it is DEAD, or has left a suspicion unanswered for SILENT_PERIODS, and
 * for RETURNS_PERIODS after it has returned from that. All other live members are on this node's
 * side.
 *
 * Sides are measured in *voters*: the members that own keys. A thousand routers therefore cannot
 * outvote three servers. If no member owns any, all are voters. Gossip thread only. */
#ifndef MEMBERSHIP_STATE_SIDES_H
#define MEMBERSHIP_STATE_SIDES_H

#include "membership/state/node_state.h"

enum {
    RETURNS_PERIODS = 20,
    SILENT_PERIODS = 2 /* a reachable member refutes a suspicion or a DEAD sooner than this */
};

struct tally {
    uint32_t members;
    uint32_t owners; /* those that own keys */
};

/* A partition as this node saw it: members died in quick succession and later came back alive. */
struct sides {
    uint64_t began_ns;        /* the first of these deaths */
    uint64_t lost_ns;         /* the last, or 0 */
    struct tally size;        /* the cluster before the first of them */
    struct tally least_live;  /* the fewest ALIVE and SUSPECT members after any of them */
    struct tally least_alive; /* the same without SUSPECT members */

    uint64_t refuted_ns;   /* the last refutation that was not prompt, or 0 */
    uint64_t returned_ns;  /* the last return, or 0 */
    uint64_t revived_ns;   /* the last return of a DEAD member, or 0 */
    struct tally returned; /* the slots with has_returned */
    uint64_t oldest_ns;    /* none of them returned earlier */
    uint64_t expired_ns;   /* when old marks were last cleared */
};

/* One death, as ages. Members that had returned well before it belong to an earlier partition, and
 * so were not away during this one. */
struct outage {
    uint64_t started_ago_ns; /* TIME_NEVER if unknown */
    uint64_t ended_ago_ns;
};
#define OUTAGE_CURRENT ((struct outage){.started_ago_ns = TIME_NEVER})

/* Call this when the live member in `slot` has been declared DEAD. */
void sides_lost(struct sides *sides, struct node_state *state, uint32_t slot);
/* Call this when a live member has left. */
void sides_left(struct sides *sides, struct node_state *state, uint32_t slot);
/* Call this when a DEAD member on this node's side has just restarted. */
void sides_recovered(struct sides *sides, const struct node_state *state, uint32_t slot);
/* Call this when a member that was considered dead for `dead_ns` proves to have been running. */
void sides_returned(struct sides *sides, struct node_state *state, uint32_t slot, uint64_t dead_ns);
/* Call this when a member has refuted a suspicion that lasted `suspect_ns`. */
void sides_refuted(struct sides *sides, struct node_state *state, uint32_t slot,
                   uint64_t suspect_ns);
/* Call this for a previously unknown member. It counts as part of the other side if a partition is
 * healing, or if it has been running unnoticed after a death. */
void sides_discovered(struct sides *sides, struct node_state *state, uint32_t slot,
                      bool was_running);

/* The outage that an undated report from `sender` most likely belongs to. */
struct outage sides_outage_of(const struct sides *sides, const struct node_state *state,
                              uint64_t sender);
/* True while suspicions are pending or have just been refuted. Members that seem to be on this side
 * may then have been away unnoticed. */
bool sides_are_unsettled(const struct sides *sides, const struct node_state *state);
bool sides_is_away(const struct sides *sides, const struct node_state *state, uint64_t name_hash,
                   struct outage outage);
/* The members that were not away, including this node. */
struct tally sides_here(const struct sides *sides, const struct node_state *state,
                        struct outage outage);

/* The ALIVE and SUSPECT members. */
struct tally sides_live(const struct node_state *state);
/* The members of all sides together. */
struct tally sides_cluster(const struct sides *sides, const struct node_state *state);
uint32_t sides_voters(const struct sides *sides, const struct node_state *state,
                      struct tally tally);
bool sides_is_voter(const struct sides *sides, const struct node_state *state, uint32_t slot);

/* True if a SUSPECT or DEAD that `sender` gossips about the member in `slot` may stem from the
 * other side of a partition, which has lost contact with this whole side. */
bool sides_doubt(const struct sides *sides, const struct node_state *state, uint32_t slot,
                 const struct update *update, uint64_t sender);

#endif
