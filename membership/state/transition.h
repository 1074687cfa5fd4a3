/* membership/state/transition.h - what this node held about a member before and after a merge.
 *
 * merge.c records both sides, and the reactions derive what they need with the pure functions
 * below. "Live" means ALIVE or SUSPECT. The functions overlap for a member that becomes live:
 *
 *     Before                 admits    revives_slot    ends_death
 *     Nothing                yes
 *     A LEFT tombstone       yes
 *     A DEAD tombstone       yes                       yes
 *     Only a missing entry   yes                       yes
 *     LEFT in the table                yes
 *     DEAD in the table                yes             yes
 *
 * A zeroed transition means that nothing has changed, and none of the functions holds for it. */
#ifndef MEMBERSHIP_STATE_TRANSITION_H
#define MEMBERSHIP_STATE_TRANSITION_H

#include "henge/members.h"
#include "membership/state/precedence.h"
#include <stdint.h>

enum held_in { HELD_NOWHERE = 0, HELD_IN_TOMBSTONE, HELD_IN_TABLE, HELD_AS_MISSING };

struct member_transition {
    enum held_in from, to;
    struct liveness before, after; /* zero if held nowhere */
    uint64_t before_age_ns;        /* how long the member had its previous status */
    bool is_before_unconfirmed;    /* this node had only just heard of the death, second-hand */
    bool has_new_payload;          /* other members may lack the record too */
};

/* The member has entered the table. It can do so as DEAD, if it still owns ranges. */
static inline bool transition_admits(const struct member_transition *transition) {
    return transition->from != HELD_IN_TABLE && transition->to == HELD_IN_TABLE;
}

/* Only the set of reporters has grown. */
static inline bool transition_confirms_suspicion(const struct member_transition *transition) {
    return transition->before.status == HENGE_SUSPECT && !transition->has_new_payload &&
           liveness_compare(&transition->after, &transition->before) == 0;
}

static inline bool transition_clears_suspicion(const struct member_transition *transition) {
    return transition->before.status == HENGE_SUSPECT && transition->after.status == HENGE_ALIVE;
}

/* An ALIVE member has a higher version, and nothing else has changed. */
static inline bool transition_only_raises_version(const struct member_transition *transition) {
    return transition->from == HELD_IN_TABLE && transition->before.status == HENGE_ALIVE &&
           transition->after.status == HENGE_ALIVE && !transition->has_new_payload &&
           transition->after.generation == transition->before.generation;
}

/* A member in the table has a new record, and nothing else has changed. */
static inline bool transition_only_replaces_record(const struct member_transition *transition) {
    return transition->from == HELD_IN_TABLE && transition->has_new_payload &&
           liveness_compare(&transition->after, &transition->before) == 0;
}

/* A DEAD or LEFT member that still had its slot is live again. */
static inline bool transition_revives_slot(const struct member_transition *transition) {
    return transition->from == HELD_IN_TABLE && transition->before.status >= HENGE_DEAD &&
           transition->after.status < HENGE_DEAD;
}

/* A member in the table is live in a new generation. */
static inline bool transition_replaces_process(const struct member_transition *transition) {
    return transition->from == HELD_IN_TABLE && transition->after.status < HENGE_DEAD &&
           transition->after.generation != transition->before.generation;
}

/* A restarted node has heard of an owner that it knew only from its saved list. */
static inline bool transition_ends_waiting(const struct member_transition *transition) {
    return transition->from == HELD_IN_TABLE && transition->is_before_unconfirmed;
}

/* A DEAD member is live again, whether or not it has restarted. */
static inline bool transition_ends_death(const struct member_transition *transition) {
    return transition->before.status == HENGE_DEAD && transition->after.status < HENGE_DEAD;
}

/* A DEAD member is live again in the same generation, so its process had never exited. */
static inline bool transition_refutes_death(const struct member_transition *transition) {
    return transition_ends_death(transition) &&
           transition->after.generation == transition->before.generation;
}

#endif
