/* services/transfers/state_rows.h - encodes a store's state as the rows of state_log.h, and joins
 * those into the image that state_format.h describes. It does no I/O.
 *
 *     table           index                   content
 *     OWN             0                       the image, from the magic to the generation
 *                     1                       the image's own disk, up to its flags; or empty
 *     RINGS           enum henge_ring_which   u8 1, or 2 with even zones, and u64 fingerprint; or
 *                                             u8 0 and a saved ring with partitions; or empty, if
 *                                             the next ring is the current one
 *     ZONES           slot                    u16 zone number in the current ring, and in the next
 *                                             one; HENGE_NO_SLOT where it owns nothing
 *     TOKENS          slot                    name, NUL and the u48 tokens in the current ring
 *     NEXT_TOKENS     slot                    the same in the next ring, if they differ
 *     STORED,         top 5 bits of a         the pairs of u64 of the image's three sets
 *     DELETED,        range's first hash
 *     COMPLETE
 *     PEERS, DISKS    in the peer table       the image's two entries for another member */
#ifndef SERVICES_TRANSFERS_STATE_ROWS_H
#define SERVICES_TRANSFERS_STATE_ROWS_H

#include "services/transfers/state.h"

/* O(tokens). Call it if the rings have changed since the last save, or the file is replaced. */
void state_rows_put_rings(const struct rings *rings, struct state_batch *batch);
/* Everything else. O(members + ranges). */
void state_rows_put_store(const struct henge_transfers *transfers, const struct ranges *complete,
                          struct state_batch *batch);

/* Returns an upper bound for the image of a file of this size. */
size_t state_rows_image_bytes_max(size_t file_bytes);
/* Fails with HENGE_CORRUPT or HENGE_NO_MEMORY. Decoding the image validates the rest. */
enum henge_status state_rows_join(struct memory *memory, const struct state_tables *tables,
                                  struct bytes_writer *image);

#endif
