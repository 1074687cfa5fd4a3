/* absence.h - decides whether a report that this node was declared dead means
 * that it was absent, and so may have missed writes.
 *
 * After a partition each side has declared the other one dead, so the report alone is not enough.
 * The node compares the side it was on with the cluster size before the partition and, if a return
 * notice (return_notice.h) states it, with the size of the reporter's side:
 *
 *     this node was           absence   rejoins as JOINING (flap_damping.h)
 *     with the majority       no        no
 *     in one of two halves    yes       no; otherwise no member would own any range
 *     anywhere else           yes       yes, unless it is back within the removal delay
 *
 * A partition that heals while members are still being declared dead leaves the sides unclear. The
 * node then counts an absence, which is always safe, and stays in the ring like one of two halves.
 *
 * Many members report the same absence, and it counts once. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_LIVENESS_ABSENCE_H
#define MEMBERSHIP_PROTOCOL_LIVENESS_ABSENCE_H

#include "membership/state/update.h"
#include <stdbool.h>

struct node_state;

enum {
    RETURNS_WORDS = 8,
    RETURNS_PERIODS = 20, /* how long a returned member counts as part of the other side */
    SILENT_PERIODS = 2    /* a reachable member refutes a suspicion or a DEAD sooner than this */
};

/* A partition as this node saw it: members died in quick succession and later came back alive. */
struct partition {
    uint64_t lost_ns;     /* the last of these deaths, or 0 */
    uint32_t size;        /* the cluster size before the first of them */
    uint32_t least_live;  /* the fewest ALIVE and SUSPECT members after any of them */
    uint32_t least_alive; /* the same without SUSPECT members */
    uint32_t returned_count;
    uint64_t returned_ns; /* the last return, or 0 */
    /* The members that returned, as a Bloom filter of name hashes. */
    uint64_t returned[RETURNS_WORDS];
};

/* The latest report that had an effect. Repeated reports of the same death have none. */
struct absence_mark {
    uint64_t at_ns;         /* 0 if there is none */
    uint32_t versions_seen; /* one more than the highest version reported dead */
};

struct absence {
    struct partition partition;
    uint32_t count; /* membership_absences */
    struct absence_mark counted, removed;
    uint64_t resumed_ns; /* the end of the last pause long enough to be declared dead, or 0 */
    uint64_t pause_ns;   /* its length */
};

/* What a report means for this node. */
struct absence_result {
    bool was_in_minority; /* the reporter's side was authoritative during the absence */
    bool was_removed;     /* the other members have removed this node from their rings */
    bool is_new_death;    /* with was_removed: no earlier removal was for this version */
};

/* Call this when a live member is declared DEAD. `members_before` includes this node. */
void absence_lost(struct absence *absence, const struct node_state *state, uint32_t members_before);
/* Call this when a DEAD member on this node's side has just restarted. */
void absence_recovered(struct absence *absence, const struct node_state *state);
/* Call this when a member that was considered dead for `dead_ns` proves to have been running. */
void absence_returned(struct absence *absence, const struct node_state *state, uint64_t name_hash,
                      uint64_t dead_ns);
/* Call this when a member has refuted a suspicion that lasted `suspect_ns`. */
void absence_refuted(struct absence *absence, const struct node_state *state, uint64_t name_hash,
                     uint64_t suspect_ns);
/* Call this for a previously unknown member. While a partition heals, it counts as part of the
 * other side. */
void absence_discovered(struct absence *absence, const struct node_state *state,
                        uint64_t name_hash);
/* Call this when this process was paused for long enough to be declared dead. */
void absence_paused(struct absence *absence, const struct node_state *state, uint64_t pause_ns);
void absence_new_generation(struct absence *absence);

/* True if a DEAD that `sender` gossips about the member in `slot` may stem from the other side of a
 * partition, which considers this whole side dead. */
bool absence_doubts_death(const struct absence *absence, const struct node_state *state,
                          uint32_t slot, uint64_t sender);
/* The number of members that this node stayed in contact with, for its return notices. */
uint32_t absence_side(const struct absence *absence, const struct node_state *state);

/* Call this when `sender` considers this node DEAD in its current generation. */
struct absence_result absence_declared_dead(struct absence *absence, const struct node_state *state,
                                            const struct update *death, uint64_t sender);
/* Call this when `sender` considered this node dead and has seen it return. */
struct absence_result absence_notified(struct absence *absence, const struct node_state *state,
                                       const struct update *update, uint64_t sender);

#endif
