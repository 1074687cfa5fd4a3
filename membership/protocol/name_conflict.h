/* membership/protocol/name_conflict.h - two live processes with one name: exactly one of them keeps
 * it.
 *
 * 1. This node receives its own name, at its own generation or a higher one, from another address.
 *
 * 2. It asks that address (identity_query.h). A live process with this name answers with its claim.
 *
 * 3. If the other claim is stronger, this node stops taking part for good, and its owner is told.
 * Otherwise, or without an answer, it raises its generation above the reported one. No answer means
 * that this node has moved to another address, or that the report was about its own earlier
 * generation.
 *
 * The stronger claim is that of a process that has been a member of a cluster, if the other has
 * not. Then the longer membership decides (since the start, or since the last pause or leave), then
 * the lower boot id, then the lower address. So the newcomer gives up the name.
 *
 * The two processes never both give up. Claims have a total order, and a process yields only to an
 * answer to its own new question. A claim only grows stronger until its process yields. A pause
 * makes it weaker, and therefore cancels the open question. A process that has yielded says so in
 * its answer.
 *
 * Anybody with the key can make up a stronger claim. So with verifies_members a settled process
 * yields only shortly after a pause, or while it joins again after a leave. Being cut off is no
 * reason, because invented members can make a node believe that. Two processes then both go on, and
 * each member keeps the one that it holds (member_check.h). */
#ifndef MEMBERSHIP_PROTOCOL_NAME_CONFLICT_H
#define MEMBERSHIP_PROTOCOL_NAME_CONFLICT_H

#include "membership/protocol/identity_query.h"

struct name_conflict {
    /* When this process took the name: at its start, or after a pause or a leave. */
    uint64_t seniority;
    bool is_settled;             /* it has been a member of a cluster */
    struct identity_query query; /* to the rival that is being asked */
    /* The generation to exceed unless the rival has the stronger claim. */
    uint64_t reported_generation;
    bool may_yield;    /* to this rival */
    bool is_returning; /* it joins after a leave; set by the owner */
    uint64_t pause_ns; /* when the last pause ended; 0: never; set by the owner */
};

enum conflict_result {
    CONFLICT_OPEN,     /* nothing to do now */
    CONFLICT_KEPT,     /* this node keeps the name: raise its generation above this one, at once */
    CONFLICT_BEHIND,   /* the same, but at most once a second */
    CONFLICT_DISPUTED, /* the other claim is stronger, but both processes go on */
    CONFLICT_LOST      /* the other process keeps the name */
};
struct conflict_outcome {
    enum conflict_result result;
    uint64_t generation; /* of the other process */
};

void name_conflict_init(struct name_conflict *conflict, uint64_t seniority);
struct wire_claim name_conflict_claim(const struct name_conflict *conflict,
                                      const struct node_state *state);
/* Another process uses this node's name at this address. Asks it. */
void name_conflict_ask(struct name_conflict *conflict, struct node_state *state,
                       const struct henge_address *address, uint64_t reported_generation);
/* This node was paused, and another process may have taken its name rightly. */
void name_conflict_paused(struct name_conflict *conflict, const struct node_state *state);
struct conflict_outcome name_conflict_step(struct name_conflict *conflict,
                                           const struct node_state *state);
uint64_t name_conflict_deadline(const struct name_conflict *conflict);
/* Handles and answers an IDENTITY_QUERY. */
struct conflict_outcome name_conflict_query_receive(struct name_conflict *conflict,
                                                    struct node_state *state,
                                                    struct incoming_message *incoming);
/* Handles the answer of a process with this node's name. */
struct conflict_outcome name_conflict_answered(struct name_conflict *conflict,
                                               const struct node_state *state,
                                               const struct identity_answer *answer);

#endif
