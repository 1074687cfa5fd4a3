/* membership/protocol/load_shedding.h - a node whose program says that it is ill gives up keys.
 *
 *     says SLOW or FAILING -> waits 2 D -> lowers its vnodes, or its weight to 0, if it is its turn
 *     says better          -> waits rejoin_hold -> raises them again
 *
 * The node changes its own record, so members of every version and with any settings compute the
 * same ring. Fewer vnodes are a prefix of the same tokens: only keys of this node move.
 *
 * Each ill node decides from the same table whether it is its turn, among the live members of its
 * role that have a weight. They are ordered by illness, then those first that have given up keys
 * already, then by name hash. The first members_percent of all (one at least) may give up keys. A
 * node may not if more than half are at least as ill, so somebody always owns the keys. The wait
 * lets nodes that fall ill together hear of each other first. */
#ifndef MEMBERSHIP_PROTOCOL_LOAD_SHEDDING_H
#define MEMBERSHIP_PROTOCOL_LOAD_SHEDDING_H

#include "membership/state/record_marks.h"

struct node_state;

struct load_shedding {
    uint8_t health;          /* enum henge_health, as the program has said it */
    uint8_t percent;         /* of its virtual nodes that the node keeps */
    uint16_t weight, vnodes; /* as the owner has set them */
    uint64_t look_ns;        /* when to decide again; TIME_NEVER: the node is well */
};

void load_shedding_init(struct load_shedding *shedding, const struct record_fields *own);
void load_shedding_set_health(struct load_shedding *shedding, const struct node_state *state,
                              enum henge_health health);
/* True if `percent` has changed, and the record must be renewed. */
bool load_shedding_step(struct load_shedding *shedding, const struct node_state *state);
/* Lowers the owner's weight or vnodes in `fields`. Returns the marks for the record. */
uint32_t load_shedding_apply(const struct load_shedding *shedding, struct record_fields *fields);

#endif
