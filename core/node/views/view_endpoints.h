/* core/node/views/view_endpoints.h - a view's endpoints as a flat array by slot, for lookups.
 *
 * Without the array, a lookup follows a chain of dependent loads to the member's record:
 *
 *     hash -> cell of the ring -> index_by_slot -> view_member -> record
 *
 * The array is larger than the rest of a view, so it is shared: by consecutive views until an
 * endpoint changes, and by all nodes of a gossip thread that list the same endpoints. It is
 * immutable, and any thread may read it. Only the thread that builds views calls these
 * functions. */
#ifndef CORE_NODE_VIEWS_VIEW_ENDPOINTS_H
#define CORE_NODE_VIEWS_VIEW_ENDPOINTS_H

#include "core/node/views/view.h"

/* While thousands of nodes in one process discover each other, hardly two list the same members.
 * Beyond this many tables, a view gets none, and its lookups follow the chain. */
enum { ENDPOINT_TABLES_MAX = 64 };

struct endpoint_table {
    struct endpoint_table *next; /* in the thread's list */
    uint64_t digest;             /* henge_view.endpoints_digest */
    uint32_t slots;
    uint32_t references;
    struct endpoint_entry *entries; /* in the same block */
};

/* A member's term in henge_view.endpoints_digest. The ID is already a hash, so one round of mixing
 * is enough to tie it to the slot and the zone. */
static inline uint64_t endpoint_digest_term(const struct record *record, uint32_t shown_slot) {
    const uint64_t term = record->endpoint_id ^ ((uint64_t)record->zone_number << 16 | shown_slot);
    const uint64_t product = term * UINT64_C(0x9e3779b97f4a7c15);
    return (product ^ product >> 32) * record->endpoint_id;
}

/* Prepares the lookups of a view whose members, ring, live status and endpoints_digest are set. It
 * shares a table from the list, or adds one. `before` is the previous view, and `caller` the member
 * whose zone is nearby; either may be NULL. Returns false if out of memory. */
bool view_endpoints_attach(struct memory *memory, struct endpoint_table **tables,
                           struct henge_view *view, const struct henge_view *before,
                           const struct record *caller);
/* Has no effect if the view has no table. */
void view_endpoints_detach(struct memory *memory, struct endpoint_table **tables,
                           struct henge_view *view);

#endif
