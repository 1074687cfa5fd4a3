/* membership/state/sides.h - which members this node has lost contact with, and how large its own
 * side of a partition is.
 *
 * A member is *away* while it is DEAD, or has left a suspicion unanswered for SILENT_PERIODS, and
 * for RETURNS_PERIODS after it has returned from that. All other live members are on this node's
 * side.
 *
 * Sides are measured in *voters*: the members that own keys, which are those with a weight. A
 * thousand routers therefore cannot outvote three servers. If no member has a weight, all are
 * voters. Gossip thread only. */
#ifndef MEMBERSHIP_STATE_SIDES_H
#define MEMBERSHIP_STATE_SIDES_H

#include "membership/state/node_state.h"

enum {
    RETURNS_PERIODS = 20,
    SILENT_PERIODS = 2 /* a reachable member refutes a suspicion or a DEAD sooner than this */
};

struct tally {
    uint32_t members;
    uint32_t owners; /* those with a weight */
};

/* A partition as this node saw it: members died in quick succession and later came back alive. */
struct sides {
    uint64_t lost_ns;         /* the last of these deaths, or 0 */
    struct tally size;        /* the cluster before the first of them */
    struct tally least_live;  /* the fewest ALIVE and SUSPECT members after any of them */
    struct tally least_alive; /* the same without SUSPECT members */

    uint64_t returned_ns;  /* the last return, or 0 */
    uint64_t revived_ns;   /* the last return of a DEAD member, or 0 */
    struct tally returned; /* the slots with has_returned */
    uint64_t expired_ns;   /* when old marks were last cleared */
};

/* Call this when the live member in `slot` has been declared DEAD. */
void sides_lost(struct sides *sides, struct node_state *state, uint32_t slot);
/* Call this when a DEAD member on this node's side has just restarted. */
void sides_recovered(struct sides *sides, const struct node_state *state, uint32_t slot);
/* Call this when a member that was considered dead for `dead_ns` proves to have been running. */
void sides_returned(struct sides *sides, struct node_state *state, uint32_t slot, uint64_t dead_ns);
/* Call this when a member has refuted a suspicion that lasted `suspect_ns`. */
void sides_refuted(struct sides *sides, struct node_state *state, uint32_t slot,
                   uint64_t suspect_ns);
/* Call this for a previously unknown member. While a partition heals, it counts as part of the
 * other side. */
void sides_discovered(struct sides *sides, struct node_state *state, uint32_t slot);

/* The next two describe the partition as it was `ago_ns` ago, since a message about it may have
 * been delayed. */
bool sides_is_away(const struct sides *sides, const struct node_state *state, uint64_t name_hash,
                   uint64_t ago_ns);
/* The members that are not away, including this node. */
struct tally sides_here(const struct sides *sides, const struct node_state *state, uint64_t ago_ns);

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
