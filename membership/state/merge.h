/* membership/state/merge.h - merges updates about members into this node's table.
 *
 * merge_update, merge_self, merge_death_age and merge_forget are the only functions that modify a
 * member. They trigger no further action: merge_update and merge_forget return what has changed,
 * and reactions.c reacts to it. precedence.h defines which of two claims wins. */
#ifndef MEMBERSHIP_STATE_MERGE_H
#define MEMBERSHIP_STATE_MERGE_H

#include "henge/address.h"
#include "membership/state/former_peer.h"
#include "membership/state/transition.h"
#include "membership/state/update.h"
#include <stdint.h>

struct node_state;

enum merge_origin {
    MERGE_GOSSIP, /* gossip: a DEAD is accepted as is */
    /* A peer's table: a DEAD is downgraded to a suspicion, so that the member can refute it. */
    MERGE_SYNC,
    MERGE_DETECTED, /* a suspicion or death detected by this node */
    MERGE_DIRECT,   /* direct contact with the member */
    MERGE_COMMAND   /* the operator of this node */
};

enum merge_outcome {
    MERGE_SAME = 0, /* already known */
    MERGE_BEHIND,   /* this node knows something newer */
    MERGE_CHANGED,
    MERGE_REFUSED /* a limit, out of memory, a generation too far ahead, or no payload */
};

/* Whether the merge has found two processes, at different addresses, that use the member's name. */
enum merge_rivalry {
    RIVALRY_NONE = 0,
    RIVALRY_SUPERSEDED, /* the later generation wins */
    RIVALRY_CONFLICT    /* they have the same generation and payload version */
};

struct merge_result {
    enum merge_outcome outcome;
    uint32_t slot;                       /* NO_SLOT if the member is not in the table */
    struct member_transition transition; /* zero unless another member has changed */
    bool is_downgraded; /* with MERGE_CHANGED: a DEAD or LEFT was merged as a suspicion */
    bool is_table_full; /* with MERGE_REFUSED: every slot has a live member */

    enum merge_rivalry rivalry;
    struct henge_address loser; /* of the rivalry */

    struct former_peer dropped;   /* whose tombstone was displaced */
    struct henge_address vacated; /* by a member that has left or moved; family 0: none */
};

/* Merges an update about any other member. `fields` is the update's record, or NULL. `sender` is
 * the name hash of the packet's source. */
struct merge_result merge_update(struct node_state *state, const struct update *update,
                                 const struct record_fields *fields, enum merge_origin origin,
                                 uint64_t sender);

/* A fast path for the common case: if the update merely repeats this node's view of a live member,
 * including its record, merge_update would return MERGE_SAME. Returns the member's slot in that
 * case, and NO_SLOT otherwise. */
uint32_t merge_repeated_slot(const struct node_state *state, const struct update *update);

/* Changes this node's own member. The table takes ownership of `record`; NULL keeps the current
 * one. */
void merge_self(struct node_state *state, const struct liveness *liveness, struct record *record);
/* Adopts a peer's time of death for a DEAD member, unless the two agree to within a probe period.
 * Returns true if it did. */
bool merge_death_age(struct node_state *state, uint32_t slot, uint64_t age_ns);
/* Removes a DEAD or LEFT member, leaving only its tombstone. Returns the address that this has
 * displaced, as in merge_result.dropped. */
struct former_peer merge_forget(struct node_state *state, uint32_t slot);

/* False if the generation is too far in the future to be accepted. */
bool merge_is_plausible(const struct node_state *state, uint64_t generation);
/* False if this node must not raise its own generation above this one. */
bool merge_may_supersede(const struct node_state *state, uint64_t generation);
/* True if the generation is so far behind the clock that its owner would reject a generation
 * derived from this clock. */
bool merge_is_far_behind(uint64_t generation, uint64_t clock_ms);

/* This node's view of the member, as an update. `is_full` includes the record. A SUSPECT includes
 * its reporters. */
struct update merge_update_of(const struct node_state *state, uint32_t slot, bool is_full);
struct tombstone;
struct update merge_tombstone_update(const struct node_state *state,
                                     const struct tombstone *tombstone);
/* Like merge_update_of, but by name, and including tombstones. The generation is 0 if the name is
 * unknown. */
struct update merge_held_update(const struct node_state *state, uint64_t name_hash, bool is_full);

#endif
