/* membership/state/targets.h - chooses gossip targets: random members, or this node's successors.
 *
 * Successors are the members that follow this node in name hash order, which wraps around. There is
 * one list for this node's zone (same region and zone) and one for all other zones. NEAR_SHARE out
 * of NEAR_OF copies in a wave stay in the zone. On average, no more copies cross zones than with
 * uniformly random targets, so that a large zone does not flood a small one. Without zones, all
 * members are near.
 *
 * A zone needs only one copy of an update, so the copies between two large zones are thinned out:
 * each is sent with the probability CROSSING_MEMBERS / (the size of the smaller zone), and
 * otherwise stays in the zone. Every zone thus sends and receives about that many copies per wave,
 * or all that it would have if it is smaller, whatever the sizes of the other zones.
 *
 * Each list is a gapless prefix of the known successors. When it gets too short, it is refilled
 * with one pass over all members. */
#ifndef MEMBERSHIP_STATE_TARGETS_H
#define MEMBERSHIP_STATE_TARGETS_H

#include "membership/state/node_state.h"
#include <stdint.h>

/* Adds or removes a member that can receive gossip. Call targets_remove before the table's counts
 * change, and targets_add afterwards. */
void targets_add(struct node_state *state, uint32_t slot);
void targets_remove(struct node_state *state, uint32_t slot);
/* This node has moved to another zone. */
void targets_rezone(struct node_state *state);

/* At 10% loss, all copies that should reach a zone in one wave fail with a probability of e^-7, and
 * those of two waves with less than 10^-6. */
enum { CROSSING_MEMBERS = 8 };

/* The first members of a zone to have an update would hardly ever pass it to another zone, which
 * would then wait until their own had it everywhere. */
enum crossing {
    CROSSING_THINNED, /* the update came from this zone */
    CROSSING_FULL     /* it started here, or came from another zone */
};
/* For an update that came in a message from this member, which may be unknown. */
enum crossing targets_crossing_from(const struct node_state *state, uint64_t sender);

/* Chooses up to `count` distinct targets for a first wave, and returns their number: the first
 * successor, in this zone if possible, the second too if the first is suspected, and random
 * members. A single target is random. */
uint32_t targets_first(struct node_state *state, uint32_t count, enum crossing crossing,
                       uint32_t *slots_out);
/* Chooses up to `count` successors for a later wave. It skips the `sent` successors that already
 * have a copy, and also the one from targets_first if `has_first` is set. */
uint32_t targets_successors(struct node_state *state, uint32_t sent, bool has_first, uint32_t count,
                            uint32_t *slots_out);
/* While many of this node's probes fail, the `count` targets in `slots` may all have failed too,
 * and gossip would die out. This then appends up to as many reporters of current suspicions, which
 * were running recently. Returns the new count. */
uint32_t targets_add_reporters(struct node_state *state, uint32_t *slots, uint32_t count);
/* This many suspects at a time probably have a common cause. Copies for successors then skip the
 * suspects, since a member whose predecessors have all failed would otherwise get none. */
enum { CORRELATED_SUSPECTS = 3 };
/* Lists up to SUCCESSORS_MAX successors in all zones, nearest first, and returns their number. */
uint32_t targets_nearest(struct node_state *state, uint32_t *slots_out);
/* Up to SUCCESSORS_MAX successors in this node's zone. Valid until the table changes. */
const struct successors *targets_near_successors(struct node_state *state);
/* True if this node is one of the member's `count` nearest predecessors. */
bool targets_is_predecessor(struct node_state *state, uint32_t slot, uint32_t count);
/* A DEAD member to gossip to, so that it can refute its death if it is alive, or NO_SLOT if none is
 * due. */
uint32_t targets_dead(struct node_state *state);

#endif
