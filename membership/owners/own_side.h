/* own_side.h - whether this node reaches a majority of the owners (owner_list.h), now and recently.
 *
 * It needs a majority of the voters, so that newcomers cannot create one, and also of all owners,
 * since other nodes may already have confirmed the newcomers. It reaches the members that are
 * ALIVE, less those that a quorum check (quorum_check.h) shows to be out of reach. A failed probe
 * starts a quorum check, so a healthy cluster has none.
 *
 * While its list is forming, a node lets every owner vote, so its own count would give a majority
 * to a minority that has grown. Until it has a real list, it therefore has no majority if the last
 * peer that knows its side has none. Gossip thread only. */
#ifndef MEMBERSHIP_OWNERS_OWN_SIDE_H
#define MEMBERSHIP_OWNERS_OWN_SIDE_H

#include "membership/owners/quorum_check.h"
#include "membership/rules/verdict.h"

/* After a late answer, quorum checks excuse members for this long. Few answers cross an overloaded
 * link, so it spans several probes of each zone. Any longer, and a node that can no longer send
 * would not have time to find that out within 15 periods. */
enum { EXCUSE_PERIODS = 8 };

/* This node's position in one group. */
struct group_side {
    struct quorum_check quorum_check;
    /* Follows the side, but survives SILENT_PERIODS in a minority, since a suspicion or a brief
     * outage may be all that there is to it. A death ends that time: the node's notices will state
     * that it had no majority, so the dead member will assume that it has missed nothing. */
    bool has_majority;
    uint32_t missing; /* members of the group, at the last update */
    uint64_t lost_ns; /* since when it has been in a minority, or TIME_NEVER */
};

struct own_side {
    struct group_side cluster, role;
    struct side_history history; /* in the whole cluster */
    uint64_t renewed_ns;         /* when the quorum checks were last started or discarded */
    uint64_t unverified_ns;      /* when it last lacked a majority; 0 once its return is verified */
    uint64_t excuses_until_ns;   /* EXCUSE_PERIODS after the last late answer */
    uint64_t voters_reached_ns;  /* since when it has had most of the voters, or TIME_NEVER */
    bool wants_quorum_check;
    bool presumes_minority; /* until that check has ended */
    bool inherits_minority; /* until the list has formed, or a peer reports a majority */
};

void own_side_init(struct own_side *side);
void own_side_deinit(struct own_side *side, const struct node_state *state);
/* Call this after any change of the list of owners. */
void own_side_update(struct own_side *side, const struct node_state *state);
/* Call this when contact with running members has been restored, before own_side_update. */
void own_side_healed(struct own_side *side, const struct node_state *state);
/* Call this when this process was paused for long enough to be declared dead. */
void own_side_paused(struct own_side *side, const struct node_state *state);
/* Call this when a starting node may be in a minority. Its table may not show that yet. */
void own_side_presume_minority(struct own_side *side);
/* Call this when a peer that knows its side has stated it. */
void own_side_inherit(struct own_side *side, const struct node_state *state, bool is_minority);
void own_side_answered(struct own_side *side, struct node_state *state,
                       const struct identity_answer *answer);
/* Call this for every message, with the name hash of its sender. */
void own_side_heard(struct own_side *side, uint64_t sender);
/* Call this when the answer to a ping has been late. */
void own_side_answer_late(struct own_side *side, const struct node_state *state);
/* Call this when a member that was ALIVE has been suspected or declared dead, by any node. */
void own_side_member_suspected(struct own_side *side, const struct node_state *state);
/* Call this when a member that was unreachable has answered a ping. */
void own_side_reached(struct own_side *side, struct node_state *state, uint32_t slot);

/* The side that this node reports to its peers. An inconclusive quorum check does not restore a
 * lost majority, here or there. */
static inline enum side own_side_stated(const struct own_side *side) {
    return side->cluster.has_majority ? side->history.current : SIDE_MINORITY;
}
/* The side in the electorate alone, which is what confirms the list of owners. */
enum side own_side_among_voters(const struct own_side *side, const struct node_state *state);
/* The group in which this node does worst. Members that seem ALIVE but are probably out of reach
 * count as suspects. */
struct head_count own_side_head_count(const struct own_side *side, const struct node_state *state);
/* Starts a quorum check now, unless one is in progress or has started since `since_ns`. */
void own_side_prove(struct own_side *side, struct node_state *state, uint64_t since_ns);
/* When the latest quorum check started if most of the electorate has answered it, or else
 * TIME_NEVER. */
uint64_t own_side_proven_ns(const struct own_side *side, const struct node_state *state);

void own_side_step(struct own_side *side, struct node_state *state, const struct wire_claim *claim,
                   uint64_t watermark_ns);
bool own_side_wants_watermark(const struct own_side *side, const struct node_state *state);
uint64_t own_side_deadline(const struct own_side *side, const struct node_state *state);

#endif
