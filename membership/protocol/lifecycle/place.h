/* place.h - whether this node has a place in the current ring, and how its record says so.
 *
 * The owner chooses a ring state, but that cannot give the node keys whose data it lacks:
 *
 *     Wanted      With a place    Without one
 *     ACTIVE      ACTIVE          JOINING, until it has its tokens and its data
 *     DRAINING    DRAINING        DRAINING with weight 0, which is in neither ring
 *
 * Nor can a weight that drops to 0 take away keys whose next owners lack their data. If the
 * application can hand it off, the node is DRAINING with its last weight until that is done.
 *
 * A node gains a place only by becoming ACTIVE, or by taking over its predecessor's
 * (resumption.h). It loses its place when the cluster goes on without it. Both forms of DRAINING
 * hand off their data. docs/lifecycle.md has
 * the whole state machine. Gossip thread only. */
#ifndef MEMBERSHIP_PROTOCOL_LIFECYCLE_PLACE_H
#define MEMBERSHIP_PROTOCOL_LIFECYCLE_PLACE_H

#include "membership/state/node_state.h"

struct ring_place {
    uint8_t wanted;            /* enum henge_ring_state */
    bool drains_without_place; /* only while `wanted` is DRAINING */
    bool is_choosing_tokens;   /* JOINING until its owner has chosen its tokens */
    bool has_chosen_tokens;    /* the owner chooses them only once */
    bool awaits_data;          /* JOINING until the application has the data for its ranges */
    bool
        starts_joining; /* it was configured to await its data, and no command has overridden that */
    bool can_refill;    /* membership_can_refill */
    uint8_t claimed_labels; /* membership_claim_labels */
    bool has_resumed;       /* it took over its predecessor's place, and has not lost it since */

    bool is_weightless;                /* the owner or the node's health asks for weight 0 */
    uint16_t last_weight, last_vnodes; /* before that; 0: it has never had a weight */
    bool hands_off;                    /* it still shows those */
    bool is_forced;                    /* its drain may leave too few owners */
    bool has_withdrawn;                /* membership_withdraw_departure has ever been called */
};

/* If settings->self is JOINING, the node becomes ACTIVE once it has its data. */
void place_init(struct ring_place *place, const struct node_state *state,
                const struct membership_settings *settings);
/* True if the node's first record must be provisional, because a predecessor may have a place that
 * it does not show. */
bool place_may_be_resumed(const struct ring_place *place, const struct node_state *state);

/* Sets the ring state that the owner wants. */
void place_want(struct ring_place *place, const struct node_state *state, uint8_t wanted);
/* Call this with the weight and vnodes that the node asks for, before each place_apply. */
void place_follow_weight(struct ring_place *place, const struct node_state *state,
                         const struct record_fields *fields);
/* Sets whether the application's data is still missing. */
void place_await_data(struct ring_place *place, const struct node_state *state, bool awaits_data);
/* The cluster has taken this node out of its rings. */
void place_lost(struct ring_place *place, const struct node_state *state);
/* A seed reports that the previous process with this name has left, or was evicted. */
void place_predecessor_left(struct ring_place *place, const struct node_state *state);
/* The majority had no place for the previous process, so any offer came from an outdated ring. */
void place_undo_resumption(struct ring_place *place, const struct node_state *state);
/* Takes over what `former`, the predecessor's record, has of a place. `fields` is the record that
 * this node is about to publish, and may point into `former` afterward. */
void place_resume(struct ring_place *place, const struct node_state *state,
                  const struct record_fields *former, struct record_fields *fields);

/* Call when joining a cluster. Returns true if the owner must choose tokens first, and the node is
 * JOINING until it has. */
bool place_must_choose_tokens(struct ring_place *place, const struct node_state *state);
void place_tokens_chosen(struct ring_place *place);

/* True if place_apply would replace the token choices in `fields`. */
bool place_hides_choices(const struct ring_place *place, const struct record_fields *fields);
/* Makes `fields` show the place. `is_held` is set while flap_damping.h keeps the node out of the
 * ring. */
void place_apply(const struct ring_place *place, bool is_held, struct record_fields *fields);
/* True if the record must be republished. */
bool place_step(struct ring_place *place, const struct node_state *state, bool is_held);
uint64_t place_deadline(const struct ring_place *place, const struct node_state *state,
                        bool is_held);

#endif
