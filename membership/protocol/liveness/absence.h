/* absence.h - decides whether a report that this node was declared dead means
 * that it was absent, and so may have missed writes.
 *
 * After a partition each side has declared the other one dead, so the report alone is not enough.
 * The node compares the side it was on (sides.h) with the cluster before the partition and, if a
 * return notice (return_notice.h) states it, with the reporter's side:
 *
 *     the majority was        absence   rejoins as JOINING (flap_damping.h)
 *     on this node's side     no        no
 *     on no side              yes       no; otherwise no member would own any range
 *     on another side         yes       yes, if that side has removed it from the ring
 *
 * If a partition heals while members are still being declared dead, each side may take itself for
 * the majority. But any two majorities overlap. A node that the true majority declared dead is
 * therefore also notified by members that it never missed, and one such *witness* proves the
 * absence. If there would be too few witnesses to rely on, the node counts an absence, which is
 * always safe, and stays in the ring.
 *
 * Many members report the same absence, and it counts once. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_LIVENESS_ABSENCE_H
#define MEMBERSHIP_PROTOCOL_LIVENESS_ABSENCE_H

#include "membership/state/sides.h"
#include "membership/state/update.h"
#include <stdbool.h>

/* The latest report that had an effect. Repeated reports of the same death have none. */
struct absence_mark {
    uint64_t at_ns;         /* 0 if there is none */
    uint32_t versions_seen; /* one more than the highest version reported dead */
};

struct absence {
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

/* The members that this node stayed in contact with, as its return notices state them. */
struct own_side {
    uint32_t voters;
    /* For older releases, which count every member: routers side with the majority of voters. */
    uint32_t members;
    bool is_majority;
};

/* Call this when this process was paused for long enough to be declared dead. */
void absence_paused(struct absence *absence, const struct node_state *state, uint64_t pause_ns);
void absence_new_generation(struct absence *absence);

/* `dead_ns` is how long the returning member was dead, or TIME_NEVER. */
struct own_side absence_side(const struct absence *absence, const struct sides *sides,
                             const struct node_state *state, uint64_t dead_ns);

/* Call this when `sender` considers this node DEAD in its current generation. */
struct absence_result absence_declared_dead(struct absence *absence, const struct sides *sides,
                                            const struct node_state *state,
                                            const struct update *death, uint64_t sender);
/* Call this when `sender` considered this node dead and has seen it return. */
struct absence_result absence_notified(struct absence *absence, const struct sides *sides,
                                       const struct node_state *state, const struct update *update,
                                       uint64_t sender);

#endif
