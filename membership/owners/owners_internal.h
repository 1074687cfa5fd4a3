/* owners_internal.h - the state behind owners.h, shared by the files that connect the modules of
 * this folder:
 *
 *     owners.c          creation, events and queries
 *     majority.c        confirmation, and the OWNERS message
 *     storage_policy.c  which dead members stay in the ring
 *     saving.c          saves and restores the ring's owners
 *     verify.c          the invariants */
#ifndef MEMBERSHIP_OWNERS_OWNERS_INTERNAL_H
#define MEMBERSHIP_OWNERS_OWNERS_INTERNAL_H

#include "membership/owners/departures.h"
#include "membership/owners/inheritance.h"
#include "membership/owners/own_side.h"
#include "membership/owners/owner_removals.h"
#include "membership/owners/owner_sync.h"
#include "membership/owners/host.h"
#include "membership/owners/replacements.h"

struct owners {
    struct node_state *state;
    struct owners_host host;
    struct owner_list list;
    struct replacements replacements;
    struct own_side side;
    struct inheritance inheritance;
    struct departure_queries departures;
    struct owner_sync sync;
    struct owner_removals removals;
    uint64_t review_ns;      /* the earliest time for the next review of the list */
    uint64_t outnumbered_ns; /* the last step without a majority, for the storage policy */
};

/* majority.c */

void majority_receive(struct owners *owners, struct incoming_message *incoming);
void majority_step(struct owners *owners, const struct owners_context *context);
uint64_t majority_deadline(const struct owners *owners);

/* storage_policy.c */

void storage_policy_step(struct owners *owners);
uint64_t storage_policy_deadline(const struct owners *owners);

#endif
