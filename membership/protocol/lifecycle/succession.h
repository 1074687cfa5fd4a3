/* succession.h - whether the cluster has accepted this process in place of an earlier one with the
 * same name. Such a *successor* keeps the name if the earlier process returns (name_conflict.h).
 *
 * A process is a successor from its join on if a seed on the majority's side reports that the
 * predecessor has ended (predecessors.h). Without such a witness, it becomes one once it has had a
 * majority for a while. That takes a few periods if the predecessor is known to have ended, which
 * is as long as a new process needs to learn its side. Otherwise it takes as long as declaring a
 * member dead.
 *
 * The majority must not depend on this process's own vote, unless the predecessor has left or was
 * evicted. A duplicate on a minority's side would otherwise turn it into a majority.
 *
 * A successor's *term* is its generation at that moment. A process joins with a generation above
 * its predecessor's, so terms increase along a line of successors, whatever their clocks say.
 * Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_LIFECYCLE_SUCCESSION_H
#define MEMBERSHIP_PROTOCOL_LIFECYCLE_SUCCESSION_H

#include "membership/rules/verdict.h"
#include "membership/state/node_state.h"
#include "membership/wire/wire.h"

struct succession {
    struct liveness predecessor; /* the latest that is known; its generation is 0 if none is */
    uint64_t since_ns;           /* when this process last had a reason to doubt its claim */
    uint64_t term;               /* 0 unless it is a successor */
};

/* A peer has reported another process with this node's name, which came before it. `address` is
 * that process's, or NULL if unknown. */
void succession_note_predecessor(struct succession *succession, const struct node_state *state,
                                 struct liveness predecessor, const struct henge_address *address);
/* A seed has accepted this process's current generation. */
void succession_seed_reported(struct succession *succession, const struct node_state *state,
                              enum predecessor_fate fate);
/* Another process may be using the name now, so the wait starts again. */
void succession_contested(struct succession *succession, const struct node_state *state);
/* The cluster may have gone on without this process, which has to earn a new term. */
void succession_suspend(struct succession *succession, const struct node_state *state);
/* `count` is the head count behind `history`. */
void succession_step(struct succession *succession, const struct node_state *state,
                     const struct side_history *history, struct head_count count);
uint64_t succession_deadline(const struct succession *succession, const struct node_state *state,
                             const struct side_history *history);

#endif
