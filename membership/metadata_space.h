/* membership/metadata_space.h - keeps space in this node's record for the pairs of its stores
 * (store_marker.h). Gossip thread only.
 *
 * Invariant: the record would be within all of its limits even if each of those pairs had its
 * largest size. So a marker can always be published, and any other update fails instead. */
#ifndef MEMBERSHIP_METADATA_SPACE_H
#define MEMBERSHIP_METADATA_SPACE_H

#include <stdint.h>

struct membership;
struct record_fields;

/* The bytes are counted as for HENGE_METADATA_BYTES. */
struct metadata_size {
    uint32_t pairs, bytes;
};

/* By how much a record is too large. */
struct metadata_excess {
    struct metadata_size size;
    bool is_of_datagram;     /* the bytes are limited by the datagram, and not by the metadata */
    uint32_t reserved_bytes; /* what the stores account for */
};

static inline bool metadata_fits(struct metadata_excess excess) {
    return excess.size.pairs == 0 && excess.size.bytes == 0;
}

/* Returns the excess of this node's record if it had these fields, and `added` as well. */
struct metadata_excess membership_metadata_excess(const struct membership *membership,
                                                  const struct record_fields *fields,
                                                  struct metadata_size added);
/* Reserves the space for the marker with this index, unless that leaves an excess. */
[[nodiscard]] struct metadata_excess membership_reserve_marker(struct membership *membership,
                                                               uint32_t index);
void membership_release_marker(struct membership *membership, uint32_t index);

#endif
