/* host.h - what the object of owners.h needs from its node. */
#ifndef MEMBERSHIP_OWNERS_HOST_H
#define MEMBERSHIP_OWNERS_HOST_H

#include "membership/protocol/dissemination/comparison.h"
#include "membership/protocol/exchange/identity_query.h"
#include "membership/protocol/exchange/pull.h"
#include "membership/state/merge.h"

struct owners_host {
    void *context;
    /* Merges an update that this node has decided on. */
    void (*merge)(void *context, const struct update *update, enum merge_origin origin);
    /* Merges an update without a record that has come with a peer's list. */
    void (*apply)(void *context, const struct update *update,
                  const struct incoming_message *incoming);
    /* Removes a dead member from the table. */
    void (*forget)(void *context, uint32_t slot);
    /* Keeps contacting a dead owner that is not in the table. */
    void (*seek)(void *context, const struct former_peer *peer);
    /* Gives up a place in the ring that a peer has offered to this process. */
    void (*give_up_place)(void *context);
    struct pulls *pulls;
};

/* The inputs of a step. */
struct owners_context {
    bool has_met_members;    /* the table has a live peer, and is not still being fetched */
    struct wire_claim claim; /* for identity queries */
    uint64_t watermark_ns;
};

#endif
