/* tools/sim/history/cluster/inspection.h - what a history needs to know about a node that the
 * public API does not show. No other file of a history looks inside a node. Call these between
 * polls. */
#ifndef TOOLS_SIM_HISTORY_CLUSTER_INSPECTION_H
#define TOOLS_SIM_HISTORY_CLUSTER_INSPECTION_H

#include "henge/henge.h"
#include "henge/transfers.h"

/* What a node's list of owners says about one member. */
enum listing {
    LISTING_NONE,     /* it does not count toward the majority */
    LISTING_NEWCOMER, /* it counts, but has no vote yet */
    LISTING_VOTER,
    LISTING_REPLACED /* it has lost its vote to a substitute, and counts until it leaves the ring */
};

struct node_sizes {
    uint32_t live;    /* members that are ALIVE or SUSPECT, including the node */
    uint32_t records; /* all members in the table */
    uint32_t missing; /* entries of the list of owners that are not live */
};

enum listing inspect_listing(const struct henge_node *node, const char *name);
bool inspect_is_alive(const struct henge_node *node, const char *name);
/* Whether the member is ALIVE or SUSPECT. */
bool inspect_is_live(const struct henge_node *node, const char *name);
struct node_sizes inspect_sizes(const struct henge_node *node);
/* Whether a dead owner stays in the ring because the others could not bear its load. */
bool inspect_is_removal_too_costly(const struct henge_node *node);
/* The holders that are down, and in neither ring. */
uint32_t inspect_missing_holders(const struct henge_transfers *transfers);
/* Returns the size of the state file minus that of its image, which may be the larger one. */
int64_t inspect_log_overhead(const struct henge_transfers *transfers);
/* Returns the size of the copy that is kept for an earlier database. */
int64_t inspect_replaced_bytes(const struct henge_transfers *transfers);
bool inspect_has_left(const struct henge_node *node);
/* Changes whenever NAME.owners has to be written. */
uint64_t inspect_saved_digest(const struct henge_node *node);
/* Asserts the node's invariants. The thorough ones take time in proportion to the members. */
void inspect_verify(const struct henge_node *node, bool is_thorough);

#endif
