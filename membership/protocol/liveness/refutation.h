/* refutation.h - compares other members' updates about this node with its own
 * record, and decides how to respond.
 *
 *     suspicion -> detector raises the version -> gossip, and corrections to the senders
 *
 * Only this node raises its own generation, version and payload version. The detector owns the
 * version, so suspicions are passed to it and it reports the new version. own_record.c updates the
 * record. */
#ifndef MEMBERSHIP_PROTOCOL_LIVENESS_REFUTATION_H
#define MEMBERSHIP_PROTOCOL_LIVENESS_REFUTATION_H

#include "henge/address.h"
#include "membership/rules/limits.h"
#include "membership/state/merge.h"
#include "membership/wire/outbox.h"

struct refutation {
    bool is_suspected; /* a suspicion has yet to be passed to the detector */
    struct liveness suspicion;
    struct liveness passed; /* the last suspicion passed; the new version is pending */
    uint64_t retry_ns;      /* when to retry after a full queue; 0 means immediately */
    /* A reported generation, at or above this node's, that must be exceeded; 0 if there is none. */
    uint64_t reported_generation;
    uint64_t adopted_ns; /* when the generation was last raised because of a report */
    bool has_adopted;
    /* A payload version that this node never sent, and must exceed; 0 if there is none. */
    uint32_t reported_payload_version;
    /* The nodes that reported this one as dead. They are sent its new version directly. */
    struct henge_address corrections[CORRECTIONS_MAX];
    uint32_t corrections_count;
    bool corrections_due;
    /* The last eviction that this node has undone, and the evictor's name hash; 0 if there is
     * none. */
    uint64_t evicted_generation, evictor;
};

/* What an update about this node requires of the other modules. */
struct self_finding {
    enum merge_outcome outcome;
    bool is_evicted;       /* an operator has evicted this generation */
    bool is_name_conflict; /* a process at another address uses this node's name */
    bool is_suspicion;     /* it is a SUSPECT or DEAD for the current generation */
    bool is_refuted;       /* this node has already refuted it */
};

struct self_finding refutation_receive(struct refutation *refutation, struct node_state *state,
                                       const struct update *update,
                                       const struct record_fields *fields,
                                       const struct packet_source *source);
/* Requests a generation above this one. The generation rises at most once a second. */
void refutation_supersede(struct refutation *refutation, const struct node_state *state,
                          uint64_t generation);
/* Call after the record's generation or version has changed. */
void refutation_new_generation(struct refutation *refutation, const struct node_state *state);
void refutation_new_version(struct refutation *refutation, uint32_t version);

/* The generation to exceed now, or 0. */
uint64_t refutation_due_generation(struct refutation *refutation, const struct node_state *state);
/* True if another node knows a later payload version than this node has, which the payload must
 * then exceed. */
bool refutation_needs_payload(const struct refutation *refutation, const struct node_state *state);
/* Passes a pending suspicion to the detector, and sends the corrections. */
void refutation_step(struct refutation *refutation, struct node_state *state);
uint64_t refutation_deadline(const struct refutation *refutation, const struct node_state *state);

#endif
