/* name_conflict.h - resolves a conflict between two live processes with the
 * same name, so that exactly one keeps it.
 *
 * 1. This node sees its own name at another address, with its own generation or a higher one.
 *
 * 2. It queries that address (identity_query.h). A live process with the name replies with its
 * claim.
 *
 * 3. If the other claim is stronger, this node stops participating permanently and notifies its
 * owner. Otherwise, or on timeout, it raises its generation above the reported one. A timeout means
 * that this node has changed its address, or that the report was about its own earlier generation.
 *
 * A process that has been a member of a cluster has a stronger claim than one that has not. Next
 * comes a successor, which the cluster has accepted in place of an earlier process (succession.h),
 * and of two successors the later one. Ties are broken by the longer membership (since the start,
 * or the last pause or leave), then the lower boot ID, then the lower address. So a duplicate
 * yields to the member that it duplicates, and a replaced process to its replacement.
 *
 * The two processes cannot both yield. Claims are totally ordered, and a process yields only to a
 * reply to its own fresh query. A claim only grows stronger until its process yields. A pause
 * weakens it, and therefore cancels the outstanding query. A process that has yielded says so in
 * its replies.
 *
 * An attacker with the cluster key can forge a stronger claim. With verifies_members, an
 * established process therefore yields only shortly after a pause, or while it rejoins after a
 * leave. Isolation does not qualify, because an attacker can simulate it by inventing members. Both
 * processes then continue, and each member keeps the one that it already knows (member_check.h). */
#ifndef MEMBERSHIP_PROTOCOL_LIFECYCLE_NAME_CONFLICT_H
#define MEMBERSHIP_PROTOCOL_LIFECYCLE_NAME_CONFLICT_H

#include "membership/protocol/exchange/identity_query.h"
#include "membership/protocol/lifecycle/succession.h"

struct name_conflict {
    /* When this process took the name: at startup, or after a pause or a leave. */
    uint64_t seniority;
    uint64_t first_generation; /* of this process */
    struct succession succession;
    bool was_replaced;           /* it has yielded to a successor that came after it */
    bool is_settled;             /* it has been a member of a cluster */
    struct identity_query query; /* to the current rival */
    /* The generation to exceed unless the rival has the stronger claim. */
    uint64_t reported_generation;
    bool may_yield;    /* to this rival */
    bool is_returning; /* it is rejoining after a leave; set by the owner */
    uint64_t pause_ns; /* when the last pause ended, or 0; set by the owner */
};

enum conflict_result {
    CONFLICT_OPEN,     /* nothing to do yet */
    CONFLICT_KEPT,     /* this node keeps the name, and raises its generation immediately */
    CONFLICT_BEHIND,   /* likewise, but at most once a second */
    CONFLICT_DISPUTED, /* the other claim is stronger, but both processes continue */
    CONFLICT_LOST      /* the other process keeps the name */
};
struct conflict_outcome {
    enum conflict_result result;
    uint64_t generation; /* of the other process */
};

void name_conflict_init(struct name_conflict *conflict, uint64_t generation);
struct wire_claim name_conflict_claim(const struct name_conflict *conflict,
                                      const struct node_state *state);
/* Queries another process that uses this node's name at this address. */
void name_conflict_ask(struct name_conflict *conflict, struct node_state *state,
                       const struct henge_address *address, uint64_t reported_generation);
/* This node was paused, and another process may have legitimately taken its name. */
void name_conflict_paused(struct name_conflict *conflict, const struct node_state *state);
struct conflict_outcome name_conflict_step(struct name_conflict *conflict,
                                           const struct node_state *state);
uint64_t name_conflict_deadline(const struct name_conflict *conflict);
/* Handles and answers an IDENTITY_QUERY. */
struct conflict_outcome name_conflict_query_receive(struct name_conflict *conflict,
                                                    struct node_state *state,
                                                    struct incoming_message *incoming);
/* Handles the reply of a process with this node's name. */
struct conflict_outcome name_conflict_answered(struct name_conflict *conflict,
                                               const struct node_state *state,
                                               const struct identity_answer *answer);

#endif
