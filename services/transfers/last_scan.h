/* services/transfers/last_scan.h - remembers which record of each member the last scan of a view
 * has read, so that the next one visits only the members that have changed, and the busy peers. It
 * belongs to the thread of the store.
 *
 * Nearly every new view has the same members as the last, and new markers for a few. The entries
 * are small and in the order of the view, so comparing them does not touch the peers. */
#ifndef SERVICES_TRANSFERS_LAST_SCAN_H
#define SERVICES_TRANSFERS_LAST_SCAN_H

#include "henge/reader.h"
#include "services/transfers/peer_table.h"

struct scanned_member {
    uint64_t id, generation;
    uint32_t payload_version;
    uint32_t peer_index; /* UINT32_MAX: it had no peer */
};

/* Clear it when a peer is removed, which changes the index of another. */
struct last_scan {
    struct scanned_member *all; /* by index in the view */
    uint32_t count;
};

void last_scan_clear(struct last_scan *scan, struct memory *memory);
/* Every entry must be set afterwards. Returns false if out of memory. */
bool last_scan_resize(struct last_scan *scan, struct memory *memory, uint32_t count);
/* `peer` may be NULL. */
void last_scan_set(struct last_scan *scan, const struct henge_view *view, uint32_t index,
                   const struct store_peer *peer);
bool last_scan_has_same_members(const struct last_scan *scan, const struct henge_view *view);
/* Returns whether the member is a quiet peer, and still up with the same record. The view must have
 * the same members. */
bool last_scan_covers(const struct last_scan *scan, const struct peer_table *peers,
                      const struct henge_view *view, uint32_t index);

#endif
