/* predecessors.h - what this node has seen become of the processes whose names were taken over
 * most recently.
 *
 * A new process cannot tell at first which side of a partition it has started on, but its seeds
 * can. So a JOIN_REPLY reports the fate of the joiner's predecessor (succession.h). The table
 * forgets the predecessor as soon as it has the joiner's record, which may arrive by gossip, or in
 * a JOIN whose reply is lost. Every node therefore remembers the last few. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_LIFECYCLE_PREDECESSORS_H
#define MEMBERSHIP_PROTOCOL_LIFECYCLE_PREDECESSORS_H

#include "membership/rules/verdict.h"
#include "membership/state/merge.h"
#include "membership/wire/wire.h"

/* A joiner whose entry was displaced has to find out its side by itself. */
enum { PREDECESSORS_MAX = 16 };

struct predecessor {
    uint64_t name_hash;
    uint64_t next_generation; /* of the process that took its name */
    enum predecessor_fate fate;
};

struct predecessors {
    struct predecessor entries[PREDECESSORS_MAX];
    uint32_t next; /* the entry to overwrite */
};

/* In both functions, `history` is NULL while this node is unsure of its side. */

/* Call this when a merge has changed a member, before the change counts toward a majority. */
void predecessors_follow(struct predecessors *predecessors, const struct node_state *state,
                         const struct side_history *history, uint64_t name_hash,
                         const struct member_transition *transition);
/* The fate of the process that had the joiner's name before it. */
enum predecessor_fate predecessors_fate(const struct predecessors *predecessors,
                                        const struct node_state *state,
                                        const struct side_history *history,
                                        const struct update *joiner);

#endif
