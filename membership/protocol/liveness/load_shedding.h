/* load_shedding.h - makes a node shed keys while its application reports it as degraded.
 *
 *     SLOW or FAILING -> waits 2 D         -> lowers its vnodes, or its weight to 0, if allowed
 *     recovered       -> waits rejoin_hold -> restores them
 *
 * The node changes its own record, so all members compute the same ring regardless of their version
 * and settings. A smaller set of vnodes is a prefix of the same tokens, so only this node's keys
 * move.
 *
 * Each degraded node decides from the same table whether it may shed. The live members of its role
 * that have a weight are ordered by severity, then by whether they are already shedding, then by
 * name hash. The first members_percent of them (at least one) may shed. A node may not if more than
 * half are at least as degraded, so the keys always have an owner. The initial wait lets nodes that
 * degrade together learn of each other first. */
#ifndef MEMBERSHIP_PROTOCOL_LIVENESS_LOAD_SHEDDING_H
#define MEMBERSHIP_PROTOCOL_LIVENESS_LOAD_SHEDDING_H

#include "membership/state/record_marks.h"

struct node_state;

struct load_shedding {
    uint8_t health;          /* enum henge_health, as reported by the application */
    uint8_t percent;         /* of its virtual nodes that the node keeps */
    uint16_t weight, vnodes; /* as set by the owner */
    bool lacks_successors;   /* membership_set_lacks_successors */
    uint64_t check_ns;       /* when to reevaluate; TIME_NEVER while healthy */
};

void load_shedding_init(struct load_shedding *shedding, const struct record_fields *own);
void load_shedding_set_health(struct load_shedding *shedding, const struct node_state *state,
                              enum henge_health health);
/* Takes the keys back if the node has shed all of them. */
void load_shedding_withdraw(struct load_shedding *shedding);
/* True if `percent` has changed and the record must be republished. */
bool load_shedding_step(struct load_shedding *shedding, const struct node_state *state);
/* Lowers the owner's weight or vnodes in `fields`. Returns the marks for the record. */
uint32_t load_shedding_apply(const struct load_shedding *shedding, struct record_fields *fields);

#endif
