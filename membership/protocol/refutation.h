/* membership/protocol/refutation.h - compares what others say about this node with its own record,
 * and decides what to answer.
 *
 *     accusation -> detector raises the version -> gossip, and corrections to the accusers
 *
 * Only this node raises its own generation, version and payload version. The detector owns the
 * version, so an accusation is passed to it, and it reports the new version. own_record.c changes
 * the record. */
#ifndef MEMBERSHIP_PROTOCOL_REFUTATION_H
#define MEMBERSHIP_PROTOCOL_REFUTATION_H

#include "henge/address.h"
#include "membership/rules/limits.h"
#include "membership/state/merge.h"
#include "membership/wire/outbox.h"

struct refutation {
    bool is_accused; /* an accusation must still be passed to the detector */
    struct liveness accusation;
    struct liveness passed; /* the last accusation that was passed; the answer is on its way */
    uint64_t retry_ns;      /* when to retry what had no room; 0: at once */
    /* A reported generation at or above the own one, to be exceeded; 0: none. */
    uint64_t reported_generation;
    uint64_t adopted_ns; /* when the generation was last raised because of a report */
    bool has_adopted;
    /* A payload version that this node has never sent, to be exceeded; 0: none. */
    uint32_t reported_payload_version;
    /* The nodes that called this one dead. They get its new version directly. */
    struct henge_address corrections[CORRECTIONS_MAX];
    uint32_t corrections_count;
    bool corrections_due;
    /* The last eviction that this node has undone, and the name hash in it; 0: none. */
    uint64_t evicted_generation, evictor;
};

/* What an update says about this node, as far as others must react to it. */
struct own_news {
    enum merge_outcome outcome;
    bool is_evicted;    /* an operator has ended this generation */
    bool is_rival;      /* a process at another address uses this node's name */
    bool is_accusation; /* it says SUSPECT or DEAD in the present generation */
    bool is_refuted;    /* this node has refuted it already */
};

struct own_news refutation_receive(struct refutation *refutation, struct node_state *state,
                                   const struct update *update, const struct record_fields *fields,
                                   const struct packet_source *source);
/* Requests a generation above this one. The generation rises at most once a second. */
void refutation_surpass(struct refutation *refutation, const struct node_state *state,
                        uint64_t generation);
/* To be called after the record got a new generation or version. */
void refutation_new_generation(struct refutation *refutation, const struct node_state *state);
void refutation_new_version(struct refutation *refutation, uint32_t version);

/* The generation to exceed now; 0: none. */
uint64_t refutation_due_generation(struct refutation *refutation, const struct node_state *state);
/* True if another node knows a later payload version than this node has. The payload then needs a
 * higher one. */
bool refutation_needs_payload(const struct refutation *refutation, const struct node_state *state);
/* Passes an accusation to the detector, and sends the corrections. */
void refutation_step(struct refutation *refutation, struct node_state *state);
uint64_t refutation_deadline(const struct refutation *refutation, const struct node_state *state);

#endif
