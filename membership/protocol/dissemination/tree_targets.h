/* tree_targets.h - chooses the heads, roots, delegates and relays of the tree (tree.h).
 *
 * Nothing is cached: each choice is made from the table as it is, and names a member by its name
 * hash. NO_TARGET means that there is no such member. */
#ifndef MEMBERSHIP_PROTOCOL_DISSEMINATION_TREE_TARGETS_H
#define MEMBERSHIP_PROTOCOL_DISSEMINATION_TREE_TARGETS_H

#include "membership/rules/limits.h"
#include "membership/wire/tree_wire.h"

struct node_state;

enum : uint64_t { NO_TARGET = 0 };

/* A part of a range. Its delegate is the member at range.first. */
struct tree_piece {
    struct hash_range range;
    uint32_t members;
};

struct tree_split {
    uint32_t members; /* live ones in the range, which may include this node */
    uint32_t count;
    struct tree_piece pieces[TREE_FANOUT_MAX + 1];
};

/* Divides the live members of this node's zone that are in the range. A member at the very start of
 * the range gets a piece to itself, which is left out if it is this node. The others are divided
 * evenly, into as few pieces as the least possible depth allows. So the pieces do not depend on
 * which node divides a range, and they leave no gaps for members that it does not know. Returns
 * false if out of memory. */
bool tree_split(struct node_state *state, struct hash_range range, struct tree_split *split_out);

/* The ALIVE member of this zone with the lowest name hash above `after`, or this node if that comes
 * first or there is none. */
uint64_t tree_pick_head(const struct node_state *state, uint64_t after);
/* A random live member of the zone, if possible one that is ALIVE and not `previous`. */
uint64_t tree_pick_root(struct node_state *state, uint32_t zone, uint64_t previous);

struct relay_choice {
    uint64_t proven; /* preferred, if it is suitable */
    uint32_t turn;   /* each gives a different relay */
    bool may_detour;
};

/* An ALIVE member that may reach the target although this node does not. */
uint64_t tree_pick_relay(struct node_state *state, uint64_t target, struct relay_choice choice);
/* A *detour* leads to a member of this node's zone through a relay in another. */
bool tree_is_detour(const struct node_state *state, uint64_t target, uint64_t relay);

/* The slot of another member that is live, or NO_SLOT. */
uint32_t tree_live_slot(const struct node_state *state, uint64_t name_hash);

#endif
