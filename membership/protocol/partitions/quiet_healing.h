/* quiet_healing.h - decides when a node gossips less, because a partition is healing.
 *
 * A rack that returns suspects most of the cluster or considers it dead, so nearly every member has
 * to refute. Only the rack needs those refutations. For all other nodes they merely raise the
 * version of a member that was ALIVE anyway, and N members would each flood N nodes with that. So
 * for HEALING_PERIODS after a member has returned:
 *
 * - A node forwards such an update in a single wave (gossip.h).
 * - It leaves most deferred reports to other nodes (challenge.h). They have pulled the same tables,
 *   and slower gossip would preempt fewer of their challenges.
 *
 * The rack does not depend on that wave. It pulls the members that it considers dead, and
 * challenges its suspects. The return of more than QUIET_RETURNS_MAX members keeps the flood. Their
 * records exceed what gossip can carry, so a node that missed the wave would wait for several
 * SYNCs.
 *
 * At other times a refutation races its suspicion, and every node that it reaches first is one that
 * never flags the member. That is worth a flood, and it also applies to a partition that ends
 * before a suspicion could expire.
 *
 * A node that misses the wave keeps an old version until it exchanges a probe with the member. That
 * is safe: a report about the old version is either answered with the new one, or deferred
 * (stale_reports.h). Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_PARTITIONS_QUIET_HEALING_H
#define MEMBERSHIP_PROTOCOL_PARTITIONS_QUIET_HEALING_H

#include "membership/state/node_state.h"
#include "membership/state/transition.h"

enum { HEALING_PERIODS = 5, QUIET_RETURNS_MAX = 128 };

/* Start with all zero. */
struct quiet_healing {
    uint64_t until_ns;
    uint32_t returned;      /* members, in the healing that lasts until then */
    uint64_t challenged_ns; /* when this node last began to challenge its suspects, or 0 */
    uint32_t unchallenged;  /* the suspicions with a lower ID are still to be challenged */
};

/* The member in `slot` has returned, after this node had lost contact with it. */
void quiet_healing_returned(struct quiet_healing *healing, const struct node_state *state,
                            const struct member_transition *transition);
/* The number of members that have just returned, or 0 if gossip must not be reduced now. */
uint32_t quiet_healing_members(const struct quiet_healing *healing, const struct node_state *state);

/* This node has refuted a suspicion while it had no majority, so its own partition may be over. If
 * that was a long one, it challenges each of its suspects, at most once per minimum timeout. */
void quiet_healing_refuted(struct quiet_healing *healing, const struct node_state *state);
/* Sends those challenges, even while an isolation has frozen the suspicions. */
void quiet_healing_step(struct quiet_healing *healing, struct node_state *state);
uint64_t quiet_healing_deadline(const struct quiet_healing *healing,
                                const struct node_state *state);

#endif
